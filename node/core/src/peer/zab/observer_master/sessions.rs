//! Keeps the sessions of an observer's clients alive: see "Behind an observer master" in
//! docs/internals/guarantees.md.
//!
//! A leader waits for a silent learner before it ends the sessions of that learner's clients. But
//! it cannot see that an observer behind an observer master is silent. So the master names a
//! session in its reports until the observer has shown that the client is gone.

use std::collections::{BTreeMap, BTreeSet};

use super::ObserverMaster;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::LinkId;
use crate::proto::data::SessionTimeout;
use crate::zxid::{SessionId, Time};

/// The sessions that one observer may still have. Empty if the leader grants no leases.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    /// When each ends if its client stays silent, and its timeout. A report names only what is left
    /// of that, so this is the most that any has named.
    due: BTreeMap<SessionId, (Time, i32)>,
    by_time: BTreeSet<(Time, SessionId)>,
    /// When the observer named the clients that have stayed with it during an election.
    first_report: Option<Time>,
}

impl Sessions {
    /// The argument for [`ping`](crate::peer::zab::learner_link::LearnerLink::ping) with which the
    /// observer's lease begins no later than the follower's. It gets none before the leader has
    /// confirmed a report that holds its first one.
    pub(super) fn followed_at(&self, core: &PeerCore) -> Time {
        let (lease, beat_ms) = (core.leader_heard_at, core.timing.beat_ms());
        match self.first_report {
            Some(at) if at.after(beat_ms) < lease => Time(lease.0.saturating_sub(2 * beat_ms)),
            _ => Time(0),
        }
    }

    /// Gives the clients of a lost observer their full timeouts to find another server. The leader
    /// allows none more than that, and a site's none more than its late reports would get.
    fn abandon(self, now: Time, link: LinkId) -> impl Iterator<Item = SessionTimeout> {
        self.due
            .into_iter()
            .map(move |(session, (due, timeout_ms))| {
                let left_ms = link
                    .report_deadline(due, timeout_ms)
                    .0
                    .saturating_sub(now.0);
                SessionTimeout {
                    session,
                    timeout_ms: i32::try_from(left_ms.max(1)).unwrap_or(i32::MAX),
                }
            })
    }

    fn extend(&mut self, now: Time, heard: SessionTimeout) {
        let (session, left_ms) = (heard.session, heard.timeout_ms);
        let until = now.after(u64::try_from(left_ms).unwrap_or(0));
        let (due, timeout_ms) = self.due.entry(session).or_insert((until, left_ms));
        *timeout_ms = left_ms.max(*timeout_ms);
        self.by_time.remove(&(*due, session));
        *due = until.max(*due);
        self.by_time.insert((*due, session));
    }

    /// Forgets the sessions that were due before this time.
    fn forget_before(&mut self, time: Time) {
        while let Some(&(_, session)) = self.by_time.first().filter(|(due, _)| *due < time) {
            self.by_time.pop_first();
            self.due.remove(&session);
        }
    }
}

impl ObserverMaster {
    /// Handles an observer's answer to a ping.
    pub(super) fn reported(&mut self, cx: &Context<'_>, link: LinkId, heard: Vec<SessionTimeout>) {
        heard.into_iter().for_each(|it| self.hear(cx.now, link, it));
        let Some(observer) = self.observers.get_mut(&link) else {
            return;
        };
        if observer.learner.is_first_report_next() {
            observer.sessions.first_report = Some(cx.now);
        }
        let timing = &cx.core.timing;
        observer.learner.answered_ping(cx.now, timing);
        // A learner collects the clients that it has heard at least every half tick, with its next
        // ping.
        let uncollected_ms = timing.tick_ms / 2 + timing.beat_ms();
        observer.sessions.forget_before(Time(
            observer.learner.asked_at.0.saturating_sub(uncollected_ms),
        ));
    }

    pub(super) fn hear(&mut self, now: Time, link: LinkId, heard: SessionTimeout) {
        self.heard.push(heard);
        if let Some(observer) = self.observers.get_mut(&link)
            && self.feature_level.is_extended()
        {
            observer.sessions.extend(now, heard);
        }
    }

    /// Adds the observers' sessions to the follower's answer to a ping. The least extension is
    /// enough for one that is overdue: the leader then waits for the next report.
    pub(crate) fn add_to_report(&mut self, now: Time, report: &mut Vec<SessionTimeout>) {
        report.append(&mut self.heard);
        for (link, sessions) in self.lost.drain(..) {
            report.extend(sessions.abandon(now, link));
        }
        for (link, observer) in &mut self.observers {
            let Sessions { due, by_time, .. } = &mut observer.sessions;
            let overdue = by_time.iter().take_while(|(at, _)| *at <= now);
            for (at, session) in Vec::from_iter(overdue.copied()) {
                if now < link.report_deadline(at, due[&session].1) {
                    let timeout_ms = 1;
                    report.push(SessionTimeout {
                        session,
                        timeout_ms,
                    });
                } else {
                    by_time.remove(&(at, session));
                    due.remove(&session);
                }
            }
        }
    }
}
