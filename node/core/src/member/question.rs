//! Questions that a leader answers later.

use crate::member::pipeline::Place;
use crate::member::session::Owner;
use crate::peer::effect::LinkId;
use crate::proto::quorum::Route;
use crate::replica::watch::ConnectionId;
use crate::zxid::SessionId;

/// A question that the leader answers only once everything proposed before it is committed, and a
/// quorum has confirmed since that it still follows. So a leader that was deposed without knowing
/// it never answers.
#[derive(Clone, Copy, Debug)]
pub(super) enum Question {
    /// A learner's sync.
    Sync(LinkId),
    /// A sync of this server's own client.
    SyncHere(SessionId, Place),
    /// A client that has moved to a learner. After a reconnect, a client may number its requests
    /// from 1 again. It must not mistake the results of earlier requests for answers to new ones,
    /// so its move waits for these.
    Moved(LinkId, SessionId, Route),
    /// A client that has moved to this server.
    MovedHere(ConnectionId, SessionId),
}

impl Question {
    /// The server that asks.
    pub(super) fn owner(self) -> Owner {
        match self {
            Self::Sync(link) => Owner::Learner(link, Route::NONE),
            Self::Moved(link, _, route) => Owner::Learner(link, route),
            Self::SyncHere(..) | Self::MovedHere(..) => Owner::Local,
        }
    }
}
