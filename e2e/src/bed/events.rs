//! Reads and judges the output of one of the bed's programs. `e2e/bed/README.md` describes the
//! events.

use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};

use super::table::Figures;

/// The events of each client, with their Unix time in milliseconds.
#[derive(Debug)]
pub(crate) struct Log(Vec<Vec<(u64, Event)>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Connected,
    Expired,
    Gone,
    Waited { ms: u64 },
    Versions { watched: u64, read: u64 },
}

impl Log {
    /// Reads the events among `lines`. The other lines come from the library.
    pub(crate) fn parse<'a>(clients: usize, lines: impl Iterator<Item = &'a str>) -> Result<Self> {
        let mut log = vec![Vec::new(); clients];
        for line in lines.filter_map(|line| line.strip_prefix("bed ")) {
            let (time, client, event) = event(line).with_context(|| format!("in {line:?}"))?;
            let events = log.get_mut(client);
            let events = events.with_context(|| format!("there is no client {client}"))?;
            events.push((time, event));
        }
        for events in &log {
            let connects = events.iter().any(|(_, event)| *event == Event::Connected);
            // The first report may overtake the library's news of the connection.
            ensure!(connects || events.len() < 3, "the beginning is missing");
        }
        Ok(Self(log))
    }

    /// True if every client has got something done at `time` or later.
    pub(crate) fn reaches(&self, time: u64) -> bool {
        self.0.iter().all(|events| last_success(events) >= time)
    }

    /// The figures of an interval. A client that has got nothing done since its end has waited
    /// until `now`.
    pub(crate) fn judge(&self, interval: &Range<u64>, now: u64) -> Figures {
        let judge = |events: &Vec<_>| judge(events, interval, now);
        self.0.iter().map(judge).sum()
    }
}

/// A time as the programs print it.
pub(crate) fn unix_ms(time: SystemTime) -> u64 {
    let elapsed = time.duration_since(UNIX_EPOCH);
    elapsed.expect("the clock is past 1970").as_millis() as u64
}

fn event(line: &str) -> Result<(u64, usize, Event)> {
    let words: Vec<&str> = line.split(' ').collect();
    let [time, client, event @ ..] = words.as_slice() else {
        bail!("the line is too short");
    };
    let event = match event {
        ["connected"] => Event::Connected,
        ["expired"] => Event::Expired,
        ["gone"] => Event::Gone,
        ["waited", ms] => Event::Waited { ms: ms.parse()? },
        ["versions", watched, read] => Event::Versions {
            watched: watched.parse()?,
            read: read.parse()?,
        },
        _ => bail!("the event is unknown"),
    };
    Ok((time.parse()?, client.parse()?, event))
}

fn last_success(events: &[(u64, Event)]) -> u64 {
    let succeeds = |event: &Event| matches!(event, Event::Waited { .. } | Event::Versions { .. });
    let last = events.iter().rfind(|(_, event)| succeeds(event));
    last.map_or(0, |(time, _)| *time)
}

fn judge(events: &[(u64, Event)], interval: &Range<u64>, now: u64) -> Figures {
    let mut figures = Figures {
        clients: 1,
        ..Figures::default()
    };
    let last = last_success(events);
    let mut longest_ms = if last < interval.end { now - last } else { 0 };
    let (mut connections, mut outdated) = (0, (0, 0));
    for &(time, event) in events {
        let inside = usize::from(interval.contains(&time));
        match event {
            Event::Connected => {
                figures.reconnects += inside.min(connections);
                connections += 1;
            }
            Event::Expired => figures.expired += inside,
            Event::Gone => figures.nodes_gone += inside,
            Event::Waited { ms } if time >= interval.start && time - ms < interval.end => {
                longest_ms = longest_ms.max(ms);
            }
            Event::Versions { watched, read } if read > watched => {
                let before = if outdated.0 == watched { outdated.1 } else { 0 };
                outdated = (watched, before + 1);
                figures.watches_lost += inside * usize::from(before + 1 == REPORTS_UNHEARD);
            }
            Event::Waited { .. } | Event::Versions { .. } => {}
        }
    }
    figures.longest_wait = Duration::from_millis(longest_ms);
    figures
}

/// A watch is lost if this many reports show a change that it has not announced. One report proves
/// nothing, because libraries deliver watches on another thread.
const REPORTS_UNHEARD: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(events: &str, interval: Range<u64>) -> Figures {
        let text = format!("bed 0 0 connected\na library's line\n{events}");
        let log = Log::parse(1, text.lines()).unwrap();
        log.judge(&interval, 20_000)
    }

    #[test]
    fn a_wait_counts_where_it_overlaps_and_an_open_one_until_now() {
        let events = "bed 5000 0 waited 3000\nbed 9000 0 versions 1 1";
        let wait = |interval| judged(events, interval).longest_wait.as_millis();
        let intervals = [0..2000, 0..2001, 5000..6000, 5001..9000, 5001..9001];
        assert_eq!(intervals.map(wait), [0, 3000, 3000, 0, 11_000]);
    }

    #[test]
    fn a_late_watch_is_not_lost_and_a_lost_one_counts_once() {
        let lost = |versions: &[&str]| {
            let lines = versions.iter().map(|it| format!("bed 1 0 versions {it}"));
            judged(&lines.collect::<Vec<_>>().join("\n"), 0..2).watches_lost
        };
        assert_eq!(lost(&["1 2", "1 3", "3 4", "4 5", "5 5", "5 5", "5 5"]), 0);
        assert_eq!(lost(&["1 2", "1 3", "1 4", "1 5", "1 6"]), 1);
    }

    #[test]
    fn only_events_of_the_interval_count_and_the_first_connection_is_no_reconnect() {
        let events = "bed 5 0 expired\nbed 6 0 connected\nbed 7 0 gone\nbed 9 0 expired";
        let figures = judged(events, 0..9);
        let counts = (figures.expired, figures.nodes_gone, figures.reconnects);
        assert_eq!(counts, (1, 1, 1));
    }

    #[test]
    fn a_garbled_or_rotated_log_is_refused() {
        assert!(Log::parse(1, ["bed 1 0 sings"].into_iter()).is_err());
        assert!(Log::parse(1, ["bed 1 1 gone"].into_iter()).is_err());
        assert!(Log::parse(1, ["bed 1 0 versions 1 1"; 3].into_iter()).is_err());
    }
}
