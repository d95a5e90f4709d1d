//! The requests of clients, from this server and from its learners. Sessions get equal shares, and
//! all other messages go first.
//!
//! A leader can take minutes to check all queued requests. If the followers' packets waited behind
//! them, it would commit nothing, and would not see that it still has a quorum.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::limits;
use node_core::member::Event;
use node_core::member::prep::WriteRequest;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::client::{ConnectRequest, OpCode};
use node_core::proto::quorum::Packet;
use node_core::replica::ahead::likely_path;
use node_core::replica::watch::ConnectionId;
use node_core::server::{Output, Step};
use node_core::zxid::SessionId;

use super::fair_queue::FairQueue;
use super::{Driver, clock};
use crate::clients::outbox::Connection;

/// No client gives up its handshake sooner than this.
const LONG_WAIT: Duration = Duration::from_millis(50);

/// The most requests that are checked under one lock, after one prefetch.
const CHECKED_AT_ONCE: usize = 64;

/// The requests that the server has not been given yet.
#[derive(Default)]
pub(super) struct Requests {
    queue: FairQueue<Waiting>,
    /// Stored outside the queue, so that each is freed when its client leaves.
    handshakes: BTreeMap<ConnectionId, ConnectRequest>,
    /// The end of the driver's last long wait for the disk, if there was one.
    stalled_until: Option<Instant>,
}

enum Waiting {
    Write(ConnectionId, WriteRequest),
    Forwarded(LinkId, Packet),
    Change(Change),
}

/// The beginning or the end of a connection.
enum Change {
    Handshake(ConnectionId),
    Closed(SessionId, Arc<Connection>),
}

impl Waiting {
    fn path(&self) -> Option<&[u8]> {
        match self {
            Self::Write(_, write) => likely_path(&write.body),
            Self::Forwarded(_, Packet::Request(request)) => likely_path(&request.body),
            _ => None,
        }
    }
}

impl Requests {
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn push_handshake(&mut self, id: ConnectionId, request: ConnectRequest) {
        self.queue
            .push_handshake(request.session, Waiting::Change(Change::Handshake(id)));
        self.handshakes.insert(id, request);
    }

    pub(super) fn push_writes(&mut self, id: ConnectionId, writes: Vec<WriteRequest>) {
        for write in writes {
            let weight = weight(write.op as i32, &write.body);
            self.queue
                .push(write.session, weight, Waiting::Write(id, write));
        }
    }

    /// Notes that the driver has waited for the disk from `begun` until now.
    pub(super) fn note_wait(&mut self, begun: Instant) {
        if begun.elapsed() >= LONG_WAIT {
            self.stalled_until = Some(Instant::now());
        }
    }
}

impl Driver {
    /// Queues a packet that a learner forwards for a client.
    pub(super) fn queue_packet(&mut self, link: LinkId, packet: Packet) {
        let (queue, peer) = (&mut self.requests.queue, self.server.member().peer());
        match &packet {
            // Apache's learners expect all their requests to be answered in order.
            Packet::Request(request) if !peer.takes_late_syncs(link) => {
                let (session, weight) = (request.session, weight(request.op, &request.body));
                queue.push_in_order(link, session, weight, Waiting::Forwarded(link, packet));
            }
            // The answer to a sync names no session, so one that waited for its session's writes
            // would hold up all later syncs. The learner keeps the answer back until those writes
            // are committed.
            Packet::Request(request) if request.op == OpCode::Sync as i32 => {
                queue.push_without_session(Waiting::Forwarded(link, packet));
            }
            Packet::Request(request) => {
                let weight = weight(request.op, &request.body);
                queue.push(request.session, weight, Waiting::Forwarded(link, packet));
            }
            Packet::Revalidate(wanted, _) => {
                self.shared.metrics.counted.revalidations.add(1);
                let (session, waiting) = (wanted.session, Waiting::Forwarded(link, packet));
                match peer.orders_revalidations(link) {
                    true => queue.push_in_order(link, session, 1, waiting),
                    false => queue.push_handshake(session, waiting),
                }
            }
            _ => queue.push_without_session(Waiting::Forwarded(link, packet)),
        }
    }

    /// Handles the end of a connection. The server learns of it after the connection's writes.
    pub(super) async fn closed(&mut self, connection: Arc<Connection>) -> anyhow::Result<()> {
        // Not earlier, because until now this thread may have counted data that it sent to the
        // client.
        self.shared.memory.forget(&connection.held);
        let session = connection.session();
        if session == SessionId(0) {
            self.requests.handshakes.remove(&connection.id);
            return self.event(Event::Closed(connection.id)).await;
        }
        self.note_departure(&connection);
        // The client's last sign of life counts, too.
        let heard = std::mem::take(&mut *self.shared.last_touches.lock());
        let closed = Waiting::Change(Change::Closed(session, connection));
        self.requests.queue.push(session, 1, closed);
        self.event(Event::Touched(heard)).await
    }

    /// Tells the journal that a session has lost its connection.
    pub(super) fn note_departure(&mut self, connection: &Connection) {
        let (peer, now) = (self.server.member().peer(), super::time_since(self.started));
        let suspended = |span_ms| peer.suspended_within(span_ms, now);
        self.departures.left(&self.shared, connection, suspended);
    }

    /// Passes requests to the server for as long as a batch may take, unless they are to wait.
    pub(super) async fn take_requests(&mut self, is_behind: bool) -> anyhow::Result<()> {
        let (now, weight) = (Instant::now(), self.requests.queue.weight());
        let uncommitted = self.server.member().peer().outstanding();
        if self.pacing.holds_requests(now, weight, uncommitted) || is_behind {
            return Ok(());
        }
        let until = now + limits::BATCH_TIME;
        while !self.requests.is_empty() {
            self.clock = clock(self.started);
            let mut output = std::mem::take(&mut self.output);
            let next = self.check_writes(until, &mut output);
            self.finish(output).await?;
            match next {
                Some(Change::Handshake(id)) => self.connect(id).await?,
                Some(Change::Closed(session, connection)) => {
                    let writes = connection.abandon().collect();
                    self.abandoned.push((session, connection.id, writes));
                    self.event(Event::Closed(connection.id)).await?;
                }
                None => {}
            }
            if Instant::now() >= until {
                break;
            }
        }
        Ok(())
    }

    /// Passes a run of writes to the server, under one lock. Returns the change that has ended the
    /// run, if one has.
    fn check_writes(&mut self, until: Instant, output: &mut Output) -> Option<Change> {
        let replica = self.shared.replica.read();
        if self.leads() {
            let run = self.requests.queue.iter().take(CHECKED_AT_ONCE);
            replica.tree().prefetch(run.map_while(Waiting::path));
        }
        for _ in 0..CHECKED_AT_ONCE {
            let event = match self.requests.queue.pop()? {
                Waiting::Write(id, write) => {
                    match &mut self.audit {
                        Some(it) if self.server.member().has_connection(id) => {
                            it.expect(id, &write)
                        }
                        Some(it) => it.dropped(&write),
                        None => {}
                    }
                    Event::Write(id, write)
                }
                Waiting::Forwarded(link, packet) => Event::Peer(Input::Packet { link, packet }),
                Waiting::Change(change) => return Some(change),
            };
            let earlier = output.steps.len();
            self.server.step(self.clock, event.into(), &replica, output);
            let may_wait =
                output.then.is_none() && output.steps[earlier..].iter().all(Step::may_wait);
            if !may_wait || Instant::now() >= until {
                break;
            }
        }
        None
    }

    async fn connect(&mut self, id: ConnectionId) -> anyhow::Result<()> {
        let connection = self.shared.connections.lock().get(&id).cloned();
        // A client that has left in the meantime may be connected elsewhere with its session.
        let Some((request, connection)) = self.requests.handshakes.remove(&id).zip(connection)
        else {
            return Ok(());
        };
        // It may also have left unnoticed. Only in a leader's queue would its next handshake wait
        // behind this one.
        let stalled_until = self.requests.stalled_until;
        let has_waited = stalled_until.is_some_and(|until| connection.established < until);
        if has_waited && request.session != SessionId(0) && !self.leads() {
            connection.close();
            return Ok(());
        }
        self.event(Event::Connect(id, request)).await
    }
}

/// The number of small writes that a request counts as in the queue.
fn weight(op: i32, body: &[u8]) -> u64 {
    let bytes_per_weight = match op == OpCode::Multi as i32 {
        true => limits::MULTI_WEIGHT_BYTES,
        false => limits::WRITE_WEIGHT_BYTES,
    };
    (1 + body.len() / bytes_per_weight).min(limits::WEIGHT) as u64
}
