//! Tests the page of `zookeeper-operator local` in Chromium. `e2e/browser/page.py` drives the
//! browser.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::operator::{Manifest, Operator};
use e2e::report::say;
use e2e::servers::Kind;
use e2e::tools;
use e2e::writers::Writers;

#[test]
fn the_page_tells_of_a_killed_leader_and_is_accessible() -> Result<()> {
    let _alone = crate::alone("the page in Chromium");
    let python = tools::browser_python()?;
    let mut manifest = Manifest::new(3, 2);
    let mut operator = Operator::start(&manifest, Kind::chosen()?)?;
    let status = operator.wait_converged(&manifest, |_| ())?;
    let writers = Writers::start_paced(&status.serving(), 4, PACE)?;
    if std::env::var_os("ZK_E2E_SCREENSHOTS").is_some() {
        tools::need("pngquant", "pngquant")?;
        // Give the graphs and the timeline something to show.
        std::thread::sleep(SCENE);
        manifest.config.insert("snapCount".into(), 50_000);
        operator.edit(&manifest)?;
        operator.wait_converged(&manifest, |_| ())?;
        std::thread::sleep(SCENE);
    }
    let log = operator.log();
    let url = log
        .split_once("page at ")
        .and_then(|(_, rest)| rest.split(',').next());
    let pids = operator.pids()?;
    let output = Command::new(python)
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("browser/page.py"))
        .arg(url.context("the operator does not name its page")?)
        .args(pids.iter().map(|(id, pid)| format!("{id}={pid}")))
        .output()?;
    say(String::from_utf8_lossy(&output.stdout).trim());
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    writers.stop()?;
    operator.passed()
}

const PACE: Duration = Duration::from_millis(20);
const SCENE: Duration = Duration::from_secs(35);
