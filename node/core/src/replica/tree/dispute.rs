//! Finds out if a leader's snapshot contradicts the tree that it is about to replace.
//!
//! Suppose a bit flips in `/a` on server 2 while servers 1 and 3 fall behind. Both get its
//! snapshot, and then all digests agree. This is the last moment at which anybody can notice.
//!
//! The trees are at different transactions, and ours may hold some that were never committed. So
//! only the results of one and the same transaction are compared. Its zxid and time identify it.

use std::collections::BTreeSet;

use super::{DataTree, ImageError, NodeId, Owner, Skimmer, digest};
use crate::proto::data::StatPersisted;
use crate::proto::txn::{Txn, TxnEntry, TxnHeader};
use crate::zxid::Zxid;

/// A comparison in progress. It takes the snapshot in pieces, because two trees may not fit.
#[derive(Debug)]
pub struct Dispute<'a> {
    skimmer: Skimmer,
    findings: Findings<'a>,
}

#[derive(Debug)]
struct Findings<'a> {
    ours: &'a DataTree,
    last_zxid: Zxid,
    /// By our slots.
    twins: Vec<Twin>,
    /// The leader's nodes that we lack, though we have come past their creation.
    strays: BTreeSet<Origin>,
    /// A node to which the same write has given other data.
    changed: Option<NodeId>,
}

/// What the leader has at the path of one of our nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Twin {
    Missing,
    Present,
    /// The same transaction was the last to add or remove a child.
    WithSameChildren,
}

/// All that is left to recognize a node by, if a bit has flipped in its path.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Origin {
    czxid: Zxid,
    ctime: i64,
    path_len: usize,
    data_hash: u32,
}

impl<'a> Dispute<'a> {
    /// Begins with our tree, and the last transaction in it.
    #[must_use]
    pub fn new(ours: &'a DataTree, last_zxid: Zxid) -> Self {
        Self {
            skimmer: Skimmer::default(),
            findings: Findings {
                ours,
                last_zxid,
                twins: vec![Twin::Missing; ours.nodes.end() as usize],
                strays: BTreeSet::new(),
                changed: None,
            },
        }
    }

    /// Takes the next piece of the snapshot's body.
    pub fn feed(&mut self, piece: &[u8]) -> Result<(), ImageError> {
        let Self { skimmer, findings } = self;
        skimmer.visit(piece, |path, data, stat| findings.node(path, data, stat))?;
        Ok(())
    }

    /// Takes a snapshot that is loaded already.
    pub fn feed_tree(&mut self, theirs: &DataTree) {
        let nodes = &theirs.nodes;
        let mut path = Vec::new();
        for id in occupied(theirs) {
            path.clear();
            nodes.write_path(id, &mut path);
            self.findings.node(&path, nodes.data(id), &nodes.stat(id));
        }
    }

    /// Takes the transactions that follow the snapshot. Returns the path of a node in dispute.
    #[must_use]
    pub fn finish(self, rest: &[TxnEntry]) -> Option<String> {
        let mut findings = self.findings;
        for entry in rest {
            findings.transaction(&entry.header, &entry.txn, &mut BTreeSet::new());
        }
        let lost = || occupied(findings.ours).find(|id| findings.is_lost(*id));
        let found = findings.changed.or_else(lost);
        let found = found.filter(|_| !mutant!(SnapshotIsNeverDisputed))?;
        Some(findings.ours.path_of(found))
    }
}

impl Findings<'_> {
    fn node(&mut self, path: &[u8], data: Option<&[u8]>, theirs: &StatPersisted) {
        if theirs.czxid > self.last_zxid {
            return;
        }
        let Some(id) = self.ours.nodes.find(path) else {
            if self.strays.len() < STRAYS_MAX {
                self.strays.insert(Origin::of(path.len(), data, theirs));
            }
            return;
        };
        self.twins[id.0 as usize] = Twin::Present;
        // Servers change their own nodes without a transaction.
        if digest::is_excluded(path) {
            return;
        }
        let ours = self.ours.nodes.stat(id);
        let last_write = |it: &StatPersisted| (it.mzxid, it.mtime, it.version);
        if last_write(&ours) == last_write(theirs)
            && self.ours.nodes.data(id).unwrap_or_default() != data.unwrap_or_default()
        {
            self.changed = Some(id);
        }
        // The root has no time, so in another history it may have these numbers by chance.
        let children = |it: &StatPersisted| (it.czxid, it.ctime, it.pzxid, it.cversion);
        if children(&ours) == children(theirs) && ours.czxid != Zxid::ZERO {
            self.twins[id.0 as usize] = Twin::WithSameChildren;
        }
    }

    /// Only the last write of a `multi` to a path is in a tree, so this goes backwards.
    fn transaction<'t>(&mut self, header: &TxnHeader, txn: &'t Txn, later: &mut BTreeSet<&'t str>) {
        let mut stat = StatPersisted {
            mzxid: header.zxid,
            mtime: header.time,
            ..StatPersisted::default()
        };
        match txn {
            Txn::Multi(txns) => {
                for txn in txns.iter().rev() {
                    self.transaction(header, txn, later);
                }
            }
            Txn::Create(made) if later.insert(&made.path) => {
                stat.czxid = header.zxid;
                stat.ctime = header.time;
                self.node(made.path.as_bytes(), made.data.as_deref(), &stat);
            }
            Txn::SetData {
                path,
                data,
                version,
            } if later.insert(path) => {
                stat.version = *version;
                self.node(path.as_bytes(), data.as_deref(), &stat);
            }
            _ => {}
        }
    }

    /// True if the leader lacks our node, and no delete explains that.
    fn is_lost(&self, id: NodeId) -> bool {
        let nodes = &self.ours.nodes;
        let twin = |id: NodeId| self.twins[id.0 as usize];
        // A recovery drops the ephemeral nodes without a transaction.
        if twin(id) != Twin::Missing || matches!(self.ours.owner_of(id), Owner::Session(_)) {
            return false;
        }
        let origin = || Origin::of(nodes.path_len(id), nodes.data(id), &nodes.stat(id));
        nodes.parent(id).map(twin) == Some(Twin::WithSameChildren)
            || !self.strays.is_empty() && self.strays.contains(&origin())
    }
}

impl Origin {
    fn of(path_len: usize, data: Option<&[u8]>, stat: &StatPersisted) -> Self {
        Self {
            czxid: stat.czxid,
            ctime: stat.ctime,
            path_len,
            data_hash: crc32fast::hash(data.unwrap_or_default()),
        }
    }
}

fn occupied(tree: &DataTree) -> impl Iterator<Item = NodeId> {
    let slots = (0..tree.nodes.end()).map(NodeId);
    slots.filter(|id| !tree.nodes.is_vacant(*id))
}

/// Bounds the memory. Damage makes few strays, but in another history every node is one.
const STRAYS_MAX: usize = 10_000;
