//! The StatefulSet that is being taken over. A seat is a server id together with the host name of one of its pods.
//!
//! Its servers are among the members of [`super::Observed`], so leader, lag and health mean what they always do.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetSpec};
use kube::ResourceExt;
use zoo::network::is_wildcard;

use super::backup::Task;
use crate::crd::take_over::{Phase, Record};
use crate::membership::{Membership, Role, Server, ServerId};

/// The state of all seats.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Seats {
    /// The result of a [`survey`], if the record is missing or outdated.
    pub survey: Option<Record>,
    /// The reason why no seat can move, with its cure.
    pub obstacle: Option<String>,
    /// `spec.replicas` of the StatefulSet; 0 if it is gone.
    pub replicas: u32,
    /// The pods that have the names of the StatefulSet's.
    pub pods: BTreeMap<ServerId, Occupant>,
    /// The members that are the StatefulSet's servers.
    pub foreign: BTreeSet<ServerId>,
    /// The servers whose earlier address may still be in a cache.
    pub moved: BTreeSet<ServerId>,
    /// The servers to which their old name does not lead, though all caches have expired.
    pub nameless: BTreeSet<ServerId>,
    /// True if some member's membership has an old name.
    pub has_old_names: bool,
    /// The record of a take-over whose members have their own names, as long as its StatefulSet exists.
    pub left_behind: Option<Record>,
}

impl Seats {
    /// True if the StatefulSet has pods of its own. Those beyond the seats of the record are not read.
    pub(crate) fn has_old_pods(&self, record: &Record) -> bool {
        self.replicas > record.seats || self.pods.values().any(|it| *it == Occupant::Server)
    }
}

/// The pod with a seat's name.
#[derive(Clone, Debug, PartialEq)]
pub enum Occupant {
    /// The StatefulSet's own.
    Server,
    /// Ours, which never runs. It comes with the task that lets the old server return, without its data.
    Placeholder(Task),
    /// The same, with the task that keeps the old server from starting.
    Sealed(Task),
}

/// Checks that a StatefulSet can be taken over. One of its servers has this `config` in `/zookeeper/config`.
pub fn survey(set: &StatefulSet, config: &str) -> Result<Record, String> {
    let spec = set.spec.clone();
    let listed = Membership::parse(config)
        .map_err(|why| format!("its list of servers cannot be read: {why}"))?;
    let record = Record {
        stateful_set: set.name_any(),
        service: spec.service_name.clone().unwrap_or_default(),
        selector: spec.selector.match_labels.clone().unwrap_or_default(),
        seats: listed.servers.len() as u32,
        first_id: listed.servers.keys().next().map_or(0, |id| id.0),
        // Only with `reconfigEnabled` does the first leader give the list a version.
        is_dynamic: listed.version != 0,
        phase: Phase::Watching,
    };
    if record.seats < 3 {
        return Err("it has fewer than three servers, so none can be spared; add servers, or change only the image".into());
    }
    if config.lines().any(|it| it.starts_with("group.")) {
        return Err(format!("its quorum has groups; {OTHER_WAYS}"));
    }
    if !record.ids().eq(listed.servers.keys().copied()) {
        return Err(format!("its server ids are not consecutive; {OTHER_WAYS}"));
    }
    for (id, server) in &listed.servers {
        check_server(&record, *id, server)?;
    }
    check_volumes(&spec)?;
    Ok(record)
}

/// [`survey`] before the first seat moves, when there must be a pod for each server.
pub fn first_survey(set: &StatefulSet, config: &str) -> Result<Record, String> {
    let (record, pods) = (survey(set, config)?, replicas(set));
    match record.seats == pods {
        true => Ok(record),
        false => Err(format!(
            "it has {pods} replicas, but lists {} servers; make both the same",
            record.seats
        )),
    }
}

/// The number of pods that a StatefulSet should have.
pub fn replicas(set: &StatefulSet) -> u32 {
    set.spec.replicas.map_or(1, i32::unsigned_abs)
}

fn check_server(
    record: &Record,
    id: ServerId,
    Server { role, address }: &Server,
) -> Result<(), String> {
    let host = &address.host;
    let problem = if *role != Role::Voter {
        "is an observer".into()
    } else if (address.quorum_port, address.election_port) != (2888, 3888) {
        "has other ports than 2888 and 3888".into()
    } else if !record.is_old_name(id, host) && !is_wildcard(host) {
        format!(
            "is listed as {host}, and not as {}.{}",
            record.pod(id),
            record.service
        )
    } else {
        return Ok(());
    };
    Err(format!("server {id} {problem}; {OTHER_WAYS}"))
}

/// The way back must find the old data, unless that goes with its pod.
fn check_volumes(spec: &StatefulSetSpec) -> Result<(), String> {
    let has_claims = spec
        .volume_claim_templates
        .iter()
        .flatten()
        .next()
        .is_some();
    let mut volumes = spec
        .template
        .spec
        .iter()
        .flat_map(|it| &it.volumes)
        .flatten();
    match volumes.find(|it| {
        it.host_path.is_some() || it.nfs.is_some() || it.persistent_volume_claim.is_some()
    }) {
        Some(volume) if !has_claims => Err(format!(
            "its data may be on volume {}, and the way back empties only volumeClaimTemplates; {OTHER_WAYS}",
            volume.name
        )),
        _ => Ok(()),
    }
}

const OTHER_WAYS: &str = "change only the image, or use spec.follow";
