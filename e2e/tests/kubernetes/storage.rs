//! Moves ensembles to another storage class under real clients, which keep the address that they
//! got before.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use e2e::kube::bed::Bed;
use e2e::kube::cluster::{CONTROL, Capability, Image, in_network};
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::pods::{self, Watch};
use e2e::needs;
use e2e::report::say;
use e2e::s3::S3;
use e2e::tools;
use e2e::zke::Zke;
use serde_json::{Value, json};

use crate::autoscaling::zke;
use crate::clients::{FEW, on_connect};
use crate::crash::{GROWING as OTHER_CLASS, growing_class};
use crate::nodes::node_of;
use crate::{AT_REST, Stage, backup};

#[test]
fn three_voters_and_an_observer_move_though_the_operator_is_killed() -> Result<()> {
    under_clients("storage-three", 3, 1, |stage, ensemble| {
        move_until_a_successor_votes(ensemble)?;
        ensemble.patch(&json!({"storage": {"storageClass": null}}))?;
        settle(ensemble, 3, 0)?;
        move_until_a_successor_votes(ensemble)?;
        kill_operator(stage)?;
        settle(ensemble, 3, 4)
    })
}

#[test]
fn so_does_a_single_voter_which_zke_then_replaces() -> Result<()> {
    under_clients("storage-single", 1, 0, |stage, ensemble| {
        ensemble.patch(&json!({"storage": {"storageClass": OTHER_CLASS, "size": "1Gi", "log": {"size": "1Gi"}}}))?;
        ensemble.wait("the successors", AT_REST, |seen| {
            (seen.members().len() == 3).then_some(())
        })?;
        kill_operator(stage)?;
        settle(ensemble, 1, 1)?;
        let old = ensemble.see()?.members()[0].id;
        zke(
            ensemble,
            &["replace", "--yes", "--member", &ensemble.pod(old)],
        )?;
        let members = ensemble.see()?.members();
        ensure!(members.len() == 1 && members[0].id != old, "{members:?}");
        Ok(())
    })
}

#[test]
fn one_edit_moves_all_with_tls_and_a_backup_to_other_nodes_and_another_class() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ReachHost])?;
    let stage = Stage::set("another node pool and storage class", "storage-pool")?;
    growing_class(stage.operator)?;
    let namespace = stage.namespace();
    // The cluster's network has no way out, so these must be fetched or built first.
    tools::packaged("weed")?;
    tools::zke()?;
    namespace.cluster.image(Image::Bed)?;
    in_network(|| move_to_another_pool(namespace))?;
    namespace.kubectl(&["delete", "storageclass", OTHER_CLASS])?;
    stage.passed()
}

fn move_to_another_pool(namespace: &Namespace<'_>) -> Result<()> {
    let nodes = namespace.list("nodes", "")?;
    let [old, others @ ..] = &nodes[..] else {
        bail!("the cluster has no nodes")
    };
    let on = |nodes: &[Value]| {
        let names = Vec::from_iter(nodes.iter().map(|it| &it["metadata"]["name"]));
        let rule = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": names});
        let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [rule]}]});
        json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
    };
    let s3 = S3::start_on(CONTROL.into())?;
    backup::apply_keys(namespace, &s3.env().into())?;
    let mut wanted = backup::wanted(&s3);
    wanted.observers = 2;
    wanted.more += &format!("  tls: {{}}\n  pod: {}\n", on(&nodes[..1]));
    let ensemble = Ensemble::create(namespace, "demo", &wanted)?;
    backup::wait_backed_up(&ensemble)?;
    let mut clients = on_connect(&ensemble, FEW)?;
    clients.tls = true;
    let bed = Bed::start(&ensemble, &clients)?;

    costs_nothing(&ensemble, 3, &bed, || {
        ensemble.patch(&json!({"storage": {"storageClass": OTHER_CLASS}, "pod": on(others)}))?;
        ensemble.wait_at_rest(3 * AT_REST).map(drop)
    })?;
    for member in ensemble.see()?.members() {
        let claim = format!("data-{}", ensemble.pod(member.id));
        let claim = namespace.get("pvc", &claim)?.context("no claim")?;
        ensure!(claim["spec"]["storageClassName"] == OTHER_CLASS, "{claim}");
        ensure!(old["metadata"]["name"] != node_of(&ensemble, member.id)?);
    }
    backup::wait_backed_up(&ensemble)?;
    // A gap would begin a second history.
    let stored = Zke::on(&s3.url(&format!("zookeeper/{}/demo", namespace.name))).bucket(&s3);
    let histories = stored.run(&["check", "-o", "json"])?;
    ensure!(histories.lines().count() == 1, "{histories}");
    Ok(())
}

fn under_clients(
    name: &str,
    voters: u32,
    observers: u32,
    story: fn(&Stage, &Ensemble<'_>) -> Result<()>,
) -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set(&format!("another storage class: {name}"), name)?;
    growing_class(stage.operator)?;
    let (ensemble, namespace) = (stage.ensemble(voters, observers)?, stage.namespace());
    let load = Load::start(
        namespace,
        "load",
        &Plan::steady(&ensemble.service("client")),
    )?;
    let bed = Bed::start(&ensemble, &on_connect(&ensemble, FEW)?)?;
    costs_nothing(&ensemble, voters, &bed, || story(&stage, &ensemble))?;
    bed.finish()?;
    ensure!(
        load.finish(&ensemble.addresses()?)?.expired == 0,
        "a session has expired"
    );
    namespace.kubectl(&["delete", "storageclass", OTHER_CLASS])?;
    stage.passed()
}

/// Makes a change, during which this many voters must serve, and no client may lose anything.
fn costs_nothing(
    ensemble: &Ensemble<'_>,
    voters: u32,
    bed: &Bed<'_>,
    change: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let namespace = ensemble.namespace;
    let mut serving = BTreeMap::from_iter(
        pods::look(namespace, "demo")?
            .into_iter()
            .map(|it| (it.uid, it.role == "voter")),
    );
    let watch = Watch::start(namespace, "demo")?;
    change()?;
    for sight in watch.end()? {
        serving.insert(sight.uid.clone(), sight.serves && sight.role == "voter");
        ensure!(
            serving.values().filter(|it| **it).count() >= voters as usize,
            "too few voters serve after {sight:?}"
        );
    }
    let (table, (planned, unplanned)) = (bed.all_along()?, ensemble.see()?.leader_changes());
    say(format!(
        "{planned} planned and {unplanned} other leader changes:{table}"
    ));
    ensure!(table.total().lost_nothing() && unplanned == 0);
    Ok(())
}

fn move_until_a_successor_votes(ensemble: &Ensemble<'_>) -> Result<()> {
    let before = ensemble.see()?.0["status"]["membership"]["voters"].take();
    ensemble.patch(&json!({"storage": {"storageClass": OTHER_CLASS}}))?;
    ensemble.wait("a successor to take a place", AT_REST, |seen| {
        let voters = &seen.0["status"]["membership"]["voters"];
        (*voters != before && voters.as_array()?.len() == 3).then_some(())
    })
}

fn kill_operator(stage: &Stage) -> Result<()> {
    let pod = stage.operator.wait_acting()?;
    stage
        .operator
        .kubectl(&["delete", "pod", &pod, "--force", "--grace-period=0"])
        .map(drop)
}

/// Waits for the end. The membership must always have the `voters`, and `moved` claims must then
/// have the other class.
fn settle(ensemble: &Ensemble<'_>, voters: usize, moved: usize) -> Result<()> {
    let (began, mut fewest) = (Instant::now(), voters);
    let seen = ensemble.wait("the end of the move", 2 * AT_REST, |seen| {
        fewest = fewest.min(seen.0["status"]["membership"]["voters"].as_array()?.len());
        seen.is_at_rest().then(|| seen.clone())
    })?;
    say(format!(
        "{:.0?} later: {:?}",
        began.elapsed(),
        seen.members()
    ));
    ensure!(fewest == voters, "the membership had {fewest} voters");
    ensure!(
        !seen.holds("QuorumInOneZone"),
        "the voters have lost their spread"
    );
    let mut claims = ensemble.namespace.list("pvc", "")?;
    claims.retain(|it| {
        it["spec"]["storageClassName"] == OTHER_CLASS
            && it["metadata"]["deletionTimestamp"].is_null()
    });
    ensure!(
        claims.len() == moved,
        "{} claims have the other class",
        claims.len()
    );
    Ok(())
}
