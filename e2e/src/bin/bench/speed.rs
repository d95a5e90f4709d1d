//! The figures that a client can measure by itself: rate and latency.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;

use e2e::histogram::Histogram;
use e2e::load::{self, Load, Measured};
use e2e::mix;
use e2e::report::ratio;

use crate::args::Args;
use crate::results::Sample;

/// Runs a load once on servers whose processes cannot be watched.
pub(crate) fn measure_at(args: &Args, servers: &[SocketAddr], load: &Load) -> Result<Sample> {
    let [warm_up, time] = [args.warm_up, args.seconds].map(Duration::from_secs);
    let measured = load::run(load, &mix::keys(), servers, warm_up, time, || Ok(()))?;
    Ok(of(&measured))
}

pub(crate) fn of(measured: &Measured) -> Sample {
    let worst = 100.0 * ratio(measured.worst_second as f64, measured.rate);
    let mut sample = vec![("ops/s", measured.rate), ("worst second %", worst)];
    sample.extend(quantiles(&measured.latency));
    sample
}

/// A stall delays only the requests in flight. They can be too few for p99.9, so only the maximum
/// is sure to show it.
pub(crate) fn quantiles(latency: &Histogram) -> [(&'static str, f64); 4] {
    [
        ("p50 ms", 0.5),
        ("p99 ms", 0.99),
        ("p99.9 ms", 0.999),
        ("max ms", 1.0),
    ]
    .map(|(metric, part)| (metric, latency.quantile(part) as f64 / 1e6))
}
