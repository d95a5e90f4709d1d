//! The clock for bounds on work. The wall clock would also count the time that a busy machine gives
//! to others.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// A reading of the current thread's CPU time.
pub(crate) struct CpuTime(Duration);

impl CpuTime {
    pub(crate) fn now() -> Self {
        Self(clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap())
    }

    pub(crate) fn elapsed(&self) -> Duration {
        Self::now().0 - self.0
    }
}
