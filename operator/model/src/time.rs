//! The forms of a time that mean the same on every machine. Manifests and `zke` both take them.

use k8s_openapi::jiff::fmt::rfc2822;
use k8s_openapi::jiff::tz::TimeZone;
use k8s_openapi::jiff::{Timestamp, civil};

/// Reads a time that needs neither a clock nor a table of zones.
pub fn exact(text: &str) -> Option<Timestamp> {
    let number = text.trim_start_matches('@');
    if let Ok(value) = number.parse::<f64>() {
        // Other lengths are rather zxids in decimal, and so is a number with an epoch in its upper
        // half.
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
    (text.parse::<Timestamp>())
        .or_else(|_| joined.parse())
        .or_else(|_| rfc2822::parse(text).map(|it| it.timestamp()))
        .or_else(|_| civil::DateTime::strptime("%a %b %e %T UTC %Y", text).and_then(of_date))
        .ok()
}

/// The names of the zone without an offset.
pub const UTC: [&str; 3] = ["UTC", "GMT", "utc"];
