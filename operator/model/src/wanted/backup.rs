//! The backup that a manifest asks for, and the arguments of `zke` that ship it and seed from it.
//! Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::crd::backup::{BackupSpec, BucketCa, RestoreSpec};
use crate::crd::recovery::{Phase, RecoveryStatus};
use crate::membership::{Address, ServerId};
use crate::time::exact;

/// `spec.backup`, validated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    /// The fields as they are written.
    pub spec: BackupSpec,
    /// `NAMESPACE/NAME`, its folder in the bucket or on the volume.
    pub folder: String,
    /// The time between two uploads.
    pub interval: Duration,
}

/// The means by which a pod gets into a bucket.
#[derive(Clone, Debug, Default)]
pub struct Login {
    /// The Secret with variables.
    pub env_from: Option<String>,
    /// The pod's account.
    pub service_account_name: Option<String>,
    /// The region.
    pub region: Option<String>,
    /// The private CA.
    pub ca: Option<BucketCa>,
    /// The pod's additional labels.
    pub pod_labels: BTreeMap<String, String>,
}

/// The surroundings of a shipper.
#[derive(Clone, Debug)]
pub struct ShipPlace<'a> {
    /// The members, as a connect string.
    pub hosts: &'a str,
    /// The folder of the backup's volume.
    pub volume: &'a str,
    /// The file with the superuser's password.
    pub password_file: &'a str,
    /// The folder with the clients' certificates, if the members accept TLS.
    pub tls: Option<&'a str>,
    /// The address for `/metrics` and `/state`.
    pub listen: &'a str,
}

/// The data from which a new history begins.
#[derive(Clone, Copy, Debug)]
pub enum Source<'a> {
    /// The files of a member.
    Member(ServerId),
    /// The ensemble's own backup, or one history of it, up to this point.
    Own(&'a Backup, Option<u32>, Option<&'a str>),
    /// The backup at this URL, up to this point.
    Url(&'a str, Option<&'a str>),
}

/// The surroundings of a seed.
#[derive(Clone, Debug)]
pub struct SeedPlace<'a> {
    /// The folder with the source's files: a member's data, or the backup's volume.
    pub from: &'a str,
    /// The folder of the first voter's data.
    pub into: &'a str,
    /// The `zoo.cfg` in which that server keeps its membership.
    pub zoo_cfg: &'a str,
    /// Its address.
    pub address: &'a Address,
}

impl Backup {
    /// Its URL with namespace and name; `None` for a volume.
    pub fn url(&self) -> Option<String> {
        self.spec.url.as_ref().map(|url| self.below(url))
    }

    /// The way into its bucket.
    pub fn login(&self) -> Login {
        let it = self.spec.clone();
        Login {
            env_from: it.env_from,
            service_account_name: it.service_account_name,
            region: it.region,
            ca: it.ca,
            pod_labels: it.pod_labels,
        }
    }

    /// The arguments of the shipper. It ends the history that the last recovery has replaced.
    pub fn ship_args(&self, record: Option<&RecoveryStatus>, place: &ShipPlace<'_>) -> Vec<String> {
        let mut args = vec![
            "ship".into(),
            format!("--source={}", place.hosts),
            "--super".into(),
            format!("--password-file={}", place.password_file),
            format!("--to={}", self.place(place.volume)),
            format!("--interval={}", self.spec.interval),
            format!("--keep={}", self.spec.keep),
            format!("--listen={}", place.listen),
        ];
        if let Some(dir) = place.tls {
            let files = [("ca", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key")];
            args.extend(files.map(|(flag, file)| format!("--{flag}={dir}/{file}")));
        }
        let replaced = record.filter(|it| it.phase == Phase::Done);
        let replaced = replaced.and_then(|it| it.history);
        let ended = self.spec.abandon_history.into_iter().chain(replaced);
        args.extend(ended.map(|it| format!("--abandon={it}")));
        args
    }

    /// True if a URL is this backup, or one of its histories.
    pub fn contains(&self, url: &str) -> bool {
        let is_below = |own: String| format!("{url}/").starts_with(&format!("{own}/"));
        self.url().is_some_and(is_below)
    }

    fn place(&self, volume: &str) -> String {
        self.url().unwrap_or_else(|| self.below(volume))
    }

    fn below(&self, root: &str) -> String {
        format!("{}/{}", root.trim_end_matches('/'), self.folder)
    }
}

impl RestoreSpec {
    /// The way to `url`. The ensemble's own backup supplies the defaults.
    pub fn login(&self, backup: Option<&Backup>) -> Login {
        let (it, own) = (self.clone(), backup.map(Backup::login).unwrap_or_default());
        Login {
            env_from: it.env_from.or(own.env_from),
            service_account_name: it.service_account_name.or(own.service_account_name),
            region: it.region.or(own.region),
            ca: it.ca.or(own.ca),
            pod_labels: own.pod_labels.into_iter().chain(it.pod_labels).collect(),
        }
    }

    /// The complaint about an `until` that has not come yet.
    pub fn refuse_future(&self, now: Timestamp) -> Option<String> {
        let until = exact(self.until.as_ref()?).filter(|it| *it > now)?;
        Some(format!(
            "spec.restore.until is {until}, which is in the future; check its zone, or remove it to restore the end"
        ))
    }
}

impl<'a> Source<'a> {
    /// The source of a recovery by the current manifest, so that a wrong URL can be corrected.
    /// `None` if it names none any more.
    pub fn of(
        record: &RecoveryStatus,
        backup: Option<&'a Backup>,
        restore: Option<&'a RestoreSpec>,
    ) -> Option<Self> {
        if let Some(id) = record.source_member() {
            return Some(Self::Member(ServerId(id)));
        }
        // An approval of the backup's end, or of the clone's own backup, does not cover another
        // place.
        let is_decided = record.from.is_some() || record.prefers_own_backup;
        let chosen = restore.and_then(|it| it.history);
        let restore = restore.filter(|it| !is_decided || it.url.is_none() && it.history.is_none());
        if restore.is_none() && is_decided {
            return Some(Self::Own(backup?, record.history.or(chosen), None));
        }
        let until = restore?.until.as_deref();
        Some(match &restore?.url {
            Some(url) => Self::Url(url, until),
            None => Self::Own(backup?, restore?.history.or(record.history), until),
        })
    }

    /// The arguments that seed the first voter from it.
    pub fn seed_args(
        self,
        own: Option<&Backup>,
        record: &RecoveryStatus,
        place: &SeedPlace<'_>,
    ) -> Vec<String> {
        let (source, until) = match self {
            Self::Member(_) => (place.from.into(), None),
            Self::Own(backup, history, until) => {
                let history = history.map(|it| format!("/history.{it:06}"));
                (
                    backup.place(place.from) + &history.unwrap_or_default(),
                    until,
                )
            }
            Self::Url(url, until) => (url.into(), until),
        };
        let (id, at) = (record.member, place.address);
        let mut args = vec![
            "seed".into(),
            format!("--source={source}"),
            format!("--into={}", place.into),
            format!("--token={}", record.token),
            format!(
                "--voter=server.{id}={}:{}:{}",
                at.host, at.quorum_port, at.election_port
            ),
            format!("--zoo-cfg={}", place.zoo_cfg),
            format!("--above-epoch={}", record.above_epoch),
            "--set-aside".into(),
        ];
        // A choice in the manifest may be left from the last restore.
        let is_chosen = |own: &&Backup| match self {
            Self::Member(_) => false,
            Self::Own(_, history, _) => history != record.history,
            Self::Url(url, _) => own.contains(url),
        };
        if let Some(own) = own.filter(is_chosen) {
            args.push("--once".into());
            let abandoned = own.spec.abandon_history;
            args.extend(abandoned.map(|it| format!("--abandon={it}")));
        }
        // The text of a time may end with any word, in which a kubelet would replace `$(NAME)`.
        let plain = |point: &str| exact(point).map_or_else(|| point.into(), |it| it.to_string());
        args.extend(until.map(|point| format!("--at={}", plain(point))));
        args
    }
}
