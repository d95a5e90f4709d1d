//! Guards against a promotion that the operator has given up, but that is still on its way to the leader.
//!
//! All other members are removed from the membership before they stop, and that changes its version. Those that were to
//! join a single voter follow outside the membership, so the version that such a request names would still be in force.

use super::backend::KubernetesBackend;
use super::members::Members;
use crate::backend::BackendError;
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed};
use crate::reconfigure::{Change, ReconfigError};

impl<M: Members> KubernetesBackend<'_, M> {
    /// Removes running members that a single voter could still promote. This changes only the version of the membership.
    /// It fails if their promotion has come first, or if the password cannot be read. If the only voter refuses the password
    /// they are stopped anyway, because it would have to restart to learn it.
    pub(super) async fn void_late_promotion(
        &self,
        observed: &Observed,
        ids: &[ServerId],
    ) -> Result<(), BackendError> {
        let committed = observed.committed.as_ref();
        let Some(committed) = committed.filter(|it| it.voters().count() == 1) else {
            return Ok(());
        };
        let may_join = |it: &Member| it.role == Role::Voter && it.instance == Instance::Running;
        let outside = ids.iter().filter(|id| committed.role(**id).is_none());
        let leaving = outside.filter(|id| observed.members.get(id).is_some_and(may_join));
        let change = Change {
            joining: Vec::new(),
            leaving: leaving.copied().collect(),
            from_version: committed.version,
        };
        if change.leaving.is_empty() {
            return Ok(());
        }
        match self.ask_only_voter(observed, &change).await {
            Err(BackendError::Reconfig(ReconfigError::Refused(_))) => Ok(()),
            outcome => outcome,
        }
    }

    async fn ask_only_voter(
        &self,
        observed: &Observed,
        change: &Change,
    ) -> Result<(), BackendError> {
        let password = self.super_password().await?;
        let mut contacts = self.contacts();
        let leader = observed
            .leader()
            .and_then(|id| contacts.remove(&id)?.into_iter().next());
        self.ctx.fence.check("changing the membership")?;
        let members = &self.ctx.members;
        Ok(members
            .reconfigure(leader.as_slice(), &password, change)
            .await?)
    }
}
