//! The limit on the ephemeral nodes of one session. They are all deleted in one step, during which
//! no server does anything else.

use super::Check;
use crate::limits::{self, Limit};
use crate::proto::code::ErrorCode;
use crate::zxid::SessionId;

impl Check<'_> {
    /// Counts a new ephemeral node of the request's session, or refuses it.
    pub(super) fn add_ephemeral(&mut self, path: &str) -> Result<(), ErrorCode> {
        let applied = self.replica.tree().ephemeral_bytes(self.session);
        let proposed = self.growth.of(&self.session);
        if applied.saturating_add_signed(proposed + bytes(path)) > self.settings.ephemeral_bytes {
            *self.reached = Some(Limit::Ephemerals);
            return Err(ErrorCode::QUOTA_EXCEEDED);
        }
        self.growth.push(self.stamp.zxid, self.session, bytes(path));
        Ok(())
    }

    /// Counts the deletion of an ephemeral node.
    pub(super) fn remove_ephemeral(&mut self, owner: SessionId, path: &str) {
        self.growth.push(self.stamp.zxid, owner, -bytes(path));
    }
}

fn bytes(path: &str) -> isize {
    limits::ephemeral_weight(
        path.len(),
        path.bytes().filter(|byte| *byte == b'/').count(),
    )
    .cast_signed()
}
