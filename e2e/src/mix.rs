//! The requests of the benchmark's loads, and the nodes that they need. All frames are encoded in advance, so that
//! choosing one costs almost nothing.

use anyhow::{Result, ensure};
use bytes::Bytes;
use fastrand::Rng;
use node_core::proto::client::{CreateRequest, OpCode, Request as Op};
use node_core::proto::data::Acl;

use crate::client::{Client, Request, flags};

/// The kinds of requests in a load, and their shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mix {
    /// This percentage of setData; the rest are getData.
    Set(usize),
    /// Creates with sequential names. The nodes stay.
    Create,
    /// Gets, sets, creates and deletes, which leave the tree as large as it was.
    WarmUp,
    /// RaftKeeper's published mix: 1 % create, 8 % set, 45 % get, 45 % list of 100 names of 50 bytes, 1 % delete.
    RaftKeeper,
    /// The weights in keeper-bench's `example.yaml`, on six nodes: 10 multi-reads of a get and a list, 1 get, 1 list,
    /// 1 create or delete, 1 multi of 20 writes. Here all data has 100 bytes, and a multi deletes what it creates.
    KeeperBench,
}

/// Creates the nodes that all mixes need, and the [`keys`].
pub fn prepare(client: &mut Client) -> Result<()> {
    let parents = ["/bench", NEW, LIST].map(str::to_owned);
    let listed = (0..100).map(|n| format!("{LIST}/{n:050}"));
    create_all(client, parents.into_iter().chain(listed).chain(keys()))
}

/// The paths that loads on a small tree read and set.
#[must_use]
pub fn keys() -> Vec<String> {
    (0..1000)
        .map(|key| format!("/bench/key-{key:04}"))
        .collect()
}

/// Creates nodes with [`DATA`], in multis.
pub fn create_all(client: &mut Client, mut paths: impl Iterator<Item = String>) -> Result<()> {
    loop {
        let batch: Vec<String> = paths.by_ref().take(500).collect();
        let Some(last) = batch.last() else {
            return Ok(());
        };
        let multi = Op::Multi(batch.iter().map(|path| create(path)).collect());
        // The header of a multi's reply need not show a failure.
        for reply in client.pipeline(&[Request::of(&multi), Request::exists(last)])? {
            ensure!(reply.err == 0, "cannot create {last}: error {}", reply.err);
        }
    }
}

/// The frames of a mix, with space for the xid.
pub(crate) struct Frames {
    choices: Vec<Choice>,
    /// Each index into `choices`, as often as its weight says.
    weighted: Vec<usize>,
    random: Rng,
}

enum Choice {
    AnyOf(Vec<Bytes>),
    CreateOrDelete,
}

impl Frames {
    pub(crate) fn new(mix: Mix, paths: &[String]) -> Self {
        let paths = if mix == Mix::KeeperBench {
            &paths[..6]
        } else {
            paths
        };
        let each = |request: fn(&str) -> Request| {
            Choice::AnyOf(paths.iter().map(|path| request(path).frame(0)).collect())
        };
        let one = |request: Request| Choice::AnyOf(vec![request.frame(0)]);
        let (get, set) = (
            each(Request::get),
            each(|path| Request::set(path, DATA, -1)),
        );
        let shares = match mix {
            Mix::Set(percent) => vec![(percent, set), (100 - percent, get)],
            Mix::Create => {
                let path = format!("{NEW}/n-");
                vec![(
                    1,
                    one(Request::create(
                        &path,
                        DATA,
                        &[Acl::open()],
                        flags::SEQUENTIAL,
                    )),
                )]
            }
            Mix::WarmUp => vec![(1, get), (1, set), (2, Choice::CreateOrDelete)],
            Mix::RaftKeeper => vec![
                (2, Choice::CreateOrDelete),
                (8, set),
                (45, get),
                (45, one(Request::children(LIST))),
            ],
            Mix::KeeperBench => vec![
                (10, each(multi_read)),
                (1, get),
                (1, each(Request::children)),
                (1, Choice::CreateOrDelete),
                (1, one(multi_write(paths))),
            ],
        };
        let weighted = (0..shares.len())
            .flat_map(|index| vec![index; shares[index].0])
            .collect();
        Self {
            choices: shares.into_iter().map(|(_, choice)| choice).collect(),
            weighted,
            random: Rng::with_seed(1),
        }
    }

    #[inline]
    pub(crate) fn choose<'a>(&'a mut self, own: &'a mut OwnNode) -> &'a [u8] {
        match &self.choices[self.weighted[self.random.usize(..self.weighted.len())]] {
            Choice::AnyOf(frames) => &frames[self.random.usize(..frames.len())],
            Choice::CreateOrDelete => {
                own.exists = !own.exists;
                if own.exists { &own.create } else { &own.delete }
            }
        }
    }
}

/// A node that one session creates and deletes in turn, so that neither request ever fails.
pub(crate) struct OwnNode {
    create: Bytes,
    delete: Bytes,
    exists: bool,
}

impl OwnNode {
    pub(crate) fn new(session: i64) -> Self {
        let path = format!("{NEW}/{session:x}");
        Self {
            create: Request::create(&path, DATA, &[Acl::open()], flags::PERSISTENT).frame(0),
            delete: Request::delete(&path).frame(0),
            exists: false,
        }
    }
}

fn create(path: &str) -> Op {
    Op::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data: Some(Bytes::from_static(DATA)),
        acl: vec![Acl::open()].into(),
        flags: flags::PERSISTENT,
        ttl: -1,
    })
}

fn multi_read(path: &str) -> Request {
    Request::of(&Op::MultiRead(vec![
        Op::GetData {
            path: path.into(),
            watch: false,
        },
        Op::GetChildren {
            path: path.into(),
            watch: false,
        },
    ]))
}

fn multi_write(paths: &[String]) -> Request {
    let sets = paths.iter().cycle().take(14).map(|path| Op::SetData {
        path: path.clone(),
        data: Some(Bytes::from_static(DATA)),
        version: -1,
    });
    let pairs = (0..3)
        .map(|n| format!("{NEW}/multi-{n}"))
        .flat_map(|path| [create(&path), Op::Delete { path, version: -1 }]);
    Request::of(&Op::Multi(sets.chain(pairs).collect()))
}

/// The data of every node.
pub const DATA: &[u8] = &[b'x'; 100];
/// The parent of the nodes that loads create.
const NEW: &str = "/bench/new";
/// The node that RaftKeeper's mix lists.
const LIST: &str = "/bench/list";
