//! `updatePolicy` and `repair`: how changes are rolled out, and when members are replaced.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use kube_derive::KubeSchema;
use serde::{Deserialize, Serialize};

use super::recovery::RecoverFrom;

pub use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// How changes are rolled out.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpdatePolicy {
    /// Stop all actions (starts, restarts, changes of the membership) and only report the status,
    /// until this is false again.
    #[serde(default)]
    pub pause: bool,

    /// How many observers a rollout restarts, and drains evict, at a time: 1 to 50, or a percentage
    /// such as `10%`, which is rounded up. By default 25%. Observers that cannot start do not
    /// count. Voters always go one by one.
    // No default in the schema: it would be stored, and so outlast a change of the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "super::schema::share")]
    pub max_observers_at_once: Option<IntOrString>,

    /// How long the first pod with a new image or new settings must stay ready before the next
    /// member gets them. A restarted container stops the rollout for ten times as long. 0 turns
    /// both off. It has no effect with `local`.
    #[serde(default = "min_ready_seconds")]
    #[schemars(extend("default" = min_ready_seconds()))]
    #[schemars(with = "i32", range(min = 0, max = 3600))]
    pub min_ready_seconds: u32,
}

/// Automatic replacement of members that cannot recover on their own.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RepairSpec {
    /// Replace a member whose volume is lost or damaged, provided that the others form a quorum
    /// without it.
    #[serde(default = "yes")]
    pub replace_damaged: bool,

    /// Replace a member whose node has not been ready for this long, for example `10m`. By default
    /// the operator only reports it. The member's volume may be on that node; its replacement
    /// copies all data from the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub after_node_lost: Option<String>,

    /// Take over volumes that were restored from a backup: the UID of the ensemble that they
    /// belonged to, as its status names it. Not needed for volumes that a deleted ensemble of the
    /// same name has left in place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub adopt_claims_of: Option<String>,

    /// After `QuorumLost`: begin a new history from one of `status.copies`. Writes that it lacks
    /// are lost, and all sessions end. It counts once, and not at all if the ensemble has had a
    /// leader since it was set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recover_from: Option<RecoverFrom>,
}

impl Default for UpdatePolicy {
    fn default() -> Self {
        Self {
            pause: false,
            max_observers_at_once: None,
            min_ready_seconds: min_ready_seconds(),
        }
    }
}

impl Default for RepairSpec {
    fn default() -> Self {
        Self {
            replace_damaged: true,
            after_node_lost: None,
            adopt_claims_of: None,
            recover_from: None,
        }
    }
}

pub(crate) fn min_ready_seconds() -> u32 {
    30
}

fn yes() -> bool {
    true
}

/// Annotation of a member's claim: `true` asks for the member's replacement. It is no field of the
/// spec, because it must end with that member, whose id a later one may get.
pub const REPLACE_ANNOTATION: &str = "zookeeper.ensemble.dev/replace";
/// The same with `local`: a file in the member's folder.
pub const REPLACE_FILE: &str = "replace";
