//! `zookeeper-operator check`: tests a cluster's operator by creating an ensemble of one server.
//!
//! It acts like any user, through the API server and a client session, and leaves nothing behind.

use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use kube::api::{DeleteParams, PostParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client};
use node_client::CreateMode;
use serde_json::{Value, json};

use crate::contact::close;
use crate::crd::{API_VERSION, GROUP, KIND};

/// The options of `zookeeper-operator check`.
#[derive(Clone, Debug)]
pub struct Options {
    /// Namespace of the ensemble.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Domain of the cluster's host names.
    pub cluster_domain: String,
    /// Storage class of its volume. By default the one of the cluster.
    pub storage_class: Option<String>,
    /// Size of its volume.
    pub storage_size: String,
    /// Timeout for the whole check.
    pub timeout: Duration,
}

/// Creates the ensemble, uses it, and removes it in any case. Returns a summary.
pub async fn check(options: &Options) -> anyhow::Result<String> {
    let client = Client::try_default()
        .await
        .context("cannot connect to the API server")?;
    let kind = GroupVersionKind::gvk(GROUP, version(), KIND);
    let resource = ApiResource::from_gvk_with_plural(&kind, "zookeeperensembles");
    let api: Api<DynamicObject> = Api::namespaced_with(client, &options.namespace, &resource);
    let until = Instant::now() + options.timeout;
    remove(&api, options, until).await?;
    let used = use_one(&api, options, until).await;
    // The removal has its own timeout, so that it is not skipped when the rest took long.
    let removed = remove(&api, options, Instant::now() + REMOVE_TIMEOUT).await;
    let words = used?;
    removed?;
    Ok(words)
}

fn version() -> &'static str {
    API_VERSION
        .rsplit_once('/')
        .map_or(API_VERSION, |(_, version)| version)
}

async fn use_one(
    api: &Api<DynamicObject>,
    options: &Options,
    until: Instant,
) -> anyhow::Result<String> {
    let begun = Instant::now();
    let manifest = manifest(options);
    let object = serde_json::from_value(manifest.clone())?;
    let created = api
        .create(&PostParams::default(), &object)
        .await
        .context("cannot create the ensemble")?;
    if let Some(path) = dropped(&manifest["spec"], &created.data["spec"], "spec") {
        bail!(
            "the API server dropped {path}, because its CRD is older than this operator; \
             `zookeeper-operator crd | kubectl apply --server-side -f -` installs the new one"
        );
    }
    wait_ready(api, options, until).await?;
    let ready = begun.elapsed();
    let address = format!(
        "{}-client.{}.svc.{}:2181",
        options.name, options.namespace, options.cluster_domain
    );
    let left = until.saturating_duration_since(Instant::now());
    tokio::time::timeout(left, write_and_read(&address))
        .await
        .with_context(|| format!("{address} did not answer in time"))??;
    Ok(format!(
        "an ensemble of one server was ready after {:.1} s, and a znode was written, read and deleted at {address}\n",
        ready.as_secs_f64()
    ))
}

fn manifest(options: &Options) -> Value {
    let mut storage = json!({"size": options.storage_size, "whenDeleted": "Delete"});
    if let Some(class) = &options.storage_class {
        storage["storageClass"] = json!(class);
    }
    json!({
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": options.name, "namespace": options.namespace},
        "spec": {"voters": {"replicas": 1}, "storage": storage},
    })
}

/// The first field that was sent and is missing in the result. The API server silently drops fields
/// that its CRD does not have.
fn dropped(sent: &Value, there: &Value, path: &str) -> Option<String> {
    match sent {
        Value::Object(fields) => fields
            .iter()
            .find_map(|(key, sent)| dropped(sent, &there[key], &format!("{path}.{key}"))),
        sent => (sent != there).then(|| path.to_owned()),
    }
}

async fn wait_ready(
    api: &Api<DynamicObject>,
    options: &Options,
    until: Instant,
) -> anyhow::Result<()> {
    loop {
        let object = api
            .get(&options.name)
            .await
            .context("cannot read the ensemble")?;
        let state = state(&object);
        if state == State::Ready {
            return Ok(());
        }
        if Instant::now() >= until {
            let State::NotReady(why) = state else {
                return Ok(());
            };
            bail!(
                "the ensemble {}/{} was not ready after {:?}: {why}",
                options.namespace,
                options.name,
                options.timeout
            );
        }
        tokio::time::sleep(POLL).await;
    }
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    Ready,
    NotReady(String),
}

/// Ready if the status refers to the current spec and reports it as fulfilled.
fn state(object: &DynamicObject) -> State {
    let status = &object.data["status"];
    if status.is_null() {
        return State::NotReady("no operator has written a status".to_owned());
    }
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let ready = conditions
        .filter(|condition| condition["type"] == "Ready")
        .find(|condition| condition["status"] == "True");
    let seen = status["observedGeneration"].as_i64();
    if ready.is_some() && seen == object.metadata.generation {
        return State::Ready;
    }
    let not = status["conditions"].as_array().into_iter().flatten();
    let words: Vec<String> = not
        .map(|it| {
            let text = |key: &str| it[key].as_str().unwrap_or_default().to_owned();
            format!("{}={} ({})", text("type"), text("status"), text("message"))
        })
        .collect();
    State::NotReady(words.join(", "))
}

async fn write_and_read(address: &str) -> anyhow::Result<()> {
    // A Service may need a moment to learn that its pod is ready. The client tries again for a
    // while.
    let client = node_client::Client::connect(address).await?;
    let create = client.create(PATH, WORDS, CreateMode::Persistent);
    create.await.context("creating a znode")?;
    let (data, _) = client.get(PATH).await.context("reading it")?;
    ensure!(
        data == WORDS,
        "the znode does not hold the data that was written"
    );
    client.delete(PATH, Some(0)).await.context("deleting it")?;
    let again = client.exists(PATH).await;
    close(client).await;
    match again.context("reading it after it was deleted")? {
        None => Ok(()),
        Some(_) => bail!("the znode still exists after it was deleted"),
    }
}

/// Deletes the ensemble, if it exists, and waits until it is gone.
async fn remove(api: &Api<DynamicObject>, options: &Options, until: Instant) -> anyhow::Result<()> {
    let params = DeleteParams::foreground();
    loop {
        let Some(object) = api
            .get_opt(&options.name)
            .await
            .context("cannot read the ensemble")?
        else {
            return Ok(());
        };
        if object.metadata.deletion_timestamp.is_none() {
            let deleted = api.delete(&options.name, &params).await;
            let gone = matches!(&deleted, Err(kube::Error::Api(status)) if status.code == 404);
            if !gone {
                deleted.context("cannot delete the ensemble")?;
            }
        }
        ensure!(
            Instant::now() < until,
            "the ensemble {}/{} is still being deleted",
            options.namespace,
            options.name
        );
        tokio::time::sleep(POLL).await;
    }
}

const PATH: &str = "/zookeeper-operator-check";
const WORDS: &[u8] = b"written by zookeeper-operator check";
const POLL: Duration = Duration::from_millis(500);
const REMOVE_TIMEOUT: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(status: Value) -> State {
        let object = json!({
            "apiVersion": API_VERSION,
            "kind": KIND,
            "metadata": {"name": "t", "generation": 2},
            "status": status,
        });
        state(&serde_json::from_value(object).unwrap())
    }

    #[test]
    fn ready_is_what_is_said_about_the_newest_spec() {
        let conditions = json!([
            {"type": "Available", "status": "True", "message": "a quorum serves"},
            {"type": "Ready", "status": "True", "message": "as wanted"},
        ]);
        assert_eq!(
            seen(json!({"observedGeneration": 2, "conditions": conditions})),
            State::Ready
        );
        let old = seen(json!({"observedGeneration": 1, "conditions": conditions}));
        let words = "Available=True (a quorum serves), Ready=True (as wanted)";
        assert_eq!(old, State::NotReady(words.to_owned()));
        let nobody = "no operator has written a status";
        assert_eq!(seen(Value::Null), State::NotReady(nobody.to_owned()));
    }

    #[test]
    fn a_field_that_the_definition_does_not_know_is_named() {
        let sent =
            json!({"voters": {"replicas": 1}, "storage": {"size": "1Gi", "whenDeleted": "Delete"}});
        let mut there = sent.clone();
        there["observers"] = json!({"replicas": 0});
        assert_eq!(dropped(&sent, &there, "spec"), None);
        there["storage"] = json!({"size": "1Gi"});
        let path = dropped(&sent, &there, "spec");
        assert_eq!(path.as_deref(), Some("spec.storage.whenDeleted"));
    }

    #[test]
    fn the_ensemble_leaves_no_data_behind() {
        let options = Options {
            namespace: "ns".into(),
            name: "t".into(),
            cluster_domain: "cluster.local".into(),
            storage_class: Some("fast".into()),
            storage_size: "1Gi".into(),
            timeout: Duration::from_secs(1),
        };
        let storage = &manifest(&options)["spec"]["storage"];
        let expected = json!({"size": "1Gi", "storageClass": "fast", "whenDeleted": "Delete"});
        assert_eq!(*storage, expected);
    }
}
