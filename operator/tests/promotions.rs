//! The planner around a promotion, with answers in the members' own words.
//! `node/tests/members/membership.rs` checks that servers say them.

use operator::contact::Contact;
use operator::membership::{Role, ServerId};
use operator::observed::query::ask;
use operator::observed::{Instance, Observed};
use operator::plan::next;
use operator::wanted::desired::desired;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::demo::{at_rest, valid};

async fn answer(listener: TcpListener, srvr: &str, conf: &str) {
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut word = [0; 5];
        stream.read_exact(&mut word).await.unwrap();
        let text = if &word == b"srvr\n" { srvr } else { conf };
        stream.write_all(text.as_bytes()).await.unwrap();
    }
}

/// Queries a member that has caught up, and has these lines in its answers.
async fn hear(world: &mut Observed, id: u32, srvr: &str, conf: &str) {
    let committed = world.committed.as_ref().unwrap();
    let (servers, version) = (committed.lines().join("\n"), committed.version);
    let srvr = format!("Zxid: 0x100000000\n{srvr}");
    let conf = format!("serverId={id}\n{conf}membership: \n{servers}\nversion={version:x}");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let contact = Contact::plain(&listener.local_addr().unwrap().to_string());
    let report = tokio::select! {
        report = ask(&contact) => report,
        () = answer(listener, &srvr, &conf) => None,
    };
    world.members.get_mut(&ServerId(id)).unwrap().answer = Some(report.unwrap().answer);
}

/// The plan when the manifest asks for `to`.
fn said(world: &Observed, to: &str) -> String {
    let to = valid(to);
    next(&to, &desired(&to), world).to_string()
}

/// A quorum would need three votes, and there would be only three. The death of any old voter would
/// end the service.
#[tokio::test]
async fn an_observer_that_could_not_vote_is_not_promoted() {
    let to = "voters: {replicas: 5}";
    let mut world = at_rest(&valid("observers: {replicas: 1}"));
    world.members.get_mut(&ServerId(4)).unwrap().role = Role::Voter;
    hear(&mut world, 4, "Mode: observer\nHistory: unconfirmed\n", "").await;
    let waits = "waiting for member 4 to catch up before it can vote";
    assert_eq!(said(&world, to), waits);
    hear(&mut world, 4, "Mode: observer\n", "").await;
    assert_eq!(said(&world, to), "promote member 4 to voter");
}

/// Servers outside the membership follow even if they could not vote. Once member 3 had proposed to
/// promote them it could not lead without them, and they need a leader to get their votes.
#[tokio::test]
async fn followers_that_could_not_vote_do_not_join_a_single_voter() {
    let mut world = at_rest(&valid(""));
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 == 3);
    for id in 1..=2 {
        hear(&mut world, id, "Mode: follower\nHistory: unconfirmed\n", "").await;
    }
    for id in 1..=2 {
        let waits = format!("waiting for member {id} to catch up before it can vote");
        assert_eq!(said(&world, ""), waits);
        hear(&mut world, id, "Mode: follower\n", "").await;
    }
    assert_eq!(said(&world, ""), "promote members 1 and 2 to voters");
}

/// Member 1 has proposed to promote the others, whose disks are slow, and the manifest asks for one
/// voter again. From now on member 1 cannot lead without one of them.
#[tokio::test]
async fn members_whose_promotion_is_in_flight_are_neither_stopped_nor_deleted() {
    let to = valid("voters: {replicas: 1}");
    let step = |world: &Observed| next(&to, &desired(&to), world).next;
    let mut world = at_rest(&valid(""));
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 == 1);
    hear(&mut world, 3, "Mode: follower\n", "").await;
    hear(
        &mut world,
        1,
        "Mode: leader\n",
        "proposedVersion=100000001\n",
    )
    .await;
    assert_eq!(step(&world), None);
    for (id, instance) in [(2, Instance::Stopped), (3, Instance::Stopping)] {
        let member = world.members.get_mut(&ServerId(id)).unwrap();
        (member.instance, member.answer) = (instance, None);
    }
    assert_eq!(step(&world).unwrap().to_string(), "start member 2");
    // Without the proposal they may go.
    hear(&mut world, 1, "Mode: leader\n", "").await;
    assert_eq!(
        step(&world).unwrap().to_string(),
        "delete the data of member 2"
    );
}

/// Member 3 has proposed to promote the others. The disk of member 1 hangs and member 2 has died,
/// so writes wait, and the change of the manifest is taken back. Member 3 goes on leading, because
/// member 1 answers its pings.
#[tokio::test]
async fn a_member_that_a_promotion_in_flight_needs_is_started_again() {
    let mut world = at_rest(&valid(""));
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 == 3);
    let proposal = "proposedVersion=100000001\n";
    hear(&mut world, 3, "Mode: leader\n", proposal).await;
    let blocked = world.members.get_mut(&ServerId(1)).unwrap();
    blocked.answer.as_mut().unwrap().disk_blocked = true;
    let dead = world.members.get_mut(&ServerId(2)).unwrap();
    (dead.instance, dead.answer) = (Instance::Stopped, None);
    assert_eq!(said(&world, "voters: {replicas: 1}"), "start member 2");
}

/// A rollout has reached all but member 3, which has proposed to be the only voter. The manifest
/// asks for three again. The others cannot elect a leader without member 3 once they have that
/// proposal.
#[tokio::test]
async fn no_voter_is_restarted_while_a_removal_is_in_flight() {
    let mut world = at_rest(&valid(""));
    world.members.get_mut(&ServerId(3)).unwrap().template_hash = None;
    let proposal = "proposedVersion=100000001\n";
    hear(&mut world, 3, "Mode: leader\n", proposal).await;
    let waits = "cannot restart member 3 yet: a change of the membership is in flight";
    assert_eq!(said(&world, ""), waits);
    hear(&mut world, 3, "Mode: leader\n", "").await;
    assert_eq!(said(&world, ""), "restart member 3");
}

/// The Secret was lost, so member 1 was restarted with a new password. It has passed on the removal
/// of member 4 and crashed, and the disk of member 3 is slow. The proposed quorum needs all of
/// members 2, 3 and 5.
#[tokio::test]
async fn no_voter_is_restarted_for_the_password_while_a_removal_is_in_flight() {
    let mut world = at_rest(&valid("voters: {replicas: 5}"));
    assert!(said(&world, "").starts_with("remove member 4"));
    for (id, member) in &mut world.members {
        member.old_password = id.0 != 1;
    }
    let dead = world.members.get_mut(&ServerId(1)).unwrap();
    (dead.instance, dead.answer) = (Instance::Failed, None);
    let proposal = "proposedVersion=100000001\n";
    hear(&mut world, 5, "Mode: leader\n", proposal).await;
    let plan = said(&world, "");
    assert!(!plan.starts_with("restart"), "{plan}");
    hear(&mut world, 5, "Mode: leader\n", "").await;
    assert_eq!(said(&world, ""), "restart member 2");
}
