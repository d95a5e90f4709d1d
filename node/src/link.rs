//! The sending side of a connection between learner and leader.
//!
//! The driver appends packets to the queue, and a writer task sends them. A snapshot in the queue
//! is read from the tree piece by piece while it is sent, and later packets wait behind it. Once a
//! learner is far behind, the queue only names its transactions, and the writer takes them from the
//! log.

pub(crate) mod feed;
pub(crate) mod logged;

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use node_core::jute::Jute;
use node_core::limits;
use node_core::proto::quorum::Packet;
use node_core::zxid::Zxid;
use parking_lot::Mutex;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;

use crate::backlog::BacklogReader;
use feed::SnapshotFeed;
use logged::{LogFeed, Pieces, Run};

/// String that follows the tree in a SNAP stream.
pub(super) const SIGNATURE: &str = "BenWasHere";

/// The data for a learner that is far behind: a DIFF from the log if that can be had, and otherwise
/// a snapshot.
pub struct CatchUp {
    /// The zxid for the SNAP packet.
    pub zxid: Zxid,
    /// The tree.
    pub snapshot: SnapshotFeed,
    /// The encoded packets of the DIFF; `None` if the log cannot provide them.
    pub diff: Pin<Box<dyn Future<Output = Option<Pieces>> + Send>>,
}

/// How far a learner may be behind, in bytes of committed transactions.
#[derive(Clone, Copy, Debug)]
pub struct Lag {
    /// Beyond this, further ones come from the log.
    pub in_memory: usize,
    /// Beyond this, it is given up.
    pub in_all: usize,
}

enum Segment {
    Bytes(BytesMut),
    /// A large transaction, which the history, the log and all links share.
    Shared(Bytes),
    Logged(Run),
    CatchUp(CatchUp),
    Backlog(BacklogReader),
}

/// Queue of a link. Bytes are counted from the beginning of the connection, without those of
/// snapshots.
#[derive(Default)]
struct Queue {
    segments: VecDeque<Segment>,
    /// Number of queued bytes.
    end: u64,
    /// Number of bytes that the writer has taken.
    taken: u64,
    /// The bytes between these two that are in the log, and not here.
    logged: u64,
    /// Ends of the proposals that are not committed yet.
    proposed: VecDeque<(Zxid, u64)>,
    /// End of the last packet that is committed.
    committed: u64,
    /// The bytes of snapshots that were sent. A link that carries all writes may have fallen behind
    /// by that much meanwhile.
    exempt: usize,
    closing: bool,
    /// An empty buffer that was sent before. A new one would be copied several times while it
    /// grows.
    spare: BytesMut,
}

impl Queue {
    fn write(&mut self, fill: impl FnOnce(&mut BytesMut)) {
        // One long buffer would be copied while it grows, and freed only when all of it is sent.
        if !matches!(self.segments.back(), Some(Segment::Bytes(it)) if it.len() < limits::LINK_KEPT_BYTES)
        {
            let spare = std::mem::take(&mut self.spare);
            self.segments.push_back(Segment::Bytes(spare));
        }
        if let Some(Segment::Bytes(bytes)) = self.segments.back_mut() {
            let before = bytes.len();
            fill(bytes);
            self.end += (bytes.len() - before) as u64;
        }
    }

    #[cold]
    fn refer(&mut self, run: Run, bytes: usize) {
        let is_joined = match self.segments.back_mut() {
            Some(Segment::Logged(last)) => last.join(run),
            _ => false,
        };
        if !is_joined {
            self.segments.push_back(Segment::Logged(run));
        }
        self.end += bytes as u64;
        self.logged += bytes as u64;
    }

    fn note(&mut self, packet: &Packet) {
        match packet {
            Packet::Proposal(proposal) => self.proposed.push_back((proposal.zxid, self.end)),
            Packet::Inform(_) | Packet::InformAndActivate { .. } => self.committed = self.end,
            Packet::Commit(zxid) | Packet::CommitAndActivate { zxid, .. } => {
                while let Some((_, end)) = self.proposed.pop_front_if(|(of, _)| *of <= *zxid) {
                    self.committed = end;
                }
            }
            _ => {}
        }
    }

    /// The bytes that are committed and that the learner has not received. Uncommitted proposals do
    /// not count: they are in memory anyway, and giving up the learner for them could cost the
    /// leader its quorum.
    fn lag(&self) -> usize {
        self.committed.saturating_sub(self.taken) as usize
    }

    /// The memory of the list itself, which doubles as it grows.
    fn overhead(&self) -> usize {
        2 * size_of::<Segment>() * self.segments.len()
    }
}

/// The sending side of a connection between learner and leader.
#[derive(Default)]
pub struct Link {
    queue: Mutex<Queue>,
    changed: Notify,
}

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Link")
            .field("end", &self.queue.lock().end)
            .finish()
    }
}

impl Link {
    /// Queues a packet. Returns false if the other side is too far behind; the link must then be
    /// closed. Nothing is sent before [`wake`](Self::wake).
    pub fn push(&self, packet: &Packet, allowed: Lag) -> bool {
        let mut queue = self.queue.lock();
        match packet.around_transaction(limits::LINK_SHARED_BYTES) {
            _ if queue.lag() > allowed.in_memory
                && let Some((run, bytes)) = Run::of(packet) =>
            {
                queue.refer(run, bytes)
            }
            // It saves a follower that is behind no time, and would split what the log stands in
            // for.
            None if matches!(packet, Packet::Flushed(_)) && queue.lag() > allowed.in_memory => {}
            None => queue.write(|out| packet.encode(out)),
            Some((head, transaction, tail)) => {
                queue.write(|out| out.extend_from_slice(&head));
                queue.end += transaction.len() as u64;
                queue.segments.push_back(Segment::Shared(transaction));
                queue.write(|out| out.extend_from_slice(&tail));
            }
        }
        queue.note(packet);
        queue.logged == 0
            || queue.lag() <= allowed.in_all + queue.exempt && queue.overhead() <= allowed.in_memory
    }

    /// The memory of the queue.
    pub(crate) fn bytes(&self) -> usize {
        let queue = self.queue.lock();
        (queue.end - queue.taken - queue.logged) as usize + queue.overhead()
    }

    /// Queues a snapshot, or the DIFF in its place.
    pub fn push_catch_up(&self, catch_up: CatchUp) {
        let segment = Segment::CatchUp(catch_up);
        self.queue.lock().segments.push_back(segment);
    }

    pub(crate) fn push_backlog(&self, backlog: BacklogReader) {
        self.queue
            .lock()
            .segments
            .push_back(Segment::Backlog(backlog));
    }

    /// Lets the writer send the queue.
    pub fn wake(&self) {
        self.changed.notify_one();
    }

    /// Closes the connection once the queue has been sent, except for a snapshot or the log, and
    /// what follows. Those are of no use to a learner that must connect again, and it would go on
    /// reading them for minutes.
    pub fn close(&self) {
        let mut queue = self.queue.lock();
        queue.closing = true;
        let is_long =
            |segment: &Segment| !matches!(segment, Segment::Bytes(_) | Segment::Shared(_));
        let kept = queue.segments.iter().position(is_long);
        let useless = kept.map(|kept| queue.segments.split_off(kept));
        drop(queue);
        // Only now, because the end of a snapshot locks the replica.
        drop(useless);
        self.wake();
    }

    /// True if the connection is to be closed.
    pub fn is_closing(&self) -> bool {
        self.queue.lock().closing
    }
}

/// Sends what is queued, until the link is closed or the connection breaks. Calls `progress` after
/// each piece of a snapshot.
pub(super) async fn transmit(
    mut stream: impl AsyncWrite + Unpin,
    link: Arc<Link>,
    log: LogFeed,
    mut progress: impl FnMut(),
) {
    if let Err(error) = send_all(&mut stream, &link, log, &mut progress).await {
        match error.kind() == io::ErrorKind::Other {
            true => tracing::warn!(%error, "a learner must begin to catch up again"),
            false => tracing::debug!(%error, "cannot write to a quorum connection"),
        }
    }
    // Only the sending side ends. The other server then closes, and the reader notices that. So it
    // does if this fails.
    let _ = stream.shutdown().await;
}

/// Writes all bytes. Without the flush, TLS would keep those that a full socket has not taken until
/// the next write.
pub(super) async fn send(
    stream: &mut (impl AsyncWrite + Unpin + ?Sized),
    bytes: &[u8],
) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

async fn send_all(
    stream: &mut (impl AsyncWrite + Unpin),
    link: &Link,
    mut log: LogFeed,
    progress: &mut impl FnMut(),
) -> io::Result<()> {
    loop {
        let (next, closing) = {
            let mut queue = link.queue.lock();
            let next = queue.segments.pop_front();
            queue.taken += match &next {
                Some(Segment::Bytes(bytes)) => bytes.len() as u64,
                Some(Segment::Shared(bytes)) => bytes.len() as u64,
                Some(Segment::Logged(_) | Segment::CatchUp(_) | Segment::Backlog(_)) | None => 0,
            };
            (next, queue.closing)
        };
        match next {
            Some(Segment::Bytes(mut bytes)) => {
                send(stream, &bytes).await?;
                if bytes.capacity() <= limits::LINK_KEPT_BYTES {
                    bytes.clear();
                    link.queue.lock().spare = bytes;
                }
            }
            Some(Segment::Shared(bytes)) => send(stream, &bytes).await?,
            Some(Segment::Logged(mut run)) => {
                while !run.is_empty() {
                    let piece = log.piece(&mut run).await?;
                    send_piece(stream, link, &piece).await?;
                    let mut queue = link.queue.lock();
                    queue.taken += piece.len() as u64;
                    queue.logged -= piece.len() as u64;
                }
            }
            Some(Segment::CatchUp(catch_up)) => {
                send_catch_up(stream, link, catch_up, progress).await?
            }
            Some(Segment::Backlog(mut backlog)) => {
                while let Some(piece) = backlog.next().await {
                    send_piece(stream, link, &piece).await?;
                    progress();
                }
                backlog.finish().await?;
            }
            None if closing => return Ok(()),
            None => link.changed.notified().await,
        }
    }
}

async fn send_piece(
    stream: &mut (impl AsyncWrite + Unpin),
    link: &Link,
    piece: &[u8],
) -> io::Result<()> {
    if link.is_closing() {
        return Err(io::Error::other("closed before the learner had caught up"));
    }
    send(stream, piece).await
}

async fn send_catch_up(
    stream: &mut (impl AsyncWrite + Unpin),
    link: &Link,
    mut catch_up: CatchUp,
    progress: &mut impl FnMut(),
) -> io::Result<()> {
    let mut send = async |piece: &[u8]| {
        send_piece(stream, link, piece)
            .await
            .inspect(|()| progress())
    };
    if let Some(mut pieces) = catch_up.diff.await {
        drop(catch_up.snapshot);
        while let Some(piece) = pieces.recv().await {
            for part in piece?.chunks(limits::SOCKET_READ_BYTES) {
                send(part).await?;
            }
        }
        return Ok(());
    }
    let mut frame = BytesMut::new();
    Packet::Snap(catch_up.zxid).encode(&mut frame);
    send(&frame.split()).await?;
    while let Some(piece) = catch_up.snapshot.next().await? {
        link.queue.lock().exempt += piece.len();
        send(&piece).await?;
    }
    SIGNATURE.to_owned().write(&mut frame);
    send(&frame).await
}

#[cfg(test)]
mod tests {
    use node_core::proto::quorum::Proposal;

    use super::*;
    use crate::storage::files::Dir;

    fn lag(in_memory_mb: usize, in_all_mb: usize) -> Lag {
        Lag {
            in_memory: in_memory_mb << 20,
            in_all: in_all_mb << 20,
        }
    }

    /// A proposal with a transaction of 1 MB.
    fn proposal(zxid: i64) -> Proposal {
        let (zxid, data) = (Zxid(zxid), vec![7; 1_000_000].into());
        Proposal { zxid, data }
    }

    #[tokio::test]
    async fn a_large_transaction_is_not_copied_and_arrives_as_if_it_were() {
        let (link, large) = (Link::default(), proposal(1));
        let mut expected = BytesMut::new();
        for packet in [
            Packet::Proposal(large.clone()),
            Packet::Commit(Zxid(1)),
            Packet::Inform(proposal(2)),
        ] {
            packet.encode(&mut expected);
            assert!(link.push(&packet, lag(10, 10)));
        }
        assert!(!large.data.is_unique());
        link.close();
        let mut sent = Vec::new();
        send_all(
            &mut sent,
            &link,
            LogFeed::new(Dir::real("unused"), || Zxid::ZERO),
            &mut || {},
        )
        .await
        .unwrap();
        assert!(sent == expected && large.data.is_unique());
        let queue = link.queue.lock();
        assert_eq!([queue.taken, queue.end], [sent.len() as u64; 2]);
    }

    #[test]
    fn writes_that_are_committed_one_by_one_take_no_memory_while_they_wait() {
        let (link, allowed) = (Link::default(), lag(1, 100));
        for zxid in (1..100_000).map(Zxid) {
            let data = Bytes::from_static(&[7; 100]);
            assert!(link.push(&Packet::Proposal(Proposal { zxid, data }), allowed));
            assert!(link.push(&Packet::Commit(Zxid(zxid.0 - 1)), allowed));
        }
        assert!(link.bytes() < 2 << 20);
    }

    #[test]
    fn a_learner_is_behind_by_what_is_committed_and_not_by_what_waits_for_it() {
        let (follower, observer) = (Link::default(), Link::default());
        let allowed = lag(2, 10);
        assert!((0..20).all(|zxid| follower.push(&Packet::Proposal(proposal(zxid)), allowed)));
        assert!((0..10).all(|zxid| follower.push(&Packet::Commit(Zxid(zxid)), allowed)));
        assert!(!follower.push(&Packet::Commit(Zxid(10)), allowed));
        assert!((0..10).all(|zxid| observer.push(&Packet::Inform(proposal(zxid)), allowed)));
        assert!(observer.bytes() < 3 << 20, "the rest is in the log");
        assert!(!observer.push(&Packet::Inform(proposal(10)), allowed));
    }
}
