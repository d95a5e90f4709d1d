//! What every display says about an ensemble. A status only tells how things were when it was
//! written, so the verdict also depends on the time.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde::Serialize;

use super::Now;
use super::availability::UNREACHABLE;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::Health;

/// The state of an ensemble, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// `Unknown` if the status is stale.
    pub health: Health,
    /// The reason in one word.
    pub reason: String,
    /// The same for a title.
    pub headline: String,
    /// The same in a sentence.
    pub message: String,
    /// The seconds since the members were observed, if they ever were.
    pub age_seconds: Option<i64>,
}

impl Verdict {
    /// The verdict on a status at this time.
    pub fn of(status: &ZooKeeperEnsembleStatus, now: Now) -> Self {
        let summary = &status.summary;
        let observed = status.observed_at.as_ref();
        let age_seconds = observed.map(|it| (now.as_second() - it.0.as_second()).max(0));
        let (health, headline) = match summary.health {
            Health::Healthy => (Health::Healthy, "All members serve".into()),
            Health::Down if let Some(words) = lost_quorum(status) => (Health::Down, words),
            Health::Progressing if let Some(words) = broken_member(status) => {
                (Health::Warning, words)
            }
            health => (health, spaced(&summary.reason)),
        };
        let verdict = Self {
            health,
            reason: summary.reason.clone(),
            headline,
            message: summary.message.clone(),
            age_seconds,
        };
        // The other two claim nothing about members that run.
        let can_age = !matches!(health, Health::Suspended | Health::Unknown);
        match age_seconds.filter(|age| can_age && *age > STALE_AFTER_S) {
            Some(age) => verdict.outdated(&format!(
                "no operator has looked for {age} s; check that it runs"
            )),
            None => verdict,
        }
    }

    /// The verdict if the status is known not to be kept, for this reason.
    #[must_use]
    pub fn outdated(self, why: &str) -> Self {
        Self {
            health: Health::Unknown,
            message: format!("{why}. It has last said {}", self.reason),
            reason: STALE.into(),
            headline: "Unknown".into(),
            ..self
        }
    }

    /// True if nobody keeps the status.
    pub fn is_stale(&self) -> bool {
        self.reason == STALE
    }
}

/// The conditions that are not as they should be, without those that only repeat the plan.
pub fn problems(status: &ZooKeeperEnsembleStatus) -> impl Iterator<Item = &Condition> {
    let all = status.conditions.iter();
    all.filter(|it| match it.type_.as_str() {
        "Ready" | "Reconciling" | "ScaleAllowed" | "Standby" => false,
        "Available" | "ConfigInSync" | "BackedUp" => it.status == "False",
        _ => it.status == "True",
    })
}

/// Tells a lost quorum from an election, in which enough voters answer.
fn lost_quorum(status: &ZooKeeperEnsembleStatus) -> Option<String> {
    let voters = &status.membership.as_ref()?.voters;
    let members = status.members.iter().filter(|it| voters.contains(&it.id));
    let answering = members.filter(|it| ["leader", "follower", "electing"].contains(&&*it.state));
    let (all, needed) = (voters.len(), voters.len() / 2 + 1);
    (answering.count() < needed).then(|| format!("No quorum: {needed} of {all} voters are needed"))
}

fn broken_member(status: &ZooKeeperEnsembleStatus) -> Option<String> {
    let mut members = status.members.iter();
    let member = members.find(|it| [UNREACHABLE, "failed"].contains(&&*it.state))?;
    Some(match member.state.as_str() {
        UNREACHABLE => format!("Member {} is unreachable", member.id),
        _ => format!("Member {} has failed", member.id),
    })
}

/// `NotBackedUp` becomes `Not backed up`.
fn spaced(reason: &str) -> String {
    let mut letters = reason.chars();
    let mut words = String::from_iter(letters.next());
    for letter in letters {
        words.extend(letter.is_uppercase().then_some(' '));
        words.extend(letter.to_lowercase());
    }
    words
}

/// An operator writes the status every 30 s. One write may be late, and clocks may differ.
pub const STALE_AFTER_S: i64 = 75;
const STALE: &str = "Stale";

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn verdict(health: &str, states: [&str; 3], age: i64) -> (Health, String) {
        let members = (1..)
            .zip(states)
            .map(|(id, state)| crate::crd::status::MemberStatus {
                id,
                state: state.into(),
                ..Default::default()
            });
        let status = serde_json::from_value(json!({
            "observedAt": "1970-01-01T00:00:00Z",
            "summary": {"health": health, "reason": "NoLeader"},
            "membership": {"voters": [1, 2, 3]},
            "members": Vec::from_iter(members),
        }));
        let it = Verdict::of(&status.unwrap(), Now::from_second(age).unwrap());
        (it.health, it.headline)
    }

    #[test]
    fn nothing_stale_is_green_and_an_election_is_no_lost_quorum() {
        let serving = ["leader", "follower", "follower"];
        assert_eq!(verdict("Healthy", serving, 40).0, Health::Healthy);
        assert_eq!(verdict("Healthy", serving, 80).0, Health::Unknown);
        assert_eq!(verdict("Down", ["electing"; 3], 0).1, "No leader");
        let alone = verdict("Down", ["electing", "unreachable", "failed"], 0);
        assert_eq!(alone.1, "No quorum: 2 of 3 voters are needed");
        let hung = verdict("Progressing", ["leader", "follower", "unreachable"], 0);
        assert_eq!(hung, (Health::Warning, "Member 3 is unreachable".into()));
    }
}
