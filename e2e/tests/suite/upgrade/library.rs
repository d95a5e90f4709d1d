//! A program outside the workspace that is written for an earlier `node-client` compiles with this
//! one, and does the same.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use e2e::kube::program::run;
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::{needs, releases};
use tempfile::TempDir;

const OUTPUT: &str = r#"NodeDataChanged
b"12"
refused with -103
["worker"]
NodeChildrenChanged"#;

#[test]
fn a_program_for_the_last_release_compiles_and_runs() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("a program for an earlier node-client");
    let ensemble = Ensemble::start(&Spec::new(Kind::Ours, 3, 0))?;
    let servers = Vec::from_iter(ensemble.addresses().iter().map(ToString::to_string)).join(",");
    let (project, today) = (
        TempDir::new()?,
        Path::new(env!("CARGO_MANIFEST_DIR")).join(".."),
    );
    let project = project.path();
    fs::create_dir(project.join("src"))?;
    let last = releases::sources(releases::LAST)?;
    fs::copy(
        last.join("node/client/examples/tour.rs"),
        project.join("src/main.rs"),
    )?;
    for sources in [last, today] {
        fs::write(
            project.join("Cargo.toml"),
            manifest(&sources.join("node/client")),
        )?;
        // A new version of some other crate must not decide this test.
        fs::copy(sources.join("Cargo.lock"), project.join("Cargo.lock"))?;
        let mut cargo = Command::new("cargo");
        cargo.args(["run", "--target-dir=target", "--", &servers]);
        assert_eq!(run(cargo.current_dir(project), "")?.trim(), OUTPUT);
    }
    ensemble.passed()
}

fn manifest(client: &Path) -> String {
    format!(
        r#"package = {{ name = "tour", edition = "2024" }}
[dependencies]
node-client.path = {client:?}
tokio = {{ version = "1", features = ["macros", "rt"] }}"#
    )
}
