//! The requests of this server's clients that wait for their commits, in order for each session.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use super::prep::WriteRequest;
use super::work::Waiter;
use crate::proto::client::OpCode;
use crate::replica::watch::ConnectionId;
use crate::zxid::SessionId;

/// The number of a request in the pipeline, which is never used again. Clients may use a number
/// twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place(u64);

/// A request that waits for its commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pending {
    /// Given by [`Pipeline::push`].
    place: Place,
    /// The client's connection; `None` if it has ended.
    pub(super) connection: Option<ConnectionId>,
    /// The request, in case it has to be sent to another leader.
    pub(super) request: WriteRequest,
    /// True if the leader has answered this `sync`, or lacks this operation. Then only earlier
    /// requests hold it up.
    pub(super) answered: bool,
    /// The number of leaders that have had it.
    pub(super) leaders: u8,
}

impl Pending {
    /// A request that this server's client has sent, after `leaders` leaders have had it.
    pub(super) fn new(connection: ConnectionId, request: WriteRequest, leaders: u8) -> Self {
        Self {
            place: Place(0),
            connection: Some(connection),
            request,
            answered: false,
            leaders,
        }
    }

    /// The client to answer, if it is still connected.
    pub(super) fn waiter(&self) -> Option<Waiter> {
        Some(Waiter {
            connection: self.connection?,
            xid: self.request.xid,
            op: self.request.op,
        })
    }
}

#[derive(Debug, Default)]
pub(super) struct Pipeline {
    sessions: BTreeMap<SessionId, VecDeque<Pending>>,
    len: usize,
    pushed: u64,
}

impl Pipeline {
    pub(super) fn push(&mut self, mut pending: Pending) -> Place {
        let session = pending.request.session;
        self.pushed += 1;
        pending.place = Place(self.pushed);
        let place = pending.place;
        self.sessions.entry(session).or_default().push_back(pending);
        self.len += 1;
        place
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Takes the request that this commit answers, if it came from this server, and the syncs
    /// before it. A sync that is still unanswered there has lost its answer with a leader, but
    /// everything that it waited for is applied. Requests of closed connections may never be
    /// committed, so they do not hold up those of the next connection.
    pub(super) fn committed(
        &mut self,
        session: SessionId,
        cxid: i32,
        op: i32,
    ) -> (Vec<Pending>, Option<Pending>) {
        let Some(queue) = self.sessions.get_mut(&session) else {
            return (vec![], None);
        };
        let is_this = |pending: &Pending| {
            let request = &pending.request;
            request.xid == cxid && may_answer(op, request.op)
        };
        let may_be_passed = |pending: &Pending| {
            pending.connection.is_none() || pending.answered || pending.request.op == OpCode::Sync
        };
        let place = queue
            .iter()
            .position(|pending| is_this(pending) || !may_be_passed(pending));
        let (mut syncs, mut found) = (Vec::new(), None);
        if let Some(place) = place.filter(|place| is_this(&queue[*place])) {
            syncs.extend(queue.drain(..place).filter(|p| p.connection.is_some()));
            self.len -= place + 1;
            found = queue.pop_front();
        }
        // While a closed connection's requests are being committed, the rest of them stay. Apache's
        // leaders accept the next connection before that, and its requests may have the same
        // numbers.
        if found.is_none() || queue.is_empty() {
            self.forget_abandoned(session);
        }
        (syncs, found)
    }

    pub(super) fn has_requests(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// True if nobody waits for the oldest request of a session.
    pub(super) fn has_abandoned(&self, session: SessionId) -> bool {
        let oldest = self.sessions.get(&session).and_then(VecDeque::front);
        oldest.is_some_and(|pending| pending.connection.is_none())
    }

    /// Drops requests from the front of a session's queue that nobody waits for.
    pub(super) fn forget_abandoned(&mut self, session: SessionId) {
        let Some(queue) = self.sessions.get_mut(&session) else {
            return;
        };
        while queue.pop_front_if(|p| p.connection.is_none()).is_some() {
            self.len -= 1;
        }
        if queue.is_empty() {
            self.sessions.remove(&session);
        }
    }

    /// Marks a sync as answered by the leader. It may be gone: a write behind it has answered it,
    /// too.
    pub(super) fn answer(&mut self, session: SessionId, place: Place) {
        let mut queue = self.sessions.get_mut(&session).into_iter().flatten();
        if let Some(pending) = queue.find(|pending| pending.place == place) {
            pending.answered = true;
        }
    }

    /// Takes the first request in a session's queue if it is a sync that the leader has answered.
    pub(super) fn take_answered(&mut self, session: SessionId) -> Option<Pending> {
        let queue = self.sessions.get_mut(&session)?;
        let pending = queue.pop_front_if(|front| front.answered)?;
        self.len -= 1;
        if queue.is_empty() {
            self.sessions.remove(&session);
        }
        Some(pending)
    }

    /// Takes all requests of open connections, in order for each session, to send them to another
    /// leader.
    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Pending> + use<> {
        self.len = 0;
        let all = std::mem::take(&mut self.sessions).into_values().flatten();
        all.filter(|pending| pending.connection.is_some())
    }

    /// The connection has closed: nobody waits for its requests any more.
    pub(super) fn abandon(&mut self, session: SessionId, connection: ConnectionId) {
        for pending in self.sessions.get_mut(&session).into_iter().flatten() {
            if pending.connection == Some(connection) {
                pending.connection = None;
                // It will not be sent again.
                pending.request.body = Bytes::new();
                pending.request.ids = Arc::default();
            }
        }
    }
}

/// True if a commit of this operation may answer such a request. Failed requests are committed as
/// errors, the steps of a restore as ordinary writes, and ClickHouse's writes as multis.
fn may_answer(op: i32, pending: OpCode) -> bool {
    op == pending as i32
        || pending == OpCode::Restore
        || op == OpCode::Multi as i32 && pending.is_extension()
        || op == OpCode::Error as i32 && pending != OpCode::Sync
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: SessionId = SessionId(1);

    fn pending(xid: i32, op: OpCode) -> Pending {
        let request = WriteRequest {
            session: S,
            xid,
            op,
            body: Bytes::new(),
            ids: Arc::default(),
        };
        Pending::new(ConnectionId(9), request, 0)
    }

    /// The numbers of the syncs and of the request that a commit answers.
    fn commit(pipeline: &mut Pipeline, session: SessionId, cxid: i32, op: i32) -> Vec<i32> {
        let (syncs, found) = pipeline.committed(session, cxid, op);
        syncs
            .into_iter()
            .chain(found)
            .map(|p| p.request.xid)
            .collect()
    }

    #[test]
    fn a_commit_answers_the_first_request_of_its_session_only() {
        let mut pipeline = Pipeline::default();
        pipeline.push(pending(1, OpCode::Create));
        pipeline.push(pending(2, OpCode::SetData));
        assert!(commit(&mut pipeline, SessionId(2), 1, 1).is_empty());
        assert!(commit(&mut pipeline, S, 2, 5).is_empty());
        assert_eq!(commit(&mut pipeline, S, 1, 1), [1]);
        assert_eq!(commit(&mut pipeline, S, 2, -1), [2]);
        assert_eq!(pipeline.len(), 0);
    }

    #[test]
    fn a_sync_waits_for_the_writes_before_it() {
        let mut pipeline = Pipeline::default();
        pipeline.push(pending(1, OpCode::Create));
        let sync = pipeline.push(pending(2, OpCode::Sync));
        pipeline.answer(S, sync);
        assert_eq!(pipeline.take_answered(S), None);
        assert_eq!(commit(&mut pipeline, S, 1, 1), [1]);
        assert_eq!(pipeline.take_answered(S).map(|p| p.request.xid), Some(2));
    }

    #[test]
    fn of_syncs_with_one_number_each_is_answered() {
        let mut pipeline = Pipeline::default();
        let syncs = [1, 1].map(|xid| pipeline.push(pending(xid, OpCode::Sync)));
        pipeline.answer(S, syncs[1]);
        assert!(pipeline.take_answered(S).is_none());
        pipeline.answer(S, syncs[0]);
        assert!(pipeline.take_answered(S).is_some());
        assert!(pipeline.take_answered(S).is_some());
    }

    #[test]
    fn a_sync_whose_answer_was_lost_is_done_when_a_write_after_it_is() {
        let mut pipeline = Pipeline::default();
        pipeline.push(pending(1, OpCode::Sync));
        pipeline.push(pending(2, OpCode::Create));
        pipeline.push(pending(3, OpCode::Sync));
        assert!(commit(&mut pipeline, S, 7, 1).is_empty());
        assert_eq!(pipeline.len(), 3);
        assert_eq!(commit(&mut pipeline, S, 2, 1), [1, 2]);
        assert_eq!(pipeline.len(), 1);
    }

    #[test]
    fn what_an_ended_connection_left_does_not_hold_up_its_successor() {
        let mut pipeline = Pipeline::default();
        pipeline.push(pending(7, OpCode::Create));
        pipeline.abandon(S, ConnectionId(9));
        pipeline.push(pending(8, OpCode::Create));
        assert_eq!(commit(&mut pipeline, S, 8, 1), [8]);
        assert_eq!(pipeline.len(), 0);
    }

    #[test]
    fn another_leader_gets_what_is_not_answered_but_nothing_of_an_ended_connection() {
        let mut pipeline = Pipeline::default();
        pipeline.push(pending(7, OpCode::Create));
        pipeline.abandon(S, ConnectionId(9));
        pipeline.push(pending(1, OpCode::Create));
        let sync = pipeline.push(pending(2, OpCode::Sync));
        pipeline.answer(S, sync);
        let again: Vec<i32> = pipeline.take_all().map(|p| p.request.xid).collect();
        assert_eq!((again, pipeline.len()), (vec![1, 2], 0));
    }
}
