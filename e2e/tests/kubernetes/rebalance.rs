//! Tests that the operator spreads 300 real clients after scaling and after a restart, and
//! otherwise leaves them alone. At the end, `zke top` must find one that floods.
//! `ZK_E2E_CALM_SECONDS` is the time in which nobody may be moved (default 600).

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::bed::table::Table;
use e2e::kube::bed::{Bed, Group, Plan};
use e2e::kube::cluster::{CONTROL, Capability, Image, in_network};
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::namespace::pod;
use e2e::readers::PAUSE;
use e2e::report::say;
use e2e::s3::S3;
use e2e::{needs, tools};
use serde_json::{Value, json};

use crate::autoscaling::zke;
use crate::clients::{on_connect, verdict};
use crate::crowd::{Crowd, Waits};
use crate::{AT_REST, Stage};

#[test]
fn new_observers_and_restarted_members_get_their_share_of_real_clients() -> Result<()> {
    let calm = std::env::var("ZK_E2E_CALM_SECONDS").map_or(Ok(600), |it| it.parse());
    let calm = Duration::from_secs(calm.context("ZK_E2E_CALM_SECONDS must be a number")?);
    play("rebalance", Crowd::Large, calm)
}

#[test]
fn clients_on_the_recommended_address_use_observers_that_come_and_go() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("rebalancing on connect", "on-connect")?;
    scale_under_clients(&stage.ensemble(3, 0)?, false)?;
    stage.passed()
}

#[test]
fn so_do_clients_with_tls_and_the_example_for_production() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ReachHost])?;
    let stage = Stage::set(
        "rebalancing with examples/production.yaml",
        "on-connect-tls",
    )?;
    let namespace = stage.namespace();
    // That network has no way out, so these must be fetched first.
    tools::packaged("weed")?;
    namespace.cluster.image(Image::Bed)?;
    in_network(|| {
        let s3 = S3::start_on(CONTROL.into())?;
        let keys = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket-keys"}, "stringData": BTreeMap::from(s3.env())});
        namespace.apply(&keys.to_string())?;
        namespace.apply(include_str!("../../../examples/production.yaml"))?;
        scale_under_clients(
            &Ensemble {
                namespace,
                name: "demo".into(),
            },
            true,
        )?;
        // The shipper ends while its bucket is still there.
        namespace
            .kubectl(&["delete", "zke", "demo", "--cascade=foreground"])
            .map(drop)
    })?;
    stage.passed()
}

/// There are 40 clients in both cases, because only four of the five libraries have TLS.
fn scale_under_clients(ensemble: &Ensemble<'_>, tls: bool) -> Result<()> {
    let each = if tls { 10 } else { 8 };
    ensemble.patch(&json!({"rebalance": {}}))?;
    ensemble.wait_at_rest(AT_REST)?;
    let mut record = next_record(ensemble, &Value::Null)?;
    let bed = Bed::start(
        ensemble,
        &Plan {
            tls,
            ..on_connect(ensemble, each)?
        },
    )?;
    for observers in [2, 0] {
        let began = Instant::now();
        ensemble.scale(observers)?;
        ensemble.wait_at_rest(AT_REST)?;
        record = next_record(ensemble, &record)?;
        let (took, spread, table) = (
            began.elapsed(),
            sessions(ensemble)?,
            bed.since(bed.started)?,
        );
        say(format!(
            "{observers} observers: {took:.0?}, {spread:?}, {}{table}",
            record["message"]
        ));
        ensure!(
            record["state"] == "Balanced"
                && spread.len() == 3 + observers as usize
                && !spread.contains(&0),
            "{record}"
        );
        ensure!(table.total().lost_nothing(), "{table}");
    }
    bed.finish()
}

/// Runs a whole test in the namespace `name`. At its end, nobody may be moved for `calm`.
pub(crate) fn play(name: &str, crowd: Crowd, calm: Duration) -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set(&format!("rebalancing: {name}"), name)?;
    let waits = crowd.waits();
    let ensemble = &stage.ensemble_as(&Wanted {
        // Curator would otherwise replace its hosts by those of the membership.
        more: "  rebalance: {}\n  services: {advertiseMembers: false}\n  config: {maxClientCnxns: 0}\n".into(),
        ..Wanted::new(3, 0)
    })?;
    let mut record = next_record(ensemble, &Value::Null)?;
    // With only one address, the libraries would sleep for a second more.
    let hosts = format!("{},{}", ensemble.connect()?, ensemble.service("client"));
    let twice = [ensemble.service("client"), ensemble.service("client")].join(",");
    let groups = [("mixed", hosts, 15), ("client", twice, 45)];
    let groups = groups.map(|(address, hosts, clients)| Group {
        address,
        hosts,
        clients: crowd.of(clients),
    });
    let bed = Bed::start(
        ensemble,
        &Plan {
            groups: groups.into(),
            ..Plan::default()
        },
    )?;

    // A limit that is missed does not end the test, so that one run tells all.
    let (mut from, mut problems) = (bed.started, Vec::new());
    for change in [
        json!({"observers": {"replicas": 3}}),
        json!({"restartedAt": "now"}),
    ] {
        let mut begin = Instant::now();
        ensemble.patch(&change)?;
        ensemble.wait_at_rest(2 * AT_REST)?;
        if change["restartedAt"].is_string() {
            begin = Instant::now();
        }
        record = next_record(ensemble, &record)?;
        let (took, spread) = (begin.elapsed(), sessions(ensemble)?);
        let table = bed.since(from)?;
        say(format!(
            "{change}: {took:.0?}, {spread:?}, {}{table}",
            record["message"]
        ));
        let share = table.total().clients as u64 / 6;
        let is_near = |sessions: &u64| sessions.abs_diff(share) <= (share / 5).max(2);
        let is_even = spread.len() == 6 && spread.iter().all(is_near);
        ensure!(is_even, "{change}: the members have {spread:?}: {record}");
        if !waits.allow(took, Duration::from_secs(120)) {
            problems.push(format!("{change}: balanced only after {took:.0?}"));
        }
        problems.extend(excess(&change.to_string(), &table, waits));
        from = table.to;
    }

    let table = bed.between(from, from + calm)?;
    say(format!("{calm:?} of calm:{table}"));
    ensure!(table.total().reconnects == 0, "clients were moved");
    ensure!(ensemble.see()?.0["status"]["rebalance"] == record);
    problems.extend(excess("calm", &table, waits));
    name_the_flooder(ensemble, waits)?;
    bed.finish()?;
    verdict(&problems)?;
    stage.passed()
}

/// Starts one more client, which reads without a pause. `zke top` must name its pod and its path.
fn name_the_flooder(ensemble: &Ensemble<'_>, waits: Waits) -> Result<()> {
    let namespace = ensemble.namespace;
    zke(ensemble, &["create", PAUSE, "0"])?;
    let image = namespace.cluster.image(Image::Load)?;
    let arguments = ["read", &ensemble.service("client"), "1"];
    namespace.apply(&pod("flooder", &image, &arguments))?;
    namespace.wait_pod_ready("flooder")?;
    let began = Instant::now();
    let seen: Value = zke(ensemble, &["top", "--super", "-o", "json"])?.parse()?;
    let (took, first) = (began.elapsed(), &seen["clients"][0]);
    namespace.kubectl(&["delete", "pod", "flooder", "--now"])?;
    say(format!("after {took:.1?}, zke top names {first}"));
    let is_named = first["pod"] == format!("{}/flooder", namespace.name) && first["path"] == PAUSE;
    ensure!(
        is_named && waits.allow(took, Duration::from_secs(10)),
        "{seen}"
    );
    Ok(())
}

/// Waits for the end of the rebalancing that follows this one.
fn next_record(ensemble: &Ensemble<'_>, last: &Value) -> Result<Value> {
    ensemble.wait("the end of the rebalancing", AT_REST, |seen| {
        let record = &seen.0["status"]["rebalance"];
        (record["occasion"] != last["occasion"] && record["state"] != "Moving")
            .then(|| record.clone())
    })
}

/// The sessions of each member. The status got them together with the end of the rebalancing.
fn sessions(ensemble: &Ensemble<'_>) -> Result<Vec<u64>> {
    let seen = ensemble.see()?;
    let members = seen.0["status"]["members"].as_array().into_iter().flatten();
    Ok(members
        .filter_map(|it| it["usage"]["sessions"].as_u64())
        .collect())
}

/// A line if the clients have lost something, or have waited too long.
fn excess(what: &str, table: &Table, waits: Waits) -> Option<String> {
    let total = table.total();
    let is_good = total.lost_nothing() && waits.allow(total.longest_wait, Duration::from_secs(2));
    (!is_good).then(|| format!("{what}: {total:?}"))
}
