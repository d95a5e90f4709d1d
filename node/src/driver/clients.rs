//! Answers and events for this server's clients, which go into the connections' outboxes in order.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use node_core::limits::{self, Limit};
use node_core::member::work::Clients;
use node_core::proto::client::{
    ConnectResponse, EventType, ReplyHeader, Response, write_event, write_frame, write_reply,
};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Id;
use node_core::replica::Replica;
use node_core::replica::watch::{ConnectionId, WatchTable};
use node_core::zxid::{SessionId, Zxid};

use zoo::sessions::{Event, Line};

use super::trace::Late;
use crate::clients::memory::Part;
use crate::clients::outbox::Connection;
use crate::clients::seen::{now_ms, with_line};
use crate::clients::unanswered::Write;
use crate::measure::Totals;
use crate::net::pipelined::{self, Excess};
use crate::shared::Shared;

/// This server's clients, as the work on the replica sees them.
pub(crate) struct LocalClients {
    shared: Arc<Shared>,
    touched: Vec<Arc<Connection>>,
    /// The sizes of their answers, which are counted when they are woken.
    answer_sizes: Totals,
    /// The request that was just answered, if it was slow.
    pub(super) late: Option<Late>,
    /// The same with the time that it took, if reads wait behind it.
    before_reads: Option<(Write, Duration)>,
    pub(super) excess: Excess,
}

impl LocalClients {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            touched: Vec::new(),
            answer_sizes: Totals::default(),
            late: None,
            before_reads: None,
            excess: Excess::default(),
        }
    }

    pub(crate) fn are_served(&self) -> bool {
        self.shared.is_serving()
    }

    pub(crate) fn wake(&mut self) {
        let sizes = std::mem::take(&mut self.answer_sizes);
        self.shared.metrics.answer_sizes.merge(&sizes);
        for connection in self.touched.drain(..) {
            connection.changed.notify_one();
        }
    }

    /// Closes the connections that wait for nothing, also those without a client's task, such as
    /// that of a restore.
    pub(crate) fn close_answered(&self) {
        for connection in self.shared.connections.lock().values() {
            let has_session = connection.session.load(Ordering::Acquire) != 0;
            let mut outbox = connection.outbox.lock();
            if has_session && outbox.unanswered.is_empty() && !outbox.closing {
                outbox.closing = true;
                connection.changed.notify_one();
            }
        }
    }

    /// Closes the connections of clients for which `waited` is a third of their session timeout, or
    /// `unheard` two thirds.
    pub(crate) fn close_overdue(&self, waited: Duration, unheard: Duration) {
        for connection in self.shared.connections.lock().values() {
            let has_session = connection.session.load(Ordering::Acquire) != 0;
            let timeout_ms = connection.timeout_ms.load(Ordering::Relaxed).unsigned_abs();
            let third = Duration::from_millis(u64::from(timeout_ms) / 3);
            if has_session && (waited >= third || unheard >= 2 * third) {
                connection.close();
            }
        }
    }

    /// Closes the connections that have watches.
    pub(crate) fn close_watchers(&self) {
        let mut all: Vec<_> = self.shared.connections.lock().values().cloned().collect();
        all.retain(|connection| self.shared.watches.lock().bytes(connection.id) > 0);
        for connection in all {
            self.shared.metrics.reached(Limit::Events, &connection.peer);
            connection.close();
        }
    }

    /// The session of a connection; 0 if that has ended.
    pub(crate) fn session(&self, id: ConnectionId) -> SessionId {
        self.open(id).map_or(SessionId(0), |it| it.session())
    }

    pub(super) fn open(&self, id: ConnectionId) -> Option<Arc<Connection>> {
        self.shared.connections.lock().get(&id).cloned()
    }

    fn sent(&mut self, connection: Arc<Connection>, waiting: usize) {
        self.shared.metrics.counted.sent.add(1);
        self.shared.count_memory(&connection, Part::Outbox, waiting);
        self.touched.push(connection);
    }
}

impl Clients for LocalClients {
    fn identities(&self, connection: ConnectionId) -> Arc<[Id]> {
        let connections = self.shared.connections.lock();
        let connection = connections.get(&connection);
        connection.map_or_else(Arc::default, |connection| connection.ids.lock().clone())
    }

    fn events_max(&self) -> usize {
        self.shared.config.sessions.events_max
    }

    fn event(&mut self, to: &[ConnectionId], zxid: Zxid, event: EventType, path: &str) {
        let mut frame = BytesMut::new();
        write_event(zxid, event, path, &mut frame);
        let (connections, mut grown) = (self.shared.connections.lock(), Vec::new());
        let mut sent = 0;
        for connection in to.iter().filter_map(|id| connections.get(id)) {
            let waiting = connection.push(|out| out.extend_from_slice(&frame));
            sent += 1;
            // One transaction can cause thousands of events for each client. The first one wakes
            // its task, and their memory is counted in steps.
            if waiting % limits::UNCOUNTED_BYTES <= frame.len() {
                grown.push((connection.clone(), waiting));
            }
        }
        drop(connections);
        let counted = &self.shared.metrics.counted;
        counted.sent.add(sent);
        counted.event_bytes.add(sent * frame.len() as u64);
        match event {
            EventType::NodeCreated => counted.created_events.amount(sent),
            EventType::NodeDeleted => counted.deleted_events.amount(sent),
            EventType::NodeDataChanged => counted.changed_events.amount(sent),
            _ => counted.children_events.amount(sent),
        }
        for (connection, waiting) in grown {
            self.shared.count_memory(&connection, Part::Outbox, waiting);
            self.touched.push(connection);
        }
    }

    fn reply(
        &mut self,
        to: ConnectionId,
        xid: i32,
        replica: &Replica,
        result: &Result<Response, ErrorCode>,
    ) {
        let Some(connection) = self.open(to) else {
            return;
        };
        let (zxid, err) = (
            replica.last_zxid(),
            result.as_ref().err().map_or(0, |code| code.0),
        );
        let metrics = &self.shared.metrics;
        let (waiting, write) = connection.answer((xid, zxid), |out| {
            let start = out.len();
            write_reply(ReplyHeader { xid, zxid, err }, result.as_ref().ok(), out);
            self.answer_sizes.add(out.len() - start - 4);
        });
        if let Some((write, took)) = write {
            metrics.counted.write_latency.time(took);
            metrics.counted.add_operations(write.op, 1);
            if took >= self.shared.config.storage.slow_write {
                self.late = Some(Late {
                    op: write.op,
                    session: connection.session(),
                    zxid,
                    arrived: write.since,
                    took,
                });
            }
            self.shared.intake.outstanding.answered(&write);
            if !write.reads.is_empty() {
                self.before_reads = Some((write, took));
            }
        }
        self.sent(connection, waiting);
    }

    fn answer_reads(&mut self, to: ConnectionId, replica: &Replica, watches: &mut WatchTable) {
        if let Some((write, took)) = self.before_reads.take()
            && let Some(connection) = self.open(to)
        {
            let waiting = pipelined::answer(
                &self.shared,
                replica,
                watches,
                &mut self.excess,
                &connection,
                (&write, took),
            );
            self.shared.count_memory(&connection, Part::Outbox, waiting);
        }
    }

    fn connected(&mut self, to: ConnectionId, response: &ConnectResponse, replica: &Replica) {
        let Some(connection) = self.open(to) else {
            return;
        };
        let mut response = response.clone();
        if let Some(holder) = connection.holder()
            && let Some(secret) = self.shared.session_secret()
            && let Some(password) = secret.bound_password(response.session, holder)
        {
            response.password = Bytes::copy_from_slice(&password);
        }
        let is_reader = response.read_only == Some(true);
        connection.is_reader.store(is_reader, Ordering::Release);
        let waiting = connection.push(|out| write_frame(out, |out| response.encode(out)));
        let (session, timeout_ms) = (response.session.0, response.timeout_ms);
        connection.timeout_ms.store(timeout_ms, Ordering::Relaxed);
        connection.session.store(session, Ordering::Release);
        if timeout_ms > 0 {
            let is_local = !replica.sessions().contains_key(&response.session);
            with_line(&connection, Event::Connected, now_ms(), |it| {
                self.shared.journal.add(&Line { is_local, ..it })
            });
        }
        self.sent(connection, waiting);
    }

    fn close(&mut self, connection: ConnectionId) {
        if let Some(connection) = self.open(connection) {
            connection.close();
        }
    }

    fn reached(&mut self, limit: Limit, session: SessionId) {
        self.shared.metrics.reached(limit, &session);
    }

    fn refused_as_ahead(&mut self, connection: ConnectionId, seen: Zxid, here: Zxid) {
        let metrics = &self.shared.metrics;
        metrics.counted.rejected.add(1);
        metrics.counted.dropped.add(1);
        if let Some(connection) = self.open(connection) {
            metrics
                .warnings
                .client_is_ahead(connection.peer, seen, here);
        }
    }

    fn digests(&mut self, zxid: Zxid, expected: i64, found: i64) {
        if !self.are_served() {
            return;
        }
        let metrics = &self.shared.metrics;
        metrics.counted.digests_compared.add(1);
        if expected != found {
            metrics.counted.digest_mismatches.add(1);
            metrics.warnings.digests_differ(zxid, expected, found);
        }
    }

    fn hold(&mut self) {
        self.shared.serving.store(false, Ordering::Release);
    }

    fn close_all(&mut self) {
        self.shared.serving.store(false, Ordering::Release);
        for connection in self.shared.connections.lock().values() {
            connection.close();
        }
    }

    fn serve(&mut self) {
        self.shared.serving.store(true, Ordering::Release);
        for connection in self.shared.connections.lock().values() {
            connection.changed.notify_one();
        }
    }
}
