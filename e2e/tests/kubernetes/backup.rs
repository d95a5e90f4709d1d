//! A namespace is deleted with its volumes, and the same manifest brings the data back from a real
//! S3 server. And a backup keeps its history through ordinary life.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::kube::cluster::{CONTROL, Capability, in_network};
use e2e::kube::ensemble::{CLIENT_PORT, Ensemble, KIND, Wanted};
use e2e::kube::fault::Faults;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::program::run;
use e2e::needs;
use e2e::report::say;
use e2e::s3::{NEXT_KEYS, S3};
use e2e::servers::wait_for;
use e2e::tools;
use e2e::zke::Zke;
use node_core::proto::data::Acl;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{AT_REST, Stage};

const LOSS_MAX: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(4);

#[test]
fn a_deleted_namespace_comes_back_by_the_same_manifest() -> Result<()> {
    beside_the_pods(
        "a namespace is deleted under load, and restored",
        "disaster",
        lose_and_restore,
    )
}

#[test]
fn the_history_survives_new_keys_restarts_a_twin_and_a_drill() -> Result<()> {
    beside_the_pods(
        "a backup through ordinary life",
        "day-two",
        |namespace, _| live_through(namespace),
    )
}

/// Runs a test in the cluster's network, where pods reach its S3 server.
fn beside_the_pods(
    title: &str,
    namespace: &str,
    test: fn(&Namespace<'_>, Faults) -> Result<()>,
) -> Result<()> {
    needs::long_on_cluster()?;
    let faults = needs::faults()?;
    needs::cluster(&[Capability::ReachHost])?;
    let stage = Stage::set(title, namespace)?;
    // That network has no way out, so these must be fetched or built first.
    let _ = (
        tools::packaged("weed")?,
        tools::zke()?,
        tools::operator()?,
        tools::node()?,
    );
    let namespace = stage.namespace();
    in_network(|| test(namespace, faults))?;
    stage.passed()
}

fn lose_and_restore(namespace: &Namespace<'_>, faults: Faults) -> Result<()> {
    let s3 = S3::start_on(CONTROL.into())?;
    let ensemble = apply(namespace, &s3)?;
    wait_backed_up(&ensemble)?;
    let (address, (stop, stopped)) = (service(&ensemble)?, channel());
    let writer = thread::spawn(move || write(address, &stopped));
    // Most writes must be older than the loss that is allowed.
    thread::sleep(2 * LOSS_MAX);
    for _ in 0..3 {
        let before = ensemble.wait_at_rest(AT_REST)?;
        let leader = ensemble.pod(before.leader().context("there is no leader")?);
        faults.kill(&namespace.name, &leader, "zookeeper")?;
        ensemble.wait("another epoch", AT_REST, |seen| {
            (seen.0["status"]["epoch"] != before.0["status"]["epoch"]).then_some(())
        })?;
    }
    // A real disaster leaves the shipper no time for a last piece.
    faults.stall(&namespace.name, "demo-backup", "zke")?;
    let disaster = Instant::now();
    drop(stop);
    let written = writer.join().expect("the writer does not panic");
    let old = namespace
        .cluster
        .get(&["namespace", &namespace.name])?
        .context("no namespace")?["metadata"]
        .take();
    namespace
        .cluster
        .kubectl(&["delete", "namespace", &namespace.name, "--wait=false"])?;
    namespace
        .cluster
        .wait("the namespace to be gone", AT_REST, || {
            Ok(namespace
                .cluster
                .get(&["namespace", &namespace.name])?
                .is_none()
                .then_some(()))
        })?;

    let begin = Instant::now();
    // The cluster's policies read both.
    let metadata =
        json!({"name": namespace.name, "labels": old["labels"], "annotations": old["annotations"]});
    let again = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    namespace.cluster.apply(&[], &again.to_string())?;
    let ensemble = apply(namespace, &s3)?;
    ensemble.wait("a leader", AT_REST, |seen| seen.leader())?;
    let served = begin.elapsed();
    ensure!(
        served >= Duration::from_secs(40),
        "it served after {served:?}, while old sessions could last"
    );
    let seen = ensemble.wait_at_rest(AT_REST)?;
    say(format!(
        "it served after {served:.1?}, and had three voters after {:.1?}",
        begin.elapsed()
    ));
    ensure!(
        seen.count("follower") == 2 && seen.leader_changes().1 == 0,
        "{:#}",
        seen.0
    );
    check_loss(&ensemble, &written, disaster)?;
    wait_backed_up(&ensemble)?;
    ensemble.wait("a second history", AT_REST, |seen| {
        (seen.0["status"]["backup"]["history"] == 2).then_some(())
    })
}

fn live_through(namespace: &Namespace<'_>) -> Result<()> {
    let s3 = S3::start_on(CONTROL.into())?;
    let ensemble = apply(namespace, &s3)?;
    wait_backed_up(&ensemble)?;
    let program = tools::zke()?.to_string_lossy();
    let zke = |line: &str| {
        let mut command = namespace
            .cluster
            .command(&program, &["-e", "demo", "--yes", "-n", &namespace.name]);
        run(command.args(line.split(' ')), "")
    };
    let plan = Plan {
        pace: Duration::from_millis(200),
        ..Plan::steady(&ensemble.headless_service())
    };
    let load = Load::start(namespace, "load", &plan)?;
    zke("create /precious gold")?;
    let stat: Value = zke("stat /precious -o json")?.parse()?;
    let zxid = stat["stat"]["czxid"].as_str().context("no zxid")?;
    zke("rm /precious")?;

    rotate_keys(&ensemble, &s3)?;
    for _ in 0..2 {
        let epoch = || anyhow::Ok(ensemble.see()?.0["status"]["epoch"].as_i64());
        let before = epoch()?;
        zke("restart --max-wait 5m")?;
        ensure!(epoch()? > before, "the leader has not restarted");
    }
    wait_backed_up(&ensemble)?;
    let history = ensemble.see()?.0["status"]["backup"]["history"].take();
    ensure!(history == 1, "it ships to history {history}");
    let twin = Twin::start(namespace, &s3)?;
    let report = zke("drill --max-wait 5m -o json")?;
    say(format!("the drill: {}", report.trim()));
    ensure!(report.parse::<Value>()?["equal"] == true);
    let left = namespace.kubectl(&["get", &format!("{KIND},pvc"), "--output=name"])?;
    ensure!(!left.contains("drill"), "the drill has left {left}");
    let twins_history = twin.stop_once_it_ships()?;

    let rival = format!("history {twins_history} is another's");
    ensemble.wait("the warning of the twin", AT_REST, |seen| {
        let message = seen.condition("BackedUp")?["message"].as_str()?;
        message.contains(&rival).then_some(())
    })?;
    ensemble.patch(&json!({"backup": {"abandonHistory": twins_history}}))?;
    wait_backed_up(&ensemble)?;
    let backup = Zke::on(&s3.url(&format!("zookeeper/{}/demo", namespace.name))).bucket(&s3);
    backup.run(&["check"])?;
    // Without a history in the URL, this is what a restore would take.
    zke("create /original yes")?;
    wait_for("the original's write in the backup", AT_REST, || {
        Ok(backup.run(&["get", "/original"]).ok())
    })?;
    ensure!(backup.run(&["get", "/precious", "--at", zxid])? == "gold");
    zke(&format!("--super restore /precious --at {zxid}"))?;
    ensure!(zke("get /precious")? == "gold");
    load.finish(&ensemble.addresses()?).map(drop)
}

/// The old keys stay valid, so only wrong ones in between show that the Secret is read.
fn rotate_keys(ensemble: &Ensemble<'_>, s3: &S3) -> Result<()> {
    for ([key, secret], reason) in [
        (["wrong", "wrong"], "ShippingFails"),
        (NEXT_KEYS, "Shipping"),
    ] {
        let (mut keys, begin) = (BTreeMap::from(s3.env()), Instant::now());
        keys.extend([
            ("AWS_ACCESS_KEY_ID", key.into()),
            ("AWS_SECRET_ACCESS_KEY", secret.into()),
        ]);
        apply_keys(ensemble.namespace, &keys)?;
        ensemble.wait(reason, AT_REST, |seen| {
            (seen.condition("BackedUp")?["reason"] == reason).then_some(())
        })?;
        say(format!(
            "{reason} {:.1?} after the change of the keys",
            begin.elapsed()
        ));
    }
    Ok(())
}

/// The same manifest in a second cluster, for which `zookeeper-operator local` stands in.
struct Twin(Child, TempDir);

impl Twin {
    fn start(namespace: &Namespace<'_>, s3: &S3) -> Result<Self> {
        let dir = TempDir::new_in(tools::work_dir()?)?;
        let metadata = format!("metadata:\n  namespace: {}\n", namespace.name);
        fs::write(
            dir.path().join("demo.yaml"),
            wanted(s3)
                .manifest("demo")
                .replace("metadata:\n", &metadata),
        )?;
        let child = Command::new(tools::operator()?)
            .args(["local", "demo.yaml", "--dir", ".", "--node-binary"])
            .arg(tools::node()?)
            .current_dir(&dir)
            .env_clear()
            .envs(s3.env())
            .env("ZKE", tools::zke()?)
            .spawn()?;
        Ok(Self(child, dir))
    }

    /// Returns the number of its history, once it has noticed the original's.
    fn stop_once_it_ships(self) -> Result<u32> {
        let why = || Zke::default().run(&["why", &self.1.path().to_string_lossy()]);
        let number = |said: String| {
            let (_, rest) = said.split_once("this ensemble ships to history ")?;
            rest.split_once(", but history")?.0.parse().ok()
        };
        wait_for("the twin to ship", AT_REST, || {
            Ok(why().ok().and_then(number))
        })
        .with_context(|| format!("{:?}", why()))
    }
}

impl Drop for Twin {
    fn drop(&mut self) {
        // Its members die with it. A process that cannot be killed is already gone.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn apply<'a>(namespace: &'a Namespace<'a>, s3: &S3) -> Result<Ensemble<'a>> {
    apply_keys(namespace, &s3.env().into())?;
    Ensemble::create(namespace, "demo", &wanted(s3))
}

pub(crate) fn apply_keys(namespace: &Namespace<'_>, keys: &BTreeMap<&str, String>) -> Result<()> {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, "stringData": keys});
    namespace.apply(&secret.to_string()).map(drop)
}

pub(crate) fn wanted(s3: &S3) -> Wanted {
    let more = format!(
        "  backup: {{url: '{}', envFrom: keys}}\n  restore: {{}}\n",
        s3.url("zookeeper")
    );
    Wanted {
        more,
        ..Wanted::new(3, 0)
    }
}

pub(crate) fn wait_backed_up(ensemble: &Ensemble<'_>) -> Result<()> {
    ensemble.wait("a backup", AT_REST, |seen| {
        (seen.is_at_rest() && seen.holds("BackedUp")).then_some(())
    })
}

pub(crate) fn service(ensemble: &Ensemble<'_>) -> Result<SocketAddr> {
    let ip = ensemble.namespace.kubectl(&[
        "get",
        "service",
        "demo-client",
        "--output=jsonpath={.spec.clusterIP}",
    ])?;
    Ok(SocketAddr::new(ip.trim().parse()?, CLIENT_PORT))
}

/// Creates nodes until it is stopped. Returns those that were acknowledged, each with the time of
/// that.
fn write(address: SocketAddr, stopped: &Receiver<()>) -> Vec<(String, Instant)> {
    let (mut written, mut client, mut count) = (Vec::new(), None, 0);
    while stopped.recv_timeout(Duration::from_millis(3)) == Err(RecvTimeoutError::Timeout) {
        count += 1;
        let request = Request::create(&format!("/{count}"), b"", &[Acl::open()], 0);
        client = client.or_else(|| Client::connect(address, TIMEOUT).ok());
        match client.as_mut().map(|it| it.call(&request)) {
            Some(Ok(reply)) if reply.created().is_ok() => {
                written.push((count.to_string(), Instant::now()))
            }
            _ => client = None,
        }
    }
    written
}

fn check_loss(
    ensemble: &Ensemble<'_>,
    written: &[(String, Instant)],
    disaster: Instant,
) -> Result<()> {
    let mut client = Client::connect(service(ensemble)?, TIMEOUT)?;
    let found = BTreeSet::from_iter(client.call(&Request::children("/"))?.children()?.0);
    let kept = written
        .iter()
        .take_while(|(name, _)| found.contains(name))
        .count();
    let loss = written
        .get(kept)
        .map_or(Duration::ZERO, |(_, at)| disaster - *at);
    say(format!(
        "{kept} of {} acknowledged writes are back; the last {loss:.1?} are lost",
        written.len()
    ));
    ensure!(kept > 100 && loss <= LOSS_MAX, "too much is lost");
    ensure!(
        written[kept..]
            .iter()
            .all(|(name, _)| !found.contains(name)),
        "the backup has a hole"
    );
    Ok(())
}
