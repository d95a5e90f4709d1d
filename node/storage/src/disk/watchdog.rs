//! Tells a slow disk from one that hangs.
//!
//! To begin a log file or to save a configuration takes up to six flushes. So the time of such an
//! operation says little. What counts is the time since the last of its flushes has ended.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Shows other threads whether the work of one thread gets on.
#[derive(Clone, Debug, Default)]
pub struct Watchdog(Arc<Mutex<Option<Instant>>>);

thread_local! {
    /// By thread, because the flushes of a snapshot may go to another disk than those of the log.
    static WATCHED: RefCell<Option<Watchdog>> = const { RefCell::new(None) };
}

impl Watchdog {
    /// Runs `work`. Its start and each of its flushes are a beat.
    pub fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        WATCHED.set(Some(self.clone()));
        beat();
        let done = work();
        WATCHED.set(None);
        *self.0.lock() = None;
        done
    }

    /// When the work counts as stuck without another beat. `None` if there is no work.
    #[must_use]
    pub fn stuck_at(&self, time_limit: Duration) -> Option<Instant> {
        self.0.lock().map(|last| last + time_limit)
    }
}

/// Notes that a flush of this thread has ended.
pub(crate) fn beat() {
    WATCHED.with_borrow(|watchdog| {
        if let Some(Watchdog(last)) = watchdog {
            *last.lock() = Some(Instant::now());
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_flushes_of_the_watched_thread_are_beats() {
        let (watchdog, dir) = (Watchdog::default(), tempfile::tempdir().unwrap());
        let flush = || crate::sync_dir(dir.path()).unwrap();
        let last = || watchdog.stuck_at(Duration::ZERO);
        watchdog.during(|| {
            let start = last();
            std::thread::scope(|scope| drop(scope.spawn(flush)));
            assert!(start.is_some() && last() == start);
            flush();
            assert!(last() > start);
        });
        flush();
        assert_eq!(last(), None);
    }
}
