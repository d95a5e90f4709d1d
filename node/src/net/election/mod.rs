//! The election port: one connection for each pair of servers (docs/internals/protocol.md §3.1).
//!
//! One task owns all connections. The server with the greater id dials. If a server with a smaller
//! id calls, this server hangs up and calls back. Only the newest message for each peer matters, so
//! a notification replaces one that still waits. Without a connection nothing waits: the core sends
//! its vote when a connection comes up, and an older message would describe the past. If it said
//! that this server had no history, for example, an emptied peer would take that for news.
//!
//! With TLS, a server that has no connection to a peer also calls it where it was last seen: at the
//! address from which it has called, or at the one that a third server [tells](super::sightings).

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{BufMut, Bytes, BytesMut};
use node_core::jute::DecodeError;
use node_core::peer::effect::Input;
use node_core::proto::election::{Introduction, Notification, Probe, decode_frame};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::ServerId;
use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use zoo::network::is_wildcard;

use super::gate::{Admitted, Gate, Greeting};
use super::listeners::{Listeners, Port};
use super::login;
use super::sightings::{self, Sighting};
use super::wire::{Reading, Wire, Writing};
use crate::addresses;
use crate::inbox::{Message, Report};
use crate::link;
use crate::shared::Shared;
use node_core::limits;

type Addresses = Vec<(String, u16)>;

/// A command for the owner of the election port.
#[derive(Debug)]
pub enum ElectionCommand {
    /// Sends a notification, in place of one that still waits. Without a connection, only opens
    /// one.
    Send(ServerId, Notification),
    /// Sends a probe, if there is a connection.
    Probe(ServerId),
    /// The members have changed.
    Members(QuorumConfig),
}

/// A report of a task to the owner of the port.
enum Event {
    Introduced(Admitted<Introduction>),
    Dialled(ServerId, Dialled),
    Lost(ServerId, u64),
    Told(Vec<Sighting>),
    Probed(ServerId),
}

/// Calls a server at one of its addresses with an introduction. Returns the connection, and what
/// has arrived on it.
type Dial = Box<dyn Fn(Addresses, Bytes) -> Pin<Box<dyn Future<Output = Dialled> + Send>> + Send>;

type Dialled = std::io::Result<(Wire, BytesMut)>;

/// The messages that wait for a connection's writer: at most one of each kind.
#[derive(Default)]
struct Slot {
    messages: Mutex<BTreeMap<Kind, Bytes>>,
    changed: Notify,
}

/// The kinds of messages, the most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Vote,
    Answer,
    Question,
}

struct Connection {
    number: u64,
    slot: Arc<Slot>,
    tasks: [JoinHandle<()>; 2],
    /// The other end. While this lives, the peer is known to be there.
    address: Arc<IpAddr>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

#[derive(Default)]
struct Peer {
    /// Its addresses in the configuration.
    addresses: Addresses,
    /// The addresses that it gave when it last called.
    announced: Addresses,
    /// True if the log says that it cannot be reached.
    is_missed: bool,
    connection: Option<Connection>,
    dialling: Option<JoinHandle<()>>,
    /// The address at which it was seen, until a call ends with a connection or fails.
    sighting: Option<Arc<IpAddr>>,
    /// Set while a call has not led to a connection: when it has ended.
    called_at: Option<Instant>,
}

struct ElectionPort {
    my_id: ServerId,
    known: Arc<addresses::Addresses>,
    dial: Dial,
    own_addresses: Addresses,
    peers: BTreeMap<ServerId, Peer>,
    voters: Vec<ServerId>,
    /// True if this server calls with TLS. Otherwise it could not tell who answers at an address.
    uses_sightings: bool,
    /// See [`limits::PEER_UNACKNOWLEDGED_MS`].
    ack_timeout: Duration,
    report: Report,
    events: mpsc::UnboundedSender<Event>,
    connections: u64,
}

/// Runs the election port until the sender of `commands` is dropped.
pub async fn run(
    my_id: ServerId,
    shared: Arc<Shared>,
    gate: Arc<Gate>,
    listeners: Vec<TcpListener>,
    config: QuorumConfig,
    mut commands: mpsc::UnboundedReceiver<ElectionCommand>,
    report: Report,
) {
    let (events, mut happened) = mpsc::unbounded_channel();
    let callers = events.clone();
    let serve = move |listener| {
        let events = callers.clone();
        // The owner lives until the server stops.
        let enter = move |caller| drop(events.send(Event::Introduced(caller)));
        gate.clone().listen(listener, enter)
    };
    let listeners = Listeners::new(shared.clone(), Port::Election, listeners, serve);
    let acceptor = tokio::spawn(listeners.follow());
    let caller = shared.clone();
    let mut election = ElectionPort {
        my_id,
        known: shared.addresses.clone(),
        dial: Box::new(move |to, introduction| Box::pin(dial(caller.clone(), to, introduction))),
        own_addresses: vec![],
        peers: BTreeMap::new(),
        voters: vec![],
        uses_sightings: shared.config.tls.dials,
        ack_timeout: shared.time_limit(limits::PEER_UNACKNOWLEDGED_MS),
        report,
        events,
        connections: 0,
    };
    election.set_members(&config);
    let mut recall = tokio::time::interval(Duration::from_millis(limits::ELECTION_RECALL_MS));
    recall.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        shared.status.lock().unreached_servers = election.unreached();
        tokio::select! {
            command = commands.recv() => match command {
                Some(ElectionCommand::Send(to, notification)) => election.send(to, &notification),
                Some(ElectionCommand::Probe(to)) => election.probe(to, Probe::Question),
                Some(ElectionCommand::Members(config)) => election.set_members(&config),
                None => break,
            },
            _ = recall.tick() => election.call_all(Instant::now()),
            Some(event) = happened.recv() => match event {
                Event::Introduced(caller) => election.introduced(caller),
                Event::Dialled(to, result) => election.dialled(to, result),
                Event::Lost(from, number) => election.lost(from, number),
                Event::Told(sightings) => election.told(sightings),
                Event::Probed(from) => election.probe(from, Probe::Answer),
            },
        }
    }
    acceptor.abort();
}

impl ElectionPort {
    fn set_members(&mut self, config: &QuorumConfig) {
        for (id, member) in config.members() {
            let addresses = member
                .addresses
                .iter()
                .map(|a| (self.known.host_of(id, &a.host), a.election_port))
                .collect();
            if id == self.my_id {
                self.own_addresses = addresses;
            } else {
                self.peers.entry(id).or_default().addresses = addresses;
            }
        }
        self.voters = config.voters().collect();
    }

    fn votes(&self) -> bool {
        self.voters.contains(&self.my_id)
    }

    /// On a voter: the number of other voters without a connection. An observer connects only when
    /// it looks for a leader.
    fn unreached(&self) -> Option<usize> {
        let peers = self.voters.iter().filter(|id| **id != self.my_id);
        let unreached = peers.filter(|id| self.peers[id].connection.is_none());
        self.votes().then(|| unreached.count())
    }

    /// Connects to the voters in advance, because a server votes only for servers that it can
    /// reach.
    ///
    /// One with a greater id is called again if it has not called back. Only this server's call may
    /// tell it where to, and the next vote can be a minute away.
    fn call_all(&mut self, now: Instant) {
        let pause = Duration::from_millis(limits::ELECTION_CALL_BACK_MS);
        for id in self.voters.clone() {
            let called_at = self.peers.get(&id).and_then(|peer| peer.called_at);
            if self.votes() && (id < self.my_id || called_at.is_some_and(|at| at + pause <= now)) {
                self.dial_if_needed(id);
            }
        }
    }

    fn send(&mut self, to: ServerId, notification: &Notification) {
        let Some(connection) = self.peers.get(&to).and_then(|it| it.connection.as_ref()) else {
            return self.dial_if_needed(to);
        };
        let mut body = BytesMut::from(notification.encode());
        if self.uses_sightings {
            let others = self.peers.iter().filter(|(id, _)| **id != to);
            let seen = others.filter_map(|(id, it)| Some((*id, *it.connection.as_ref()?.address)));
            body.put_slice(sightings::encode(seen).as_bytes());
        }
        connection.slot.put(Kind::Vote, &body);
    }

    fn probe(&self, to: ServerId, probe: Probe) {
        let (kind, len) = match probe {
            Probe::Question => (Kind::Question, limits::PROBE_BYTES),
            Probe::Answer => (Kind::Answer, 0),
        };
        if let Some(connection) = self.peers.get(&to).and_then(|it| it.connection.as_ref()) {
            connection.slot.put(kind, &probe.encode(len));
        }
    }

    fn dial_if_needed(&mut self, to: ServerId) {
        let Some(peer) = self.peers.get_mut(&to) else {
            return;
        };
        if peer.connection.is_some() || peer.dialling.is_some() {
            return;
        }
        let addresses = peer.next_addresses();
        if addresses.is_empty() {
            return;
        }
        let introduction = Introduction {
            id: Some(self.my_id),
            addresses: self.own_addresses.clone(),
        }
        .encode();
        let dial = (self.dial)(addresses, introduction);
        let events = self.events.clone();
        peer.dialling = Some(tokio::spawn(async move {
            // The owner lives until the server stops.
            let _ = events.send(Event::Dialled(to, dial.await));
        }));
    }

    /// Calls the servers that another one has seen, unless this one has an address to try.
    /// Observers do not call each other.
    fn told(&mut self, sightings: Vec<Sighting>) {
        for (id, address) in sightings {
            let is_lost = |peer: &Peer| peer.connection.is_none() && peer.sighting.is_none();
            let is_needed = self.uses_sightings && (self.votes() || self.voters.contains(&id));
            if is_needed && self.peers.get(&id).is_some_and(is_lost) {
                self.sighted(id, address);
                self.dial_if_needed(id);
            }
        }
    }

    /// Notes where a peer was seen. If that is news, gives up the call that is under way: it may
    /// wait for seconds at a dead address.
    fn sighted(&mut self, id: ServerId, address: IpAddr) {
        let peer = self.peers.entry(id).or_default();
        if !self.uses_sightings || peer.sighting.as_deref() == Some(&address) {
            return;
        }
        let sighting = peer.sighting.insert(Arc::new(address));
        let mut is_news = false;
        for (host, _) in peer.addresses.iter().chain(&peer.announced) {
            self.known.note_sighting(host, sighting);
            is_news |= self.known.seen_at(host).is_some();
        }
        if let Some(call) = peer.dialling.take_if(|_| is_news) {
            call.abort();
        }
    }

    fn dialled(&mut self, to: ServerId, result: Dialled) {
        let Some(peer) = self.peers.get_mut(&to) else {
            return;
        };
        peer.dialling = None;
        peer.called_at = peer.connection.is_none().then(Instant::now);
        peer.is_missed &= result.is_err();
        match result {
            // The smaller id hangs up. It has introduced itself, and the other server calls back.
            Ok((wire, _)) if self.my_id < to => drop(tokio::spawn(wire.hang_up())),
            Ok((wire, rest)) => self.keep(to, wire, rest),
            Err(error) => {
                peer.sighting = None;
                tracing::debug!(peer = %to, %error, "cannot reach the election port of a peer");
                // The peer may have called in the meantime.
                if peer.connection.is_none() {
                    if !std::mem::replace(&mut peer.is_missed, true) {
                        tracing::info!(peer = %to, addresses = ?peer.addresses, %error, "cannot reach a server's election port: trying again. If it runs, check its server.N line and the network");
                    }
                    self.report.election_link(to, false);
                }
            }
        }
    }

    fn introduced(&mut self, caller: Admitted<Introduction>) {
        let from = caller.id;
        if from == self.my_id {
            return;
        }
        if from > self.my_id {
            return self.keep(from, caller.wire, caller.rest);
        }
        let source = super::source_of(caller.wire.socket());
        drop(caller.wire);
        let peer = self.peers.entry(from).or_default();
        peer.connection = None;
        peer.announced = caller.greeting.addresses;
        peer.announced.retain(|(host, _)| !is_wildcard(host));
        if let Ok(source) = source {
            self.sighted(from, source);
        }
        self.dial_if_needed(from);
    }

    fn keep(&mut self, from: ServerId, wire: Wire, rest: BytesMut) {
        // If this counted as a link, our vote would make us call again. The peer would then give up
        // its next call, too, while that waits for optional SASL, and so on for ever.
        if rest.is_empty() && wire.has_hung_up() {
            return;
        }
        let socket = wire.socket();
        let address = match super::guard(socket, self.ack_timeout)
            .and_then(|()| super::source_of(socket))
        {
            Ok(address) => Arc::new(address),
            Err(error) => {
                return tracing::debug!(peer = %from, %error, "an election connection broke at once");
            }
        };
        // Reported before anything that arrives through the connection, because its first message
        // counts less.
        self.report.election_link(from, true);
        self.connections += 1;
        let number = self.connections;
        let slot = Arc::new(Slot::default());
        let (read, write) = wire.split();
        let reader = tokio::spawn(receive(
            read,
            rest,
            from,
            number,
            self.report.clone(),
            self.events.clone(),
        ));
        let writer = tokio::spawn(transmit(
            write,
            slot.clone(),
            from,
            number,
            self.events.clone(),
        ));
        let peer = self.peers.entry(from).or_default();
        for (host, _) in peer.addresses.iter().chain(&peer.announced) {
            self.known.note_connection(host, &address);
        }
        (peer.is_missed, peer.sighting) = (false, None);
        peer.called_at = None;
        peer.connection = Some(Connection {
            number,
            slot,
            tasks: [reader, writer],
            address,
        });
    }

    fn lost(&mut self, from: ServerId, number: u64) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        if peer
            .connection
            .as_ref()
            .is_some_and(|connection| connection.number == number)
        {
            peer.connection = None;
            self.report.election_link(from, false);
        }
    }
}

impl Peer {
    /// The addresses for the next call. Behind NAT, a server announces one that leads nowhere, or
    /// to somebody else. So the configuration comes first. The announced ones get one try, because
    /// the configuration may be out of date.
    fn next_addresses(&mut self) -> Addresses {
        if self.addresses.is_empty() {
            return self.announced.clone();
        }
        let others = self
            .announced
            .drain(..)
            .filter(|it| !self.addresses.contains(it));
        self.addresses.iter().cloned().chain(others).collect()
    }
}

impl Slot {
    fn put(&self, kind: Kind, message: &[u8]) {
        let mut frame = BytesMut::with_capacity(4 + message.len());
        frame.put_u32(u32::try_from(message.len()).expect("a message is shorter than its limit"));
        frame.put_slice(message);
        self.messages.lock().insert(kind, frame.freeze());
        self.changed.notify_one();
    }
}

async fn dial(shared: Arc<Shared>, addresses: Addresses, introduction: Bytes) -> Dialled {
    let quorum = shared
        .config
        .quorum
        .as_ref()
        .expect("only an ensemble has an election port");
    let timeout = Duration::from_millis(quorum.connect_timeout_ms.into());
    let connect = async {
        let (host, mut wire) = Wire::dial(&shared, &addresses, timeout).await?;
        let mut rest = BytesMut::new();
        wire.send(&introduction).await?;
        login::prove(&shared, &host, &mut wire, &mut rest).await?;
        Ok((wire, rest))
    };
    tokio::time::timeout(timeout, connect).await?
}

impl Greeting for Introduction {
    const IS_BEFORE_SASL: bool = true;

    fn take(input: &mut BytesMut) -> Result<Option<Self>, DecodeError> {
        Self::decode(input)
    }

    fn id(&self) -> Option<ServerId> {
        self.id
    }
}

async fn receive(
    mut stream: Reading,
    mut input: BytesMut,
    from: ServerId,
    number: u64,
    report: Report,
    events: mpsc::UnboundedSender<Event>,
) {
    loop {
        match decode_frame(&mut input) {
            Ok(Some(message)) if let Some(probe) = Probe::decode(&message) => {
                match probe {
                    // The owner lives until the server stops.
                    Probe::Question => drop(events.send(Event::Probed(from))),
                    Probe::Answer => report.send(Message::Peer(Input::ProbeAnswered(from))),
                }
                continue;
            }
            Ok(Some(message)) => {
                let told = sightings::decode(&message);
                if !told.is_empty() {
                    // The owner lives until the server stops.
                    let _ = events.send(Event::Told(told));
                }
                match Notification::decode(message) {
                    Ok(notification) => report.notification(from, notification),
                    Err(error) => {
                        tracing::warn!(peer = %from, %error, "cannot decode a notification of a peer: ignored")
                    }
                }
                continue;
            }
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(peer = %from, %error, "a peer has broken the election protocol: closed the connection");
                break;
            }
        }
        match stream.read_buf(&mut input).await {
            Ok(0) | Err(_) => break,
            Ok(_) => {}
        }
    }
    // The owner lives until the server stops.
    let _ = events.send(Event::Lost(from, number));
}

async fn transmit(
    mut stream: Writing,
    slot: Arc<Slot>,
    to: ServerId,
    number: u64,
    events: mpsc::UnboundedSender<Event>,
) {
    loop {
        let message = slot.messages.lock().pop_first();
        let Some((_, message)) = message else {
            slot.changed.notified().await;
            continue;
        };
        if link::send(&mut stream, &message).await.is_err() {
            break;
        }
    }
    // The owner lives until the server stops.
    let _ = events.send(Event::Lost(to, number));
}

#[cfg(test)]
mod tests;
