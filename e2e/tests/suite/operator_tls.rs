//! Tests `spec.tls` with `zookeeper-operator local`: from plain to TLS, new certificates, a new CA
//! and back, while clients write.

use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::operator::{Manifest, Operator, Status};
use e2e::report::{millis, say};
use e2e::servers::{Kind, MAX_WAIT, srvr, wait_for};
use e2e::writers::{Writers, stop_and_check};

const PLAIN: &str = "{servers: Disabled, clients: Disabled}";
/// The writers have no TLS, so the client port accepts both kinds.
const BOTH: &str = "clients: Optional, clientGracePeriod: 1s";
/// Longest time without an acknowledged write that a step may cause: an election.
const PAUSE: Duration = Duration::from_secs(3);
const LIFETIME: Duration = Duration::from_secs(20);

#[test]
fn tls_comes_is_renewed_and_goes_and_nothing_is_lost() -> Result<()> {
    let _beside =
        crate::beside("plain, TLS, new certificates, a new CA, plain, while clients write");
    let mut operator = Operator::start(&manifest(1, PLAIN), Kind::Ours)?;
    let status = operator.wait_converged(&manifest(1, PLAIN), |_| ())?;
    let writers = Writers::start(&status.serving(), 4)?;
    let begun = Instant::now();

    let secure = change(&mut operator, &writers, "TLS", &format!("{{{BOTH}}}"))?;
    ensure!(secure.tls["servers"] == "TlsOnly", "{secure:?}");
    let pids = operator.pids()?;
    let tls = format!("{{{BOTH}, certificateLifetime: {}s}}", LIFETIME.as_secs());
    let short = change(&mut operator, &writers, "short-lived certificates", &tls)?;
    outlive(&mut operator, &short)?;
    let tls = format!("{{{BOTH}, caRenewedAt: now}}");
    let renewed = change(&mut operator, &writers, "a new CA", &tls)?;
    let trusted = &renewed.tls["trusted"];
    ensure!(
        trusted[0] != secure.tls["trusted"][0] && trusted[1].is_null(),
        "{renewed:?}"
    );
    ensure!(
        operator.pids()? == pids,
        "a member was restarted for certificates"
    );
    let plain = change(&mut operator, &writers, "plain", PLAIN)?;

    let worst = writers.acknowledged().longest_gap(begun, Instant::now());
    stop_and_check(writers, &plain.serving())?;
    ensure!(worst <= PAUSE, "writes paused for {worst:?}");
    operator.passed()
}

#[test]
fn with_tls_only_the_operator_gets_in_and_plain_clients_do_not() -> Result<()> {
    let _beside = crate::beside("an ensemble that accepts only TLS grows");
    let mut operator = Operator::start(&manifest(0, "{}"), Kind::Ours)?;
    operator.wait_converged(&manifest(0, "{}"), |_| ())?;
    operator.edit(&manifest(1, "{}"))?;
    let status = operator.wait_converged(&manifest(1, "{}"), |_| ())?;
    ensure!(status.serving().len() == 4, "{status:?}");
    for address in status.serving() {
        ensure!(srvr(address).is_none(), "{address} answers without TLS");
    }
    for file in ["ca/ca-000.pem", "members/1.pem", "client/keystore.p12"] {
        let path = operator.dir().join("tls").join(file);
        let mode = path.metadata().context(file)?.permissions().mode();
        ensure!(mode & 0o777 == 0o600, "{file} has mode {mode:o}");
    }
    operator.passed()
}

fn manifest(observers: u32, tls: &str) -> Manifest {
    Manifest {
        tls: Some(tls.to_owned()),
        ..Manifest::new(3, observers)
    }
}

/// Changes `spec.tls`, waits until that is carried out, and prints how long it took and how long
/// writes paused.
fn change(operator: &mut Operator, writers: &Writers, name: &str, tls: &str) -> Result<Status> {
    let (start, before) = (
        Instant::now(),
        operator.status()?.context("there is no status")?,
    );
    operator.edit(&manifest(1, tls))?;
    let is_done = |it: &Status| {
        it.at_rest && it.generation > before.generation && it.tls["caChange"].is_null()
    };
    let status = wait_for(name, MAX_WAIT * 2, || {
        Ok(operator.status()?.filter(is_done))
    })?;
    let took = start.elapsed().as_secs_f64();
    writers.wait_progress(20, MAX_WAIT)?;
    let pause = writers.acknowledged().longest_gap(start, Instant::now());
    say(format!(
        "{name}: {took:.1} s, longest pause of writes {}",
        millis(pause)
    ));
    Ok(status)
}

/// Waits until the certificates were renewed twice and the members have loaded them. By then the
/// first ones have expired.
fn outlive(operator: &mut Operator, first: &Status) -> Result<()> {
    let expiry = |status: &Status| status.tls["certificatesExpireAt"].clone();
    let mut last = expiry(first);
    for _ in 0..2 {
        let is_renewed = |it: &Status| it.at_rest && expiry(it) != last;
        let renewed = wait_for("a renewal in time", LIFETIME * 3 / 4, || {
            Ok(operator.status()?.filter(is_renewed))
        })?;
        last = expiry(&renewed);
    }
    Ok(())
}
