//! The pods that run `zke`, the bucket, and the pages that an operator reads over HTTP.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use operator::membership::Membership;
use operator::observed::backup::{Bucket, Shipper};
use serde_json::{Value, json};

use super::ensemble::Disk;
use super::report::ip;
use super::store::Key;
use super::world::World;

/// The backup, and what seeds have done.
#[derive(Clone, Debug, Default)]
pub struct Tasks {
    /// The content of the bucket, and the time until which it is complete.
    pub backup: Option<(Disk, Timestamp)>,
    pub bucket_is_away: bool,
    /// The tokens of the seeds that are done.
    pub seeded: BTreeSet<String>,
    /// When there last was a leader.
    pub served_at: Timestamp,
    /// True from a seed until its first leader.
    is_new_history: bool,
}

impl World {
    pub fn tick_task(&mut self, key: &Key, pod: &Value) {
        let ships = pod["spec"]["containers"][0]["args"][0] == "ship";
        if ships && self.ensemble.leader.is_some() && !self.tasks.bucket_is_away {
            let (zxid, held) = (self.ensemble.zxid, self.ensemble.acknowledged);
            self.tasks.backup = Some((
                Disk {
                    zxid,
                    held,
                    ..Disk::default()
                },
                self.store.now,
            ));
        }
        if !pod["metadata"]["deletionTimestamp"].is_null() {
            self.store.remove(key);
            return;
        }
        if pod["status"]["phase"] == "Succeeded" {
            return;
        }
        let is_script = pod["spec"]["containers"][0]["command"][0] == "sh";
        let end = (!ships).then(|| match is_script {
            true => self.run_script(pod),
            false => self.seed(pod),
        });
        let state = match end {
            None => json!({"running": {}}),
            Some(Some(())) => json!({"terminated": {"exitCode": 0}}),
            Some(None) => {
                json!({"terminated": {"exitCode": 1, "message": "reading\nthe source cannot be read\n"}})
            }
        };
        let containers = json!([{"name": "zke", "image": "", "imageID": "", "ready": ships, "restartCount": 0, "state": state}]);
        if pod["status"]["containerStatuses"] != containers {
            self.store.edit(key, |pod| {
                pod["status"]["podIP"] = json!(ip(pod["metadata"]["uid"].as_str().unwrap()));
                pod["status"]["containerStatuses"] = containers;
                if is_script && end == Some(Some(())) {
                    pod["status"]["phase"] = json!("Succeeded");
                }
            });
        }
    }

    /// Checks that a new history serves only when old sessions are over, and when its seed cannot
    /// run again.
    pub fn check_history(&mut self) {
        if self.ensemble.leader.is_none() {
            return;
        }
        let pause_s = self.store.now.as_second() - self.tasks.served_at.as_second();
        if std::mem::take(&mut self.tasks.is_new_history) {
            if pause_s < SESSION_TIMEOUT_MAX_S {
                self.violation(format!(
                    "a new history serves {pause_s} s after the old one"
                ));
            }
            if self
                .store
                .find(&Key::new("pods", "ns", "demo-seed"))
                .is_some()
            {
                self.violation("the order to seed is not withdrawn");
            }
        }
        self.tasks.served_at = self.store.now;
    }

    /// The shipper's `/state`, or a member's `/metrics`.
    pub fn page(&self, address: &str, path: &str) -> Option<String> {
        if path == "/state" {
            return serde_json::to_string(&self.shipper()).ok();
        }
        let report = self.ask(address)?;
        let (zxid, voters) = (report.answer.zxid, report.membership?.voters().count());
        let at_least = self.server_at(address)?.at_least;
        let short_of = if zxid < at_least { at_least } else { 0 };
        Some(format!(
            "zookeeper_node_can_vote {}\nzookeeper_node_epoch {}\nzookeeper_node_zxid {zxid}\nquorum_size {voters}\nzookeeper_node_short_of_zxid {short_of}\n",
            u8::from(zxid > 0),
            zxid >> 32
        ))
    }

    fn shipper(&self) -> Shipper {
        let mut state = Shipper::default();
        match &self.tasks.backup {
            _ if self.tasks.bucket_is_away => state.last_error = Some("the bucket is away".into()),
            None => state.bucket = Bucket::Empty,
            Some((disk, until)) => {
                (state.bucket, state.history) = (Bucket::HasBackup, Some(1));
                (state.last_zxid, state.complete_until) = (Some(disk.zxid), Some(*until));
                state.recorded_until = Some(*until - Duration::from_secs(60));
                state.oldest = Timestamp::from_millisecond(1500).ok();
            }
        }
        state
    }

    /// Begins a new history. `None` if the source cannot be read.
    fn seed(&mut self, pod: &Value) -> Option<()> {
        let args = pod["spec"]["containers"][0]["args"].as_array().unwrap();
        let flag = |name: &str| {
            args.iter()
                .find_map(|it| it.as_str()?.strip_prefix(name))
                .unwrap()
        };
        if self.tasks.seeded.contains(flag("--token=")) {
            return Some(());
        }
        let source = match self.volume_of(pod, flag("--source=")) {
            Some(uid) => self
                .volumes
                .get(&uid)
                .filter(|it| !it.damaged)?
                .disk
                .clone(),
            None => {
                self.tasks
                    .backup
                    .clone()
                    .filter(|_| !self.tasks.bucket_is_away)?
                    .0
            }
        };
        self.check_seed_is_approved();
        if !self.ensemble.servers.is_empty() {
            self.violation("a member is seeded while others run");
        }
        let epoch = flag("--above-epoch=")
            .parse::<u64>()
            .unwrap()
            .max(source.zxid >> 32)
            + 1000;
        let mut alone = Membership::parse(flag("--voter=")).unwrap();
        alone.version = epoch << 32;
        let into = self.volume_of(pod, flag("--into="))?;
        self.volumes.get_mut(&into)?.disk = Disk {
            id: alone.voters().next().map(|id| id.0),
            working_copy: Some(alone.clone()),
            zxid: alone.version,
            held: source.held,
            is_founder: false,
        };
        let ensemble = &mut self.ensemble;
        (ensemble.committed, ensemble.epoch) = (Some(alone), epoch);
        (ensemble.acknowledged, ensemble.robbed) = (source.held, false);
        self.tasks.seeded.insert(flag("--token=").into());
        self.tasks.is_new_history = true;
        Some(())
    }

    fn volume_of(&self, pod: &Value, path: &str) -> Option<String> {
        let name =
            super::kubelet::volume_at(pod, path)?["persistentVolumeClaim"]["claimName"].as_str()?;
        let claim = self
            .store
            .find(&Key::new("persistentvolumeclaims", "ns", name))?;
        claim["metadata"]["uid"].as_str().map(str::to_owned)
    }
}

const SESSION_TIMEOUT_MAX_S: i64 = 40;
