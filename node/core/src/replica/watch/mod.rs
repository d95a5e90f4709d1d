//! Watches: which connection waits for which change (docs/internals/protocol.md §2.8).
//!
//! Each watched path is stored once, with a small sorted vector of watchers. A watcher is a
//! connection's slot and its modes in the two tables, *data* and *child*. Each connection knows its
//! paths, so closing it needs no search.

mod restored;
mod table;
mod trigger;

pub(crate) use restored::Access;
pub use table::WatchTable;

use crate::proto::client::EventType;

/// A client's connection to this server. Its watches end with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// The kind of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchKind {
    /// Fires once. Set by `exists` and `getData`.
    Data,
    /// Fires once. Set by `getChildren`.
    Child,
    /// Lasts until it is removed, at one path.
    Persistent,
    /// Lasts until it is removed, at a path and everything below it. Never fires for a change of
    /// children.
    Recursive,
}

/// The watches that `checkWatches` or `removeWatches` refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatcherType {
    /// [`WatchKind::Child`].
    Children,
    /// [`WatchKind::Data`].
    Data,
    /// All of them.
    Any,
    /// [`WatchKind::Persistent`].
    Persistent,
    /// [`WatchKind::Recursive`].
    Recursive,
}

impl WatcherType {
    /// The type with this number.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Some(match number {
            1 => Self::Children,
            2 => Self::Data,
            3 => Self::Any,
            4 => Self::Persistent,
            5 => Self::Recursive,
            _ => return None,
        })
    }

    fn modes(self) -> u8 {
        match self {
            Self::Children => CHILD | SILENCED_CHILD,
            Self::Data => DATA | SILENCED_DATA | SILENCED_CREATION,
            Self::Any => SHOWN_DATA | SHOWN_CHILD,
            Self::Persistent => DATA_PERSISTENT | CHILD_PERSISTENT,
            Self::Recursive => RECURSIVE,
        }
    }
}

/// An event and the connections to notify. It needs to be encoded only once for all of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fired {
    /// The type of the event.
    pub event: EventType,
    /// Its path.
    pub path: String,
    /// The connections to notify.
    pub connections: Vec<ConnectionId>,
}

/// The numbers of watches, for `wchs` and the metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchCounts {
    /// Connections with a watch in the data table.
    pub connections: usize,
    /// Paths with a watch in the data table.
    pub paths: usize,
    /// Pairs of connection and path in the data table.
    pub data: usize,
    /// Pairs of connection and path in the child table.
    pub child: usize,
}

const DATA: u8 = 1;
const DATA_PERSISTENT: u8 = 2;
const RECURSIVE: u8 = 4;
const CHILD: u8 = 8;
const CHILD_PERSISTENT: u8 = 16;
/// One-time watches whose event waits for a login, by the list of `setWatches` that they belong in.
/// They are in neither table.
const SILENCED_DATA: u8 = 32;
const SILENCED_CREATION: u8 = 64;
const SILENCED_CHILD: u8 = 128;
const SILENCED: u8 = SILENCED_DATA | SILENCED_CREATION | SILENCED_CHILD;
const DATA_TABLE: u8 = DATA | DATA_PERSISTENT | RECURSIVE;
const CHILD_TABLE: u8 = CHILD | CHILD_PERSISTENT;
/// What counts and lists show as each table. They need no login, so a watch that fell out of them
/// would tell when its node changed.
const SHOWN_DATA: u8 = DATA_TABLE | SILENCED_DATA | SILENCED_CREATION;
const SHOWN_CHILD: u8 = CHILD_TABLE | SILENCED_CHILD;

impl WatchKind {
    fn modes(self) -> u8 {
        match self {
            Self::Data => DATA,
            Self::Child => CHILD,
            Self::Persistent => DATA_PERSISTENT | CHILD_PERSISTENT,
            Self::Recursive => RECURSIVE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::data::AclList;
    use crate::replica::tree::{Change, ChangeKind};

    const A: ConnectionId = ConnectionId(1);
    const B: ConnectionId = ConnectionId(2);

    fn change(kind: ChangeKind, path: &str) -> Change {
        let acl = AclList::open();
        Change {
            kind,
            path: path.to_owned(),
            parent_acl: acl.clone(),
            acl,
        }
    }

    /// The events that a change triggers, one per line.
    fn check(table: &mut WatchTable, kind: ChangeKind, path: &str) -> Vec<String> {
        let mut fired = Vec::new();
        table.trigger(&[change(kind, path)], |_, _, _| true, &mut fired);
        let line = |fired: &Fired| {
            let ids: Vec<u64> = fired.connections.iter().map(|id| id.0).collect();
            format!("{:?} {} {ids:?}", fired.event, fired.path)
        };
        fired.iter().map(line).collect()
    }

    #[test]
    fn a_standard_watch_fires_once() {
        let mut table = WatchTable::new();
        table.add(A, "/a", WatchKind::Data);
        table.add(B, "/a", WatchKind::Data);
        assert_eq!(
            check(&mut table, ChangeKind::DataChanged, "/a"),
            ["NodeDataChanged /a [1, 2]"]
        );
        assert!(check(&mut table, ChangeKind::DataChanged, "/a").is_empty());
        assert_eq!(table.counts(), WatchCounts::default());
        assert!(table.by_id.is_empty() && table.is_empty());
    }

    #[test]
    fn a_deletion_is_told_once_to_a_connection_and_then_to_the_parents_watchers() {
        let mut table = WatchTable::new();
        table.add(A, "/a/b", WatchKind::Data);
        table.add(A, "/a/b", WatchKind::Child);
        table.add(B, "/a/b", WatchKind::Child);
        table.add(B, "/a", WatchKind::Child);
        let expected = [
            "NodeDeleted /a/b [1]",
            "NodeDeleted /a/b [2]",
            "NodeChildrenChanged /a [2]",
        ];
        assert_eq!(check(&mut table, ChangeKind::Deleted, "/a/b"), expected);
        assert_eq!(table.watch_count(), 0);
    }

    #[test]
    fn a_persistent_watch_hears_of_everything_at_its_path() {
        let mut table = WatchTable::new();
        table.add(A, "/a", WatchKind::Persistent);
        for _ in 0..2 {
            assert_eq!(
                check(&mut table, ChangeKind::Created, "/a"),
                ["NodeCreated /a [1]"]
            );
            assert_eq!(
                check(&mut table, ChangeKind::Created, "/a/b"),
                ["NodeChildrenChanged /a [1]"]
            );
            assert_eq!(
                check(&mut table, ChangeKind::Deleted, "/a"),
                ["NodeDeleted /a [1]"]
            );
        }
    }

    #[test]
    fn a_recursive_watch_hears_of_all_below_but_never_of_children() {
        let mut table = WatchTable::new();
        table.add(A, "/", WatchKind::Recursive);
        table.add(A, "/a", WatchKind::Recursive);
        table.add(A, "/a/b", WatchKind::Data);
        assert_eq!(
            check(&mut table, ChangeKind::DataChanged, "/a/b"),
            ["NodeDataChanged /a/b [1]"]
        );
        assert_eq!(
            check(&mut table, ChangeKind::Created, "/x/y"),
            ["NodeCreated /x/y [1]"]
        );
        assert_eq!(
            check(&mut table, ChangeKind::Deleted, "/ab"),
            ["NodeDeleted /ab [1]"]
        );
        assert_eq!(
            check(&mut table, ChangeKind::DataChanged, "/"),
            ["NodeDataChanged / [1]"]
        );
    }

    #[test]
    fn a_watch_that_the_acl_silences_is_used_up() {
        let mut table = WatchTable::new();
        table.add(A, "/a", WatchKind::Data);
        let mut fired = Vec::new();
        table.trigger(
            &[change(ChangeKind::Created, "/a")],
            |_, _, _| false,
            &mut fired,
        );
        assert!(fired.is_empty());
        assert_eq!(table.watch_count(), 0);
    }

    #[test]
    fn removal_is_by_type_and_needs_something_to_remove() {
        let mut table = WatchTable::new();
        table.add(A, "/a", WatchKind::Data);
        table.add(A, "/a", WatchKind::Persistent);
        table.add(A, "/a", WatchKind::Recursive);
        assert!(!table.has(A, "/a", WatcherType::Children));
        assert!(!table.remove(A, "/a", WatcherType::Children));
        assert!(table.has(A, "/a", WatcherType::Persistent));
        assert!(table.remove(A, "/a", WatcherType::Persistent));
        assert!(!table.has(A, "/a", WatcherType::Persistent));
        assert_eq!((table.data, table.child, table.recursive), (1, 0, 1));
        assert!(table.remove(A, "/a", WatcherType::Any));
        assert!(!table.remove(A, "/a", WatcherType::Any));
    }

    #[test]
    fn a_closed_connection_leaves_nothing_behind() {
        let mut table = WatchTable::new();
        for path in ["/a", "/b", "/c"] {
            table.add(A, path, WatchKind::Persistent);
            table.add(B, path, WatchKind::Child);
        }
        table.remove_connection(A);
        assert_eq!(
            table.counts(),
            WatchCounts {
                child: 3,
                ..WatchCounts::default()
            }
        );
        table.remove_connection(B);
        assert_eq!(table.watch_count(), 0);
        assert!(table.is_empty());
        table.add(B, "/d", WatchKind::Data);
        assert_eq!(table.by_connection()[&B], ["/d"]);
    }

    #[test]
    fn the_counts_agree_with_the_list_after_any_steps() {
        let mut table = WatchTable::new();
        for step in 0..5_000 {
            let n = std::hash::BuildHasher::hash_one(&crate::hash::Seed(1, 2), step);
            let (id, path) = (ConnectionId(n % 3), format!("/{}", n % 5));
            match n % 7 {
                0 | 1 => table.add(id, &path, WatchKind::Data),
                2 => table.add(id, &path, WatchKind::Child),
                3 => table.add(id, &path, WatchKind::Persistent),
                4 => drop(table.remove(id, &path, WatcherType::Data)),
                5 => table.remove_connection(id),
                _ => {
                    let change = change(ChangeKind::Deleted, &path);
                    table.trigger(&[change], |_, _, _| true, &mut Vec::new());
                }
            }
            let (counts, list) = (table.counts(), table.by_connection());
            let paths = std::collections::BTreeSet::from_iter(list.values().flatten());
            assert_eq!(
                (counts.connections, counts.paths),
                (list.len(), paths.len())
            );
            assert_eq!(counts.data, list.values().flatten().count());
        }
    }
}
