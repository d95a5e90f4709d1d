//! The members' network links. Each direction between two members can be cut by itself. Links can
//! also be slowed down or unplugged.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::tools::run;

/// Stands for the clients wherever a member's id is expected.
pub const CLIENTS: u32 = 0;

/// The links of one lab.
#[derive(Debug)]
pub struct Network {
    lab: String,
    members: u32,
    /// Directions in which all packets are dropped: from, to.
    cut: BTreeSet<(u32, u32)>,
    slow: BTreeSet<u32>,
    unplugged: BTreeSet<u32>,
}

impl Network {
    pub(super) fn new(lab: &str, members: u32) -> Self {
        Self {
            lab: lab.to_owned(),
            members,
            cut: BTreeSet::new(),
            slow: BTreeSet::new(),
            unplugged: BTreeSet::new(),
        }
    }

    pub(super) fn hub(&self) -> String {
        format!("{}-hub", self.lab)
    }

    pub(super) fn namespace(&self, id: u32) -> String {
        format!("{}-m{id}", self.lab)
    }

    /// Creates the namespaces, the bridge and the links.
    pub(super) fn up(&self) -> Result<()> {
        let hub = self.hub();
        let mut script = format!(
            "set -e\nip netns add {hub}\nip -n {hub} link set lo up\nip -n {hub} link add hub type bridge\n\
             ip -n {hub} addr add {}/24 dev hub\nip -n {hub} link set hub up\n",
            address(CLIENTS)
        );
        for id in 1..=self.members {
            let member = self.namespace(id);
            // Writing to a string cannot fail.
            let _ = write!(
                script,
                "ip netns add {member}\nip -n {member} link set lo up\n\
                 ip -n {hub} link add m{id} type veth peer name eth0 netns {member}\n\
                 ip -n {hub} link set m{id} master hub up\n\
                 ip -n {member} addr add {}/24 dev eth0\nip -n {member} link set eth0 up\n",
                address(id)
            );
        }
        run(Command::new("sh").args(["-c", &script]))
    }

    /// Drops all packets in one direction.
    pub fn cut_one_way(&mut self, from: u32, to: u32) -> Result<()> {
        self.cut.insert((from, to));
        self.apply(from)?;
        self.apply(to)
    }

    /// Drops all packets in both directions.
    pub fn cut(&mut self, one: u32, other: u32) -> Result<()> {
        self.cut_one_way(one, other)?;
        self.cut_one_way(other, one)
    }

    /// Drops all packets between a member and all other members. It stops hearing all of them at
    /// the same moment.
    pub(super) fn isolate(&mut self, id: u32) -> Result<()> {
        let mut others = (1..=self.members).filter(|other| *other != id);
        let directions = others.clone().flat_map(|other| [(id, other), (other, id)]);
        self.cut.extend(directions);
        self.apply(id)?;
        others.try_for_each(|other| self.apply(other))
    }

    /// Unplugs a member's cable. Nobody is notified, not even by a RST.
    pub fn unplug(&mut self, id: u32) -> Result<()> {
        self.unplugged.insert(id);
        self.link(id, "down")
    }

    /// Plugs a member's cable in again.
    pub fn plug(&mut self, id: u32) -> Result<()> {
        self.unplugged.remove(&id);
        self.link(id, "up")
    }

    fn link(&self, id: u32, state: &str) -> Result<()> {
        run(Command::new("ip").args(["-n", &self.namespace(id), "link", "set", "eth0", state]))
    }

    /// Limits a member's link to `kbit` kbit/s in each direction.
    pub fn slow(&mut self, id: u32, kbit: u32) -> Result<()> {
        self.slow.insert(id);
        for (namespace, device) in self.ends(id) {
            run(Command::new("tc").args([
                "-n",
                &namespace,
                "qdisc",
                "replace",
                "dev",
                &device,
                "root",
                "tbf",
                "rate",
                &format!("{kbit}kbit"),
                "burst",
                "8kb",
                "latency",
                "2s",
            ]))?;
        }
        Ok(())
    }

    fn ends(&self, id: u32) -> [(String, String); 2] {
        [
            (self.namespace(id), "eth0".to_owned()),
            (self.hub(), format!("m{id}")),
        ]
    }

    /// Repairs all links.
    pub fn heal(&mut self) -> Result<()> {
        let touched: BTreeSet<u32> = self.cut.iter().flat_map(|(a, b)| [*a, *b]).collect();
        self.cut.clear();
        touched.into_iter().try_for_each(|id| self.apply(id))?;
        for id in std::mem::take(&mut self.slow) {
            for (namespace, device) in self.ends(id) {
                run(Command::new("tc")
                    .args(["-n", &namespace, "qdisc", "del", "dev", &device, "root"]))?;
            }
        }
        for id in std::mem::take(&mut self.unplugged) {
            self.plug(id)?;
        }
        Ok(())
    }

    /// Writes a member's packet filter. It drops the packets that the member must not receive, and
    /// those that it must not send to the clients.
    fn apply(&self, id: u32) -> Result<()> {
        if id == CLIENTS {
            return Ok(());
        }
        let mut rules =
            String::from("table ip faults\ndelete table ip faults\ntable ip faults {\n");
        rules.push_str("chain input { type filter hook input priority 0;\n");
        for (from, _) in self.cut.iter().filter(|(_, to)| *to == id) {
            let _ = writeln!(rules, "ip saddr {} drop;", address(*from));
        }
        rules.push_str("}\nchain output { type filter hook output priority 0;\n");
        if self.cut.contains(&(id, CLIENTS)) {
            let _ = writeln!(rules, "ip daddr {} drop;", address(CLIENTS));
        }
        rules.push_str("}\n}\n");
        let mut nft = Command::new("nsenter")
            .arg(format!("--net=/run/netns/{}", self.namespace(id)))
            .args(["--", "nft", "-f", "-"])
            .stdin(Stdio::piped())
            .spawn()?;
        let mut input = nft.stdin.take().context("nft has no standard input")?;
        input.write_all(rules.as_bytes())?;
        drop(input);
        ensure!(nft.wait()?.success(), "nft rejected the rules {rules}");
        Ok(())
    }
}

/// The address of a member. 0 stands for the clients.
#[must_use]
pub fn address(id: u32) -> Ipv4Addr {
    let last = if id == 0 { 254 } else { id as u8 };
    Ipv4Addr::new(10, 77, 0, last)
}
