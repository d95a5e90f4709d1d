//! A connection as a line of the journal of sessions.

use std::sync::atomic::Ordering;
use std::time::{SystemTime, UNIX_EPOCH};

use node_core::proto::client::ClientInfo;
use zoo::sessions::{Event, Line};

use super::outbox::Connection;

/// Lends the line to `take`.
pub(crate) fn with_line<T>(
    connection: &Connection,
    event: Event,
    time_ms: i64,
    take: impl FnOnce(Line<'_>) -> T,
) -> T {
    let age_ms = connection.established.elapsed().as_millis() as u64;
    let silent_ms = age_ms.saturating_sub(connection.heard_ms.load(Ordering::Relaxed));
    let peer = connection.peer;
    let address = std::net::SocketAddr::new(peer.ip().to_canonical(), peer.port());
    take(Line {
        timeout_ms: connection.timeout_ms.load(Ordering::Relaxed).unsigned_abs(),
        silent_ms: silent_ms.try_into().unwrap_or(u32::MAX),
        address: &address.to_string(),
        user: &user_of(connection),
        ..Line::new(time_ms, event, connection.session().0.cast_unsigned())
    })
}

/// The start of the first name that the client has logged in with.
pub(crate) fn user_of(connection: &Connection) -> String {
    let ids = connection.ids.lock().clone();
    let logins = ids.iter().filter(|id| id.scheme != "ip");
    let mut users = logins.map(|id| ClientInfo::from(id).user);
    let user = users.find(|it| !it.is_empty()).unwrap_or_default();
    user.chars().take(USER_CHARS).collect()
}

pub(crate) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |it| it.as_millis() as i64)
}

const USER_CHARS: usize = 64;
