//! A small API server.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use http::{Method, Request, Response};
use http_body_util::BodyExt as _;
use kube::Client;
use kube::client::Body;
use operator::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator::kubernetes::context::View;
use operator::kubernetes::owned::{Owned, OwnedObject};
use operator::kubernetes::seen::Seen;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Objects by path, all requests received, and the responses that are replaced by errors.
#[derive(Clone, Default)]
pub(super) struct Api(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Value>,
    version: u64,
    requests: Vec<String>,
    refuse: Option<(String, u16)>,
}

impl Api {
    pub(super) fn client(&self) -> Client {
        let api = self.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let api = api.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let body = serde_json::from_slice(&body).unwrap_or(Value::Null);
                let (code, answer) = api.answer(&head.method, head.uri.path(), body);
                let answer = Body::from(serde_json::to_vec(&answer).unwrap());
                Ok::<_, std::convert::Infallible>(
                    Response::builder().status(code).body(answer).unwrap(),
                )
            }
        });
        Client::new(service, "ns")
    }

    fn answer(&self, method: &Method, path: &str, body: Value) -> (u16, Value) {
        let mut state = self.0.lock().unwrap();
        let short = path.rsplit("namespaces/").next().unwrap();
        let short = short.strip_prefix("ns/").unwrap_or(short);
        let request = format!("{method} {short}");
        let refused = state
            .refuse
            .as_ref()
            .filter(|(what, _)| *what == request)
            .map(|(_, code)| *code);
        state.requests.push(request);
        if let Some(code) = refused {
            return failure(code);
        }
        let key = short.trim_end_matches("/status").to_owned();
        let is_collection = !key.contains('/');
        match *method {
            Method::GET if is_collection => {
                let all = state.objects.range(format!("{key}/")..format!("{key}0"));
                let items: Vec<&Value> = all.map(|(_, object)| object).collect();
                (
                    200,
                    json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items}),
                )
            }
            Method::GET => match state.objects.get(&key) {
                Some(object) => (200, object.clone()),
                None => failure(404),
            },
            Method::POST => {
                let key = format!("{key}/{}", body["metadata"]["name"].as_str().unwrap());
                if state.objects.contains_key(&key) {
                    return failure(409);
                }
                (201, state.store(key, body))
            }
            Method::PUT => (200, state.store(key, body)),
            Method::PATCH => {
                let mut object = state.objects.get(&key).cloned().unwrap_or_default();
                merge(&mut object, body);
                (200, state.store(key, object))
            }
            _ => failure(405),
        }
    }

    pub(super) fn put(&self, key: &str, object: Value) {
        self.0.lock().unwrap().store(key.to_owned(), object);
    }

    pub(super) fn edit(&self, key: &str, change: impl FnOnce(&mut Value)) {
        let mut object = self.object(key);
        change(&mut object);
        self.put(key, object);
    }

    pub(super) fn object(&self, key: &str) -> Value {
        self.0.lock().unwrap().objects[key].clone()
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.0.lock().unwrap().objects.contains_key(key)
    }

    /// The number of events with this reason.
    pub(super) fn events(&self, reason: &str) -> usize {
        let all: Vec<Arc<Value>> = self.0.lock().unwrap().all("events/");
        all.iter().filter(|it| it["reason"] == reason).count()
    }

    pub(super) fn lose(&self, key: &str) {
        self.0.lock().unwrap().objects.remove(key).unwrap();
    }

    pub(super) fn refuse(&self, request: &str, code: u16) {
        self.0.lock().unwrap().refuse = Some((request.to_owned(), code));
    }

    pub(super) fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap().requests)
    }

    /// Caches that show everything.
    pub(super) fn view(&self) -> View {
        let state = self.0.lock().unwrap();
        let owned = state.objects.values().filter_map(|object| {
            let kind = object["kind"].as_str()?.to_owned();
            let shown = OwnedObject {
                uid: String::new(),
                resource_version: object["metadata"]["resourceVersion"].as_str()?.to_owned(),
                controller: None,
            };
            Some((
                (kind, object["metadata"]["name"].as_str()?.to_owned()),
                shown,
            ))
        });
        View {
            seen: Seen {
                pods: state.all("pods/"),
                claims: state.all("persistentvolumeclaims/"),
                configs: state.all("configmaps/"),
                nodes: Vec::new(),
                ..Seen::default()
            },
            owned: owned.collect::<Owned>(),
        }
    }

    pub(super) fn ensemble(&self) -> Arc<ZooKeeperEnsemble> {
        Arc::new(serde_json::from_value(self.object(ENSEMBLE)).unwrap())
    }

    pub(super) fn status(&self) -> ZooKeeperEnsembleStatus {
        self.ensemble().status.clone().unwrap()
    }
}

impl State {
    fn all<T: DeserializeOwned>(&self, prefix: &str) -> Vec<Arc<T>> {
        let objects = self.objects.iter();
        let found = objects.filter(|(key, _)| key.starts_with(prefix));
        found
            .map(|(_, object)| Arc::new(serde_json::from_value(object.clone()).unwrap()))
            .collect()
    }

    fn store(&mut self, key: String, mut object: Value) -> Value {
        self.version += 1;
        object["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.objects.insert(key, object.clone());
        object
    }
}

fn merge(object: &mut Value, patch: Value) {
    match (object, patch) {
        (Value::Object(object), Value::Object(patch)) => {
            for (key, value) in patch {
                if value.is_null() {
                    object.remove(&key);
                } else {
                    merge(object.entry(key).or_insert(Value::Null), value);
                }
            }
        }
        (object, patch) => *object = patch,
    }
}

fn failure(code: u16) -> (u16, Value) {
    let reason = match code {
        403 => "Forbidden",
        404 => "NotFound",
        _ => "Conflict",
    };
    let message = format!("refused with {code}");
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure",
        "message": message, "reason": reason, "code": code,
    });
    (code, status)
}

pub(super) const ENSEMBLE: &str = "zookeeperensembles/demo";
