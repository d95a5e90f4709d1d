//! What the bed's pods have printed. A busy kubelet needs minutes to send all of it, so each read
//! asks only for the end.

use std::collections::HashSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;

/// The lines that have been read so far.
#[derive(Debug, Default)]
pub(super) struct Output {
    lines: Vec<(Timestamp, String)>,
    /// No line before this time is missing. It is a whole second, because the API drops fractions.
    complete_before: Timestamp,
}

impl Output {
    /// Adds the new lines, and returns all. `logs` runs `kubectl logs` with the given options. Each
    /// line begins with its pod.
    pub(super) fn read(
        &mut self,
        now: Timestamp,
        logs: impl FnOnce(&[&str]) -> Result<String>,
    ) -> Result<String> {
        let since = format!("--since-time={}", self.complete_before);
        let new = logs(&["--prefix", "--timestamps", "--tail=-1", &since])?;
        let parse = |line| split_off_time(line).with_context(|| format!("no time in {line:?}"));
        let new: Vec<_> = new.lines().map(parse).collect::<Result<_>>()?;
        // The kubelet sends only the newest file of a log. Without the overlap, lines after it may
        // be missing, too.
        let arrived: HashSet<_> = new.iter().collect();
        for old in self
            .lines
            .iter()
            .filter(|(time, _)| *time >= self.complete_before)
        {
            ensure!(
                arrived.contains(old),
                "a log was rotated or its pod is gone: {old:?} is missing"
            );
        }
        self.lines.retain(|(time, _)| *time < self.complete_before);
        self.lines.extend(new);
        self.complete_before = Timestamp::from_second((now - UNDER_WAY).as_second())?;
        Ok(self.lines.iter().map(|(_, line)| line.as_str()).collect())
    }
}

fn split_off_time(line: &str) -> Option<(Timestamp, String)> {
    let (pod, rest) = line.split_once(' ')?;
    let (time, text) = rest.split_once(' ').unwrap_or((rest, ""));
    Some((time.parse().ok()?, format!("{pod} {text}\n")))
}

/// The runtime stamps a line before it writes it, so the lines of this last stretch are read again.
const UNDER_WAY: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_reads_give_each_line_once_and_a_gap_is_refused() {
        let at = |ms| Timestamp::from_millisecond(ms).unwrap();
        let printed = |times: &[i64]| {
            Ok(times
                .iter()
                .map(|ms| format!("[a] {} {ms}\n", at(*ms)))
                .collect())
        };
        let mut output = Output::default();
        output.read(at(15_500), |_| printed(&[4999, 5000])).unwrap();
        assert!(output.read(at(20_000), |_| printed(&[15_400])).is_err());
        let all = output.read(at(30_000), |options| {
            assert!(options.contains(&"--since-time=1970-01-01T00:00:05Z"));
            printed(&[5000, 15_400])
        });
        assert_eq!(all.unwrap(), "[a] 4999\n[a] 5000\n[a] 15400\n");
    }
}
