//! Moves ensembles to another storage class under real clients, which keep the address that they got before.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Result, ensure};
use e2e::kube::bed::Bed;
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::pods::{self, Watch};
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::autoscaling::zke;
use crate::clients::{FEW, on_connect};
use crate::crash::{GROWING as OTHER_CLASS, growing_class};
use crate::{AT_REST, Stage};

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
    let mut serving = BTreeMap::from_iter(
        pods::look(namespace, "demo")?
            .into_iter()
            .map(|it| (it.uid, it.role == "voter")),
    );
    let watch = Watch::start(namespace, "demo")?;
    story(&stage, &ensemble)?;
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
    bed.finish()?;
    ensure!(
        load.finish(&ensemble.addresses()?)?.expired == 0,
        "a session has expired"
    );
    namespace.kubectl(&["delete", "storageclass", OTHER_CLASS])?;
    stage.passed()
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

/// Waits for the end. The membership must always have the `voters`, and `moved` claims must then have the other class.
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
