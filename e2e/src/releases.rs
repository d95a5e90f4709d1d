//! The earlier releases, for the tests of upgrades. `e2e/earlier-release` builds them.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};

use crate::needs;

/// The first release.
pub const FIRST: &str = "fd1aefd";
/// The second release. Like the first, it has the version 0.1.0.
pub const SECOND: &str = "f096d7d7";
/// The last release, 0.5.0. An ensemble can go back to it.
pub const LAST: &str = "4af6e01f";

/// The commits of the releases to upgrade from. Building them takes minutes, so the test is ignored
/// at quick depth. `ZK_E2E_RELEASE` names a single one, at any depth.
pub fn earlier() -> Result<Vec<&'static str>> {
    if let Ok(only) = std::env::var("ZK_E2E_RELEASE") {
        return Ok(vec![only.leak()]);
    }
    needs::long()?;
    Ok(vec![
        FIRST, SECOND, "87e7d4dd", "effdd796", "f1404fa1", LAST,
    ])
}

/// The folder with `zookeeper-node` and `zookeeper-operator` of a release, and `zke` if it has
/// that.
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
