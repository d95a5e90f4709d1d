//! Wrong certificates and tokens on each port. The outcomes must be the tables in
//! `refusals.txt`.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::{BufMut, Bytes, BytesMut};
use e2e::client::{Client, Request, connect_frame};
use e2e::config::free_port;
use e2e::pki::{self, Authority};
use e2e::secure::SASL_BETWEEN_SERVERS;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::stream::Stream;
use node_core::proto::client::Request as Op;
use node_core::proto::election::{Introduction, Notification, PeerState};
use node_core::proto::quorum::{LearnerInfo, PROTOCOL_VERSION, Packet};
use node_core::zxid::{Epoch, ServerId, Zxid};
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use sasl::{Initiator, Password, Service, Step};

use super::{apart, host};

/// The observer that callers claim to be, and its host. It does not run.
const CLAIMED: (ServerId, &str) = (ServerId(4), "127.0.1.4");

/// A port, and the first thing that a caller says there.
struct Port {
    address: SocketAddr,
    greeting: Vec<u8>,
}

/// Starts three voters. `settings` gives the lines of each.
fn start(mut settings: impl FnMut(&Server) -> Result<String>) -> Result<Ensemble> {
    let mut ensemble = Ensemble::prepare(&apart(Spec::new(Kind::Ours, 3, 1)))?;
    for server in &mut ensemble.servers[..3] {
        server.set(&settings(server)?)?;
        server.start()?;
    }
    ensemble.wait_serving().map(|()| ensemble)
}

fn server_ports(server: &Server) -> [Port; 2] {
    let info = LearnerInfo {
        id: CLAIMED.0,
        protocol: PROTOCOL_VERSION,
        config_version: Zxid::ZERO,
        wants_master: false,
        identity: None,
    };
    let mut learner = BytesMut::new();
    Packet::ObserverInfo {
        accepted_epoch: Epoch(0),
        info,
    }
    .encode(&mut learner);
    let introduction = Introduction {
        id: Some(CLAIMED.0),
        addresses: vec![(CLAIMED.1.into(), 1)],
    }
    .encode();
    [
        (server.ports.quorum, &learner[..]),
        (server.ports.election, &introduction),
    ]
    .map(|(port, greeting)| Port {
        address: (server.place.address, port).into(),
        greeting: greeting.into(),
    })
}

/// A frame for the election port that a leader answers.
fn vote() -> Vec<u8> {
    let vote = Notification {
        state: PeerState::Looking,
        leader: CLAIMED.0,
        zxid: Zxid::ZERO,
        round: 1,
        peer_epoch: Epoch(0),
        version: Notification::VERSION,
        config: String::new(),
        card: None,
    }
    .encode();
    [&(vote.len() as u32).to_be_bytes(), &vote[..]].concat()
}

/// Runs `call`, and checks that the server counts a refusal under this limit exactly if there is
/// one.
fn counted(server: &Server, limit: &str, call: impl FnOnce() -> Result<String>) -> Result<String> {
    let count = || -> Result<String> {
        let text = four_letter_word(server.address(), "mntr")?;
        let line = text
            .lines()
            .find(|line| line.contains("limits_reached") && line.contains(limit));
        line.map(str::to_owned).context("mntr has no such limit")
    };
    let (before, outcome) = (count()?, call()?);
    match &*outcome {
        LET_IN => ensure!(count()? == before, "a refusal was counted"),
        _ => wait_for("the refusal to be counted", MAX_WAIT, || {
            Ok((count()? != before).then_some(()))
        })?,
    }
    Ok(outcome)
}

const LET_IN: &str = "let in";

fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(MAX_WAIT)).map(|()| socket)
}

/// The words for the first thing that a caller hears.
fn heard(answer: io::Result<usize>) -> Result<String> {
    let alert = |error: &io::Error| error.get_ref()?.downcast_ref::<rustls::Error>().cloned();
    Ok(match answer {
        Ok(1..) => LET_IN.into(),
        Ok(0) => "closed".into(),
        Err(error) => match (alert(&error), error.kind()) {
            (Some(rustls::Error::AlertReceived(alert)), _) => format!("`{alert:?}`"),
            (_, ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::UnexpectedEof) => {
                "closed".into()
            }
            _ => bail!(error),
        },
    })
}

/// A socket that keeps a copy of what is written.
struct Tapped(TcpStream, Vec<u8>);

impl Read for Tapped {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for Tapped {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .write(bytes)
            .inspect(|len| self.1.extend(&bytes[..*len]))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns what the caller hears, and all that it has sent.
fn call(port: &Port, tls: Option<Arc<ClientConfig>>) -> Result<(String, Vec<u8>)> {
    let mut stream = Stream::new(
        Tapped(connect(port.address)?, Vec::new()),
        port.address.ip(),
        tls,
    )?;
    // A server that refuses may have closed already. Its alert can still be read.
    let _ = stream.write_all(&port.greeting);
    Ok((heard(stream.read(&mut [0]))?, stream.socket.1))
}

/// Sends recorded bytes, and reads until the server closes.
fn replay(address: SocketAddr, bytes: &[u8]) -> Result<TcpStream> {
    let mut socket = connect(address)?;
    socket.write_all(bytes)?;
    Ok(socket)
}

fn until_closed(mut socket: TcpStream) -> Result<String> {
    heard(io::copy(&mut socket, &mut io::sink()).map(|_| 0))
}

fn check_table(rows: &[(&str, Vec<String>)]) -> Result<()> {
    let table: String = rows
        .iter()
        .map(|(name, cells)| format!("| {name} | {} |\n", cells.join(" | ")))
        .collect();
    ensure!(
        include_str!("refusals.txt").contains(&table),
        "refusals.txt lacks these rows:\n{table}"
    );
    Ok(())
}

#[test]
fn wrong_certificates_get_what_the_table_says() -> Result<()> {
    let _alone = crate::alone("wrong certificates on each port");
    let (ca, (pretender, listed)) = (
        Authority::new("ca")?,
        Authority::pretender("listed", &[CLAIMED.1])?,
    );
    let ports @ [secure, admin, metrics] = [free_port()?, free_port()?, free_port()?];
    let ensemble =
        start(|server| tls_everywhere(server, &ca, &(ca.pem() + &pretender.pem()), ports))?;
    let leader = &ensemble.servers[ensemble.wait_leader()? as usize - 1];
    let at = |port, greeting: &[u8]| Port {
        address: (leader.place.address, port).into(),
        greeting: greeting.into(),
    };
    let ([quorum, mut election], get) = (server_ports(leader), b"GET / HTTP/1.1\r\n\r\n");
    election.greeting.extend(vote());
    let ports = [
        at(secure, &connect_frame(None, MAX_WAIT)),
        quorum,
        election,
        at(admin, get),
        at(metrics, get),
    ];

    let right = ca.issue("caller", &[CLAIMED.1])?;
    let record = |port| Ok(call(port, Some(pki::caller(&right, &ca.pem())?))?.1);
    let recorded: Vec<Vec<u8>> = ports.iter().map(record).collect::<Result<_>>()?;
    let halves: Vec<_> = ports
        .iter()
        .zip(&recorded)
        .map(|(port, bytes)| replay(port.address, &bytes[..100]))
        .collect();

    let mut rows = Vec::new();
    for (name, tls) in callers(&ca, &pretender, listed)? {
        let cell = |port| counted(leader, "tls", || Ok(call(port, tls.clone())?.0));
        rows.push((
            name,
            ports
                .iter()
                .map(cell)
                .collect::<Result<_>>()
                .context(name)?,
        ));
    }
    let again = |(port, bytes): (&Port, &Vec<u8>)| {
        counted(leader, "tls", || until_closed(replay(port.address, bytes)?))
    };
    rows.push((
        "a replayed handshake",
        ports
            .iter()
            .zip(&recorded)
            .map(again)
            .collect::<Result<_>>()?,
    ));
    rows.push((
        "half a handshake, after 10 s",
        halves
            .into_iter()
            .map(|half| until_closed(half?))
            .collect::<Result<_>>()?,
    ));
    check_table(&rows)?;
    leader
        .wait_for_line("certificate expired")
        .context("the log does not tell why the first caller was refused")?;
    ensemble.passed()
}

fn tls_everywhere(
    server: &Server,
    ca: &Authority,
    trusted: &str,
    [secure, admin, metrics]: [u16; 3],
) -> Result<String> {
    let (host, families) = (
        host(server),
        ["ssl.", "ssl.quorum.", "metricsProvider.ssl."],
    );
    let stores = pki::write_stores(
        server.dir(),
        &ca.issue("member", &[&host])?,
        trusted,
        &families,
    )?;
    Ok(format!(
        "{stores}sslQuorum=true\nsecureClientPort={secure}\nsecureClientPortAddress={host}\nadmin.enableServer=true\n\
             admin.serverAddress={host}\nadmin.serverPort={admin}\nadmin.forceHttps=true\nadmin.needClientAuth=true\n\
             metricsProvider.className=PrometheusMetricsProvider\nmetricsProvider.httpHost={host}\nmetricsProvider.httpsPort={metrics}\n"
    ))
}

type Caller = (&'static str, Option<Arc<ClientConfig>>);

fn callers(ca: &Authority, pretender: &Authority, listed: String) -> Result<Vec<Caller>> {
    let hosts = [CLAIMED.1];
    let key_stores = [
        ("a right certificate", ca.issue("caller", &hosts)?),
        ("one that is in the trust store itself", listed),
        ("expired", ca.issue_for([-2, -1], "caller", &hosts)?),
        ("valid only later", ca.issue_for([1, 2], "caller", &hosts)?),
        (
            "another CA",
            Authority::new("other")?.issue("caller", &hosts)?,
        ),
        (
            "another CA with the same name",
            Authority::new("ca")?.issue("caller", &hosts)?,
        ),
        (
            "signed by a trusted certificate that is no CA",
            pretender.issue("caller", &hosts)?,
        ),
        ("another host", ca.issue("caller", &["example.org"])?),
        (
            "the host of another id",
            ca.issue("caller", &["127.0.1.1"])?,
        ),
        (
            "the host only as its common name",
            ca.issue(CLAIMED.1, &[])?,
        ),
    ];
    let with = |(name, keys): (_, String)| Ok((name, Some(pki::caller(&keys, &ca.pem())?)));
    let mut callers: Vec<_> = key_stores.into_iter().map(with).collect::<Result<_>>()?;
    let mut roots = RootCertStore::empty();
    roots.add(PemObject::from_pem_slice(ca.pem().as_bytes())?)?;
    let anonymous = ClientConfig::builder_with_provider(Arc::new(tls::provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    callers.extend([
        ("no certificate", Some(Arc::new(anonymous))),
        ("no TLS", None),
    ]);
    Ok(callers)
}

/// Turns a challenge into a response.
type Respond<'a> = &'a dyn Fn(Service, &[u8]) -> Result<Vec<u8>>;

fn response(user: &str, password: &str, service: Service, challenge: &[u8]) -> Result<Vec<u8>> {
    let mut exchange =
        Initiator::Digest(user.into(), Password(password.into())).begin(service, "")?;
    exchange.step(b"")?;
    match exchange.step(challenge)? {
        Step::Continue(response) => Ok(response),
        Step::Done { .. } => bail!("the exchange has ended early"),
    }
}

#[test]
fn wrong_tokens_get_what_the_table_says() -> Result<()> {
    let _alone = crate::alone("wrong tokens on each port");
    let ensemble = start(|server| {
        Ok(pki::write_jaas(server.dir())?
            + SASL_BETWEEN_SERVERS
            + "sessionRequireClientSASLAuth=true\n")
    })?;
    let (leader, (user, password)) = (
        &ensemble.servers[ensemble.wait_leader()? as usize - 1],
        pki::USER,
    );
    let other = |service| {
        if service == Service::Clients {
            Service::Servers
        } else {
            Service::Clients
        }
    };
    let cases: [(&str, Option<Respond<'_>>); 8] = [
        (
            "the right password",
            Some(&|service, challenge| response(user, password, service, challenge)),
        ),
        (
            "a wrong password",
            Some(&|service, challenge| response(user, "wrong", service, challenge)),
        ),
        (
            "an unknown user",
            Some(&|service, challenge| response("eve", "", service, challenge)),
        ),
        (
            "a response to an earlier challenge",
            Some(&|service, _| response(user, password, service, b"nonce=earlier")),
        ),
        (
            "a response for the other kind of port",
            Some(&|service, challenge| response(user, password, other(service), challenge)),
        ),
        ("garbage", Some(&|_, _| Ok(vec![0xff; 100]))),
        ("a token of 70 kB", Some(&|_, _| Ok(vec![b'a'; 70_000]))),
        ("no SASL", None),
    ];
    let mut rows = Vec::new();
    for (name, respond) in cases {
        let [quorum, election] = server_ports(leader);
        let cells = [
            counted(leader, "authentication", || as_client(leader, respond)),
            counted(leader, "authentication", || {
                as_server(quorum.address, [b"", &quorum.greeting], respond)
            }),
            counted(leader, "authentication", || {
                as_server(election.address, [&election.greeting, &vote()], respond)
            }),
        ];
        rows.push((
            name,
            cells.into_iter().collect::<Result<_>>().context(name)?,
        ));
    }
    check_table(&rows)?;
    leader.wait_for_line("the password of \"tester\" is wrong")?;
    ensure!(!leader.log().contains(password));
    ensemble.passed()
}

fn as_client(server: &Server, respond: Option<Respond<'_>>) -> Result<String> {
    let mut client = Client::connect(server.address(), Duration::from_secs(30))?;
    let sasl = |token: Vec<u8>| {
        Request::of(&Op::Sasl {
            token: Some(token.into()),
        })
    };
    let mut code = 0;
    if let Some(respond) = respond {
        let challenge: Bytes = client.call(&sasl(Vec::new()))?.read()?;
        code = client
            .call(&sasl(respond(Service::Clients, &challenge)?))?
            .err;
    }
    if code == 0 {
        code = client.call(&Request::exists("/"))?.err;
    }
    ensure!(
        client.ping().is_ok() == (code == 0),
        "a refused client must be closed, and no other"
    );
    Ok(if code == 0 {
        LET_IN.into()
    } else {
        format!("error {code}")
    })
}

/// Sends the first of `around` before the exchange. Without an exchange, sends both.
fn as_server(
    address: SocketAddr,
    around: [&[u8]; 2],
    respond: Option<Respond<'_>>,
) -> Result<String> {
    let Some(respond) = respond else {
        return heard(replay(address, &around.concat())?.read(&mut [0]));
    };
    let mut socket = replay(address, around[0])?;
    let mut exchange = |token: &[u8]| -> Result<(i32, Vec<u8>)> {
        let mut packet = Vec::new();
        packet.put_u64(0x5f24_3501_3501_edcc);
        packet.put_u64(token.len() as u64);
        // A server that refuses may have closed already. Its answer can still be read.
        let _ = socket.write_all(&[&packet, token].concat());
        let mut head = [[0; 4]; 4];
        socket.read_exact(head.as_flattened_mut())?;
        let [_, _, status, len] = head.map(i32::from_be_bytes);
        let mut token = vec![0; len.max(0) as usize];
        socket.read_exact(&mut token)?;
        Ok((status, token))
    };
    let (_, challenge) = exchange(b"")?;
    match exchange(&respond(Service::Servers, &challenge)?)?.0 {
        1 => Ok(LET_IN.into()),
        status => until_closed(socket).map(|_| format!("status {status}")),
    }
}
