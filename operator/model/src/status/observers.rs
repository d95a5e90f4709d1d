//! Sums up many observers in a line, and names those that stand out. `kubectl describe`, `zke`, the
//! page and `local` all show this.
//!
//! It has no figure that changes under load, because each change of the summary is written to the
//! cluster at once.

use std::collections::BTreeMap;

use crate::crd::status::{MemberStatus, NotableObserver, ObserversOverview};
use crate::membership::Role;
use crate::observed::LAG_MAX;

/// `None` if the observers are few enough to be listed.
pub(super) fn overview(members: &[MemberStatus]) -> Option<ObserversOverview> {
    let role = Role::Observer.to_string();
    let is_observer = |it: &&MemberStatus| it.role == role;
    if members.iter().filter(is_observer).count() <= LISTED_MAX {
        return None;
    }
    let observers = || members.iter().filter(is_observer);
    let state = |it: &'_ MemberStatus| match it.state.as_str() {
        SERVES => "serving".to_owned(),
        other => other.to_owned(),
    };
    let zones = observers().filter_map(|it| Some(format!("in {}", it.zone.as_ref()?)));
    let counts = [counted(observers().map(state)), counted(zones)];
    let mut notable: Vec<_> = observers()
        .filter_map(|it| Some((notice(it)?, it.id)))
        .collect();
    notable.sort();
    let named = notable.iter().take(NAMED_MAX);
    Some(ObserversOverview {
        summary: Vec::from_iter(counts.into_iter().flatten()).join("; "),
        notable: Vec::from_iter(named.map(|((_, why), id)| NotableObserver {
            id: *id,
            why: why.clone(),
        })),
        more_notable: notable.len().saturating_sub(NAMED_MAX) as i32,
    })
}

/// Why an observer stands out, after a rank that puts those first that need a person.
fn notice(member: &MemberStatus) -> Option<(u8, String)> {
    match member.state.as_str() {
        "retired" => None,
        _ if let Some(trouble) = &member.trouble => Some((0, trouble.clone())),
        SERVES if member.lag > Some(LAG_MAX.cast_signed()) => Some((1, "lags behind".into())),
        SERVES => (member.restarts > Some(0)).then(|| (3, "has restarted".into())),
        state => Some((2, state.into())),
    }
}

/// `97 serving, 3 starting`: the most frequent first.
fn counted(words: impl Iterator<Item = String>) -> Option<String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    words.for_each(|word| *counts.entry(word).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let parts = counts.iter().map(|(word, count)| format!("{count} {word}"));
    parts.reduce(|all, one| format!("{all}, {one}"))
}

const SERVES: &str = "observer";
/// With three or five voters, this many rows still fit on a terminal.
const LISTED_MAX: usize = 10;
const NAMED_MAX: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn observers(count: u32) -> Vec<MemberStatus> {
        let member = |id| MemberStatus {
            id,
            role: "observer".into(),
            state: SERVES.into(),
            zone: Some(["a", "b"][id as usize % 2].into()),
            ..MemberStatus::default()
        };
        (4..4 + count).map(member).collect()
    }

    #[test]
    fn a_few_observers_are_listed_and_not_summed_up() {
        assert_eq!(overview(&observers(10)), None);
    }

    #[test]
    fn those_that_need_a_person_are_named_first() {
        let mut all = observers(101);
        all[..4]
            .iter_mut()
            .for_each(|it| it.state = "starting".into());
        all[5].restarts = Some(1);
        all[6].state = "retired".into();
        all[50].lag = Some(1_000_000);
        (all[90].state, all[90].trouble) = ("failed".into(), Some("no node has room".into()));
        let overview = overview(&all).unwrap();
        assert_eq!(
            overview.summary,
            "95 serving, 4 starting, 1 failed, 1 retired; 51 in a, 50 in b"
        );
        let named = overview.notable.iter().map(|it| (it.id, it.why.as_str()));
        let first = [(94, "no node has room"), (54, "lags behind")];
        assert!(
            named.eq(first
                .into_iter()
                .chain([4, 5, 6].map(|id| (id, "starting"))))
        );
        assert_eq!(overview.more_notable, 2);
    }
}
