//! Tests `examples/autoscaling.yaml` with the real metrics-server, which runs beside the project's
//! cluster.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::{Capability, Cluster, Image};
use e2e::kube::ensemble::Ensemble;
use e2e::kube::fault::script;
use e2e::kube::namespace::pod;
use e2e::kube::program::{run, show};
use e2e::needs;
use e2e::readers::PAUSE;
use e2e::report::say;
use e2e::tools;
use serde_json::{Value, json};

use crate::{AT_REST, Stage};

const EXAMPLE: &str = include_str!("../../../examples/autoscaling.yaml");
const UTILIZATION: &str = "/spec/metrics/0/resource/target/averageUtilization";
const SCALED: Duration = Duration::from_secs(900);

/// The readers' pauses in milliseconds.
const LIGHT: &str = "2000";
const HEAVY: &str = "10";

#[test]
fn observers_come_with_the_reads_relieve_the_voters_and_go_again() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ChangeAddOns])?;
    let stage = Stage::set("an autoscaler on the observers", "autoscaling")?;
    let (namespace, cluster) = (stage.namespace(), stage.operator.cluster);
    let metrics_server = MetricsServer::start(cluster)?;
    let (manifest, mut autoscaler) = example()?;
    namespace.apply(&manifest.to_string())?;
    let name = "demo".to_owned();
    let ensemble = Ensemble { namespace, name };
    ensemble.wait_at_rest(AT_REST)?;
    zke(&ensemble, &["create", PAUSE, LIGHT])?;
    let readers = ["read", &ensemble.service("client"), "110"];
    namespace.apply(&pod("readers", &cluster.image(Image::Load)?, &readers))?;
    namespace.wait_pod_ready("readers")?;

    // The cost of the light load depends on the machine. So the autoscaler first only measures it.
    let mut aim_at = |percent: u64| {
        *autoscaler
            .pointer_mut(UTILIZATION)
            .context("the example has no target")? = percent.into();
        namespace.apply(&autoscaler.to_string())
    };
    aim_at(10_000)?;
    let before = voters_share(&ensemble, "40s")?;
    let light = namespace.wait("metrics", ["hpa", "demo"], AT_REST, |it| {
        it["status"]["currentMetrics"][0]["resource"]["current"]["averageUtilization"].as_u64()
    })?;
    aim_at(3 * light.max(5))?;
    ensure!(
        before > 0.5,
        "the voters begin with only {before:.2} of the reads"
    );

    zke(&ensemble, &["set", PAUSE, HEAVY])?;
    let after = cluster.wait("the voters' share of the reads to halve", SCALED, || {
        // While members come, a picture may lack some.
        let is_at_rest = ensemble.see()?.is_at_rest();
        let share = is_at_rest
            .then(|| voters_share(&ensemble, "5s"))
            .transpose()?;
        Ok(share.filter(|it| *it <= before / 2.0))
    })?;
    let observers = ensemble.see()?.count("observer");
    say(format!(
        "the voters had {before:.2} of the reads, and {after:.2} with {observers} observers"
    ));

    zke(&ensemble, &["set", PAUSE, LIGHT])?;
    ensemble.wait("the observers to go", SCALED, |seen| {
        (seen.is_at_rest() && seen.members().len() == 4).then_some(())
    })?;
    // The readers end when a session expires. They learn of that as soon as they are back, which
    // they are during this picture.
    let seen = top(&ensemble, "10s")?;
    let readers = namespace
        .get("pod", "readers")?
        .context("the readers are gone")?;
    let log = namespace.kubectl(&["logs", "readers"])?;
    ensure!(readers["status"]["phase"] == "Running", "{log}");
    ensure!(
        seen["clients"][0]["pod"] == format!("{}/readers", namespace.name),
        "{seen}"
    );
    drop(metrics_server);
    stage.passed()
}

/// The ensemble and the autoscaler, for a small machine and a short test.
fn example() -> Result<(Value, Value)> {
    let (ensemble, autoscaler) = EXAMPLE.split_once("---\n").context("one document")?;
    let mut ensemble: Value = serde_yaml::from_str(ensemble)?;
    let mut autoscaler: Value = serde_yaml::from_str(autoscaler)?;
    ensure!(
        ensemble["spec"]["rebalance"].is_object(),
        "the example needs spec.rebalance"
    );
    ensemble["spec"]["observers"]["resources"]["requests"]["cpu"] = "50m".into();
    // All readers have one address.
    ensemble["spec"]["config"] = json!({"maxClientCnxns": "0"});
    autoscaler["spec"]["behavior"]["scaleDown"]["stabilizationWindowSeconds"] = 60.into();
    Ok((ensemble, autoscaler))
}

/// The voters' share of the requests, nearly all of which are reads.
fn voters_share(ensemble: &Ensemble<'_>, interval: &str) -> Result<f64> {
    let (seen, members) = (top(ensemble, interval)?, ensemble.see()?.members());
    let mut of_voters = 0.0;
    for voter in members.iter().filter(|it| it.role == "voter") {
        let mut all = seen["members"].as_array().into_iter().flatten();
        let own = all.find(|it| it["name"] == ensemble.pod(voter.id));
        let rate = own.and_then(|it| it["perSecond"].as_f64());
        of_voters += rate.with_context(|| format!("voter {} is missing in {seen}", voter.id))?;
    }
    Ok(of_voters / seen["perSecond"].as_f64().context("there is no total")?)
}

fn top(ensemble: &Ensemble<'_>, interval: &str) -> Result<Value> {
    Ok(zke(
        ensemble,
        &["top", "--super", "-o", "json", "--interval", interval],
    )?
    .parse()?)
}

pub(crate) fn zke(ensemble: &Ensemble<'_>, words: &[&str]) -> Result<String> {
    let (namespace, program) = (ensemble.namespace, tools::zke()?.to_string_lossy());
    let place = ["-e", &ensemble.name, "-n", &namespace.name];
    run(namespace.cluster.command(&program, &place).args(words), "")
}

/// Runs until it is dropped. An API that is left without its server would keep every namespace from
/// being deleted.
struct MetricsServer<'a>(&'a Cluster);

impl<'a> MetricsServer<'a> {
    fn start(cluster: &'a Cluster) -> Result<Self> {
        show(Command::new(script("build")).arg("metrics-server"))?;
        let started = Self(cluster);
        show(Command::new(script("control")).args(["start", "metrics-server"]))?;
        Ok(started)
    }
}

impl Drop for MetricsServer<'_> {
    fn drop(&mut self) {
        let api = script("metrics-server/api.yaml");
        let removed =
            (self.0).kubectl(&["delete", "--ignore-not-found", "-f", &api.to_string_lossy()]);
        let stopped = show(Command::new(script("control")).args(["stop", "metrics-server"]));
        if let Err(error) = removed.and(stopped) {
            say(format!("--- metrics-server cannot be removed: {error:#}"));
        }
    }
}
