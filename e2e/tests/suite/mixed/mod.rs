//! Runs Apache's servers and ours in one ensemble, since both speak the same protocol.

mod compression;
mod digests;
mod empty_disk;
mod hand_over;
mod moving;
mod newest;
mod observer_masters;

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::config::Role;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use e2e::writers::{Writers, stop_and_check};

const SESSIONS: usize = 4;
/// Number of batches to write: more proposals than a leader keeps in memory.
const MANY: usize = 150;
const SYNCS: usize = 200;

#[test]
fn a_server_of_apache_follows_ours() -> Result<()> {
    let _alone = crate::alone("Apache's follower and observer with our leader");
    follow(Kind::chosen()?, Kind::Apache)
}

#[test]
fn a_server_of_ours_follows_apache() -> Result<()> {
    let _alone = crate::alone("our follower and observer with Apache's leader");
    follow(Kind::Apache, Kind::chosen()?)
}

/// Servers 1 and 3 start first, so server 3 leads. Server 2 and observer 4 are of the other kind.
fn follow(leading: Kind, following: Kind) -> Result<()> {
    let members = vec![
        (leading, Role::Voter),
        (following, Role::Voter),
        (leading, Role::Voter),
        (following, Role::Observer),
    ];
    // The leader must not send transactions from its log on disk, so a server that is far behind
    // gets a snapshot.
    let mut ensemble = Ensemble::prepare(&Spec::mixed(members).setting("snapshotSizeFactor=-1"))?;
    start_under_server_3(&mut ensemble)?;
    let writers = Writers::start(&ensemble.addresses(), SESSIONS)?;
    writers.wait_progress(20, MAX_WAIT)?;

    sync_while_others_write(&mut ensemble, &writers).context("sync through server 2")?;
    back_after_few_writes(&mut ensemble, &writers)
        .context("a follower that missed a few writes")?;
    back_without_data(&mut ensemble, &writers).context("a follower that lost its data")?;
    leadership_passes(&mut ensemble, &writers).context("a change of the leader")?;

    stop_and_check(writers, &ensemble.addresses())?;
    ensemble.passed()
}

fn start_under_server_3(ensemble: &mut Ensemble) -> Result<()> {
    for id in [1, 3] {
        // Server 2 is not running, so nobody can ask if it has data. This file declares the server
        // new.
        let server = ensemble.server(id);
        fs::write(server.data_dir().join("initialize"), "")?;
        server.start()?;
    }
    ensemble.wait_serving()?;
    ensure!(
        ensemble.leader() == Some(3),
        "server 3 does not lead, although it has the greater id"
    );
    ensemble.start_all()
}

/// Sends many syncs while other clients write. An Apache follower expects the leader's answers in
/// the order in which it forwarded writes and syncs. After one answer in the wrong place, it no
/// longer answers any client.
fn sync_while_others_write(ensemble: &mut Ensemble, writers: &Writers) -> Result<()> {
    let mut client = Client::connect(ensemble.server(2).address(), Duration::from_secs(10))?;
    for _ in 0..SYNCS {
        client.call(&Request::sync("/"))?.read::<String>()?;
    }
    client.close()?;
    writers.wait_progress(20, MAX_WAIT)
}

fn back_after_few_writes(ensemble: &mut Ensemble, writers: &Writers) -> Result<()> {
    ensemble.server(2).kill()?;
    writers.wait_progress(10, MAX_WAIT)?;
    ensemble.server(2).start()?;
    ensemble.wait_server(2)?;
    ensure!(ensemble.leader() == Some(3), "the leader changed");
    writers.wait_progress(20, MAX_WAIT)
}

fn back_without_data(ensemble: &mut Ensemble, writers: &Writers) -> Result<()> {
    writers.wait_progress(MANY, MAX_WAIT)?;
    for id in [2, 4] {
        ensemble.server(id).kill()?;
        come_back_empty(ensemble, id)?;
    }
    // One side of each of these connections is an Apache server, which logs the snapshot.
    let log: String = ensemble
        .servers
        .iter()
        .map(e2e::servers::Server::log)
        .collect();
    ensure!(
        log.contains("Sending snapshot last zxid")
            || log.contains("Getting a snapshot from leader"),
        "no snapshot was sent"
    );
    writers.wait_progress(20, MAX_WAIT)
}

/// Deletes the data of a member that is not running.
fn lose_data(ensemble: &mut Ensemble, id: u32) -> Result<()> {
    let history = ensemble.server(id).data_dir().join("version-2");
    fs::remove_dir_all(&history).with_context(|| format!("cannot delete {}", history.display()))
}

fn come_back_empty(ensemble: &mut Ensemble, id: u32) -> Result<()> {
    lose_data(ensemble, id)?;
    ensemble.server(id).start()?;
    ensemble.wait_server(id)?;
    Ok(())
}

fn leadership_passes(ensemble: &mut Ensemble, writers: &Writers) -> Result<()> {
    ensemble.server(3).kill()?;
    let leader = ensemble.wait_leader()?;
    say(format!(
        "server 3 was killed, now server {leader} ({:?}) leads",
        ensemble.server(leader).kind
    ));
    writers.wait_progress(20, MAX_WAIT)?;
    ensemble.server(3).start()?;
    ensemble.wait_serving()?;
    writers.wait_progress(20, MAX_WAIT)
}
