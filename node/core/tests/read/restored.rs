//! Watches that a client restores before it logs in: a stranger learns nothing, and the owner
//! misses nothing.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use node_core::limits;
use node_core::proto::client::{EventType, Request, SetWatches};
use node_core::proto::data::{Acl, AclList, Id, perms};
use node_core::proto::txn::{Txn, TxnHeader};
use node_core::replica::Replica;
use node_core::replica::acl::permits;
use node_core::replica::read::{Caller, check_due, read, zxid_of_restored};
use node_core::replica::watch::{ConnectionId, WatchCounts, WatchTable};
use node_core::zxid::Zxid;

use super::{SESSION, apply, bob, create, replica};

const CONNECTION: ConnectionId = ConnectionId(1);

/// One connection, and the events that it has got.
struct Scene {
    replica: Replica,
    watches: WatchTable,
    ids: Vec<Id>,
    heard: Vec<(EventType, String)>,
}

impl Scene {
    fn new(replica: Replica) -> Self {
        Self {
            replica,
            watches: WatchTable::new(),
            ids: Vec::new(),
            heard: Vec::new(),
        }
    }

    fn ask(&mut self, request: &Request) -> bool {
        let (caller, heard) = (caller(&self.ids), &mut self.heard);
        read(&self.replica, &mut self.watches, &caller, request, heard).is_ok()
    }

    /// Returns the zxid of the reply.
    fn restore(&mut self, set: &SetWatches) -> Zxid {
        assert!(self.ask(&Request::SetWatches(set.clone())));
        self.check_all();
        zxid_of_restored(&self.replica, &self.watches, &caller(&self.ids), set)
    }

    /// Returns the number of steps that the checks have taken.
    fn log_in(&mut self, id: Id) -> usize {
        self.ids.push(id);
        self.watches.check_again(CONNECTION);
        self.check_all()
    }

    fn check_all(&mut self) -> usize {
        let mut steps = 0;
        while self.watches.has_due(CONNECTION) {
            let missed = check_due(&self.replica, &mut self.watches, &caller(&self.ids));
            self.heard.extend(missed);
            steps += 1;
        }
        steps
    }

    fn change(&mut self, txn: &Txn) {
        let header = TxnHeader {
            session: SESSION,
            cxid: 0,
            zxid: Zxid(self.replica.last_zxid().0 + 1),
            time: 0,
            op: txn.op() as i32,
        };
        let (changes, mut fired) = (self.replica.apply(&header, txn).changes, Vec::new());
        let may_read = |_, acl: &AclList, _: &str| permits(acl, perms::READ, &self.ids);
        self.watches.trigger(&changes, may_read, &mut fired);
        self.heard
            .extend(fired.into_iter().map(|it| (it.event, it.path)));
    }
}

fn caller(ids: &[Id]) -> Caller<'_> {
    Caller {
        connection: CONNECTION,
        session: SESSION,
        ids,
        answer_bytes: usize::MAX,
    }
}

fn user(name: &str) -> Id {
    Id {
        scheme: "sasl".into(),
        id: name.into(),
    }
}

fn only(id: Id) -> Acl {
    let perms = perms::ALL;
    Acl { perms, id }
}

fn set_data(path: &str) -> Txn {
    Txn::SetData {
        path: path.into(),
        data: None,
        version: 1,
    }
}

fn on_data(since: i64, paths: &[String]) -> SetWatches {
    SetWatches {
        relative_zxid: Zxid(since),
        data: paths.into(),
        ..SetWatches::default()
    }
}

#[test]
fn nothing_tells_a_stranger_whether_a_closed_node_has_changed() {
    // `/bob` was created by 4.
    for since in [3, 4] {
        let mut scene = Scene::new(replica());
        scene.change(&set_data("/a"));
        let (path, watcher_type) = ("/bob".to_owned(), 2);
        let set = on_data(since, std::slice::from_ref(&path));
        assert_eq!(scene.restore(&set), Zxid(since));
        scene.log_in(user("eve"));
        let check = Request::CheckWatches {
            path: path.clone(),
            watcher_type,
        };
        for _before_and_after_a_change in 0..2 {
            assert!(scene.ask(&check));
            let (counts, listed) = (scene.watches.counts(), scene.watches.by_connection());
            assert_eq!((counts.connections, counts.paths, counts.data), (1, 1, 1));
            assert_eq!(listed[&CONNECTION], ["/bob"]);
            scene.change(&set_data("/bob"));
        }
        assert!(scene.ask(&Request::RemoveWatches { path, watcher_type }));
        assert_eq!(scene.watches.bytes(CONNECTION), 0);
        scene.log_in(bob());
        assert_eq!(scene.heard, []);
    }
}

#[test]
fn the_reply_has_the_last_zxid_if_all_nodes_are_open() {
    let mut scene = Scene::new(replica());
    assert_eq!(scene.restore(&on_data(3, &["/a".into()])), Zxid(4));
}

#[test]
fn a_watch_that_was_not_restored_is_used_up_by_a_change_that_it_may_not_hear() {
    let (mut scene, path) = (Scene::new(replica()), "/new".to_owned());
    scene.ask(&Request::Exists { path, watch: true });
    scene.change(&create("/new", None, only(bob()), false));
    scene.log_in(bob());
    assert_eq!((scene.watches.bytes(CONNECTION), scene.heard), (0, vec![]));
}

/// Each node has a long ACL of its own, so one step may not check them all.
#[test]
fn long_acls_are_checked_in_several_steps_and_no_event_is_lost() {
    let (mut replica, entries) = (replica(), 1000);
    let count = 2 * limits::ACL_CHECKED_ENTRIES / entries;
    let paths = Vec::from_iter((0..count).map(|n| format!("/{n}")));
    let others = Vec::from_iter((2..entries).map(|n| only(user(&n.to_string()))));
    for path in &paths {
        let mut txn = create(path, None, Acl::open(), false);
        if let Txn::Create(create) = &mut txn {
            let own = [only(user(path)), only(bob())];
            create.acl = [&others[..], &own].concat().into();
        }
        apply(&mut replica, &txn);
    }
    let mut scene = Scene::new(replica);
    scene.restore(&on_data(0, &paths));
    assert_eq!(scene.heard, []);
    assert!(scene.log_in(bob()) > 1);
    assert_eq!(scene.heard.len(), count);

    scene.heard.clear();
    scene.ask(&Request::SetWatches(on_data(0, &paths)));
    assert!(scene.heard.len() < count);
    scene.check_all();
    assert_eq!(scene.heard.len(), count);
    assert_eq!(scene.watches.bytes(CONNECTION), 0);
}

/// Bob watches all that he can, and is away for some changes. He restores his watches, and logs in
/// after some more. He must hear of the same watches as if he had logged in first, and until then
/// of none on a node of his.
#[test]
fn a_late_login_hears_what_an_early_one_does() {
    const PATHS: [&str; 5] = ["/p", "/p/x", "/p/y", "/q", "/q/z"];
    let is_closed = |path: &str| path != "/q";
    for seed in 0..depth::pick(500, 20_000) {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let mut numbers = (0..).map(|step| hasher.hash_one((seed, step)) as usize);
        let mut scenes = [(); 2].map(|()| Scene::new(replica()));
        // A node that comes and goes before the login has no ACL left to check, and stays unseen,
        // as in every reconnect. So none does.
        let mut change = |scenes: &mut [Scene; 2], kept: &mut BTreeSet<&str>| {
            let random = numbers.next().unwrap();
            let (path, tree) = (PATHS[random % 5], scenes[0].replica.tree());
            let acl = if is_closed(path) {
                only(bob())
            } else {
                Acl::open()
            };
            let txn = match tree.get(path) {
                None if tree.get(&path[..2]).is_none() && path.len() > 2 => return,
                None => {
                    kept.insert(path);
                    create(path, None, acl, false)
                }
                Some(it) if it.num_children() > 0 || kept.contains(path) || random & 1 == 0 => {
                    set_data(path)
                }
                Some(_) => Txn::Delete { path: path.into() },
            };
            scenes.iter_mut().for_each(|it| it.change(&txn));
        };
        (0..8).for_each(|_| change(&mut scenes, &mut BTreeSet::new()));
        let (replica, all) = (&scenes[0].replica, PATHS.map(String::from).into_iter());
        let (data, exist): (Vec<_>, _) = all.partition(|it| replica.tree().get(it).is_some());
        let set = SetWatches {
            relative_zxid: replica.last_zxid(),
            child: data.clone(),
            data,
            exist,
        };
        let mut kept = BTreeSet::new();
        (0..seed % 4).for_each(|_| change(&mut scenes, &mut kept));
        scenes[0].log_in(bob());
        for scene in &mut scenes {
            scene.restore(&set);
        }
        let late = &scenes[1];
        let is_secret = |path: &str| is_closed(path) && late.replica.tree().get(path).is_some();
        assert!(!late.heard.iter().any(|(_, it)| is_secret(it)), "{seed}");
        let restored = late.heard.len();
        (0..seed % 7).for_each(|_| change(&mut scenes, &mut kept));
        let since = &scenes[1].heard[restored..];
        assert!(!since.iter().any(|(_, it)| is_closed(it)), "{seed}");
        scenes[1].log_in(bob());
        let [early, late] = scenes.map(|mut it| {
            let left = (it.watches.counts(), it.watches.bytes(CONNECTION));
            it.watches.remove_connection(CONNECTION);
            assert_eq!(it.watches.counts(), WatchCounts::default());
            let paths = BTreeSet::from_iter(it.heard.into_iter().map(|(_, path)| path));
            (paths, left)
        });
        assert_eq!(early, late, "{seed}");
    }
}
