//! The way of a client's write or sync to the leader, and the answer to a sync.

use super::pipeline::{Pending, Place};
use super::prep::WriteRequest;
use super::question::Question;
use super::session::Owner;
use super::work::Work;
use super::{Context, Member, Mode};
use crate::limits::Limit;
use crate::peer::effect::{Forward, Input, LinkId, Terms};
use crate::peer::site::{changes_membership, may_request};
use crate::proto::client::{OpCode, Request, Response};
use crate::proto::code::ErrorCode;
use crate::proto::quorum::ForwardedRequest;
use crate::replica::watch::ConnectionId;
use crate::zxid::SessionId;

impl Member {
    pub(super) fn write(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: WriteRequest,
    ) {
        let known = self
            .connections
            .client(connection)
            .is_some_and(|client| client.session == request.session);
        if known && (self.is_serving() || self.service.lost_epoch().is_some()) {
            self.submit(cx, connection, request, 0);
        } else if self.read_only.has(connection) {
            self.write_of_reader(cx, connection, &request);
        } else {
            cx.work(Work::Close(connection));
        }
    }

    /// Passes a client's request to the leader, if there is one. `leaders` is the number of leaders
    /// that have had it before.
    pub(super) fn submit(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: WriteRequest,
        leaders: u8,
    ) {
        if self.local.contains(request.session) && self.serve_locally(cx, connection, &request) {
            return;
        }
        let leaders = leaders + u8::from(self.is_serving());
        let pending = Pending::new(connection, request.clone(), leaders);
        let place = self.pipeline.push(pending);
        let (session, is_sync) = (request.session, request.op == OpCode::Sync);
        if is_sync && let Some(syncs) = self.service.syncs() {
            syncs.push_back((session, place));
        }
        match self.service.mode() {
            Mode::Leader(_) if is_sync => {
                self.answer_later(cx, Question::SyncHere(session, place));
                return self.run(cx);
            }
            // Such a leader might never answer.
            Mode::Learner(_) if self.peer.learns_from_apache() && is_extension(&request) => {
                cx.work(Work::Reached(Limit::OldLeader, session));
                return self.refuse(cx, session, place);
            }
            // Home would end the connection, and with it those of all other clients.
            Mode::Learner(_)
                if self.peer.is_site() && changes_membership(request.op as i32, &request.body) =>
            {
                return self.refuse(cx, session, place);
            }
            _ => {}
        }
        self.send_to_leader(cx, request);
    }

    /// Answers a write that no leader is to get with `Unimplemented`, after the session's earlier
    /// requests.
    fn refuse(&mut self, cx: &mut Context<'_>, session: SessionId, place: Place) {
        self.pipeline.answer(session, place);
        self.release_answers(cx, session);
    }

    /// Proposes or forwards a request.
    #[inline]
    pub(super) fn send_to_leader(&mut self, cx: &mut Context<'_>, request: WriteRequest) {
        match self.service.mode() {
            Mode::Leader(_) => {
                self.propose(cx, &request, Some(Owner::Local));
                self.run(cx);
            }
            Mode::Learner(_) => self.forward(cx, request),
            // The next leader will get it.
            Mode::Stopped | Mode::AwaitingFence | Mode::Settling(_) => {}
        }
    }

    #[inline]
    pub(super) fn forward(&mut self, cx: &mut Context<'_>, request: WriteRequest) {
        let request = ForwardedRequest {
            session: request.session,
            xid: request.xid,
            op: request.op as i32,
            body: request.body,
            auth: Some(request.ids),
            route: self.route(),
        };
        self.input(cx, Input::Forward(Forward::Request(request)));
    }

    pub(super) fn sync_reply(&mut self, cx: &mut Context<'_>) {
        if let Mode::AwaitingFence = self.service.mode() {
            let terms = Terms {
                records_moves: self.service.period().records_moves,
                evicts_sessions: false,
            };
            self.settle(cx, terms);
        } else if let Some((session, place)) = self.service.syncs().and_then(|it| it.pop_front()) {
            self.pipeline.answer(session, place);
            self.release_answers(cx, session);
        }
    }

    /// Answers the syncs and refused writes that are now first in their session's queue.
    pub(super) fn release_answers(&mut self, cx: &mut Context<'_>, session: SessionId) {
        while let Some(pending) = self.pipeline.take_answered(session) {
            answer_without_txn(cx, pending);
        }
    }
}

/// False for a request that a site must not make. That one goes to the peer, which ends the
/// connection.
#[inline]
pub(super) fn may_pass(link: LinkId, request: &ForwardedRequest) -> bool {
    !link.is_of_site() || may_request(request) || mutant!(SitesAreTrusted)
}

/// True if the request is or contains one of ClickHouse's writes.
fn is_extension(request: &WriteRequest) -> bool {
    match request.op {
        OpCode::Multi => {
            Request::decode(request.op, request.body.clone()).is_ok_and(|it| it.is_extension())
        }
        op => op.is_extension(),
    }
}

/// Answers a sync, or a write that the leader would not take, if its client is still there.
pub(super) fn answer_without_txn(cx: &mut Context<'_>, pending: Pending) {
    let Some(connection) = pending.connection else {
        return;
    };
    let result = match Request::decode(pending.request.op, pending.request.body) {
        Ok(Request::Sync { path }) => Ok(Response::Path(path)),
        Ok(_) => Err(ErrorCode::UNIMPLEMENTED),
        Err(_) => Err(ErrorCode::MARSHALLING_ERROR),
    };
    cx.reply(connection, pending.request.xid, result);
}
