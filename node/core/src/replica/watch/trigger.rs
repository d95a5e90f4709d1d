//! Triggers watches by the changes of a transaction.

use std::collections::BTreeSet;

use super::{
    CHILD, CHILD_TABLE, ConnectionId, DATA, DATA_TABLE, Fired, RECURSIVE, SILENCED_CHILD,
    SILENCED_CREATION, SILENCED_DATA, WatchTable,
};
use crate::limits;
use crate::proto::client::EventType;
use crate::proto::data::AclList;
use crate::replica::path;
use crate::replica::tree::{Change, ChangeKind};

impl WatchTable {
    /// Appends the events that a transaction's changes trigger to `fired`, in order. `may_read`
    /// tells whether a connection may read a node with this ACL and path. If it may not, it gets no
    /// event, and its one-time watch is used up, as with Apache. Only if it has restored watches,
    /// and so may be about to log in, is the watch [silenced](super::restored) instead.
    pub fn trigger(
        &mut self,
        changes: &[Change],
        mut may_read: impl FnMut(ConnectionId, &AclList, &str) -> bool,
        fired: &mut Vec<Fired>,
    ) {
        if self.by_id.is_empty() {
            return;
        }
        for change in changes {
            let (path, acl) = (&*change.path, &change.acl);
            let (event, mode) = match change.kind {
                ChangeKind::Created => (EventType::NodeCreated, SILENCED_CREATION),
                ChangeKind::DataChanged => (EventType::NodeDataChanged, SILENCED_DATA),
                ChangeKind::Deleted => (EventType::NodeDeleted, SILENCED_DATA),
            };
            let (at, mut spent) = (self.find(path), [Vec::new(), Vec::new()]);
            let heard = self.take(at, path, DATA_TABLE, &mut spent[0]);
            let mut denied = self.fire(event, path, &heard, acl, &mut may_read, fired);
            if change.kind == ChangeKind::Deleted {
                let mut child = self.take(at, path, CHILD_TABLE, &mut spent[1]);
                child.retain(|slot| heard.binary_search(slot).is_err());
                denied.extend(self.fire(event, path, &child, acl, &mut may_read, fired));
                denied.sort_unstable();
            }
            self.silence(path, mode, &spent[0], &denied);
            self.silence(path, SILENCED_CHILD, &spent[1], &denied);
            if change.kind != ChangeKind::DataChanged && self.child > 0 {
                let (parent, acl) = (path::parent(path), &change.parent_acl);
                let mut spent = Vec::new();
                let heard = self.take(self.find(parent), parent, CHILD_TABLE, &mut spent);
                let event = EventType::NodeChildrenChanged;
                let denied = self.fire(event, parent, &heard, acl, &mut may_read, fired);
                self.silence(parent, SILENCED_CHILD, &spent, &denied);
            }
        }
        self.release_idle();
    }

    /// Gives back the `spent` watches of the connections that were `denied` their event. Both lists
    /// are sorted.
    #[inline]
    fn silence(&mut self, path: &str, mode: u8, spent: &[u32], denied: &[u32]) {
        for slot in denied {
            if spent.binary_search(slot).is_ok() {
                self.give_modes(*slot, path, mode);
            }
        }
    }

    /// The connections that these changes would send an event to. If finding them takes too long,
    /// all that have a watch. Their watches stay: there can be millions, so they are removed in
    /// parts when the connections have closed.
    pub fn concerned(&self, changes: &[Change]) -> Vec<ConnectionId> {
        if changes.is_empty() {
            return Vec::new();
        }
        let (mut is_hit, mut examined) = (vec![false; self.connections.len()], 0);
        let mut done = BTreeSet::<(u32, u8)>::new();
        for Change { kind, path, .. } in changes {
            let (own, parents) = match kind {
                ChangeKind::Created => (DATA_TABLE, CHILD_TABLE),
                ChangeKind::DataChanged => (DATA_TABLE, 0),
                ChangeKind::Deleted => (DATA_TABLE | CHILD_TABLE, CHILD_TABLE),
            };
            let mut places: Vec<_> = self
                .find_ancestors(path, |at| !done.contains(&(at, RECURSIVE)))
                .into_iter()
                .map(|at| (at, RECURSIVE))
                .collect();
            places.extend(self.find(path).map(|at| (at, own)));
            places.extend(self.find(path::parent(path)).map(|at| (at, parents)));
            places.retain(|place| done.insert(*place));
            for (at, modes) in places {
                let watchers = &self.watched[at].watchers;
                examined += watchers.len() as u64;
                if examined > limits::TRANSACTION_WATCHES {
                    return self.by_id.keys().copied().collect();
                }
                for watcher in watchers {
                    is_hit[watcher.connection as usize] |= watcher.modes & modes != 0;
                }
            }
        }
        let hit = self.connections.iter().zip(is_hit).filter(|(_, is)| *is);
        hit.map(|(watching, _)| watching.id).collect()
    }

    /// Returns those of `heard` that may not read.
    fn fire(
        &self,
        event: EventType,
        path: &str,
        heard: &[u32],
        acl: &AclList,
        may_read: &mut impl FnMut(ConnectionId, &AclList, &str) -> bool,
        fired: &mut Vec<Fired>,
    ) -> Vec<u32> {
        let (mut connections, mut denied) = (Vec::new(), Vec::new());
        for slot in heard {
            match &self.connections[*slot as usize] {
                it if it.has_ended => {}
                it if may_read(it.id, acl, path) => connections.push(it.id),
                _ => denied.push(*slot),
            }
        }
        if !connections.is_empty() {
            fired.push(Fired {
                event,
                path: path.to_owned(),
                connections,
            });
        }
        denied
    }

    /// Returns the connections that an event in a table reaches, sorted, and removes their one-time
    /// watches there. Connections without any watch left keep their slot until
    /// [`release_idle`](Self::release_idle). `at` is where the path was found. The event before may
    /// have left it vacant. Those with restored watches that lose a one-time watch are also added
    /// to `spent`.
    fn take(&mut self, at: Option<u32>, path: &str, table: u8, spent: &mut Vec<u32>) -> Vec<u32> {
        let mut heard = Vec::new();
        if let Some(at) = at.filter(|at| !self.watched[*at].watchers.is_empty()) {
            self.examined += self.watched[at].watchers.len() as u64;
            self.take_from_all(at, |watcher, watching| {
                if watcher.modes & table != 0 {
                    heard.push(watcher.connection);
                }
                if watching.restored.is_some() && watcher.modes & table & (DATA | CHILD) != 0 {
                    spent.push(watcher.connection);
                }
                table & (DATA | CHILD)
            });
        }
        if table == DATA_TABLE && self.recursive > 0 && path != "/" {
            for at in self.find_ancestors(path::parent(path), |_| true) {
                let watched = &self.watched[at];
                self.examined += (watched.watchers.len() + watched.path.len() / 64) as u64;
                let watchers = watched.watchers.iter();
                let recursive = watchers.filter(|watcher| watcher.modes & RECURSIVE != 0);
                heard.extend(recursive.map(|watcher| watcher.connection));
            }
            self.examined += (heard.len() * (limits::RECURSIVE_WATCH_WEIGHT - 1)) as u64;
            heard.sort_unstable();
            heard.dedup();
        }
        heard
    }

    /// Frees the slots of connections that have no watch left.
    pub(super) fn release_idle(&mut self) {
        for slot in std::mem::take(&mut self.idle) {
            let watching = &self.connections[slot as usize];
            // Its last watch may have come back silenced.
            if watching.paths.is_empty() {
                self.by_id.remove(&watching.id);
                self.free_connections.push(slot);
            }
        }
    }
}
