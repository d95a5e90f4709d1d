//! The requests of a recording client, and the meaning of the replies for the history checker.

use std::collections::BTreeMap;

use bytes::Bytes;
use node_core::jute::Reader;
use node_core::proto::client::multi::{self, MultiResult};
use node_core::proto::client::{CreateRequest, OpCode, Request as Ask};
use node_core::proto::data::{AclList, Stat};
use node_history::{Call, Change, Done, NodeState, Refusal, Reply};

use crate::client::{self, Request, code, flags};
use fastrand::Rng;

/// Parent of all nodes in the history.
pub(super) const ROOT: &str = "/history";
/// Number of nodes that all clients compete for.
const NODES: u64 = 6;
const EPHEMERALS: u64 = 4;
/// Number of sequential nodes that a client keeps. When it has more, it deletes the oldest.
const OWN: usize = 10;

/// A request, and the call that describes it in the history.
#[derive(Clone, Debug)]
pub(super) struct Choice {
    pub(super) request: Request,
    pub(super) call: Call,
    exists: bool,
}

/// State that a client remembers: versions of nodes, and its own sequential nodes.
#[derive(Debug, Default)]
pub(super) struct Known {
    versions: BTreeMap<String, i32>,
    own: Vec<String>,
}

/// Meaning of a reply.
pub(super) struct Answer {
    pub(super) result: Result<Reply, Refusal>,
    /// The call as it turned out, if it differs from the one recorded. For example, the reply
    /// decides whether a watch was set.
    pub(super) really: Option<Call>,
    /// The path of the watch that was set, and true if it waits for a node that does not exist.
    pub(super) watches: Option<(String, bool)>,
}

impl Choice {
    pub(super) fn close() -> Self {
        Self {
            request: Request::close(),
            call: Call::Close,
            exists: false,
        }
    }

    fn write(changes: Vec<Change>) -> Self {
        let mut asks: Vec<Ask> = changes.iter().map(ask).collect();
        let ask = match asks.len() {
            1 => asks.swap_remove(0),
            _ => Ask::Multi(asks),
        };
        Self {
            request: Request::of(&ask),
            call: Call::Write(changes),
            exists: false,
        }
    }

    fn get(path: String, watch: bool) -> Self {
        Self {
            request: Request::of(&Ask::GetData {
                path: path.clone(),
                watch,
            }),
            call: Call::Get { path, watch },
            exists: false,
        }
    }

    /// An `exists` with a watch. It returns no value, so it tells the history something only if the
    /// node does not exist.
    fn wait_for(path: String) -> Self {
        Self {
            request: Request::of(&Ask::Exists {
                path: path.clone(),
                watch: true,
            }),
            call: Call::Get { path, watch: true },
            exists: true,
        }
    }

    fn sync() -> Self {
        Self {
            request: Request::sync(ROOT),
            call: Call::Other,
            exists: false,
        }
    }
}

impl Known {
    /// Remembers what a reply shows.
    pub(super) fn learn(&mut self, choice: &Choice, result: &Result<Reply, Refusal>) {
        match (&choice.call, result) {
            (Call::Get { path, .. }, Ok(Reply::Node(node))) => {
                self.versions.insert(path.clone(), node.version);
            }
            (Call::Write(changes), Ok(Reply::Written(done))) => {
                for (change, done) in changes.iter().zip(done) {
                    match (change, done) {
                        (Change::Set { path, .. }, Done::Set(version)) => {
                            self.versions.insert(path.clone(), *version);
                        }
                        (
                            Change::Create {
                                sequential: true, ..
                            },
                            Done::Created(path),
                        ) => self.own.push(path.clone()),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
}

fn node(random: &mut Rng) -> String {
    format!("{ROOT}/n{}", random.u64(..NODES))
}

fn ephemeral(random: &mut Rng) -> String {
    format!("{ROOT}/e{}", random.u64(..EPHEMERALS))
}

fn any(random: &mut Rng) -> String {
    if random.u64(..2) == 0 {
        node(random)
    } else {
        ephemeral(random)
    }
}

/// Chooses the next request at random.
pub(super) fn choose(
    random: &mut Rng,
    known: &mut Known,
    mut value: impl FnMut() -> u64,
) -> Choice {
    let mut create = |path: String, ephemeral, sequential| Change::Create {
        path,
        value: value(),
        ephemeral,
        sequential,
    };
    match random.u64(..100) {
        0..10 => Choice::write(vec![create(node(random), false, false)]),
        10..20 => Choice::write(vec![create(ephemeral(random), true, false)]),
        20..25 => {
            let ephemeral = random.u64(..2) == 0;
            Choice::write(vec![create(format!("{ROOT}/q-"), ephemeral, true)])
        }
        25..30 if known.own.len() > OWN => {
            let path = known.own.remove(0);
            Choice::write(vec![Change::Delete {
                path,
                version: None,
            }])
        }
        30..34 => Choice::write(vec![delete(random, known)]),
        34..38 => {
            let made = create(node(random), false, false);
            Choice::write(vec![delete(random, known), made])
        }
        38..40 => Choice::sync(),
        40..52 => Choice::get(any(random), false),
        52..62 => Choice::get(any(random), true),
        62..68 => Choice::wait_for(any(random)),
        68..72 => {
            let changes = [set(random, known, value()), set(random, known, value())];
            Choice::write(changes.to_vec())
        }
        _ => Choice::write(vec![set(random, known, value())]),
    }
}

fn set(random: &mut Rng, known: &Known, value: u64) -> Change {
    let path = node(random);
    let version = version(random, known, &path);
    Change::Set {
        path,
        value,
        version,
    }
}

fn delete(random: &mut Rng, known: &Known) -> Change {
    let path = any(random);
    let version = version(random, known, &path);
    Change::Delete { path, version }
}

/// Sometimes the last version that the client has seen, otherwise `None` for any version.
fn version(random: &mut Rng, known: &Known, path: &str) -> Option<i32> {
    let seen = known.versions.get(path).copied();
    seen.filter(|_| random.u64(..3) == 0)
}

fn ask(change: &Change) -> Ask {
    match change {
        Change::Create {
            path,
            value,
            ephemeral,
            sequential,
        } => Ask::Create(CreateRequest {
            op: OpCode::Create,
            path: path.clone(),
            data: Some(Bytes::from(value.to_string())),
            acl: AclList::open(),
            flags: i32::from(*ephemeral) * flags::EPHEMERAL
                + i32::from(*sequential) * flags::SEQUENTIAL,
            ttl: -1,
        }),
        Change::Set {
            path,
            value,
            version,
        } => Ask::SetData {
            path: path.clone(),
            data: Some(Bytes::from(value.to_string())),
            version: version.unwrap_or(-1),
        },
        Change::Delete { path, version } => Ask::Delete {
            path: path.clone(),
            version: version.unwrap_or(-1),
        },
    }
}

/// Interprets a reply. Returns `None` if the outcome must count as unknown.
pub(super) fn answer(choice: &Choice, reply: &client::Reply) -> Option<Answer> {
    let refusal = match reply.err {
        0 => None,
        code::NO_NODE => Some(Refusal::NoNode),
        code::NODE_EXISTS => Some(Refusal::NodeExists),
        code::BAD_VERSION => Some(Refusal::BadVersion),
        _ => return None,
    };
    let plain = |result| {
        Some(Answer {
            result,
            really: None,
            watches: None,
        })
    };
    match (&choice.call, refusal) {
        (Call::Get { path, watch }, refusal) => got(choice, path, *watch, refusal, reply),
        (_, Some(refusal)) => plain(Err(refusal)),
        (Call::Write(changes), None) => plain(written(changes, reply)?),
        (Call::Other | Call::Close, None) => plain(Ok(Reply::Done)),
    }
}

fn got(
    choice: &Choice,
    path: &str,
    watch: bool,
    refusal: Option<Refusal>,
    reply: &client::Reply,
) -> Option<Answer> {
    let watched = |waits| watch.then(|| (path.to_owned(), waits));
    let answer = match (refusal, choice.exists) {
        // On a missing node, only `exists` sets a watch.
        (Some(_), true) => Answer {
            result: Ok(Reply::Absent),
            really: None,
            watches: watched(true),
        },
        (Some(_), false) => Answer {
            result: Ok(Reply::Absent),
            really: watch.then(|| Call::Get {
                path: path.to_owned(),
                watch: false,
            }),
            watches: None,
        },
        (None, true) => Answer {
            result: Ok(Reply::Done),
            really: Some(Call::Other),
            watches: watched(false),
        },
        (None, false) => {
            let (data, stat) = reply.data().ok()?;
            let value = crate::ack::parse(&data.unwrap_or_default()).ok()?;
            let state = NodeState {
                value,
                version: stat.version,
                czxid: stat.czxid.0,
                mzxid: stat.mzxid.0,
                owner: stat.ephemeral_owner,
            };
            Answer {
                result: Ok(Reply::Node(state)),
                really: None,
                watches: watched(false),
            }
        }
    };
    Some(answer)
}

/// Interprets the reply to a write. If there are several changes, the body says whether they were
/// refused.
fn written(changes: &[Change], reply: &client::Reply) -> Option<Result<Reply, Refusal>> {
    if let [change] = changes {
        let done = match change {
            Change::Create { .. } => Done::Created(reply.read().ok()?),
            Change::Set { .. } => Done::Set(reply.read::<Stat>().ok()?.version),
            Change::Delete { .. } => Done::Deleted,
        };
        return Some(Ok(Reply::Written(vec![done])));
    }
    let mut done = Vec::new();
    for result in multi::read_results(&mut Reader::new(reply.body.clone())).ok()? {
        done.push(match result {
            MultiResult::Create(path) => Done::Created(path),
            MultiResult::SetData(stat) => Done::Set(stat.version),
            MultiResult::Delete => Done::Deleted,
            MultiResult::Error(_) => return Some(Err(Refusal::Other)),
            _ => return None,
        });
    }
    (done.len() == changes.len()).then_some(Ok(Reply::Written(done)))
}
