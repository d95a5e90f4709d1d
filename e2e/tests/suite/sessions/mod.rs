//! Local sessions, read-only mode and `leaderServes`. At long depth, the same checks run on
//! Apache's servers, in mixed ensembles.

mod causes;
mod leader_serves;
mod local;
mod read_only;

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::config::Role;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, four_letter_word, wait_for};
use node_client::ErrorCode;
use node_core::proto::data::AclList;

const TIMEOUT: Duration = Duration::from_secs(40);
const LOCAL: &str = "localSessionsEnabled=true";
const UPGRADING: &str = "localSessionsUpgradingEnabled=true";
const SMALL_JAVA: [&str; 3] = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

/// The kinds of follower 1 and of leader 3. Server 2 is always ours.
fn pairs() -> &'static [[Kind; 2]] {
    use Kind::{Apache, Ours};
    let all = &[[Ours, Ours], [Apache, Ours], [Ours, Apache]];
    depth::pick(&all[..1], &all[..])
}

fn spec([follower, leader]: [Kind; 2]) -> Spec {
    say(format!("follower: {follower:?}, leader: {leader:?}"));
    let members = [follower, Kind::Ours, leader].map(|kind| (kind, Role::Voter));
    let spec = Spec::mixed(members.into()).java(&SMALL_JAVA);
    match follower {
        // It joins after ours have begun the ensemble.
        Kind::Apache => spec.setting("apacheSessionPasswords=true"),
        Kind::Ours => spec,
    }
}

/// Starts the servers so that server 3 leads. Returns their addresses.
fn start(ensemble: &mut Ensemble) -> Result<[SocketAddr; 3]> {
    for id in [3, 2] {
        let server = ensemble.server(id);
        fs::write(server.data_dir().join("initialize"), "")?;
        server.start()?;
    }
    wait_mode(ensemble, 2, "follower")?;
    ensemble.server(1).start()?;
    let address = ensemble.server(1).address();
    wait_for("server 1 to vote", MAX_WAIT, || {
        let srvr = four_letter_word(address, "srvr").unwrap_or_default();
        Ok((srvr.contains("Mode: follower") && !srvr.contains("unconfirmed")).then_some(()))
    })?;
    // Whatever the followers have sent when they joined is committed afterwards.
    for id in [2, 1] {
        let mut client = Client::connect(ensemble.server(id).address(), TIMEOUT)?;
        expect(&mut client, &Request::sync("/"), ErrorCode::OK)?;
        client.close()?;
    }
    Ok([1, 2, 3].map(|id| ensemble.server(id).address()))
}

fn wait_mode(ensemble: &mut Ensemble, id: u32, mode: &str) -> Result<()> {
    wait_for(&format!("server {id} to be {mode}"), MAX_WAIT, || {
        Ok(ensemble
            .server(id)
            .srvr()
            .filter(|it| it.mode == mode)
            .map(drop))
    })
}

fn create(path: &str, flags: i32) -> Request {
    Request::create(path, b"", &AclList::open(), flags)
}

fn expect(client: &mut Client, request: &Request, code: ErrorCode) -> Result<()> {
    let found = ErrorCode(client.call(request)?.err);
    ensure!(found == code, "{request:?} gives {found:?}, not {code:?}");
    Ok(())
}

/// Waits until a key of `mntr` has this value.
fn wait_count(server: SocketAddr, key: &str, count: usize) -> Result<()> {
    wait_for(&format!("{key} to be {count}"), MAX_WAIT, || {
        let text = four_letter_word(server, "mntr")?;
        let value = text.lines().find_map(|line| line.strip_prefix(key));
        Ok((value.context("mntr lacks the key")?.trim().parse() == Ok(count)).then_some(()))
    })
}
