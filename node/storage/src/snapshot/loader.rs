//! Builds the tree of a snapshot on several cores.
//!
//! The caller's thread cuts the body into batches, and hands them to the decoders in turn. It takes
//! their results in the same order, so the tree does not depend on the number of threads. A
//! snapshot of one batch starts none.

use std::sync::mpsc::{self, Receiver, Sender};
use std::{io, thread};

use node_core::replica::tree::{Batch, Decoded, ImageError, ImageReader, TreeOptions};

use super::{Fed, SnapshotBody};
use crate::{ConsumerError, huge_pages};

/// Large enough to be worth waking a thread, and small enough for its cache.
const BATCH_BYTES: usize = 256 * 1024;
/// Batches in flight for each decoder.
const IN_FLIGHT: usize = 8;
/// Only one thread links the nodes, and it cannot keep more decoders busy.
const DECODERS_MAX: usize = 8;

/// A consumer of a snapshot's body. Its threads end when it is dropped.
pub(crate) struct Loader {
    reader: ImageReader,
    /// The number of decoders that are still to be started.
    unstarted: usize,
    decoders: Vec<Decoder>,
    sent: usize,
    placed: usize,
}

impl Loader {
    pub(crate) fn new(options: TreeOptions) -> Self {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        Self::with_decoders(options, DECODERS_MAX.min(cores - 1))
    }

    fn with_decoders(options: TreeOptions, unstarted: usize) -> Self {
        Self {
            reader: ImageReader::new(options),
            unstarted,
            decoders: Vec::new(),
            sent: 0,
            placed: 0,
        }
    }

    pub(crate) fn into_reader(self) -> ImageReader {
        self.reader
    }

    fn send(&mut self, batch: Batch) -> Result<(), ImageError> {
        for _ in 0..std::mem::take(&mut self.unstarted) {
            match Decoder::start() {
                Ok(decoder) => self.decoders.push(decoder),
                Err(error) => {
                    tracing::warn!(%error, "cannot start a thread, so the snapshot loads more slowly; check the limit of processes")
                }
            }
        }
        let Some(turn) = self.sent.checked_rem(self.decoders.len()) else {
            return self.reader.place(batch.decode()?);
        };
        self.decoders[turn]
            .batches
            .send(batch)
            .expect("a decoder outlives its loader");
        self.sent += 1;
        self.place_all_but(IN_FLIGHT * self.decoders.len())
    }

    fn place_all_but(&mut self, in_flight: usize) -> Result<(), ImageError> {
        while self.sent - self.placed > in_flight {
            let decoded = self.decoders[self.placed % self.decoders.len()]
                .results
                .recv();
            self.placed += 1;
            self.reader
                .place(decoded.expect("a decoder outlives its loader")?)?;
        }
        Ok(())
    }
}

impl SnapshotBody for Loader {
    fn feed(&mut self, bytes: &[u8]) -> Result<Fed, ConsumerError> {
        huge_pages::count(bytes.len());
        // A running server that loads a tree is alive.
        crate::disk::watchdog::beat();
        let progress = self.reader.cut(bytes)?;
        if progress.done {
            // Damage must show here, where the caller can still turn to an older snapshot.
            self.place_all_but(0)?;
            self.reader.place_rest()?;
            return Ok(Fed::Done(progress.consumed));
        }
        if let Some(batch) = self.reader.take_batch(BATCH_BYTES) {
            self.send(batch)?;
        }
        Ok(Fed::More)
    }
}

struct Decoder {
    batches: Sender<Batch>,
    results: Receiver<Result<Decoded, ImageError>>,
}

impl Decoder {
    fn start() -> io::Result<Self> {
        let (batches, inbox) = mpsc::channel::<Batch>();
        let (outbox, results) = mpsc::channel();
        let decode = move || {
            inbox
                .iter()
                .all(|batch| outbox.send(batch.decode()).is_ok())
        };
        thread::Builder::new().name("load".into()).spawn(decode)?;
        Ok(Self { batches, results })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bytes::BufMut;
    use node_core::replica::tree::DataTree;
    use node_core::zxid::SessionId;

    use super::*;
    use crate::StorageError;
    use crate::snapshot::{END_PATH, Sealer, SnapshotTrailer, read_from};

    /// Path, bytes of data, and owner.
    type Node = (String, usize, i64);

    /// Some children follow their parents at once, and others much later.
    fn nodes() -> Vec<Node> {
        let family = |n| {
            [
                format!("/ä{n}"),
                format!("/ä{n}/a"),
                format!("/ä{}/ö{n}", n / 2),
            ]
        };
        let paths = ["", "/zookeeper"]
            .map(String::from)
            .into_iter()
            .chain((0..4000).flat_map(family));
        paths.zip(0..).map(|(path, n)| (path, n % 300, 0)).collect()
    }

    fn body(nodes: &[Node]) -> Vec<u8> {
        let mut body = vec![0; 8];
        for (path, len, owner) in nodes {
            body.put_i32(path.len() as i32);
            body.put_slice(path.as_bytes());
            body.put_i32(*len as i32);
            body.put_bytes(b'x', *len);
            body.put_i64(-1);
            body.put_bytes(0, 44);
            body.put_i64(*owner);
            body.put_i64(0);
        }
        [&body, &END_PATH[..]].concat()
    }

    fn file(nodes: &[Node]) -> Vec<u8> {
        let ((mut sealer, header), body) = (Sealer::begin(), body(nodes));
        sealer.add(&body);
        [header, &body, &sealer.finish(SnapshotTrailer::default())].concat()
    }

    fn load(file: Vec<u8>, decoders: usize) -> Result<DataTree, StorageError> {
        let mut loader = Loader::with_decoders(TreeOptions::default(), decoders);
        read_from(
            Box::new(io::Cursor::new(file)),
            Path::new("test"),
            &mut loader,
        )?;
        assert_eq!(loader.decoders.len(), decoders);
        Ok(loader.into_reader().finish().unwrap().tree)
    }

    fn assert_holds(tree: &mut DataTree, nodes: &[Node]) {
        for (path, len, _) in nodes {
            assert_eq!(tree.get(path).unwrap().data().unwrap().len(), *len);
        }
        assert_eq!(tree.node_count(), nodes.len() + 1);
        let (id, mut written) = (tree.begin_snapshot(std::iter::empty()), Vec::new());
        while !tree.snapshot_chunk(id, 1000, &mut written) {}
        assert!(written == body(nodes));
    }

    #[test]
    fn any_number_of_threads_gives_the_tree_of_the_file() {
        let nodes = nodes();
        for decoders in [0, 1, 3] {
            assert_holds(&mut load(file(&nodes), decoders).unwrap(), &nodes);
        }
    }

    #[test]
    fn the_last_record_of_a_path_counts() {
        let (mut fuzzy, mut exact) = (nodes(), nodes());
        for at in [9000, 8000, 3, 0] {
            let path = exact[at].0.clone();
            exact[at] = (path.clone(), 5000, if at == 9000 { 8 } else { 0 });
            fuzzy.insert(at + 1, (path, 6000, 7));
            fuzzy.push(exact[at].clone());
        }
        let mut tree = load(file(&fuzzy), 2).unwrap();
        assert_holds(&mut tree, &exact);
        assert!(tree.ephemeral_owners().eq([SessionId(8)]));
        let totals = |it: &DataTree| {
            (
                it.digest(),
                it.node_count(),
                it.approximate_data_size(),
                it.ephemeral_bytes(SessionId(8)),
            )
        };
        assert_eq!(totals(&tree), totals(&load(file(&exact), 0).unwrap()));
    }

    #[test]
    fn damage_in_any_batch_fails_the_read() {
        let assert_fails = |file, text: &str| {
            let error = load(file, 2).map(drop).unwrap_err();
            assert!(
                error.is_damage() && error.to_string().contains(text),
                "{error}"
            );
        };
        for (at, path) in [
            (0, "/a"),
            (6000, "/ä3000/early"),
            (9000, "a"),
            (12_002, "/no/a"),
        ] {
            let mut nodes = nodes();
            nodes.insert(at, (path.into(), 0, 0));
            assert_fails(file(&nodes), &format!("the parent of {path:?} is missing"));
        }
        let mut file = file(&nodes());
        assert_fails(file[..1_000_000].into(), "ends within its body");
        let data = file.windows(9).position(|it| it == [b'x'; 9]).unwrap();
        file[data] = b'y';
        assert_fails(file, "checksum");
    }
}
