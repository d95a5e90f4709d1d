//! Points in a history, times and durations, as people write and read them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp, Zoned, civil};
use node_backup::Point;
use node_client::Zxid;
use operator_model::time::exact;

use crate::output::Exit;

/// The flags that choose a point.
#[derive(clap::Args)]
#[command(next_help_heading = "Source")]
pub(crate) struct When {
    /// Read the tree at a zxid or time: 0x500001a2c, 14:00, '10m ago', 2026-01-31T14:00Z, now
    #[arg(long, global = true, value_name = "POINT", value_parser = point)]
    at: Option<Point>,
    /// Read the tree just before this transaction
    #[arg(long, global = true, value_name = "ZXID", value_parser = zxid)]
    before: Option<Zxid>,
}

impl When {
    pub(crate) fn point(&self) -> Result<Option<Point>> {
        // clap misses a conflict if the command stands between the two flags.
        ensure!(
            self.at.is_none() || self.before.is_none(),
            Exit::Usage.because("give either --at or --before")
        );
        Ok(self.at.or(self.before.map(Point::Before)))
    }
}

pub(crate) fn point(text: &str) -> Result<Point> {
    let zoned = text.trim().parse::<Zoned>().ok().map(|it| it.timestamp());
    if let Some(time) = zoned.or_else(|| exact(text.trim())) {
        return Ok(Point::Time(time));
    }
    match text.trim() {
        "now" => Ok(Point::Latest),
        text if text.starts_with("0x") || text.bytes().all(|byte| byte.is_ascii_digit()) => {
            zxid(text).map(Point::Zxid)
        }
        text => time(&Zoned::now(), text).map(Point::Time),
    }
}

/// Requires `0x`, because the names of files have hex digits without it, and clients print decimal
/// ones.
pub(crate) fn zxid(text: &str) -> Result<Zxid> {
    let number = text
        .strip_prefix("0x")
        .and_then(|digits| i64::from_str_radix(digits, 16).ok());
    number
        .filter(|number| *number >= 0)
        .map(Zxid)
        .context("a zxid is written in hex, like 0x500001a2c")
}

fn time(now: &Zoned, text: &str) -> Result<Timestamp> {
    if let Some(clock) = text.strip_suffix(" UTC") {
        return time(&now.with_time_zone(TimeZone::UTC), clock);
    }
    let local = if let Ok(local) = text.parse::<civil::DateTime>() {
        local
    } else if text.contains(':') {
        // jiff would drop an offset.
        ensure!(!text.contains(['+', '-']), FORMS);
        let zero = if text.find(':') == Some(1) { "0" } else { "" };
        let clock: civil::Time = format!("{zero}{text}").parse().context(FORMS)?;
        let day = if clock <= now.time() {
            now.date()
        } else {
            now.date().yesterday()?
        };
        day.to_datetime(clock)
    } else {
        let ago = duration(text.trim_end_matches("ago").trim()).context(FORMS)?;
        return Ok(now
            .timestamp()
            .checked_sub(ago)?
            .round(jiff::Unit::Millisecond)?);
    };
    let exact = now.time_zone().to_ambiguous_timestamp(local).unambiguous();
    exact.with_context(|| {
        format!("the clocks were changed around {local}: add the offset, like {local}+01:00")
    })
}

pub(crate) fn duration(text: &str) -> Result<Duration> {
    let signed = text
        .parse::<Span>()
        .and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
    let positive = signed.ok().filter(|it| it.is_positive());
    Ok(positive
        .context("a duration is above zero and has a unit, like 500ms, 5s, 10m, 1h or 7d")?
        .unsigned_abs())
}

/// True if a transaction is later than a point.
pub(crate) fn is_after(point: Point, zxid: Zxid, time_ms: i64) -> bool {
    match point {
        Point::Latest => false,
        Point::Zxid(last) => zxid > last,
        Point::Before(first) => zxid >= first,
        Point::Time(time) => time_ms > time.as_millisecond(),
    }
}

/// A time for people, in this machine's zone. `--at` reads it.
pub(crate) fn local(time_ms: i64) -> String {
    in_zone(time_ms, "%F %T")
}

/// The same for the ends of a range: with milliseconds, because a rounded one could lie outside,
/// and with the offset, for manifests.
pub(crate) fn local_exact(time_ms: i64) -> String {
    in_zone(time_ms, "%F %T%.3f%:z")
}

fn in_zone(time_ms: i64, form: &str) -> String {
    let show = |time: Timestamp| {
        let time = time.to_zoned(TimeZone::system());
        // When the clocks go back, an hour comes twice.
        let twice = time.time_zone().to_ambiguous_timestamp(time.datetime());
        let lacks_offset = twice.is_ambiguous() && !form.ends_with("%:z");
        let offset = if lacks_offset { "%:z" } else { "" };
        time.strftime(&[form, offset].concat()).to_string()
    };
    Timestamp::from_millisecond(time_ms).map_or_else(|_| time_ms.to_string(), show)
}

/// A time for programs.
pub(crate) fn utc(time_ms: i64) -> String {
    Timestamp::from_millisecond(time_ms)
        .map_or_else(|_| time_ms.to_string(), |time| format!("{time:.3}"))
}

const FORMS: &str = "write a zxid or time like 0x500001a2c, 14:00, '10m ago', '2026-01-31 14:00' or 2026-01-31T14:00Z";
