//! The judge for false refusals: applications that add nothing in the long run work beside
//! runaways, and none of their writes may be refused.

use node_core::budget::reserve;
use node_core::proto::client::{CreateMode, OpCode, Request};
use node_core::proto::txn::Txn;
use node_core::zxid::SessionId;

use super::{LIMIT, RUNAWAYS, World, create, delete, own_acl, play_all, refusal, set_acl};

#[test]
fn an_application_that_does_not_grow_is_never_refused() {
    play_all(depth::pick(10, 2000), play);
}

/// Each round leaves the tree as it has found it.
#[derive(Clone, Copy, Debug)]
enum Application {
    /// One session creates, and another deletes.
    Queue,
    /// The same with items above the size of a lock.
    LargeItems,
    /// Equal siblings from one `multi`.
    Batch,
    /// Below a container, which the leader deletes. They end with their session.
    Locks,
    /// TTL nodes, which the leader deletes.
    Heartbeat,
    OwnAcl,
    /// A node gets another ACL before it is deleted.
    ChangedAcl,
    /// A folder with a child, removed in one request.
    Folder,
    /// A value that grows and shrinks.
    Value,
    /// It holds far more than its share from the start, deletes all of it, and then refills.
    Backlog,
}

const APPLICATIONS: [Application; 10] = [
    Application::Queue,
    Application::LargeItems,
    Application::Batch,
    Application::Locks,
    Application::Heartbeat,
    Application::OwnAcl,
    Application::ChangedAcl,
    Application::Folder,
    Application::Value,
    Application::Backlog,
];

/// If a round left only the 56 bytes of a parent in an account, this many would fill it.
const ROUNDS: usize = 400;

const BACKLOG_ITEM_BYTES: usize = 8000;

/// Far from the sessions of the runaways.
const MAKER: SessionId = SessionId(1 << 40);
const TAKER: SessionId = SessionId(1 << 41);
const RUNAWAY: SessionId = SessionId(1 << 42);
const LEADER: SessionId = SessionId(0);

fn play(seed: u64) -> Result<(), String> {
    let mut world = World::with_folders(seed);
    world.write(&create("/app/value", 0, CreateMode::Persistent));
    for request in backlog(0, |path| {
        create(path, BACKLOG_ITEM_BYTES, CreateMode::Persistent)
    }) {
        world.write(&request);
    }
    // It saves the runaways most of their work.
    let ballast = LIMIT - 2 * reserve(LIMIT);
    world.write(&create("/ballast", ballast, CreateMode::Persistent));
    // Each runaway takes a part of the reserve, and large items need most of it.
    let application = APPLICATIONS[seed as usize % APPLICATIONS.len()];
    let further = match application {
        Application::LargeItems | Application::Backlog => 0,
        _ => world.below(3),
    };
    for step in 0..=further {
        let runaway = RUNAWAYS[world.below(if step == 0 { 3 } else { RUNAWAYS.len() })];
        world.run_away(runaway);
        if world.below(3) == 0 {
            world.elect();
        }
    }
    let (bytes, in_flight) = (world.below(1000), world.below(20));
    for round in 0..ROUNDS {
        for (session, request) in writes(application, round, bytes) {
            world.session = session;
            let txn = world.propose(&request);
            if refusal(&txn).is_some() {
                return Err(format!("{application:?} is refused in round {round}"));
            }
            assert!(!has_failed(&txn), "{application:?}: {txn:?}");
            world.apply_all_but(in_flight);
            // The runaway takes whatever room has become free.
            if round < 3 {
                let more = format!("/jobs/n{}", world.zxid.0);
                world.session = RUNAWAY;
                world.write(&create(&more, 4000, CreateMode::Persistent));
            }
        }
    }
    Ok(())
}

fn writes(application: Application, round: usize, bytes: usize) -> Vec<(SessionId, Request)> {
    let item = format!("/app/item-{round}");
    let lasting = |path: &str, bytes| create(path, bytes, CreateMode::Persistent);
    let taken = |made| vec![(MAKER, made), (TAKER, delete(&item))];
    let expires = |path: &str| (LEADER, Request::DeleteContainer { path: path.into() });
    match application {
        Application::Queue => taken(lasting(&item, bytes)),
        Application::LargeItems => taken(lasting(&item, 7000 + bytes)),
        Application::Batch => {
            let tasks = [0, 1, 2].map(|n| format!("{item}-{n}"));
            let batch = Request::Multi(tasks.iter().map(|it| lasting(it, bytes / 3)).collect());
            let done = tasks.iter().map(|it| (TAKER, delete(it)));
            [(MAKER, batch)].into_iter().chain(done).collect()
        }
        Application::Locks => {
            let holder = SessionId(MAKER.0 + round as i64);
            let lock = create("/app/lock/held", bytes, CreateMode::Ephemeral);
            vec![
                (holder, create("/app/lock", 0, CreateMode::Container)),
                (holder, lock),
                (holder, Request::CloseSession),
                expires("/app/lock"),
            ]
        }
        Application::Heartbeat => vec![(MAKER, with_ttl(lasting(&item, bytes))), expires(&item)],
        Application::OwnAcl => taken(with_acl(lasting(&item, bytes), &item)),
        Application::ChangedAcl => vec![
            (MAKER, lasting(&item, bytes)),
            (MAKER, set_acl(item.clone(), &item)),
            (TAKER, delete(&item)),
        ],
        Application::Folder => {
            let (path, limit) = ("/app/job".into(), 9);
            vec![
                (MAKER, lasting("/app/job", 0)),
                (MAKER, lasting("/app/job/state", bytes)),
                (TAKER, Request::RemoveRecursive { path, limit }),
            ]
        }
        Application::Backlog => {
            let drained = backlog(round, delete).map(|it| (TAKER, it));
            let refilled = backlog(round + 1, |path| lasting(path, BACKLOG_ITEM_BYTES));
            Vec::from_iter(drained.into_iter().chain(refilled.map(|it| (MAKER, it))))
        }
        Application::Value => {
            let set = |bytes| Request::SetData {
                path: "/app/value".into(),
                data: Some(vec![7; bytes].into()),
                version: -1,
            };
            vec![(MAKER, set(bytes + 100)), (TAKER, set(0))]
        }
    }
}

/// A request for each of its items in this round.
fn backlog(round: usize, request: impl Fn(&str) -> Request) -> [Request; 6] {
    [0, 1, 2, 3, 4, 5].map(|n| request(&format!("/app/old-{round}-{n}")))
}

fn with_ttl(mut request: Request) -> Request {
    if let Request::Create(create) = &mut request {
        create.op = OpCode::CreateTtl;
        create.flags = CreateMode::PersistentTtl as i32;
        create.ttl = 50;
    }
    request
}

fn with_acl(mut request: Request, user: &str) -> Request {
    if let Request::Create(create) = &mut request {
        create.acl = own_acl(user);
    }
    request
}

fn has_failed(txn: &Txn) -> bool {
    match txn {
        Txn::Multi(txns) => txns.iter().any(has_failed),
        txn => matches!(txn, Txn::Error { .. }),
    }
}
