//! What a server knows about sites: at home, who may call and who has; at a site, how far home is
//! ahead. It only keeps the facts. `net/sites` makes and takes the calls.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use node_core::zxid::Zxid;
use zoo::home::Household;
use zoo::site::{Admission, Hello, HomeContact, MemberState, Progress, Reception, Reply, Visit};

use crate::status::{Stage, Status};

/// The last line of each member of a site, by its server id.
#[derive(Debug, Default)]
pub(crate) struct Visits(BTreeMap<u8, (Instant, Admission, Hello)>);

impl Visits {
    /// Returns true if it is news of a promotion.
    pub(crate) fn note(&mut self, now: Instant, site: &Admission, hello: Hello) -> bool {
        let is_news = is_promoted(&hello);
        let before = self.0.insert(hello.id, (now, site.clone(), hello));
        is_news && !before.is_some_and(|(.., it)| is_promoted(&it))
    }

    /// True if a site that may succeed this ensemble has said that it is promoted.
    pub(crate) fn has_heir(&self, admitted: &[Admission]) -> bool {
        let mut promoted = self.0.values().filter(|(.., it)| is_promoted(it));
        promoted.any(|(_, site, _)| {
            let mut trusted = admitted.iter().filter(|it| it.may_succeed);
            trusted.any(|it| it.fingerprint == site.fingerprint)
        })
    }

    /// The lines for `srvr`. A key that is no longer admitted says nothing about its site.
    pub(crate) fn lines(&mut self, now: Instant, admitted: &[Admission]) -> String {
        self.0.retain(|_, (at, site, hello)| {
            (now - *at < VISIT_KEPT || is_promoted(hello))
                && admitted.iter().any(|it| it.fingerprint == site.fingerprint)
        });
        let line = |(at, site, hello): &(Instant, Admission, Hello)| {
            let visit = Visit {
                site: site.name.clone(),
                age_ms: millis(now - *at),
                hello: hello.clone(),
            };
            visit.to_string()
        };
        self.0.values().map(line).collect()
    }
}

fn is_promoted(hello: &Hello) -> bool {
    hello.progress.state == MemberState::Promoted
}

/// A site's view of its home.
#[derive(Debug)]
pub(crate) struct Home {
    reception: Reception,
    /// The last answer that admitted this server: its time, home's zxid, and the transactions that
    /// this server lacked.
    heard: Option<(Instant, Zxid, u64)>,
    /// Home's zxids that this server has yet to reach, each with its time.
    ahead: VecDeque<(Instant, Zxid)>,
    /// It has every write up to this time. Until home answers, that is only assumed of the start.
    complete_at: Instant,
    calls: usize,
    /// What home has last said about itself.
    pub(crate) household: Option<Household>,
}

impl Home {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            reception: Reception::Pending,
            heard: None,
            ahead: VecDeque::new(),
            complete_at: now,
            calls: 0,
            household: None,
        }
    }

    /// Counts a call, and returns its number.
    pub(crate) fn next_turn(&mut self) -> usize {
        self.calls += 1;
        self.calls
    }

    /// Notes the outcome of a call. Returns true if it differs from the last one.
    pub(crate) fn note(&mut self, now: Instant, reply: Reply, applied: Zxid) -> bool {
        if reply.reception.is_admitted() {
            let zxid = Zxid(reply.zxid.cast_signed());
            self.heard = Some((now, zxid, lag(applied, zxid)));
            // The oldest readings tell how far behind it is, so a full list gives up its newest.
            self.ahead.truncate(READINGS_MAX - 1);
            self.ahead.push_back((now, zxid));
            while let Some((at, _)) = self.ahead.pop_front_if(|(_, zxid)| *zxid <= applied) {
                self.complete_at = at;
            }
        }
        std::mem::replace(&mut self.reception, reply.reception) != reply.reception
    }

    pub(crate) fn contact(&self, now: Instant, own: Own) -> HomeContact {
        HomeContact {
            reply: Reply {
                reception: self.reception,
                zxid: self.heard.map_or(0, |(_, zxid, _)| zxid.0.cast_unsigned()),
            },
            age_ms: self.heard.map(|(at, ..)| millis(now - at)),
            progress: Progress {
                serves: own.serves,
                lag: self.heard.map_or(0, |(.., lag)| lag),
                behind_ms: millis(now - self.complete_at),
                state: self.state(own),
            },
        }
    }

    fn state(&self, own: Own) -> MemberState {
        match (own.serves, own.takes_readers) {
            _ if own.is_leaving => MemberState::Leaving,
            _ if own.refuses_source => MemberState::Refusing,
            (true, false) => MemberState::InSync,
            (false, false) => MemberState::Joining,
            (_, true) if self.reception.is_admitted() => MemberState::Behind,
            (_, true) => MemberState::CutOff,
        }
    }
}

/// The part of a server's status that decides its [`MemberState`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Own {
    serves: bool,
    takes_readers: bool,
    refuses_source: bool,
    is_leaving: bool,
}

impl From<&Status> for Own {
    fn from(status: &Status) -> Self {
        Self {
            serves: status.serving,
            takes_readers: status.takes_readers,
            refuses_source: status.refuses_source,
            is_leaving: status.stage != Stage::Running,
        }
    }
}

/// Across epochs it is a lower bound: nobody here knows where the older one has ended.
fn lag(own: Zxid, of_home: Zxid) -> u64 {
    let from = own.max(of_home.epoch().start());
    u64::try_from(of_home.0.saturating_sub(from.0)).unwrap_or(0)
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The operator records the last contact, so a server need only bridge the time until it asks.
const VISIT_KEPT: Duration = Duration::from_secs(600);
/// An hour of answers.
const READINGS_MAX: usize = 3600;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_behind_by_the_age_of_the_last_reading_that_it_has_reached() {
        let start = Instant::now();
        let mut home = Home::new(start);
        let (welcome, silence) = (Reception::Welcome, Reception::Unreachable);
        for (second, reception, zxid, applied, lag, behind_s) in [
            (1, welcome, 10, 10, 0, 0),
            (2, welcome, 20, 12, 8, 1),
            (3, welcome, 30, 14, 16, 2),
            (4, welcome, 40, 21, 19, 2),
            (9, silence, 0, 40, 19, 7),
            (10, welcome, 1 << 32 | 3, 40, 3, 6),
            (11, welcome, 1 << 32 | 3, 1 << 32 | 4, 0, 0),
        ] {
            let now = start + Duration::from_secs(second);
            home.note(now, Reply { reception, zxid }, Zxid(applied));
            let progress = home.contact(now, Own::default()).progress;
            let found = (progress.lag, progress.behind_ms);
            assert_eq!(found, (lag, behind_s * 1000), "after {second} s");
        }
    }
}
