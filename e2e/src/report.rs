//! Messages of a running test. They go straight to standard error, so that measurements are shown
//! even if the test passes.

use std::io::Write;
use std::time::Duration;

/// Prints a line and bypasses the test harness, which would capture it.
pub fn say(line: impl AsRef<str>) {
    // A closed standard error must not fail the test.
    let _ = writeln!(std::io::stderr().lock(), "    {}", line.as_ref());
}

/// Formats a duration in whole milliseconds.
#[must_use]
pub fn millis(duration: Duration) -> String {
    format!("{:.0} ms", duration.as_secs_f64() * 1000.0)
}

/// The median of `values`, or `None` if there are none.
#[must_use]
pub fn median<T: Copy + PartialOrd>(values: &[T]) -> Option<T> {
    let mut sorted = values.to_vec();
    sorted.sort_by(|a, b| a.partial_cmp(b).expect("no value is NaN"));
    sorted.get(sorted.len() / 2).copied()
}

/// `part` divided by `base`, or 0 if `base` is 0.
#[must_use]
pub fn ratio(part: f64, base: f64) -> f64 {
    if base > 0.0 { part / base } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_nothing_is_nothing() {
        assert_eq!(median::<u32>(&[]), None);
        assert_eq!(median(&[3, 1, 2]), Some(2));
    }
}
