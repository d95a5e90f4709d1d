//! The table of watches, indexed by path and by connection.

use std::collections::{BTreeMap, BTreeSet};

use super::restored::Restored;
use super::{
    CHILD, ConnectionId, DATA_PERSISTENT, RECURSIVE, SHOWN_CHILD, SHOWN_DATA, SILENCED,
    WatchCounts, WatchKind, WatcherType,
};
use crate::hash::Seed;
use crate::limits;
use crate::replica::index::Index;
use crate::replica::slab::Slab;

/// A connection's slot and its modes at a path.
#[derive(Clone, Copy, Debug)]
pub(super) struct Watcher {
    pub(super) connection: u32,
    pub(super) modes: u8,
}

/// A watched path. Vacant when nobody watches it.
#[derive(Debug, Default)]
pub(super) struct Watched {
    pub(super) path: Box<str>,
    /// Sorted by connection.
    pub(super) watchers: Vec<Watcher>,
    /// The number of those in the data table.
    data: usize,
}

/// A connection and the paths that it watches.
#[derive(Debug)]
pub(super) struct Watching {
    pub(super) id: ConnectionId,
    pub(super) paths: BTreeSet<u32>,
    /// True if its watches only wait to be removed.
    pub(super) has_ended: bool,
    /// `None` unless it has restored watches.
    pub(super) restored: Option<Box<Restored>>,
    /// Estimated memory of its watches.
    bytes: usize,
    /// The number of its paths in the data table.
    data: usize,
}

/// All watches of this server.
#[derive(Debug, Default)]
pub struct WatchTable {
    seed: Seed,
    pub(super) watched: Slab<Watched>,
    by_path: Index<u32>,
    pub(super) connections: Vec<Watching>,
    pub(super) free_connections: Vec<u32>,
    pub(super) by_id: BTreeMap<ConnectionId, u32>,
    /// Connections that have ended, and may still have watches.
    ended: BTreeSet<ConnectionId>,
    /// The bytes of their watches that were removed for new ones, beyond what those needed.
    removed_ahead: usize,
    /// Pairs with a recursive mode. If there are none, no ancestor needs to be looked up.
    pub(super) recursive: usize,
    pub(super) data: usize,
    pub(super) child: usize,
    /// Paths with a watch in the data table.
    data_paths: usize,
    /// Connections that a trigger has left without watches.
    pub(super) idle: Vec<u32>,
    /// See [`examined`](Self::examined).
    pub(super) examined: u64,
}

impl WatchTable {
    /// An empty table.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty table with seeded hashing: clients choose the paths, and must not be able to
    /// provoke collisions.
    #[must_use]
    pub fn with_seed(seed: Seed) -> Self {
        Self {
            seed,
            ..Self::default()
        }
    }

    /// Registers a watch. Kinds at the same path coexist.
    pub fn add(&mut self, connection: ConnectionId, path: &str, kind: WatchKind) {
        self.add_modes(connection, path, kind.modes());
    }

    pub(super) fn add_modes(&mut self, connection: ConnectionId, path: &str, modes: u8) {
        let slot = self.connection_slot(connection);
        if self.give_modes(slot, path, modes) {
            self.make_room(2 * (limits::WATCH_BYTES + path.len()));
        }
    }

    /// Returns true if the connection had no watch at this path.
    pub(super) fn give_modes(&mut self, slot: u32, path: &str, modes: u8) -> bool {
        let at = self.watch_path(path);
        let watchers = &mut self.watched[at].watchers;
        let found = watchers.binary_search_by_key(&slot, |watcher| watcher.connection);
        let place = found.unwrap_or_else(|place| {
            let (connection, modes) = (slot, 0);
            watchers.insert(place, Watcher { connection, modes });
            place
        });
        let before = watchers[place].modes;
        let after = before | modes;
        watchers[place].modes = after;
        self.note_change(at, slot, before, after);
        before == 0
    }

    /// Removes watches of ended connections. Those count towards no limit, so they must go faster
    /// than others come.
    fn make_room(&mut self, bytes: usize) {
        while self.removed_ahead < bytes
            && let Some(at) = self.next_of_ended()
        {
            let each = limits::WATCH_BYTES + self.watched[at].path.len();
            self.removed_ahead += each * self.remove_ended_at(at);
        }
        self.removed_ahead = self.removed_ahead.saturating_sub(bytes);
    }

    fn watch_path(&mut self, path: &str) -> u32 {
        if let Some(at) = self.find(path) {
            return at;
        }
        let watched = Watched {
            path: path.into(),
            ..Watched::default()
        };
        let at = self.watched.insert(watched);
        self.by_path.insert(self.seed.of_path(path), at);
        at
    }

    /// True if nothing is watched.
    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.watched.iter().all(|watched| watched.path.is_empty())
    }

    pub(super) fn find(&self, path: &str) -> Option<u32> {
        self.find_hashed(path, self.seed.of_path(path), |_| true)
    }

    fn find_hashed(&self, path: &str, hash: u64, wanted: impl Fn(u32) -> bool) -> Option<u32> {
        let is_it = |at: u32| wanted(at) && *self.watched[at].path == *path;
        self.by_path.find(hash, is_it)
    }

    /// The watched ones among `path` and its ancestors. The paths of those that are not wanted are
    /// not even compared.
    pub(super) fn find_ancestors(&self, path: &str, wanted: impl Fn(u32) -> bool) -> Vec<u32> {
        let ancestors = self.seed.of_ancestors(path).into_iter();
        ancestors
            .filter_map(|(path, hash)| self.find_hashed(path, hash, &wanted))
            .collect()
    }

    /// The work of all triggers so far, in watches. A long path counts as several.
    pub(crate) fn examined(&self) -> u64 {
        self.examined
    }

    fn connection_slot(&mut self, id: ConnectionId) -> u32 {
        if let Some(slot) = self.by_id.get(&id) {
            return *slot;
        }
        let watching = Watching {
            id,
            paths: BTreeSet::new(),
            has_ended: false,
            restored: None,
            bytes: 0,
            data: 0,
        };
        let slot = match self.free_connections.pop() {
            Some(slot) => {
                self.connections[slot as usize] = watching;
                slot
            }
            None => {
                self.connections.push(watching);
                (self.connections.len() - 1) as u32
            }
        };
        self.by_id.insert(id, slot);
        slot
    }

    /// Updates the counts and the connection's paths, after its modes at a path have changed.
    fn note_change(&mut self, at: u32, slot: u32, before: u8, after: u8) {
        if before == after {
            return;
        }
        let step = |count: &mut usize, modes: u8| match (before & modes != 0, after & modes != 0) {
            (false, true) => *count += 1,
            (true, false) => *count -= 1,
            _ => {}
        };
        step(&mut self.data, SHOWN_DATA);
        step(&mut self.child, SHOWN_CHILD);
        step(&mut self.recursive, RECURSIVE);
        let (watched, watching) = (&mut self.watched[at], &mut self.connections[slot as usize]);
        step(&mut watching.data, SHOWN_DATA);
        self.data_paths -= usize::from(watched.data > 0);
        step(&mut watched.data, SHOWN_DATA);
        self.data_paths += usize::from(watched.data > 0);
        if (before | after) & SILENCED != 0 {
            let silenced = &mut watching.restored.get_or_insert_default().silenced;
            match after & SILENCED {
                0 => silenced.remove(&at),
                _ => silenced.insert(at),
            };
        }
        let bytes = limits::WATCH_BYTES + watched.path.len();
        if before == 0 {
            watching.paths.insert(at);
            watching.bytes += bytes;
        } else if after == 0 {
            watching.paths.remove(&at);
            watching.bytes -= bytes;
            self.idle.extend(watching.paths.is_empty().then_some(slot));
        }
    }

    /// Removes modes from a connection at a path. Returns true if it had one of them.
    fn take_modes(&mut self, at: u32, slot: u32, modes: u8) -> bool {
        let watchers = &mut self.watched[at].watchers;
        let found = watchers.binary_search_by_key(&slot, |watcher| watcher.connection);
        let Ok(place) = found else { return false };
        let before = watchers[place].modes;
        let after = before & !modes;
        watchers[place].modes = after;
        if after == 0 {
            watchers.remove(place);
        }
        self.note_change(at, slot, before, after);
        self.forget_path_if_unwatched(at);
        self.release_idle();
        before != after
    }

    fn forget_path_if_unwatched(&mut self, at: u32) {
        let watched = &mut self.watched[at];
        if !watched.watchers.is_empty() {
            // Spare capacity is charged to no connection, so free it. Shrinking in place would
            // fragment the heap.
            if watched.watchers.capacity() > 4 * watched.watchers.len() {
                watched.watchers = watched.watchers.to_vec();
            }
            return;
        }
        let hash = self.seed.of_path(&watched.path);
        if self.by_path.remove(hash, at).is_some() {
            self.watched.remove(at, Watched::default());
        }
    }

    /// Notes that a connection has ended. It gets no more events, and each watch that others add
    /// removes some of its own.
    pub fn end(&mut self, id: ConnectionId) {
        if let Some(slot) = self.by_id.get(&id) {
            self.connections[*slot as usize].has_ended = true;
            self.ended.insert(id);
        }
    }

    /// True if connections that have ended may still have watches.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        !self.ended.is_empty()
    }

    /// Removes about `most` watches of ended connections. A long or much watched path counts as
    /// several. There can be millions, and no events go out while this runs.
    pub fn remove_ended(&mut self, most: usize) {
        let mut work = 0;
        while work < most
            && let Some(at) = self.next_of_ended()
        {
            let Watched { path, watchers, .. } = &self.watched[at];
            work += (path.len() + watchers.len()) / limits::LONG_TEXT_BYTES;
            work += self.remove_ended_at(at);
        }
    }

    /// A path that an ended connection watches.
    fn next_of_ended(&mut self) -> Option<u32> {
        loop {
            if let Some(slot) = self.by_id.get(self.ended.first()?) {
                return self.connections[*slot as usize].paths.first().copied();
            }
            self.ended.pop_first();
        }
    }

    /// Removes all ended connections from a path, and returns their number. To remove one at a time
    /// would move all others each time.
    fn remove_ended_at(&mut self, at: u32) -> usize {
        let before = self.watched[at].watchers.len();
        self.take_from_all(at, |_, it| if it.has_ended { u8::MAX } else { 0 });
        self.release_idle();
        before - self.watched[at].watchers.len()
    }

    /// Removes the `modes` of each watcher of a path. Connections without any watch left become
    /// `idle`.
    pub(super) fn take_from_all(
        &mut self,
        at: u32,
        mut modes: impl FnMut(Watcher, &Watching) -> u8,
    ) {
        let mut watchers = std::mem::take(&mut self.watched[at].watchers);
        watchers.retain_mut(|watcher| {
            let (slot, before) = (watcher.connection, watcher.modes);
            watcher.modes &= !modes(*watcher, &self.connections[slot as usize]);
            self.note_change(at, slot, before, watcher.modes);
            watcher.modes != 0
        });
        self.watched[at].watchers = watchers;
        self.forget_path_if_unwatched(at);
    }

    /// Removes all watches of a connection that has closed, at once.
    pub fn remove_connection(&mut self, id: ConnectionId) {
        self.end(id);
        self.remove_ended(usize::MAX);
    }

    /// Estimated memory of a connection's watches, including their paths, which may be long.
    #[must_use]
    pub fn bytes(&self, connection: ConnectionId) -> usize {
        let slot = self.by_id.get(&connection);
        slot.map_or(0, |slot| self.connections[*slot as usize].bytes)
    }

    /// The number of paths that a connection watches.
    #[must_use]
    pub fn paths_of(&self, connection: ConnectionId) -> usize {
        let slot = self.by_id.get(&connection);
        slot.map_or(0, |slot| self.connections[*slot as usize].paths.len())
    }

    /// True if a connection has such a watch (`checkWatches`).
    #[must_use]
    pub fn has(&self, connection: ConnectionId, path: &str, watcher_type: WatcherType) -> bool {
        let modes = match watcher_type {
            WatcherType::Persistent => DATA_PERSISTENT,
            other => other.modes(),
        };
        self.has_modes(connection, path, modes)
    }

    /// True if the next change of a node's children triggers a one-time watch of this connection.
    pub(crate) fn has_child_watch(&self, connection: ConnectionId, path: &str) -> bool {
        self.has_modes(connection, path, CHILD)
    }

    pub(super) fn has_modes(&self, connection: ConnectionId, path: &str, modes: u8) -> bool {
        let (Some(at), Some(slot)) = (self.find(path), self.by_id.get(&connection)) else {
            return false;
        };
        let watchers = &self.watched[at].watchers;
        let found = watchers.binary_search_by_key(slot, |watcher| watcher.connection);
        found.is_ok_and(|place| watchers[place].modes & modes != 0)
    }

    /// Removes a connection's watches of a type. Returns false if there was none (`removeWatches`).
    pub fn remove(&mut self, connection: ConnectionId, path: &str, kind: WatcherType) -> bool {
        self.remove_modes(connection, path, kind.modes())
    }

    pub(super) fn remove_modes(&mut self, connection: ConnectionId, path: &str, modes: u8) -> bool {
        match (self.find(path), self.by_id.get(&connection).copied()) {
            (Some(at), Some(slot)) => self.take_modes(at, slot, modes),
            _ => false,
        }
    }

    /// All counts. Walks the connections, but not their watches.
    #[must_use]
    pub fn counts(&self) -> WatchCounts {
        WatchCounts {
            connections: self.connections.iter().filter(|it| it.data > 0).count(),
            paths: self.data_paths,
            data: self.data,
            child: self.child,
        }
    }

    /// Pairs of connection and path in both tables, for the metric `watch_count`. Takes constant
    /// time.
    #[must_use]
    pub fn watch_count(&self) -> usize {
        self.data + self.child
    }

    /// The data table by connection (`wchc`).
    #[must_use]
    pub fn by_connection(&self) -> BTreeMap<ConnectionId, Vec<&str>> {
        let mut connections: BTreeMap<ConnectionId, Vec<&str>> = BTreeMap::new();
        for Watched { path, watchers, .. } in self.watched.iter() {
            for watcher in watchers.iter().filter(|it| it.modes & SHOWN_DATA != 0) {
                let id = self.connections[watcher.connection as usize].id;
                connections.entry(id).or_default().push(path);
            }
        }
        connections
    }
}
