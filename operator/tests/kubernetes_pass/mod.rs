//! Single passes against the API server of `api_model`: which requests are sent, in which order,
//! and what happens when one is rejected. The model's time stands still, so no controller or
//! kubelet acts, and each test writes what they would.

mod accepted;
mod accesses;
mod certificates;
mod formats;
mod host_names;
mod late_caches;
mod log_claims;
mod others;
mod passwords;
mod sasl;
mod specs;
mod stopped_rollouts;
mod take_over;
mod volumes;

use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use kube::Client;
use operator::backend::{BackendError, Class};
use operator::contact::Contact;
use operator::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator::kubernetes::context::{Context, ReconcileCache, View};
use operator::kubernetes::members::Members;
use operator::kubernetes::objects_view::ObjectsView;
use operator::kubernetes::owned::{Owned, OwnedObject};
use operator::kubernetes::pass::{Outcome, pass};
use operator::observed::query::Report;
use operator::reconfigure::{Change, ReconfigError};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::api_model::{self, Key, Life, Shared, World};

const ENSEMBLE: &str = "zookeeperensembles/demo";

/// A test's access to the model's objects, by the paths that [`key`] reads.
struct Api(Shared);

impl Api {
    fn client(&self) -> Client {
        // The calls of operator 0 are not compared with the chart's role.
        Client::new(api_model::Api(Life::new(&self.0, 0)), "ns")
    }

    /// Creates an object with a new UID, in place of any other of its name.
    fn put(&self, path: &str, object: Value) {
        let store = &mut self.0.lock().store;
        store.remove(&key(path));
        store.create(&key(path), object).unwrap();
    }

    /// Brings an object back with its UID and status.
    fn restore(&self, path: &str, object: Value) {
        self.put(path, object.clone());
        self.edit(path, |it| *it = object);
    }

    fn edit(&self, path: &str, change: impl FnOnce(&mut Value)) {
        assert!(self.has(path), "{path}");
        self.0.lock().store.edit(&key(path), change);
    }

    fn lose(&self, path: &str) {
        assert!(self.has(path), "{path}");
        self.0.lock().store.remove(&key(path));
    }

    fn has(&self, path: &str) -> bool {
        self.0.lock().store.find(&key(path)).is_some()
    }

    fn object(&self, path: &str) -> Value {
        Value::clone(&self.0.lock().store.get(&key(path)).unwrap())
    }

    fn all<T: DeserializeOwned>(&self, resource: &str) -> Vec<Arc<T>> {
        let store = &self.0.lock().store;
        let all = store.all(resource).map(|(_, it)| T::deserialize(&**it));
        all.map(|it| Arc::new(it.unwrap())).collect()
    }

    fn ensemble(&self) -> Arc<ZooKeeperEnsemble> {
        Arc::new(serde_json::from_value(self.object(ENSEMBLE)).unwrap())
    }

    fn status(&self) -> ZooKeeperEnsembleStatus {
        self.ensemble().status.clone().unwrap()
    }

    /// Caches that show everything.
    fn view(&self) -> View {
        let mut owned = Owned::new();
        for (kind, resource) in [
            ("Service", "services"),
            ("ConfigMap", "configmaps"),
            ("PodDisruptionBudget", "poddisruptionbudgets"),
            ("NetworkPolicy", "networkpolicies"),
        ] {
            for (key, object) in self.0.lock().store.all(resource) {
                let metadata = serde_json::from_value(object["metadata"].clone()).unwrap();
                owned.insert((kind.into(), key.name.clone()), OwnedObject::of(&metadata));
            }
        }
        let seen = ObjectsView {
            pods: self.all("pods"),
            claims: self.all("persistentvolumeclaims"),
            configs: self.all("configmaps"),
            ..ObjectsView::default()
        };
        View { seen, owned }
    }

    fn refuse(&self, request: &'static str, code: u16) {
        self.0.lock().refuses = Some((request, code));
    }

    /// The requests since they were last taken. Like its URL, a creation names no object.
    fn take_requests(&self) -> Vec<String> {
        let sent = self.0.lock().sent.replace(Vec::new()).unwrap();
        let short = |request: String| match request.split('/').collect::<Vec<_>>()[..] {
            [start, _] if start.starts_with("create") => start.to_owned(),
            _ => request,
        };
        sent.into_iter().map(short).collect()
    }

    /// Takes the requests. True if this one is among them.
    fn was_sent(&self, request: &str) -> bool {
        self.take_requests().iter().any(|it| it == request)
    }
}

/// Reads `namespace/resource/name`, or `resource/name` in the ensemble's namespace.
fn key(path: &str) -> Key {
    let (place, name) = path.rsplit_once('/').unwrap();
    let (namespace, resource) = place.split_once('/').unwrap_or(("ns", place));
    Key::new(resource, namespace, name)
}

/// Members that never answer.
struct Silent;

impl Members for Silent {
    async fn ask(&self, _: &Contact) -> Option<Report> {
        None
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}

/// `spec.tls` of these tests. Certificates would only add passes, and the campaign covers them.
fn plain() -> Value {
    json!({"servers": "Disabled", "clients": "Disabled"})
}

fn begin() -> (Api, Context<Silent>) {
    let mut world = World::new(0);
    world.store.now = now();
    world.sent = Some(Vec::new());
    world.create_ensemble(json!({"voters": {"replicas": 1}, "tls": plain()}));
    let settings = world.settings.clone();
    let api = Api(Shared::new(world));
    let ctx = Context::new(api.client(), Silent, settings);
    (api, ctx)
}

async fn one_pass<M: Members>(
    api: &Api,
    ctx: &Context<M>,
    memory: &mut ReconcileCache,
) -> Result<Outcome, BackendError> {
    pass(ctx, api.ensemble(), api.view(), memory, now()).await
}

fn now() -> Timestamp {
    Timestamp::from_second(1_000_000).unwrap()
}

/// A pass whose step succeeds.
async fn step(api: &Api, ctx: &Context<Silent>, memory: &mut ReconcileCache) {
    let outcome = one_pass(api, ctx, memory).await.unwrap();
    outcome.done.unwrap().unwrap();
}

fn events(requests: &[String]) -> usize {
    requests.iter().filter(|it| *it == "create events").count()
}

#[tokio::test]
async fn a_new_ensemble_is_decided_before_anything_is_made_and_rests_without_a_call() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    step(&api, &ctx, &mut memory).await;
    let first = api.take_requests();
    let expected = [
        "get secrets/demo-servers",
        "get zookeeperensembles/demo",
        "list pods",
        "list persistentvolumeclaims",
        "list configmaps",
        "patch zookeeperensembles/demo/status",
        "create events",
        "get secrets/demo-super",
        "create secrets",
        "create persistentvolumeclaims",
        "patch services/demo-headless",
        "patch services/demo-client",
        "patch services/demo-observers",
        "patch networkpolicies/demo",
    ];
    let shown: Vec<&str> = first.iter().map(String::as_str).collect();
    assert_eq!(shown[..10], expected[..10]);
    assert!(
        expected[10..]
            .iter()
            .all(|request| shown[10..].contains(request)),
        "{shown:?}"
    );
    assert_eq!(api.status().initial.unwrap().voters, [1]);

    step(&api, &ctx, &mut memory).await;
    let second = api.take_requests();
    let at = |request: &str| second.iter().position(|it| it == request).expect(request);
    let (config, started, pod) = (
        at("patch configmaps/demo-1.zoo.cfg"),
        at("patch persistentvolumeclaims/data-demo-1"),
        at("create pods"),
    );
    assert!(config < started && started < pod, "{second:?}");
    let file = api.object("configmaps/demo-1.zoo.cfg").to_string();
    assert!(
        !file.contains("Secret=") && !file.contains("Digest="),
        "{file}"
    );
    assert!(
        api.object("pods/demo-1")
            .to_string()
            .contains("demo-servers")
    );

    let waits = one_pass(&api, &ctx, &mut memory).await.unwrap();
    assert!(waits.plan.waiting.is_some(), "{:?}", waits.plan);
    api.take_requests();
    one_pass(&api, &ctx, &mut memory).await.unwrap();
    assert_eq!(
        api.take_requests(),
        Vec::<String>::new(),
        "nothing changes, and nothing is asked"
    );
}

#[tokio::test]
async fn that_an_ensemble_goes_on_with_anothers_data_is_on_record_before_it_does() {
    let (api, ctx) = begin();
    let claim = json!({
        "metadata": {
            "labels": {
                "zookeeper.ensemble.dev/ensemble": "demo", "zookeeper.ensemble.dev/ensemble-uid": "u-0",
                "zookeeper.ensemble.dev/role": "voter", "zookeeper.ensemble.dev/id": "1",
            },
            "annotations": {
                "zookeeper.ensemble.dev/started": "true", "zookeeper.ensemble.dev/home": "ns/c-1",
            },
        },
        "spec": {"resources": {"requests": {"storage": "10Gi"}}},
    });
    api.put("persistentvolumeclaims/data-demo-1", claim);
    api.edit("persistentvolumeclaims/data-demo-1", |it| {
        it["metadata"]["uid"] = json!("c-1")
    });
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    let requests = api.take_requests();
    let at = |request: &str| requests.iter().position(|it| it == request).expect(request);
    assert!(at("patch zookeeperensembles/demo/status") < at("create pods"));
    assert_eq!(
        events(&requests),
        2,
        "one for the data and one for the start: {requests:?}"
    );
    assert_eq!(api.status().claims_of.as_deref(), Some("u-0"));
}

#[tokio::test]
async fn a_status_that_somebody_else_wrote_first_stops_the_pass_without_a_word() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    api.refuse("patch zookeeperensembles/demo/status", 409);
    let error = one_pass(&api, &ctx, &mut memory).await.unwrap_err();
    assert_eq!(error.class(), Class::Outdated);
    let requests = api.take_requests();
    assert!(
        !requests.iter().any(|it| it.starts_with("create")),
        "{requests:?}"
    );
}

#[tokio::test]
async fn a_refusal_is_told_once_and_stands_in_the_status() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    api.refuse("create persistentvolumeclaims", 403);
    for _ in 0..3 {
        let done = one_pass(&api, &ctx, &mut memory)
            .await
            .unwrap()
            .done
            .unwrap();
        assert_eq!(done.unwrap_err().class(), Class::Refused);
    }
    let requests = api.take_requests();
    assert_eq!(
        events(&requests),
        2,
        "one for the step and one for the refusal: {requests:?}"
    );
    let words = api.status().plan.last_error.unwrap();
    assert_eq!(words, "creating claim data-demo-1: refused with 403");
}

#[tokio::test]
async fn what_cannot_be_read_stands_in_the_status() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    api.refuse("list persistentvolumeclaims", 403);
    for _ in 0..3 {
        // The error itself is tested elsewhere.
        let _ = one_pass(&api, &ctx, &mut memory).await;
    }
    let status = api.ensemble().status.clone().unwrap_or_default();
    let mut conditions = status.conditions.iter();
    let stalled = conditions.find(|it| it.type_ == "Stalled" && it.status == "True");
    let words = stalled.map(|stalled| stalled.message.as_str());
    assert_eq!(words, Some("listing the claims of demo: refused with 403"));
}

#[tokio::test]
async fn of_two_operators_the_first_keeps_an_ensemble_until_it_is_silent() {
    let (api, mut first) = begin();
    first.settings.operator = Some("a/op".into());
    let mut second = Context::new(api.client(), Silent, first.settings.clone());
    second.settings.operator = Some("b/op".into());
    let (mut own, mut others) = (ReconcileCache::default(), ReconcileCache::default());
    let keeper = || api.status().keeper.unwrap();

    one_pass(&api, &first, &mut own).await.unwrap();
    assert_eq!(keeper().operator, "a/op");
    api.take_requests();
    let asks = one_pass(&api, &second, &mut others).await.unwrap();
    assert!(asks.done.is_none());
    assert_eq!(
        api.take_requests(),
        ["patch zookeeperensembles/demo/status"]
    );
    assert_eq!(keeper().asked_by.as_deref(), Some("b/op"));
    one_pass(&api, &second, &mut others).await.unwrap();
    assert_eq!(
        api.take_requests(),
        Vec::<String>::new(),
        "it waits for the answer"
    );

    one_pass(&api, &first, &mut own).await.unwrap();
    assert_eq!(keeper().asked_by, None, "the first one is there");
    assert!(events(&api.take_requests()) > 0, "people are told");
    let refused = one_pass(&api, &second, &mut others).await.unwrap_err();
    assert!(
        refused
            .to_string()
            .contains("the operator a/op manages this ensemble"),
        "{refused}"
    );
    assert_eq!(keeper().operator, "a/op");
}
