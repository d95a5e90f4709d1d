//! Answers `ReadSnapshot` and `ReadLog` (docs/internals/protocol.md §1.11).
//!
//! Files and the tree are read on threads of their own. The driver only publishes how far its
//! history may be shipped, and never waits for a reader.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use node_core::jute::Reader;
use node_core::limits::{SHIPPED_BYTES, SHIPPING_TIME_LIMIT, SHIPPING_WAIT};
use node_core::proto::client::{LogPart, SnapshotPart};
use node_core::proto::code::ErrorCode;
use node_core::proto::txn::TxnHeader;
use node_core::zxid::Zxid;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::shared::{ActiveSnapshot, Shared};
use crate::storage::StorageError;
use crate::storage::dirs::VERSION_DIR;
use crate::storage::files::Dir;
use crate::storage::shipping::{Bookmark, Committed, Stored};
use crate::storage::snapshot::{Sealer, SnapshotTrailer};

/// The position of one connection in the log and in a snapshot.
#[derive(Default)]
pub(super) struct Position {
    bookmark: Bookmark,
    /// The end of the last part of the log.
    sent: Option<Zxid>,
    /// The offset of the next part, and the parts from there on.
    snapshot: Option<(i64, Parts)>,
}

type Parts = mpsc::Receiver<Result<SnapshotPart, ErrorCode>>;

impl Position {
    pub(super) async fn log(
        &mut self,
        shared: &Arc<Shared>,
        from: Zxid,
    ) -> Result<LogPart, ErrorCode> {
        let sent = self.sent.take().filter(|_| from == LogPart::NEXT);
        let from = sent.unwrap_or(from);
        let place = take_place(&shared.turns.readers.log).await?;
        let newest = newest(shared).await?;
        let (shared, mut bookmark) = (shared.clone(), std::mem::take(&mut self.bookmark));
        let (part, bookmark) = on_thread(move || {
            let _place = place;
            let part = files(&shared, newest)?.log(from, SHIPPED_BYTES, &mut bookmark);
            Ok((part.map_err(unreadable)?, bookmark))
        })
        .await?;
        self.bookmark = bookmark;
        let last = part.records.last().cloned();
        let header = last.and_then(|it| Reader::new(it).read::<TxnHeader>().ok());
        self.sent = header.map(|it| it.zxid);
        Ok(part)
    }

    pub(super) async fn snapshot(
        &mut self,
        shared: &Arc<Shared>,
        not_after: Zxid,
        offset: i64,
    ) -> Result<SnapshotPart, ErrorCode> {
        let begun = self.snapshot.take().filter(|(next, _)| *next == offset);
        let mut parts = match begun {
            Some((_, parts)) => parts,
            None if offset == 0 => Download::begin(shared, not_after).await?.read_ahead(),
            None => return Err(ErrorCode::BAD_ARGUMENTS),
        };
        let part = parts.recv().await.ok_or(ErrorCode::BAD_ARGUMENTS)??;
        self.snapshot = Some((offset + part.bytes.len() as i64, parts));
        Ok(part)
    }
}

/// A snapshot on its way to a reader.
struct Download {
    zxid: Zxid,
    estimated_bytes: u64,
    source: Source,
    /// Bytes that are read, and in no part yet.
    ready: Bytes,
    _place: OwnedSemaphorePermit,
}

enum Source {
    Tree(ActiveSnapshot, Sealer),
    File(Stored),
    Ended,
}

impl Download {
    async fn begin(shared: &Arc<Shared>, not_after: Zxid) -> Result<Self, ErrorCode> {
        let place = take_place(&shared.turns.readers.snapshots).await?;
        let new = |zxid, estimated_bytes, source, ready| Self {
            zxid,
            estimated_bytes,
            source,
            ready,
            _place: place,
        };
        let tree = (not_after == SnapshotPart::NOW).then(|| shared.begin_snapshot());
        // If the tree was replaced in between, the first chunk fails.
        let (newest, shared) = (newest(shared).await?, shared.clone());
        if let Some(tree) = tree {
            let bytes = shared.replica.read().tree().snapshot_bytes();
            let (sealer, header) = Sealer::begin();
            return Ok(new(
                tree.zxid,
                bytes,
                Source::Tree(tree, sealer),
                header.into(),
            ));
        }
        on_thread(move || {
            let stored = files(&shared, newest)?.snapshot(not_after);
            let stored = stored.map_err(unreadable)?.ok_or(ErrorCode::NO_NODE)?;
            Ok(new(
                stored.file.zxid,
                stored.bytes,
                Source::File(stored),
                Bytes::new(),
            ))
        })
        .await
    }

    /// Makes each part while the one before travels. Gives up if the reader leaves or stalls: until
    /// then the tree keeps a copy of each node that changes.
    fn read_ahead(mut self) -> Parts {
        let (sender, parts) = mpsc::channel(1);
        tokio::spawn(async move {
            while let Ok(Ok(room)) = timeout(SHIPPING_TIME_LIMIT, sender.reserve()).await {
                match on_thread(move || Ok((self.next_part()?, self))).await {
                    Ok((part, rest)) if !part.is_last => {
                        self = rest;
                        room.send(Ok(part));
                    }
                    last => return room.send(last.map(|(part, _)| part)),
                }
            }
        });
        parts
    }

    fn next_part(&mut self) -> Result<SnapshotPart, ErrorCode> {
        if self.ready.len() < SHIPPED_BYTES {
            let mut ready = self.ready.to_vec();
            while ready.len() < SHIPPED_BYTES && !matches!(self.source, Source::Ended) {
                self.source.read(&mut ready)?;
            }
            self.ready = ready.into();
        }
        Ok(SnapshotPart {
            zxid: self.zxid,
            estimated_bytes: self.estimated_bytes.cast_signed(),
            bytes: self.ready.split_to(self.ready.len().min(SHIPPED_BYTES)),
            is_last: self.ready.is_empty() && matches!(self.source, Source::Ended),
        })
    }
}

impl Source {
    /// Appends some bytes, or ends.
    fn read(&mut self, out: &mut Vec<u8>) -> Result<(), ErrorCode> {
        match self {
            Self::Tree(tree, sealer) => {
                let start = out.len();
                let is_last = tree.chunk(out).ok_or(TRY_AGAIN)?;
                sealer.add(&out[start..]);
                if is_last {
                    out.extend(sealer.finish(SnapshotTrailer::new(tree.zxid, tree.digest, true)));
                    *self = Self::Ended;
                }
            }
            Self::File(Stored { file, content, .. }) => {
                match content.take(SHIPPED_BYTES as u64).read_to_end(out) {
                    Ok(SHIPPED_BYTES) => {}
                    Ok(_) => *self = Self::Ended,
                    Err(error) => {
                        return Err(unreadable(format!("{}: {error}", file.path.display())));
                    }
                }
            }
            Self::Ended => {}
        }
        Ok(())
    }
}

/// The last transaction that is applied now. Waits until it may be shipped, because a commit does
/// not wait for this server's disk.
pub(super) async fn newest(shared: &Shared) -> Result<Zxid, ErrorCode> {
    let generation = shared.generation.load(Ordering::Acquire);
    let applied = shared.replica.read().last_zxid();
    let flushed = async {
        while shared.status.lock().shippable < Some(applied) {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(SHIPPING_WAIT, flushed).await.or(Err(TRY_AGAIN))?;
    // A tree that was replaced may have held what was never committed.
    let is_same = shared.generation.load(Ordering::Acquire) == generation;
    is_same.then_some(applied).ok_or(TRY_AGAIN)
}

/// This server's files up to [`newest`]; `None` if it keeps none. This blocks.
pub(super) fn committed(shared: &Shared, newest: Zxid) -> Result<Option<Committed>, StorageError> {
    if shared.status.lock().log.is_none() {
        return Ok(None);
    }
    let dirs = [&shared.config.data_dir, &shared.config.data_log_dir];
    let [snap_dir, log_dir] = dirs.map(|dir| Dir::new(shared.files.clone(), dir.join(VERSION_DIR)));
    Committed::open(&snap_dir, &log_dir, newest)
}

fn files(shared: &Shared, newest: Zxid) -> Result<Committed, ErrorCode> {
    committed(shared, newest)
        .map_err(unreadable)?
        .ok_or(ErrorCode::NO_NODE)
}

/// The thread that reads must own the place. Otherwise readers that try again would use up all
/// threads while the disk hangs.
async fn take_place(places: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, ErrorCode> {
    let place = timeout(SHIPPING_WAIT, places.clone().acquire_owned()).await;
    place.ok().and_then(Result::ok).ok_or(TRY_AGAIN)
}

async fn on_thread<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, ErrorCode> + Send + 'static,
) -> Result<T, ErrorCode> {
    let done = timeout(SHIPPING_TIME_LIMIT, spawn_blocking(read)).await;
    done.or(Err(TRY_AGAIN))?.map_err(unreadable)?
}

fn unreadable(error: impl std::fmt::Display) -> ErrorCode {
    tracing::warn!(%error, "cannot read the history for a backup, which must ask another server; check the disk, unless old files were just purged");
    ErrorCode::SYSTEM_ERROR
}

const TRY_AGAIN: ErrorCode = ErrorCode::THROTTLED_OP;
