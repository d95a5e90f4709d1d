//! Counts answered requests by their operation, in the groups of Apache's `op_count_*`.

use node_core::proto::client::OpCode;

use super::table::Counted;

impl Counted {
    /// Counts requests of one operation. Those that Apache does not have count only in the total.
    pub(crate) fn add_operations(&self, op: OpCode, count: u64) {
        self.op_total.add(count);
        let counter = match op {
            OpCode::AddWatch => &self.op_add_watch,
            OpCode::Check => &self.op_check,
            OpCode::CheckWatches => &self.op_check_watches,
            OpCode::CloseSession => &self.op_close_session,
            OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                &self.op_create
            }
            OpCode::CreateSession => &self.op_create_session,
            OpCode::Delete => &self.op_delete,
            OpCode::Exists => &self.op_exists,
            OpCode::GetAcl => &self.op_get_acl,
            OpCode::GetAllChildrenNumber => &self.op_count_descendants,
            OpCode::GetChildren | OpCode::GetChildren2 => &self.op_get_children,
            OpCode::GetData => &self.op_get_data,
            OpCode::GetEphemerals => &self.op_get_ephemerals,
            OpCode::Multi => &self.op_multi,
            OpCode::MultiRead => &self.op_multi_read,
            OpCode::Ping => &self.op_ping,
            OpCode::Reconfig => &self.op_reconfig,
            OpCode::RemoveWatches => &self.op_remove_watches,
            OpCode::SetAcl => &self.op_set_acl,
            OpCode::SetData => &self.op_set_data,
            OpCode::SetWatches | OpCode::SetWatches2 => &self.op_set_watches,
            OpCode::Sync => &self.op_sync,
            OpCode::WhoAmI => &self.op_who_am_i,
            _ => return,
        };
        counter.add(count);
    }
}
