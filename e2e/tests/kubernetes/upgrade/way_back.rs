//! An ensemble of the last release with TLS, a backup, observers, a site and tenants is upgraded to
//! the end, and goes back. Then this release restores the backup that both have written, and
//! continues it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::check::{self, Tree};
use e2e::kube::cluster::{CONTROL, Capability, Image, in_network};
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::{Namespace, condition};
use e2e::kube::operator::{NAME, Operator};
use e2e::report::{millis, say};
use e2e::s3::S3;
use e2e::zke::Zke;
use e2e::{needs, releases, tools};
use serde_json::json;

use super::dependents::Dependents;
use super::{AT_REST, helm, install_chart, upgrade_chart, wait_for_members};
use crate::Stage;
use crate::backup::{self, apply_keys, service, wait_backed_up};
use crate::tls::tls;

const RELEASE: &str = releases::LAST;
/// Enough for observer masters.
const OBSERVERS: u32 = 8;

#[test]
fn a_finished_upgrade_goes_back_and_the_backup_goes_on() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::ReachHost])?;
    needs::helm()?;
    let stage = Stage::set("an upgrade and the way back", "way-back")?;
    // The cluster's network has no way out, so these must be fetched or built first.
    let _ = (tools::packaged("weed")?, tools::zke()?);
    let chart = releases::chart_with_images(RELEASE)?;
    stage.operator.cluster.image(Image::Load)?;
    stage.operator.cluster.image(Image::Kazoo)?;
    let (operator, namespace) = (stage.operator, stage.namespace());
    let done = in_network(|| there_and_back(operator, namespace, &chart));
    // The other tests need the usual operator, whatever has happened.
    done.and(operator.install())?;
    stage.passed()
}

fn there_and_back(operator: Operator, namespace: &Namespace<'_>, chart: &Path) -> Result<()> {
    let old = ["node", "zke"].map(|it| format!("localhost/zookeeper-{it}:{RELEASE}"));
    let cluster = operator.cluster;
    let new = [cluster.image(Image::Node)?, cluster.image(Image::Zke)?];
    let images = format!("nodeImage={},zkeImage={}", old[0], old[1]);
    install_chart(operator, chart, RELEASE, &images)?;
    let s3 = S3::start_on(CONTROL.into())?;
    apply_keys(namespace, &s3.env().into())?;
    // The load has no TLS, so the client port accepts both kinds.
    let more = "  tls: {clients: Optional}\n  storage: {size: 1Gi}\n";
    let wanted = Wanted {
        more: backup::wanted(&s3).more + more,
        ..Wanted::new(3, OBSERVERS)
    };
    let shared = Wanted {
        more: wanted.more.clone() + Dependents::WANTED,
        ..wanted
    };
    let ensemble = Ensemble::create(namespace, "demo", &shared)?;
    wait_for_release(&ensemble, &old)?;
    let dependents = Dependents::start(&ensemble)?;
    let load = Load::start(
        namespace,
        "load",
        &Plan::steady(&ensemble.headless_service()),
    )?;
    let unplanned = ensemble.see()?.leader_changes().1;

    let under_load = |what: &str, change: &dyn Fn() -> Result<()>| {
        let began = load.now_ms()?;
        change()?;
        load.wait_progress(20, Duration::from_secs(60))?;
        let (ended, changes) = (load.now_ms()?, ensemble.see()?.leader_changes());
        let (took, pause) = ((ended - began) / 1000, millis(load.gap(began, ended)?));
        say(format!("{what}: {took} s; the longest pause took {pause}"));
        ensure!(changes.1 == unplanned, "an unplanned change of leader");
        Ok(())
    };
    under_load("the upgrade", &|| {
        upgrade_chart(operator)?;
        wait_for_release(&ensemble, &new)?;
        dependents.wait_for_release(&new[0])
    })?;
    under_load("the way back", &|| {
        helm(operator, &["rollback", NAME, "--wait"])?;
        wait_for_release(&ensemble, &old)?;
        dependents.wait_for_release(&old[0])
    })?;
    dependents.finish()?;
    under_load("fewer observers and a new CA by the old operator", &|| {
        // By default, clients would get a day for each phase.
        let new_ca = json!({"caRenewedAt": "now", "clientGracePeriod": "1s"});
        ensemble.patch(&json!({"observers": {"replicas": 1}, "tls": new_ca}))?;
        ensemble.wait("both", AT_REST, |seen| {
            (seen.is_at_rest() && tls(seen)["caChange"].is_null()).then_some(())
        })
    })?;
    let expired = load.finish(&ensemble.addresses()?)?.expired;
    ensure!(expired == 0, "{expired} sessions have expired");
    restore_by_this_release(operator, &ensemble, wanted, &s3)
}

/// Loses the ensemble that the old release has backed up last.
fn restore_by_this_release(
    operator: Operator,
    ensemble: &Ensemble<'_>,
    wanted: Wanted,
    s3: &S3,
) -> Result<()> {
    let namespace = ensemble.namespace;
    let backup = Zke::on(&s3.url(&format!("zookeeper/{}/demo", namespace.name))).bucket(s3);
    let tree = lose(ensemble, &backup)?;
    upgrade_chart(operator)?;
    operator.kubectl(&["rollout", "status", "deployment", NAME])?;
    ensemble.apply(&Wanted {
        observers: 0,
        ..wanted
    })?;
    wait_backed_up(ensemble)?;
    let differences = check::differences(&tree, &lasting_nodes(ensemble)?);
    ensure!(differences.is_empty(), "restored: {differences:#?}");
    say(format!("all {} nodes are restored", tree.len()));
    write_and_wait_for_backup(ensemble, &backup, "/continued")?;
    let histories = backup.run(&["check", "-o", "json"])?;
    ensure!(histories.lines().count() == 2, "{histories}");
    Ok(())
}

/// Waits until the members and the shipper run these images, and nothing is left to do.
fn wait_for_release(ensemble: &Ensemble<'_>, [node, zke]: &[String; 2]) -> Result<()> {
    wait_for_members(ensemble, node, 3 + OBSERVERS as usize)?;
    let shipper = ["pod", "demo-backup"];
    ensemble.namespace.wait(zke, shipper, AT_REST, |pod| {
        (pod["spec"]["containers"][0]["image"] == *zke && condition(pod, "Ready")).then_some(())
    })?;
    wait_backed_up(ensemble)
}

/// Deletes the ensemble with its volumes. Returns the nodes that its backup must have.
fn lose(ensemble: &Ensemble<'_>, backup: &Zke) -> Result<Tree> {
    write_and_wait_for_backup(ensemble, backup, "/last")?;
    let histories = backup.run(&["check", "-o", "json"])?;
    ensure!(histories.lines().count() == 1, "{histories}");
    let (tree, namespace) = (lasting_nodes(ensemble)?, ensemble.namespace);
    namespace.kubectl(&["delete", KIND, "demo", "--cascade=foreground"])?;
    namespace.kubectl(&["delete", "pvc", "--all"])?;
    Ok(tree)
}

fn write_and_wait_for_backup(ensemble: &Ensemble<'_>, backup: &Zke, path: &str) -> Result<()> {
    Zke::on(&service(ensemble)?.to_string()).run(&["create", path])?;
    let what = format!("{path} to be in the backup");
    let found = || Ok(backup.attempt(&["get", path])?.ok());
    ensemble
        .namespace
        .cluster
        .wait(&what, AT_REST, found)
        .map(drop)
}

/// The applications' nodes that belong to no session.
fn lasting_nodes(ensemble: &Ensemble<'_>) -> Result<Tree> {
    let mut tree = check::tree(service(ensemble)?)?;
    tree.retain(|path, node| {
        node.stat.ephemeral_owner == 0 && path != "/" && !path.starts_with("/zookeeper")
    });
    Ok(tree)
}
