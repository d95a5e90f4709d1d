//! Tests with two configurations at a time. What the new one has committed stays, and what was
//! never committed never counts.

use bytes::Bytes;
use node_core::peer::Recovered;
use node_core::peer::effect::{Input, Reason};
use node_core::proto::code::ErrorCode;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{Epoch, ServerId, SessionId, Zxid};

use crate::liveness::net::Net;

/// The server that joins.
const D: ServerId = ServerId(1);
/// The server that leaves.
const C: ServerId = ServerId(2);
/// The leader.
const A: ServerId = ServerId(3);
const B: ServerId = ServerId(4);

pub(crate) fn voter(id: ServerId) -> String {
    format!("server.{id}=s{id}:1:2:participant\n")
}

pub(crate) fn observer(id: ServerId) -> String {
    format!("server.{id}=s{id}:1:2:observer\n")
}

fn transaction(zxid: Zxid, txn: Txn) -> Proposal {
    let data = TxnEntry::new(SessionId(0), 0, zxid, 0, txn).encode();
    Proposal { zxid, data }
}

fn nothing(zxid: Zxid) -> Proposal {
    let code = ErrorCode::NO_NODE.0;
    transaction(zxid, Txn::Error { code })
}

fn next_zxid(net: &Net, leader: ServerId) -> Zxid {
    let peer = net.servers[&leader].peer.as_ref();
    peer.unwrap().next_zxid().expect("it leads")
}

pub(crate) fn write(net: &mut Net, leader: ServerId) -> Zxid {
    let zxid = next_zxid(net, leader);
    net.step(leader, Input::Propose(nothing(zxid)));
    zxid
}

pub(crate) fn reconfigure(net: &mut Net, leader: ServerId, members: &str) -> Zxid {
    let zxid = next_zxid(net, leader);
    let txn = Txn::Reconfig {
        path: "/zookeeper/config".into(),
        data: Some(Bytes::from(format!("{members}version={:x}", zxid.0))),
        version: -1,
    };
    net.step(leader, Input::Propose(transaction(zxid, txn)));
    zxid
}

fn has_applied(net: &Net, id: ServerId, zxid: Zxid) -> bool {
    net.servers[&id].applied.contains(&zxid)
}

/// An epoch needs a quorum of each configuration. Otherwise the old one could drop what only the
/// new one knows to be committed.
#[test]
fn what_the_new_configuration_has_committed_stays() {
    let mut net = Net::reconfigurable(4, &[A, B, C].map(voter).concat());
    net.start(A);
    net.start(C);
    assert!(net.run_until(3_000, |net| net.leader() == Some(A)));
    net.start(B);
    net.start(D);
    net.run_for(20_000);
    write(&mut net, A);
    // D reaches the election port of B, but not its quorum port.
    net.refused.insert((D, B));
    let change = reconfigure(&mut net, A, &[A, B, D].map(voter).concat());
    assert!(net.run_until(net.now + 50, |net| has_applied(net, A, change)));
    // No other server learns that it is committed.
    for id in [B, C, D] {
        net.block_both(A, id);
    }
    net.run_for(30_000);
    // Now A and D are on one side, B and C on the other.
    net.block_both(D, B);
    net.block_both(D, C);
    net.heal(A, D);
    // Long enough for the old leader to notice.
    net.run_for(15_000);
    let leads = |net: &Net| [Some(A), Some(D)].contains(&net.leader());
    assert!(net.run_until(net.now + 30_000, leads), "no leader");
    let leader = net.leader().unwrap();
    let written = write(&mut net, leader);
    net.run_for(1_000);
    for id in [A, D] {
        assert!(has_applied(&net, id, written), "{id} does not serve");
    }
    net.refused.clear();
    for (a, b) in [(A, B), (A, C), (D, B), (D, C)] {
        net.heal(a, b);
    }
    net.run_for(60_000);
    for id in [A, B, D] {
        assert!(
            has_applied(&net, id, written),
            "{id} lacks what was answered"
        );
    }
}

/// A leader saves a new configuration and dies before it is in its log. After its restart, that
/// configuration must not count.
#[test]
fn what_was_proposed_to_nobody_never_happens() {
    let all = [A, B, C].map(voter).concat() + "version=100000000";
    let mut net = Net::reconfigurable(4, &all);
    let of_first_epoch = || Recovered {
        accepted_epoch: Epoch(1),
        current_epoch: Epoch(1),
        last_zxid: Zxid(0x1_0000_0004),
        recent: (1..=4).map(|n| nothing(Zxid(0x1_0000_0000 | n))).collect(),
        ..Recovered::default()
    };
    net.start_with(A, of_first_epoch());
    net.start_with(C, of_first_epoch());
    assert!(net.run_until(3_000, |net| net.leader() == Some(A)));
    let void = [B, C].map(voter).concat() + "version=100000005";
    let recovered = Recovered {
        last_seen_config: Some(QuorumConfig::parse(&void).unwrap()),
        ..of_first_epoch()
    };
    net.start_with(B, recovered);
    net.run_for(5_000);
    write(&mut net, A);
    net.run_for(1_000);
    net.kill(A);
    net.run_for(5_000);
    for id in [B, C] {
        let config = net.servers[&id].peer.as_ref().unwrap().config();
        assert!(config.is_voter(A), "{id} goes by {config}");
    }
}

/// Two of four voters become observers, so their acks no longer count.
#[test]
fn a_write_behind_a_reconfiguration_is_committed() {
    let mut net = Net::reconfigurable(4, &[A, B, C, D].map(voter).concat());
    net.ids().into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(B)));
    net.run_for(5_000);
    let members = [A, B].map(voter).concat() + &[C, D].map(observer).concat();
    let change = reconfigure(&mut net, B, &members);
    net.run_for(1);
    // The disks of those two need some milliseconds more for the next write.
    net.block_disk(C, 1_000_000);
    net.block_disk(D, 1_000_000);
    let behind = write(&mut net, B);
    assert!(net.run_until(net.now + 100, |net| has_applied(net, B, change)));
    net.run_for(5);
    net.free_disk(C);
    net.free_disk(D);
    net.run_for(1_000);
    let later = write(&mut net, B);
    net.run_for(1_000);
    for zxid in [behind, later] {
        assert!(has_applied(&net, B, zxid), "{zxid} is not committed");
    }
}

#[test]
fn a_server_that_changes_its_role_does_not_judge_its_leader() {
    let mut net = Net::reconfigurable(4, &[A, B, C, D].map(voter).concat());
    net.ids().into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.serving() == 4));
    reconfigure(&mut net, B, &([A, B, C].map(voter).concat() + &observer(D)));
    net.run_for(5_000);
    assert_eq!(net.servers[&D].lost, [Reason::NewRole]);
    assert_eq!(net.servers[&C].lost, []);
}

/// A server without a vote has promised a later epoch than its leader's, from when it still had a
/// vote.
#[test]
fn who_can_not_follow_does_not_call_all_the_time() {
    let mut net = Net::reconfigurable(3, &[A, C].map(voter).concat());
    net.start(A);
    net.start(C);
    assert!(net.run_until(3_000, |net| net.leader() == Some(A)));
    let recovered = Recovered {
        accepted_epoch: Epoch(4),
        ..Recovered::default()
    };
    net.start_with(D, recovered);
    net.run_for(10_000);
    let calls = net.servers[&D].looked.len();
    assert!(calls < 100, "{calls} elections in ten seconds");
}

/// An Apache leader proposes a configuration of servers 1, 2 and 5. Before it is committed, server
/// 1 connects again, and gets that configuration with NEWLEADER. The leader loses power, and the
/// proposal with it. Then the network splits.
#[test]
fn a_configuration_that_apaches_leader_has_only_proposed_does_not_count() {
    let ids = [1, 2, 3, 4, 5].map(ServerId);
    let [one, two, three, four, five] = ids;
    let mut net = Net::reconfigurable(5, &ids.map(voter).concat());
    net.of_apache.insert(five);
    ids.into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.serving() == 5));
    assert_eq!(net.leader(), Some(five));
    let before = write(&mut net, five);
    net.run_for(5_000);
    for (a, b) in [(three, five), (four, five)] {
        net.block_both(a, b);
    }
    // Its disk is slow, so the proposal has no quorum yet.
    net.block_disk(five, 1_000_000);
    let change = reconfigure(&mut net, five, &[one, two, five].map(voter).concat());
    net.reset(one, five);
    assert!(net.run_until(net.now + 1_000, |net| !net.servers[&one].serving));
    assert!(net.run_until(net.now + 1_000, |net| net.servers[&one].serving));
    assert!(!has_applied(&net, one, change));
    net.kill(five);
    let between = [one, two].map(|a| [three, four, five].map(|b| (a, b)));
    let between = between.concat();
    for (a, b) in between.iter().copied() {
        net.block_both(a, b);
    }
    for id in [three, four] {
        net.heal(id, five);
    }
    let recovered = Recovered {
        accepted_epoch: Epoch(1),
        current_epoch: Epoch(1),
        last_zxid: before,
        recent: vec![nothing(before)],
        ..Recovered::default()
    };
    net.start_with(five, recovered);
    net.run_for(30_000);
    let serving = ids.map(|id| net.servers[&id].serving);
    assert_eq!(serving, [false, false, true, true, true], "who serves");
    for (a, b) in between {
        net.heal(a, b);
    }
    net.run_for(5_000);
    assert_eq!(net.serving(), 5);
}

/// Servers 1 to 3 and 5 vote, and servers 2 to 4 shall. The leader, server 3, fails for good before
/// that is committed. The others are a quorum of both configurations. Two of them do not reach each
/// other for a few seconds, and then everything works.
#[test]
fn whoever_is_needed_by_two_configurations_agrees_on_a_leader() {
    let [one, two, three, four, five] = [1, 2, 3, 4, 5].map(ServerId);
    let old = [one, two, three, five].map(voter).concat() + &observer(four) + "version=400000004";
    let at = |counter| Zxid::new(Epoch(5), counter);
    let new = [two, three, four].map(voter).concat() + &[one, five].map(observer).concat();
    let new = QuorumConfig::parse(&format!("{new}version={:x}", at(3).0)).unwrap();
    let has_new = |last| Recovered {
        accepted_epoch: Epoch(5),
        current_epoch: Epoch(5),
        last_zxid: at(last),
        recent: (1..=last).map(|n| nothing(at(n))).collect(),
        last_seen_config: Some(new.clone()),
        ..Recovered::default()
    };
    let lags = || Recovered {
        accepted_epoch: Epoch(4),
        current_epoch: Epoch(4),
        last_zxid: Zxid(0x4_0000_0005),
        recent: vec![nothing(Zxid(0x4_0000_0005))],
        ..Recovered::default()
    };
    let mut late = Vec::new();
    for seed in depth::share(0..100) {
        let mut net = Net::reconfigurable(5, &old);
        net.seed(seed);
        net.delay_ms = 1 + net.random(30);
        net.block_both(one, five);
        for (id, recovered) in [
            (one, has_new(3)),
            (two, has_new(3)),
            (four, lags()),
            (five, has_new(4)),
        ] {
            net.start_with(id, recovered);
            let pause = net.random(1_000);
            net.run_for(pause);
        }
        let cut_ms = 3_000 + net.random(3_000);
        net.run_for(cut_ms);
        if !is_led_soon(&mut net, (one, five)) {
            late.push(seed);
        }
    }
    assert_eq!(late, [0_u64; 0], "no leader in ten minutes");
}

/// Three of seven voters are gone. Of the others, one has a transaction more, and all four are
/// needed. Two of them do not reach each other for a few seconds, and then everything works.
#[test]
fn four_of_seven_that_reach_each_other_again_find_a_leader() {
    let ids = [1, 2, 3, 4].map(ServerId);
    let all: String = (1..=7).map(|id| voter(ServerId(id))).collect();
    let mut late = Vec::new();
    for seed in depth::share(0..100) {
        let mut net = Net::reconfigurable(7, &(all.clone() + "version=400000004"));
        net.seed(seed);
        net.block_both(ids[0], ids[2]);
        for (id, last) in ids.into_iter().zip([4, 3, 3, 3]) {
            let at = |counter| Zxid::new(Epoch(5), counter);
            let recovered = Recovered {
                accepted_epoch: Epoch(5),
                current_epoch: Epoch(5),
                last_zxid: at(last),
                recent: (1..=last).map(|n| nothing(at(n))).collect(),
                ..Recovered::default()
            };
            net.start_with(id, recovered);
            let pause_ms = net.random(1_000);
            net.run_for(pause_ms);
        }
        let cut_ms = 3_000 + net.random(3_000);
        net.run_for(cut_ms);
        if !is_led_soon(&mut net, (ids[0], ids[2])) {
            late.push(seed);
        }
    }
    assert_eq!(late, [0_u64; 0], "no leader in ten minutes");
}

/// Repairs the connection between two servers. Returns true if there is a leader within ten
/// minutes.
fn is_led_soon(net: &mut Net, (a, b): (ServerId, ServerId)) -> bool {
    net.heal(a, b);
    // Until then, they may notice faults that are over.
    net.run_for(2_500);
    net.heal(a, b);
    net.run_until(net.now + 600_000, |net| net.leader().is_some())
}

/// After a restart, its history would otherwise count as older than it is.
#[test]
fn an_observer_without_a_disk_that_gets_a_vote_saves_its_epoch() {
    let voters = [A, B, C].map(voter).concat();
    let mut net = Net::reconfigurable(4, &(voters.clone() + &observer(D)));
    net.observers_keep_disks = false;
    net.ids().into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.serving() == 4));
    let leader = net.leader().unwrap();
    // Now it follows, but has no vote.
    reconfigure(&mut net, leader, &voters);
    net.run_for(3_000);
    assert_eq!(net.servers[&D].saved_epoch, None);
    reconfigure(&mut net, leader, &(voters + &voter(D)));
    net.run_for(3_000);
    assert_eq!(net.serving(), 4);
    let epoch = net.servers[&D].peer.as_ref().unwrap().current_epoch();
    assert_eq!(net.servers[&D].saved_epoch, Some(epoch));
}
