//! Transparent huge pages for a large tree. They save most page faults of a start, and most TLB misses of a lookup.
//!
//! They would also make a small server several times as large. So the server starts without them (`node/src/jemalloc.c`).

/// From this size on, the unused parts of huge pages are a small share of the memory.
const TREE_BYTES_MIN: u64 = 64 << 20;

/// Lets this process use huge pages from now on, if a tree with a snapshot of this size is worth it.
pub fn allow_for(tree_bytes: u64) {
    static ALLOWED: std::sync::Once = std::sync::Once::new();
    if tree_bytes >= TREE_BYTES_MIN {
        ALLOWED.call_once(|| {
            #[cfg(target_os = "linux")]
            if let Err(error) = rustix::thread::disable_transparent_huge_pages(false) {
                tracing::info!(%error, "cannot turn on huge pages, so this large tree is a little slower");
            }
        });
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::thread::{disable_transparent_huge_pages, transparent_huge_pages_are_disabled};

    use super::*;

    #[test]
    fn only_a_large_tree_gets_huge_pages() {
        disable_transparent_huge_pages(true).unwrap();
        for (bytes, are_off) in [(TREE_BYTES_MIN - 1, true), (TREE_BYTES_MIN, false)] {
            allow_for(bytes);
            assert_eq!(transparent_huge_pages_are_disabled(), Ok(are_off));
        }
    }
}
