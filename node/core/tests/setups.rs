//! One server by itself. The test plays all others.

use node_core::member::prep::PrepSettings;
use node_core::member::session::SessionIds;
use node_core::member::work::Work;
use node_core::member::{Action, Clock, Event, Member, MemberSettings, Output};
use node_core::peer::effect::{Effect, Input, LinkId};
use node_core::peer::{Peer, PeerConfig, Recovered, Timing};
use node_core::proto::quorum::Packet;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, ServerId, SessionId, Time, Zxid};

pub(crate) const SESSION: SessionId = SessionId(7);
pub(crate) const TIMEOUT_MS: i32 = 6000;
/// The end of the history: the transaction that created the session.
pub(crate) const START: Zxid = Zxid(0x1_0000_0005);
pub(crate) const CLOCK: Clock = Clock {
    now: Time(0),
    wall_ms: 0,
};

const SETTINGS: MemberSettings = MemberSettings {
    prep: PrepSettings {
        skip_acl: false,
        extended_types: false,
        enforce_quota: false,
        ephemeral_bytes: usize::MAX,
        multi_operations: usize::MAX,
    },
    tick_ms: 2000,
    min_session_timeout_ms: 4000,
    max_session_timeout_ms: 40_000,
    container_interval_ms: 60_000,
    containers_per_minute: 10_000,
    container_never_used_ms: 0,
    reconfig_enabled: true,
    min_voters: 2,
};

/// The servers from 1 to `last`. Those that do not vote observe.
pub(crate) fn servers(last: i64, voters: &[i64]) -> QuorumConfig {
    let line = |id| match voters.contains(&id) {
        true => format!("server.{id}=s{id}:1:2:participant\n"),
        false => format!("server.{id}=s{id}:1:2:observer\n"),
    };
    QuorumConfig::parse(&String::from_iter((1..=last).map(line))).unwrap()
}

pub(crate) fn peer_config(id: i64, config: QuorumConfig) -> PeerConfig {
    PeerConfig {
        my_id: ServerId(id),
        config,
        timing: Timing::default(),
        last_counter: Zxid::LAST_COUNTER,
        reconfig_enabled: true,
        observer: false,
        observer_keeps_disk: true,
    }
}

/// A disk of epoch 1 that ends at [`START`].
pub(crate) fn recovered() -> Recovered {
    Recovered {
        accepted_epoch: Epoch(1),
        current_epoch: Epoch(1),
        last_zxid: START,
        ..Recovered::default()
    }
}

/// A member for which no time passes, with all that it has asked for.
pub(crate) struct Rig {
    pub(crate) member: Member,
    pub(crate) replica: Replica,
    /// The connection that it has dialled last. At first, that of its first learner.
    pub(crate) link: LinkId,
    pub(crate) sent: Vec<Packet>,
    pub(crate) work: Vec<Work>,
}

impl Rig {
    pub(crate) fn start(config: PeerConfig, recovered: Recovered, replica: Replica) -> Self {
        let ids = SessionIds::new(config.my_id, 1, None);
        let peer = Peer::new(config, recovered, Time(0));
        let mut rig = Self {
            member: Member::new(SETTINGS, peer, ids, replica.last_zxid()),
            replica,
            link: LinkId::accepted(1),
            sent: Vec::new(),
            work: Vec::new(),
        };
        rig.input(Input::Tick);
        rig
    }

    /// Server 1, which has [`SESSION`].
    pub(crate) fn with_session(servers: QuorumConfig) -> Self {
        let timeout_ms = TIMEOUT_MS;
        let entry = TxnEntry::new(SESSION, 0, START, 0, Txn::CreateSession { timeout_ms });
        let mut replica = Replica::new(TreeOptions::default());
        replica.apply(&entry.header, &entry.txn);
        Self::start(peer_config(1, servers), recovered(), replica)
    }

    pub(crate) fn step(&mut self, event: Event) {
        let mut out = Output::default();
        self.member.step(CLOCK, event, &self.replica, &mut out);
        for action in out.actions {
            match action {
                Action::Effect(Effect::Dial { link, .. }) => self.link = link,
                Action::Effect(Effect::Send { packet, .. }) => self.sent.push(packet),
                Action::Work(work) => self.work.push(work),
                Action::Effect(_) | Action::Log(_) => {}
            }
        }
        if out.settle {
            self.step(Event::Settled);
        }
    }

    pub(crate) fn input(&mut self, input: Input) {
        self.step(Event::Peer(input));
    }

    pub(crate) fn hear(&mut self, packet: Packet) {
        let link = self.link;
        self.input(Input::Packet { link, packet });
    }
}
