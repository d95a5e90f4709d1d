//! The forms of a time that mean the same on every machine. Manifests and `zke` both take them.

use k8s_openapi::jiff::Timestamp;

/// Reads a time that needs neither a clock nor a table of zones.
pub fn exact(text: &str) -> Option<Timestamp> {
    if let Ok(value) = text.parse::<f64>() {
        // Other lengths are rather zxids in decimal, and so is a number with an epoch in its upper
        // half.
        return match text.find('.').unwrap_or(text.len()) {
            10 if value < f64::from(u32::MAX) => {
                Timestamp::from_millisecond((value * 1e3).round() as i64).ok()
            }
            13 => Timestamp::from_millisecond(value as i64).ok(),
            _ => None,
        };
    }
    // People put a space before the zone, and RFC 3339 has none.
    let joined = text
        .replace(" UTC", "Z")
        .replace(" +", "+")
        .replace(" -", "-");
    joined.parse().ok()
}
