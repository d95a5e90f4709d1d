//! The division of a server's memory (docs/reference/memory.md).
//!
//! The tree has a fixed limit. All queues and buffers share what the tree leaves at the moment. So
//! they are generous beside a small tree, and still fit beside a full one. Everything is judged by
//! counted bytes: resident memory lags behind, and would go on refusing writes after a clean-up.

use crate::limits;

/// The memory of one server, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// All that the process may use.
    pub total: usize,
    /// What tree and sessions take now.
    pub tree: usize,
    /// What deleted nodes have left, and only new nodes can use.
    pub vacant: usize,
    /// What no share counts: the kernel's buffers for sockets, and deleted data that snapshots
    /// still need.
    pub beside: usize,
}

/// A use of the memory that the tree leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// Watches, unread answers and events, unfinished requests, identities.
    Clients,
    /// The sockets and tasks of clients.
    Connections,
    /// Writes that wait for their commits.
    Writes,
    /// Nodes that have changed before a snapshot has got to them.
    Snapshots,
    /// Committed transactions that wait for learners.
    Learners,
    /// Transactions that wait for this server's disk.
    Log,
    /// Recent transactions, for learners that return.
    History,
}

impl Share {
    /// All shares.
    pub const ALL: [Self; 7] = [
        Self::Clients,
        Self::Connections,
        Self::Writes,
        Self::Snapshots,
        Self::Learners,
        Self::Log,
        Self::History,
    ];

    /// The name in the metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().0
    }

    /// The name, the number of [`PARTS`], and the size beyond which more would gain nothing. The
    /// remaining parts are the allocator's.
    fn row(self) -> (&'static str, usize, usize) {
        match self {
            Self::Clients => ("clients", 10, usize::MAX),
            Self::Connections => ("connections", 6, usize::MAX),
            Self::Writes => ("writes", 4, WRITE_COPIES * limits::OUTSTANDING_BYTES),
            Self::Snapshots => ("snapshots", 3, usize::MAX),
            Self::Learners => ("learners", 2, limits::LOGGED_DIFF_BYTES),
            Self::Log => ("log", 2, limits::FULL_DISK_BYTES / 2),
            Self::History => ("history", 1, limits::COMMITTED_LOG_BYTES),
        }
    }
}

impl Budget {
    /// The budget beside a tree that has just been loaded.
    #[must_use]
    pub fn new(total: usize, tree: usize) -> Self {
        Self {
            total,
            tree,
            vacant: 0,
            beside: 0,
        }
    }

    /// The budget beside a full tree. It holds whatever the tree's size is.
    #[must_use]
    pub fn tightest(total: usize) -> Self {
        Self::new(total, total)
    }

    /// The size from which the tree may not grow. It is above half of the memory, so every tree
    /// fits that a server could hold twice.
    ///
    /// Vacant memory lowers the limit instead of adding to the tree, so that each delete still
    /// makes room.
    #[must_use]
    pub fn tree_limit(self) -> usize {
        let forgiven = Self::tightest(self.total).slack();
        let vacant = self.vacant.saturating_sub(forgiven);
        self.tree_share().saturating_sub(vacant)
    }

    fn tree_share(self) -> usize {
        self.usable() / 8 * 5
    }

    /// The size of a share now.
    #[must_use]
    pub fn of(self, share: Share) -> usize {
        let (_, parts, most) = share.row();
        let bytes = most.min(self.part() * parts);
        match share == Share::Clients {
            true => bytes.min(self.total / limits::CLIENT_MEMORY_PART as usize),
            false => bytes,
        }
    }

    /// The freed memory that the tree may keep without counting it. It comes from the allocator's
    /// parts.
    #[must_use]
    pub fn slack(self) -> usize {
        2 * self.part()
    }

    fn part(self) -> usize {
        // A tree above its limit must not take the buffers with which it can be cleaned up.
        let most = self.tree_share() + RESERVES * reserve(self.tree_share());
        let left = self.usable() - most.min(self.tree.saturating_add(self.vacant));
        // Nor must sockets take all: the shares that shrink make the server close those that hold
        // the most.
        (left - self.beside.min(left / 4 * 3)) / PARTS
    }

    fn usable(self) -> usize {
        self.total - PROGRAM_BYTES.min(self.total / 2)
    }
}

/// The unit of the room above a tree's limit (`member/prep/tree_memory`).
#[must_use]
pub fn reserve(tree_limit: usize) -> usize {
    tree_limit / 40
}

/// The reserves at which a tree ends. Only if sessions or locks take less than one, they may still
/// get that beyond these.
pub const RESERVES: usize = 3;

/// The memory that an allocation takes. The allocator has steps of 16 bytes, from 128 on four sizes
/// for each doubling, and at last whole pages.
#[inline]
pub(crate) fn allocated(bytes: usize) -> usize {
    let below_step = ((1 << ((bytes | 64).ilog2() - 2)) - 1) % PAGE_BYTES;
    (bytes + below_step) & !below_step
}

const PARTS: usize = 32;

const PAGE_BYTES: usize = 4096;

/// Code, stacks, and the buffers of the log and of snapshots.
const PROGRAM_BYTES: usize = 16 << 20;

/// A write in flight is in memory this often: as a request, as a proposal, and in the log's buffer.
pub const WRITE_COPIES: usize = 3;

/// An idle connection, with its socket in the kernel.
pub const CONNECTION_BYTES: usize = 5 * 1024;

/// A session on the leader, which has the most to remember about it.
pub const SESSION_BYTES: usize = 200;

/// The memory limit for a server whose tree takes this much. It leaves the tree below the alert.
#[must_use]
pub fn advised_limit(tree_bytes: usize) -> usize {
    tree_bytes.saturating_mul(3).max(128 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shares_fit_beside_any_tree_that_is_allowed() {
        for total in [64 << 20, 128 << 20, 1 << 30, 64 << 30] {
            let limit = Budget::tightest(total).tree_limit();
            assert!(2 * limit > total - PROGRAM_BYTES / 2);
            for tree in [0, limit / 2, limit + (RESERVES + 2) * reserve(limit)] {
                let shares = Share::ALL.map(|it| Budget::new(total, tree).of(it));
                assert!(PROGRAM_BYTES + tree + shares.iter().sum::<usize>() < total);
            }
        }
        assert!(Budget::tightest(1 << 30).tree_limit() > (1 << 30) / 10 * 6);
    }

    #[test]
    fn vacant_memory_and_sockets_come_out_of_the_shares() {
        let plain = Budget::new(128 << 20, 40 << 20);
        let sum = |budget: Budget| Share::ALL.map(|it| budget.of(it)).iter().sum::<usize>();
        for (vacant, beside) in [(30 << 20, 0), (0, 40 << 20), (20 << 20, 20 << 20)] {
            let budget = Budget {
                vacant,
                beside,
                ..plain
            };
            assert!(PROGRAM_BYTES + plain.tree + vacant + beside + sum(budget) < plain.total);
            assert_eq!(budget.tree_limit() < plain.tree_limit(), vacant > 0);
        }
    }

    #[test]
    fn the_advised_limit_stays_below_the_alert() {
        let alerts = |memory: usize, data: usize| {
            let limit = Budget::tightest(memory).tree_limit();
            let (bytes, limit) = (data as u64, limit as u64);
            zoo::usage::Fill { bytes, limit }.is_nearly_full()
        };
        let page = include_str!("../../../docs/reference/memory.md");
        assert!(page.contains("**three times what its data takes**, and at least 128 MiB"));
        assert!((1..20_000).all(|mib| !alerts(advised_limit(mib << 20), mib << 20)));
        assert!(alerts(1024 << 20, 512 << 20));
    }

    #[test]
    fn allocations_are_rounded_up_to_the_allocators_sizes() {
        assert_eq!(
            [0, 9, 128, 129, 4097, 200_000].map(allocated),
            [0, 16, 128, 160, 5120, 200_704]
        );
    }
}
