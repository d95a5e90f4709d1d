//! The events of a history: what clients do and see.

/// An event that the observer has recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client is about to send a request.
    Invoke {
        /// A number that is unique to this request.
        op: u64,
        /// Its session.
        session: i64,
        /// The request.
        call: Call,
    },
    /// An answer has arrived. The outcome of a request without one is unknown.
    Return {
        /// The number of the request.
        op: u64,
        /// The zxid in the answer's header.
        zxid: i64,
        /// The answer.
        result: Result<Reply, Refusal>,
    },
    /// A watch has fired.
    Fired {
        /// The session of the watch.
        session: i64,
        /// The path of the event.
        path: String,
    },
    /// A session's connection has ended.
    Disconnected {
        /// The session.
        session: i64,
        /// True if its client forgets its watches. Otherwise it registers them again before its
        /// next request.
        forgets_watches: bool,
    },
    /// A session has begun, or a server has accepted it again.
    Connected {
        /// The session.
        session: i64,
    },
    /// A server has reported that a session has expired.
    Expired {
        /// The session.
        session: i64,
    },
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// One change, or several that happen together.
    Write(Vec<Change>),
    /// Reads a node.
    Get {
        /// The path of the node.
        path: String,
        /// True if a watch is set. This is `getData`, so there is no watch if there is no node.
        watch: bool,
    },
    /// A request that neither changes nor shows a node of the history (`sync`, lists).
    Other,
    /// Ends the session.
    Close,
}

/// A change to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Creates a node.
    Create {
        /// Its path; for a sequential node, the part before the number.
        path: String,
        /// The new value, unique to this change.
        value: u64,
        /// True if it is deleted when its session ends.
        ephemeral: bool,
        /// True if a number is appended to its path.
        sequential: bool,
    },
    /// Sets a node's value.
    Set {
        /// The path of the node.
        path: String,
        /// The new value, unique to this change.
        value: u64,
        /// The version that the node must have.
        version: Option<i32>,
    },
    /// Deletes a node.
    Delete {
        /// The path of the node.
        path: String,
        /// The version that the node must have.
        version: Option<i32>,
    },
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// For a write: the answer to each change.
    Written(Vec<Done>),
    /// For a read: the node.
    Node(NodeState),
    /// For a read: there is no node.
    Absent,
    /// For any other request.
    Done,
}

/// The answer to one change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// A node was created at this path.
    Created(String),
    /// The node now has this version.
    Set(i32),
    /// The node was deleted.
    Deleted,
}

/// A node as a read shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeState {
    /// Its value.
    pub value: u64,
    /// How often it was set.
    pub version: i32,
    /// The zxid of its creation.
    pub czxid: i64,
    /// The zxid of its creation or last change.
    pub mzxid: i64,
    /// The session that owns it, or 0.
    pub owner: i64,
}

/// The reason why a request was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The node does not exist.
    NoNode,
    /// The node already exists.
    NodeExists,
    /// The node has another version.
    BadVersion,
    /// Any other reason. It only proves that nothing was changed.
    Other,
}
