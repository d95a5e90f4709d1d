//! The AdminServer's snapshot is a valid file for a start, and Apache's servers follow a restore.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result, ensure};
use e2e::check::{self, SUPER, SUPER_DIGEST};
use e2e::client::{Client, Request};
use e2e::config::{Role, free_port, loopback};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use node_core::proto::data::Acl;

#[test]
fn a_downloaded_snapshot_starts_another_ensemble() -> Result<()> {
    let _alone = crate::alone("restoring from a snapshot of the AdminServer");
    let mut old = Ensemble::prepare(&Spec::new(Kind::Ours, 3, 0))?;
    let port = with_admin_server(&mut old, 1)?;
    old.start_all()?;
    let create = |path| Request::create(path, b"kept", &[Acl::open()], 0);
    let mut client = Client::connect(old.server(1).address(), MAX_WAIT)?;
    let (_, stat) = client.call(&create("/saved"))?.created()?;
    let (name, snapshot) = download(port)?;
    old.passed()?;

    let mut new = Ensemble::prepare(&Spec::new(Kind::Ours, 3, 1))?;
    for server in &new.servers {
        let dir = server.data_dir().join("version-2");
        fs::create_dir(&dir)?;
        fs::write(dir.join(&name), &snapshot)?;
    }
    new.start_all()?;
    Client::connect(new.server(4).address(), MAX_WAIT)?
        .call(&create("/later"))?
        .created()?;
    new.kill_all()?;
    new.start_all()?;
    for address in new.addresses() {
        let mut client = Client::connect(address, MAX_WAIT)?;
        ensure!(client.call(&Request::get("/saved"))?.data()? == (Some("kept".into()), stat));
        ensure!(client.call(&Request::get("/later"))?.data()?.1.czxid > stat.czxid);
    }
    new.passed()
}

#[test]
fn a_server_of_apache_follows_a_restore() -> Result<()> {
    let _alone = crate::alone("restore, with an observer of Apache's");
    let mut members = vec![(Kind::Ours, Role::Voter); 3];
    members.push((Kind::Apache, Role::Observer));
    let mut ensemble = Ensemble::prepare(&Spec::mixed(members))?;
    let port = with_admin_server(&mut ensemble, 1)?;
    ensemble.start_all()?;
    let mut client = Client::connect(ensemble.server(1).address(), MAX_WAIT)?;
    let create = |path, flags| Request::create(path, b"kept", &[Acl::open()], flags);
    let (first, second) = ("/queue/0000000000", "/queue/0000000001");
    let set = Request::set(first, b"set", -1);
    client.pipeline(&[
        create("/queue", 0),
        create("/queue/", 2),
        create("/queue/", 2),
        set.clone(),
        set,
        Request::delete(second),
    ])?;
    let (_, snapshot) = download(port)?;
    client.pipeline(&[
        Request::delete(first),
        Request::delete("/queue"),
        create("/later", 0),
    ])?;

    let answer = upload(port, &snapshot)?;
    ensure!(answer.starts_with("HTTP/1.0 200"), "{answer}");
    check::equal_trees(&ensemble.addresses())?;
    let mut client = Client::connect(ensemble.server(4).address(), MAX_WAIT)?;
    // The deleted node had version 2.
    ensure!(client.call(&Request::get(first))?.data()?.1.version == 3);
    ensure!(client.call(&Request::get("/later"))?.data().is_err());
    // Clients see two creations and one deletion.
    ensure!(client.call(&Request::get("/queue"))?.data()?.1.cversion == 3);
    ensemble.passed()
}

/// Turns on the AdminServer of a server, and returns its port.
pub(super) fn with_admin_server(ensemble: &mut Ensemble, id: u32) -> Result<u16> {
    let (port, path) = (
        free_port()?,
        ensemble.server(id).data_dir().with_file_name("zoo.cfg"),
    );
    let admin = format!(
        "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={port}\n{SUPER_DIGEST}\n"
    );
    fs::write(
        &path,
        fs::read_to_string(&path)?.replace("admin.enableServer=false\n", &admin),
    )?;
    Ok(port)
}

/// Restores a snapshot, and returns the whole answer.
pub(super) fn upload(port: u16, snapshot: &[u8]) -> Result<String> {
    let (mut stream, mut answer) = (TcpStream::connect(loopback(port))?, String::new());
    let length = snapshot.len();
    write!(
        stream,
        "POST /commands/restore HTTP/1.0\r\nAuthorization: digest {SUPER}\r\nContent-Length: {length}\r\n\r\n"
    )?;
    stream.write_all(snapshot)?;
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// The snapshot's name and content.
pub(super) fn download(port: u16) -> Result<(String, Vec<u8>)> {
    let (mut stream, mut all) = (TcpStream::connect(loopback(port))?, Vec::new());
    write!(
        stream,
        "GET /commands/snapshot HTTP/1.0\r\nAuthorization: digest {SUPER}\r\n\r\n"
    )?;
    stream.read_to_end(&mut all)?;
    let end = all.windows(4).position(|it| it == b"\r\n\r\n");
    let body = all.split_off(end.context("the answer has no head")? + 4);
    let head = String::from_utf8(all)?;
    let zxid = head
        .lines()
        .find_map(|line| line.strip_prefix("last_zxid: 0x"));
    Ok((format!("snapshot.{}", zxid.context(head.clone())?), body))
}
