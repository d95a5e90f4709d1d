//! The servers in the pods, reduced to membership and data: the content of each disk, and
//! acknowledged writes. The model knows the truth; an operator only sees what members report.

use std::collections::BTreeMap;

use operator::membership::{Membership, Role, Server as Listed, ServerId};
use operator::observed::query::Report;
use operator::observed::standby::Position;
use operator::observed::{Answer, State};
use operator::reconfigure::{Change, NO_AUTH, ReconfigError};
use operator::wanted::render::{SUPER_DIGEST, super_digest};

use zoo::history::{self, AT_LEAST};

use super::tls::Tls;
use super::world::{Volume, World};

/// The content of a member's disk.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Disk {
    /// `myid`.
    pub id: Option<u32>,
    /// The membership in the working copy of `zoo.cfg`.
    pub working_copy: Option<Membership>,
    /// Last transaction in the log.
    pub zxid: u64,
    /// Number of acknowledged writes that it has.
    pub held: u64,
    /// True if it has seen that all voters were empty. Its vote then counts without a history.
    pub is_founder: bool,
}

/// A server process.
#[derive(Clone, Debug)]
pub struct Server {
    pub id: u32,
    pub kind: Kind,
    pub host: String,
    pub ip: String,
    pub node: String,
    /// The volume under `/data`.
    pub volume: String,
    pub view: Membership,
    /// True if it may begin a history when no server has one.
    pub may_begin: bool,
    /// The zxid at which its standby was promoted, or 0. It cannot lead with less.
    pub promoted_at: u64,
    /// The zxid that its file has said the ensemble had come to. It votes for no less.
    pub at_least: u64,
    /// The digest of the superuser password that it was started with.
    pub super_digest: String,
    pub tls: Tls,
    pub mode: Mode,
    /// Moments for which it does not answer queries from outside the ensemble.
    pub silent: u32,
    /// Moments for which it is disconnected from its peers.
    pub cut: u32,
    /// Moments that it still needs to catch up.
    pub slow: u32,
    /// Moments until it gets its vote back. A voter that has lost its data observes until then.
    pub barred: u32,
    /// The second at which it last heard its source, and the zxid there.
    pub heard: Option<(i64, u64)>,
}

/// The part that a process plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Member,
    /// A member that observes the source.
    Standby,
    /// One of Apache's servers, in its seat. It votes even with an empty disk.
    Old,
    /// One of Apache's servers that has lost its seat.
    Stray,
}

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Starting(u32),
    Looking,
    Syncing(u32),
    Leading,
    Following,
    Observing,
}

/// The whole ensemble.
#[derive(Clone, Debug, Default)]
pub struct Ensemble {
    /// Processes by the UID of their pods.
    pub servers: BTreeMap<String, Server>,
    pub leader: Option<String>,
    /// Moments since there was a leader.
    pub leaderless: u32,
    /// The last second in which a client was served.
    pub served_at: i64,
    /// The last membership committed by a quorum.
    pub committed: Option<Membership>,
    pub epoch: u64,
    pub zxid: u64,
    /// Number of writes acknowledged to clients.
    pub acknowledged: u64,
    /// True if a majority has lost its disks, which only a recovery repairs.
    pub robbed: bool,
    /// The clients, if a story has any.
    pub clients: Option<super::clients::Clients>,
    /// The size of the data, if a story gives it one.
    pub tree_bytes: Option<u64>,
    /// True while clients write.
    pub load: bool,
    /// Number of attempted changes of the membership based on an outdated version.
    pub refused: u64,
    /// True if the next request to change the membership is delayed until its sender has given up.
    pub delays_change: bool,
    /// The delayed request: its addresses, its password and the change.
    pub delayed: Option<(Vec<String>, String, Change)>,
    /// Makes the error with which the next request fails, before it has reached a server.
    pub fails_change: Option<fn() -> ReconfigError>,
    /// How often each member's process was started, by id.
    pub starts: BTreeMap<u32, u64>,
}

impl Mode {
    pub fn serves(self) -> bool {
        matches!(self, Self::Leading | Self::Following | Self::Observing)
    }
}

impl World {
    /// Starts a process on a volume with the mounted file. An error is its exit code.
    pub fn start_server(&mut self, pod: &str, mut server: Server, file: &str) -> Result<(), i32> {
        let volume = self.volumes.get_mut(&server.volume).ok_or(1)?;
        if volume.damaged {
            return Err(EXIT_DAMAGED);
        }
        let disk = &mut volume.disk;
        if disk.id.is_some_and(|id| id != server.id)
            || file.lines().any(|line| line.trim() == BAD_CONFIG)
        {
            return Err(EXIT_CONFIG);
        }
        let own = ServerId(server.id);
        let lines: String = file
            .lines()
            .filter(|line| line.starts_with("server."))
            .map(|line| format!("{line}\n"))
            .collect();
        let mounted = Membership::parse(&lines).map_err(|_| EXIT_CONFIG)?;
        let observer = file.lines().any(|line| line.trim() == "peerType=observer");
        let kept = disk.working_copy.clone().filter(|_| !observer);
        // Addresses may be corrected until the server has had a leader, as in `node::config::home`.
        let is_unused = |kept: &Membership| {
            disk.zxid == 0
                && kept.version == 0
                && kept.voters().eq(mounted.voters())
                && kept.servers.keys().eq(mounted.servers.keys())
        };
        let kept = kept.filter(|kept| !is_unused(kept));
        server.view = match (kept, mounted.servers.get(&own)) {
            (Some(mut kept), Some(listed)) if kept.role(own).is_none() && kept.version > 0 => {
                // It was removed, and observes the remaining members.
                let role = Role::Observer;
                let address = listed.address.clone();
                kept.servers.insert(own, Listed { role, address });
                kept.version = 0;
                kept
            }
            (Some(kept), _) if kept.role(own).is_some() => kept,
            _ => mounted,
        };
        if server.view.role(own).is_none() {
            return Err(EXIT_CONFIG);
        }
        let is_alone = server.view.voters().eq([own]);
        let never = file.lines().any(|line| line == "db.autocreate=false");
        if is_alone && never && disk.zxid == 0 {
            return Err(EXIT_DAMAGED);
        }
        server.tls.stage = super::tls::stage_in(file);
        if server.tls.stage.has_tls() && server.tls.loaded.is_none() {
            return Err(EXIT_CONFIG);
        }
        server.may_begin = !never;
        if disk.zxid == 0 && !disk.is_founder && self.ensemble.epoch > 0 {
            server.barred = BARRED_TICKS;
        }
        server.super_digest = value_in(file, SUPER_DIGEST).unwrap_or_default().to_owned();
        disk.id = Some(server.id);
        if value_in(file, "standby") == Some("true") {
            server.kind = Kind::Standby;
        } else {
            disk.working_copy = Some(server.view.clone());
        }
        let promoted_at = value_in(file, "standby.promoteAt").map(|it| &it[2..]);
        server.promoted_at = promoted_at.map_or(0, |it| u64::from_str_radix(it, 16).unwrap());
        server.at_least = value_in(file, AT_LEAST).map_or(0, |it| history::parse(it).unwrap());
        *self.ensemble.starts.entry(server.id).or_default() += 1;
        self.ensemble.servers.insert(pod.to_owned(), server);
        Ok(())
    }

    /// Ends a process.
    pub fn stop_server(&mut self, pod: &str) {
        self.ensemble.servers.remove(pod);
        if self.ensemble.leader.as_deref() == Some(pod) {
            self.ensemble.leader = None;
        }
    }

    /// Damages a member's volume.
    pub fn damage(&mut self, id: u32) {
        let volumes = self.volumes.values_mut();
        volumes
            .filter(|volume| volume.disk.id == Some(id))
            .for_each(|volume| volume.damaged = true);
    }

    /// Empties a member's volume, as when a node comes back with a new disk.
    pub fn empty(&mut self, id: u32) {
        let volumes = self.volumes.values_mut();
        volumes
            .filter(|volume| volume.disk.id == Some(id))
            .for_each(|volume| volume.disk = Disk::default());
        let quorum = self.ensemble.committed.as_ref().map(Membership::quorum);
        self.ensemble.robbed |= quorum.is_some_and(|quorum| self.holders().len() < quorum);
    }

    /// True if the other members can reach a process.
    pub fn connected(&self, server: &Server) -> bool {
        let listed = server.view.servers.get(&ServerId(server.id));
        let resolves = listed.is_none_or(|it| it.address.host.ends_with(".svc.cluster.local"));
        resolves && server.cut == 0 && server.kind != Kind::Stray && self.is_up(&server.node)
    }

    /// The process of a member, if the others can reach it.
    pub fn server(&self, id: ServerId) -> Option<&Server> {
        let mut servers = self.ensemble.servers.values();
        servers.find(|server| server.id == id.0 && self.connected(server))
    }

    /// True if a member currently serves.
    pub fn serves(&self, id: ServerId) -> bool {
        self.server(id).is_some_and(|it| self.is_serving(it))
    }

    /// True if a process serves, and has a leader for that.
    pub fn is_serving(&self, server: &Server) -> bool {
        let is_led = match server.kind {
            Kind::Standby => self.source.is_heard(),
            Kind::Member | Kind::Old | Kind::Stray => self.ensemble.leader.is_some(),
        };
        is_led && server.mode.serves()
    }

    /// The voters of the committed membership.
    pub fn voters(&self) -> Vec<ServerId> {
        self.ensemble
            .committed
            .iter()
            .flat_map(Membership::voters)
            .collect()
    }

    /// The voters that have every acknowledged write.
    pub fn holders(&self) -> Vec<ServerId> {
        let holds = |id: &ServerId| {
            self.volumes.values().any(|volume| {
                !volume.damaged
                    && volume.disk.id == Some(id.0)
                    && volume.disk.held == self.ensemble.acknowledged
            })
        };
        self.voters().into_iter().filter(holds).collect()
    }

    pub fn tick_ensemble(&mut self) {
        for server in self.ensemble.servers.values_mut() {
            server.silent = server.silent.saturating_sub(1);
            server.cut = server.cut.saturating_sub(1);
            if server.barred > 0 {
                server.barred -= 1;
                let votes = server.view.role(ServerId(server.id)) == Some(Role::Voter);
                if server.barred == 0 && votes && server.mode == Mode::Observing {
                    // It connects again as a voter.
                    server.mode = Mode::Syncing(1);
                }
            }
            if let Mode::Starting(left) = server.mode {
                server.mode = if left <= 1 {
                    Mode::Looking
                } else {
                    Mode::Starting(left - 1)
                };
            }
        }
        self.tick_strays();
        self.keep_leader();
        self.learn();
        if self.ensemble.leader.is_some() {
            self.ensemble.leaderless = 0;
        } else {
            self.ensemble.leaderless += 1;
            self.elect();
        }
        self.follow();
        self.tick_source();
        self.begin_anew();
        self.write();
        self.check_data();
        self.check_tls();
    }

    /// The pods of the servers that are in sync with the leader, including its own.
    fn synced(&self) -> Vec<String> {
        let serving = self
            .ensemble
            .servers
            .iter()
            .filter(|(_, server)| server.mode.serves() && self.connected(server));
        serving.map(|(pod, _)| pod.clone()).collect()
    }

    fn votes_synced(&self, membership: &Membership) -> usize {
        let votes = |id: &ServerId| {
            self.server(*id)
                .is_some_and(|server| matches!(server.mode, Mode::Leading | Mode::Following))
        };
        membership.voters().filter(votes).count()
    }

    /// Lets clients write, as long as a majority acknowledges.
    fn write(&mut self) {
        let Some(committed) = self.ensemble.committed.clone() else {
            return;
        };
        let led =
            self.ensemble.leader.is_some() && self.votes_synced(&committed) >= committed.quorum();
        if !self.ensemble.load || !led {
            return;
        }
        self.ensemble.acknowledged += 1;
        self.append(|_| {});
    }

    /// Appends a transaction to the logs of all servers that are in sync.
    fn append(&mut self, change: impl Fn(&mut Disk)) {
        self.ensemble.zxid += 1;
        let (zxid, acknowledged) = (self.ensemble.zxid, self.ensemble.acknowledged);
        for pod in self.synced() {
            let volume = self.ensemble.servers[&pod].volume.clone();
            if let Some(Volume { disk, .. }) = self.volumes.get_mut(&volume) {
                (disk.zxid, disk.held) = (zxid, acknowledged);
                change(disk);
            }
        }
    }

    /// Checks that every acknowledged write is on the disks of a majority of the voters.
    fn check_data(&mut self) {
        let Some(committed) = &self.ensemble.committed else {
            return;
        };
        let (holders, quorum) = (self.holders().len(), committed.quorum());
        let robbed = self.ensemble.robbed || !self.violations.is_empty();
        if self.ensemble.acknowledged > 0 && holders < quorum && !robbed {
            let text = format!(
                "of the voters {:?} only {:?} hold all that was acknowledged",
                self.voters(),
                self.holders()
            );
            self.violation(text);
        }
    }

    /// The tag of its image.
    fn version_of(&self, server: &Server) -> Option<String> {
        let pod = self.store.find(&Self::pod_key(server.id))?;
        Some(
            pod["spec"]["containers"][0]["image"]
                .as_str()?
                .rsplit_once(':')?
                .1
                .into(),
        )
    }

    /// The process that answers at an address.
    pub fn server_at(&self, address: &str) -> Option<&Server> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let mut servers = self.ensemble.servers.values();
        let server = servers.find(|it| {
            (it.host == host || it.ip == host) && !matches!(it.mode, Mode::Starting(_))
        })?;
        (server.silent == 0 && self.is_up(&server.node)).then_some(server)
    }

    /// A member's answer to a query from outside.
    pub fn ask(&self, address: &str) -> Option<Report> {
        let server = self.server_at(address)?;
        let volume = self.volumes.get(&server.volume);
        let Volume { disk, full, .. } = volume.cloned().unwrap_or_default();
        let led = self.is_serving(server);
        // Most charts forbid the word `conf`.
        let has_conf = matches!(server.kind, Kind::Member | Kind::Standby);
        let position = Position {
            zxid: disk.zxid,
            is_confirmed: disk.zxid > 0,
        };
        let state = match server.mode {
            Mode::Leading if led => State::Leader,
            Mode::Following if led => State::Follower,
            Mode::Observing if led => State::Observer,
            _ => State::NotServing,
        };
        let is_tagged = |tag| self.version_of(server).is_some_and(|own| own == tag);
        let answer = Answer {
            state,
            zxid: disk.zxid,
            config_version: has_conf.then_some(server.view.version),
            standby: (server.kind == Kind::Standby).then_some(position),
            home: self.home_contact(server),
            visits: self.visits_at(server),
            ensemble: (server.kind == Kind::Member).then_some(1 + self.tasks.seeded.len() as u64),
            has_lost_writes: self
                .volumes
                .get(&server.volume)
                .is_some_and(|it| it.has_lost_writes),
            disk_blocked: full,
            usage: self.usage_of(server.id),
            version: self.version_of(server),
            is_apache: is_tagged("apache"),
            is_below_floor: is_tagged("0.5.0"),
            ..Answer::default()
        };
        Some(Report {
            id: has_conf.then_some(ServerId(server.id)),
            certificates: server.tls.report(),
            answer,
            membership: has_conf.then(|| server.view.clone()),
        })
    }

    /// Changes the membership.
    pub fn reconfigure(
        &mut self,
        addresses: &[String],
        password: &str,
        change: &Change,
    ) -> Result<(), ReconfigError> {
        if std::mem::take(&mut self.ensemble.delays_change) {
            self.ensemble.delayed = Some((addresses.into(), password.into(), change.clone()));
            return Err(ReconfigError::Lost);
        }
        if let Some(error) = self.ensemble.fails_change.take() {
            return Err(error());
        }
        let serving = addresses.iter().filter_map(|address| {
            let report = self.ask(address)?;
            let serves = report.answer.state != State::NotServing;
            self.server(report.id?).filter(|_| serves)
        });
        let digest = super_digest(password);
        let knows: Vec<bool> = serving.map(|it| it.super_digest == digest).collect();
        if knows.is_empty() {
            return Err(ReconfigError::Nobody);
        }
        if !knows.contains(&true) {
            return Err(ReconfigError::Refused(NO_AUTH));
        }
        let committed = self.ensemble.committed.clone().unwrap_or_default();
        if change.from_version != committed.version {
            self.ensemble.refused += 1;
            return Err(ReconfigError::Outdated);
        }
        let mut next = committed.clone();
        let joining =
            Membership::parse(&change.joining.join("\n")).expect("it is what `reconfig` takes");
        next.servers.extend(joining.servers);
        next.servers.retain(|id, _| !change.leaving.contains(id));
        super::safety::before_reconfiguration(self, &committed, &next);
        // Only followers are asked to ack a proposal, so an observer cannot support its own
        // promotion.
        if self.votes_synced(&committed) < committed.quorum()
            || self.votes_synced(&next) < next.quorum()
        {
            return Err(ReconfigError::NoQuorum);
        }
        next.version = self.ensemble.zxid + 1;
        self.note(format!("committed: {}", next.lines().join(" ")));
        self.commit(next);
        Ok(())
    }

    /// Lets the delayed request arrive.
    pub fn deliver_change(&mut self) -> Result<(), ReconfigError> {
        let (addresses, password, change) = self.ensemble.delayed.take().expect("one was delayed");
        self.reconfigure(&addresses, &password, &change)
    }

    fn commit(&mut self, next: Membership) {
        let synced = self.synced();
        self.append(|disk| disk.working_copy = Some(next.clone()));
        for pod in synced {
            let server = self.ensemble.servers.get_mut(&pod).expect("it is in sync");
            server.view = next.clone();
            let role = next.role(ServerId(server.id));
            let leads = self.ensemble.leader.as_ref() == Some(&pod);
            match (role, server.mode) {
                // A leader that is no longer a voter resigns. A server whose role changes is away
                // for less than a moment.
                (None | Some(Role::Observer), _) if leads => {
                    server.mode = Mode::Looking;
                    self.ensemble.leader = None;
                }
                (Some(Role::Voter), Mode::Observing) | (Some(Role::Observer), Mode::Following) => {
                    server.mode = Mode::Syncing(1);
                }
                _ => {}
            }
        }
        self.ensemble.committed = Some(next);
    }
}

/// The value of a key in a `zoo.cfg`.
pub fn value_in<'a>(file: &'a str, key: &str) -> Option<&'a str> {
    let mut lines = file.lines();
    lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
}

/// Twice `initLimit`, which is 40 s by default.
const BARRED_TICKS: u32 = 20;
/// Exit code of a server that finds its storage damaged.
pub const EXIT_DAMAGED: i32 = 3;
/// Exit code of a server that was started with a wrong configuration.
pub const EXIT_CONFIG: i32 = 2;
/// A setting that passes validation but keeps every server from starting.
pub const BAD_CONFIG: &str = "preAllocSize=13";
