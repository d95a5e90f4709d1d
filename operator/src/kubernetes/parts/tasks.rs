//! The requests for the pods that run `zke`. The shipper is no step of the plan: its errors fail no
//! pass, and show in the condition `BackedUp`.

use std::time::Duration;

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod};
use kube::{Api, ResourceExt};
use serde_json::json;

use super::bucket_keys::{self, BucketKeys};
use super::{claims, secrets};
use crate::backend::{BackendError, Class};
use crate::crd::backup::BackupVolume;
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::members::Members;
use crate::kubernetes::objects::claim::order;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::task::{TaskPods, backup_claim};
use crate::kubernetes::objects_view::quota::{Quota, charge};
use crate::kubernetes::objects_view::{address_of, by_name, health, storage, task, volume};
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::observed::backup::{Backup, Task};
use crate::observed::http::shipper_in;
use crate::status::Now;
use crate::wanted::validate::bytes;

/// The memory of an ensemble's shipper.
#[derive(Debug, Default)]
pub(crate) struct ShipperPod {
    /// The error of the last attempt to create or delete it, and its time.
    failure: Option<(String, Now)>,
    keys: BucketKeys,
}

impl ShipperPod {
    /// Its state, with its `answer`.
    pub(crate) async fn state(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        answer: Option<String>,
    ) -> Backup {
        let deleted =
            pod_seen(cx, names::SHIPPER).and_then(|it| it.metadata.deletion_timestamp.as_ref());
        let task = match (self.task(cx, observed).await, &self.failure) {
            (Task::Absent | Task::Outdated, Some((why, _))) => Task::Failing(why.clone()),
            _ if cx.seen.lasts(deleted, health::ENDING, cx.now) => Task::Failing(STUCK.into()),
            (task, _) => task,
        };
        Backup::of(task, shipper_in(answer))
    }

    /// Creates the shipper, or deletes one that is outdated. Returns an error unless it is the same
    /// as last time. `crowded_out` is a voter whose pod exceeds a quota, with the refusal.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        crowded_out: Option<(ServerId, &str)>,
    ) -> Option<BackendError> {
        // The room that a quota has between two pods of a voter belongs to that voter.
        let waits = |(why, at): &(String, Now)| {
            health::elapsed(*at, cx.now) < RETRY_AFTER
                || why.contains(QUOTA)
                    && pod_seen(cx, names::SHIPPER).is_none()
                    && awaits_voter(observed)
        };
        if self.failure.as_ref().is_some_and(waits) {
            return None;
        }
        let crowded_out = crowded_out.filter(|(_, refusal)| is_in_the_way(cx, refusal));
        let outcome = match self.task(cx, observed).await {
            Task::Absent => start_shipper(cx, observed).await,
            Task::Outdated | Task::Succeeded => delete(cx, names::SHIPPER).await,
            Task::Running | Task::Failing(_) | Task::Stopping => match crowded_out {
Some((voter, _)) => delete(cx, names::SHIPPER).await.and(Err(BackendError::Refused(format!("the shipper gives way to member {voter}, because the quota has no room for both; raise it")))),
None => Ok(()),
},
        };
        let error = outcome.err().filter(|it| it.class() != Class::Outdated);
        let before = self.failure.take().map(|(why, _)| why);
        self.failure = error.as_ref().map(|it| (it.to_string(), cx.now));
        error.filter(|it| Some(it.to_string()) != before)
    }

    async fn task(&mut self, cx: &EnsembleApi<'_>, observed: &Observed) -> Task {
        let Some(pod) = pod_seen(cx, names::SHIPPER) else {
            return Task::Absent;
        };
        let state = task::state(pod, pods(cx, observed).shipper().as_ref());
        match state {
            // The scheduler quotes a claim that is deleted. Only the start of a pod makes another.
            Task::Failing(why) if why.contains("persistentvolumeclaim \"") => Task::Outdated,
            Task::Running | Task::Failing(_)
                if !cx.spec.paused && self.keys.have_changed(cx, pod).await =>
            {
                Task::Outdated
            }
            state => state,
        }
    }
}

/// True if a refused pod would fit without the shipper. Otherwise the backup would stop for
/// nothing.
fn is_in_the_way(cx: &EnsembleApi<'_>, refusal: &str) -> bool {
    let both = Quota::exceeded(refusal).zip(pod_seen(cx, names::SHIPPER));
    both.is_some_and(|((quota, needed), shipper)| {
        quota.shortage(&needed, &charge(shipper)).is_none()
    })
}

/// True if a voter that can come back is between two pods.
fn awaits_voter(observed: &Observed) -> bool {
    let voters = observed.known().into_iter().flat_map(|it| it.voters());
    let mut members = voters.filter_map(|id| observed.members.get(&id));
    members.any(|it| it.keeps_data() && (it.pod.name.is_none() || it.ends_soon()))
}

/// Asks the shipper for its state.
pub(crate) async fn ask_shipper(cx: &EnsembleApi<'_>, members: &impl Members) -> Option<String> {
    let address = address_of(pod_seen(cx, names::SHIPPER)?, names::METRICS_PORT)?;
    members.get(&address, "/state").await
}

pub(crate) async fn delete(cx: &EnsembleApi<'_>, task: &str) -> Result<(), BackendError> {
    match pod_seen(cx, task) {
        Some(pod) => cx.delete(pod).await,
        None => Ok(()),
    }
}

async fn start_shipper(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let Some(mut pod) = pods(cx, observed).shipper().map(Box::new) else {
        return Ok(());
    };
    secrets::super_password(cx).await?;
    let Some(volume) = cx
        .spec
        .backup
        .as_ref()
        .and_then(|it| it.spec.volume.as_ref())
    else {
        return create_task(cx, pod, RESOURCES).await;
    };
    let claim = find_claim(cx, volume).await?;
    if claim.metadata.deletion_timestamp.is_some() {
        let words = format!(
            "claim {} is being deleted; if that lasts, see its finalizers",
            claim.name_any()
        );
        return Err(BackendError::Refused(words));
    }
    if waits_for_wrong_volume(&claim, volume) {
        // A later pass makes it anew.
        return cx.delete(&claim).await;
    }
    Box::pin(follow_volume(cx, &mut pod, &claim)).await?;
    create_task(cx, pod, RESOURCES).await?;
    if storage::requested(&claim).and_then(bytes) >= bytes(&volume.size) {
        return Ok(());
    }
    let patch = json!({"spec": {"resources": {"requests": {"storage": volume.size}}}});
    claims::patch_claim(cx, &claim, &patch).await
}

/// Drops the voters' node selector if none of its nodes reaches the backup's volume. That volume
/// does not move with the members, and their move waits for the backup.
async fn follow_volume(
    cx: &EnsembleApi<'_>,
    pod: &mut Pod,
    claim: &PersistentVolumeClaim,
) -> Result<(), BackendError> {
    let selector = &cx.spec.voters.pod.node_selector;
    let name = claim.spec.as_ref().and_then(|it| it.volume_name.as_ref());
    let Some(name) = name.filter(|_| !selector.is_empty()) else {
        return Ok(());
    };
    let api = Api::<PersistentVolume>::all(cx.client.clone());
    let found = match call(format!("reading volume {name}"), api.get(name)).await {
        Ok(found) => found,
        Err(error) if error.class == Class::Transport => return Err(error.into()),
        // An operator may have no rights outside its namespaces.
        Err(error) => {
            tracing::warn!(%error, "trusting that the voters' nodes reach the backup's volume");
            return Ok(());
        }
    };
    let mut chosen = cx.seen.nodes.clone();
    chosen.retain(|node| {
        selector
            .iter()
            .all(|(key, value)| node.labels().get(key) == Some(value))
    });
    if !volume::is_reached(&found, &chosen) && volume::is_reached(&found, &cx.seen.nodes) {
        tracing::warn!(
            "the shipper ignores pod.nodeSelector, because its volume is on another node"
        );
        pod.spec.get_or_insert_default().node_selector = None;
    }
    Ok(())
}

/// True if the manifest was corrected before the claim got a volume. It holds nothing then, unless
/// somebody has given it a source.
fn waits_for_wrong_volume(claim: &PersistentVolumeClaim, volume: &BackupVolume) -> bool {
    let wanted = order(&volume.size, volume.storage_class.as_deref());
    let has_source = claim
        .spec
        .iter()
        .any(|it| it.data_source.is_some() || it.data_source_ref.is_some());
    let ordered = claim.annotations().get(names::ORDERED);
    ordered.is_some_and(|it| *it != wanted) && !storage::has_volume(claim) && !has_source
}

/// The backup's claim, created if there is none yet.
async fn find_claim(
    cx: &EnsembleApi<'_>,
    volume: &BackupVolume,
) -> Result<PersistentVolumeClaim, BackendError> {
    let ensemble = &cx.spec.name;
    let wanted = backup_claim(ensemble, volume);
    let name = wanted.name_any();
    match cx.get::<PersistentVolumeClaim>("claim", &name).await? {
        None => Ok(cx.create("claim", &wanted).await?),
        Some(claim) if claim.labels().get(names::BACKUP_OF) == Some(ensemble) => Ok(claim),
        Some(_) => Err(BackendError::Refused(format!(
            "claim {name} is not meant for this backup; if it is, give it the label {}={ensemble}",
            names::BACKUP_OF
        ))),
    }
}

/// Creates the shipper or the seed. `resources` names the field that gives it CPU and memory.
pub(crate) async fn create_task(
    cx: &EnsembleApi<'_>,
    mut pod: Box<Pod>,
    resources: &str,
) -> Result<(), BackendError> {
    if let Some(versions) = bucket_keys::versions(cx, &pod).await? {
        pod.annotations_mut()
            .insert(names::KEY_VERSIONS.into(), versions);
    }
    create(cx, &pod)
        .await
        .map_err(|error| match error.to_string() {
            words if words.contains(QUOTA) => BackendError::Refused(format!(
                "{words}; raise the quota, or fit {resources} to it"
            )),
            _ => error,
        })
}

pub(crate) async fn create(cx: &EnsembleApi<'_>, pod: &Pod) -> Result<(), BackendError> {
    let name = pod.name_any();
    if cx
        .metadata::<Pod>(&name)
        .await?
        .is_some_and(|it| !is_task(cx, &it))
    {
        return Err(BackendError::Refused(format!(
            "pod {name} does not belong to this ensemble; delete it, or give the ensemble another name"
        )));
    }
    cx.create("pod", pod).await?;
    Ok(())
}

pub(crate) fn pod_seen<'a>(cx: &'a EnsembleApi<'_>, task: &str) -> Option<&'a Pod> {
    by_name(&cx.seen.pods, &names::member(&cx.spec.name, task)).filter(|it| is_task(cx, *it))
}

/// True if the operator has made a pod, for this ensemble or an earlier one of its name.
fn is_task(cx: &EnsembleApi<'_>, pod: &impl ResourceExt) -> bool {
    pod.labels().get(names::ENSEMBLE) == Some(&cx.spec.name)
        && pod.annotations().contains_key(names::POD_HASH)
}

pub(crate) fn pods<'a>(cx: &'a EnsembleApi<'_>, observed: &'a Observed) -> TaskPods<'a> {
    TaskPods {
        ensemble: &cx.ensemble,
        spec: cx.spec,
        settings: cx.settings,
        observed,
    }
}

const QUOTA: &str = " quota";
const RESOURCES: &str = "spec.backup.resources";
const RETRY_AFTER: Duration = Duration::from_secs(10);
const STUCK: &str = "the shipper's pod cannot terminate; it is safe to delete it with --force";
