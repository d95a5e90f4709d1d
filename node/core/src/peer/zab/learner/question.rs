//! A question to the leader, for a server that has lost its disk. The answer proves that the leader
//! has a quorum without this server. Old packets and clocks cannot pretend that.
//!
//! Our leaders are asked about a session that does not exist. They answer once a quorum has
//! confirmed that it still follows them. Apache's would answer at once, so they get a write that
//! fails and changes nothing: the answer is its commit. That also proves that everything is
//! committed which this server may have acknowledged before it lost its disk. Apache's leaders
//! never forget such an ack.

use bytes::BytesMut;

use super::{Learner, Leave};
use crate::peer::core::Context;
use crate::peer::effect::Notice;
use crate::proto::client::Request;
use crate::proto::data::SessionTimeout;
use crate::proto::quorum::{ForwardedRequest, Packet, Route};
use crate::zxid::{SessionId, Time, Zxid};

/// No session has this id.
const NO_SESSION: SessionId = SessionId(-1);

/// The last question, with the time when it was asked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Question {
    #[default]
    None,
    Asked(Time),
    Answered(Time),
}

impl Learner {
    /// Restores this server's vote if the leader's history has replaced what it had lost. It then
    /// connects again as a voter.
    pub(super) fn restore_vote(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        if cx.core.is_whole() {
            return Ok(());
        }
        // No leader has ever counted a site's promise or ack, so it has forgotten nothing that
        // matters.
        if cx.core.is_site() {
            if cx.core.history.is_durable_to(self.needed) {
                cx.core.mark_whole(cx.effects);
            }
            return Ok(());
        }
        self.ask(cx);
        let has_seat = self.has_seat(cx);
        let votes_from = cx.core.loss.votes_from;
        let has_quorum = matches!(self.question, Question::Answered(at) if at >= votes_from);
        if self.feature_level.is_extended() || matches!(self.question, Question::Answered(_)) {
            cx.core.loss.is_restored |= has_seat && cx.core.history.is_durable_to(self.needed);
            cx.core
                .restore_by_leader(cx.now, (self.leader, has_quorum), cx.effects);
        }
        if cx.core.is_whole() {
            return self.check_role(cx.core);
        }
        // The other voters' replies may have ended the wait for asking the leader.
        self.ask(cx);
        Ok(())
    }

    fn ask(&mut self, cx: &mut Context<'_>) {
        let votes_from = cx.core.loss.votes_from;
        let is_due = match self.question {
            Question::None => !self.feature_level.is_extended() || cx.now >= votes_from,
            Question::Asked(_) => false,
            Question::Answered(at) => at < votes_from && cx.now >= votes_from,
        };
        if !is_due {
            return;
        }
        self.question = Question::Asked(cx.now);
        let packet = match self.feature_level.is_extended() {
            true => Packet::Revalidate(
                SessionTimeout {
                    session: NO_SESSION,
                    timeout_ms: 0,
                },
                Route::NONE,
            ),
            false => Packet::Request(failing_write()),
        };
        self.send(packet, cx.effects);
    }

    fn answered(&mut self, cx: &Context<'_>) {
        if let Question::Asked(at) = self.question {
            self.question = Question::Answered(at);
            self.needed = cx.core.history.last();
        }
    }

    /// The leader's answer about a session.
    pub(super) fn revalidated(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        valid: bool,
    ) -> Result<(), Leave> {
        if session == NO_SESSION {
            self.answered(cx);
            return self.restore_vote(cx);
        }
        cx.effects.push(Notice::Revalidated { session, valid });
        Ok(())
    }

    /// Notes the commit of this server's own write.
    pub(super) fn note_commit(&mut self, cx: &Context<'_>, zxid: Zxid) {
        if matches!(self.question, Question::Asked(_)) {
            let txn = cx.core.history.txn_at(zxid);
            if txn.is_some_and(|txn| txn.session == NO_SESSION) {
                self.answered(cx);
            }
        }
    }
}

/// Nobody can delete the root, and no session without an id can delete anything.
fn failing_write() -> ForwardedRequest {
    let request = Request::Delete {
        path: "/".into(),
        version: -1,
    };
    let mut body = BytesMut::new();
    request.encode(&mut body);
    ForwardedRequest {
        session: NO_SESSION,
        xid: 0,
        op: request.op() as i32,
        body: body.freeze(),
        auth: None,
        route: Route::NONE,
    }
}
