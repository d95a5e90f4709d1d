//! A peer against the first packets of other releases. `golden/releases.txt` has them, recorded
//! between their own servers.

use bytes::{Buf, BytesMut};
use node_core::member::Event;
use node_core::peer::Recovered;
use node_core::peer::effect::Input;
use node_core::proto::client::ConnectRequest;
use node_core::proto::election::{Notification, PeerState};
use node_core::proto::feature_level::FeatureLevel;
use node_core::proto::quorum::{LearnerInfo, Packet, Proposal, decode_packet};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{Epoch, ServerId, SessionId, Zxid};

use crate::golden_quorum::hex;
use crate::setups::{Rig, peer_config, servers};

/// The bytes of a packet of a release.
fn recorded(release: &str, name: &str) -> BytesMut {
    let start = format!("{release} {name} ");
    let mut lines = include_str!("golden/releases.txt").lines();
    hex(lines.find_map(|line| line.strip_prefix(&start)).unwrap()).into()
}

fn encoded(packet: &Packet) -> BytesMut {
    let mut bytes = BytesMut::new();
    packet.encode(&mut bytes);
    bytes
}

/// A new server in the ensemble of the recordings: server 1 is the only voter, and server 2
/// observes.
fn server(id: i64) -> Rig {
    let replica = Replica::new(TreeOptions::default());
    Rig::start(
        peer_config(id, servers(2, &[1])),
        Recovered::default(),
        replica,
    )
}

fn hear(server: &mut Rig, mut bytes: BytesMut) {
    server.hear(decode_packet(&mut bytes, 1000).unwrap().unwrap());
}

/// Finds server 1, and follows it.
fn join(learner: &mut Rig, release: &str) {
    let from = ServerId(1);
    learner.input(Input::ElectionLink {
        peer: from,
        up: true,
    });
    let notification = Notification {
        state: PeerState::Leading,
        leader: from,
        zxid: Zxid::ZERO,
        round: 1,
        peer_epoch: Epoch(1),
        version: Notification::VERSION,
        config: learner.member.peer().config().to_string(),
    };
    learner.input(Input::Notification { from, notification });
    learner.sent.clear();
    learner.input(Input::LinkUp(learner.link));
    for name in ["LEADERINFO", "DIFF", "NEWLEADER", "UPTODATE"] {
        hear(learner, recorded(release, name));
    }
    assert!(learner.member.is_serving(), "{release}");
}

/// The first release closes the connection if a byte follows one of these records.
#[test]
fn a_learner_appends_nothing_for_a_leader_of_an_earlier_release() {
    for release in ["fd1aefd", "f096d7d7"] {
        let mut learner = server(2);
        join(&mut learner, release);
        // It comes back with a transaction, whose header it could send.
        let (zxid, txn) = (Zxid::new(Epoch(1), 1), Txn::Error { code: -1 });
        let data = TxnEntry::new(SessionId(7), 1, zxid, 0, txn).encode();
        hear(
            &mut learner,
            encoded(&Packet::Inform(Proposal { zxid, data })),
        );
        learner.input(Input::Flushed(zxid));
        learner.input(Input::LinkDown(learner.link));
        join(&mut learner, release);
        for (at, name) in ["OBSERVERINFO", "ACKEPOCH"].into_iter().enumerate() {
            let (sent, plain) = (encoded(&learner.sent[at]), recorded("fd1aefd", name));
            assert_eq!(sent.len(), plain.len(), "{name} to {release}");
        }
    }
}

#[test]
fn a_leader_uses_only_the_extensions_that_an_earlier_release_has_shown() {
    for (release, has_shown) in [("fd1aefd", false), ("f096d7d7", true)] {
        let mut leader = server(1);
        leader.input(Input::LinkUp(leader.link));
        for name in ["OBSERVERINFO", "ACKEPOCH", "ACK"] {
            hear(&mut leader, recorded(release, name));
        }
        assert!(leader.sent.contains(&Packet::UpToDate), "{release}");
        let answer = leader.sent[0].to_wire().data.unwrap();
        let wanted: &[u8] = if has_shown {
            b"\0\x01\0\0move"
        } else {
            b"\0\x01\0\0"
        };
        assert_eq!(answer, wanted, "{release}");
        leader.input(Input::Resign);
        assert_eq!(leader.sent.contains(&Packet::Handover(None)), has_shown);
    }
}

#[test]
fn both_sides_agree_on_the_latest_feature_level_that_both_know() {
    let ours = LearnerInfo::offer(ServerId(2), Zxid::ZERO);
    for (protocol, feature_level) in [
        (ours.protocol, FeatureLevel::LATEST),
        (ours.protocol + 1, FeatureLevel::LATEST),
        (0x1_0000, FeatureLevel::APACHE),
        (0x1_0001, FeatureLevel::APACHE),
        (0x2_0000, FeatureLevel::APACHE),
        (i32::MIN, FeatureLevel::APACHE),
    ] {
        let offer = LearnerInfo { protocol, ..ours };
        assert_eq!(
            [offer.feature_level(), offer.answer().feature_level()],
            [feature_level; 2]
        );
        assert!(offer.answer().protocol <= ours.protocol);
    }
}

#[test]
fn a_session_of_the_first_release_can_be_resumed_with_its_password_only() {
    let session = SessionId(recorded("fd1aefd", "session").get_i64());
    let right = recorded("fd1aefd", "password").freeze();
    for (password, is_right) in [(right, true), (vec![0; 16].into(), false)] {
        let mut learner = server(2);
        join(&mut learner, "fd1aefd");
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 6000,
            session,
            password: Some(password),
            read_only: None,
        };
        learner.step(Event::Connect(ConnectionId(1), request));
        let asks = matches!(learner.sent.last(), Some(Packet::Revalidate(..)));
        assert_eq!(asks, is_right);
    }
}
