//! Remembers what the cluster has said about volumes. The requests for claims are in `claims`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolume;
use kube::Api;

use crate::backend::Class;
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects_view::health;
use crate::observed::VolumeRequest;
use crate::status::Now;

/// The answers about an ensemble's volumes.
#[derive(Debug, Default)]
pub(crate) struct Volumes {
    /// The last step's request for a new or a larger volume, if it was refused.
    pub(crate) refused: Option<VolumeRequest>,
    /// When claims were last given a VolumeAttributesClass that the cluster had dropped.
    pub(crate) attributes_tried_at: Option<Now>,
    /// The PersistentVolumes that were read, and when. `None` if one could not be read.
    known: BTreeMap<String, (Now, Option<Arc<PersistentVolume>>)>,
}

impl Volumes {
    /// Reads the volumes of pods that find no node. Which nodes can reach them decides whether
    /// their data is written off.
    pub(crate) async fn read(&mut self, cx: &EnsembleApi<'_>) -> Vec<Arc<PersistentVolume>> {
        let pods = cx.seen.pods.iter();
        let volumes =
            pods.flat_map(|pod| health::volumes_without_node(cx.spec, pod, &cx.seen, cx.now));
        let known = &mut self.known;
        known.retain(|_, (read_at, _)| health::elapsed(*read_at, cx.now) < VOLUME_AGE_MAX);
        for name in volumes {
            if self.known.contains_key(name) {
                continue;
            }
            let api: Api<PersistentVolume> = Api::all(cx.client.clone());
            let found = match call(format!("reading volume {name}"), api.get(name)).await {
                Ok(volume) => Some(Arc::new(volume)),
                // The next pass tries again.
                Err(error) if error.class == Class::Transport => continue,
                Err(error) => {
                    tracing::warn!(%error, "cannot read a volume; its member will not be replaced if its node is lost");
                    None
                }
            };
            self.known.insert(name.to_owned(), (cx.now, found));
        }
        let known = self.known.values();
        known.filter_map(|(_, volume)| volume.clone()).collect()
    }
}

/// How long the result of reading a volume is cached. A missing permission may be granted, and a
/// volume may be created again under its name for another node.
const VOLUME_AGE_MAX: Duration = Duration::from_secs(60);
