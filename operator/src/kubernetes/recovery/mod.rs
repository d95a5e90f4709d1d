//! The part of a recovery that is particular to Kubernetes: the members' disks, and the pod that
//! seeds the first voter.

use std::collections::BTreeMap;

use super::api::ApiError;
use super::api::ensemble::EnsembleApi;
use super::members::Members;
use super::objects::names::{METRICS_PORT, SEED};
use super::objects_view::{address_of, task};
use super::parts::bucket_keys::BucketKeys;
use super::parts::tasks;
use crate::backend::BackendError;
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::observed::backup::Task;
use crate::observed::http::ask_disks;
use crate::observed::recovery::Disk;

pub(super) async fn disks(
    cx: &EnsembleApi<'_>,
    members: &impl Members,
    observed: &Observed,
) -> BTreeMap<ServerId, Disk> {
    let metrics = async |id| {
        let address = address_of(cx.pod_seen(id)?, METRICS_PORT)?;
        members.get(&address, "/metrics").await
    };
    ask_disks(observed, metrics).await
}

/// New keys replace only a seed that fails, so they never interrupt a long download.
pub(super) async fn seed_state(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    keys: &mut BucketKeys,
) -> Task {
    let Some(pod) = tasks::pod_seen(cx, SEED) else {
        return Task::Absent;
    };
    let state = task::state(pod, tasks::pods(cx, observed).seed().as_ref());
    match state {
        Task::Failing(_) if keys.have_changed(cx, pod).await => Task::Outdated,
        state => state,
    }
}

pub(super) async fn seed(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let pod = tasks::pods(cx, observed).seed().map(Box::new);
    let pod = pod.ok_or_else(|| ApiError::outdated("seeding", "a volume is gone"))?;
    tasks::create_task(cx, pod, "spec.resources, or else spec.backup.resources").await
}

pub(super) async fn withdraw_seed(cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
    tasks::delete(cx, SEED).await
}
