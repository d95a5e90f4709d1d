//! Finds out if a leader's snapshot contradicts the tree that it is about to replace.
//!
//! Suppose a bit flips in `/a` on server 2 while servers 1 and 3 fall behind. Both get its
//! snapshot, and then all digests agree. This is the last moment at which anybody can notice.
//!
//! The trees are at different transactions, and ours may hold some that were never committed. So
//! there are two rules, and neither guesses:
//!
//! 1. **Data.** One and the same write has left the same data. Its zxid and time identify it.
//! 2. **Names.** A tree has each node whose creation is in both histories, unless it has changed
//!    the node's siblings after those histories parted.
//!
//! The leader's history is committed, so ours has all of it up to our last transaction.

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
    /// Our last create or delete. The tree's last zxid would not do: it may be the start of an
    /// epoch that was never established.
    our_last: Zxid,
    /// Both histories have this and all before it: at least the leader's last create or delete up
    /// to there.
    shared: Zxid,
    /// True once both trees have a node from the same transaction. In another ensemble's history,
    /// the same zxids mean nothing.
    are_related: bool,
    /// The zxid and time of our newest node. They show that even if its name is wrong.
    our_newest: (Zxid, i64),
    /// By our slots.
    twins: Vec<Twin>,
    /// A node that only the leader has, with our last change to its siblings. The one with the
    /// oldest change is enough, because that is the hardest to explain.
    stray: Option<(Zxid, String)>,
    /// A node to which the same write has given other data.
    changed: Option<NodeId>,
}

/// What the leader has at the path of one of our nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Twin {
    Missing,
    /// It has added or removed a child later than we could know.
    Ahead,
    /// We have all of its changes to the children.
    Known,
}

impl<'a> Dispute<'a> {
    /// Begins with our tree.
    #[must_use]
    pub fn new(ours: &'a DataTree) -> Self {
        let stats = || occupied(ours).map(|id| ours.nodes.stat(id));
        Self {
            skimmer: Skimmer::default(),
            findings: Findings {
                ours,
                our_last: stats().map(|it| it.pzxid).max().unwrap_or_default(),
                shared: Zxid::ZERO,
                are_related: false,
                our_newest: stats().map(|it| birth(&it)).max().unwrap_or_default(),
                twins: vec![Twin::Missing; ours.nodes.end() as usize],
                stray: None,
                changed: None,
            },
        }
    }

    /// Notes that both histories are known to agree up to `zxid`, which the snapshot includes. Its
    /// nodes alone do not show a delete that later changes to the siblings have covered.
    #[must_use]
    pub fn sharing(mut self, zxid: Zxid) -> Self {
        self.findings.shared = zxid;
        self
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
        let changed = findings.changed.map(|id| findings.ours.path_of(id));
        let found = changed.or_else(|| findings.unexplained_name());
        found.filter(|_| !mutant!(SnapshotIsNeverDisputed))
    }
}

impl Findings<'_> {
    fn node(&mut self, path: &[u8], data: Option<&[u8]>, theirs: &StatPersisted) {
        if theirs.czxid > self.our_last {
            return;
        }
        let is_known = theirs.pzxid <= self.our_last;
        let newest = if is_known { theirs.pzxid } else { theirs.czxid };
        self.shared = self.shared.max(newest);
        let twin = self.ours.nodes.find(path);
        let ours = twin.map_or(self.our_newest, |id| birth(&self.ours.nodes.stat(id)));
        // Every tree begins with the same nodes, which have no transaction.
        self.are_related |= theirs.czxid != Zxid::ZERO && birth(theirs) == ours;
        let Some(id) = twin else {
            return self.note_stray(path);
        };
        self.twins[id.0 as usize] = if is_known { Twin::Known } else { Twin::Ahead };
        self.compare_data(id, path, data, theirs);
    }

    fn note_stray(&mut self, path: &[u8]) {
        let slash = path.iter().rposition(|byte| *byte == b'/');
        // If we lack the parent, too, that one is judged instead.
        let Some(parent) = slash.and_then(|at| self.ours.nodes.find(&path[..at])) else {
            return;
        };
        let changed_at = self.ours.nodes.stat(parent).pzxid;
        if self.stray.as_ref().is_none_or(|(at, _)| changed_at < *at) {
            self.stray = Some((changed_at, String::from_utf8_lossy(path).into_owned()));
        }
    }

    fn compare_data(
        &mut self,
        id: NodeId,
        path: &[u8],
        data: Option<&[u8]>,
        theirs: &StatPersisted,
    ) {
        let last_write = |it: &StatPersisted| (it.mzxid, it.mtime, it.version);
        // Servers change their own nodes without a transaction.
        if !digest::is_excluded(path)
            && last_write(&self.ours.nodes.stat(id)) == last_write(theirs)
            && self.ours.nodes.data(id).unwrap_or_default() != data.unwrap_or_default()
        {
            self.changed = Some(id);
        }
    }

    /// Only the last write of a `multi` to a path is in a tree, so this goes backwards.
    fn transaction<'t>(&mut self, header: &TxnHeader, txn: &'t Txn, later: &mut BTreeSet<&'t str>) {
        let (path, data, version) = match txn {
            Txn::Multi(txns) => {
                let backwards = txns.iter().rev();
                return backwards.for_each(|txn| self.transaction(header, txn, later));
            }
            Txn::Create(made) => (&made.path, &made.data, 0),
            Txn::SetData {
                path,
                data,
                version,
            } => (path, data, *version),
            _ => return,
        };
        let stat = StatPersisted {
            mzxid: header.zxid,
            mtime: header.time,
            version,
            ..StatPersisted::default()
        };
        if later.insert(path)
            && let Some(id) = self.ours.nodes.find(path.as_bytes())
        {
            self.compare_data(id, path.as_bytes(), data.as_deref(), &stat);
        }
    }

    /// A node that one of the trees lacks, though it cannot have deleted it.
    fn unexplained_name(&self) -> Option<String> {
        if !self.are_related {
            return None;
        }
        let lost = occupied(self.ours).find(|id| self.is_lost(*id));
        let stray = self.stray.clone().filter(|(at, _)| *at <= self.shared);
        lost.map(|id| self.ours.path_of(id))
            .or(stray.map(|(_, path)| path))
    }

    fn is_lost(&self, id: NodeId) -> bool {
        let nodes = &self.ours.nodes;
        let twin = |id: NodeId| self.twins[id.0 as usize];
        twin(id) == Twin::Missing
            && nodes.stat(id).czxid <= self.shared
            && nodes.parent(id).map(twin) == Some(Twin::Known)
            // A recovery drops the ephemeral nodes without a transaction.
            && !matches!(self.ours.owner_of(id), Owner::Session(_))
    }
}

fn birth(stat: &StatPersisted) -> (Zxid, i64) {
    (stat.czxid, stat.ctime)
}

fn occupied(tree: &DataTree) -> impl Iterator<Item = NodeId> {
    let slots = (0..tree.nodes.end()).map(NodeId);
    slots.filter(|id| !tree.nodes.is_vacant(*id))
}
