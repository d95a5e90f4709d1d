//! Leaves a line in the log for each deletion that no client has asked for: containers, TTL nodes,
//! and the nodes of expired sessions.
//!
//! Every member logs them, because the log of the one that led may be gone when somebody looks.

use node_core::limits;
use node_core::proto::txn::{CreateOp, Txn, TxnEntry};
use node_core::replica::tree::{DataTree, Owner};
use node_core::zxid::SessionId;

use crate::metrics::Metrics;

/// The deletions of the transactions that are applied under one lock. They are logged when that is
/// free.
#[derive(Default)]
pub(super) struct Deletions {
    /// Each with the start of its path.
    expired: Vec<(Owner, String)>,
    /// Those that had ephemeral nodes.
    sessions: Vec<SessionId>,
}

impl Deletions {
    /// Notes a transaction that is about to be applied.
    pub(super) fn note(&mut self, metrics: &Metrics, tree: &DataTree, entry: &TxnEntry) {
        let header = &entry.header;
        match &entry.txn {
            Txn::DeleteContainer { path } => {
                let start = &path[..path.floor_char_boundary(limits::LOGGED_CHARACTERS)];
                let owner = tree.get(path).map(|node| node.owner());
                self.expired.extend(owner.map(|it| (it, start.to_owned())));
            }
            // The requests of clients begin with 1.
            Txn::CloseSession { .. }
                if header.cxid == 0 && tree.ephemeral_bytes(header.session) > 0 =>
            {
                self.sessions.push(header.session);
            }
            _ => {}
        }
        if tree.options().extended_types {
            count_ttl_nodes(metrics, tree, &entry.txn);
        }
    }

    pub(super) fn log(self) {
        for (owner, path) in self.expired {
            match owner {
                Owner::Ttl(ttl_ms) => {
                    tracing::info!(path, ttl_ms, "deleted a znode whose TTL has expired");
                }
                Owner::Container | Owner::Nobody | Owner::Session(_) => {
                    tracing::info!(path, "deleted an empty container znode");
                }
            }
        }
        // Thousands can expire at once, when a network fails.
        for some in self.sessions.chunks(SESSIONS_PER_LINE) {
            let sessions = Vec::from_iter(some.iter().map(ToString::to_string)).join(",");
            tracing::info!(%sessions, "deleted the ephemeral znodes of expired sessions");
        }
    }
}

fn count_ttl_nodes(metrics: &Metrics, tree: &DataTree, txn: &Txn) {
    match txn {
        Txn::Create(create) if matches!(create.op, CreateOp::Ttl(_)) => {
            metrics.counted.ttl_created.add(1);
        }
        Txn::Delete { path } | Txn::DeleteContainer { path } => {
            let owner = tree.get(path).map(|node| node.owner());
            let has_ttl = matches!(owner, Some(Owner::Ttl(_)));
            metrics.counted.ttl_deleted.add(has_ttl.into());
        }
        // If one operation has failed, so has the last, and nothing is written.
        Txn::Multi(all) if !matches!(all.last(), Some(Txn::Error { .. })) => {
            all.iter().for_each(|it| count_ttl_nodes(metrics, tree, it));
        }
        _ => {}
    }
}

const SESSIONS_PER_LINE: usize = 50;
