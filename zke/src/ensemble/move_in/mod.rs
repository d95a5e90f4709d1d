//! `move-in`: inspects a StatefulSet of Apache's servers, and prints the manifest that takes it over. It changes nothing.

pub mod advice;
mod settings;

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use kube::api::ListParams;
use node_client::Client;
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
    let (all, mut config_maps) = (ListParams::default(), Vec::new());
    for name in settings::config_maps(&set) {
        let found = answer(cluster.api().get_opt(&name)).await;
        config_maps.extend(found.with_context(|| cannot(&format!("ConfigMap {name}")))?);
    }
    Ok(Found {
        services: answer(cluster.api().list(&all))
            .await
            .with_context(|| cannot("the Services"))?
            .items,
        policies: answer(cluster.api().list(&all))
            .await
            .with_context(|| cannot("the NetworkPolicies"))?
            .items,
        config: config(cluster, format!("{name}-0"))
            .await
            .map_err(|why| format!("{why:#}")),
        config_maps,
        set,
    })
}

/// The content of `/zookeeper/config`.
async fn config(cluster: &Cluster, pod: String) -> Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .context("cannot open a port on loopback")?;
    let (address, mut forwards) = (listener.local_addr()?.to_string(), JoinSet::new());
    forwards.spawn(forward(listener, cluster.api(), pod, 2181));
    let client = Client::connect(&address).await?;
    let (config, _) = client.config().await?;
    client.close().await?;
    Ok(String::from_utf8_lossy(&config).into_owned())
}
