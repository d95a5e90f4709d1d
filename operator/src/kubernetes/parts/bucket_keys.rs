//! Notices when the variables of the shipper or the seed have changed, because only a new pod gets
//! them. Secrets are not watched, so this asks for their versions. It never reads their content.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret};
use kube::ResourceExt;

use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::health;
use crate::status::Now;

/// The memory of one pod's keys.
#[derive(Debug, Default)]
pub(crate) struct BucketKeys {
    asked_at: Option<Now>,
    /// UID of the pod that has old ones.
    outdated: Option<String>,
}

impl BucketKeys {
    /// True if a pod's variables are known to have changed.
    pub(crate) async fn have_changed(&mut self, cx: &EnsembleApi<'_>, pod: &Pod) -> bool {
        if self
            .asked_at
            .is_none_or(|at| health::elapsed(at, cx.now) >= ASK_EVERY)
        {
            self.asked_at = Some(cx.now);
            match versions(cx, pod).await {
                Ok(now) if now.as_ref() == pod.annotations().get(names::KEY_VERSIONS) => {}
                Ok(_) => self.outdated = pod.uid(),
                Err(error) => {
                    tracing::warn!(%error, "cannot tell if the bucket's keys have changed")
                }
            }
        }
        self.outdated.is_some() && self.outdated == pod.uid()
    }
}

/// The value of [`names::KEY_VERSIONS`] for a pod that starts now. It is read before the kubelet
/// reads the keys, so no change is missed.
pub(crate) async fn versions(cx: &EnsembleApi<'_>, pod: &Pod) -> Result<Option<String>, ApiError> {
    let (secrets, config_maps) = sources(pod);
    let mut versions = Vec::new();
    for name in secrets {
        let found = cx.metadata::<Secret>(name).await?;
        versions.push(found.and_then(|it| it.resource_version()));
    }
    for name in config_maps {
        let found = cx.metadata::<ConfigMap>(name).await?;
        versions.push(found.and_then(|it| it.resource_version()));
    }
    let versions = Vec::from_iter(versions.into_iter().map(Option::unwrap_or_default));
    Ok((!versions.is_empty()).then(|| versions.join(",")))
}

/// The Secrets and the ConfigMaps from which `zke` gets variables.
fn sources(pod: &Pod) -> (Vec<&String>, Vec<&String>) {
    let containers = pod.spec.iter().flat_map(|it| &it.containers);
    let own = containers.filter(|it| it.name == names::TASK_CONTAINER);
    let whole = own.clone().flat_map(|it| &it.env_from).flatten();
    let single = own
        .flat_map(|it| &it.env)
        .flatten()
        .flat_map(|it| &it.value_from);
    let secrets = whole.flat_map(|it| &it.secret_ref).map(|it| &it.name);
    let more = single
        .clone()
        .flat_map(|it| &it.secret_key_ref)
        .map(|it| &it.name);
    let config_maps = single
        .flat_map(|it| &it.config_map_key_ref)
        .map(|it| &it.name);
    (secrets.chain(more).collect(), config_maps.collect())
}

/// Leaves the rest of a minute for the old pod's last segment, and for the new pod's start.
const ASK_EVERY: Duration = Duration::from_secs(20);
