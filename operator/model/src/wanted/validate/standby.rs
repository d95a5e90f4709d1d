//! Checks `spec.follow`.

use super::Problem;
use crate::crd::ZooKeeperEnsembleSpec;
use crate::crd::standby::{LATEST, first_id, source, voter, zxid_in};
use crate::membership::SERVER_ID_MAX;
use crate::wanted::sites::SHARED_KEYS;

pub(super) fn check(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let Some(follow) = &spec.follow else { return };
    let mut refuse = |field: &str, words: &str| {
        problems.push(Problem::new(&format!("spec.{field}"), words.into()));
    };
    let is_site = follow.secret_name.is_some();
    match (is_site, follow.servers.is_empty()) {
        (false, true) => refuse(
            "follow.servers",
            "is empty; list all voters of the source, or name its Secret in secretName",
        ),
        (true, false) => refuse("follow.servers", "does not go with secretName; remove one"),
        (true, true) | (false, false) => {}
    }
    if is_site && follow.first_id.is_some() {
        refuse("follow.firstId", "the Secret has the ids; remove it");
    }
    let has_voters = !is_site || follow.allow_promotion;
    for (id, text) in &follow.servers {
        if voter(id, text).is_none() {
            let words = format!(
                "{text:?} is not a voter that can be called; write its id and address, as in 1: \"zk1.example:2888:3888\""
            );
            refuse(&format!("follow.servers.{id}"), &words);
        }
    }
    if let Some(text) = &follow.promote_at {
        if !has_voters {
            let words = "needs allowPromotion: true, from a time when home still runs; remove it";
            refuse("follow.promoteAt", words);
        }
        if text != LATEST && zxid_in(&follow.promote_at).is_none() {
            refuse(
                "follow.promoteAt",
                "write a zxid such as \"0x1000000e0\", or \"latest\"",
            );
        }
        return;
    }
    let source = source(&follow.servers);
    let first = first_id(Some(follow), &source);
    let count = i64::from(spec.voters.replicas) + i64::from(spec.observers.replicas);
    let are_too_few = i64::from(first) + count - 1 > SERVER_ID_MAX.into();
    if !is_site && (source.voters().any(|id| id.0 >= first) || are_too_few) {
        let words = format!(
            "{count} members need ids above the source's and up to {SERVER_ID_MAX}; set another than {first}"
        );
        refuse("follow.firstId", &words);
    }
    check_other_fields(spec, has_voters, refuse);
}

fn check_other_fields(
    spec: &ZooKeeperEnsembleSpec,
    has_voters: bool,
    mut refuse: impl FnMut(&str, &str),
) {
    let is_site = spec.follow.iter().any(|it| it.secret_name.is_some());
    for (field, config) in [
        ("config", &spec.config),
        ("voters.config", &spec.voters.config),
        ("observers.config", &spec.observers.config),
    ] {
        for key in SHARED_KEYS
            .iter()
            .filter(|it| is_site && config.contains_key(**it))
        {
            let words = "a site gets this from its home; set it there, and remove it here";
            refuse(&format!("{field}.{key}"), words);
        }
    }
    let own = spec.voters.storage.as_ref().and_then(|it| it.ephemeral);
    for (field, is_set, words) in [
        (
            "observers.viaFollowers",
            spec.observers.via_followers,
            "a standby has no followers",
        ),
        (
            "backup",
            spec.backup.is_some() && !(is_site && has_voters),
            "back up the source. Only a site with allowPromotion takes it beforehand",
        ),
        (
            "restore",
            spec.restore.is_some(),
            "a standby gets its data from the source",
        ),
        (
            "sites",
            !spec.sites.is_empty(),
            "add them to the source, or after the promotion",
        ),
        (
            "takeOver",
            spec.take_over.is_some(),
            "choose one way to move in",
        ),
        (
            "storage.ephemeral",
            has_voters && own.unwrap_or(spec.storage.ephemeral),
            "a standby needs volumes, and so does a site with allowPromotion",
        ),
    ] {
        if is_set {
            refuse(field, &format!("does not go with spec.follow; {words}"));
        }
    }
}
