//! Each mode has bugs that a scenario must find. The same scenarios pass without them.

use super::api_model::Mutant;
use super::model::run;
use super::process::Watch;
use super::scenarios::all;
use super::sim::Sim;
use super::stories::{deliver, install};
use super::tally::{Tally, in_parallel};

/// A bug, a part of the name of the scenario that finds it, and the rule that it breaks.
const FINDS: [(Mutant, &str, &str); 5] = [
    (Mutant::KeepsOldData, "after finish", TWO_ENSEMBLES),
    (Mutant::KeepsOldData, "while it has seats", OLD_DATA),
    (Mutant::LeavesOldVolumesOpen, "after finish", TWO_ENSEMBLES),
    (
        Mutant::ForgetsEarlyPromotion,
        "is cut off, and",
        TWO_ENSEMBLES,
    ),
    (Mutant::ForgetsEarlyRecovery, "is set before", OLD_DATA),
];

#[test]
fn every_mutant_is_found() {
    let find = |(mutant, name, rule): &(Mutant, &str, &str)| run(find(*mutant, name, rule));
    in_parallel("mutants", &FINDS, find).finish();
}

async fn find(mutant: Mutant, name: &str, rule: &str) -> Tally {
    let scenario = all().into_iter().find(|it| it.name.contains(name)).unwrap();
    let world = install(scenario.start.as_ref().unwrap(), Some(mutant)).await;
    let mut sim = Sim::new(world, Watch::Fresh);
    let mut outcome = Ok(());
    for phase in &scenario.phases {
        (phase.act)(&mut sim.world.lock());
        outcome = deliver(&mut sim, phase.then).await;
        if outcome.is_err() {
            break;
        }
    }
    let verdict = match outcome {
        Err(why) if why.contains(rule) => Ok(()),
        other => Err(sim.tell(&format!("{mutant:?} is not found"), &format!("{other:?}"))),
    };
    Tally::of(sim.counts, verdict)
}

const TWO_ENSEMBLES: &str = "two ensembles serve under one name";
const OLD_DATA: &str = "old data replaces newer";
