//! A server forgets a promise together with its disk. Nobody may rely on that promise any more when
//! the server votes again.

use node_core::peer::history_state::HistoryState;
use node_core::peer::{Peer, Recovered, Timing};
use node_core::proto::election::PeerState;
use node_core::proto::quorum::Proposal;
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::liveness::net::Net;

/// The server that loses its disk.
pub(crate) const LOSER: ServerId = ServerId(1);
/// It follows the old leader, and in the end the candidate.
pub(crate) const OTHER: ServerId = ServerId(2);
/// It always follows the old leader, except for two moments.
pub(crate) const LOYAL: ServerId = ServerId(3);
/// The old leader.
pub(crate) const LEADER: ServerId = ServerId(4);
/// It reaches everybody but the old leader, and wants to lead.
pub(crate) const CANDIDATE: ServerId = ServerId(5);

pub(crate) fn peer(net: &Net, id: ServerId) -> &Peer {
    net.servers[&id].peer.as_ref().unwrap()
}

/// Kills a server. Returns what it finds on its disk when it is started again.
pub(crate) fn power_off(net: &mut Net, id: ServerId) -> Recovered {
    let proposal = |zxid: &Zxid| Proposal {
        zxid: *zxid,
        data: Vec::new().into(),
    };
    let recovered = Recovered {
        accepted_epoch: peer(net, id).accepted_epoch(),
        current_epoch: peer(net, id).current_epoch(),
        last_zxid: peer(net, id).last_logged(),
        recent: net.servers[&id].applied.iter().map(proposal).collect(),
        identity: peer(net, id).identity().clone(),
        ..Recovered::default()
    };
    net.kill(id);
    recovered
}

pub(crate) fn start_without_disk(net: &mut Net, id: ServerId) {
    let lost = Recovered {
        history_state: HistoryState::Lost,
        ..Recovered::default()
    };
    net.start_with(id, lost);
}

/// Repairs all connections.
pub(crate) fn heal(net: &mut Net) {
    for a in net.ids() {
        for b in net.ids() {
            if a < b {
                net.heal(a, b);
            }
        }
    }
}

fn follows(net: &Net, id: ServerId, leader: ServerId) -> bool {
    peer(net, id).state() == PeerState::Following && peer(net, id).leader() == Some(leader)
}

/// True if a server follows the old leader and may acknowledge its writes.
pub(crate) fn acknowledges(net: &Net, id: ServerId) -> bool {
    let mut learners = peer(net, LEADER).active_learners();
    learners.any(|learner| learner == (id, false))
}

/// A server loses its connection to the old leader, votes for the candidate, and finds the old
/// leader again. The others are a quorum with the old leader meanwhile. The vote arrives late at
/// `to`.
pub(crate) fn votes_for_a_moment(net: &mut Net, id: ServerId, to: ServerId) {
    net.stall(LEADER, id, 230);
    net.reset(id, LEADER);
    // It hears at once whom `to` follows.
    net.run_for(1);
    net.stall(id, to, 300);
    net.run_for(4);
    assert!(!acknowledges(net, id));
    let until = net.now + 250;
    assert!(net.run_until(until, |net| acknowledges(net, id)), "{id}");
}

/// A server loses its connection to the old leader, and follows the candidate instead.
pub(crate) fn changes_sides(net: &mut Net, id: ServerId) {
    net.stall(LEADER, id, 500);
    net.reset(id, LEADER);
    let until = net.now + 500;
    assert!(net.run_until(until, |net| follows(net, id, CANDIDATE)));
}

/// Returns true if a write that was acknowledged is there in the end. `None` means that the server
/// which has lost its disk did not vote in time.
fn tell(before: Epoch, timing: impl Fn(ServerId) -> Timing) -> Option<bool> {
    let mut net = Net::stopped(5, timing);
    let old = || Recovered {
        accepted_epoch: before,
        ..Recovered::default()
    };
    let others = [LOSER, OTHER, LOYAL, LEADER];
    others.iter().for_each(|id| net.start_with(*id, old()));
    assert!(net.run_until(3_000, |net| net.leader() == Some(LEADER)));
    net.start_with(CANDIDATE, old());
    net.run_for(5_000);
    net.propose();
    net.run_for(5_000);
    assert_eq!(net.serving(), 5);
    let epoch = before.next();

    net.block_both(CANDIDATE, LEADER);
    net.run_for(4_000);
    // The candidate is elected. The first server that connects to it is cut off from it, and
    // restarts.
    votes_for_a_moment(&mut net, LOSER, OTHER);
    changes_sides(&mut net, OTHER);
    net.run_for(3);
    net.block_both(CANDIDATE, OTHER);
    let kept = power_off(&mut net, OTHER);
    net.start_with(OTHER, kept);
    assert!(net.run_until(net.now + 400, |net| acknowledges(net, OTHER)));
    // The second one promises to follow the new epoch.
    votes_for_a_moment(&mut net, LOYAL, LOSER);
    changes_sides(&mut net, LOSER);
    let promised = |net: &Net| peer(net, LOSER).accepted_epoch() == epoch.next();
    assert!(net.run_until(net.now + 50, promised), "no promise");
    net.run_for(3);
    // Its power fails, and its disk is lost.
    net.block_both(CANDIDATE, LOSER);
    net.kill(LOSER);
    start_without_disk(&mut net, LOSER);
    net.run_for(3_000);
    if !net.run_until(net.now + 13_000, |net| acknowledges(net, LOSER)) {
        return None;
    }
    votes_for_a_moment(&mut net, LOYAL, OTHER);
    net.heal(CANDIDATE, OTHER);
    changes_sides(&mut net, OTHER);
    net.run_for(50);
    let opened = peer(&net, CANDIDATE).current_epoch();
    assert_eq!(opened, epoch.next(), "two of the promises are kept");
    let last = net.committed();
    net.propose();
    net.run_for(50);
    let written = net.committed();
    assert!(written > last, "the old leader has a quorum");
    // Now the old leader's power fails for a while, and the network works again.
    let kept = power_off(&mut net, LEADER);
    heal(&mut net);
    net.run_for(30_000);
    net.start_with(LEADER, kept);
    net.run_for(10_000);
    assert_eq!(net.serving(), 5);
    let has = |id: &ServerId| net.servers[id].applied.contains(&written);
    Some(net.ids().iter().all(has))
}

/// The server votes again at once, because it believes that there are no promises from before the
/// first epoch. But it has promised to follow the second one.
#[test]
fn a_promise_that_was_forgotten_in_the_first_epoch_costs_no_write() {
    let kept = tell(Epoch(0), |_| Timing::default());
    assert_ne!(kept, Some(false), "an acknowledged write is lost");
}

/// Later, the server waits for `initLimit` before it votes again, and the candidate no longer than
/// that.
#[test]
fn a_promise_that_was_forgotten_later_costs_no_write() {
    let kept = tell(Epoch(3), |_| Timing::default());
    assert_eq!(kept, None);
}

/// The same if that server's clock runs at 140 % of the speed of the others, so that its
/// `initLimit` is shorter.
#[test]
fn a_promise_that_was_forgotten_by_a_server_in_a_hurry_costs_no_write() {
    let kept = tell(Epoch(3), |id| Timing {
        tick_ms: if id == LOSER { 2_000 * 10 / 14 } else { 2_000 },
        // After `syncLimit`, the candidate's own system gives up the connection to a server that
        // does not answer.
        sync_limit: 10,
        ..Timing::default()
    });
    assert_ne!(kept, Some(false), "an acknowledged write is lost");
}

pub(crate) fn assert_all_have(net: &Net, written: Zxid) {
    assert_eq!(net.serving(), 5);
    let has = |id: &ServerId| net.servers[id].applied.contains(&written);
    assert!(net.ids().iter().all(has), "an acknowledged write is lost");
}

/// Five servers with one leader, and a write that all have.
pub(crate) fn led_by_the_leader() -> Net {
    let mut net = Net::stopped(5, |_| Timing::default());
    let others = [LOSER, OTHER, LOYAL, LEADER];
    others.iter().for_each(|id| net.start(*id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(LEADER)));
    net.start(CANDIDATE);
    net.run_for(5_000);
    net.propose();
    net.run_for(5_000);
    assert_eq!(net.serving(), 5);
    net
}

/// Nobody who relies on the promise leads any more. But an epoch has begun with it, and the
/// candidate keeps that on its disk.
///
/// The old leader is cut off from three servers, and is patient with one of them. The three begin
/// the next epoch. Then the candidate and server 1 crash, and the disk of server 1 is lost.
#[test]
fn an_epoch_that_began_with_a_forgotten_promise_costs_no_write() {
    let mut net = led_by_the_leader();
    let epoch = peer(&net, LEADER).current_epoch();

    // From now on, the leader allows this server longer silences for a while.
    net.stop_for(OTHER, 1_000);
    net.run_for(1_200);
    let three = [LOSER, OTHER, CANDIDATE];
    three.iter().for_each(|id| net.block_both(*id, LEADER));
    let begins = |net: &Net| peer(net, CANDIDATE).current_epoch() == epoch.next();
    assert!(net.run_until(net.now + 2_000, begins), "no new epoch");
    let kept = power_off(&mut net, CANDIDATE);
    net.kill(LOSER);
    // The old leader can be reached again. Server 2 wants to follow it, but its first packets to
    // the quorum port are lost.
    net.heal(LOSER, LEADER);
    net.heal(OTHER, LEADER);
    assert!(net.run_until(net.now + 100, |net| follows(net, OTHER, LEADER)));
    net.stall(OTHER, LEADER, 1_000);
    net.run_for(20);
    net.start_with(CANDIDATE, kept);
    start_without_disk(&mut net, LOSER);
    net.run_until(net.now + 900, |net| acknowledges(net, LOSER));
    let last = net.committed();
    net.propose();
    net.run_for(20);
    let written = net.committed();

    net.run_for(3_000);
    heal(&mut net);
    net.run_for(60_000);
    assert_eq!(net.serving(), 5);
    let has = |id: &ServerId| net.servers[id].applied.contains(&written);
    assert!(
        written == last || net.ids().iter().all(has),
        "an acknowledged write is lost"
    );
}

/// The candidate is elected. The first server that connects to it is cut off from it, and restarts.
/// Then the second one connects, so the candidate chooses an epoch.
fn chooses_an_epoch(net: &mut Net, epoch: Epoch) {
    votes_for_a_moment(net, LOSER, OTHER);
    changes_sides(net, OTHER);
    net.run_for(3);
    net.block_both(CANDIDATE, OTHER);
    let kept = power_off(net, OTHER);
    net.start_with(OTHER, kept);
    assert!(net.run_until(net.now + 400, |net| acknowledges(net, OTHER)));
    // The vote for the candidate reaches the first server much later.
    net.stall(LOYAL, OTHER, 1_000);
    votes_for_a_moment(net, LOYAL, LOSER);
    changes_sides(net, LOSER);
    let chosen = |net: &Net| peer(net, CANDIDATE).accepted_epoch() == epoch;
    assert!(net.run_until(net.now + 50, chosen), "no quorum");
}

/// The same, but the servers that know of that epoch are down when server 1 gets its vote back. So
/// nobody tells it.
#[test]
fn an_epoch_that_nobody_could_tell_of_costs_no_write() {
    let mut net = led_by_the_leader();
    // Otherwise the candidate would hear that the promise is void. Apache's servers do not tell.
    net.hides_seats = true;
    let epoch = peer(&net, LEADER).current_epoch();

    net.block_both(CANDIDATE, LEADER);
    net.run_for(4_000);
    // Nobody hears of the first epoch that the candidate chooses.
    chooses_an_epoch(&mut net, epoch.next());
    net.block_both(CANDIDATE, LOSER);
    let kept = power_off(&mut net, LOSER);
    assert_eq!(kept.accepted_epoch, epoch);
    net.start_with(LOSER, kept);
    let kept = power_off(&mut net, CANDIDATE);
    net.run_for(5_000);
    net.heal(CANDIDATE, LOSER);
    net.heal(CANDIDATE, OTHER);
    net.start_with(CANDIDATE, kept);
    net.run_for(5_000);
    // Of the second one, server 1 hears. It promises to follow, and loses its disk.
    let begun = epoch.next().next();
    chooses_an_epoch(&mut net, begun);
    net.run_for(3);
    assert_eq!(peer(&net, LOSER).accepted_epoch(), begun);
    net.block_both(CANDIDATE, LOSER);
    net.kill(LOSER);
    start_without_disk(&mut net, LOSER);
    // The old leader, which still has a quorum, gives it everything.
    let serves = |net: &Net| net.servers[&LOSER].serving;
    assert!(net.run_until(net.now + 600, serves), "got nothing");
    // Then the candidate gets another promise, and begins its epoch. At once, both lose power.
    net.run_for(230);
    net.block_both(CANDIDATE, LOYAL);
    net.heal(CANDIDATE, OTHER);
    changes_sides(&mut net, OTHER);
    let begins = |net: &Net| peer(net, CANDIDATE).current_epoch() == begun;
    assert!(net.run_until(net.now + 50, begins), "no new epoch");
    let down = [CANDIDATE, OTHER].map(|id| (id, power_off(&mut net, id)));

    // The other three are a quorum. They may serve again when server 1 votes.
    net.time_to_write(CANDIDATE);
    let written = net.committed();
    heal(&mut net);
    for (id, kept) in down {
        net.start_with(id, kept);
    }
    net.run_for(60_000);
    assert_all_have(&net, written);
}

/// The old leader does not notice that others have begun a new epoch, and gives everything that it
/// has to server 1, which was one of them and has lost its disk. But it lacks what server 1 had
/// acknowledged there. Returns the last zxid that the old leader has on disk, and that of the write
/// that it lacks.
fn is_served_by_a_replaced_leader() -> (Net, Zxid, Zxid) {
    is_served_by(led_by_the_leader())
}

pub(crate) fn is_served_by(mut net: Net) -> (Net, Zxid, Zxid) {
    let last = peer(&net, LEADER).last_logged();

    // From now on, these allow each other longer silences for a while.
    net.stop_for(OTHER, 1_000);
    net.stall(LEADER, LOYAL, 1_000);
    net.run_for(1_200);
    // Only the candidate gets a write, and the leader's own disk is slow. Then the leader is cut
    // off from three servers.
    net.block_disk(LEADER, 3_000);
    net.stall(LEADER, LOYAL, 2_500);
    net.stall(LEADER, LOSER, 4);
    net.stall(LEADER, OTHER, 4);
    net.propose();
    net.run_for(2);
    let written = peer(&net, CANDIDATE).last_logged();
    assert!(written > last);
    let three = [LOSER, OTHER, CANDIDATE];
    three.iter().for_each(|id| net.block_both(*id, LEADER));
    // They begin a new epoch. Server 1 has its history, and server 2 crashes before that.
    let promised =
        |net: &Net| peer(net, OTHER).accepted_epoch() > peer(net, LEADER).accepted_epoch();
    assert!(net.run_until(net.now + 2_500, promised), "no promise");
    net.stall(CANDIDATE, OTHER, 20);
    let has = |net: &Net| peer(net, LOSER).current_epoch() > peer(net, LEADER).current_epoch();
    assert!(net.run_until(net.now + 50, has), "no new epoch");
    net.run_for(2);
    three.iter().for_each(|id| net.block_both(*id, CANDIDATE));
    let kept = power_off(&mut net, OTHER);
    net.kill(LOSER);
    net.heal(LOSER, LEADER);
    net.heal(OTHER, LEADER);
    net.start_with(OTHER, kept);
    assert!(net.run_until(net.now + 300, |net| follows(net, OTHER, LEADER)));
    net.stall(OTHER, LEADER, 1_000);
    start_without_disk(&mut net, LOSER);
    let serves = |net: &Net| net.servers[&LOSER].serving;
    assert!(net.run_until(net.now + 300, serves), "got nothing");
    (net, last, written)
}

/// The old leader loses power, and server 2 finds the candidate again. Both have the write then.
/// Returns what the old leader finds on its disk.
fn is_committed_by_the_candidate(net: &mut Net, last: Zxid, written: Zxid) -> Recovered {
    let mut old = power_off(net, LEADER);
    old.last_zxid = last;
    net.refused.insert((LOYAL, CANDIDATE));
    net.heal(CANDIDATE, OTHER);
    net.run_until(net.now + 3_000, |net| net.committed() >= written);
    assert_eq!(net.committed(), written, "not committed");
    net.run_for(5);
    old
}

/// Both that have the write are down for `ms`, when server 1 may get its vote back.
fn are_down_meanwhile(mut net: Net, old: Recovered, written: Zxid, ms: u64) {
    let down = [CANDIDATE, OTHER].map(|id| (id, power_off(&mut net, id)));
    come_back(net, old, down, written, ms);
}

/// The old leader comes back at once, and the two that have the write after `ms`.
pub(crate) fn come_back(
    mut net: Net,
    old: Recovered,
    down: [(ServerId, Recovered); 2],
    written: Zxid,
    ms: u64,
) {
    net.refused.clear();
    net.start_with(LEADER, old);
    net.free_disk(LEADER);
    net.run_for(ms);
    net.propose();
    heal(&mut net);
    for (id, kept) in down {
        net.start_with(id, kept);
    }
    net.run_for(60_000);
    assert_all_have(&net, written);
}

#[test]
fn what_a_replaced_leader_gives_is_not_everything() {
    let (mut net, last, written) = is_served_by_a_replaced_leader();
    let old = is_committed_by_the_candidate(&mut net, last, written);
    are_down_meanwhile(net, old, written, 60_000);
}

/// The same, but server 1 is suspended meanwhile. When it wakes, a ping of the old leader still
/// waits for it.
#[test]
fn a_leader_does_not_serve_a_server_that_is_suspended() {
    let (mut net, last, written) = is_served_by_a_replaced_leader();
    net.stop_for(LOSER, 61_000);
    net.run_for(210);
    let old = is_committed_by_the_candidate(&mut net, last, written);
    are_down_meanwhile(net, old, written, 90_000);
}

/// The same, but the candidate loses its disk as well. Of five disks, three are intact, and one of
/// them has the write.
#[test]
fn a_server_without_its_disk_does_not_know_of_later_epochs() {
    let (mut net, last, written) = is_served_by_a_replaced_leader();
    let old = is_committed_by_the_candidate(&mut net, last, written);
    let kept = power_off(&mut net, OTHER);
    net.kill(CANDIDATE);
    net.refused.clear();
    net.start_with(LEADER, old);
    net.free_disk(LEADER);
    heal(&mut net);
    start_without_disk(&mut net, CANDIDATE);
    net.run_for(10_000);
    net.propose();
    net.start_with(OTHER, kept);
    net.run_for(90_000);
    assert_all_have(&net, written);
}

/// The candidate begins an epoch, and only server 1 hears of that. Then the candidate loses its
/// disk. Server 1 still waits for it, and says that it follows a leader of the epoch before. If its
/// disk is slow, it begins the epoch only after that.
fn waits_for_a_server_that_has_lost_its_disk(is_slow: bool) {
    let mut net = led_by_the_leader();
    let begun = peer(&net, LEADER).current_epoch().next();

    // From now on, the leader allows this server longer silences for a while.
    net.stop_for(OTHER, 1_000);
    net.run_for(1_200);
    if is_slow {
        net.block_disk(LOSER, 1_000_000);
        net.propose();
        net.run_for(5);
    }
    let three = [LOSER, OTHER, CANDIDATE];
    three.iter().for_each(|id| net.block_both(*id, LEADER));
    let promised = |net: &Net| peer(net, OTHER).accepted_epoch() == begun;
    assert!(net.run_until(net.now + 2_500, promised), "no promise");
    net.stall(CANDIDATE, OTHER, 20);
    net.run_for(5);
    assert_eq!(peer(&net, CANDIDATE).current_epoch(), begun);
    assert_eq!(peer(&net, LOSER).current_epoch() == begun, !is_slow);
    net.block_both(CANDIDATE, LOSER);
    net.kill(CANDIDATE);
    // The old leader can be reached again. Server 2 wants to follow it, but its first packets to
    // the quorum port are lost.
    net.heal(CANDIDATE, LOSER);
    net.heal(CANDIDATE, LEADER);
    net.heal(OTHER, LEADER);
    assert!(net.run_until(net.now + 300, |net| follows(net, OTHER, LEADER)));
    net.stall(OTHER, LEADER, 3_000);
    start_without_disk(&mut net, CANDIDATE);
    net.run_for(50);
    if is_slow {
        net.free_disk(LOSER);
    }
    net.propose();
    net.run_for(20);
    let written = net.committed();

    // The old leader's power fails for a while, and the network works again.
    assert!(net.run_until(net.now + 2_000, |net| net.is_looking(LOSER)));
    assert_eq!(peer(&net, LOSER).current_epoch(), begun);
    let kept = power_off(&mut net, LEADER);
    heal(&mut net);
    net.run_for(30_000);
    heal(&mut net);
    net.start_with(LEADER, kept);
    net.run_for(60_000);
    assert_all_have(&net, written);
}

#[test]
fn a_server_that_waits_for_its_leader_has_begun_a_later_epoch() {
    waits_for_a_server_that_has_lost_its_disk(false);
}

#[test]
fn a_server_that_waits_for_its_leader_will_begin_a_later_epoch() {
    waits_for_a_server_that_has_lost_its_disk(true);
}

/// The old leader is suspended soon after it has given everything to server 1. But its last pings
/// arrive over more than a minute, because the network is very slow.
#[test]
fn old_pings_do_not_prove_that_a_leader_has_a_quorum() {
    let (mut net, last, written) = is_served_by_a_replaced_leader();
    net.block_both(OTHER, LEADER);
    net.stop(CANDIDATE);
    let mut arrives = net.now;
    for gap in [
        1_100, 4_000, 9_000, 9_000, 9_000, 9_000, 9_000, 9_000, 9_000,
    ] {
        arrives += gap;
        net.stall(LEADER, LOSER, arrives - net.now);
        net.run_for(200);
    }
    net.stop(LEADER);
    net.block_both(LOYAL, LEADER);
    [OTHER, LOYAL].iter().for_each(|id| net.reset(*id, LEADER));
    // The candidate and server 2 commit the write. Both are down when server 1 may get its vote
    // back.
    net.resume(CANDIDATE);
    net.refused.insert((LOYAL, CANDIDATE));
    net.run_for(200);
    net.heal(CANDIDATE, OTHER);
    net.run_until(net.now + 3_000, |net| net.committed() >= written);
    assert_eq!(net.committed(), written, "not committed");
    net.run_for(5);
    let down = [CANDIDATE, OTHER].map(|id| (id, power_off(&mut net, id)));
    net.run_for(75_000);
    let mut old = power_off(&mut net, LEADER);
    old.last_zxid = last;
    net.heal(LOYAL, LEADER);
    come_back(net, old, down, written, 10_000);
}

/// The candidate has one promise too few when it is suspended. Server 1, which has given one, loses
/// its disk and gets its vote back. Then the candidate wakes for short moments, and reads of
/// another promise before it looks at its clock.
#[test]
fn a_candidate_that_was_suspended_gets_no_promise_too_late() {
    let mut net = led_by_the_leader();
    let epoch = peer(&net, LEADER).current_epoch();
    net.block_both(CANDIDATE, LEADER);
    net.run_for(4_000);
    chooses_an_epoch(&mut net, epoch.next());
    net.run_for(3);
    assert_eq!(peer(&net, LOSER).accepted_epoch(), epoch.next());
    net.stop(CANDIDATE);
    net.block_both(CANDIDATE, LOSER);
    net.kill(LOSER);
    start_without_disk(&mut net, LOSER);
    net.run_for(3_000);
    assert!(net.run_until(net.now + 70_000, |net| acknowledges(net, LOSER)));

    net.wake_to_read(CANDIDATE);
    votes_for_a_moment(&mut net, LOYAL, OTHER);
    net.heal(CANDIDATE, OTHER);
    changes_sides(&mut net, OTHER);
    net.run_for(50);
    let last = net.committed();
    net.propose();
    net.run_for(50);
    let written = net.committed();
    assert!(written > last, "the old leader has a quorum");
    // Now the old leader's power fails for a while, and everything else works again.
    let kept = power_off(&mut net, LEADER);
    net.resume(CANDIDATE);
    heal(&mut net);
    net.run_for(30_000);
    net.start_with(LEADER, kept);
    net.run_for(10_000);
    assert_all_have(&net, written);
}
