//! The commands for whole backups and data directories (docs/reference/backup.md).

mod check;
mod report;
mod seed;
mod ship;

use anyhow::Result;

use crate::context::Context;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Back up a running ensemble once, and verify the backup
    Backup(ship::Backup),
    /// Back up a running ensemble all the time, until SIGTERM
    Ship(ship::Ship),
    /// Read all snapshots and transactions of a source; show its range and any damage
    Check,
    /// Write a data directory from which a new ensemble starts safely
    Seed(seed::Seed),
}

impl Command {
    pub(crate) async fn run(self, cx: &mut Context) -> Result<()> {
        match self {
            Self::Backup(it) => it.run(cx).await,
            Self::Ship(it) => it.run(cx).await,
            Self::Check => check::run(cx).await,
            Self::Seed(it) => it.run(cx).await,
        }
    }
}
