//! Three etcd servers with default settings, and just enough gRPC to put and read keys. etcd's JSON
//! gateway would be simpler, but it adds a hop to every request.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, BufMut, BytesMut};
use mio::{Events, Interest, Poll, Token};
use tempfile::TempDir;

use e2e::config::{Ports, loopback};
use e2e::histogram::Histogram;
use e2e::mix::DATA;
use e2e::report::ratio;
use e2e::servers::{self, MAX_WAIT, wait_for};

use crate::args::Args;
use crate::results::Sample;
use crate::speed;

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
                .args(["--logger", "zap", "--initial-cluster", &cluster])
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

    /// Starts a cluster in which each of the keys has a value.
    pub(crate) fn filled(program: &Path, keys: &[String]) -> Result<Self> {
        let etcd = Self::start(program)?;
        let mut connection = connect(etcd.ports[etcd.wait_leader()?].client, PUT, MAX_WAIT)?;
        keys.iter().try_for_each(|key| connection.put(key))?;
        Ok(etcd)
    }

    /// Measures linearizable reads, which are etcd's default. As for the other systems, one thread
    /// drives all connections. They are spread over the members, and each has one read in flight.
    pub(crate) fn measure_reads(
        &self,
        args: &Args,
        connections: usize,
        keys: &[String],
    ) -> Result<Sample> {
        let messages: Vec<_> = keys.iter().map(|key| field(KEY, key.as_bytes())).collect();
        let any = || &messages[fastrand::usize(..messages.len())];
        let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(connections));
        let mut readers = Vec::new();
        for index in 0..connections {
            let mut reader = connect(self.ports[index % 3].client, RANGE, MAX_WAIT)?.unblock()?;
            poll.registry()
                .register(&mut reader.socket, Token(index), Interest::READABLE)?;
            reader.call(any());
            reader.flush()?;
            readers.push((reader, Instant::now()));
        }
        let mut sample = Vec::new();
        for seconds in [args.warm_up, args.seconds] {
            let (start, before, mut latency) =
                (Instant::now(), self.cpu_us()?, Histogram::default());
            while start.elapsed().as_secs() < seconds {
                poll.poll(&mut events, Some(MAX_WAIT))?;
                ensure!(!events.is_empty(), "no reply for {MAX_WAIT:?}");
                for event in &events {
                    let (reader, sent) = &mut readers[event.token().0];
                    if let Some(bytes) = reader.receive()? {
                        ensure!(bytes > DATA.len(), "etcd's reply has no value");
                        let now = Instant::now();
                        latency.add((now - std::mem::replace(sent, now)).as_nanos() as u64);
                        reader.call(any());
                    }
                    reader.flush()?;
                }
            }
            let (reads, after) = (latency.total() as f64, self.cpu_us()?);
            sample = vec![
                ("ops/s", reads / start.elapsed().as_secs_f64()),
                ("CPU µs/op", ratio(after[0] - before[0], reads)),
                ("client µs/op", ratio(after[1] - before[1], reads)),
            ];
            sample.extend(speed::quantiles(&latency));
        }
        Ok(sample)
    }

    /// The CPU time of all servers, and of this process.
    fn cpu_us(&self) -> Result<[f64; 2]> {
        let of = |pid| Ok(servers::cpu(pid)?.as_micros() as f64);
        let servers = self.children.iter().map(Child::id).map(of);
        Ok([servers.sum::<Result<_>>()?, of(std::process::id())?])
    }

    /// Waits for a leader, and returns its index.
    pub(crate) fn wait_leader(&self) -> Result<usize> {
        let leads = |ports: &Ports| {
            e2e::http::get(loopback(ports.client), "/metrics", &[])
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
    connection: Option<Connection<TcpStream>>,
}

impl Writer {
    pub(crate) fn put(&mut self) -> Result<()> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => connect(self.port, PUT, RETRY_AFTER)?,
        };
        connection.put("/bench")?;
        self.connection = Some(connection);
        Ok(())
    }
}

/// An HTTP/2 connection that calls one method, one call at a time.
struct Connection<S> {
    socket: S,
    calls: Calls,
}

struct Calls {
    method: &'static str,
    /// The id of the next stream.
    stream: u32,
    input: BytesMut,
    output: BytesMut,
    /// The length of the reply so far.
    body_bytes: usize,
}

fn connect(port: u16, method: &'static str, max_wait: Duration) -> Result<Connection<TcpStream>> {
    let socket = TcpStream::connect(loopback(port))?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(max_wait))?;
    let mut calls = Calls {
        method,
        stream: 1,
        input: BytesMut::new(),
        output: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into(),
        body_bytes: 0,
    };
    calls.frame(SETTINGS, 0, 0, &[]);
    calls.frame(WINDOW_UPDATE, 0, 0, &(1u32 << 30).to_be_bytes());
    Ok(Connection { socket, calls })
}

impl Connection<TcpStream> {
    fn put(&mut self, key: &str) -> Result<()> {
        self.call(&[field(KEY, key.as_bytes()), field(VALUE, DATA)].concat());
        loop {
            self.flush()?;
            ensure!(self.fill()? > 0, "etcd does not answer");
            if let Some(bytes) = self.calls.take_frames()? {
                // Only a successful call has a body.
                ensure!(bytes > 0, "etcd refused the put");
                return Ok(());
            }
        }
    }

    fn unblock(self) -> Result<Connection<mio::net::TcpStream>> {
        self.socket.set_nonblocking(true)?;
        Ok(Connection {
            socket: mio::net::TcpStream::from_std(self.socket),
            calls: self.calls,
        })
    }
}

impl<S: Read + Write> Connection<S> {
    /// The first call adds its headers to the server's HPACK table. Later ones refer to them, as
    /// those of etcd's own client do.
    fn call(&mut self, message: &[u8]) {
        let (stream, calls) = (self.calls.stream, &mut self.calls);
        if stream == 1 {
            let literals = headers(calls.method).map(|[name, value]| {
                [
                    field(0x40, name.as_bytes()),
                    vec![value.len() as u8],
                    value.into(),
                ]
                .concat()
            });
            calls.frame(HEADERS, END_HEADERS, stream, &literals.concat());
        } else {
            let indexes = [67, 66, 65, 64, 63, 62].map(|index| 0x80 | index);
            calls.frame(HEADERS, END_HEADERS, stream, &indexes);
        }
        let body = [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat();
        calls.frame(BODY, END_STREAM, stream, &body);
        calls.stream += 2;
    }

    /// Processes the available input. Returns the length of the reply if the call has ended.
    fn receive(&mut self) -> Result<Option<usize>> {
        while self.fill()? == READ_BYTES {}
        self.calls.take_frames()
    }

    /// Reads once. Returns 0 if there is nothing.
    fn fill(&mut self) -> Result<usize> {
        let mut buffer = [0; READ_BYTES];
        let count = match self.socket.read(&mut buffer) {
            Ok(0) => bail!("etcd has closed the connection"),
            Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
            read => read?,
        };
        self.calls.input.put_slice(&buffer[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> Result<()> {
        self.socket.write_all(&self.calls.output)?;
        self.calls.output.clear();
        Ok(())
    }
}

impl Calls {
    /// Returns the length of the reply if the call has ended.
    fn take_frames(&mut self) -> Result<Option<usize>> {
        let mut reply = None;
        while let Some(&[a, b, c, kind, flags, ..]) = self.input.first_chunk::<9>() {
            let len = u32::from_be_bytes([0, a, b, c]) as usize;
            if self.input.len() < 9 + len {
                break;
            }
            self.input.advance(9);
            let payload = self.input.split_to(len);
            match kind {
                BODY => self.body_bytes += len,
                HEADERS if flags & END_STREAM != 0 => {
                    reply = Some(std::mem::take(&mut self.body_bytes));
                }
                SETTINGS if flags != ACK => self.frame(kind, ACK, 0, &[]),
                PING if flags != ACK => self.frame(kind, ACK, 0, &payload),
                GO_AWAY => bail!("etcd closes the connection"),
                _ => {}
            }
        }
        Ok(reply)
    }

    fn frame(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        self.output.put_uint(payload.len() as u64, 3);
        self.output.put_slice(&[kind, flags]);
        self.output.put_u32(stream);
        self.output.put_slice(payload);
    }
}

fn headers(method: &str) -> [[&str; 2]; 6] {
    [
        [":method", "POST"],
        [":scheme", "http"],
        [":path", method],
        [":authority", "localhost"],
        ["content-type", "application/grpc"],
        ["te", "trailers"],
    ]
}

/// Fewer than 127 bytes behind a tag and their length, as both protobuf and HPACK write them.
fn field(tag: u8, bytes: &[u8]) -> Vec<u8> {
    [&[tag, bytes.len() as u8], bytes].concat()
}

/// A put that went to a dead leader fails only after seconds. An early retry shows etcd at its
/// best.
const RETRY_AFTER: Duration = Duration::from_millis(50);
const READ_BYTES: usize = 1024;
const PUT: &str = "/etcdserverpb.KV/Put";
const RANGE: &str = "/etcdserverpb.KV/Range";
/// The tags of the fields 1 and 2 in their messages.
const KEY: u8 = 0x0a;
const VALUE: u8 = 0x12;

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
