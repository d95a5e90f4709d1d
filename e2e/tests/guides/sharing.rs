//! Follows `docs/guide/sharing.md`, with kazoo in the pods of two namespaces.

use anyhow::{Result, ensure};
use e2e::kube::cluster::Image;
use e2e::kube::forward::Forward;
use e2e::kube::namespace::{Namespace, condition, pod};
use e2e::needs;
use e2e::report::say;
use e2e::servers::wait_for;
use e2e::zke::Zke;
use serde_json::json;

use crate::page::Page;
use crate::stage::{CHANGE, Stage};
use crate::terminal::shows;

const PAGE: &str = "docs/guide/sharing.md";
const APPLICATION: &str = include_str!("../../sharing/tenant.py");

#[test]
fn on_the_cluster_two_applications_share_an_ensemble_and_stay_apart() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::with_demo("sharing")?;
    let cluster = stage.operator.cluster;
    let (a, b) = (
        Namespace::create(cluster, "search")?,
        Namespace::create(cluster, "shop")?,
    );
    let (solr, cart) = (format!("/{}/solr", a.name), format!("/{}/cart", b.name));
    terminal.open(PAGE)?;
    for (word, namespace) in [
        ("platform", &stage.namespace),
        ("team-a", &a),
        ("team-b", &b),
    ] {
        terminal.replace(word, &namespace.name);
    }
    ask_too_early(&b, &stage.namespace.name)?;
    terminal.run("maxQuota")?;
    shows(&terminal.run("kind: ZooKeeperAccess")?, &[&solr, "Granted"])?;
    start(&a, "solr")?;
    start(&b, "cart")?;
    shows(
        &python(&a, &[&Page::read(PAGE)?.block("KazooClient")?.text])?,
        &["/hello"],
    )?;

    as_stranger(&stage, &["create", "/common"])?.map_err(anyhow::Error::msg)?;
    ensure!(as_stranger(&stage, &["get", &format!("{solr}/open")])?.is_err());
    for (own, other, full) in [
        (&a, &cart, ["after 997 nodes", "after 16 pieces"]),
        (&b, &solr, ["after 18 nodes", "after 2 pieces"]),
    ] {
        python(
            own,
            &[
                APPLICATION,
                "apart",
                other,
                &format!("{other}/open"),
                "/common",
                "/zookeeper/grants",
            ],
        )?;
        shows(&python(own, &[APPLICATION, "fill"])?, &full)?;
    }
    renew(&stage, &a)?;

    b.kubectl(&["delete", "zka", "cart", "--timeout=60s"])?;
    wait_log(&b, "locked out")?;
    terminal.run("kubectl delete")?;
    wait_log(&a, "locked out")?;
    python(&a, &[APPLICATION, "apart", &solr, "/common"])?;

    terminal.open(PAGE)?;
    terminal.run("otherClients")?;
    stage.at_rest()?;
    ensure!(as_stranger(&stage, &["get", "/common"])?.is_err());
    let all = all_paths(&stage)?;
    ensure!(
        all.contains(&format!("{solr}/hello")) && !all.contains(&cart),
        "{all}"
    );
    a.passed()?;
    b.passed()?;
    stage.passed(terminal)
}

/// Asks for a password, before the ensemble is shared.
fn ask_too_early(namespace: &Namespace<'_>, platform: &str) -> Result<()> {
    let access = json!({
        "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperAccess", "metadata": {"name": "cart"},
        "spec": {
            "ensemble": {"name": "demo", "namespace": platform},
            "identity": "Password", "quota": {"nodes": 20, "bytes": "128Ki"}, "whenDeleted": "Delete",
        },
    });
    namespace.apply(&access.to_string())?;
    namespace.wait("a refusal", ["zka", "cart"], CHANGE, |it| {
        (it["status"]["conditions"][0]["reason"] == "NotAllowed").then_some(())
    })?;
    ensure!(namespace.get("secret", "cart-zookeeper")?.is_none());
    let moved = namespace.apply(&access.to_string().replace("demo", "other"));
    shows(&format!("{moved:?}"), &["spec.ensemble cannot change"])
}

fn start(namespace: &Namespace<'_>, access: &str) -> Result<()> {
    namespace.wait("the access", ["zka", access], CHANGE, |it| {
        condition(it, "Ready").then_some(())
    })?;
    let pod = pod(
        "app",
        &namespace.cluster.image(Image::Kazoo)?,
        &["-c", APPLICATION, "work"],
    );
    namespace.apply(&format!(
        "{pod}    volumeMounts: [{{name: zk, mountPath: /zookeeper}}]\n  volumes: [{{name: zk, secret: {{secretName: {access}-zookeeper}}}}]\n"
    ))?;
    namespace.wait_pod_ready("app")?;
    wait_log(namespace, "working")
}

fn renew(stage: &Stage, namespace: &Namespace<'_>) -> Result<()> {
    let before = namespace
        .get("secret", "solr-zookeeper")?
        .unwrap_or_default();
    stage
        .demo()
        .patch(&json!({"tls": {"certificatesRenewedAt": "now"}}))?;
    namespace.wait(
        "a new certificate",
        ["secret", "solr-zookeeper"],
        CHANGE,
        |it| (it["data"]["tls.crt"] != before["data"]["tls.crt"]).then_some(()),
    )
}

fn wait_log(namespace: &Namespace<'_>, words: &str) -> Result<()> {
    wait_for(words, CHANGE, || {
        let log = namespace.kubectl(&["logs", "app"])?;
        ensure!(!log.contains("Traceback"), "{log}");
        Ok(log.contains(words).then_some(()))
    })
}

fn python(namespace: &Namespace<'_>, arguments: &[&str]) -> Result<String> {
    let output = namespace.exec("app", &[&["/usr/bin/python3", "-c"], arguments].concat())?;
    say(format!("{}: {output}", namespace.name));
    Ok(output)
}

fn all_paths(stage: &Stage) -> Result<String> {
    let password = stage.namespace.kubectl(&[
        "get",
        "secret",
        "demo-super",
        "-o=go-template={{.data.password | base64decode}}",
    ])?;
    let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
    Zke::on(&forward.address.to_string())
        .password(&password)
        .run(&["--super", "find", "/"])
}

/// Runs `zke` without an identity.
fn as_stranger(stage: &Stage, arguments: &[&str]) -> Result<Result<String, String>> {
    let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
    let outcome = Zke::on(&forward.address.to_string()).attempt(arguments)?;
    say(format!("without an access, {arguments:?}: {outcome:?}"));
    Ok(outcome)
}
