//! Scenarios of a home and of a site. All the time, the model checks that no change of the CA locks
//! a site out.

use serde_json::{Value, json};

use super::api_model::sites::site_secret;
use super::api_model::{Key, World};
use super::losses::delete_claim;
use super::scenarios::{
    Scenario, Then, converge, delete, delete_pod, observers, scenario, then, voters,
};
use super::standby::{promote, stop_source};

pub fn all() -> Vec<Scenario> {
    vec![home(), site(), promoted()]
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

fn following(allows_promotion: bool) -> Value {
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
    ];
    scenario(
        "a site is changed, revoked and cut off",
        following(false),
        phases,
    )
}

fn promoted() -> Scenario {
    let phases = vec![
        then("home stops", stop_source, Then::Say("SourceDown")),
        converge("promoted", promote),
        converge("follow is removed", |world| {
            world.edit_spec(|spec| spec["follow"] = Value::Null)
        }),
    ];
    scenario("a site is promoted", following(true), phases)
}
