//! Derives the state of a take-over from the cluster's objects and the servers' answers. Pure.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt;

use crate::crd::ZooKeeperEnsemble;
use crate::crd::take_over::{Phase, Record};
use crate::kubernetes::Settings;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::take_over as objects;
use crate::kubernetes::objects_view::{ObjectsView, by_name, condition, task, whose_claim};
use crate::membership::{Address, Membership, Role, Server, ServerId};
use crate::observed::backup::Task;
use crate::observed::query::Report;
use crate::observed::take_over::Occupant;
use crate::observed::{Instance, Member, PodFacts};
use crate::wanted::take_over::Progress;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::Problem;

/// Finds how far the take-over has come, or why the manifest does not fit that.
pub(crate) fn progress(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    seen: &ObjectsView,
) -> Result<Progress, Problem> {
    let problem = |message: String| Problem {
        path: "spec.takeOver".into(),
        message,
    };
    let (name, wanted) = (objects::record_name(&spec.name), spec.take_over.as_ref());
    let Some(config) = by_name(&seen.configs, &name) else {
        let is_new = ensemble
            .status
            .as_ref()
            .is_none_or(|it| it.initial.is_none())
            && seen.claims.iter().all(|it| whose_claim(it, spec).is_none());
        return match wanted {
            Some(_) if is_new => Ok(Progress::New),
            Some(it) if !it.finish => Err(problem("only a new ensemble can take seats, so move it and the aliases to one with another name; if this one has finished, leave finish: true".into())),
            _ => Ok(Progress::Over),
        };
    };
    let record = record_in(config).map_err(|why| {
        problem(format!(
            "its record in ConfigMap {name} cannot be read: {why}; restore it"
        ))
    })?;
    let set = &record.stateful_set;
    match wanted.filter(|it| it.stateful_set == *set) {
        None => Err(problem(format!(
            "must name StatefulSet {set} until the take-over in ConfigMap {name} has ended; to give it up, set seats: 0, wait, and delete the ensemble"
        ))),
        Some(it) if record.phase > Phase::Moving && (!it.finish || it.seats < record.seats) => Err(
            problem("no seat can go back after finish; set it as it was".into()),
        ),
        Some(_) => check_alias(spec, &record)
            .map(|()| Progress::Recorded(record.clone()))
            .map_err(problem),
    }
}

/// The record of a take-over that has ended. Format 3 (0.2.0) stored none, so only the placeholders
/// tell of it.
pub(crate) fn ended(spec: &ValidSpec, seen: &ObjectsView) -> Option<Record> {
    if let Some(config) = by_name(&seen.configs, &objects::archive_name(&spec.name)) {
        return record_in(config).ok();
    }
    let placeholders = seen.pods.iter().filter(|it| objects::is_placeholder(it));
    let name = placeholders.map(|it| it.name_any()).max()?;
    let (set, last) = name.rsplit_once('-')?;
    Some(Record {
        stateful_set: set.into(),
        service: String::new(),
        selector: BTreeMap::new(),
        seats: u32::from(last.parse::<u8>().ok()?) + 1,
        first_id: 1,
        is_dynamic: false,
        phase: Phase::Renamed,
    })
}

pub(super) fn record_in(config: &ConfigMap) -> Result<Record, serde_json::Error> {
    let text = config
        .data
        .as_ref()
        .and_then(|it| it.get(objects::RECORD_KEY));
    serde_json::from_str(text.map_or("", String::as_str))
}

/// Checks that an alias keeps the names by which the servers call each other.
pub(crate) fn check_alias(
    spec: &ValidSpec,
    Record {
        service,
        stateful_set,
        ..
    }: &Record,
) -> Result<(), String> {
    let mut aliases = spec.aliases.iter();
    match aliases.any(|it| it.service == *service && it.hosts.as_ref() == Some(stateful_set)) {
        true => Ok(()),
        false => Err(format!(
            "spec.aliases needs {{service: {service}, hosts: {stateful_set}}}"
        )),
    }
}

/// Puts the members' own names in place of the old ones, so that the reports count as this
/// ensemble's. Returns true if there were any.
pub(crate) fn translate(
    spec: &ValidSpec,
    settings: &Settings,
    reports: &mut BTreeMap<ServerId, Report>,
) -> bool {
    let Some(record) = spec.old_names() else {
        return false;
    };
    let is_old = |(id, it): (&ServerId, &Server)| record.is_old_name(*id, &it.address.host);
    let reported = reports.values_mut().filter_map(|it| it.membership.as_mut());
    let mut has_old_names = false;
    for membership in reported.filter(|it| it.servers.iter().any(is_old)) {
        has_old_names = true;
        for (id, server) in &mut membership.servers {
            server.address = settings.address(spec, *id);
        }
    }
    has_old_names
}

/// The servers of a record, under the members' own names.
pub(crate) fn listed(spec: &ValidSpec, settings: &Settings, record: &Record) -> Membership {
    let (role, mut listed) = (Role::Voter, Membership::default());
    for id in record.ids() {
        let address = settings.address(spec, id);
        listed.servers.insert(id, Server { role, address });
    }
    listed
}

/// The pod with a seat's name. Without a StatefulSet there is nothing to seal.
pub(crate) fn occupant(pod: &Pod, has_set: bool, seen: &ObjectsView) -> Occupant {
    match by_name(&seen.pods, &objects::cleaner_name(pod)) {
        _ if !objects::is_placeholder(pod) => Occupant::Server,
        _ if !has_set => Occupant::Sealed(Task::Succeeded),
        Some(it) if names::is_for(it.labels(), objects::SEAL) => {
            Occupant::Sealed(task::state(it, Some(it)))
        }
        Some(it) => Occupant::Placeholder(task::state(it, Some(it))),
        None => Occupant::Placeholder(Task::Absent),
    }
}

/// True if an old server's pod is ready, and is not about to stop.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    condition::of_pod(pod, "Ready").is_some_and(|it| it.status == "True")
        && !condition::is_terminating(pod)
}

/// An old server as a member that never needs a restart.
pub(crate) fn old_server(
    pod: &Pod,
    address: Address,
    template_hash: &str,
    report: Option<&Report>,
) -> Member {
    let is_ready = is_ready(pod);
    let containers = pod
        .status
        .iter()
        .flat_map(|it| &it.container_statuses)
        .flatten();
    Member {
        instance: if condition::is_terminating(pod) {
            Instance::Stopping
        } else {
            Instance::Running
        },
        template_hash: Some(template_hash.to_owned()),
        answer: report.map(|it| it.answer.clone()),
        disruption: condition::disruption(pod),
        pod: PodFacts {
            name: pod.metadata.name.clone(),
            uid: pod.uid(),
            node: pod.spec.as_ref().and_then(|it| it.node_name.clone()),
            restarts: containers.map(|it| it.restart_count).sum(),
            ready: Some(is_ready),
            server_ready: is_ready,
            ..PodFacts::default()
        },
        ..Member::new(Role::Voter, false, address)
    }
}
