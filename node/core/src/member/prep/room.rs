//! Refuses writes that would make the tree too large for a voter's memory
//! (docs/reference/memory.md).
//!
//! A request is judged as a whole, so a `multi` that deletes as much as it creates passes. Growth
//! ends at these sizes:
//!
//! ```text
//! limit                  any write
//! limit + 1.5 reserves   containers for locks
//! limit + 2 reserves     locks
//! limit + 3 reserves     small writes of those who have added little: see the [`Ledger`]
//! ```
//!
//! A limit can be lowered below the tree's size. So beyond all that, locks pass while all of them
//! together take less than one reserve. These ends follow from the tree and its limit alone: no new
//! leader and no new limit renews a reserve.

use std::collections::VecDeque;

use super::Check;
use super::ledger::Ledger;
use super::overlay::Node;
use crate::budget::{self, RESERVES};
use crate::limits::{self, Limit};
use crate::proto::code::ErrorCode;
use crate::proto::data::{AclList, StatPersisted};
use crate::proto::txn::{CreateTxn, Txn};
use crate::replica::path;
use crate::replica::tree::Owner;
use crate::replica::tree::memory::{EXTRA_BYTES, acl_bytes, extra_bytes, is_plain, node_bytes};
use crate::zxid::Zxid;

/// Every client library knows this code. `QuotaExceeded` would say more, but older libraries lose
/// their connection over it.
pub(super) const NO_ROOM: ErrorCode = ErrorCode::SYSTEM_ERROR;

/// The room that is left for the tree.
#[derive(Debug, Default)]
pub(super) struct Room {
    pub(super) limit: Option<usize>,
    /// The growth of each proposal that the tree does not have yet, and their sum.
    proposed: VecDeque<(Zxid, usize)>,
    proposed_bytes: usize,
    /// It exists from one reserve below the limit on, so other writes do not pay for it.
    ledger: Option<Ledger>,
}

/// The bytes that an operation adds to the tree. Deletes count as negative.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Demand {
    bytes: isize,
    /// The part of them that is in ephemeral, container or TTL nodes.
    owned: isize,
    claim: Claim,
}

/// An operation's claim to the reserves, whoever asks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Claim {
    #[default]
    None,
    /// Curator puts its locks below containers, which are gone while nobody holds them.
    Container,
    /// A small ephemeral node.
    Lock,
}

/// The tree as it would be after some of a request's operations.
struct Tally {
    limit: usize,
    used: usize,
    /// The part of it that is in nodes with an owner, at most.
    owned: usize,
    /// What the request's deletes free for any node, and for nodes with an owner only.
    freed: usize,
    freed_for_owned: usize,
}

impl Room {
    fn forget_applied(&mut self, applied: Zxid) {
        while let Some((_, bytes)) = self.proposed.pop_front_if(|(zxid, _)| *zxid <= applied) {
            self.proposed_bytes -= bytes;
        }
    }
}

impl Check<'_> {
    /// Counts a node that gets data of another length.
    pub(super) fn count_resized(&mut self, path: &str, node: &Node, data_len: usize) {
        if node.data_len != data_len {
            let [old, new] = [node.data_len, data_len].map(|it| node_bytes(path, it).cast_signed());
            // The servers write the usage of a quota again, whatever a client has made of it.
            if new > old || !path.starts_with(path::QUOTA) {
                self.count(new - old, node.stat.ephemeral_owner != 0);
            }
        }
    }

    /// Counts a node that goes. Its ACL may be shared, and so frees nothing for certain.
    pub(super) fn count_deleted(&mut self, path: &str, node: &Node) {
        let owner = self.owner(node);
        let bytes = node_bytes(path, node.data_len) + extra_bytes(&node.stat, owner);
        self.count(-bytes.cast_signed(), owner != Owner::Nobody);
    }

    /// Counts that a node with this stat gets a child or another ACL. The first of those takes
    /// memory for good.
    pub(super) fn count_extra(&mut self, stat: &StatPersisted) {
        if is_plain(stat) && !mutant!(ExtraFieldsAreFree) {
            self.count(EXTRA_BYTES.cast_signed(), false);
        }
    }

    /// Counts an ACL that is new to the tree.
    pub(super) fn count_acl(&mut self, list: &AclList) {
        if *list != AclList::open() && self.counted_acl.as_ref() != Some(list) {
            self.counted_acl = Some(list.clone());
            if !self.replica.tree().has_acl(list) {
                self.count(acl_bytes(list).cast_signed(), false);
            }
        }
    }

    /// Counts a new node.
    pub(super) fn count_created(&mut self, path: &str, node: &Node, owner: Owner) {
        let bytes = node_bytes(path, node.data_len) + extra_bytes(&node.stat, owner);
        self.count(bytes.cast_signed(), owner != Owner::Nobody);
        self.count_acl(&node.acl);
        let claim = match owner {
            Owner::Session(_) => Claim::Lock,
            Owner::Container => Claim::Container,
            Owner::Nobody | Owner::Ttl(_) => return,
        };
        // A session that runs away with such nodes must leave the reserve to the others.
        let owned = self.replica.tree().ephemeral_bytes(self.session);
        let owned = owned.saturating_add_signed(self.growth.of(&self.session));
        if self.demand.bytes <= SMALL_BYTES && owned <= LOCKS_PER_SESSION * limits::EPHEMERAL_BYTES
        {
            self.demand.claim = claim;
        }
    }

    fn count(&mut self, bytes: isize, is_owned: bool) {
        self.demand.bytes += bytes;
        self.demand.owned += bytes * isize::from(is_owned);
    }

    /// Takes room for the operations of a request, each with its demand. The error is the position
    /// of one that does not fit.
    #[inline]
    pub(super) fn take_room(&mut self, txns: &[Txn], demands: &[Demand]) -> Result<(), usize> {
        match self.room.limit {
            Some(limit) if self.room.ledger.is_some() || demands.iter().any(|it| it.bytes > 0) => {
                self.take_room_below(limit, txns, demands)
            }
            _ => Ok(()),
        }
    }

    fn take_room_below(
        &mut self,
        limit: usize,
        txns: &[Txn],
        demands: &[Demand],
    ) -> Result<(), usize> {
        let bytes = demands
            .iter()
            .map(|it| it.bytes)
            .sum::<isize>()
            .max(0)
            .unsigned_abs();
        self.room.forget_applied(self.replica.last_zxid());
        let used = self.replica.memory_bytes() + self.room.proposed_bytes;
        if used + bytes + budget::reserve(limit) <= limit {
            self.room.ledger = None;
        } else if let Err(at) = self.share_out(limit, used, txns, demands) {
            *self.reached = Some(Limit::Tree);
            return Err(at);
        }
        if bytes > 0 {
            self.room.proposed.push_back((self.stamp.zxid, bytes));
            self.room.proposed_bytes += bytes;
        }
        Ok(())
    }

    /// Judges a request to a tree that is nearly full.
    #[cold]
    fn share_out(
        &mut self,
        limit: usize,
        used: usize,
        txns: &[Txn],
        demands: &[Demand],
    ) -> Result<(), usize> {
        let (tree, session, zxid) = (self.replica.tree(), self.session, self.stamp.zxid);
        let mut tally = Tally {
            limit,
            used,
            owned: tree.owned_bytes() + self.room.proposed_bytes,
            freed: 0,
            freed_for_owned: 0,
        };
        let ledger = self.room.ledger.get_or_insert_with(|| Ledger::new(zxid));
        ledger.begin();
        // Deletes come first. Then those with the least claim, so that no other takes the room that
        // they have.
        let mut order = Vec::from_iter((0..demands.len()).filter(|at| demands[*at].bytes != 0));
        order.sort_by_key(|at| {
            let Demand { bytes, claim, .. } = demands[*at];
            (bytes > 0, bytes <= SMALL_BYTES, claim as u8)
        });
        for at in order {
            let (demand, left) = (demands[at], tally.shared_reserve());
            let accounts = ledger.accounts(tree, session, path_of(&txns[at]));
            let is_modest = demand.bytes <= SMALL_BYTES
                && ledger.has_added_little(&accounts, demand.bytes, left);
            if !tally.take(demand, is_modest) {
                ledger.roll_back();
                return Err(if mutant!(MultiBlamesFirst) { 0 } else { at });
            }
            ledger.charge_session(&accounts, demand.bytes, left);
            if demand.bytes < 0 || is_modest && tally.used > limit {
                ledger.charge_places(&accounts, demand.bytes, left);
            }
        }
        Ok(())
    }

    /// Gives the places of a closing session's nodes their bytes back.
    pub(super) fn count_closed<'p>(&mut self, paths: impl Iterator<Item = &'p String>) {
        let Some(mut ledger) = self.room.ledger.take() else {
            return;
        };
        ledger.begin();
        for (path, node) in paths.filter_map(|path| Some((path, self.node(path)?))) {
            let bytes =
                node_bytes(path, node.data_len) + extra_bytes(&node.stat, self.owner(&node));
            let accounts = ledger.accounts(self.replica.tree(), self.session, path);
            ledger.charge_places(&accounts, -bytes.cast_signed(), 0);
        }
        self.room.ledger = Some(ledger);
    }
}

impl Tally {
    /// What is left of the last reserve, which no lock can take from those who have added little.
    fn shared_reserve(&self) -> usize {
        let reserve = budget::reserve(self.limit);
        reserve.min((self.limit + RESERVES * reserve).saturating_sub(self.used))
    }

    /// Counts an operation. False if it does not fit.
    fn take(&mut self, demand: Demand, is_modest: bool) -> bool {
        let reserve = budget::reserve(self.limit);
        let (bytes, owned) = (demand.bytes.unsigned_abs(), demand.owned.unsigned_abs());
        if demand.bytes < 0 {
            // Otherwise a `multi` could swap each lock for lasting data, and the next lock would
            // find the reserve free again.
            let is_bound = self.used > self.limit + reserve && !mutant!(LocksBecomeData);
            let bound = if is_bound { owned.min(bytes) } else { 0 };
            self.freed_for_owned += bound;
            self.freed += bytes - bound;
            return true;
        }
        let swapped = owned.min(self.freed_for_owned);
        let covered = (bytes - swapped).min(self.freed);
        let added = bytes - swapped - covered;
        self.freed_for_owned -= swapped;
        self.freed -= covered;
        self.used += added;
        self.owned += owned - swapped;
        let above = match demand.claim {
            _ if is_modest => RESERVES * reserve,
            Claim::Lock => 2 * reserve,
            // Containers belong to no session, so only this keeps one client from taking the room
            // of all locks.
            Claim::Container => 3 * reserve / 2,
            Claim::None => 0,
        };
        let are_locks_few = self.owned <= reserve || mutant!(LockReserveHasNoEnd);
        let is_beyond_all = self.used > self.limit + RESERVES * reserve;
        added == 0
            || self.used <= self.limit + above
            || demand.claim != Claim::None && bytes == owned && is_beyond_all && are_locks_few
    }
}

/// The node that an operation changes. A list of operations ends with the topmost.
fn path_of(txn: &Txn) -> &str {
    match txn {
        Txn::Create(CreateTxn { path, .. })
        | Txn::Delete { path }
        | Txn::DeleteContainer { path }
        | Txn::SetData { path, .. }
        | Txn::SetAcl { path, .. } => path,
        Txn::Multi(txns) => txns.last().map_or("/", path_of),
        Txn::CreateSession { .. }
        | Txn::CloseSession { .. }
        | Txn::Reconfig { .. }
        | Txn::Check { .. }
        | Txn::Error { .. } => "/",
    }
}

/// A node with 4 KiB of data fits, with its name and a short ACL.
const SMALL_BYTES: isize = 6 * 1024;

const LOCKS_PER_SESSION: usize = 100;
