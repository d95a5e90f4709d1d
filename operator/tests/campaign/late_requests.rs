//! A request to change the membership that arrives after the operator has given it up.

use operator::plan::Step;

use super::model::run;
use super::pairs::ensemble;
use super::scenarios::{spec, voters};

/// The request is delayed, and the manifest asks for one voter again. If the newcomers got their votes while their pods
/// end, the only voter would lose its quorum.
#[test]
fn a_promotion_that_arrives_while_its_members_stop_is_refused() {
    run(async {
        let mut sim = ensemble(spec(1, 0)).await;
        sim.world.lock().ensemble.delays_change = true;
        voters(&mut sim.world.lock(), 3);
        for _ in 0..100 {
            if sim.world.lock().ensemble.delayed.is_none() {
                sim.step().await.unwrap();
            }
        }
        voters(&mut sim.world.lock(), 1);
        let outcome = sim.operator.pass().await.unwrap().unwrap();
        let step = outcome.plan.next;
        assert!(matches!(step, Some(Step::Stop { .. })), "{step:?}");
        let arrival = sim.world.lock().deliver_change();
        for _ in 0..20 {
            sim.step().await.unwrap();
            let leader = sim.world.lock().leader();
            assert!(leader.is_some(), "no leader after {arrival:?}");
        }
        sim.converge().await.unwrap();
    });
}
