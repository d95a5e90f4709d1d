//! The work on a snapshot's nodes that needs no tree: to decode, copy and hash them. Batches do not depend on each other.

use std::ops::Range;

use super::{Cursor, ImageError};
use crate::jute;
use crate::proto::data::StatPersisted;
use crate::replica::path;
use crate::replica::tree::znode::Payload;
use crate::replica::tree::{CACHED_HASH_MIN_BYTES, digest};

/// Whole records of nodes, as the snapshot has them.
#[derive(Debug)]
pub struct Batch {
    pub(super) bytes: Vec<u8>,
    pub(super) count: usize,
    pub(super) with_digest: bool,
}

/// The nodes of a batch, ready for [`ImageReader::place`](super::ImageReader::place).
#[derive(Debug)]
pub struct Decoded {
    pub(super) parents: String,
    pub(super) nodes: Vec<DecodedNode>,
}

#[derive(Debug)]
pub(super) struct DecodedNode {
    /// The parent's path in [`Decoded::parents`]; `None` for the root. Siblings in a row have the same range.
    pub(super) parent: Option<Range<usize>>,
    pub(super) payload: Payload,
    pub(super) acl: i64,
    pub(super) stat: StatPersisted,
    /// Its parts of the tree's data size and digest.
    pub(super) size: i64,
    pub(super) digest: i64,
    pub(super) content_hash: Option<Box<crc32fast::Hasher>>,
}

impl Batch {
    /// Decodes the nodes.
    pub fn decode(self) -> Result<Decoded, ImageError> {
        let (mut parents, mut last) = (String::new(), 0);
        let (mut input, mut nodes) = (Cursor(&self.bytes), Vec::with_capacity(self.count));
        for _ in 0..self.count {
            let path = jute::text(input.buffer()?.unwrap_or_default());
            let (data, acl, stat) = (input.buffer()?, input.i64()?, input.stat()?);
            let (parent, name) = match path::split(&path) {
                Some((parent, name)) if !name.is_empty() => (parent, name),
                None if path.is_empty() => ("", ""),
                _ => return Err(ImageError::missing_parent(&path)),
            };
            if *parent != parents[last..] {
                last = parents.len();
                parents.push_str(parent);
            }
            let (digest, content_hash) = self.hashes(&path, data, &stat);
            nodes.push(DecodedNode {
                parent: (!path.is_empty()).then_some(last..parents.len()),
                payload: Payload::new(name.as_bytes(), data),
                acl,
                stat,
                size: data_size(parent, name, data),
                digest,
                content_hash,
            });
        }
        Ok(Decoded { parents, nodes })
    }

    fn hashes(
        &self,
        path: &str,
        data: Option<&[u8]>,
        stat: &StatPersisted,
    ) -> (i64, Option<Box<crc32fast::Hasher>>) {
        if !self.with_digest {
            return (0, None);
        }
        if data.unwrap_or_default().len() < CACHED_HASH_MIN_BYTES || digest::is_excluded(path) {
            return (digest::node_digest(path, data, stat), None);
        }
        let hash = digest::hash_content(path, data);
        (digest::with_stat(hash.clone(), stat), Some(hash.into()))
    }
}

/// A node's part of the tree's data size.
pub(super) fn data_size(parent: &str, name: &str, data: Option<&[u8]>) -> i64 {
    (parent.len() + 1 + name.chars().count() + data.unwrap_or_default().len()) as i64
}
