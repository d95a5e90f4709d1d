//! Faults while the ensemble shrinks.

use operator::membership::ServerId;
use operator::plan::Step;
use serde_json::json;

use super::api_model::World;
use super::losses::delete_claim;
use super::model::run;
use super::scenarios::{delete_pod, observers, someone, spec, voters};
use super::setup::{ensemble, lose_voter};
use super::sim::Sim;

/// The claim of one follower is deleted, and an answer of the other is lost. If that one left
/// alone, the leader would need the first, which cannot come back once its pod has ended.
#[test]
fn the_last_voter_does_not_come_to_need_one_whose_claim_was_deleted() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        let leader = someone(&sim.world.lock(), Some(true));
        let (doomed, unheard) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        delete_claim(&mut sim.world.lock(), doomed);
        voters(&mut sim.world.lock(), 1);
        sim.step().await.unwrap();
        let step = &sim.last.as_ref().unwrap().plan.next;
        assert!(matches!(step, Some(Step::Replace { .. })), "{step:?}");
        for server in sim.world.lock().ensemble.servers.values_mut() {
            server.silent = u32::from(server.id == unheard);
        }
        sim.step().await.unwrap();
        delete_pod(&mut sim.world.lock(), doomed);
        if let Err(why) = sim.converge().await {
            panic!("{}", sim.tell("shrinking", &why));
        }
    });
}

/// The claim of one follower is deleted, and the disk of the other fails just after the first has
/// left. If that one had left alone, the leader would be one of two voters, and could never lead
/// again.
#[test]
fn a_voter_that_was_given_up_does_not_leave_two_behind_where_one_is_wanted() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        let leader = someone(&sim.world.lock(), Some(true));
        let (doomed, damaged) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        delete_claim(&mut sim.world.lock(), doomed);
        voters(&mut sim.world.lock(), 1);
        sim.steps(2).await.unwrap();
        let left = sim.world.lock().voters();
        assert!(left.iter().all(|id| id.0 != doomed), "{left:?}");
        sim.world.lock().damage(damaged);
        if let Err(why) = sim.converge().await {
            panic!("{}", sim.tell("shrinking", &why));
        }
    });
}

/// The same while a wrong image has stopped the rollout at an observer. The other follower may not
/// leave yet, so the first must stay, too, even if one of its answers is lost.
#[test]
fn a_voter_that_was_given_up_does_not_leave_alone_while_the_rollout_is_stopped() {
    run(async {
        let mut sim = ensemble(spec(3, 1)).await;
        set_image(&mut sim.world.lock(), "node:missing");
        sim.until_said("cannot be pulled").await.unwrap();
        let leader = someone(&sim.world.lock(), Some(true));
        let (doomed, damaged) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        voters(&mut sim.world.lock(), 1);
        delete_claim(&mut sim.world.lock(), doomed);
        for moment in 0..20 {
            for server in sim.world.lock().ensemble.servers.values_mut() {
                server.silent = u32::from(server.id == doomed && moment == 10);
            }
            sim.step().await.unwrap();
        }
        sim.world.lock().damage(damaged);
        for _ in 0..60 {
            if let Err(why) = sim.step().await {
                panic!("{}", sim.tell("shrinking", &why));
            }
            assert!(sim.world.lock().leader().is_some());
        }
        set_image(&mut sim.world.lock(), "node:2");
        sim.converge().await.unwrap();
    });
}

/// The replacement of a damaged voter finds no room, so the manifest asks for one voter. A drain
/// has been waiting for the follower. It must go on waiting as long as the leader needs that one.
#[test]
fn a_drain_waits_until_the_second_of_two_voters_has_left() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        lose_voter(&mut sim, World::damage).await;
        for machine in sim.world.lock().machines.values_mut() {
            machine.cordoned = true;
        }
        sim.steps(20).await.unwrap();
        let drained = World::pod_key(someone(&sim.world.lock(), Some(false)));
        assert!(sim.world.lock().evict(&drained).is_err());
        voters(&mut sim.world.lock(), 1);
        for _ in 0..40 {
            let _ = sim.world.lock().evict(&drained);
            sim.step().await.unwrap();
            if sim.world.lock().leader().is_none() {
                panic!("{}", sim.tell("shrinking", "a drain took the quorum"));
            }
        }
        sim.converge().await.unwrap();
    });
}

/// A wrong image has stopped the rollout, so the shrinking waits. Somebody deletes the pod that
/// fails. If the others left while it ends, the last voter would get that image.
#[test]
fn the_rollout_stays_stopped_while_the_pod_that_fails_is_deleted() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        set_image(&mut sim.world.lock(), "node:missing");
        sim.until_said("cannot be pulled").await.unwrap();
        voters(&mut sim.world.lock(), 1);
        sim.steps(5).await.unwrap();
        let failing = (1..=3).find(|id| !sim.world.lock().serves(ServerId(*id)));
        delete_pod(&mut sim.world.lock(), failing.unwrap());
        keep_leader(&mut sim, 40).await;
        set_image(&mut sim.world.lock(), "node:2");
        sim.converge().await.unwrap();
    });
}

/// A wrong image has stopped the rollout, and one voter is wanted. Then the only member that has
/// the image goes away.
fn lose_the_member_that_fails(observers: u32, lose: fn(&mut World)) {
    run(async {
        let mut sim = ensemble(spec(3, observers)).await;
        set_image(&mut sim.world.lock(), "node:missing");
        sim.until_said("cannot be pulled").await.unwrap();
        voters(&mut sim.world.lock(), 1);
        lose(&mut sim.world.lock());
        keep_leader(&mut sim, 60).await;
        sim.until_said("keeps three voters").await.unwrap();
        set_image(&mut sim.world.lock(), "node:2");
        sim.converge().await.unwrap();
    });
}

#[test]
fn the_last_voter_does_not_get_an_image_whose_observer_was_removed() {
    lose_the_member_that_fails(1, |world| observers(world, 0));
}

#[test]
fn the_last_voter_does_not_get_an_image_whose_voter_has_lost_its_volume() {
    lose_the_member_that_fails(0, |world| {
        let failing = (1..=3).find(|id| !world.serves(ServerId(*id))).unwrap();
        delete_claim(world, failing);
        delete_pod(world, failing);
    });
}

/// One edit asks for one voter and brings the image, so no member has failed yet.
#[test]
fn the_last_voter_does_not_get_an_image_that_nobody_has_tried() {
    run(async {
        let mut sim = ensemble(spec(5, 0)).await;
        set_image(&mut sim.world.lock(), "node:missing");
        voters(&mut sim.world.lock(), 1);
        keep_leader(&mut sim, 60).await;
        set_image(&mut sim.world.lock(), "node:2");
        sim.converge().await.unwrap();
    });
}

async fn keep_leader(sim: &mut Sim, passes: u32) {
    for _ in 0..passes {
        sim.step().await.unwrap();
        if sim.world.lock().leader().is_none() {
            panic!("{}", sim.tell("shrinking", "the last voter got the image"));
        }
    }
}

fn set_image(world: &mut World, image: &str) {
    world.edit_spec(|spec| spec["image"] = json!(image));
}
