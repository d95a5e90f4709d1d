//! The form of ClickHouse's writes in Apache's log (docs/internals/protocol.md §1.12).
//!
//! Each such write is logged in a multi. Where it is not exactly one of Apache's, a check says what
//! has happened. Checks change nothing, so Apache's servers apply the same changes.

use crate::proto::client::multi::MultiResult;
use crate::proto::txn::Txn;

/// The record of a `createIfNotExists` that has found its node. No other check has this version.
#[must_use]
pub fn found(path: String) -> Txn {
    Txn::Check { path, version: -1 }
}

/// The record of a removal that consists of the next `deletes` transactions. No other check has
/// this path.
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
