//! Intervals, and how long another server may be silent before it counts as gone.

use crate::zxid::Time;

/// Every interval of the protocol, in milliseconds. [`Timing::default`] gives the reason for each
/// value.
#[derive(Clone, Debug)]
pub struct Timing {
    /// The unit of the two limits below ("tickTime").
    pub tick_ms: u64,
    /// Ticks within which a learner must connect and synchronize ("initLimit").
    pub init_limit: u32,
    /// The most ticks that leader or learner may be silent ("syncLimit").
    pub sync_limit: u32,
    /// The leader's ping interval, or half a tick if that is shorter. A server with a leader also
    /// checks the clock this often, to notice its own suspensions.
    pub ping_ms: u64,
    /// The shortest silence after which the leader or a quorum counts as gone; see [`Silence`].
    pub silence_min_ms: u64,
    /// How long an election with a quorum waits for a better vote while some voters have not voted.
    pub finalize_wait_ms: u64,
    /// How long votes must be unchanged before this server gives up a candidate without a quorum
    /// for one that may get it.
    pub give_up_ms: u64,
    /// How long this server does not vote for a leader that it lost or a candidate that it gave up.
    pub avoid_ms: u64,
    /// The first interval for resending votes; it doubles each time.
    pub resend_min_ms: u64,
    /// The longest interval for resending votes.
    pub resend_max_ms: u64,
    /// The same for a server without a vote, which only asks who leads, and for one that cannot
    /// join the leader of others.
    pub ask_max_ms: u64,
    /// The pause between two attempts to connect to the leader.
    pub dial_pause_ms: u64,
    /// How long all attempts to connect may take together. Doubles with each leader in a row that
    /// never got to serve.
    pub connect_ms: u64,
    /// How long a leader waits for a quorum to connect. Doubles in the same way.
    pub discovery_ms: u64,
    /// How long to keep a learner that connects before this server is elected.
    pub early_learner_ms: u64,
    /// How long a resigning leader waits for its last proposals, and then how long it does not
    /// stand for election.
    pub resign_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            tick_ms: 2000,
            init_limit: 10,
            sync_limit: 5,
            // Five small packets a second to each learner have no measurable cost.
            ping_ms: 200,
            // That is six missing pings in a row. On a busy machine a process waits tens of
            // milliseconds for a core, not a second. And with an election of some 100 ms after it,
            // a hanging leader is replaced well within 2 s.
            silence_min_ms: 1200,
            // Apache's.
            finalize_wait_ms: 200,
            // A vote and its answer take a few milliseconds; this leaves room for busy servers.
            give_up_ms: 250,
            // Enough for several elections, so that the others can elect a leader without it. If it
            // is the only one that can lead, the ensemble soon tries it again.
            avoid_ms: 1500,
            // Apache's.
            resend_min_ms: 200,
            resend_max_ms: 60_000,
            // Nobody tells such a server that there is a leader, so it must keep asking until the
            // others have elected one.
            ask_max_ms: 1000,
            // Apache's.
            dial_pause_ms: 100,
            // A running leader accepts within milliseconds. Apache's opens its port only when it
            // knows that it is elected, up to 200 ms after the first of the others knows.
            connect_ms: 1000,
            // All its voters learn the result within some 200 ms of each other and connect at once.
            discovery_ms: 1500,
            early_learner_ms: 1000,
            resign_ms: 2000,
        }
    }
}

impl Timing {
    /// The defaults with a longer shortest silence (`minSilenceMs`). Where servers stall for
    /// longer, they also take longer to connect, so the timeouts for that grow alike.
    #[must_use]
    pub fn with_silence(silence_min_ms: u64) -> Self {
        let usual = Self {
            silence_min_ms,
            ..Self::default()
        };
        Self {
            connect_ms: usual.stretched(usual.connect_ms),
            discovery_ms: usual.stretched(usual.discovery_ms),
            early_learner_ms: usual.stretched(usual.early_learner_ms),
            ..usual
        }
    }

    /// A timeout of `ms`, raised by the same factor as the shortest silence.
    #[must_use]
    pub fn stretched(&self, ms: u64) -> u64 {
        ms * self.silence_min_ms / Self::default().silence_min_ms
    }

    pub(crate) fn init_ms(&self) -> u64 {
        self.tick_ms * u64::from(self.init_limit)
    }

    pub(crate) fn sync_ms(&self) -> u64 {
        self.tick_ms * u64::from(self.sync_limit)
    }

    /// The interval between a leader's pings.
    pub(crate) fn beat_ms(&self) -> u64 {
        self.ping_ms.min(self.tick_ms / 2).max(1)
    }

    /// The age at which a lease is late. A silent server is given up well before that, and by
    /// default a client with the shortest timeout is not let go yet.
    pub(crate) fn late_ms(&self) -> u64 {
        2 * self.silence_min_ms
    }

    /// `ms`, doubled for each setback, up to `init_ms`.
    pub(crate) fn doubled(&self, ms: u64, setbacks: u32) -> u64 {
        let factor = 1_u64 << setbacks.min(16);
        ms.saturating_mul(factor).min(self.init_ms())
    }
}

/// A server may be silent for this many times its longest recent gap between beats. A stall may
/// cost three beats.
const GAPS: u64 = 4;

/// How fast a long gap is forgotten: over some 16 beats.
const FORGET: u64 = 16;

/// Watches one server that sends beats (a leader's pings, a learner's answers) and decides when it
/// has been silent for too long. The limit adapts to its rhythm: Apache's leaders ping every half
/// tick, ours much more often, and a server that stalls now and then gets more time than one that
/// never does.
///
/// Time for which this process was suspended does not count as silence: see
/// [`extend_deadlines`](Self::extend_deadlines).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Silence {
    /// When the other server was last heard.
    heard_at: Time,
    /// The same, moved forward by any suspension since.
    quiet_since: Time,
    /// When its last beat came, also moved forward by suspensions.
    beat_at: Option<Time>,
    /// The longest recent gap between two beats; `None` before the second beat.
    gap_ms: Option<u64>,
    /// It cannot count as gone before this time. Set after a long suspension, to read first what
    /// has arrived meanwhile.
    not_before: Time,
}

impl Silence {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            heard_at: now,
            quiet_since: now,
            beat_at: None,
            gap_ms: None,
            not_before: now,
        }
    }

    /// It is known to send a beat this often, although none has come yet.
    pub(crate) fn expect(&mut self, now: Time, beat_ms: u64) {
        self.beat_at = Some(now);
        self.gap_ms = Some(beat_ms);
    }

    /// Any message came from it.
    pub(crate) fn heard(&mut self, now: Time) {
        self.heard_at = now;
        self.quiet_since = now;
    }

    /// It is alive, though its next beat may be held up. The gap so far counts already: on a
    /// congested link, one connection can get nothing for seconds while the others fill the queue.
    pub(crate) fn held_up(&mut self, now: Time) {
        self.heard(now);
        if let (Some(gap), Some(last)) = (&mut self.gap_ms, self.beat_at) {
            *gap = now.0.saturating_sub(last.0).max(*gap);
        }
    }

    /// It has said that it leaves out a beat. So the time since the last one is no gap.
    pub(crate) fn skip_beat(&mut self, now: Time) {
        self.beat_at = self.beat_at.map(|_| now);
    }

    /// A beat came. An extra one, requested between two regular beats, does not count for the gaps.
    pub(crate) fn beat(&mut self, now: Time, timing: &Timing) {
        self.heard(now);
        let is_extra = |last: Time| now < last.after(timing.beat_ms() / 2);
        if self.beat_at.is_some_and(is_extra) {
            return;
        }
        if let Some(last) = self.beat_at.replace(now) {
            let gap = now.0.saturating_sub(last.0);
            let longest = self.gap_ms.unwrap_or(gap);
            let faded = longest.saturating_sub(longest.saturating_sub(gap).div_ceil(FORGET));
            self.gap_ms = Some(gap.max(faded));
        }
    }

    /// This process was suspended for `ms`.
    pub(crate) fn extend_deadlines(&mut self, now: Time, ms: u64, timing: &Timing) {
        self.quiet_since = self.quiet_since.after(ms).min(now);
        self.beat_at = self.beat_at.map(|at| at.after(ms).min(now));
        if ms >= timing.silence_min_ms {
            self.not_before = now.after(2 * timing.beat_ms());
        }
    }

    /// When its last beat came, moved forward by any suspension since.
    pub(crate) fn last_beat(&self) -> Time {
        self.beat_at.unwrap_or(Time(0))
    }

    /// How long it may be silent before it counts as gone.
    fn limit_ms(&self, timing: &Timing) -> u64 {
        let longest = timing.sync_ms();
        self.gap_ms.map_or(longest, |gap| {
            (GAPS * gap).max(timing.silence_min_ms).min(longest)
        })
    }

    /// When it counts as gone unless it is heard first.
    pub(crate) fn ends_at(&self, timing: &Timing) -> Time {
        self.ends_after(self.limit_ms(timing))
    }

    /// When it has been silent for `ms` unless it is heard first.
    pub(crate) fn ends_after(&self, ms: u64) -> Time {
        self.quiet_since.after(ms).max(self.not_before)
    }

    /// When it was last heard.
    pub(crate) fn heard_at(&self) -> Time {
        self.heard_at
    }

    /// Until this time, it has certainly been heard recently. Suspensions do not extend this.
    pub(crate) fn fresh_until(&self, timing: &Timing) -> Time {
        self.heard_at.after(self.limit_ms(timing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit after the last of these beats.
    fn limit(beats: impl IntoIterator<Item = u64>) -> u64 {
        let mut silence = Silence::new(Time(0));
        let mut last = 0;
        for at in beats {
            silence.beat(Time(at), &Timing::default());
            last = at;
        }
        silence.ends_at(&Timing::default()).0 - last
    }

    #[test]
    fn a_server_that_was_not_heard_twice_gets_the_whole_limit() {
        assert_eq!(limit([]), 10_000);
        assert_eq!(limit([200]), 10_000);
    }

    #[test]
    fn who_pings_often_is_missed_soon_and_apaches_leader_later() {
        assert_eq!(limit((1..50).map(|n| n * 200)), 1200);
        assert_eq!(limit((1..50).map(|n| n * 1000)), 4000);
        assert_eq!(limit((1..50).map(|n| n * 5000)), 10_000);
    }

    #[test]
    fn who_stalls_gets_more_time_for_a_while() {
        let stalled = |after: u64| limit((1..10).chain(14..14 + after).map(|n| n * 200));
        assert_eq!(stalled(1), 4000);
        assert!((1500..3000).contains(&stalled(12)), "{}", stalled(12));
        assert_eq!(stalled(100), 1200);
    }

    #[test]
    fn who_is_held_up_gets_more_time_before_its_next_beat_arrives() {
        let timing = Timing::default();
        let mut silence = Silence::new(Time(0));
        (1..=5).for_each(|n| silence.beat(Time(n * 200), &timing));
        silence.held_up(Time(1250));
        assert_eq!(silence.ends_at(&timing), Time(1250 + 1200));
        silence.held_up(Time(2000));
        assert_eq!(silence.ends_at(&timing), Time(2000 + 4000));
    }

    #[test]
    fn an_own_pause_is_not_the_others_silence() {
        let timing = Timing::default();
        let mut silence = Silence::new(Time(0));
        (1..10).for_each(|n| silence.beat(Time(n * 200), &timing));
        // Suspended from 2,900 (100 ms before the limit) until 10,000.
        silence.extend_deadlines(Time(10_000), 7_100, &timing);
        assert_eq!(silence.ends_at(&timing), Time(10_400));
        assert_eq!(silence.fresh_until(&timing), Time(3_000));
        // A beat that arrived meanwhile does not count as a gap of seven seconds.
        silence.beat(Time(10_001), &timing);
        assert_eq!(silence.ends_at(&timing), Time(10_001 + 4 * 1101));
    }
}
