//! An old server that returns before its seat is free. The model checks that it does not stop under
//! its host name.

use operator::membership::ServerId;

use super::{play, running};
use crate::api_model::{Kind, SEATS};
use crate::campaign::sim::Sim;
use crate::campaign::take_over::{seats, taking, upgrade_chart};

#[test]
fn an_old_server_that_returns_too_early_gives_up_its_name_before_it_stops() {
    play(async || {
        for taken in [1, SEATS] {
            let mut sim = running(taking(taken)).await;
            let id = SEATS + 1 - taken;
            seats(&mut sim.world.lock(), 0);
            let has_stopped = |sim: &Sim| sim.object("pods", &format!("demo-{id}")).is_null();
            sim.until("the member has stopped", has_stopped).await?;
            upgrade_chart(&mut sim.world.lock());
            let is_back = |sim: &Sim, id| {
                let (world, id) = (sim.world.lock(), ServerId(id));
                world.serves(id) && world.server(id).is_some_and(|it| it.kind == Kind::Old)
            };
            let claim = sim.object("persistentvolumeclaims", &format!("data-demo-{id}"));
            assert!(is_back(&sim, id) && !claim.is_null());
            sim.converge().await?;
            assert!((1..=SEATS).all(|id| is_back(&sim, id)));
        }
        Ok(())
    });
}
