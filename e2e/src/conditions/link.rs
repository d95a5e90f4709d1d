//! Delay and bandwidth between servers. A packet filter hands their packets to
//! `e2e/conditions/slow-link.c` where they arrive. Held at the sender, they would count against its
//! socket, and TCP would send less than on a real link.

use std::io::{BufRead, BufReader};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::{Context, Result, ensure};

use super::{Conditions, compiled};
use crate::report::say;
use crate::tools::{self, run};

/// Slows the packets that arrive in one network namespace, from or for some ports, until it is
/// dropped.
#[derive(Debug)]
pub struct SlowLink {
    namespace: String,
    queue: String,
    ports: Vec<RangeInclusive<u16>>,
    holder: Child,
}

impl SlowLink {
    /// Slows these ranges of ports.
    pub fn start(
        conditions: Conditions,
        namespace: &str,
        ports: impl IntoIterator<Item = RangeInclusive<u16>>,
    ) -> Result<Self> {
        // The ensembles of a benchmark share a namespace.
        static NEXT: AtomicU16 = AtomicU16::new(0);
        let queue = NEXT.fetch_add(1, Ordering::Relaxed).to_string();
        let one_way = conditions.round_trip.unwrap_or_default() / 2;
        let kbit = 1000 * u64::from(conditions.mbit.unwrap_or(0));
        // Loopback's segments of 64 kB would spare TCP its slow start.
        run(inside(namespace).args(["ip", "link", "set", "lo", "mtu", "1500"]))?;
        let holder = inside(namespace)
            .arg(program()?)
            .args([&queue, &one_way.as_micros().to_string(), &kbit.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut link = Self {
            namespace: namespace.to_owned(),
            queue,
            ports: Vec::new(),
            holder,
        };
        let output = link.holder.stdout.take().context("there is no pipe")?;
        let ready = BufReader::new(output).lines().next().transpose()?;
        ensure!(ready.is_some(), "slow-link has failed; see above");
        for range in ports {
            link.rule("--append", &range)?;
            link.ports.push(range);
        }
        Ok(link)
    }

    /// With iptables, because nftables needs a kernel option for queues that is often missing.
    fn rule(&self, action: &str, range: &RangeInclusive<u16>) -> Result<()> {
        // A range of one port is refused.
        let ports = match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}:{last}"),
        };
        run(inside(&self.namespace)
            .args(["iptables", "--wait", action, "INPUT", "--protocol", "tcp"])
            .args(["--match", "multiport", "--ports", &ports])
            .args(["--jump", "NFQUEUE", "--queue-num", &self.queue]))
    }
}

impl Drop for SlowLink {
    fn drop(&mut self) {
        let removed = self
            .ports
            .iter()
            .try_for_each(|range| self.rule("--delete", range));
        // Waiting closes its input, which ends it.
        let ended = self.holder.wait().context("slow-link does not end");
        if let Err(error) = removed.and(ended) {
            say(format!("{}: {error:#}", self.namespace));
        }
    }
}

pub(super) fn program() -> Result<PathBuf> {
    tools::need("iptables", "iptables")?;
    tools::need_file("/usr/include/libnetfilter_queue", "libnetfilter-queue-dev")?;
    compiled("slow-link", "-Wl,-lnetfilter_queue,-lnfnetlink")
}

fn inside(namespace: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.args([&format!("--net=/run/netns/{namespace}"), "--"]);
    command
}
