//! The wait for DNS before a server of a take-over stops.

use super::{play, running};
use crate::api_model::World;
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
