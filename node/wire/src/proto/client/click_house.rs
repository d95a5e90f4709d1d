//! The records of ClickHouse's operations (docs/internals/protocol.md §1.12).

use bytes::{BufMut, Bytes, BytesMut};

use super::Names;
use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::data::Stat;
use crate::record;

/// The children that a list asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// All of them.
    All = 0,
    /// Those that no session owns.
    Persistent = 1,
    /// Those that a session owns.
    Ephemeral = 2,
}

impl Jute for Filter {
    const MIN_LEN: usize = 1;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        match input.take(1)?[0] {
            0 => Ok(Self::All),
            1 => Ok(Self::Persistent),
            2 => Ok(Self::Ephemeral),
            other => Err(DecodeError::Value {
                what: "the filter of a list",
                value: other.into(),
            }),
        }
    }
    fn write(&self, out: &mut BytesMut) {
        out.put_u8(*self as u8);
    }
}

record! {
    /// The reply to a detailed list.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Listing {
        /// The names of the children.
        pub names: Names,
        /// The stat of their parent.
        pub stat: Stat,
        /// Their stats in the same order, or none.
        pub stats: Vec<Stat>,
        /// Their data in the same order, or none.
        pub data: Vec<Option<Bytes>>,
    }
}

impl Jute for Box<Listing> {
    const MIN_LEN: usize = Listing::MIN_LEN;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        input.read().map(Self::new)
    }
    fn write(&self, out: &mut BytesMut) {
        Listing::write(self, out);
    }
}
