//! The slowest requests of ensembles with five servers, beside those of three, and beside as many
//! writers on the bare disk.

use anyhow::Result;

use e2e::mix;
use e2e::report::say;
use e2e::servers::Ensemble;

use crate::args::{Args, System};
use crate::loads::{self, MODERATE};
use crate::rounds::Rounds;
use crate::{flushes, setup};

pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let args = cx.args;
    let systems = [&args.systems[..], &[System::Disk]].concat();
    for (voters, observers) in [(3, 0), (5, 0), (3, 2)] {
        let case = format!("{voters} + {observers} servers, {}", MODERATE.name);
        if !args.selects(&case) {
            continue;
        }
        let start = |system: &System| Ok((*system, start(args, *system, voters, observers)?));
        let ensembles: Vec<_> = args.systems.iter().map(start).collect::<Result<_>>()?;
        cx.run(&case, &systems, |system| {
            let mut sample = match ensembles.iter().find(|(owner, _)| *owner == system) {
                Some((_, ensemble)) => {
                    loads::measure(args, ensemble, &MODERATE, &mix::keys(), args.seconds)?
                }
                None => flushes::measure(args, voters + observers)?,
            };
            sample.sort_by_key(|(metric, _)| *metric != "p99.9 ms");
            Ok(sample)
        });
        for (_, ensemble) in ensembles {
            print_slow_writes(&ensemble);
            ensemble.passed()?;
        }
    }
    Ok(())
}

fn start(args: &Args, system: System, voters: usize, observers: usize) -> Result<Ensemble> {
    say(format!(
        "starting {voters} + {observers} servers: {}",
        system.name()
    ));
    let mut spec = setup::spec_of(args, system, voters, observers);
    if matches!(system, System::Ours | System::OursTls) {
        spec = spec.setting("slowWriteThresholdMs=25");
    }
    let ensemble = setup::start(&spec, 0)?;
    loads::warm_up(args, system, &ensemble)?;
    Ok(ensemble)
}

/// Prints what our servers say about their slow writes, including those of the warm-up.
fn print_slow_writes(ensemble: &Ensemble) {
    for (server, id) in ensemble.servers.iter().zip(1..) {
        for line in server
            .log()
            .lines()
            .filter(|it| it.contains("a write was slow"))
        {
            say(format!("  server {id}: {line}"));
        }
    }
}
