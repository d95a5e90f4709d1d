//! Servers tell what an operator must know before it changes the membership.

use node_core::proto::client::Request;
use zoo::answers::Srvr;

use crate::ensemble::{Ensemble, wait};

#[test]
fn a_new_observer_says_that_it_could_not_vote_yet() {
    let mut ensemble = Ensemble::prepared(4);
    for id in 1..=4 {
        // The last line is that of server 4.
        ensemble.edit(id, |text| format!("{}:observer\n", text.trim_end()));
    }
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    let votes = |id| !ensemble.ask(id, "srvr").contains("Mode: observer") && ensemble.serves(id);
    wait("all three vote", || (1..=3).all(votes));
    let leader = ensemble.leader().unwrap();
    assert_eq!(ensemble.client(leader).create("/before").unwrap(), 0);
    // The observer cannot ask this voter.
    ensemble.stop(leader % 3 + 1);
    ensemble.run(4);
    ensemble.wait_until_serving(4);
    let said = ensemble.ask(4, "srvr");
    assert!(said.contains("\nHistory: unconfirmed\n"), "{said}");
    assert!(!ensemble.ask(leader, "srvr").contains("History:"));
    assert!(!Srvr(&said).lacks_vote(), "an observer is ready: {said}");
}

#[test]
fn an_empty_voter_says_that_it_has_no_vote_yet() {
    let mut ensemble = Ensemble::prepared(5);
    for id in 1..=3 {
        ensemble.declare_new(id);
        ensemble.run(id);
    }
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    assert_eq!(ensemble.client(1).create("/before").unwrap(), 0);
    // It cannot ask server 5.
    ensemble.run(4);
    ensemble.wait_until_serving(4);
    let lacks_vote = |ensemble: &Ensemble| Srvr(&ensemble.ask(4, "srvr")).lacks_vote();
    assert!(lacks_vote(&ensemble));
    ensemble.run(5);
    wait("it votes", || ensemble.serves(4) && !lacks_vote(&ensemble));
}

#[test]
fn learners_report_a_new_epoch_before_anything_is_written_in_it() {
    let mut ensemble = Ensemble::prepared(4);
    for id in 1..=4 {
        ensemble.edit(id, |text| format!("{}:observer\n", text.trim_end()));
        ensemble.run(id);
    }
    (1..=4).for_each(|id| ensemble.wait_until_serving(id));
    wait("all report the epoch of the leader's zxid", || {
        let leader = ensemble.leader();
        let zxid = leader.and_then(|id| Srvr(&ensemble.ask(id, "srvr")).zxid());
        let epoch = |id| Srvr(&ensemble.ask(id, "srvr")).epoch();
        zxid.is_some_and(|zxid| (1..=4).all(|id| epoch(id) == Some(zxid >> 32)))
    });
}

#[test]
fn a_leader_says_that_it_has_proposed_another_membership() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    wait("both others follow", || {
        ensemble
            .ask(leader, "mntr")
            .contains("zk_synced_followers\t2")
    });
    let mut client = ensemble.client(leader);
    let proposes = || ensemble.ask(leader, "conf").contains("\nproposedVersion=");
    assert!(!proposes());
    for id in (1..=3).filter(|id| *id != leader) {
        ensemble.disk(id).set_faults(|faults| faults.hangs = true);
    }
    let change = Request::Reconfig {
        joining: None,
        leaving: Some((leader % 3 + 1).to_string()),
        new_members: None,
        from_config: -1,
    };
    client.send(&change).unwrap();
    wait("it says so, or gives up", || {
        proposes() || !ensemble.serves(leader)
    });
    assert!(proposes());
}
