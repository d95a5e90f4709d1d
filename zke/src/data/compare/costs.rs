//! What a standby has needed so far, and how often its digest differed. All is from its `mntr`.

use std::time::Duration;

use anyhow::{Context, Result};
use node_core::budget;
use serde::Serialize;
use tokio::time::timeout;

use crate::output;
use crate::servers::Servers;

/// The figures of one of our servers since its start.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Costs {
    digests_compared: u64,
    pub(super) digest_mismatches: u64,
    resident_bytes: u64,
    tree_bytes: u64,
    advised_limit_bytes: u64,
    cpu_seconds: f64,
    uptime_seconds: f64,
}

impl Costs {
    /// Asks the first of `servers`.
    pub(super) async fn ask(servers: &Servers) -> Result<Self> {
        let server = servers.secured()?.swap_remove(0);
        let lacks = || format!("{} tells no digest, memory or CPU", server.address);
        let answer = timeout(TIME_LIMIT, server.four_letter_word("mntr", ANSWER_MAX)).await;
        let mntr = answer.with_context(lacks)?.with_context(lacks)?;
        let needs = "it must be our server on Linux, with mntr in 4lw.commands.whitelist";
        Self::parse(&mntr).context(needs).with_context(lacks)
    }

    pub(super) fn show(&self) -> Result<()> {
        let (compared, mismatches) = (self.digests_compared, self.digest_mismatches);
        output::line(match (compared, mismatches) {
            (0, 0) => "digest   not compared: the source has sent none".into(),
            (_, 0) => format!("digest   equal after {compared} transactions"),
            (_, _) if mismatches > compared => "digest   DIFFERENT, also before its start".into(),
            _ => format!("digest   DIFFERENT after {mismatches} of {compared} transactions"),
        })?;
        let [resident, tree, limit] = [
            self.resident_bytes,
            self.tree_bytes,
            self.advised_limit_bytes,
        ]
        .map(output::size);
        output::line(format!(
            "memory   {resident} in use, {tree} for the tree; give each member {limit}"
        ))?;
        let (cores, hours) = (
            self.cpu_seconds / self.uptime_seconds,
            self.uptime_seconds / 3600.0,
        );
        output::line(format!(
            "CPU      {cores:.3} cores on average in {hours:.1} hours"
        ))
    }

    fn parse(mntr: &str) -> Option<Self> {
        let number = |key: &str| {
            let mut pairs = mntr.lines().filter_map(|line| line.split_once('\t'));
            pairs.find(|(name, _)| *name == key)?.1.parse::<f64>().ok()
        };
        let tree_bytes = number("zk_tree_bytes")? as u64;
        Some(Self {
            digests_compared: number("zk_digests_compared")? as u64,
            digest_mismatches: number("zk_digest_mismatches_count")? as u64,
            resident_bytes: number("zk_process_resident_memory_bytes")? as u64,
            tree_bytes,
            advised_limit_bytes: budget::advised_limit(tree_bytes as usize) as u64,
            cpu_seconds: number("zk_process_cpu_seconds")?,
            uptime_seconds: number("zk_uptime")? / 1000.0,
        })
    }
}

const TIME_LIMIT: Duration = Duration::from_secs(5);
/// Quotas add lines for each first name, up to a thousand.
const ANSWER_MAX: usize = 4 << 20;
