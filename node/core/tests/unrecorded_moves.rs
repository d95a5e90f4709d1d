//! A follower's clients when one of Apache's servers leads. Such a leader confirms a session at
//! once, and writes no record of the move. The simulator has no such leader, so these tests play
//! its part. They also play one of ours, where the order of its packets matters.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use node_core::member::prep::WriteRequest;
use node_core::member::session::apaches_password;
use node_core::member::work::Work;
use node_core::member::{Event, config_in};
use node_core::peer::effect::Input;
use node_core::proto::client::{ConnectRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::election::{Notification, PeerState};
use node_core::proto::quorum::{LeaderInfo, LearnerInfo, PROTOCOL_VERSION, Packet, Proposal};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::watch::ConnectionId;
use node_core::server::{self, DiskReport, Server, SnapshotSettings, Step};
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::setups::{CLOCK, Rig, SESSION, START, TIMEOUT_MS, servers};

const FIRST: ConnectionId = ConnectionId(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Make {
    Ours,
    Apache,
}

/// Server 1 of three.
pub(crate) type Follower = Rig;

impl Follower {
    /// Follows a leader of this make in epoch 2.
    pub(crate) fn of(make: Make) -> Self {
        let mut follower = Self::with_session(servers(3, &[1, 2, 3]));
        for peer in [2, 3].map(ServerId) {
            follower.input(Input::ElectionLink { peer, up: true });
        }
        follower.join(make, Epoch(2));
        follower.serve(Epoch(2));
        follower
    }

    /// Finds a leader, and begins to synchronize with it.
    fn join(&mut self, make: Make, epoch: Epoch) {
        self.agree(make, epoch);
        self.hear(Packet::Diff(START));
    }

    /// Finds a leader, and agrees to its epoch.
    fn agree(&mut self, make: Make, epoch: Epoch) {
        let [leader, other] = match make {
            Make::Ours => [2, 3].map(ServerId),
            Make::Apache => [3, 2].map(ServerId),
        };
        for (from, state) in [(leader, PeerState::Leading), (other, PeerState::Following)] {
            let notification = Notification {
                state,
                leader,
                zxid: START,
                round: 10 * epoch.0,
                peer_epoch: epoch,
                version: Notification::VERSION,
                config: self.member.peer().config().to_string(),
                card: None,
            };
            self.input(Input::Notification { from, notification });
        }
        self.input(Input::LinkUp(self.link));
        let leader = match make {
            Make::Ours => LearnerInfo::offer(ServerId(1), Zxid::ZERO)
                .feature_level()
                .answer(),
            Make::Apache => LeaderInfo {
                protocol: PROTOCOL_VERSION,
            },
        };
        self.hear(Packet::LeaderInfo { epoch, leader });
    }

    /// Ends the synchronization.
    fn serve(&mut self, epoch: Epoch) {
        let config = None;
        self.hear(Packet::NewLeader { epoch, config });
        self.hear(Packet::UpToDate);
        // A follower that comes back to the same leader sends a fence.
        if matches!(self.sent.last(), Some(Packet::Request(it)) if it.session.0 == 0) {
            self.hear(Packet::Sync);
        }
        assert!(self.member.is_serving());
    }

    fn lose_leader(&mut self) {
        self.input(Input::LinkDown(self.link));
        self.sent.clear();
        assert!(!self.member.is_serving());
    }

    /// The leader commits the result of the client's request with this number.
    fn commit(&mut self, zxid: Zxid, xid: i32) {
        let code = ErrorCode::NO_NODE.0;
        self.commit_txn(zxid, xid, Txn::Error { code });
    }

    /// One of our leaders commits the record of a move.
    fn commit_move(&mut self, zxid: Zxid) {
        let timeout_ms = TIMEOUT_MS;
        self.commit_txn(zxid, i32::MIN, Txn::CreateSession { timeout_ms });
    }

    fn commit_txn(&mut self, zxid: Zxid, xid: i32, txn: Txn) {
        let data = TxnEntry::new(SESSION, xid, zxid, 0, txn).encode();
        self.hear(Packet::Proposal(Proposal { zxid, data }));
        self.input(Input::Flushed(zxid));
        self.hear(Packet::Commit(zxid));
    }

    fn handshake(&mut self, connection: ConnectionId) {
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: START,
            timeout_ms: TIMEOUT_MS,
            session: SESSION,
            password: Some(Bytes::copy_from_slice(&apaches_password(SESSION))),
            read_only: Some(false),
        };
        self.step(Event::Connect(connection, request));
    }

    /// The leader confirms the session, if it was asked. Returns true if this connection has the
    /// session then.
    fn confirm(&mut self, id: ConnectionId) -> bool {
        for packet in std::mem::take(&mut self.sent) {
            if matches!(packet, Packet::Revalidate(..)) {
                let (session, valid) = (SESSION, true);
                self.hear(Packet::Revalidated { session, valid });
            }
        }
        let mut work = self.work.iter();
        work.any(|work| matches!(work, Work::Connected { connection, .. } if *connection == id))
    }

    fn write(&mut self, connection: ConnectionId, xid: i32) {
        let path = format!("/{}-{xid}", connection.0);
        let request = Request::Delete { path, version: -1 };
        let mut body = BytesMut::new();
        request.encode(&mut body);
        let request = WriteRequest {
            session: SESSION,
            xid,
            op: request.op(),
            body: body.freeze(),
            ids: Arc::default(),
        };
        self.step(Event::Write(connection, request));
    }
}

/// The client has given up its handshake here, with request 1 behind it. Its request 2 went through
/// another server in epoch `moved`, which one of Apache's led. Now this server finds the leader of
/// `epoch`.
fn stays_given_up(mut follower: Follower, moved: Epoch, make: Make, epoch: Epoch) {
    follower.join(make, epoch);
    follower.commit(Zxid::new(moved, 1), 2);
    follower.serve(epoch);
    is_given_up(follower);
}

/// Checks that the first connection is closed, and that the request behind its handshake does not
/// reach the leader.
fn is_given_up(mut follower: Follower) {
    if follower.confirm(FIRST) {
        follower.write(FIRST, 1);
    }
    let is_sent = follower
        .sent
        .iter()
        .any(|p| matches!(p, Packet::Request(_)));
    assert!(!is_sent, "request 1 is carried out after request 2");
    let mut work = follower.work.iter();
    assert!(work.any(|work| matches!(work, Work::Close(FIRST))));
}

/// A follower that gets a handshake after it has lost a leader of this make.
fn called_without_leader(make: Make) -> Follower {
    let mut follower = Follower::of(make);
    follower.lose_leader();
    follower.handshake(FIRST);
    follower
}

#[test]
fn a_handshake_does_not_outlast_a_skipped_epoch() {
    let follower = called_without_leader(Make::Ours);
    stays_given_up(follower, Epoch(3), Make::Ours, Epoch(4));
}

#[test]
fn a_handshake_does_not_wait_after_a_leader_that_recorded_no_moves() {
    for (make, epoch) in [(Make::Apache, Epoch(2)), (Make::Ours, Epoch(3))] {
        stays_given_up(called_without_leader(Make::Apache), Epoch(2), make, epoch);
    }
}

#[test]
fn a_handshake_that_has_waited_is_not_sent_to_a_leader_that_records_no_moves() {
    let mut called_before = Follower::of(Make::Ours);
    called_before.handshake(FIRST);
    called_before.lose_leader();
    for follower in [called_before, called_without_leader(Make::Ours)] {
        stays_given_up(follower, Epoch(3), Make::Apache, Epoch(3));
    }
}

#[test]
fn a_handshake_goes_on_if_every_move_was_recorded() {
    for epoch in [2, 3].map(Epoch) {
        let mut follower = called_without_leader(Make::Ours);
        follower.join(Make::Ours, epoch);
        follower.serve(epoch);
        follower.commit_move(Zxid::new(epoch, 1));
        assert!(follower.confirm(FIRST));
    }
}

/// The client has given up its handshake here, with request 1 behind it, and waits at another
/// server. Both servers begin to serve at the same time, but the other one is quicker to ask for
/// the session, and passes on request 2.
#[test]
fn a_held_handshake_is_not_accepted_after_a_later_one_has_overtaken_it() {
    let mut called_before = Follower::of(Make::Ours);
    called_before.handshake(FIRST);
    called_before.lose_leader();
    for mut follower in [called_before, called_without_leader(Make::Ours)] {
        let epoch = Epoch(3);
        follower.join(Make::Ours, epoch);
        follower.serve(epoch);
        follower.commit_move(Zxid::new(epoch, 1));
        follower.commit(Zxid::new(epoch, 2), 2);
        follower.commit_move(Zxid::new(epoch, 3));
        is_given_up(follower);
    }
}

/// The follower logs its client's write, and loses its link. When it is back, the write is not
/// committed yet, so the leader wants it truncated. Returns the follower, which waits for its log,
/// and the write.
fn truncating() -> (Follower, TxnEntry) {
    let [to, zxid] = [1, 2].map(|counter| Zxid::new(Epoch(2), counter));
    let mut follower = Follower::of(Make::Ours);
    follower.handshake(FIRST);
    follower.commit_move(to);
    assert!(follower.confirm(FIRST));
    follower.write(FIRST, 1);
    let code = ErrorCode::NO_NODE.0;
    let entry = TxnEntry::new(SESSION, 1, zxid, 0, Txn::Error { code });
    let data = entry.encode();
    follower.hear(Packet::Proposal(Proposal { zxid, data }));
    follower.lose_leader();
    follower.input(Input::Flushed(zxid));

    follower.agree(Make::Ours, Epoch(2));
    let txn = follower.work.iter().find_map(|work| match work {
        Work::Apply { entry, .. } => Some(entry.header),
        _ => None,
    });
    follower.hear(Packet::Trunc { to, txn });
    assert_eq!(follower.member.peer().last_logged(), to);
    (follower, entry)
}

/// Pings are answered without a leader, with the zxid of the replica. Some clients name that in
/// their next `setWatches`, so they would never get the events of what a reload has applied.
#[test]
fn a_held_client_is_not_told_the_zxid_of_a_reloaded_replica() {
    let (follower, _) = truncating();
    let snapshots = SnapshotSettings {
        transactions: 1000,
        bytes: None,
    };
    let mut server = Server::new(follower.member, true, snapshots);
    let (refusal, mut out) = (DiskReport::NotTruncated, server::Output::default());
    server.step(CLOCK, refusal.into(), &follower.replica, &mut out);
    let reload = out.steps.iter().position(|s| matches!(s, Step::Reload));
    let closes = |work: &Work| matches!(work, Work::CloseAll | Work::Close(FIRST));
    let is_closed = out.steps[..reload.unwrap()]
        .iter()
        .any(|step| matches!(step, Step::Perform(work) if work.iter().any(closes)));
    assert!(is_closed, "its pings are answered from the new replica");
}

/// The log refuses the truncation, and the replica is loaded with the write. The next leader has
/// the write, too.
#[test]
fn a_write_that_was_applied_by_a_reload_is_not_sent_again() {
    let (mut follower, entry) = truncating();
    follower.lose_leader();
    follower.replica.apply(&entry.header, &entry.txn);
    follower.input(Input::Truncated(entry.header.zxid));

    follower.join(Make::Ours, Epoch(3));
    follower.serve(Epoch(3));
    let mut sent = follower.sent.iter();
    let is_sent = sent.any(|packet| matches!(packet, Packet::Request(_)));
    assert!(!is_sent, "the write is carried out twice");
    let mut work = follower.work.iter();
    assert!(work.any(|work| matches!(work, Work::Close(FIRST))));
}

/// The client numbers its requests from 1 on each connection, like kazoo. Its second connection
/// begins with a read.
#[test]
fn the_result_of_an_earlier_connection_is_not_the_answer_to_a_new_request() {
    let (mut follower, second) = (Follower::of(Make::Apache), ConnectionId(2));
    follower.handshake(FIRST);
    assert!(follower.confirm(FIRST));
    follower.write(FIRST, 1);
    follower.write(FIRST, 2);
    follower.step(Event::Closed(FIRST));
    follower.handshake(second);
    assert!(follower.confirm(second));
    follower.write(second, 2);
    for (counter, xid) in [(1, 1), (2, 2), (3, 2)] {
        follower.commit(Zxid::new(Epoch(2), counter), xid);
    }
    let answered = follower.work.iter().filter_map(|work| match work {
        Work::Apply { waiting, .. } => Some(waiting.map(|waiter| waiter.connection)),
        _ => None,
    });
    assert_eq!(answered.collect::<Vec<_>>(), [None, None, Some(second)]);
    assert_eq!(follower.member.outstanding(), 0);
}

/// The client sends a write, a read of the configuration, and a reconfiguration. The leader commits
/// them with server 3, and is lost. Server 3's vote brings the new configuration. The read is
/// answered together with the write before it.
#[test]
fn a_read_that_has_waited_does_not_see_a_later_reconfiguration() {
    let mut follower = Follower::of(Make::Ours);
    follower.handshake(FIRST);
    assert!(follower.confirm(FIRST));
    follower.write(FIRST, 1);
    let reconfig = WriteRequest {
        session: SESSION,
        xid: 3,
        op: OpCode::Reconfig,
        body: Bytes::new(),
        ids: Arc::default(),
    };
    follower.step(Event::Write(FIRST, reconfig));
    follower.lose_leader();

    let (from, zxid) = (ServerId(3), Zxid::new(Epoch(2), 2));
    let old = follower.member.peer().config().to_string();
    let new = QuorumConfig::parse(&format!("server.4=s4:1:2:observer\n{old}")).unwrap();
    let new = new.with_version(zxid).to_string();
    let notification = Notification {
        state: PeerState::Looking,
        leader: from,
        zxid,
        round: 21,
        peer_epoch: Epoch(2),
        version: Notification::VERSION,
        config: new.clone(),
        card: None,
    };
    follower.input(Input::Notification { from, notification });
    follower.join(Make::Ours, Epoch(3));
    follower.commit(Zxid::new(Epoch(2), 1), 1);
    let txn = Txn::Reconfig {
        path: "/zookeeper/config".into(),
        data: Some(new.into()),
        version: -1,
    };
    follower.commit_txn(zxid, 3, txn);
    follower.serve(Epoch(3));
    assert_eq!(configs_at_answers(follower), [(1, Zxid::ZERO), (3, zxid)]);
}

/// The number of each write that is answered, with the version of the configuration that the reads
/// behind it see.
fn configs_at_answers(follower: Follower) -> Vec<(i32, Zxid)> {
    let (mut replica, mut seen) = (follower.replica, Vec::new());
    for work in follower.work {
        match work {
            Work::SetConfig {
                text,
                version,
                time,
            } => replica.set_config(&text, version, time),
            Work::Apply { entry, waiting, .. } => {
                replica.apply(&entry.header, &entry.txn);
                let version = config_in(replica.tree()).unwrap().version;
                seen.extend(waiting.map(|waiter| (waiter.xid, version)));
            }
            _ => {}
        }
    }
    seen
}
