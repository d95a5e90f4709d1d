//! Hands out the shares of the [`Budget`] as the tree grows and shrinks, and keeps what waits for
//! the disk within its share.

use std::time::{Duration, Instant};

use node_core::budget::{Budget, CONNECTION_BYTES, Share, WRITE_COPIES};
use tokio::sync::oneshot;
use zoo::usage::Fill;

use super::Driver;
use crate::status::MemoryUse;

pub(super) struct Memory {
    pub(super) budget: Budget,
    /// Readers of links that wait until the disk has caught up.
    pub(super) waiting: Vec<oneshot::Sender<()>>,
    /// The next time to tell people of the state.
    reports_at: Instant,
    warned_at: Option<Instant>,
    /// The tree's largest size since this has last asked for a snapshot.
    peak: usize,
    /// When the tree last became clearly smaller, and its size since.
    shrunk: (Instant, usize),
}

impl Memory {
    pub(super) fn new(budget: Budget, peak: usize) -> Self {
        Self {
            budget,
            waiting: Vec::new(),
            reports_at: Instant::now(),
            warned_at: None,
            peak,
            shrunk: (Instant::now(), peak),
        }
    }
}

impl Driver {
    pub(super) fn resize(&mut self, total: usize) {
        let before = std::mem::replace(&mut self.memory.budget.total, total);
        tracing::info!(
            bytes = total,
            before,
            "this server's memory limit has changed"
        );
        self.divide_memory();
    }

    /// Follows the tree's size and the disk, after each batch.
    pub(super) fn watch_the_memory(&mut self, now: Instant) {
        let (budget, replica) = (self.memory.budget, self.shared.replica.read());
        let (tree, has_holes) = (
            replica.memory_bytes(),
            replica.tree().needs_compaction(budget.slack()),
        );
        drop(replica);
        if has_holes {
            self.shared.replica.write().compact(budget.slack());
        }
        if budget.tree.abs_diff(tree) > budget.total / STEPS || now >= self.memory.reports_at {
            self.divide_memory();
        }
        if !self.memory.waiting.is_empty() && self.has_room_for_log() {
            self.memory.waiting.clear();
        }
    }

    /// False while the transactions that wait for the disk take all of their share. The others can
    /// commit without this server, so nothing else would stop them from coming.
    pub(super) fn has_room_for_log(&self) -> bool {
        self.unlogged_bytes() <= self.memory.budget.of(Share::Log)
    }

    fn unlogged_bytes(&self) -> usize {
        self.server.log().waiting_bytes()
            + self
                .disk
                .as_ref()
                .map_or(0, |it| it.log_stats().queued_bytes())
    }

    pub(super) fn divide_memory(&mut self) {
        let (shared, settings) = (&self.shared, &self.shared.config.sessions);
        let (budget, replica) = (&mut self.memory.budget, shared.replica.read());
        budget.tree = replica.memory_bytes();
        budget.vacant = replica.tree().vacant_bytes();
        budget.beside = shared.memory.in_sockets();
        let copies = replica.tree().copied_bytes();
        budget.beside += copies.saturating_sub(budget.of(Share::Snapshots));
        drop(replica);
        self.memory.reports_at = Instant::now() + REPORT_EVERY;
        let budget = self.memory.budget;
        shared.memory.set_limit(
            settings
                .client_memory
                .map_or(budget.of(Share::Clients), |it| it as usize),
        );
        shared
            .intake
            .outstanding
            .set_limit(budget.of(Share::Writes) / WRITE_COPIES);
        if settings.enforces_memory {
            shared
                .intake
                .admission
                .fit(budget.of(Share::Connections) / CONNECTION_BYTES);
        }
        self.links.set_budget(budget);
        self.server.limit_memory(
            budget.of(Share::History),
            settings.enforces_memory.then_some(budget.tree_limit()),
        );
        let peer = self.server.member().peer();
        let used = MemoryUse {
            budget,
            tree_limit: peer.tree_limit(),
            history: peer.history_bytes(),
            learners: self.links.bytes(),
        };
        shared.status.lock().memory = used;
        self.warn_if_nearly_full(used.tree_limit.unwrap_or(budget.tree_limit()));
        self.replace_outgrown_snapshot();
    }

    /// True if a start would need much more memory than the tree takes now, because it loads what
    /// was deleted since the last snapshot. The limit may be lowered to fit the tree, and then
    /// every start would be killed.
    pub(super) fn has_shrunk(&self) -> bool {
        let tree = self.shared.replica.read().memory_bytes();
        self.disk.is_some() && self.memory.peak > tree + tree / 8 + SHRUNK_BYTES
    }

    /// Takes a snapshot once a clean-up is over.
    fn replace_outgrown_snapshot(&mut self) {
        let (now, tree) = (Instant::now(), self.memory.budget.tree);
        self.memory.peak = self.memory.peak.max(tree);
        let (at, size) = &mut self.memory.shrunk;
        if tree + SHRUNK_BYTES / 8 < *size {
            (*at, *size) = (now, tree);
        }
        *size = tree.max(*size);
        if now - *at >= SHRUNK_FOR && self.has_shrunk() {
            self.memory.peak = tree;
            self.server.request_snapshot();
        }
    }

    fn warn_if_nearly_full(&mut self, limit: usize) {
        let fill = Fill {
            bytes: self.memory.budget.tree as u64,
            limit: limit as u64,
        };
        if fill.is_nearly_full()
            && self
                .memory
                .warned_at
                .is_none_or(|at| at.elapsed() >= WARN_EVERY)
        {
            self.memory.warned_at = Some(Instant::now());
            let path = self.shared.replica.read().tree().largest_subtree();
            let largest_subtree =
                &path[..path.floor_char_boundary(node_core::limits::LOGGED_CHARACTERS)];
            tracing::warn!(
                largest_subtree,
                "memory is filling up: the data takes {fill}. Delete nodes, or raise the memory limit. See the runbook ZooKeeperMemoryFillingUp"
            );
        }
    }
}

/// The shares follow the tree in this many steps of the whole memory.
const STEPS: usize = 256;

/// A start has this much to spare, because it has no clients.
const SHRUNK_BYTES: usize = 4 << 20;
const SHRUNK_FOR: Duration = Duration::from_secs(1);

const REPORT_EVERY: Duration = Duration::from_millis(200);
const WARN_EVERY: Duration = Duration::from_secs(300);
