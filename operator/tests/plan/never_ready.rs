//! A template with a wrong startup probe. Its members say that they serve, but they are never
//! ready, and the kubelet kills them again and again. No quorum may come to rely on them.

use operator::observed::{Instance, Observed, State};

use crate::plan::member;
use crate::plan::unheard::{
    CHANGED, NO_STEP, answer, at_rest, before_promotion, seems_failed, step,
};

/// Gives these members the wrong template. The others have been seen serving since it was asked
/// for.
fn updated(mut world: Observed, ids: &[u32]) -> Observed {
    for (id, it) in &mut world.members {
        if ids.contains(&id.0) {
            *it = at_rest(CHANGED).members[id].clone();
            it.pod.ready = Some(false);
        } else {
            it.served_outdated_at = Some(0);
        }
    }
    world
}

#[test]
fn a_voter_that_is_sick_for_a_moment_does_not_get_the_template() {
    let mut worlds = [(); 4].map(|()| updated(at_rest(""), &[1]));
    let [stalls, lags, rejoins, is_back] = &mut worlds;
    answer(stalls, 2).disk_blocked = true;
    answer(lags, 1).zxid += 20_000;
    answer(lags, 3).zxid += 20_000;
    // Its container was restarted. It looks for the leader, and then follows before the kubelet
    // says so.
    answer(rejoins, 2).state = State::NotServing;
    for world in [rejoins, is_back] {
        let pod = &mut member(world, 2).pod;
        (pod.ready, pod.is_joining) = (Some(false), true);
    }
    assert_eq!(worlds.each_ref().map(|it| step(it, CHANGED)), [NO_STEP; 4]);
    for world in &mut worlds {
        member(world, 1).pod.ready = Some(true);
        assert_eq!(step(world, CHANGED), "restart member 2");
    }
}

#[test]
fn a_voter_that_has_crashed_keeps_its_pod() {
    let mut world = updated(at_rest(""), &[1]);
    seems_failed(&mut world, 2);
    assert_eq!(step(&world, CHANGED), NO_STEP);
    member(&mut world, 1).pod.ready = Some(true);
    assert_eq!(step(&world, CHANGED), "start member 2");
}

#[test]
fn the_ensemble_does_not_shrink_to_one_voter_that_would_get_the_template() {
    let mut world = updated(at_rest(""), &[1]);
    let to = format!("voters: {{replicas: 1}}, {CHANGED}");
    assert_eq!(step(&world, &to), NO_STEP);
    member(&mut world, 1).pod.ready = Some(true);
    assert!(step(&world, &to).starts_with("remove members"));
}

#[test]
fn a_single_voter_does_not_come_to_need_members_that_have_the_template() {
    // One edit asks for three voters and brings the probe.
    let mut world = updated(before_promotion(), &[1, 2]);
    assert_eq!(step(&world, CHANGED), NO_STEP);
    // The probe is taken back.
    member(&mut world, 3).served_outdated_at = None;
    for id in 1..=2 {
        assert_eq!(step(&world, ""), format!("restart member {id}"));
        member(&mut world, id).instance = Instance::Stopped;
        assert_eq!(step(&world, ""), format!("start member {id}"));
        *member(&mut world, id) = member(&mut at_rest(""), id).clone();
    }
    assert_eq!(step(&world, ""), "promote members 1 and 2 to voters");
}
