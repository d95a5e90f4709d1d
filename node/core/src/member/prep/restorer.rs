//! The one restore that may run under a leader. Its steps rest on a comparison, which another
//! restore would make wrong.

use super::WriteRequest;
use crate::member::session::SessionTracker;
use crate::proto::client::Restore;
use crate::proto::code::ErrorCode;
use crate::replica::Replica;
use crate::zxid::SessionId;

/// The last restore that has begun.
#[derive(Debug, Default)]
pub(super) struct Restorer {
    session: SessionId,
    /// The sessions that it ends, if it has asked for that.
    old: Option<Vec<SessionId>>,
    /// The number of those that the leader has dealt with.
    evicted: usize,
}

impl Restorer {
    /// A restore never reconnects, so whoever does is a thief.
    pub(super) fn is_running(&self, sessions: &SessionTracker) -> bool {
        sessions.has_first_client(self.session)
    }

    /// Fails for a step that may not run, or is not done yet.
    pub(super) fn admit(
        &mut self,
        replica: &Replica,
        sessions: &mut SessionTracker,
        request: &WriteRequest,
        step: &Restore,
    ) -> Result<(), ErrorCode> {
        let (session, is_own) = (request.session, request.session == self.session);
        match step {
            Restore::End if is_own => *self = Self::default(),
            Restore::End => {}
            Restore::EndSessions if is_own => {
                let others = || sessions.ids().filter(|id| *id != session).collect();
                let old = self.old.get_or_insert_with(others);
                if old.iter().any(|id| sessions.is_alive(*id)) {
                    return Err(ErrorCode::NOT_EMPTY);
                }
            }
            _ if is_own => {}
            // This is the AdminServer's rule. The client port lets only the superuser's steps
            // through.
            Restore::Begin if !replica.gives_all_rights(&request.ids) => {
                return Err(ErrorCode::NO_AUTH);
            }
            Restore::Begin if self.is_running(sessions) => {
                return Err(ErrorCode::RECONFIG_IN_PROGRESS);
            }
            Restore::Begin => {
                sessions.forget_moves(session);
                *self = Self {
                    session,
                    ..Self::default()
                };
            }
            _ => return Err(ErrorCode::UNKNOWN_SESSION),
        }
        Ok(())
    }

    pub(super) fn next_to_evict(&mut self) -> Option<SessionId> {
        let next = *self.old.as_ref()?.get(self.evicted)?;
        self.evicted += 1;
        Some(next)
    }
}
