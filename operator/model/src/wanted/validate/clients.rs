//! Validates the fields about clients: `access`, `sasl`, and the names outside the cluster. Some
//! fields stand for keys of `zoo.cfg`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{Problem, bytes};
use crate::crd::ZooKeeperEnsembleSpec;
use crate::crd::access::{ServiceKind, ServiceSettings, ServicesSpec};
use crate::crd::sharing::OtherClients;
use crate::wanted::valid_spec::{CONFINEMENT, OBSERVER_PORT, Outside};

/// Checks these fields, and returns what the clients outside need.
pub(super) fn check(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) -> Outside {
    check_access(spec, problems);
    let principal = spec
        .sasl
        .as_ref()
        .and_then(|it| it.kerberos_principal.as_ref());
    if principal.is_some_and(|it| !is_principal(it)) {
        let message = "must be one principal for all members, such as zookeeper/demo-client.shop.svc.cluster.local@EXAMPLE.COM";
        problems.push(Problem::new("spec.sasl.kerberosPrincipal", message.into()));
    }
    outside(&spec.services, problems)
}

/// Adds the keys that fields stand for to the `config` of a role.
pub(super) fn add_keys(
    spec: &ZooKeeperEnsembleSpec,
    config: &mut BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) {
    let mut set = |field: &str, key: &str, value: &str| {
        let given = config.insert(key.into(), value.into());
        if given.is_some_and(|it| !it.eq_ignore_ascii_case(value)) {
            let message = format!("sets {key} to {value}; remove that key from config");
            problems.push(Problem::new(field, message));
        }
    };
    if let Some(access) = &spec.access {
        let confined = match access.other_clients {
            OtherClients::Allow => "granted",
            OtherClients::Deny => "all",
        };
        set("spec.access", CONFINEMENT, confined);
        set("spec.access", "enforceQuota", "true");
    }
    if spec.observers.via_followers {
        set("spec.observers.viaFollowers", OBSERVER_PORT, "2191");
    }
}

fn check_access(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let Some(access) = &spec.access else { return };
    for name in access
        .namespaces
        .iter()
        .filter(|it| *it != "*" && !is_label(it))
    {
        let message = format!("{name:?} is not a namespace; write whole names, or \"*\" for all");
        problems.push(Problem::new("spec.access.namespaces", message));
    }
    if access.max_quota.bytes.iter().any(|it| bytes(it).is_none()) {
        let message = "is not a size; write for example \"100Mi\"";
        problems.push(Problem::new("spec.access.maxQuota.bytes", message.into()));
    }
    if !spec.observers.external.is_empty() {
        let message =
            "cannot be enforced on observers that others run; remove spec.observers.external";
        problems.push(Problem::new("spec.access", message.into()));
    }
}

fn outside(services: &ServicesSpec, problems: &mut Vec<Problem>) -> Outside {
    let (mut hosts, mut addresses) = (BTreeSet::new(), BTreeSet::new());
    for written in &services.external_names {
        let host = written.trim_end_matches('.').to_ascii_lowercase();
        let mut refuse = |why: &str| {
            problems.push(Problem::new(
                "spec.services.externalNames",
                format!("{written:?} {why}"),
            ))
        };
        if let Ok(address) = written.parse::<IpAddr>() {
            addresses.insert(address.to_string());
        } else if !host.split('.').all(is_label) {
            refuse("is neither a host name nor an IP address; write it without a port or \"*\"");
        } else if host.split('.').nth(3) == Some("svc") {
            refuse("is the name of a pod, for which every member could then pass; remove it");
        } else {
            hosts.insert(host);
        }
    }
    let names: Vec<String> = hosts.into_iter().chain(addresses).collect();
    let kinds = [services.client.type_, services.observers.type_];
    let is_exposed = !names.is_empty() || kinds != [ServiceKind::ClusterIP; 2];
    let is_routed = |it: &ServiceSettings| it.traffic_distribution.is_some();
    let hides = is_exposed || is_routed(&services.client) || is_routed(&services.observers);
    let advertise = services.advertise_members.or(hides.then_some(false));
    Outside { names, advertise }
}

fn is_label(text: &str) -> bool {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=63).contains(&text.len()) && text.chars().all(fits) && text.trim_matches('-') == text
}

fn is_principal(text: &str) -> bool {
    let fits =
        |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_graphic() && c != '{');
    let parts = text.split_once('@');
    parts.is_some_and(|(name, realm)| fits(name) && fits(realm) && !name.ends_with("/_HOST"))
}
