//! Damage that passes all checksums: a transaction changes on the wire or on its way to the disk,
//! or a tree changes in memory.
//!
//! It hits only nodes that were planted for it, so the clients' checks stay exact. Each node is hit
//! once. So two trees with the same wrong node have a common source.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use node_core::proto::quorum::{Health, Packet, Proposal};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::zxid::{ServerId, SessionId, Zxid};

use crate::client::requests::create;
use crate::node::Node;
use crate::world::World;

const RIGHT: &[u8] = b"as it was written";
const WRONG: &[u8] = b"as it was damaged";

/// The damage that waits for its chance, and what the judge of repairs must remember.
#[derive(Default)]
pub(crate) struct Damage {
    planted: u64,
    /// Servers that get the next planted node wrong, in a proposal or a snapshot.
    pub(crate) on_wire: BTreeSet<ServerId>,
    /// Servers that log the next one wrong, and notice nothing before they read their log.
    pub(crate) on_disk: BTreeSet<ServerId>,
    /// True once a leader has asked for digests.
    pub(crate) was_asked: bool,
    /// The last transaction for which each server has told its digest while nobody had told it to
    /// stop.
    pub(crate) vouched: BTreeMap<ServerId, Zxid>,
}

/// A transaction as it was before any damage.
pub(crate) fn undamaged(data: &Bytes) -> Bytes {
    replaced(data, WRONG, RIGHT).unwrap_or_else(|| data.clone())
}

/// True if the tree has this planted node, and its data is wrong.
pub(crate) fn is_wrong(replica: &Replica, path: &str) -> bool {
    let data = replica.tree().get(path).and_then(|node| node.data());
    data.is_some_and(|data| data.starts_with(WRONG))
}

/// True if the tree has this planted node as it was written.
pub(crate) fn is_right(replica: &Replica, path: &str) -> bool {
    let data = replica.tree().get(path).and_then(|node| node.data());
    data.is_some_and(|data| data.starts_with(RIGHT))
}

fn replaced(data: &[u8], old: &[u8], new: &[u8]) -> Option<Bytes> {
    let at = data.windows(old.len()).position(|it| it == old)?;
    Some([&data[..at], new, &data[at + old.len()..]].concat().into())
}

fn path(number: u64) -> String {
    format!("/planted-{number}")
}

impl World {
    /// Lets a client create a node that may be damaged.
    pub(crate) fn plant(&mut self) {
        self.damage.planted += 1;
        // The checkers tell requests apart by their data.
        let data = [RIGHT, &self.damage.planted.to_be_bytes()].concat();
        self.ask_somebody(create(path(self.damage.planted), 0, data.into()));
    }

    /// Damages a node in a server's memory. Returns false if it has none that is left to damage.
    pub(crate) fn damage_memory(&mut self, id: ServerId) -> bool {
        let replica = &mut self.nodes.get_mut(&id).unwrap().tree.replica;
        damage_tree(replica, self.damage.planted, &mut self.checkers.damaged)
    }

    pub(crate) fn damage_snapshot(&mut self, to: ServerId, replica: &mut Replica) {
        if self.damage.on_wire.contains(&to)
            && damage_tree(replica, self.damage.planted, &mut self.checkers.damaged)
        {
            self.damage.on_wire.remove(&to);
        }
    }

    pub(crate) fn damage_packet(&mut self, to: ServerId, packet: &mut Packet) {
        if let Packet::Proposal(proposal) | Packet::Inform(proposal) = packet
            && self.damage.on_wire.contains(&to)
            && self.damage_proposal(proposal)
        {
            self.damage.on_wire.remove(&to);
        }
    }

    /// A leader is spared. The repair assumes that it sends its own transactions the same each
    /// time.
    pub(crate) fn damage_record(&mut self, id: ServerId, proposal: &mut Proposal) {
        if self.damage.on_disk.contains(&id)
            && !self.nodes[&id].leads
            && self.damage_proposal(proposal)
        {
            self.damage.on_disk.remove(&id);
        }
    }

    fn damage_proposal(&mut self, proposal: &mut Proposal) -> bool {
        let txn = TxnEntry::decode(proposal.data.clone()).unwrap().txn;
        if let Txn::Create(made) = txn
            && let Some(data) = replaced(&proposal.data, RIGHT, WRONG)
            && self.checkers.damaged.insert(made.path)
        {
            proposal.data = data;
            return true;
        }
        false
    }

    /// Repairs a server. That must never happen to one whose tree is right.
    pub(crate) fn start_over(&mut self, id: ServerId, zxid: Zxid) {
        if self.nodes[&id].leads {
            self.leaves_a_quorum(id, id, zxid);
        }
        if !self.checkers.rotten.remove(&id) {
            self.loses_nothing(id, zxid);
        }
        self.checkers.repaired.push(id);
        self.checkers.has_forgotten(id);
        let saved = self.nodes.get_mut(&id).unwrap().disk.distrust();
        self.must_be_saved(id, saved);
        let loses_power = self.rng.one_in(2);
        self.stop(id, loses_power);
        self.start(id);
    }

    fn is_master_of(&self, master: ServerId, other: ServerId) -> bool {
        self.is_up(other) && self.peer(other).observer_master() == Some(master)
    }

    /// Follows the comparison of trees, by the packets that a server sends.
    pub(crate) fn watch_repairs(&mut self, from: ServerId, to: ServerId, packet: &Packet) {
        match *packet {
            Packet::Health(Health::Digest(zxid, _)) if !self.nodes[&from].is_stopping => {
                self.damage.vouched.insert(from, zxid);
            }
            // An observer master also sends pings of its own.
            Packet::Ping { .. } if !self.is_master_of(from, to) => {
                let node = self.nodes.get_mut(&from).unwrap();
                node.knows_of_mismatch |= node.differs && node.serving && !node.leads;
            }
            Packet::Health(Health::AskDigest(_)) => self.damage.was_asked = true,
            Packet::Health(Health::Diverged(zxid)) => self.leaves_a_quorum(from, to, zxid),
            _ => {}
        }
    }

    /// Checks a verdict: a quorum without the odd server has answered, and none of it was about to
    /// stop.
    fn leaves_a_quorum(&self, leader: ServerId, odd: ServerId, zxid: Zxid) {
        let stays = |id: ServerId| match id == leader {
            true => !self.nodes[&id].is_stopping,
            false => self.damage.vouched.get(&id) == Some(&zxid),
        };
        assert!(
            (self.peer(leader).configs()).is_quorum(|id| id != odd && stays(id)),
            "the repair of {odd} relies on a voter that is stopping"
        );
    }

    /// Checks that a server which starts over has a wrong tree, and not the last right copy of
    /// anything up to `zxid`.
    fn loses_nothing(&self, odd: ServerId, zxid: Zxid) {
        let replica = |id: &ServerId| &self.nodes[id].tree.replica;
        // A client may have deleted the wrong node since the comparison.
        let is_deleted = |path: &String| {
            self.checkers.model.at(path, zxid).is_some() && replica(&odd).tree().get(path).is_none()
        };
        assert!(
            self.checkers.is_damaged(replica(&odd)) || self.checkers.damaged.iter().any(is_deleted),
            "{odd} starts over with a right tree"
        );
        // The others may have applied a client's delete while the verdict was on its way.
        let newest = *self.checkers.zxids.last().unwrap();
        let exists = |path: &&String| self.checkers.model.at(path, newest).is_some();
        for path in self.checkers.damaged.iter().filter(exists) {
            let is_right = |id: &ServerId| {
                let node = replica(id).tree().get(path);
                node.is_some_and(|it| it.stat().czxid <= zxid) && !is_wrong(replica(id), path)
            };
            let mut others = self.nodes.keys().filter(|id| **id != odd);
            assert!(
                !is_right(&odd) || others.any(is_right),
                "{odd} starts over with the last right copy of {path}"
            );
        }
    }
}

impl Node {
    /// Checks that a start finds the note of a mismatch that the server has known of.
    pub(crate) fn remembers_mismatch(&mut self, id: ServerId) {
        let knew = std::mem::take(&mut self.knows_of_mismatch) && self.disk.is_whole();
        assert!(
            !knew || self.disk.has_mismatch_note(),
            "{id} has forgotten its mismatch"
        );
    }
}

/// Damages the newest planted node that was not hit before.
fn damage_tree(replica: &mut Replica, planted: u64, damaged: &mut BTreeSet<String>) -> bool {
    let is_left = |path: &String| !damaged.contains(path) && replica.tree().get(path).is_some();
    let Some(path) = (1..=planted).rev().map(path).find(is_left) else {
        return false;
    };
    damaged.insert(path.clone());
    // A flipped bit leaves the stat as it is.
    let stat = replica.tree().get(&path).unwrap().stat();
    let txn = Txn::SetData {
        path,
        data: Some(WRONG.into()),
        version: stat.version,
    };
    let entry = TxnEntry::new(SessionId(0), 0, stat.mzxid, stat.mtime, txn);
    replica.apply(&entry.header, &entry.txn).result.unwrap();
    true
}
