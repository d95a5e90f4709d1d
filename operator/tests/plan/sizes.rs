//! Ensembles that grow and shrink.

use expect_test::expect;
use operator::membership::{Role, ServerId};
use operator::observed::{Instance, Trouble, TroubleKind, Unrecoverable};
use operator::plan::{Step, carry_out, next};
use operator::wanted::desired::desired;

use super::{at_rest, check, check_now, member, silence, valid};

#[test]
fn voters_grow_one_by_one() {
    check(
        "voters: {replicas: 3}, observers: {replicas: 1}",
        "voters: {replicas: 5}, observers: {replicas: 1}",
        expect![[r#"
            create member 5 as a future voter
            add member 5 to the ensemble as observer
            start member 5
            promote member 5 to voter
            create member 6 as a future voter
            add member 6 to the ensemble as observer
            start member 6
            promote member 6 to voter
        "#]],
    );
}

#[test]
fn a_single_voter_is_joined_by_two_that_follow_before_they_vote() {
    check(
        "voters: {replicas: 1}",
        "voters: {replicas: 3}",
        expect![[r#"
            create member 2 as a future voter
            create member 3 as a future voter
            start members 2 and 3
            promote members 2 and 3 to voters
        "#]],
    );
}

#[test]
fn voters_shrink_by_leaving_first_and_the_leader_stays() {
    check(
        "voters: {replicas: 3}",
        "voters: {replicas: 1}",
        expect![[r#"
            remove members 2 and 1 from the ensemble
            stop members 2 and 1
            delete the data of member 2
            delete the data of member 1
        "#]],
    );
}

#[test]
fn the_voter_that_stays_gets_a_new_template_before_the_others_leave() {
    check(
        "voters: {replicas: 3}",
        "voters: {replicas: 1}, config: {tickTime: 3000}",
        expect![[r#"
            restart member 1
            start member 1
            remove members 2 and 3 from the ensemble
            stop members 3 and 2
            delete the data of member 3
            delete the data of member 2
        "#]],
    );
}

#[test]
fn observers_come_and_go_without_touching_voters() {
    check(
        "observers: {replicas: 1}",
        "observers: {replicas: 3}",
        expect![[r#"
            create members 5 and 6 as observers
            add members 5 and 6 to the ensemble as observer
            start members 5 and 6
        "#]],
    );
    check(
        "observers: {replicas: 3}",
        "observers: {replicas: 1}",
        expect![[r#"
            remove members 6 and 5 from the ensemble
            stop members 6 and 5
            delete the data of members 6 and 5
        "#]],
    );
}

#[test]
fn observers_come_back_to_the_data_that_they_have_kept() {
    let keep = "storage: {whenScaledDown: Retain}";
    let mut world = at_rest(&valid(&format!("observers: {{replicas: 2}}, {keep}")));
    for observers in [0, 2] {
        let to = valid(&format!("observers: {{replicas: {observers}}}, {keep}"));
        carry_out(&to, &desired(&to), &mut world);
    }
    let ids = |retired: bool| -> Vec<u32> {
        let members = world.members.iter();
        let members = members.filter(|(_, it)| it.retired == retired);
        members.map(|(id, _)| id.0).collect()
    };
    assert_eq!((ids(true), ids(false)), (vec![], vec![1, 2, 3, 4, 5]));
}

#[test]
fn no_voter_is_added_while_one_is_away() {
    check_now(
        "voters: {replicas: 3}",
        "voters: {replicas: 5}",
        silence(1),
        expect![[r#"
            cannot create member 4 as a future voter yet: member 1 is not serving
              then create member 4 as a future voter
              then add member 4 to the ensemble as observer
              then start member 4
              then promote member 4 to voter
              then create member 5 as a future voter
              then add member 5 to the ensemble as observer
              then start member 5
              then promote member 5 to voter
        "#]],
    );
}

#[test]
fn a_voter_that_is_away_is_the_first_to_leave() {
    check_now(
        "voters: {replicas: 5}",
        "voters: {replicas: 3}",
        silence(2),
        expect![[r#"
        remove member 2 from the ensemble
          then stop member 2
          then delete the data of member 2
          then remove member 4 from the ensemble
          then stop member 4
          then delete the data of member 4
    "#]],
    );
}

#[test]
fn nobody_leaves_when_the_rest_is_no_quorum() {
    check_now(
        "voters: {replicas: 3}",
        "voters: {replicas: 1}",
        |world| {
            silence(1)(world);
            silence(2)(world);
        },
        expect![[r#"
            cannot remove members 2 and 1 from the ensemble yet: 1 voter is healthy and a quorum needs 2, so none can be spared
              then remove members 2 and 1 from the ensemble
              then stop members 2 and 1
              then delete the data of member 2
              then delete the data of member 1
        "#]],
    );
}

/// If all three restart just when a single voter has proposed to promote two others, it needs the
/// promise of one of them. The promise of a server without a disk never counts.
#[test]
fn future_voters_keep_their_data_though_observers_do_not() {
    for key in ["syncEnabled", "observer.syncEnabled"] {
        let desired = desired(&valid(&format!("config: {{{key}: false}}")));
        assert_eq!(desired.observer.keys[key], "false");
        assert_eq!(desired.voter.keys.get(key), None);
    }
}

/// The leader's kubelet has died. Its server still answers, but Services send it no clients, and
/// its pod will be evicted.
#[test]
fn the_only_copy_is_not_left_on_a_node_that_is_not_ready() {
    let mut world = at_rest(&valid(""));
    let leader = member(&mut world, 3);
    leader.pod.ready = Some(false);
    leader.trouble = Some(Trouble {
        kind: TroubleKind::Node,
        words: "its node n3 is not ready".into(),
    });
    let to = valid("voters: {replicas: 1}");
    let plan = next(&to, &desired(&to), &world).to_string();
    assert_eq!(plan, "remove members 3 and 2 from the ensemble");
}

/// The claims of members 1 and 2 come back from a backup of the time when there were three voters.
/// In the membership on their disks they are a quorum. If member 3 died as they start, they would
/// go on without all writes since the backup.
#[test]
fn copies_of_former_voters_do_not_join_a_single_voter() {
    let (three, one) = (valid(""), valid("voters: {replicas: 1}"));
    let mut world = at_rest(&three);
    let backup = (*world.members).clone();
    carry_out(&one, &desired(&one), &mut world);
    for (id, mut copy) in backup.into_iter().take(2) {
        (copy.instance, copy.answer, copy.restored) = (Instance::Stopped, None, true);
        world.members.insert(id, copy);
    }
    carry_out(&three, &desired(&three), &mut world);
    for id in [1, 2] {
        assert_eq!(member(&mut world, id).instance, Instance::Stopped);
    }
    assert!(next(&three, &desired(&three), &world).at_rest());
}

/// A member has too little CPU to keep up, and the manifest now gives it more. Member 4 is a future
/// voter.
#[test]
fn a_new_template_reaches_the_lagging_member_that_growth_waits_for() {
    let to = valid("voters: {replicas: 5}, config: {tickTime: 3000}");
    for (future, slow) in [(0, 1), (1, 1), (1, 4)] {
        let mut world = at_rest(&valid(&format!("observers: {{replicas: {future}}}")));
        for (id, member) in &mut world.members {
            member.role = Role::Voter;
            if id.0 != slow {
                member.answer.as_mut().unwrap().zxid += 20_000;
            }
        }
        let plan = next(&to, &desired(&to), &world);
        assert_eq!(plan.to_string(), format!("restart member {slow}"));
        silence(2)(&mut world);
        assert_eq!(next(&to, &desired(&to), &world).next, None);
    }
}

/// The ensemble has grown since the backup, and a minority of its voters get their old disks back.
/// In the membership on those disks they are a quorum. They would elect a second leader, without
/// all writes since the backup.
#[test]
fn copies_from_before_the_ensemble_grew_are_not_started() {
    for (from, to, copies) in [(1, 3, 1), (3, 5, 2)] {
        let mut world = at_rest(&valid(&format!("voters: {{replicas: {from}}}")));
        let to = valid(&format!("voters: {{replicas: {to}}}"));
        carry_out(&to, &desired(&to), &mut world);
        for id in 1..=copies {
            let copy = member(&mut world, id);
            (copy.instance, copy.answer, copy.restored) = (Instance::Stopped, None, true);
        }
        carry_out(&to, &desired(&to), &mut world);
        for id in 1..=copies {
            assert_eq!(member(&mut world, id).instance, Instance::Stopped);
        }
        assert!(next(&to, &desired(&to), &world).at_rest());
    }
}

/// Five voters in three places survive the loss of any place. So must the three that stay.
#[test]
fn the_voters_that_stay_do_not_share_a_node_or_a_zone() {
    let place = |id: u32| ["a", "b", "c", "a", "b"][id as usize - 1];
    for has_zones in [false, true] {
        let mut world = at_rest(&valid("voters: {replicas: 5}"));
        for (id, member) in &mut world.members {
            let place = Some(place(id.0).to_owned());
            (member.pod.zone, member.pod.node) = match has_zones {
                true => (place, Some(format!("n{id}"))),
                false => (None, place),
            };
        }
        let to = valid("");
        carry_out(&to, &desired(&to), &mut world);
        let mut places: Vec<&str> = world.members.keys().map(|id| place(id.0)).collect();
        places.sort_unstable();
        assert_eq!(places, ["a", "b", "c"]);
    }
}

/// A single voter grows to three again, and the cluster refuses the new pods. Their claims are
/// replaced by copies from the time of three voters, and the template is corrected. In the
/// membership on their disks the copies are a quorum.
#[test]
fn copies_whose_pods_were_refused_do_not_join_a_single_voter() {
    let one = valid("voters: {replicas: 1}");
    let mut world = at_rest(&valid(""));
    let backup = (*world.members).clone();
    carry_out(&one, &desired(&one), &mut world);
    for (id, mut copy) in backup.into_iter().take(2) {
        (copy.instance, copy.answer, copy.restored) = (Instance::Failed, None, true);
        world.members.insert(id, copy);
    }
    let to = valid("config: {tickTime: 3000}");
    let step = next(&to, &desired(&to), &world).next;
    assert!(matches!(step, Some(Step::Retire { .. })), "{step:?}");
}

/// Member 4 was an observer at the time of the backup, and the restored claim says so. By now its
/// id is a voter's. The copy would vote, without the writes that this voter has acknowledged.
#[test]
fn the_copy_of_an_observer_does_not_take_the_place_of_a_voter() {
    let (three, five) = (valid(""), valid("voters: {replicas: 5}"));
    let mut world = at_rest(&valid("observers: {replicas: 1}"));
    let mut copy = member(&mut world, 4).clone();
    carry_out(&three, &desired(&three), &mut world);
    carry_out(&five, &desired(&five), &mut world);
    (copy.instance, copy.answer, copy.restored) = (Instance::Stopped, None, true);
    world.members.insert(ServerId(4), copy);
    let steps = carry_out(&five, &desired(&five), &mut world);
    assert_eq!(steps[0].to_string(), "remove member 4 from the ensemble");
    assert!(next(&five, &desired(&five), &world).at_rest());
}

/// Member 2 was lost with its node and its claim. The new member 2 finds no room, so the manifest
/// gives up the observers.
#[test]
fn observers_leave_while_a_future_voter_waits_for_their_room() {
    let (from, to) = (valid("observers: {replicas: 2}"), valid(""));
    let mut world = at_rest(&from);
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.get_mut(&ServerId(2)).unwrap().role = Role::Observer;
    let pending = member(&mut world, 2);
    (pending.instance, pending.answer) = (Instance::Failed, None);
    pending.trouble = Some(Trouble {
        kind: TroubleKind::Scheduling,
        words: "no node has enough memory".into(),
    });
    let said = |to, world: &_| next(to, &desired(to), world).to_string();
    assert!(said(&from, &world).starts_with("waiting for member 2"));
    assert_eq!(
        said(&to, &world),
        "remove members 5 and 4 from the ensemble"
    );
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 <= 3);
    assert_eq!(said(&to, &world), "stop members 5 and 4");
}

/// The node of member 2 is lost for good, and the claim of member 1 is deleted, by force or not.
/// Member 1 still serves, and cannot be spared until member 2 has left. The manifest asks for two
/// voters less.
#[test]
fn a_dead_voter_leaves_before_one_that_serves_without_a_claim() {
    let to = valid("");
    let plans = [false, true].map(|by_force| {
        let mut world = at_rest(&valid("voters: {replicas: 5}"));
        silence(2)(&mut world);
        let doomed = member(&mut world, 1);
        (doomed.retired, doomed.replaced) = (by_force, by_force);
        doomed.unrecoverable = (!by_force).then_some(Unrecoverable::VolumeDeleted);
        next(&to, &desired(&to), &world).to_string()
    });
    assert_eq!(plans, ["remove member 2 from the ensemble"; 2]);
}
