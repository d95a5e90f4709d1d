//! The holes that deleted and resized nodes and ACLs leave in the allocator's pages.
//!
//! A page holds allocations of one size, and goes back only when it is empty. So a tree whose
//! values grow a little, in any order, would take twice what is counted. The allocator fills its
//! oldest pages first, so copying all small allocations packs them again.

/// The freed memory that nothing of the same size has taken again. That is an upper bound: some of
/// its pages are empty.
#[derive(Debug)]
pub(super) struct Holes {
    by_size: Box<[u32; SHARES_PAGES / STEP]>,
    bytes: usize,
    /// The slot at which a compaction goes on.
    next: Option<u32>,
    /// The memory of the allocations that are too large to leave holes.
    pub(super) large_bytes: usize,
}

impl Default for Holes {
    fn default() -> Self {
        Self {
            by_size: Box::new([0; _]),
            bytes: 0,
            next: None,
            large_bytes: 0,
        }
    }
}

impl Holes {
    #[inline]
    pub(super) fn freed(&mut self, allocated: usize) {
        match self.by_size.get_mut(allocated / STEP) {
            Some(count) => {
                *count += 1;
                self.bytes += allocated;
            }
            None => self.large_bytes -= allocated,
        }
    }

    #[inline]
    pub(super) fn taken(&mut self, allocated: usize) {
        match self.by_size.get_mut(allocated / STEP) {
            Some(0) => {}
            Some(count) => {
                *count -= 1;
                self.bytes -= allocated;
            }
            None => self.large_bytes += allocated,
        }
    }

    /// Counts many small allocations of unknown sizes. Nothing is known to take their place.
    pub(super) fn scattered(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn are_closing(&self) -> bool {
        self.next.is_some()
    }

    /// Begins a compaction. From now on, only new holes count.
    pub(super) fn begin_closing(&mut self) {
        self.by_size.fill(0);
        self.bytes = 0;
        self.next = Some(0);
    }

    /// The slot at which to go on, and the one to reach so that this share of all up to `end` is
    /// done.
    pub(super) fn due(&self, end: u32, share: f64) -> Option<(u32, u32)> {
        let next = self.next?;
        Some((
            next,
            ((f64::from(end) * share) as u32).max(next + 1).min(end),
        ))
    }

    pub(super) fn closed_up_to(&mut self, slot: u32, end: u32) {
        self.next = (slot < end).then_some(slot);
    }
}

/// From this size on, an allocation has pages of its own.
pub(super) const SHARES_PAGES: usize = 16 * 1024;

/// The copying in one step: about a millisecond, and many times what the thread's cache holds. The
/// originals are freed together, because that cache would hand each one out for the next copy.
pub(super) const WORK_BYTES: usize = 2 << 20;

const STEP: usize = 16;
