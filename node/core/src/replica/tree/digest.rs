//! The digest of the whole tree, updated with every change (docs/internals/protocol.md §2.13).

use crc32fast::Hasher;

use crate::proto::data::StatPersisted;
use crate::replica::path;

/// The version of the algorithm, as snapshots and transactions carry it.
pub const DIGEST_VERSION: i32 = 2;

/// Up to this size, it is faster to join the parts of a node than to hash them one by one.
const SMALL_BYTES: usize = 256;

/// A node's part of the digest. The root's path is empty here. The server's own nodes do not count.
pub(super) fn node_digest(path: &[u8], data: Option<&[u8]>, stat: &StatPersisted) -> i64 {
    if is_excluded(path) {
        return 0;
    }
    let parts = [path, data.unwrap_or_default(), &fields(stat)];
    if parts[0].len() + parts[1].len() + parts[2].len() > SMALL_BYTES {
        return with_stat(hash_content(path, data), stat);
    }
    let (mut all, mut len) = ([0; SMALL_BYTES], 0);
    for part in parts {
        all[len..][..part.len()].copy_from_slice(part);
        len += part.len();
    }
    i64::from(crc32fast::hash(&all[..len]))
}

/// The hash of a node's path and data, with which its part of the digest begins.
pub(super) fn hash_content(path: impl AsRef<[u8]>, data: Option<&[u8]>) -> Hasher {
    let mut crc = Hasher::new();
    crc.update(path.as_ref());
    crc.update(data.unwrap_or_default());
    crc
}

/// Completes a node's part of the digest with its stat.
pub(super) fn with_stat(mut crc: Hasher, stat: &StatPersisted) -> i64 {
    crc.update(&fields(stat));
    i64::from(crc.finalize())
}

fn fields(stat: &StatPersisted) -> [u8; 60] {
    #[inline]
    fn put<const N: usize>(fields: &mut [u8; 60], at: usize, value: [u8; N]) {
        *fields[at..].first_chunk_mut().expect("the field fits") = value;
    }
    let mut fields = [0; 60];
    put(&mut fields, 0, stat.czxid.0.to_be_bytes());
    put(&mut fields, 8, stat.mzxid.0.to_be_bytes());
    put(&mut fields, 16, stat.pzxid.0.to_be_bytes());
    put(&mut fields, 24, stat.ctime.to_be_bytes());
    put(&mut fields, 32, stat.mtime.to_be_bytes());
    put(&mut fields, 40, stat.version.to_be_bytes());
    put(&mut fields, 44, stat.cversion.to_be_bytes());
    put(&mut fields, 48, stat.aversion.to_be_bytes());
    put(&mut fields, 52, stat.ephemeral_owner.to_be_bytes());
    fields
}

/// True if nothing at or below this path counts.
pub(super) fn is_excluded(path: impl AsRef<[u8]>) -> bool {
    path.as_ref()
        .strip_prefix(path::ZOOKEEPER.as_bytes())
        .is_some_and(|rest| rest.starts_with(b"/"))
}
