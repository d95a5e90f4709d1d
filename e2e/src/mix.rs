//! The requests of the benchmark's loads, and the nodes that they need. All frames are encoded in
//! advance, so that choosing one costs almost nothing. For a large tree, only the digits of the
//! path are filled in.

use anyhow::{Result, ensure};
use bytes::Bytes;
use fastrand::Rng;
use node_core::proto::client::{CreateRequest, OpCode, Request as Op};
use node_core::proto::data::Acl;

use crate::client::{Client, Request, flags};
use crate::zipf::Zipf;

/// The kinds of requests in a load, and their shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mix {
    /// This percentage of setData; the rest are getData.
    Set(usize),
    /// Sets and gets on a large tree, where a few nodes are chosen far more often than the rest.
    Skewed {
        /// The percentage of setData.
        sets: usize,
        /// Number of nodes, whose paths come from [`node`].
        nodes: usize,
    },
    /// Creates with random names, spread over the parents of a large tree. The nodes stay.
    Insert {
        /// Number of nodes in that tree.
        nodes: usize,
    },
    /// A sync, and a getData that is sent together with it. The two count as one operation.
    SyncedGet,
    /// Creates with sequential names. The nodes stay.
    Create,
    /// Gets, sets, creates and deletes, which leave the tree as large as it was.
    WarmUp,
}

/// Creates the nodes that all mixes need, and the [`keys`].
pub fn prepare(client: &mut Client) -> Result<()> {
    let parents = ["/bench", NEW].map(str::to_owned);
    create_all(client, parents.into_iter().chain(keys()))
}

/// The paths that loads on a small tree read and set.
#[must_use]
pub fn keys() -> Vec<String> {
    (0..1000)
        .map(|key| format!("/bench/key-{key:04}"))
        .collect()
}

/// The path of a node in a large tree.
#[must_use]
pub fn node(number: usize) -> String {
    format!("{}/n{number:07}", parent(number))
}

/// The parents of a large tree.
pub fn parents(nodes: usize) -> impl Iterator<Item = String> {
    (0..nodes).step_by(CHILDREN).map(parent)
}

fn parent(node: usize) -> String {
    format!("/bench/p{:04}", node / CHILDREN)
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
    /// A frame for node 0 of a large tree.
    Skewed(Vec<u8>, Zipf),
    /// A frame that creates a child of parent 0, the number of parents, and the source of names.
    Insert(Vec<u8>, u64, Rng),
}

impl Frames {
    pub(crate) fn new(mix: Mix, paths: &[String]) -> Self {
        let each = |request: fn(&str) -> Request| {
            Choice::AnyOf(paths.iter().map(|path| request(path).frame(0)).collect())
        };
        let (get, set) = (
            each(Request::get),
            each(|path| Request::set(path, DATA, -1)),
        );
        let shares = match mix {
            Mix::Set(percent) => vec![(percent, set), (100 - percent, get)],
            Mix::Skewed { sets, nodes } => skewed(sets, nodes),
            Mix::Insert { nodes } => vec![(1, insert(nodes))],
            Mix::SyncedGet => vec![(1, get)],
            Mix::Create => {
                let path = format!("{NEW}/n-");
                let create = Request::create(&path, DATA, &[Acl::open()], flags::SEQUENTIAL);
                vec![(1, Choice::AnyOf(vec![create.frame(0)]))]
            }
            Mix::WarmUp => vec![(1, get), (1, set), (2, Choice::CreateOrDelete)],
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
        match &mut self.choices[self.weighted[self.random.usize(..self.weighted.len())]] {
            Choice::AnyOf(frames) => &frames[self.random.usize(..frames.len())],
            Choice::CreateOrDelete => {
                own.exists = !own.exists;
                if own.exists { &own.create } else { &own.delete }
            }
            Choice::Skewed(frame, zipf) => {
                let key = zipf.key(self.random.u64(..));
                write_digits::<7, 10>(&mut frame[NAME_AT..], key);
                frame.copy_within(NAME_AT..NAME_AT + 4, PARENT_AT);
                frame
            }
            Choice::Insert(frame, parents, names) => {
                write_digits::<4, 10>(&mut frame[PARENT_AT..], self.random.u64(..*parents));
                write_digits::<16, 16>(&mut frame[NAME_AT..], names.u64(..));
                frame
            }
        }
    }
}

fn skewed(sets: usize, nodes: usize) -> Vec<(usize, Choice)> {
    let (path, zipf) = (node(0), Zipf::new(nodes));
    let choice = |request: Request| Choice::Skewed(request.frame(0).to_vec(), zipf.clone());
    vec![
        (sets, choice(Request::set(&path, DATA, -1))),
        (100 - sets, choice(Request::get(&path))),
    ]
}

/// Each load has another seed for its names, because the nodes of the last one are still there.
fn insert(nodes: usize) -> Choice {
    let path = format!("{}/i{:016}", parent(0), 0);
    let frame = Request::of(&create(&path)).frame(0).to_vec();
    Choice::Insert(frame, nodes.div_ceil(CHILDREN) as u64, Rng::new())
}

#[inline]
fn write_digits<const COUNT: usize, const BASE: u64>(text: &mut [u8], mut number: u64) {
    for digit in text[..COUNT].iter_mut().rev() {
        *digit = b"0123456789abcdef"[(number % BASE) as usize];
        number /= BASE;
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

/// The data of every node.
pub const DATA: &[u8] = &[b'x'; 100];
/// The parent of the nodes that loads create.
const NEW: &str = "/bench/new";
/// The most nodes for [`Mix::Skewed`] and [`Mix::Insert`], whose paths have a fixed length.
pub const MOST_NODES: usize = 10_000_000;
/// The children of each parent in a large tree.
const CHILDREN: usize = 1000;
/// The places of a path's two numbers in a frame, behind the frame's length, the xid, the operation
/// and the path's length.
const PARENT_AT: usize = 16 + "/bench/p".len();
const NAME_AT: usize = PARENT_AT + "0000/n".len();

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn draw(mix: Mix) -> Vec<(String, Vec<u8>)> {
        let (mut frames, mut own) = (Frames::new(mix, &[]), OwnNode::new(1));
        let with_path = |frame: &[u8]| {
            let path = &frame[16..][..frame[15].into()];
            (String::from_utf8(path.to_vec()).unwrap(), frame.to_vec())
        };
        (0..10_000)
            .map(|_| with_path(frames.choose(&mut own)))
            .collect()
    }

    #[test]
    fn skewed_frames_get_and_set_the_nodes_of_the_tree() {
        let (mut sets, nodes) = (0, 123_456);
        for (path, frame) in draw(Mix::Skewed { sets: 5, nodes }) {
            let number: usize = path[path.len() - 7..].parse().unwrap();
            assert!(number < nodes && path == node(number), "{path}");
            let is_set = frame == Request::set(&path, DATA, -1).frame(0);
            assert!(is_set || frame == Request::get(&path).frame(0));
            sets += usize::from(is_set);
        }
        assert!((400..600).contains(&sets), "{sets}");
    }

    #[test]
    fn inserts_use_all_parents_and_no_name_twice_even_in_two_loads() {
        let nodes = 12_001;
        let (mut paths, mut used) = (BTreeSet::new(), BTreeSet::new());
        for (path, frame) in [(); 2].map(|()| draw(Mix::Insert { nodes })).concat() {
            assert_eq!(frame, Request::of(&create(&path)).frame(0));
            used.insert(path.rsplit_once('/').unwrap().0.to_owned());
            assert!(paths.insert(path));
        }
        assert!(used.into_iter().eq(parents(nodes)));
    }
}
