//! An ensemble as pods of a Kubernetes cluster.
//!
//! [`objects`] defines what an ensemble's objects look like, and [`seen`] what the cluster's
//! objects tell about it; both are pure. [`api`] holds the calls to the API server. `controller`
//! watches and schedules the passes, and `ensemble` is one pass. Each mode has a folder with its
//! own objects and requests.

pub mod access;
pub mod api;
mod controller;
mod ensemble;
pub mod members;
pub mod objects;
pub mod objects_view;
mod parts;
mod recovery;
mod schedule;
mod sites;
mod solr;
mod standby;
mod take_over;

pub use controller::{run, show, web};
pub use ensemble::{context, owned, pass, shared};
pub use schedule::queue;

use crate::membership::{Address, ServerId};
use crate::wanted::sasl::kerberos_image;
use crate::wanted::valid_spec::ValidSpec;

/// Settings that are the same for all ensembles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Default image of the members.
    pub node_image: String,
    /// Image of the shipper and the seed.
    pub zke_image: String,
    /// Domain of the cluster's host names, for example `cluster.local`.
    pub cluster_domain: String,
    /// Namespace of the operator's own pods, if known.
    pub namespace: Option<String>,
    /// This operator as `NAMESPACE/LEASE`, whichever of its processes is active. `None` if it is
    /// certain that there is no other.
    pub operator: Option<String>,
    /// True if the cluster assigns user and group to pods, as OpenShift does, and rejects pods that
    /// set them.
    pub cluster_sets_users: bool,
    /// True if `pod.overrides` may reach beyond a member's own pod.
    pub any_pod_overrides: bool,
}

impl Settings {
    /// Fills in what an ensemble leaves to the operator. Call this before
    /// [`crate::wanted::desired::desired`], so that a new default image restarts the members like
    /// any other change of the image.
    pub fn complete(&self, mut spec: ValidSpec) -> ValidSpec {
        let twin = kerberos_image(&self.node_image).filter(|_| spec.uses_kerberos());
        spec.release_image = twin.or_else(|| Some(self.node_image.clone()));
        spec
    }

    /// The address of a member.
    pub fn address(&self, spec: &ValidSpec, id: ServerId) -> Address {
        objects::names::address(&spec.name, &spec.namespace, &self.cluster_domain, id)
    }
}
