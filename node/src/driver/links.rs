//! The open connections to other servers on the quorum port.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context;
use node_core::budget::{Budget, Share};
use node_core::limits;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::quorum::Packet;

use crate::backlog::BacklogReader;
use crate::inbox::{Message, Received, Report};
use crate::link::{CatchUp, Lag, Link};
use crate::storage::snapshot::received::ReceivedFile;

/// The open connections; see the module.
pub(super) struct Links {
    open: BTreeMap<LinkId, Arc<Link>>,
    /// Links with queued packets, whose writers are woken at the end of the batch.
    awake: Vec<LinkId>,
    /// Snapshots that have arrived and are not installed yet.
    received: BTreeMap<LinkId, Box<Received>>,
    report: Report,
    allowed: Lag,
}

impl Links {
    pub(super) fn new(report: Report, budget: Budget) -> Self {
        Self {
            open: BTreeMap::new(),
            awake: Vec::new(),
            received: BTreeMap::new(),
            report,
            allowed: allowed_lag(budget, 1),
        }
    }

    pub(super) fn set_budget(&mut self, budget: Budget) {
        self.allowed = allowed_lag(budget, self.open.len());
    }

    /// The memory of all queues. Large transactions count for each, although they are shared.
    pub(super) fn bytes(&self) -> usize {
        self.open.values().map(|link| link.bytes()).sum()
    }

    pub(super) fn opened(&mut self, id: LinkId, link: Arc<Link>) {
        self.open.insert(id, link);
    }

    pub(super) fn ended(&mut self, id: LinkId) {
        self.open.remove(&id);
        self.received.remove(&id);
    }

    pub(super) fn close(&self, id: LinkId) {
        if let Some(link) = self.open.get(&id) {
            link.close();
        }
    }

    /// True if a link was closed whose other side may not have received everything.
    pub(super) fn are_closing(&self) -> bool {
        self.open.values().any(|link| link.is_closing())
    }

    /// Returns false if the queue is full. That ends the connection, so that a learner synchronizes
    /// again.
    pub(super) fn send(&mut self, id: LinkId, packet: &Packet) -> bool {
        let Some(link) = self.open.get(&id) else {
            return true;
        };
        if link.push(packet, self.allowed) {
            self.wake_later(id);
            return true;
        }
        link.close();
        self.open.remove(&id);
        self.report.send(Message::Peer(Input::LinkDown(id)));
        false
    }

    pub(super) fn send_catch_up(&mut self, id: LinkId, catch_up: CatchUp) {
        if let Some(link) = self.open.get(&id) {
            link.push_catch_up(catch_up);
            self.wake_later(id);
        }
    }

    pub(super) fn send_backlog(&mut self, id: LinkId, backlog: BacklogReader) {
        if let Some(link) = self.open.get(&id) {
            link.push_backlog(backlog);
            self.wake_later(id);
        }
    }

    fn wake_later(&mut self, id: LinkId) {
        if !self.awake.contains(&id) {
            self.awake.push(id);
        }
    }

    /// Lets the writers send what was queued.
    pub(super) fn wake(&mut self) {
        for id in self.awake.drain(..) {
            if let Some(link) = self.open.get(&id) {
                link.wake();
            }
        }
    }

    /// Keeps a snapshot until the peer asks to install it.
    pub(super) fn keep_snapshot(&mut self, id: LinkId, received: Box<Received>) {
        self.received.insert(id, received);
    }

    pub(super) fn take_copy(&mut self, id: LinkId) -> Option<ReceivedFile> {
        match &mut **self.received.get_mut(&id)? {
            Received::Loaded(_, copy) => copy.take(),
            Received::Spooled(..) => None,
        }
    }

    pub(super) fn take_snapshot(&mut self, id: LinkId) -> anyhow::Result<Received> {
        let received = self.received.remove(&id);
        received
            .map(|received| *received)
            .context("the snapshot to install has never arrived")
    }
}

fn allowed_lag(budget: Budget, links: usize) -> Lag {
    Lag {
        in_memory: limits::LINK_KEPT_BYTES.max(budget.of(Share::Learners) / links.max(1)),
        // Beyond the size of the tree, a snapshot is the shorter way.
        in_all: limits::LEARNER_QUEUE_BYTES.max(budget.tree),
    }
}
