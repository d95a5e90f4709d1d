//! Clients and peers that behave badly: they send garbage or wrong lengths, stay silent, or never
//! read answers. The same seed sends the same bytes.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use bytes::{BufMut, BytesMut};
use node_client::OpCode;
use node_core::proto::data::Acl;

use crate::client::{Client, Request, Session, connect_frame, flags};
use crate::config::{Ports, loopback};
use fastrand::Rng;

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
const GREEDY_PATH: &str = "/greedy";
const READS: &[OpCode] = &[
    OpCode::Exists,
    OpCode::GetData,
    OpCode::GetAcl,
    OpCode::GetChildren,
    OpCode::GetChildren2,
    OpCode::CheckWatches,
    OpCode::RemoveWatches,
    OpCode::SetWatches,
    OpCode::GetEphemerals,
    OpCode::GetAllChildrenNumber,
    OpCode::SetWatches2,
    OpCode::AddWatch,
];
const WRITES: &[OpCode] = &[
    OpCode::Create,
    OpCode::Delete,
    OpCode::SetData,
    OpCode::SetAcl,
    OpCode::Sync,
    OpCode::Check,
    OpCode::Multi,
    OpCode::Create2,
    OpCode::Reconfig,
    OpCode::CreateContainer,
    OpCode::CreateTtl,
    OpCode::MultiRead,
    OpCode::CreateSession,
];

/// One of a server's ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Port {
    Client,
    Quorum,
    Election,
}

/// The requests that may have garbage as their body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bodies {
    /// Reads and writes.
    All,
    /// Only reads. If a write cannot be decoded, Apache's leader uses a zxid twice, and after that
    /// it commits nothing any more.
    Reads,
}

/// Sends garbage to the three ports of all servers until `stop`. Returns the number of connections
/// that ended without an error.
pub fn rubbish(servers: &[Ports], seed: u64, bodies: Bodies, stop: &AtomicBool) -> u64 {
    let mut random = Rng::with_seed(seed);
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        let ports = servers[random.usize(..servers.len())];
        let port = [Port::Client, Port::Quorum, Port::Election][random.usize(..3)];
        let bytes = bytes_for(port, bodies, &mut random);
        let wait = random.u64(..4) == 0;
        let number = match port {
            Port::Client => ports.client,
            Port::Quorum => ports.quorum,
            Port::Election => ports.election,
        };
        // Errors are expected. For example, only the leader listens on the quorum port.
        if send(loopback(number), &bytes, wait).is_ok() {
            count += 1;
        }
    }
    count
}

fn send(address: SocketAddr, bytes: &[u8], wait: bool) -> std::io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_millis(500))?;
    stream.set_write_timeout(Some(Duration::from_millis(100)))?;
    stream.set_read_timeout(Some(Duration::from_millis(20)))?;
    stream.write_all(bytes)?;
    if wait {
        let mut answer = [0; 512];
        while stream.read(&mut answer)? > 0 {}
    }
    Ok(())
}

fn bytes_for(port: Port, bodies: Bodies, random: &mut Rng) -> Vec<u8> {
    match (random.u64(..4), port) {
        (0, _) => {
            let len = 1 + random.usize(..3000);
            noise(random, len)
        }
        (1, Port::Client) => truncated(&connect_frame(None, SESSION_TIMEOUT), random),
        (2, Port::Client) => oversized(random),
        (_, Port::Client) => after_handshake(bodies, random),
        (1, Port::Quorum) => truncated(&learner_info(20, random), random),
        (2, Port::Quorum) => learner_info(LENGTHS[random.usize(..LENGTHS.len())], random),
        (_, Port::Quorum) => oversized(random),
        (1, Port::Election) => truncated(&hello(17, random), random),
        (_, Port::Election) => hello(LENGTHS[random.usize(..LENGTHS.len())], random),
    }
}

/// Lengths that no well-behaved peer sends.
const LENGTHS: [i32; 7] = [
    i32::MAX,
    i32::MIN,
    -2,
    -1,
    1 << 20,
    0x00ff_ffff,
    0x7fff_0000,
];

/// Random bytes.
fn noise(random: &mut Rng, len: usize) -> Vec<u8> {
    std::iter::repeat_with(|| random.u8(..)).take(len).collect()
}

fn truncated(frame: &[u8], random: &mut Rng) -> Vec<u8> {
    frame[..random.usize(..frame.len())].to_vec()
}

fn oversized(random: &mut Rng) -> Vec<u8> {
    let mut out = LENGTHS[random.usize(..LENGTHS.len())]
        .to_be_bytes()
        .to_vec();
    let len = random.usize(..5000);
    out.extend(noise(random, len));
    out
}

/// A valid handshake, followed by invalid requests.
fn after_handshake(bodies: Bodies, random: &mut Rng) -> Vec<u8> {
    let session = Session {
        id: (random.u64(..2) * random.u64(..)) as i64,
        password: vec![7; 16].into(),
        last_zxid: 0,
    };
    let mut out = connect_frame(Some(&session), Duration::from_secs(4));
    for xid in 1..=1 + random.u64(..20) as i32 {
        let len = random.usize(..200);
        let mut body = noise(random, len);
        if random.u64(..2) == 0 && body.len() > 8 {
            // A length or count that is too large for the rest of the body.
            body[..4].copy_from_slice(&LENGTHS[random.usize(..LENGTHS.len())].to_be_bytes());
        }
        out.put_i32(body.len() as i32 + 8);
        out.put_i32(xid);
        let write = bodies == Bodies::All && random.u64(..2) == 0;
        out.put_i32(if write {
            // One more choice is 0, which is no operation.
            let at = random.usize(..WRITES.len() + 1).checked_sub(1);
            at.map_or(0, |at| WRITES[at] as i32)
        } else {
            READS[random.usize(..READS.len())] as i32
        });
        out.put_slice(&body);
    }
    out.to_vec()
}

/// The first packet of a follower. It may claim any length for its data.
fn learner_info(len: i32, random: &mut Rng) -> Vec<u8> {
    let mut out = BytesMut::new();
    out.put_i32(11);
    out.put_i64(random.u64(..) as i64 >> 20);
    out.put_i32(len);
    out.put_slice(&noise(random, 16));
    out.to_vec()
}

/// The first message on the election port. It may claim any length for its address, and its sender
/// does not exist.
fn hello(len: i32, random: &mut Rng) -> Vec<u8> {
    let mut out = BytesMut::new();
    out.put_i64(-65536 + random.u64(..2) as i64);
    out.put_i64(1_000_000 + random.u64(..1000) as i64);
    out.put_i32(len);
    out.put_slice(&noise(random, 12));
    out.to_vec()
}

/// Holds connections to every port and slowly sends single bytes on them, until `stop`. Returns the
/// number of connections that the servers closed.
pub fn slow(servers: &[Ports], each: usize, stop: &AtomicBool) -> u64 {
    let numbers = servers
        .iter()
        .flat_map(|ports| [ports.client, ports.quorum, ports.election]);
    let mut streams: Vec<TcpStream> = numbers
        .flat_map(|port| (0..each).filter_map(move |_| TcpStream::connect(loopback(port)).ok()))
        .collect();
    let (mut cut, frame) = (0, connect_frame(None, SESSION_TIMEOUT));
    for place in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let before = streams.len();
        streams.retain_mut(|stream| stream.write_all(&frame[place % frame.len()..][..1]).is_ok());
        cut += (before - streams.len()) as u64;
        std::thread::sleep(Duration::from_millis(200));
    }
    cut
}

/// Requests far more data than it reads, on one connection to every server, until `stop`. Adds the
/// bytes of its requests to `sent`.
pub fn greedy(servers: &[Ports], stop: &AtomicBool, sent: &AtomicU64) -> Result<()> {
    let mut clients = Vec::new();
    for ports in servers {
        let mut client = Client::connect(loopback(ports.client), SESSION_TIMEOUT)?;
        let data = vec![b'g'; 100_000];
        // The node may already exist: only the first client creates it.
        client.call(&Request::create(
            GREEDY_PATH,
            &data,
            &[Acl::open()],
            flags::PERSISTENT,
        ))?;
        client.call(&Request::sync(GREEDY_PATH))?;
        let stream = client.into_stream();
        stream.socket.set_nonblocking(true)?;
        clients.push(stream);
    }
    let mut request = BytesMut::new();
    Request::get(GREEDY_PATH).write_frame(9, &mut request);
    let burst = request.repeat(1000);
    while !stop.load(Ordering::Relaxed) {
        for stream in &mut clients {
            // A partial write cuts a request in half. The garbage that follows from this is
            // welcome.
            sent.fetch_add(
                stream.write(&burst).unwrap_or_default() as u64,
                Ordering::Relaxed,
            );
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
