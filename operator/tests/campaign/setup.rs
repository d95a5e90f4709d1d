//! Brings a simulated ensemble into the state in which a test begins.

use serde_json::{Value, json};

use super::api_model::World;
use super::process::Watch;
use super::scenarios::Scenario;
use super::sim::Sim;
use super::stories::installed;

/// An ensemble at rest.
pub async fn ensemble(start: Value) -> Sim {
    let scenario = Scenario {
        name: "story",
        start: Some(start),
        phases: Vec::new(),
    };
    Sim::new(installed(&scenario).await, Watch::Fresh)
}

pub fn fail(sim: &Sim, why: &str) -> ! {
    panic!("{}", sim.tell("story", why))
}

/// Lets a moment pass in which no member answers the operator, as behind a network policy. Clients
/// are served.
pub async fn step_unheard(sim: &mut Sim) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers.for_each(|server| server.silent = 1_000);
    }
    if let Err(why) = sim.step().await {
        fail(sim, &why);
    }
}

/// Lets time pass until member 2 of three has left to be replaced.
pub async fn lose_voter(sim: &mut Sim, lose: fn(&mut World, u32)) {
    lose(&mut sim.world.lock(), 2);
    for _ in 0..200 {
        sim.step().await.unwrap();
        if sim.world.lock().voters().len() == 2 {
            return;
        }
    }
    fail(sim, "member 2 does not leave")
}

/// Sets the readiness of the pods, whatever their kubelets find.
pub fn say_ready(world: &mut World, status: &str) {
    for id in 1..=3 {
        world.store.edit(&World::pod_key(id), |pod| {
            let conditions = pod["status"]["conditions"].as_array_mut().unwrap();
            let ready = conditions.iter_mut().find(|it| it["type"] == "Ready");
            ready.unwrap()["status"] = json!(status);
        });
    }
}
