//! Counters and distributions that many threads update. This module knows no metric by name.

mod per_thread;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use node_core::limits;
use parking_lot::Mutex;

use per_thread::PerThread;
pub(crate) use per_thread::count_apart;

/// A number that grows.
#[derive(Debug, Default)]
pub struct Counter(PerThread<AtomicU64>);

impl Counter {
    /// Adds to it.
    pub fn add(&self, n: u64) {
        self.0.own().fetch_add(n, Ordering::Relaxed);
    }

    /// Its value.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.all().map(|it| it.load(Ordering::Relaxed)).sum()
    }

    pub(crate) fn reset(&self) {
        self.0.all().for_each(|it| it.store(0, Ordering::Relaxed));
    }
}

/// The sum and the extremes of some values. These are in thousandths of their unit, and the unit of
/// times is a millisecond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Totals {
    pub(crate) count: u64,
    sum: u64,
    min: u64,
    max: u64,
    last: u64,
}

impl Default for Totals {
    fn default() -> Self {
        Self {
            count: 0,
            sum: 0,
            min: u64::MAX,
            max: 0,
            last: 0,
        }
    }
}

impl Totals {
    fn of(value: u64, times: u64) -> Self {
        Self {
            count: times,
            sum: value.saturating_mul(times),
            min: value,
            max: value,
            last: value,
        }
    }

    /// Adds a size or a number of things.
    pub(crate) fn add(&mut self, amount: usize) {
        self.merge(&Self::of(1000 * amount as u64, 1));
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        if other.count > 0 {
            self.count += other.count;
            self.sum = self.sum.saturating_add(other.sum);
            self.min = self.min.min(other.min);
            self.max = self.max.max(other.max);
            self.last = other.last;
        }
    }

    pub(crate) fn sum(&self) -> f64 {
        self.sum as f64 / 1000.0
    }

    /// The mean with four decimals, or 0.
    pub(crate) fn average(&self) -> f64 {
        (self.sum() / self.count.max(1) as f64 * 10_000.0).round() / 10_000.0
    }

    /// The last, the smallest and the largest value in whole units, or `none`.
    pub(crate) fn last_min_max(&self, none: i64) -> [i64; 3] {
        [self.last, self.min, self.max].map(|value| match self.count {
            0 => none,
            _ => (value / 1000) as i64,
        })
    }
}

const BUCKETS: usize = 90;

/// The upper bounds of the buckets: 10, 12, 15, 20 and so on, ten for each power of ten. The last
/// bucket has all the rest.
pub(crate) const BOUNDS: [u64; BUCKETS] = {
    let (mut bounds, mut at) = ([0; BUCKETS], 0);
    while at < BUCKETS {
        bounds[at] = [10, 12, 15, 20, 25, 30, 40, 50, 60, 80][at % 10] * 10_u64.pow(at as u32 / 10);
        at += 1;
    }
    bounds
};

/// "Recent" values are those of the current period of this length, and of the one before.
const PERIOD: Duration = Duration::from_secs(60);

/// Values, counted in buckets.
#[derive(Debug, Default)]
pub struct Distribution(PerThread<Mutex<Spread>>);

/// The state of a [`Distribution`].
#[derive(Clone, Debug)]
pub(crate) struct Spread {
    pub(crate) all: Totals,
    /// The values since `srst`.
    pub(crate) since_reset: Totals,
    pub(crate) buckets: [u64; BUCKETS],
    /// The buckets at the start of the previous and of the current period, and the largest value in
    /// each.
    periods: [([u64; BUCKETS], u64); 2],
    period_began: Option<Instant>,
    /// Tells which thread has the last of the values that were [merged](Distribution::merge).
    merged_at: Option<Instant>,
}

impl Default for Spread {
    fn default() -> Self {
        Self {
            all: Totals::default(),
            since_reset: Totals::default(),
            buckets: [0; BUCKETS],
            periods: [([0; BUCKETS], 0); 2],
            period_began: None,
            merged_at: None,
        }
    }
}

impl Distribution {
    pub(crate) fn time(&self, took: Duration) {
        self.times(took, 1);
    }

    pub(crate) fn times(&self, took: Duration, times: u64) {
        self.observe(u64::try_from(took.as_micros()).unwrap_or(u64::MAX), times);
    }

    pub(crate) fn amount(&self, amount: u64) {
        self.observe(amount.saturating_mul(1000), 1);
    }

    fn observe(&self, value: u64, times: u64) {
        let bucket = BOUNDS[..BUCKETS - 1].partition_point(|bound| *bound < value);
        let mut spread = self.0.own().lock();
        spread.buckets[bucket] += times;
        spread.merge(&Totals::of(value, times));
    }

    /// Adds values that count for no bucket, and so for no quantile.
    pub(crate) fn merge(&self, totals: &Totals) {
        if totals.count > 0 {
            let mut spread = self.0.own().lock();
            spread.merge(totals);
            spread.merged_at = Some(Instant::now());
        }
    }

    pub(crate) fn since_reset(&self) -> Totals {
        self.sum(|_| {}).since_reset
    }

    pub(crate) fn reset(&self) {
        for spread in self.0.all() {
            spread.lock().since_reset = Totals::default();
        }
    }

    /// The current state. Periods end only here, so that adding a value needs no clock.
    pub(crate) fn read(&self, now: Instant) -> Spread {
        self.sum(|spread| {
            if now.saturating_duration_since(*spread.period_began.get_or_insert(now)) >= PERIOD {
                spread.periods = [spread.periods[1], (spread.buckets, 0)];
                spread.period_began = Some(now);
            }
        })
    }

    /// Adds up the copies of all threads, after it has let `update` see each.
    fn sum(&self, update: impl Fn(&mut Spread)) -> Spread {
        let mut copies = Vec::from_iter(self.0.all().map(|it| {
            let mut spread = it.lock();
            update(&mut spread);
            spread.clone()
        }));
        copies.sort_by_key(|it| it.merged_at);
        copies.iter().fold(Spread::default(), Spread::plus)
    }
}

impl Spread {
    fn plus(mut self, other: &Self) -> Self {
        let add = |sums: &mut [u64], more: &[u64]| {
            sums.iter_mut().zip(more).for_each(|(sum, it)| *sum += it)
        };
        self.all.merge(&other.all);
        self.since_reset.merge(&other.since_reset);
        add(&mut self.buckets, &other.buckets);
        for (own, (buckets, max)) in self.periods.iter_mut().zip(&other.periods) {
            add(&mut own.0, buckets);
            own.1 = own.1.max(*max);
        }
        self
    }

    fn merge(&mut self, totals: &Totals) {
        self.all.merge(totals);
        self.since_reset.merge(totals);
        self.periods[1].1 = self.periods[1].1.max(totals.max);
    }

    /// The largest recent value, or 0.
    pub(crate) fn recent_max(&self) -> f64 {
        self.periods[0].1.max(self.periods[1].1) as f64 / 1000.0
    }

    /// The value that this share of the recent ones does not exceed, up to a third too high. `None`
    /// if there are none.
    pub(crate) fn quantile(&self, share: f64) -> Option<f64> {
        let recent = self.buckets.iter().zip(self.periods[0].0);
        let recent = recent.map(|(now, before)| now - before);
        let wanted = (recent.clone().sum::<u64>() as f64 * share).ceil().max(1.0);
        let mut seen = 0;
        let bucket = recent.into_iter().position(|count| {
            seen += count;
            seen as f64 >= wanted
        })?;
        Some(self.recent_max().min(BOUNDS[bucket] as f64 / 1000.0))
    }
}

/// Totals for each of a limited number of keys.
#[derive(Debug, Default)]
pub struct PerKey {
    totals: PerThread<Mutex<BTreeMap<String, Totals>>>,
    /// The keys of all threads. A thread looks here only for one that it has not counted yet.
    admitted: Mutex<BTreeSet<String>>,
}

/// Stands for all further keys. No node has such a name.
pub(crate) const OTHER_KEYS: &str = "/other";

impl PerKey {
    pub(crate) fn merge(&self, key: &str, totals: &Totals) {
        let mut keys = self.totals.own().lock();
        if let Some(known) = keys.get_mut(key) {
            return known.merge(totals);
        }
        let mut admitted = self.admitted.lock();
        if admitted.len() < limits::METRIC_KEYS {
            admitted.insert(key.to_owned());
        }
        let key = match admitted.contains(key) {
            true => key,
            false => OTHER_KEYS,
        };
        keys.entry(key.to_owned()).or_default().merge(totals);
    }

    pub(crate) fn time(&self, key: &str, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.merge(key, &Totals::of(us, 1));
    }

    pub(crate) fn read(&self) -> BTreeMap<String, Totals> {
        let mut sums = BTreeMap::<String, Totals>::new();
        for (key, totals) in self.totals.all().flat_map(|it| it.lock().clone()) {
            sums.entry(key).or_default().merge(&totals);
        }
        sums
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_forget_old_values_and_totals_do_not() {
        let (times, start) = (Distribution::default(), Instant::now());
        times.times(Duration::from_micros(190), 99);
        times.time(Duration::from_millis(70));
        let spread = times.read(start);
        assert_eq!(
            [0.5, 0.99, 1.0].map(|share| spread.quantile(share)),
            [0.2, 0.2, 70.0].map(Some)
        );
        assert_eq!(times.read(start + PERIOD).recent_max(), 70.0);
        let later = times.read(start + 2 * PERIOD);
        assert_eq!((later.quantile(0.5), later.recent_max()), (None, 0.0));
        assert_eq!(
            (later.all.count, later.all.last_min_max(-1)),
            (100, [70, 0, 70])
        );
    }

    #[test]
    fn the_counts_of_all_threads_add_up() {
        let (count, sizes, keys) = <(Counter, Distribution, PerKey)>::default();
        for size in (1..=150).rev() {
            let work = || {
                count_apart();
                count.add(1);
                sizes.amount(500);
                sizes.merge(&Totals::of(1000 * size, 1));
                keys.time(&size.to_string(), Duration::ZERO);
            };
            std::thread::scope(|scope| drop(scope.spawn(work)));
        }
        let spread = sizes.read(Instant::now());
        assert_eq!((count.get(), spread.all.count), (150, 300));
        assert_eq!(spread.all.last_min_max(-1), [1, 1, 500]);
        assert_eq!(spread.quantile(0.5), Some(500.0));
        assert_eq!(keys.read()[OTHER_KEYS].count, 50);
    }

    #[test]
    fn clients_cannot_make_any_number_of_keys() {
        let keys = PerKey::default();
        (0..1000).for_each(|key| keys.time(&key.to_string(), Duration::ZERO));
        let keys = keys.read();
        assert_eq!((keys.len(), keys[OTHER_KEYS].count), (101, 900));
    }
}
