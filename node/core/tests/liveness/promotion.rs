//! A server that has only just joined gets a vote, and another one dies meanwhile.

use crate::liveness::net::Net;
use crate::liveness::promises::start_without_disk;
use crate::liveness::reconfig::{observer, reconfigure, voter, write};
use crate::liveness::{FOUR, ONE, THREE, TWO};

/// The next leader needs the promise of server 4, which may not know yet that it is to vote.
#[test]
fn a_new_voter_helps_to_elect_a_leader_at_once() {
    let voters = [ONE, TWO, THREE].map(voter).concat();
    for victim in [ONE, THREE, FOUR] {
        for after_ms in [0, 1, 2, 3, 5, 10, 50] {
            let mut net = Net::reconfigurable(4, &(voters.clone() + &observer(FOUR)));
            [ONE, TWO, THREE].into_iter().for_each(|id| net.start(id));
            net.run_for(3_000);
            write(&mut net, THREE);
            start_without_disk(&mut net, FOUR);
            net.run_for(2_000);
            reconfigure(&mut net, THREE, &(voters.clone() + &voter(FOUR)));
            net.run_for(after_ms);
            net.kill(victim);
            net.run_for(100);
            let is_led = net.run_until(net.now + 5_000, |net| net.leader().is_some());
            assert!(is_led, "server {victim} dies after {after_ms} ms");
        }
    }
}
