//! Derives the state of an ensemble's members from the cluster's objects. Pure.
//!
//! Each member has a claim for its data, whose labels and annotations are the member's record. Its
//! pod tells the current state. If the objects of members contradict each other everything stops,
//! because only a person can say which of them is right.

pub(super) mod adoption;
pub(super) mod condition;
pub(super) mod health;
pub(super) mod outgoing;
pub(super) mod quota;
pub(super) mod stages;
pub(super) mod storage;
pub(super) mod task;
pub(super) mod templates;
pub(super) mod trouble;
mod updates;
pub(super) mod volume;
mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{Resource, ResourceExt};
use thiserror::Error;

use crate::crd::status::MembershipStatus;
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::Settings;
use crate::kubernetes::objects::policy;
use crate::kubernetes::objects::{names, pod};
use crate::membership::{Address, Membership, Role, Server, ServerId};
use crate::observed::query::Report;
use crate::observed::{Disruption, Instance, Member, Observed, Services, State};
use crate::plan::safety::healthy_voters;
use crate::status::Now;
use crate::wanted::desired::Desired;
use crate::wanted::render::{NO_NEW_HISTORY, membership_lines, peer_type};
use crate::wanted::valid_spec::ValidSpec;

/// The objects of one ensemble, from the caches or read live before something irreversible.
#[derive(Clone, Debug, Default)]
pub struct ObjectsView {
    /// Pods with the ensemble's label.
    pub pods: Vec<Arc<Pod>>,
    /// Claims with the ensemble's label.
    pub claims: Vec<Arc<PersistentVolumeClaim>>,
    /// The cluster's nodes.
    pub nodes: Vec<Arc<Node>>,
    /// The volumes of pods that have found no node for a long time. Others are not read.
    pub volumes: Vec<Arc<PersistentVolume>>,
    /// The members' ConfigMaps.
    pub configs: Vec<Arc<ConfigMap>>,
    /// The names of the ensemble's own Services.
    pub services: BTreeSet<String>,
    /// When we first saw that a node is ready or not, that a pod finds none, is resized or is
    /// deleted, or that a server runs, by the time that the cluster gives for it.
    pub first_seen: BTreeMap<Now, Now>,
}

impl ObjectsView {
    /// Notes since when the pods' nodes are ready or not, which pods find no node or are deleted,
    /// and which servers run, unless that was noted before. How long this lasts is measured from
    /// the first sighting, because the clocks of the cluster may differ from ours.
    pub fn note_beginnings(&mut self, now: Now) {
        let nodes = self.pods.iter();
        let nodes = nodes.filter_map(|pod| health::node_of(pod, self));
        let nodes =
            nodes.filter_map(|node| condition::readiness(node)?.last_transition_time.as_ref());
        let pods = self.pods.iter();
        let pods =
            pods.filter_map(|pod| condition::unscheduled(pod)?.last_transition_time.as_ref());
        let servers = self.pods.iter().filter_map(|pod| health::started_at(pod));
        let deleted = self.pods.iter();
        let deleted = deleted.filter_map(|pod| pod.metadata.deletion_timestamp.as_ref());
        let resizes = self.pods.iter().flat_map(|pod| updates::open_resizes(pod));
        let resizes = resizes.filter_map(|it| it.last_transition_time.as_ref());
        let all = nodes
            .chain(pods)
            .chain(servers)
            .chain(deleted)
            .chain(resizes)
            .chain(self.pods.iter().flat_map(|pod| updates::beginnings(pod)));
        let first = |since: &Time| (since.0, *self.first_seen.get(&since.0).unwrap_or(&now));
        self.first_seen = all.map(first).collect();
    }

    /// The members' `zoo.cfg` files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &String> {
        let configs = self.configs.iter();
        configs.filter_map(|it| it.data.as_ref()?.get(names::CONFIG_KEY))
    }

    /// The `zoo.cfg` of one member.
    pub(crate) fn file(&self, ensemble: &str, id: ServerId) -> Option<&String> {
        let config = by_name(&self.configs, &names::member_config(ensemble, id))?;
        config.data.as_ref()?.get(names::CONFIG_KEY)
    }

    /// True if we have seen a condition for this long that began at `since` by the clocks of the
    /// cluster.
    pub(crate) fn lasts(&self, since: Option<&Time>, limit: Duration, now: Now) -> bool {
        let first = since.and_then(|since| self.first_seen.get(&since.0));
        first.is_some_and(|first| health::elapsed(*first, now) >= limit)
    }
}

/// Objects that contradict what they should be.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{object} {words}")]
pub struct Contradiction {
    /// The object, for example `pod demo-1`.
    pub object: String,
    /// The problem and its solution.
    pub words: String,
}

/// The objects of one member.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    pub(crate) data: Option<&'a PersistentVolumeClaim>,
    pub(crate) log: Option<&'a PersistentVolumeClaim>,
    pub(crate) pod: Option<&'a Pod>,
}

impl<'a> Parts<'a> {
    fn claims(&self) -> impl Iterator<Item = &'a PersistentVolumeClaim> + use<'a> {
        self.data.into_iter().chain(self.log)
    }
}

/// The addresses at which to query the members: those of the pods themselves, since DNS may lag
/// behind.
pub fn ask_at(seen: &ObjectsView) -> BTreeMap<ServerId, String> {
    let addresses = seen.pods.iter().filter_map(|pod| {
        let (id, ensemble) = (id_of(pod.labels())?, pod.labels().get(names::ENSEMBLE)?);
        let own = pod.name_any() == names::member(ensemble, id);
        own.then_some(id).zip(address_of(pod, names::CLIENT_PORT))
    });
    addresses.collect()
}

/// A port at the address of a pod, if it has one.
pub(crate) fn address_of(pod: &Pod, port: u16) -> Option<String> {
    let status = pod.status.as_ref().filter(|_| !condition::has_ended(pod))?;
    let ip = status.pod_ip.as_deref()?;
    let host = if ip.contains(':') {
        format!("[{ip}]")
    } else {
        ip.to_owned()
    };
    Some(format!("{host}:{port}"))
}

/// Combines what the objects show and what the members reported.
pub fn observed(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    desired: &Desired,
    settings: &Settings,
    seen: &ObjectsView,
    reports: &BTreeMap<ServerId, Report>,
    now: Now,
) -> Result<Observed, Contradiction> {
    let claims_of = adoption::earlier(ensemble, spec, seen)?;
    let parts = sort(ensemble, spec, seen, claims_of.as_ref())?;
    let address_of = |id: ServerId| Some(settings.address(spec, id));
    let own = |(id, report): &(&ServerId, &Report)| report.is_of(**id, address_of);
    let reports: BTreeMap<&ServerId, &Report> = reports.iter().filter(own).collect();
    let status = ensemble.status.as_ref();
    let place = |it: &MembershipStatus| it.placed(version_of(it), address_of);
    let mut observed = Observed {
        initial: status.and_then(|it| it.initial.as_ref()).map(place),
        remembered: status.and_then(|it| it.membership.as_ref()).map(place),
        claims_of,
        bound_storage: storage::bound(spec, &parts),
        services: services(spec, settings, seen, &parts),
        zones: zones::for_voters(&parts, seen),
        ..Observed::default()
    };
    let finished = |parts: &Parts<'_>| !health::is_unfinished(spec, parts);
    for (id, parts) in parts.iter().filter(|(_, parts)| finished(parts)) {
        let address = member_address(spec, settings, seen, &observed.services, *id);
        let mut member = health::member(spec, desired, parts, seen, address, now);
        member.stages = stages::of_member(&spec.name, *id, seen);
        let report = parts.pod.and_then(|_| reports.get(id));
        note_answer(&mut member, report.copied());
        let is_of_earlier_ensemble = |pod| adoption::is_of_earlier_ensemble(ensemble, pod);
        if parts.pod.is_some_and(is_of_earlier_ensemble) {
            member.instance = Instance::Stopping;
        }
        adoption::note_copy(ensemble, parts.data, &mut member);
        if let Some(pod) = parts.pod {
            let (role, has_log) = (member.role, member.has_log_volume);
            let anew = || {
                let spec = spec.with_log_volume(has_log);
                pod::pod(ensemble, &spec, desired, settings, *id, role)
            };
            let config = by_name(&seen.configs, &names::member_config(&spec.name, *id));
            let wanted = desired.template(role);
            member.pod.canary = updates::canary(spec, pod, seen, now);
            updates::note_resize(&mut member, (pod, config), wanted, seen, now);
            updates::note_size(&mut member, pod, wanted, anew);
            templates::note_outdated_pod(spec, &mut member, pod, anew);
        }
        if !member.retired {
            health::condemn(spec, &mut member, parts, seen, now);
        }
        if status.is_some_and(|status| was_drained(status, *id, &member, seen)) {
            member.disruption = Some(Disruption::Eviction);
        }
        observed.members.insert(*id, member);
    }
    find_memberships(&mut observed, spec, &reports, &parts, address_of);
    if !status.is_some_and(|it| it.is_standby()) {
        recall_voters(&mut observed, spec, &parts, seen, now);
    }
    outgoing::note_deletions(&mut observed, spec, &parts, seen);
    find_stale_files(&mut observed, spec, seen);
    let has_pods = parts.values().any(|it| it.pod.is_some());
    observed.services.clients = Some(policy::clients(ensemble, spec, status, has_pods));
    templates::note_lack_of_room(&mut observed, seen, now);
    templates::note_outdated_service(&mut observed, desired, seen, status);
    Ok(observed)
}

fn version_of(recorded: &MembershipStatus) -> u64 {
    u64::from_str_radix(recorded.version.as_deref().unwrap_or_default(), 16).unwrap_or_default()
}

/// A member's address. Clients get the name of its Service once that exists.
fn member_address(
    spec: &ValidSpec,
    settings: &Settings,
    seen: &ObjectsView,
    services: &Services,
    id: ServerId,
) -> Address {
    let mut address = settings.address(spec, id);
    if seen.services.contains(&names::member(&spec.name, id)) {
        address.client_host = services.hosts.get(&id).cloned();
    }
    address
}

fn note_answer(member: &mut Member, report: Option<&Report>) {
    member.answer = report.map(|report| report.answer.clone());
    if member.instance == Instance::Failed && member.answer.is_some() {
        // The container runs again, but the kubelet has not reported it yet.
        member.instance = Instance::Running;
    }
}

/// Takes the leader's membership, and reconstructs those that the status lacks.
fn find_memberships(
    observed: &mut Observed,
    spec: &ValidSpec,
    reports: &BTreeMap<&ServerId, &Report>,
    parts: &BTreeMap<ServerId, Parts<'_>>,
    address_of: impl Fn(ServerId) -> Option<Address>,
) {
    let leader = observed.leader().and_then(|id| reports.get(&id));
    let leader = leader.filter(|report| report.answer.state == State::Leader);
    let reported = leader.and_then(|report| report.membership.clone());
    observed.set_committed(reported, &spec.external, address_of);
    drop_outdated_membership(observed);
    let founded = || founders(&observed.members);
    observed.initial = observed.initial.take().or_else(founded);
    let voted = || voters(&observed.members, parts);
    observed.remembered = observed.remembered.take().or_else(voted);
}

/// The Services that the members need, and those that former members have left.
fn services(
    spec: &ValidSpec,
    settings: &Settings,
    seen: &ObjectsView,
    parts: &BTreeMap<ServerId, Parts<'_>>,
) -> Services {
    let (name, domain) = (&spec.name, &settings.cluster_domain);
    let existing = seen.services.iter();
    let existing = existing.filter_map(|it| whose(it, spec, &[names::member]));
    let host = |id| (id, names::service_host(name, &spec.namespace, domain, id));
    let client = names::client_service(name);
    let config =
        by_name(&seen.configs, name).filter(|it| it.labels().get(names::ENSEMBLE) == Some(name));
    let missing = match (seen.services.contains(&client), config) {
        (false, _) => Some(format!("Service {client}")),
        (true, None) => Some(format!("ConfigMap {name}")),
        (true, Some(_)) => None,
    };
    Services {
        missing,
        roles: BTreeMap::new(),
        hosts: parts.keys().copied().chain(existing).map(host).collect(),
        has_observers: seen.services.contains(&names::observers(name)),
        observers_address: Some(names::observers_address(name, &spec.namespace, domain)),
        are_selective: updates::are_marked(parts.values().filter_map(|it| it.pod)),
        may_be_distinct: parts.values().filter_map(|it| it.pod).all(|pod| {
            names::distinctions(u8::MAX).all(|(key, value)| pod.labels().get(&key) == Some(&value))
        }),
        clients: None,
    }
}

/// Treats a voter that was written off but has not left the membership like any other, as long as
/// no quorum is healthy. Its node may be back, and the quorum that must remove it may need its
/// vote. A leader proves nothing: it stays even if its only follower cannot write.
fn recall_voters(
    observed: &mut Observed,
    spec: &ValidSpec,
    parts: &BTreeMap<ServerId, Parts<'_>>,
    seen: &ObjectsView,
    now: Now,
) {
    let known = observed.known().cloned().unwrap_or_default();
    if healthy_voters(observed) >= known.quorum() {
        return;
    }
    for id in known.voters() {
        let member = observed.members.get_mut(&id).filter(|it| it.replaced);
        let parts = parts.get(&id).filter(|parts| parts.data.is_some());
        if let (Some(member), Some(parts)) = (member, parts) {
            (member.retired, member.replaced) = (false, false);
            health::condemn(spec, member, parts, seen, now);
        }
    }
}

/// Ignores a reported membership that is older than the recorded one, since it comes from a deposed
/// leader. It only counts if a quorum has it, as after a restore from a backup.
fn drop_outdated_membership(observed: &mut Observed) {
    let recorded = observed.remembered.as_ref().map_or(0, |it| it.version);
    let healthy = healthy_voters(observed);
    observed
        .committed
        .take_if(|it| it.version < recorded && healthy < it.quorum());
}

/// Marks members whose `zoo.cfg` would not lead them to the others at the next start, or does not
/// match their pod.
fn find_stale_files(observed: &mut Observed, spec: &ValidSpec, seen: &ObjectsView) {
    let known = observed.known().cloned().unwrap_or_default();
    let (was_led, led) = (observed.was_led(), observed.committed.is_some());
    for (id, member) in &mut observed.members {
        let config = by_name(&seen.configs, &names::member_config(&spec.name, *id));
        let file = config.and_then(|it| it.data.as_ref()?.get(names::CONFIG_KEY));
        // A container that restarts reads the rewritten file, even if the manifest has returned to
        // the pod's template.
        let written = config.and_then(|it| it.annotations().get(names::TEMPLATE_HASH));
        member.file_hash = written.cloned();
        if written.is_some() && written != member.template_hash.as_ref() {
            member.template_hash = None;
        }
        // A member that serves has a history. Its file must say so: if its disk and those of all
        // servers that the file lists are emptied, they must not begin a new history.
        let may_begin = |file: &String| {
            let mut lines = file.lines();
            member.serves() && !lines.any(|line| line.split_once('=') == Some(NO_NEW_HISTORY))
        };
        let is_stale = |file: &String| {
            may_begin(file) && !spec.voters.storage.ephemeral
                || is_stale(file, member.role, &known)
                || (!was_led || led && !member.serves()) && has_moved(file, &known)
        };
        // A pod survives the loss of its ConfigMap only until its machine restarts.
        member.stale_file = file.map_or(member.pod.name.is_some(), is_stale);
    }
}

/// True if the pod in the status is gone and its node is cordoned, which means that the pod was
/// drained. If the operator ran on the same node it has not seen the eviction.
fn was_drained(
    status: &ZooKeeperEnsembleStatus,
    id: ServerId,
    member: &Member,
    seen: &ObjectsView,
) -> bool {
    let mut recorded = status.members.iter();
    let Some(recorded) = recorded.find(|recorded| recorded.id == id.0) else {
        return false;
    };
    let drained = |name: &String| by_name(&seen.nodes, name).is_some_and(condition::is_cordoned);
    recorded.pod_uid.is_some()
        && recorded.pod_uid != member.pod.uid
        && recorded.node.as_ref().is_some_and(drained)
}

/// The object of this name.
pub(crate) fn by_name<'a, K: Resource>(objects: &'a [Arc<K>], name: &str) -> Option<&'a K> {
    let mut objects = objects.iter().map(Arc::as_ref);
    objects.find(|it| it.meta().name.as_deref() == Some(name))
}

/// True if a member might not find the others with this file, even if the kubelet starts it again
/// long after the file was written. An observer finds the others through its file. A voter keeps
/// the membership itself, until it comes back with an empty disk: if its file lists only itself, it
/// would then begin a history of its own. So the file must name a majority of the current voters.
/// At least one of them is up whenever there is a leader, and knows the rest.
fn is_stale(file: &str, role: Role, known: &Membership) -> bool {
    let listed = Membership::parse(&membership_lines(file).join("\n")).unwrap_or_default();
    let named = known
        .voters()
        .filter(|id| listed.role(*id) == Some(Role::Voter));
    let lost = named.count() < known.quorum() && known.voters().count() > 0;
    peer_type(file) != role || lost
}

/// True if a file has outdated addresses, as after the operator had a wrong cluster domain.
fn has_moved(file: &str, known: &Membership) -> bool {
    let listed = Membership::parse(&membership_lines(file).join("\n")).unwrap_or_default();
    let mut servers = listed.servers.iter();
    servers.any(|(id, listed)| {
        let known = known.servers.get(id);
        known.is_some_and(|known| known.address.host != listed.address.host)
    })
}

/// The first membership, reconstructed from the founders if its record in the status was lost. An
/// ensemble is never bootstrapped again while any of its claims exists.
fn founders(members: &BTreeMap<ServerId, Member>) -> Option<Membership> {
    if members.is_empty() {
        return None;
    }
    let founders = members.iter().filter(|(_, member)| member.founder);
    Some(listed(founders))
}

/// The last membership, reconstructed from the members that have had a vote, if its record was lost
/// with the status or belonged to an earlier ensemble. `None` if no member ever had one; then there
/// may be no history yet.
fn voters(
    members: &BTreeMap<ServerId, Member>,
    parts: &BTreeMap<ServerId, Parts<'_>>,
) -> Option<Membership> {
    let voted = |id: &ServerId| {
        let claim = parts.get(id).and_then(|parts| parts.data);
        claim.is_some_and(|claim| claim.annotations().contains_key(names::VOTED))
    };
    let voters = members
        .iter()
        .filter(|(id, member)| voted(id) && !member.retired);
    parts.keys().any(voted).then(|| listed(voters))
}

/// A membership of these members, without a version.
fn listed<'a>(members: impl Iterator<Item = (&'a ServerId, &'a Member)>) -> Membership {
    let server = |(id, member): (&ServerId, &Member)| {
        let (role, address) = (member.role, member.address.clone());
        (*id, Server { role, address })
    };
    Membership {
        version: 0,
        servers: members.map(server).collect(),
    }
}

/// Sorts the objects by member, and rejects those that contradict each other.
fn sort<'a>(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    seen: &'a ObjectsView,
    claims_of: Option<&String>,
) -> Result<BTreeMap<ServerId, Parts<'a>>, Contradiction> {
    let uid = ensemble.uid().unwrap_or_default();
    let mut members: BTreeMap<ServerId, Parts<'a>> = BTreeMap::new();
    let ours = |labels: &BTreeMap<String, String>| labels.get(names::ENSEMBLE) == Some(&spec.name);
    let owner = claims_of.unwrap_or(&uid);
    if let Some(contradiction) = seen.claims.iter().find_map(|it| bare(it, spec, owner)) {
        return Err(contradiction);
    }
    for claim in seen.claims.iter().filter(|claim| ours(claim.labels())) {
        let Some(id) = whose_claim(claim, spec) else {
            continue;
        };
        let object = format!("volume claim {}", claim.name_any());
        let owner = claim.labels().get(names::ENSEMBLE_UID);
        if owner != Some(claims_of.unwrap_or(&uid)) {
            return Err(foreign_claim(object, spec, claim, owner));
        }
        check_label(&object, claim.labels(), id)?;
        let parts = members.entry(id).or_default();
        if claim.name_any() == names::data_claim(&spec.name, id) {
            parts.data = Some(claim);
        } else {
            parts.log = Some(claim);
        }
    }
    for pod in seen.pods.iter().filter(|pod| ours(pod.labels())) {
        let Some(id) = whose(&pod.name_any(), spec, &[names::member]) else {
            continue;
        };
        let object = format!("pod {}", pod.name_any());
        check_label(&object, pod.labels(), id)?;
        let mut owners = pod.owner_references().iter();
        // If the data was taken over, the pods of the earlier ensemble are the same members. On a
        // lost node they may take long to end.
        let earlier = claims_of.is_some() && adoption::is_of_earlier_ensemble(ensemble, &**pod);
        let is_orphan = adoption::is_orphan(pod, members.get(&id).and_then(|it| it.data));
        if !earlier && !is_orphan && !owners.any(|owner| owner.uid == uid) {
            return Err(foreign_pod(object, ensemble, spec, pod));
        }
        members.entry(id).or_default().pod = Some(pod);
    }
    for parts in members.values() {
        storage::check_medium(spec, parts)?;
    }
    Ok(members)
}

pub(crate) fn id_of(labels: &BTreeMap<String, String>) -> Option<ServerId> {
    labels.get(names::ID)?.parse().ok().map(ServerId)
}

/// The member to which a claim belongs, by its name.
pub(crate) fn whose_claim(claim: &PersistentVolumeClaim, spec: &ValidSpec) -> Option<ServerId> {
    let names = [names::data_claim, names::log_claim];
    whose(&claim.name_any(), spec, &names)
}

/// The member to which an object belongs, by its name. Copies that kept the labels but have other
/// names belong to none and are ignored.
fn whose(name: &str, spec: &ValidSpec, names: &[fn(&str, ServerId) -> String]) -> Option<ServerId> {
    let id = ServerId(name.rsplit('-').next()?.parse().ok()?);
    let mut names = names.iter().map(|of| of(&spec.name, id));
    names.any(|other| other == name).then_some(id)
}

/// Reports a member's claim that has lost the label with the name of its ensemble, or has another
/// name there.
fn bare(claim: &PersistentVolumeClaim, spec: &ValidSpec, owner: &str) -> Option<Contradiction> {
    let id = whose_claim(claim, spec)?.to_string();
    let labels = claim.labels();
    // The claim of a log is only looked up by name if its member has run.
    let has_run = claim.annotations().contains_key(names::STARTED) || adoption::is_log(spec, claim);
    if labels.get(names::ENSEMBLE) == Some(&spec.name) || !has_run {
        return None;
    }
    let own = [
        (names::ENSEMBLE, spec.name.as_str()),
        (names::ENSEMBLE_UID, owner),
        (names::ID, &id),
    ];
    let lost = own
        .iter()
        .filter(|(key, _)| *key == names::ENSEMBLE || !labels.contains_key(*key));
    let lost: Vec<String> = lost.map(|(key, value)| format!("{key}={value}")).collect();
    let words = format!("has lost its label {}; restore it", lost.join(" and "));
    let object = format!("volume claim {}", claim.name_any());
    Some(Contradiction { object, words })
}

/// Checks that an object has the label with its member's id, since objects are found by their
/// labels.
fn check_label(
    object: &str,
    labels: &BTreeMap<String, String>,
    id: ServerId,
) -> Result<(), Contradiction> {
    if id_of(labels) == Some(id) {
        return Ok(());
    }
    let words = format!("has lost its label {}={id}; restore it", names::ID);
    let object = object.to_owned();
    Err(Contradiction { object, words })
}

fn foreign_claim(
    object: String,
    spec: &ValidSpec,
    claim: &PersistentVolumeClaim,
    owner: Option<&String>,
) -> Contradiction {
    let ValidSpec {
        name, namespace, ..
    } = spec;
    let words = match owner {
        _ if claim.metadata.deletion_timestamp.is_some() => adoption::being_deleted(name),
        Some(uid) => format!(
            "holds data of an earlier ensemble {name} (uid {uid}) and is not used for this one; give this ensemble another \
             name, or delete that data with kubectl -n {namespace} delete pvc -l {}={uid}",
            names::ENSEMBLE_UID
        ),
        None => format!(
            "does not say which ensemble its data belongs to (label {}); delete it, or give this ensemble another name",
            names::ENSEMBLE_UID
        ),
    };
    Contradiction { object, words }
}

fn foreign_pod(
    object: String,
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    pod: &Pod,
) -> Contradiction {
    let ValidSpec {
        name, namespace, ..
    } = spec;
    let going = adoption::is_of_earlier_ensemble(ensemble, pod)
        || pod.metadata.deletion_timestamp.is_some();
    let words = if going {
        adoption::being_deleted(name)
    } else {
        format!(
            "is not owned by this ensemble, and no member starts until all such pods are gone; if it serves no clients, delete it with kubectl -n {namespace} delete pod {}",
            pod.name_any()
        )
    };
    Contradiction { object, words }
}
