//! `backup` and `ship`: the shipper for one round, or for good.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context as _, Result, bail, ensure};
use jiff::Timestamp;
use node_backup::{Bucket, ShipOptions, Shipper};
use rustix::fs::{Mode, chmod};
use rustix::process::umask;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::EnvFilter;

use super::report;
use crate::context::Context;
use crate::output::{self, Exit, Progress};
use crate::time;

#[derive(clap::Args)]
pub(crate) struct Backup {
    /// The place of this ensemble's backup: s3://BUCKET/PATH, gs://…, az://… or a folder
    #[arg(long, value_name = "URL")]
    to: String,
    /// Delete what is not needed to go back this far, like 7d [default: delete nothing]
    #[arg(long, value_name = "DURATION", value_parser = time::duration)]
    keep: Option<Duration>,
    /// End another ensemble's history, so that a restore takes this one's without asking
    #[arg(long, value_name = "HISTORY")]
    abandon: Vec<u32>,
}

impl Backup {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        start_log("warn");
        let folder = self.to.trim_start_matches("file://");
        let parent = Path::new(folder)
            .parent()
            .filter(|it| !folder.contains("://") && !it.is_empty());
        if let Some(parent) = parent.filter(|it| !it.exists()) {
            bail!(Exit::NotFound.because(format!(
                "there is no folder {}. Mount its volume, or create it",
                parent.display()
            )));
        }
        let progress = Progress::start(format!("backing up to {}", self.to));
        let options = ShipOptions {
            progress: progress.steps(),
            ..ShipOptions::default()
        };
        let shipper = self.shipper(cx, Bucket::open(&self.to)?, options).await?;
        let outcome = shipper.back_up(Timestamp::now()).await;
        shipper.close().await;
        outcome?;
        let state = shipper.state().borrow().clone();
        let (history, last) = state
            .history
            .zip(state.last_zxid)
            .expect("a round has succeeded");
        let result = json!({"place": self.to, "history": history, "last": last.to_string(), "until": state.complete_until, "gap": state.gaps > 0});
        let proved = if state.gaps > 0 { "" } else { " and proved" };
        let text = format!(
            "backed up to {}{proved}: history {history} ends with {last}",
            self.to
        );
        cx.output.result(&result, text)?;
        ensure!(
            state.gaps == 0,
            Exit::Different.because(format!(
                "the present tree is saved, but the backup has a gap before history {history}, which `check` shows. Back up more often, or run `ship`"
            ))
        );
        state.warning.iter().for_each(output::warn);
        Ok(())
    }

    async fn shipper(
        &self,
        cx: &mut Context,
        bucket: Bucket,
        options: ShipOptions,
    ) -> Result<Shipper> {
        cx.refuse_point()?;
        let servers = cx.servers().await?;
        cx.refuse_chroot()?;
        // Wrong flags must not pass for an outage.
        drop((servers.builder()?, servers.secured()?));
        keep_private(&self.to);
        Ok(Shipper::new(
            Arc::new(servers),
            bucket,
            ShipOptions {
                keep: self.keep,
                abandon: self.abandon.clone(),
                ..options
            },
        ))
    }
}

#[derive(clap::Args)]
pub(crate) struct Ship {
    #[command(flatten)]
    backup: Backup,
    /// The time between two uploads of the transaction log
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = time::duration)]
    interval: Duration,
    /// The time between two snapshots, each of which is verified
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = time::duration)]
    prove_every: Duration,
    /// Serve /metrics and /state at this address, like 127.0.0.1:7000
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
}

impl Ship {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        start_log("info");
        let (mut terminate, mut interrupt) = (
            signal(SignalKind::terminate())?,
            signal(SignalKind::interrupt())?,
        );
        let options = ShipOptions {
            interval: self.interval,
            prove_every: self.prove_every,
            ..ShipOptions::default()
        };
        let bucket = Bucket::open(&self.backup.to)?;
        let shipper = self.backup.shipper(cx, bucket.clone(), options).await?;
        if let Some(address) = self.listen {
            let bound = web::bind(address).await;
            let listener = bound.with_context(|| format!("cannot listen at {address}"))?;
            tracing::info!("serving /metrics and /state at {}", listener.local_addr()?);
            report::spawn(listener, bucket, shipper.state());
        }
        tracing::info!("shipping to {} every {:?}", self.backup.to, self.interval);
        let stop = async {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            tracing::info!("shipping the last log segment");
        };
        let outcome = shipper.run(stop).await;
        shipper.close().await;
        if outcome.is_err() && self.listen.is_some() {
            // The operator asks every second. The exit code would not reach it, because the pod is
            // deleted.
            tokio::time::sleep(Duration::from_secs(4)).await;
        }
        outcome.context("the last log segment was not shipped")
    }
}

/// Leaves a backup in a folder to its owner, with the histories that are there already: it holds
/// all nodes, whatever their ACLs.
fn keep_private(to: &str) {
    umask(Mode::RWXG | Mode::RWXO);
    // A folder that cannot be listed is a bucket, or new, or fails the first round.
    let entries = fs::read_dir(to.trim_start_matches("file://"))
        .into_iter()
        .flatten()
        .flatten();
    for history in entries
        .filter(|it| it.file_name().to_string_lossy().starts_with("history.") && it.path().is_dir())
    {
        if let Err(error) = chmod(history.path(), Mode::RWXU) {
            output::warn(format!(
                "other users may be able to read {}: {error}",
                history.path().display()
            ));
        }
    }
}

fn start_log(level: &str) {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| level.into());
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        .with_target(false)
        .with_writer(|| Notes)
        .init();
}

/// Prints each event as a note, so a bucket's words are escaped, too.
struct Notes;

impl io::Write for Notes {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        output::note(String::from_utf8_lossy(event).trim_end());
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
