//! A leader that hands over while one of Apache's learners forwards requests. Such a learner passes the answer to a sync on to
//! its client, even if an earlier write has no answer yet.

use bytes::BytesMut;
use node_core::member::prep::PrepSettings;
use node_core::member::session::SessionIds;
use node_core::member::{Action, Clock, Event, Member, MemberSettings, Output};
use node_core::peer::effect::{Effect, Input, LinkId};
use node_core::peer::{Peer, PeerConfig, Recovered, Timing};
use node_core::proto::client::Request;
use node_core::proto::quorum::{ForwardedRequest, LearnerInfo, PROTOCOL_VERSION, Packet};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, ServerId, SessionId, Time, Zxid};

const SESSION: SessionId = SessionId(7);
/// The transaction that created the session.
const START: Zxid = Zxid(0x1_0000_0005);

pub(crate) const SETTINGS: MemberSettings = MemberSettings {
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

/// Server 1, the only voter. It leads epoch 2.
struct Leader {
    member: Member,
    replica: Replica,
    /// The packets that it has sent to server 2.
    sent: Vec<Packet>,
}

impl Leader {
    fn new() -> Self {
        let servers = "server.1=s1:1:2:participant\nserver.2=s2:1:2:observer\n";
        let config = PeerConfig {
            my_id: ServerId(1),
            config: QuorumConfig::parse(servers).unwrap(),
            timing: Timing::default(),
            last_counter: Zxid::LAST_COUNTER,
            reconfig_enabled: true,
            observer: false,
            observer_keeps_disk: true,
        };
        let recovered = Recovered {
            accepted_epoch: Epoch(1),
            current_epoch: Epoch(1),
            last_zxid: START,
            ..Recovered::default()
        };
        let peer = Peer::new(config, recovered, Time(0));
        let ids = SessionIds::new(ServerId(1), 1, None);
        let mut leader = Self {
            member: Member::new(SETTINGS, peer, ids, START),
            replica: Replica::new(TreeOptions::default()),
            sent: Vec::new(),
        };
        let txn = Txn::CreateSession { timeout_ms: 6000 };
        let entry = TxnEntry::new(SESSION, 0, START, 0, txn);
        leader.replica.apply(&entry.header, &entry.txn);
        leader.input(Input::Tick);
        assert!(leader.member.is_serving());
        leader
    }

    fn step(&mut self, event: Event) {
        let clock = Clock {
            now: Time(0),
            wall_ms: 0,
        };
        let mut out = Output::default();
        self.member.step(clock, event, &self.replica, &mut out);
        for action in out.actions {
            if let Action::Effect(Effect::Send { packet, .. }) = action {
                self.sent.push(packet);
            }
        }
        if out.settle {
            self.step(Event::Settled);
        }
    }

    fn input(&mut self, input: Input) {
        self.step(Event::Peer(input));
    }

    fn hear(&mut self, packet: Packet) {
        let link = LinkId::accepted(1);
        self.input(Input::Packet { link, packet });
    }

    /// Server 2 joins. It is one of Apache's.
    fn take_in_learner(&mut self) {
        self.input(Input::LinkUp(LinkId::accepted(1)));
        self.hear(Packet::ObserverInfo {
            accepted_epoch: Epoch(1),
            info: LearnerInfo {
                id: ServerId(2),
                protocol: PROTOCOL_VERSION,
                config_version: Zxid::ZERO,
                late_syncs: false,
            },
        });
        self.hear(Packet::AckEpoch {
            last_zxid: START,
            current_epoch: Some(Epoch(1)),
            last_txn: None,
        });
        self.hear(Packet::Ack(Zxid::new(Epoch(2), 0)));
        assert!(self.sent.contains(&Packet::UpToDate));
    }

    /// Server 2 forwards a write with this number, and a sync behind it.
    fn write_and_sync(&mut self, xid: i32) {
        let path = format!("/{xid}");
        let sync = Request::Sync { path: path.clone() };
        let write = Request::Delete { path, version: -1 };
        for (xid, request) in [(xid, write), (xid + 1, sync)] {
            let mut body = BytesMut::new();
            request.encode(&mut body);
            self.hear(Packet::Request(ForwardedRequest {
                session: SESSION,
                xid,
                op: request.op() as i32,
                body: body.freeze(),
                auth: None,
            }));
        }
    }
}

#[test]
fn a_sync_is_not_answered_behind_a_write_that_was_dropped() {
    let mut leader = Leader::new();
    leader.take_in_learner();
    leader.write_and_sync(1);
    leader.input(Input::Resign);
    leader.write_and_sync(3);
    leader.input(Input::Flushed(Zxid::new(Epoch(2), 1)));
    let answers = leader.sent.iter().filter_map(|packet| match packet {
        Packet::Inform(_) => Some("write"),
        Packet::Sync => Some("sync"),
        _ => None,
    });
    assert_eq!(answers.collect::<Vec<_>>(), ["write", "sync"]);
}
