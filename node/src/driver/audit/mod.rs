//! The audit log: who has changed what (docs/internals/protocol.md §10.6).
//!
//! A write is logged by its client's server when that applies the transaction, even if the client
//! has left by then. If the server cannot learn what became of it, the result is `unknown`. A
//! thread of its own makes and writes the lines, so neither a long `multi` nor a slow reader holds
//! up anything.

mod lines;
mod output;
mod writer;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use node_core::limits;
use node_core::member::prep::{WriteRequest, ids_len};
use node_core::member::session_moves;
use node_core::member::work::Waiter;
use node_core::proto::client::OpCode;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::SessionId;

use crate::config;
use crate::shared::Shared;
use lines::Record;
use writer::Writer;

/// The audit log; see the module.
pub(super) struct Audit {
    /// The writes of this server's clients that are not applied yet, in order.
    waiting: BTreeMap<SessionId, VecDeque<(ConnectionId, WriteRequest)>>,
    writer: Writer,
}

impl Audit {
    pub(super) fn open(settings: &config::Audit, shared: &Arc<Shared>) -> anyhow::Result<Self> {
        Ok(Self {
            waiting: BTreeMap::new(),
            writer: Writer::start(settings, shared)?,
        })
    }

    /// True if lines wait to be written.
    pub(super) fn is_writing(&self) -> bool {
        self.writer.is_writing()
    }

    pub(super) fn started(&self) {
        self.writer.log(Record::Server("serverStart", "success"), 0);
    }

    pub(super) fn stopped(&mut self) {
        for (_, write) in std::mem::take(&mut self.waiting).into_values().flatten() {
            self.log_write(write, None);
        }
        self.writer.log(Record::Server("serverStop", "invoked"), 0);
    }

    /// Notes a write that the server is about to get. A `sync` has no line, but its answer must not
    /// pass for that of a write.
    pub(super) fn expect(&mut self, connection: ConnectionId, write: &WriteRequest) {
        if write.op != OpCode::CloseSession {
            let waiting = self.waiting.entry(write.session).or_default();
            waiting.push_back((connection, write.clone()));
        }
    }

    /// Logs a write that comes after the server has closed its connection. If it waited, it could
    /// pass for one of the next connection.
    pub(super) fn dropped(&self, write: &WriteRequest) {
        self.log_write(write.clone(), Some(Txn::Error { code: 0 }));
    }

    /// Notes that a write was answered without a transaction. Unless it is a `sync`, it was
    /// refused.
    pub(super) fn refused(&mut self, session: SessionId, connection: ConnectionId, xid: i32) {
        let is_it = |of, write: &WriteRequest| of == connection && write.xid == xid;
        if let Some(write) = self.take(session, is_it) {
            self.log_write(write, Some(Txn::Error { code: 0 }));
        }
    }

    /// Notes that nothing more is heard of the writes of a connection that has ended.
    pub(super) fn lost(&mut self, session: SessionId, connection: ConnectionId) {
        while let Some(write) = self.take(session, |of, _| of == connection) {
            self.log_write(write, None);
        }
    }

    /// Logs a transaction that is about to be applied.
    pub(super) fn applies(&mut self, entry: &TxnEntry, waiter: Option<Waiter>, replica: &Replica) {
        let (session, tree) = (entry.header.session, replica.tree());
        // A client may begin with the same xid again on its next connection.
        let is_it = |of, write: &WriteRequest| {
            let is_its_connection = waiter.is_none_or(|waiter| waiter.connection == of);
            write.xid == entry.header.cxid && write.op != OpCode::Sync && is_its_connection
        };
        match &entry.txn {
            // The leader refuses all that the session's earlier connections have sent and that is
            // not committed by now.
            _ if session_moves::is_record(entry) => {
                for (_, write) in self.waiting.remove(&session).unwrap_or_default() {
                    self.log_write(write, None);
                }
            }
            // Such a refusal must not pass for the result of a write of the new connection.
            _ if waiter.is_none() && session_moves::is_refusal(entry) => {}
            Txn::CreateSession { .. } => {}
            Txn::CloseSession { .. } => match tree.ephemeral_bytes(session) {
                0 => {}
                bytes => self
                    .writer
                    .log(Record::Ended(session, tree.ephemerals(session)), bytes),
            },
            txn => {
                if let Some(write) = self.take(session, is_it) {
                    self.log_write(write, Some(txn.clone()));
                }
            }
        }
    }

    /// Takes the oldest such write.
    fn take(
        &mut self,
        session: SessionId,
        is_it: impl Fn(ConnectionId, &WriteRequest) -> bool,
    ) -> Option<WriteRequest> {
        let waiting = self.waiting.get_mut(&session)?;
        let at = waiting.iter().position(|(of, write)| is_it(*of, write))?;
        let (_, write) = waiting.remove(at)?;
        if waiting.is_empty() {
            self.waiting.remove(&session);
        }
        Some(write)
    }

    fn log_write(&self, write: WriteRequest, txn: Option<Txn>) {
        let bytes =
            2 * write.body.len() + ids_len(&write.ids) + txn.as_ref().map_or(0, added_bytes);
        self.writer.log(Record::Write(write, txn), bytes);
    }
}

/// The memory of a transaction besides paths and data. Its ACLs can be far longer than in the
/// request, because of `auth`.
fn added_bytes(txn: &Txn) -> usize {
    let acl = match txn {
        Txn::Multi(all) => {
            return all
                .iter()
                .map(|txn| size_of::<Txn>() + added_bytes(txn))
                .sum();
        }
        Txn::Create(create) => &create.acl,
        Txn::SetAcl { acl, .. } => acl,
        _ => return 0,
    };
    acl.iter()
        .map(|entry| limits::DECODED_PART_BYTES + entry.id.encoded_len())
        .sum()
}

#[cfg(test)]
mod tests {
    use node_core::proto::data::Acl;

    use super::*;

    #[test]
    fn a_transaction_counts_with_its_acls() {
        let set = Txn::SetAcl {
            path: "/".into(),
            acl: vec![Acl::open(); 1000].into(),
            version: 1,
        };
        assert!(added_bytes(&Txn::Multi(vec![set])) > 1000 * size_of::<Acl>());
    }
}
