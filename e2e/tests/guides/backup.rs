//! Follows `docs/guide/backup.md`.

use std::fs;

use anyhow::{Context, Result, ensure};
use e2e::needs;
use e2e::s3::S3;
use e2e::tools;

use crate::stage::Stage;
use crate::terminal::{Terminal, shows};
use crate::{local, without_kubernetes, znodes};

const PAGE: &str = "docs/guide/backup.md";

#[test]
fn a_mistake_is_undone_and_an_ensemble_is_restored_and_cloned() -> Result<()> {
    let (s3, mut terminal) = (S3::start()?, local::with_manifest()?);
    terminal.replace("-e demo ", "-e demo.zke --yes ");
    terminal.replace("/prod/", "/default/");
    terminal.shell(
        "echo '  config: {maxSessionTimeout: 4000}' >> demo.yaml; cp demo.yaml plain.yaml",
    )?;
    add_backup(&mut terminal, &s3)?;
    local::start(&mut terminal)?;
    undo_mistakes(&mut terminal)?;

    terminal.shell("kill $!; wait $!; rm -r demo.zke")?;
    local::start(&mut terminal)?;
    shows(&terminal.shell("zke -e demo find /")?, &[CONFIG, "/later"])?;

    terminal.shell("kill $!; wait $!; sed 's/name: demo/name: clone/' plain.yaml > demo.yaml")?;
    terminal.open(PAGE)?;
    terminal.add_to_spec("until:")?;
    terminal.shell("zookeeper-operator local demo.yaml &")?;
    terminal.until(&format!("zke -e clone.zke get {CONFIG}"))?;
    ensure!(terminal.shell("zke -e clone.zke ls / 2> notes")? == "solr\nzookeeper\n");
    terminal.passed()
}

#[test]
fn servers_without_the_operator_are_shipped_and_seeded() -> Result<()> {
    tools::need("openssl", "openssl")?;
    let mut terminal = without_kubernetes::with_files()?;
    terminal.open(PAGE)?;
    terminal.run("superDigest")?;
    without_kubernetes::start(&mut terminal)?;
    znodes::create(terminal.address(2181), "/saved")?;
    terminal.open(PAGE)?;
    terminal.start("ship --to")?;
    terminal.until("zke -s ./backup stat /saved")?;

    terminal.shell("kill $(cat ?.pid); wait $(cat ?.pid); rm -r data/[12]/version-2")?;
    terminal.run("seed --into")?;
    without_kubernetes::start(&mut terminal)?;
    znodes::create(terminal.address(2181), "/later")?;
    for port in 2181..=2183 {
        ensure!(znodes::list(terminal.address(port))? == ["later", "saved"]);
    }
    terminal.until("zke -s ./backup stat /later")?;
    terminal.passed()
}

#[test]
fn on_the_cluster_a_backup_outlives_the_members_volumes() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::with_demo("backup")?;
    terminal.open(PAGE)?;
    terminal.save("AWS_REGION", "bucket.env")?;
    terminal.add_to_spec("restore: {}")?;
    // Only the project's own cluster can reach a test's S3 server, which
    // `tests/kubernetes/backup.rs` uses.
    terminal
        .shell("sed -i 's/url: s3:.*/volume: {size: 1Gi}/' demo.yaml; grep 'volume:' demo.yaml")?;
    terminal.shell("zke -n $OWN_NAMESPACE -e demo create /saved")?;
    terminal.run("create secret")?;

    terminal.shell("kubectl delete zke/demo secret/bucket-keys")?;
    terminal.shell("kubectl delete $(kubectl get pvc -o name | grep -v /backup-demo)")?;
    terminal.run("create secret")?;
    stage.at_rest()?;
    terminal.shell("zke -n $OWN_NAMESPACE -e demo stat /saved")?;
    stage.passed(terminal)
}

/// Writes `bucket.env`, takes it into the shell, and adds the backup to `demo.yaml`.
fn add_backup(terminal: &mut Terminal, s3: &S3) -> Result<()> {
    let lines = s3.env().map(|(name, value)| format!("{name}={value}\n"));
    fs::write(terminal.path("bucket.env"), lines.concat())?;
    terminal.shell(r#"unset "${!AWS_@}"; export $(cat bucket.env)"#)?;
    terminal.open(PAGE)?;
    terminal.add_to_spec("restore: {}")
}

/// Deletes and restores [`CONFIG`] in both ways. The page's time becomes one before that. In the
/// end the backup has `/later`, too.
fn undo_mistakes(terminal: &mut Terminal) -> Result<()> {
    let (backup, delete) = (
        "zke -s s3://backups/zookeeper/prod/demo",
        "zke -e demo rm -r /solr/configs",
    );
    let get = format!("zke -e demo get {CONFIG}");
    terminal.until(&format!("{backup} stat /"))?;
    terminal.shell(&format!("zke -e demo create --parents {CONFIG} precious"))?;
    let time = terminal.shell("date -u +%FT%T.%3NZ")?;
    terminal.replace("2026-12-27T14:02:00Z", time.trim());
    terminal.shell(&format!("{delete}; zke -e demo create /later"))?;
    terminal.until(&format!("{backup} stat /later"))?;
    terminal.open(PAGE)?;
    shows(&terminal.run("drill")?, &["equal to the source"])?;
    shows(&terminal.run("demo check")?, &["intact", "schema"])?;

    let history = terminal.run("--since 1h")?;
    let line = history
        .lines()
        .find(|line| line.contains("deleted 2 nodes in /solr/configs  (127.0.0.1:"));
    let zxid = line.and_then(|line| line.split([' ', '.']).find(|word| word.starts_with("0x")));
    terminal.replace("0x500001a2c", zxid.context(history.clone())?);
    shows(
        &terminal.run("--before")?,
        &["about to create 2 nodes", "undo"],
    )?;
    shows(&terminal.shell(&get)?, &["precious"])?;

    terminal.shell(delete)?;
    terminal.run("--from s3")?;
    shows(&terminal.shell(&get)?, &["precious"])?;
    terminal.shell("zke -e demo create /later/end")?;
    terminal.until(&format!("{backup} stat /later/end"))
}

const CONFIG: &str = "/solr/configs/schema";
