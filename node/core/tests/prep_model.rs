//! A leader's answers do not depend on how many of its proposals it has applied. Two leaders get
//! the same requests; one applies each at once, the other late. Their proposals must be the same,
//! and must not fail.

mod restore_quotas;
mod restore_scope;
mod tenants;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use node_core::hash::Seed;
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::{Owner, SessionTracker};
use node_core::proto::client::multi::MultiResult;
use node_core::proto::client::{CreateRequest, OpCode, Request, Response, Restore};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id, perms};
use node_core::proto::txn::{Txn, TxnEntry, TxnHeader};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::tree::{Comparison, DataTree, ScanPosition, TreeOptions};
use node_core::replica::{Replica, path::join};
use node_core::zxid::{SessionId, Time, Zxid};
use proptest::prelude::*;

/// From this many ephemeral nodes on, the end of a session does not list them.
const VERY_MANY: usize = 1_001;

/// One step of a random history.
#[derive(Clone, Debug)]
enum Step {
    /// One of the clients sends a request.
    Ask(usize, Request),
    /// A client ends its session, or lets it expire, and begins a new one.
    End(usize, bool),
    /// Expired containers and TTL nodes are deleted.
    Expire,
    /// The late leader applies this many transactions.
    Apply(usize),
}

fn id(scheme: &str, id: &str) -> Id {
    Id {
        scheme: scheme.into(),
        id: id.into(),
    }
}

/// The identities of a client.
fn ids(client: usize) -> Vec<Id> {
    match client {
        0 => vec![id("ip", "1.2.3.4"), id("digest", "x:y")],
        1 => vec![id("ip", "1.2.3.4")],
        _ => vec![id("super", "")],
    }
}

fn acl() -> impl Strategy<Value = AclList> {
    let entry = |perms, id| Acl { perms, id };
    let read = Acl {
        perms: perms::READ,
        ..Acl::open()
    };
    let some = entry(perms::CREATE | perms::WRITE, id("digest", "x:y"));
    prop_oneof![
        6 => Just(vec![Acl::open()]),
        1 => Just(vec![entry(perms::ALL, id("auth", ""))]),
        1 => Just(vec![read.clone(), some]),
        1 => Just(vec![read, entry(perms::DELETE, id("ip", "1.2.0.0/16"))]),
    ]
    .prop_map(AclList::from)
}

fn path() -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(vec!["a", "b", "0"]), 1..4)
        .prop_map(|names| names.iter().map(|name| format!("/{name}")).collect())
}

fn version() -> impl Strategy<Value = i32> {
    prop::sample::select(vec![-1, -1, -1, 0, 1])
}

fn create() -> impl Strategy<Value = Request> {
    let kinds = vec![
        (OpCode::Create, 0),
        (OpCode::Create, 0),
        (OpCode::Create2, 0),
        (OpCode::Create, 1),
        (OpCode::Create2, 1),
        (OpCode::Create, 2),
        (OpCode::Create, 3),
        (OpCode::CreateContainer, 4),
        (OpCode::CreateContainer, 4),
        (OpCode::CreateTtl, 5),
        (OpCode::CreateTtl, 6),
    ];
    let kind = prop::sample::select(kinds);
    (path(), acl(), kind).prop_map(|(path, acl, (op, flags))| {
        Request::Create(CreateRequest {
            op,
            path,
            data: Some(Bytes::new()),
            acl,
            flags,
            ttl: if flags > 4 { 5 } else { -1 },
        })
    })
}

fn one() -> impl Strategy<Value = Request> {
    let data = prop::collection::vec(any::<u8>(), 0..3).prop_map(|data| Some(data.into()));
    prop_oneof![
        10 => create(),
        6 => (path(), version()).prop_map(|(path, version)| Request::Delete { path, version }),
        3 => (path(), data, version())
            .prop_map(|(path, data, version)| Request::SetData { path, data, version }),
        1 => (path(), acl(), version())
            .prop_map(|(path, acl, version)| Request::SetAcl { path, acl, version }),
        1 => (path(), version()).prop_map(|(path, version)| Request::Check { path, version }),
    ]
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let client = || 0..3usize;
    let step = prop_oneof![
        20 => (client(), one()).prop_map(|(client, request)| Step::Ask(client, request)),
        5 => (client(), prop::collection::vec(one(), 0..5))
            .prop_map(|(client, ops)| Step::Ask(client, Request::Multi(ops))),
        2 => (client(), any::<bool>()).prop_map(|(client, itself)| Step::End(client, itself)),
        3 => Just(Step::Expire),
        8 => (1..12usize).prop_map(Step::Apply),
    ];
    prop::collection::vec(step, 1..80)
}

struct Leader {
    prep: Prep,
    sessions: SessionTracker,
    replica: Replica,
    /// Proposed but not yet applied.
    outstanding: VecDeque<(TxnHeader, Txn)>,
}

impl Leader {
    fn new() -> Self {
        let settings = PrepSettings {
            skip_acl: false,
            extended_types: true,
            enforce_quota: true,
            // Room for two nodes.
            ephemeral_bytes: 500,
            multi_operations: usize::MAX,
        };
        let options = TreeOptions {
            extended_types: true,
            seed: Seed(1, 2),
            ..TreeOptions::default()
        };
        Self {
            prep: Prep::new(settings, options.seed),
            sessions: SessionTracker::new(Time(0), 100, []),
            replica: Replica::new(options),
            outstanding: VecDeque::new(),
        }
    }

    fn propose(&mut self, zxid: Zxid, request: &WriteRequest, owner: Option<Owner>) -> Txn {
        let stamp = Stamp {
            zxid,
            time: zxid.0,
            now: Time(0),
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
            request,
            owner,
            &self.replica,
            &mut self.sessions,
            &reconfig,
        );
        let header = TxnHeader {
            session: request.session,
            cxid: 0,
            zxid,
            time: zxid.0,
            op: request.op as i32,
        };
        self.outstanding.push_back((header, txn.clone()));
        txn
    }

    /// Applies its oldest proposals.
    fn apply(&mut self, most: usize) {
        let most = most.min(self.outstanding.len());
        let entries = self.outstanding.iter().take(most).cloned();
        let entries: Vec<_> = entries
            .map(|(header, txn)| TxnEntry {
                header,
                txn,
                digest: None,
            })
            .collect();
        let forecast = self.replica.tree().digest_after(&entries);
        for (header, txn) in self.outstanding.drain(..most) {
            if matches!(txn, Txn::CloseSession { .. }) {
                self.sessions.remove(header.session);
            }
            let result = self.replica.apply(&header, &txn).result;
            let is_refused = match &txn {
                Txn::Error { .. } => true,
                Txn::Multi(txns) => txns.iter().any(|txn| matches!(txn, Txn::Error { .. })),
                _ => false,
            };
            let fails = match &result {
                Ok(Response::Multi(results)) => {
                    let mut results = results.iter();
                    results.any(|result| matches!(result, MultiResult::Error(_)))
                }
                result => result.is_err(),
            };
            assert_eq!(fails, is_refused, "{txn:?}: {result:?}");
        }
        let is_unlisted = |it: &TxnEntry| it.txn == Txn::CloseSession { paths: None };
        if !entries.iter().any(is_unlisted) {
            assert_eq!(forecast, self.replica.tree().digest(), "{entries:?}");
        }
    }
}

/// The two leaders, with the same requests.
struct Both {
    early: Leader,
    late: Leader,
    zxid: Zxid,
    /// The sessions of the clients, by number.
    sessions: [SessionId; 3],
}

impl Both {
    fn new() -> Self {
        let mut both = Self {
            early: Leader::new(),
            late: Leader::new(),
            zxid: Zxid::ZERO,
            sessions: [SessionId(0); 3],
        };
        (0..3).for_each(|client| both.begin_session(client));
        both
    }

    /// Sends a request to both, and checks that they propose the same.
    fn ask(&mut self, session: SessionId, ids: Vec<Id>, is_client: bool, request: &Request) -> Txn {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        let request = WriteRequest {
            session,
            xid: 0,
            op: request.op(),
            body: body.freeze(),
            ids: ids.into(),
        };
        let owner = is_client.then_some(Owner::Local);
        self.zxid = Zxid(self.zxid.0 + 1);
        let early = self.early.propose(self.zxid, &request, owner);
        self.early.apply(1);
        let late = self.late.propose(self.zxid, &request, owner);
        match (&early, &late) {
            // Each leader may decide for itself whether to list the nodes.
            (Txn::CloseSession { .. }, Txn::CloseSession { .. }) => {}
            _ => assert_eq!(early, late, "{request:?}"),
        }
        early
    }

    fn begin_session(&mut self, client: usize) {
        let session = SessionId(self.zxid.0 + 1);
        self.sessions[client] = session;
        let timeout_ms = 1000;
        self.ask(
            session,
            vec![],
            true,
            &Request::CreateSession { timeout_ms },
        );
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Ask(client, request) => {
                self.ask(self.sessions[client], ids(client), true, &request);
            }
            Step::End(client, itself) => {
                let session = self.sessions[client];
                self.ask(session, vec![], itself, &Request::CloseSession);
                let late = self.ask(session, vec![], true, &Request::Multi(vec![]));
                let code = ErrorCode::SESSION_EXPIRED.0;
                assert_eq!(late, Txn::Error { code });
                self.begin_session(client);
            }
            Step::Expire => {
                let now = self.zxid.0;
                let Leader { prep, replica, .. } = &self.late;
                let from = ScanPosition::default();
                let (due, _) = prep.expired(replica, from, now, 0, usize::MAX);
                for path in due {
                    let Leader { prep, replica, .. } = &self.early;
                    let (early, _) = prep.expired(replica, from, now, 0, usize::MAX);
                    assert!(early.contains(&path), "{path} is in use");
                    let request = Request::DeleteContainer { path };
                    let txn = self.ask(SessionId(0), vec![], false, &request);
                    assert!(matches!(txn, Txn::DeleteContainer { .. }), "{txn:?}");
                }
            }
            Step::Apply(most) => self.late.apply(most),
        }
    }

    /// One walk of a restore. Returns true if it has found a difference.
    fn restore(&mut self, snapshot: &DataTree) -> bool {
        let mut comparison = Comparison::new(snapshot);
        self.ask_restore(0, "/", Restore::Begin);
        self.late.apply(usize::MAX);
        while let Some((path, step)) = comparison.next(self.late.replica.tree()) {
            let content = |tree: &DataTree| {
                tree.get(&path)
                    .map(|it| (it.data_bytes().unwrap_or_default(), it.acl().clone()))
            };
            let before = content(self.early.replica.tree());
            if let Some(step) = step {
                let txn = self.ask_restore(0, &path, step);
                assert!(!matches!(txn, Txn::Error { .. }), "{path}: {txn:?}");
                let after = content(self.early.replica.tree());
                let is_empty = after.as_ref().is_none_or(|(data, _)| data.is_empty());
                assert!(
                    is_empty || after == before || after == content(snapshot),
                    "{path} has data under another ACL"
                );
                if let Txn::SetAcl { .. } = txn {
                    let tree = self.early.replica.tree();
                    let names = tree.get(&path).unwrap().children();
                    let mut children = names.map(|name| join(&path, str::from_utf8(name).unwrap()));
                    let is_old = |it: &String| {
                        snapshot.get(it).is_none()
                            && tree.get(it).unwrap().stat().ephemeral_owner == 0
                    };
                    assert_eq!(children.find(is_old), None, "its name is under another ACL");
                }
            }
        }
        comparison.difference().is_some()
    }

    fn ask_restore(&mut self, client: usize, path: &str, step: Restore) -> Txn {
        let path = path.into();
        self.ask(
            self.sessions[client],
            ids(2),
            true,
            &Request::Restore { path, step },
        )
    }

    fn finish(&mut self) {
        self.late.apply(usize::MAX);
        let [early, late] = [&self.early, &self.late].map(|leader| &leader.replica);
        assert_eq!(early.tree().digest(), late.tree().digest());
        assert_eq!(early.sessions(), late.sessions());
    }
}

/// Checks that both trees have the same nodes at and below `path`, apart from ephemeral ones.
fn assert_restored(path: &str, snapshot: &DataTree, tree: &DataTree) {
    let facts = |tree: &DataTree| {
        let node = tree.get(path).unwrap();
        let children = node
            .children()
            .map(|name| join(path, str::from_utf8(name).unwrap()));
        let lasting: BTreeSet<String> = children
            .filter(|it| tree.get(it).unwrap().stat().ephemeral_owner == 0)
            .collect();
        let stat = node.persisted();
        (
            lasting,
            [stat.cversion, stat.version, stat.aversion],
            (node.data_bytes(), node.acl().clone(), node.owner()),
        )
    };
    let (wanted, found) = (facts(snapshot), facts(tree));
    assert_eq!((&wanted.0, wanted.2), (&found.0, found.2), "{path}");
    assert!(
        (0..3).all(|n| found.1[n] >= wanted.1[n]),
        "{path} would give a number twice"
    );
    wanted
        .0
        .iter()
        .for_each(|child| assert_restored(child, snapshot, tree));
}

fn private_acl() -> AclList {
    AclList::from(vec![Acl {
        perms: perms::ALL,
        id: id("digest", "x:y"),
    }])
}

#[test]
fn a_restore_changes_the_acl_of_the_root_last_and_writes_no_data_under_another_acl() {
    let (mut old, mut new) = (Both::new(), Both::new());
    let acl = private_acl();
    old.ask_restore(0, "/", Restore::Begin);
    old.ask_restore(
        0,
        "/",
        Restore::Acl(acl.clone(), 1, AclList::open(), Zxid::ZERO),
    );
    old.ask_restore(0, "/a", Restore::Create(acl.clone(), 0, AclList::open()));
    for (differs, of_root) in [(true, AclList::open()), (false, acl.clone())] {
        assert_eq!(new.restore(old.early.replica.tree()), differs);
        assert_eq!(new.early.replica.tree().get("/").unwrap().acl(), &of_root);
    }
    new.ask_restore(
        0,
        "/b",
        Restore::Create(AclList::open(), 0, AclList::open()),
    );
    let open = AclList::open;
    new.ask_restore(0, "/c", Restore::Create(open(), 0, open()));
    new.ask_restore(0, "/c", Restore::Data(Some("late".into()), 1, open()));
    for (path, step) in [
        ("/c", Restore::Acl(acl.clone(), 1, open(), Zxid::ZERO)),
        ("/b", Restore::Data(Some("secret".into()), 1, acl.clone())),
        ("/b", Restore::Acl(acl.clone(), 1, acl.clone(), Zxid::ZERO)),
        ("/b/secret", Restore::Create(acl.clone(), 0, acl)),
    ] {
        assert_eq!(
            new.ask_restore(0, path, step),
            Txn::Error {
                code: ErrorCode::NO_AUTH.0
            }
        );
    }
}

#[test]
fn old_data_keeps_its_acl_if_the_step_that_empties_it_fails() {
    let (mut old, mut new) = (Both::new(), Both::new());
    let private = private_acl();
    for (both, acl) in [(&mut old, AclList::open()), (&mut new, private.clone())] {
        both.ask_restore(0, "/", Restore::Begin);
        both.ask_restore(0, "/a", Restore::Create(acl, 0, AclList::open()));
    }
    let secret = Restore::Data(Some("secret".into()), 1, private.clone());
    new.ask_restore(0, "/a", secret);
    let mut comparison = Comparison::new(old.early.replica.tree());
    while let Some((path, step)) = comparison.next(new.early.replica.tree()) {
        if let Some(step @ Restore::Acl(..)) = step {
            new.ask_restore(0, &path, step);
        }
    }
    assert_eq!(new.early.replica.tree().get("/a").unwrap().acl(), &private);
}

#[test]
fn a_root_that_a_client_changes_after_the_last_walk_is_noticed() {
    let (old, mut new) = (Both::new(), Both::new());
    let snapshot = old.early.replica.tree();
    let is_same = |new: &Both| Comparison::has_same_root(snapshot, new.early.replica.tree());
    assert!(is_same(&new));
    let (path, acl, version) = ("/".into(), private_acl(), -1);
    play(
        &mut new,
        vec![Step::Ask(2, Request::SetAcl { path, acl, version })],
    );
    assert!(!is_same(&new));
    assert!(!new.restore(snapshot) && is_same(&new));
}

#[test]
fn one_restore_runs_at_a_time() {
    let mut both = Both::new();
    let may = |both: &mut Both, client| {
        both.ask_restore(client, "/", Restore::Begin) == Txn::Multi(vec![])
    };
    let unannounced = both.ask_restore(
        0,
        "/a",
        Restore::Create(AclList::open(), 0, AclList::open()),
    );
    assert!(
        matches!(unannounced, Txn::Error { .. }),
        "it has begun under another leader"
    );
    assert_eq!(
        [0, 1, 0].map(|client| may(&mut both, client)),
        [true, false, true]
    );
    both.step(Step::End(0, false));
    assert!(may(&mut both, 1));
    for leader in [&mut both.early, &mut both.late] {
        leader.sessions.note_move(both.sessions[1]);
    }
    may(&mut both, 1);
    assert!(may(&mut both, 2), "a stolen session keeps nobody out");
}

fn play(both: &mut Both, steps: Vec<Step>) {
    steps.into_iter().for_each(|step| both.step(step));
    both.finish();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn a_leader_that_applies_late_proposes_the_same(steps in steps()) {
        play(&mut Both::new(), steps);
    }

    #[test]
    fn a_restore_turns_any_tree_into_any_other(saved in steps(), later in steps()) {
        let (mut old, mut new) = (Both::new(), Both::new());
        play(&mut old, saved);
        play(&mut new, later);
        (0..3).for_each(|client| new.step(Step::End(client, false)));
        let snapshot = old.early.replica.tree();
        new.restore(snapshot);
        assert!(!new.restore(snapshot), "the second walk finds nothing");
        new.finish();
        assert_restored("/", snapshot, new.late.replica.tree());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn so_does_one_whose_clients_have_very_many_nodes(before in steps(), after in steps(), applied in 0..4usize) {
        let mut both = Both::new();
        let create = |path: String, flags| Request::Create(CreateRequest {
            op: OpCode::Create,
            path,
            data: None,
            acl: AclList::open(),
            flags,
            ttl: -1,
        });
        both.step(Step::Ask(2, create("/a".to_owned(), 0)));
        for client in 0..2 {
            let nodes = (0..VERY_MANY).map(|n| create(format!("/a/{}", 2 * n + client), 1));
            both.step(Step::Ask(client, Request::Multi(nodes.collect())));
        }
        both.late.apply(3 + applied);
        before.into_iter().for_each(|step| both.step(step));
        both.step(Step::End(0, false));
        play(&mut both, after);
    }
}
