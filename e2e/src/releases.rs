//! The last release, for the tests of upgrades. `e2e/earlier-release` builds it.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};

/// The commit of the last release, which is the floor. An ensemble can go back to it.
pub const LAST: &str = "07cfde77";

/// The folder with the programs of a release.
pub fn programs(commit: &str) -> Result<PathBuf> {
    Ok(sources(commit)?.join("bin"))
}

/// The folder with the files of its commit.
pub fn sources(commit: &str) -> Result<PathBuf> {
    provide(&[commit])
}

/// Loads the images of a release into the project's own cluster, with the commit as their tag.
/// Returns its chart.
pub fn chart_with_images(commit: &str) -> Result<PathBuf> {
    Ok(provide(&[commit, "--images"])?.join("charts/zookeeper-operator"))
}

fn provide(arguments: &[&str]) -> Result<PathBuf> {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/earlier-release"));
    let output = script.args(arguments).stderr(Stdio::inherit()).output()?;
    ensure!(
        output.status.success(),
        "{script:?} failed ({})",
        output.status
    );
    Ok(String::from_utf8(output.stdout)?.trim().into())
}
