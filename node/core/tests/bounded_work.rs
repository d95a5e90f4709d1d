//! Small requests that meet something large: a long ACL, many watchers, a deep tree. The work must
//! not be the product of both.

mod scale;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use node_core::limits::{self, Limit};
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::SessionTracker;
use node_core::member::work::{self, Clients, Work};
use node_core::proto::client::multi::MultiResult;
use node_core::proto::client::{
    ConnectResponse, CreateRequest, EventType, OpCode, Request, Response,
};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::acl;
use node_core::replica::read::{self, Caller};
use node_core::replica::tree::{ScanPosition, TreeOptions};
use node_core::replica::watch::{ConnectionId, WatchKind, WatchTable};
use node_core::zxid::{SessionId, Time, Zxid};

use crate::cpu_time::CpuTime;

const SESSION: SessionId = SessionId(1);

/// A leader's checks, and the replica that their transactions are applied to.
struct Leader {
    prep: Prep,
    replica: Replica,
    zxid: Zxid,
}

impl Leader {
    fn new() -> Self {
        let settings = PrepSettings {
            skip_acl: false,
            extended_types: false,
            enforce_quota: false,
            ephemeral_bytes: 2 << 20,
            multi_operations: usize::MAX,
        };
        let options = TreeOptions {
            digest: false,
            ..TreeOptions::default()
        };
        Self {
            prep: Prep::new(settings, options.seed),
            replica: Replica::new(options),
            zxid: Zxid::ZERO,
        }
    }

    fn prepare(&mut self, request: &Request) -> TxnEntry {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        self.zxid = Zxid(self.zxid.0 + 1);
        let stamp = Stamp {
            zxid: self.zxid,
            time: 0,
            now: Time(0),
        };
        let write = WriteRequest {
            session: SESSION,
            xid: 0,
            op: request.op(),
            body: body.freeze(),
            ids: vec![ip("::1").id].into(),
        };
        let reconfig = ReconfigView {
            enabled: false,
            current: &QuorumConfig::new(BTreeMap::new(), Zxid::ZERO),
            in_progress: false,
            synced: &BTreeSet::new(),
            min_voters: 1,
        };
        let mut sessions = SessionTracker::new(Time(0), 100, std::iter::once((SESSION, 1000)));
        let txn = self
            .prep
            .prepare(stamp, &write, None, &self.replica, &mut sessions, &reconfig);
        TxnEntry::new(SESSION, 0, self.zxid, 0, txn)
    }

    fn write(&mut self, request: &Request) {
        let entry = self.prepare(request);
        assert!(self.replica.apply(&entry.header, &entry.txn).result.is_ok());
    }
}

fn ip(network: &str) -> Acl {
    let id = Id {
        scheme: "ip".into(),
        id: network.into(),
    };
    Acl { id, ..Acl::open() }
}

fn create_with(path: &str, acl: AclList, flags: i32) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data: None,
        acl,
        flags,
        ttl: -1,
    })
}

/// Each of the 50,000 checks of a multi would parse it.
#[test]
fn an_address_with_a_million_leading_zeros_is_refused() {
    let mut leader = Leader::new();
    let padded = |zeros: usize| {
        let acl = vec![ip(&format!("::/{}", "0".repeat(zeros)))];
        create_with(&format!("/{zeros}"), acl.into(), 0)
    };
    leader.write(&padded(3));
    let txn = leader.prepare(&padded(1_000_000)).txn;
    assert!(matches!(txn, Txn::Error { code } if code == ErrorCode::INVALID_ACL.0));
}

fn set(path: &str) -> Request {
    Request::SetData {
        path: path.into(),
        data: None,
        version: -1,
    }
}

/// Creates nodes with different ACLs of a thousand entries, of which only the last one matches.
fn with_long_acls(leader: &mut Leader, count: usize) -> Vec<String> {
    let rest: Vec<Acl> = (0..998)
        .map(|n| Acl {
            perms: n << 5,
            ..Acl::open()
        })
        .collect();
    let create = |n: usize| {
        let acl = [
            vec![ip(&format!("1::{n}"))],
            rest.clone(),
            vec![Acl::open()],
        ];
        let path = format!("/{n}");
        leader.write(&create_with(&path, acl.concat().into(), 0));
        path
    };
    (0..count).map(create).collect()
}

fn multi_read(leader: &Leader, reads: Vec<Request>) -> Vec<MultiResult> {
    let caller = Caller {
        connection: ConnectionId(1),
        session: SESSION,
        ids: &[],
        answer_bytes: 1000,
    };
    let (request, mut watches) = (Request::MultiRead(reads), WatchTable::new());
    match read::read(
        &leader.replica,
        &mut watches,
        &caller,
        &request,
        &mut vec![],
    ) {
        Ok(Response::Multi(results)) => results,
        other => panic!("{other:?}"),
    }
}

#[test]
fn one_request_checks_only_so_many_long_acls() {
    let mut leader = Leader::new();
    let paths = with_long_acls(&mut leader, 520);
    let sets = paths.iter().map(|path| set(path)).collect();
    let txn = leader.prepare(&Request::Multi(sets)).txn;
    let refused = Txn::Error {
        code: ErrorCode::THROTTLED_OP.0,
    };
    assert!(matches!(txn, Txn::Multi(txns) if txns.contains(&refused)));
    let get = |path| Request::GetData { path, watch: false };
    let results = multi_read(&leader, paths.into_iter().map(get).collect());
    assert!(matches!(results[0], MultiResult::GetData(..)));
    assert_eq!(results[519], MultiResult::Error(ErrorCode::THROTTLED_OP));
}

fn create(path: &str) -> Request {
    create_with(path, AclList::open(), 0)
}

fn time<T>(work: impl FnOnce() -> T) -> Duration {
    let begin = CpuTime::now();
    work();
    begin.elapsed()
}

fn user(n: usize) -> Id {
    let (scheme, id) = ("digest".into(), format!("{n}:x"));
    Id { scheme, id }
}

/// Counts the work for the watchers. Each has as many identities as are allowed.
#[derive(Default)]
struct Watchers {
    checks: Cell<usize>,
    bytes: usize,
    events: usize,
    closed: usize,
    events_max: usize,
}

impl Clients for Watchers {
    fn identities(&self, _: ConnectionId) -> Arc<[Id]> {
        self.checks.set(self.checks.get() + 1);
        (0..limits::IDENTITIES).map(user).collect()
    }
    fn events_max(&self) -> usize {
        self.events_max
    }
    fn event(&mut self, to: &[ConnectionId], _: Zxid, _: EventType, path: &str) {
        self.events += to.len();
        self.bytes += to.len() * path.len();
    }
    fn close(&mut self, _: ConnectionId) {
        self.closed += 1;
    }
    fn reply(&mut self, _: ConnectionId, _: i32, _: &Replica, _: &Result<Response, ErrorCode>) {}
    fn connected(&mut self, _: ConnectionId, _: &ConnectResponse, _: &Replica) {}
    fn reached(&mut self, _: Limit, _: SessionId) {}
    fn hold(&mut self) {}
    fn close_all(&mut self) {}
    fn serve(&mut self) {}
}

/// Carries out a multi while `count` connections watch the root.
fn watched(leader: &mut Leader, count: u64, kind: WatchKind, ops: Vec<Request>) -> Watchers {
    let mut watches = WatchTable::new();
    (0..count).for_each(|id| watches.add(ConnectionId(id), "/", kind));
    perform(leader, &mut watches, ops)
}

fn perform(leader: &mut Leader, watches: &mut WatchTable, ops: Vec<Request>) -> Watchers {
    perform_up_to(limits::TRANSACTION_EVENTS, leader, watches, ops)
}

fn perform_up_to(
    events_max: usize,
    leader: &mut Leader,
    watches: &mut WatchTable,
    ops: Vec<Request>,
) -> Watchers {
    let mut watchers = Watchers {
        events_max,
        ..Watchers::default()
    };
    let apply = Work::Apply {
        entry: Box::new(leader.prepare(&Request::Multi(ops))),
        waiting: None,
        connected: None,
        closing: None,
    };
    work::perform(apply, &mut leader.replica, watches, &mut watchers);
    watchers
}

#[test]
fn events_check_only_so_many_long_acls() {
    let mut leader = Leader::new();
    let paths = with_long_acls(&mut leader, 100);
    let sets = paths.iter().map(|path| set(path)).collect();
    let watchers = watched(&mut leader, 59, WatchKind::Recursive, sets);
    assert!(watchers.checks.get() < 150, "{:?}", watchers.checks);
    assert_eq!(watchers.closed, 59);
}

/// Each check compares the entry with all identities of the watcher.
#[test]
fn events_check_only_so_many_short_acls() {
    let creates = (0..1_000).map(|n| {
        let acl = vec![Acl {
            id: user(n),
            ..Acl::open()
        }];
        create_with(&format!("/{n}"), acl.into(), 0)
    });
    let watchers = watched(
        &mut Leader::new(),
        50,
        WatchKind::Recursive,
        creates.collect(),
    );
    assert!(watchers.checks.get() < 2_500, "{:?}", watchers.checks);
    assert_eq!(watchers.closed, 50);
}

#[test]
fn eighty_caches_hear_of_12_000_new_nodes() {
    let creates = (0..12_000).map(|n| create(&format!("/{n:0100}"))).collect();
    let watchers = watched(&mut Leader::new(), 80, WatchKind::Recursive, creates);
    assert_eq!((watchers.events, watchers.closed), (960_000, 0));
}

#[test]
fn events_have_only_so_many_bytes() {
    let long = create(&format!("/{}", "x".repeat(1_000_000)));
    let watchers = watched(&mut Leader::new(), 5_000, WatchKind::Recursive, vec![long]);
    assert!(watchers.bytes < 20_000_000, "{}", watchers.bytes);
    assert_eq!(watchers.events + watchers.closed, 5_000);
}

#[test]
fn an_event_about_children_counts_with_the_path_of_their_parent() {
    let long = create(&format!("/{}", "x".repeat(1_000_000)));
    let watchers = watched(&mut Leader::new(), 30, WatchKind::Child, vec![long]);
    assert_eq!((watchers.events, watchers.closed), (30, 0));
}

#[test]
fn events_do_not_look_at_other_watchers_for_each_change() {
    let took = time(|| {
        let sets = vec![set("/"); 40_000];
        let watchers = watched(&mut Leader::new(), 20_000, WatchKind::Child, sets);
        assert_eq!((watchers.events, watchers.closed), (0, 0));
    });
    assert!(took < Duration::from_secs(2), "{took:?}");
}

/// More than a million changes can wait for their commits.
#[test]
fn the_end_of_a_session_does_not_examine_all_proposals() {
    let mut leader = Leader::new();
    for n in 0..1001 {
        leader.write(&create_with(&format!("/e{n}"), AclList::open(), 1));
    }
    let proposing = time(|| {
        for multi in 0..50 {
            let creates = (0..10_000).map(|n| create(&format!("/{n}-{multi}")));
            leader.prepare(&Request::Multi(creates.collect()));
        }
    });
    let ending = time(|| leader.prepare(&Request::CloseSession));
    assert!(ending < proposing / 10, "{ending:?}, {proposing:?}");
}

#[test]
fn a_multi_read_does_not_collect_children_that_it_cannot_answer() {
    let mut leader = Leader::new();
    for multi in 0..10 {
        let creates = (0..10_000).map(|n| create(&format!("/{n}-{multi}")));
        leader.write(&Request::Multi(creates.collect()));
    }
    let list = Request::GetChildren {
        path: "/".into(),
        watch: false,
    };
    let took = time(|| {
        for _ in 0..500 {
            let results = multi_read(&leader, vec![list.clone()]);
            assert_eq!(results, [MultiResult::Error(ErrorCode::THROTTLED_OP)]);
        }
    });
    assert!(took < Duration::from_secs(1), "{took:?}");
}

/// The quotas beside the path sort just before each of its ancestors.
#[test]
fn quotas_beside_a_deep_path_do_not_slow_its_changes() {
    const DEPTH: usize = 600;
    let mut leader = Leader::new();
    let path = |depth: usize| "/aaaaaaaaaaaaaaa".repeat(depth);
    for depth in 1..=DEPTH {
        leader.write(&create(&path(depth)));
    }
    let multi = Request::Multi(vec![set(&path(DEPTH)); 100]);
    let without = time(|| leader.write(&multi));
    for depth in 1..=DEPTH {
        for rest in ["", "/0", "/0/zookeeper_limits"] {
            leader.write(&create(&format!("/zookeeper/quota{}{rest}", path(depth))));
        }
    }
    let with = (0..3).map(|_| time(|| leader.write(&multi))).min().unwrap();
    assert!(with < 5 * without, "{with:?}, {without:?}");
}

#[test]
fn the_deepest_quota_above_a_path_applies() {
    let paths = ["/a", "/a-", "/a/b", "/a/b/c", "/a/bc", "/ab"];
    for chosen in 0..1 << paths.len() {
        let (mut leader, mut roots) = (Leader::new(), Vec::new());
        for (n, path) in paths.into_iter().enumerate() {
            let top = format!("/zookeeper/quota{path}");
            leader.write(&create(&top));
            leader.write(&create(&format!("{top}/zookeeper_stats")));
            if chosen >> n & 1 == 1 {
                leader.write(&create(&format!("{top}/zookeeper_limits")));
                roots.push(path);
            }
        }
        for path in paths.into_iter().chain(["/", "/a/x/b"]) {
            let expected = node_core::replica::path::ancestors(path).find(|it| roots.contains(it));
            let found = leader.replica.tree().quota(path).map(|quota| quota.path);
            assert_eq!(found.as_deref(), expected, "{path} in {roots:?}");
        }
    }
}

/// A snapshot has the whole path of each node, so a tiny tree can take gigabytes there.
#[test]
fn a_change_during_a_snapshot_does_not_write_all_ancestors_at_once() {
    let mut leader = Leader::new();
    let mut path = format!("/{}", "x".repeat(50_000));
    leader.write(&create(&path));
    for _ in 0..200 {
        path += "/a";
        leader.write(&create(&path));
    }
    let chunks = |replica: &mut Replica, id| {
        let mut chunks = vec![Vec::new()];
        while !replica.snapshot_chunk(id, 256, chunks.last_mut().unwrap()) {
            chunks.push(Vec::new());
        }
        replica.end_snapshot(id);
        chunks
    };
    let id = leader.replica.begin_snapshot();
    let undisturbed = chunks(&mut leader.replica, id).concat();
    let id = leader.replica.begin_snapshot();
    let again = create(&path);
    leader.write(&Request::Delete { path, version: -1 });
    leader.write(&again);
    let disturbed = chunks(&mut leader.replica, id);
    let largest = disturbed.iter().map(Vec::len).max().unwrap();
    assert!(largest < 2_000_000, "{largest}");
    assert!(disturbed.concat() == undisturbed);
}

/// Each long ACL gets the slot of another short one. The debug text shows all that the tree holds.
#[test]
fn the_acls_of_deleted_nodes_are_freed() {
    let mut leader = Leader::new();
    let acl = |user: String| {
        let id = Id {
            scheme: "digest".into(),
            id: user + ":x",
        };
        AclList::from(vec![Acl { id, ..Acl::open() }])
    };
    let delete = |path: String| Request::Delete { path, version: -1 };
    for n in 0..50 {
        leader.write(&create_with(&format!("/{n}"), acl(format!("{n}")), 0));
    }
    for n in 0..50 {
        leader.write(&delete(format!("/{n}")));
        leader.write(&create_with("/long", acl("x".repeat(100_000)), 0));
        leader.write(&delete("/long".into()));
    }
    let held = format!("{:?}", leader.replica).len();
    assert!(held < 500_000, "{held}");
}

/// One transaction can cause 200,000 such checks. A byte that is not UTF-8 becomes three in an
/// identity.
#[test]
fn identities_with_a_long_common_beginning_do_not_slow_a_check() {
    let checks = |place: usize| {
        let id = |n: u8| {
            let mut credential = [0xff_u8; 1024];
            credential[place] = 64 + n;
            acl::DigestScheme::default()
                .authenticate(&credential)
                .remove(0)
        };
        let ids: Vec<Id> = (1..64).map(id).collect();
        let list = [Acl {
            id: id(0),
            ..Acl::open()
        }];
        let all = || (0..1_000).for_each(|_| assert!(!acl::permits(&list, 1, &ids)));
        (0..30).map(|_| time(all)).min().unwrap()
    };
    let (unlike, alike) = (checks(0), checks(1023));
    assert!(alike < 2 * unlike, "{alike:?}, {unlike:?}");
}

#[test]
fn a_short_multi_does_not_parse_megabytes_of_quota_usage() {
    let (mut leader, mut creates) = (Leader::new(), Vec::new());
    for n in 0..50 {
        let top = format!("/zookeeper/quota/{n}");
        for rest in ["", "/zookeeper_limits", "/zookeeper_stats"] {
            leader.write(&create(&format!("{top}{rest}")));
        }
        leader.write(&Request::SetData {
            path: format!("{top}/zookeeper_stats"),
            data: Some("=,".repeat(500_000).into()),
            version: -1,
        });
        creates.push(create(&format!("/{n}")));
    }
    let took = time(|| leader.write(&Request::Multi(creates)));
    assert!(took < Duration::from_millis(300), "{took:?}");
}

/// The end of their session looks up each level of each.
#[test]
fn a_session_has_fewer_ephemeral_nodes_if_they_are_deep() {
    let mut leader = Leader::new();
    (1..1_000).for_each(|depth| leader.write(&create(&"/d".repeat(depth))));
    let deep = |n| create_with(&format!("{}/{n}", "/d".repeat(999)), AclList::open(), 1);
    (0..83).for_each(|n| leader.write(&deep(n)));
    let txn = leader.prepare(&deep(83)).txn;
    assert!(matches!(txn, Txn::Error { code } if code == ErrorCode::QUOTA_EXCEEDED.0));
}

/// Each connection gets one event for each change, but has 200 watches that cause it.
#[test]
fn nested_recursive_watches_are_examined_only_so_often() {
    let (mut leader, mut watches) = (Leader::new(), WatchTable::new());
    for path in (1..=200).map(|depth| "/d".repeat(depth)) {
        leader.write(&create(&path));
        (0..125).for_each(|id| watches.add(ConnectionId(id), &path, WatchKind::Recursive));
    }
    let sets = vec![set(&"/d".repeat(200)); 380];
    let watchers = perform(&mut leader, &mut watches, sets);
    assert!(watchers.events < 20 * 125, "{}", watchers.events);
    assert_eq!(watchers.closed, 125);
}

/// To remove ten million watches in one step took four seconds, and cost the ensemble its leader.
#[test]
fn the_watches_of_connections_that_miss_events_are_left_for_later() {
    let (mut leader, mut watches) = (Leader::new(), WatchTable::new());
    let paths: Vec<_> = (0..1_000).map(|n| format!("/{n}")).collect();
    for path in &paths {
        leader.write(&create(path));
        (0..300).for_each(|id| watches.add(ConnectionId(id), path, WatchKind::Data));
    }
    watches.add(ConnectionId(300), "/other", WatchKind::Data);
    let watchers = perform_up_to(
        100_000,
        &mut leader,
        &mut watches,
        paths.iter().map(|path| set(path)).collect(),
    );
    assert_eq!((watchers.events, watchers.closed), (100_000, 300));
    assert!(watches.watch_count() > 199_000, "{}", watches.watch_count());
}

#[test]
fn containers_with_long_paths_expire_one_at_a_time() {
    let (mut leader, top) = (Leader::new(), format!("/{}", "x".repeat(500_000)));
    leader.write(&create(&top));
    for n in 0..3 {
        let mut container = create_with(&format!("{top}/{n}"), AclList::open(), 4);
        if let Request::Create(create) = &mut container {
            create.op = OpCode::CreateContainer;
        }
        leader.write(&container);
    }
    let (expired, next) = leader
        .prep
        .expired(&leader.replica, ScanPosition::default(), 10, 1, 16);
    assert_eq!((expired.len(), next.is_some()), (1, true));
}

#[test]
fn long_acl_entries_count_as_several() {
    let mut leader = Leader::new();
    let reads = (0..12).map(|n| {
        let id = Id {
            id: "x".repeat(3_000) + ":x",
            ..user(0)
        };
        let entry = |perms| Acl {
            perms: perms << 5 | n,
            id: id.clone(),
        };
        let path = format!("/{n}");
        leader.write(&create_with(&path, (0..1_000).map(entry).collect(), 0));
        Request::GetData { path, watch: false }
    });
    let reads = reads.collect();
    let results = multi_read(&leader, reads);
    assert_eq!(results[10], MultiResult::Error(ErrorCode::NO_AUTH));
    assert_eq!(results[11], MultiResult::Error(ErrorCode::THROTTLED_OP));
}
