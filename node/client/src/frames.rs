//! A client's frames, for those who drive a connection themselves
//! (docs/internals/protocol.md §1.2–§1.4).

use std::time::Duration;
use std::{fmt, io};

use bytes::{Buf, Bytes, BytesMut};
use node_wire::jute::{Jute, Reader};
use node_wire::proto::client::{
    ConnectRequest, ConnectResponse, PING_XID, ReplyHeader, RequestHeader, write_frame,
};
use node_wire::zxid::{SessionId, Zxid};

use crate::{OpCode, Request};

/// All that a client needs to resume a session.
#[derive(Clone, PartialEq, Eq)]
pub struct Ticket {
    /// The session's id.
    pub id: SessionId,
    /// The session's password.
    pub password: Bytes,
}

impl Ticket {
    /// Asks for a new session.
    pub const NEW: Self = Self {
        id: SessionId(0),
        password: Bytes::from_static(&[0; 16]),
    };

    /// Asks for a new session [for an administrator](ConnectRequest::ADMINISTRATOR).
    pub const ADMINISTRATOR: Self = Self {
        id: SessionId(0),
        password: Bytes::from_static(ConnectRequest::ADMINISTRATOR),
    };

    /// The first frame of a connection. A server that is behind `last_zxid_seen` refuses it.
    #[must_use]
    pub fn handshake(&self, last_zxid_seen: Zxid, timeout: Duration) -> BytesMut {
        self.handshake_for(last_zxid_seen, timeout, false)
    }

    /// The same for a client that may accept a read-only server.
    pub(crate) fn handshake_for(
        &self,
        last_zxid_seen: Zxid,
        timeout: Duration,
        read_only: bool,
    ) -> BytesMut {
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen,
            timeout_ms: timeout.as_millis().try_into().unwrap_or(i32::MAX),
            session: self.id,
            password: Some(self.password.clone()),
            read_only: Some(read_only),
        };
        let mut out = BytesMut::new();
        write_frame(&mut out, |out| request.encode(out));
        out
    }

    /// Decodes the answer to a handshake: the session and its timeout, or `None` if it has expired.
    pub fn granted(frame: Bytes) -> io::Result<Option<(Self, Duration)>> {
        let answer = ConnectResponse::decode(frame).map_err(io::Error::other)?;
        let ticket = Self {
            id: answer.session,
            password: answer.password,
        };
        let timeout_ms = u64::try_from(answer.timeout_ms).ok().filter(|ms| *ms > 0);
        Ok(timeout_ms.map(|ms| (ticket, Duration::from_millis(ms))))
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ticket({})", self.id)
    }
}

/// Numbers the requests of a client.
#[derive(Debug, Default)]
pub struct Xids(i32);

impl Xids {
    /// The xid of the next request. Some operations have a fixed one.
    pub fn next(&mut self, op: OpCode) -> i32 {
        match op {
            OpCode::Ping => PING_XID,
            OpCode::Auth => AUTH_XID,
            OpCode::SetWatches | OpCode::SetWatches2 => SET_WATCHES_XID,
            _ => {
                self.0 = self.0 % i32::MAX + 1;
                self.0
            }
        }
    }
}

/// Appends the frame of a request.
pub fn write_request(xid: i32, request: &Request, out: &mut BytesMut) {
    write_frame(out, |out| {
        let op = request.op() as i32;
        RequestHeader { xid, op }.write(out);
        request.encode(out);
    });
}

/// Appends the frame of a request with any body, valid or not.
pub fn write_encoded(xid: i32, op: OpCode, body: &[u8], out: &mut BytesMut) {
    write_frame(out, |out| {
        RequestHeader { xid, op: op as i32 }.write(out);
        out.extend_from_slice(body);
    });
}

/// Takes the first frame off `input` if it is complete, and returns it without its length.
pub fn take_frame(input: &mut BytesMut, max_bytes: usize) -> io::Result<Option<Bytes>> {
    let Some(len) = input
        .first_chunk()
        .map(|len| u32::from_be_bytes(*len) as usize)
    else {
        return Ok(None);
    };
    if len > max_bytes {
        return Err(io::Error::other(format!(
            "the server announced a reply of {len} bytes, but the limit is {max_bytes}; check the port, and if it needs TLS"
        )));
    }
    // A copy, so that a small value that somebody keeps does not keep the whole buffer.
    let frame = input[4..].get(..len).map(Bytes::copy_from_slice);
    Ok(frame.inspect(|_| input.advance(4 + len)))
}

/// Splits a reply or an event into header and body.
pub fn split_reply(frame: Bytes) -> io::Result<(ReplyHeader, Bytes)> {
    let mut reader = Reader::new(frame);
    Ok((reader.read().map_err(io::Error::other)?, reader.rest()))
}

/// The xid of every `setWatches`.
pub const SET_WATCHES_XID: i32 = -8;
const AUTH_XID: i32 = -4;
