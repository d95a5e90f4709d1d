//! Changes to the replica and messages to clients, in the order in which they must happen.
//!
//! The caller has exclusive access to the replica and the watches while it performs work. So no
//! reader can see a change before the watch event for it is in the queue of the reader's
//! connection.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use crate::limits::{self, Limit};
use crate::proto::client::multi::MultiResult;
use crate::proto::client::{ConnectResponse, EventType, OpCode, Response};
use crate::proto::code::ErrorCode;
use crate::proto::data::{Id, perms};
use crate::proto::txn::{Txn, TxnEntry, TxnHeader};
use crate::replica::Replica;
use crate::replica::acl::{self, CheckedAcls};
use crate::replica::path;
use crate::replica::tree::{Change, ChangeKind};
use crate::replica::watch::{ConnectionId, WatchTable};
use crate::zxid::{SessionId, Zxid};

/// The client of this server that a transaction answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waiter {
    /// Its connection.
    pub connection: ConnectionId,
    /// The client's number for the request.
    pub xid: i32,
    /// The operation.
    pub op: OpCode,
}

/// One piece of work.
#[derive(Clone, Debug)]
pub enum Work {
    /// Apply a committed transaction, fire watches, and answer the client that waits for it.
    Apply {
        /// The transaction. It is boxed, because every action of a member would be as large
        /// otherwise.
        entry: Box<TxnEntry>,
        /// The client of this server to answer, if there is one.
        waiting: Option<Waiter>,
        /// The answer to its handshake, if it asked for a new session.
        connected: Option<Box<ConnectResponse>>,
        /// The connection to close, because the transaction ends or moves its session.
        closing: Option<ConnectionId>,
    },
    /// Write the configuration into its node.
    SetConfig {
        /// Its text.
        text: String,
        /// Its version.
        version: Zxid,
        /// Wall-clock time, ms since 1970.
        time: i64,
    },
    /// Note the digest for the leader. The tree is at this transaction.
    NoteDigest(Zxid),
    /// Answer a request that changed nothing.
    Reply {
        /// The client's connection.
        connection: ConnectionId,
        /// The client's number for the request.
        xid: i32,
        /// The answer.
        result: Box<Result<Response, ErrorCode>>,
    },
    /// Answer a handshake. If the timeout is 0, the connection closes afterwards.
    Connected {
        /// The client's connection.
        connection: ConnectionId,
        /// The answer.
        response: ConnectResponse,
    },
    /// Close a connection, after everything that was sent to it before.
    Close(ConnectionId),
    /// Report that a session's request has reached a limit.
    Reached(Limit, SessionId),
    /// Report a handshake that is refused, because its client has seen a later transaction than
    /// this server.
    ClientIsAhead {
        /// The client's connection.
        connection: ConnectionId,
        /// The last zxid that the client has seen.
        seen: Zxid,
        /// This server's last zxid.
        here: Zxid,
    },
    /// Stop serving. The connections stay open, and requests on them wait. Those that were answered
    /// as read-only go on.
    Hold,
    /// Stop serving, and close every connection.
    CloseAll,
    /// Start serving clients.
    Serve,
}

impl Work {
    /// The number of nodes that it changes, about.
    pub(crate) fn changes(&self) -> usize {
        match self {
            Self::Apply { entry, .. } => match &entry.txn {
                Txn::Multi(txns) => txns.len(),
                Txn::CloseSession { paths: Some(paths) } => paths.len(),
                // The session has too many nodes to list.
                Txn::CloseSession { paths: None } => limits::BATCH_CHANGES,
                _ => 1,
            },
            _ => 0,
        }
    }
}

/// The number of pieces at the front that change up to `most` nodes together. The last one may
/// exceed that.
pub(crate) fn fitting(all: &VecDeque<Work>, most: usize) -> usize {
    let mut changes = 0;
    let fitting = all.iter().take_while(|work| {
        let fits = changes < most;
        changes += work.changes();
        fits
    });
    fitting.count()
}

/// The connections to the clients, as work needs them. Everything must reach a connection in the
/// order of these calls.
pub trait Clients {
    /// The identities of a connection. One that has ended has none.
    fn identities(&self, connection: ConnectionId) -> Arc<[Id]>;
    /// The most watch events that one transaction may cause (`watchEventLimit`).
    fn events_max(&self) -> usize {
        limits::TRANSACTION_EVENTS
    }
    /// Sends a watch event to these connections.
    fn event(&mut self, to: &[ConnectionId], zxid: Zxid, event: EventType, path: &str);
    /// Answers a write or a sync.
    fn reply(
        &mut self,
        to: ConnectionId,
        xid: i32,
        replica: &Replica,
        result: &Result<Response, ErrorCode>,
    );
    /// Answers the reads that the client has sent between that request and its next write. So they
    /// show what it has written, and nothing that it writes later. Their watches miss the events of
    /// the first write, and get those of the second.
    fn answer_reads(&mut self, _to: ConnectionId, _replica: &Replica, _watches: &mut WatchTable) {}
    /// Answers a handshake.
    fn connected(&mut self, to: ConnectionId, response: &ConnectResponse, replica: &Replica);
    /// Closes a connection, after everything that was sent to it before.
    fn close(&mut self, connection: ConnectionId);
    /// Reports that a session's request has reached a limit.
    fn reached(&mut self, limit: Limit, session: SessionId);
    /// Reports a refused handshake; see [`Work::ClientIsAhead`].
    fn refused_as_ahead(&mut self, _connection: ConnectionId, _seen: Zxid, _here: Zxid) {}
    /// Reports the digest that the leader `expected` after a transaction, and the one that was
    /// `found` here. A difference counts only while the server serves. Until then the tree can be
    /// ahead, because Apache's snapshots may hold later transactions.
    fn digests(&mut self, _zxid: Zxid, _expected: i64, _found: i64) {}
    /// Stops serving: all requests but pings wait.
    fn hold(&mut self);
    /// Stops serving, and closes all connections.
    fn close_all(&mut self);
    /// Starts serving, with the requests that have waited.
    fn serve(&mut self);
}

/// Performs one piece of work.
pub fn perform(
    work: Work,
    replica: &mut Replica,
    watches: &mut WatchTable,
    clients: &mut impl Clients,
) {
    match work {
        Work::Apply {
            entry,
            waiting,
            connected,
            closing,
        } => {
            apply(&entry, waiting, connected, replica, watches, clients);
            if let Some(connection) = closing {
                clients.close(connection);
            }
        }
        Work::SetConfig {
            text,
            version,
            time,
        } => set_config(&text, version, time, replica, watches, clients),
        Work::Reply {
            connection,
            xid,
            result,
        } => {
            if mutant!(ReadsAfterNextWrite) {
                clients.answer_reads(connection, replica, watches);
            }
            clients.reply(connection, xid, replica, &result);
            clients.answer_reads(connection, replica, watches);
        }
        // The member has judged this reader before the last transactions were applied.
        Work::Connected {
            connection,
            response,
        } if response.read_only == Some(true)
            && replica.tree().count_ephemerals(response.session, 1) > 0 =>
        {
            clients.close(connection)
        }
        Work::Connected {
            connection,
            response,
        } => {
            clients.connected(connection, &response, replica);
            if response.timeout_ms == 0 {
                clients.close(connection);
            }
        }
        Work::Close(connection) => clients.close(connection),
        Work::Reached(limit, session) => clients.reached(limit, session),
        Work::ClientIsAhead {
            connection,
            seen,
            here,
        } => clients.refused_as_ahead(connection, seen, here),
        Work::NoteDigest(zxid) => {
            replica.comparisons.noted = replica.tree().digest().map(|it| (zxid, it))
        }
        Work::Hold => clients.hold(),
        Work::CloseAll => clients.close_all(),
        Work::Serve => clients.serve(),
    }
}

/// Writes the configuration into its node. A reconfiguration fires watches by its transaction. But
/// the first version is the start of an epoch and has no transaction, so its event is sent here, as
/// `setWatches` would send it.
fn set_config(
    text: &str,
    version: Zxid,
    time: i64,
    replica: &mut Replica,
    watches: &mut WatchTable,
    clients: &mut impl Clients,
) {
    let node = replica.tree().get(path::CONFIG);
    let change = node
        .filter(|node| version.counter() == 0 && node.stat().mzxid < version)
        .map(|node| Change {
            kind: ChangeKind::DataChanged,
            path: path::CONFIG.to_owned(),
            acl: node.acl().clone(),
            parent_acl: node.acl().clone(),
        });
    replica.set_config(text, version, time);
    let mut fired = Vec::new();
    watches.trigger(
        change.as_slice(),
        |connection, acl, path| {
            let (ids, skip_acl) = (
                clients.identities(connection),
                replica.tree().options().skip_acl,
            );
            let reach = replica.reach(&ids);
            reach.may_read(path) && (skip_acl || acl::permits(acl, perms::READ, &reach.acl_ids()))
        },
        &mut fired,
    );
    for event in fired {
        clients.event(&event.connections, Zxid(-1), event.event, &event.path);
    }
}

/// Applies a transaction, sends its watch events, and answers the client that waits for it.
fn apply(
    entry: &TxnEntry,
    waiting: Option<Waiter>,
    connected: Option<Box<ConnectResponse>>,
    replica: &mut Replica,
    watches: &mut WatchTable,
    clients: &mut impl Clients,
) {
    let applied = replica.apply(&entry.header, &entry.txn);
    if let Some((expected, found)) = replica.compare_digest(entry) {
        clients.digests(entry.header.zxid, expected, found);
    }
    if !mutant!(WatchAfterReply) {
        notify(&entry.header, &applied.changes, replica, watches, clients);
    }
    if let Some(Waiter {
        connection,
        xid,
        op,
    }) = waiting
    {
        if mutant!(ReadsAfterNextWrite) {
            clients.answer_reads(connection, replica, watches);
        }
        match (connected, applied.result) {
            (Some(response), Ok(_)) => clients.connected(connection, &response, replica),
            (_, Err(ErrorCode::SESSION_MOVED)) => clients.close(connection),
            (_, Err(_)) if op == OpCode::CreateSession => clients.close(connection),
            // A step of a restore becomes any kind of transaction.
            (_, Ok(_)) if op == OpCode::Restore => {
                clients.reply(connection, xid, replica, &Ok(Response::Empty))
            }
            (_, Ok(Response::Multi(results))) if op.is_extension() => {
                clients.reply(connection, xid, replica, &only_result(results))
            }
            (_, result) => clients.reply(connection, xid, replica, &result),
        }
        if !mutant!(ReadsAfterNextWrite) {
            clients.answer_reads(connection, replica, watches);
        }
    }
    if mutant!(WatchAfterReply) {
        notify(&entry.header, &applied.changes, replica, watches, clients);
    }
}

/// The answer to one of ClickHouse's writes, which is logged as a multi even if it comes alone.
fn only_result(mut results: Vec<MultiResult>) -> Result<Response, ErrorCode> {
    match results.pop() {
        Some(MultiResult::Error(code)) => Err(code),
        Some(MultiResult::Create(path)) => Ok(Response::Path(path)),
        _ => Ok(Response::Empty),
    }
}

/// Sends the watch events of a transaction, up to [`Clients::events_max`] and the related limits.
/// Closes the connections that miss any.
fn notify(
    header: &TxnHeader,
    changes: &[Change],
    replica: &Replica,
    watches: &mut WatchTable,
    clients: &mut impl Clients,
) {
    let skip_acl = replica.tree().options().skip_acl;
    let (mut changes, mut events, mut bytes) = (changes.iter(), 0, 0);
    let (mut missing, examined) = (BTreeSet::new(), watches.examined());
    let events_max = clients.events_max();
    let times = events_max.div_ceil(limits::TRANSACTION_EVENTS);
    let (mut fired, mut checked) = (Vec::new(), CheckedAcls::new(times));
    let examined_max = limits::TRANSACTION_WATCHES.saturating_mul(times as u64);
    let useful = |events: usize| (events * limits::RECURSIVE_WATCH_WEIGHT) as u64;
    while missing.is_empty()
        && (watches.examined() - examined).saturating_sub(useful(events)) < examined_max
        && let Some(change) = changes.next()
    {
        watches.trigger(
            std::slice::from_ref(change),
            |connection, acl, path| {
                let ids = || clients.identities(connection);
                if replica.confines() && !replica.reach(&ids()).may_read(path) {
                    return false;
                }
                events += 1;
                bytes += path.len().saturating_sub(limits::LONG_TEXT_BYTES);
                if events > events_max
                    || bytes > limits::TRANSACTION_EVENT_BYTES.saturating_mul(times)
                    || checked.is_at_limit()
                {
                    missing.insert(connection);
                    return false;
                }
                let acl_ids = || replica.reach(&ids()).acl_ids().into_owned();
                skip_acl
                    || match replica.confines() {
                        true => checked.permits(connection, acl, perms::READ, acl_ids),
                        false => checked.permits(connection, acl, perms::READ, ids),
                    }
            },
            &mut fired,
        );
        for event in fired.drain(..) {
            clients.event(&event.connections, header.zxid, event.event, &event.path);
        }
    }
    missing.extend(watches.concerned(changes.as_slice()));
    if !missing.is_empty() {
        clients.reached(Limit::Events, header.session);
    }
    for connection in missing {
        clients.close(connection);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise the other servers would hear nothing from a leader that has several large multis
    /// to apply.
    #[test]
    fn many_changes_are_performed_in_parts() {
        let apply = |changes| Work::Apply {
            entry: Box::new(TxnEntry::new(
                SessionId(1),
                1,
                Zxid(1),
                0,
                Txn::Multi(vec![error(); changes]),
            )),
            waiting: None,
            connected: None,
            closing: None,
        };
        let all = [apply(3), Work::Hold, apply(3), apply(1), Work::Serve].into();
        assert_eq!(fitting(&all, 1), 1);
        assert_eq!(fitting(&all, 4), 3);
        assert_eq!(fitting(&all, 7), 4);
        assert_eq!(fitting(&all, 8), 5);
    }

    fn error() -> Txn {
        Txn::Error { code: 0 }
    }
}
