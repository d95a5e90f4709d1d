//! Random networks in which one quorum is fully connected. Whatever the other servers do, a leader must be found.

use node_core::peer::{Recovered, Timing};
use node_core::proto::quorum::Proposal;
use node_core::zxid::{Epoch, Zxid};

use crate::net::{NOTICED_MS, Net};

/// Starts all servers, one after the other, in a random network. Some have proposals that others lack, so not every server can
/// lead. Returns how long there is no leader after the last start.
fn time_without_leader(seed: u64) -> u64 {
    let mut net = Net::stopped([5, 7, 7, 9][seed as usize % 4], |_| Timing::default());
    net.seed(seed);
    let mut ids = net.ids();
    for n in (1..ids.len()).rev() {
        let other = net.random(n as u64 + 1) as usize;
        ids.swap(n, other);
    }
    let quorum = &ids[ids.len() / 2..];
    let density = 3 + net.random(6);
    for a in &ids {
        for b in ids.iter().filter(|b| a < *b) {
            if !(quorum.contains(a) && quorum.contains(b)) && net.random(10) < density {
                net.block_both(*a, *b);
            }
        }
    }
    net.run_for(NOTICED_MS);
    net.delay_ms = [1, 10, 50][net.random(3) as usize];
    let (most_ahead, longest_pause_ms) = (1 + net.random(4), 1 + net.random(1_000));
    for id in ids {
        let proposal = |n| Proposal {
            zxid: Zxid(Epoch(1).start().0 + n as i64),
            data: Vec::new().into(),
        };
        let recent: Vec<_> = (1..=1 + net.random(most_ahead)).map(proposal).collect();
        let recovered = Recovered {
            accepted_epoch: Epoch(1),
            current_epoch: Epoch(1),
            last_zxid: recent.last().unwrap().zxid,
            recent,
            ..Recovered::default()
        };
        let pause_ms = net.random(longest_pause_ms);
        net.run_for(pause_ms);
        net.start_with(id, recovered);
    }
    let begin = net.now;
    net.run_until(begin + 120_000, |net| net.leader().is_some());
    net.now - begin
}

#[test]
fn servers_that_reach_few_others_do_not_keep_a_quorum_from_electing() {
    // These networks once had no leader for minutes.
    let hard = [141, 259, 413, 1163, 1258, 1315, 1576, 1931, 2625, 2863];
    for seed in hard.into_iter().chain(0..100) {
        let ms = time_without_leader(seed);
        assert!(ms < 15_000, "{ms} ms with seed {seed}");
    }
}
