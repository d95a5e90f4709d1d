//! The table of the keys of `zoo.cfg` that a running server follows. Pure.
//!
//! The operator edits these in a member's file, and restarts nothing. A new one is a row of
//! [`KEYS`].

use std::collections::BTreeMap;

use zoo::history::{self, AT_LEAST, ENSEMBLE};
use zoo::keys::{HOLD_WRITES, LOG_LEVEL, NEAR_SERVERS, SESSION_GRACE, ZONE};
use zoo::site::SITES;

use crate::crd::recovery::HistoryStatus;
use crate::wanted::valid_spec::ValidSpec;

/// The keys of a member's template.
type Keys = BTreeMap<String, String>;

/// What the operator knows of a running member, beyond its template.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// Its ensemble.
    pub spec: &'a ValidSpec,
    /// The zone of its pod, which has none while it is made again.
    pub zone: Option<&'a str>,
    /// For an observer: the observer masters in that zone.
    pub near_servers: Option<&'a str>,
    /// For a voter: the sites that it lets in.
    pub sites: Option<&'a str>,
    /// For a voter: how far the history has come.
    pub history: Option<&'a HistoryStatus>,
    /// True if no member of the ensemble is away.
    pub is_whole: bool,
}

/// An existing `zoo.cfg` with the present value of each key. `None` if it has them all.
pub fn updated(zoo_cfg: &str, keys: &Keys, facts: &Facts<'_>) -> Option<String> {
    KEYS.iter().fold(None, |edited, (key, source)| {
        let file = edited.as_deref().unwrap_or(zoo_cfg);
        let of_manifest = keys.get(*key).cloned();
        let wanted = match source {
            Source::Manifest => of_manifest,
            // Such a value comes with the member's restart.
            Source::Operator(_) if of_manifest.is_some() => return edited,
            Source::Operator(choose) => choose(facts, keys, value_in(file, key)),
            Source::Either(choose) => of_manifest.or_else(|| choose(facts)),
        };
        with_key(file, key, wanted.as_deref()).or(edited)
    })
}

/// True if an edit of the manifest alone calls for a change of this file, and for no restart.
pub fn is_behind_manifest(zoo_cfg: &str, keys: &Keys) -> bool {
    of_manifest().any(|key| value_in(zoo_cfg, key) != keys.get(key).map(String::as_str))
}

/// The keys whose edit must restart a member. Only these count for the hash of its template.
pub(crate) fn restarting(keys: &Keys) -> Keys {
    let mut rest = keys.clone();
    rest.retain(|key, _| of_manifest().all(|live| live != key));
    rest
}

/// Who chooses a key's value. A function returns `None` for a file without the key.
enum Source {
    /// The manifest, whose edit restarts nothing.
    Manifest,
    /// The operator, unless the manifest sets it. The function also gets the file's present value.
    Operator(fn(&Facts<'_>, &Keys, Option<&str>) -> Option<String>),
    /// The same, but the manifest's value is written at once, ahead of the restart that it causes.
    Either(fn(&Facts<'_>) -> Option<String>),
}

/// Moving a key to [`Source::Manifest`] changes the hash of templates that have it, and so restarts
/// their members at the operator's upgrade.
const KEYS: [(&str, Source); 8] = [
    (SITES, Source::Operator(|it, _, _| it.sites.map(Into::into))),
    (LOG_LEVEL, Source::Manifest),
    (HOLD_WRITES, Source::Manifest),
    (SESSION_GRACE, Source::Either(session_grace)),
    (ZONE, Source::Operator(zone)),
    (NEAR_SERVERS, Source::Operator(near_servers)),
    // These two count at the next start, which may come without the operator.
    (ENSEMBLE, Source::Operator(ensemble)),
    (AT_LEAST, Source::Operator(at_least)),
];

/// In a take-over, the addresses of all the old pods die, and a client may spend its timeout on
/// each round over them.
fn session_grace(facts: &Facts<'_>) -> Option<String> {
    let spec = facts.spec;
    spec.take_over_phase()
        .map(|_| spec.voters.replicas.to_string())
}

/// Only ClickHouse can ask for it.
fn zone(facts: &Facts<'_>, keys: &Keys, present: Option<&str>) -> Option<String> {
    let extensions = keys.get("clickHouseExtensions");
    let is_wanted = extensions.is_some_and(|it| it.eq_ignore_ascii_case("true"));
    facts.zone.filter(|_| is_wanted).or(present).map(Into::into)
}

/// A list changes only in a whole ensemble, so that a restart does not rewrite the files of a zone.
fn near_servers(facts: &Facts<'_>, _: &Keys, present: Option<&str>) -> Option<String> {
    let kept = present.filter(|_| !facts.is_whole);
    kept.or(facts.near_servers).map(Into::into)
}

fn ensemble(facts: &Facts<'_>, _: &Keys, present: Option<&str>) -> Option<String> {
    let recorded = facts.history.map(|it| it.ensemble.as_str());
    recorded.or(present).map(Into::into)
}

/// A file may be ahead of the record, which is written less often than it is read.
fn at_least(facts: &Facts<'_>, _: &Keys, present: Option<&str>) -> Option<String> {
    let recorded = facts.history.map(|it| it.zxid.as_str());
    let both = recorded.into_iter().chain(present);
    both.max_by_key(|it| history::parse(it)).map(Into::into)
}

fn of_manifest() -> impl Iterator<Item = &'static str> {
    let rows = KEYS.into_iter();
    rows.filter_map(|(key, source)| matches!(source, Source::Manifest).then_some(key))
}

/// The last line counts, as for the server.
fn value_in<'a>(zoo_cfg: &'a str, key: &str) -> Option<&'a str> {
    let mut lines = zoo_cfg.lines().rev();
    lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
}

/// `None` if the file has this value already.
fn with_key(zoo_cfg: &str, key: &str, value: Option<&str>) -> Option<String> {
    if value_in(zoo_cfg, key) == value {
        return None;
    }
    let others = zoo_cfg.lines().filter(|it| value_in(it, key).is_none());
    let own = value.map(|value| format!("{key}={value}"));
    Some(Vec::from_iter(others.chain(own.as_deref())).join("\n") + "\n")
}
