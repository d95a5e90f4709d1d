//! Packets whose transactions are read from the log files when their turn comes. So a slow learner
//! costs its leader little memory.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::budget::Share;
use node_core::limits;
use node_core::peer::logged_diff::LoggedDiff;
use node_core::proto::quorum::{BARE_LEN, Packet, Proposal};
use node_core::zxid::Zxid;
use tokio::sync::{mpsc, oneshot};

use crate::shared::Shared;
use crate::storage::dirs::VERSION_DIR;
use crate::storage::files::Dir;
use crate::storage::recovery;
use crate::storage::shipping::Bookmark;

/// Transactions without a gap, and commits without a gap. A follower gets both in turn, so one run
/// holds both: otherwise the list of runs would grow with each write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    /// True if the transactions go to an observer.
    informs: bool,
    transactions: Span,
    commits: Span,
}

/// The zxids from `first` up to, but without, `end`.
#[derive(Clone, Copy, Debug, Default)]
struct Span {
    first: i64,
    end: i64,
}

impl Span {
    fn first(self) -> Option<Zxid> {
        (self.first < self.end).then_some(Zxid(self.first))
    }

    /// Both as one, unless there is a gap.
    fn joined(self, next: Self) -> Option<Self> {
        match (self.first(), next.first()) {
            (None, _) => Some(next),
            (_, None) => Some(self),
            _ => (self.end == next.first).then_some(Self {
                end: next.end,
                ..self
            }),
        }
    }
}

impl Run {
    /// The run of one packet, and the length of that packet. `None` if the log cannot stand in for
    /// it.
    pub(super) fn of(packet: &Packet) -> Option<(Self, usize)> {
        let one = |zxid: Zxid| Span {
            first: zxid.0,
            end: zxid.0 + 1,
        };
        let (transactions, commits, bytes) = match packet {
            Packet::Proposal(it) | Packet::Inform(it) => {
                (one(it.zxid), Span::default(), it.data.len())
            }
            Packet::Commit(zxid) => (Span::default(), one(*zxid), 0),
            _ => return None,
        };
        let informs = matches!(packet, Packet::Inform(_));
        let run = Self {
            informs,
            transactions,
            commits,
        };
        Some((run, BARE_LEN + bytes))
    }

    /// Appends a run that continues this one. Returns false for any other.
    pub(super) fn join(&mut self, next: Self) -> bool {
        let transactions = self.transactions.joined(next.transactions);
        match transactions.zip(self.commits.joined(next.commits)) {
            Some(both) if self.informs == next.informs => (self.transactions, self.commits) = both,
            _ => return false,
        }
        true
    }

    pub(super) fn is_empty(self) -> bool {
        self.transactions.first().or(self.commits.first()).is_none()
    }

    /// Takes the next commit, if its proposal has gone out. It may so pass later proposals, as if
    /// the quorum had been faster.
    fn take_commit(&mut self) -> Option<Zxid> {
        let is_proposed = |zxid: &Zxid| self.transactions.first().is_none_or(|next| *zxid < next);
        let zxid = self.commits.first().filter(is_proposed)?;
        self.commits.first += 1;
        Some(zxid)
    }
}

/// The place of one link in the log.
pub(crate) struct LogFeed {
    dir: Dir,
    /// Tells the last transaction on disk.
    flushed: Box<dyn Fn() -> Zxid + Send>,
    bookmark: Bookmark,
    ahead: std::vec::IntoIter<Proposal>,
}

impl LogFeed {
    pub(crate) fn of(shared: Arc<Shared>) -> Self {
        Self::new(log_dir(&shared), move || shared.status.lock().last_flushed)
    }

    pub(super) fn new(dir: Dir, flushed: impl Fn() -> Zxid + Send + 'static) -> Self {
        Self {
            dir,
            flushed: Box::new(flushed),
            bookmark: Bookmark::default(),
            ahead: Default::default(),
        }
    }

    /// Takes some packets off the front of a run. They may be none, if the log is not that far yet.
    pub(super) async fn piece(&mut self, run: &mut Run) -> io::Result<BytesMut> {
        let mut piece = BytesMut::new();
        while piece.len() < limits::SOCKET_READ_BYTES {
            let packet = if let Some(zxid) = run.take_commit() {
                Packet::Commit(zxid)
            } else if let Some(zxid) = run.transactions.first()
                && let Some(found) = self.record(zxid).await?
            {
                run.transactions.first += 1;
                match run.informs {
                    true => Packet::Inform(found),
                    false => Packet::Proposal(found),
                }
            } else {
                break;
            };
            packet.encode(&mut piece);
        }
        Ok(piece)
    }

    async fn record(&mut self, zxid: Zxid) -> io::Result<Option<Proposal>> {
        if let Some(found) = self.ahead.find(|it| it.zxid == zxid) {
            return Ok(Some(found));
        }
        let flushed = (self.flushed)();
        if flushed < zxid {
            // This happens only just before the learner has caught up, so no signal is worth its
            // cost for each flush.
            tokio::time::sleep(Duration::from_millis(2)).await;
            return Ok(None);
        }
        let (dir, mut bookmark) = (self.dir.clone(), std::mem::take(&mut self.bookmark));
        let read = move || {
            (
                bookmark.read_on(&dir, zxid, flushed, limits::SHIPPED_BYTES),
                bookmark,
            )
        };
        let records;
        (records, self.bookmark) = tokio::task::spawn_blocking(read).await?;
        self.ahead = records.map_err(io::Error::other)?.into_iter();
        match self.ahead.next() {
            Some(found) if found.zxid == zxid => Ok(Some(found)),
            _ => Err(io::Error::other(format!("{zxid} was purged from the log"))),
        }
    }
}

/// The encoded packets of a DIFF, piece by piece.
pub(crate) type Pieces = mpsc::Receiver<io::Result<BytesMut>>;

/// Begins to read a DIFF from the log. The result is its packets, unless a snapshot is cheaper or
/// reading takes too long. No snapshot can follow the first packet, so the log is read twice: once
/// to check it, and once while it is sent.
pub(crate) fn read_diff(
    shared: &Shared,
    diff: LoggedDiff,
    is_for_site: bool,
) -> Option<impl Future<Output = Option<Pieces>> + use<>> {
    let config = &shared.config;
    let snapshot_bytes = shared.replica.read().tree().snapshot_bytes();
    let share = snapshot_bytes.saturating_mul(config.storage.diff_per_mille.into()) / 1000;
    let least = usize::from(is_for_site) * limits::SITE_DIFF_BYTES;
    let max_bytes = least.max(share as usize).min(match diff.is_streamed() {
        true => limits::LOGGED_DIFF_BYTES.max(snapshot_bytes as usize),
        // The learner holds all of it, and probably has as much memory as this server.
        false => shared.budget().of(Share::Learners),
    });
    let init_ms =
        u64::from(config.sessions.tick_time_ms) * u64::from(config.quorum.as_ref()?.init_limit);
    let until = Instant::now() + limits::LOGGED_DIFF_TIME.min(Duration::from_millis(init_ms / 2));
    let (dir, (found, pieces)) = (log_dir(shared), oneshot::channel());
    tokio::task::spawn_blocking(move || {
        let log = recovery::records(&dir, diff.first()).take_while(|_| Instant::now() < until);
        let (sender, pieces) = mpsc::channel(1);
        if diff.clone().packets(log, max_bytes, drop).is_some() && found.send(pieces).is_ok() {
            encode_diff(&dir, diff, &sender);
        }
    });
    Some(async move {
        tokio::time::timeout_at(until.into(), pieces)
            .await
            .ok()?
            .ok()
    })
}

fn encode_diff(dir: &Dir, diff: LoggedDiff, sender: &mpsc::Sender<io::Result<BytesMut>>) {
    let log = recovery::records(dir, diff.first()).take_while(|_| !sender.is_closed());
    // This fails only if the connection has ended, which also ends the log above.
    let send = |piece| drop(sender.blocking_send(piece));
    let mut piece = BytesMut::new();
    let whole = diff.packets(log, usize::MAX, |packet| {
        packet.encode(&mut piece);
        if piece.len() >= limits::SOCKET_READ_BYTES {
            send(Ok(piece.split()));
        }
    });
    send(
        whole
            .map(|()| piece)
            .ok_or_else(|| io::Error::other("the log was purged while it was sent")),
    );
}

fn log_dir(shared: &Shared) -> Dir {
    Dir::new(
        shared.files.clone(),
        shared.config.data_log_dir.join(VERSION_DIR),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_commit_of_a_run_follows_its_proposal() {
        let proposal = |zxid| Proposal {
            zxid: Zxid(zxid),
            data: vec![7].into(),
        };
        let packet = |n: i64| match n > 0 {
            true => Packet::Proposal(proposal(n)),
            false => Packet::Commit(Zxid(-n)),
        };
        let run_of = |n| Run::of(&packet(n)).unwrap().0;
        let mut run = run_of(5);
        assert!(
            [6, -4, 7, -5, -6, 8]
                .into_iter()
                .all(|n| run.join(run_of(n)))
        );
        assert!(!run.join(run_of(10)) && !run.join(run_of(-8)));
        let mut log = LogFeed::new(Dir::real("unused"), || Zxid::ZERO);
        log.ahead = Vec::from_iter((5..=8).map(proposal)).into_iter();
        let mut expected = BytesMut::new();
        for n in [-4, 5, -5, 6, -6, 7, 8] {
            packet(n).encode(&mut expected);
        }
        assert_eq!(log.piece(&mut run).await.unwrap(), expected);
        assert!(run.is_empty());
    }
}
