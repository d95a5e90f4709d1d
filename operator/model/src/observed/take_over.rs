//! The StatefulSet that is being taken over. A seat is a server id together with the host name of
//! one of its pods.
//!
//! Its servers are among the members of [`super::Observed`], so leader, lag and health mean what
//! they always do.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetSpec};
use k8s_openapi::api::core::v1::Container;
use kube_core::ResourceExt;
use zoo::network::is_wildcard;

use super::backup::Task;
use crate::crd::take_over::{Phase, Record};
use crate::membership::{Membership, Role, Server, ServerId};

/// The state of all seats.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Seats {
    /// The result of [`record_of`], if the record is missing or outdated.
    pub inspection: Option<Record>,
    /// The reason why no seat can move, with its fix.
    pub obstacle: Option<String>,
    /// `spec.replicas` of the StatefulSet; 0 if it is gone.
    pub replicas: u32,
    /// The pods that have the names of the StatefulSet's.
    pub pods: BTreeMap<ServerId, Occupant>,
    /// The members that are the StatefulSet's servers.
    pub foreign: BTreeSet<ServerId>,
    /// The seats whose old server is ready although a member, which is stopped, has its id.
    pub returned: BTreeSet<ServerId>,
    /// The servers whose earlier address may still be in a cache.
    pub moved: BTreeSet<ServerId>,
    /// The servers to which their old name does not lead, though all caches have expired.
    pub nameless: BTreeSet<ServerId>,
    /// The seats' host names, apart from caches.
    pub names: Names,
    /// True while the trial name of the check has yet to resolve.
    pub is_trial_pending: bool,
    /// True if the deletion of the ensemble waits for its seats.
    pub holds_deletion: bool,
    /// True if some member's membership has an old name.
    pub has_old_names: bool,
    /// The record of a take-over whose members have their own names, as long as its StatefulSet
    /// exists.
    pub left_behind: Option<Record>,
}

impl Seats {
    /// True if the StatefulSet has pods of its own. Those beyond the seats of the record are not
    /// read.
    pub(crate) fn has_old_pods(&self, record: &Record) -> bool {
        self.replicas > record.seats || self.pods.values().any(|it| *it == Occupant::Server)
    }
}

/// The state of the seats' host names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Names {
    /// Each leads to the pod that has its seat.
    #[default]
    InPlace,
    /// This seat's name leads to the ensemble's Service, because its pod is to stop.
    Withdrawn(ServerId),
    /// A withdrawal was interrupted, or its pod is gone, or another pod is new.
    Disordered,
}

/// The pod with a seat's name.
#[derive(Clone, Debug, PartialEq)]
pub enum Occupant {
    /// The StatefulSet's own.
    Server,
    /// Ours, which never runs. It comes with the task that lets the old server return, without its
    /// data.
    Placeholder(Task),
    /// The same, with the task that keeps the old server from starting.
    Sealed(Task),
}

/// Checks that a StatefulSet can be taken over. One of its servers has this `config` in
/// `/zookeeper/config`.
pub fn record_of(set: &StatefulSet, config: &str) -> Result<Record, String> {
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
    let image_change = image_change(set);
    if record.seats < 3 {
        let or_image = image_change
            .map(|it| format!(", or {it}"))
            .unwrap_or_default();
        return Err(format!(
            "it has fewer than three servers, so none can be spared; add servers{or_image}"
        ));
    }
    let other_way = image_change.unwrap_or_else(|| "use spec.follow".into());
    let checked = check_list(&record, &listed, config).and_then(|()| check_volumes(&spec));
    checked
        .map(|()| record)
        .map_err(|why| format!("{why}; {other_way}"))
}

/// [`record_of`] before the first seat moves, when there must be a pod for each server.
pub fn first_inspection(set: &StatefulSet, config: &str) -> Result<Record, String> {
    let (record, pods) = (record_of(set, config)?, replicas(set));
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

/// The advice to change only the image, if one of ours has the variables, paths and programs that
/// the pods use.
pub(crate) fn image_change(set: &StatefulSet) -> Option<String> {
    let pod = set.spec.template.spec.as_ref()?;
    let (server, tag) = pod
        .containers
        .iter()
        .find_map(|it| Some((it, our_tag(it)?)))?;
    let all = pod.init_containers.iter().flatten().chain(&pod.containers);
    let commands = all.filter(|it| it.image == server.image).flat_map(|it| {
        let probes = [&it.startup_probe, &it.readiness_probe, &it.liveness_probe];
        let probes = probes.into_iter().flatten().flat_map(|it| &it.exec);
        probes
            .flat_map(|it| &it.command)
            .chain(&it.command)
            .chain(&it.args)
    });
    let ends_word = |c: char| !c.is_alphanumeric() && !"._-".contains(c);
    let mut words = commands.flatten().flat_map(|it| it.split(ends_word));
    let is_lacking = words.any(|it| LACKING.contains(&it));
    (!is_lacking).then(|| format!("change only the image, to the tag VERSION-{tag}"))
}

fn our_tag(container: &Container) -> Option<&'static str> {
    let mut path = container.image.as_ref()?.rsplit('/');
    let name = path.next()?.split([':', '@']).next()?;
    let is_official = path
        .next()
        .is_none_or(|it| it == "library" || it.contains(['.', ':']));
    let mut mounts = container.volume_mounts.iter().flatten();
    match name {
        _ if mounts.any(|it| it.mount_path == "/bitnami/zookeeper") => Some("bitnami"),
        "cp-zookeeper" => Some("confluent"),
        "zookeeper" if is_official => Some("official"),
        _ => None,
    }
}

fn check_list(record: &Record, listed: &Membership, config: &str) -> Result<(), String> {
    if config.lines().any(|it| it.starts_with("group.")) {
        return Err("its quorum has groups".into());
    }
    if !record.ids().eq(listed.servers.keys().copied()) {
        return Err("its server ids are not consecutive".into());
    }
    let mut servers = listed.servers.iter();
    servers.try_for_each(|(id, server)| check_server(record, *id, server))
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
    Err(format!("server {id} {problem}"))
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
            "its data may be on volume {}, and the way back empties only volumeClaimTemplates",
            volume.name
        )),
        _ => Ok(()),
    }
}

/// Programs of the original images that ours lack.
const LACKING: [&str; 6] = ["java", "jcmd", "jps", "python3", "zkCleanup.sh", "zkEnv.sh"];
