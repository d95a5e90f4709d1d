//! Cases about votes that are too rare for the simulator to be sure to meet them.

use node_core::peer::effect::{Effect, Effects, Input, LinkId, Output};
use node_core::peer::{Peer, Recovered, Timing};
use node_core::proto::election::{Notification, PeerState};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{Epoch, ServerId, Time, Zxid};

use crate::setups::{peer_config, recovered, servers};

fn config(voters: &[i64], version: i64) -> QuorumConfig {
    servers(voters.iter().copied().fold(3, i64::max), voters).with_version(Zxid(version))
}

/// Server 3, looking for a leader.
fn looking(committed: &[i64], proposed: Option<&[i64]>) -> Peer {
    let config_of = |voters| config(voters, 0x1_0000_0005);
    let peer = peer_config(3, config(committed, 0x1_0000_0001));
    let recovered = Recovered {
        last_seen_config: proposed.map(config_of),
        ..recovered()
    };
    let mut peer = Peer::new(peer, recovered, Time(0));
    peer.step(Time(0), Input::Tick, &mut Effects::default());
    for id in [1, 2]
        .iter()
        .chain(committed)
        .chain(proposed.unwrap_or_default())
    {
        let (id, up) = (ServerId(*id), true);
        let input = Input::ElectionLink { peer: id, up };
        peer.step(Time(0), input, &mut Effects::default());
    }
    peer
}

fn hear(peer: &mut Peer, from: i64, state: PeerState, leader: i64) -> Vec<Output> {
    hear_at(peer, 1, from, state, leader)
}

fn hear_at(peer: &mut Peer, at_ms: u64, from: i64, state: PeerState, leader: i64) -> Vec<Output> {
    hear_vote(peer, at_ms, from, state, (2, 0x1_0000_0004, leader))
}

/// Delivers a notification of `from`: its state, and its vote (epoch, zxid, and the candidate).
fn hear_vote(
    peer: &mut Peer,
    at_ms: u64,
    from: i64,
    state: PeerState,
    (epoch, zxid, leader): (i64, i64, i64),
) -> Vec<Output> {
    let is_looking = state == PeerState::Looking;
    let notification = Notification {
        state,
        leader: ServerId(leader),
        zxid: Zxid(zxid),
        // Servers that still look for a leader are in a later round than the one that elected it.
        round: if is_looking { 9 } else { 7 },
        peer_epoch: Epoch(epoch),
        version: Notification::VERSION,
        config: peer.config().to_string(),
        card: None,
    };
    let from = ServerId(from);
    let mut effects = Effects::default();
    peer.step(
        Time(at_ms),
        Input::Notification { from, notification },
        &mut effects,
    );
    effects.into_iter().collect()
}

#[test]
fn a_lost_configuration_keeps_nobody_from_joining_the_leader() {
    let mut peer = looking(&[1, 2, 3], Some(&[2, 3]));
    hear(&mut peer, 1, PeerState::Leading, 1);
    hear(&mut peer, 2, PeerState::Following, 1);
    assert_eq!(peer.leader(), Some(ServerId(1)));
}

fn answers(effects: &[Output]) -> bool {
    effects
        .iter()
        .any(|e| matches!(e, Output::Effect(Effect::Notify { .. })))
}

#[test]
fn servers_that_have_a_leader_are_not_answered() {
    let mut peer = looking(&[1, 3], None);
    assert!(!answers(&hear(&mut peer, 2, PeerState::Observing, 1)));
    assert!(answers(&hear(&mut peer, 2, PeerState::Looking, 2)));
}

/// One of Apache's servers in a later round would ask again after every answer.
#[test]
fn who_has_no_vote_is_told_the_same_once_in_a_while() {
    let mut peer = looking(&[1, 3], None);
    let mut ask = |at_ms| answers(&hear_at(&mut peer, at_ms, 2, PeerState::Looking, 2));
    assert_eq!(
        [1, 2, 100, 101, 150].map(&mut ask),
        [true, false, false, true, false]
    );
    // A new vote is sent at once.
    hear_at(&mut peer, 151, 1, PeerState::Looking, 1);
    assert!(answers(&hear_at(&mut peer, 152, 2, PeerState::Looking, 2)));
}

/// Found by the simulator (seed 9170 at that time). Server 2 alternates between candidates 4 and 5.
#[test]
fn a_vote_does_not_change_with_every_message() {
    let mut peer = looking(&[1, 2, 3, 4, 5], None);
    hear(&mut peer, 5, PeerState::Looking, 5);
    hear(&mut peer, 4, PeerState::Looking, 4);
    for at_ms in (50..=1_000).step_by(50) {
        peer.step(Time(at_ms), Input::Tick, &mut Effects::default());
    }
    assert_eq!(peer.vote().leader, ServerId(4), "5 has no quorum");
    let mut votes = Vec::new();
    for at_ms in 1_001..1_101 {
        let leader = if at_ms % 2 == 1 { 5 } else { 4 };
        hear_at(&mut peer, at_ms, 2, PeerState::Looking, leader);
        votes.push(peer.vote().leader);
    }
    assert_eq!(votes, [ServerId(5); 100]);
}

/// The vote after a tick.
fn vote_at(peer: &mut Peer, at_ms: u64) -> i64 {
    peer.step(Time(at_ms), Input::Tick, &mut Effects::default());
    peer.vote().leader.0
}

/// Server 3 has just left server 2. If server 2 has left it as well and both clocks agree, both may
/// change their votes to each other at the same moment, again and again. So server 3 waits a little
/// longer. (Found by the simulator, seed 16877 at that time.)
#[test]
fn who_may_be_voted_for_again_is_given_time_to_come_over() {
    let mut peer = looking(&[1, 2, 3], None);
    hear(&mut peer, 1, PeerState::Following, 2);
    hear(&mut peer, 2, PeerState::Leading, 2);
    assert_eq!(peer.leader(), Some(ServerId(2)));
    let link = LinkId::dialled(0);
    peer.step(Time(2), Input::LinkUp(link), &mut Effects::default());
    peer.step(Time(200), Input::LinkDown(link), &mut Effects::default());
    assert_eq!((peer.leader(), peer.vote().leader.0), (None, 3));
    // Server 2 has the same history, but a lower id.
    let its_own = (1, 0x1_0000_0005, 2);
    hear_vote(&mut peer, 201, 2, PeerState::Looking, its_own);
    let again = 200 + Timing::default().avoid_ms;
    let votes = [again - 1, again, again + 249, again + 250].map(|at| vote_at(&mut peer, at));
    assert_eq!(votes, [3, 3, 3, 2]);
}

/// An Apache leader opens its port some time after it is elected. A proxy in front of it accepts
/// the connection all the same, and then closes it.
#[test]
fn a_call_that_ends_at_once_is_tried_again() {
    let mut peer = looking(&[1, 2, 3], None);
    hear(&mut peer, 1, PeerState::Following, 2);
    let mut said = hear(&mut peer, 2, PeerState::Leading, 2);
    let mut calls = 0;
    for at_ms in 2..2_000 {
        let link = said.iter().find_map(|output| match output {
            Output::Effect(Effect::Dial { link, .. }) => Some(*link),
            _ => None,
        });
        let mut effects = Effects::default();
        if let Some(link) = link {
            calls += 1;
            peer.step(Time(at_ms), Input::LinkUp(link), &mut effects);
            peer.step(Time(at_ms), Input::LinkDown(link), &mut effects);
        }
        peer.step(Time(at_ms), Input::Tick, &mut effects);
        said = effects.into_iter().collect();
    }
    assert_eq!((calls, peer.leader()), (10, None));
}

#[test]
fn who_is_reached_again_is_given_time_to_come_over() {
    let mut peer = looking(&[1, 2, 3], None);
    let link = |up| Input::ElectionLink {
        peer: ServerId(2),
        up,
    };
    let its_own = (1, 0x1_0000_0005, 2);
    hear_vote(&mut peer, 1, 2, PeerState::Looking, its_own);
    peer.step(Time(2), link(false), &mut Effects::default());
    for at_ms in (50..=1_000).step_by(50) {
        assert_eq!(vote_at(&mut peer, at_ms), 3);
    }
    peer.step(Time(1_000), link(true), &mut Effects::default());
    let votes = [1_000, 1_249, 1_250].map(|at| vote_at(&mut peer, at));
    assert_eq!(votes, [3, 3, 2]);
}

/// Server 4 is about to become a voter, but server 1 does not know that. So server 1 votes for
/// itself, though its history is shorter. Both could elect server 3, but nobody votes for it. (Seed
/// 640.)
#[test]
fn where_the_best_candidate_is_not_known_to_all_another_offers_itself() {
    let mut peer = looking(&[1, 2, 3], Some(&[1, 2, 3, 4]));
    let its_own = (1, 0x1_0000_0005, 4);
    hear_vote(&mut peer, 1, 4, PeerState::Looking, its_own);
    assert_eq!(vote_at(&mut peer, 300), 4, "nobody says otherwise");
    let shorter = (1, 0x1_0000_0001, 1);
    hear_vote(&mut peer, 301, 1, PeerState::Looking, shorter);
    assert_eq!([550, 551].map(|at| vote_at(&mut peer, at)), [4, 3]);
}

/// Server 4 has replaced server 1 while server 3 was down, and now server 2 is gone. Only server 4
/// can tell server 3 that the two are a quorum.
#[test]
fn a_voter_that_missed_a_reconfiguration_hears_of_it_from_the_new_voter() {
    let mut peer = looking(&[1, 2, 3], None);
    let (from, newer) = (ServerId(4), config(&[2, 3, 4], 0x1_0000_0009));
    let notification = Notification {
        state: PeerState::Looking,
        leader: from,
        zxid: newer.version,
        round: 9,
        peer_epoch: Epoch(1),
        version: Notification::VERSION,
        config: newer.to_string(),
        card: None,
    };
    let input = Input::Notification { from, notification };
    peer.step(Time(1), input, &mut Effects::default());
    assert_eq!(peer.config().version, newer.version);
}
