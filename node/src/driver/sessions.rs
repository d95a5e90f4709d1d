//! Writes what this server sees of sessions into the journal, and counts why they expire.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use node_core::proto::client::OpCode;
use node_core::proto::txn::TxnHeader;
use node_core::replica::tree::DataTree;
use node_core::zxid::SessionId;
use zoo::sessions::{CUT, Cause, Event, Line};

use crate::clients::outbox::Connection;
use crate::clients::seen::{now_ms, with_line};
use crate::shared::Shared;

/// The clients that have left this server, and whose sessions may yet expire for that.
#[derive(Default)]
pub(super) struct Departures {
    /// When the first is full, it replaces the second.
    generations: [HashMap<SessionId, Departure>; 2],
}

struct Departure {
    cause: Cause,
    address: std::net::SocketAddr,
    /// After this, an expiry has another cause: the client has found another server.
    until_ms: i64,
}

impl Departures {
    /// Notes the end of a connection that had a session. `suspended` tells how much of the last
    /// milliseconds this server could not hear the client.
    pub(super) fn left(
        &mut self,
        shared: &Shared,
        connection: &Connection,
        suspended: impl Fn(u64) -> u64,
    ) {
        let (session, last) = (connection.session(), connection.outbox.lock().answered.op);
        let is_local = !shared.replica.read().sessions().contains_key(&session);
        let event = match connection.is_dropped.load(Ordering::Relaxed) {
            _ if last == Some(OpCode::CloseSession) => Event::Closed,
            true => Event::Dropped,
            false => Event::Broke,
        };
        with_line(connection, event, now_ms(), |mut line| {
            line.silent_ms -= suspended(line.silent_ms.into()) as u32;
            shared.journal.add(&Line { is_local, ..line });
            if is_local {
                return;
            }
            if self.generations[0].len() >= DEPARTURES {
                self.generations.swap(0, 1);
                self.generations[0].clear();
            }
            let departure = Departure {
                cause: Cause::after(&line),
                address: connection.peer,
                until_ms: line.time_ms + 2 * i64::from(line.timeout_ms),
            };
            self.generations[0].insert(session, departure);
        });
    }

    /// Notes the transaction that ends a session, before it is applied. `open` is its connection
    /// here.
    pub(super) fn ended(
        &mut self,
        shared: &Shared,
        tree: &DataTree,
        header: &TxnHeader,
        open: Option<&Connection>,
    ) {
        let (session, [young, old]) = (header.session, &mut self.generations);
        let departure = young.remove(&session).or_else(|| old.remove(&session));
        let paths = list(tree.some_ephemerals(session));
        // The requests of clients begin with 1.
        let event = if header.cxid == 0 {
            Event::Expired
        } else {
            Event::Closed
        };
        let mut line = Line::new(header.time, event, session.0.cast_unsigned());
        line.rest = &paths;
        let found = match open.filter(|_| event == Event::Expired) {
            Some(connection) => with_line(connection, event, header.time, |mut seen| {
                // A server that has hung did not hear the client, whatever that has sent.
                if now_ms() - header.time > i64::from(seen.timeout_ms / 3) {
                    seen.silent_ms = 0;
                }
                shared.journal.add(&Line {
                    rest: &paths,
                    ..seen
                });
                Some((Cause::after(&seen), connection.peer))
            }),
            None => {
                shared.journal.add(&line);
                let departure = departure.filter(|it| header.time <= it.until_ms);
                departure.map(|it| (it.cause, it.address))
            }
        };
        if let Some((cause, address)) = found.filter(|_| event == Event::Expired) {
            shared.metrics.counted.expiries.add(cause);
            if !paths.is_empty() {
                tracing::info!(%session, %address, cause = cause.name(), "a session with ephemeral znodes has expired");
            }
        }
    }
}

/// The first paths, as a line has them.
fn list(mut paths: impl Iterator<Item = String>) -> String {
    let (mut text, mut is_cut) = (String::new(), false);
    for path in paths.by_ref().take(PATHS) {
        is_cut |= path.len() > PATH_BYTES;
        text.extend(["\t", &path[..path.floor_char_boundary(PATH_BYTES)]]);
    }
    if is_cut || paths.next().is_some() {
        text += CUT;
    }
    text
}

/// Notes something about the server itself.
pub(super) fn note_server(shared: &Shared, event: Event, rest: &str) {
    let line = Line::new(now_ms(), event, 0);
    shared.journal.add(&Line { rest, ..line });
}

const DEPARTURES: usize = 4096;
/// A line names so many of a session's nodes, and so much of each.
const PATHS: usize = 20;
const PATH_BYTES: usize = 256;
