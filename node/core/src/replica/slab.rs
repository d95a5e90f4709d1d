//! Slots that are numbered by a `u32`. They are allocated in chunks, so growing copies nothing, and
//! no write pays for their number. A chunk whose slots are all vacant gives its memory back.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::{Index, IndexMut};

/// The size of a chunk. Allocators waste nothing on it.
const CHUNK_BYTES: usize = 64 * 1024;

/// Numbered slots.
#[derive(Debug)]
pub(super) struct Slab<T> {
    chunks: Vec<Vec<T>>,
    /// The vacant slots of each chunk. They are kept apart, because lookups do not need them.
    free: Vec<Vec<u32>>,
    /// The chunks that have room. The lowest is filled first, so that the others can become empty.
    open: BinaryHeap<Reverse<usize>>,
    /// Stands in for the slots whose memory was given back. Snapshots and lists of watches still
    /// look at them.
    vacant: Option<T>,
    len: usize,
    /// The length of all lists in `free`.
    vacant_slots: usize,
    end: u32,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self {
            chunks: Vec::new(),
            free: Vec::new(),
            open: BinaryHeap::new(),
            vacant: None,
            len: 0,
            vacant_slots: 0,
            end: 0,
        }
    }
}

impl<T> Slab<T> {
    /// Slots per chunk.
    const CHUNK: usize = CHUNK_BYTES / size_of::<T>();

    /// One more than the largest number used so far.
    pub(super) fn end(&self) -> u32 {
        self.end
    }

    /// The size of the slots that are in use.
    pub(super) fn bytes(&self) -> usize {
        self.len * size_of::<T>()
    }

    /// The size of the vacant slots whose chunks are still needed, with `more` bytes for each.
    pub(super) fn vacant_bytes(&self, more: usize) -> usize {
        self.vacant_slots * (size_of::<T>() + size_of::<u32>() + more)
    }

    /// True if this slot's chunk has many vacant ones, and its value would get a lower chunk if it
    /// were inserted again.
    pub(super) fn is_stray(&self, slot: u32) -> bool {
        let at = slot as usize / Self::CHUNK;
        self.free[at].len() > Self::CHUNK / 64 && self.open.peek().is_some_and(|it| it.0 < at)
    }

    /// All slots that are in use, and some vacant ones.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten()
    }

    /// Puts a value into a free slot.
    #[inline]
    pub(super) fn insert(&mut self, value: T) -> u32 {
        let lowest = self.open.peek().map(|it| it.0);
        let at = lowest.unwrap_or_else(|| self.add_chunk());
        let (chunk, free) = (&mut self.chunks[at], &mut self.free[at]);
        let slot = match free.pop() {
            Some(slot) => {
                chunk[slot as usize % Self::CHUNK] = value;
                self.vacant_slots -= 1;
                slot
            }
            None => {
                chunk.reserve_exact(Self::CHUNK - chunk.len());
                chunk.push(value);
                (at * Self::CHUNK + chunk.len() - 1) as u32
            }
        };
        if chunk.len() == Self::CHUNK && free.is_empty() {
            self.open.pop();
        }
        self.len += 1;
        self.end = self.end.max(slot + 1);
        slot
    }

    #[cold]
    fn add_chunk(&mut self) -> usize {
        let at = self.chunks.len();
        assert!(
            (at + 1) * Self::CHUNK < u32::MAX as usize,
            "there are more slots than can be numbered"
        );
        self.chunks.push(Vec::new());
        self.free.push(Vec::new());
        self.open.push(Reverse(at));
        at
    }

    /// Takes the value out of a slot and leaves `vacant` there.
    pub(super) fn remove(&mut self, slot: u32, vacant: T) -> T {
        let value = std::mem::replace(&mut self[slot], vacant);
        let at = slot as usize / Self::CHUNK;
        let (chunk, free) = (&mut self.chunks[at], &mut self.free[at]);
        if chunk.len() == Self::CHUNK && free.is_empty() {
            self.open.push(Reverse(at));
        }
        free.push(slot);
        self.vacant_slots += 1;
        // Only a chunk that was full goes, so a value that comes and goes allocates none each time.
        if free.len() == Self::CHUNK {
            self.vacant = std::mem::take(chunk).pop();
            *free = Vec::new();
            self.vacant_slots -= Self::CHUNK;
        }
        self.len -= 1;
        value
    }
}

impl<T> Index<u32> for Slab<T> {
    type Output = T;

    #[inline]
    fn index(&self, slot: u32) -> &T {
        match self.chunks[slot as usize / Self::CHUNK].get(slot as usize % Self::CHUNK) {
            Some(value) => value,
            None => stand_in(self.vacant.as_ref()),
        }
    }
}

impl<T> IndexMut<u32> for Slab<T> {
    #[inline]
    fn index_mut(&mut self, slot: u32) -> &mut T {
        match self.chunks[slot as usize / Self::CHUNK].get_mut(slot as usize % Self::CHUNK) {
            Some(value) => value,
            None => stand_in(self.vacant.as_mut()),
        }
    }
}

#[cold]
fn stand_in<R>(vacant: Option<R>) -> R {
    vacant.expect("a slot without memory was given back")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_chunks_are_given_back_and_their_numbers_are_used_again() {
        let (mut slab, count) = (Slab::default(), 3 * Slab::<u64>::CHUNK as u32);
        let kept = slab.insert(7_u64);
        for _ in 0..2 {
            let slots: Vec<_> = (1..count).map(|n| (slab.insert(n.into()), n)).collect();
            assert_eq!(slab.end(), count);
            assert!(
                slots
                    .iter()
                    .all(|&(slot, n)| slab.remove(slot, 0) == u64::from(n))
            );
            assert!(slots.iter().all(|(slot, _)| slab[*slot] == 0));
            assert_eq!(slab.chunks.iter().filter(|it| it.capacity() > 0).count(), 1);
            assert_eq!((slab[kept], slab.bytes()), (7, 8));
            assert_eq!(slab.vacant_bytes(0), 12 * (Slab::<u64>::CHUNK - 1));
        }
    }
}
