//! The way in which a server leaves, so that no client waits for it.
//!
//! ```text
//!         order to stop           shutdownDelayMs,             the last group
//!                                 or another order             is released
//! Running ────────────► Announced ───────────────► Leaving ─────────────────► the driver hands over, and ends
//!                       `ready` fails              no new sessions
//!                       all is served              the remaining clients are served
//! ```
//!
//! While it is announced, a server with a long log also takes a snapshot, and waits for that. Only
//! the last step needs the driver. So a driver that waits for a disk holds up nothing but that
//! step, which has a time limit.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{oneshot, watch};

use crate::clients::release;
use crate::inbox::{Message, Report};
use crate::shared::Shared;
use crate::status::{Stage, Status};
use crate::storage::log_writer::DiskState;

/// What a server's surroundings ask of it. It only ever gets more urgent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Order {
    Serve,
    Stop,
    StopWithoutDelay,
}

impl Order {
    /// Waits for this order, or a more urgent one.
    pub(crate) async fn given(self, mut orders: watch::Receiver<Self>) {
        if orders.wait_for(|order| *order >= self).await.is_err() {
            std::future::pending().await
        }
    }
}

/// Waits for the order to stop, and goes through the stages. Ends when the driver is told to end.
pub(crate) async fn leave(shared: Arc<Shared>, report: Report, orders: watch::Receiver<Order>) {
    Order::Stop.given(orders.clone()).await;
    let delay = announce(&shared);
    let (sender, shortened) = oneshot::channel();
    report.send(Message::ShortenLog(sender));
    let shortened = tokio::time::timeout(SNAPSHOT_TIME, shortened);
    if !delay.is_zero() && *orders.borrow() == Order::Stop {
        tracing::info!(
            ?delay,
            "stopping: this server is not ready any more, but serves on for a while. Another signal ends that"
        );
        // Both outcomes end the delay.
        let _ = tokio::time::timeout(delay, Order::StopWithoutDelay.given(orders.clone())).await;
    }
    tokio::select! {
        ended = shortened => if ended.is_err() {
            tracing::warn!("stopping: the snapshot takes too long; nothing is lost, but the next start replays a long log");
        },
        () = Order::StopWithoutDelay.given(orders) => {}
        () = cannot_take_snapshot(&shared) => {}
    }
    // The stage comes first, so that each handshake is either refused or in this list.
    shared.status.lock().stage = Stage::Leaving;
    let connections: Vec<_> = shared.connections.lock().values().cloned().collect();
    tracing::info!(
        clients = connections.len(),
        "stopping: this server takes no new sessions, and lets its clients go"
    );
    release::in_groups(connections, release::BRISKLY).await;
    report.send(Message::Stop);
}

/// Ends if no snapshot can be expected. The driver may be unable to say so.
async fn cannot_take_snapshot(shared: &Shared) {
    let works = |status: &Status| {
        status.serving && status.disk == DiskState::Works && status.saves_since.is_none()
    };
    while works(&shared.status.lock()) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Makes the server unready. Returns how long clients may still be sent here.
fn announce(shared: &Shared) -> Duration {
    let delay = shared.config.shutdown_delay.unwrap_or_default();
    let mut status = shared.status.lock();
    status.stage = Stage::Announced;
    shared.sites.leaving.notify_one();
    let is_recent = |at: Instant| at.elapsed() < delay;
    match status.serving || status.served_until.is_some_and(is_recent) {
        true => delay,
        false => Duration::ZERO,
    }
}

/// The longest wait for the last snapshot. With the other steps, it fits into the 30 s that
/// Kubernetes gives a pod.
const SNAPSHOT_TIME: Duration = Duration::from_secs(15);

/// The longest that [`leave`] takes, in addition to `shutdownDelayMs`. Letting the clients go takes
/// three seconds.
pub(crate) const LEAVE_TIME: Duration = SNAPSHOT_TIME.saturating_add(Duration::from_secs(3));
