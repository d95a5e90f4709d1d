//! An ensemble under load, into which faults are injected. The stage records when a fault begins,
//! and restarts processes that exit, as a process manager would. At the end it reports what the
//! clients saw, and whether any acknowledged write was lost.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::lab::Lab;
use super::readers::Readers;
use super::recorder::Recorder;
use super::verdict::{self, Verdict};
use crate::conditions::Conditions;
use crate::config::Role;
use crate::report::millis;
use crate::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, wait_for};
use crate::writers::Writers;

const POLL: Duration = Duration::from_millis(20);
/// Delay before a process that has exited is restarted.
const RESTART: Duration = Duration::from_secs(1);
/// Number of further batches that proves that writes continue. Fewer could be requests that were
/// already in flight.
const GOES_ON: usize = 40;
const RECORDERS: usize = 4;
/// Time without any change after which members count as equal.
const QUIET: Duration = Duration::from_millis(300);
/// How long all members must serve before the ensemble counts as recovered. A leader that was cut
/// off may not have noticed yet that nobody follows it.
const STABLE: Duration = Duration::from_secs(2);

/// Settings of a stage.
#[derive(Clone, Debug)]
pub struct Setting {
    /// Which servers to run.
    pub kind: Kind,
    /// Number of voters. They are servers 1, 2, …
    pub voters: usize,
    /// Number of observers. Their ids follow those of the voters.
    pub observers: usize,
    /// Additional lines for every `zoo.cfg`.
    pub settings: Vec<String>,
    /// The conditions under which the servers run.
    pub conditions: Conditions,
    /// Members to start first. The others start when these have elected a leader.
    pub first: Vec<u32>,
    /// Pause between two batches of a writer.
    pub write_pace: Duration,
    /// Pause between two steps of a recording client.
    pub record_pace: Duration,
    /// Seed for the requests of the recording clients.
    pub seed: u64,
}

#[derive(Debug)]
struct Load {
    writers: Writers,
    readers: Readers,
    recorder: Recorder,
}

/// An ensemble under load.
#[derive(Debug)]
pub struct Stage<'a> {
    /// The members' links and disks.
    pub lab: &'a mut Lab,
    /// The servers. They exist until [`Self::end`].
    pub ensemble: Option<Ensemble>,
    /// Implementation of the servers.
    pub kind: Kind,
    /// Notes on what happened, for the table.
    pub notes: Vec<String>,
    load: Option<Load>,
    struck: Option<Instant>,
    healed: Option<Instant>,
    /// Processes that have exited and will be restarted, with the time of the exit.
    ended: BTreeMap<u32, Instant>,
    /// How often each process has exited, and its last exit status.
    ends: BTreeMap<u32, (usize, String)>,
}

/// Adds the settings of a server that runs in a container with a memory limit.
fn within_memory(spec: Spec, setting: &Setting) -> Spec {
    match setting.kind {
        Kind::Ours => spec
            .setting("metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider")
            .setting(format!("metricsProvider.httpPort={}", super::hostile::METRICS_PORT)),
        Kind::Apache => {
            // It does not read these from `zoo.cfg`.
            let properties = setting.settings.iter().filter(|line| line.starts_with("znode."));
            let options = Vec::from_iter(properties.map(|line| format!("-D{line}")));
            spec.java(&options.iter().map(String::as_str).collect::<Vec<_>>())
        }
    }
}

impl<'a> Stage<'a> {
    /// Starts the servers and the load. Returns when all members serve and writes are acknowledged.
    pub fn start(lab: &'a mut Lab, setting: &Setting) -> Result<Self> {
        let mut spec = Spec::new(setting.kind, setting.voters, setting.observers)
            .at(lab.places())
            .under(setting.conditions);
        if setting.conditions.memory_mib.is_some() {
            spec = within_memory(spec, setting);
        }
        for line in &setting.settings {
            spec = spec.setting(line);
        }
        let mut ensemble = Ensemble::prepare(&spec)?;
        for id in &setting.first {
            let server = ensemble.server(*id);
            // The other members are not running yet, so these cannot ask them whether the ensemble
            // existed before. This file says that it did not.
            fs::write(server.data_dir().join("initialize"), "")?;
            server.start()?;
        }
        if !setting.first.is_empty() {
            ensemble.wait_serving()?;
        }
        ensemble.start_all()?;
        let addresses = ensemble.addresses();
        let mut stage = Self::without_load(lab, ensemble, setting.kind);
        let writers = Writers::start_paced(&addresses, addresses.len(), setting.write_pace)?;
        let recorder = Recorder::start(&addresses, RECORDERS, setting.record_pace, setting.seed)?;
        stage.load = Some(Load {
            readers: Readers::start(&addresses),
            writers,
            recorder,
        });
        ensure!(stage.writes_go_on(MAX_WAIT)?, "the load does not start");
        Ok(stage)
    }

    /// A stage for servers whose clients run elsewhere. The methods that ask the load must not be
    /// called.
    pub(super) fn without_load(lab: &'a mut Lab, ensemble: Ensemble, kind: Kind) -> Self {
        Self {
            lab,
            ensemble: Some(ensemble),
            kind,
            notes: Vec::new(),
            load: None,
            struck: None,
            healed: None,
            ended: BTreeMap::new(),
            ends: BTreeMap::new(),
        }
    }

    /// The servers, which exist until the end of the stage.
    pub fn servers(&mut self) -> &mut Ensemble {
        self.ensemble
            .as_mut()
            .expect("the servers exist until the end")
    }

    fn load(&self) -> &Load {
        self.load.as_ref().expect("the load runs until the end")
    }

    /// Adds a note on what happened.
    pub fn note(&mut self, what: impl Into<String>) {
        self.notes.push(what.into());
    }

    /// Records that the fault begins now. Only the first call counts.
    pub fn strike(&mut self) {
        self.struck.get_or_insert_with(Instant::now);
    }

    /// Repairs all links and disks, and records that the fault ends now. The recovery time counts
    /// from here.
    pub fn heal(&mut self) -> Result<()> {
        self.lab.heal()?;
        self.healed = Some(Instant::now());
        Ok(())
    }

    /// Waits until there is a leader, and returns its id.
    pub fn leader(&mut self) -> Result<u32> {
        self.servers().wait_leader()
    }

    /// The latest epoch that any server has seen.
    pub fn epoch(&mut self) -> i64 {
        let answers = self.servers().servers.iter().filter_map(Server::srvr);
        answers.map(|srvr| srvr.zxid >> 32).max().unwrap_or(0)
    }

    /// The voter with the highest id that is not the leader.
    pub fn follower(&mut self) -> Result<u32> {
        let leader = self.leader()?;
        let voters = self.members(Role::Voter);
        let follower = voters.into_iter().rfind(|id| *id != leader);
        follower.context("there is no follower")
    }

    /// The observer with the highest id.
    pub fn observer(&mut self) -> Result<u32> {
        let observers = self.members(Role::Observer);
        observers.last().copied().context("there is no observer")
    }

    /// All members except `id`. No member has the id 0, so 0 gives all of them.
    pub fn others(&mut self, id: u32) -> Vec<u32> {
        let all = 1..=self.servers().servers.len() as u32;
        all.filter(|other| *other != id).collect()
    }

    fn members(&mut self, role: Role) -> Vec<u32> {
        let servers = self.servers().servers.iter();
        let those = servers.filter(|server| server.role == role);
        those.map(|server| server.id).collect()
    }

    /// Waits for `time`. Restarts processes that exit in the meantime.
    pub fn watch(&mut self, time: Duration) -> Result<()> {
        let end = Instant::now() + time;
        while Instant::now() < end {
            self.supervise()?;
            std::thread::sleep(POLL);
        }
        Ok(())
    }

    /// Pauses all writes, and waits until all members have the same last transaction.
    pub fn hush(&mut self) -> Result<()> {
        self.load().writers.hush(true);
        self.load().recorder.hush(true);
        let mut equal_since = None;
        wait_for(
            "all members to have the same last transaction",
            MAX_WAIT,
            || {
                let servers = &self.servers().servers;
                let zxids: Vec<_> = servers
                    .iter()
                    .map(|server| server.srvr().map(|srvr| srvr.zxid))
                    .collect();
                let equal = zxids.iter().all(|zxid| zxid.is_some() && *zxid == zxids[0]);
                let last = (zxids.first().copied().flatten(), Instant::now());
                match equal_since {
                    Some((zxid, since)) if equal && zxid == last.0 => {
                        return Ok((Instant::now() - since > QUIET).then_some(()));
                    }
                    _ => equal_since = equal.then_some(last),
                }
                Ok(None)
            },
        )
    }

    /// Resumes writes. Gaps count from here, so the pause is not one.
    pub fn speak(&self) {
        self.load().writers.acknowledged().now();
        self.load().writers.hush(false);
        self.load().recorder.hush(false);
    }

    /// Waits until writes are acknowledged continuously. Returns false if that does not happen
    /// within `max_wait`.
    pub fn writes_go_on(&mut self, max_wait: Duration) -> Result<bool> {
        let acknowledged = self.load().writers.acknowledged();
        let (start, goal) = (Instant::now(), acknowledged.count() + GOES_ON);
        while acknowledged.count() < goal {
            if start.elapsed() > max_wait {
                return Ok(false);
            }
            self.supervise()?;
            std::thread::sleep(POLL);
        }
        Ok(true)
    }

    /// Like [`Self::writes_go_on`], but adds a note if there are no writes.
    pub fn expect_writes(&mut self, max_wait: Duration) -> Result<()> {
        if !self.writes_go_on(max_wait)? {
            self.note(format!(
                "no writes for {} s during the fault",
                max_wait.as_secs()
            ));
        }
        Ok(())
    }

    /// Restarts processes that have exited, as a process manager would.
    pub fn supervise(&mut self) -> Result<()> {
        let mut ended = Vec::new();
        for server in &mut self.servers().servers {
            if let Some(status) = server.ended()? {
                ended.push((server.id, status.to_string()));
            }
        }
        for (id, status) in ended {
            let end = self.ends.entry(id).or_default();
            *end = (end.0 + 1, status);
            self.ended.insert(id, Instant::now());
        }
        let due = self.ended.iter().filter(|(_, at)| at.elapsed() > RESTART);
        let due: Vec<u32> = due.map(|(id, _)| *id).collect();
        for id in due {
            self.ended.remove(&id);
            if self.servers().server(id).pid().is_none() {
                self.servers().server(id).start()?;
            }
        }
        Ok(())
    }

    /// Keeps a member down although it has exited by itself.
    pub fn leave_down(&mut self, id: u32) {
        self.ended.remove(&id);
    }

    /// The exits since the last call: for each member their number, and the last exit status.
    pub fn take_ends(&mut self) -> BTreeMap<u32, (usize, String)> {
        std::mem::take(&mut self.ends)
    }

    /// Number of recorded events so far, and number of acknowledged batches of writes.
    #[must_use]
    pub fn progress(&self) -> (usize, usize) {
        let load = self.load();
        (load.recorder.events(), load.writers.acknowledged().count())
    }

    /// Waits until all members have served under one leader for a while, and writes continue.
    /// Returns the time that this took since the end of the fault, or `None` if it takes longer
    /// than `max_wait`.
    pub fn recover(&mut self, max_wait: Duration) -> Result<Option<Duration>> {
        let start = *self.healed.get_or_insert_with(Instant::now);
        let mut well_since = None;
        while start.elapsed() < max_wait {
            self.supervise()?;
            if self.is_well() {
                let since = *well_since.get_or_insert_with(Instant::now);
                if since.elapsed() > STABLE && self.writes_go_on(MAX_WAIT)? {
                    return Ok(Some(since.saturating_duration_since(start)));
                }
            } else {
                well_since = None;
            }
            std::thread::sleep(POLL);
        }
        Ok(None)
    }

    /// True if all members report that they serve, and exactly one that it leads.
    fn is_well(&mut self) -> bool {
        let servers = &self.servers().servers;
        if servers.iter().any(|server| server.pid().is_none()) {
            return false;
        }
        let answers: Vec<_> = servers.iter().map(|server| server.srvr()).collect();
        let leaders = answers
            .iter()
            .flatten()
            .filter(|srvr| srvr.mode == "leader");
        leaders.count() == 1 && answers.into_iter().all(serves)
    }

    /// Waits until each voter votes. A voter that has lost its history takes part without a vote
    /// for a while. If another disk were damaged in that time, there might be no quorum left that
    /// has all data.
    pub fn wait_votes(&mut self, max_wait: Duration) -> Result<bool> {
        self.wait_all(max_wait, |server| {
            let mode = server.srvr().map(|srvr| srvr.mode);
            server.role != Role::Voter || mode.is_some_and(|mode| mode != "observer")
        })
    }

    /// Waits until all members serve under one leader. Returns false if that takes longer than
    /// `max_wait`.
    pub(super) fn wait_well(&mut self, max_wait: Duration) -> Result<bool> {
        self.wait_all(max_wait, |_| true)
    }

    fn wait_all(&mut self, max_wait: Duration, is_ready: fn(&Server) -> bool) -> Result<bool> {
        let start = Instant::now();
        while start.elapsed() < max_wait {
            self.supervise()?;
            if self.is_well() && self.servers().servers.iter().all(is_ready) {
                return Ok(true);
            }
            std::thread::sleep(POLL);
        }
        Ok(false)
    }

    /// Stops the load and judges the run. Members that do not serve by now are restarted first, so
    /// that their data can be checked.
    pub fn end(mut self) -> Result<(Verdict, PathBuf)> {
        let end = Instant::now();
        for (id, (times, how)) in self.take_ends() {
            let times = if times == 1 {
                String::new()
            } else {
                format!(" {times} times")
            };
            self.note(format!("server {id} exited{times}: {how}"));
        }
        let Load {
            writers,
            readers,
            recorder,
        } = self.load.take().context("the load is not running")?;
        let acknowledged = writers.acknowledged();
        let struck = self.struck.unwrap_or(end);
        let (write_gap, after) = acknowledged.longest_gap_until(struck, end);
        self.note(format!(
            "the longest gap in writes ended {:.1} s after the fault began; p99 since then: {} for eight writes, {} for a read",
            after.as_secs_f64(),
            millis(acknowledged.quantile(struck, end, 0.99)),
            millis(readers.p99(struck, end))
        ));
        let mut verdict = Verdict {
            write_gap,
            read_gap: readers.gap(struck, end),
            client_gap: readers.worst_client(struck, end),
            ..Verdict::default()
        };
        readers.stop();
        let recorded = recorder.stop();
        let logs = writers.stop()?;
        let serving = self.serving_addresses()?;
        verdict.judge(&logs, &recorded, &serving)?;
        verdict.notes.splice(0..0, std::mem::take(&mut self.notes));
        let dir = self
            .ensemble
            .take()
            .context("the servers do not exist any more")?
            .keep()?;
        if let Some(text) = verdict.offence() {
            fs::write(dir.join("violation.txt"), text)?;
            verdict::write_history(&dir.join("history.txt"), &recorded.history)?;
        }
        Ok((verdict, dir))
    }

    fn serving_addresses(&mut self) -> Result<Vec<SocketAddr>> {
        let dead: Vec<u32> = {
            let servers = &self.servers().servers;
            let dead = servers.iter().filter(|server| !serves(server.srvr()));
            dead.map(|server| server.id).collect()
        };
        if !dead.is_empty() {
            self.note(format!("restarted by hand: {dead:?}"));
            for id in &dead {
                let server = self.servers().server(*id);
                if server.pid().is_some() {
                    server.kill()?;
                }
                server.start()?;
            }
            // Members that still do not serve are left out, and the table says so.
            let all = wait_for("members to serve", MAX_WAIT / 2, || {
                let servers = &mut self.servers().servers;
                Ok(servers
                    .iter()
                    .all(|server| serves(server.srvr()))
                    .then_some(()))
            });
            if all.is_err() {
                let servers = &self.servers().servers;
                let dead = servers.iter().filter(|server| !serves(server.srvr()));
                let dead: Vec<u32> = dead.map(|server| server.id).collect();
                self.note(format!("{dead:?} do not serve after a restart either"));
            }
        }
        let servers = self.servers().servers.iter();
        let serving = servers.filter(|server| serves(server.srvr()));
        Ok(serving.map(|server| server.address()).collect())
    }
}

impl Drop for Stage<'_> {
    fn drop(&mut self) {
        // A process that waits for a frozen disk cannot be killed. So repair the disks before the
        // servers are killed. Errors are ignored: there is nothing left to do about them here, and
        // the janitor cleans up afterwards.
        let _ = self.lab.heal();
    }
}

fn serves(srvr: Option<crate::servers::Srvr>) -> bool {
    srvr.is_some_and(|srvr| matches!(&srvr.mode[..], "leader" | "follower" | "observer"))
}
