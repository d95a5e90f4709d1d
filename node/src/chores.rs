//! The work that a server does by the clock, beside its driver.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use node_core::limits;
use node_core::zxid::Zxid;

use crate::admin::facts;
use crate::config;
use crate::inbox::{Message, Report};
use crate::memory_limit;
use crate::metrics::Files;
use crate::shared::Shared;

/// Starts the tasks. They end with the runtime.
pub(crate) fn start(shared: &Arc<Shared>, report: &Report) {
    watch_the_clock(shared);
    if shared.config.storage.purges_for_room {
        tokio::spawn(purge(shared.clone(), report.clone()));
    }
    tokio::spawn(follow_keys(shared.given_file.clone(), report.clone()));
    repeat(shared, MEASURE_FILES_EVERY, facts::measure_files);
    repeat(shared, limits::READ_STORES_EVERY, |shared| {
        shared.passwords.reload(&shared.given_file)
    });
    if shared.certificates.all().next().is_some() {
        repeat(shared, limits::READ_STORES_EVERY, |shared| {
            let own_host = shared.status.lock().own_host();
            for (port, watched) in shared.certificates.all() {
                watched.reload(own_host.as_deref().filter(|_| port == "quorum"));
            }
        });
    }
    if shared.config.sessions.memory.is_none() {
        let report = report.clone();
        repeat(
            shared,
            READ_MEMORY_LIMIT_EVERY,
            move |shared| match memory_limit::of_system(&*shared.files) {
                Ok(bytes) if bytes == shared.budget().total => {}
                Ok(bytes) => report.send(Message::MemoryLimit(bytes)),
                Err(error) => tracing::debug!(%error, "cannot read the memory limit: it stays"),
            },
        );
        repeat(
            shared,
            READ_MEMORY_LIMIT_EVERY,
            |shared| match memory_limit::in_sockets(&*shared.files) {
                Ok(bytes) => shared.memory.set_in_sockets(bytes),
                Err(error) => tracing::debug!(%error, "cannot read the memory of sockets"),
            },
        );
    }
}

/// Does work that blocks, again and again. The runtime keeps its thread over such short pauses.
fn repeat(shared: &Arc<Shared>, pause: Duration, work: impl Fn(&Shared) + Clone + Send + 'static) {
    let shared = shared.clone();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(pause).await;
            let (shared, work) = (shared.clone(), work.clone());
            // A panic is logged, and the next time may go better.
            let _ = tokio::task::spawn_blocking(move || work(&shared)).await;
        }
    });
}

/// Closes connections that have been silent for too long, and gives back the memory that the others
/// no longer need.
fn watch_the_clock(shared: &Arc<Shared>) {
    let idle = shared.clone();
    tokio::spawn(async move {
        let mut every = tokio::time::interval(Duration::from_millis(limits::IDLE_CHECK_MS));
        loop {
            every.tick().await;
            idle.count_watches();
            idle.replies.clear();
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
}

/// Follows the keys that the operator learns only after a pod has started.
async fn follow_keys(zoo_cfg: PathBuf, report: Report) {
    let (mut last, mut warned) = (config::Live::default(), Vec::new());
    loop {
        let (path, mut live) = (zoo_cfg.clone(), last.clone());
        let follow = move || live.follow(&path).map(|problems| (live, problems));
        // The thread for the log level reports a file that cannot be read.
        if let Ok(Ok((live, problems))) = tokio::task::spawn_blocking(follow).await {
            for problem in problems.iter().filter(|it| !warned.contains(*it)) {
                tracing::warn!("{problem}. Until that is fixed, the key keeps its present value");
            }
            warned = problems;
            if live != last {
                last.clone_from(&live);
                report.send(Message::Configured(live));
            }
        }
        tokio::time::sleep(READ_KEYS_EVERY).await;
    }
}

/// Has old files removed if room is short, and by the clock if there is an interval.
async fn purge(shared: Arc<Shared>, report: Report) {
    let interval = shared.config.storage.purge_interval;
    let (mut every, mut shortage) = (interval.map(tokio::time::interval), Shortage::default());
    loop {
        let tick = async {
            match &mut every {
                Some(every) => every.tick().await,
                None => std::future::pending().await,
            }
        };
        let is_time = tokio::time::timeout(LOOK_FOR_ROOM_EVERY, tick).await;
        let files = *shared.metrics.files.lock();
        if shortage.calls_for_purge(&files) || is_time.is_ok() {
            report.send(Message::Purge);
        }
    }
}

/// Only a new snapshot frees files, so a shortage of room calls for one purge after each.
#[derive(Default)]
struct Shortage {
    purged_after: Option<Zxid>,
}

impl Shortage {
    fn calls_for_purge(&mut self, files: &Files) -> bool {
        let mut disks = files.room.iter().flatten();
        let newest = files.last_snapshot.map(|(zxid, _)| zxid);
        disks.any(|(free, all)| *free < all / 4)
            && std::mem::replace(&mut self.purged_after, newest) != newest
    }
}

const MEASURE_FILES_EVERY: Duration = Duration::from_secs(5);
const READ_MEMORY_LIMIT_EVERY: Duration = Duration::from_secs(1);
const READ_KEYS_EVERY: Duration = Duration::from_secs(1);
const LOOK_FOR_ROOM_EVERY: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_fills_up_is_purged_once_after_each_snapshot() {
        let mut shortage = Shortage::default();
        for (free, snapshot, is_due) in [
            (90, 1, false),
            (25, 2, false),
            (24, 2, true),
            (0, 2, false),
            (0, 3, true),
        ] {
            let files = Files {
                room: [Some((100, 100)), Some((free, 100))],
                last_snapshot: Some((Zxid(snapshot), 0)),
                ..Files::default()
            };
            let is_called_for = shortage.calls_for_purge(&files);
            assert_eq!(is_called_for, is_due, "{free} % free, snapshot {snapshot}");
        }
    }
}
