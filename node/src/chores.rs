//! The work that a server does by the clock, beside its driver.

use std::sync::Arc;
use std::time::Duration;

use node_core::limits;

use crate::admin::facts;
use crate::inbox::{Message, Report};
use crate::shared::Shared;

/// Starts the tasks. They end with the runtime.
pub(crate) fn start(shared: &Arc<Shared>, report: &Report) {
    watch_the_clock(shared, report);
    follow_the_stores(shared);
}

/// Closes connections that have been silent for too long, measures the files, and has old ones removed.
fn watch_the_clock(shared: &Arc<Shared>, report: &Report) {
    let idle = shared.clone();
    tokio::spawn(async move {
        let mut every = tokio::time::interval(Duration::from_millis(limits::IDLE_CHECK_MS));
        loop {
            every.tick().await;
            idle.count_watches();
            let grace = u64::from(idle.config.sessions.tick_time_ms);
            for connection in idle.connections.lock().values() {
                let timeout = connection
                    .timeout_ms
                    .load(std::sync::atomic::Ordering::Relaxed);
                let allowed = u64::try_from(timeout).unwrap_or(0) + grace;
                if timeout > 0 && connection.silent_ms() > allowed {
                    tracing::debug!(peer = %connection.peer, "heard nothing from a client for its session timeout: closed");
                    connection.close();
                }
            }
        }
    });
    let measured = shared.clone();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(MEASURE_FILES_EVERY).await;
            let shared = measured.clone();
            // It fails only if the process ends.
            let _ = tokio::task::spawn_blocking(move || facts::measure_files(&shared)).await;
        }
    });
    if let Some(interval) = shared.config.storage.purge_interval {
        let report = report.clone();
        tokio::spawn(async move {
            let mut every = tokio::time::interval(interval);
            loop {
                every.tick().await;
                report.send(Message::Purge);
            }
        });
    }
}

/// Takes up new certificates.
fn follow_the_stores(shared: &Arc<Shared>) {
    let shared = shared.clone();
    tokio::spawn(async move {
        while shared.certificates.all().next().is_some() {
            tokio::time::sleep(limits::READ_STORES_EVERY).await;
            let shared = shared.clone();
            let reload = move || {
                shared
                    .certificates
                    .all()
                    .for_each(|(_, watched)| watched.reload())
            };
            // A panic is logged, and the old certificates stay.
            let _ = tokio::task::spawn_blocking(reload).await;
        }
    });
}

const MEASURE_FILES_EVERY: Duration = Duration::from_secs(5);
