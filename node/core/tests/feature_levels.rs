//! A peer against the first packets of servers that are too old for it.

use bytes::{Bytes, BytesMut};
use node_core::peer::Recovered;
use node_core::peer::effect::Input;
use node_core::proto::election::{Notification, PeerState};
use node_core::proto::feature_level::FeatureLevel;
use node_core::proto::quorum::{LearnerInfo, Packet, decode_packet};
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::setups::{Rig, peer_config, servers};

/// A first packet of the type `kind`.
fn first_packet(kind: i32, data: &[&[u8]]) -> Packet {
    let (data, no_auth) = (data.concat(), [0xff; 4]);
    let (zxid, length) = (Zxid::new(Epoch(1), 0).0, data.len() as i32);
    let head = [
        &kind.to_be_bytes()[..],
        &zxid.to_be_bytes(),
        &length.to_be_bytes(),
    ]
    .concat();
    let mut bytes = BytesMut::from(Bytes::from([&head[..], &data, &no_auth].concat()));
    decode_packet(&mut bytes, 1000).unwrap().unwrap()
}

/// A new server. Server 1 is the only voter, and server 2 observes.
fn server(id: i64) -> Rig {
    let replica = Replica::new(TreeOptions::default());
    Rig::start(
        peer_config(id, servers(2, &[1])),
        Recovered::default(),
        replica,
    )
}

/// Finds server 1, and calls it.
fn call_leader(learner: &mut Rig) {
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
        card: None,
    };
    learner.input(Input::Notification { from, notification });
    learner.sent.clear();
    learner.input(Input::LinkUp(learner.link));
}

#[test]
fn a_learner_agrees_to_nothing_with_a_leader_below_the_floor() {
    for (version, word, is_followed) in [
        (0x1_0000, "move", false),
        (0x1_7a05, "", false),
        (0x1_7a06, "", true),
    ] {
        let mut learner = server(2);
        call_leader(&mut learner);
        learner.sent.clear();
        learner.hear(first_packet(
            17,
            &[&i32::to_be_bytes(version), word.as_bytes()],
        ));
        assert_eq!(!learner.sent.is_empty(), is_followed, "{version:x}");
    }
}

#[test]
fn a_leader_answers_no_learner_below_the_floor() {
    for (version, word, is_answered) in [
        (0x1_0000, "sync", false),
        (0x1_7a05, "", false),
        (0x1_7a06, "", true),
    ] {
        let mut leader = server(1);
        leader.input(Input::LinkUp(leader.link));
        let (id, version) = (2_i64.to_be_bytes(), i32::to_be_bytes(version));
        leader.hear(first_packet(16, &[&id, &version, &[0; 8], word.as_bytes()]));
        assert_eq!(!leader.sent.is_empty(), is_answered, "{version:x?}");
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
        let offer = LearnerInfo {
            protocol,
            ..ours.clone()
        };
        assert_eq!(
            [
                offer.feature_level(),
                offer.feature_level().answer().feature_level()
            ],
            [feature_level; 2]
        );
        assert!(offer.feature_level().answer().protocol <= ours.protocol);
    }
}
