//! Lines for the steps of TLS handshakes, so that addresses take turns.
//!
//! A step may cost a signature. Only the first in each line go on to the low-priority queue of
//! their thread. So a client waits for a few steps of each other address, however many handshakes
//! that has begun. An address has a second line for later steps. Otherwise a crowd behind one proxy
//! would use up the time on first steps, and nobody would finish.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The lines of all addresses.
#[derive(Debug)]
pub(crate) struct Handshakes {
    /// The steps of one line that may run at a time.
    width: usize,
    lines: Mutex<HashMap<(IpAddr, Step), Weak<Semaphore>>>,
}

/// The progress of a handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    /// The server has not answered.
    First,
    /// It has.
    Later,
}

impl Handshakes {
    /// Lines in which a single address can still use all these `threads`.
    pub(crate) fn new(threads: usize) -> Self {
        Self {
            width: threads.max(1),
            lines: Mutex::default(),
        }
    }

    /// Waits for the turn of a step. The result is to be kept until that is done.
    pub(crate) async fn turn(&self, from: IpAddr, step: Step) -> OwnedSemaphorePermit {
        let turn = self.line(from, step).acquire_owned().await;
        turn.expect("lines are never closed")
    }

    fn line(&self, from: IpAddr, step: Step) -> Arc<Semaphore> {
        let mut lines = self.lines.lock();
        if let Some(line) = lines.get(&(from, step)).and_then(Weak::upgrade) {
            return line;
        }
        if lines.len() == lines.capacity() {
            lines.retain(|_, line| line.strong_count() > 0);
        }
        let line = Arc::new(Semaphore::new(self.width));
        lines.insert((from, step), Arc::downgrade(&line));
        line
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_step_waits_only_behind_its_like_from_its_address_and_empty_lines_are_forgotten() {
        let all = Handshakes::new(1);
        let turn = |host, step| all.turn([10, 0, 0, host].into(), step).now_or_never();
        let first = turn(0, Step::First).unwrap();
        assert!((1..=255).all(|host| turn(host, Step::First).is_some()));
        assert!(all.lines.lock().len() < 10);
        assert!(turn(0, Step::First).is_none() && turn(0, Step::Later).is_some());
        drop(first);
        assert!(turn(0, Step::First).is_some());
    }
}
