//! A hash table for millions of entries that never stops for long. It finds the tree's nodes by
//! parent and name, and watches by their path. It holds only their numbers: the caller hashes and
//! compares.
//!
//! A large index is split into shards that grow separately, so no single request pays for rehashing
//! everything. Each entry has its hash with it: to look at the nodes again when a shard grows would
//! take as long as all the rest of a create.
//!
//! A shard is one array with linear probing. In a large tree, each place in memory that a lookup
//! touches is a cache miss. A table with separate control bytes, such as `hashbrown`, has two of
//! them.

pub(super) mod backlog;

use std::num::NonZeroU32;

/// An entry with a number of four bytes, and the vacant places around it in an index that grows.
pub(super) const ENTRY_BYTES: usize = 14;

const SHARDS: usize = 1024;

/// Up to this number of entries there is only one shard, which fits into the processor's cache.
const FEW_ENTRIES: usize = 4096;

#[derive(Clone, Copy, Debug)]
struct Entry<T> {
    id: T,
    /// The high bits choose the shard, and the low bits the place in it.
    hash: NonZeroU32,
}

#[derive(Debug)]
pub(super) struct Index<T> {
    /// One, or [`SHARDS`].
    shards: Vec<Shard<T>>,
}

/// An entry is at its home or behind it, with no vacant place in between. At least a fifth of the
/// places are vacant.
#[derive(Clone, Debug)]
struct Shard<T> {
    places: Box<[Option<Entry<T>>]>,
    len: usize,
}

impl<T: Copy + PartialEq> Default for Index<T> {
    fn default() -> Self {
        let shards = vec![Shard::with_places(8)];
        Self { shards }
    }
}

impl<T: Copy + PartialEq> Index<T> {
    pub(super) fn find(&self, hash: u64, is_it: impl Fn(T) -> bool) -> Option<T> {
        let hash = shorten(hash);
        let shard = &self.shards[self.shard_of(hash)];
        shard.find(hash, is_it).map(|(_, id)| id)
    }

    /// Loads the places at which the searches for these hashes begin. No load waits for another.
    pub(super) fn touch(&self, hashes: impl Iterator<Item = u64>) {
        let taken = hashes.map(shorten).filter(|hash| {
            let shard = &self.shards[self.shard_of(*hash)];
            shard.places[shard.home(*hash)].is_some()
        });
        std::hint::black_box(taken.count());
    }

    pub(super) fn insert(&mut self, hash: u64, id: T) {
        if matches!(&self.shards[..], [only] if only.len == FEW_ENTRIES) {
            let only = std::mem::replace(&mut self.shards, vec![Shard::with_places(8); SHARDS]);
            only[0].entries().for_each(|entry| self.add(entry));
        }
        let hash = shorten(hash);
        self.add(Entry { id, hash });
    }

    fn add(&mut self, entry: Entry<T>) {
        let shard = self.shard_of(entry.hash);
        let shard = &mut self.shards[shard];
        shard.reserve(1);
        shard.put(entry);
    }

    /// Removes an entry. `None` if it was not there.
    pub(super) fn remove(&mut self, hash: u64, id: T) -> Option<T> {
        let hash = shorten(hash);
        let shard = self.shard_of(hash);
        let shard = &mut self.shards[shard];
        let (place, _) = shard.find(hash, |it| it == id)?;
        shard.vacate(place);
        shard.shrink_if_sparse();
        Some(id)
    }

    /// The memory beyond [`ENTRY_BYTES`] for each entry, which removals have left. Shards are
    /// alike, so a few stand for all.
    pub(super) fn vacant_bytes(&self) -> usize {
        let sample = &self.shards[..self.shards.len().min(16)];
        let places: usize = sample.iter().map(|it| size_of_val(&*it.places)).sum();
        let entries: usize = sample.iter().map(|it| it.len).sum();
        places.saturating_sub(entries * ENTRY_BYTES) * (self.shards.len() / sample.len())
    }

    fn shard_of(&self, hash: NonZeroU32) -> usize {
        scale(hash.get(), self.shards.len())
    }
}

impl<T: Copy> Shard<T> {
    fn with_places(count: usize) -> Self {
        let places = vec![None; count].into();
        Self { places, len: 0 }
    }

    fn entries(&self) -> impl Iterator<Item = Entry<T>> {
        self.places.iter().flatten().copied()
    }

    fn home(&self, hash: NonZeroU32) -> usize {
        scale(hash.get() << SHARDS.ilog2(), self.places.len())
    }

    fn after(&self, place: usize) -> usize {
        match place + 1 {
            next if next < self.places.len() => next,
            _ => 0,
        }
    }

    fn find(&self, hash: NonZeroU32, is_it: impl Fn(T) -> bool) -> Option<(usize, T)> {
        let mut place = self.home(hash);
        loop {
            let entry = self.places[place]?;
            if entry.hash == hash && is_it(entry.id) {
                return Some((place, entry.id));
            }
            place = self.after(place);
        }
    }

    fn put(&mut self, entry: Entry<T>) {
        let mut place = self.home(entry.hash);
        while self.places[place].is_some() {
            place = self.after(place);
        }
        self.places[place] = Some(entry);
        self.len += 1;
    }

    /// Makes room for more entries. Grows by a half or a third, in turn: 8, 12, 16, 24 and so on.
    /// Allocators have these sizes.
    fn reserve(&mut self, more: usize) {
        let mut count = self.places.len();
        while 5 * (self.len + more) > 4 * count {
            count += 1 << (count.ilog2() - 1);
        }
        if count > self.places.len() {
            let old = std::mem::replace(self, Self::with_places(count));
            old.entries().for_each(|entry| self.put(entry));
        }
    }

    /// Gives memory back. Afterwards the entries must double before the shard grows again. A small
    /// shard is not worth it.
    fn shrink_if_sparse(&mut self) {
        if self.places.len() > 64 && 8 * self.len < self.places.len() {
            let old = std::mem::replace(self, Self::with_places(8));
            self.reserve(2 * old.len);
            old.entries().for_each(|entry| self.put(entry));
        }
    }

    /// Empties a place. Later entries that have passed it on their way from home move up.
    fn vacate(&mut self, mut gap: usize) {
        let count = self.places.len();
        let distance = |from: usize, to: usize| to + if to < from { count } else { 0 } - from;
        let mut place = self.after(gap);
        while let Some(entry) = self.places[place] {
            if distance(self.home(entry.hash), place) >= distance(gap, place) {
                self.places[gap] = Some(entry);
                gap = place;
            }
            place = self.after(place);
        }
        self.places[gap] = None;
        self.len -= 1;
    }
}

fn shorten(hash: u64) -> NonZeroU32 {
    NonZeroU32::new(hash as u32).unwrap_or(NonZeroU32::MIN)
}

/// Maps the high bits of a hash to a number below `count`.
fn scale(hash: u32, count: usize) -> usize {
    ((u64::from(hash) * count as u64) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds entries, removes every other one, and looks for all.
    fn check(count: u64, hash: impl Fn(u64) -> u64) {
        let mut index = Index::default();
        (0..count).for_each(|id| index.insert(hash(id), id));
        for id in (0..count).step_by(2) {
            assert_eq!(index.remove(hash(id), id), Some(id));
            assert_eq!(index.remove(hash(id), id), None);
        }
        for id in 0..count {
            assert_eq!(index.find(hash(id), |it| it == id).is_some(), id % 2 == 1);
        }
    }

    #[test]
    fn entries_are_found_and_removed_in_one_shard_and_in_many() {
        for count in (0..100).chain([20 * FEW_ENTRIES as u64]) {
            check(count, |id| id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20);
        }
    }

    #[test]
    fn entries_with_one_home_wrap_around_the_end_and_mix_with_those_at_the_beginning() {
        for count in 0..100 {
            check(count, |id| if id % 3 == 0 { 0 } else { u64::MAX });
        }
    }
}
