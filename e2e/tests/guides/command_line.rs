//! Follows `docs/guide/command-line.md`.

use anyhow::{Context, Result};

use crate::local;
use crate::terminal::shows;

#[test]
fn nodes_are_deleted_restored_backed_up_and_copied() -> Result<()> {
    let mut terminal = local::with_manifest()?;
    local::start(&mut terminal)?;
    terminal.open("docs/guide/command-line.md")?;
    shows(&terminal.run("zke tree")?, &["└── db.json", "12 B"])?;
    terminal.run("zke rm")?;

    let history = terminal.run("--since")?;
    let mistake = history
        .lines()
        .find(|line| line.contains("deleted 2 nodes in /shop/config "));
    let zxid = mistake.and_then(|line| line.split([' ', '.']).find(|word| word.starts_with("0x")));
    terminal.replace(
        "ZXID",
        zxid.with_context(|| format!("no deletion in {history}"))?,
    );
    shows(&terminal.run("--dry-run")?, &[DATA, "created 2 nodes"])?;

    shows(&terminal.run("saved check")?, &["intact"])?;
    shows(&terminal.run("zke shell")?, &[DATA])?;
    terminal.run("zke export")?;
    shows(
        &terminal.shell("zke get /staging/shop/config/db.json")?,
        &[DATA],
    )?;
    terminal.passed()
}

const DATA: &str = r#"{"pool": 20}"#;
