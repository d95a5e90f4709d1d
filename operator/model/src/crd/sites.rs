//! `spec.sites` and `status.sites`: observers in other clusters. Each has a manifest of its own
//! there, with `spec.follow.secretName`.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::membership::SERVER_ID_MAX;

/// A group of observers in another cluster.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SiteSpec {
    /// The site's name. Its Secret is `ENSEMBLE-site-NAME`.
    #[schemars(length(max = 20), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,

    /// `HOST:PORT` under which the site reaches `services.sites`, or several with commas. Defaults
    /// to the address of that Service's load balancer, or to its name. A `NodePort` needs this
    /// field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub address: Option<String>,

    /// The most members that the site may have. So many server ids are reserved for it.
    #[serde(default = "twenty")]
    #[schemars(range(min = 1, max = SERVER_ID_MAX))]
    pub max_members: i32,

    /// Change this value to revoke the site's Secret, and to get a new one; the current time is a
    /// good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub key_renewed_at: Option<String>,

    /// If false, the news that this site was promoted only raises an alarm. By default it stops
    /// this ensemble.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_succeed: Option<bool>,
}

/// A site as last observed. Home lists each of its sites, and a site lists itself.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SiteStatus {
    /// The site's name.
    pub name: String,
    /// Its state in one word.
    pub state: SiteState,
    /// Its state in a sentence.
    pub message: String,
    /// Number of its members that serve, and are in contact with home.
    pub members: i32,
    /// Number of transactions that the slowest of them lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<i64>,
    /// When one of its members and home last heard each other.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_contact: Option<Time>,
    /// The site is known to have every write up to this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_until: Option<Time>,
    /// The name of its Secret.
    pub secret_name: String,
    /// The address that it calls. Its Secret may have a longer or a shorter list by now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The server ids that are reserved for it: `108-127`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ids: Option<String>,
    /// The ids that it has had before `maxMembers` changed. They are admitted until no member uses
    /// them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_ids: Vec<String>,
    /// The edition of the Secret that its members last had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edition: Option<String>,
}

/// The server ids of each site, by its name.
pub type SiteIds = BTreeMap<String, RangeInclusive<u8>>;

/// The state of a site.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteState {
    /// Its members serve, and keep up.
    InSync,
    /// Some or all of them serve old data.
    Behind,
    /// They are in contact with home, but none serves.
    NotFollowing,
    /// The link is down.
    NoContact,
    /// Home has a newer Secret for it.
    NeedsSecret,
    /// It has become an ensemble of its own.
    Promoted,
    /// It has not begun yet, or no member is meant to run.
    #[default]
    #[serde(other)]
    Waiting,
}

/// What a site has read from its Secret. It stays in force if that is lost.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Home {
    /// The site's name at home.
    pub site: String,
    /// The address that the members call.
    pub address: String,
    /// The server ids that they may have.
    pub ids: String,
    /// The edition of the Secret.
    pub edition: String,
    /// A hash of home's session secret. Members restart when it changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_hash: Option<String>,
    /// Home's settings of `zoo.cfg` that all servers must share. After a promotion, they count
    /// unless the spec has others.
    pub settings: BTreeMap<String, String>,
}

impl SiteSpec {
    pub(crate) fn may_succeed(&self) -> bool {
        self.may_succeed != Some(false)
    }

    /// The name of its Secret, or of its folder with `local`.
    pub fn secret_name(&self, ensemble: &str) -> String {
        format!("{ensemble}-site-{}", self.name)
    }
}

impl SiteStatus {
    /// Its figures in words. They change all the time.
    pub fn figures(&self) -> String {
        let lag = self.lag.map(|it| format!("lag {it}"));
        let contact = self.last_contact.as_ref();
        let contact = contact.map(|Time(at)| format!("last contact {at:.0}"));
        let words = [format!("{:?}", self.state)].into_iter();
        Vec::from_iter(words.chain(lag).chain(contact)).join(", ")
    }
}

impl SiteState {
    /// True if somebody should look at it, unless it passes.
    pub fn is_trouble(self) -> bool {
        !matches!(self, Self::InSync | Self::Waiting)
    }
}

/// A range of server ids as the status and the Secret have it.
pub(crate) fn ids_text(ids: &RangeInclusive<u8>) -> String {
    format!("{}-{}", ids.start(), ids.end())
}

fn twenty() -> i32 {
    20
}
