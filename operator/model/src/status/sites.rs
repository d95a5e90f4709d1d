//! `status.sites`. Both sides judge a site by the same reports of its members: home has them from
//! the voters, and the site first hand.
//!
//! No message has a figure that changes under load, because each change of one is written to the
//! cluster at once.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use zoo::site::{HomeContact, MemberState, Progress, Reception, Visit};

use super::Now;
use crate::advice::{Advice, Cause, Remedy};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::sites::{Home, SiteSpec, SiteState, SiteStatus, ids_text};
use crate::crd::status::Finding;
use crate::observed::Observed;
use crate::wanted::valid_spec::ValidSpec;

/// The sites of a home, or a site itself.
pub(super) fn status(spec: &ValidSpec, observed: &Observed, now: Now) -> Vec<SiteStatus> {
    match observed.home() {
        Some(home) => vec![at_site(spec, observed, home, now)],
        None => Vec::from_iter(spec.sites.iter().map(|it| at_home(spec, observed, it, now))),
    }
}

/// The column of `kubectl get`.
pub(super) fn column(sites: &[SiteStatus]) -> Option<String> {
    let each = sites
        .iter()
        .map(|it| format!("{}: {}", it.name, it.figures()));
    each.reduce(|all, one| format!("{all}; {one}"))
}

/// Adds the condition about sites in trouble. At a site, it also explains why no client that writes
/// can connect.
pub(super) fn amend(observed: &Observed, sites: &[SiteStatus], facts: &mut Vec<Finding>) {
    let voters = observed.known().into_iter().flat_map(|it| it.voters());
    let holds = |id| Some(observed.members.get(&id)?.answer.as_ref()?.holds_writes);
    let held = Vec::from_iter(voters.map(holds));
    if held.contains(&Some(true)) {
        let reason = match held.iter().all(|it| *it == Some(true)) {
            true => "ByAllVoters",
            false => "BySomeVoters",
        };
        let words = "writes are refused, because of holdWrites or a promoted site";
        facts.push((WRITES_HELD, true, reason, words.into()));
    }
    let troubled = || sites.iter().filter(|it| it.state.is_trouble());
    let Some(first) = troubled().next() else {
        return;
    };
    let reason = match first.state {
        SiteState::Behind => "SiteBehind",
        SiteState::NotFollowing => CATCHING_UP,
        SiteState::NeedsSecret => "SiteNeedsSecret",
        SiteState::Promoted => "SitePromoted",
        SiteState::NoContact | SiteState::InSync | SiteState::Waiting => "SiteNoContact",
    };
    let words = Vec::from_iter(troubled().map(finding)).join("; ");
    for fact in facts.iter_mut().filter(|_| observed.home().is_some()) {
        if let ("Available", false, "NoLeader", _) = fact {
            *fact = ("Available", false, reason, words.clone());
        }
    }
    facts.push((SITE_TROUBLE, true, reason, words));
}

pub(super) fn advice(sites: &[SiteStatus]) -> impl Iterator<Item = Advice> {
    sites.iter().filter_map(|site| {
        let (cause, remedy) = match site.state {
            SiteState::InSync | SiteState::Waiting => return None,
            SiteState::NeedsSecret => (Cause::SiteNeedsSecret, Remedy::CopySecret),
            SiteState::NoContact | SiteState::Behind => (Cause::SiteBehind, Remedy::CheckLink),
            SiteState::NotFollowing | SiteState::Promoted => (Cause::SiteBehind, Remedy::ReadLogs),
        };
        let advice = Advice::new(cause, finding(site)).about(&site.secret_name);
        let advice = advice.offer(&[remedy]);
        Some(match site.message.as_str() {
            SILENT_AT_HOME => {
                advice.note("if it is gone or has no members, remove it from spec.sites")
            }
            SILENT_AND_OUTDATED => advice.note(
                "a member must run there to report it; otherwise remove the site from spec.sites",
            ),
            REFUSING => advice.note(&format!(
                "to keep the site's data, export it, or stop home and promote the site. {DISCARD}"
            )),
            OTHER_IDS | FOREIGN => advice.note(&format!(
                "if the Secret is right, export what you need of the site's data. {DISCARD}"
            )),
            _ => advice,
        })
    })
}

/// Clears the fields that change all the time.
pub(super) fn drop_progress(status: &mut ZooKeeperEnsembleStatus) {
    status.summary.sites = None;
    for site in &mut status.sites {
        (site.lag, site.last_contact, site.complete_until) = (None, None, None);
    }
}

fn finding(site: &SiteStatus) -> String {
    format!("site {}: {}", site.name, site.message)
}

/// One member's last report.
#[derive(Clone, Copy)]
struct Reading {
    /// The time since the contact.
    age: Duration,
    /// Its progress, as of now.
    progress: Progress,
}

impl Reading {
    /// What home makes of a report of this age. A member that has fallen silent is cut off,
    /// whatever it was doing then, unless it has said that it stops.
    fn second_hand(mut progress: Progress, age_ms: u64) -> Self {
        let age = Duration::from_millis(age_ms);
        progress.behind_ms = progress.behind_ms.saturating_add(age_ms);
        if age > TIME_LIMIT && progress.state != MemberState::Leaving {
            progress.state = MemberState::CutOff;
        }
        Self { age, progress }
    }

    /// True if the member gives its clients old data.
    fn is_outdated(&self) -> bool {
        let is_old = Duration::from_millis(self.progress.behind_ms) > TIME_LIMIT;
        match self.progress.state {
            MemberState::Refusing => true,
            MemberState::InSync | MemberState::Behind | MemberState::CutOff => is_old,
            MemberState::Joining | MemberState::Leaving | MemberState::Promoted => false,
        }
    }
}

fn at_home(spec: &ValidSpec, observed: &Observed, site: &SiteSpec, now: Now) -> SiteStatus {
    let visits = last_visits(observed, &site.name);
    let reading = |visit: &&Visit| Reading::second_hand(visit.hello.progress, visit.age_ms);
    let before = observed.sites.record(&site.name);
    let mut status = SiteStatus {
        name: site.name.clone(),
        secret_name: site.secret_name(&spec.name),
        address: observed.sites.address_of_edition(site),
        ids: spec.site_ids.get(&site.name).map(ids_text),
        ..measured(before, &Vec::from_iter(visits.iter().map(reading)), now)
    };
    let wanted = observed.admission(&site.name).map(|it| &it.edition);
    let current = visits.iter().filter(|it| reading(it).age <= TIME_LIMIT);
    // One member with an old Secret is enough to hold up a change of the CA.
    let oldest = current
        .clone()
        .map(|it| &it.hello.edition)
        .max_by_key(|it| Some(*it) != wanted);
    status.edition = oldest.cloned().or(status.edition);
    let is_outdated = status.edition.is_some() && status.edition.as_ref() != wanted;
    let ids = spec.site_ids.get(&site.name);
    let has_new_id = |it: &&Visit| ids.is_some_and(|ids| ids.contains(&it.hello.id));
    let has_moved =
        status.state == SiteState::InSync && !is_outdated && current.clone().all(has_new_id);
    let former = spec.former_ids_of(&site.name).filter(|_| !has_moved);
    status.former_ids = former.map(ids_text).collect();
    let (state, words) = match status.state {
        _ if observed.is_promoted(site) => (SiteState::Promoted, PROMOTED),
        _ if spec.suspended => (SiteState::Waiting, "home is suspended"),
        _ if status.ids.is_none() => (SiteState::Waiting, NO_IDS),
        _ if status.address.is_none() => (SiteState::Waiting, NO_ADDRESS),
        SiteState::Waiting => (
            SiteState::Waiting,
            "it has never called; copy its Secret there",
        ),
        SiteState::NoContact if is_outdated => (SiteState::NeedsSecret, SILENT_AND_OUTDATED),
        SiteState::NoContact => (SiteState::NoContact, SILENT_AT_HOME),
        SiteState::InSync if is_outdated => (SiteState::NeedsSecret, OUTDATED),
        _ => return status,
    };
    (status.state, status.message) = (state, words.into());
    status
}

/// The newest line of each member of a site, whichever server has it.
fn last_visits<'a>(observed: &'a Observed, site: &str) -> Vec<&'a Visit> {
    let answers = observed.members.values().flat_map(|it| &it.answer);
    let mut newest: BTreeMap<u8, &Visit> = BTreeMap::new();
    for visit in answers
        .flat_map(|it| &it.visits)
        .filter(|it| it.site == site)
    {
        let known = newest.entry(visit.hello.id).or_insert(visit);
        *known = std::cmp::min_by_key(*known, visit, |it| it.age_ms);
    }
    newest.into_values().collect()
}

fn at_site(spec: &ValidSpec, observed: &Observed, home: &Home, now: Now) -> SiteStatus {
    let contacts = observed.home_contacts();
    let reading = |it: HomeContact| Reading {
        age: it.age_ms.map_or(Duration::MAX, Duration::from_millis),
        progress: it.progress,
    };
    let readings = Vec::from_iter(contacts.clone().map(reading));
    let secret = observed
        .standby()
        .and_then(|it| it.record.secret_name.clone());
    // A site asks its members itself, so it need not go by the record while none answers.
    let before = observed.sites.record(&home.site).map(|it| SiteStatus {
        state: SiteState::Waiting,
        ..it.clone()
    });
    let mut status = SiteStatus {
        name: home.site.clone(),
        secret_name: secret.unwrap_or_default(),
        address: Some(home.address.clone()),
        ids: Some(home.ids.clone()),
        edition: Some(home.edition.clone()),
        ..measured(before.as_ref(), &readings, now)
    };
    let has = |reception| contacts.clone().any(|it| it.reply.reception == reception);
    let ids = observed.ids_for_members(spec.follow.as_ref());
    let has_admitted_id = observed.members.keys().any(|id| ids.contains(&id.0));
    let is_idle = spec.suspended || spec.voters.replicas + spec.observers.replicas == 0;
    let (state, words) = match (status.state, &spec.secret_problem) {
        _ if is_idle => (SiteState::Waiting, "no member is meant to run"),
        (state, _) if state != SiteState::InSync && observed.has_foreign_home() => {
            (SiteState::NeedsSecret, FOREIGN)
        }
        _ if has(Reception::Refused) && !has_admitted_id => (SiteState::NotFollowing, OTHER_IDS),
        _ if has(Reception::Refused) => (SiteState::NeedsSecret, REFUSED),
        _ if has(Reception::Untrusted) => (SiteState::NeedsSecret, UNTRUSTED),
        (SiteState::NotFollowing, _) if has(Reception::Busy) => (SiteState::NoContact, NO_LEADER),
        (SiteState::Waiting | SiteState::NotFollowing, _) if has(Reception::Unreachable) => {
            (SiteState::NoContact, SILENT)
        }
        (SiteState::InSync, Some(problem)) => (SiteState::NeedsSecret, problem.as_str()),
        (SiteState::InSync, None) if has(Reception::Outdated) => (SiteState::NeedsSecret, OUTDATED),
        _ => return status,
    };
    (status.state, status.message) = (state, words.into());
    status
}

/// The figures of a site, and the state that follows from them alone.
fn measured(before: Option<&SiteStatus>, readings: &[Reading], now: Now) -> SiteStatus {
    let before = before.cloned().unwrap_or_default();
    let ago = |time: Duration| Now::from_second(now.checked_sub(time).ok()?.as_second()).ok();
    let heard = readings.iter().filter_map(|it| ago(it.age)).max().map(Time);
    let last_contact = heard.max(before.last_contact.clone());
    let current = || {
        readings
            .iter()
            .filter(|it| it.age <= TIME_LIMIT)
            .map(|it| it.progress)
    };
    // A member that is still loading its first snapshot holds back nobody's reads.
    let serving = || current().filter(|it| it.serves);
    let behind = serving()
        .map(|it| Duration::from_millis(it.behind_ms))
        .max();
    // Servers forget at a restart, and the record is only written now and then.
    let is_unknown = readings.is_empty() && last_contact >= ago(TIME_LIMIT + RECORD_AGE).map(Time);
    let refuses = current().any(|it| it.state == MemberState::Refusing);
    let has_outdated = readings.iter().any(Reading::is_outdated);
    let (state, words) = match behind {
        _ if last_contact.is_none() => (SiteState::Waiting, "it has not reached home yet"),
        _ if is_unknown && before.state == SiteState::InSync => return before,
        None if current().next().is_none() => (SiteState::NoContact, SILENT),
        None if refuses => (SiteState::NotFollowing, REFUSING),
        None => (SiteState::NotFollowing, NOT_FOLLOWING),
        Some(behind) if behind > TIME_LIMIT => (SiteState::Behind, BEHIND),
        Some(_) if has_outdated => (SiteState::Behind, SOME_BEHIND),
        Some(_) => (SiteState::InSync, "it serves, and keeps up"),
    };
    SiteStatus {
        state,
        message: words.into(),
        members: serving().count() as i32,
        lag: serving()
            .map(|it| i64::try_from(it.lag).unwrap_or(i64::MAX))
            .max(),
        last_contact,
        complete_until: behind
            .filter(|_| words != SOME_BEHIND)
            .and_then(ago)
            .map(Time)
            .or(before.complete_until.clone()),
        ..before
    }
}

pub(super) const SITE_TROUBLE: &str = "SiteTrouble";
pub(super) const WRITES_HELD: &str = "WritesHeld";
pub(super) const CATCHING_UP: &str = "SiteNotFollowing";
/// Members report every second, and need a few to find another voter.
const TIME_LIMIT: Duration = Duration::from_secs(15);
const RECORD_AGE: Duration = Duration::from_secs(super::PROGRESS_EVERY_S as u64);
const SILENT: &str = "its members and home do not hear each other";
const SILENT_AT_HOME: &str = "home does not hear its members";
const SOME_BEHIND: &str =
    "some of its members are cut off or catching up, and have old data; the others keep up";
const REFUSING: &str =
    "home lacks writes that its members have, so they keep them, and do not follow";
const OTHER_IDS: &str = "its Secret has other server ids than its members, so they keep their data";
const FOREIGN: &str = "its Secret leads to another ensemble than the one that its data is from, so its members keep that";
const PROMOTED: &str = "it was promoted, and takes writes of its own";
const DISCARD: &str = "To discard it, remove follow.allowPromotion, and scale the site to 0 and back with \
    storage.whenScaledDown: Delete";
const NO_LEADER: &str = "home has no leader";
const BEHIND: &str =
    "its data is more than 15 s old, because the link or its members are slower than the writes";
const NOT_FOLLOWING: &str =
    "its members reach home, but none serves: they are catching up, or home has lost data";
const OUTDATED: &str = "it still works, but home has a newer Secret for it";
const SILENT_AND_OUTDATED: &str = "it is not heard, and home has a newer Secret for it";
const REFUSED: &str = "home refuses it, because it was removed there, or has another Secret";
const UNTRUSTED: &str = "it does not trust home's certificate, because home has another CA";
const NO_ADDRESS: &str =
    "its Secret waits for an address; the load balancer has none yet, and spec.sites names none";
const NO_IDS: &str = "no range of server ids is free for it; lower its maxMembers";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn home_takes_a_silent_member_for_outdated_unless_it_has_left() {
        use MemberState::{InSync, Joining, Leaving};
        for (state, is_outdated) in [(InSync, true), (Joining, true), (Leaving, false)] {
            let progress = Progress {
                serves: state == InSync,
                lag: 0,
                behind_ms: 0,
                state,
            };
            let after = |ms| Reading::second_hand(progress, ms).is_outdated();
            assert_eq!((after(1000), after(16_000)), (false, is_outdated));
        }
    }
}
