//! The requests of one connection that wait for the driver, in order: writes, and the reads between
//! them.
//!
//! Reads wait for the writes before them, because a client must see what it has written. If they
//! waited in the socket, later writes would wait behind them.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use node_core::limits;
use node_core::proto::client::OpCode;
use node_core::replica::cost::Growth;

/// The approximate memory for a write's places in the queues. On the wire it can be as small as 12
/// bytes.
const QUEUED_BYTES: usize = limits::DECODED_PART_BYTES;

/// A write that the driver has not answered yet.
#[derive(Debug)]
pub struct Write {
    /// Its operation.
    pub op: OpCode,
    /// The time of its arrival.
    pub since: Instant,
    /// Its size on the way to the leader, and what decoding and `auth` add there. It counts until
    /// the answer.
    pub bytes: usize,
    /// The frames of the reads that follow it, with their lengths. The driver answers them right
    /// after the write.
    pub reads: Vec<u8>,
    /// The room that is reserved for those reads.
    pub reserved: usize,
}

/// The waiting requests of a connection; see the module.
#[derive(Debug, Default)]
pub struct Unanswered {
    writes: VecDeque<Write>,
    /// Size of all these writes.
    bytes: usize,
    /// No write is larger than this.
    largest: usize,
    /// The answers until `largest` is looked for again. That is once for each turnover of the
    /// queue, so it costs a write one step.
    largest_lasts: usize,
    /// The room that is reserved for reads, including those that the driver is answering.
    reserved: usize,
}

impl Unanswered {
    /// The number of writes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// True if no request waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty() && self.reserved == 0
    }

    /// Adds a write of this size.
    pub fn write(&mut self, op: OpCode, bytes: usize) {
        self.bytes += bytes;
        self.largest = self.largest.max(bytes);
        self.writes.push_back(Write {
            op,
            since: Instant::now(),
            bytes,
            reads: Vec::new(),
            reserved: 0,
        });
    }

    /// How much the writes can add to the reply of a read behind them.
    pub(crate) fn growth(&self) -> Growth {
        Growth {
            largest: self.largest,
            all: self.bytes,
        }
    }

    /// True if a read of this cost may wait behind the last write.
    #[must_use]
    pub fn has_room_for_read(&self, cost: usize) -> bool {
        !self.writes.is_empty() && self.reserved + cost <= limits::PIPELINED_READ_BYTES
    }

    /// Adds a read that [has room](Self::has_room_for_read). Its frame begins with its length.
    pub fn read(&mut self, frame: &[u8], cost: usize) {
        let write = self
            .writes
            .back_mut()
            .expect("a read has room only behind a write");
        write.reads.extend_from_slice(frame);
        write.reserved += cost;
        self.reserved += cost;
    }

    /// Takes the oldest write. The reads behind it count until they are
    /// [answered](Self::reads_answered).
    pub fn take(&mut self) -> Option<Write> {
        let write = self.writes.pop_front()?;
        self.bytes -= write.bytes;
        self.largest_lasts = self.largest_lasts.saturating_sub(1);
        if self.largest_lasts == 0 {
            self.largest = self.writes.iter().map(|it| it.bytes).max().unwrap_or(0);
            self.largest_lasts = self.writes.len();
        }
        Some(write)
    }

    pub(crate) fn reads_answered(&mut self, write: &Write) {
        self.reserved -= write.reserved;
    }
}

/// The waiting requests of all connections together, as far as they are limited.
#[derive(Debug)]
pub struct Outstanding {
    /// [`limits::OUTSTANDING_BYTES`], or less in a small memory.
    limit: AtomicUsize,
    write_bytes: AtomicUsize,
    /// The part of them that small writes take.
    small_bytes: AtomicUsize,
    /// The room that is reserved for reads.
    reserved: AtomicUsize,
    forwards: AtomicBool,
}

impl Default for Outstanding {
    fn default() -> Self {
        Self {
            limit: limits::OUTSTANDING_BYTES.into(),
            write_bytes: 0.into(),
            small_bytes: 0.into(),
            reserved: 0.into(),
            forwards: false.into(),
        }
    }
}

impl Outstanding {
    pub(crate) fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.write_bytes.load(Ordering::Relaxed)
    }

    /// One of the fixed limits on writes, lowered in proportion to the memory.
    #[inline]
    fn scaled(&self, bytes: usize) -> usize {
        self.limit.load(Ordering::Relaxed) / (limits::OUTSTANDING_BYTES / bytes)
    }

    /// Notes if writes go to another server, which leads.
    pub fn set_forwards(&self, forwards: bool) {
        self.forwards.store(forwards, Ordering::Relaxed);
    }

    /// True if one more write may wait. Then counts its size until [`answered`](Self::answered).
    /// Some room is reserved for connections without a waiting write, so that long pipelines of
    /// others do not keep them out.
    pub fn admit_write(&self, bytes: usize, is_first: bool) -> bool {
        let limit = match is_first {
            true => self.most() + self.scaled(limits::FIRST_WRITES_BYTES),
            false => self.most().saturating_sub(bytes),
        };
        self.admit_if(self.write_bytes.load(Ordering::Relaxed) < limit, bytes)
    }

    /// The same for a first write that is small even when it is decoded. Only other small writes
    /// can use up its room.
    pub fn admit_small_write(&self, bytes: usize) -> bool {
        let limit = self.most() + 2 * self.scaled(limits::FIRST_WRITES_BYTES);
        self.admit_if(self.small_bytes.load(Ordering::Relaxed) < limit, bytes)
    }

    /// The bytes of writes that may be on their way to a leader.
    pub(crate) fn forwarded_limit(&self) -> usize {
        self.scaled(limits::FORWARDED_BYTES)
    }

    fn most(&self) -> usize {
        match self.forwards.load(Ordering::Relaxed) {
            true => self.forwarded_limit(),
            false => self.scaled(limits::OUTSTANDING_BYTES),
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

    /// True if a read of this cost may wait, so that all of them together need at most `room`. Then
    /// counts it until [`answered`](Self::answered).
    pub fn admit_read(&self, cost: usize, room: usize) -> bool {
        let is_admitted = self.reserved.fetch_add(cost, Ordering::Relaxed) + cost <= room;
        if !is_admitted {
            self.reserved.fetch_sub(cost, Ordering::Relaxed);
        }
        is_admitted
    }

    /// Stops counting a write that was answered, or whose client is gone, and the reads behind it.
    pub fn answered(&self, write: &Write) {
        for count in self.counts_of(write.bytes) {
            count.fetch_sub(write.bytes + QUEUED_BYTES, Ordering::Relaxed);
        }
        if !write.reads.is_empty() {
            self.reserved.fetch_sub(write.reserved, Ordering::Relaxed);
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
    fn reads_keep_their_room_until_they_are_answered() {
        let mut unanswered = Unanswered::default();
        assert!(
            !unanswered.has_room_for_read(1),
            "there is nothing to wait for"
        );
        unanswered.write(OpCode::Sync, 10);
        assert!(unanswered.has_room_for_read(limits::PIPELINED_READ_BYTES));
        unanswered.read(b"frame", limits::PIPELINED_READ_BYTES);
        assert!(!unanswered.has_room_for_read(1));
        let write = unanswered.take().unwrap();
        assert!(!unanswered.is_empty());
        unanswered.reads_answered(&write);
        assert!(unanswered.is_empty());
    }

    #[test]
    fn a_large_write_counts_while_it_waits_and_is_forgotten_in_a_queue_that_never_empties() {
        let mut unanswered = Unanswered::default();
        for bytes in [10, 10, 9000] {
            unanswered.write(OpCode::SetData, bytes);
        }
        let largest = [(); 5].map(|()| {
            unanswered.write(OpCode::SetData, 10);
            unanswered.take();
            unanswered.growth().largest
        });
        assert_eq!(largest, [9000, 9000, 9000, 10, 10]);
    }
}
