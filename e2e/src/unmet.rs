//! How a test tells the harness that it has not run. Tests call [`needs`](crate::needs).

use std::fmt;

use anyhow::Result;

/// The error with which a test says that it has not run.
#[derive(Debug)]
pub(crate) struct Unmet(String);

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "needs {}", self.0)
    }
}

impl std::error::Error for Unmet {}

/// Any need. `what` completes the sentence "The test needs …".
pub fn unless(is_met: bool, what: &str) -> Result<()> {
    match is_met {
        true => Ok(()),
        false => Err(Unmet(what.to_owned()).into()),
    }
}
