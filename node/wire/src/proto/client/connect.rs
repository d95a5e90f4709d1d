//! The handshake: a client's first frame and the answer (docs/internals/protocol.md §1.3).

use bytes::{Bytes, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};
use crate::zxid::{SessionId, Zxid};

/// The first frame of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectRequest {
    /// Always 0.
    pub protocol_version: i32,
    /// The newest zxid that the client has seen.
    pub last_zxid_seen: Zxid,
    /// The timeout that the client requests, in ms.
    pub timeout_ms: i32,
    /// The session to continue; 0 for a new one.
    pub session: SessionId,
    /// The session's password: 16 bytes.
    pub password: Option<Bytes>,
    /// True if a read-only server will do. Old clients do not send it.
    pub read_only: Option<bool>,
}

impl ConnectRequest {
    /// The password with which our tools ask for a new session. That is global, and even a leader
    /// with `leaderServes=no` grants it. It gives no rights. Apache's servers ignore it.
    pub const ADMINISTRATOR: &'static [u8; 16] = b"administrator\0\0\0";

    /// True if it asks for a new session with [that password](Self::ADMINISTRATOR).
    #[must_use]
    pub fn is_of_administrator(&self) -> bool {
        self.session == SessionId(0) && self.password.as_deref() == Some(&Self::ADMINISTRATOR[..])
    }

    /// Decodes the frame.
    pub fn decode(frame: Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(frame);
        let request = Self {
            protocol_version: input.read()?,
            last_zxid_seen: input.read()?,
            timeout_ms: input.read()?,
            session: input.read()?,
            password: input.read()?,
            read_only: if input.left() == 0 {
                None
            } else {
                Some(input.read()?)
            },
        };
        Ok(request)
    }

    /// Appends the payload, without a length.
    pub fn encode(&self, out: &mut BytesMut) {
        self.protocol_version.write(out);
        self.last_zxid_seen.write(out);
        self.timeout_ms.write(out);
        self.session.write(out);
        self.password.write(out);
        if let Some(read_only) = self.read_only {
            read_only.write(out);
        }
    }
}

/// The answer to [`ConnectRequest`]; it has no reply header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectResponse {
    /// Always 0.
    pub protocol_version: i32,
    /// The negotiated timeout in ms; 0 if the session has ended.
    pub timeout_ms: i32,
    /// The session.
    pub session: SessionId,
    /// The session's password: 16 bytes.
    pub password: Bytes,
    /// True from a read-only server. Sent only to clients that sent theirs.
    pub read_only: Option<bool>,
}

impl ConnectResponse {
    /// The answer if the session has expired or the password is wrong.
    #[must_use]
    pub fn expired(read_only: Option<bool>) -> Self {
        let password = Bytes::from_static(&[0; 16]);
        Self {
            protocol_version: 0,
            timeout_ms: 0,
            session: SessionId(0),
            password,
            read_only,
        }
    }

    /// Appends the payload, without a length.
    pub fn encode(&self, out: &mut BytesMut) {
        self.protocol_version.write(out);
        self.timeout_ms.write(out);
        self.session.write(out);
        self.password.write(out);
        if let Some(read_only) = self.read_only {
            read_only.write(out);
        }
    }

    /// Decodes the frame.
    pub fn decode(frame: Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(frame);
        let response = Self {
            protocol_version: input.read()?,
            timeout_ms: input.read()?,
            session: input.read()?,
            password: input.read()?,
            read_only: if input.left() == 0 {
                None
            } else {
                Some(input.read()?)
            },
        };
        Ok(response)
    }
}
