//! The reply to `Top`, which tells the superuser who keeps a server busy
//! (docs/internals/protocol.md §1.11).

use bytes::Bytes;

use crate::record;
use crate::zxid::SessionId;

record! {
    /// The recent activity of one server's clients.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Activity {
        /// The time that the samples cover. It is shorter than the window if sampling began later,
        /// or if older samples had no room.
        pub covered_ms: i32,
        /// Requests that were picked at random.
        pub samples: Vec<Sample>,
        /// The connected clients that have a sample, or are among those with the most watches or
        /// ephemeral nodes.
        pub clients: Vec<Holder>,
    }
}

record! {
    /// One request that stands for several.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Sample {
        /// The client's session.
        pub session: SessionId,
        /// The client's address and port.
        pub address: String,
        /// The number of the operation.
        pub op: i32,
        /// The start of its path, or of the first path in a multi. It may be empty, and need not be
        /// valid.
        pub path: Bytes,
        /// The number of requests that it stands for.
        pub weight: i32,
    }
}

record! {
    /// A connected client, with exact counts.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Holder {
        /// Its session.
        pub session: SessionId,
        /// Its address and port.
        pub address: String,
        /// The user of its first login, or nothing.
        pub user: String,
        /// The number of paths that it watches.
        pub watches: i64,
        /// The number of its ephemeral nodes.
        pub ephemerals: i64,
    }
}
