//! The leader's duties: it checks requests, proposes transactions, and tracks all sessions.

use std::collections::{BTreeSet, VecDeque};

use super::digests::Digests;
use super::question::Question;
use super::routes::{FENCE, Fences};
use super::session_moves::{self, EVICTED_MS, SessionMoves};
use super::work::Work;
use super::{Context, Member, Mode, Period};
use crate::limits;
use crate::member::prep::{Prep, ReconfigView, Stamp, WriteRequest};
use crate::member::session::{BY_COPY, Owner, SessionTracker};
use crate::peer::effect::{Answer, Effect, Input, LinkId};
use crate::proto::client::{OpCode, Request};
use crate::proto::data::SessionTimeout;
use crate::proto::quorum::{ForwardedRequest, Packet, Proposal};
use crate::proto::txn::{TxnEntry, TxnHeader};
use crate::replica::tree::ScanPosition;
use crate::replica::tree::is_ttl;
use crate::zxid::{SessionId, Time, Zxid};

/// The pause before the next batch of containers and TTL nodes, if there are more.
const MORE_EXPIRED_MS: u64 = 100;

/// The same for expired sessions.
const MORE_SESSIONS_MS: u64 = 20;

#[derive(Debug)]
pub(super) struct Leading {
    pub(super) sessions: SessionTracker,
    pub(super) prep: Prep,
    digests: Digests,
    /// The questions, each with the zxid that must be committed and the round of pings that must be
    /// answered first.
    questions: VecDeque<(Zxid, u64, Question)>,
    pub(super) moves: SessionMoves,
    pub(super) fences: Fences,
    /// Syncs of Apache's learners. Those match each answer with the oldest write or sync that they
    /// have forwarded. So a sync must be answered right after the commit of this zxid, before the
    /// next commit goes out.
    apache_syncs: VecDeque<(Zxid, LinkId)>,
    /// Set while more sessions have expired than one tick may end. Otherwise they are checked with
    /// each ping.
    sessions_due: Option<Time>,
    containers_due: Time,
    /// Where the next scan for expired containers begins.
    containers_from: ScanPosition,
}

impl Leading {
    pub(super) fn next_deadline(&self) -> Time {
        self.sessions_due
            .into_iter()
            .fold(self.containers_due, Time::min)
    }

    /// A transaction is committed. `now` is the clock of the sessions.
    pub(super) fn committed(&mut self, now: Time, header: &TxnHeader) {
        if header.op == OpCode::CloseSession as i32 {
            self.sessions.remove(header.session);
        }
        if header.op == OpCode::CreateSession as i32 {
            self.sessions.answered(now, header.session);
        }
    }
}

impl Member {
    /// The clock of the sessions, which stops while this process is suspended.
    pub(super) fn session_time(&self, now: Time) -> Time {
        let suspended_ms = match mutant!(PauseEndsSessions) {
            true => 0,
            false => self.peer.suspended_ms(),
        };
        Time(now.0.saturating_sub(suspended_ms))
    }

    pub(super) fn start_leading(&mut self, cx: &mut Context<'_>, period: Period) {
        let now = self.session_time(cx.clock.now);
        let mut sessions = SessionTracker::new(now, self.peer.beat_ms(), []);
        for (&session, &timeout_ms) in cx.replica.sessions() {
            if timeout_ms == EVICTED_MS {
                // Its own timeout is forgotten, and its client may trust its locks until then.
                sessions.add(now, session, self.settings.max_session_timeout_ms);
                if !mutant!(EvictionEndsWithLeader) {
                    sessions.evict(session, BY_COPY);
                }
            } else {
                sessions.add(now, session, timeout_ms);
            }
        }
        let leading = Leading {
            sessions,
            prep: Prep::new(self.settings.prep, cx.replica.tree().options().seed),
            digests: Digests::default(),
            questions: VecDeque::new(),
            moves: SessionMoves::default(),
            fences: Fences::default(),
            apache_syncs: VecDeque::new(),
            sessions_due: None,
            containers_due: cx.clock.now.after(self.settings.container_interval_ms),
            containers_from: ScanPosition::default(),
        };
        self.service.begin(period, Some(Box::new(leading)));
        self.follow_tree_limit();
        // Delete the nodes of sessions that no longer exist, in case a server of another make has
        // left some.
        let owners = cx.replica.tree().ephemeral_owners();
        let dead: Vec<SessionId> = owners
            .filter(|owner| !cx.replica.sessions().contains_key(owner) && !is_ttl(*owner))
            .collect();
        for session in dead {
            self.close_session(cx, session);
        }
    }

    /// Lets no session return, and records that for later leaders, before any client's write. Each
    /// ends when its client comes back and is told so, or after its timeout. Until then, that
    /// client may trust its locks.
    pub(super) fn evict_all_sessions(&mut self, cx: &mut Context<'_>) {
        for session in Vec::from_iter(cx.replica.sessions().keys().copied()) {
            if let Some(leading) = self.service.leading()
                && leading.sessions.evict(session, BY_COPY).is_some()
            {
                self.record_eviction(cx, session, EVICTED_MS);
            }
        }
    }

    /// Proposes the record of a move that no client has made.
    fn record_eviction(&mut self, cx: &mut Context<'_>, session: SessionId, timeout_ms: i32) {
        if let Some(zxid) = self.peer.next_zxid() {
            let moved = SessionTimeout {
                session,
                timeout_ms,
            };
            let record = session_moves::record(moved, zxid, cx.clock.wall_ms);
            self.input(cx, Input::Propose(record));
        }
    }

    /// Ends expired sessions, and deletes expired containers and TTL nodes.
    pub(super) fn leader_tick(&mut self, cx: &mut Context<'_>) {
        // A session only expires once a quorum has reported which clients it heard from. Otherwise
        // the leader could propose its end while the network stalls, and that would take effect
        // when the network recovers.
        let sessions_known_until = match mutant!(PauseEndsSessions) {
            true => cx.clock.now,
            false => self.sessions_known_until(cx.clock.now),
        };
        let session_time = self.session_time(sessions_known_until);
        let uncollected_ms = self.uncollected_ms();
        let now = self.session_time(cx.clock.now);
        if let Some(leading) = self.service.leading() {
            let servers = || self.peer.synced().len();
            leading
                .sessions
                .grace
                .note(now, self.session_grace, servers);
        }
        let mut nodes = self.evict_sessions(cx);
        while nodes < limits::NODES_PER_TICK
            && let Some(leading) = self.service.leading()
            && let Some(session) = leading.sessions.next_expired(session_time, uncollected_ms)
        {
            // A node with a long path counts as several.
            nodes += 1 + cx.replica.tree().ephemeral_bytes(session) / limits::EPHEMERAL_BYTES;
            self.close_session(cx, session);
        }
        let Some(leading) = self.service.leading() else {
            return;
        };
        leading.sessions_due =
            (nodes >= limits::NODES_PER_TICK).then(|| cx.clock.now.after(MORE_SESSIONS_MS));
        if cx.clock.now < leading.containers_due {
            return;
        }
        if leading.prep.is_restoring(&leading.sessions) {
            // Containers are empty for a moment while their children are replaced.
            leading.containers_due = cx.clock.now.after(MORE_EXPIRED_MS);
            return;
        }
        let never_used_ms = self.settings.container_never_used_ms;
        let at_once = self.settings.containers_per_minute * MORE_EXPIRED_MS / 60_000;
        let at_once = at_once.clamp(1, limits::EXPIRED_AT_ONCE) as usize;
        let (prep, from) = (&leading.prep, leading.containers_from);
        let (expired, next) =
            prep.expired(cx.replica, from, cx.clock.wall_ms, never_used_ms, at_once);
        let interval_ms = self.settings.container_interval_ms;
        leading.containers_due = cx.clock.now.after(match next {
            None => interval_ms,
            Some(_) => interval_ms.min(MORE_EXPIRED_MS),
        });
        leading.containers_from = next.unwrap_or_default();
        for path in expired {
            let request = WriteRequest::own(SessionId(0), 0, &Request::DeleteContainer { path });
            self.propose(cx, &request, None);
            self.run(cx);
        }
    }

    /// Begins to end some of the sessions that a restore has named. Returns their number.
    ///
    /// One with ephemeral nodes may hold a lock, which a client that is cut off trusts until its
    /// timeout. So it is not closed. The record of a move disconnects its client, which may not
    /// come back, and the session expires like any other.
    fn evict_sessions(&mut self, cx: &mut Context<'_>) -> usize {
        let mut count = 0;
        while count < limits::NODES_PER_TICK
            && let Some(leading) = self.service.leading()
            && self.peer.next_zxid().is_some()
            && let Some(session) = leading.prep.next_to_evict()
        {
            count += 1;
            match leading.sessions.evict(session, self.peer.last_logged()) {
                Some(timeout_ms) if leading.prep.has_ephemerals(cx.replica, session) => {
                    self.record_eviction(cx, session, timeout_ms);
                }
                Some(_) => self.close_session(cx, session),
                None => {}
            }
        }
        count
    }

    /// Up to this time, a quorum has reported which clients it heard from. That is at least two
    /// ping intervals ago, even if this server is a quorum by itself, because leases are dated that
    /// far ahead.
    fn sessions_known_until(&self, now: Time) -> Time {
        let answered = self.peer.sessions_known_until();
        let reported = answered.0.saturating_sub(self.uncollected_ms());
        Time(reported.min(now.0.saturating_sub(2 * self.peer.beat_ms())))
    }

    /// A learner collects the clients that it has heard only now and then. So its answer to a ping
    /// may lack those of the last milliseconds, this many at most.
    fn uncollected_ms(&self) -> u64 {
        self.hearing_ms() + self.peer.beat_ms()
    }

    fn close_session(&mut self, cx: &mut Context<'_>, session: SessionId) {
        let request = WriteRequest::own(session, 0, &Request::CloseSession);
        self.propose(cx, &request, None);
        self.run(cx);
    }

    /// Checks a request, and proposes what comes of it. Does nothing if this epoch has no zxid
    /// left, or if the leader accepts nothing more because it is about to hand over. The client
    /// finds out when its connection closes.
    pub(super) fn propose(
        &mut self,
        cx: &mut Context<'_>,
        request: &WriteRequest,
        owner: Option<Owner>,
    ) {
        if self.proposal_options.binds_sessions && !self.keeps_binding(cx, request, owner) {
            return;
        }
        let Some(zxid) = self.peer.next_zxid() else {
            return;
        };
        let now = self.session_time(cx.clock.now);
        // Only a reconfiguration needs to know who is in sync.
        let synced = match request.op {
            OpCode::Reconfig => self.peer.synced(),
            _ => BTreeSet::new(),
        };
        let Some(leading) = self.service.leading() else {
            return;
        };
        let reconfig = ReconfigView {
            enabled: self.settings.reconfig_enabled,
            current: self.peer.config(),
            in_progress: self.peer.last_seen_config().version != self.peer.config().version,
            synced: &synced,
            min_voters: self.settings.min_voters,
        };
        let stamp = Stamp {
            zxid,
            time: cx.clock.wall_ms,
            now,
        };
        leading.prep.holds_writes = self.holds_writes;
        let mut txn = leading.prep.prepare(
            stamp,
            request,
            owner,
            cx.replica,
            &mut leading.sessions,
            &reconfig,
        );
        if let Some(limit) = leading.prep.take_reached() {
            cx.work(Work::Reached(limit, request.session));
        }
        self.proposal_options.shorten(&mut txn);
        let entry = TxnEntry::new(request.session, request.xid, zxid, cx.clock.wall_ms, txn);
        let data = leading.digests.encode(now, cx.replica, entry);
        cx.inputs.push_back(Input::Propose(Proposal { zxid, data }));
    }

    pub(super) fn learner_request(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        request: ForwardedRequest,
    ) {
        let last = self.peer.last_logged();
        let Some(leading) = self.service.leading() else {
            return;
        };
        let Some(op) = OpCode::from_number(request.op) else {
            return;
        };
        if op == OpCode::Sync && self.peer.takes_late_syncs(link) {
            if request.session == FENCE {
                self.take_fence(cx.clock.now, link, request.route);
            }
            return self.answer_later(cx, Question::Sync(link));
        }
        if op == OpCode::Sync {
            // A leader that hands over drops writes. The client would get this answer in place of
            // theirs.
            if self.peer.next_zxid().is_some() {
                leading.apache_syncs.push_back((last, link));
            }
            return self.answer_apache_syncs(cx);
        }
        // The learner sends it again, or has done so.
        if leading.fences.is_abandoned(request.route) {
            return;
        }
        let owner = Owner::Learner(link, request.route);
        let request = WriteRequest {
            session: request.session,
            xid: request.xid,
            op,
            body: request.body,
            ids: self
                .proposal_options
                .complete(request.auth.unwrap_or_default()),
        };
        self.propose(cx, &request, Some(owner));
    }

    /// On the leader: the number of syncs, and of similar questions, that wait for their answer.
    #[must_use]
    pub fn pending_syncs(&self) -> usize {
        match self.service.mode() {
            Mode::Leader(leading) => leading.apache_syncs.len() + leading.questions.len(),
            _ => 0,
        }
    }

    /// Answers the syncs of Apache's learners whose zxid is committed.
    pub(super) fn answer_apache_syncs(&mut self, cx: &mut Context<'_>) {
        let committed = self.committed;
        while let Some(leading) = self.service.leading()
            && let Some((_, link)) = leading
                .apache_syncs
                .pop_front_if(|(zxid, _)| *zxid <= committed)
        {
            let packet = Packet::Sync;
            cx.effect(Effect::Send { link, packet });
        }
    }

    /// A client has reconnected with its session, to a learner or to this server. Notes that it is
    /// alive. The rest happens in [`begin_move`](Self::begin_move), when it is its turn.
    pub(super) fn client_moved(&mut self, now: Time, wanted: SessionTimeout, question: Question) {
        let now = self.session_time(now);
        if let Some(leading) = self.service.leading() {
            if leading.sessions.may_resume(wanted.session) {
                leading.sessions.touch(now, wanted, question.owner());
            }
            leading.moves.push(wanted, question);
        }
    }

    /// Begins the next move that is due, and returns false if there is none. The peer must have
    /// processed all earlier proposals, because the record of the move needs the next zxid.
    pub(super) fn begin_move(&mut self, cx: &mut Context<'_>) -> bool {
        let next = self.service.leading().and_then(|it| it.moves.next());
        let Some((wanted, question)) = next else {
            return false;
        };
        self.move_session(cx, wanted, question);
        cx.inputs.push_back(Input::RequestRound);
        self.answer_questions(cx);
        true
    }

    /// Makes the server that the client has come to the owner of its session, and proposes the
    /// record of the move. The client is answered later. The session is certain to be alive only
    /// when no earlier proposal can end it any more, and certain to be dead only when its end is
    /// committed. A leader that is about to hand over does not answer; the next one will be asked.
    fn move_session(&mut self, cx: &mut Context<'_>, wanted: SessionTimeout, question: Question) {
        let SessionTimeout {
            session,
            timeout_ms,
        } = wanted;
        let last = self.peer.last_logged();
        let next = self.peer.next_zxid();
        let round = self.peer.next_round();
        let now = self.session_time(cx.clock.now);
        let Some(leading) = self.service.leading() else {
            return;
        };
        // The learner has asked again on its new route. Its former master still wants an answer.
        if matches!(question, Question::Moved(.., route) if leading.fences.is_abandoned(route)) {
            return leading.questions.push_back((last, round, question));
        }
        let tracker = &mut leading.sessions;
        let lives = tracker.revalidate(now, session, timeout_ms, question.owner());
        if lives {
            tracker.note_move(session);
        } else {
            leading.moves.refuse(session);
        }
        if mutant!(NoLastZxidSeen) {
            leading.questions.push_front((Zxid::ZERO, 0, question));
            return;
        }
        // Its client is told that it has expired, so its ephemeral nodes must be gone by then.
        let must_end = leading.sessions.is_evicted_by_copy(session);
        if !lives && !must_end {
            leading.questions.push_back((last, round, question));
            return;
        }
        let Some(zxid) = next else {
            return;
        };
        leading.questions.push_back((zxid, round, question));
        if must_end {
            let end = WriteRequest::own(session, 0, &Request::CloseSession);
            return self.propose(cx, &end, None);
        }
        let record = session_moves::record(wanted, zxid, cx.clock.wall_ms);
        cx.inputs.push_back(Input::Propose(record));
    }

    pub(super) fn answer_later(&mut self, cx: &mut Context<'_>, question: Question) {
        let (last, round) = (self.peer.last_logged(), self.peer.next_round());
        let round = if mutant!(SyncAsksNoQuorum) { 0 } else { round };
        if let Some(leading) = self.service.leading() {
            leading.questions.push_back((last, round, question));
        }
        cx.inputs.push_back(Input::RequestRound);
        self.answer_questions(cx);
    }

    /// Answers the questions whose zxid is committed and whose round of pings is answered.
    pub(super) fn answer_questions(&mut self, cx: &mut Context<'_>) {
        let (committed, last) = (self.committed, self.peer.last_logged());
        while let Some(leading) = self.service.leading()
            && let Some((_, round, question)) =
                leading.questions.pop_front_if(|(zxid, round, _)| {
                    let is_committed = *zxid <= committed || mutant!(EndsBeforeCommit);
                    is_committed && self.peer.is_answered(*round)
                })
        {
            match question {
                Question::Moved(_, session, _) | Question::MovedHere(_, session)
                    if leading.sessions.is_in_doubt(session, committed)
                        && !mutant!(EndsBeforeCommit) =>
                {
                    // It is only dead when its end or its eviction is committed.
                    leading.questions.push_back((last, round, question));
                }
                Question::SyncHere(session, place) => {
                    self.pipeline.answer(session, place);
                    self.release_answers(cx, session);
                }
                Question::Sync(link) => {
                    let answer = Answer::Sync;
                    cx.inputs.push_back(Input::Answer { link, answer });
                }
                Question::Moved(link, session, _) => {
                    let valid =
                        leading.moves.finish(session) && leading.sessions.may_resume(session);
                    let answer = Answer::Revalidated { session, valid };
                    cx.inputs.push_back(Input::Answer { link, answer });
                }
                Question::MovedHere(connection, session) => {
                    let valid =
                        leading.moves.finish(session) && leading.sessions.may_resume(session);
                    self.answer_connect(cx, connection, valid);
                }
            }
        }
    }
}
