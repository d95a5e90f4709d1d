//! A standby of another ensemble of ours, and its promotion.

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::pods::look;
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::recover::zke;
use crate::{AT_REST, Stage};

const PLAIN: &str = "  tls: {servers: Disabled, clients: Disabled}\n";

#[test]
fn a_standby_is_promoted_in_its_pods_and_its_volumes_remember_that() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("a standby and its promotion", "standby")?;
    let namespace = stage.namespace();
    let with = |voters, more: String| Wanted {
        more,
        ..Wanted::new(voters, 0)
    };
    let source = stage.ensemble_as(&with(
        1,
        format!("{PLAIN}  config: {{quorum.allowFrom: 0.0.0.0/0}}\n"),
    ))?;
    zke(&source, &["create", "/old", "from the source"])?;
    let voter = source.address(1).replace(":2181", ":2888:3888");
    let wanted = with(
        3,
        format!("{PLAIN}  follow: {{servers: {{1: {voter:?}}}}}\n"),
    );
    let secret = |name| {
        anyhow::Ok(namespace.get("secret", name)?.context(name)?["data"]["sessionSecret"].take())
    };
    let metadata = json!({"name": "standby-servers", "labels": {"zookeeper.ensemble.dev/ensemble": "standby"}});
    let copy = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"sessionSecret": secret("demo-servers")?}});
    namespace.apply(&copy.to_string())?;
    let standby = Ensemble::create(namespace, "standby", &wanted)?;
    standby.wait_at_rest(AT_REST)?;
    ensure!(secret("standby-servers")? == secret("demo-servers")?);
    let pods = || {
        anyhow::Ok(Vec::from_iter(
            look(namespace, "standby")?
                .into_iter()
                .map(|it| (it.uid, it.restarts)),
        ))
    };
    let before = pods()?;
    let load = Load::start(
        namespace,
        "load",
        &Plan::steady(&standby.headless_service()),
    )?;
    load.wait_progress(10, AT_REST)?;
    let early = zke(
        &standby,
        &["promote", "--accept-loss", "--yes", "--max-wait=1s"],
    );
    ensure!(
        format!("{early:?}").contains("the source still runs"),
        "{early:?}"
    );

    let begin = load.now_ms()?;
    source.patch(&json!({"suspended": true}))?;
    say(zke(
        &standby,
        &["promote", "--accept-loss", "--yes", "--max-wait=2m"],
    )?);
    load.wait_progress(10, AT_REST)?;
    say(format!(
        "writes paused for {:.1?}",
        load.gap(begin, load.now_ms()?)?
    ));
    standby.wait_at_rest(AT_REST)?;
    load.finish(&standby.addresses()?)?;
    ensure!(pods()? == before, "pods were restarted");

    check_second_life(&source, &standby, &wanted)?;
    stage.passed()
}

/// The status is lost, the source is back, and the manifest is that of a standby again.
fn check_second_life(source: &Ensemble<'_>, standby: &Ensemble<'_>, wanted: &Wanted) -> Result<()> {
    zke(standby, &["create", "/new", "its own"])?;
    source.patch(&json!({"suspended": false}))?;
    standby
        .namespace
        .kubectl(&["delete", KIND, "standby", "--cascade=foreground"])?;
    standby.apply(wanted)?;
    let seen = standby.wait_at_rest(AT_REST)?;
    ensure!(seen.0["status"]["follow"]["state"] == "Promoted" && seen.leader().is_some());
    for (path, data) in [("/old", "from the source"), ("/new", "its own")] {
        ensure!(zke(standby, &["get", path])?.trim() == data);
    }
    Ok(())
}
