//! A home with a backup and two sites goes through disasters and planned switches, chosen by a
//! seed. The user follows the guide and the advice. No write that a site has had may vanish.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use e2e::config::{free_port, loopback};
use e2e::report::say;
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::zke::Zke;
use fastrand::Rng;
use serde_json::{Value, json};

use super::pair::{Release, Side};

const NAMES: [&str; 3] = ["a", "b", "c"];

struct Regions {
    sides: Vec<Side>,
    /// Where each listens for its sites while it is the home.
    ports: Vec<u16>,
    home: usize,
    writes: BTreeSet<String>,
}

#[test]
fn no_failover_loses_a_write_that_a_site_has_had() -> Result<()> {
    e2e::needs::long()?;
    let _alone = crate::alone("failovers between three regions");
    let (mut regions, mut random) = (Regions::start()?, Rng::with_seed(1));
    for _ in 0..6 {
        let heir = (regions.home + random.usize(1..3)) % 3;
        let other = 3 - regions.home - heir;
        let (ids, data) = (regions.ids(other)?, regions.write()?);
        let promoted = match random.u8(..3) {
            0 => regions.switch(heir, other)?,
            1 => regions.lose_home(heir, other)?,
            _ => regions.lose_home_while_away(heir, other)?,
        };
        regions.make_home(promoted)?;
        let keeps_ids = promoted == other || regions.ids(other)? == ids;
        ensure!(keeps_ids, "{} has other members", NAMES[other]);
        regions.write()?;
        say(format!("{} is the home, and has {data}", NAMES[promoted]));
    }
    let mut sides = regions.sides.into_iter();
    sides.try_for_each(|it| it.operator.passed())
}

impl Regions {
    fn start() -> Result<Self> {
        let mut regions = Self {
            sides: Vec::new(),
            ports: vec![free_port()?, free_port()?, free_port()?],
            home: 0,
            writes: BTreeSet::new(),
        };
        for (index, name) in NAMES.into_iter().enumerate() {
            let mut side = Side::prepare(name, regions.spec(index))?;
            side.run(&Release::this()?)?;
            regions.sides.push(side);
        }
        regions.connect_sites()?;
        Ok(regions)
    }

    fn spec(&self, index: usize) -> Value {
        let mut spec = json!({"voters": {"replicas": 1}, "backup": {"volume": {"size": "1Gi"}}});
        if index == self.home {
            let port = self.ports[index];
            let site = |it: usize| json!({"name": NAMES[it], "address": loopback(port)});
            spec["sites"] = self.sites().map(site).collect();
            spec["services"] = json!({"sites": {"type": "NodePort", "nodePort": port}});
        } else {
            spec["follow"] = json!({"secretName": "from-home", "allowPromotion": true});
        }
        spec
    }

    fn sites(&self) -> impl Iterator<Item = usize> + use<> {
        [1, 2].map(|it| (self.home + it) % 3).into_iter()
    }

    fn connect_sites(&mut self) -> Result<()> {
        self.sides[self.home].at_rest()?;
        self.sites().try_for_each(|it| self.carry_secret(it))?;
        self.wait_in_step()
    }

    fn carry_secret(&self, site: usize) -> Result<()> {
        let name = format!("{}-site-{}", NAMES[self.home], NAMES[site]);
        self.sides[self.home].carry_secret(&name, &self.sides[site], "from-home")
    }

    fn wait_in_step(&mut self) -> Result<()> {
        self.sides[self.home].wait("two sites and a backup", |it| {
            let states = [0, 1].map(|site| &it["sites"][site]["state"]);
            // The backup of a former home rightly reports the gap since then.
            let summary = &it["summary"];
            let has_gap = summary["message"].to_string().contains("has a gap");
            states == ["InSync"; 2] && (summary["health"] == "Healthy" || has_gap)
        })?;
        self.sides
            .iter_mut()
            .try_for_each(|it| it.at_rest().map(drop))
    }

    /// Writes at home, and waits until all have exactly the writes so far.
    fn write(&mut self) -> Result<String> {
        let name = self.write_at_home()?;
        (0..3).try_for_each(|it| self.wait_for_writes(it))?;
        Ok(name)
    }

    fn write_at_home(&mut self) -> Result<String> {
        let name = format!("write-{}", self.writes.len());
        self.zke(self.home).run(&["create", &format!("/{name}")])?;
        self.writes.insert(name.clone());
        Ok(name)
    }

    fn wait_for_writes(&self, index: usize) -> Result<()> {
        wait_for(&format!("all writes at {}", NAMES[index]), MAX_WAIT, || {
            let listed = self.zke(index).attempt(&["ls", "/"])?.unwrap_or_default();
            let names = listed.lines().filter(|it| *it != "zookeeper");
            Ok(names.eq(&self.writes).then_some(()))
        })
    }

    fn switch(&mut self, heir: usize, other: usize) -> Result<usize> {
        say("a planned switch");
        let (home, other) = (self.folder(self.home), self.folder(other));
        let flags = ["promote", "--yes", "--home", &home, "--other-site", &other];
        self.zke(heir).run(&flags).map(|_| heir)
    }

    fn lose_home(&mut self, heir: usize, other: usize) -> Result<usize> {
        say("home is lost");
        self.suspend(self.home, true)?;
        self.promote(heir, other)
    }

    /// The heir misses a write, which only the other site has.
    fn lose_home_while_away(&mut self, heir: usize, other: usize) -> Result<usize> {
        say("home is lost while the heir is away");
        self.suspend(heir, true)?;
        self.write_at_home()?;
        self.wait_for_writes(other)?;
        self.suspend(self.home, true)?;
        self.suspend(heir, false)?;
        let promoted = self.promote(heir, other)?;
        ensure!(promoted == other, "a write was given up without a word");
        Ok(promoted)
    }

    /// Promotes the other site if the command says so.
    fn promote(&self, heir: usize, other: usize) -> Result<usize> {
        for site in [heir, other] {
            self.sides[site].wait("the loss of home", |it| {
                it["follow"]["state"] != "SourceRuns" && it["members"][0]["state"] == "electing"
            })?;
        }
        let attempt = |heir, other| {
            let other = self.folder(other);
            let flags = ["promote", "--yes", "--accept-loss", "--other-site", &other];
            self.zke(heir).attempt(&flags)
        };
        match attempt(heir, other)? {
            Ok(_) => Ok(heir),
            Err(said) if said.contains(&format!("Promote {} instead", NAMES[other])) => {
                attempt(other, heir)?.map_err(anyhow::Error::msg)?;
                Ok(other)
            }
            Err(said) => anyhow::bail!(said),
        }
    }

    /// The last two sections of the guide.
    fn make_home(&mut self, promoted: usize) -> Result<()> {
        let old = std::mem::replace(&mut self.home, promoted);
        self.wait_for_writes(promoted)?;
        let (home, site) = (self.spec(promoted), self.spec(old));
        self.sides[promoted].apply(home)?;
        self.sides[promoted].wait("two sites", |it| it["sites"][1]["ids"].is_string())?;
        self.sides[promoted].at_rest()?;
        self.sites().try_for_each(|it| self.carry_secret(it))?;
        self.sides[old].apply(site)?;
        self.sides[old].wait_reason("HasOwnHistory")?;
        for entry in fs::read_dir(self.sides[old].operator.dir())? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with("member-") {
                fs::remove_dir_all(entry.path())?;
            }
        }
        self.wait_in_step()
    }

    fn suspend(&mut self, index: usize, is_suspended: bool) -> Result<()> {
        let mut spec = self.spec(index);
        spec["suspended"] = is_suspended.into();
        self.sides[index].apply(spec)?;
        self.sides[index].wait("the suspension", |it| {
            let mut conditions = it["conditions"].as_array().into_iter().flatten();
            conditions.any(|it| it["type"] == "Ready" && it["reason"] == "Suspended")
                == is_suspended
        })
    }

    fn ids(&self, index: usize) -> Result<Value> {
        let mut status = self.sides[index].status()?;
        let members = status["members"].as_array_mut().context("no members")?;
        Ok(members.iter_mut().map(|it| it["id"].take()).collect())
    }

    fn folder(&self, index: usize) -> String {
        self.sides[index].operator.dir().display().to_string()
    }

    fn zke(&self, index: usize) -> Zke {
        Zke::default().with(&["-e", &self.folder(index)])
    }
}
