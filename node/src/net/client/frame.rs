//! A view of the frame at the start of a client's input.
//!
//! ```text
//!   0        4        8        12
//!   │ length │  xid   │   op   │ body …  │ later frames …
//!            └───────── request ─────────┘
//! ```

use node_core::proto::client::OpCode;

/// The length in front of a frame, which does not count itself.
pub(super) const LENGTH_BYTES: usize = 4;

/// The xid and the operation. No request is shorter.
pub(super) const HEADER_BYTES: usize = 8;

const OP_AT: usize = LENGTH_BYTES + 4;
const BODY_AT: usize = LENGTH_BYTES + HEADER_BYTES;

/// Input that begins at a frame. Only a frame that [is whole](Self::is_whole) and has a header may
/// be taken apart.
#[derive(Clone, Copy)]
pub(super) struct Frame<'a>(pub(super) &'a [u8]);

impl<'a> Frame<'a> {
    /// The length of the request according to its client, once that has arrived.
    #[inline]
    pub(super) fn announced_len(self) -> Option<usize> {
        let len = self.0.first_chunk().copied();
        len.map(|len| u32::from_be_bytes(len) as usize)
    }

    #[inline]
    pub(super) fn is_whole(self) -> bool {
        (self.announced_len()).is_some_and(|len| LENGTH_BYTES + len <= self.0.len())
    }

    /// The operation, if its number has arrived and is known. The rest of the frame need not be
    /// there.
    #[inline]
    pub(super) fn op(self) -> Option<OpCode> {
        let number = self.0.get(OP_AT..)?.first_chunk()?;
        OpCode::from_number(i32::from_be_bytes(*number))
    }

    #[inline]
    pub(super) fn xid(self) -> i32 {
        bytes::Buf::get_i32(&mut self.request())
    }

    /// The frame with its length.
    #[inline]
    pub(super) fn bytes(self) -> &'a [u8] {
        &self.0[..LENGTH_BYTES + self.announced_len().unwrap_or_default()]
    }

    #[inline]
    pub(super) fn request(self) -> &'a [u8] {
        &self.bytes()[LENGTH_BYTES..]
    }

    #[inline]
    pub(super) fn body(self) -> &'a [u8] {
        &self.bytes()[BODY_AT..]
    }
}

/// The result of a look at the next frame.
pub(super) enum Next {
    /// More of it must arrive.
    Incomplete,
    /// Its length is that of no request. The connection must end.
    Refused,
    /// It is whole. `None` if this server does not know the operation.
    Request(Option<OpCode>),
}

/// How far a task has come with a request that it could not finish in one go. It takes no other
/// request meanwhile.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Progress {
    /// No request is begun.
    #[default]
    Fresh,
    /// A write has found no room for the bytes that it counts for. They are kept to save decoding
    /// it for each retry.
    WaitsForRoom { bytes: usize },
    /// A write cannot be decoded, and has left the input. Its answer comes after those of earlier
    /// writes.
    Unreadable { xid: i32 },
    /// A large `setWatches` is carried out in parts.
    InParts { done: usize },
    /// The reply to a read has turned out to be too long for one step.
    LongRead,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_tells_what_has_arrived_of_it() {
        let input = [0, 0, 0, 10, 0, 0, 0, 7, 0, 0, 0, 4, b'h', b'i', 0, 0];
        for arrived in 0..=input.len() {
            let frame = Frame(&input[..arrived]);
            assert_eq!(frame.announced_len(), (arrived >= 4).then_some(10));
            assert_eq!(frame.op(), (arrived >= 12).then_some(OpCode::GetData));
            assert_eq!(frame.is_whole(), arrived >= 14);
        }
        let frame = Frame(&input);
        assert_eq!((frame.xid(), frame.body()), (7, &b"hi"[..]));
        assert_eq!(frame.request(), &input[4..14]);
    }
}
