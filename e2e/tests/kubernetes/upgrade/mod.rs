//! `helm upgrade` from the last release with its values, while clients write. A first attempt
//! is rolled back halfway.

mod dependents;
mod way_back;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::bed::{self, Bed};
use e2e::kube::cluster::{Capability, Image};
use e2e::kube::dns::SlowDns;
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::{Namespace, condition, pod};
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::kube::pods::{self, Watch};
use e2e::needs;
use e2e::releases;
use e2e::report::{millis, say};
use serde_json::json;

use crate::policies::Enforcer;
use crate::recover::zke;
use crate::{Stage, clients};

/// Time limit for a rollout. The operator waits about 40 s for the clients of each old member.
const AT_REST: Duration = Duration::from_secs(600);
/// Holds an ephemeral node for as long as its first session lasts.
const HOLDER: &str = "
import signal, sys
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1], timeout=30)
client.start(60)
client.create('/held/by-', ephemeral=True, sequence=True, makepath=True)
signal.pause()";

#[test]
fn helm_upgrades_a_running_ensemble_and_can_take_that_back() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::RunOnNodes])?;
    needs::helm()?;
    let stage = Stage::set("helm upgrade from the last release", "from-last")?;
    let upgraded = upgrade(&stage, releases::LAST);
    // The other tests need the usual operator, whatever has happened.
    upgraded.and(stage.operator.install())?;
    stage.passed()
}

#[test]
fn an_upgrade_takes_one_rollout_or_none_if_the_image_is_held() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages])?;
    needs::helm()?;
    let stage = Stage::set("an upgrade with a held image", "held-image")?;
    let upgraded = upgrade_with_held_image(&stage, releases::LAST);
    upgraded.and(stage.operator.install())?;
    stage.passed()
}

fn upgrade_with_held_image(stage: &Stage, release: &str) -> Result<()> {
    let (namespace, old) = (
        stage.namespace(),
        format!("localhost/zookeeper-node:{release}"),
    );
    let ensemble = install(stage, release, &old)?;
    // Returns the number of new pods.
    let rollout = |what: &str, patch| {
        let before = pods::look(namespace, "demo")?;
        let (watch, began) = (Watch::start(namespace, "demo")?, Instant::now());
        ensemble.patch(&patch)?;
        ensemble.wait_at_rest(AT_REST)?;
        say(format!("{what}: {:.1?}", began.elapsed()));
        let all = BTreeSet::from_iter(
            watch
                .end()?
                .into_iter()
                .chain(before.clone())
                .map(|it| it.uid),
        );
        anyhow::Ok(all.len() - before.len())
    };
    rollout(
        "a restart by the old operator",
        json!({"image": old, "restartedAt": "1"}),
    )?;
    let bed = Bed::start(&ensemble, &clients::on_connect(&ensemble, clients::FEW)?)?;
    let before = pods::look(namespace, "demo")?;
    stage.operator.install()?;
    ensemble.wait("the new operator", AT_REST, |seen| {
        (seen.0["status"]["summary"]["health"] == "Healthy").then_some(())
    })?;
    ensure!(
        pods::look(namespace, "demo")? == before,
        "the upgrade has restarted pods"
    );
    ensure!(rollout("a restart by the new operator", json!({"restartedAt": "2"}))? == 4);
    ensure!(rollout("the new image", json!({"image": null}))? == 4);
    ensure!(rollout("a restart with it", json!({"restartedAt": "3"}))? == 4);
    let table = bed.all_along()?;
    say(format!("clients with the old connect string:{table}"));
    ensure!(table.total().lost_nothing());
    bed.finish()
}

fn upgrade(stage: &Stage, release: &str) -> Result<()> {
    let operator = stage.operator;
    let (old, new) = (
        format!("localhost/zookeeper-node:{release}"),
        operator.cluster.image(Image::Node)?,
    );
    let ensemble = install(stage, release, &old)?;
    let claims = || {
        stage
            .namespace()
            .kubectl(&["get", "pvc", "-o=jsonpath={.items[*].metadata.uid}"])
    };
    let (claims_before, before) = (claims()?, ensemble.see()?.leader_changes());
    let plan = Plan::steady(&ensemble.headless_service());
    let load = Load::start(stage.namespace(), "load", &plan)?;
    let (began, connect) = (load.now_ms()?, ensemble.connect()?);

    let _enforcer = Enforcer::start()?;
    let others = [holder(&ensemble, "second")?, holder(&ensemble, "third")?];

    upgrade_chart(operator)?;
    wait_for_members(&ensemble, &new, 2)?;
    // Otherwise the rollout would end before the old operator is back.
    ensemble.patch(&json!({"updatePolicy": {"pause": true}}))?;
    helm(operator, &["rollback", NAME, "--wait"])?;
    ensemble.patch(&json!({"updatePolicy": {"pause": false}}))?;
    wait_for_members(&ensemble, &old, 4)?;
    ensemble.wait_at_rest(AT_REST)?;
    say("half of the rollout is taken back");

    let finish = || {
        upgrade_chart(operator)?;
        wait_for_members(&ensemble, &new, 4)?;
        ensemble.wait_at_rest(AT_REST).map(drop)
    };
    under_real_clients(&ensemble, connect, finish)?;
    let after = ensemble.see()?.leader_changes();
    load.wait_progress(20, Duration::from_secs(60))?;
    say(format!(
        "the longest pause took {}",
        millis(load.gap(began, load.now_ms()?)?)
    ));
    ensure!(
        load.finish(&ensemble.addresses()?)?.expired == 0,
        "a session has expired"
    );
    ensure!(
        after == (before.0 + 1, before.1),
        "planned and other leader changes: {before:?}, then {after:?}"
    );
    ensure!(claims()? == claims_before, "the ensemble has other volumes");
    let held = zke(&ensemble, &["ls", "/held"])?;
    ensure!(held.lines().count() == 2, "a client elsewhere was cut off");
    others.into_iter().try_for_each(Namespace::passed)?;

    let typo = ensemble.patch(&json!({"config": {"audit.enabled": "false"}}));
    ensure!(format!("{typo:?}").contains("did you mean"), "{typo:?}");
    ensemble.scale(2)?;
    wait_for_members(&ensemble, &new, 5)
}

/// Starts a client in a namespace of its own, which the manifest does not name.
fn holder<'a>(ensemble: &Ensemble<'a>, name: &str) -> Result<Namespace<'a>> {
    let namespace = Namespace::create(ensemble.namespace.cluster, name)?;
    let image = namespace.cluster.image(Image::Kazoo)?;
    namespace.apply(&pod(
        "holder",
        &image,
        &["-c", HOLDER, &ensemble.connect()?],
    ))?;
    namespace.wait_pod_ready("holder")?;
    Ok(namespace)
}

/// Reports what clients with the earlier release's `connect` notice of an upgrade. All must be at
/// work afterwards.
fn under_real_clients(
    ensemble: &Ensemble<'_>,
    connect: String,
    upgrade: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let _dns = SlowDns::begin(ensemble.namespace.cluster)?;
    let plan = bed::Plan {
        groups: clients::recommended(ensemble, connect, clients::CLIENTS),
        ..bed::Plan::default()
    };
    let bed = Bed::start(ensemble, &plan)?;
    upgrade()?;
    let (took, table) = (bed.started.elapsed()?, bed.all_along()?);
    say(format!("the upgrade: {took:.0?}{table}"));
    ensure!(table.total().reconnects > 0, "no client had to reconnect");
    bed.finish()
}

/// Puts an earlier release in place of the usual operator, and starts three voters and an observer
/// with it.
fn install<'a>(stage: &'a Stage, release: &str, image: &str) -> Result<Ensemble<'a>> {
    let chart = releases::chart_with_images(release)?;
    install_chart(
        stage.operator,
        &chart,
        release,
        &format!("nodeImage={image},updatesAtOnce=2"),
    )?;
    let more = "  storage: {size: 1Gi, log: {size: 1Gi}}\n".to_owned();
    let manifest = Wanted {
        more,
        ..Wanted::new(3, 1)
    }
    .manifest("demo");
    let namespace = stage.namespace();
    namespace.apply(&manifest.replace("voters:\n", "voters:\n    storage: {size: 2Gi}\n"))?;
    let ensemble = Ensemble {
        namespace,
        name: "demo".into(),
    };
    ensemble.wait_at_rest(AT_REST)?;
    Ok(ensemble)
}

fn install_chart(operator: Operator, chart: &Path, release: &str, values: &str) -> Result<()> {
    helm(operator, &["uninstall", NAME, "--wait"])?;
    operator.kubectl(&["delete", "crd", KIND])?;
    let values = format!("--set=image.repository=localhost/{NAME},image.tag={release},{values}");
    let chart = chart.to_string_lossy();
    helm(operator, &["install", NAME, &chart, &values, "--wait"]).map(drop)
}

/// Upgrades to this checkout's chart and images, and keeps all other values.
fn upgrade_chart(operator: Operator) -> Result<()> {
    let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/zookeeper-operator");
    let images = operator.settings()?;
    let mut upgrade = vec!["upgrade", NAME, chart, "--reuse-values"];
    upgrade.extend(images.iter().map(String::as_str));
    helm(operator, &upgrade).map(drop)
}

fn helm(operator: Operator, arguments: &[&str]) -> Result<String> {
    operator
        .cluster
        .helm(&[&["--namespace", NAMESPACE], arguments].concat())
}

/// Waits until this many members with an image are ready.
fn wait_for_members(ensemble: &Ensemble<'_>, image: &str, count: usize) -> Result<()> {
    let namespace = ensemble.namespace;
    namespace
        .cluster
        .wait(&format!("{count} members with {image}"), AT_REST, || {
            let mut pods = namespace.list("pods", "zookeeper.ensemble.dev/ensemble=demo")?;
            pods.retain(|pod| {
                pod["spec"]["containers"][0]["image"] == image && condition(pod, "Ready")
            });
            Ok((pods.len() >= count).then_some(()))
        })
}
