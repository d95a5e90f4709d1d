//! Counts why this server has dropped learners and given up leaders, and why sessions have
//! expired. Time is an argument.

use std::collections::BTreeMap;
use std::time::Instant;

use node_core::limits;
use node_core::peer::cause::{DropCause, LeaveCause};
use node_core::zxid::ServerId;
use parking_lot::Mutex;
use zoo::sessions::Cause;

use super::reading::{Reading, Series, labelled};

/// The learners that were dropped or refused.
#[derive(Debug, Default)]
pub(crate) struct Drops {
    counts: Mutex<BTreeMap<DropCause, u64>>,
    /// When each has last happened to each learner, if that is recent.
    recent: Mutex<BTreeMap<(Option<ServerId>, DropCause), Instant>>,
}

/// The roles that have ended.
#[derive(Debug, Default)]
pub(crate) struct Leaves(Mutex<BTreeMap<LeaveCause, u64>>);

/// The sessions of this server's clients that have expired.
#[derive(Debug, Default)]
pub(crate) struct Expiries(Mutex<BTreeMap<Cause, u64>>);

impl Expiries {
    pub(crate) fn add(&self, cause: Cause) {
        *self.0.lock().entry(cause).or_default() += 1;
    }
}

impl Reading for &Expiries {
    fn series(self, _: Instant) -> Vec<Series> {
        let known = [Cause::Silent, Cause::Disconnected, Cause::ServerAway];
        by_cause(&self.0.lock(), &known, Cause::name)
    }
}

impl Drops {
    /// Counts one. Returns true if it is news: a learner that is refused calls again several times
    /// a second.
    pub(crate) fn add(&self, learner: Option<ServerId>, cause: DropCause, now: Instant) -> bool {
        *self.counts.lock().entry(cause).or_default() += 1;
        let mut recent = self.recent.lock();
        recent.retain(|_, at| now < *at + limits::LOG_AGAIN_AFTER);
        recent.insert((learner, cause), now).is_none()
    }
}

impl Leaves {
    pub(crate) fn add(&self, cause: LeaveCause) {
        *self.0.lock().entry(cause).or_default() += 1;
    }
}

impl Reading for &Drops {
    fn series(self, _: Instant) -> Vec<Series> {
        by_cause(&self.counts.lock(), DropCause::ALL, DropCause::name)
    }
}

impl Reading for &Leaves {
    fn series(self, _: Instant) -> Vec<Series> {
        by_cause(&self.0.lock(), LeaveCause::ALL, LeaveCause::name)
    }
}

/// Each cause has a series from the start, or `increase` would miss its first time.
fn by_cause<C: Copy + Ord>(
    counts: &BTreeMap<C, u64>,
    all: &[C],
    name: fn(C) -> &'static str,
) -> Vec<Series> {
    let row = |cause: &C| {
        (
            [name(*cause)],
            counts.get(cause).map_or(0.0, |it| *it as f64),
        )
    };
    labelled(["cause"], all.iter().map(row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_that_goes_on_is_news_once_and_counted_each_time() {
        let (drops, start) = (Drops::default(), Instant::now());
        let add = |id: i64, halves: u32| {
            let now = start + limits::LOG_AGAIN_AFTER / 2 * halves;
            drops.add(Some(ServerId(id)), DropCause::SameId, now)
        };
        let news = [add(1, 0), add(1, 1), add(2, 1), add(1, 2), add(1, 5)];
        assert_eq!(news, [true, false, true, false, true]);
        assert_eq!(drops.counts.lock()[&DropCause::SameId], 5);
    }

    #[test]
    fn the_guide_has_a_row_for_each_cause() {
        let guide = include_str!("../../../docs/guide/troubleshooting.md");
        let (drops, leaves) = guide
            .split_once("### A server gives up its leader")
            .unwrap();
        let has = |text: &str, name: &str| text.contains(&format!("\n| `{name}` |"));
        assert!(DropCause::ALL.iter().all(|it| has(drops, it.name())));
        assert!(LeaveCause::ALL.iter().all(|it| has(leaves, it.name())));
    }
}
