//! Clients that send many requests at once, also while the leader changes. Each client has nodes of
//! its own, so a simple model knows all answers: those of a server that does one thing after the
//! other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_core::jute::Reader;
use node_core::proto::client::{ClientInfo, OpCode, PING_XID, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Stat;

use crate::ensemble::{Client, Ensemble, wait};
use crate::requests::create;

/// The next thing that a client must read.
#[derive(Debug, PartialEq)]
enum Expected {
    Event,
    Pong,
    Answer(i32, String),
}

/// The nodes of one client: data and version.
#[derive(Default)]
struct Model {
    root: String,
    nodes: BTreeMap<String, (Option<Bytes>, i32)>,
    watched: BTreeSet<String>,
    users: usize,
}

fn encoded(request: &Request) -> (OpCode, Bytes) {
    let mut body = BytesMut::new();
    request.encode(&mut body);
    (request.op(), body.freeze())
}

impl Model {
    fn step(&mut self, random: &mut fastrand::Rng) -> ((OpCode, Bytes), Vec<Expected>) {
        let path = format!("{}/{}", self.root, random.u32(..5));
        let len = [100_000, 9_000, 0, 10]
            .get(random.usize(..40))
            .unwrap_or(&100);
        let data = Some(Bytes::from(vec![random.u8(..); *len]));
        let (request, answer) = match random.u32(..20) {
            0..3 => (create(path.clone(), data.clone()), self.create(&path, data)),
            3..7 => {
                let request = Request::SetData {
                    path: path.clone(),
                    data: data.clone(),
                    version: -1,
                };
                (request, self.set(&path, data))
            }
            7 => {
                let answer = match self.nodes.remove(&path) {
                    Some(_) => "ok".to_owned(),
                    None => no_node(),
                };
                let version = -1;
                let request = Request::Delete {
                    path: path.clone(),
                    version,
                };
                (request, answer)
            }
            8 => return (encoded(&Request::Ping), vec![Expected::Pong]),
            9 => (Request::Sync { path: path.clone() }, "ok".into()),
            10 => {
                self.users = (self.users + 1).min(20);
                let (scheme, auth) = ("digest".into(), format!("{}:x", self.users).into());
                (Request::Auth { scheme, auth }, "ok".into())
            }
            11 => (Request::WhoAmI, format!("{} users", self.users + 1)),
            12 => {
                let broken = (OpCode::Create, Bytes::from_static(b"\0\0\0\x7fno path"));
                let code = ErrorCode::MARSHALLING_ERROR.0;
                return (broken, vec![Expected::Answer(0, format!("error {code}"))]);
            }
            13 => {
                let answer = self.nodes.get(&path).map_or_else(no_node, shown);
                if self.nodes.contains_key(&path) {
                    self.watched.insert(path.clone());
                }
                (Request::GetData { path, watch: true }, answer)
            }
            _ => {
                let answer = self.nodes.get(&path).map_or_else(no_node, shown);
                (Request::GetData { path, watch: false }, answer)
            }
        };
        let mut expected = Vec::new();
        let changes = matches!(request, Request::SetData { .. } | Request::Delete { .. });
        if let Request::SetData { path, .. } | Request::Delete { path, .. } = &request
            && changes
            && answer != no_node()
            && self.watched.remove(path)
        {
            expected.push(Expected::Event);
        }
        expected.push(Expected::Answer(0, answer));
        (encoded(&request), expected)
    }

    fn create(&mut self, path: &str, data: Option<Bytes>) -> String {
        if self.nodes.contains_key(path) {
            return format!("error {}", ErrorCode::NODE_EXISTS.0);
        }
        self.nodes.insert(path.to_owned(), (data, 0));
        "ok".into()
    }

    fn set(&mut self, path: &str, data: Option<Bytes>) -> String {
        let Some(node) = self.nodes.get_mut(path) else {
            return no_node();
        };
        *node = (data, node.1 + 1);
        "ok".into()
    }
}

fn no_node() -> String {
    format!("error {}", ErrorCode::NO_NODE.0)
}

fn shown((data, version): &(Option<Bytes>, i32)) -> String {
    let data = data.as_deref().unwrap_or_default();
    format!("{} x {:?}, version {version}", data.len(), data.first())
}

fn found(op: OpCode, code: i32, mut body: Reader) -> String {
    match op {
        _ if code != 0 => format!("error {code}"),
        OpCode::GetData => {
            let data: Option<Bytes> = body.read().unwrap();
            let stat: Stat = body.read().unwrap();
            shown(&(data, stat.version))
        }
        OpCode::WhoAmI => format!("{} users", body.read::<Vec<ClientInfo>>().unwrap().len()),
        _ => "ok".into(),
    }
}

/// Works until `ended`, or until the connection is closed. Returns the number of answers.
fn work(
    client: &mut Client,
    root: String,
    seed: u64,
    ended: &AtomicBool,
    answered: &AtomicUsize,
) -> usize {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut model = Model {
        root: root.clone(),
        ..Model::default()
    };
    if client.send(&create(root, None)).is_err() || client.answer().is_err() {
        return 0;
    }
    let mut waiting: VecDeque<(OpCode, Expected)> = VecDeque::new();
    let mut answers = 0;
    while !ended.load(Ordering::Relaxed) || !waiting.is_empty() {
        if !ended.load(Ordering::Relaxed) && waiting.len() < 300 {
            let mut requests = Vec::new();
            let mut expected = Vec::new();
            for n in 0..random.i32(1..=40) {
                let (request, next) = model.step(&mut random);
                expected.extend(next.into_iter().map(|next| (n, request.0, next)));
                requests.push(request);
            }
            let Ok(first) = client.send_all(&requests) else {
                return answers;
            };
            waiting.extend(expected.into_iter().map(|(n, op, next)| match next {
                Expected::Answer(_, text) => (op, Expected::Answer(first + n, text)),
                next => (op, next),
            }));
        }
        for _ in 0..random.u32(..60) {
            if waiting.is_empty() {
                break;
            }
            let Ok((xid, code, body)) = client.numbered_answer() else {
                return answers;
            };
            answers += 1;
            answered.fetch_add(1, Ordering::Relaxed);
            if xid == PING_XID {
                // Pings are answered out of turn while there is no leader.
                let place = waiting.iter().position(|(_, next)| *next == Expected::Pong);
                waiting.remove(place.expect("a ping was sent"));
                continue;
            }
            let (op, next) = waiting.pop_front().unwrap();
            let got = match xid {
                -1 => Expected::Event,
                _ => Expected::Answer(xid, found(op, code, body)),
            };
            assert_eq!(
                got, next,
                "seed {seed}, answer {answers}, {op:?}, then {waiting:?}"
            );
        }
    }
    answers
}

#[test]
fn answers_are_those_of_a_server_that_does_one_thing_after_the_other() {
    let mut ensemble = Ensemble::start(3);
    let (ended, answered) = (AtomicBool::new(false), AtomicUsize::new(0));
    let seconds =
        std::env::var("PIPELINE_SECONDS").map_or(depth::pick(2, 10), |text| text.parse().unwrap());
    let begin = Instant::now();
    let mut round = 0;
    while begin.elapsed() < Duration::from_secs(seconds) {
        round += 1;
        ended.store(false, Ordering::Relaxed);
        let mut clients: Vec<Client> = (0..6).map(|n| ensemble.client(1 + n % 3)).collect();
        let leader = ensemble.leader().unwrap();
        std::thread::scope(|scope| {
            let works: Vec<_> = (1..)
                .zip(&mut clients)
                .map(|(n, client)| {
                    let (root, seed) = (format!("/{round}-{n}"), round * 1_000 + n);
                    let (ended, answered) = (&ended, &answered);
                    scope.spawn(move || work(client, root, seed, ended, answered))
                })
                .collect();
            let work_on = || {
                let enough = answered.load(Ordering::Relaxed) + 10_000;
                let are_gone = || works.iter().all(|work| work.is_finished());
                wait("the clients are answered", || {
                    answered.load(Ordering::Relaxed) > enough || are_gone()
                });
            };
            work_on();
            ensemble.stop(leader);
            work_on();
            ended.store(true, Ordering::Relaxed);
            let answers: Vec<_> = works.into_iter().map(|work| work.join().unwrap()).collect();
            println!("round {round}: {answers:?}");
        });
        ensemble.run(leader);
        ensemble.wait_until_serving(leader);
    }
}
