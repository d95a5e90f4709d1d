//! `--solr`: keeps an ensemble for each `ZookeeperCluster`, the object by which Solr's operator
//! asks for ZooKeeper.
//!
//! It writes the ensemble's spec and the object's status. It never writes the object's spec, which
//! Solr's operator would undo, and deletes nothing: the object owns the ensemble.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::select_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams};
use kube::runtime::controller::{self, Action, Controller};
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use serde_json::{Value, json};

use super::api::call;
use super::api::lease::Fence;
use super::objects::names::CLIENT_PORT;
use crate::backend::{BackendError, Class};
use crate::crd::{API_VERSION, KIND, ZooKeeperEnsemble};
use crate::permissions::SOLR_GROUP;
use crate::wanted::solr::{ensemble_name, translate};

/// Watches these namespaces, or all if there are none. Returns only if a watch ends.
pub(super) async fn run(client: &Client, fence: &Fence, namespaces: &[String]) {
    let scopes = match namespaces {
        [] => vec![None],
        some => some.iter().cloned().map(Some).collect(),
    };
    let watch = |namespace| {
        let (client, fence) = (client.clone(), fence.clone());
        Box::pin(watch(Scope {
            client,
            fence,
            namespace,
        }))
    };
    select_all(scopes.into_iter().map(watch)).await;
}

/// The API server, for one namespace or for all.
#[derive(Clone)]
struct Scope {
    client: Client,
    fence: Fence,
    namespace: Option<String>,
}

impl Scope {
    fn api(&self, kind: &ApiResource) -> Api<DynamicObject> {
        match &self.namespace {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, kind),
            None => Api::all_with(self.client.clone(), kind),
        }
    }

    async fn find<K: Resource<DynamicType = ()>>(
        &self,
        name: &str,
    ) -> Result<Option<DynamicObject>, BackendError> {
        let (api, what) = (
            self.api(&ApiResource::erase::<K>(&())),
            format!("reading {} {name}", K::kind(&())),
        );
        Ok(call(what, api.get_opt(name)).await?)
    }
}

async fn watch(scope: Scope) {
    let all = watcher::Config::default;
    let retry = |_, _: &BackendError, _| Action::requeue(RETRY);
    let passes = Controller::new_with(scope.api(&clusters()), all(), clusters())
        .owns_with(scope.api(&ensembles()), ensembles(), all())
        .with_config(controller::Config::default().concurrency(4).debounce(GAP))
        .run(pass, retry, Arc::new(scope));
    let mut passes = std::pin::pin!(passes);
    while let Some(outcome) = passes.next().await {
        match outcome {
            Ok(_) | Err(controller::Error::ObjectNotFound(_)) => {}
            Err(controller::Error::ReconcilerFailed(error, object)) => {
                tracing::warn!(%object, %error, "cannot keep its ensemble; retrying");
            }
            Err(error) => tracing::warn!(
                ?error,
                "cannot watch ZookeeperClusters; if their CRD is missing, set solr.installCrd in the chart"
            ),
        }
    }
}

async fn pass(cluster: Arc<DynamicObject>, scope: Arc<Scope>) -> Result<Action, BackendError> {
    if cluster.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    let (name, namespace) = (cluster.name_any(), cluster.namespace());
    let scope = Scope {
        namespace,
        ..Scope::clone(&scope)
    };
    let translation = translate(&name, &cluster.data["spec"]);
    let applied = apply(&scope, &cluster, translation.spec).await;
    let status = match &applied {
        Ok(ensemble) => status(&name, &ensemble.data, &translation.ignored),
        Err(error) if error.class() == Class::Refused => {
            json!({"conditions": [condition("Error", true, "Refused", &error.to_string())]})
        }
        Err(_) => json!({}),
    };
    let stored = &cluster.data["status"];
    let is_news = status
        .as_object()
        .is_some_and(|it| it.iter().any(|(key, value)| stored[key] != *value));
    if is_news {
        let what = format!("writing the status of ZookeeperCluster {name}");
        scope.fence.check(&what)?;
        let (api, patch) = (
            scope.api(&clusters()),
            Patch::Merge(json!({"status": status})),
        );
        call(
            what,
            api.patch_status(&name, &PatchParams::default(), &patch),
        )
        .await?;
    }
    applied.map(|_| Action::await_change())
}

/// Creates or updates the ensemble. It never begins empty beside servers or volumes that hold the
/// cluster's data.
async fn apply(
    scope: &Scope,
    cluster: &DynamicObject,
    mut spec: Value,
) -> Result<DynamicObject, BackendError> {
    let theirs = cluster.name_any();
    let (name, claim) = (ensemble_name(&theirs), format!("data-{theirs}-0"));
    let refuse = |words: String| Err(BackendError::Refused(words));
    let has_servers = scope.find::<StatefulSet>(&theirs).await?.is_some();
    let found = scope.find::<ZooKeeperEnsemble>(&name).await?;
    let takes_over = match &found {
        Some(found) if found.annotations().get(MADE_FOR) != Some(&theirs) => {
            return refuse(format!(
                "ensemble {name} was not made for this object; give one of them another name"
            ));
        }
        Some(found) if found.data["spec"]["takeOver"].is_object() => true,
        Some(_) if has_servers => {
            return refuse(format!(
                "StatefulSet {theirs} claims the host names of ensemble {name}; stop the operator that made it, and delete the one without your data"
            ));
        }
        Some(_) => false,
        None if !has_servers && scope.find::<PersistentVolumeClaim>(&claim).await?.is_some() => {
            return refuse(format!(
                "claim {claim} holds earlier data, but StatefulSet {theirs} is gone; bring it back to move the data, or delete its claims to begin empty"
            ));
        }
        None => has_servers,
    };
    let mut metadata = json!({
        "name": name,
        "annotations": {MADE_FOR: theirs},
        "ownerReferences": [cluster.controller_owner_ref(&clusters())],
    });
    if takes_over {
        spec["takeOver"] = json!({"statefulSet": theirs});
        // Somebody may have removed `takeOver` since it was read.
        if let Some(version) = found.and_then(|it| it.resource_version()) {
            metadata["resourceVersion"] = version.into();
        }
    }
    let patch = Patch::Apply(
        json!({"apiVersion": API_VERSION, "kind": KIND, "metadata": metadata, "spec": spec}),
    );
    let what = format!("applying ensemble {name}");
    scope.fence.check(&what)?;
    let (api, params) = (
        scope.api(&ensembles()),
        PatchParams::apply(FIELD_MANAGER).force(),
    );
    Ok(call(what, api.patch(&name, &params, &patch)).await?)
}

/// The status of a `ZookeeperCluster`, in the fields that its own schema has.
fn status(name: &str, ensemble: &Value, ignored: &[String]) -> Value {
    let ours = &ensemble["status"];
    let mut all = ours["conditions"].as_array().into_iter().flatten();
    let ready = all.find(|it| it["type"] == "Ready").unwrap_or(&Value::Null);
    let reason = ready["reason"].as_str().unwrap_or("Bootstrapping");
    let words = format!("see {KIND} {}", ensemble_name(name));
    let mut conditions = vec![condition(
        "PodsReady",
        ready["status"] == "True",
        reason,
        &words,
    )];
    if !ignored.is_empty() {
        let words = format!("these have no effect: {}", ignored.join(", "));
        conditions.push(condition("FieldsIgnored", true, "NotSupported", &words));
    }
    json!({
        "replicas": ensemble["spec"]["voters"]["replicas"],
        "readyReplicas": ours["readyVoters"],
        "internalClientEndpoint": format!("{name}-client:{CLIENT_PORT}"),
        "conditions": conditions,
    })
}

fn condition(kind: &str, holds: bool, reason: &str, message: &str) -> Value {
    let status = if holds { "True" } else { "False" };
    json!({"type": kind, "status": status, "reason": reason, "message": message})
}

fn clusters() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(
        SOLR_GROUP,
        "v1beta1",
        "ZookeeperCluster",
    ))
}

fn ensembles() -> ApiResource {
    ApiResource::erase::<ZooKeeperEnsemble>(&())
}

/// Annotation with the name of the `ZookeeperCluster`. Unlike an owner, it outlasts a restore of
/// the cluster's objects.
const MADE_FOR: &str = "zookeeper.ensemble.dev/zookeeper-cluster";
const FIELD_MANAGER: &str = "zookeeper-operator-solr";
const GAP: Duration = Duration::from_millis(500);
const RETRY: Duration = Duration::from_secs(10);
