//! An ensemble in memory, which remembers its tree after each transaction. Each transaction takes a
//! second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use jiff::Timestamp;
use node_backup::{Answer, Ensemble, Error, Member, Point, Progress, Source, tree_at};
use node_core::proto::client::{LogPart, LogStart, Request, Response, SnapshotPart};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Acl;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::tree::TreeOptions;
use node_core::replica::{Replica, path};
use node_core::zxid::{Epoch, SessionId, Zxid};
use node_storage::snapshot::{Sealer, SnapshotTrailer};
use parking_lot::Mutex;

#[derive(Clone)]
pub(crate) struct Model(pub(crate) Arc<Mutex<State>>);

pub(crate) struct State {
    pub(crate) replica: Replica,
    pub(crate) log: BTreeMap<Zxid, Bytes>,
    pub(crate) trees: BTreeMap<Zxid, (Timestamp, Dump)>,
    /// The beginning of the log on each of two members.
    pub(crate) oldest: [Zxid; 2],
    /// True if the server `down` answers, with the log of member 0.
    pub(crate) is_back: bool,
    /// The rest of the last snapshot. `None` before the first one.
    pub(crate) unsent: Option<Bytes>,
    /// The id of the ensemble.
    pub(crate) id: Option<u64>,
    pub(crate) now: Timestamp,
    next: Zxid,
}

/// The checksum of the data, the stat and the ACL of each node.
pub(crate) type Dump = BTreeMap<String, String>;

impl Model {
    /// An ensemble with one session and the node `/app`.
    pub(crate) fn new() -> Self {
        let model = Self::empty();
        model.write(create("/app", false, Acl::open(), 1));
        model
    }

    pub(crate) fn empty() -> Self {
        let model = Self(Arc::new(Mutex::new(State {
            replica: Replica::new(TreeOptions::default()),
            log: BTreeMap::new(),
            trees: BTreeMap::new(),
            oldest: [Zxid::ZERO; 2],
            is_back: false,
            unsent: None,
            id: Some(fastrand::u64(..)),
            now: "2020-01-01T00:00:00Z".parse().unwrap(),
            next: Zxid::new(Epoch(1), 1),
        })));
        model.write(Txn::CreateSession { timeout_ms: 4000 });
        model
    }

    pub(crate) fn write(&self, txn: Txn) -> Zxid {
        let state = &mut *self.0.lock();
        let (zxid, time) = (state.next, state.now);
        let entry = TxnEntry::new(SessionId(7), 1, zxid, time.as_millisecond(), txn);
        state
            .replica
            .apply(&entry.header, &entry.txn)
            .result
            .unwrap();
        state.log.insert(zxid, entry.encode());
        state.trees.insert(zxid, (time, dump(&state.replica)));
        (state.next, state.now) = (zxid.next().unwrap(), time + Duration::from_secs(1));
        zxid
    }

    /// Sets `/app` several times.
    pub(crate) fn work(&self, count: usize) -> Zxid {
        for _ in 0..count {
            let version = self
                .0
                .lock()
                .replica
                .tree()
                .get("/app")
                .unwrap()
                .stat()
                .version
                + 1;
            self.write(Txn::SetData {
                path: "/app".into(),
                data: Some(self.now().to_string().into()),
                version,
            });
        }
        self.last()
    }

    pub(crate) fn elect(&self, epochs: i64) {
        let mut state = self.0.lock();
        state.next = Zxid::new(Epoch(state.next.epoch().0 + epochs), 1);
    }

    /// Another ensemble with the same tree, which begins this many epochs later and has no older
    /// log.
    pub(crate) fn copy(&self, epochs: i64) -> Self {
        let copy = Self::empty();
        for bytes in self.0.lock().log.values().skip(1) {
            copy.write(TxnEntry::decode(bytes.clone()).unwrap().txn);
        }
        copy.elect(epochs);
        let first = copy.work(1);
        let mut state = copy.0.lock();
        (state.oldest, state.is_back) = ([first; 2], true);
        if epochs < 1000 {
            state.id = self.0.lock().id;
        }
        drop(state);
        copy
    }

    pub(crate) fn pass(&self, hours: u64) {
        self.0.lock().now += Duration::from_hours(hours);
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.0.lock().now
    }

    pub(crate) fn last(&self) -> Zxid {
        self.0.lock().replica.last_zxid()
    }

    pub(crate) fn tree(&self, zxid: Zxid) -> Dump {
        self.0.lock().trees[&zxid].1.clone()
    }

    /// Checks that a source has every tree from `first` on, by each kind of point.
    pub(crate) async fn is_in(&self, source: &Source, first: Zxid) {
        let trees = self.0.lock().trees.clone();
        let mut before = None;
        for (zxid, (time, tree)) in trees.range(first..) {
            assert_eq!(
                &read(source, Point::Zxid(*zxid)).await.unwrap(),
                tree,
                "{zxid}"
            );
            assert_eq!(
                &read(source, Point::Time(*time)).await.unwrap(),
                tree,
                "{time}"
            );
            if let Some(before) = before.replace(tree) {
                assert_eq!(
                    &read(source, Point::Before(*zxid)).await.unwrap(),
                    before,
                    "{zxid}"
                );
            }
        }
        assert_eq!(Some(&read(source, Point::Latest).await.unwrap()), before);
    }
}

impl State {
    pub(crate) fn snapshot(&mut self) -> Vec<u8> {
        let (mut sealer, header) = Sealer::begin();
        let (id, mut body) = (self.replica.begin_snapshot(), Vec::new());
        while !self.replica.snapshot_chunk(id, 100, &mut body) {}
        self.replica.end_snapshot(id);
        sealer.add(&body);
        let end = sealer.finish(SnapshotTrailer::new(
            self.replica.last_zxid(),
            self.replica.tree().digest(),
            true,
        ));
        [header, &body, &end].concat()
    }

    fn answer(&mut self, member: usize, request: Request) -> Answer {
        let (oldest, newest) = (self.oldest[member], self.replica.last_zxid());
        Ok(match request {
            Request::Sync { path } => Response::Path(path),
            Request::ReadSnapshot {
                not_after: SnapshotPart::NOW,
                offset,
            } => {
                let mut rest = match offset {
                    0 => self.snapshot().into(),
                    _ => self.unsent.take().unwrap(),
                };
                let bytes = rest.split_to(rest.len().min(512 << 10));
                let is_last = self.unsent.insert(rest).is_empty();
                Response::Snapshot(SnapshotPart {
                    zxid: newest,
                    estimated_bytes: 0,
                    bytes,
                    is_last,
                })
            }
            Request::ReadLog { from } => {
                let (start, count) = match from {
                    _ if from < oldest => (LogStart::TooOld, 0),
                    _ if from > newest => (LogStart::TooNew, 0),
                    _ if self.log.contains_key(&from) => (LogStart::Found, 3),
                    _ => (LogStart::Forked, 0),
                };
                let records = self
                    .log
                    .range(from..)
                    .take(count)
                    .map(|(_, record)| record.clone())
                    .collect();
                Response::Log(LogPart {
                    oldest,
                    newest,
                    start,
                    records,
                })
            }
            _ => return Err(ErrorCode::UNIMPLEMENTED),
        })
    }
}

impl Ensemble for Model {
    fn servers(&self) -> BoxFuture<'_, Result<Vec<String>, Error>> {
        ready(Ok(["down", "0", "1"].map(String::from).into())).boxed()
    }

    fn connect<'a>(&'a self, server: &'a str) -> BoxFuture<'a, Result<Member, Error>> {
        let state = self.0.clone();
        let is_back = server == "down" && state.lock().is_back;
        let server = if is_back { "0" } else { server };
        let id = state.lock().id;
        let member = |index| {
            let mut member =
                Member::new(move |request| ready(Ok(state.lock().answer(index, request))));
            member.ensemble = id;
            member
        };
        ready(server.parse().map(member).map_err(Error::ensemble)).boxed()
    }
}

pub(crate) fn create(path: &str, ephemeral: bool, acl: Acl, parent_cversion: i32) -> Txn {
    Txn::Create(CreateTxn {
        op: CreateOp::Create,
        path: path.into(),
        data: None,
        acl: vec![acl].into(),
        ephemeral,
        parent_cversion,
    })
}

pub(crate) async fn replica(source: &Source, point: Point) -> Result<Replica, Error> {
    Ok(tree_at(source, point, &Progress::default()).await?.replica)
}

pub(crate) async fn read(source: &Source, point: Point) -> Result<Dump, Error> {
    Ok(dump(&replica(source, point).await?))
}

fn dump(replica: &Replica) -> Dump {
    let (mut all, mut open) = (Dump::new(), vec!["/".to_owned()]);
    while let Some(path) = open.pop() {
        let node = replica.tree().get(&path).unwrap();
        open.extend(
            node.children()
                .map(|name| path::join(&path, str::from_utf8(name).unwrap())),
        );
        all.insert(
            path,
            format!(
                "{:?} {:?} {:?}",
                node.data().map(crc32fast::hash),
                node.stat(),
                node.acl()
            ),
        );
    }
    all
}
