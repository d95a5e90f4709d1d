//! Reads a snapshot for a learner from the tree, on a thread of its own.
//!
//! The tree keeps a copy of each node that changes before its turn, and gives the snapshot up if
//! those are too many. A slow link would never get one. So whenever the copies press, the thread
//! reads on, and puts on disk what the link has not asked for yet. That is hardly more than the
//! copies, and nothing at all while few nodes change.
//!
//! One large `multi` can make too many copies at a stroke. So the next snapshot after such a
//! failure goes to disk at once, all of it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use node_core::budget::Share;
use node_core::limits;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::shared::{ActiveSnapshot, Shared};
use crate::storage::files::Dir;
use crate::storage::snapshot::spool::Spool;

/// The body of a snapshot, piece by piece. The snapshot ends when this is dropped.
pub struct SnapshotFeed {
    wanted: Sender<()>,
    pieces: UnboundedReceiver<Piece>,
    is_ahead: bool,
}

/// `None` follows the last one.
type Piece = io::Result<Option<Vec<u8>>>;

impl SnapshotFeed {
    /// Begins a snapshot of what the replica holds now.
    pub(crate) fn begin(shared: Arc<Shared>) -> Self {
        let ((wanted, requests), (sender, pieces)) = (mpsc::channel(), unbounded_channel());
        let source = Source {
            snapshot: Some(shared.begin_snapshot()),
            spool: None,
            is_hurried: shared.was_snapshot_overtaken.load(Ordering::Relaxed),
            shared,
        };
        tokio::task::spawn_blocking(move || source.serve(&requests, &sender));
        Self {
            wanted,
            pieces,
            is_ahead: false,
        }
    }

    /// The next piece. The one after it is made while it is sent.
    pub(super) async fn next(&mut self) -> Piece {
        let is_ahead = std::mem::replace(&mut self.is_ahead, true);
        for _ in 0..2 - usize::from(is_ahead) {
            // If the thread has ended, its last piece says why.
            let _ = self.wanted.send(());
        }
        let piece = self.pieces.recv().await;
        piece.unwrap_or_else(|| Err(io::Error::other("the snapshot's thread has ended")))
    }
}

struct Source {
    /// `None` once all was read from the tree.
    snapshot: Option<ActiveSnapshot>,
    /// What was read ahead, if anything.
    spool: Option<Spool>,
    /// True if it reads ahead before any copies press.
    is_hurried: bool,
    shared: Arc<Shared>,
}

impl Source {
    fn serve(mut self, requests: &Receiver<()>, pieces: &UnboundedSender<Piece>) {
        loop {
            let is_urgent = self
                .snapshot
                .as_ref()
                .is_some_and(|it| self.is_hurried || it.is_urgent());
            let pause = if is_urgent {
                Duration::ZERO
            } else {
                LOOK_EVERY
            };
            let read_ahead = match requests.recv_timeout(pause) {
                Ok(()) => {
                    let piece = self.next();
                    let goes_on = matches!(piece, Ok(Some(_)));
                    if pieces.send(piece).is_err() || !goes_on {
                        return;
                    }
                    // A link that is busy with the spool takes nothing from the tree.
                    is_urgent && self.spool.is_some()
                }
                Err(RecvTimeoutError::Timeout) => is_urgent,
                Err(RecvTimeoutError::Disconnected) => return,
            };
            if read_ahead && let Err(error) = self.read_ahead() {
                // Nobody listens if the link has ended, too.
                return drop(pieces.send(Err(error)));
            }
        }
    }

    fn next(&mut self) -> Piece {
        if let Some(spool) = &mut self.spool {
            let piece = spool
                .read(limits::SOCKET_READ_BYTES)
                .map_err(io::Error::other)?;
            if !piece.is_empty() {
                return Ok(Some(piece));
            }
            self.spool = None;
        }
        self.read_tree()
    }

    fn read_ahead(&mut self) -> io::Result<()> {
        let Some(piece) = self.read_tree()? else {
            return Ok(());
        };
        let failed = |error| {
            io::Error::other(format!(
                "{error}; make room in dataDir, or raise the memory limit"
            ))
        };
        let dir = Dir::new(self.shared.files.clone(), &self.shared.config.data_dir);
        let spool = self.spool.take().map_or_else(|| Spool::create(&dir), Ok);
        let spool = self.spool.insert(spool.map_err(failed)?);
        spool
            .write(&piece, self.shared.budget().of(Share::Log))
            .map_err(failed)
    }

    fn read_tree(&mut self) -> Piece {
        let mut piece = Vec::new();
        while piece.len() < limits::SOCKET_READ_BYTES
            && let Some(snapshot) = &self.snapshot
        {
            let overtaken = || io::Error::other("the tree has changed faster than it was sent");
            let is_last = snapshot.chunk(&mut piece);
            if is_last != Some(false) {
                let outcome = &self.shared.was_snapshot_overtaken;
                outcome.store(is_last.is_none(), Ordering::Relaxed);
            }
            if is_last.ok_or_else(overtaken)? {
                self.snapshot = None;
            }
        }
        Ok((!piece.is_empty()).then_some(piece))
    }
}

/// Seven eighths of the room for copies must last this long. The driver signals nothing, so that no
/// write pays for a rare event.
const LOOK_EVERY: Duration = Duration::from_millis(5);
