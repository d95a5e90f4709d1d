//! Refuses writes that would make the tree too large for a voter's memory
//! (docs/reference/memory.md).
//!
//! A request is judged as a whole, so a `multi` that deletes as much as it creates passes. Growth
//! ends at these sizes:
//!
//! ```text
//! limit                  any write
//! limit + 1.5 reserves   containers for locks; ACLs that the ledger does not cover
//! limit + 2 reserves     locks
//! limit + 3 reserves     writes of those who have added little: see the [`Ledger`]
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
use crate::replica::tree::Owner;
use crate::replica::tree::memory::{EXTRA_BYTES, acl_bytes, extra_bytes, is_plain, node_bytes};
use crate::replica::{Replica, path};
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
    /// The tree's size with them, at the start of the current request.
    used: usize,
    /// It exists from one reserve below the limit on, so other writes do not pay for it.
    ledger: Option<Ledger>,
}

/// The bytes that an operation adds to the tree. Deletes count as negative.
#[derive(Debug, Default)]
pub(super) struct Demand {
    bytes: isize,
    /// The part of them that is in ephemeral, container or TTL nodes.
    owned: isize,
    claim: Claim,
    /// The same by path, if there is a ledger. There each node counts with its whole ACL, shared or
    /// not. So a delete gives back exactly what the node's writes have taken.
    bookings: Vec<(String, isize)>,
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
    /// Begins the check of the request that gets this zxid.
    #[inline]
    pub(super) fn begin(&mut self, replica: &Replica, zxid: Zxid) {
        let Some(limit) = self.limit else { return };
        let applied = replica.last_zxid();
        while let Some((_, bytes)) = self.proposed.pop_front_if(|(zxid, _)| *zxid <= applied) {
            self.proposed_bytes -= bytes;
        }
        self.used = replica.memory_bytes() + self.proposed_bytes;
        let reserve = budget::reserve(limit);
        if self.used + reserve <= limit {
            self.ledger = None;
            return;
        }
        // A runaway may have taken the room that a delete has freed. The refill must still leave
        // the last reserve to the others.
        let credit_max = (limit + 2 * reserve).saturating_sub(self.used);
        let ledger = self.ledger.get_or_insert_with(|| Ledger::new(zxid));
        ledger.begin(credit_max);
    }
}

impl Check<'_> {
    /// Counts a node that gets data of another length.
    pub(super) fn count_resized(&mut self, path: &str, node: &Node, data_len: usize) {
        if node.data_len != data_len {
            let [old, new] = [node.data_len, data_len].map(|it| node_bytes(path, it).cast_signed());
            // The servers write the usage of a quota again, whatever a client has made of it.
            if new > old || !path.starts_with(path::QUOTA) {
                self.count(path, new - old, node.stat.ephemeral_owner != 0);
            }
        }
    }

    /// Counts a node that goes. Its ACL may be shared, and so frees nothing for certain.
    pub(super) fn count_deleted(&mut self, path: &str, node: &Node) {
        let owner = self.owner(node);
        let bytes = node_bytes(path, node.data_len) + extra_bytes(&node.stat, owner);
        self.count(path, -bytes.cast_signed(), owner != Owner::Nobody);
        self.book(path, || -booked_acl_bytes(&node.acl));
    }

    /// Counts that a node with this stat gets a child or another ACL. The first of those takes
    /// memory until the node goes.
    pub(super) fn count_extra(&mut self, path: &str, stat: &StatPersisted) {
        if is_plain(stat) && !mutant!(ExtraFieldsAreFree) {
            self.count(path, EXTRA_BYTES.cast_signed(), false);
        }
    }

    /// Counts that a node gets an ACL in place of another. It only takes memory if it is new to the
    /// tree.
    pub(super) fn count_acl(&mut self, path: &str, old: Option<&AclList>, list: &AclList) {
        if *list != AclList::open() && self.counted_acl.as_ref() != Some(list) {
            self.counted_acl = Some(list.clone());
            if !self.replica.tree().has_acl(list) {
                self.demand.bytes += acl_bytes(list).cast_signed();
            }
        }
        self.book(path, || {
            booked_acl_bytes(list) - old.map_or(0, booked_acl_bytes)
        });
    }

    /// Counts a new node.
    pub(super) fn count_created(&mut self, path: &str, node: &Node, owner: Owner) {
        let bytes = node_bytes(path, node.data_len) + extra_bytes(&node.stat, owner);
        self.count(path, bytes.cast_signed(), owner != Owner::Nobody);
        self.count_acl(path, None, &node.acl);
        let claim = match owner {
            Owner::Session(_) => Claim::Lock,
            Owner::Container => Claim::Container,
            Owner::Nobody | Owner::Ttl(_) => return,
        };
        // A session that runs away with such nodes must leave the reserve to the others.
        let owned = self.replica.tree().ephemeral_bytes(self.session);
        let owned = owned.saturating_add_signed(self.growth.of(&self.session));
        if self.demand.bytes <= LOCK_BYTES && owned <= LOCKS_PER_SESSION * limits::EPHEMERAL_BYTES {
            self.demand.claim = claim;
        }
    }

    fn count(&mut self, path: &str, bytes: isize, is_owned: bool) {
        self.demand.bytes += bytes;
        self.demand.owned += bytes * isize::from(is_owned);
        self.book(path, || bytes);
    }

    #[inline]
    fn book(&mut self, path: &str, bytes: impl FnOnce() -> isize) {
        if self.room.ledger.is_none() {
            return;
        }
        // A node's data and its ACL must find room together.
        match self.demand.bookings.last_mut() {
            Some((last, booked)) if last == path => *booked += bytes(),
            _ => self.demand.bookings.push((path.to_owned(), bytes())),
        }
    }

    /// Takes room for the operations of a request, each with its demand. The error is the position
    /// of one that does not fit.
    #[inline]
    pub(super) fn take_room(&mut self, demands: &[Demand]) -> Result<(), usize> {
        let Some(limit) = self.room.limit else {
            return Ok(());
        };
        let bytes: isize = demands.iter().map(|it| it.bytes).sum();
        let bytes = bytes.max(0).unsigned_abs();
        let is_tight = self.room.ledger.is_some() || self.room.used + bytes > limit;
        if is_tight && let Err(at) = self.share_out(limit, demands) {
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
    fn share_out(&mut self, limit: usize, demands: &[Demand]) -> Result<(), usize> {
        let (tree, zxid) = (self.replica.tree(), self.stamp.zxid);
        let mut tally = Tally {
            limit,
            used: self.room.used,
            owned: tree.owned_bytes() + self.room.proposed_bytes,
            freed: 0,
            freed_for_owned: 0,
        };
        // Without one, this request alone is larger than a reserve, and has no bookings.
        let ledger = self.room.ledger.get_or_insert_with(|| Ledger::new(zxid));
        // Deletes come first. Then those with the least claim, so that no other takes the room that
        // they have.
        let mut order = Vec::from_iter(0..demands.len());
        order.sort_by_key(|at| {
            let Demand { bytes, claim, .. } = demands[*at];
            (bytes > 0, bytes <= LOCK_BYTES, claim as u8)
        });
        for at in order {
            let (demand, left) = (&demands[at], tally.shared_reserve());
            let has_room = |(path, bytes): &(String, isize)| {
                ledger.has_room(&ledger.accounts(tree, path), *bytes, left)
            };
            let is_modest = !demand.bookings.is_empty() && demand.bookings.iter().all(has_room);
            if !tally.take(demand, is_modest) {
                ledger.roll_back();
                return Err(if mutant!(MultiBlamesFirst) { 0 } else { at });
            }
            for (path, bytes) in &demand.bookings {
                let accounts = ledger.accounts(tree, path);
                match *bytes < 0 || tally.used > limit {
                    true => ledger.book(&accounts, *bytes, left),
                    false => ledger.spend_credit(&accounts, *bytes),
                }
            }
        }
        Ok(())
    }

    /// Gives the places of a closing session's nodes their bytes back.
    pub(super) fn count_closed<'p>(&mut self, paths: impl Iterator<Item = &'p String>) {
        if self.room.ledger.is_none() {
            return;
        }
        for path in paths {
            if let Some(node) = self.node(path) {
                self.count_deleted(path, &node);
            }
        }
        let demand = std::mem::take(&mut self.demand);
        self.take_room(&[demand]).expect("deletes need no room");
    }
}

impl Demand {
    fn booked(&self) -> isize {
        self.bookings.iter().map(|(_, bytes)| bytes).sum()
    }
}

impl Tally {
    /// What is left of the last reserve, which no lock can take from those who have added little.
    fn shared_reserve(&self) -> usize {
        let reserve = budget::reserve(self.limit);
        reserve.min((self.limit + RESERVES * reserve).saturating_sub(self.used))
    }

    /// Counts an operation. False if it does not fit.
    fn take(&mut self, demand: &Demand, is_modest: bool) -> bool {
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
            _ if is_modest && demand.booked() >= demand.bytes => RESERVES * reserve,
            Claim::Lock => 2 * reserve,
            // Containers belong to no session, so only this keeps one client from taking the room
            // of all locks.
            Claim::Container => 3 * reserve / 2,
            // It swaps a shared ACL for a new one, which fills no account. So only this ends it.
            Claim::None if is_modest => 3 * reserve / 2,
            Claim::None => 0,
        };
        let are_locks_few = self.owned <= reserve || mutant!(LockReserveHasNoEnd);
        let is_beyond_all = self.used > self.limit + RESERVES * reserve;
        added == 0
            || self.used <= self.limit + above
            || demand.claim != Claim::None && bytes == owned && is_beyond_all && are_locks_few
    }
}

/// The size of an ACL in the ledger. A `multi` may delete thousands of nodes with thousands of
/// entries each, so only the first few count.
fn booked_acl_bytes(list: &AclList) -> isize {
    match *list == AclList::open() {
        true => 0,
        false => acl_bytes(&list[..list.len().min(BOOKED_ACL_ENTRIES)]).cast_signed(),
    }
}

const BOOKED_ACL_ENTRIES: usize = 64;

/// A lock with 4 KiB of data fits, with its name and a short ACL.
const LOCK_BYTES: isize = 6 * 1024;

const LOCKS_PER_SESSION: usize = 100;
