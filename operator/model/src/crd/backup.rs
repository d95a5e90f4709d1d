//! `backup`, `restore` and `status.backup`.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// A continuous backup.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.url) != has(self.volume)").message("set either url or volume"))]
pub struct BackupSpec {
    /// The bucket: `s3://BUCKET/PATH`, `gs://…` or `az://…`; with `local` also a folder. The backup
    /// is at `URL/NAMESPACE/NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub url: Option<String>,

    /// A volume in place of a bucket. Its claim `backup-NAME` outlives the ensemble. With `local`
    /// it is `DIR/backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<BackupVolume>,

    /// Name of a Secret with the bucket's keys as environment variables. A change takes effect
    /// within a minute. `local` passes on its own environment in place of this, `region` and `ca`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub env_from: Option<String>,

    /// The service account that has access to the bucket. It must be called `NAME-backup`, unless
    /// the operator allows any pod overrides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,

    /// The region of an S3 bucket. It wins over `envFrom`, and over the cluster's own region that
    /// EKS sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = "^[-_a-zA-Z0-9]+$"))]
    pub region: Option<String>,

    /// The certificates of a private CA that signs the bucket's endpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<BucketCa>,

    /// Additional labels of the pods that use the bucket, such as
    /// `azure.workload.identity/use: "true"`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub pod_labels: BTreeMap<String, String>,

    /// Time between two uploads. A disaster loses about this much.
    #[serde(default = "five_seconds")]
    #[schemars(length(max = 8), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub interval: String,

    /// How far back a restore can reach, apart from gaps in the backup.
    #[serde(default = "seven_days")]
    #[schemars(length(max = 8), regex(pattern = "^[0-9]+(s|m|h|d)$"))]
    pub keep: String,

    /// CPU and memory of the shipper, and of a restore if the voters name none. A proof takes the
    /// memory of one member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<ResourceRequirements>")]
    pub resources: Option<ResourceRequirements>,

    /// End the history with this number, which is another ensemble's, so that a restore does not
    /// ask for it. It stays readable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 1, max = 999_999))]
    pub abandon_history: Option<u32>,

    /// Let a voter be replaced or removed even if only its log has transactions that the backup
    /// lacks. The time of the backup's outage can then never be restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_gap: bool,
}

/// The volume of a backup.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupVolume {
    /// Size of the volume. It can grow.
    #[schemars(schema_with = "schema::size")]
    pub size: Quantity,

    /// Storage class of a new claim. Defaults to the cluster's default class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class: Option<String>,
}

/// A key with certificates in the format PEM.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BucketCa {
    /// Name of the Secret that has it. Set either this or `configMapName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub secret_name: Option<String>,

    /// Name of the ConfigMap that has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub config_map_name: Option<String>,

    /// The key.
    #[serde(default = "ca_crt")]
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// The data with which a new ensemble begins.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RestoreSpec {
    /// The backup to clone, with namespace and name: `s3://backups/zookeeper/prod/demo`. If the
    /// ensemble has a backup of its own, too, it waits for you to choose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub url: Option<String>,

    /// The last point to restore: a past time with its zone, such as `2026-12-27T14:02:00Z`, or a
    /// zxid such as `"0x500001a2c"`. Defaults to the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub until: Option<String>,

    /// The history of the ensemble's own backup to restore. Needed if a copy has shipped there,
    /// too. It counts once: it is refused after a later history has taken its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 1, max = 999_999))]
    pub history: Option<u32>,

    /// Name of a Secret with the keys for `url`. Defaults to `backup.envFrom`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub env_from: Option<String>,

    /// The service account that has access to `url`. It has the default and the rule of
    /// `backup.serviceAccountName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,

    /// The region of `url`. Defaults to `backup.region`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = "^[-_a-zA-Z0-9]+$"))]
    pub region: Option<String>,

    /// The private CA of `url`. Defaults to `backup.ca`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<BucketCa>,

    /// Additional labels of the pod that reads `url`. They are merged over `backup.podLabels`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub pod_labels: BTreeMap<String, String>,
}

/// The backup, as the shipper last reported it.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupStatus {
    /// Its place, with namespace and name. Not set for a volume.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Number of its newest history.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub history: Option<u32>,
    /// Its last transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zxid: Option<String>,
    /// The voters that had joined before the backup's end, so that their logs can continue it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<i32>")]
    pub continued_by: Vec<u32>,
    /// It has every write that was acknowledged before this time, and can be restored to it. While
    /// nobody writes, it lags by a minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_until: Option<Time>,
    /// The last time at which it was found to lack nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked_at: Option<Time>,
    /// Time of the last proof by a replay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proved_at: Option<Time>,
    /// The earliest time that can be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest: Option<Time>,
    /// The time at which `spec.restore` found no backup in this place, so that the ensemble began
    /// empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub began_empty_at: Option<Time>,
    /// The last time at which all earlier points were found deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wiped_at: Option<Time>,
}

fn ca_crt() -> String {
    "ca.crt".into()
}

fn five_seconds() -> String {
    "5s".into()
}

fn seven_days() -> String {
    "7d".into()
}
