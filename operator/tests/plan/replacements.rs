//! Members whose data is lost or damaged, and the members that replace them.

use expect_test::expect;
use operator::membership::ServerId;
use operator::observed::{Instance, Observed, Unrecoverable, VolumeRequest};
use operator::plan::{carry_out, next};
use operator::wanted::desired::desired;

use super::{at_rest, check_now, member, silence, valid};

fn condemn(id: u32) -> impl FnOnce(&mut Observed) {
    move |world| {
        let member = member(world, id);
        member.unrecoverable = Some(Unrecoverable::StorageDamaged);
        member.answer = None;
        member.instance = Instance::Failed;
    }
}

#[test]
fn a_member_whose_data_is_lost_is_replaced() {
    check_now(
        "voters: {replicas: 3}",
        "voters: {replicas: 3}",
        |world| {
            world.members.remove(&ServerId(2));
        },
        expect![[r#"
            remove member 2 from the ensemble
              then create member 2 as a future voter
              then add member 2 to the ensemble as observer
              then start member 2
              then promote member 2 to voter
        "#]],
    );
}

#[test]
fn a_damaged_member_is_replaced_by_one_of_another_id() {
    check_now(
        "",
        "",
        condemn(2),
        expect![[r#"
            replace member 2: its data is damaged
              then remove member 2 from the ensemble
              then create member 4 as a future voter
              then add member 4 to the ensemble as observer
              then start member 4
              then promote member 4 to voter
              then delete the data of member 2
        "#]],
    );
    check_now(
        "observers: {replicas: 1}",
        "observers: {replicas: 1}",
        condemn(4),
        expect![[r#"
            replace member 4: its data is damaged
              then remove member 4 from the ensemble
              then create member 5 as an observer
              then add member 5 to the ensemble as observer
              then start member 5
              then delete the data of member 4
        "#]],
    );
    let retain = "storage: {whenScaledDown: Retain}";
    check_now(
        retain,
        retain,
        condemn(2),
        expect![[r#"
            replace member 2: its data is damaged
              then remove member 2 from the ensemble
              then create member 4 as a future voter
              then add member 4 to the ensemble as observer
              then start member 4
              then promote member 4 to voter
        "#]],
    );
}

#[test]
fn nobody_is_replaced_without_a_quorum_of_the_others() {
    let two = |world: &mut Observed| {
        silence(1)(world);
        condemn(2)(world);
    };
    check_now(
        "",
        "",
        two,
        expect![[r#"
            waiting for member 1 to become ready
              then replace member 2: its data is damaged
              then remove member 2 from the ensemble
              then create member 4 as a future voter
              then add member 4 to the ensemble as observer
              then start member 4
              then promote member 4 to voter
              then delete the data of member 2
        "#]],
    );
    check_now(
        "",
        "repair: {replaceDamaged: false}",
        condemn(2),
        expect![[r#"
            member 2 needs help: its data is damaged, and spec.repair.replaceDamaged is false
        "#]],
    );
}

#[test]
fn the_only_copy_of_the_data_is_never_given_up() {
    let one = "voters: {replicas: 1}";
    // Its volume is being deleted, but it still serves.
    let going = |world: &mut Observed| {
        member(world, 1).unrecoverable = Some(Unrecoverable::VolumeDeleted);
    };
    check_now(
        one,
        one,
        going,
        expect![[r#"
        member 1 needs help: its volume was deleted, and it has the only copy of the data: raise spec.voters.replicas while it still serves, or restore a backup
    "#]],
    );
    check_now(
        one,
        "voters: {replicas: 1}, config: {tickTime: 3000}",
        going,
        expect![[r#"
            member 1 needs help: its volume was deleted, and it has the only copy of the data: raise spec.voters.replicas while it still serves, or restore a backup
        "#]],
    );
    check_now(
        one,
        "voters: {replicas: 3}",
        going,
        expect![[r#"
            create member 2 as a future voter
              then create member 3 as a future voter
              then start members 2 and 3
              then promote members 2 and 3 to voters
              then replace member 1: its volume was deleted
              then remove member 1 from the ensemble
              then stop member 1
              then create member 4 as a future voter
              then add member 4 to the ensemble as observer
              then start member 4
              then promote member 4 to voter
              then delete the data of member 1
        "#]],
    );
}

#[test]
fn two_damaged_members_of_five_are_replaced_one_after_the_other() {
    let two = |world: &mut Observed| {
        condemn(2)(world);
        condemn(4)(world);
    };
    check_now(
        "voters: {replicas: 5}",
        "voters: {replicas: 5}",
        two,
        expect![[r#"
            replace member 2: its data is damaged
              then remove member 2 from the ensemble
              then replace member 4: its data is damaged
              then remove member 4 from the ensemble
              then create member 6 as a future voter
              then add member 6 to the ensemble as observer
              then start member 6
              then promote member 6 to voter
              then create member 7 as a future voter
              then add member 7 to the ensemble as observer
              then start member 7
              then promote member 7 to voter
              then delete the data of member 2
        "#]],
    );
}

/// Member 1 is written off but still serves, so it cannot be spared while member 2 is down. Member
/// 2 must go first.
#[test]
fn a_voter_that_is_lost_during_a_replacement_is_replaced_too() {
    for voters in [3, 5] {
        let to = valid(&format!("voters: {{replicas: {voters}}}"));
        let mut world = at_rest(&to);
        let first = member(&mut world, 1);
        (first.retired, first.replaced) = (true, true);
        condemn(2)(&mut world);
        carry_out(&to, &desired(&to), &mut world);
        let plan = next(&to, &desired(&to), &world);
        assert!(plan.at_rest(), "{voters} voters: {plan}");
    }
}

/// Member 2 was damaged during a rollout and has left. A quota refuses the claim of its
/// replacement.
#[test]
fn the_two_voters_that_wait_for_a_replacement_are_not_restarted() {
    let to = valid("config: {tickTime: 3000}");
    let said = |world: &Observed| next(&to, &desired(&to), world).to_string();
    let mut world = at_rest(&valid(""));
    let old = member(&mut world, 2);
    (old.retired, old.replaced) = (true, true);
    (old.instance, old.answer) = (Instance::Stopped, None);
    let committed = world.committed.as_mut().unwrap();
    committed.servers.remove(&ServerId(2));
    world.volume_refused = Some(VolumeRequest::Create);
    assert_eq!(said(&world), "delete the data of member 2");
    world.members.remove(&ServerId(2));
    assert_eq!(said(&world), "create member 2 as a future voter");
}

/// All claims were deleted by force. The pods still serve, and each takes its copy of the data with
/// it when it ends.
#[test]
fn voters_without_claims_hand_their_data_to_new_ones() {
    let to = valid("");
    for from in ["voters: {replicas: 3}", "voters: {replicas: 1}"] {
        let mut world = at_rest(&valid(from));
        for member in world.members.values_mut() {
            (member.retired, member.replaced) = (true, true);
        }
        carry_out(&to, &desired(&to), &mut world);
        let plan = next(&to, &desired(&to), &world);
        assert!(plan.at_rest(), "{from}: {plan}");
    }
}

/// Members 1 and 2 have just left, and the claim of member 3 is deleted. Its data ends with its
/// pod.
#[test]
fn the_last_copies_on_lasting_volumes_are_not_deleted() {
    let to = valid("voters: {replicas: 1}");
    let kept = [false, true].map(|were_replaced| {
        let mut world = at_rest(&valid(""));
        let servers = &mut world.committed.as_mut().unwrap().servers;
        servers.retain(|id, _| id.0 == 3);
        for id in 1..=2 {
            let gone = member(&mut world, id);
            (gone.retired, gone.replaced) = (were_replaced, were_replaced);
        }
        member(&mut world, 3).unrecoverable = Some(Unrecoverable::VolumeDeleted);
        carry_out(&to, &desired(&to), &mut world);
        let kept = world.members.len();
        // The plan names a fix, and it works.
        let plan = next(&to, &desired(&to), &world).to_string();
        assert!(plan.contains("raise spec.voters.replicas"), "{plan}");
        let more = valid("");
        carry_out(&more, &desired(&more), &mut world);
        assert!(next(&more, &desired(&more), &world).at_rest());
        kept
    });
    assert_eq!(kept, [3, 3]);
}

/// Leader 5 proposes to remove member 4 just as the node of member 1 fails and the disk of member 2
/// hangs. It goes on leading, but writes wait for one of the two. If member 1 were written off, it
/// could neither be removed nor be started again.
#[test]
fn a_voter_that_a_removal_in_flight_needs_is_not_written_off() {
    let to = valid("repair: {afterNodeLost: 10m}");
    let said = |world: &Observed| next(&to, &desired(&to), world).to_string();
    let mut world = at_rest(&valid("voters: {replicas: 5}"));
    assert_eq!(said(&world), "remove member 4 from the ensemble");
    member(&mut world, 5).answer.as_mut().unwrap().proposes = true;
    member(&mut world, 2).answer.as_mut().unwrap().disk_blocked = true;
    let away = member(&mut world, 1);
    (away.instance, away.answer) = (Instance::Stopping, None);
    away.unrecoverable = Some(Unrecoverable::NodeLost("its node n1".into()));
    let is_written_off = said(&world).starts_with("replace member 1");
    // The node is back, and its kubelet ends the evicted pod.
    let back = member(&mut world, 1);
    (back.retired, back.replaced) = (is_written_off, is_written_off);
    (back.instance, back.unrecoverable) = (Instance::Stopped, None);
    assert_eq!(said(&world), "start member 1");
}
