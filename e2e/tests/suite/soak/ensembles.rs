//! The soak test's home ensemble and its site, and what is done to them.

use std::fs;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use anyhow::{Context, Result};
use e2e::conditions::{SlowLink, lab_namespace};
use e2e::config::loopback;
use e2e::secure::Credentials;
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::zke::Zke;
use e2e::{check, pki};

use super::Size;
use super::launch::{LAST_ID, Launch};
use super::usage::Process;

/// The clients' ports follow these. So they lie outside the range from which the operator takes
/// the servers' ports.
const HOME_BASE_PORT: u16 = 2180;
const SITE_BASE_PORT: u16 = 3180;
const SERVERS_PORTS: RangeInclusive<u16> = 12_000..=32_000;
/// The site calls home here.
const LINK_PORT: u16 = 32_100;
const SECRET: &str = "soak-site-eu";

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Kill(u32),
    KillLeader,
    KillShipper,
    KillAtSite,
    /// A rolling restart.
    Restart,
    RestartSite,
    Voters(u32),
    Observers(u32),
}

/// What the manifests say.
#[derive(Clone, Copy)]
struct Wanted {
    cycles: u32,
    voters: u32,
    observers: u32,
    restarts: u32,
    restarts_of_site: u32,
}

impl Wanted {
    fn home(self) -> String {
        let Self {
            voters,
            observers,
            restarts,
            ..
        } = self;
        let (keep, config) = (2 * self.cycles, self.config());
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata: {{name: soak}}
spec:
  voters: {{replicas: {voters}}}
  observers: {{replicas: {observers}}}
  restartedAt: 'number {restarts}'
  tls: {{}}
  access: {{namespaces: [tenants]}}
  backup: {{volume: {{size: 10Gi}}, keep: {keep}m}}
  sites: [{{name: eu, address: '127.0.0.1:{LINK_PORT}'}}]
  services: {{sites: {{type: NodePort, nodePort: {LINK_PORT}}}}}
  config: {config}
"
        )
    }

    /// It has no TLS for clients, so that the C library takes part.
    fn site(self) -> String {
        let (restarts, config) = (self.restarts_of_site, self.config());
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata: {{name: eu}}
spec:
  follow: {{secretName: {SECRET}}}
  observers: {{replicas: 2}}
  restartedAt: 'number {restarts}'
  config: {config}
"
        )
    }

    /// Snapshots, purges, retention and the journal of sessions take minutes at most, in place of
    /// hours and days, so that the disks go through many cycles.
    fn config(self) -> String {
        let count = 20_000 * self.cycles;
        format!(
            "{{snapCount: {count}, preAllocSize: 1024, autopurge.purgeInterval: 10s, \
            sessionJournalLimitInKb: 512}}"
        )
    }
}

pub(super) struct Ensembles {
    pub(super) home: Launch,
    pub(super) site: Launch,
    wanted: Wanted,
    _link: SlowLink,
}

impl Ensembles {
    /// Starts three voters and an observer, and a site of two. Call it in a lab.
    pub(super) fn start(size: Size) -> Result<Self> {
        let wanted = Wanted {
            cycles: size.cycles,
            voters: 3,
            observers: 1,
            restarts: 0,
            restarts_of_site: 0,
        };
        let ports = [SERVERS_PORTS, LINK_PORT..=LINK_PORT];
        let mut both = Self {
            home: Launch::prepare(wanted.home())?,
            site: Launch::prepare(wanted.site())?,
            wanted,
            _link: SlowLink::start(size.conditions.parse()?, &lab_namespace()?, ports)?,
        };
        for side in [&both.home, &both.site] {
            let password = check::SUPER.trim_start_matches("super:");
            fs::write(side.operator.dir().join("super-password"), password)?;
        }
        both.home.run(size, HOME_BASE_PORT)?;
        both.carry_secret()?;
        both.site.run(size, SITE_BASE_PORT)?;

        let read = |name| fs::read_to_string(both.certificate().join(name));
        let tls = Some(pki::caller(&read("keystore.pem")?, &read("ca.crt")?)?);
        let credentials = Credentials { tls, sasl: false };
        (1..=LAST_ID).for_each(|id| credentials.use_for(loopback(HOME_BASE_PORT + id)));
        Ok(both)
    }

    fn carry_secret(&self) -> Result<()> {
        let original = self.home.operator.dir().join(SECRET);
        let files = wait_for("the Secret", MAX_WAIT, || Ok(fs::read_dir(&original).ok()))?;
        let copy = self.site.operator.dir().with_file_name(SECRET);
        fs::create_dir(&copy)?;
        for file in files {
            let file = file?;
            fs::copy(file.path(), copy.join(file.file_name()))?;
        }
        Ok(())
    }

    /// The folder with the certificate for home's clients.
    pub(super) fn certificate(&self) -> PathBuf {
        self.home.operator.dir().join("tls/client")
    }

    /// Lets something happen. [`Self::serving`] waits until the operators have dealt with it.
    pub(super) fn undergo(&mut self, event: Event) -> Result<()> {
        let kill = |side: &mut Launch, state| {
            let id = side.member_that_is(state)?;
            side.kill_member(id)
        };
        match event {
            Event::Kill(id) => self.home.kill_member(id)?,
            Event::KillLeader => kill(&mut self.home, "leader")?,
            Event::KillShipper => self.home.kill_shipper()?,
            Event::KillAtSite => kill(&mut self.site, "observer")?,
            Event::Restart => self.wanted.restarts += 1,
            Event::RestartSite => self.wanted.restarts_of_site += 1,
            Event::Voters(count) => self.wanted.voters = count,
            Event::Observers(count) => self.wanted.observers = count,
        }
        self.home.apply(self.wanted.home())?;
        self.site.apply(self.wanted.site())
    }

    /// The client addresses of home and of the site, once both are at rest.
    pub(super) fn serving(&mut self) -> Result<[Vec<SocketAddr>; 2]> {
        Ok([
            self.home.at_rest()?.serving(),
            self.site.at_rest()?.serving(),
        ])
    }

    /// The operators, the shipper, and all members but this one of home.
    pub(super) fn processes_without(&mut self, left_out: u32) -> Result<Vec<Process>> {
        let shipper = self.home.shipper()?.context("there is no shipper")?;
        let backup = self.home.operator.dir().join("backup");
        let mut all = vec![Process::new("shipper", shipper, backup)];
        all.extend(self.home.processes("at home", Some(left_out))?);
        all.extend(self.site.processes("of the site", None)?);
        Ok(all)
    }

    pub(super) fn backup(&self) -> Zke {
        let folder = self.home.operator.dir().join("backup/default/soak");
        Zke::on(&folder.to_string_lossy())
    }

    pub(super) fn stop(&mut self) -> Result<()> {
        self.site.stop()?;
        self.home.stop()
    }

    pub(super) fn passed(self) -> Result<()> {
        self.site.operator.passed()?;
        self.home.operator.passed()
    }
}
