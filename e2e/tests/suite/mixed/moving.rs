//! Moves between Apache's servers and ours: seat by seat, back onto old disks, and with different
//! `reconfigEnabled`.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::check::{equal_trees, tree};
use e2e::client::{Client, Request};
use e2e::config::{Role, server_line};
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, wait_for};
use e2e::tools::{APACHE_NEWEST, APACHE_VERSION};
use e2e::writers::{Writers, stop_and_check};
use node_client::{Endpoint, probe};

use super::{MANY, SESSIONS, lose_data, start_under_server_3};

#[test]
fn an_ensemble_moves_in_and_out_and_in_again_under_load() -> Result<()> {
    needs::long()?;
    move_in_and_out(&["3.5.10", "3.7.2", APACHE_VERSION])
}

#[test]
fn so_does_one_of_the_newest_release() -> Result<()> {
    needs::long()?;
    move_in_and_out(&[APACHE_NEWEST])
}

fn move_in_and_out(versions: &[&'static str]) -> Result<()> {
    for &version in versions {
        let _alone = crate::alone(&format!("Apache {version}, ours, Apache, ours"));
        let mut ensemble = Ensemble::prepare(&Spec::new(Kind::Apache, 3, 0).apache(version))?;
        ensemble.start_all()?;
        let writers = Writers::start(&ensemble.addresses(), SESSIONS)?;
        let file = |it: &Server| it.dir().join("zoo.cfg");
        let given = ensemble.servers.iter().map(|it| fs::read(file(it)));
        let given: Vec<Vec<u8>> = given.collect::<Result<_, _>>()?;
        // The operator begins each seat on an empty disk, and its members have `reconfigEnabled`. A
        // change of the image keeps the disk.
        for (kind, keeps_disk) in [
            (Kind::Ours, false),
            (Kind::Apache, false),
            (Kind::Ours, true),
        ] {
            writers.wait_progress(20, MAX_WAIT)?;
            let begun = Instant::now();
            let goes_back = kind == Kind::Apache;
            for id in if goes_back { [1, 2, 3] } else { [3, 2, 1] } {
                ensemble.server(id).terminate(MAX_WAIT)?;
                fs::write(file(ensemble.server(id)), &given[id as usize - 1])?;
                if !keeps_disk {
                    lose_data(&mut ensemble, id)?;
                }
                if !keeps_disk && !goes_back {
                    ensemble.server(id).set("reconfigEnabled=true\n")?;
                }
                writers.wait_progress(20, MAX_WAIT)?;
                take_seat(&mut ensemble, id, kind)?;
                writers.wait_progress(20, MAX_WAIT)?;
            }
            let pause = writers.acknowledged().longest_gap(begun, Instant::now());
            say(format!(
                "all seats are {kind:?}; the longest pause was {pause:?}"
            ));
            compare_trees(&ensemble, &writers)?;
        }
        let (_, logs) = stop_and_check(writers, &ensemble.addresses())?;
        ensure!(
            logs.iter().all(|log| log.expired == 0),
            "a session has expired"
        );
        ensemble.passed()?;
    }
    Ok(())
}

/// The first server is like Pulsar's and Bitnami's: it has a large limit in Java's flags, logins,
/// and no `conf`.
#[test]
fn a_probe_finds_settings_that_no_word_tells() -> Result<()> {
    let _beside = crate::beside("probing the settings of a server");
    let runtime = tokio::runtime::Runtime::new()?;
    let jaas = tempfile::NamedTempFile::new()?;
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    fs::write(
        &jaas,
        format!("Server {{ {module} required user_a=\"b\"; }};"),
    )?;
    let logins = format!("java.security.auth.login.config={}", jaas.path().display());
    let limit = "jute.maxbuffer=10000000";
    for kind in [Kind::Apache, Kind::Ours] {
        let plain = Spec::new(kind, 1, 0).setting("4lw.commands.whitelist=srvr");
        let plain = plain.setting("maxSessionTimeout=77000");
        let flags = ["-Xmx128m", &format!("-D{limit}"), &format!("-D{logins}")];
        let tuned = match kind {
            Kind::Apache => plain.clone().java(&flags),
            Kind::Ours => plain.clone().setting(limit).setting(&logins),
        };
        // Apache's newest servers offer no DIGEST-MD5 in FIPS mode, which is their default.
        let tuned = tuned
            .setting("fips-mode=false")
            .setting("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider");
        for (spec, largest, has_sasl) in [(tuned, "10485760", true), (plain, "1048576", false)] {
            let ensemble = Ensemble::start(&spec)?;
            let address = ensemble.addresses()[0].to_string();
            let server = Endpoint { address, tls: None };
            let found = runtime.block_on(probe::settings(&server))?;
            let values = ["jute.maxbuffer", "sasl", "maxSessionTimeout"].map(|it| &*found[it]);
            assert_eq!(
                values,
                [largest, &has_sasl.to_string(), "77000"],
                "{kind:?}"
            );
            for (password, works) in [("b", has_sasl), ("wrong", false)] {
                let login = probe::logs_in(&server, "a", password);
                assert_eq!(runtime.block_on(login)?, works, "{kind:?}, {password}");
            }
            ensemble.passed()?;
        }
    }
    Ok(())
}

/// Server 2 returns to our leader. Then it leads, and brings observer 4 up to date from its log,
/// with any hole that is in there.
#[test]
fn apaches_server_returns_on_its_old_disk_without_a_hole_or_is_refused() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("Apache's servers return on their old disks");
    let mut ensemble = Ensemble::prepare(
        &with_apache_at_2_and_4()
            .setting("preAllocSize=64")
            .setting("snapshotSizeFactor=0"),
    )?;
    start_under_server_3(&mut ensemble)?;
    let writers = Writers::start(&ensemble.addresses(), SESSIONS)?;
    for id in [4, 2] {
        writers.wait_progress(20, MAX_WAIT)?;
        ensemble.server(id).kill()?;
    }
    // What they lack spans two epochs, and a restart of our servers.
    writers.wait_progress(MANY, MAX_WAIT)?;
    ensemble.kill_all()?;
    ensemble.server(1).start()?;
    take_seat(&mut ensemble, 3, Kind::Ours)?;
    writers.wait_progress(MANY, MAX_WAIT)?;
    take_seat(&mut ensemble, 2, Kind::Apache)?;
    writers.wait_progress(MANY, MAX_WAIT)?;
    pass_the_lead_to(&mut ensemble, 2)?;
    ensemble.start_all()?;
    ensure!(
        ensemble
            .server(2)
            .log()
            .contains("Use txnlog and committedLog"),
        "server 2 has not used its log"
    );
    compare_trees(&ensemble, &writers)?;

    // Now no server of ours has the log that observer 4 lacks.
    ensemble.server(4).kill()?;
    writers.wait_progress(MANY, MAX_WAIT)?;
    for id in [1, 2, 3] {
        ensemble.server(id).kill()?;
        lose_data(&mut ensemble, id)?;
        take_seat(&mut ensemble, id, Kind::Ours)?;
    }
    ensemble.server(4).start()?;
    let has_fix = |it: &Server| {
        it.log()
            .lines()
            .any(|it| it.contains("refused server 4") && it.contains("version-2"))
    };
    wait_for("the refusal", MAX_WAIT, || {
        Ok(ensemble.servers.iter().any(has_fix).then_some(()))
    })?;
    ensure!(
        ensemble.server(4).srvr().is_none(),
        "the refused server serves"
    );
    ensemble.server(4).kill()?;
    super::come_back_empty(&mut ensemble, 4)?;
    stop_and_check(writers, &ensemble.addresses())?;
    ensemble.passed()
}

#[test]
fn apaches_former_leader_drops_its_uncommitted_write_and_gets_the_rest() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("Apache's former leader returns with an uncommitted write");
    let voters = [Kind::Ours, Kind::Ours, Kind::Apache].map(|kind| (kind, Role::Voter));
    let mut ensemble = Ensemble::start(&Spec::mixed(voters.into()))?;
    pass_the_lead_to(&mut ensemble, 3)?;
    let mut client = Client::connect(ensemble.server(3).address(), MAX_WAIT)?;
    equal_trees(&ensemble.addresses())?;
    ensemble.servers[..2].iter().try_for_each(Server::pause)?;
    client.set_max_wait(Duration::from_secs(1))?;
    ensure!(
        client.call(&Request::set("/", b"lost", -1)).is_err(),
        "a write without a quorum was answered"
    );
    ensemble.kill_all()?;
    ensemble.server(1).start()?;
    take_seat(&mut ensemble, 2, Kind::Ours)?;
    tree(ensemble.server(2).address())?;
    let before = ensemble.server(3).log().len();
    ensemble.start_all()?;
    let log = ensemble.server(3).log().split_off(before);
    ensure!(
        log.contains("Truncating log") && !log.contains("Getting a snapshot"),
        "server 3 has caught up in another way"
    );
    equal_trees(&ensemble.addresses())?;
    ensemble.passed()
}

/// Each kind leads in turn. Observer 4 is of the kind without the key, and no voter lists it.
#[test]
fn servers_that_differ_in_reconfig_enabled_follow_each_other() -> Result<()> {
    needs::long()?;
    for enabled in [Kind::Ours, Kind::Apache] {
        let _alone = crate::alone(&format!("reconfigEnabled only for {enabled:?}"));
        let mut ensemble = Ensemble::prepare(&with_apache_at_2_and_4())?;
        unlist(&ensemble, 4)?;
        if enabled == Kind::Apache {
            ensemble.server(4).kind = Kind::Ours;
        }
        let mut voters = ensemble.servers[..3].iter().filter(|it| it.kind == enabled);
        voters.try_for_each(|it| it.set("reconfigEnabled=true\n"))?;
        start_under_server_3(&mut ensemble)?;
        for leader in [2, 3, 2] {
            pass_the_lead_to(&mut ensemble, leader)?;
            ensemble
                .addresses()
                .into_iter()
                .try_for_each(|it| tree(it).map(drop))?;
        }
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn an_observer_that_nobody_lists_starts_again() -> Result<()> {
    let _beside = crate::beside("an unlisted observer with reconfigEnabled");
    let mut ensemble = Ensemble::prepare(&Spec::new(Kind::Ours, 3, 1).reconfigurable())?;
    unlist(&ensemble, 4)?;
    ensemble.start_all()?;
    ensemble.server(4).kill()?;
    ensemble.start_all()?;
    equal_trees(&ensemble.addresses())?;
    ensemble.passed()
}

fn with_apache_at_2_and_4() -> Spec {
    let voters = [Kind::Ours, Kind::Apache, Kind::Ours].map(|kind| (kind, Role::Voter));
    Spec::mixed([&voters[..], &[(Kind::Apache, Role::Observer)]].concat())
}

/// Removes a server from the lists of all others.
fn unlist(ensemble: &Ensemble, id: u32) -> Result<()> {
    let own = &ensemble.servers[id as usize - 1];
    let line = server_line(id, own.role, &own.place, &own.ports);
    for other in ensemble.servers.iter().filter(|it| it.id != id) {
        let path = other.dir().join("zoo.cfg");
        fs::write(&path, fs::read_to_string(&path)?.replace(&line, ""))?;
    }
    Ok(())
}

/// Starts a voter, and waits until it votes.
fn take_seat(ensemble: &mut Ensemble, id: u32, kind: Kind) -> Result<()> {
    ensemble.server(id).kind = kind;
    ensemble.server(id).start()?;
    wait_until_votes(ensemble, id)
}

fn wait_until_votes(ensemble: &mut Ensemble, id: u32) -> Result<()> {
    wait_for(&format!("server {id} to vote"), MAX_WAIT, || {
        Ok((ensemble.wait_server(id)?.mode != "observer").then_some(()))
    })
}

/// Lets the third voter fall behind, and stops the leader. Then only `next` can win.
pub(super) fn pass_the_lead_to(ensemble: &mut Ensemble, next: u32) -> Result<()> {
    (1..=3).try_for_each(|id| wait_until_votes(ensemble, id))?;
    let leader = ensemble.wait_leader()?;
    if leader != next {
        let third = 1 + 2 + 3 - leader - next;
        ensemble.server(third).kill()?;
        Client::connect(ensemble.server(next).address(), MAX_WAIT)?.close()?;
        ensemble.server(leader).kill()?;
        for id in [third, leader] {
            ensemble.server(id).start()?;
            wait_until_votes(ensemble, id)?;
        }
    }
    ensemble.wait_serving()?;
    ensure!(
        ensemble.leader() == Some(next),
        "server {next} does not lead"
    );
    Ok(())
}

/// The writers' last batches may still be in flight, so a difference counts only if it stays.
fn compare_trees(ensemble: &Ensemble, writers: &Writers) -> Result<()> {
    writers.hush(true);
    let compare = || equal_trees(&ensemble.addresses());
    compare().or_else(|_| compare()).or_else(|_| compare())?;
    writers.hush(false);
    Ok(())
}
