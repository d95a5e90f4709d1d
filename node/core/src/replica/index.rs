//! A hash table for millions of entries that never stops for long. It finds the tree's nodes by parent and name, and watches by
//! their path. It holds only their numbers: the caller hashes and compares.
//!
//! The table is split into shards that grow separately, so no single request pays for rehashing everything. Each
//! entry has its hash with it: to look at the nodes again when a shard grows would take as long as all the rest of a
//! create.

use hashbrown::HashTable;

const SHARDS: usize = 1024;

#[derive(Clone, Copy, Debug)]
struct Entry<T> {
    id: T,
    /// The low half of the hash.
    hash: u32,
}

#[derive(Debug)]
pub(super) struct Index<T> {
    /// Empty until the first entry, so that an unused index costs nothing.
    shards: Vec<HashTable<Entry<T>>>,
}

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self { shards: Vec::new() }
    }
}

impl<T: Copy + PartialEq> Index<T> {
    pub(super) fn find(&self, hash: u64, is_it: impl Fn(T) -> bool) -> Option<T> {
        let (shard, hash) = split(hash);
        let is_it = |entry: &Entry<T>| entry.hash == hash && is_it(entry.id);
        let found = self.shards.get(shard)?.find(table_hash(hash), is_it);
        found.map(|entry| entry.id)
    }

    pub(super) fn insert(&mut self, hash: u64, id: T) {
        if self.shards.is_empty() {
            self.shards.resize_with(SHARDS, HashTable::new);
        }
        let (shard, hash) = split(hash);
        let rehash = |entry: &Entry<T>| table_hash(entry.hash);
        self.shards[shard].insert_unique(table_hash(hash), Entry { id, hash }, rehash);
    }

    /// Removes an entry. `None` if it was not there.
    pub(super) fn remove(&mut self, hash: u64, id: T) -> Option<T> {
        let (shard, hash) = split(hash);
        let found = self
            .shards
            .get_mut(shard)?
            .find_entry(table_hash(hash), |other| other.id == id);
        found.ok().map(|entry| entry.remove().0.id)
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
