//! Tests `spec.tls.issuerRef` with cert-manager's own controllers. They run beside the project's
//! cluster, without the webhook.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::{Capability, Cluster};
use e2e::kube::ensemble::{Ensemble, Seen, Wanted};
use e2e::kube::fault::script;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::pods;
use e2e::kube::program::show;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::tls::{change, tls};
use crate::{AT_REST, Stage};

/// The namespace in which cert-manager looks for the Secrets of ClusterIssuers; see
/// `e2e/cluster/control`.
const SHARED: &str = "kube-system";
const CA_SECRET: &str = "corporate-ca";
const ISSUED: Duration = Duration::from_secs(60);

#[test]
fn cert_manager_issues_and_the_issuer_changes_and_nothing_is_lost() -> Result<()> {
    let title = "an Issuer, a ClusterIssuer of the same name, the operator's own CA";
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ChangeAddOns])?;
    let stage = Stage::set(title, "cert-manager")?;
    let (namespace, cluster) = (stage.namespace(), stage.operator.cluster);
    show(Command::new(script("build")).arg("cert-manager"))?;
    control("start")?;
    let first = make_issuer(cluster, "Issuer", &namespace.name, "8760h")?;
    let second = make_issuer(cluster, "ClusterIssuer", SHARED, "8760h")?;

    let ensemble = start_and_grow(&stage)?;
    ensure!(
        clients_trust(namespace)? == first,
        "clients do not trust just the Issuer's CA"
    );
    // The load has no TLS, so the client port must accept both kinds.
    ensemble.patch(&json!({"tls": {"clients": "Optional"}}))?;
    let first_expiry = tls(&ensemble.wait_at_rest(AT_REST)?)["certificatesExpireAt"].clone();
    let plan = Plan::steady(&ensemble.headless_service());
    let load = Load::start(namespace, "load", &plan)?;
    let before = pods::look(namespace, &ensemble.name)?;

    let patch = json!({"issuerRef": {"kind": "ClusterIssuer"}});
    let status = answer_late(&ensemble, &load, "a ClusterIssuer", &patch)?;
    ensure!(
        clients_trust(namespace)? == second,
        "clients do not trust just the ClusterIssuer's CA: {status}"
    );
    let patch = json!({"certificateLifetime": "2h"});
    let short = answer_late(&ensemble, &load, "a shorter lifetime", &patch)?;
    ensure!(
        short["certificatesExpireAt"].as_str() < first_expiry.as_str(),
        "the certificates are the old ones: {short}"
    );
    let patch = json!({"issuerRef": null});
    let own = change(&ensemble, &load, "the operator's own CA", &patch)?;
    ensure!(
        own["trusted"][0] != status["trusted"][0] && own["trusted"][1].is_null(),
        "{own}"
    );
    let left = namespace.list("certificates", "app.kubernetes.io/instance=demo")?;
    ensure!(left.is_empty(), "Certificates are left: {left:?}");

    let reborn = pods::reborn(&before, &pods::look(namespace, &ensemble.name)?);
    ensure!(reborn.is_empty(), "members {reborn:?} were restarted");
    let verdict = load.finish(&ensemble.addresses()?)?;
    ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
    remove_cert_manager(cluster)?;
    stage.passed()
}

/// cert-manager renews the CA after four minutes, and leaves its certificates of 90 days alone.
#[test]
fn certificates_move_on_before_their_ca_ends() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ChangeAddOns])?;
    let stage = Stage::set("a CA that ends during the test", "ca-ends")?;
    let (namespace, cluster) = (stage.namespace(), stage.operator.cluster);
    show(Command::new(script("build")).arg("cert-manager"))?;
    control("start")?;
    let first = make_issuer(cluster, "Issuer", &namespace.name, "6m")?;
    let ends_at = Instant::now() + Duration::from_secs(365);
    let ensemble = start_and_grow(&stage)?;
    while Instant::now() < ends_at {
        let seen = ensemble.see()?;
        let end: jiff::Timestamp =
            serde_json::from_value(tls(&seen)["certificatesExpireAt"].clone())?;
        let left = end.duration_since(jiff::Timestamp::now());
        ensure!(
            (1..=365).contains(&left.as_secs()),
            "{left:#} is left: {}",
            seen.0
        );
        std::thread::sleep(Duration::from_secs(2));
    }
    ensure!(
        clients_trust(namespace)? != first,
        "clients have only the old CA"
    );
    ensemble.patch(&json!({"restartedAt": "after the CA's end"}))?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    ensure!(seen.count("follower") == 2, "{}", seen.0);
    remove_cert_manager(cluster)?;
    stage.passed()
}

/// Creates an ensemble that accepts only TLS, with certificates of the Issuer, and adds a member.
fn start_and_grow(stage: &Stage) -> Result<Ensemble<'_>> {
    let begin = Instant::now();
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  tls: {issuerRef: {name: corporate}, clientGracePeriod: 5s}\n".into(),
        ..Wanted::new(3, 0)
    })?;
    say(format!("at rest after {:.1?}", begin.elapsed()));
    let begin = Instant::now();
    ensemble.scale(1)?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    say(format!("one more member: {:.1?}", begin.elapsed()));
    let is_tls_only =
        |seen: &Seen| ["servers", "clients"].map(|it| &tls(seen)[it]) == ["TlsOnly"; 2];
    ensure!(
        seen.count("observer") == 1 && is_tls_only(&seen),
        "{}",
        seen.0
    );
    // Four members, the operator and the clients.
    let all = stage
        .namespace()
        .list("certificates", "app.kubernetes.io/instance=demo")?;
    ensure!(all.len() == 6, "there are {} Certificates", all.len());
    Ok(ensemble)
}

/// Changes `spec.tls` while cert-manager is down, so that the operator finds the old Secrets first.
/// Here cert-manager would otherwise answer before the operator looks.
fn answer_late(
    ensemble: &Ensemble<'_>,
    load: &Load<'_>,
    name: &str,
    patch: &Value,
) -> Result<Value> {
    control("stop")?;
    ensemble.patch(&json!({ "tls": patch }))?;
    let waits = |seen: &Seen| {
        seen.summary()
            .contains("waiting for cert-manager")
            .then_some(())
    };
    ensemble.wait("the operator to wait for cert-manager", ISSUED, waits)?;
    control("start")?;
    change(ensemble, load, name, patch)
}

/// Creates an issuer of this kind with the name `corporate` and a new CA. Returns the CA's
/// certificate as a Secret holds it.
fn make_issuer(cluster: &Cluster, kind: &str, namespace: &str, lifetime: &str) -> Result<Value> {
    let manifest = format!(
        "apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{name: self-signed}}
spec: {{selfSigned: {{}}}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{name: {CA_SECRET}}}
spec: {{isCA: true, commonName: {kind}, duration: {lifetime}, privateKey: {{rotationPolicy: Always}}, secretName: {CA_SECRET}, issuerRef: {{name: self-signed}}}}
---
apiVersion: cert-manager.io/v1
kind: {kind}
metadata: {{name: corporate}}
spec: {{ca: {{secretName: {CA_SECRET}}}}}
"
    );
    cluster.apply(&["--namespace", namespace], &manifest)?;
    cluster.wait(&format!("the CA of the {kind}"), ISSUED, || {
        let secret = cluster.get(&["--namespace", namespace, "secret", CA_SECRET])?;
        Ok(secret.map(|mut it| it["data"]["tls.crt"].take()))
    })
}

/// The CAs in the clients' Secret.
fn clients_trust(namespace: &Namespace<'_>) -> Result<Value> {
    let secret = namespace.get("secret", "demo-tls-client")?;
    Ok(secret.context("clients have no Secret")?["data"]["ca.crt"].take())
}

fn control(action: &str) -> Result<()> {
    show(Command::new(script("control")).args([action, "cert-manager"]))
}

/// Leaves a cluster without cert-manager to the other tests.
fn remove_cert_manager(cluster: &Cluster) -> Result<()> {
    control("stop")?;
    let all = cluster.kubectl(&["get", "crds", "--output=name"])?;
    let its = all.lines().filter(|it| it.ends_with(".cert-manager.io"));
    cluster.kubectl(&Vec::from_iter(std::iter::once("delete").chain(its)))?;
    cluster.kubectl(&[
        "--namespace",
        SHARED,
        "delete",
        "secret",
        CA_SECRET,
        "--ignore-not-found",
    ])?;
    Ok(())
}
