//! Fills an index in bulk. One by one, each entry of a large index is a cache miss. Here they wait
//! by shard, and a shard takes thousands while it is in the cache.

use super::{Entry, Index, SHARDS, shorten};

/// The most entries that wait for a shard. It bounds their memory, and the work that is left for
/// the end.
const WAITING_MAX: usize = FIRST_CAPACITY << 10;

/// Not a power of two: the ends of all lists would then compete for the same few sets of the cache.
const FIRST_CAPACITY: usize = 5;

/// This many entries are sorted by shard at once, so that each list gets whole cache lines.
const UNSORTED_MAX: usize = 32 * SHARDS;

/// Entries on their way into an index. In all methods, `is_same` tells if two entries have one key.
#[derive(Debug)]
pub(in crate::replica) struct Backlog<T> {
    unsorted: Vec<Entry<T>>,
    by_shard: Vec<Vec<Entry<T>>>,
    repeated: Vec<(T, T)>,
}

impl<T> Default for Backlog<T> {
    fn default() -> Self {
        Self {
            unsorted: Vec::new(),
            by_shard: Vec::new(),
            repeated: Vec::new(),
        }
    }
}

impl<T: Copy + PartialEq> Backlog<T> {
    pub(in crate::replica) fn add(
        &mut self,
        index: &mut Index<T>,
        hash: u64,
        id: T,
        is_same: impl Fn(T, T) -> bool,
    ) {
        if index.shards.len() < SHARDS {
            return match index.find(hash, |first| is_same(first, id)) {
                Some(first) => self.repeated.push((first, id)),
                None => index.insert(hash, id),
            };
        }
        if self.by_shard.is_empty() {
            self.by_shard = (0..SHARDS)
                .map(|_| Vec::with_capacity(FIRST_CAPACITY))
                .collect();
        }
        let hash = shorten(hash);
        self.unsorted.push(Entry { id, hash });
        if self.unsorted.len() == UNSORTED_MAX {
            self.sort(index, is_same);
        }
    }

    /// Lets the index find all entries with this hash.
    pub(in crate::replica) fn flush(
        &mut self,
        index: &mut Index<T>,
        hash: u64,
        is_same: impl Fn(T, T) -> bool,
    ) {
        self.sort(index, &is_same);
        let shard = index.shard_of(shorten(hash));
        self.flush_shard(index, shard, is_same);
    }

    /// Completes the index. It has the first entry of each key. Returns that with each later one,
    /// in their order.
    pub(in crate::replica) fn finish(
        mut self,
        index: &mut Index<T>,
        is_same: impl Fn(T, T) -> bool,
    ) -> Vec<(T, T)> {
        self.sort(index, &is_same);
        for shard in 0..self.by_shard.len() {
            self.flush_shard(index, shard, &is_same);
        }
        self.repeated
    }

    fn sort(&mut self, index: &mut Index<T>, is_same: impl Fn(T, T) -> bool) {
        let mut unsorted = std::mem::take(&mut self.unsorted);
        for entry in unsorted.drain(..) {
            let shard = index.shard_of(entry.hash);
            self.by_shard[shard].push(entry);
            if self.by_shard[shard].len() == WAITING_MAX {
                self.flush_shard(index, shard, &is_same);
            }
        }
        self.unsorted = unsorted;
    }

    fn flush_shard(&mut self, index: &mut Index<T>, shard: usize, is_same: impl Fn(T, T) -> bool) {
        let Some(waiting) = self.by_shard.get_mut(shard) else {
            return;
        };
        let shard = &mut index.shards[shard];
        shard.reserve(waiting.len());
        for entry in waiting.drain(..) {
            match shard.find(entry.hash, |first| is_same(first, entry.id)) {
                Some((_, first)) => self.repeated.push((first, entry.id)),
                None => shard.put(entry),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_entry_of_a_key_counts_however_long_it_has_waited() {
        const KEYS: u64 = 20_000;
        // All are in two shards.
        let hash = |id: u64| (id % KEYS).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 41;
        let is_same = |a, b| a % KEYS == b % KEYS;
        let (mut index, mut backlog) = (Index::default(), Backlog::default());
        (0..2 * KEYS).for_each(|id| backlog.add(&mut index, hash(id), id, is_same));
        assert!(backlog.by_shard.iter().all(|it| it.len() < WAITING_MAX));
        let mut repeated = backlog.finish(&mut index, is_same);
        repeated.sort_unstable();
        assert!(repeated.into_iter().eq((0..KEYS).zip(KEYS..)));
        for id in 0..KEYS {
            assert_eq!(index.find(hash(id), |it| is_same(it, id)), Some(id));
        }
    }
}
