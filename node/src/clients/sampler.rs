//! The samples of requests that all clients' tasks share. While nobody looks, a request costs one
//! load of a number.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use node_core::proto::client::Activity;
use node_core::sampling::{Picker, Samples};
use node_core::zxid::Time;
use parking_lot::Mutex;

use crate::clients::outbox::Connection;

/// The samples behind a lock, under which no other is taken.
pub(crate) struct Sampler {
    /// A copy of [`Samples::gap`].
    gap: AtomicU32,
    samples: Mutex<Samples>,
    started: Instant,
}

impl Sampler {
    pub(crate) fn new(started: Instant) -> Self {
        Self {
            gap: AtomicU32::new(0),
            samples: Mutex::default(),
            started,
        }
    }

    /// Offers the request in the whole frame at the start of `input`.
    #[inline]
    pub(crate) fn offer(&self, picker: &mut Picker, connection: &Connection, input: &[u8]) {
        let gap = self.gap.load(Ordering::Relaxed);
        if picker.picks(gap) {
            self.add(connection, input, gap);
        }
    }

    /// See [`Samples::look`].
    pub(crate) fn look(&self, window_ms: u64) -> Activity {
        self.change(|samples, now| samples.look(now, window_ms))
    }

    #[cold]
    fn add(&self, connection: &Connection, input: &[u8], gap: u32) {
        let (len, rest) = input.split_first_chunk().expect("the frame is whole");
        let frame = &rest[..u32::from_be_bytes(*len) as usize];
        let client = (connection.session(), connection.peer);
        self.change(|samples, now| samples.add(now, client, frame, gap));
    }

    /// Reads the clock under the lock, so that the time never goes back.
    fn change<T>(&self, change: impl FnOnce(&mut Samples, Time) -> T) -> T {
        let mut samples = self.samples.lock();
        let now = Time(self.started.elapsed().as_millis() as u64);
        let result = change(&mut samples, now);
        self.gap.store(samples.gap(), Ordering::Relaxed);
        result
    }
}
