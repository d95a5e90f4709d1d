//! The slowest requests of ensembles with five servers, beside those of three, and beside as many writers on the bare disk.

use anyhow::Result;

use e2e::mix;
use e2e::report::say;

use crate::args::{Args, System};
use crate::loads::{self, MODERATE};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{flushes, setup};

pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    let systems = [&args.systems[..], &[System::Disk]].concat();
    for (voters, observers) in [(3, 0), (5, 0), (3, 2)] {
        let case = format!("{voters} + {observers} servers, {}", MODERATE.name);
        cx.run(&case, &systems, |system| {
            let mut sample = match system {
                System::Disk => flushes::measure(args, voters + observers)?,
                _ => measure(args, system, voters, observers)?,
            };
            sample.sort_by_key(|(metric, _)| *metric != "p99.9 ms");
            Ok(sample)
        });
    }
}

/// Also prints what our servers say about their slow writes, including those of the warm-up.
fn measure(args: &Args, system: System, voters: usize, observers: usize) -> Result<Sample> {
    let mut spec = setup::spec_of(args, system, voters, observers);
    if matches!(system, System::Ours | System::OursTls) {
        spec = spec.setting("slowWriteThresholdMs=25");
    }
    let ensemble = setup::start(&spec, 0)?;
    loads::warm_up(args, system, &ensemble)?;
    let sample = loads::measure(args, &ensemble, &MODERATE, &mix::keys(), args.seconds)?;
    for (server, id) in ensemble.servers.iter().zip(1..) {
        for line in server
            .log()
            .lines()
            .filter(|it| it.contains("a write was slow"))
        {
            say(format!("  server {id}: {line}"));
        }
    }
    ensemble.passed()?;
    Ok(sample)
}
