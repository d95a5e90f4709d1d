//! The options that change what a leader proposes for a request. All are off by default.

use std::sync::Arc;

use super::prep::binding::Binding;
use super::prep::{self, WriteRequest};
use super::session::{Owner, SessionCheck};
use super::work::Work;
use super::{Context, Member};
use crate::limits::Limit;
use crate::peer::effect::Input;
use crate::proto::code::ErrorCode;
use crate::proto::data::Id;
use crate::proto::quorum::Proposal;
use crate::proto::txn::{Txn, TxnEntry};
use crate::replica::acl;

/// The options; only the leader's count.
#[derive(Clone, Debug, Default)]
pub struct ProposalOptions {
    /// `sasl.bindSessions`.
    pub binds_sessions: bool,
    /// `letAnySaslUserDoX`.
    pub any_sasl_user: Option<String>,
    /// `closeSessionTxn.enabled=false`.
    pub omits_closed_nodes: bool,
}

impl ProposalOptions {
    /// Adds the identity of all SASL users to those that a learner has sent. Apache's learners do
    /// not know it.
    pub(super) fn complete(&self, ids: Arc<[Id]>) -> Arc<[Id]> {
        let has = |scheme| ids.iter().any(|id| id.scheme == scheme);
        match &self.any_sasl_user {
            Some(name) if has("sasl") && !has(acl::ANY_SASL) => ids
                .iter()
                .cloned()
                .chain([acl::any_sasl_id(name)])
                .collect(),
            _ => ids,
        }
    }

    /// Drops the list from the end of a session, if that is wanted.
    pub(super) fn shorten(&self, txn: &mut Txn) {
        if self.omits_closed_nodes
            && let Txn::CloseSession { paths } = txn
        {
            *paths = None;
        }
    }
}

impl Member {
    /// The same member with these options.
    #[must_use]
    pub fn proposing(mut self, options: ProposalOptions) -> Self {
        self.proposal_options = options;
        self
    }

    /// Records the user of a session before its first write. For a request of anybody else,
    /// proposes an error and returns false.
    pub(super) fn keeps_binding(
        &mut self,
        cx: &mut Context<'_>,
        request: &WriteRequest,
        owner: Option<Owner>,
    ) -> bool {
        let (Some(leading), Some(owner), Some(zxid)) =
            (self.service.leading(), owner, self.peer.next_zxid())
        else {
            return true;
        };
        // A local session cannot have the node that names its user.
        if leading.sessions.is_local(request.session)
            || leading.sessions.check(request.session, owner) != SessionCheck::Alive
        {
            return true;
        }
        match leading.prep.binding(cx.replica, request) {
            Binding::Kept => true,
            Binding::New(record) => {
                self.propose(cx, &record, None);
                self.run(cx);
                true
            }
            Binding::Broken => {
                cx.work(Work::Reached(Limit::Authentication, request.session));
                let txn = prep::error(ErrorCode::NO_AUTH);
                let data = TxnEntry::new(request.session, request.xid, zxid, cx.clock.wall_ms, txn)
                    .encode();
                cx.inputs.push_back(Input::Propose(Proposal { zxid, data }));
                false
            }
        }
    }
}
