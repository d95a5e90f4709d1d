//! Lets clients go in small groups, so that the other servers do not get all their handshakes and
//! watches at once.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::outbox::Connection;

/// The smallest group of a server that stops. No other server notices this many handshakes.
pub(crate) const BRISKLY: usize = 10;

/// The smallest group of a server that stays. It has time, and the clients' processes and their DNS
/// may have little to spare.
pub(crate) const GENTLY: usize = 1;

/// [Releases](Connection::release) these connections. The last group gets its pause, too, in which
/// it can connect elsewhere.
pub(crate) async fn in_groups(connections: Vec<Arc<Connection>>, smallest: usize) {
    let began = Instant::now();
    for (group, until) in schedule(&connections, smallest) {
        group.iter().for_each(|connection| connection.release());
        sleep_until(began + until).await;
    }
}

/// The groups, each with the time at which its pause ends.
fn schedule<T>(all: &[T], smallest: usize) -> impl Iterator<Item = (&[T], Duration)> {
    let size = all.len().div_ceil(GROUPS_MAX).max(smallest);
    all.chunks(size).zip((1..).map(|n| n * PAUSE))
}

const PAUSE: Duration = Duration::from_millis(50);

/// With their pauses, these take three seconds.
const GROUPS_MAX: usize = 60;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_clients_take_little_time_and_any_number_three_seconds() {
        for (clients, pace, largest, ms) in [
            (0, BRISKLY, 0, 0),
            (1, BRISKLY, 1, 50),
            (75, BRISKLY, 10, 400),
            (600, BRISKLY, 10, 3_000),
            (601, BRISKLY, 11, 2_750),
            (100_000, BRISKLY, 1_667, 3_000),
            (50, GENTLY, 1, 2_500),
            (100_000, GENTLY, 1_667, 3_000),
        ] {
            let all = vec![(); clients];
            let sizes = || schedule(&all, pace).map(|(group, _)| group.len());
            let last = schedule(&all, pace).last();
            let end = last.map_or(0, |(_, at)| at.as_millis());
            assert_eq!(sizes().sum::<usize>(), clients);
            assert_eq!((sizes().max().unwrap_or(0), end), (largest, ms));
        }
    }
}
