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
    repeat(shared, MEASURE_FILES_EVERY, facts::measure_files);
    if shared.certificates.all().next().is_some() {
        repeat(shared, limits::READ_STORES_EVERY, |shared| {
            let stores = shared.certificates.all();
            stores.for_each(|(_, watched)| watched.reload());
        });
    }
    if shared.config.sessions.client_memory.is_none() {
        repeat(shared, READ_MEMORY_LIMIT_EVERY, |shared| {
            shared.memory.follow_the_system(&*shared.files);
        });
    }
}

/// Does work that blocks, again and again. The runtime keeps its thread over such short pauses.
fn repeat(shared: &Arc<Shared>, pause: Duration, work: fn(&Shared)) {
    let shared = shared.clone();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(pause).await;
            let shared = shared.clone();
            // A panic is logged, and the next time may go better.
            let _ = tokio::task::spawn_blocking(move || work(&shared)).await;
        }
    });
}

/// Closes connections that have been silent for too long, and has old files removed.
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

const MEASURE_FILES_EVERY: Duration = Duration::from_secs(5);
const READ_MEMORY_LIMIT_EVERY: Duration = Duration::from_secs(1);
