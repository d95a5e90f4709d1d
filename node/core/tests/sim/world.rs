//! The simulated world: an ensemble with its time, network, disks and crashes, all determined by a
//! seed.

pub(crate) mod events;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use node_core::member::prep::PrepSettings;
use node_core::member::session::{Secret, SessionIds};
use node_core::member::{ClientPolicy, Clock, Member, MemberSettings, SessionKind};
use node_core::peer::effect::{Input, LinkId};
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Peer, PeerConfig, PeerOptions, Standby, Timing};
use node_core::proto::code::ErrorCode;
use node_core::proto::identity::SessionKey;
use node_core::proto::quorum::{ForwardedRequest, Proposal};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::watch::ConnectionId;
use node_core::server::{Server, SnapshotSettings};
use node_core::zxid::{ServerId, SessionId, Time, Zxid};

use crate::bandwidth::Bandwidth;
use crate::checkers::Checkers;
use crate::client::{Client, Mood};
use crate::counts::Counts;
use crate::damage::Damage;
use crate::network::Network;
use crate::node::Node;
use crate::order::Owed;
use crate::recorder::Recorder;
use crate::rng::Rng;
use crate::service::{Connection, ToClient};
use events::Event;

/// The ensemble at the start of a run.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    pub(crate) voters: i64,
    pub(crate) observers: i64,
    pub(crate) observers_keep_disk: bool,
    pub(crate) reconfig_enabled: bool,
    pub(crate) clients: usize,
    /// True if a server with an unused disk may assume that it is new. Otherwise it must first see
    /// that no voter has any history.
    pub(crate) trusts_empty: bool,
    /// Recent transactions that a peer gets when it starts. With few, learners often need a
    /// snapshot.
    pub(crate) recent: usize,
    /// The most transactions in one epoch.
    pub(crate) last_counter: u32,
    /// The number of transactions after which a server takes a snapshot.
    pub(crate) snapshot_every: u64,
    /// The interval between a leader's pings.
    pub(crate) ping_ms: u64,
    /// As `apacheSessionPasswords`: servers of Apache's are to join.
    pub(crate) draws_no_key: bool,
}

pub(crate) type End = (ServerId, u64, LinkId);

pub(crate) struct World {
    pub(crate) now: u64,
    pub(crate) rng: Rng,
    pub(crate) nodes: BTreeMap<ServerId, Node>,
    pub(crate) checkers: Checkers,
    pub(crate) setup: Setup,
    /// The ensemble's secret for session passwords, if it has one.
    pub(crate) secret: Option<Secret>,
    /// True if servers keep hardly any transactions in memory, so that leaders often read their
    /// logs.
    keeps_little: bool,
    /// The bytes that they keep then. So few are gone before they are on disk, and learners apply
    /// commits before UPTODATE.
    pub(crate) little_bytes: usize,
    /// The most log that a learner gets instead of a snapshot.
    pub(crate) diff_bytes: usize,
    pub(crate) config: QuorumConfig,
    /// Future events by time, in the order in which they were scheduled.
    events: BTreeMap<u64, VecDeque<Event>>,
    /// Emptied queues of events. Kept for their memory.
    spare: Vec<VecDeque<Event>>,
    /// The other end of each open quorum connection.
    pub(crate) ends: BTreeMap<End, End>,
    pub(crate) net: Network,
    pub(crate) bandwidth: Bandwidth,
    pub(crate) damage: Damage,
    /// True if disks may be another ensemble's, or may return after they were replaced.
    pub(crate) has_slips: bool,
    /// Servers whose files neither rot nor are emptied.
    pub(crate) protected: BTreeSet<ServerId>,
    /// A server that clients prefer until the given time.
    pub(crate) lure: Option<(ServerId, u64)>,
    /// Records what clients did and saw.
    pub(crate) recorder: Recorder,
    pub(crate) trace: Option<String>,
    /// True if every message and every flush takes exactly one millisecond.
    pub(crate) steady: bool,
    proposals: u64,
    pub(crate) clients: Vec<Client>,
    pub(crate) connections: BTreeMap<ConnectionId, Connection>,
    pub(crate) connection_count: u64,
    pub(crate) mood: Mood,
    /// The newest write that was acknowledged to a client.
    pub(crate) acknowledged: Zxid,
    /// Sessions whose clients know that they have ended.
    pub(crate) ended: Vec<SessionId>,
    /// True if no session may end whose client was answered recently. Clients are then never silent
    /// for long.
    pub(crate) keeps_sessions: bool,
    /// Set since all faults have ended. Every later request is answered, or its connection closes.
    pub(crate) peace_since: Option<u64>,
    /// True if the last answered reconfiguration was accepted.
    pub(crate) reconfigured: Option<bool>,
    pub(crate) counts: Counts,
    /// Requests that servers have forwarded to a leader.
    pub(crate) forwarded: BTreeSet<(ServerId, SessionId, i32, Bytes)>,
    pub(crate) last_forwarded: Option<ForwardedRequest>,
    /// When the last request of each session, and the last sync, from one end of a connection gets
    /// its turn on the leader.
    pub(crate) last_requests: BTreeMap<(End, Option<SessionId>), u64>,
    pub(crate) owed: Owed,
    /// The options of the servers that start from now on.
    pub(crate) options: PeerOptions,
    /// True if the servers know that those with the same id modulo three share a zone.
    pub(crate) has_zones: bool,
    policies: BTreeMap<ServerId, ClientPolicy>,
}

pub(crate) const TIMING: Timing = Timing {
    tick_ms: 200,
    init_limit: 10,
    sync_limit: 5,
    ping_ms: 100,
    silence_min_ms: 450,
    finalize_wait_ms: 200,
    give_up_ms: 250,
    avoid_ms: 1500,
    resend_min_ms: 200,
    resend_max_ms: 5000,
    ask_max_ms: 1000,
    dial_pause_ms: 100,
    connect_ms: 1000,
    discovery_ms: 1000,
    early_learner_ms: 1000,
    resign_ms: 1000,
};

impl World {
    pub(crate) fn new(seed: u64, setup: Setup) -> Self {
        let line = |id: i64| {
            let role = if id <= setup.voters {
                "participant"
            } else {
                "observer"
            };
            format!("server.{id}=s{id}:1:2:{role}\n")
        };
        let all = setup.voters + setup.observers;
        let text: String = (1..=all).map(line).collect();
        let config = QuorumConfig::parse(&text).unwrap();
        let mut world = Self {
            now: 0,
            rng: Rng::new(seed),
            nodes: BTreeMap::new(),
            checkers: Checkers::new(),
            setup,
            secret: seed.is_multiple_of(2).then(|| Secret::new("ours")),
            keeps_little: seed % 5 == 2,
            little_bytes: 400,
            diff_bytes: 8 << 10,
            config,
            events: BTreeMap::new(),
            spare: Vec::new(),
            ends: BTreeMap::new(),
            net: Network::default(),
            bandwidth: Bandwidth::default(),
            damage: Damage::default(),
            has_slips: false,
            protected: BTreeSet::new(),
            lure: None,
            recorder: Recorder::default(),
            trace: None,
            steady: false,
            proposals: 0,
            clients: Vec::new(),
            connections: BTreeMap::new(),
            connection_count: 0,
            mood: Mood::Wild,
            acknowledged: Zxid::ZERO,
            ended: Vec::new(),
            keeps_sessions: false,
            peace_since: None,
            reconfigured: None,
            counts: Counts::default(),
            forwarded: BTreeSet::new(),
            last_forwarded: None,
            last_requests: BTreeMap::new(),
            owed: Owed::default(),
            options: PeerOptions::default(),
            has_zones: false,
            policies: BTreeMap::new(),
        };
        for id in (1..=all).map(ServerId) {
            world.nodes.insert(id, Node::new(id.0 * 137 % 500));
        }
        for client in 0..world.setup.clients {
            world.clients.push(Client::new(client % 2 == 1));
            world.schedule(100, Event::Wake { client });
        }
        world
    }

    /// Sets the policy of these servers, before they start. Two of three clients accept a read-only
    /// server.
    pub(crate) fn set_policy(&mut self, policy: ClientPolicy, servers: &[ServerId]) {
        self.policies = servers.iter().map(|id| (*id, policy)).collect();
        self.checkers.has_local_sessions = policy.sessions != SessionKind::Global;
        for (index, client) in self.clients.iter_mut().enumerate() {
            client.accepts_read_only = index % 3 != 2;
        }
    }

    /// Lets observers learn through the quorum ports of others, before they start. The seed chooses
    /// how.
    pub(crate) fn use_masters(&mut self, seed: u64) {
        let mut rng = Rng::new(seed ^ 0x0b5e_77e2);
        // With the largest number, only empty observers call a master.
        self.options.masters_from = rng.pick(&[1, 1, 3, 100]);
        self.options.max_snapshots = rng.pick(&[1, 10]);
        self.has_zones = !rng.one_in(3);
    }

    pub(crate) fn policy(&self, id: ServerId) -> ClientPolicy {
        self.policies.get(&id).copied().unwrap_or_default()
    }

    pub(crate) fn ids(&self) -> Vec<ServerId> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn is_up(&self, id: ServerId) -> bool {
        self.nodes.get(&id).is_some_and(|it| it.server.is_some())
    }

    pub(crate) fn start(&mut self, id: ServerId) {
        if self.is_up(id) || self.nodes[&id].disk_fails {
            return;
        }
        let (now, policy) = (Time(self.nodes[&id].clock.local(self.now)), self.policy(id));
        let mut config = self.peer_config(id);
        let node = self.nodes.get_mut(&id).unwrap();
        let keeps_disk = config.keeps_disk(node.disk.next_config.as_ref());
        config.observer_keeps_disk |= keeps_disk;
        let others = node.disk.config.as_ref().unwrap_or(&self.config);
        let others = others.voters().any(|voter| voter != id);
        let started = match keeps_disk {
            true => {
                let Setup {
                    recent,
                    trusts_empty,
                    ..
                } = self.setup;
                node.disk.start(recent, trusts_empty, others)
            }
            false => Ok(node.disk.start_without()),
        };
        let (tree, recovered) = match started {
            Ok(started) => started,
            Err(error) => panic!("{id} does not start: {error}"),
        };
        node.tree = tree;
        node.remembers_mismatch(id);
        node.tree.replica.confine(self.checkers.model.confinement);
        if !keeps_disk {
            self.checkers.has_forgotten(id);
        }
        if recovered.history_state != HistoryState::Whole {
            self.checkers.has_lost(id);
        }
        let applied = node.tree.replica.last_zxid();
        assert_eq!(applied, recovered.last_zxid);
        self.checkers.log_ends(id, applied);
        self.checkers.is_durable(id, applied);
        let time = (self.now * 1000 + node.life % 1000) as i64;
        let ids = SessionIds::new(id, time, self.secret);
        let draws_key = self.secret.is_none() && !self.setup.draws_no_key;
        let settings = settings(self.setup.reconfig_enabled);
        let options = PeerOptions {
            standby: node.standby,
            is_site: node.is_site,
            entropy: time * 1000 + id.0 * 2,
            session_key: SessionKey((time * 1000 + id.0) as u128 * u128::from(draws_key)),
            ..self.options
        };
        let mut peer = Peer::with_options(config, options, recovered, now);
        if self.has_zones {
            let all = (1..=self.setup.voters + self.setup.observers).map(ServerId);
            peer.set_near_servers(all.filter(|it| it.0 % 3 == id.0 % 3).collect());
        }
        if self.keeps_little {
            peer.keep_recent(3);
            peer.limit_memory(self.little_bytes, None);
        }
        let snapshots = SnapshotSettings {
            transactions: self.setup.snapshot_every,
            bytes: None,
        };
        let member = Member::new(settings, peer, ids, applied).with_policy(policy);
        node.server = Some(Server::new(member, keeps_disk, snapshots));
        self.note(|| format!("start {id}"));
        self.step(id, Input::Tick);
        self.update_election_links();
    }

    fn peer_config(&self, id: ServerId) -> PeerConfig {
        let node = &self.nodes[&id];
        let is_standby = node.standby == Standby::Following;
        PeerConfig {
            my_id: id,
            config: node.disk.config.as_ref().unwrap_or(&self.config).clone(),
            timing: Timing {
                ping_ms: self.setup.ping_ms,
                ..TIMING
            },
            last_counter: self.setup.last_counter,
            reconfig_enabled: self.setup.reconfig_enabled && !is_standby,
            observer: false,
            observer_keeps_disk: self.setup.observers_keep_disk || node.standby != Standby::No,
        }
    }

    /// A server loses power.
    pub(crate) fn crash(&mut self, id: ServerId) {
        self.stop(id, true);
    }

    /// A server stops: it loses power, or only the process is killed.
    pub(crate) fn stop(&mut self, id: ServerId, power: bool) {
        if !self.is_up(id) {
            return;
        }
        let node = self.nodes.get_mut(&id).unwrap();
        match power {
            true => node.disk.crash(&mut self.rng),
            false => node.disk.kill(),
        }
        let life = node.life;
        node.stop();
        self.note(|| format!("crash {id}"));
        let mine: Vec<End> = self
            .ends
            .keys()
            .filter(|end| end.0 == id)
            .copied()
            .collect();
        for end in mine {
            self.hang_up(end);
        }
        let clients = self.connections.iter();
        let clients: Vec<ConnectionId> = clients
            .filter(|(_, c)| (c.node, c.life) == (id, life))
            .map(|(id, _)| *id)
            .collect();
        for client in clients {
            self.send_to_client(client, ToClient::Closed);
        }
        self.update_election_links();
    }

    pub(crate) fn clock(&self, id: ServerId) -> Clock {
        let node = &self.nodes[&id];
        Clock {
            now: Time(node.clock.local(self.now)),
            wall_ms: 1_000_000 + self.now as i64 + node.skew_ms,
        }
    }

    /// The peer of a running server.
    pub(crate) fn peer(&self, id: ServerId) -> &Peer {
        self.nodes[&id].member().unwrap().peer()
    }

    pub(crate) fn secret_at(&self, id: ServerId) -> Option<Secret> {
        self.nodes[&id].member().unwrap().session_secret()
    }

    /// Every configuration that some server has in force or has seen.
    pub(crate) fn configs(&self) -> impl Iterator<Item = &QuorumConfig> {
        let disks = self.nodes.values().map(|node| &node.disk);
        let saved = disks.flat_map(|disk| disk.config.iter().chain(&disk.next_config));
        saved.chain([&self.config])
    }

    /// Describes the state of each server, for failure messages.
    pub(crate) fn condition(&self) -> String {
        let committed = self.checkers.zxids.len();
        let mut text = format!("{committed} committed;");
        for (id, node) in &self.nodes {
            let Some(member) = node.member() else {
                text.push_str(&format!(" {id} is down;"));
                continue;
            };
            let (peer, has) = (member.peer(), node.tree.history.len());
            let (state, leader) = (peer.state(), peer.leader());
            let serves = if node.serving {
                "serves"
            } else {
                "does not serve"
            };
            text.push_str(&format!(
                " {id} {state:?} (leader {leader:?}) has {has} and {serves};"
            ));
        }
        text
    }

    pub(crate) fn lives(&self, id: ServerId, life: u64) -> bool {
        let node = self.nodes.get(&id);
        node.is_some_and(|node| node.life == life && node.server.is_some())
    }

    /// Proposes a transaction without effect, if the server leads.
    pub(crate) fn propose(&mut self, id: ServerId) {
        let node = &self.nodes[&id];
        let awake = node.member().filter(|_| !node.is_paused);
        let Some(zxid) = awake.and_then(|m| m.peer().next_zxid()) else {
            return;
        };
        self.proposals += 1;
        let code = ErrorCode::NO_NODE.0;
        let proposal = transaction(zxid, self.proposals as i32, Txn::Error { code });
        self.step(id, Input::Propose(proposal));
    }

    pub(crate) fn leader(&self) -> Option<ServerId> {
        let leads = |node: &Node| {
            let member = node.member();
            member.is_some_and(|m| m.peer().next_zxid().is_some())
        };
        self.nodes
            .iter()
            .filter(|(_, node)| leads(node))
            .max_by_key(|(_, n)| n.disk.current_epoch)
            .map(|(id, _)| *id)
    }

    /// True if every server serves and has everything that was committed.
    pub(crate) fn is_healthy(&self) -> bool {
        self.leader().is_some()
            && self.nodes.values().all(|n| {
                n.serving && !n.is_read_only() && n.tree.history.len() == self.checkers.zxids.len()
            })
    }

    /// True if each server knows exactly the clients' global sessions.
    pub(crate) fn only_live_sessions(&self) -> bool {
        let mut live: BTreeSet<SessionId> = self.clients.iter().filter_map(|c| c.session).collect();
        live.retain(|session| !self.checkers.is_local(*session));
        let mut sessions = self.nodes.values().map(|n| n.tree.replica.sessions());
        sessions.all(|sessions| sessions.keys().eq(&live))
    }

    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push_str(&line());
            trace.push('\n');
        }
    }
}

fn settings(reconfig_enabled: bool) -> MemberSettings {
    MemberSettings {
        prep: PrepSettings {
            skip_acl: false,
            extended_types: false,
            enforce_quota: true,
            ephemeral_bytes: usize::MAX,
            multi_operations: usize::MAX,
        },
        tick_ms: TIMING.tick_ms,
        min_session_timeout_ms: 400,
        max_session_timeout_ms: 4000,
        container_interval_ms: 60_000,
        containers_per_minute: 10_000,
        container_never_used_ms: 0,
        reconfig_enabled,
        min_voters: 2,
    }
}

/// A proposal for a transaction of the server itself.
fn transaction(zxid: Zxid, cxid: i32, txn: Txn) -> Proposal {
    let data = TxnEntry::new(SessionId(0), cxid, zxid, 0, txn).encode();
    Proposal { zxid, data }
}
