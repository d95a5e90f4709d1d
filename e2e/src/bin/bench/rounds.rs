//! Lets the systems take turns, so that a change in the machine's speed hits them all.

use anyhow::Result;

use e2e::report::say;

use crate::args::{Args, Part, System};
use crate::results::{Results, Sample, number};

/// A running part.
pub(crate) struct Rounds<'a> {
    pub(crate) args: &'a Args,
    pub(crate) part: Part,
    pub(crate) results: &'a mut Results,
}

impl Rounds<'_> {
    /// Measures a case, if it is selected. A round that fails is noted, and the run goes on.
    pub(crate) fn run(
        &mut self,
        case: &str,
        systems: &[System],
        mut measure: impl FnMut(System) -> Result<Sample>,
    ) {
        if !self.args.selects(case) {
            return;
        }
        for round in 1..=self.args.rounds {
            for &system in systems {
                let turn = format!(
                    "{case}: {}, round {round} of {}",
                    system.name(),
                    self.args.rounds
                );
                say(&turn);
                match measure(system) {
                    Ok(sample) => {
                        let values = sample
                            .iter()
                            .map(|(metric, value)| format!("  {metric}: {}", number(*value)));
                        say(values.collect::<String>());
                        self.results.add(self.part, case, system, sample);
                    }
                    Err(error) => {
                        say(format!("  failed: {error:#}"));
                        self.results.failures.push(format!("{turn}: {error:#}"));
                    }
                }
            }
        }
    }

    /// Measures a case that starts its own servers in each round, on all chosen systems.
    pub(crate) fn fresh(&mut self, case: &str, measure: impl Fn(&Args, System) -> Result<Sample>) {
        let args = self.args;
        self.run(case, &args.systems, |system| measure(args, system));
    }
}
