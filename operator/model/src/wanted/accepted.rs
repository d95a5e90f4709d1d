//! Keeps what was once accepted for an ensemble in force. Pure.
//!
//! A rule that has become stricter refuses only new and changed values, and a field keeps the
//! meaning with which the ensemble was created. Format 1 is what `fd1aefd` has stored.

use std::collections::BTreeMap;

use super::render::{SESSION_SECRET, SUPER_DIGEST, with_session_secret};
use super::tls::Tls;
use super::valid_spec::{RoleSpec, ValidSpec};
use super::validate::{Problem, refused_line, validate};
use crate::crd::spec::{LogStorageSpec, RoleStorageSpec, StorageSpec};
use crate::crd::{Setting, ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::membership::Role;
use crate::stage::TlsStage;

/// Validates a manifest that follows the one `before`, if there was one.
pub fn validate_after(
    ensemble: &ZooKeeperEnsemble,
    before: Option<&ValidSpec>,
) -> Result<ValidSpec, Vec<Problem>> {
    let mut valid_spec = validate_except(ensemble, &|role, key, value| {
        let had = before.and_then(|it| it.role(role).config.get(key));
        had.is_some_and(|had| had == value)
    })?;
    let (spec, is_first) = (&ensemble.spec, first_status(ensemble).is_some());
    for (role, merged, own) in [
        (Role::Voter, &mut valid_spec.voters, &spec.voters.storage),
        (
            Role::Observer,
            &mut valid_spec.observers,
            &spec.observers.storage,
        ),
    ] {
        if let Some(own) = own
            && (is_first || before.is_some_and(|it| it.role(role).storage_stands_alone))
        {
            inherit_no_storage(merged, own);
        }
    }
    Ok(valid_spec)
}

/// Reads a manifest that is known to have been in force. `None` if not even that is possible.
pub fn as_accepted(ensemble: &ZooKeeperEnsemble) -> Option<ValidSpec> {
    validate_except(ensemble, &|_, _, _| true).ok()
}

/// The manifest, if a status of format 1 has accepted it. That has no copy. But it reports
/// on availability only for accepted manifests.
pub fn accepted_in_format_1(ensemble: &ZooKeeperEnsemble) -> Option<ValidSpec> {
    let mut conditions = first_status(ensemble)?.conditions.iter();
    let available = conditions.find(|it| it.type_ == "Available" && it.status != "Unknown")?;
    as_accepted(ensemble).filter(|_| available.observed_generation == ensemble.metadata.generation)
}

/// True if no pod override has changed. They count as a whole: a new sidecar would get the rights
/// of an old service account.
pub fn has_same_overrides(spec: &ValidSpec, before: &ValidSpec) -> bool {
    spec.voters.overrides == before.voters.overrides
        && spec.observers.overrides == before.observers.overrides
}

impl Tls {
    /// True if members read the superuser's digest and the session secret from a Secret. The pods
    /// of an ensemble of format 1 do not mount it before they get TLS,
    /// since an upgrade of the operator restarts nothing.
    pub fn has_secret_files(&self) -> bool {
        self.by_default || self.stage.has_tls()
    }

    /// True if that holds for the ensemble, and for a member at one of these stages.
    pub fn has_secret_files_at(&self, stages: &[TlsStage]) -> bool {
        self.has_secret_files() && stages.iter().any(|it| self.by_default || it.has_tls())
    }
}

/// A new `zoo.cfg` under which sessions stay valid: with the `kept` session secret, or without one
/// like the `existing` files.
pub fn keep_sessions(
    zoo_cfg: &str,
    kept: Option<&str>,
    mut existing: impl Iterator<Item = impl AsRef<str>>,
) -> String {
    match kept.is_none() && existing.any(|it| lacks_session_secret(it.as_ref())) {
        true => without_session_secret(zoo_cfg),
        false => with_session_secret(zoo_cfg, kept),
    }
}

/// True if an existing `zoo.cfg` is of an ensemble of format 1, which has no session
/// secret.
pub fn lacks_session_secret(zoo_cfg: &str) -> bool {
    zoo_cfg.contains(SUPER_DIGEST) && !zoo_cfg.contains(SESSION_SECRET)
}

/// A new `zoo.cfg` for such an ensemble. With a secret, old and new members would each tell the
/// other's clients that their sessions have expired. A secret in a file, which comes with TLS on
/// Kubernetes, stays.
pub fn without_session_secret(zoo_cfg: &str) -> String {
    let start = format!("{SESSION_SECRET}=");
    let lines = zoo_cfg.split_inclusive('\n');
    lines.filter(|line| !line.starts_with(&start)).collect()
}

/// The status, if the ensemble was started and it is still of format 1.
fn first_status(ensemble: &ZooKeeperEnsemble) -> Option<&ZooKeeperEnsembleStatus> {
    let status = ensemble.status.as_ref();
    status.filter(|it| it.accepted_spec.is_none() && it.initial.is_some())
}

/// Validates all but the refused keys of `zoo.cfg` that the members of a role already `have`. Those
/// stay as they are.
fn validate_except(
    ensemble: &ZooKeeperEnsemble,
    have: &dyn Fn(Role, &str, &str) -> bool,
) -> Result<ValidSpec, Vec<Problem>> {
    let take = |config: &mut BTreeMap<String, Setting>, roles: &[Role]| {
        let mut taken = BTreeMap::new();
        config.retain(|written, setting| match refused_line(written, setting) {
            Some((key, value)) if roles.iter().any(|role| have(*role, &key, &value)) => {
                taken.insert(key, value);
                false
            }
            _ => true,
        });
        taken
    };
    let mut rest = ensemble.clone();
    let common = take(&mut rest.spec.config, &[Role::Voter, Role::Observer]);
    let voters = take(&mut rest.spec.voters.config, &[Role::Voter]);
    let observers = take(&mut rest.spec.observers.config, &[Role::Observer]);
    let mut spec = validate(&rest)?;
    for (role, own) in [(&mut spec.voters, voters), (&mut spec.observers, observers)] {
        let valid = std::mem::replace(&mut role.config, common.clone());
        role.config.extend(valid.into_iter().chain(own));
    }
    Ok(spec)
}

/// In format 1, a role's `storage` replaced `spec.storage`. These are the fields that it
/// had.
fn inherit_no_storage(role: &mut RoleSpec, own: &RoleStorageSpec) {
    let (own, usual, storage) = (own.clone(), StorageSpec::default(), &mut role.storage);
    storage.size = own.size.unwrap_or(usual.size);
    storage.storage_class = own.storage_class;
    storage.when_scaled_down = own.when_scaled_down.unwrap_or(usual.when_scaled_down);
    storage.when_deleted = own.when_deleted.unwrap_or(usual.when_deleted);
    storage.log = own.log.zip(storage.log.take()).map(|(own, mut log)| {
        log.size = own.size.unwrap_or(LogStorageSpec::default().size);
        log.storage_class = own.storage_class;
        log
    });
    role.storage_stands_alone = true;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wanted::validate::parse;

    #[test]
    fn a_role_that_inherits_no_storage_gains_or_loses_its_log_volume_only_by_an_edit() {
        let with = |voters: &str| {
            let head = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: demo}";
            parse(&format!(
                "{head}\nspec: {{storage: {{log: {{size: 1Gi}}}}, voters: {voters}}}"
            ))
            .unwrap()
        };
        let (logged, plain) = ("{storage: {log: {size: 2Gi}}}", "{storage: {size: 2Gi}}");
        for (old, new) in [(logged, plain), (plain, "{replicas: 3}")] {
            let (old, new) = (with(old), with(new));
            let mut before = validate(&old).unwrap();
            inherit_no_storage(
                &mut before.voters,
                old.spec.voters.storage.as_ref().unwrap(),
            );
            let has_log = |it| {
                validate_after(it, Some(&before))
                    .unwrap()
                    .voters
                    .storage
                    .log
                    .is_some()
            };
            assert_eq!(has_log(&old), before.voters.storage.log.is_some());
            assert_ne!(has_log(&new), has_log(&old));
        }
    }
}
