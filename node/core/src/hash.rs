//! The hash function for tables of names that clients choose. Its seed is secret: a client that
//! knew it could choose colliding names, and each look-up would have to compare with all of them.
//! Also the hash of a session's id that is Apache's password.

use std::hash::{BuildHasher, Hasher};

use siphasher::sip::SipHasher13;

use crate::zxid::SessionId;

/// The seed, drawn at random once per process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seed(pub u64, pub u64);

impl BuildHasher for Seed {
    type Hasher = SipHasher13;

    fn build_hasher(&self) -> SipHasher13 {
        SipHasher13::new_with_keys(self.0, self.1)
    }
}

impl Seed {
    /// The hash of a child's name.
    #[must_use]
    #[inline]
    pub(crate) fn of_name(self, parent: u32, name: &[u8]) -> u64 {
        self.of_bare_name(name).below(parent)
    }

    /// The costly part of that. It need not wait until the parent is found.
    #[inline]
    pub(crate) fn of_bare_name(self, name: &[u8]) -> NameHash {
        NameHash(self.build_hasher().hash(name))
    }

    /// The hash of a path.
    #[must_use]
    pub(crate) fn of_path(self, path: &str) -> u64 {
        self.build_hasher().hash(path.as_bytes())
    }

    /// A path and its ancestors with their hashes, from `/` down. Each byte is hashed only once: a
    /// path can have thousands of parts, and one request can name many such paths.
    #[must_use]
    pub(crate) fn of_ancestors(self, path: &str) -> Vec<(&str, u64)> {
        let mut hashed = vec![("/", self.of_path("/"))];
        if path == "/" {
            return hashed;
        }
        let (mut hasher, mut begin) = (self.build_hasher(), 0);
        let slashes = path.match_indices('/').map(|(at, _)| at);
        for end in slashes.filter(|at| *at > 0).chain([path.len()]) {
            hasher.write(&path.as_bytes()[begin..end]);
            hashed.push((&path[..end], hasher.finish()));
            begin = end;
        }
        hashed
    }
}

/// The hash of a name without its parent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NameHash(u64);

impl NameHash {
    /// Mixes the parent in, with the finalizer of SplitMix64. The name's hash is secret, so a
    /// client cannot choose parents below which one name collides.
    #[inline]
    pub(crate) fn below(self, parent: u32) -> u64 {
        let mut hash = self.0 ^ u64::from(parent);
        hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        hash ^ hash >> 31
    }
}

/// The password of a session without a secret: `java.util.Random(id ^ 0xB3415C00).nextBytes(16)`.
/// Anyone who knows the id can compute it.
#[must_use]
pub fn apaches_password(session: SessionId) -> [u8; 16] {
    const MASK: u64 = (1 << 48) - 1;
    let mut state = (session.0 as u64 ^ 0xB341_5C00 ^ 0x5_DEEC_E66D) & MASK;
    let mut bytes = [0; 16];
    for chunk in bytes.as_chunks_mut().0 {
        state = state.wrapping_mul(0x5_DEEC_E66D).wrapping_add(0xB) & MASK;
        *chunk = ((state >> 16) as u32).to_le_bytes();
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_name_spreads_evenly_over_any_run_of_parents() {
        for step in [1, 1000, 1 << 16] {
            let mut counts = [0; 256];
            for parent in 0..25_600 {
                counts[usize::from((Seed(1, 2).of_name(parent * step, b"lock") >> 24) as u8)] += 1;
            }
            assert!(counts.iter().all(|count| (40..170).contains(count)));
        }
    }

    #[test]
    fn ancestors_begin_at_the_root_and_have_the_hashes_that_they_have_alone() {
        let seed = Seed(1, 2);
        let check = |path: &str, expected: &[&str]| {
            let hashed = seed.of_ancestors(path);
            let alone = expected.iter().map(|path| (*path, seed.of_path(path)));
            assert_eq!(hashed, alone.collect::<Vec<_>>(), "{path}");
        };
        check("/", &["/"]);
        check("/a", &["/", "/a"]);
        let long = "/a name of more than eight bytes";
        check(
            &format!("{long}/b/c"),
            &["/", long, &format!("{long}/b"), &format!("{long}/b/c")],
        );
    }
}
