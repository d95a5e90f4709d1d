//! The quorum port: a stream of packets between a learner and its leader
//! (docs/internals/protocol.md §4.1).
//!
//! A link has a reader task and a writer task. The driver appends packets to the link's queue. A
//! snapshot in the queue is read from the tree piece by piece while it is sent, and later packets
//! wait behind it.

mod snapshot;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::jute::DecodeError;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::quorum::{Packet, PacketDecoder, decode_packet};

use node_core::zxid::ServerId;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, oneshot};

use super::gate::{Admitted, Gate, Greeting};
use super::login;
use super::wire::{Reading, Wire};
use crate::inbox::{Message, Report, SiteBatch};
use crate::link::logged::LogFeed;
use crate::link::{Link, transmit};
use crate::shared::Shared;
use node_core::limits;

/// Accepts learners. Sent data must be acknowledged within `ack_timeout`. That is long, because a
/// learner that receives a snapshot slowly is not gone. The answers to pings show whether the
/// leader still has a quorum.
pub async fn listen(
    gate: Arc<Gate>,
    listener: TcpListener,
    shared: Arc<Shared>,
    report: Report,
    numbers: LinkNumbers,
    ack_timeout: Duration,
) {
    let places = Arc::new(Semaphore::new(limits::QUORUM_LINKS));
    let enter = |caller: Admitted<Packet>| {
        let learner = caller.id;
        let Ok(place) = places.clone().try_acquire_owned() else {
            return tracing::warn!(%learner, "too many connections to the quorum port: closed the newest");
        };
        let id = numbers.next(&caller.greeting);
        tracing::debug!(%learner, ?id, "a learner connects");
        if let Err(error) = super::guard(caller.wire.socket(), ack_timeout) {
            return tracing::debug!(%learner, %error, "a learner's connection broke at once");
        }
        let arrived = Arrived {
            packets: vec![caller.greeting],
            input: caller.rest,
        };
        let link = run(id, caller.wire, arrived, shared.clone(), report.clone());
        tokio::spawn(async move {
            link.await;
            drop(place);
        });
    };
    gate.listen(listener, enter).await;
}

impl Greeting for Packet {
    const IS_BEFORE_SASL: bool = false;

    fn take(input: &mut BytesMut) -> Result<Option<Self>, DecodeError> {
        decode_packet(input, limits::LEARNER_INFO_BYTES)
    }

    fn id(&self) -> Option<ServerId> {
        match self {
            Self::FollowerInfo { info, .. } | Self::ObserverInfo { info, .. } => Some(info.id),
            _ => None,
        }
    }
}

/// Packets and bytes that were read from a connection and are not passed on yet.
#[derive(Default)]
pub(super) struct Arrived {
    pub(super) packets: Vec<Packet>,
    pub(super) input: BytesMut,
}

/// Numbers the accepted links. Clones share the count.
#[derive(Clone, Debug, Default)]
pub struct LinkNumbers {
    next: Arc<AtomicU64>,
    are_via_master: bool,
}

impl LinkNumbers {
    /// The same count, for the port of an observer master.
    pub(crate) fn via_master(&self) -> Self {
        Self {
            are_via_master: true,
            ..self.clone()
        }
    }

    pub(super) fn next_of_site(&self) -> LinkId {
        self.take().of_site()
    }

    fn take(&self) -> LinkId {
        LinkId::accepted(self.next.fetch_add(1, Ordering::Relaxed))
    }

    fn next(&self, greeting: &Packet) -> LinkId {
        let link = self.take();
        let asks = matches!(greeting, Packet::ObserverInfo { info, .. } if info.wants_master);
        if self.are_via_master || asks {
            link.via_master()
        } else {
            link
        }
    }
}

/// Connects to a leader at one of its addresses.
pub async fn dial(id: LinkId, addresses: Vec<(String, u16)>, shared: Arc<Shared>, report: Report) {
    let config = &shared.config;
    let most_ms = match config.tls.dials || config.sasl.learner.is_some() {
        true => limits::SECURE_LEADER_DIAL_MS,
        false => limits::LEADER_DIAL_MS,
    };
    let allowed_ms = config
        .quorum
        .as_ref()
        .map_or(u32::MAX, |it| it.connect_timeout_ms);
    let timeout = shared
        .time_limit(most_ms)
        .min(Duration::from_millis(allowed_ms.into()));
    let mut arrived = Arrived::default();
    let call = async {
        let tcp_timeout = shared.time_limit(limits::LEADER_DIAL_MS);
        let (host, mut wire) = Wire::dial(&shared, &addresses, tcp_timeout).await?;
        login::prove(&shared, &host, &mut wire, &mut arrived.input).await?;
        let ack_timeout = shared.time_limit(limits::LEADER_UNACKNOWLEDGED_MS);
        super::guard(wire.socket(), ack_timeout).map(|()| wire)
    };
    let port = match id.is_via_master() {
        true => "the observer master's port",
        false => "the leader's quorum port",
    };
    match tokio::time::timeout(timeout, call).await {
        Ok(Ok(wire)) => return run(id, wire, arrived, shared, report).await,
        Ok(Err(error)) => {
            tracing::info!(?addresses, %error, "cannot reach {port} yet")
        }
        Err(_) => tracing::info!(?addresses, "{port} does not answer"),
    }
    report.send(Message::Peer(Input::LinkDown(id)));
}

/// Sends and receives until the connection ends.
pub(super) async fn run(
    id: LinkId,
    wire: Wire,
    arrived: Arrived,
    shared: Arc<Shared>,
    report: Report,
) {
    run_until(id, wire, arrived, (shared, report), std::future::pending()).await;
}

/// The same, but the connection is cut when `end` completes. Nothing more of its queue goes out.
pub(super) async fn run_until(
    id: LinkId,
    wire: Wire,
    arrived: Arrived,
    (shared, report): (Arc<Shared>, Report),
    end: impl Future<Output = ()>,
) {
    let link = Arc::new(Link::default());
    let (read, write) = wire.split();
    report.send(Message::LinkUp(id, link.clone()));

    let writer = transmit(
        write,
        link,
        LogFeed::of(shared.clone()),
        progress(id, report.clone()),
    );
    let reader = receive(id, read, arrived, &shared, &report);
    tokio::pin!(writer, reader);
    let ended = tokio::select! {
        ended = &mut reader => ended,
        () = end => Ok(()),
        () = &mut writer => {
            // Everything was sent. The other side has a limited time to close, too.
            let timeout = Duration::from_millis(limits::LINK_CLOSE_MS);
            tokio::time::timeout(timeout, reader).await.unwrap_or(Ok(()))
        }
    };
    if let Err(error) = ended {
        tracing::info!(?id, %error, "a quorum connection has ended");
    }
    report.send(Message::Peer(Input::LinkDown(id)));
}

/// Returns a function to call after each piece of a snapshot. It tells the driver now and then.
fn progress(id: LinkId, report: Report) -> impl FnMut() + Send {
    let mut reported_at = Instant::now();
    move || {
        if reported_at.elapsed() >= limits::SNAPSHOT_PROGRESS {
            reported_at = Instant::now();
            report.send(Message::Peer(Input::SignOfLife(id)));
        }
    }
}

/// Maximum length of a packet, if clients' requests may be `frame_max` bytes long.
fn packet_max(link: LinkId, frame_max: usize) -> usize {
    let beside = match link.is_of_site() {
        true => limits::scale(frame_max) * limits::SITE_PACKET_BYTES,
        false => limits::QUORUM_PACKET_BYTES,
    };
    beside.saturating_add(frame_max)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

async fn fill(stream: &mut Reading, input: &mut BytesMut) -> io::Result<usize> {
    super::make_room(input, limits::SOCKET_READ_BYTES);
    match stream.read_buf(input).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        bytes => Ok(bytes),
    }
}

/// Reads packets until the connection ends.
async fn receive(
    id: LinkId,
    mut stream: Reading,
    arrived: Arrived,
    shared: &Shared,
    report: &Report,
) -> io::Result<()> {
    let Arrived {
        mut packets,
        mut input,
    } = arrived;
    // The last ping, or the last sign of life in its place.
    let mut heard_at = Instant::now();
    // The bytes since the last `Input::Arrived`, and its time.
    let (mut unreported, mut reported_at) = (0, heard_at);
    let mut decoder = PacketDecoder::default();
    let mut window = 0;
    let frame_max = shared.config.sessions.frame_max_bytes;
    let packet_max = packet_max(id, frame_max);
    loop {
        // Room for a proposal and a commit of each small write, so that the list is not copied
        // while it grows.
        packets.reserve(input.len().min(limits::SOCKET_READ_BYTES) / 64);
        while let Some(packet) = decoder.decode(&mut input, packet_max).map_err(invalid)? {
            let snapshot = match packet {
                Packet::Snap(_) if !id.is_dialled() => {
                    return Err(invalid("a learner has sent a snapshot"));
                }
                Packet::Request(it) if id.is_of_site() && it.body.len() > frame_max => {
                    return Err(invalid(
                        "a site has forwarded a request above this server's jute.maxbuffer; give it the same value",
                    ));
                }
                Packet::Snap(zxid) => Some(zxid),
                Packet::Ping { .. } => {
                    heard_at = Instant::now();
                    None
                }
                _ => None,
            };
            packets.push(packet);
            if let Some(zxid) = snapshot {
                report.send(Message::Packets(id, std::mem::take(&mut packets)));
                let progress = progress(id, report.clone());
                let received =
                    snapshot::receive(&mut stream, &mut input, zxid, shared, progress).await?;
                report.send(Message::SnapshotReceived {
                    link: id,
                    zxid,
                    received: Box::new(received),
                });
            }
        }
        pass_on(id, &mut packets, report).await;
        let now = Instant::now();
        if now >= heard_at + limits::ALIVE_EVERY {
            heard_at = now;
            report.send(Message::Peer(Input::SignOfLife(id)));
        }
        if id.is_dialled() && now >= reported_at + limits::ALIVE_EVERY {
            reported_at = now;
            let bytes = std::mem::take(&mut unreported);
            report.send(Message::Peer(Input::Arrived { link: id, bytes }));
        }
        if window >= limits::LINK_WINDOW_BYTES && id.is_dialled() {
            // If the disk hangs, the driver leaves the leader for that reason.
            wait_for_room(id, report, Message::AskForRoom).await;
            window = 0;
        }
        let bytes = fill(&mut stream, &mut input).await?;
        window += bytes;
        unreported += bytes;
    }
}

/// Hands packets to the driver. A site's requests wait until it has room for them.
async fn pass_on(link: LinkId, packets: &mut Vec<Packet>, report: &Report) {
    if packets.is_empty() {
        return;
    }
    let packets = std::mem::take(packets);
    if !link.is_of_site() || !packets.iter().any(|it| matches!(it, Packet::Request(_))) {
        return report.send(Message::Packets(link, packets));
    }
    let ask = |_taken| {
        Message::SitePackets(SiteBatch {
            link,
            packets,
            _taken,
        })
    };
    wait_for_room(link, report, ask).await;
}

/// Waits until the driver has handled all packets so far, and has room for more. The other side is
/// not silent meanwhile: this server does not listen.
async fn wait_for_room(
    id: LinkId,
    report: &Report,
    ask: impl FnOnce(oneshot::Sender<()>) -> Message,
) {
    let (reader, mut room) = oneshot::channel();
    report.send(ask(reader));
    while tokio::time::timeout(limits::ALIVE_EVERY, &mut room)
        .await
        .is_err()
    {
        report.send(Message::Peer(Input::SignOfLife(id)));
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;

    #[test]
    fn the_largest_request_fits_a_packet() {
        for frame_max in [1024, 200_000_000, i32::MAX] {
            let mut head = BytesMut::new();
            // REQUEST, its zxid, and the length of the rest, which has not arrived yet.
            head.put_i32(1);
            head.put_i64(-1);
            head.put_i32(frame_max);
            for link in [LinkId::accepted(1), LinkId::accepted(1).of_site()] {
                let packet = decode_packet(&mut head, packet_max(link, frame_max as usize));
                assert_eq!(packet, Ok(None), "{frame_max}");
            }
        }
    }
}
