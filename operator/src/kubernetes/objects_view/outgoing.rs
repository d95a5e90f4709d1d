//! Finds the members that are to be replaced though they work. Pure.
//!
//! A volume may differ from the manifest without anybody's wish to move: it was expanded by hand,
//! or an earlier release has accepted a smaller size. So only an edit counts, and each claim notes
//! the last manifest that it has fitted.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;

use super::adoption::{is_log, role, role_of};
use super::storage::{capacity, class, has_volume, wanted};
use super::{ObjectsView, Parts};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::maintenance::REPLACE_ANNOTATION;
use crate::crd::recovery::Phase;
use crate::kubernetes::objects::claim::{order, parse_order};
use crate::kubernetes::objects::names;
use crate::membership::{Role, ServerId};
use crate::observed::{Observed, Outgoing};
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::{Problem, bytes};

pub(super) fn of(spec: &ValidSpec, parts: &Parts<'_>) -> Option<Outgoing> {
    if flag(parts.data?, REPLACE_ANNOTATION) == Some(true) {
        return Some(Outgoing::Requested);
    }
    parts
        .claims()
        .any(|it| must_move(spec, it))
        .then_some(Outgoing::Storage)
}

/// Notes the former members of which nothing is left to delete. Another tool's finalizer may keep
/// their claims for days.
pub(super) fn note_deletions(
    observed: &mut Observed,
    spec: &ValidSpec,
    members: &BTreeMap<ServerId, Parts<'_>>,
    seen: &ObjectsView,
) {
    for (id, parts) in members {
        let is_deleted = observed.known().is_some_and(|it| it.role(*id).is_none())
            && parts.pod.is_none()
            && parts
                .claims()
                .all(|it| it.metadata.deletion_timestamp.is_some())
            && seen.file(&spec.name, *id).is_none();
        if let Some(member) = observed.members.get_mut(id).filter(|_| is_deleted) {
            (member.retired, member.replaced, member.is_being_deleted) = (true, true, true);
            (member.unrecoverable, member.trouble) = (None, None);
        }
    }
}

/// The value of `Member::has_log_volume`. The claims of the first release do not say it, but their
/// pods do.
pub(super) fn has_log_volume(parts: &Parts<'_>) -> Option<bool> {
    let mounts = |pod: &Pod| {
        pod.spec
            .iter()
            .flat_map(|it| &it.volumes)
            .flatten()
            .any(|it| it.name == "log")
    };
    flag(parts.data?, names::HAS_LOG)
        .or(parts.pod.map(mounts))
        .or(parts.log.map(|_| true))
}

/// True if a member needs a claim for its log.
pub(super) fn needs_log_volume(spec: &ValidSpec, parts: &Parts<'_>) -> bool {
    has_log_volume(parts).unwrap_or(spec.role(role_of(parts)).storage.log.is_some())
}

/// The value of [`names::FITTED`], if a claim fits the manifest.
pub(crate) fn fitted(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> Option<String> {
    let (size, class) = wanted(spec, claim)?;
    (has_volume(claim) && !must_move(spec, claim)).then(|| order(size, class))
}

/// Refuses an edit whose replacements could not succeed.
pub(crate) fn check_edit(
    before: &ValidSpec,
    spec: &ValidSpec,
    status: &ZooKeeperEnsembleStatus,
    seen: &ObjectsView,
) -> Option<Problem> {
    let is_edited = |role| before.role(role).storage != spec.role(role).storage;
    let mut moving = seen.claims.iter().filter(|it| {
        !it.annotations().contains_key(names::RETIRED) && is_edited(role(it)) && must_move(spec, it)
    });
    let recovers = status
        .recovery
        .as_ref()
        .is_some_and(|it| it.phase != Phase::Done);
    if recovers || spec.take_over.as_ref().is_some_and(|it| !it.finish) {
        let message = "members cannot be replaced during a take-over or a recovery; change the storage afterwards";
        return moving.next().map(|_| Problem {
            path: "spec.storage".into(),
            message: message.into(),
        });
    }
    // Members report snapshots and logs as one sum, so each volume must hold that.
    let used = status
        .members
        .iter()
        .filter_map(|it| Some(it.usage.as_ref()?.disk_bytes))
        .chain(status.data_size.map(|it| it.disk_bytes))
        .max()
        .unwrap_or(0);
    let needed = used + used / 4 + LOG_FILE_BYTES;
    let observers = &spec.observers;
    let are_first =
        before.observers.replicas == 0 && observers.replicas > 0 && !observers.storage.ephemeral;
    let mut roles = moving
        .map(|it| role(it))
        .chain(are_first.then_some(Role::Observer));
    roles.find_map(|role| {
        let [old, new] = [before.holder_of_data(role), spec.role(role)].map(|it| &it.storage);
        let [old_log, new_log] = [old, new].map(|it| it.log.as_ref().map(|log| &log.size));
        // The data's volume has more to hold if the log's goes.
        let old_size = (old_log.is_none() || new_log.is_some()).then_some(&old.size);
        let sizes = [
            ("size", old_size, Some(&new.size)),
            ("log.size", old_log, new_log),
        ];
        sizes.into_iter().find_map(|(field, old, new)| {
            let size = new.filter(|it| {
                bytes(it) < Some(needed as f64) && old.is_none_or(|old| bytes(it) < bytes(old))
            })?;
            Some(Problem {
                path: format!("spec.storage.{field}"),
                message: format!(
                    "{} cannot hold the data of the {role}s; choose at least {}Mi",
                    size.0,
                    (needed >> 20) + 1
                ),
            })
        })
    })
}

/// The storage classes that members are to move to, and that no volume has yet.
pub(crate) fn new_classes<'a>(spec: &'a ValidSpec, seen: &ObjectsView) -> BTreeSet<&'a str> {
    let moving = seen.claims.iter().filter(|it| must_move(spec, it));
    let classes = moving.flat_map(|claim| {
        let storage = &spec.role(role(claim)).storage;
        storage
            .storage_class
            .iter()
            .chain(storage.log.iter().flat_map(|it| &it.storage_class))
    });
    classes
        .map(String::as_str)
        .filter(|name| {
            !name.is_empty()
                && !seen
                    .claims
                    .iter()
                    .any(|it| has_volume(it) && class(it) == Some(name))
        })
        .collect()
}

/// The classes of the volumes that would move to the default class.
pub(crate) fn unnamed_classes<'a>(spec: &ValidSpec, seen: &'a ObjectsView) -> BTreeSet<&'a str> {
    let moving = seen.claims.iter().filter(|it| {
        must_move(spec, it) && wanted(spec, it).is_some_and(|(_, class)| class.is_none())
    });
    moving
        .filter_map(|it| class(it))
        .filter(|it| !it.is_empty())
        .collect()
}

fn must_move(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> bool {
    let Some((size, wanted_class)) = wanted(spec, claim).filter(|_| has_volume(claim)) else {
        return false;
    };
    let wants_log = spec.role(role(claim)).storage.log.is_some();
    if !is_log(spec, claim) && flag(claim, names::HAS_LOG) == Some(!wants_log) {
        return true;
    }
    let noted = |key| parse_order(claim.annotations().get(key)?);
    let Some((fitted_size, fitted_class)) = noted(names::FITTED) else {
        return false;
    };
    // To name the default class, or to stop naming it, moves nothing.
    let has_class = [fitted_class, class(claim)].contains(&wanted_class)
        || noted(names::ORDERED).is_some_and(|(_, it)| it == wanted_class)
        || wanted_class.is_none()
            && class(claim).is_some_and(|it| spec.default_classes.contains(it));
    let shrinks =
        bytes(size) < bytes(&fitted_size) && bytes(size) < capacity(claim).and_then(bytes);
    !has_class || shrinks
}

fn flag(claim: &PersistentVolumeClaim, key: &str) -> Option<bool> {
    claim.annotations().get(key).map(|it| it == "true")
}

/// The room that a server reserves for its next log.
const LOG_FILE_BYTES: i64 = 64 << 20;
