//! A hash table for millions of entries that never stops for long. It finds the tree's nodes by parent and name, and watches by
//! their path. It holds only their numbers: the caller hashes and compares.
//!
//! The table is split into shards that grow separately, so no single request pays for rehashing everything. Each
//! entry has its hash with it: to look at the nodes again when a shard grows would take as long as all the rest of a
//! create.

use hashbrown::HashTable;

const SHARDS: usize = 1024;

/// Entries that are kept together, outside the shards.
const FIRST_ENTRIES: usize = 2048;

#[derive(Clone, Copy, Debug)]
struct Entry<T> {
    id: T,
    /// The low half of the hash.
    hash: u32,
}

#[derive(Debug)]
pub(super) struct Index<T> {
    /// The entries that came first. They fit into the processor's cache, and most of the upper nodes of a tree are among them.
    first: HashTable<Entry<T>>,
    /// Empty until there are more.
    shards: Vec<HashTable<Entry<T>>>,
}

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self {
            first: HashTable::new(),
            shards: Vec::new(),
        }
    }
}

impl<T: Copy + PartialEq> Index<T> {
    pub(super) fn find(&self, hash: u64, is_it: impl Fn(T) -> bool) -> Option<T> {
        let (shard, hash) = split(hash);
        let is_it = |entry: &Entry<T>| entry.hash == hash && is_it(entry.id);
        let found = self.first.find(table_hash(hash), is_it);
        let found = found.or_else(|| self.shards.get(shard)?.find(table_hash(hash), is_it));
        found.map(|entry| entry.id)
    }

    pub(super) fn insert(&mut self, hash: u64, id: T) {
        let (shard, hash) = split(hash);
        let table = if self.first.len() < FIRST_ENTRIES {
            &mut self.first
        } else {
            self.shards.resize_with(SHARDS, HashTable::new);
            &mut self.shards[shard]
        };
        let rehash = |entry: &Entry<T>| table_hash(entry.hash);
        table.insert_unique(table_hash(hash), Entry { id, hash }, rehash);
    }

    /// Removes an entry. `None` if it was not there.
    pub(super) fn remove(&mut self, hash: u64, id: T) -> Option<T> {
        let (shard, hash) = split(hash);
        let mut tables = std::iter::once(&mut self.first).chain(self.shards.get_mut(shard));
        let found =
            tables.find_map(|table| table.find_entry(table_hash(hash), |it| it.id == id).ok());
        found.map(|entry| entry.remove().0.id)
    }
}

/// The shard comes from the half of the hash that the entries do not have.
fn split(hash: u64) -> (usize, u32) {
    ((hash >> 32) as usize % SHARDS, hash as u32)
}

/// The hash for a shard, which selects its buckets by the low bits and its tags by the high ones.
fn table_hash(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_found_and_removed_among_the_first_and_in_the_shards() {
        let (mut index, all) = (Index::default(), 0..3 * FIRST_ENTRIES as u64);
        let hash = |id: u64| id.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        all.clone().for_each(|id| index.insert(hash(id), id));
        for id in all.clone().step_by(2) {
            assert_eq!(index.remove(hash(id), id), Some(id));
        }
        for id in all {
            assert_eq!(index.find(hash(id), |it| it == id).is_some(), id % 2 == 1);
        }
    }
}
