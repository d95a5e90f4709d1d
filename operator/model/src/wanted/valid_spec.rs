//! `ValidSpec`: a manifest after validation, with every default filled in.
//!
//! Plain data, which the planner and the renderer can rely on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::{PodTemplateSpec, ResourceRequirements, Toleration};
use serde::{Deserialize, Serialize};

use crate::crd::access::PodMonitorSettings;
use crate::crd::backup::RestoreSpec;
use crate::crd::decode::through_value;
use crate::crd::pod::PodSettings;
use crate::crd::rebalance::RebalanceSpec;
use crate::crd::recovery::{RecoverFrom, RecoveryStatus};
use crate::crd::sasl::SaslSpec;
use crate::crd::sharing::AccessPolicy;
use crate::crd::sites::{Home, SiteIds, SiteSpec};
use crate::crd::spec::StorageSpec;
use crate::crd::standby::FollowSpec;
use crate::crd::take_over::{Alias, TakeOver};
use crate::membership::{Address, Role, ServerId};
use crate::wanted::backup::{Backup, Source};
use crate::wanted::tls::Tls;

/// The target state, as the manifest describes it.
///
/// The status keeps it as JSON, to continue with while a later manifest is invalid. A later release
/// of the operator must be able to read it, so new fields need a serde default.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", remote = "Self")]
pub struct ValidSpec {
    /// `metadata.name`.
    #[serde(skip)]
    pub name: String,
    /// `metadata.namespace`, or `default` if it was left out.
    #[serde(skip)]
    pub namespace: String,
    /// `metadata.generation`.
    #[serde(skip)]
    pub generation: Option<i64>,
    /// The members that vote.
    pub voters: RoleSpec,
    /// The members that do not vote.
    pub observers: RoleSpec,
    /// Observers that somebody else runs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub external: BTreeSet<ServerId>,
    /// Image of the members, if the manifest names one.
    pub image: Option<String>,
    /// Default image of the members, which comes with the operator's release.
    #[serde(skip)]
    pub release_image: Option<String>,
    /// The classes of existing volumes that are known to be the cluster's default.
    #[serde(skip)]
    pub default_classes: BTreeSet<String>,
    /// Labels of all objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations of all objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// When a restart was last requested.
    pub restarted_at: Option<String>,
    /// True while no steps may be taken.
    pub paused: bool,
    /// How many observers may be restarted or evicted at a time.
    #[serde(flatten)]
    pub observers_at_once: Share,
    /// How long the first pod with a new template must stay ready.
    #[serde(default = "crate::crd::maintenance::min_ready_seconds")]
    pub min_ready_seconds: u32,
    /// True if members whose volume is lost or damaged are to be replaced.
    pub replace_damaged: bool,
    /// How long a member's node may be lost before the member is replaced; `None` if it is not
    /// replaced.
    pub after_node_lost: Option<Duration>,
    /// The ensemble's own PodMonitor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_monitor: Option<PodMonitorSettings>,
    /// TLS, and how far the ensemble has come with it.
    #[serde(default, skip_serializing_if = "Tls::is_unset")]
    pub tls: Tls,
    /// SASL for clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sasl: Option<SaslSpec>,
    /// The terms for a `ZooKeeperAccess`; `None` if there may be none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<AccessPolicy>,
    /// The needs of clients outside the cluster.
    #[serde(default, skip_serializing_if = "Outside::is_unset")]
    pub outside: Outside,
    /// The request to spread the clients evenly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalance: Option<RebalanceSpec>,
    /// The continuous backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<Backup>,
    /// The data of a new ensemble.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreSpec>,
    /// Other Services that lead to the members.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<Alias>,
    /// The StatefulSet whose servers the members replace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub take_over: Option<TakeOver>,
    /// The source, if a new ensemble is to be a standby.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow: Option<FollowSpec>,
    /// On a site, also after its promotion: what its Secret says.
    #[serde(skip)]
    pub home: Option<Home>,
    /// Why that Secret cannot be used.
    #[serde(skip)]
    pub secret_problem: Option<String>,
    /// The observers in other clusters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteSpec>,
    /// Their server ids, which come from the status.
    #[serde(skip)]
    pub site_ids: SiteIds,
    /// The ranges that a site's members may still use, each with the site's name.
    #[serde(skip)]
    pub former_site_ids: Vec<(String, std::ops::RangeInclusive<u8>)>,
    /// The approval of a recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recover_from: Option<RecoverFrom>,
    /// The epoch whose leader is to hand over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_leader_of_epoch: Option<i64>,
    /// Its successor, if the manifest names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_leader_to: Option<ServerId>,
    /// The zone in which the leader should be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preferred_leader_zone: Option<String>,
    /// True if no member should run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
}

through_value!(ValidSpec);

/// The target state of one role, with the ensemble-wide settings merged in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", remote = "Self")]
pub struct RoleSpec {
    /// Number of members.
    pub replicas: usize,
    /// Settings of `zoo.cfg`, validated.
    pub config: BTreeMap<String, String>,
    /// The volume.
    pub storage: StorageSpec,
    /// True if the role's own `storage` inherits nothing from `spec.storage`, as in ensembles of
    /// format 1 (`fd1aefd`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub storage_stands_alone: bool,
    /// CPU and memory.
    pub resources: Option<ResourceRequirements>,
    /// Scheduling and metadata of the pods.
    pub pod: PodSettings,
    /// Pod templates merged over the generated pod, from `pod.overrides`, validated.
    pub overrides: Vec<PodTemplateSpec>,
}

through_value!(RoleSpec);

/// A number or a percentage of the observers. `status.acceptedSpec` stores it as two fields.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Share {
    /// The number; 1 beside a percentage.
    #[serde(rename = "observersAtOnce")]
    pub least: usize,
    /// The percentage; 0 beside a number.
    #[serde(rename = "observersAtOncePercent", default)]
    pub percent: usize,
}

impl Share {
    /// Its size among `count` observers. It is never all of several.
    pub fn of(self, count: usize) -> usize {
        let asked = self.least.max((count * self.percent).div_ceil(100));
        asked.min(count.saturating_sub(1)).max(1)
    }
}

/// The needs of clients outside the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outside {
    /// Further names in the members' certificates: first hosts, then IP addresses.
    pub names: Vec<String>,
    /// True if the membership must list all client addresses, false if none; `None` if either will
    /// do.
    pub advertise: Option<bool>,
}

impl Outside {
    /// A member's address as the membership should have it.
    pub fn listed(&self, address: Address) -> Address {
        match self.advertise {
            Some(false) => address.for_clients_like(None),
            Some(true) | None => address,
        }
    }

    fn is_unset(&self) -> bool {
        *self == Self::default()
    }
}

impl RoleSpec {
    /// The tolerations in `pod`, unless a list in the overrides replaces them.
    pub fn tolerations(&self) -> &[Toleration] {
        let mut overrides = self.overrides.iter().flat_map(|it| &it.spec);
        let is_replaced = overrides.any(|it| it.tolerations.is_some());
        let own = self.pod.tolerations.as_deref();
        own.filter(|_| !is_replaced).unwrap_or_default()
    }
}

/// True if a toleration was taken away. Only a new pod gets rid of it.
pub fn tolerates_less(before: &[Toleration], now: &[Toleration]) -> bool {
    before.iter().any(|it| !now.contains(it))
}

impl ValidSpec {
    /// The settings against which to judge new ones for a role: the voters', if it has no members.
    pub fn holder_of_data(&self, role: Role) -> &RoleSpec {
        match self.role(role) {
            own if own.replicas > 0 => own,
            _ => &self.voters,
        }
    }

    /// The source of a recovery; `None` if the manifest names none any more.
    pub fn source(&self, record: &RecoveryStatus) -> Option<Source<'_>> {
        Source::of(record, self.backup.as_ref(), self.restore.as_ref())
    }

    /// Takes from an invalid manifest what must count all the same. Who asks for a pause works on
    /// the ensemble by hand. Who tells it to follow has another home already.
    pub fn heed(&mut self, invalid: &crate::crd::ZooKeeperEnsembleSpec) {
        self.paused |= invalid.update_policy.pause;
        let is_told_to_follow = invalid.follow.iter().any(|it| it.promote_at.is_none());
        self.suspended |= is_told_to_follow && self.follow.is_none() && !self.sites.is_empty();
    }

    /// True if the members need the image with Kerberos.
    pub fn uses_kerberos(&self) -> bool {
        self.sasl.iter().any(|it| it.kerberos_principal.is_some())
    }

    /// The port on which followers serve observers, if they do.
    pub fn observer_port(&self) -> Option<u16> {
        let port = self.voters.config.get(OBSERVER_PORT)?.trim().parse();
        port.ok().filter(|port| *port != 0)
    }

    /// The manifest for a member that has, or lacks, a volume for its log. A member keeps the
    /// volumes with which it has begun.
    #[must_use]
    pub fn with_log_volume(&self, has_it: Option<bool>) -> Self {
        let mut own = self.clone();
        if let Some(has_it) = has_it {
            for log in [&mut own.voters.storage.log, &mut own.observers.storage.log] {
                *log = has_it.then(|| log.take().unwrap_or_default());
            }
        }
        own
    }

    /// The settings of one role.
    pub fn role(&self, role: Role) -> &RoleSpec {
        match role {
            Role::Voter => &self.voters,
            Role::Observer => &self.observers,
        }
    }
}

/// The key of `zoo.cfg` for [`ValidSpec::observer_port`].
pub const OBSERVER_PORT: &str = "observerMasterPort";
/// The key by which servers keep each identity in its subtree. They repeat it in their answer to
/// `conf`.
pub const CONFINEMENT: &str = "confinement";
/// Maximum length of an ensemble's name.
pub(super) const NAME_MAX: usize = 40;
