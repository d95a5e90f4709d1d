//! Tests `kubectl zke` through the real kubectl, with an ensemble that takes only clients with a
//! certificate.

use std::os::unix::fs::symlink;

use anyhow::{Result, ensure};
use e2e::kube::ensemble::Wanted;
use e2e::kube::program::run;
use e2e::needs;
use e2e::tools;

use crate::Stage;

#[test]
fn the_plugin_reaches_reports_and_changes_an_ensemble() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("kubectl zke", "plugin")?;
    let more = "  tls: {clients: Required}\n  pod: {annotations: {note: LEAK-annotation}}\n".into();
    let ensemble = stage.ensemble_as(&Wanted {
        more,
        ..Wanted::new(3, 0)
    })?;
    let (dir, namespace) = (tempfile::tempdir()?, &stage.namespace().name);
    for link in ["kubectl-zke", "kubectl_complete-zke"] {
        symlink(tools::zke()?, dir.path().join(link))?;
    }
    let says = |line: &str, words: &str| {
        let script = format!("PATH=$PWD:$PATH NS={namespace}; {line}");
        let said = run(
            stage
                .operator
                .cluster
                .command("bash", &["-c", &script])
                .current_dir(&dir),
            "",
        )?;
        ensure!(said.contains(words), "{line}: {said}");
        Ok(said)
    };
    says("kubectl zke --help", "Usage: kubectl zke")?;
    says("kubectl __complete zke move", "move-leader")?;
    says("kubectl zke status -A", namespace)?;
    says("kubectl zke why other -n $NS; echo code $?", "code 3")?;
    says(
        "echo create /kept hello | kubectl zke shell demo -n $NS",
        "/kept",
    )?;
    says(
        "kubectl zke -e demo -n $NS --super history /kept",
        "created",
    )?;

    says(
        "kubectl zke report demo -n $NS --to all.tgz -o json",
        r#""missing":[]"#,
    )?;
    let all = says("tar -xzOf all.tgz", "zookeeper_node_epoch ")?;
    for part in ["data loaded", "involvedObject", r#""ensemble":"demo""#] {
        ensure!(all.contains(part), "the report lacks {part:?}");
    }
    ensure!(!all.contains("LEAK"), "the report has the annotation");

    let leader = ensemble.see()?.leader();
    says(
        "kubectl zke move-leader demo -n $NS --max-wait 3m",
        "3/3 voters",
    )?;
    ensure!(ensemble.see()?.leader() != leader);
    stage.passed()
}
