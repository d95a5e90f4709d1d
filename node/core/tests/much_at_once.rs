//! Large numbers of everything. Even if thousands of sessions end in one tick of the leader, that
//! must not take longer than its followers wait. No request may become a transaction that is too
//! large for them. Proposals that are not yet applied count as if they were.

mod acls;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use node_core::limits::{self, Limit};
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::{Owner, SessionTracker};
use node_core::member::work::{self, Clients, Work};
use node_core::peer::effect::LinkId;
use node_core::proto::client::multi::MultiResult;
use node_core::proto::client::{
    ConnectResponse, CreateRequest, EventType, OpCode, Request, Response,
};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id};
use node_core::proto::quorum::Route;
use node_core::proto::txn::{Txn, TxnEntry, TxnHeader};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::read::{self, Caller};
use node_core::replica::tree::{Change, ChangeKind, ScanPosition, TreeOptions};
use node_core::replica::watch::{ConnectionId, WatchKind, WatchTable};
use node_core::zxid::{SessionId, Time, Zxid};

use crate::cpu_time::CpuTime;

const SESSIONS: i64 = 10_000;

/// The number of containers deleted at once.
const AT_ONCE: usize = 100;

/// The default packet size limit of Apache's learners.
const PACKET_BYTES: usize = 1024 * 1024;

/// A leader's checks, and the replica that their transactions are applied to.
struct Leader {
    prep: Prep,
    sessions: SessionTracker,
    replica: Replica,
    zxid: Zxid,
    /// The identities of its clients.
    ids: Vec<Id>,
    /// The server through which requests come; `None` for those of the leader itself.
    through: Option<Owner>,
}

impl Leader {
    fn new() -> Self {
        let settings = PrepSettings {
            skip_acl: false,
            extended_types: false,
            enforce_quota: false,
            ephemeral_bytes: usize::MAX,
            multi_operations: usize::MAX,
        };
        let options = TreeOptions {
            digest: false,
            ..TreeOptions::default()
        };
        let sessions = (1..=SESSIONS).map(|id| (SessionId(id), 1000));
        Self {
            prep: Prep::new(settings, options.seed),
            sessions: SessionTracker::new(Time(0), 100, sessions),
            replica: Replica::new(options),
            zxid: Zxid::ZERO,
            ids: vec![],
            through: None,
        }
    }

    /// Turns a session's request into a transaction.
    fn prepare(&mut self, session: SessionId, request: &Request) -> (TxnHeader, Txn) {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        self.zxid = Zxid(self.zxid.0 + 1);
        let stamp = Stamp {
            zxid: self.zxid,
            time: 0,
            now: Time(0),
        };
        let op = request.op();
        let write = WriteRequest {
            session,
            xid: 0,
            op,
            body: body.freeze(),
            ids: self.ids.clone().into(),
        };
        let reconfig = ReconfigView {
            enabled: false,
            current: &QuorumConfig::new(BTreeMap::new(), Zxid::ZERO),
            in_progress: false,
            synced: &BTreeSet::new(),
            min_voters: 1,
        };
        let txn = self.prep.prepare(
            stamp,
            &write,
            self.through,
            &self.replica,
            &mut self.sessions,
            &reconfig,
        );
        let header = TxnHeader {
            session,
            cxid: 0,
            zxid: self.zxid,
            time: 0,
            op: op as i32,
        };
        (header, txn)
    }

    /// The result of its first scan for expired containers, and where the next one begins.
    fn expired(&self) -> (Vec<String>, Option<ScanPosition>) {
        let from = ScanPosition::default();
        self.prep.expired(&self.replica, from, 0, 0, AT_ONCE)
    }
}

fn ephemeral(path: String, acl: Acl) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data: Some(Bytes::new()),
        acl: vec![acl].into(),
        flags: 1,
        ttl: -1,
    })
}

fn create(path: &str, flags: i32) -> Request {
    let mut request = ephemeral(path.to_owned(), Acl::open());
    if let Request::Create(create) = &mut request {
        create.flags = flags;
        if flags == 4 {
            create.op = OpCode::CreateContainer;
        }
    }
    request
}

fn delete(path: &str) -> Request {
    Request::Delete {
        path: path.to_owned(),
        version: -1,
    }
}

/// The size of a transaction, in bytes.
fn len(txn: &Txn) -> usize {
    let mut out = BytesMut::new();
    txn.encode(&mut out);
    out.len()
}

#[test]
fn ten_thousand_sessions_end_at_once() {
    let mut leader = Leader::new();
    for id in (1..=SESSIONS).map(SessionId) {
        let (header, txn) = leader.prepare(id, &ephemeral(format!("/{}", id.0), Acl::open()));
        assert!(leader.replica.apply(&header, &txn).result.is_ok());
    }
    let expired = std::iter::from_fn(|| leader.sessions.next_expired(Time(2000), 0));
    let expired: Vec<SessionId> = expired.collect();
    assert_eq!(expired.len() as i64, SESSIONS);
    let begin = CpuTime::now();
    for id in expired {
        let (_, txn) = leader.prepare(id, &Request::CloseSession);
        let paths = Some(vec![format!("/{}", id.0)]);
        assert_eq!(txn, Txn::CloseSession { paths });
    }
    let took = begin.elapsed();
    println!("{took:?}");
    assert!(took < Duration::from_secs(5), "{took:?}");
}

#[test]
fn a_session_with_more_nodes_than_a_packet_takes_ends_with_all_of_them() {
    let mut leader = Leader::new();
    let session = SessionId(1);
    for n in 0..11 {
        let path = format!("/{n}{}", "x".repeat(100_000));
        let (header, txn) = leader.prepare(session, &ephemeral(path, Acl::open()));
        assert!(leader.replica.apply(&header, &txn).result.is_ok());
    }
    let (header, txn) = leader.prepare(session, &Request::CloseSession);
    assert!(len(&txn) < PACKET_BYTES, "{}", len(&txn));
    assert_eq!(leader.replica.apply(&header, &txn).changes.len(), 11);
    assert_eq!(leader.replica.tree().ephemerals(session).len(), 0);
}

#[test]
fn a_short_request_of_a_client_with_many_names_is_refused() {
    let mut leader = Leader::new();
    let id = |n: i32| Id {
        scheme: "digest".into(),
        id: format!("{n}{}:x", "y".repeat(100)),
    };
    leader.ids = (0..100).map(id).collect();
    let mut caller = Acl::open();
    caller.id.scheme = "auth".into();
    let create = |n: i32| ephemeral(format!("/{n}"), caller.clone());
    let (_, txn) = leader.prepare(
        SessionId(1),
        &Request::Multi((0..1000).map(create).collect()),
    );
    assert!(len(&txn) < 2 * PACKET_BYTES, "{}", len(&txn));
    let (_, txn) = leader.prepare(SessionId(1), &create(0));
    assert!(
        matches!(txn, Txn::Create(_)),
        "nothing is left of the others"
    );
}

/// Returns the leader's transaction for a request, and applies it if `applied` is true.
fn ask(leader: &mut Leader, session: SessionId, request: &Request, applied: bool) -> Txn {
    let (header, txn) = leader.prepare(session, request);
    if applied {
        leader.replica.apply(&header, &txn);
    }
    txn
}

#[test]
fn a_session_with_hundreds_of_thousands_of_nodes_ends_before_followers_lose_time_limit() {
    const NODES: usize = 200_000;
    let mut leader = Leader::new();
    let (session, other) = (SessionId(1), SessionId(2));
    let node = |name: &str| ephemeral(format!("/p/{name}"), Acl::open());
    ask(&mut leader, other, &create("/p", 0), true);
    ask(&mut leader, other, &node("other"), true);
    for n in 0..NODES {
        ask(&mut leader, session, &node(&n.to_string()), true);
    }
    // Not yet applied: one node is deleted, one is created, one has new data.
    ask(&mut leader, session, &delete("/p/1"), false);
    ask(&mut leader, session, &node("new"), false);
    let set = Request::SetData {
        path: "/p/2".to_owned(),
        data: None,
        version: -1,
    };
    ask(&mut leader, session, &set, false);
    let begin = CpuTime::now();
    let txn = ask(&mut leader, session, &Request::CloseSession, false);
    let took = begin.elapsed();
    println!("{took:?}");
    assert!(took < Duration::from_millis(400), "{took:?}");
    assert_eq!(txn, Txn::CloseSession { paths: None });
    // For the next request, all of them are gone, and nothing else.
    let refused = |code: ErrorCode| Txn::Error { code: code.0 };
    for name in ["1", "2", "3", "new"] {
        let path = format!("/p/{name}");
        let gone = ask(&mut leader, other, &delete(&path), false);
        assert_eq!(gone, refused(ErrorCode::NO_NODE), "{path}");
    }
    let not_empty = ask(&mut leader, other, &delete("/p"), false);
    assert_eq!(not_empty, refused(ErrorCode::NOT_EMPTY));
    for path in ["/p/other", "/p"] {
        let txn = ask(&mut leader, other, &delete(path), false);
        assert!(matches!(txn, Txn::Delete { .. }), "{txn:?}");
    }
}

#[test]
fn what_is_taking_the_place_of_an_empty_container_stays() {
    let mut leader = Leader::new();
    let session = SessionId(1);
    for request in [create("/c", 4), create("/c/child", 0), delete("/c/child")] {
        ask(&mut leader, session, &request, true);
    }
    assert_eq!(leader.expired().0, ["/c"]);
    let mut under_way = vec![
        leader.prepare(session, &delete("/c")),
        leader.prepare(session, &create("/c", 0)),
    ];
    for path in leader.expired().0 {
        let request = Request::DeleteContainer { path };
        under_way.push(leader.prepare(SessionId(0), &request));
    }
    for (header, txn) in under_way {
        assert!(leader.replica.apply(&header, &txn).result.is_ok());
    }
    assert!(leader.replica.tree().get("/c").is_some());
}

#[test]
fn very_many_empty_containers_go_one_part_after_the_other() {
    let mut leader = Leader::new();
    let session = SessionId(1);
    let count = 2 * AT_ONCE + 1;
    for path in (0..count).map(|n| format!("/{n}")) {
        let child = format!("{path}/child");
        for request in [create(&path, 4), create(&child, 0), delete(&child)] {
            ask(&mut leader, session, &request, true);
        }
    }
    let mut parts = Vec::new();
    while parts.iter().sum::<usize>() < count {
        let (expired, _) = leader.expired();
        parts.push(expired.len());
        for path in expired {
            let request = Request::DeleteContainer { path };
            let txn = ask(&mut leader, SessionId(0), &request, false);
            assert!(matches!(txn, Txn::DeleteContainer { .. }), "{txn:?}");
        }
    }
    assert_eq!(parts, [AT_ONCE, AT_ONCE, 1]);
}

/// Found by fuzzing: the end of the session would have deleted the container, on every member.
#[test]
fn a_container_that_is_not_applied_yet_does_not_go_with_a_session_whatever_its_flags_say() {
    let mut leader = Leader::new();
    let mut request = create("/c", 1);
    if let Request::Create(create) = &mut request {
        create.op = OpCode::CreateContainer;
    }
    leader.prepare(SessionId(1), &request);
    let (_, end) = leader.prepare(SessionId(1), &Request::CloseSession);
    assert_eq!(
        end,
        Txn::CloseSession {
            paths: Some(vec![])
        }
    );
}

/// A client with many identities asks for the same node again and again, and many others are in
/// that node's ACL before it. Meanwhile the leader, or the server that reads, can do nothing else.
#[test]
fn one_request_that_needs_very_many_checks_is_answered_soon() {
    const TIMES: usize = 20_000;
    let mut leader = Leader::new();
    let session = SessionId(1);
    let id = |name: String| Id {
        scheme: "digest".into(),
        id: format!("{name}:x"),
    };
    leader.ids = (0..limits::IDENTITIES)
        .map(|n| id(format!("me{n}")))
        .collect();
    let others = (1..limits::ACL_ENTRIES).map(|n| id(n.to_string()));
    let acl = others.chain([leader.ids[0].clone()]);
    let mut request = create("/a", 0);
    if let Request::Create(create) = &mut request {
        create.acl = acl.map(|id| Acl { id, ..Acl::open() }).collect();
    }
    ask(&mut leader, session, &request, true);
    let path = || "/a".to_owned();
    let check = Request::Check {
        path: path(),
        version: 0,
    };
    let get = Request::GetData {
        path: path(),
        watch: false,
    };
    let begin = CpuTime::now();
    let txn = ask(
        &mut leader,
        session,
        &Request::Multi(vec![check; TIMES]),
        false,
    );
    let caller = Caller {
        connection: ConnectionId(1),
        session,
        ids: &leader.ids,
        answer_bytes: usize::MAX,
    };
    let read = Request::MultiRead(vec![get; TIMES]);
    let mut watches = WatchTable::new();
    let answer = read::read(&leader.replica, &mut watches, &caller, &read, &mut vec![]);
    let took = begin.elapsed();
    println!("{took:?}");
    assert!(took < Duration::from_secs(2), "{took:?}");
    assert!(matches!(txn, Txn::Multi(txns) if matches!(txns.last(), Some(Txn::Check { .. }))));
    assert!(
        matches!(answer, Ok(Response::Multi(results)) if matches!(results.last(), Some(MultiResult::GetData(..))))
    );
}

/// Counts the events, and the checks of permissions.
#[derive(Default)]
struct Watcher {
    checks: Cell<usize>,
    events: usize,
}

impl Clients for Watcher {
    fn identities(&self, _: ConnectionId) -> Arc<[Id]> {
        self.checks.set(self.checks.get() + 1);
        Arc::default()
    }
    fn event(&mut self, to: &[ConnectionId], _: Zxid, _: EventType, _: &str) {
        self.events += to.len();
    }
    fn reply(&mut self, _: ConnectionId, _: i32, _: &Replica, _: &Result<Response, ErrorCode>) {}
    fn connected(&mut self, _: ConnectionId, _: &ConnectResponse, _: &Replica) {}
    fn close(&mut self, _: ConnectionId) {}
    fn reached(&mut self, _: Limit, _: SessionId) {}
    fn hold(&mut self) {}
    fn close_all(&mut self) {}
    fn serve(&mut self) {}
}

#[test]
fn of_a_transaction_with_many_changes_one_list_is_checked_once_for_each_watcher() {
    let mut leader = Leader::new();
    let mut request = create("/a", 0);
    if let Request::Create(create) = &mut request {
        let open_for = |perms| Acl {
            perms,
            ..Acl::open()
        };
        create.acl = (1..=31).map(open_for).collect();
    }
    ask(&mut leader, SessionId(1), &request, true);
    let set = Request::SetData {
        path: "/a".to_owned(),
        data: None,
        version: -1,
    };
    let (header, txn) = leader.prepare(SessionId(1), &Request::Multi(vec![set; 1000]));
    let (mut watches, mut watcher) = (WatchTable::new(), Watcher::default());
    for id in [1, 2] {
        watches.add(ConnectionId(id), "/a", WatchKind::Persistent);
    }
    let apply = Work::Apply {
        entry: Box::new(TxnEntry {
            header,
            txn,
            digest: None,
        }),
        waiting: None,
        connected: None,
        closing: None,
    };
    work::perform(apply, &mut leader.replica, &mut watches, &mut watcher);
    assert_eq!((watcher.events, watcher.checks.get()), (2000, 2));
}

/// Each new quota needs the size of its whole subtree.
#[test]
fn a_quota_that_comes_and_goes_very_often_keeps_no_server_busy() {
    const NODES: usize = 100_000;
    let mut leader = Leader::new();
    let session = SessionId(1);
    let quota = "/zookeeper/quota/a";
    for path in ["/a", quota, "/zookeeper/quota/a/zookeeper_limits"] {
        ask(&mut leader, session, &create(path, 0), true);
    }
    for n in 0..NODES {
        ask(&mut leader, session, &create(&format!("/a/{n}"), 0), true);
    }
    let stats = format!("{quota}/zookeeper_stats");
    let usage = |leader: &Leader| {
        let node = leader.replica.tree().get(&stats);
        let data = node.and_then(|node| node.data()).unwrap_or_default();
        String::from_utf8_lossy(data).into_owned()
    };
    ask(&mut leader, session, &create(&stats, 0), true);
    assert_eq!(usage(&leader), "count=100001,bytes=0");
    let begin = CpuTime::now();
    for _ in 0..1000 {
        ask(&mut leader, session, &delete(&stats), true);
        ask(&mut leader, session, &create(&stats, 0), true);
    }
    let took = begin.elapsed();
    println!("{took:?}");
    assert!(took < Duration::from_secs(1), "{took:?}");
    assert_eq!(usage(&leader), "count=100001,bytes=0");
}

/// The parent's data is part of the tree's digest, and each child changes the parent.
#[test]
fn very_many_children_come_and_go_below_a_node_with_much_data() {
    let mut leader = Leader::new();
    leader.replica = Replica::new(TreeOptions::default());
    let session = SessionId(1);
    let mut parent = create("/a", 0);
    if let Request::Create(create) = &mut parent {
        create.data = Some(vec![7; 1_000_000].into());
    }
    ask(&mut leader, session, &parent, true);
    let ops = (0..2000).flat_map(|_| [create("/a/b", 0), delete("/a/b")]);
    let (header, txn) = leader.prepare(session, &Request::Multi(ops.collect()));
    let begin = CpuTime::now();
    assert!(leader.replica.apply(&header, &txn).result.is_ok());
    let took = begin.elapsed();
    println!("{took:?}");
    assert!(took < Duration::from_secs(1), "{took:?}");
}

/// A recursive watch at the root gets every event, however deep. Finding it must not take longer
/// with every level: one request can change a node a hundred times, and every server does that
/// under a lock that all others wait for.
#[test]
fn changes_far_below_a_watch_are_told_soon() {
    const DEPTH: usize = 4_000;
    let path = "/a".repeat(DEPTH);
    let times = 0xf_ffff / path.len();
    let mut watches = WatchTable::new();
    watches.add(ConnectionId(1), "/", WatchKind::Recursive);
    watches.add(ConnectionId(2), "/a/a", WatchKind::Recursive);
    let acl = AclList::open();
    let change = Change {
        kind: ChangeKind::DataChanged,
        path,
        acl: acl.clone(),
        parent_acl: acl,
    };
    let mut fired = Vec::new();
    let begin = CpuTime::now();
    watches.trigger(&vec![change; times], |_, _, _| true, &mut fired);
    let took = begin.elapsed();
    println!("{took:?}");
    assert_eq!(fired.len(), times);
    assert!(fired.iter().all(|event| event.connections.len() == 2));
    assert!(took < Duration::from_secs(1), "{took:?}");
}

/// The leader scans for them again and again, and can do nothing else meanwhile.
#[test]
fn of_very_many_containers_each_look_is_at_some_until_all_have_been_seen() {
    let mut leader = Leader::new();
    let session = SessionId(1);
    for n in 0..100_000 {
        ask(&mut leader, session, &create(&format!("/{n}"), 4), true);
    }
    for request in [create("/c", 4), create("/c/child", 0), delete("/c/child")] {
        ask(&mut leader, session, &request, true);
    }
    let (mut due, mut looks) = (vec![], 0);
    let mut from = Some(ScanPosition::default());
    while let Some(place) = from {
        let (expired, next) = leader.prep.expired(&leader.replica, place, 0, 0, AT_ONCE);
        due.extend(expired);
        from = next;
        looks += 1;
    }
    assert_eq!((due, looks), (vec!["/c".to_owned()], 6));
}

/// It needs no permission.
#[test]
fn only_the_leader_itself_deletes_containers() {
    let (mut leader, path) = (Leader::new(), "/a".to_owned());
    let delete = Request::DeleteContainer { path };
    let learner = Some(Owner::Learner(LinkId::accepted(1), Route::NONE));
    for (through, error) in [
        (None, ErrorCode::NO_NODE),
        (learner, ErrorCode::UNIMPLEMENTED),
    ] {
        leader.through = through;
        let (_, txn) = leader.prepare(SessionId(1), &delete);
        assert_eq!(txn, Txn::Error { code: error.0 });
    }
}
