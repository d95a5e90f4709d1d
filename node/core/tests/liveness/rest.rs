//! Servers that cannot elect anybody wait quietly.

use std::collections::VecDeque;

use node_core::peer::effect::{Effect, Effects, Input, Output};
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Peer, PeerConfig, Recovered, Timing};
use node_core::proto::election::{Notification, PeerState};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{Epoch, ServerId, Time, Zxid};

use crate::liveness::net::{NOTICED_MS, Net};
use crate::liveness::{FIVE, FOUR, ONE, THREE, TWO};

#[test]
fn an_empty_server_that_reaches_only_the_leader_has_no_busy_timer() {
    let mut net = Net::started(5);
    net.kill(ONE);
    for id in [TWO, THREE, FOUR] {
        net.block_both(ONE, id);
    }
    net.run_for(NOTICED_MS);
    net.start_with(
        ONE,
        Recovered {
            history_state: HistoryState::Empty,
            ..Recovered::default()
        },
    );
    net.run_for(60_000);
    assert_eq!(net.leader(), Some(FIVE));
    let due = net.servers[&ONE].peer.as_ref().unwrap().next_deadline();
    assert!(due.0 >= net.now, "due at {due:?}, but it is {}", net.now);
}

/// Servers 8 and 9 of nine reach no quorum. Server 1 votes for 9, server 2 for 8, and both die. A
/// message takes 10 ms.
#[test]
fn two_servers_without_a_quorum_come_to_rest() {
    let text: String = (1..=9)
        .map(|id| format!("server.{id}=s{id}:1:2:participant\n"))
        .collect();
    let mut peers = [8, 9].map(|id| {
        let config = PeerConfig {
            my_id: ServerId(id),
            config: QuorumConfig::parse(&text).unwrap(),
            timing: Timing::default(),
            last_counter: Zxid::LAST_COUNTER,
            reconfig_enabled: false,
            observer: false,
            observer_keeps_disk: true,
        };
        (id, Peer::new(config, Recovered::default(), Time(0)))
    });
    let link = |id, up| Input::ElectionLink {
        peer: ServerId(id),
        up,
    };
    let mut flying: VecDeque<(u64, i64, Input)> = VecDeque::new();
    let mut late = 0;
    for now in 0..70_000_u64 {
        for (id, peer) in &mut peers {
            let mut inputs = match (now, *id) {
                (0, 8) => vec![link(9, true), link(1, true)],
                (0, 9) => vec![link(8, true), link(1, true)],
                (20, _) => vec![vote(1, 9)],
                (1_100, 9) => vec![link(2, true)],
                (1_110, 9) => vec![vote(2, 8)],
                (1_115, _) => vec![link(1, false), link(2, false)],
                _ => vec![],
            };
            while let Some(at) = flying.iter().position(|it| it.0 <= now && it.1 == *id) {
                inputs.push(flying.remove(at).unwrap().2);
            }
            if peer.next_deadline().0 <= now {
                inputs.push(Input::Tick);
            }
            for input in inputs {
                let mut effects = Effects::default();
                peer.step(Time(now), input, &mut effects);
                for output in effects {
                    if let Output::Effect(Effect::Notify { to, notification }) = output
                        && to.0 >= 8
                    {
                        let from = ServerId(*id);
                        flying.push_back((
                            now + 10,
                            to.0,
                            Input::Notification { from, notification },
                        ));
                        late += u32::from(now >= 60_000);
                    }
                }
            }
        }
    }
    assert!(
        late < 100,
        "{late} votes in ten seconds, a minute after the last change"
    );
}

fn vote(from: i64, leader: i64) -> Input {
    Input::Notification {
        from: ServerId(from),
        notification: Notification {
            state: PeerState::Looking,
            leader: ServerId(leader),
            zxid: Zxid::ZERO,
            round: 1,
            peer_epoch: Epoch(0),
            version: Notification::VERSION,
            config: String::new(),
            card: None,
        },
    }
}
