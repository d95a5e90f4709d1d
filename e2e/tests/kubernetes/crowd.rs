//! How many real clients a test has, and whether it judges their waits.
//!
//! Clients, DNS and members share this machine's cores. Once those are used up, a wait measures the
//! machine and not the ensemble. Nothing may be lost even then. So safety is tested with many
//! clients, and speed with as many as fit.

use std::num::NonZero;
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Crowd {
    /// 144 to 300 clients.
    Large,
    /// As many of those as the cores carry: 48 to 60 on two.
    Fitting,
}

impl Crowd {
    /// The size of a group of clients that has `large` in a large crowd.
    pub(crate) fn of(self, large: usize) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        match self {
            Self::Large => large,
            Self::Fitting => large * cores.min(CORES_FOR_ALL) / CORES_FOR_ALL,
        }
    }

    pub(crate) fn waits(self) -> Waits {
        match self {
            Self::Large => Waits::Reported,
            Self::Fitting => Waits::Judged,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Waits {
    Judged,
    Reported,
}

impl Waits {
    pub(crate) fn allow(self, took: Duration, limit: Duration) -> bool {
        self == Self::Reported || took <= limit
    }
}

/// Two cores carry a fifth of the large crowd with TLS.
const CORES_FOR_ALL: usize = 10;
