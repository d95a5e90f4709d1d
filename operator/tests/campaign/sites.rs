//! Scenarios of a home and of a site. All the time, the model checks that no change of the CA locks
//! a site out.

use serde_json::{Value, json};

use super::api_model::sites::site_secret;
use super::api_model::{Key, World};
use super::losses::delete_claim;
use super::model::run;
use super::moves::request;
use super::scenarios::{
    Scenario, Then, converge, delete, delete_ensemble, delete_pod, forget_ensemble, observers,
    scenario, then, voters,
};
use super::setup::ensemble;
use super::standby::{promote, stop_source};

pub fn all() -> Vec<Scenario> {
    vec![
        home(),
        more_members(),
        site(),
        second_life(),
        promoted(),
        succeeded(),
    ]
}

fn home() -> Scenario {
    let tls = json!({"clientGracePeriod": "1s"});
    let start = json!({"voters": {"replicas": 3}, "tls": tls, "sites": [{"name": "eu"}]});
    let phases = vec![
        then(
            "the site calls",
            |_| {},
            Then::Say("it serves, and keeps up"),
        ),
        then(
            "a new CA, while the ensemble grows",
            |world| {
                world.sites.are_served_by_hand = true;
                world.edit_spec(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
                voters(world, 5);
            },
            Then::Say("SiteNeedsSecret"),
        ),
        then("nobody carries it", |_| {}, Then::Serve(30)),
        converge("somebody does", |world| assert!(world.carry_secrets())),
        then(
            "that was enough",
            |_| {},
            Then::Say("it serves, and keeps up"),
        ),
        converge("the site is removed", |world| {
            world.edit_spec(|spec| spec["sites"] = json!([]))
        }),
        converge("nothing is left of it", |world| {
            assert!(
                world
                    .store
                    .find(&Key::new("services", "ns", "demo-sites"))
                    .is_none()
            );
            let mut files = world.store.all("configmaps");
            assert!(!files.any(|(_, it)| it.to_string().contains("\\nsites=")));
        }),
    ];
    scenario("a home changes its CA, and removes its site", start, phases)
}

fn succeeded() -> Scenario {
    let start = json!({"sites": [{"name": "eu"}, {"name": "us", "maySucceed": false}]});
    let phases = vec![
        then("the sites call", |_| {}, Then::Pass(20)),
        then(
            "one that is not trusted is promoted",
            |world| world.sites.promoted = Some("us".into()),
            Then::Say("it was promoted"),
        ),
        then("that is only an alarm", |_| {}, Then::Serve(20)),
        then(
            "the other one is",
            |world| {
                world.ensemble.load = false;
                world.sites.promoted = Some("eu".into());
            },
            Then::Say("there would be two homes"),
        ),
        then(
            "the link breaks",
            |world| world.sites.are_cut_off = true,
            Then::Pass(20),
        ),
        converge("the user keeps this home", |world| {
            assert!(world.ensemble.servers.is_empty());
            world.sites.are_cut_off = false;
            world.edit_spec(|spec| spec["sites"] = json!([{"name": "us"}]))
        }),
    ];
    scenario("a home hears that its site was promoted", start, phases)
}

fn more_members() -> Scenario {
    let start = json!({"sites": [{"name": "eu"}, {"name": "us"}]});
    fn site(world: &World) -> Value {
        world.ensemble_object().unwrap()["status"]["sites"][0].clone()
    }
    let phases = vec![
        then("the sites call", |_| {}, Then::Pass(20)),
        then(
            "the first needs other ids",
            |world| {
                assert_eq!(site(world)["ids"], "108-127");
                world.sites.are_served_by_hand = true;
                world.edit_spec(|spec| {
                    spec["sites"][0]["maxMembers"] = json!(50);
                    spec["sites"][1]["maxMembers"] = json!(20);
                });
            },
            Then::Say("it still works"),
        ),
        converge("it gets the Secret", |world| assert!(world.carry_secrets())),
        then(
            "it is to have few",
            |world| world.edit_spec(|spec| spec["sites"][0]["maxMembers"] = json!(2)),
            Then::Say("formerIds"),
        ),
        then("it goes on as it is", |_| {}, Then::Say("it still works")),
        converge("it gets that one", |world| assert!(world.carry_secrets())),
        then("its old ids are free", |_| {}, Then::Pass(10)),
        converge("that was all", |world| {
            assert_eq!(site(world)["ids"], "108-109");
            assert!(site(world)["formerIds"].is_null());
        }),
    ];
    scenario("a site's maxMembers goes up and down", start, phases)
}

fn second_life() -> Scenario {
    fn pod(world: &World) -> Value {
        Value::clone(&world.store.get(&World::pod_key(52)).unwrap())
    }
    let phases = vec![
        then("deleted", delete_ensemble, Then::Pass(6)),
        converge("applied again on its volumes", |world| {
            world.create_ensemble(following(false))
        }),
        then(
            "one member is cut off",
            |world| world.source.unheard = Some(51),
            Then::Say("some of its members are cut off"),
        ),
        then("the Services follow", |_| {}, Then::Pass(6)),
        converge("its link is back", |world| {
            assert_eq!(world.behind("demo-observers"), ["demo-52"]);
            world.source.unheard = None;
        }),
        then(
            "follow is lost, and home is created anew",
            |world| {
                world.store.edit(&World::pod_key(52), |it| {
                    it["metadata"]["annotations"]["secret"] = json!("old")
                });
                world.edit_spec(|spec| spec["follow"] = Value::Null);
                (world.source.edition, world.source.revoked_before) = (2, 2);
            },
            Then::Say("copy the Secret from-home"),
        ),
        then("it arrives", World::bring_secret, Then::Say("keeps up")),
        converge("follow is back", |world| {
            world.edit_spec(|spec| *spec = following(false))
        }),
        converge("a member is replaced", |world| {
            let is_restarted = pod(world)["metadata"]["annotations"]["secret"].is_null();
            assert!(is_restarted, "it has the old session secret");
            request(world, 51);
        }),
        converge("its volume is gone", |world| {
            assert!(world.store.find(&World::claim_key(51)).is_none())
        }),
    ];
    scenario("a site has a second life", following(false), phases)
}

pub fn following(allows_promotion: bool) -> Value {
    let follow = json!({"secretName": "from-home", "allowPromotion": allows_promotion});
    json!({"observers": {"replicas": 2}, "follow": follow})
}

fn site() -> Scenario {
    let phases = vec![
        converge("grown and restarted", |world| {
            observers(world, 4);
            world.edit_spec(|spec| spec["restartedAt"] = json!("now"));
        }),
        converge("its Secret and a claim are lost", |world| {
            delete(world, &site_secret());
            delete_claim(world, 52);
            delete_pod(world, 52);
        }),
        then(
            "home revokes its key",
            |world| (world.source.edition, world.source.revoked_before) = (1, 1),
            Then::Say("home refuses it"),
        ),
        converge("the new Secret arrives", World::bring_secret),
        then(
            "too many",
            |world| observers(world, 9),
            Then::Say("home allows 8 members"),
        ),
        then(
            "it shrinks while the link is down",
            |world| {
                world.source.is_cut_off = true;
                observers(world, 1);
            },
            Then::Say("SiteNoContact"),
        ),
        converge("the link is back", |world| world.source.is_cut_off = false),
        then(
            "it is scaled to 0",
            |world| observers(world, 0),
            Then::Say("no member is meant to run"),
        ),
        then("it rests", |_| {}, Then::Pass(20)),
        converge("and back", |world| {
            assert!(world.ensemble.servers.is_empty() && !world.says("Bootstrapping"));
            observers(world, 1);
        }),
    ];
    scenario(
        "a site is changed, revoked and cut off",
        following(false),
        phases,
    )
}

fn promoted() -> Scenario {
    let phases = vec![
        then(
            "only the observers get home's last writes",
            |world| {
                (51..=53).for_each(|id| delete_pod(world, id));
                (0..5).for_each(|_| world.tick());
                stop_source(world);
            },
            Then::Pass(30),
        ),
        converge("promoted", promote),
        converge("follow is removed", |world| {
            world.edit_spec(|spec| spec["follow"] = Value::Null)
        }),
    ];
    scenario("a site is promoted", following(true), phases)
}

/// The model has one history at a time, so this is no scenario: it ends before the site follows.
#[test]
fn a_former_home_on_its_volumes_does_not_lead() {
    let mut careless = following(false);
    careless["follow"]["allowPromotion"] = json!(true);
    careless["follow"]["promoteAt"] = json!("latest");
    careless["updatePolicy"]["pause"] = json!(true);
    let plain = following(false);
    for (is_created_anew, manifest) in [(false, &plain), (true, &plain), (false, &careless)] {
        run(async {
            let mut sim = ensemble(json!({})).await;
            {
                let mut world = sim.world.lock();
                world.ensemble.load = false;
                world.bring_secret();
                match is_created_anew {
                    true => {
                        delete_ensemble(&mut world);
                        (0..6).for_each(|_| world.tick());
                        world.create_ensemble(manifest.clone());
                    }
                    false => world.edit_spec(|spec| *spec = manifest.clone()),
                }
            }
            sim.until_said("delete pvc -l").await.unwrap();
            for _ in 0..20 {
                sim.step().await.unwrap();
            }
            {
                let mut world = sim.world.lock();
                assert!(world.ensemble.servers.is_empty() && world.says("\"health\":\"Down\""));
                world.edit_spec(|spec| *spec = plain.clone());
                (1..=3).for_each(|id| delete_claim(&mut world, id));
                forget_ensemble(&mut world);
                world.install_source();
            }
            sim.converge().await.unwrap();
            assert!(sim.world.lock().says("keeps up"));
        });
    }
}

#[test]
fn a_site_that_can_be_promoted_keeps_its_data_when_home_begins_anew_with_other_ids() {
    run(async {
        let mut sim = ensemble(following(true)).await;
        {
            let source = &mut sim.world.lock().source;
            (source.edition, source.has_other_ids) = (1, true);
        }
        sim.until_said("home refuses it").await.unwrap();
        for _ in 0..10 {
            sim.step().await.unwrap();
        }
        sim.world.lock().bring_secret();
        sim.until_said("export what you need").await.unwrap();
        for _ in 0..30 {
            sim.step().await.unwrap();
        }
        {
            let mut world = sim.world.lock();
            assert!(world.store.find(&World::claim_key(61)).is_none());
            assert_eq!(world.ensemble.servers.len(), 5);
            world.edit_spec(|spec| *spec = following(false));
        }
        for _ in 0..30 {
            sim.step().await.unwrap();
        }
        let claims = |world: &World| world.store.all("persistentvolumeclaims").count();
        assert!(sim.world.lock().store.find(&World::claim_key(61)).is_none());
        assert!(
            claims(&sim.world.lock()) >= 2,
            "nobody has asked to discard it"
        );
        sim.world.lock().edit_spec(|spec| {
            spec["storage"] = json!({"whenScaledDown": "Delete"});
            spec["observers"]["replicas"] = json!(0);
        });
        for _ in 0..30 {
            sim.step().await.unwrap();
        }
        observers(&mut sim.world.lock(), 2);
        sim.converge().await.unwrap();
        assert!(sim.world.lock().says("keeps up"));
    });
}
