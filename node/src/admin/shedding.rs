//! Lets some clients go, so that they connect to other servers. They leave as in a planned stop,
//! but in smaller groups.

use std::sync::Arc;
use std::time::Duration;

use node_core::replica::acl::SUPER;

use super::facts;
use crate::clients::outbox::Connection;
use crate::clients::release;
use crate::shared::Shared;

/// Begins to release clients, and returns how many. `wanted` gets the number of those that can
/// move. The oldest connections go first, unless the `newest` are asked for.
pub(crate) fn shed(shared: &Shared, newest: bool, wanted: impl FnOnce(usize) -> usize) -> usize {
    let mut chosen = clients(shared);
    let replica = shared.replica.read();
    // A local session would not survive the move.
    chosen.retain(|it| replica.sessions().contains_key(&it.session()));
    drop(replica);
    if newest {
        chosen.retain(|it| it.established.elapsed() >= LOGIN_TIME);
        chosen.reverse();
    }
    chosen.truncate(wanted(chosen.len()));
    let count = chosen.len();
    tracing::info!(clients = count, "letting clients go, as requested");
    tokio::spawn(release::in_groups(chosen, release::GENTLY));
    count
}

/// The connections with a session, the oldest first. The operator and the shipper log in as the
/// superuser, who is left out.
pub(super) fn clients(shared: &Shared) -> Vec<Arc<Connection>> {
    let is_super = |it: &Connection| it.ids.lock().iter().any(|id| id.scheme == SUPER);
    let mut all = facts::connections(shared);
    all.retain(|it| it.session().0 != 0 && !is_super(it));
    all
}

/// A younger connection may be the superuser's, just before its login.
const LOGIN_TIME: Duration = Duration::from_millis(500);
