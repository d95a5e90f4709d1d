//! Transparent huge pages while a large tree loads. They save most page faults of a start, and the
//! tree keeps them.
//!
//! At other times the server refuses them (`node/src/jemalloc.c`). They would make a small server
//! several times as large, and the system would fill freed memory up to whole huge pages again.

use std::cell::Cell;

/// From this size on, the unused parts of huge pages are a small share of the memory.
const TREE_BYTES_MIN: u64 = 64 << 20;

thread_local! {
    /// The bytes that this thread's load has read; `None` outside of a load.
    static READ: Cell<Option<u64>> = const { Cell::new(None) };
}

/// A load on this thread. It ends when this is dropped.
pub(crate) struct Load(());

impl Load {
    pub(crate) fn begin() -> Self {
        READ.set(Some(0));
        Self(())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        if READ.take() >= Some(TREE_BYTES_MIN) {
            allow(false);
        }
    }
}

/// Counts bytes of a snapshot. Once they are many, the rest of the load gets huge pages.
pub(crate) fn count(bytes: usize) {
    let Some(before) = READ.get() else { return };
    let after = before + bytes as u64;
    READ.set(Some(after));
    if before < TREE_BYTES_MIN && after >= TREE_BYTES_MIN {
        allow(true);
    }
}

#[cfg(target_os = "linux")]
fn allow(on: bool) {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(!on) {
        tracing::info!(%error, on, "cannot switch huge pages; the server works either way");
    }
}

#[cfg(not(target_os = "linux"))]
fn allow(_on: bool) {}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::thread::transparent_huge_pages_are_disabled;

    use super::*;

    #[test]
    fn only_a_large_tree_gets_huge_pages_and_only_while_it_loads() {
        allow(false);
        let load = Load::begin();
        for (bytes, are_off) in [(TREE_BYTES_MIN as usize - 1, true), (1, false)] {
            count(bytes);
            assert_eq!(transparent_huge_pages_are_disabled(), Ok(are_off));
        }
        drop(load);
        count(TREE_BYTES_MIN as usize);
        assert_eq!(transparent_huge_pages_are_disabled(), Ok(true));
    }
}
