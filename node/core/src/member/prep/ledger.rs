//! Tells those who fill a nearly full tree from those who have added little.
//!
//! Sessions do not tell: a client can have another at any time, and one deletes what another has
//! made. So each node counts for its place in the tree, on up to three accounts for each name in
//! its path. `/jobs/run-17`, where `/jobs` is old, has these:
//!
//! | account | shared with | may take of the reserve that is left |
//! |---|---|---|
//! | `/jobs`, whatever its digits are | `/jobs2/a` | 1/4 |
//! | `/jobs` | `/jobs/old/a` | 1/5 |
//! | all that is new in `/jobs` | `/jobs/b`, `/jobs/new/a` | 1/6 |
//! | `/jobs/run-`, whatever its digits are | `/jobs/run-18` | 1/7 |
//! | `/jobs/run-17` | | 1/8 |
//!
//! The narrower an account, the earlier it ends. So a runaway is stopped before the accounts that
//! it shares with its neighbours. And each may only take a fraction of what is left, as the queues
//! of a network switch share its buffer. So something is left however many run away, and however
//! often a new leader begins with a blank ledger.
//!
//! The same holds within a subtree. If half of the share of `/jobs` is used, the accounts that open
//! below it get half of theirs. Otherwise two runaways there would leave nothing for a third
//! application.
//!
//! Some writes pass without room here: locks, moves, and ACLs that the tree already has. They are
//! booked all the same, because their deletes will be. But what exceeds an account's share stays in
//! that account, and does not reach the wider ones.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher};

use crate::replica::tree::DataTree;
use crate::zxid::Zxid;

/// What the places in a tree have got from its reserve.
#[derive(Debug)]
pub(super) struct Ledger {
    /// Nodes from this zxid on are new. They open no accounts that would escape those of their
    /// parent.
    since: Zxid,
    /// The accounts that have any bytes, by their hash.
    balances: BTreeMap<u64, Balance>,
    /// The balances before the changes of the current request.
    undo: Vec<(u64, Balance)>,
    /// No account has more credit than this.
    credit_max: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Balance {
    /// Below zero, it is credit: the place has deleted more than it has added, and may refill.
    bytes: isize,
    /// The reserve that was left for it at the first charge. If the share shrank with the reserve,
    /// a runaway that is stopped would come to exceed the accounts of its neighbours, too.
    left_then: usize,
    /// The part of the bytes that came beyond its share. The wider accounts do not have it.
    excess: isize,
}

/// The accounts of one node, from the widest to the narrowest. Each has the divisor of its share.
pub(super) struct Accounts(Vec<(u64, usize)>);

impl Balance {
    /// The bytes that it may reach, while this much of the reserve is left for it.
    fn share(self, divisor: usize, left: usize) -> usize {
        self.left_then.max(left) / divisor
    }

    /// What is left of the reserve for the next narrower account.
    fn passes_on(self, divisor: usize, left: usize) -> usize {
        if mutant!(SubtreeIsNotSharedOut) {
            return left;
        }
        // Credit is not passed on, or a runaway could spend its neighbour's.
        let taken = self.bytes.max(0).unsigned_abs();
        self.share(divisor, left).saturating_sub(taken) * divisor
    }

    /// The part of a booking that is excess. A delete pays the excess off first.
    fn excess_of(self, bytes: isize, share: usize) -> isize {
        match bytes < 0 {
            _ if mutant!(ExcessReachesNeighbours) => 0,
            true => bytes.max(-self.excess),
            false => (self.bytes + bytes - share.cast_signed()).clamp(0, bytes),
        }
    }
}

impl Ledger {
    pub(super) fn new(since: Zxid) -> Self {
        Self {
            since,
            balances: BTreeMap::new(),
            undo: Vec::new(),
            credit_max: 0,
        }
    }

    /// Begins a request. If there are too many accounts, this drops the smaller half, which matter
    /// least.
    pub(super) fn begin(&mut self, credit_max: usize) {
        self.undo = Vec::new();
        self.credit_max = credit_max;
        if self.balances.len() > ACCOUNTS_MAX {
            let mut all = Vec::from_iter(self.balances.values().map(|it| it.bytes.abs()));
            let at = all.len() - ACCOUNTS_MAX / 2;
            let least = *all.select_nth_unstable(at).1;
            self.balances.retain(|_, it| it.bytes.abs() > least);
        }
    }

    /// Undoes the charges of the current request.
    pub(super) fn roll_back(&mut self) {
        while let Some((account, balance)) = self.undo.pop() {
            self.set(account, balance);
        }
    }

    /// A path that ends with a slash stands for a node as the folder of others. Even if that is
    /// old, it would otherwise share an account with all that is new beside it.
    pub(super) fn accounts(&self, tree: &DataTree, path: &str) -> Accounts {
        let seed = tree.options().seed;
        let (mut accounts, mut above, mut end, mut is_old) =
            (Vec::new(), seed.build_hasher(), 0, true);
        let names = path[1..].strip_suffix('/').unwrap_or(&path[1..]).split('/');
        for (depth, name) in names.take(DEPTH_MAX).enumerate() {
            let mut open = |kind: usize, text: &mut dyn Iterator<Item = u8>| {
                let mut hash = above;
                hash.write_usize(kind);
                text.for_each(|byte| hash.write_u8(byte));
                accounts.push((hash.finish(), FIRST_DIVISOR + 3 * depth + kind));
            };
            end += 1 + name.len();
            let was_old = |path| {
                tree.get(path)
                    .is_some_and(|it| it.persisted().czxid < self.since)
            };
            if is_old && (end == path.len() || !was_old(&path[..end])) {
                is_old = false;
                open(0, &mut std::iter::empty());
            }
            let name = &name.as_bytes()[..name.len().min(NAME_MAX)];
            open(
                1,
                &mut name.iter().copied().filter(|it| !it.is_ascii_digit()),
            );
            open(2, &mut name.iter().copied());
            above.write(name);
            above.write_u8(b'/');
        }
        Accounts(accounts)
    }

    /// True if all these accounts can take more bytes, while this much of the reserve is left.
    pub(super) fn has_room(&self, accounts: &Accounts, bytes: isize, left: usize) -> bool {
        let mut accounts = accounts.0.iter();
        let left_below = accounts.try_fold(left, |left_here, &(account, divisor)| {
            let balance = self.get(account);
            let share = balance.share(divisor, left_here).min(left / 2);
            let fits = balance.bytes + bytes <= share.cast_signed();
            fits.then(|| balance.passes_on(divisor, left_here))
        });
        let all_fit = left_below.is_some() || mutant!(NewSessionIsForgiven);
        all_fit && !mutant!(FullTreeRefusesAll)
    }

    /// Books a delete, or growth that comes from the reserve.
    pub(super) fn book(&mut self, accounts: &Accounts, mut bytes: isize, mut left: usize) {
        // Shares are handed down from the widest account, and bytes up from the narrowest.
        let steps = Vec::from_iter(accounts.0.iter().map(|&(account, divisor)| {
            let (before, left_here) = (self.get(account), left);
            left = before.passes_on(divisor, left_here);
            (account, divisor, before, left_here)
        }));
        for (account, divisor, before, left) in steps.into_iter().rev() {
            let excess = before.excess_of(bytes, before.share(divisor, left));
            let after = Balance {
                bytes: before.bytes + bytes,
                left_then: before.left_then.max(left),
                excess: before.excess + excess,
            };
            self.undo.push((account, before));
            self.set(account, after);
            bytes -= excess;
        }
    }

    /// Books growth that has found other room. It only uses up credit.
    pub(super) fn spend_credit(&mut self, accounts: &Accounts, bytes: isize) {
        for &(account, _) in &accounts.0 {
            let before = self.get(account);
            if before.bytes < 0 {
                let bytes = (before.bytes + bytes).min(0);
                self.undo.push((account, before));
                self.set(account, Balance { bytes, ..before });
            }
        }
    }

    fn get(&self, account: u64) -> Balance {
        let mut balance = self.balances.get(&account).copied().unwrap_or_default();
        balance.bytes = balance.bytes.max(-self.credit_max.cast_signed());
        balance
    }

    fn set(&mut self, account: u64, balance: Balance) {
        match balance.bytes {
            0 => self.balances.remove(&account),
            _ => self.balances.insert(account, balance),
        };
    }
}

/// The share of all that is new in the root.
const FIRST_DIVISOR: usize = 3;

// These bound the work for one write. Applications differ early in their paths.
const DEPTH_MAX: usize = 6;
const NAME_MAX: usize = 128;

const ACCOUNTS_MAX: usize = 4096;
