//! Points in a history, times and durations, as people write and read them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp, Zoned, civil};
use node_backup::Point;
use node_client::Zxid;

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
    if let Some(time) = exact(text.trim()) {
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

/// Requires `0x`, because the names of files have hex digits without it, and clients print decimal ones.
fn zxid(text: &str) -> Result<Zxid> {
    let number = text
        .strip_prefix("0x")
        .and_then(|digits| i64::from_str_radix(digits, 16).ok());
    number
        .filter(|number| *number >= 0)
        .map(Zxid)
        .context("a zxid is written in hex, like 0x500001a2c")
}

/// Reads a time that needs neither this machine's clock nor its zone.
fn exact(text: &str) -> Option<Timestamp> {
    let number = text.trim_start_matches('@');
    if let Ok(value) = number.parse::<f64>() {
        // Other lengths are rather zxids in decimal, and so is a number with an epoch in its upper half.
        return match number.find('.').unwrap_or(number.len()) {
            10 if value < f64::from(u32::MAX) => {
                Timestamp::from_millisecond((value * 1e3).round() as i64).ok()
            }
            13 => Timestamp::from_millisecond(value as i64).ok(),
            _ => None,
        };
    }
    let offset = |zone| if UTC.contains(&zone) { "Z" } else { zone };
    let joined = match text.split_whitespace().collect::<Vec<_>>()[..] {
        // Go adds the name of the zone.
        [date, clock, zone] | [date, clock, zone, _] => format!("{date}T{clock}{}", offset(zone)),
        [time, zone] if time.contains(':') => format!("{time}{}", offset(zone)),
        _ => text.into(),
    };
    // The forms of `kubectl describe`, and of `date` and zkCli.
    let of_date = |time: civil::DateTime| TimeZone::UTC.to_timestamp(time);
    (text.parse::<Zoned>().map(|it| it.timestamp()))
        .or_else(|_| joined.parse())
        .or_else(|_| jiff::fmt::rfc2822::parse(text).map(|it| it.timestamp()))
        .or_else(|_| civil::DateTime::strptime("%a %b %e %T UTC %Y", text).and_then(of_date))
        .ok()
}

fn time(now: &Zoned, text: &str) -> Result<Timestamp> {
    if let Some((clock, zone)) = text.rsplit_once(' ')
        && UTC.contains(&zone)
    {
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

/// The same with milliseconds, for the ends of a range: a rounded one could lie outside.
pub(crate) fn local_exact(time_ms: i64) -> String {
    in_zone(time_ms, "%F %T%.3f")
}

fn in_zone(time_ms: i64, form: &str) -> String {
    let show = |time: Timestamp| {
        let time = time.to_zoned(TimeZone::system());
        // When the clocks go back, an hour comes twice.
        let twice = time.time_zone().to_ambiguous_timestamp(time.datetime());
        let offset = if twice.is_ambiguous() { "%:z" } else { "" };
        time.strftime(&[form, offset].concat()).to_string()
    };
    Timestamp::from_millisecond(time_ms).map_or_else(|_| time_ms.to_string(), show)
}

/// A time for programs.
pub(crate) fn utc(time_ms: i64) -> String {
    Timestamp::from_millisecond(time_ms)
        .map_or_else(|_| time_ms.to_string(), |time| format!("{time:.3}"))
}

const UTC: [&str; 3] = ["UTC", "GMT", "utc"];
const FORMS: &str = "write a zxid or time like 0x500001a2c, 14:00, '10m ago', '2026-01-31 14:00' or 2026-01-31T14:00Z";
