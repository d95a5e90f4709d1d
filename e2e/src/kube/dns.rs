//! Makes the DNS of the project's own cluster as slow to follow changes as that of most clusters.

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::kube::cluster::{Capability, Cluster};
use crate::report::say;

/// Lets CoreDNS keep its answers for 30 s, also the negative ones, until it is dropped.
#[derive(Debug)]
pub struct SlowDns<'a> {
    cluster: &'a Cluster,
    before: String,
}

impl<'a> SlowDns<'a> {
    /// Restarts CoreDNS with the longer times. Returns `None` on other clusters, whose DNS stays as
    /// it is.
    pub fn begin(cluster: &'a Cluster) -> Result<Option<Self>> {
        if !cluster.can(Capability::ChangeAddOns) {
            return Ok(None);
        }
        let config = cluster
            .get(&[SYSTEM, "configmap", "coredns"])?
            .unwrap_or_default();
        // A test that was killed has left the longer times behind.
        let before = config["data"]["Corefile"]
            .as_str()
            .context("there is no Corefile")?
            .replace(" 30\n", " 1\n");
        let slow = before.replace(" 1\n", " 30\n");
        ensure!(
            slow.contains("ttl 30") && slow.contains("success 1024 30"),
            "{slow}"
        );
        let dns = Self { cluster, before };
        dns.set(&slow).map(|()| Some(dns))
    }

    fn set(&self, corefile: &str) -> Result<()> {
        let patch = json!({"data": {"Corefile": corefile}}).to_string();
        self.cluster
            .kubectl(&[SYSTEM, "patch", "configmap/coredns", "--patch", &patch])?;
        self.cluster
            .kubectl(&[SYSTEM, "rollout", "restart", "deployment/coredns"])?;
        self.cluster
            .kubectl(&[
                SYSTEM,
                "rollout",
                "status",
                "deployment/coredns",
                "--timeout=120s",
            ])
            .map(drop)
    }
}

impl Drop for SlowDns<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.set(&self.before) {
            say(format!("--- DNS stays slow: {error:#}"));
        }
    }
}

const SYSTEM: &str = "--namespace=kube-system";
