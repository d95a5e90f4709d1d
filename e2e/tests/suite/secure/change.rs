//! An ensemble goes from plain to TLS, changes its certificates and its CA, and goes back, all
//! under load.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::config::Role;
use e2e::needs;
use e2e::pki::{self, Authority};
use e2e::report::{millis, say};
use e2e::secure::SASL_BETWEEN_SERVERS;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::writers::{Writers, stop_and_check};

use super::{apart, conf, host};

#[test]
fn our_servers_go_to_tls_and_back() -> Result<()> {
    let _alone = crate::alone("plain, TLS, new certificates, new CA, plain");
    play(Kind::Ours)
}

#[test]
fn so_do_they_beside_one_of_apaches() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("plain, TLS, new certificates, new CA, plain, with Apache's server");
    play(Kind::Apache)
}

const BOTH: &str = "portUnification=true\nquorum.auth.enableSasl=true\n";
const DIALS: &str = "portUnification=true\nsslQuorum=true\nquorum.auth.enableSasl=true\nquorum.auth.learnerRequireSasl=true\n";

fn play(third: Kind) -> Result<()> {
    let members = [Kind::Ours, Kind::Ours, third].map(|kind| (kind, Role::Voter));
    let ensemble = Ensemble::start(
        &apart(Spec::mixed(members.into())).setting("sslQuorumReloadCertFiles=true"),
    )?;
    let writers = Writers::start_paced(&ensemble.addresses(), 4, Duration::from_millis(10))?;
    let (mut stage, begin) = (
        Stage {
            ensemble,
            writers,
            files: Vec::new(),
        },
        Instant::now(),
    );
    let (old, new) = (Authority::new("old")?, Authority::new("new")?);
    let (only, both) = (
        format!("sslQuorum=true\n{SASL_BETWEEN_SERVERS}"),
        old.pem() + &new.pem(),
    );

    stage.write_stores(&old, &old.pem())?;
    for settings in [BOTH, DIALS, &only] {
        stage.restart_all(settings)?;
    }
    // Only new connections use new certificates. Both kinds of server lead in turn, without reading
    // their files at a start.
    for change in [
        Change::Issuer(&old),
        Change::Trust(&both),
        Change::Issuer(&new),
        Change::Trust(&new.pem()),
    ] {
        stage.replace_store(change)?;
        stage.restart(stage.ensemble.wait_leader()?)?;
    }
    for settings in [DIALS, BOTH, ""] {
        stage.restart_all(settings)?;
    }

    let Stage {
        ensemble, writers, ..
    } = stage;
    let acknowledged = writers.acknowledged();
    let (end, _) = stop_and_check(writers, &ensemble.addresses())?;
    say(format!(
        "longest pause of writes: {}",
        millis(acknowledged.longest_gap(begin, end))
    ));
    let log = ensemble.servers[0].log() + &ensemble.servers[1].log();
    ensure!(
        !log.contains(pki::USER.1) && !log.contains("PRIVATE KEY"),
        "a secret is in the log"
    );
    ensemble.passed()
}

/// Only one store changes at a time. If both did, Apache's server could keep the old key with the
/// new certificate.
#[derive(Clone, Copy)]
enum Change<'a> {
    Issuer(&'a Authority),
    Trust(&'a str),
}

struct Stage {
    ensemble: Ensemble,
    writers: Writers,
    /// For each member, the lines that name its stores and its JAAS file.
    files: Vec<String>,
}

impl Stage {
    fn write_stores(&mut self, issuer: &Authority, trusted: &str) -> Result<()> {
        self.files.clear();
        for server in &self.ensemble.servers {
            let own = issuer.issue("member", &[&host(server)])?;
            // Apache's servers call from 127.0.0.1, and would look for that address in each other's
            // certificates.
            let lines = pki::write_stores(server.dir(), &own, trusted, &["ssl.quorum."])?
                + "ssl.quorum.clientHostnameVerification=false\n";
            self.files.push(lines + &pki::write_jaas(server.dir())?);
        }
        Ok(())
    }

    /// Waits until our servers use the new file.
    fn replace_store(&mut self, change: Change<'_>) -> Result<()> {
        let shown = |ensemble: &Ensemble| -> Result<Vec<String>> {
            let ours = ensemble
                .servers
                .iter()
                .filter(|server| server.kind == Kind::Ours);
            ours.map(|server| conf(server, "ssl.quorum.")).collect()
        };
        let before = shown(&self.ensemble)?;
        for server in &self.ensemble.servers {
            let (store, pem) = match change {
                Change::Issuer(issuer) => ("keyStore", issuer.issue("member", &[&host(server)])?),
                Change::Trust(pem) => ("trustStore", pem.to_owned()),
            };
            pki::write_store(server.dir(), store, &pem)?;
        }
        wait_for("new certificates", MAX_WAIT, || {
            Ok(shown(&self.ensemble)?
                .iter()
                .all(|it| !before.contains(it))
                .then_some(()))
        })
    }

    fn restart_all(&mut self, settings: &str) -> Result<()> {
        for (id, files) in (1..).zip(self.files.clone()) {
            self.ensemble.server(id).set(&(files + settings))?;
            self.restart(id)?;
        }
        Ok(())
    }

    fn restart(&mut self, id: u32) -> Result<()> {
        self.ensemble.server(id).terminate(MAX_WAIT)?;
        self.writers.wait_progress(20, MAX_WAIT)?;
        self.ensemble.start_all()?;
        let leader = self.ensemble.wait_leader()?;
        say(format!(
            "server {id} is back; {:?} leads",
            self.ensemble.server(leader).kind
        ));
        self.writers.wait_progress(20, MAX_WAIT)
    }
}
