//! Promotes a running standby. When its `zoo.cfg` asks for that, it stops and starts again in the
//! same process. That needs no second way to read settings.

use std::path::PathBuf;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;

use crate::config::standby::Stage;
use crate::{logging, restart};

/// Knows if a promotion was ordered.
pub(crate) struct Promotion(Arc<AtomicBool>);

impl Promotion {
    /// Replaces this process by a new start of its program, if the server has stopped for that.
    pub(crate) fn start_again_if_ordered(self, program: restart::Program) -> anyhow::Result<()> {
        if !self.0.load(Ordering::Relaxed) {
            return Ok(());
        }
        logging::flush();
        Err(program.start_again(0))
            .context("cannot start again for the promotion; start this server yourself")
    }
}

/// The future completes when a file that is a standby's at this call has become that of a promoted
/// server.
pub(crate) fn watch(zoo_cfg: PathBuf) -> (impl Future<Output = ()>, Promotion) {
    let is_ordered = Arc::new(AtomicBool::new(false));
    let promotion = Promotion(is_ordered.clone());
    let is_standby = Stage::in_file(&zoo_cfg) == Some(Stage::Following);
    let ordered = async move {
        if !is_standby {
            return std::future::pending().await;
        }
        let mut before = None;
        loop {
            tokio::time::sleep(READ_EVERY).await;
            let path = zoo_cfg.clone();
            let read = move || {
                std::fs::read(&path)
                    .ok()
                    .filter(|_| Stage::in_file(&path) == Some(Stage::Promoted))
            };
            let promoted = tokio::task::spawn_blocking(read).await.ok().flatten();
            // A file that is still being written may lack some voters.
            if promoted.is_some() && promoted == before {
                is_ordered.store(true, Ordering::Relaxed);
                return tracing::info!("zoo.cfg promotes this standby: starting again");
            }
            before = promoted;
        }
    };
    (ordered, promotion)
}

const READ_EVERY: Duration = Duration::from_millis(200);
