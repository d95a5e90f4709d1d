//! Three etcd servers with default settings, and just enough gRPC to put one key. etcd's JSON gateway would be
//! simpler, but it adds a hop to every write.

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tempfile::TempDir;

use e2e::config::{Ports, loopback};
use e2e::mix::DATA;
use e2e::servers::{MAX_WAIT, four_letter_word, wait_for};

/// A running cluster. Dropping it kills the servers and deletes their files.
pub(crate) struct Etcd {
    ports: [Ports; 3],
    children: Vec<Child>,
    dir: TempDir,
}

impl Etcd {
    pub(crate) fn start(program: &Path) -> Result<Self> {
        let mut etcd = Self {
            ports: [Ports::free()?, Ports::free()?, Ports::free()?],
            children: Vec::new(),
            dir: tempfile::tempdir_in(e2e::tools::work_dir()?)?,
        };
        let url = |port| format!("http://{}", loopback(port));
        let cluster = [0, 1, 2]
            .map(|n| format!("m{n}={}", url(etcd.ports[n].quorum)))
            .join(",");
        for (n, ports) in etcd.ports.iter().enumerate() {
            let child = Command::new(program)
                .args(["--name", &format!("m{n}"), "--log-level", "fatal"])
                .args(["--initial-cluster", &cluster])
                .args(["--listen-peer-urls", &url(ports.quorum)])
                .args(["--initial-advertise-peer-urls", &url(ports.quorum)])
                .args(["--listen-client-urls", &url(ports.client)])
                .args(["--advertise-client-urls", &url(ports.client)])
                .arg("--data-dir")
                .arg(etcd.dir.path().join(n.to_string()))
                .spawn();
            etcd.children
                .push(child.with_context(|| format!("cannot start {}", program.display()))?);
        }
        Ok(etcd)
    }

    /// Waits for a leader, and returns its index.
    pub(crate) fn wait_leader(&self) -> Result<usize> {
        let leads = |ports: &Ports| {
            four_letter_word(loopback(ports.client), "GET /metrics HTTP/1.0\r\n\r\n")
                .is_ok_and(|text| text.contains("\netcd_server_is_leader 1"))
        };
        wait_for("etcd's leader", MAX_WAIT, || {
            Ok(self.ports.iter().position(leads))
        })
    }

    pub(crate) fn writer(&self, index: usize) -> Writer {
        Writer {
            port: self.ports[index].client,
            connection: None,
        }
    }

    pub(crate) fn kill(&mut self, index: usize) -> Result<()> {
        self.children[index].kill()?;
        self.children[index].wait()?;
        Ok(())
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for index in 0..self.children.len() {
            // A process that cannot be killed is already gone.
            let _ = self.kill(index);
        }
    }
}

/// A client that connects again after a failure.
pub(crate) struct Writer {
    port: u16,
    /// The connection, and the id of its next HTTP/2 stream.
    connection: Option<(BufReader<TcpStream>, u32)>,
}

impl Writer {
    pub(crate) fn put(&mut self) -> Result<()> {
        let (mut socket, stream) = match self.connection.take() {
            Some(connection) => connection,
            None => (connect(self.port)?, 1),
        };
        // Headers are HPACK literals. The message has the key in field 1 and the value in field 2.
        let sized = |bytes: &[u8]| [&[bytes.len() as u8], bytes].concat();
        let headers = PUT.map(|[name, value]| {
            [vec![0], sized(name.as_bytes()), sized(value.as_bytes())].concat()
        });
        let message = [vec![0x0a], sized(b"/bench"), vec![0x12], sized(DATA)].concat();
        let body = [vec![0; 4], sized(&message)].concat();
        let frames = [
            frame(HEADERS, END_HEADERS, stream, &headers.concat()),
            frame(BODY, END_STREAM, stream, &body),
        ];
        socket.get_mut().write_all(&frames.concat())?;
        receive(&mut socket)?;
        self.connection = Some((socket, stream + 2));
        Ok(())
    }
}

fn connect(port: u16) -> Result<BufReader<TcpStream>> {
    let mut socket = TcpStream::connect(loopback(port))?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(RETRY_AFTER))?;
    socket.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")?;
    socket.write_all(&frame(SETTINGS, 0, 0, &[]))?;
    socket.write_all(&frame(WINDOW_UPDATE, 0, 0, &(1u32 << 30).to_be_bytes()))?;
    Ok(BufReader::new(socket))
}

/// Reads until the call ends. Only a successful call has a body.
fn receive(socket: &mut BufReader<TcpStream>) -> Result<()> {
    let mut has_body = false;
    loop {
        let mut head = [0; 9];
        socket.read_exact(&mut head)?;
        let [a, b, c, kind, flags, ..] = head;
        let mut payload = vec![0; u32::from_be_bytes([0, a, b, c]) as usize];
        socket.read_exact(&mut payload)?;
        match kind {
            BODY => has_body = true,
            HEADERS if flags & END_STREAM != 0 => break,
            SETTINGS if flags != ACK => socket.get_mut().write_all(&frame(kind, ACK, 0, &[]))?,
            PING if flags != ACK => socket.get_mut().write_all(&frame(kind, ACK, 0, &payload))?,
            GO_AWAY => bail!("etcd closes the connection"),
            _ => {}
        }
    }
    ensure!(has_body, "etcd refused the put");
    Ok(())
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let len = (payload.len() as u32).to_be_bytes();
    [&len[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// A put that went to a dead leader fails only after seconds. An early retry shows etcd at its best.
const RETRY_AFTER: Duration = Duration::from_millis(50);
const PUT: [[&str; 2]; 6] = [
    [":method", "POST"],
    [":scheme", "http"],
    [":path", "/etcdserverpb.KV/Put"],
    [":authority", "localhost"],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
];

// Frame types and flags of HTTP/2, from RFC 9113.
const BODY: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GO_AWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
