//! Restores the watches of a client that reconnects (`setWatches`), and keeps the events that it
//! may not hear yet.
//!
//! A client may restore its watches before it logs in. An event about a node that it may not read
//! would tell a stranger about that node, and to drop the event would cost the owner a watch. So
//! the one-time watch stays, marked as *silenced*:
//!
//! ```text
//!   setWatches ──unchanged──► armed ──a change that it may read──► event
//!       │                       │ a change that it may not read      ▲
//!       └─changed, unreadable─► silenced ──a login that may read─────┘
//! ```
//!
//! `checkWatches` and `removeWatches` treat both states alike, because the difference would tell
//! when the node has changed. Persistent watches need none of this: they never hear of the time
//! before a client is back.

use std::collections::BTreeSet;

use super::{
    ConnectionId, SILENCED, SILENCED_CHILD, SILENCED_CREATION, SILENCED_DATA, WatchKind, WatchTable,
};
use crate::limits;
use crate::proto::client::{EventType, SetWatches};
use crate::replica::tree::{DataTree, Node};

/// What a connection has beside its watches, once it has restored some.
#[derive(Debug, Default)]
pub(super) struct Restored {
    /// The paths at which it has silenced watches.
    pub(super) silenced: BTreeSet<u32>,
    /// The first of them that is due for another check.
    due_from: Option<u32>,
    /// True if it has restored a one-time watch on a node that it could not read.
    has_closed: bool,
}

/// Whether a client may read a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Open,
    Closed,
    /// This step has checked as many ACLs as it may.
    Unchecked,
}

impl WatchTable {
    /// Registers the watches of a reconnecting client (`setWatches2`). Where it has missed a change
    /// that it may read, returns the event instead. A missing node is no secret, because `exists`
    /// tells everybody of it.
    pub(crate) fn set_watches(
        &mut self,
        tree: &DataTree,
        connection: ConnectionId,
        watches: &SetWatches,
        [persistent, recursive]: [&[String]; 2],
        mut access: impl FnMut(Node<'_>) -> Access,
    ) -> Vec<(EventType, String)> {
        let since = watches.relative_zxid;
        let (mut missed, mut tree) = (Vec::new(), tree.finder());
        let (mut has_closed, mut has_unchecked) = (false, false);
        for (mode, paths) in [
            (SILENCED_DATA, &watches.data),
            (SILENCED_CREATION, &watches.exist),
            (SILENCED_CHILD, &watches.child),
        ] {
            for path in paths {
                let node = tree.get(path);
                let is_unchanged = node.is_some_and(|node| match mode {
                    SILENCED_DATA => node.persisted().mzxid <= since,
                    SILENCED_CHILD => node.persisted().pzxid <= since,
                    _ => false,
                });
                let access = node.map_or(Access::Open, &mut access);
                has_closed |= access != Access::Open;
                has_unchecked |= access == Access::Unchecked;
                match event_of(mode, node.is_some()).filter(|_| !is_unchanged) {
                    None => self.add_modes(connection, path, kind_of(mode).modes()),
                    Some(event) if access == Access::Open => missed.push((event, path.clone())),
                    Some(_) => self.add_modes(connection, path, mode),
                }
            }
        }
        for path in persistent {
            self.add(connection, path, WatchKind::Persistent);
        }
        for path in recursive {
            self.add(connection, path, WatchKind::Recursive);
        }
        if let Some(slot) = self.by_id.get(&connection) {
            let restored = &mut self.connections[*slot as usize].restored;
            restored.get_or_insert_default().has_closed |= has_closed;
        }
        if has_unchecked {
            self.check_again(connection);
        }
        missed
    }

    /// True if a connection has restored a one-time watch on a node that it could not read, whether
    /// that had changed or not.
    pub(crate) fn has_closed(&self, connection: ConnectionId) -> bool {
        self.restored(connection).is_some_and(|it| it.has_closed)
    }

    /// Makes a connection's silenced watches due for another check, as after a login.
    pub fn check_again(&mut self, connection: ConnectionId) {
        if let Some(restored) = self.restored_mut(connection) {
            restored.due_from = restored.silenced.first().copied();
        }
    }

    /// True if some of a connection's silenced watches are due for a check.
    #[must_use]
    pub fn has_due(&self, connection: ConnectionId) -> bool {
        self.restored(connection)
            .is_some_and(|it| it.due_from.is_some())
    }

    /// Checks about as many of them as one part of a `setWatches` has, and returns the events that
    /// the client may hear now. `access` gets each path, with its node if there is one.
    pub(crate) fn check_due(
        &mut self,
        tree: &DataTree,
        connection: ConnectionId,
        mut access: impl FnMut(&str, Option<Node<'_>>) -> Access,
    ) -> Vec<(EventType, String)> {
        let (mut missed, mut bytes) = (Vec::new(), 0);
        while bytes < limits::LARGE_REQUEST_BYTES
            && let Some(at) = self.next_due(connection)
        {
            let path = self.watched[at].path.to_string();
            let node = tree.get(&path);
            let access = access(&path, node);
            if access == Access::Unchecked {
                break;
            }
            bytes += 4 + path.len();
            if let Some(restored) = self.restored_mut(connection) {
                restored.due_from = Some(at + 1);
            }
            if access == Access::Closed {
                continue;
            }
            for mode in [SILENCED_DATA, SILENCED_CREATION, SILENCED_CHILD] {
                if self.has_modes(connection, &path, mode) {
                    match event_of(mode, node.is_some()) {
                        Some(event) => missed.push((event, path.clone())),
                        None => self.add(connection, &path, kind_of(mode)),
                    }
                }
            }
            self.remove_modes(connection, &path, SILENCED);
        }
        missed
    }

    fn next_due(&mut self, connection: ConnectionId) -> Option<u32> {
        let restored = self.restored_mut(connection)?;
        let from = restored.due_from?;
        restored.due_from = restored.silenced.range(from..).next().copied();
        restored.due_from
    }

    fn restored(&self, connection: ConnectionId) -> Option<&Restored> {
        let slot = *self.by_id.get(&connection)?;
        self.connections[slot as usize].restored.as_deref()
    }

    fn restored_mut(&mut self, connection: ConnectionId) -> Option<&mut Restored> {
        let slot = *self.by_id.get(&connection)?;
        self.connections[slot as usize].restored.as_deref_mut()
    }
}

/// The event for a watch that has missed a change, by whether its node exists now. `None` if it
/// goes on waiting.
fn event_of(mode: u8, exists: bool) -> Option<EventType> {
    match (mode, exists) {
        (SILENCED_CREATION, false) => None,
        (SILENCED_CREATION, true) => Some(EventType::NodeCreated),
        (_, false) => Some(EventType::NodeDeleted),
        (SILENCED_CHILD, true) => Some(EventType::NodeChildrenChanged),
        (_, true) => Some(EventType::NodeDataChanged),
    }
}

fn kind_of(mode: u8) -> WatchKind {
    match mode {
        SILENCED_CHILD => WatchKind::Child,
        _ => WatchKind::Data,
    }
}
