//! A copy of a value for each of the clients' threads. If they all counted their reads in one, its
//! cache line would go from core to core with every batch.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The copies; see the module. Threads may have to share one, so each copy must still be safe for
/// that.
#[derive(Debug, Default)]
pub(super) struct PerThread<T> {
    common: T,
    /// Made at the first use, because the clients' threads touch only a few metrics.
    apart: OnceLock<Box<[Padded<T>; COPIES]>>,
}

/// Processors fetch cache lines in pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Padded<T>(T);

impl<T: Default> PerThread<T> {
    #[inline]
    pub(super) fn own(&self) -> &T {
        match COPY.get() {
            None => &self.common,
            Some(index) => &self.apart.get_or_init(Box::default)[index].0,
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &T> {
        let apart = self.apart.get().into_iter().flat_map(|all| all.iter());
        [&self.common].into_iter().chain(apart.map(|it| &it.0))
    }
}

/// Gives the calling thread copies of its own.
pub(crate) fn count_apart() {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    COPY.set(Some(NEXT.fetch_add(1, Ordering::Relaxed) % COPIES));
}

thread_local! {
    static COPY: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Twice the usual number of threads for clients.
const COPIES: usize = 8;
