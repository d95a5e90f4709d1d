//! The values of a metric at one moment.

use std::time::{Duration, Instant};

use crate::measure::{Counter, Distribution, PerKey, Spread, Totals};

/// One value of a metric, and the labels that tell it from the others.
#[derive(Debug)]
pub(crate) struct Series {
    pub(crate) labels: Vec<(&'static str, String)>,
    pub(crate) value: Value,
}

#[derive(Debug)]
pub(crate) enum Value {
    Number(f64),
    Totals(Totals),
    Spread(Box<Spread>),
}

/// Anything that a line of the table may yield. `None` and empty lists mean that the metric is
/// absent.
pub(crate) trait Reading {
    fn series(self, now: Instant) -> Vec<Series>;
}

fn only(value: Value) -> Vec<Series> {
    let labels = Vec::new();
    vec![Series { labels, value }]
}

macro_rules! numbers {
    ($($type:ty),*) => { $(
        impl Reading for $type {
            fn series(self, _: Instant) -> Vec<Series> {
                only(Value::Number(self as f64))
            }
        }
    )* };
}

numbers!(u8, u32, u64, usize, i64, f64);

/// In seconds.
impl Reading for Duration {
    fn series(self, now: Instant) -> Vec<Series> {
        self.as_secs_f64().series(now)
    }
}

impl Reading for &Counter {
    fn series(self, now: Instant) -> Vec<Series> {
        self.get().series(now)
    }
}

impl Reading for &Distribution {
    fn series(self, now: Instant) -> Vec<Series> {
        only(Value::Spread(Box::new(self.read(now))))
    }
}

impl Reading for &PerKey {
    fn series(self, _: Instant) -> Vec<Series> {
        let series = |(key, totals)| Series {
            labels: vec![("key", key)],
            value: Value::Totals(totals),
        };
        self.read().into_iter().map(series).collect()
    }
}

impl<T: Reading> Reading for Option<T> {
    fn series(self, now: Instant) -> Vec<Series> {
        self.map_or_else(Vec::new, |reading| reading.series(now))
    }
}

impl Reading for Vec<Series> {
    fn series(self, _: Instant) -> Self {
        self
    }
}

/// A series for each row, which has the values of the labels and a number.
pub(crate) fn labelled<const N: usize, S: Into<String>>(
    names: [&'static str; N],
    rows: impl IntoIterator<Item = ([S; N], f64)>,
) -> Vec<Series> {
    let series = |(values, number): ([S; N], f64)| Series {
        labels: names.into_iter().zip(values.map(S::into)).collect(),
        value: Value::Number(number),
    };
    rows.into_iter().map(series).collect()
}

/// A series for each state: 1 for the current one, and 0 for the others.
pub(crate) fn states(label: &'static str, all: &[&str], current: &str) -> Vec<Series> {
    let row = |state: &&str| ([state.to_string()], f64::from(*state == current));
    labelled([label], all.iter().map(row))
}
