//! The limit on the ephemeral nodes of one session. They are all deleted in one step, during which no server does anything else.

use std::collections::{BTreeMap, VecDeque};

use super::Check;
use crate::limits::{self, Limit};
use crate::proto::code::ErrorCode;
use crate::zxid::{SessionId, Zxid};

/// The bytes that proposals add to the sessions' ephemeral nodes, until they are applied. Deletions count as negative.
#[derive(Debug, Default)]
pub(super) struct Growth {
    steps: VecDeque<(Zxid, SessionId, isize)>,
    sums: BTreeMap<SessionId, isize>,
}

impl Growth {
    fn push(&mut self, zxid: Zxid, session: SessionId, bytes: isize) {
        self.steps.push_back((zxid, session, bytes));
        self.add(session, bytes);
    }

    fn add(&mut self, session: SessionId, bytes: isize) {
        let sum = self.sums.entry(session).or_default();
        *sum += bytes;
        if *sum == 0 {
            self.sums.remove(&session);
        }
    }

    /// Drops what the tree already has.
    pub(super) fn forget_applied(&mut self, applied: Zxid) {
        while let Some((_, session, bytes)) = self.steps.pop_front_if(|step| step.0 <= applied) {
            self.add(session, -bytes);
        }
    }

    /// Undoes the last proposal.
    pub(super) fn roll_back(&mut self, zxid: Zxid) {
        while let Some((_, session, bytes)) = self.steps.pop_back_if(|step| step.0 == zxid) {
            self.add(session, -bytes);
        }
    }
}

impl Check<'_> {
    /// Counts a new ephemeral node of the request's session, or refuses it.
    pub(super) fn add_ephemeral(&mut self, path: &str) -> Result<(), ErrorCode> {
        let applied = self.replica.tree().ephemeral_bytes(self.session);
        let proposed = self.growth.sums.get(&self.session).copied().unwrap_or(0);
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
