//! Tests `spec.tls`: from plain to TLS, new certificates, a new CA and back, while clients write.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::ensemble::{Ensemble, Seen, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::pods;
use e2e::needs;
use e2e::report::{millis, say};
use serde_json::{Value, json};

use crate::{AT_REST, Stage};

/// Longest acceptable time without a write. A planned leader change takes less.
const GAP_MAX: Duration = Duration::from_secs(3);
const LIFETIME: Duration = Duration::from_secs(120);

#[test]
fn tls_comes_is_renewed_and_goes_and_nothing_is_lost() -> Result<()> {
    let title = "plain, TLS, new certificates, a new CA, plain";
    needs::long_on_cluster()?;
    let stage = Stage::set(title, "tls")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  tls: {servers: Disabled, clients: Disabled}\n".into(),
        ..Wanted::new(3, 1)
    })?;
    let load = Load::start(
        stage.namespace(),
        "load",
        &Plan::steady(&ensemble.headless_service()),
    )?;
    let change = |name: &str, tls: Value| change(&ensemble, &load, name, &tls);

    // The load has no TLS, so the client port accepts both kinds.
    let secure = change(
        "TLS",
        json!({"servers": "Required", "clients": "Optional", "clientGracePeriod": "5s"}),
    )?;
    ensure!(secure["servers"] == "TlsOnly", "{secure}");
    let before = pods::look(stage.namespace(), &ensemble.name)?;
    let lifetime = format!("{}s", LIFETIME.as_secs());
    let short = change(
        "short-lived certificates",
        json!({"certificateLifetime": lifetime}),
    )?;
    outlive(&ensemble, &short)?;
    let renewed = change(
        "a new CA",
        json!({"certificateLifetime": null, "caRenewedAt": "now"}),
    )?;
    let trusted = &renewed["trusted"];
    ensure!(
        trusted[0] != secure["trusted"][0] && trusted[1].is_null(),
        "{renewed}"
    );
    let reborn = pods::reborn(&before, &pods::look(stage.namespace(), &ensemble.name)?);
    ensure!(
        reborn.is_empty(),
        "members {reborn:?} were restarted for certificates"
    );
    change(
        "plain",
        json!({"servers": "Disabled", "clients": "Disabled"}),
    )?;

    let verdict = load.finish(&ensemble.addresses()?)?;
    ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
    stage.passed()
}

#[test]
fn an_ensemble_that_accepts_only_tls_is_ready_and_grows() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("TLS only", "tls-only")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  tls: {}\n".into(),
        ..Wanted::new(3, 0)
    })?;
    ensemble.scale(1)?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    ensure!(
        seen.count("observer") == 1 && tls(&seen)["clients"] == "TlsOnly",
        "{}",
        seen.0
    );
    let secret = stage.namespace().get("secret", "demo-tls-client")?;
    ensure!(secret.is_some(), "clients have no Secret");
    stage.passed()
}

pub(crate) fn tls(seen: &Seen) -> &Value {
    &seen.0["status"]["tls"]
}

/// Patches `spec.tls` under load, checks the pause of writes, and returns `status.tls` once all is
/// done.
pub(crate) fn change(
    ensemble: &Ensemble<'_>,
    load: &Load<'_>,
    name: &str,
    patch: &Value,
) -> Result<Value> {
    let (from, begin) = (load.now_ms()?, Instant::now());
    ensemble.patch(&json!({ "tls": patch }))?;
    let done = |seen: &Seen| {
        (seen.is_at_rest() && tls(seen)["caChange"].is_null()).then(|| tls(seen).clone())
    };
    let status = ensemble.wait(name, AT_REST * 2, done)?;
    let took = begin.elapsed().as_secs_f64();
    load.wait_progress(20, GAP_MAX * 4)?;
    let gap = load.gap(from, load.now_ms()?)?;
    say(format!(
        "{name}: {took:.1} s, longest pause of writes {}",
        millis(gap)
    ));
    ensure!(gap <= GAP_MAX, "{name} paused writes for {gap:?}");
    Ok(status)
}

/// Waits until the certificates were renewed twice and the members have loaded them. By then the
/// first ones have expired.
fn outlive(ensemble: &Ensemble<'_>, first: &Value) -> Result<()> {
    let mut last = first["certificatesExpireAt"].clone();
    for _ in 0..2 {
        let renewed = |seen: &Seen| {
            let expiry = &tls(seen)["certificatesExpireAt"];
            (seen.is_at_rest() && *expiry != last).then(|| expiry.clone())
        };
        last = ensemble.wait("a renewal in time", LIFETIME * 5 / 6, renewed)?;
    }
    Ok(())
}
