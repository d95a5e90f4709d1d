//! Compares the table of watches with a naive one: whatever is set, removed and fired, the same
//! connections get the same events.

use std::collections::{BTreeMap, BTreeSet};

use node_core::proto::client::EventType;
use node_core::proto::data::AclList;
use node_core::replica::tree::{Change, ChangeKind};
use node_core::replica::watch::{ConnectionId, Fired, WatchKind, WatchTable, WatcherType};
use proptest::prelude::*;

#[derive(Clone, Debug)]
enum Step {
    Add(u64, String, WatchKind),
    Remove(u64, String, WatcherType),
    Close(u64),
    /// The changes of one transaction.
    Change(Vec<(ChangeKind, String)>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Table {
    Data,
    Child,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Once,
    Persistent,
    Recursive,
}

/// One entry for each mode that a connection has at a path of a table.
#[derive(Default)]
struct Naive(BTreeSet<(Table, String, u64, Mode)>);

fn modes_of(kind: WatchKind) -> Vec<(Table, Mode)> {
    match kind {
        WatchKind::Data => vec![(Table::Data, Mode::Once)],
        WatchKind::Child => vec![(Table::Child, Mode::Once)],
        WatchKind::Persistent => vec![
            (Table::Data, Mode::Persistent),
            (Table::Child, Mode::Persistent),
        ],
        WatchKind::Recursive => vec![(Table::Data, Mode::Recursive)],
    }
}

fn is_of(watcher_type: WatcherType, table: Table, mode: Mode) -> bool {
    match watcher_type {
        WatcherType::Children => (table, mode) == (Table::Child, Mode::Once),
        WatcherType::Data => (table, mode) == (Table::Data, Mode::Once),
        WatcherType::Any => true,
        WatcherType::Persistent => mode == Mode::Persistent,
        WatcherType::Recursive => mode == Mode::Recursive,
    }
}

fn is_below(path: &str, above: &str) -> bool {
    let rest = path.strip_prefix(above.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.len() > 1 && rest.starts_with('/'))
}

type Heard = BTreeMap<u64, Vec<(EventType, String)>>;

impl Naive {
    fn has(&self, id: u64, path: &str, watcher_type: WatcherType) -> bool {
        let mut all = self.0.iter();
        all.any(|(table, p, of, mode)| *of == id && p == path && is_of(watcher_type, *table, *mode))
    }

    fn fire(&mut self, table: Table, event: EventType, path: &str, heard: &mut Heard) {
        let hears = |(of, at, _, mode): &&(Table, String, u64, Mode)| {
            *of == table && (at == path || *mode == Mode::Recursive && is_below(path, at))
        };
        let who: BTreeSet<u64> = self.0.iter().filter(hears).map(|entry| entry.2).collect();
        for id in who {
            let received = heard.entry(id).or_default();
            let is_duplicate = event == EventType::NodeDeleted
                && table == Table::Child
                && received.last() == Some(&(event, path.to_owned()));
            if !is_duplicate {
                received.push((event, path.to_owned()));
            }
        }
        self.0
            .retain(|(of, at, _, mode)| !(*of == table && at == path && *mode == Mode::Once));
    }

    fn change(&mut self, kind: ChangeKind, path: &str, heard: &mut Heard) {
        let parent = match path.rsplit_once('/') {
            Some(("", _)) | None => "/",
            Some((parent, _)) => parent,
        };
        match kind {
            ChangeKind::DataChanged => {
                return self.fire(Table::Data, EventType::NodeDataChanged, path, heard);
            }
            ChangeKind::Created => self.fire(Table::Data, EventType::NodeCreated, path, heard),
            ChangeKind::Deleted => {
                self.fire(Table::Data, EventType::NodeDeleted, path, heard);
                self.fire(Table::Child, EventType::NodeDeleted, path, heard);
            }
        }
        self.fire(Table::Child, EventType::NodeChildrenChanged, parent, heard);
    }
}

fn path() -> impl Strategy<Value = String> {
    let all = vec!["/", "/a", "/ab", "/a/b", "/a/b/c", "/a/bc", "/d"];
    prop::sample::select(all).prop_map(str::to_owned)
}

fn step() -> impl Strategy<Value = Step> {
    use WatchKind::{Child, Data, Persistent, Recursive};
    let kinds = prop::sample::select(vec![Data, Child, Persistent, Recursive]);
    let types = prop::sample::select(
        (1..=5)
            .filter_map(WatcherType::from_number)
            .collect::<Vec<_>>(),
    );
    let changes = prop::sample::select(vec![
        ChangeKind::Created,
        ChangeKind::Deleted,
        ChangeKind::DataChanged,
    ]);
    prop_oneof![
        6 => (1..5u64, path(), kinds).prop_map(|(id, path, kind)| Step::Add(id, path, kind)),
        2 => (1..5u64, path(), types).prop_map(|(id, path, kind)| Step::Remove(id, path, kind)),
        1 => (1..5u64).prop_map(Step::Close),
        5 => prop::collection::vec((changes, path()), 1..4).prop_map(Step::Change),
    ]
}

fn change((kind, path): &(ChangeKind, String)) -> Change {
    let acl = AclList::open();
    Change {
        kind: *kind,
        path: path.clone(),
        parent_acl: acl.clone(),
        acl,
    }
}

fn heard_by(fired: Vec<Fired>) -> Heard {
    let mut heard = Heard::new();
    for Fired {
        event,
        path,
        connections,
    } in fired
    {
        for ConnectionId(id) in connections {
            heard.entry(id).or_default().push((event, path.clone()));
        }
    }
    heard
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn the_same_connections_hear_the_same(steps in prop::collection::vec(step(), 1..60)) {
        let (mut table, mut naive) = (WatchTable::new(), Naive::default());
        for step in steps {
            match &step {
                Step::Add(id, path, kind) => {
                    table.add(ConnectionId(*id), path, *kind);
                    let modes = modes_of(*kind).into_iter();
                    naive.0.extend(modes.map(|(table, mode)| (table, path.clone(), *id, mode)));
                }
                Step::Remove(id, path, kind) => {
                    let had = naive.has(*id, path, *kind);
                    prop_assert_eq!(table.has(ConnectionId(*id), path, *kind), had);
                    prop_assert_eq!(table.remove(ConnectionId(*id), path, *kind), had);
                    naive.0.retain(|(of, at, by, mode)| !(by == id && at == path && is_of(*kind, *of, *mode)));
                }
                Step::Close(id) => {
                    table.remove_connection(ConnectionId(*id));
                    naive.0.retain(|entry| entry.2 != *id);
                }
                Step::Change(changes) => {
                    let (mut fired, mut expected) = (Vec::new(), Heard::new());
                    let all: Vec<Change> = changes.iter().map(change).collect();
                    table.trigger(&all, |_, _, _| true, &mut fired);
                    changes.iter().for_each(|(kind, path)| naive.change(*kind, path, &mut expected));
                    prop_assert_eq!(heard_by(fired), expected, "{:?}", step);
                }
            }
            let pairs: BTreeSet<_> = naive.0.iter().map(|(table, path, id, _)| (table, path, id)).collect();
            prop_assert_eq!(table.watch_count(), pairs.len());
        }
    }
}
