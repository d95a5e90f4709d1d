//! Other people's controllers, which run as processes beside the project's cluster, with the
//! admin's rights.

use std::process::Command;

use anyhow::Result;

use crate::kube::fault::script;
use crate::kube::program::show;
use crate::report::say;

/// Parts of `e2e/cluster/control`. They run until this is dropped.
#[derive(Debug)]
pub struct AddOn(&'static [&'static str]);

impl AddOn {
    /// Compiles what `e2e/cluster/build` knows by this name. That needs the machine's network.
    pub fn build(name: &str) -> Result<()> {
        show(Command::new(script("build")).arg(name))
    }

    /// Installs the APIs of these parts, and starts them.
    pub fn start(parts: &'static [&'static str]) -> Result<Self> {
        // If a later part fails to start, the earlier ones are stopped.
        let started = Self(parts);
        show(Command::new(script("control")).arg("start").args(parts))?;
        Ok(started)
    }
}

impl Drop for AddOn {
    fn drop(&mut self) {
        for part in self.0 {
            if let Err(error) = show(Command::new(script("control")).args(["stop", part])) {
                say(format!("--- {part} cannot be stopped: {error:#}"));
            }
        }
    }
}
