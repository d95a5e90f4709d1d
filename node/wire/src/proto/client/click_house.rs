//! The records of ClickHouse's operations, and the form of their writes in Apache's log (docs/reference/protocol.md §1.12).
//!
//! Each such write is logged in a multi. Where it is not exactly one of Apache's, a check says what has happened. Checks change
//! nothing, so Apache's servers apply the same changes.

use bytes::{BufMut, Bytes, BytesMut};

use super::Names;
use super::multi::MultiResult;
use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::data::Stat;
use crate::proto::txn::Txn;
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

/// The record of a `createIfNotExists` that has found its node. No other check has this version.
#[must_use]
pub fn found(path: String) -> Txn {
    Txn::Check { path, version: -1 }
}

/// The record of a removal that consists of the next `deletes` transactions. No other check has this path.
#[must_use]
pub fn removal(deletes: usize) -> Txn {
    Txn::Check {
        path: String::new(),
        version: deletes as i32,
    }
}

/// Splits the transactions of a multi into those of each operation. No part is empty.
pub fn by_operation(mut txns: &[Txn]) -> impl Iterator<Item = &[Txn]> {
    std::iter::from_fn(move || {
        let deletes = match txns.first()? {
            Txn::Check { path, version } if path.is_empty() => version.unsigned_abs() as usize,
            _ => 0,
        };
        let part;
        (part, txns) = txns.split_at(txns.len().min(1 + deletes));
        Some(part)
    })
}

/// The result of the operation that a check stands for.
#[must_use]
pub fn result_of_check(path: &str, version: i32) -> MultiResult {
    match (path, version) {
        ("", _) => MultiResult::Delete,
        (_, -1) => MultiResult::Create(path.to_owned()),
        _ => MultiResult::Check,
    }
}
