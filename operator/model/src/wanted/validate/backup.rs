//! Validates `backup`, `restore`, `suspended` and `repair.recoverFrom`.

use super::{Problem, duration, storage};
use crate::crd::pod::is_own;
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleSpec};
use crate::time::exact;
use crate::wanted::backup::Backup;
use crate::wanted::drill;

/// Lists what works only with `local`, and what lends more rights than the operator allows.
pub fn backup_on_kubernetes(ensemble: &ZooKeeperEnsemble, any_account: bool) -> Vec<Problem> {
    let folders = urls(&ensemble.spec).filter(|(_, url)| !url.contains("://"));
    let message = "a pod has no such folder; write s3://…, gs://… or az://…, or use backup.volume";
    let mut problems: Vec<Problem> = folders
        .map(|(path, _)| Problem::new(path, message.into()))
        .collect();
    let (name, spec) = (
        ensemble.metadata.name.as_deref().unwrap_or_default(),
        &ensemble.spec,
    );
    let backup = spec
        .backup
        .iter()
        .map(|it| ("backup", &it.service_account_name));
    let restore = spec
        .restore
        .iter()
        .map(|it| ("restore", &it.service_account_name));
    for (field, account) in backup.chain(restore).filter(|_| !any_account) {
        let Some(account) = account else { continue };
        // The copy of a drill reads the backup with the account of its source.
        let may_use =
            |owner: &str| owner == name || field == "restore" && drill::name(owner) == name;
        if !account.strip_suffix("-backup").is_some_and(may_use) {
            let message = format!(
                "may be meant for others; use an account called {name}-backup, or start the operator with --any-pod-overrides (anyPodOverrides in its chart)"
            );
            problems.push(Problem::new(
                &format!("spec.{field}.serviceAccountName"),
                message,
            ));
        }
    }
    problems
}

pub(super) fn check(ensemble: &ZooKeeperEnsemble, problems: &mut Vec<Problem>) -> Option<Backup> {
    check_urls(&ensemble.spec, problems);
    check_logins(&ensemble.spec, problems);
    check_points(&ensemble.spec, problems);
    check_volumes(&ensemble.spec, problems);
    let spec = ensemble.spec.backup.clone()?;
    if spec.url.is_some() == spec.volume.is_some() {
        problems.push(Problem::new(
            "spec.backup",
            "set either url or volume".into(),
        ));
    }
    if let Some(volume) = &spec.volume {
        storage::check_size("spec.backup.volume.size", &volume.size, problems);
    }
    let days = spec
        .keep
        .strip_suffix('d')
        .and_then(|it| it.parse::<u16>().ok());
    if days.is_none_or(|days| days == 0) {
        duration("spec.backup.keep", Some(&spec.keep), problems);
    }
    let namespace = ensemble.metadata.namespace.as_deref().unwrap_or("default");
    Some(Backup {
        folder: format!(
            "{namespace}/{}",
            ensemble.metadata.name.as_deref().unwrap_or_default()
        ),
        interval: duration("spec.backup.interval", Some(&spec.interval), problems)?,
        spec,
    })
}

fn urls(spec: &ZooKeeperEnsembleSpec) -> impl Iterator<Item = (&'static str, &String)> {
    let backup = spec.backup.iter().flat_map(|it| &it.url);
    let restore = spec.restore.iter().flat_map(|it| &it.url);
    backup
        .map(|url| ("spec.backup.url", url))
        .chain(restore.map(|url| ("spec.restore.url", url)))
}

fn check_urls(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    for (path, url) in urls(spec) {
        let message = match url.split_once("://") {
            // The status shows the URL. And a kubelet would replace `$(NAME)` by a value from the
            // Secret.
            Some(_) if url.contains(['@', '?', '$']) => {
                "must not contain \"@\", \"?\" or \"$\"; keys belong into the Secret of envFrom"
            }
            Some(("s3" | "gs" | "az", rest)) if rest.starts_with(char::is_alphanumeric) => continue,
            Some(_) => {
                "is not a bucket; write s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH"
            }
            None => continue,
        };
        problems.push(Problem::new(path, message.into()));
    }
    if spec
        .restore
        .iter()
        .any(|it| it.url.is_some() && it.history.is_some())
    {
        let message =
            "is for the ensemble's own backup; add the history's folder to the url instead";
        problems.push(Problem::new("spec.restore.history", message.into()));
    }
    if spec.backup.is_none() && spec.restore.as_ref().is_some_and(|it| it.url.is_none()) {
        problems.push(Problem::new(
            "spec.restore",
            "names no backup; set its url, or spec.backup".into(),
        ));
    }
}

fn check_logins(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let backup = spec
        .backup
        .iter()
        .map(|it| ("backup", &it.ca, &it.pod_labels));
    let restore = spec
        .restore
        .iter()
        .map(|it| ("restore", &it.ca, &it.pod_labels));
    for (field, ca, labels) in backup.chain(restore) {
        if ca
            .iter()
            .any(|it| it.secret_name.is_some() == it.config_map_name.is_some())
        {
            let message = "set either secretName or configMapName";
            problems.push(Problem::new(&format!("spec.{field}.ca"), message.into()));
        }
        for key in labels.keys().filter(|key| is_own(key)) {
            let path = format!("spec.{field}.podLabels.{key}");
            problems.push(Problem::new(&path, super::metadata::OWN.into()));
        }
    }
}

fn check_points(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let is_zxid = |text: &str| {
        text.strip_prefix("0x")
            .is_some_and(|it| u64::from_str_radix(it, 16).is_ok())
    };
    if let Some(until) = spec.restore.as_ref().and_then(|it| it.until.as_ref())
        && !is_zxid(until)
        && exact(until).is_none()
    {
        let message = format!(
            "{until:?} is no zxid and no time with its zone; write for example \"2026-12-27T14:02:00Z\" or \"0x500001a2c\""
        );
        problems.push(Problem::new("spec.restore.until", message));
    }
    if spec
        .repair
        .recover_from
        .as_ref()
        .is_some_and(|it| !is_zxid(&it.zxid))
    {
        problems.push(Problem::new(
            "spec.repair.recoverFrom.zxid",
            "is not a zxid; take it from status.copies".into(),
        ));
    }
}

/// These fields need data that outlives a pod.
fn check_volumes(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let own = spec.voters.storage.as_ref().and_then(|it| it.ephemeral);
    for (path, is_set) in [
        ("spec.suspended", spec.suspended),
        ("spec.restore", spec.restore.is_some()),
        (
            "spec.repair.recoverFrom",
            spec.repair.recover_from.is_some(),
        ),
    ] {
        if is_set && own.unwrap_or(spec.storage.ephemeral) {
            let message = "needs voters with volumes, and these have storage.ephemeral; remove it";
            problems.push(Problem::new(path, message.into()));
        }
    }
}

/// The default of members with a backup. Their logs bridge an outage of the shipper, and reach back
/// as far as their snapshots.
pub(super) const RETAINED: (&str, &str) = ("autopurge.snapRetainCount", "10");
