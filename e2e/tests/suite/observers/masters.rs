//! Sixteen observers change their masters under the clients of five libraries, and no connection
//! closes.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::bed::Bed;
use e2e::client::{Client, Request};
use e2e::needs;
use e2e::operator::{Operator, Status};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use rustix::process::{Pid, Signal, kill_process};

const OBSERVERS: u32 = 16;
/// Of each library. The libraries choose their servers at random, so most observers get some.
const CLIENTS: usize = 8;

#[test]
fn no_connection_closes() -> Result<()> {
    judge(Variant::default())
}

#[test]
fn nor_with_tls() -> Result<()> {
    judge(Variant {
        tls: true,
        ..Variant::default()
    })
}

#[test]
fn nor_with_local_sessions() -> Result<()> {
    judge(Variant {
        local_sessions: true,
        ..Variant::default()
    })
}

#[test]
fn nor_with_both() -> Result<()> {
    judge(Variant {
        tls: true,
        local_sessions: true,
    })
}

#[derive(Clone, Copy, Debug, Default)]
struct Variant {
    tls: bool,
    local_sessions: bool,
}

impl Variant {
    fn manifest(self, observers: u32) -> String {
        let tls = if self.tls { "  tls: {}\n" } else { "" };
        let local = self.local_sessions;
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata:\n  name: masters\nspec:\n  \
             voters:\n    replicas: 3\n  observers:\n    replicas: {observers}\n{tls}  config:\n    \
             localSessionsEnabled: {local}\n    localSessionsUpgradingEnabled: {local}\n"
        )
    }
}

fn judge(variant: Variant) -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("sixteen observers under five libraries");
    let mut operator = Operator::start_text(&variant.manifest(OBSERVERS), Kind::Ours)?;
    let status = at_rest(&mut operator, OBSERVERS)?;
    let observers = status.members.iter().filter(|it| it.role == "observer");
    let mut staying = Vec::from_iter(observers.map(|it| it.address));
    // The operator removes the last one.
    staying.pop();
    let tls = variant.tls.then(|| operator.dir().join("tls/client"));
    let mut clients = Clients::start(&operator.dir(), &staying, tls.as_deref())?;

    for id in ids_of(&status, "follower").chain(ids_of(&status, "leader")) {
        restart(&mut operator, id, Signal::TERM)?;
        clients.are_undisturbed(&format!("the restart of voter {id}"))?;
    }
    let status = at_rest(&mut operator, OBSERVERS)?;
    let follower = ids_of(&status, "follower").next();
    restart(
        &mut operator,
        follower.context("none follows")?,
        Signal::KILL,
    )?;
    clients.are_undisturbed("a killed follower")?;

    operator.edit_text(&variant.manifest(OBSERVERS - 1))?;
    at_rest(&mut operator, OBSERVERS - 1)?;
    clients.are_undisturbed("the removal of an observer")?;
    // Within `initLimit`, the observers of the killed follower move back to it.
    for _ in 0..5 {
        std::thread::sleep(Duration::from_secs(4));
        clients.are_undisturbed("the way back")?;
    }
    say(format!("{variant:?}: {}", clients.bed.all_along()?));
    drop(clients);
    operator.passed()
}

fn ids_of<'a>(status: &'a Status, state: &'a str) -> impl Iterator<Item = u32> + 'a {
    let members = status.members.iter().filter(move |it| it.state == state);
    members.map(|it| it.id)
}

fn at_rest(operator: &mut Operator, observers: u32) -> Result<Status> {
    let is_done = |it: &Status| it.at_rest && it.serving().len() == 3 + observers as usize;
    wait_for("all to serve", MAX_WAIT, || {
        Ok(operator.status()?.filter(is_done))
    })
}

/// Ends a member, and waits until the operator has started it again and it serves.
fn restart(operator: &mut Operator, id: u32, signal: Signal) -> Result<()> {
    let pid = operator.pids()?[&id];
    kill_process(
        Pid::from_raw(pid.cast_signed()).context("no process")?,
        signal,
    )?;
    wait_for("another process", MAX_WAIT, || {
        Ok(operator.pids()?.get(&id).copied().filter(|it| *it != pid))
    })?;
    at_rest(operator, OBSERVERS).map(drop)
}

/// The clients on the observers that stay.
struct Clients {
    bed: Bed,
    /// The bed's ephemeral nodes make its sessions global. These only read, so theirs can stay
    /// local. They have no TLS.
    readers: Vec<Client>,
}

impl Clients {
    fn start(dir: &Path, servers: &[SocketAddr], tls: Option<&Path>) -> Result<Self> {
        let bed = Bed::start("observers", dir, servers, CLIENTS, tls)?;
        let plain = servers.iter().filter(|_| tls.is_none());
        let readers = plain.map(|server| Client::connect(*server, Duration::from_secs(40)));
        let readers = readers.collect::<Result<_>>()?;
        Ok(Self { bed, readers })
    }

    fn are_undisturbed(&mut self, by: &str) -> Result<()> {
        let table = self.bed.all_along()?;
        let total = table.total();
        ensure!(
            total.lost_nothing() && total.reconnects == 0,
            "after {by}: {table}"
        );
        for reader in &mut self.readers {
            let reply = reader.call(&Request::exists("/"));
            ensure!(reply.with_context(|| format!("a reader, after {by}"))?.err == 0);
        }
        Ok(())
    }
}
