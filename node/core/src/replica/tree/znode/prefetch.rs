//! Brings nodes into the processor's cache before they are used.
//!
//! A lookup in a large tree waits for memory three times for each name: index, slot, payload. Here
//! many lookups take each step together, in a short loop of independent loads, so that their waits
//! overlap. No names are compared: a wrong node does no harm.

use std::hint::black_box;

use super::{NodeId, Znodes};

/// A smaller tree stays in the cache while it is read.
const NODES_MIN: u32 = 32 * 1024;
/// The lookups that advance together.
const GROUP: usize = 64;
/// Bounds the work for a path that nobody has checked yet.
const PATH_BYTES_MAX: usize = 512;

/// A lookup in progress.
struct Walk<'a> {
    id: NodeId,
    /// The path below that node, without the first slash.
    rest: &'a [u8],
    hash: u64,
}

impl Znodes {
    pub(in crate::replica::tree) fn is_large(&self) -> bool {
        self.end() >= NODES_MIN
    }

    pub(in crate::replica::tree) fn prefetch<'a>(&self, paths: impl Iterator<Item = &'a [u8]>) {
        let mut paths = paths.filter_map(Walk::new).fuse();
        let (mut walks, mut found) = (Vec::with_capacity(GROUP), Vec::with_capacity(4 * GROUP));
        loop {
            walks.extend(paths.by_ref().take(GROUP));
            if walks.len() < 2 {
                return;
            }
            while !walks.is_empty() {
                self.descend(&mut walks, &mut found);
            }
            self.touch(&found);
            found.clear();
        }
    }

    /// Takes each walk one level down, and drops those that end there.
    fn descend(&self, walks: &mut Vec<Walk<'_>>, found: &mut Vec<NodeId>) {
        let (mut previous, mut hash) = ((NodeId::NONE, &[][..]), 0);
        for walk in walks.iter_mut() {
            let slash = walk.rest.iter().position(|byte| *byte == b'/');
            let (name, rest) = walk.rest.split_at(slash.unwrap_or(walk.rest.len()));
            if previous != (walk.id, name) {
                (previous, hash) = ((walk.id, name), self.seed.of_name(walk.id.0, name));
            }
            (walk.hash, walk.rest) = (hash, rest.get(1..).unwrap_or_default());
        }
        self.index.touch(walks.iter().map(|walk| walk.hash));
        walks.retain_mut(|walk| {
            let Some(id) = self.index.find(walk.hash, |_| true) else {
                return false;
            };
            if found.last() != Some(&id) {
                found.push(id);
            }
            walk.id = id;
            !walk.rest.is_empty()
        });
    }

    /// Loads the slots, and then the beginnings of the payloads.
    fn touch(&self, ids: &[NodeId]) {
        let payloads = || ids.iter().map(|id| &self.node(*id).payload.0);
        black_box(payloads().fold(0, |sum, bytes| sum ^ bytes.len()));
        black_box(payloads().fold(0, |sum, bytes| {
            let byte = |at: usize| *bytes.get(at.min(bytes.len().wrapping_sub(1))).unwrap_or(&0);
            sum ^ byte(0) ^ byte(64) ^ byte(128)
        }));
    }
}

impl<'a> Walk<'a> {
    fn new(path: &'a [u8]) -> Option<Self> {
        let (id, rest) = (NodeId::ROOT, path.strip_prefix(b"/")?);
        (path.len() <= PATH_BYTES_MAX).then_some(Self { id, rest, hash: 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::super::{AclId, Seed, StatPersisted};
    use super::*;

    #[test]
    fn walks_reach_the_nodes_on_their_paths_and_end_on_any_other_path() {
        let (mut nodes, stat) = (Znodes::new(Seed(1, 2)), StatPersisted::default());
        let a = nodes.insert(NodeId::ROOT, b"a", None, AclId::OPEN, &stat);
        let [b, c] = [b"b", b"c"].map(|it| nodes.insert(a, it, Some(&[0; 99]), AclId::OPEN, &stat));
        let paths = ["", "/", "//", "a", "/a/", "/a/b", "/b/a", "/a/c/d"].map(str::as_bytes);
        let mut walks: Vec<_> = paths.into_iter().filter_map(Walk::new).collect();
        let mut found = Vec::new();
        (0..3).for_each(|_| nodes.descend(&mut walks, &mut found));
        assert!(walks.is_empty());
        assert_eq!(found, [a, b, c]);
        nodes.prefetch(paths.into_iter().cycle().take(3 * GROUP));
    }
}
