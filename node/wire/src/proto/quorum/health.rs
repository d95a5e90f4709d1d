//! What our servers tell each other about their trees (docs/internals/protocol.md §4.13).

use bytes::BytesMut;

use crate::jute::{DecodeError, Jute, Reader};
use crate::zxid::Zxid;

/// The content of a HEALTH packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// learner → leader: my memory holds a tree of this many bytes.
    TreeLimit(usize),
    /// learner → leader: the last digest in a proposal was not that of my tree.
    Mismatch,
    /// leader → learner: tell me your digest after this transaction, the last one that I have
    /// committed.
    AskDigest(Zxid),
    /// learner → leader: the answer. That transaction is on my disk.
    Digest(Zxid, i64),
    /// leader → learner: after this transaction, a quorum agreed on another digest than yours.
    Diverged(Zxid),
    /// learner → leader, first in each answer: up to this transaction, my tree may be a copy of
    /// another one.
    Copied(Zxid),
    /// learner → leader, in an answer: my tree has begun as your snapshot of this zxid, on this
    /// connection.
    Snapshot(Zxid),
    /// learner → leader, in an answer: from the first transaction to the second, every digest was
    /// that of my tree.
    Agreed(Zxid, Zxid),
    /// learner → leader: I was told to stop, so my answer counts no more.
    Stopping,
}

impl Jute for Health {
    const MIN_LEN: usize = 20;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let (topic, zxid, value): (i32, Zxid, i64) = (input.read()?, input.read()?, input.read()?);
        Ok(match topic {
            1 => Self::TreeLimit(usize::try_from(value).unwrap_or(usize::MAX)),
            2 => Self::Mismatch,
            3 => Self::AskDigest(zxid),
            4 => Self::Digest(zxid, value),
            5 => Self::Diverged(zxid),
            7 => Self::Copied(zxid),
            8 => Self::Snapshot(zxid),
            9 => Self::Agreed(zxid, Zxid(value)),
            10 => Self::Stopping,
            _ => {
                return Err(DecodeError::Value {
                    what: "the topic of a HEALTH packet",
                    value: topic.into(),
                });
            }
        })
    }

    fn write(&self, out: &mut BytesMut) {
        let (topic, zxid, value): (i32, Zxid, i64) = match *self {
            Self::TreeLimit(bytes) => (1, Zxid::ZERO, i64::try_from(bytes).unwrap_or(i64::MAX)),
            Self::Mismatch => (2, Zxid::ZERO, 0),
            Self::AskDigest(zxid) => (3, zxid, 0),
            Self::Digest(zxid, digest) => (4, zxid, digest),
            Self::Diverged(zxid) => (5, zxid, 0),
            Self::Copied(zxid) => (7, zxid, 0),
            Self::Snapshot(zxid) => (8, zxid, 0),
            Self::Agreed(from, to) => (9, from, to.0),
            Self::Stopping => (10, Zxid::ZERO, 0),
        };
        topic.write(out);
        zxid.write(out);
        value.write(out);
    }
}
