//! `move-in`: inspects a StatefulSet of Apache's servers, and prints the manifest that takes it
//! over. It changes nothing.

pub mod advice;
pub mod logins;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Secret;
use kube::Resource;
use kube::api::ListParams;
use kube::core::NamespaceResourceScope;
use node_client::{Client, Endpoint, probe};
use operator_model::plan::take_over::check::{OldServers, config_maps};
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use self::advice::{Found, advise};
use super::cluster::{Cluster, Kube, answer};
use super::reach::forward;
use crate::output::{self, Exit, Output, Progress};

/// The arguments.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct MoveIn {
    /// The StatefulSet that runs ZooKeeper now
    #[arg(value_name = "STATEFULSET")]
    set: String,
    /// The new ensemble's name [default: STATEFULSET-ensemble]
    #[arg(long)]
    name: Option<String>,
}

impl MoveIn {
    pub(super) async fn run(self, kube: &Kube, output: Output) -> Result<()> {
        // kubectl prints names as `statefulset.apps/zk`.
        let set = self.set.rsplit('/').next().unwrap_or_default();
        let found = inspect(&Cluster::connect(kube).await?, set).await?;
        let advice = advise(
            &found,
            &self.name.unwrap_or_else(|| format!("{set:.31}-ensemble")),
        );
        advice.notes.iter().for_each(output::note);
        for obstacle in &advice.obstacles {
            output::note(format!("in the way: {obstacle}"));
        }
        ensure!(
            advice.obstacles.is_empty(),
            Exit::Failed.because(format!("StatefulSet {set} cannot be taken over as it is"))
        );
        if output.is_json() {
            return output::json(
                &json!({"apiVersion": "v1", "kind": "List", "items": advice.objects}),
            );
        }
        for object in &advice.objects {
            output::raw(format!("---\n{}", serde_yaml::to_string(object)?).as_bytes())?;
        }
        Ok(())
    }
}

async fn inspect(cluster: &Cluster, name: &str) -> Result<Found> {
    let _progress = Progress::start(format!("inspecting StatefulSet {name}"));
    let cannot = |what: &str| format!("cannot read {what} in {}", cluster.title);
    let set: StatefulSet = answer(cluster.api().get(name))
        .await
        .with_context(|| cannot(&format!("StatefulSet {name}")))?;
    let all = ListParams::default();
    let mut found = Found {
        services: answer(cluster.api().list(&all))
            .await
            .with_context(|| cannot("the Services"))?
            .items,
        policies: answer(cluster.api().list(&all))
            .await
            .with_context(|| cannot("the NetworkPolicies"))?
            .items,
        config_maps: read(cluster, config_maps(&set)).await?,
        config: Ok(String::new()),
        probed: BTreeMap::new(),
        passwords: BTreeMap::new(),
        set,
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .context("cannot open a port on loopback")?;
    let (address, mut forwards) = (listener.local_addr()?.to_string(), JoinSet::new());
    forwards.spawn(forward(listener, cluster.api(), format!("{name}-0"), 2181));
    found.config = config(&address).await.map_err(|why| format!("{why:#}"));
    if found.config.is_ok() {
        let server = Endpoint { address, tls: None };
        let examined = examine(cluster, &server, &mut found).await;
        examined.with_context(|| format!("cannot examine the server in pod {name}-0"))?;
    }
    Ok(found)
}

/// The content of `/zookeeper/config`.
async fn config(address: &str) -> Result<String> {
    let client = Client::connect(address).await?;
    let (config, _) = client.config().await?;
    client.close().await?;
    Ok(String::from_utf8_lossy(&config).into_owned())
}

/// Adds a server's settings, and the passwords that it accepts. Secrets are read only if it has
/// logins.
async fn examine(cluster: &Cluster, server: &Endpoint, found: &mut Found) -> Result<()> {
    found.probed = probe::settings(server).await?;
    let (set, maps) = (&found.set, &found.config_maps);
    let old = OldServers::new(set, maps, found.probed.clone());
    if !old.has("sasl") {
        return Ok(());
    }
    let secrets: Vec<Secret> = read(cluster, logins::secrets(set)).await?;
    for (user, password) in logins::passwords(set, &old.users(), maps, &secrets) {
        if probe::logs_in(server, &user, &password).await? {
            found.passwords.insert(user, password);
        }
    }
    Ok(())
}

/// Those of these objects that exist.
async fn read<K>(cluster: &Cluster, names: BTreeSet<String>) -> Result<Vec<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned,
{
    let mut all = Vec::new();
    for name in names {
        let found = answer(cluster.api::<K>().get_opt(&name)).await;
        let cannot = || format!("cannot read {} {name} in {}", K::kind(&()), cluster.title);
        all.extend(found.with_context(cannot)?);
    }
    Ok(all)
}
