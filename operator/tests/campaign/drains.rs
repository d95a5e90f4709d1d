//! Drains leave a quorum, and are not held up without need.

use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::api_model::{Mode, World, condition_is};
use super::losses::{delete_claim, lose_password};
use super::model::run;
use super::nodes::{node_of, set_full};
use super::scenarios::{Scenario, Then, converge, kill, scenario, someone, spec, then, voters};
use super::setup::{ensemble, fail, lose_voter, say_ready};
use super::sim::Sim;

/// Restarts while someone drains a node at the same moment.
pub fn beside_restarts() -> Vec<Scenario> {
    vec![
        scenario(
            "a restart, and a drain at the same moment",
            spec(3, 0),
            vec![converge("both", |world| {
                world.drain_beside = true;
                world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
            })],
        ),
        scenario(
            "a drain while probes say of all members that they do not serve",
            spec(3, 0),
            vec![
                then(
                    "they are wrong",
                    |world| {
                        say_ready(world, "False");
                        let drained = (1..=3).map(|id| world.evict(&World::pod_key(id)));
                        assert!(drained.filter(Result::is_ok).count() < 2);
                    },
                    Then::Serve(5),
                ),
                converge("they are right", |world| say_ready(world, "True")),
            ],
        ),
        scenario(
            "a restart of a member that is slow to answer, and a drain at the same moment",
            spec(3, 0),
            vec![converge("both", |world| {
                let leader = world.ensemble.leader.clone();
                let mut servers = world.ensemble.servers.iter_mut();
                let follower = servers.find(|(uid, _)| Some(*uid) != leader.as_ref());
                follower.unwrap().1.silent = 3;
                world.drain_beside = true;
                world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
            })],
        ),
    ]
}

/// An additional voter finds no node. It protects nobody, so the others can still be drained and
/// restarted.
pub fn without_room() -> Vec<Scenario> {
    let more = |world: &mut World| {
        let taken: Vec<String> = (1..=3).map(|id| node_of(world, id)).collect();
        let free = world.machines.keys().find(|name| !taken.contains(name));
        set_full(world, &free.unwrap().clone(), true);
        voters(world, 5);
    };
    let local = json!({"storage": {"storageClass": "local"}});
    vec![
        scenario(
            "a drain while a further voter finds no node",
            local.clone(),
            vec![
                then(
                    "more voters",
                    more,
                    Then::Say("its pod cannot be scheduled"),
                ),
                then("a moment later", |_| {}, Then::Pass(5)),
                converge("a drain, then as before", |world| {
                    let drained = world.evict(&World::pod_key(1));
                    assert!(drained.is_ok(), "{drained:?}");
                    voters(world, 3);
                }),
            ],
        ),
        scenario(
            "the superuser's password is lost while a further voter finds no node",
            local,
            vec![
                then(
                    "more voters",
                    more,
                    Then::Say("its pod cannot be scheduled"),
                ),
                converge("lost, then as before", |world| {
                    lose_password(world);
                    voters(world, 3);
                }),
            ],
        ),
    ]
}

/// Someone removes the labels by which pods are found.
pub fn other_labels() -> Vec<Scenario> {
    vec![
        scenario(
            "a pod loses its ensemble's label",
            spec(3, 0),
            vec![converge("lost", |world| {
                lose_label(world, 2, "zookeeper.ensemble.dev/ensemble")
            })],
        ),
        scenario(
            "a pod loses the label of its role",
            spec(3, 0),
            vec![
                then(
                    "lost",
                    |world| lose_label(world, 2, "zookeeper.ensemble.dev/role"),
                    Then::Pass(5),
                ),
                converge("a drain", |world| {
                    let drained = world.evict(&World::pod_key(1));
                    assert!(drained.is_ok(), "{drained:?}");
                }),
            ],
        ),
    ]
}

fn lose_label(world: &mut World, id: u32, label: &str) {
    world.note(format!("pod {id} loses its label {label}"));
    let lose = |pod: &mut Value| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(label).unwrap();
    };
    world.store.edit(&World::pod_key(id), lose);
}

/// A voter whose disk was emptied serves clients, but may get its vote back only after 40 s. The
/// members in the mode `unheard` do not answer the last query before the drain.
fn drain_beside_a_voter_without_a_vote(unheard: Option<Mode>) {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        let (emptied, other) = {
            let mut world = sim.world.lock();
            let leader = someone(&world, Some(true));
            let mut others = world.members(Role::Voter).into_iter().map(|id| id.0);
            let emptied = others.find(|id| *id != leader).unwrap();
            let other = others.find(|id| *id != leader).unwrap();
            world.empty(emptied);
            kill(&mut world, emptied);
            (emptied, other)
        };
        let is_back = |world: &World| {
            let pod = world.store.get(&World::pod_key(emptied)).unwrap();
            let server = world.server(ServerId(emptied));
            condition_is(&pod, "Ready", "True")
                && server.is_some_and(|it| it.mode == Mode::Observing)
        };
        for _ in 0..30 {
            sim.step().await.unwrap();
            if is_back(&sim.world.lock()) {
                break;
            }
        }
        assert!(
            is_back(&sim.world.lock()),
            "it observes, and its pod is ready"
        );
        // The operator has time to react.
        sim.steps(2).await.unwrap();
        if let Some(mode) = unheard {
            step_without_answer(&mut sim, mode).await;
        }
        assert!(is_back(&sim.world.lock()), "it has no vote yet");
        let drained = sim.world.lock().evict(&World::pod_key(other));
        sim.steps(4).await.unwrap();
        if sim.world.lock().ensemble.leader.is_none() {
            fail(&sim, &format!("a drain took the quorum: {drained:?}"));
        }
    });
}

/// Lets a moment pass in which the answers of the members in this mode are lost.
async fn step_without_answer(sim: &mut Sim, mode: Mode) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers
            .filter(|server| server.mode == mode)
            .for_each(|server| server.silent = 1);
    }
    sim.step().await.unwrap();
}

#[test]
fn a_drain_leaves_a_quorum_while_a_voter_without_a_vote_serves() {
    drain_beside_a_voter_without_a_vote(None);
}

#[test]
fn a_drain_leaves_a_quorum_though_the_voter_without_a_vote_does_not_answer() {
    drain_beside_a_voter_without_a_vote(Some(Mode::Observing));
}

#[test]
fn a_drain_leaves_a_quorum_though_the_leader_of_a_voter_without_a_vote_does_not_answer() {
    drain_beside_a_voter_without_a_vote(Some(Mode::Leading));
}

/// Keeps a member from catching up.
async fn step_with_slow(sim: &mut Sim, id: u32) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers
            .filter(|server| server.id == id)
            .for_each(|server| server.slow = 1_000);
    }
    if let Err(why) = sim.step().await {
        fail(sim, &why);
    }
}

#[test]
fn a_future_voter_that_never_catches_up_forbids_no_drain() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        voters(&mut sim.world.lock(), 5);
        for _ in 0..40 {
            step_with_slow(&mut sim, 4).await;
        }
        let drained = sim.world.lock().evict(&World::pod_key(1));
        if let Err(refusal) = drained {
            fail(&sim, &refusal.message);
        }
    });
}

/// The status still has the membership from before the promotion.
#[test]
fn drains_leave_a_quorum_though_the_leader_does_not_answer_after_a_promotion() {
    for (from, drained) in [(1, [2, 3]), (3, [1, 4])] {
        run(async {
            let mut sim = ensemble(spec(from, 0)).await;
            voters(&mut sim.world.lock(), 5);
            let before = sim.world.lock().voters();
            for _ in 0..100 {
                if sim.world.lock().voters() == before {
                    sim.step().await.unwrap();
                }
            }
            assert_ne!(sim.world.lock().voters(), before);
            step_without_answer(&mut sim, Mode::Leading).await;
            let evict = |id| sim.world.lock().evict(&World::pod_key(id)).is_ok();
            if drained.into_iter().all(evict) {
                fail(&sim, "drains took two voters, and with them the quorum");
            }
        });
    }
}

/// A drain retries its eviction until the budget allows it.
#[test]
fn a_drain_waits_until_the_third_voter_is_replaced() {
    for lose in [World::damage, delete_claim] {
        run(async {
            let mut sim = ensemble(spec(3, 0)).await;
            lose_voter(&mut sim, lose).await;
            for _ in 0..100 {
                if sim.world.lock().voters().len() == 3 {
                    break;
                }
                if sim.world.lock().evict(&World::pod_key(1)).is_ok() {
                    fail(&sim, "a drain took one of two voters, and the quorum");
                }
                sim.step().await.unwrap();
            }
            sim.converge().await.unwrap_or_else(|why| fail(&sim, &why));
            assert!(sim.world.lock().evict(&World::pod_key(1)).is_ok());
        });
    }
}
