//! The table's metrics as text for Prometheus, and as keys for `mntr`
//! (docs/internals/protocol.md §9.3 and docs/internals/protocol.md §8.2).

use std::fmt::Write;

use super::reading::{Series, Value};
use super::table::{Kind, Metric, Sight, TABLE};
use crate::config::CounterNames;
use crate::measure::{BOUNDS, Spread, Totals};

/// The beginning of the names that Apache does not have.
const OWN: &str = "zookeeper_node_";

impl Metric {
    /// The names under which Prometheus gets it. Apache's counters have no `_total` until 3.9.
    #[must_use]
    pub fn names(&self, counters: CounterNames) -> Vec<String> {
        let (bare, total) = (self.name.to_owned(), format!("{}_total", self.name));
        let is_apaches = !self.name.starts_with(OWN) && !self.name.starts_with("process_");
        match counters {
            _ if self.kind != Kind::Counter => vec![bare],
            CounterNames::Bare if is_apaches => vec![bare],
            CounterNames::Both if is_apaches => vec![bare, total],
            _ => vec![total],
        }
    }

    /// Its type in the words of Prometheus.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self.kind {
            Kind::Counter | Kind::BareCounter => "counter",
            Kind::Gauge => "gauge",
            Kind::Summary | Kind::Quantiles => "summary",
            Kind::Histogram => "histogram",
        }
    }
}

/// All metrics in the text format 0.0.4.
pub(crate) fn prometheus(sight: &Sight<'_>, counters: CounterNames) -> String {
    let mut text = String::with_capacity(48 << 10);
    for metric in TABLE {
        let all = (metric.read)(sight);
        for name in metric.names(counters).iter().filter(|_| !all.is_empty()) {
            let (help, kind) = (metric.help, metric.type_name());
            let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
            for series in &all {
                write_series(&mut text, name, metric.kind, series);
            }
        }
    }
    text
}

fn write_series(text: &mut String, name: &str, kind: Kind, series: &Series) {
    let mut line = |suffix: &str, extra: Option<(&str, f64)>, value: f64| {
        let escaped = |value: &str| {
            value
                .replace('\\', r"\\")
                .replace('"', "\\\"")
                .replace('\n', r"\n")
        };
        let own = series
            .labels
            .iter()
            .map(|(label, value)| (*label, escaped(value)));
        let extra = extra.map(|(label, bound)| (label, bound.to_string().replace("inf", "+Inf")));
        let _ = write!(text, "{name}{suffix}");
        let mut labels = own.chain(extra).enumerate().peekable();
        while let Some((n, (label, value))) = labels.next() {
            let open = if n == 0 { "{" } else { "" };
            let close = if labels.peek().is_none() { '}' } else { ',' };
            let _ = write!(text, "{open}{label}=\"{value}\"{close}");
        }
        let _ = writeln!(text, " {value}");
    };
    let (totals, unit) = match &series.value {
        Value::Number(number) => return line("", None, *number),
        Value::Totals(totals) => (totals, 1.0),
        Value::Spread(spread) if kind == Kind::Histogram => {
            for (bound, count) in cumulative(spread) {
                line("_bucket", Some(("le", bound)), count as f64);
            }
            (&spread.all, 1000.0)
        }
        Value::Spread(spread) => {
            let shares = if kind == Kind::Quantiles { 3 } else { 1 };
            for (_, share) in &QUANTILES[..shares] {
                let value = spread.quantile(*share).unwrap_or(f64::NAN);
                line("", Some(("quantile", *share)), value);
            }
            (&spread.all, 1.0)
        }
    };
    line("_count", None, totals.count as f64);
    line("_sum", None, totals.sum() / unit);
}

const QUANTILES: [(&str, f64); 4] = [("p50", 0.5), ("p95", 0.95), ("p99", 0.99), ("p999", 0.999)];

/// The number of values up to 0.0001, 0.0002, 0.0005, 0.001 seconds and so on to 100, and of all.
fn cumulative(spread: &Spread) -> impl Iterator<Item = (f64, u64)> {
    let is_shown = |at: &usize| matches!(at % 10, 0 | 3 | 7);
    let bucket = |at: usize| (BOUNDS[at] as f64 / 1e6, spread.buckets[..=at].iter().sum());
    let shown = (10..=70).filter(is_shown).map(bucket);
    shown.chain([(f64::INFINITY, spread.all.count)])
}

/// All metrics but the histograms, with the keys of Apache's default provider. Our own lose their
/// prefix, and have their first label at the end, as in `disk_full`.
pub(crate) fn keys(sight: &Sight<'_>) -> Vec<(String, f64)> {
    let mut keys = Vec::new();
    for metric in TABLE.iter().filter(|it| it.kind != Kind::Histogram) {
        for Series { labels, value } in (metric.read)(sight) {
            let is_odd = |c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c);
            let label = labels.first().map(|(_, value)| value);
            let key = match (metric.name.strip_prefix(OWN), label) {
                (Some("build_info"), _) => continue,
                // Some collectors give up at a line that they cannot parse.
                (_, Some(label)) if label.contains(is_odd) => continue,
                (Some(name), Some(label)) => format!("{name}_{label}"),
                (None, Some(label)) => format!("{label}_{}", metric.name),
                (name, None) => name.unwrap_or(metric.name).to_owned(),
            };
            let mut add = |part: &str, value: f64| keys.push((format!("{part}_{key}"), value));
            match value {
                Value::Number(number) => keys.push((key, number)),
                Value::Totals(totals) => summarize(&totals, &mut add),
                Value::Spread(spread) => {
                    summarize(&spread.all, &mut add);
                    for (part, share) in QUANTILES.iter().filter(|_| metric.kind == Kind::Quantiles)
                    {
                        add(part, spread.quantile(*share).unwrap_or(0.0).round());
                    }
                }
            }
        }
    }
    keys
}

/// All but the mean are whole numbers, as Apache's are.
fn summarize(totals: &Totals, add: &mut impl FnMut(&str, f64)) {
    let [_, min, max] = totals.last_min_max(0);
    add("avg", totals.average());
    add("min", min as f64);
    add("max", max as f64);
    add("cnt", totals.count as f64);
    add("sum", totals.sum().round());
}
