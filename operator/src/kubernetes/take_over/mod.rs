//! The requests of a take-over. The StatefulSet and its pods are in no cache, so each pass reads
//! them.

mod check;
pub(super) mod deletion;
mod names;
pub(super) mod progress;

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service};
use kube::ResourceExt;
use kube::api::PatchParams;

use self::check::{Check, scale};
use self::names::Holders;
use super::api::ApiError;
use super::api::ensemble::EnsembleApi;
use super::members::Members;
use super::objects::names::{CLIENT_PORT, is_for};
use super::objects::take_over as objects;
use super::objects_view::{self, by_name, health};
use super::parts::claims::check_ensemble_is_current;
use crate::backend::{BackendError, ask_all};
use crate::contact::Contact;
use crate::crd::take_over::{Phase, Record};
use crate::membership::ServerId;
use crate::observed::take_over::{Names, Seats, first_inspection, record_of, replicas};
use crate::observed::{Member, Observed};
use crate::plan::take_over::SeatStep;
use crate::plan::take_over::resolve::OldSet;
use crate::status::Now;
use crate::wanted::take_over::{Progress, TakeOver};

/// The StatefulSet as this pass has read it, and the addresses that earlier passes have seen.
#[derive(Debug, Default)]
pub(crate) struct Source {
    set: Option<StatefulSet>,
    /// The record of a take-over that has ended.
    ended: Option<Record>,
    /// The pods with the names of its seats.
    pods: BTreeMap<ServerId, Pod>,
    /// The members' pods in its seats, as they are now.
    ours: BTreeMap<ServerId, Pod>,
    /// The Services that select its pods, while seats move.
    services: Vec<Service>,
    check: Check,
    /// The first and the last pass in which the aliases have led each server's name to this place,
    /// if they do. A new operator begins the wait anew.
    since: BTreeMap<(ServerId, String), Option<(Now, Now)>>,
}

impl Source {
    /// Reads the StatefulSet and its pods, and asks its servers.
    pub(super) async fn gather(
        &mut self,
        cx: &EnsembleApi<'_>,
        members: &impl Members,
        found: &Observed,
        has_old_names: bool,
    ) -> Result<OldSet, BackendError> {
        let wanted = cx.spec.take_over.as_ref();
        let wanted = wanted.filter(|it| it.progress != Progress::Over);
        self.read(cx, wanted).await?;
        let (record, has_set) = (self.record(cx), self.set.is_some());
        let occupant =
            |(id, pod): (&ServerId, _)| (*id, progress::occupant(pod, has_set, &cx.seen));
        let seats = Seats {
            replicas: self.set.as_ref().map_or(0, replicas),
            pods: self.pods.iter().map(occupant).collect(),
            has_old_names,
            holds_deletion: cx.ensemble.metadata.deletion_timestamp.is_some(),
            left_behind: record
                .filter(|it| has_set && it.phase == Phase::Renamed)
                .cloned(),
            ..Seats::default()
        };
        let mut old = OldSet {
            seats,
            ..OldSet::default()
        };
        let Some(wanted) = wanted else { return Ok(old) };
        let (seats, taken) = (&mut old.seats, wanted.seats.min(found.members.len() as u32));
        match (&self.set, cx.spec.take_over_record()) {
            (None, Some(it)) if taken >= it.seats => {}
            (None, _) => {
                let name = &wanted.stateful_set;
                seats.obstacle = Some(format!(
                    "this namespace has no StatefulSet {name}; correct the name, or restore it"
                ))
            }
            (Some(_), Some(it)) if it.phase != Phase::Watching => {}
            (Some(set), Some(it)) if it.seats == seats.replicas => {
                let mut servers = self.pods.values();
                match servers.find_map(|it| client_port(it)?.parse().ok()) {
                    Some(server) => self.check.run(cx, members, (set, server), seats).await?,
                    None => seats.obstacle = Some("none of its pods runs".into()),
                }
            }
            (Some(set), _) => match inspect(cx, members, set).await {
                Ok(found) => seats.inspection = Some(found),
                Err(why) => seats.obstacle = Some(why),
            },
        }
        if let Some(record) = cx.spec.old_names() {
            self.ours = names::current_pods(cx, record.ids()).await?;
            old.seats.names = self.holders().state();
            let ready = self.pods.iter().filter(|(_, it)| progress::is_ready(it));
            let is_stopped = |id: &ServerId| found.members.get(id).is_some_and(|it| !it.may_run());
            old.seats.returned = ready.map(|(id, _)| *id).filter(is_stopped).collect();
            old.servers = self.ask_old_servers(cx, members, record, found).await?;
            old.listed = Some(progress::listed(cx.spec, cx.settings, record));
        }
        let ids = found.members.keys().chain(old.servers.keys());
        self.judge_names(cx, members, wanted, ids, &mut old.seats)
            .await;
        Ok(old)
    }

    async fn read(
        &mut self,
        cx: &EnsembleApi<'_>,
        wanted: Option<&TakeOver>,
    ) -> Result<(), BackendError> {
        (self.set, self.ended, self.pods, self.ours, self.services) = Default::default();
        if wanted.is_none() {
            check_over(cx).await?;
            self.ended = progress::ended(cx.spec, &cx.seen);
        }
        let record = self.record(cx).cloned();
        let ended = self.ended.as_ref().map(|it| &it.stateful_set);
        if let Some(name) = wanted.map(|it| &it.stateful_set).or(ended) {
            self.set = cx.get("StatefulSet", name).await?;
        }
        if record.as_ref().is_some_and(|it| it.phase == Phase::Moving) {
            self.services = names::selecting(cx).await?;
        }
        if let Some(record) = record.filter(|_| wanted.is_some() || self.set.is_some()) {
            for id in record.ids() {
                let pod = read_pod(cx, &record.pod(id)).await?;
                self.pods.extend(pod.map(|it| (id, it)));
            }
        }
        Ok(())
    }

    fn record<'a>(&'a self, cx: &EnsembleApi<'a>) -> Option<&'a Record> {
        cx.spec.take_over_record().or(self.ended.as_ref())
    }

    fn holders(&self) -> Holders<'_> {
        let old = self
            .pods
            .iter()
            .filter(|(_, it)| !objects::is_placeholder(it));
        Holders {
            old: old.map(|(id, pod)| (*id, pod)).collect(),
            ours: &self.ours,
            services: &self.services,
        }
    }

    /// Keeps the finalizer. Deletes what is left once the StatefulSet is gone. The cleaners would
    /// keep its claims from being deleted. Placeholders and the record stay as long as the manifest
    /// has `takeOver`.
    pub(super) async fn tidy(&self, cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
        deletion::update(cx).await?;
        if self.ended.is_none() || self.set.is_some() {
            return Ok(());
        }
        let is_dropped = cx.spec.take_over.is_none();
        for pod in &cx.seen.pods {
            if is_for(pod.labels(), objects::SEAL) || is_dropped && objects::is_placeholder(pod) {
                check_ensemble_is_current(cx).await?;
                cx.delete(&**pod).await?;
            }
        }
        match by_name(&cx.seen.configs, &objects::archive_name(&cx.spec.name)) {
            Some(archive) if is_dropped => cx.delete(archive).await,
            _ => Ok(()),
        }
    }

    /// The wait for DNS runs between passes that have `written` the aliases, and begins anew after
    /// one that has failed to. Only such a pass can tell that nobody else has changed them.
    pub(super) fn note_aliases(&mut self, written: Option<Now>) {
        for since in self.since.values_mut() {
            *since = written.map(|now| (since.map_or(now, |(first, _)| first), now));
        }
    }

    /// Sends the requests of a step. The backend itself renames.
    pub(super) async fn take(
        &self,
        cx: &EnsembleApi<'_>,
        members: &impl Members,
        step: &SeatStep,
    ) -> Result<(), BackendError> {
        let name = objects::record_name(&cx.spec.name);
        let stored = by_name(&cx.seen.configs, &name);
        let record = || found(self.record(cx));
        let (set, for_real) = (|| found(self.set.as_ref()), PatchParams::default());
        match step {
            SeatStep::Record(next) => {
                cx.check_name::<ConfigMap>(&name).await?;
                let mut config = objects::record(&cx.ensemble, name, next);
                config.metadata.resource_version = stored.and_then(ResourceExt::resource_version);
                cx.apply(&config).await.map(drop)
            }
            SeatStep::Withdraw(id) => self.holders().arrange(cx, Some(*id)).await,
            SeatStep::Readmit => self.holders().arrange(cx, None).await,
            SeatStep::Vacate(id) => {
                self.check_unchanged(members, record()?, *id).await?;
                scale(cx, set()?, record()?.ordinal(*id), &for_real).await
            }
            SeatStep::Hold(id) => {
                let (ensemble, set) = (&cx.ensemble, self.set.as_ref());
                let pod = objects::placeholder(ensemble, cx.spec, cx.settings, set, record()?, *id);
                Ok(cx.create("pod", &pod).await.map(drop)?)
            }
            SeatStep::Seal(id) => self.clean(cx, objects::SEAL, *id).await,
            SeatStep::SetAside(id) => self.clean(cx, objects::SET_ASIDE, *id).await,
            SeatStep::Release(id) => cx.delete(found(self.pods.get(id))?).await,
            SeatStep::Scale(replicas) => scale(cx, set()?, *replicas, &for_real).await,
            SeatStep::End => {
                let name = objects::archive_name(&cx.spec.name);
                cx.check_name::<ConfigMap>(&name).await?;
                cx.apply(&objects::record(&cx.ensemble, name, record()?))
                    .await?;
                cx.delete(found(stored)?).await
            }
            SeatStep::Rename(_) => unreachable!("the backend changes the membership"),
        }
    }

    async fn ask_old_servers(
        &mut self,
        cx: &EnsembleApi<'_>,
        members: &impl Members,
        record: &Record,
        found: &Observed,
    ) -> Result<BTreeMap<ServerId, Member>, BackendError> {
        let contact =
            |(id, pod): (&ServerId, &Pod)| Some((*id, vec![Contact::plain(&client_port(pod)?)]));
        let contacts = self.pods.iter().filter_map(contact).collect();
        let reports = ask_all(&contacts, |it| members.ask(it)).await;
        let mut servers = BTreeMap::new();
        for (id, pod) in &self.pods {
            if objects::is_placeholder(pod) {
                cx.check_ours(pod)?;
            } else if !found.members.contains_key(id) {
                let mut address = cx.settings.address(cx.spec, *id);
                address.host = objects::old_host(cx.spec, cx.settings, record, *id);
                let server =
                    progress::old_server(pod, address, &cx.desired.voter.hash, reports.get(id));
                servers.insert(*id, server);
            }
        }
        Ok(servers)
    }

    /// Finds the servers that cannot be found by their names yet. A name is looked up only after
    /// the wait, so that no cache learns a wrong answer from us.
    async fn judge_names(
        &mut self,
        cx: &EnsembleApi<'_>,
        members: &impl Members,
        wanted: &TakeOver,
        ids: impl Iterator<Item = &ServerId>,
        seats: &mut Seats,
    ) {
        let before = std::mem::take(&mut self.since);
        for id in ids.copied() {
            let at_pod = cx
                .spec
                .old_names()
                .filter(|_| seats.names != Names::Withdrawn(id));
            let pod = cx.pod_seen(id).or(self.pods.get(&id));
            let place = at_pod.map_or(Some("a Service".into()), |_| pod.and_then(client_port));
            let Some(key) = place.map(|it| (id, it)) else {
                continue;
            };
            let since = before.get(&key).copied().flatten();
            let host = at_pod.map(|it| objects::old_host(cx.spec, cx.settings, it, id));
            if since.is_none_or(|(first, last)| health::elapsed(first, last) <= wanted.dns_wait) {
                seats.moved.insert(id);
            } else if let Some(host) = host
                && !members.leads_to(&host, &key.1).await
            {
                seats.nameless.insert(id);
            }
            self.since.insert(key, since);
        }
    }

    /// Checks that the old servers still have the recorded ids and list. The one that `leaves` may
    /// be down.
    async fn check_unchanged(
        &self,
        members: &impl Members,
        record: &Record,
        leaves: ServerId,
    ) -> Result<(), BackendError> {
        for (id, pod) in self
            .pods
            .iter()
            .filter(|(_, it)| !objects::is_placeholder(it))
        {
            let (said, config) = match ask(members, pod).await {
                Err(_) if *id == leaves => continue,
                answer => answer.map_err(BackendError::Refused)?,
            };
            let now =
                record_of(found(self.set.as_ref())?, &config).map_err(BackendError::Refused)?;
            if said != *id
                || *record
                    != (Record {
                        phase: record.phase,
                        // A member that has led may have given the list a version.
                        is_dynamic: record.is_dynamic,
                        ..now
                    })
            {
                return Err(BackendError::Refused(format!(
                    "the id or the list of servers of pod {} is not as it was recorded; undo that, or set seats: 0 and then create the ensemble again",
                    pod.name_any()
                )));
            }
        }
        Ok(())
    }

    async fn clean(
        &self,
        cx: &EnsembleApi<'_>,
        job: &str,
        id: ServerId,
    ) -> Result<(), BackendError> {
        let placeholder = found(self.pods.get(&id))?;
        if let Some(ended) = by_name(&cx.seen.pods, &objects::cleaner_name(placeholder)) {
            return cx.delete(ended).await;
        }
        let spec = found(self.set.as_ref())?.spec.clone();
        let mut claims = BTreeMap::new();
        for volume in spec
            .volume_claim_templates
            .iter()
            .flatten()
            .map(ResourceExt::name_any)
        {
            let name = format!("{volume}-{}", placeholder.name_any());
            let claim = cx.metadata::<PersistentVolumeClaim>(&name).await?;
            if claim.is_some_and(|it| it.metadata.deletion_timestamp.is_none()) {
                claims.insert(volume, name);
            }
        }
        let old = spec.template.spec.unwrap_or_default();
        let pod = objects::cleaner(cx.spec, job, placeholder, old, &claims);
        Ok(cx.create("pod", &pod).await.map(drop)?)
    }
}

/// A take-over without any record has ended, unless the server that goes last is there. Then the
/// aliases would mix two histories.
async fn check_over(cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
    let archive = by_name(&cx.seen.configs, &objects::archive_name(&cx.spec.name));
    let (Some(wanted), None) = (&cx.spec.take_over, archive) else {
        return Ok(());
    };
    let set = &wanted.stateful_set;
    let name = format!("{set}-0");
    let pod = read_pod(cx, &name).await?;
    if pod.as_ref().is_none_or(objects::is_placeholder) {
        return Ok(());
    }
    Err(BackendError::Contradiction(format!(
        "the old server {name} exists, but no take-over is under way. To begin one, move takeOver and aliases to a new ensemble. \
         If one was under way, restore ConfigMap {}. If it has finished, scale StatefulSet {set} to 0",
        objects::record_name(&cx.spec.name)
    )))
}

/// Asks the first pod for the list of servers. The error is the obstacle.
async fn inspect(
    cx: &EnsembleApi<'_>,
    members: &impl Members,
    set: &StatefulSet,
) -> Result<Record, String> {
    let name = format!("{}-0", set.name_any());
    let pod = read_pod(cx, &name)
        .await
        .map_err(|error| error.to_string())?;
    let (_, config) = ask(
        members,
        &pod.ok_or(format!("it has no pod {name}; all its servers must run"))?,
    )
    .await?;
    let record = first_inspection(set, &config)?;
    progress::check_alias(cx.spec, &record).map(|()| record)
}

async fn ask(members: &impl Members, pod: &Pod) -> Result<(ServerId, String), String> {
    let name = pod.name_any();
    let address = client_port(pod).ok_or(format!("pod {name} does not run yet"))?;
    let answer = members.read_config(&Contact::plain(&address)).await;
    answer.map_err(|why| format!("cannot read /zookeeper/config from pod {name}: {why}; it must have ZooKeeper 3.5 or later, and admit the operator on port 2181"))
}

/// Only placeholders are among the ensemble's own pods.
async fn read_pod(cx: &EnsembleApi<'_>, name: &str) -> Result<Option<Pod>, ApiError> {
    match by_name(&cx.seen.pods, name) {
        Some(pod) => Ok(Some(pod.clone())),
        None => cx.get("pod", name).await,
    }
}

fn client_port(pod: &Pod) -> Option<String> {
    objects_view::address_of(pod, CLIENT_PORT)
}

/// An object that the step was planned with.
fn found<T>(object: Option<T>) -> Result<T, ApiError> {
    object.ok_or_else(|| ApiError::outdated("moving a seat", "one of its objects is gone"))
}
