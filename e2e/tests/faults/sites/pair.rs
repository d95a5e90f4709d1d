//! A home and its site, each run by `zookeeper-operator local`, with the distance of two regions
//! between them.
//!
//! The site calls a relay, which stands for NAT and for a load balancer that drops idle
//! connections.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::conditions::{Conditions, SlowLink, lab_namespace};
use e2e::config::{free_port, loopback};
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::operator::Operator;
use e2e::relay::{Relay, Way};
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::{releases, tools};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

pub(super) struct Pair {
    pub(super) home: Side,
    pub(super) site: Side,
    pub(super) relay: Relay,
    link: Option<SlowLink>,
}

/// One operator with its manifest.
pub(super) struct Side {
    pub(super) operator: Operator,
    pub(super) http: SocketAddr,
    name: &'static str,
    spec: Value,
    generation: u64,
}

/// The programs that run a side.
pub(super) struct Release {
    operator: PathBuf,
    node: PathBuf,
}

impl Release {
    pub(super) fn this() -> Result<Self> {
        Ok(Self {
            operator: tools::operator()?.into(),
            node: tools::node()?.into(),
        })
    }

    pub(super) fn earlier(commit: &str) -> Result<Self> {
        let programs = releases::programs(commit)?;
        Ok(Self {
            operator: programs.join("zookeeper-operator"),
            node: programs.join("zookeeper-node"),
        })
    }
}

/// Plays a story in a network of its own. The site begins with this spec, beside its Secret.
pub(super) fn with_pair(
    name: &str,
    site: Value,
    story: impl FnOnce(&mut Pair) -> Result<()> + Send,
) -> Result<()> {
    with_pair_of(&Release::this()?, name, site, story)
}

/// The same for a pair that begins with this release.
pub(super) fn with_pair_of(
    release: &Release,
    name: &str,
    site: Value,
    story: impl FnOnce(&mut Pair) -> Result<()> + Send,
) -> Result<()> {
    let _alone = crate::alone(name);
    REGIONS.parse::<Conditions>()?.provide()?;
    // There is no network in a lab, so everything is built first.
    tools::zke()?;
    let medium = Medium::Memory {
        mib: 1,
        memory_mib: 1,
    };
    in_lab(0, medium, |_| {
        let mut pair = Pair::prepare(site)?;
        pair.home.run(release)?;
        pair.site.run(release)?;
        pair.site.wait_reason("SiteNeedsSecret")?;
        pair.home.at_rest()?;
        pair.carry_secret()?;
        pair.wait_state("InSync")?;
        story(&mut pair)?;
        pair.site.operator.passed()?;
        pair.home.operator.passed()
    })
}

impl Pair {
    fn prepare(mut site: Value) -> Result<Self> {
        let relay = Relay::to(HOME_PORT)?;
        relay.set(Way::DropsIdle(IDLE));
        let home = json!({
            "sites": [{"name": "eu", "address": loopback(relay.port())}],
            "services": {"sites": {"type": "NodePort", "nodePort": HOME_PORT}},
        });
        site["follow"]["secretName"] = SECRET.into();
        let mut pair = Self {
            home: Side::prepare("home", home)?,
            site: Side::prepare("site", site)?,
            relay,
            link: None,
        };
        pair.set_link(REGIONS)?;
        Ok(pair)
    }

    /// Gives the link other conditions. The packets that are underway are lost.
    pub(super) fn set_link(&mut self, conditions: &str) -> Result<()> {
        self.link = None;
        let ports = std::iter::once(self.relay.port()..=self.relay.port());
        self.link = Some(SlowLink::start(
            conditions.parse()?,
            &lab_namespace()?,
            ports,
        )?);
        Ok(())
    }

    /// Drops all packets of the link, or lets them pass again.
    pub(super) fn cut(&self, is_cut: bool) -> Result<()> {
        let action = if is_cut { "--insert" } else { "--delete" };
        let status = Command::new("iptables")
            .args([
                "--wait",
                action,
                "INPUT",
                "--protocol",
                "tcp",
                "--match",
                "multiport",
            ])
            .args(["--ports", &self.relay.port().to_string(), "--jump", "DROP"])
            .status()?;
        ensure!(status.success(), "iptables has failed; see above");
        Ok(())
    }

    pub(super) fn carry_secret(&self) -> Result<()> {
        self.home.carry_secret(SECRET, &self.site, SECRET)
    }

    /// Waits until both sides give the site this state.
    pub(super) fn wait_state(&self, state: &str) -> Result<()> {
        let has_it = |status: &Value| status["sites"][0]["state"] == state;
        self.site.wait(state, has_it)?;
        self.home.wait(state, has_it)
    }

    /// The client addresses of both sides, once they are at rest. Those of the site come last.
    pub(super) fn addresses(&mut self) -> Result<Vec<SocketAddr>> {
        Ok([self.home.at_rest()?, self.site.at_rest()?].concat())
    }
}

impl Side {
    pub(super) fn prepare(name: &'static str, spec: Value) -> Result<Self> {
        Ok(Self {
            operator: Operator::prepare(&manifest(name, &spec))?,
            http: loopback(free_port()?),
            name,
            spec,
            generation: 1,
        })
    }

    pub(super) fn run(&mut self, release: &Release) -> Result<()> {
        let options = ["--http".to_owned(), self.http.to_string()];
        self.operator
            .run(&release.operator, &release.node, &options)
    }

    /// Stops the operator with its members, and lets this release go on with their folder.
    pub(super) fn replace(&mut self, release: &Release) -> Result<()> {
        self.operator.stop()?;
        self.run(release)?;
        // A start counts as an edit.
        self.generation += 1;
        self.wait("the start", |it| {
            it["observedGeneration"] == self.generation
        })
    }

    /// Edits the spec, and waits until the operator has seen that.
    pub(super) fn edit(&mut self, edit: impl FnOnce(&mut Value)) -> Result<()> {
        edit(&mut self.spec);
        self.generation += 1;
        self.operator.edit_text(&manifest(self.name, &self.spec))?;
        self.wait("the edit", |it| it["observedGeneration"] == self.generation)
    }

    /// Replaces the spec, which `zke` may have edited meanwhile.
    pub(super) fn apply(&mut self, spec: Value) -> Result<()> {
        let generation = self.status()?["observedGeneration"].as_u64();
        self.generation = generation.context("the status has no generation")?;
        self.edit(|it| *it = spec)
    }

    /// Copies one of its Secrets to a site, under the name `copy`.
    pub(super) fn carry_secret(&self, name: &str, site: &Self, copy: &str) -> Result<()> {
        let copy = site.operator.dir().with_file_name(copy);
        fs::create_dir_all(&copy)?;
        for file in fs::read_dir(self.operator.dir().join(name))? {
            let file = file?;
            fs::copy(file.path(), copy.join(file.file_name()))?;
        }
        Ok(())
    }

    /// Waits until the ensemble matches its spec, and returns its client addresses.
    pub(super) fn at_rest(&mut self) -> Result<Vec<SocketAddr>> {
        let at_rest = || Ok(self.operator.status()?.filter(|it| it.at_rest));
        Ok(wait_for(self.name, TIME_LIMIT, at_rest)?.serving())
    }

    pub(super) fn status(&self) -> Result<Value> {
        let file = self.operator.dir().join("status.yaml");
        let text = wait_for("a status", MAX_WAIT, || Ok(fs::read(&file).ok()))?;
        Ok(serde_yaml::from_slice::<Value>(&text)?["status"].take())
    }

    pub(super) fn wait(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
        let what = format!("{what} at {}", self.name);
        wait_for(&what, TIME_LIMIT, || {
            Ok(holds(&self.status()?).then_some(()))
        })
    }

    pub(super) fn wait_reason(&self, words: &str) -> Result<()> {
        self.wait(words, |it| it["conditions"].to_string().contains(words))
    }

    /// Kills the leader, or else the first member. The operator starts it again.
    pub(super) fn kill_one(&self) -> Result<()> {
        let (pids, leader) = (self.operator.pids()?, self.status()?["leader"].as_u64());
        let mut all = pids.iter();
        let found = all.find(|(id, _)| leader.is_none_or(|it| it == u64::from(**id)));
        let pid = found.and_then(|(_, pid)| Pid::from_raw(pid.cast_signed()));
        Ok(kill_process(pid.context("no member runs")?, Signal::KILL)?)
    }
}

fn manifest(name: &str, spec: &Value) -> String {
    format!(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {{name: {name}}}\nspec: {spec}\n"
    )
}

pub(super) const REGIONS: &str = "regions";
pub(super) const SECRET: &str = "home-site-eu";
/// Load balancers allow a minute or more.
pub(super) const IDLE: Duration = Duration::from_secs(3);
/// The network is the test's own, and the operator's free ports end below this one.
const HOME_PORT: u16 = 32_100;
const TIME_LIMIT: Duration = Duration::from_secs(120);
