//! `multi`: all or nothing.

use super::tree_memory::NO_ROOM;
use super::{Check, click_house, error};
use crate::proto::client::Request;
use crate::proto::code::ErrorCode;
use crate::proto::txn::Txn;

impl Check<'_> {
    /// Each operation sees the changes of those before it. If one fails, it becomes an error in the
    /// transaction, those after it become "runtime inconsistency", and none of them is applied
    /// (docs/internals/protocol.md §5.3).
    pub(super) fn multi(&mut self, ops: Vec<Request>) -> Txn {
        let changes = self.overlay.len();
        let mut failed = false;
        let mut txns = Vec::with_capacity(ops.len());
        let mut demands = Vec::with_capacity(ops.len());
        for op in ops {
            if failed {
                txns.push(error(ErrorCode::RUNTIME_INCONSISTENCY));
                continue;
            }
            txns.push(self.single(op).unwrap_or_else(|code| {
                failed = true;
                error(code)
            }));
            demands.push(std::mem::take(&mut self.demand));
        }
        if !failed && let Err(at) = self.take_room(&demands) {
            txns[at..].fill(error(ErrorCode::RUNTIME_INCONSISTENCY));
            txns[at] = error(NO_ROOM);
            failed = true;
        }
        if failed {
            self.roll_back(changes);
        }
        Txn::Multi(click_house::flatten(txns))
    }
}
