//! The stages of TLS that pods and their ConfigMaps record. Pure.

use kube::{Resource, ResourceExt};

use super::condition::{has_ended, is_terminating};
use super::{ObjectsView, by_name};
use crate::kubernetes::objects::names;
use crate::membership::ServerId;
use crate::stage::TlsStage;

/// The stages that a member may be at: that of its pod, and that of its file, which a container
/// reads when it restarts.
pub(crate) fn of_member(ensemble: &str, id: ServerId, seen: &ObjectsView) -> Vec<TlsStage> {
    let Some(pod) = by_name(&seen.pods, &names::member(ensemble, id)) else {
        return Vec::new();
    };
    let config = by_name(&seen.configs, &names::member_config(ensemble, id));
    let mut stages = vec![recorded(pod)];
    stages.extend(config.map(recorded));
    stages.dedup();
    stages
}

/// The stages of the members' pods that stay.
pub(crate) fn running(seen: &ObjectsView) -> Vec<TlsStage> {
    let pods = seen
        .pods
        .iter()
        .filter(|pod| super::id_of(pod.labels()).is_some());
    let pods = pods.filter(|pod| !has_ended(pod) && !is_terminating(pod));
    pods.map(|pod| recorded(&**pod)).collect()
}

fn recorded(object: &impl Resource) -> TlsStage {
    let text = object.annotations().get(names::TLS_STAGE);
    text.and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}
