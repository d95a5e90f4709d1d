//! The superuser's request for another leader.

use std::cell::RefCell;

use node_core::proto::client::{Request, Response};
use node_core::proto::code::ErrorCode;
use node_core::zxid::ServerId;

use crate::ensemble::{Client, wait};
use crate::readings::metric;
use crate::shipping::{ask, start, superuser};

fn move_to(client: &mut Client, to: usize) -> Result<Option<String>, ErrorCode> {
    let to = ServerId(to as i64);
    ask(client, &Request::MoveLeader { to }).map(|response| match response {
        Response::Refusal(why) => why,
        other => panic!("{other:?}"),
    })
}

#[test]
fn each_voter_leads_when_asked_and_all_count_that_as_planned() {
    const PLANNED: &str =
        r#"zookeeper_node_leader_changes_total{reason="handover",planned="true"}"#;
    let ensemble = start(3, "");
    let mut clients = [1, 2, 3].map(|id| ensemble.client(id));
    for round in 1..=3 {
        let old = ensemble.leader().unwrap();
        let (to, root) = (old % 3 + 1, RefCell::new(superuser(&ensemble, old)));
        // On a busy machine, the voter may be behind for a moment.
        wait("consent", || {
            move_to(&mut root.borrow_mut(), to) == Ok(None)
        });
        for id in 1..=3 {
            wait("a change", || {
                metric(&ensemble, id, PLANNED) == f64::from(round)
            });
        }
        assert_eq!(ensemble.leader(), Some(to));
        for (id, client) in clients.iter_mut().enumerate() {
            assert_eq!(client.create(&format!("/{round}-{id}")).unwrap(), 0);
        }
    }
}

#[test]
fn only_the_superuser_may_ask_and_learns_the_reason_for_a_refusal() {
    let mut ensemble = start(3, "");
    let leader = ensemble.leader().unwrap();
    let [up, down] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let refused = move_to(&mut ensemble.client(leader), up);
    assert_eq!(refused, Err(ErrorCode::NO_AUTH));
    ensemble.stop(down);
    let followers = || metric(&ensemble, leader, "synced_followers");
    wait("one follower", || followers() == 1.0);
    for (at, to, words) in [
        (leader, down, "is down"),
        (leader, 9, "server 9 is not a voter"),
        (up, up, "this server does not lead"),
    ] {
        let why = move_to(&mut superuser(&ensemble, at), to).unwrap().unwrap();
        assert!(why.contains(words), "{why}");
    }
    assert_eq!(ensemble.leader(), Some(leader));
}
