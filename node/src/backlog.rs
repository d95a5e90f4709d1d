//! Reads a [`Backlog`] from the log while it is sent, so that its size costs no memory here.

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use node_core::limits;
use node_core::peer::backlog::{Backlog, Stop};
use node_core::zxid::ServerId;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::storage::dirs::{self, DataDirs};
use crate::storage::{StorageError, recovery};

/// The encoded packets for one learner, piece by piece.
pub(crate) struct BacklogReader {
    learner: ServerId,
    pieces: mpsc::Receiver<BytesMut>,
    outcome: JoinHandle<Result<Result<(), Stop>, StorageError>>,
}

impl BacklogReader {
    pub(crate) fn start(dirs: Arc<DataDirs>, learner: ServerId, backlog: Backlog) -> Self {
        let (sender, pieces) = mpsc::channel(2);
        let outcome = tokio::task::spawn_blocking(move || read(&dirs, backlog, &sender));
        Self {
            learner,
            pieces,
            outcome,
        }
    }

    /// The next piece. After the last one, call [`finish`](Self::finish).
    pub(crate) async fn next(&mut self) -> Option<BytesMut> {
        self.pieces.recv().await
    }

    /// Fails if the learner has not got everything. Then nothing more may be sent to it.
    pub(crate) async fn finish(self) -> io::Result<()> {
        let learner = self.learner;
        let why = match self.outcome.await? {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(stop @ Stop::Truncates(_))) => {
                tracing::warn!(
                    "server {learner} will call again, because {stop}. If this repeats: {FIX}"
                );
                return Err(io::Error::other(stop));
            }
            Ok(Err(stop)) => stop.to_string(),
            Err(error) => error.to_string(),
        };
        tracing::error!(
            "refused server {learner}: {why}. A snapshot would leave a hole in the log of Apache's server, which can lose writes later. {FIX}"
        );
        tokio::time::sleep(limits::REFUSED_LEARNER_PAUSE).await;
        Err(io::Error::other(why))
    }
}

fn read(
    dirs: &DataDirs,
    backlog: Backlog,
    sender: &mpsc::Sender<BytesMut>,
) -> Result<Result<(), Stop>, StorageError> {
    let snapshots: Vec<_> = dirs::snapshot_files(dirs.snap_dir())?
        .iter()
        .map(|it| it.zxid)
        .collect();
    let starts = dirs::log_files(dirs.log_dir())?
        .into_iter()
        .map(|it| it.zxid);
    let from = starts
        .filter(|it| *it <= backlog.after())
        .max()
        .unwrap_or_default();
    let log = recovery::records(dirs.log_dir(), from).take_while(|_| !sender.is_closed());
    // This fails only if the connection has ended, which also ends the log above.
    let send = |piece| drop(sender.blocking_send(piece));
    let mut piece = BytesMut::new();
    let outcome = backlog.packets(log, &snapshots, |packet| {
        packet.encode(&mut piece);
        if piece.len() >= limits::SOCKET_READ_BYTES {
            send(piece.split());
        }
    });
    send(piece);
    Ok(outcome)
}

const FIX: &str = "Stop that server, move its version-2 directories aside, and start it again";
