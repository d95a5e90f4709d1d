//! The default requests of a member. Without any, the kubelet would evict it first.
//!
//! They never keep a member from running: no pod is restarted for them, and one that is refused or
//! finds no room does without.

use k8s_openapi::api::core::v1::{Container, Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;

use super::names;

/// The pod with the default requests; `None` if the manifest sets its resources.
pub(crate) fn with_default(pod: &Pod) -> Option<Pod> {
    let mut pod = pod.clone();
    let is_bare = |it: &&mut Container| it.name == names::CONTAINER && it.resources.is_none();
    let server = pod.spec.as_mut()?.containers.iter_mut().find(is_bare)?;
    let requests = DEFAULT.map(|(name, amount)| (name.to_owned(), Quantity(amount.into())));
    server.resources = Some(ResourceRequirements {
        requests: Some(requests.into()),
        ..ResourceRequirements::default()
    });
    pod.annotations_mut()
        .insert(names::DEFAULT_REQUESTS.into(), "true".into());
    Some(pod)
}

const DEFAULT: [(&str, &str); 2] = [("cpu", "50m"), ("memory", "128Mi")];
