//! Runs the tests of a program like Rust's own harness, but reports one with an [unmet
//! need](crate::needs) as ignored.
//!
//! Rust's harness decides that at compile time, when neither the depth nor the cluster is known.
//! This one captures no output.

use std::cell::Cell;
use std::process::ExitCode;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use anyhow::Result;
use clap::Parser;
#[doc(hidden)]
pub use inventory;
use libtest_mimic::{Arguments, Completion, Failed, Trial};

use crate::report::say;
use crate::unmet::Unmet;

/// The `main` of a program of tests.
pub fn main() -> ExitCode {
    let CommandLine {
        mut arguments,
        mut filters,
    } = CommandLine::parse();
    filters.extend(arguments.filter.take());
    if let (None, Ok(threads)) = (arguments.test_threads, std::env::var("RUST_TEST_THREADS")) {
        arguments.test_threads = Some(threads.parse().expect("RUST_TEST_THREADS is a number"));
    }
    let matches = |name: &str, filter: &String| match arguments.exact {
        true => name == filter,
        false => name.contains(filter),
    };
    let mut trials = Vec::from_iter(inventory::iter::<Test>().map(Test::trial));
    trials.retain(|it| filters.is_empty() || filters.iter().any(|text| matches(it.name(), text)));
    trials.sort_by(|a, b| a.name().cmp(b.name()));
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// Waits for the previous test in this line, and announces the next. The wait does not count as the
/// test's time.
pub fn line_up(line: &'static Mutex<()>, name: &str) -> MutexGuard<'static, ()> {
    let asked = Instant::now();
    let guard = line.lock().unwrap_or_else(PoisonError::into_inner);
    BEGUN.set(BEGUN.get() + asked.elapsed());
    say(format!("=== {name}"));
    guard
}

thread_local! {
    /// When the test of this thread would have begun without its waits in a line.
    static BEGUN: Cell<Instant> = Cell::new(Instant::now());
}

#[derive(Parser)]
struct CommandLine {
    #[command(flatten)]
    arguments: Arguments,
    /// More filters. A test runs if its name contains any of them
    filters: Vec<String>,
}

/// A function with `#[test]` of the crate `e2e-attribute`.
#[derive(Debug)]
pub struct Test {
    /// Its path, beginning with the program's name.
    pub path: &'static str,
    /// Calls it.
    pub run: fn() -> Result<()>,
}

inventory::collect!(Test);

impl Test {
    fn trial(&'static self) -> Trial {
        let (_program, name) = self.path.split_once("::").expect("a path has a module");
        Trial::ignorable_test(name, move || {
            BEGUN.set(Instant::now());
            let completion = completion((self.run)());
            if !matches!(completion, Ok(Completion::Ignored { .. })) {
                // In the form of Rust's own harness, which `.ci/check` reads.
                let seconds = BEGUN.get().elapsed().as_secs_f64();
                say(format!("test {name} ... took <{seconds:.3}s>"));
            }
            completion
        })
    }
}

fn completion(result: Result<()>) -> Result<Completion, Failed> {
    let Err(error) = result else {
        return Ok(Completion::Completed);
    };
    match error.downcast_ref::<Unmet>() {
        Some(need) => Ok(Completion::ignored_with(need)),
        None => Err(format!("{error:?}").into()),
    }
}

/// What a test may return.
pub trait Outcome {
    /// The same as a result.
    fn into_result(self) -> Result<()>;
}

impl Outcome for () {
    fn into_result(self) -> Result<()> {
        Ok(())
    }
}

impl Outcome for Result<()> {
    fn into_result(self) -> Self {
        self
    }
}

/// What `#[test]` adds to a function.
#[doc(hidden)]
#[macro_export]
macro_rules! register_test {
    ($name:ident) => {
        $crate::harness::inventory::submit!($crate::harness::Test {
            path: concat!(module_path!(), "::", stringify!($name)),
            run: || $crate::harness::Outcome::into_result($name()),
        });
    };
}

#[cfg(test)]
mod tests {
    use anyhow::{Context, anyhow};

    use super::*;
    use crate::needs;

    #[test]
    fn only_an_unmet_need_is_ignored_and_it_gives_the_reason() {
        let unmet = completion(needs::that(false, "a moon").context("in a helper"));
        let Ok(Completion::Ignored { reason }) = unmet else {
            panic!("it is not ignored")
        };
        assert_eq!(reason.unwrap(), "needs a moon");
        assert!(completion(Err(anyhow!("needs a moon"))).is_err());
        let met = completion(needs::that(true, "a moon"));
        assert!(matches!(met, Ok(Completion::Completed)));
    }
}
