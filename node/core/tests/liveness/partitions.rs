//! Random networks in which one quorum is fully connected. Whatever the other servers do, a leader
//! must be found.

use node_core::peer::history_state::HistoryState;
use node_core::peer::{Recovered, Timing};
use node_core::proto::quorum::Proposal;
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::liveness::net::{NOTICED_MS, Net};

/// A disk with this many writes. With none, it was lost.
fn disk(writes: u64) -> Recovered {
    let proposal = |n| Proposal {
        zxid: Zxid(Epoch(1).start().0 + n as i64),
        data: Vec::new().into(),
    };
    let recent: Vec<_> = (1..=writes).map(proposal).collect();
    match recent.last() {
        None => Recovered {
            history_state: HistoryState::Lost,
            ..Recovered::default()
        },
        Some(last) => Recovered {
            accepted_epoch: Epoch(1),
            current_epoch: Epoch(1),
            last_zxid: last.zxid,
            recent,
            ..Recovered::default()
        },
    }
}

fn shuffled(net: &mut Net) -> Vec<ServerId> {
    let mut ids = net.ids();
    for n in (1..ids.len()).rev() {
        let other = net.random(n as u64 + 1) as usize;
        ids.swap(n, other);
    }
    ids
}

/// Starts all servers, one after the other, in a random network. Some have proposals that others
/// lack, so not every server can lead. Returns how long there is no leader after the last start.
fn time_without_leader(seed: u64) -> u64 {
    let mut net = Net::stopped([5, 7, 7, 9][seed as usize % 4], |_| Timing::default());
    net.seed(seed);
    let ids = shuffled(&mut net);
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
        let recovered = disk(1 + net.random(most_ahead));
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
    for seed in hard.into_iter().chain(depth::share(0..100)) {
        let ms = time_without_leader(seed);
        assert!(ms < 15_000, "{ms} ms with seed {seed}");
    }
}

/// The last thing that a quorum needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lack {
    Links,
    SuspendedServer,
    StoppedServer,
    Nothing,
}

/// Blocks random links. Returns those within the quorum, which only has any if it lacks links.
fn cut(
    net: &mut Net,
    ids: &[ServerId],
    quorum: &[ServerId],
    lack: Lack,
) -> Vec<(ServerId, ServerId)> {
    let (density, mut within) = (3 + net.random(5), Vec::new());
    for a in ids {
        for b in ids.iter().filter(|b| a < *b) {
            let is_within = quorum.contains(a) && quorum.contains(b);
            if (!is_within || lack == Lack::Links) && net.random(10) < density {
                net.block_both(*a, *b);
                within.extend(is_within.then_some((*a, *b)));
            }
        }
    }
    net.run_for(NOTICED_MS);
    within
}

/// Servers look for a leader for up to 90 s before a quorum is complete. Those outside it may hang,
/// or have newer histories or lost disks. Returns how long there is no leader from then on.
fn time_after_long_search(seed: u64) -> u64 {
    let mut net = Net::stopped([5, 5, 7, 7, 6, 9][seed as usize % 6], |_| Timing::default());
    net.seed(seed);
    let ids = shuffled(&mut net);
    let quorum = &ids[(ids.len() - 1) / 2..];
    let lack = [
        Lack::Links,
        Lack::SuspendedServer,
        Lack::StoppedServer,
        Lack::Nothing,
    ][net.random(4) as usize];
    let links = cut(&mut net, &ids, quorum, lack);
    net.delay_ms = [1, 10, 50][net.random(3) as usize];
    let most = 1 + net.random(4);
    let (late, late_writes) = (quorum[0], 1 + net.random(most));
    for id in ids.iter().copied() {
        let writes = match quorum.contains(&id) {
            true if id == late => late_writes,
            true => 1 + net.random(most),
            false if net.random(3) == 0 => 0,
            false => 1 + net.random(most + 2),
        };
        let pause_ms = net.random(300);
        net.run_for(pause_ms);
        let hangs = !quorum.contains(&id) && net.random(4) == 0;
        if id != late || lack != Lack::StoppedServer {
            net.start_with(id, disk(writes));
        }
        if hangs || id == late && lack == Lack::SuspendedServer {
            let pause_ms = net.random(60);
            net.run_for(pause_ms);
            net.stop(id);
        }
    }
    let search_ms = if lack == Lack::Nothing {
        0
    } else {
        net.random(90_000)
    };
    if net.run_until(net.now + search_ms, |net| net.leader().is_some()) {
        return 0;
    }
    match lack {
        Lack::Links => {
            links.iter().for_each(|(a, b)| net.heal(*a, *b));
            // Until then, they may notice a fault that is over.
            net.run_for(1_000);
            links.iter().for_each(|(a, b)| net.heal(*a, *b));
        }
        Lack::SuspendedServer => net.resume(late),
        Lack::StoppedServer => net.start_with(late, disk(late_writes)),
        Lack::Nothing => {}
    }
    let begin = net.now;
    net.run_until(begin + 200_000, |net| net.leader().is_some());
    net.now - begin
}

#[test]
fn a_quorum_elects_soon_after_it_is_complete_however_long_its_servers_have_searched() {
    // These once had no leader for 25 s to minutes.
    let hard = [29, 515, 641, 1139, 3317, 3440, 12275, 14111, 15083, 15605];
    for seed in hard.into_iter().chain(depth::share(0..100)) {
        let ms = time_after_long_search(seed);
        assert!(ms < 15_000, "{ms} ms with seed {seed}");
    }
}
