//! Local sessions cost no transaction, write through a leader of either kind, and become global
//! only if they may.

use anyhow::{Context, Result, ensure};
use e2e::client::flags::{EPHEMERAL, PERSISTENT};
use e2e::client::{Client, ConnectError, Request};
use e2e::report::say;
use e2e::servers::{Ensemble, Kind};
use node_client::ErrorCode;

use super::{LOCAL, TIMEOUT, UPGRADING, create, expect, pairs, spec, start, wait_count};

#[test]
fn a_local_session_writes_but_cannot_move_or_have_ephemeral_nodes() -> Result<()> {
    let _beside = crate::beside("local sessions");
    for pair in pairs() {
        let mut ensemble = Ensemble::prepare(&spec(*pair).setting(LOCAL))?;
        let [follower, _, leader] = start(&mut ensemble)?;
        for (home, other) in [(follower, leader), (leader, follower)] {
            let mut client = Client::connect(home, TIMEOUT)?;
            expect(&mut client, &create("/a", PERSISTENT), ErrorCode::OK)?;
            expect(
                &mut client,
                &create("/e", EPHEMERAL),
                ErrorCode::EPHEMERAL_ON_LOCAL_SESSION,
            )?;
            let mut session = client.session().clone();
            // The other server may be behind.
            session.last_zxid = 0;
            let moved = Client::open(other, TIMEOUT, Some(&session));
            ensure!(matches!(moved, Err(ConnectError::Expired)), "{moved:?}");
            let mut client = Client::open(home, TIMEOUT, Some(&session))?;
            expect(&mut client, &Request::delete("/a"), ErrorCode::OK)?;
            wait_count(home, "zk_global_sessions", 0)?;
            client.close()?;
            let closed = Client::open(home, TIMEOUT, Some(&session));
            ensure!(matches!(closed, Err(ConnectError::Expired)), "{closed:?}");
        }
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn an_ephemeral_node_makes_a_local_session_global() -> Result<()> {
    let _beside = crate::beside("upgrades of local sessions");
    for pair in pairs() {
        let mut ensemble = Ensemble::prepare(&spec(*pair).setting(LOCAL).setting(UPGRADING))?;
        let [follower, _, leader] = start(&mut ensemble)?;
        for (home, other) in [(follower, leader), (leader, follower)] {
            let mut client = Client::connect(home, TIMEOUT)?;
            wait_count(home, "zk_global_sessions", 0)?;
            for reply in client.pipeline(&["/e", "/f"].map(|path| create(path, EPHEMERAL)))? {
                ensure!(reply.created()?.1.ephemeral_owner == client.session().id);
            }
            wait_count(other, "zk_ephemerals_count", 2)?;
            Client::open(other, TIMEOUT, Some(client.session()))?.close()?;
            wait_count(home, "zk_ephemerals_count", 0)?;
        }
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn a_follower_may_have_local_sessions_before_its_leader_does() -> Result<()> {
    let _beside = crate::beside("local sessions on one server");
    for pair in pairs().iter().filter(|pair| pair[0] == Kind::Ours) {
        let mut ensemble = Ensemble::prepare(&spec(*pair))?;
        ensemble.server(1).set(LOCAL)?;
        let [follower, ..] = start(&mut ensemble)?;
        let mut client = Client::connect(follower, TIMEOUT)?;
        wait_count(follower, "zk_local_sessions", 1)?;
        expect(&mut client, &create("/a", PERSISTENT), ErrorCode::OK)?;
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn many_local_sessions_cause_no_write_to_the_log() -> Result<()> {
    let _alone = crate::alone("many local sessions");
    let spec = spec([Kind::Ours; 2]).setting(LOCAL).setting(UPGRADING);
    let mut ensemble = Ensemble::prepare(&spec.setting("maxSessionTimeout=600000"))?;
    let [follower, _, leader] = start(&mut ensemble)?;
    // The leader answers a sync after all that it has logged.
    let last_logged = || -> Result<i64> {
        let mut client = Client::connect(leader, TIMEOUT)?;
        let zxid = client.call(&Request::sync("/"))?.zxid;
        client.close()?;
        Ok(zxid)
    };
    let (before, count, homes) = (last_logged()?, depth::pick(200, 20_000), [follower, leader]);
    let mut sessions = Vec::new();
    for home in homes.into_iter().cycle().take(count) {
        let mut client = Client::connect(home, 15 * TIMEOUT)?;
        expect(&mut client, &Request::get("/"), ErrorCode::OK)?;
        sessions.push((home, client.session().clone()));
    }
    for home in homes {
        wait_count(home, "zk_local_sessions", count / 2)?;
    }
    for (home, session) in sessions {
        let client = Client::open(home, TIMEOUT, Some(&session));
        client
            .context("a local session cannot reconnect")?
            .close()?;
    }
    for home in homes {
        wait_count(home, "zk_local_sessions", 0)?;
    }
    let after = last_logged()?;
    say(format!(
        "zxid {before:#x} before {count} sessions, and {after:#x} after them"
    ));
    ensure!(before == after, "they have caused transactions");
    ensemble.passed()
}
