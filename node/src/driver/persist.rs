//! Disk work that must finish before the driver continues. It is retried while the disk is full.
//! Clients are disconnected if it takes longer than they would wait.

use std::time::{Duration, Instant};

use anyhow::Context;
use node_core::member::HOLD_MS;
use node_core::member::work::Clients;

use super::clients::LocalClients;
use crate::disk;
use crate::storage::watchdog::Watchdog;
use node_core::limits;

/// How often to disconnect clients that have connected in the meantime.
const DISCONNECT_EVERY: Duration = Duration::from_millis(500);

/// How often to look for clients with short timeouts before that. Their pings are answered, but no
/// leader hears of them.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// Runs `act` on a thread of its own, repeats it while the disk is full, and returns its result.
/// Meanwhile the driver does nothing else, but the connections go on. If that takes longer than
/// clients wait for a leader, disconnects them, because other servers may serve them. Serves
/// clients again afterwards if it did before. `heard_at` is the start of this server's lease.
/// `watchdog` follows only the first attempt, because a full disk is not merely slow.
pub(crate) async fn until_done<T: Send + 'static>(
    clients: &mut LocalClients,
    heard_at: Instant,
    watchdog: Watchdog,
    mut act: impl FnMut() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let mut work = tokio::task::spawn_blocking(move || {
        let mut outcome = watchdog.during(&mut act);
        while outcome.as_ref().is_err_and(disk::is_full) {
            std::thread::sleep(limits::FULL_DISK_PAUSE);
            outcome = act();
        }
        outcome
    });
    let served = clients.are_served();
    let (begun, mut waits) = (Instant::now(), CHECK_EVERY);
    loop {
        if let Ok(outcome) = tokio::time::timeout(waits, &mut work).await {
            if served && !clients.are_served() {
                clients.serve();
            }
            return outcome.context("the thread that writes to the disk has panicked")?;
        }
        if begun.elapsed() < Duration::from_millis(HOLD_MS) {
            clients.close_overdue(begun.elapsed(), heard_at.elapsed());
            continue;
        }
        if waits != DISCONNECT_EVERY {
            tracing::error!(
                "this server waits for work on its disk, which is long or finds the disk slow or full: clients are disconnected, so that they try other servers. It goes on by itself afterwards"
            );
        }
        clients.close_all();
        waits = DISCONNECT_EVERY;
    }
}
