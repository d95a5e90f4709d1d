//! An ensemble grows as the operator does it: a server with an empty disk catches up, and then gets
//! a vote.

use node_core::peer::Recovered;
use node_core::peer::effect::Input;
use node_core::peer::history_state::HistoryState;

use crate::liveness::net::Net;
use crate::liveness::promises::peer;
use crate::liveness::reconfig::{observer, voter, write};
use crate::liveness::{FOUR, ONE, THREE, TWO};

/// Each flush takes 10 ms, and another write arrives in that time. So the disk never has the whole
/// history.
#[test]
fn a_new_server_catches_up_though_writes_never_pause() {
    for line in [observer(FOUR), voter(FOUR)] {
        let voters = [ONE, TWO, THREE];
        let mut net = Net::reconfigurable(4, &(voters.map(voter).concat() + &line));
        voters.into_iter().for_each(|id| net.start(id));
        assert!(net.run_until(3_000, |net| net.serving() == 3));
        let empty = Recovered {
            history_state: HistoryState::Lost,
            ..Recovered::default()
        };
        write(&mut net, THREE);
        net.run_for(100);
        net.block_disk(FOUR, 1_000_000);
        net.start_with(FOUR, empty);
        for _ in 0..1_000 {
            let batch = peer(&net, FOUR).last_logged();
            write(&mut net, THREE);
            net.run_for(10);
            net.step(FOUR, Input::Flushed(batch));
        }
        assert!(net.servers[&FOUR].serving, "{line} does not serve");
        assert_eq!(
            peer(&net, FOUR).history_state(),
            HistoryState::Whole,
            "{line}"
        );
    }
}
