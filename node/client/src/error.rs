//! The reasons why a call has no result.

use std::io;

use node_wire::proto::code::ErrorCode;

use crate::OpCode;
use crate::state::End;

/// The reason why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The server answered with an error.
    #[error("{}: {}", subject(*op, path), meaning(*code))]
    Refused {
        /// The server's answer.
        code: ErrorCode,
        /// The operation.
        op: OpCode,
        /// Its path on the server, which includes the chroot. Empty if it has none.
        path: String,
    },
    /// One operation of a `multi` failed, so none was carried out.
    #[error("nothing was changed, because the operation at index {index} failed: {}", meaning(*code))]
    Aborted {
        /// The position of that operation.
        index: usize,
        /// The server's answer to it.
        code: ErrorCode,
    },
    /// The request was sent, but no usable reply came.
    #[error("the connection was lost, and the request may have been carried out: {0}")]
    ConnectionLost(String),
    /// The session is over. The request was not sent.
    #[error(transparent)]
    Ended(#[from] End),
    /// No server granted a session.
    #[error("no session with {servers}: {reason}")]
    Connect {
        /// The addresses that were tried.
        servers: String,
        /// The kind of the last failure.
        kind: io::ErrorKind,
        /// The last failure.
        reason: String,
    },
    /// An argument is wrong. Nothing was sent.
    #[error("{0}")]
    Invalid(String),
}

impl Error {
    /// The server's error code, if it sent one. An operation that it does not know has
    /// [`ErrorCode::UNIMPLEMENTED`].
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } | Self::Aborted { code, .. } => Some(*code),
            Self::ConnectionLost(_) | Self::Ended(_) | Self::Connect { .. } | Self::Invalid(_) => {
                None
            }
        }
    }

    /// True if the outcome is unknown. Before you repeat such a write, `sync` and read. After any
    /// other error, nothing was changed.
    #[must_use]
    pub fn may_have_been_carried_out(&self) -> bool {
        matches!(self, Self::ConnectionLost(_))
            || matches!(
                self.code(),
                Some(ErrorCode::SESSION_EXPIRED | ErrorCode::SESSION_MOVED | CONNECTION_LOSS)
            )
    }
}

fn subject(op: OpCode, path: &str) -> String {
    match path {
        "" => format!("{op:?}"),
        _ => path.to_owned(),
    }
}

fn meaning(code: ErrorCode) -> String {
    let words = match code {
        ErrorCode::NO_NODE => "the node or its parent does not exist",
        ErrorCode::NODE_EXISTS => "the node exists already",
        ErrorCode::NOT_EMPTY => "the node has children",
        ErrorCode::BAD_VERSION => "the version does not match",
        ErrorCode::NO_AUTH => "this client has no permission",
        ErrorCode::INVALID_ACL => "the ACL is invalid",
        ErrorCode::BAD_ARGUMENTS => "the path or another argument is invalid",
        ErrorCode::NO_CHILDREN_FOR_EPHEMERALS => "an ephemeral node cannot have children",
        ErrorCode::UNIMPLEMENTED => {
            "the server does not know this operation, or has it switched off"
        }
        ErrorCode::AUTH_FAILED => "the server refused the credentials",
        ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH => "the server requires a valid login",
        ErrorCode::SESSION_EXPIRED => "the session has expired",
        ErrorCode::RECONFIG_DISABLED => "the server needs reconfigEnabled=true",
        _ => return format!("the server answered {code:?}"),
    };
    format!("{words} ({})", code.name())
}

/// A code of Apache's clients. Servers never send it, but a proxy may pass it on.
const CONNECTION_LOSS: ErrorCode = ErrorCode(-4);
