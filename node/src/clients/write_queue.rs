//! The connections that have no write under way and wait for room for one, in order.
//!
//! An answer frees room and wakes its own connection. Without an order, that one would take the
//! room again each time.

use std::collections::VecDeque;
use std::sync::Arc;

use node_core::replica::watch::ConnectionId;
use parking_lot::Mutex;

use crate::clients::outbox::Connection;

/// The waiting connections; see the module.
#[derive(Debug, Default)]
pub struct WriteQueue(Mutex<VecDeque<Arc<Connection>>>);

impl WriteQueue {
    /// True if no other connection has waited longer.
    pub(crate) fn is_next(&self, id: ConnectionId) -> bool {
        self.0.lock().front().is_none_or(|first| first.id == id)
    }

    /// Adds a connection. It holds up the others, so it must leave as soon as it waits for anything
    /// but room.
    pub(crate) fn join(&self, connection: Arc<Connection>) {
        self.0.lock().push_back(connection);
    }

    /// Removes a connection, and wakes the next one.
    pub(crate) fn leave(&self, id: ConnectionId) {
        let mut queue = self.0.lock();
        if let Some(place) = queue.iter().position(|one| one.id == id) {
            queue.remove(place);
        }
        if let Some(next) = queue.front() {
            next.changed.notify_one();
        }
    }
}
