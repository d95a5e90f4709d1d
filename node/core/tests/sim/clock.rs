//! The clock of a simulated server.

/// A clock with its own rate. Never goes back.
#[derive(Clone, Copy)]
pub(crate) struct LocalClock {
    real: u64,
    local: u64,
    per_mille: u64,
}

impl LocalClock {
    pub(crate) const EXACT: Self = Self {
        real: 0,
        local: 0,
        per_mille: 1000,
    };

    /// The server's time at a real time.
    pub(crate) fn local(&self, now: u64) -> u64 {
        self.local + (now - self.real) * self.per_mille / 1000
    }

    /// The first real time at which the clock shows `local`.
    pub(crate) fn real(&self, local: u64) -> u64 {
        self.real + (local.saturating_sub(self.local) * 1000).div_ceil(self.per_mille)
    }

    pub(crate) fn change_rate(&mut self, now: u64, per_mille: u64) {
        *self = Self {
            real: now,
            local: self.local(now),
            per_mille,
        };
    }
}
