//! ClickHouse's own client uses each of its operations, and Apache's servers understand all that is
//! logged for them.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

use anyhow::{Result, ensure};
use bytes::{Buf, Bytes, BytesMut};
use e2e::client::{self, Client};
use e2e::config::{Role, loopback};
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::{check, tools};
use node_client::{CreateMode, ErrorCode, op};
use node_core::proto::client::{OpCode, Request};

/// The releases of `chdb-core`, with their parts of `work.py`. The older one sends every list as a
/// filtered one.
const CLIENTS: [(&str, &[&str]); 2] = [
    ("26.12.0", &["maps", "transactions", "queues"]),
    ("26.1.0", &["maps"]),
];
/// The older release has no build for a later one.
const PYTHON: &str = "python3.14";

#[test]
fn the_real_client_uses_each_operation_and_apache_has_the_same_tree() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("ClickHouse's client");
    let members = vec![
        (Kind::Ours, Role::Voter),
        (Kind::Ours, Role::Voter),
        (Kind::Apache, Role::Observer),
    ];
    let spec = Spec::mixed(members).setting("clickHouseExtensions=true\nmaxSessionTimeout=15000");
    let mut ensemble =
        Ensemble::start(&spec.java(&["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]))?;
    let (members, follower) = (ensemble.addresses(), 3 - ensemble.wait_leader()?);
    let (port, frames) = tap(ensemble.server(follower).address())?;
    for (version, parts) in CLIENTS {
        work(version, port, parts)?;
    }
    let seen = count(frames.try_iter())?;
    say(format!("on the wire: {seen:?}"));
    let all = (0..10_000).filter_map(OpCode::from_number);
    for op in all.filter(|op| op.is_extension() || *op == OpCode::MultiRead) {
        ensure!(seen.contains_key(&op), "the client has not sent {op:?}");
    }
    wait_for("the end of its sessions", MAX_WAIT, || {
        let tree = check::tree(members[0])?;
        Ok(tree
            .values()
            .all(|it| it.stat.ephemeral_owner == 0)
            .then_some(()))
    })?;
    let before = check::equal_trees(&members)?;

    ensemble.kill_all()?;
    for server in &mut ensemble.servers {
        server.kind = if server.role == Role::Voter {
            Kind::Apache
        } else {
            Kind::Ours
        };
    }
    ensemble.start_all()?;
    for member in &members {
        let mut differences = check::differences(&before, &check::tree(*member)?);
        // Each server writes this node by itself, and after a restart even Apache's differ from
        // each other.
        differences.retain(|line| !line.starts_with("/zookeeper/config:"));
        ensure!(differences.is_empty(), "{member}: {differences:#?}");
    }
    say(format!(
        "Apache's servers read the same {} nodes from our files",
        before.len()
    ));
    writes_are_refused_in_order(members[2])?;
    ensemble
        .server(3)
        .wait_for_line("the leader lacks ClickHouse's operations")?;
    ensemble.passed()
}

fn writes_are_refused_in_order(learner: SocketAddr) -> Result<()> {
    let plain = op::create("/n", "", CreateMode::PersistentSequential);
    let remove = Request::RemoveRecursive {
        path: "/maps".into(),
        limit: -1,
    };
    let [removes, creates] = [&remove, &plain].map(|it| Request::Multi(vec![it.clone()]));
    let requests = [&remove, &plain, &removes, &creates].map(client::Request::of);
    let replies = Client::connect(learner, MAX_WAIT)?.pipeline(&requests)?;
    let codes: Vec<_> = replies.iter().map(|reply| ErrorCode(reply.err)).collect();
    assert_eq!(codes, [ErrorCode::UNIMPLEMENTED, ErrorCode::OK].repeat(2));
    Ok(())
}

fn work(version: &str, port: u16, parts: &[&str]) -> Result<()> {
    let name = format!("chdb-{version}-{PYTHON}").replace('.', "-");
    let package = format!("chdb-core=={version}");
    let packages = [&package, "kazoo==2.11.*"];
    let python = tools::environment_of(&tools::packaged(PYTHON)?, &name, &packages)?;
    let dir = tempfile::tempdir_in(tools::work_dir()?)?;
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/click_house/work.py");
    let mut command = Command::new("timeout");
    command
        .arg("180")
        .arg(python)
        .args([program, &port.to_string()])
        .args(parts);
    let output = command.current_dir(&dir).output()?;
    ensure!(output.status.success(), "{package}: {output:?}");
    Ok(())
}

/// Counts the operations, also inside multis. Each request must be exactly what we would encode.
fn count(frames: impl Iterator<Item = Bytes>) -> Result<BTreeMap<OpCode, usize>> {
    let mut seen = BTreeMap::new();
    for mut body in frames {
        let (_xid, op) = (body.get_i32(), OpCode::from_number(body.get_i32()));
        let request = Request::decode(op.expect("a known operation"), body.clone())?;
        let mut again = BytesMut::new();
        request.encode(&mut again);
        assert_eq!(again, body, "{request:?}");
        let parts = match &request {
            Request::Multi(parts) | Request::MultiRead(parts) => &parts[..],
            _ => &[],
        };
        for one in parts.iter().chain([&request]) {
            *seen.entry(one.op()).or_default() += 1;
        }
    }
    Ok(seen)
}

/// Opens a port that leads to `server`, and reports all requests after the handshakes.
fn tap(server: SocketAddr) -> Result<(u16, Receiver<Bytes>)> {
    let (listener, (report, frames)) = (TcpListener::bind(loopback(0))?, mpsc::channel());
    let port = listener.local_addr()?.port();
    thread::spawn(move || -> io::Result<()> {
        loop {
            let (client, server, report) = (
                listener.accept()?.0,
                TcpStream::connect(server)?,
                report.clone(),
            );
            let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
            thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both)));
            thread::spawn(move || forward(client, server, &report));
        }
    });
    Ok((port, frames))
}

fn forward(mut client: TcpStream, mut server: TcpStream, report: &Sender<Bytes>) -> Result<()> {
    let (mut len, mut has_session) = ([0; 4], false);
    loop {
        client.read_exact(&mut len)?;
        let mut frame = vec![0; u32::from_be_bytes(len) as usize];
        client.read_exact(&mut frame)?;
        server.write_all(&[&len, &frame[..]].concat())?;
        if std::mem::replace(&mut has_session, true) {
            report.send(frame.into())?;
        }
    }
}
