//! Slots that are numbered by a `u32` and never move. They are allocated in chunks, so growing copies nothing, and no
//! write pays for their number.

use std::ops::{Index, IndexMut};

/// The size of a chunk. Allocators waste nothing on it.
const CHUNK_BYTES: usize = 64 * 1024;

/// Numbered slots.
#[derive(Debug)]
pub(super) struct Slab<T> {
    chunks: Vec<Vec<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self {
            chunks: Vec::new(),
            free: Vec::new(),
        }
    }
}

impl<T> Slab<T> {
    /// Slots per chunk.
    const CHUNK: usize = CHUNK_BYTES / size_of::<T>();

    /// One more than the largest number used so far.
    pub(super) fn end(&self) -> u32 {
        match self.chunks.last() {
            None => 0,
            Some(last) => ((self.chunks.len() - 1) * Self::CHUNK + last.len()) as u32,
        }
    }

    /// All slots, the vacant ones too.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten()
    }

    /// Puts a value into a free slot.
    pub(super) fn insert(&mut self, value: T) -> u32 {
        if let Some(slot) = self.free.pop() {
            self[slot] = value;
            return slot;
        }
        let slot = self.end();
        assert!(
            slot < u32::MAX - 1,
            "there are more slots than can be numbered"
        );
        match self.chunks.last_mut() {
            Some(last) if last.len() < Self::CHUNK => last.push(value),
            _ => {
                let mut chunk = Vec::with_capacity(Self::CHUNK);
                chunk.push(value);
                self.chunks.push(chunk);
            }
        }
        slot
    }

    /// Takes the value out of a slot and leaves `vacant` there.
    pub(super) fn remove(&mut self, slot: u32, vacant: T) -> T {
        self.free.push(slot);
        std::mem::replace(&mut self[slot], vacant)
    }
}

impl<T> Index<u32> for Slab<T> {
    type Output = T;

    fn index(&self, slot: u32) -> &T {
        &self.chunks[slot as usize / Self::CHUNK][slot as usize % Self::CHUNK]
    }
}

impl<T> IndexMut<u32> for Slab<T> {
    fn index_mut(&mut self, slot: u32) -> &mut T {
        &mut self.chunks[slot as usize / Self::CHUNK][slot as usize % Self::CHUNK]
    }
}
