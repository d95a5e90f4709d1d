//! Receives the snapshot that follows a SNAP packet. This thread only finds its end, because the
//! driver shares it. Other threads load and write it.

use std::io;

use bytes::{Bytes, BytesMut};
use node_core::budget::Share;
use node_core::limits;
use node_core::member::config_of;
use node_core::replica::tree::{Restored, Skimmer};
use node_core::zxid::Zxid;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_blocking};

use super::{Reading, fill, invalid};
use crate::inbox::Received;
use crate::link::SIGNATURE;
use crate::shared::Shared;
use crate::storage::dirs::VERSION_DIR;
use crate::storage::files::Dir;
use crate::storage::snapshot::received::{self, ReceivedFile};
use crate::storage::snapshot::spool::Spool;
use crate::storage::{ConsumerError, StorageError};

pub(super) async fn receive(
    stream: &mut Reading,
    input: &mut BytesMut,
    zxid: Zxid,
    shared: &Shared,
    mut tell_progress: impl FnMut(),
) -> io::Result<Received> {
    let sink = Sink::choose(shared, zxid).await?;
    let (mut skimmer, mut skimmed) = (Skimmer::default(), 0);
    loop {
        let progress = skimmer.skip_records(&input[skimmed..]).map_err(invalid)?;
        skimmed += progress.consumed;
        if progress.done || skimmed >= PIECE_BYTES {
            let piece = input.split_to(std::mem::take(&mut skimmed));
            if !sink.give(piece.freeze()).await {
                return Err(sink
                    .finish(&skimmer)
                    .await
                    .err()
                    .unwrap_or_else(ended_early));
            }
        }
        if progress.done {
            break;
        }
        // All room for a piece at once, so that it is not copied while it grows.
        input.reserve((PIECE_BYTES + limits::SOCKET_READ_BYTES).saturating_sub(input.len()));
        // The socket may never run empty.
        tokio::task::yield_now().await;
        fill(stream, input).await?;
        tell_progress();
    }
    let signature_len = 4 + SIGNATURE.len();
    while input.len() < signature_len {
        fill(stream, input).await?;
    }
    let signature = input.split_to(signature_len);
    if &signature[4..] != SIGNATURE.as_bytes() {
        return Err(invalid("the snapshot does not end with its signature"));
    }
    // The link lives long, and has no more use for so large a buffer.
    *input = BytesMut::from(&input[..]);
    sink.finish(&skimmer).await
}

fn ended_early() -> io::Error {
    invalid("the snapshot goes on after its end")
}

/// The place where the body goes.
enum Sink {
    Memory {
        tree: Worker<Result<Restored, ConsumerError>>,
        /// `None` on an observer that may keep no data.
        file: Option<Worker<Result<ReceivedFile, StorageError>>>,
    },
    Disk(Worker<Result<Spool, StorageError>>),
}

impl Sink {
    /// The disk is a detour if this server has hardly any tree. And a standby must compare both
    /// trees before it gives up its own.
    async fn choose(shared: &Shared, zxid: Zxid) -> io::Result<Self> {
        let (config, options) = (&shared.config, shared.tree_options);
        let unflushed_max = shared.budget().of(Share::Log).min(UNFLUSHED_BYTES);
        let is_standby = shared.status.lock().standby_at.is_some();
        if !is_standby && shared.replica.read().memory_bytes() > SMALL_TREE_BYTES {
            let dir = Dir::new(shared.files.clone(), &config.data_dir);
            match spawn_blocking(move || Spool::create(&dir)).await? {
                Ok(mut spool) => {
                    return Ok(Self::Disk(Worker::start(move |mut body| {
                        body.try_for_each(|piece| spool.write(&piece, unflushed_max))?;
                        Ok(spool)
                    })));
                }
                // An observer that keeps no data needs no writable directory.
                Err(error) => {
                    tracing::warn!(%error, "cannot put the leader's snapshot on disk, so this server holds two trees for a while")
                }
            }
        }
        let keeps_data = config
            .quorum
            .as_ref()
            .is_some_and(|it| it.observer_sync_enabled);
        let dir = Dir::new(shared.files.clone(), config.data_dir.join(VERSION_DIR));
        let write = move |body| ReceivedFile::write(&dir, zxid, body, unflushed_max);
        Ok(Self::Memory {
            tree: Worker::start(move |body| received::load(body, options)),
            file: keeps_data.then(|| Worker::start(write)),
        })
    }

    /// Returns false if the snapshot has failed.
    async fn give(&self, piece: Bytes) -> bool {
        match self {
            Self::Memory { tree, file } => {
                if let Some(file) = file {
                    // Without the file, the tree is written afterwards.
                    file.give(piece.clone()).await;
                }
                tree.give(piece).await
            }
            Self::Disk(spool) => spool.give(piece).await,
        }
    }

    async fn finish(self, skimmer: &Skimmer) -> io::Result<Received> {
        match self {
            Self::Memory { tree, file } => {
                let tree = tree.finish().await?.map_err(invalid)?;
                let file = match file {
                    Some(file) => file.finish().await?.inspect_err(|error| tracing::warn!(%error, "cannot write the leader's snapshot while it arrives, so this server writes it afterwards")).ok(),
                    None => None,
                };
                Ok(Received::Loaded(tree.into(), file))
            }
            Self::Disk(spool) => {
                let spool = spool.finish().await?.inspect_err(|error| tracing::error!(%error, "cannot store the leader's snapshot; make room in dataDir"));
                let config = skimmer.config();
                let config = config.and_then(|(data, mzxid)| config_of(data, mzxid));
                Ok(Received::Spooled(spool.map_err(io::Error::other)?, config))
            }
        }
    }
}

/// A thread that consumes the body. If this is dropped, the body ends there, and the thread drops
/// what it has made of it.
struct Worker<T> {
    pieces: mpsc::Sender<Bytes>,
    result: JoinHandle<T>,
}

/// The pieces, as that thread gets them.
type Body = Box<dyn Iterator<Item = Bytes>>;

impl<T: Send + 'static> Worker<T> {
    fn start(work: impl FnOnce(Body) -> T + Send + 'static) -> Self {
        let (pieces, mut body) = mpsc::channel(PIECES_IN_FLIGHT);
        let body = std::iter::from_fn(move || body.blocking_recv());
        let result = spawn_blocking(move || work(Box::new(body)));
        Self { pieces, result }
    }

    /// Returns false if the thread has ended.
    async fn give(&self, piece: Bytes) -> bool {
        self.pieces.send(piece).await.is_ok()
    }

    async fn finish(self) -> io::Result<T> {
        drop(self.pieces);
        Ok(self.result.await?)
    }
}

const SMALL_TREE_BYTES: usize = 2 << 20;

/// Large enough to be worth waking a thread.
const PIECE_BYTES: usize = 256 * 1024;

/// So many let the tree grow during a flush, and fit into the smallest memory limit.
const PIECES_IN_FLIGHT: usize = 8;

/// A longer flush would hold up the link.
const UNFLUSHED_BYTES: usize = 16 << 20;
