//! The client port with TLS: sessions, large data, and stores that change.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::client::{Client, ConnectError, Request, Session, flags};
use e2e::config::{free_port, loopback};
use e2e::pki::{self, Authority};
use e2e::python::Program;
use e2e::secure::Credentials;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::stream::Stream;
use node_core::proto::data::Acl;
use rustix::net;
use rustix::thread::{CpuSet, sched_getcpu, sched_setaffinity};

fn start(ca: &Authority, settings: &str) -> Result<Ensemble> {
    let mut ensemble = Ensemble::prepare(&Spec::new(Kind::Ours, 1, 0))?;
    let server = ensemble.server(1);
    let stores = pki::write_stores(
        server.dir(),
        &ca.issue("server", &["127.0.0.1"])?,
        &ca.pem(),
        &["ssl."],
    )?;
    server.set(&format!("{stores}client.portUnification=true\n{settings}"))?;
    ensemble.start_all().map(|()| ensemble)
}

fn named(ca: &Authority, name: &str) -> Result<Credentials> {
    Ok(Credentials {
        tls: Some(pki::caller(&ca.issue(name, &[])?, &ca.pem())?),
        sasl: false,
    })
}

fn open(
    server: &Server,
    credentials: &Credentials,
    session: Option<&Session>,
) -> Result<Client, ConnectError> {
    Client::open_as(
        credentials,
        MAX_WAIT,
        server.address(),
        Duration::from_secs(30),
        session,
    )
}

#[test]
fn kazoo_gets_an_answer_that_follows_an_event_without_waiting_for_its_next_ping() -> Result<()> {
    let _alone = crate::alone("kazoo with TLS");
    let ensemble = start(&Authority::new("ca")?, "ssl.clientAuth=none\n")?;
    let program = "../tests/suite/secure/kazoo_watcher.py";
    Program::start(program, &[ensemble.servers[0].address()])?
        .finish()
        .map(drop)
}

#[test]
fn a_session_belongs_to_the_subject_that_opened_it() -> Result<()> {
    let _alone = crate::alone("a stolen session password");
    let ca = Authority::new("ca")?;
    let ensemble = start(&ca, "sessionSecret=0123456789abcdefghij\n")?;
    let server = &ensemble.servers[0];
    let mut alice = open(server, &named(&ca, "alice")?, None)?;
    let session = alice.session().clone();
    for thief in [named(&ca, "eve")?, Credentials::default()] {
        ensure!(matches!(
            open(server, &thief, Some(&session)),
            Err(ConnectError::Expired)
        ));
        alice.ping()?;
    }
    // A renewed certificate has another key.
    let mut again = open(server, &named(&ca, "alice")?, Some(&session))?;
    ensure!(again.session().id == session.id && again.session().password == session.password);
    again.ping()?;
    let nameless = |host| -> Result<_> {
        let tls = Some(pki::caller(&ca.issue("", &[host])?, &ca.pem())?);
        Ok(Credentials { tls, sasl: false })
    };
    let session = open(server, &nameless("a.example")?, None)?
        .session()
        .clone();
    for thief in [nameless("b.example")?, Credentials::default()] {
        ensure!(matches!(
            open(server, &thief, Some(&session)),
            Err(ConnectError::Expired)
        ));
    }
    open(server, &nameless("a.example")?, Some(&session))?.ping()?;
    let plain = open(server, &Credentials::default(), None)?;
    open(server, &named(&ca, "bob")?, Some(plain.session()))?.ping()?;
    ensemble.passed()
}

/// Counts the handshakes that go first, and measures no time.
#[test]
fn a_crowd_of_handshakes_from_one_address_does_not_go_before_another_client() -> Result<()> {
    let _alone = crate::alone("a crowd of TLS handshakes");
    std::thread::spawn(pass_a_crowd)
        .join()
        .expect("it does not panic")
}

/// Needs a thread of its own, which it ties to one processor.
fn pass_a_crowd() -> Result<()> {
    const CROWD: usize = 500;
    // The server inherits this. With many processors, it would answer as fast as it accepts.
    let mut one = CpuSet::new();
    one.set(sched_getcpu());
    sched_setaffinity(None, &one)?;
    let ca = Authority::new("ca")?;
    let ensemble = start(&ca, "maxClientCnxns=0\nclientPortListenBacklog=1000\n")?;
    let (server, mut hello) = (&ensemble.servers[0], Vec::new());
    let config = pki::caller(&ca.issue("alice", &[])?, &ca.pem())?;
    rustls::ClientConnection::new(config, server.address().ip().into())?.write_tls(&mut hello)?;
    let greet = |host| -> Result<TcpStream> {
        let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
        net::bind(&socket, &SocketAddr::from(([127, 0, 0, host], 0)))?;
        net::connect(&socket, &server.address())?;
        let mut stream = TcpStream::from(socket);
        stream.write_all(&hello)?;
        Ok(stream)
    };
    // So all wait when the server looks, with the single client at the end.
    server.pause()?;
    let crowd = (0..CROWD).map(|_| greet(2)).collect::<Result<Vec<_>>>()?;
    let mut last = greet(1)?;
    server.resume()?;
    last.read_exact(&mut [0])?;
    server.pause()?;
    let first = crowd
        .iter()
        .filter(|it| rustix::io::ioctl_fionread(it) != Ok(0))
        .count();
    server.resume()?;
    e2e::report::say(format!("{first} of {CROWD} handshakes went first"));
    ensure!(first < CROWD);
    open(server, &named(&ca, "alice")?, None)?.ping()?;
    ensemble.passed()
}

#[test]
fn large_requests_and_answers_fill_the_socket_and_arrive_whole() -> Result<()> {
    let _alone = crate::alone("megabytes through TLS");
    let ca = Authority::new("ca")?;
    let ensemble = start(&ca, "")?;
    let mut client = open(&ensemble.servers[0], &named(&ca, "alice")?, None)?;
    let data: Vec<u8> = (0..1_000_000_u32).map(|n| (n % 251) as u8).collect();
    ensure!(
        client
            .call(&Request::create(
                "/big",
                &data,
                &[Acl::open()],
                flags::PERSISTENT
            ))?
            .err
            == 0
    );
    for reply in client.pipeline(&vec![Request::get("/big"); 30])? {
        ensure!(reply.read::<bytes::Bytes>()? == data);
    }
    client.close()?;
    ensemble.passed()
}

#[test]
fn broken_stores_are_reported_and_change_nothing_and_a_dropped_ca_counts_no_more() -> Result<()> {
    let _alone = crate::alone("stores that change");
    let (old, new) = (Authority::new("old")?, Authority::new("new")?);
    let ensemble = start(&old, "")?;
    let server = &ensemble.servers[0];
    let wait_until_unusable = |value: &str| {
        let is_it =
            |line: &str| line.contains("certificate_files_unusable") && line.ends_with(value);
        wait_for("the metric", MAX_WAIT, || {
            Ok(four_letter_word(server.address(), "mntr")?
                .lines()
                .any(is_it)
                .then_some(()))
        })
    };
    let own = new.issue("server", &["127.0.0.1"])?;
    fs::write(server.dir().join("keyStore.pem"), &own[..own.len() / 2])?;
    wait_until_unusable("\t1")?;
    server.wait_for_line("keyStore.pem: cannot be used for TLS")?;
    let mut early = open(server, &named(&old, "alice")?, None)?;

    pki::write_stores(server.dir(), &own, &new.pem(), &[])?;
    let bob = named(&new, "bob")?;
    wait_for("the new CA", MAX_WAIT, || Ok(open(server, &bob, None).ok()))?;
    wait_until_unusable("\t0")?;
    let expired = new.issue_for([-2, -1], "server", &["127.0.0.1"])?;
    fs::write(server.dir().join("keyStore.pem"), expired)?;
    server.wait_for_line("or a CA in its chain, has expired")?;
    open(server, &bob, None)?.ping()?;
    let outdated = Credentials {
        tls: Some(pki::caller(&old.issue("alice", &[])?, &new.pem())?),
        sasl: false,
    };
    ensure!(open(server, &outdated, None).is_err());
    early.ping()?;
    ensemble.passed()
}

#[test]
fn plain_connections_can_be_limited_to_some_networks() -> Result<()> {
    let _alone = crate::alone("client.plainFrom");
    let ca = Authority::new("ca")?;
    let mut ensemble = start(&ca, "")?;
    let server = ensemble.server(1);
    server.kill()?;
    let stores = pki::write_stores(
        server.dir(),
        &ca.issue("server", &["127.0.0.1"])?,
        &ca.pem(),
        &["ssl."],
    )?;
    server.set(&format!(
        "{stores}client.portUnification=true\nclient.plainFrom=10.0.0.0/8\n"
    ))?;
    server.start()?;
    let alice = named(&ca, "alice")?;
    wait_for(
        "a session",
        MAX_WAIT,
        || Ok(open(server, &alice, None).ok()),
    )?;
    ensure!(open(server, &Credentials::default(), None).is_err() && server.srvr().is_none());
    ensemble.passed()
}

#[test]
fn the_java_client_and_curator_work_with_every_kind_of_store_and_identity() -> Result<()> {
    let _alone = crate::alone("the Java client with TLS and SASL");
    e2e::tools::genuine_clients(&["java"])
}

#[test]
fn the_admin_server_takes_an_identity_only_from_a_ca_of_clients() -> Result<()> {
    let _alone = crate::alone("x509 at the AdminServer");
    ask_for_snapshots(false, b"HTTP/1.0 200")?;
    ask_for_snapshots(true, b"HTTP/1.0 401")
}

/// `from_elsewhere` is the answer to a client whose certificate names another address.
fn ask_for_snapshots(checks_address: bool, from_elsewhere: &[u8; 12]) -> Result<()> {
    let (clients, servers) = (Authority::new("clients")?, Authority::new("servers")?);
    let (dir, port) = (tempfile::tempdir()?, free_port()?);
    let own = servers.issue("server", &["127.0.0.1"])?;
    let stores = pki::write_stores(
        dir.path(),
        &own,
        &(servers.pem() + &clients.pem()),
        &["ssl.quorum."],
    )?;
    let admin = format!(
        "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={port}\n"
    );
    let strict = format!(
        "admin.rateLimiterIntervalInMS=0\nadmin.forceHttps=true\nadmin.needClientAuth=true\nssl.clientHostnameVerification={checks_address}\nX509AuthenticationProvider.superUser=CN=admin\n"
    );
    let ensemble = start(&clients, &format!("{stores}{admin}{strict}"))?;
    for (ca, host, status) in [
        (&servers, "127.0.0.1", b"HTTP/1.0 401"),
        (&clients, "127.0.0.9", from_elsewhere),
        (&clients, "127.0.0.1", b"HTTP/1.0 200"),
    ] {
        let (address, tls) = (
            loopback(port),
            pki::caller(&ca.issue("admin", &[host])?, &servers.pem())?,
        );
        let (mut stream, mut answer) = (
            Stream::new(TcpStream::connect(address)?, address.ip(), Some(tls))?,
            [0; 12],
        );
        stream.write_all(b"GET /commands/snapshot HTTP/1.0\r\nAuthorization: x509\r\n\r\n")?;
        stream.read_exact(&mut answer)?;
        ensure!(answer == *status, "{}", String::from_utf8_lossy(&answer));
    }
    ensemble.passed()
}
