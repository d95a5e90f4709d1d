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
//! Only the last step needs the driver. So a driver that waits for a disk holds up nothing but that step, which has a time limit.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::clients::release;
use crate::inbox::{Message, Report};
use crate::shared::Shared;
use crate::status::Stage;

/// The wish of a server's surroundings. It only ever gets more urgent.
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
    if !delay.is_zero() && *orders.borrow() == Order::Stop {
        tracing::info!(
            ?delay,
            "stopping: this server is not ready any more, but serves on for a while. Another signal ends that"
        );
        // Both outcomes end the delay.
        let _ = tokio::time::timeout(delay, Order::StopWithoutDelay.given(orders)).await;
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

/// Makes the server unready. Returns how long clients may still be sent here.
fn announce(shared: &Shared) -> Duration {
    let delay = shared.config.shutdown_delay.unwrap_or_default();
    let mut status = shared.status.lock();
    status.stage = Stage::Announced;
    let is_recent = |at: Instant| at.elapsed() < delay;
    match status.serving || status.served_until.is_some_and(is_recent) {
        true => delay,
        false => Duration::ZERO,
    }
}
