//! Checks `spec.aliases` and `spec.takeOver`.

use std::time::Duration;

use super::{Problem, duration};
use crate::crd::ZooKeeperEnsemble;
use crate::crd::spec::VOTERS_MAX;
use crate::crd::take_over::{Alias, Progress, TakeOver};

pub(super) fn check(ensemble: &ZooKeeperEnsemble, problems: &mut Vec<Problem>) -> Option<TakeOver> {
    let (spec, name) = (
        &ensemble.spec,
        ensemble.metadata.name.as_deref().unwrap_or_default(),
    );
    check_aliases(name, &spec.aliases, problems);
    let own = spec.take_over.as_ref()?;
    let set = &own.stateful_set;
    let mut refuse = |path: &str, message: &str| problems.push(Problem::new(path, message.into()));
    if set == name {
        refuse(
            "spec.takeOver.statefulSet",
            "is also the ensemble's name, so their pods would collide; give the ensemble another name",
        );
    }
    if !spec.aliases.iter().any(|it| it.hosts.as_ref() == Some(set)) {
        refuse(
            "spec.aliases",
            &format!(
                "must keep the old host names alive; add {{service: SERVICE, hosts: {set}}} with the StatefulSet's serviceName"
            ),
        );
    }
    let ephemeral = spec.voters.storage.as_ref().and_then(|it| it.ephemeral);
    if ephemeral.unwrap_or(spec.storage.ephemeral) {
        refuse(
            "spec.takeOver",
            "needs voters with volumes; remove storage.ephemeral",
        );
    }
    for (path, is_set) in [
        ("spec.access", spec.access.is_some()),
        ("spec.backup", spec.backup.is_some()),
        ("spec.restore", spec.restore.is_some()),
        ("spec.suspended", spec.suspended),
        ("spec.tls", spec.tls.is_some()),
        ("spec.observers.replicas", spec.observers.replicas > 0),
    ] {
        if is_set && !own.finish {
            refuse(
                path,
                "cannot be used while seats may go back; set it with or after spec.takeOver.finish",
            );
        }
    }
    let by_default = if own.finish { VOTERS_MAX } else { 0 };
    Some(TakeOver {
        stateful_set: set.clone(),
        seats: own.seats.unwrap_or(by_default).unsigned_abs(),
        finish: own.finish,
        dns_wait: duration("spec.takeOver.dnsWait", own.dns_wait.as_deref(), problems)
            .unwrap_or(DNS_WAIT),
        progress: Progress::New,
    })
}

fn check_aliases(ensemble: &str, aliases: &[Alias], problems: &mut Vec<Problem>) {
    for (at, alias) in aliases.iter().enumerate() {
        let Alias { service, hosts, .. } = alias;
        let mut refuse = |field: &str, message: String| {
            problems.push(Problem::new(
                &format!("spec.aliases[{at}].{field}"),
                message,
            ));
        };
        for (field, name) in [("service", Some(service)), ("hosts", hosts.as_ref())] {
            if let Some(name) = name.filter(|it| !is_label(it)) {
                refuse(
                    field,
                    format!(
                        "{name:?} cannot be part of a host name; use lower-case letters, digits and \"-\", without namespace and domain"
                    ),
                );
            }
        }
        if matches!(
            service.strip_prefix(ensemble),
            Some("-headless" | "-client" | "-observers")
        ) {
            refuse(
                "service",
                format!(
                    "{service} is one of the ensemble's own Services; give the ensemble another name"
                ),
            );
        }
        if alias.advertise && hosts.is_none() {
            refuse("advertise", "needs host names; add hosts".into());
        }
        if aliases[..at].iter().any(|it| it.service == *service) {
            refuse("service", format!("{service} is listed twice; remove one"));
        }
    }
}

fn is_label(name: &str) -> bool {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    name.chars().all(fits) && name.trim_matches('-') == name
}

/// CoreDNS and Java each remember an answer for 30 s, and so may a cache on the node.
const DNS_WAIT: Duration = Duration::from_secs(90);
