//! Stores each distinct ACL once, with a use count and the number that identifies it in snapshots
//! (docs/internals/protocol.md §5.5).

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::{Range, RangeInclusive};

use super::holes::{Holes, SHARES_PAGES, WORK_BYTES};
use crate::budget::allocated;
use crate::hash::Seed;
use crate::proto::data::{Acl, AclList, Id};
use crate::replica::acl::{self, UnusedAcls};
use crate::replica::index::Index;
use crate::replica::slab::Slab;

/// An ACL's slot in the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AclId(pub(super) u32);

impl AclId {
    /// The open ACL of the built-in nodes. It has the number −1 in snapshots, and is never freed.
    pub(super) const OPEN: Self = Self(0);
}

/// The number of the open ACL in a snapshot.
const OPEN_NUMBER: i64 = -1;

#[derive(Debug)]
struct Entry {
    number: i64,
    uses: u64,
    /// The permissions of everyone, which settle most checks at once.
    world_perms: i32,
    /// The hash of the list. With it, the entry is removed without a look at a thousand identities.
    hash: u64,
    /// The memory of the list, for the same reason.
    bytes: usize,
    list: AclList,
}

impl Entry {
    /// An entry without uses.
    fn new(number: i64, hash: u64, list: AclList) -> Self {
        Self {
            number,
            uses: 0,
            world_perms: acl::world_perms(&list),
            hash,
            bytes: acl_bytes(&list),
            list,
        }
    }
}

#[derive(Debug)]
pub(super) struct AclCache {
    entries: Slab<Entry>,
    by_list: Index<AclId>,
    /// The slot that was asked for last. Most nodes get the same ACL as the one before, and then no
    /// hash is needed.
    last: Option<AclId>,
    /// Lists that no node has any more.
    pub(super) unused: UnusedAcls,
    seed: Seed,
    last_number: i64,
    /// The entries with a positive number, which snapshots list.
    listed: usize,
    /// The memory of all lists.
    list_bytes: usize,
    /// Lists of one size are taken to consist of the same allocations.
    pub(super) holes: Holes,
}

impl AclCache {
    pub(super) fn new(seed: Seed) -> Self {
        let mut entries = Slab::default();
        entries.insert(Entry::new(OPEN_NUMBER, 0, AclList::open()));
        Self {
            entries,
            by_list: Index::default(),
            last: None,
            unused: UnusedAcls::default(),
            seed,
            last_number: 0,
            listed: 0,
            list_bytes: 0,
            holes: Holes::default(),
        }
    }

    fn entry(&self, id: AclId) -> &Entry {
        &self.entries[id.0]
    }

    pub(super) fn list(&self, id: AclId) -> &AclList {
        &self.entry(id).list
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.list_bytes
    }

    pub(super) fn vacant_bytes(&self) -> usize {
        self.entries.vacant_bytes(0) + self.by_list.vacant_bytes()
    }

    /// Takes a step of a compaction that has begun, and more until this share of it is done.
    pub(super) fn compact(&mut self, share: f64) {
        let end = self.entries.end();
        let Some((mut slot, due)) = self.holes.due(end, share) else {
            return;
        };
        while slot < due {
            let (mut originals, mut work) = (Vec::new(), 0);
            while slot < end && work < WORK_BYTES {
                let entry = &mut self.entries[slot];
                // The open list is recognized by its address.
                if entry.uses > 0 && entry.list != AclList::open() {
                    let copy = entry.list.iter().cloned().collect();
                    originals.push(std::mem::replace(&mut entry.list, copy));
                }
                work += entry.bytes;
                slot += 1;
            }
        }
        self.holes.closed_up_to(slot, end);
    }

    pub(super) fn contains(&self, list: &AclList) -> bool {
        self.last.is_some_and(|last| self.list(last) == list)
            || self.find(self.seed.hash_one(&**list), list).is_some()
    }

    pub(super) fn number(&self, id: AclId) -> i64 {
        self.entry(id).number
    }

    pub(super) fn permits(&self, id: AclId, wanted: i32, ids: &[Id]) -> bool {
        let entry = self.entry(id);
        entry.world_perms & wanted != 0 || acl::permits(&entry.list, wanted, ids)
    }

    /// Returns the slot of an ACL, and counts another use.
    pub(super) fn intern(&mut self, list: &AclList) -> AclId {
        let last = self.last.filter(|last| self.list(*last) == list);
        let id = last.unwrap_or_else(|| self.find_or_insert(list));
        self.last = Some(id);
        self.add_use(id);
        id
    }

    fn find_or_insert(&mut self, list: &AclList) -> AclId {
        let hash = self.seed.hash_one(&**list);
        self.find(hash, list).unwrap_or_else(|| {
            self.last_number += 1;
            let id = self.insert(self.last_number, hash, list.clone());
            self.by_list.insert(hash, id);
            id
        })
    }

    fn find(&self, hash: u64, list: &AclList) -> Option<AclId> {
        self.by_list.find(hash, |id| self.list(id) == list)
    }

    fn insert(&mut self, number: i64, hash: u64, list: AclList) -> AclId {
        self.listed += usize::from(number > 0);
        let entry = Entry::new(number, hash, list);
        self.list_bytes += entry.bytes;
        if entry.bytes < SHARES_PAGES {
            self.holes.taken(entry.bytes);
        }
        AclId(self.entries.insert(entry))
    }

    pub(super) fn add_use(&mut self, id: AclId) {
        self.entries[id.0].uses += 1;
    }

    /// Drops a use. The last one frees the slot, except that of the open ACL.
    pub(super) fn release(&mut self, id: AclId) {
        let entry = &mut self.entries[id.0];
        entry.uses -= 1;
        if entry.uses == 0 && id != AclId::OPEN {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: AclId) {
        let entry = self.entries.remove(id.0, Entry::new(0, 0, AclList::open()));
        self.by_list.remove(entry.hash, id);
        self.last = None;
        self.listed -= usize::from(entry.number > 0);
        self.list_bytes -= entry.bytes;
        match entry.bytes < SHARES_PAGES {
            true => self.holes.freed(entry.bytes),
            false => self.holes.scattered(entry.bytes),
        }
        self.unused.push(entry.list);
    }

    /// The number of ACLs that a snapshot lists, and a listing of them as they are now.
    pub(super) fn begin_listing(&self) -> (usize, AclListing) {
        let listing = AclListing {
            slots: 0..self.entries.end(),
            numbers: 1..=self.last_number,
            saved: Vec::new(),
            saved_bytes: 0,
        };
        (self.listed, listing)
    }
}

/// Goes through the ACLs that were in use when a snapshot began, while the cache changes.
#[derive(Debug)]
pub(super) struct AclListing {
    /// The slots that are still to come.
    slots: Range<u32>,
    /// Other numbers are of vacant slots, or of later ACLs.
    numbers: RangeInclusive<i64>,
    /// ACLs that lost their last use before their turn.
    saved: Vec<(i64, AclList)>,
    pub(super) saved_bytes: usize,
}

impl AclListing {
    /// The next ACL with its number.
    pub(super) fn next(&mut self, cache: &AclCache) -> Option<(i64, AclList)> {
        let saved = self
            .saved
            .pop()
            .inspect(|(_, list)| self.saved_bytes -= acl_bytes(list));
        saved.or_else(|| {
            let mut entries = self.slots.by_ref().map(|slot| &cache.entries[slot]);
            let entry = entries.find(|entry| self.numbers.contains(&entry.number))?;
            Some((entry.number, entry.list.clone()))
        })
    }

    /// Keeps an ACL that is about to lose its last use, if it is still to come.
    pub(super) fn before_release(&mut self, cache: &AclCache, id: AclId) {
        let entry = cache.entry(id);
        if entry.uses == 1 && self.slots.contains(&id.0) && self.numbers.contains(&entry.number) {
            self.saved.push((entry.number, entry.list.clone()));
            self.saved_bytes += entry.bytes;
        }
    }
}

/// Builds the cache from a snapshot.
#[derive(Debug)]
pub(super) struct AclLoader {
    cache: AclCache,
    by_number: BTreeMap<i64, AclId>,
}

impl AclLoader {
    pub(super) fn new(seed: Seed) -> Self {
        let by_number = BTreeMap::from([(OPEN_NUMBER, AclId::OPEN)]);
        Self {
            cache: AclCache::new(seed),
            by_number,
        }
    }

    /// Adds an entry of the snapshot's list.
    pub(super) fn add(&mut self, number: i64, list: Vec<Acl>) {
        let list: AclList = list.into();
        let hash = self.cache.seed.hash_one(&*list);
        let is_new = self.cache.find(hash, &list).is_none();
        let id = self.cache.insert(number, hash, list);
        if is_new {
            self.cache.by_list.insert(hash, id);
        }
        self.cache.last_number = self.cache.last_number.max(number);
        self.by_number.insert(number, id);
    }

    /// Returns the slot of the ACL with this number, and counts another use. A fuzzy snapshot may
    /// lack the entry. Then only the super user has access, until the log is replayed: it contains
    /// the node's creation, which sets the ACL again.
    pub(super) fn use_number(&mut self, number: i64) -> AclId {
        if let Some(id) = self.by_number.get(&number).copied() {
            self.cache.add_use(id);
            return id;
        }
        let nobody = Acl {
            perms: 0,
            ..Acl::open()
        };
        let id = self.cache.insert(number, 0, vec![nobody].into());
        self.cache.last_number = self.cache.last_number.max(number);
        self.by_number.insert(number, id);
        self.cache.add_use(id);
        id
    }

    /// Drops the use of a node that the snapshot holds twice.
    pub(super) fn drop_use(&mut self, id: AclId) {
        self.cache.entries[id.0].uses -= 1;
    }

    /// The cache, without unused ACLs.
    pub(super) fn finish(mut self) -> AclCache {
        for slot in 1..self.cache.entries.end() {
            if self.cache.entry(AclId(slot)).uses == 0 {
                self.cache.forget(AclId(slot));
            }
        }
        self.cache.unused = UnusedAcls::default();
        self.cache
    }
}

/// The memory of a list, with its slot.
pub(crate) fn acl_bytes(list: &[Acl]) -> usize {
    let texts = list
        .iter()
        .map(|it| allocated(it.id.scheme.len()) + allocated(it.id.id.len()));
    // The list's counters, and its place in the index.
    allocated(32 + size_of_val(list)) + texts.sum::<usize>() + size_of::<Entry>()
}
