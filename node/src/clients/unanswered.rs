//! The requests of one connection that wait for the driver, in order: writes, and the reads behind them.
//!
//! Reads wait for the writes before them, because a client must see what it has written. If they waited in the socket,
//! later writes would wait behind them.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use bytes::Bytes;
use node_core::limits;
use node_core::proto::client::OpCode;

/// The approximate memory for a write's places in the queues. On the wire it can be as small as 12 bytes.
const QUEUED_BYTES: usize = limits::DECODED_PART_BYTES;

/// A write that the driver has not answered yet.
#[derive(Debug)]
pub struct Write {
    /// Its operation.
    pub op: OpCode,
    /// The time of its arrival.
    pub since: Instant,
    /// Its size on the way to the leader, and what decoding and `auth` add there. It counts until the answer.
    pub bytes: usize,
    /// The frames of the reads that follow it, without their lengths. The driver answers them together with the write.
    pub reads: Vec<Bytes>,
}

/// The waiting requests of a connection; see the module.
#[derive(Debug, Default)]
pub struct Unanswered {
    writes: VecDeque<Write>,
    /// Size of all these writes.
    bytes: usize,
    /// Number of all these reads.
    reads: usize,
}

impl Unanswered {
    /// The number of writes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// True if no write waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// Adds a write of this size.
    pub fn write(&mut self, op: OpCode, bytes: usize) {
        self.bytes += bytes;
        self.writes.push_back(Write {
            op,
            since: Instant::now(),
            bytes,
            reads: Vec::new(),
        });
    }

    /// True if a small read may wait behind the last write, and if at most `reads_max` wait then. The writes before it must
    /// be small, too: they may change what it reads.
    #[must_use]
    pub fn has_room_for_read(&self, reads_max: usize) -> bool {
        !self.is_empty() && self.reads < reads_max && self.bytes <= limits::READ_BEHIND_WRITES_BYTES
    }

    /// Adds a read behind the last write.
    pub fn read(&mut self, frame: Bytes) {
        if let Some(write) = self.writes.back_mut() {
            write.reads.push(frame);
            self.reads += 1;
        }
    }

    /// Takes the oldest write with the reads behind it.
    pub fn take(&mut self) -> Option<Write> {
        let write = self.writes.pop_front()?;
        self.bytes -= write.bytes;
        self.reads -= write.reads.len();
        Some(write)
    }
}

/// The waiting requests of all connections together, as far as they are limited.
#[derive(Debug, Default)]
pub struct Outstanding {
    write_bytes: AtomicUsize,
    /// The part of them that small writes take.
    small_bytes: AtomicUsize,
    reads: AtomicUsize,
    forwards: AtomicBool,
}

impl Outstanding {
    /// Notes if writes go to another server, which leads.
    pub fn set_forwards(&self, forwards: bool) {
        self.forwards.store(forwards, Ordering::Relaxed);
    }

    /// True if one more write may wait. Then counts its size until [`answered`](Self::answered). Some room is reserved for
    /// connections without a waiting write, so that long pipelines of others do not keep them out.
    pub fn admit_write(&self, bytes: usize, is_first: bool) -> bool {
        let limit = match is_first {
            true => self.most() + limits::FIRST_WRITES_BYTES,
            false => self.most().saturating_sub(bytes),
        };
        self.admit_if(self.write_bytes.load(Ordering::Relaxed) < limit, bytes)
    }

    /// The same for a first write that is small even when it is decoded. Only other small writes can use up its room.
    pub fn admit_small_write(&self, bytes: usize) -> bool {
        let limit = self.most() + 2 * limits::FIRST_WRITES_BYTES;
        self.admit_if(self.small_bytes.load(Ordering::Relaxed) < limit, bytes)
    }

    fn most(&self) -> usize {
        match self.forwards.load(Ordering::Relaxed) {
            true => limits::FORWARDED_BYTES,
            false => limits::OUTSTANDING_BYTES,
        }
    }

    /// Several threads may find the same room, so each can exceed a limit by one write.
    fn admit_if(&self, has_room: bool, bytes: usize) -> bool {
        for count in self.counts_of(bytes).filter(|_| has_room) {
            count.fetch_add(bytes + QUEUED_BYTES, Ordering::Relaxed);
        }
        has_room
    }

    fn counts_of(&self, bytes: usize) -> impl Iterator<Item = &AtomicUsize> {
        let small = (bytes < limits::UNCOUNTED_BYTES).then_some(&self.small_bytes);
        small.into_iter().chain([&self.write_bytes])
    }

    /// True if one more read may wait behind a write, and if at most `reads_max` wait then. Then counts it until
    /// [`answered`](Self::answered).
    pub fn admit_read(&self, reads_max: usize) -> bool {
        let is_admitted = self.reads.fetch_add(1, Ordering::Relaxed) < reads_max;
        if !is_admitted {
            self.reads.fetch_sub(1, Ordering::Relaxed);
        }
        is_admitted
    }

    /// Stops counting a write that was answered, or whose client is gone, and the reads behind it.
    pub fn answered(&self, write: &Write) {
        for count in self.counts_of(write.bytes) {
            count.fetch_sub(write.bytes + QUEUED_BYTES, Ordering::Relaxed);
        }
        if !write.reads.is_empty() {
            self.reads.fetch_sub(write.reads.len(), Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_huge_write_leaves_room_for_small_ones_but_not_for_any_number() {
        let all = Outstanding::default();
        assert!(all.admit_write(2 * limits::OUTSTANDING_BYTES, true));
        assert!(!all.admit_write(10_000, true));
        assert!(all.admit_small_write(4_000));
        assert!(!(0..100_000).all(|_| all.admit_small_write(4_000)));
    }

    #[test]
    fn reads_wait_behind_the_last_write_unless_they_are_many_or_the_writes_are_large() {
        const MOST: usize = 3;
        let mut unanswered = Unanswered::default();
        assert!(
            !unanswered.has_room_for_read(MOST),
            "there is nothing to wait for"
        );
        unanswered.write(OpCode::Sync, 10);
        unanswered.write(OpCode::Sync, limits::READ_BEHIND_WRITES_BYTES);
        assert!(!unanswered.has_room_for_read(MOST));
        assert!(unanswered.take().is_some());
        for _ in 0..MOST {
            assert!(unanswered.has_room_for_read(MOST));
            unanswered.read(Bytes::new());
        }
        unanswered.write(OpCode::Sync, 0);
        assert!(!unanswered.has_room_for_read(MOST));
        assert_eq!(unanswered.take().map(|write| write.reads.len()), Some(MOST));
        assert!(unanswered.has_room_for_read(MOST));
    }
}
