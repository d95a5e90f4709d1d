//! The replicated state: the tree and the sessions, as of the last applied transaction.
//!
//! Commits and synchronization go through [`Replica::apply`], and recovery through
//! [`Replica::replay`], in the order of their zxids.

pub mod acl;
pub mod ahead;
pub mod click_house;
mod comparisons;
pub mod confinement;
pub mod cost;
pub(crate) mod grant;
mod index;
pub mod long_read;
pub mod path;
pub mod read;
mod slab;
pub mod tree;
pub mod watch;

use std::collections::BTreeMap;

use crate::budget::SESSION_BYTES;
use crate::proto::data::{Id, SessionTimeout};
use crate::proto::txn::{Txn, TxnEntry, TxnHeader};
use crate::replica::comparisons::Comparisons;
use crate::replica::confinement::{Confinement, Grants, Reach};
use crate::replica::grant::is_grant;
use crate::replica::tree::{Applied, DIGEST_VERSION, DataTree, Restored, SnapshotId, TreeOptions};
use crate::zxid::{SessionId, Zxid};

/// Tree and sessions at one zxid.
#[derive(Debug)]
pub struct Replica {
    tree: DataTree,
    sessions: BTreeMap<SessionId, i32>,
    last_zxid: Zxid,
    /// The [factor](crate::limits::scale) for the limits on the ACLs of a request. It is a setting
    /// of this server, and 1 at first.
    pub acl_scale: usize,
    /// True if ClickHouse's feature flags can be read. It is a setting of this server, too, and
    /// false at first.
    pub announces_extensions: bool,
    /// The zone that ClickHouse can read with them. It is a setting, too.
    pub zone: Option<bytes::Bytes>,
    pub(crate) comparisons: Comparisons,
    /// The grants in the tree, if this server confines its clients.
    grants: Option<Box<Grants>>,
}

impl Replica {
    /// A new server's replica.
    #[must_use]
    pub fn new(options: TreeOptions) -> Self {
        let (tree, sessions) = (DataTree::new(options), Vec::new());
        Self::restored(Restored { tree, sessions }, Zxid::ZERO)
    }

    /// A replica restored from a snapshot that was taken at `zxid`.
    #[must_use]
    pub fn restored(restored: Restored, zxid: Zxid) -> Self {
        let Restored { tree, sessions } = restored;
        let sessions = sessions
            .into_iter()
            .map(|entry| (entry.session, entry.timeout_ms))
            .collect();
        Self {
            tree,
            sessions,
            last_zxid: zxid,
            acl_scale: 1,
            announces_extensions: false,
            zone: None,
            comparisons: Comparisons::new(zxid),
            grants: None,
        }
    }

    /// Sets what the grants in the tree mean. At first they mean nothing.
    pub fn confine(&mut self, mode: Confinement) {
        self.grants = (mode != Confinement::Off).then(|| Grants::of(&self.tree, mode).into());
    }

    pub(crate) fn grants(&self) -> Option<&Grants> {
        self.grants.as_deref()
    }

    /// True if some clients cannot reach the whole tree.
    pub(crate) fn confines(&self) -> bool {
        self.grants().is_some_and(|it| !it.is_dormant())
    }

    #[inline]
    pub(crate) fn reach<'a>(&'a self, ids: &'a [Id]) -> Reach<'a> {
        Reach::new(self.grants(), ids)
    }

    /// True if these identities may take and restore a snapshot.
    #[must_use]
    pub fn gives_all_rights(&self, ids: &[Id]) -> bool {
        self.reach(ids).is_everything() && self.tree.gives_all_rights(ids)
    }

    /// The tree.
    #[must_use]
    pub fn tree(&self) -> &DataTree {
        &self.tree
    }

    /// Takes a step of [the compaction](DataTree::needs_compaction). No content changes.
    pub fn compact(&mut self, slack: usize) {
        self.tree.compact(slack);
    }

    /// The memory of tree and sessions, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.tree.memory_bytes() + self.sessions.len() * SESSION_BYTES
    }

    /// The last transaction that was applied.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// The global sessions and their timeouts, in ms.
    #[must_use]
    pub fn sessions(&self) -> &BTreeMap<SessionId, i32> {
        &self.sessions
    }

    /// Applies a transaction.
    pub fn apply(&mut self, header: &TxnHeader, txn: &Txn) -> Applied {
        match txn {
            Txn::CreateSession { timeout_ms } => {
                self.sessions.insert(header.session, *timeout_ms);
            }
            Txn::CloseSession { .. } => {
                self.sessions.remove(&header.session);
            }
            _ => {}
        }
        let applied = self.tree.apply(header, txn);
        if let Some(grants) = &self.grants
            && applied.changes.iter().any(|change| is_grant(&change.path))
        {
            self.confine(grants.mode);
        }
        self.last_zxid = self.last_zxid.max(header.zxid);
        applied
    }

    /// Compares the digest in the transaction that was just applied. Returns the one that was
    /// expected, and the tree's.
    #[inline]
    pub(crate) fn compare_digest(&mut self, entry: &TxnEntry) -> Option<(i64, i64)> {
        let expected = entry.digest.filter(|it| it.version == DIGEST_VERSION)?.tree;
        let found = self.tree.digest()?;
        self.comparisons.add(entry.header.zxid, expected == found);
        Some((expected, found))
    }

    /// Applies transactions for which no client and no watch waits.
    pub fn replay(&mut self, entries: &[TxnEntry]) {
        /// Their nodes fit into the processor's first cache.
        const PREFETCHED: usize = 64;
        for entries in entries.chunks(PREFETCHED) {
            self.tree.prefetch_txns(entries.iter().map(|it| &it.txn));
            for entry @ TxnEntry { header, txn, .. } in entries {
                match txn {
                    Txn::SetData {
                        path,
                        data,
                        version,
                    } if !is_grant(path) => {
                        self.tree
                            .replay_set(header, path, data.as_deref(), *version);
                        self.last_zxid = self.last_zxid.max(header.zxid);
                    }
                    txn => drop(self.apply(header, txn)),
                }
                self.compare_digest(entry);
            }
        }
    }

    /// Writes the ensemble's configuration into its node.
    pub fn set_config(&mut self, text: &str, version: Zxid, time: i64) {
        self.tree.set_config(text, version, time);
    }

    /// Begins a snapshot of the current state; see [`DataTree::begin_snapshot`].
    pub fn begin_snapshot(&mut self) -> SnapshotId {
        let sessions = self.sessions.iter();
        self.tree
            .begin_snapshot(sessions.map(|(session, timeout_ms)| SessionTimeout {
                session: *session,
                timeout_ms: *timeout_ms,
            }))
    }

    /// Gives up snapshots if their copies of changed nodes take more bytes than this; see
    /// [`DataTree::has_snapshot`].
    pub fn limit_copies(&mut self, bytes: usize) {
        self.tree.limit_copies(bytes);
    }

    /// See [`DataTree::snapshot_chunk`].
    pub fn snapshot_chunk(&self, id: SnapshotId, nodes_max: usize, out: &mut Vec<u8>) -> bool {
        self.tree.snapshot_chunk(id, nodes_max, out)
    }

    /// See [`DataTree::end_snapshot`].
    pub fn end_snapshot(&mut self, id: SnapshotId) {
        self.tree.end_snapshot(id);
    }
}
