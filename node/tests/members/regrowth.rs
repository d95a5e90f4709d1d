//! An ensemble shrinks to one voter and grows again, in the operator's steps.

use std::time::Duration;

use node::storage::simulated::Keep;
use node_core::proto::client::Request;

use crate::ensemble::{Ensemble, Session, wait};
use crate::time::wait_at_most;

fn line(ensemble: &Ensemble, id: usize) -> String {
    let election = ensemble.election_address(id);
    let (_, port) = election.rsplit_once(':').unwrap();
    format!("server.{id}={}:{port}", ensemble.quorum_address(id))
}

fn set_list(ensemble: &Ensemble, id: usize, list: &str) {
    ensemble.list(id, &[], "0");
    ensemble.configure(id, &format!("{list}\n"));
}

/// Starts a server with the list that `--home` and the operator give to one outside the membership.
fn run_outside(ensemble: &mut Ensemble, id: usize) {
    let list = format!("{}\n{}:observer", line(ensemble, 1), line(ensemble, id));
    set_list(ensemble, id, &list);
    ensemble.run(id);
}

fn could_vote(ensemble: &Ensemble, id: usize) -> bool {
    let said = ensemble.ask(id, "srvr");
    (said.contains("Mode: follower") || said.contains("Mode: leader")) && !said.contains("History:")
}

fn change(joining: Option<String>, leaving: Option<String>) -> Request {
    Request::Reconfig {
        joining,
        leaving,
        new_members: None,
        from_config: -1,
    }
}

fn promotion(ensemble: &Ensemble, future: [usize; 2]) -> Request {
    let joining = future.map(|id| {
        let said = ensemble.ask(id, "conf");
        let port = said.lines().find_map(|it| it.strip_prefix("clientPort="));
        format!(
            "{}:participant;127.0.0.1:{}",
            line(ensemble, id),
            port.unwrap()
        )
    });
    change(Some(joining.join(",")), None)
}

/// Of the voters 1, 3 and 4, only server 1 is left. Server 3 is away and has not heard of that.
fn shrunk() -> Ensemble {
    let mut ensemble = Ensemble::prepared(5);
    (1..=5).for_each(|id| ensemble.configure(id, "standaloneEnabled=false\n"));
    let voters = [1, 3, 4];
    let list = voters.map(|id| line(&ensemble, id)).join("\n");
    for id in voters {
        set_list(&ensemble, id, &list);
        ensemble.run(id);
    }
    wait("all vote", || {
        voters.iter().all(|id| could_vote(&ensemble, *id))
    });
    ensemble.stop(3);
    wait("the others have left", || {
        // The leader may change meanwhile, so only the outcome counts.
        let _ = ensemble.client_of(1, Session::NEW).and_then(|mut client| {
            client.send(&change(None, Some("3,4".into())))?;
            client.answer()
        });
        let said = ensemble.ask(1, "conf");
        said.contains("server.1=") && !said.contains("server.4=")
    });
    ensemble
}

/// Server 1 proposes to promote servers 2 and 4. All three restart, and only server 1 lacks the
/// proposal, so it will lead alone. Before that, server 3 tells the other two of its old
/// membership, in which they do not need server 1.
#[test]
fn future_voters_that_restart_do_not_take_an_old_membership_from_a_former_voter() {
    let mut ensemble = shrunk();
    let future = [2, 4];
    run_outside(&mut ensemble, 2);
    wait("both follow", || {
        future.iter().all(|id| could_vote(&ensemble, *id))
    });
    let request = promotion(&ensemble, future);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/before").unwrap(), 0);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client.send(&request).unwrap();
    let has_it = |id: &usize| ensemble.ask(*id, "conf").contains("\nproposedVersion=");
    wait("both have the proposal", || future.iter().all(has_it));
    future.into_iter().for_each(|id| ensemble.stop(id));
    let ending = ensemble.tell_to_stop(1);
    ensemble.disk(1).crash(Keep::Nothing);
    let _ = ending.join().unwrap();

    future
        .into_iter()
        .for_each(|id| run_outside(&mut ensemble, id));
    ensemble.run(3);
    wait_at_most(Duration::from_secs(4), || ensemble.serves(4));
    let is_written = ensemble.serves(4) && ensemble.client(4).create("/after").unwrap() == 0;

    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let is_kept = ensemble.client(1).exists("/after").unwrap();
    assert_eq!(is_kept, is_written, "an acknowledged write is lost");
    // The operator promotes them once they report the leader's membership.
    let version = |id: usize| {
        let said = ensemble.ask(id, "conf");
        said.split_once("\nversion=").map(|(_, it)| it.to_owned())
    };
    let is_back = |id: &usize| could_vote(&ensemble, *id) && version(*id) == version(1);
    wait("both follow again", || future.iter().all(is_back));
}

/// The pods of servers 3 and 4 cannot be ended, so server 1 proposes to promote servers 2 and 5.
/// All restart, and only server 4 has the proposal. In the old membership of server 3 it could
/// lead, and commit the proposal without server 1.
#[test]
fn a_former_voter_that_restarts_does_not_commit_a_promotion_with_its_old_vote() {
    only_server_4_keeps_the_promotion(|ensemble| run_outside(ensemble, 4));
}

/// The same, but server 4 is a removed observer that had got the id of a former voter. An observer
/// starts from the operator's list, which is not rewritten when three voters become one.
#[test]
fn a_former_observer_with_an_old_list_does_not_commit_a_promotion() {
    only_server_4_keeps_the_promotion(|ensemble| {
        let voters = [1, 2, 5].map(|id| line(ensemble, id)).join("\n");
        let list = format!("{voters}\n{}:observer", line(ensemble, 4));
        set_list(ensemble, 4, &list);
        ensemble.configure(4, "peerType=observer\n");
        ensemble.run(4);
    });
}

fn only_server_4_keeps_the_promotion(restart_it: impl FnOnce(&mut Ensemble)) {
    let mut ensemble = shrunk();
    let future = [2, 5];
    for id in future {
        run_outside(&mut ensemble, id);
    }
    wait("all follow", || {
        [2, 4, 5].iter().all(|id| could_vote(&ensemble, *id))
    });
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/before").unwrap(), 0);
    for id in future {
        assert!(ensemble.client(id).exists("/before").unwrap());
    }
    let request = promotion(&ensemble, future);
    for id in [1, 2, 5] {
        ensemble.disk(id).set_faults(|faults| faults.hangs = true);
    }
    client.send(&request).unwrap();
    wait("server 4 has the proposal", || {
        ensemble.ask(4, "conf").contains("\nproposedVersion=")
    });
    ensemble.stop(4);
    for id in [1, 2, 5] {
        let ending = ensemble.tell_to_stop(id);
        ensemble.disk(id).crash(Keep::Nothing);
        let _ = ending.join().unwrap();
    }

    for id in future {
        run_outside(&mut ensemble, id);
    }
    restart_it(&mut ensemble);
    ensemble.run(3);
    let leader = || ensemble.leader().filter(|id| future.contains(id));
    wait_at_most(Duration::from_secs(5), || leader().is_some());
    let is_written = leader().is_some_and(|id| ensemble.client(id).create("/after").unwrap() == 0);

    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let is_kept = ensemble.client(1).exists("/after").unwrap();
    assert_eq!(is_kept, is_written, "an acknowledged write is lost");
    wait("both follow again", || {
        future.iter().all(|id| could_vote(&ensemble, *id))
    });
}
