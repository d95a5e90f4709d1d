//! The wait for DNS before a server of a take-over stops.

use operator::membership::ServerId;
use serde_json::{Value, json};

use super::{play, running};
use crate::api_model::{Key, World};
use crate::campaign::process::Watch;
use crate::campaign::sim::Sim;
use crate::campaign::take_over::{seats, taking};

#[test]
fn the_wait_for_dns_does_not_run_while_passes_end_before_the_aliases() {
    play(async || {
        let mut sim = running(taking(0)).await;
        seats(&mut sim.world.lock(), 1);
        sim.converge().await?;
        seats(&mut sim.world.lock(), 0);
        let is_marked = |sim: &Sim| {
            let pod = sim.world.lock().store.get(&World::pod_key(3)).unwrap();
            pod["metadata"]["labels"]["zookeeper.ensemble.dev/keeps-name"] == "false"
        };
        sim.until("the name is withdrawn", is_marked).await?;
        sim.world.lock().forbids =
            |verb, resource, _| (verb, resource) == ("patch", "zookeeperensembles");
        sim.steps(5).await?;
        sim.world.lock().forbids = |_, _, _| false;
        sim.converge().await
    });
}

#[test]
fn an_operator_with_an_old_cache_gives_no_name_back() {
    play(async || {
        let mut sim = running(taking(0)).await;
        let first = sim.world.lock().store.version();
        seats(&mut sim.world.lock(), 1);
        sim.converge().await?;
        seats(&mut sim.world.lock(), 0);
        sim.until("the name is withdrawn", |sim| !is_named(sim))
            .await?;
        let world = sim.world.lock().clone();
        // An operator reads afresh before a step, so only a view that makes it wait can do harm.
        let mut versions = Vec::from_iter(first..world.store.version());
        versions.dedup_by_key(|it| Vec::from_iter(world.store.at("pods", *it).cloned()));
        for version in versions {
            let mut rival = Sim::new(world.clone(), Watch::PodsAt(version));
            rival.steps(2).await?;
            assert!(!is_named(&rival), "with the pods of version {version}");
        }
        Ok(())
    });
}

#[test]
fn the_wait_for_dns_begins_anew_if_a_late_write_gives_the_name_back() {
    play(async || {
        let mut sim = running(taking(0)).await;
        seats(&mut sim.world.lock(), 1);
        sim.converge().await?;
        let key = Key::new("endpointslices", "ns", "demo.alias.zk-headless");
        let named = sim.world.lock().store.get(&key).unwrap();
        seats(&mut sim.world.lock(), 0);
        let world = sim.world.lock().clone();
        for passes_that_end_early in [0, 3] {
            let mut sim = Sim::new(world.clone(), Watch::Fresh);
            sim.until("the name is withdrawn", |sim| !is_named(sim))
                .await?;
            let give_back = |it: &mut Value| it["endpoints"] = named["endpoints"].clone();
            sim.world.lock().store.edit(&key, give_back);
            assert!(is_named(&sim));
            sim.world.lock().forbids =
                |verb, resource, _| (verb, resource) == ("patch", "zookeeperensembles");
            sim.steps(passes_that_end_early).await?;
            sim.world.lock().forbids = |_, _, _| false;
            sim.converge().await?;
        }
        Ok(())
    });
}

/// True if the last seat's host name leads to its member's pod.
fn is_named(sim: &Sim) -> bool {
    let world = sim.world.lock();
    let address = world.server(ServerId(3)).map(|it| json!(it.ip));
    address.is_some_and(|it| world.lists("zk-headless", Some("zk-2"), &it))
}
