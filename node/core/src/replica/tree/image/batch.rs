//! The work on a snapshot's nodes that needs no tree: to decode, copy and hash them. Batches do not
//! depend on each other.

use std::ops::Range;

use super::{Cursor, ImageError};
use crate::hash::NameHash;
use crate::jute;
use crate::proto::data::StatPersisted;
use crate::replica::tree::znode::Payload;
use crate::replica::tree::{CACHED_HASH_MIN_BYTES, TreeOptions, digest};

/// Whole records of nodes, as the snapshot has them.
#[derive(Debug)]
pub struct Batch {
    pub(super) bytes: Vec<u8>,
    pub(super) count: usize,
    pub(super) options: TreeOptions,
}

/// The nodes of a batch, ready for [`ImageReader::place`](super::ImageReader::place).
#[derive(Debug)]
pub struct Decoded {
    pub(super) parents: String,
    pub(super) runs: Vec<Run>,
    pub(super) nodes: Vec<DecodedNode>,
}

/// Siblings in a row.
#[derive(Debug)]
pub(super) struct Run {
    /// The parent's path in [`Decoded::parents`]; `None` for the root.
    pub(super) parent: Option<Range<usize>>,
    pub(super) count: usize,
}

/// A node with all that is needed to place it. Its payload is in the cache of another core, so
/// nobody looks into that.
#[derive(Debug)]
pub(super) struct DecodedNode {
    pub(super) name_hash: NameHash,
    pub(super) data_len: u32,
    pub(super) payload: Payload,
    pub(super) acl: i64,
    pub(super) stat: StatPersisted,
    /// Its parts of the tree's data size and digest.
    pub(super) size: u32,
    pub(super) digest: i64,
    pub(super) content_hash: Option<Box<crc32fast::Hasher>>,
}

impl Batch {
    /// Decodes the nodes.
    pub fn decode(self) -> Result<Decoded, ImageError> {
        let (mut parents, mut runs) = (String::new(), Vec::<Run>::new());
        let (mut input, mut nodes) = (Cursor(&self.bytes), Vec::with_capacity(self.count));
        for _ in 0..self.count {
            let path = input.buffer()?.unwrap_or_default();
            let text = (!path.is_ascii()).then(|| jute::text(path));
            let path = text.as_deref().map_or(path, str::as_bytes);
            let (data, acl, stat) = (input.buffer()?, input.i64()?, input.stat()?);
            let (parent, name) = match path.iter().rposition(|byte| *byte == b'/') {
                Some(at) if at + 1 < path.len() => (Some(&path[..at]), &path[at + 1..]),
                None if path.is_empty() => (None, path),
                _ => return Err(ImageError::missing_parent(&jute::text(path))),
            };
            match runs.last_mut() {
                Some(run) if run.parent.clone().map(|it| &parents.as_bytes()[it]) == parent => {
                    run.count += 1
                }
                _ => {
                    let start = parents.len();
                    parents.push_str(&jute::text(parent.unwrap_or_default()));
                    let parent = parent.map(|_| start..parents.len());
                    runs.push(Run { parent, count: 1 });
                }
            }
            let (digest, content_hash) = self.hashes(path, data, &stat);
            let data_len = data.unwrap_or_default().len();
            nodes.push(DecodedNode {
                name_hash: self.options.seed.of_bare_name(name),
                data_len: data_len as u32,
                payload: Payload::new(name, data),
                acl,
                stat,
                size: (text.as_deref().map_or(path.len(), path_size) + data_len) as u32,
                digest,
                content_hash,
            });
        }
        Ok(Decoded {
            parents,
            runs,
            nodes,
        })
    }

    fn hashes(
        &self,
        path: &[u8],
        data: Option<&[u8]>,
        stat: &StatPersisted,
    ) -> (i64, Option<Box<crc32fast::Hasher>>) {
        if !self.options.digest {
            return (0, None);
        }
        if data.unwrap_or_default().len() < CACHED_HASH_MIN_BYTES || digest::is_excluded(path) {
            return (digest::node_digest(path, data, stat), None);
        }
        let hash = digest::hash_content(path, data);
        (digest::with_stat(hash.clone(), stat), Some(hash.into()))
    }
}

/// A path's part of the tree's data size.
pub(super) fn path_size(path: &str) -> usize {
    let (parent, name) = path.rsplit_once('/').unwrap_or_default();
    parent.len() + 1 + name.chars().count()
}
