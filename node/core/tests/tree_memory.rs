//! The judge for a full tree: seeded histories of runaways, new leaders and new limits, against the
//! leader's checks.
//!
//! Every reserve must end, a bystander must get its small nodes, and a refused `multi` must name
//! what does not fit. `e2e/tests/faults/memory_histories.rs` compares the counted bytes with the
//! real ones.

mod applications;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::BuildHasher;

use bytes::BytesMut;
use node_core::budget::{RESERVES, reserve};
use node_core::hash::Seed;
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::SessionTracker;
use node_core::proto::client::{CreateMode, CreateRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{SessionId, Time, Zxid};

#[test]
fn reserves_end_and_whoever_fills_the_tree_is_refused_first() {
    play_all(depth::pick(12, 2000), play);
}

fn play_all(seeds: u64, play: fn(u64) -> Result<(), String>) {
    let threads = 2;
    std::thread::scope(|scope| {
        for first in 0..threads {
            scope.spawn(move || {
                for seed in (first as u64..seeds).step_by(threads) {
                    assert_eq!(play(seed), Ok(()), "seed {seed}");
                }
            });
        }
    });
}

#[test]
#[cfg(feature = "mutants")]
fn the_judge_finds_each_mutant() {
    use node_core::mutant::{Mutant, put_back};
    for mutant in Mutant::OF_ROOM {
        put_back(Some(*mutant));
        // The histories have only one runaway folder in each subtree.
        if *mutant == Mutant::SubtreeIsNotSharedOut {
            assert!(!a_neighbour_of_three_runaways_has_room());
            continue;
        }
        if *mutant == Mutant::ExcessReachesNeighbours {
            assert!(beside_excess().iter().all(Result::is_err));
        }
        let seed = (0..100).find(|seed| play(*seed).is_err());
        put_back(None);
        assert_eq!(seed.map(play), Some(Ok(())), "{mutant:?}");
    }
}

#[test]
fn runaways_in_several_folders_leave_room_in_the_subtree_that_they_share() {
    assert!(a_neighbour_of_three_runaways_has_room());
}

/// These writes pass without room in the ledger, so nothing stops them at their share.
#[test]
fn locks_moves_and_shared_acls_leave_room_for_a_neighbour() {
    assert_eq!(beside_excess(), [Ok(()), Ok(()), Ok(())]);
}

fn beside_excess() -> [Result<(), String>; 3] {
    fn lasting(path: &str) -> Request {
        create(path, 200, CreateMode::Persistent)
    }
    let writes: [fn(usize) -> Request; 3] = [
        |n| create(&format!("/apps/b1/lock{n}"), 200, CreateMode::Ephemeral),
        |n| {
            let (from, to) = (format!("/jobs/m{n}"), format!("/apps/b1/m{n}"));
            Request::Multi(vec![delete(&from), lasting(&to)])
        },
        |n| set_acl(format!("/apps/b1/n{n}"), "shared"),
    ];
    writes.map(|request| {
        let mut world = World::with_folders(0);
        world.write(&set_acl("/jobs".into(), "shared"));
        // A node's first child takes the memory that its first change of the ACL would take.
        for n in 0..200 {
            world.write(&lasting(&format!("/apps/b1/n{n}")));
            world.write(&lasting(&format!("/apps/b1/n{n}/child")));
        }
        assert!((0..100_000).any(|n| world.write(&lasting(&format!("/jobs/m{n}"))).is_some()));
        for n in 0..200 {
            world.reconnect();
            assert_eq!(world.write(&request(n)), None);
        }
        world.judge()
    })
}

fn a_neighbour_of_three_runaways_has_room() -> bool {
    let mut world = World::new(0);
    let mut fits = |path: &str, bytes| {
        world.reconnect();
        world
            .write(&create(path, bytes, CreateMode::Persistent))
            .is_none()
    };
    let folders = [
        "/apps",
        "/apps/jobs",
        "/apps/mail",
        "/apps/logs",
        "/apps/billing",
    ];
    assert!(folders.iter().all(|path| fits(path, 0)));
    for folder in &folders[1..4] {
        assert!((0..100_000).any(|n| !fits(&format!("{folder}/n{n}"), 100)));
    }
    fits("/apps/billing/leader", 100)
}

const LIMIT: usize = 4 << 20;

/// A session's first ephemeral node takes 48 bytes that only count once it is applied.
const IN_FLIGHT_BYTES: usize = 50 * 48;

/// The ways to run away. Each goes on until it is refused often.
#[derive(Clone, Copy, Debug)]
enum Runaway {
    Numbered(&'static str),
    Unnumbered(&'static str),
    NewFolders,
    OwnAcls,
    Locks(&'static str),
    Containers,
    LocksIntoData(&'static str),
    GrowingValues,
    ChangedAcls,
    PassingChildren,
}

const RUNAWAYS: [Runaway; 15] = [
    Runaway::Numbered("/runaway-"),
    Runaway::Numbered("/jobs/n"),
    Runaway::Numbered("/apps/b1/n"),
    Runaway::Unnumbered("/"),
    Runaway::Unnumbered("/apps/b1/"),
    Runaway::NewFolders,
    Runaway::OwnAcls,
    Runaway::Locks("/jobs"),
    Runaway::Locks("/apps/b1"),
    Runaway::Containers,
    Runaway::LocksIntoData("/jobs"),
    Runaway::LocksIntoData("/apps/b1"),
    Runaway::GrowingValues,
    Runaway::ChangedAcls,
    Runaway::PassingChildren,
];

fn play(seed: u64) -> Result<(), String> {
    let mut world = World::with_folders(seed);
    for step in 0..8 {
        let runaway = match step {
            0 => RUNAWAYS[world.below(3)],
            _ => RUNAWAYS[world.below(RUNAWAYS.len())],
        };
        world.run_away(runaway);
        let judged = world.judge();
        judged.map_err(|why| format!("step {step}, {runaway:?}: {why}"))?;
        match world.below(12) {
            0..4 => world.elect(),
            4 => world.delete_scattered(),
            5 => world.set_limit(world.limit / 4 * 3),
            6 => world.set_limit(LIMIT),
            _ => {}
        }
    }
    Ok(())
}

struct World {
    /// The state of the random numbers.
    chance: u64,
    prep: Prep,
    replica: Replica,
    /// Proposals that are not applied yet.
    in_flight: VecDeque<TxnEntry>,
    zxid: Zxid,
    session: SessionId,
    limit: usize,
    /// The size that the tree had when its limit was last lowered.
    inherited: usize,
    /// The runaways' persistent nodes.
    nodes: Vec<String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            chance: seed << 32,
            prep: prep(),
            replica: Replica::new(TreeOptions {
                extended_types: true,
                ..TreeOptions::default()
            }),
            in_flight: VecDeque::new(),
            zxid: Zxid::ZERO,
            session: SessionId(1),
            limit: LIMIT,
            inherited: 0,
            nodes: Vec::new(),
        };
        world.elect();
        world
    }

    fn with_folders(seed: u64) -> Self {
        let mut world = Self::new(seed);
        for path in ["/jobs", "/app", "/apps", "/apps/b1", "/apps/b2"] {
            world.write(&create(path, 0, CreateMode::Persistent));
        }
        world
    }

    fn below(&mut self, end: usize) -> usize {
        self.chance += 1;
        Seed(1, 2).hash_one(self.chance) as usize % end
    }

    fn elect(&mut self) {
        self.prep = prep();
        self.prep.limit_tree(Some(self.limit));
    }

    fn set_limit(&mut self, limit: usize) {
        if limit < self.limit {
            self.inherited = self.replica.memory_bytes();
        }
        self.limit = limit;
        self.prep.limit_tree(Some(limit));
    }

    fn reconnect(&mut self) {
        self.session.0 += 1;
    }

    fn run_away(&mut self, runaway: Runaway) {
        let bytes = [0, 300, 4000, 4000, 50_000][self.below(5)];
        let (per_session, in_flight) = ([1, 20, usize::MAX][self.below(3)], self.below(50));
        self.reconnect();
        let mut refused = 0;
        // A runaway that is not stopped shows long before this end.
        for n in 0..LIMIT / 64 {
            for request in self.requests(runaway, n, bytes) {
                refused += usize::from(refusal(&self.propose(&request)).is_some());
            }
            self.apply_all_but(in_flight);
            if (n + 1) % per_session == 0 {
                self.reconnect();
                // Vacant slots move the limit all the time.
                self.prep.limit_tree(Some(self.limit - n % 2));
            }
            if refused > 300 || self.replica.memory_bytes() > 2 * LIMIT {
                break;
            }
        }
        self.apply_all_but(0);
        let tree = self.replica.tree();
        self.nodes.retain(|path| tree.get(path).is_some());
    }

    fn requests(&mut self, runaway: Runaway, n: usize, bytes: usize) -> Vec<Request> {
        let number = self.zxid.0;
        let word = String::from_iter((0..8).map(|_| char::from(b'a' + self.below(26) as u8)));
        let old = self.nodes.get(n % self.nodes.len().max(1));
        let old = old.map_or("/jobs", |it| it).to_owned();
        let mut lasting = |path: String| {
            // New sessions that write below many old and unrelated top-level nodes look like many
            // bystanders (docs/reference/memory.md).
            if !matches!(runaway, Runaway::NewFolders | Runaway::Unnumbered("/")) {
                self.nodes.push(path.clone());
            }
            create(&path, bytes, CreateMode::Persistent)
        };
        let other = |folder, mode| create(&format!("{folder}/{word}"), bytes, mode);
        let swap = |first, then| Request::Multi(vec![first, then]);
        match runaway {
            Runaway::Numbered(prefix) => vec![lasting(format!("{prefix}{number}"))],
            Runaway::Unnumbered(prefix) => vec![lasting(format!("{prefix}{word}"))],
            Runaway::NewFolders => vec![
                create(&format!("/{word}"), 0, CreateMode::Persistent),
                lasting(format!("/{word}/data")),
            ],
            Runaway::Locks(folder) => vec![other(folder, CreateMode::Ephemeral)],
            Runaway::Containers => vec![other("/jobs", CreateMode::Container)],
            Runaway::LocksIntoData(folder) => vec![
                other(folder, CreateMode::Ephemeral),
                swap(
                    delete(&format!("{folder}/{word}")),
                    lasting(format!("{folder}/{word}")),
                ),
            ],
            Runaway::GrowingValues => vec![Request::SetData {
                path: old,
                data: Some(vec![7; bytes + n].into()),
                version: -1,
            }],
            Runaway::OwnAcls => vec![set_acl(old, &word)],
            Runaway::ChangedAcls => vec![set_acl(old, "one")],
            Runaway::PassingChildren => {
                let child = format!("{old}/child");
                vec![swap(
                    create(&child, 0, CreateMode::Persistent),
                    delete(&child),
                )]
            }
        }
    }

    fn delete_scattered(&mut self) {
        for path in self.nodes.clone() {
            if self.below(3) == 0 {
                self.write(&delete(&path));
            }
        }
    }

    fn judge(&mut self) -> Result<(), String> {
        let (size, reserve) = (self.replica.memory_bytes(), reserve(self.limit));
        let end = self.limit + RESERVES * reserve;
        if size > end.max(self.inherited) + reserve + IN_FLIGHT_BYTES {
            return Err(format!("{size} bytes, at a limit of {}", self.limit));
        }
        if self.inherited > self.limit {
            return Ok(());
        }
        for folder in ["/app", "/apps/b2"] {
            self.reconnect();
            let paths = ["lock", "leader", "large"].map(|name| format!("{folder}/{name}"));
            let mut ops = vec![
                create(&paths[0], 10, CreateMode::Ephemeral),
                create(&paths[1], 100, CreateMode::Persistent),
            ];
            if let Some(at) = self.write(&Request::Multi(ops.clone())) {
                return Err(format!("{} is refused at {size} bytes", paths[at]));
            }
            assert_eq!(
                self.write(&Request::Multi(
                    paths[..2].iter().map(|it| delete(it)).collect()
                )),
                None
            );
            let at = self.below(3);
            ops.insert(at, create(&paths[2], LIMIT, CreateMode::Persistent));
            let blamed = self.write(&Request::Multi(ops));
            if blamed != Some(at) {
                return Err(format!("operation {at} does not fit, not {blamed:?}"));
            }
        }
        Ok(())
    }

    /// Returns the position of the operation that has found no room.
    fn write(&mut self, request: &Request) -> Option<usize> {
        let txn = self.propose(request);
        self.apply_all_but(0);
        refusal(&txn)
    }

    fn propose(&mut self, request: &Request) -> Txn {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        self.zxid.0 += 1;
        let (zxid, session, now) = (self.zxid, self.session, Time(0));
        let write = WriteRequest {
            session,
            xid: 0,
            op: request.op(),
            body: body.freeze(),
            ids: [].into(),
        };
        let reconfig = ReconfigView {
            enabled: false,
            current: &QuorumConfig::new(BTreeMap::new(), Zxid::ZERO),
            in_progress: false,
            synced: &BTreeSet::new(),
            min_voters: 1,
        };
        let sessions = &mut SessionTracker::new(now, 100, std::iter::once((session, 1000)));
        let (stamp, prep) = (Stamp { zxid, time: 0, now }, &mut self.prep);
        let txn = prep.prepare(stamp, &write, None, &self.replica, sessions, &reconfig);
        let entry = TxnEntry::new(session, 0, zxid, 0, txn.clone());
        self.in_flight.push_back(entry);
        txn
    }

    fn apply_all_but(&mut self, kept: usize) {
        for entry in self
            .in_flight
            .drain(..self.in_flight.len().saturating_sub(kept))
        {
            self.replica.apply(&entry.header, &entry.txn);
        }
    }
}

fn refusal(txn: &Txn) -> Option<usize> {
    let is_refusal =
        |txn: &Txn| matches!(txn, Txn::Error { code } if *code == ErrorCode::SYSTEM_ERROR.0);
    match txn {
        Txn::Multi(txns) => txns.iter().position(is_refusal),
        txn => is_refusal(txn).then_some(0),
    }
}

fn prep() -> Prep {
    let settings = PrepSettings {
        skip_acl: false,
        extended_types: true,
        enforce_quota: false,
        ephemeral_bytes: usize::MAX,
        multi_operations: usize::MAX,
    };
    Prep::new(settings, TreeOptions::default().seed)
}

fn create(path: &str, bytes: usize, mode: CreateMode) -> Request {
    Request::Create(CreateRequest {
        op: match mode {
            CreateMode::Container => OpCode::CreateContainer,
            _ => OpCode::Create,
        },
        path: path.into(),
        data: Some(vec![7; bytes].into()),
        acl: AclList::open(),
        flags: mode as i32,
        ttl: -1,
    })
}

fn delete(path: &str) -> Request {
    let (path, version) = (path.into(), -1);
    Request::Delete { path, version }
}

fn set_acl(path: String, user: &str) -> Request {
    let (acl, version) = (own_acl(user), -1);
    Request::SetAcl { path, acl, version }
}

fn own_acl(user: &str) -> AclList {
    let id = Id {
        scheme: "digest".into(),
        id: format!("{user}:hash"),
    };
    vec![Acl::open(), Acl { perms: 1, id }].into()
}
