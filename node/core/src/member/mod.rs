//! One server of an ensemble: a [`Peer`] that agrees with the others on the order of transactions,
//! the leader's checks, the sessions, and the clients that wait for answers.
//!
//! The replica is not part of it, because readers share it. [`Member::step`] may look at the
//! replica, but changes to it come out as [`Work`]. The caller performs that in order, many pieces
//! at a time ([`work`]).

mod connect;
mod connections;
mod digests;
mod ended_sessions;
mod grace;
mod leaderless;
mod leading;
mod local_sessions;
mod memory;
mod pipeline;
pub mod prep;
mod proposing;
mod question;
mod read_only;
mod requests;
mod routes;
mod service;
pub mod session;
pub mod session_moves;
mod settings;
mod touches;
pub mod work;

use std::collections::{BTreeMap, VecDeque};

use crate::jute::DecodeError;
use crate::member::prep::WriteRequest;
use crate::member::session::{Owner, SessionIds};
use crate::peer::Peer;
use crate::peer::effect::{self, Effect, Effects, Input, LogCommand, Notice, Terms};
use crate::proto::client::{ConnectRequest, OpCode, Response};
use crate::proto::code::ErrorCode;
use crate::proto::data::SessionTimeout;
use crate::proto::election::PeerState;
use crate::proto::quorum::{Packet, Proposal, Route};
use crate::proto::txn::{Txn, TxnEntry, TxnHeader};
use crate::quorum::config::QuorumConfig;
use crate::replica::Replica;
use crate::replica::path;
use crate::replica::tree::{DataTree, Restored};
use crate::replica::watch::ConnectionId;
use crate::zxid::{ServerId, SessionId, Time, Zxid};
use connections::Connections;
use local_sessions::LocalSessions;
use pipeline::Pipeline;
pub use proposing::ProposalOptions;
use question::Question;
use read_only::ReadOnly;
use requests::{answer_without_txn, may_pass};
pub use service::HOLD_MS;
use service::{Mode, Period, Service};
pub use settings::{ClientPolicy, MemberSettings, SessionKind};
use work::Work;

/// The ensemble's configuration in a tree. The peer must be given it with any history that it did
/// not build up itself: one read from disk, or received as a snapshot. `None` if a client has
/// overwritten the node.
#[must_use]
pub fn config_in(tree: &DataTree) -> Option<QuorumConfig> {
    let node = tree.get(path::CONFIG)?;
    config_of(node.data()?, node.stat().mzxid)
}

/// The same for the data and the `mzxid` of that node.
#[must_use]
pub fn config_of(data: &[u8], mzxid: Zxid) -> Option<QuorumConfig> {
    let text = std::str::from_utf8(data).ok()?;
    let config = QuorumConfig::parse(text).ok()?;
    (config.version == mzxid).then_some(config)
}

/// The replica after a leader's snapshot of `zxid` and the transactions that follow it
/// ([`Effect::InstallSnapshot`]).
pub fn restored(
    snapshot: Restored,
    zxid: Zxid,
    rest: Vec<Proposal>,
) -> Result<Replica, DecodeError> {
    let mut replica = Replica::restored(snapshot, zxid);
    for proposal in rest {
        let entry = TxnEntry::decode(proposal.data)?;
        replica.apply(&entry.header, &entry.txn);
    }
    Ok(replica)
}

/// Everything that can happen to a member.
#[derive(Clone, Debug)]
pub enum Event {
    /// An input of the peer.
    Peer(Input),
    /// A client has sent its first frame.
    Connect(ConnectionId, ConnectRequest),
    /// A client has sent a request that needs the leader.
    Write(ConnectionId, WriteRequest),
    /// A client's connection has ended.
    Closed(ConnectionId),
    /// The clients of these sessions were heard from.
    Touched(Vec<SessionTimeout>),
    /// All work that came out so far is done.
    Settled,
}

/// The time of an event.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// Monotonic time.
    pub now: Time,
    /// Wall-clock time, ms since 1970: for stats, and for the age of containers and TTL nodes.
    pub wall_ms: i64,
}

/// One action that a step asks for.
#[derive(Debug)]
pub enum Action {
    /// For network and disk.
    Effect(Effect),
    /// For the log.
    Log(LogCommand),
    /// For the replica and the clients.
    Work(Work),
}

/// The actions that a step asks for, in order.
#[derive(Debug, Default)]
pub struct Output {
    /// To be executed in this order.
    pub actions: Vec<Action>,
    /// True if the caller must then perform all work and report [`Event::Settled`].
    pub settle: bool,
}

/// The surroundings of one step.
struct Context<'a> {
    clock: Clock,
    replica: &'a Replica,
    /// Inputs that the peer gets next.
    inputs: VecDeque<Input>,
    out: &'a mut Output,
}

impl Context<'_> {
    fn effect(&mut self, effect: Effect) {
        self.out.actions.push(Action::Effect(effect));
    }

    fn work(&mut self, work: Work) {
        self.out.actions.push(Action::Work(work));
    }

    fn reply(&mut self, connection: ConnectionId, xid: i32, result: Result<Response, ErrorCode>) {
        let result = Box::new(result);
        self.work(Work::Reply {
            connection,
            xid,
            result,
        });
    }

    /// Tells the peer what the work on the replica has found. Once for each ping is soon enough.
    fn tell_digests(&mut self) {
        self.inputs.extend(digests::findings(self.replica));
    }

    fn maybe(&mut self, work: Option<Work>) {
        self.out.actions.extend(work.map(Action::Work));
    }
}

/// One server of an ensemble: see the module.
pub struct Member {
    settings: MemberSettings,
    proposal_options: ProposalOptions,
    policy: ClientPolicy,
    /// The timeouts for which sessions outlive a server.
    pub(crate) session_grace: u32,
    pub(crate) holds_writes: bool,
    peer: Peer,
    service: Service,
    read_only: ReadOnly,
    local: LocalSessions,
    ids: SessionIds,
    /// Its present or last way to the leader.
    route: Route,
    connections: Connections,
    /// Sessions that were active since the leader last asked: when, and their timeouts.
    touched: BTreeMap<SessionId, (Time, i32)>,
    pipeline: Pipeline,
    /// The last call of [`close_unheard`](Self::close_unheard).
    unheard_checked_at: Time,
    /// The last transaction that was passed on as work.
    committed: Zxid,
    /// Buffers that are empty between steps, kept to reuse their allocations.
    inputs: VecDeque<Input>,
    effects: Effects,
}

impl Member {
    /// A member whose replica is at `applied`.
    #[must_use]
    pub fn new(settings: MemberSettings, peer: Peer, ids: SessionIds, applied: Zxid) -> Self {
        Self {
            settings,
            proposal_options: ProposalOptions::default(),
            policy: ClientPolicy::default(),
            session_grace: 0,
            holds_writes: false,
            local: LocalSessions::new(peer.beat_ms()),
            peer,
            service: Service::default(),
            read_only: ReadOnly::default(),
            route: ids.first_route(),
            ids,
            connections: Connections::default(),
            touched: BTreeMap::new(),
            pipeline: Pipeline::default(),
            unheard_checked_at: Time(0),
            committed: applied,
            inputs: VecDeque::new(),
            effects: Effects::default(),
        }
    }

    /// Replaces the default policy of a new member.
    #[must_use]
    pub fn with_policy(self, policy: ClientPolicy) -> Self {
        Self { policy, ..self }
    }

    pub(crate) fn set_near_servers(&mut self, ids: Vec<ServerId>) {
        self.peer.set_near_servers(ids);
    }

    /// The half that takes part in consensus.
    #[must_use]
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// True if it serves under a leader, which may be itself.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.service.is_serving()
    }

    /// The time until which reads may be answered, apart from those in read-only mode.
    #[must_use]
    pub fn fresh_until(&self) -> Time {
        self.peer.fresh_until()
    }

    /// The number of requests that wait for their commit.
    #[must_use]
    pub fn outstanding(&self) -> usize {
        self.pipeline.len()
    }

    /// False once this server has closed the connection. It drops the requests that still come from
    /// there.
    #[must_use]
    pub fn has_connection(&self, connection: ConnectionId) -> bool {
        self.connections.contains(connection) || self.read_only.has(connection)
    }

    /// True if requests from a closed connection of this session still wait for their commits.
    #[must_use]
    pub fn has_abandoned(&self, session: SessionId) -> bool {
        self.pipeline.has_abandoned(session)
    }

    /// When the next [`Input::Tick`] is due.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        let own = self
            .service
            .next_deadline(|| self.peer.next_zxid().is_some());
        let all = [
            own,
            self.unheard_deadline(),
            self.local.next_deadline(),
            self.read_only_deadline(),
        ];
        all.into_iter()
            .flatten()
            .fold(self.peer.next_deadline(), Time::min)
    }

    /// Advances the member by one event. Never blocks and never fails.
    pub fn step(&mut self, clock: Clock, event: Event, replica: &Replica, out: &mut Output) {
        let cx = &mut Context {
            clock,
            replica,
            inputs: std::mem::take(&mut self.inputs),
            out,
        };
        // This comes first: the clock of the sessions stops while the process is suspended.
        self.peer.notice_pause(cx.clock.now);
        match event {
            Event::Peer(Input::Packet {
                link,
                packet: Packet::Request(request),
            }) if self.peer.takes_requests_of(link) && may_pass(link, &request) => {
                self.learner_request(cx, link, request);
                self.run(cx);
            }
            Event::Peer(input) => {
                let is_tick = matches!(input, Input::Tick);
                if let Input::Truncated(end) = input {
                    self.truncated(cx, end);
                }
                self.input(cx, input);
                if is_tick {
                    self.follow_tree_limit();
                    self.leader_tick(cx);
                    if self.service.leading().is_some() {
                        cx.tell_digests();
                        self.run(cx);
                    }
                    let overdue = self.service.take_overdue(cx.clock.now, &self.connections);
                    self.close(cx, overdue);
                    self.close_unheard(cx);
                    self.expire_local(cx);
                    self.begin_read_only_if_due(cx);
                }
            }
            Event::Connect(connection, request) => self.connect(cx, connection, request),
            Event::Write(connection, request) => self.write(cx, connection, request),
            Event::Closed(connection) => self.closed(connection),
            Event::Touched(sessions) => self.touched(cx.clock.now, &sessions, Owner::Local),
            Event::Settled => self.settled(cx),
        }
        cx.inputs.clear();
        self.inputs = std::mem::take(&mut cx.inputs);
    }

    /// Passes an input to the peer.
    fn input(&mut self, cx: &mut Context<'_>, input: Input) {
        cx.inputs.push_back(input);
        self.run(cx);
    }

    /// Passes the waiting inputs to the peer, and handles all that follows from them in this half.
    fn run(&mut self, cx: &mut Context<'_>) {
        loop {
            while let Some(input) = cx.inputs.pop_front() {
                let mut effects = std::mem::take(&mut self.effects);
                self.peer.step(cx.clock.now, input, &mut effects);
                for output in effects.drain() {
                    match output {
                        effect::Output::Effect(effect) => self.effect(cx, effect),
                        effect::Output::Log(command) => self.log_command(cx, command),
                        effect::Output::Notice(notice) => self.notice(cx, notice),
                    }
                }
                self.effects = effects;
            }
            if !self.begin_move(cx) {
                return;
            }
        }
    }

    /// Passes on an order to the world, with its consequences for clients.
    fn effect(&mut self, cx: &mut Context<'_>, effect: Effect) {
        match &effect {
            // A vote may bring a configuration before its transaction is applied. Reads that wait
            // behind earlier writes must not see it. The first version has no transaction.
            Effect::SaveConfig(config)
                if config.version > self.committed && config.version.counter() != 0 => {}
            Effect::SaveConfig(config) => cx.work(Work::SetConfig {
                text: config.to_string(),
                version: config.version,
                time: cx.clock.wall_ms,
            }),
            Effect::RoleChanged(role) => self.role_changed(cx, role.state),
            Effect::InstallSnapshot { zxid, rest, .. } => {
                self.close_known_clients(cx);
                // The new tree fires no watches. They are checked when the readers come back.
                self.close_readers(cx);
                self.committed = rest.last().map_or(*zxid, |last| last.zxid);
            }
            _ => {}
        }
        cx.effect(effect);
    }

    fn log_command(&mut self, cx: &mut Context<'_>, command: LogCommand) {
        if let LogCommand::Truncate(zxid) = command {
            if zxid < self.committed {
                self.close_known_clients(cx);
            }
            self.committed = self.committed.min(zxid);
        }
        cx.out.actions.push(Action::Log(command));
    }

    /// If the log does not end where the peer wanted, the replica was loaded again with all of it.
    /// No commit follows for those transactions, so they answer no request, fire no watch and show
    /// no move.
    fn truncated(&mut self, cx: &mut Context<'_>, end: Zxid) {
        if end != self.peer.last_logged() {
            self.close_known_clients(cx);
            self.committed = end;
        }
    }

    fn notice(&mut self, cx: &mut Context<'_>, notice: Notice) {
        match notice {
            Notice::Commit(proposal) => self.commit(cx, proposal),
            Notice::Serve(terms) => self.begin_route(cx, terms),
            Notice::StopServing => self.stop_serving(cx),
            Notice::Revalidated { session, valid } => self.revalidated(cx, session, valid),
            Notice::SyncReply => self.sync_reply(cx),
            Notice::NoteDigest(zxid) => cx.work(Work::NoteDigest(zxid)),
            Notice::AskTouched { link, zxid } => {
                cx.tell_digests();
                self.end_read_only_if_in_step(cx);
                let sessions = self.take_touched(cx.clock.now);
                cx.inputs.push_back(Input::Touched {
                    link,
                    zxid,
                    sessions,
                });
            }
            Notice::LearnerRevalidate {
                link,
                session,
                route,
            } => {
                let question = Question::Moved(link, session.session, route);
                self.client_moved(cx.clock.now, session, question);
            }
            Notice::LearnerTouched { link, sessions } => {
                self.learner_touched(cx.clock.now, link, &sessions);
                self.answer_questions(cx);
            }
        }
    }

    fn commit(&mut self, cx: &mut Context<'_>, proposal: Proposal) {
        let mut entry = match TxnEntry::decode(proposal.data) {
            Ok(entry) => Box::new(entry),
            Err(error) => {
                let line = format!(
                    "the committed transaction {} cannot be decoded: {error}",
                    proposal.zxid
                );
                cx.effect(Effect::Halt(line));
                return;
            }
        };
        self.committed = entry.header.zxid;
        // Curator moves to the addresses in that node, and those of home are out of reach.
        if let Txn::Reconfig { data, .. } = &mut entry.txn
            && self.peer.is_site()
        {
            *data = Some(self.peer.config().to_string().into());
        }
        let TxnHeader {
            session, cxid, op, ..
        } = entry.header;
        // An earlier request may give a reader a lock, or its session ends. It is judged anew.
        self.close(cx, self.read_only.connection_of(session));
        let is_upgrade = self.policy.has_local_sessions() && self.local.committed(&mut entry);
        let is_of_others = !self.pipeline.has_requests(session);
        let (syncs, waiting) =
            if is_of_others || is_upgrade || mutant!(ResentThoughCommitted) && !self.is_serving() {
                (vec![], None)
            } else if self.service.period().records_moves && session_moves::is_refusal(&entry) {
                self.pipeline.forget_abandoned(session);
                (vec![], None)
            } else {
                self.pipeline.committed(session, cxid, op)
            };
        syncs
            .into_iter()
            .for_each(|sync| answer_without_txn(cx, sync));
        let moves = session_moves::is_record(&entry) && !mutant!(StaysThoughMoved);
        let ends = op == OpCode::CloseSession as i32 || moves;
        let closing = ends
            .then(|| self.connections.established(session))
            .flatten();
        let connected = waiting.as_ref().and_then(|pending| self.establish(pending));
        let session_time = self.session_time(cx.clock.now);
        if let Some(leading) = self.service.leading() {
            leading.committed(session_time, &entry.header);
        }
        if let Some(connection) = closing {
            self.closed(connection);
        }
        if moves && (!self.is_serving() || self.connections.note_move(session)) {
            // Its client has abandoned the handshakes that wait here, and they must not take the
            // session back.
            self.close(cx, self.service.returning(|it| it == session));
            self.close(cx, self.connections.reconnecting(session));
        }
        cx.work(Work::Apply {
            entry,
            waiting: waiting.and_then(|pending| pending.waiter()),
            connected: connected.map(Box::new),
            closing,
        });
        if !is_of_others {
            self.release_answers(cx, session);
        }
        self.answer_apache_syncs(cx);
        self.answer_questions(cx);
    }

    /// Asks the caller to apply the history. This server serves when that is done.
    fn settle(&mut self, cx: &mut Context<'_>, terms: Terms) {
        self.service.settle(terms);
        cx.out.settle = true;
    }

    fn settled(&mut self, cx: &mut Context<'_>) {
        let Mode::Settling(terms) = *self.service.mode() else {
            return;
        };
        let is_fenced = self.returns_to_leader();
        let period = Period {
            epoch: self.peer.current_epoch(),
            from: cx.clock.now,
            records_moves: terms.records_moves,
            has_route: self.may_name_route(),
        };
        self.show_config(cx);
        if self.peer.state() == PeerState::Leading {
            self.start_leading(cx, period);
        } else {
            self.service.begin(period, None);
        }
        if terms.evicts_sessions && !mutant!(CopyKeepsSessions) {
            self.evict_all_sessions(cx);
        }
        if self.policy.has_local_sessions() {
            self.ask_for_approval(cx);
        }
        if self.turns_clients_away() {
            self.close_known_clients(cx);
        }
        cx.work(Work::Serve);
        self.resume(cx, is_fenced);
        self.touch_connected(cx.clock.now);
    }

    fn closed(&mut self, connection: ConnectionId) {
        self.service.closed(connection);
        self.read_only.closed(connection);
        if let Some(client) = self.connections.remove(connection) {
            self.pipeline.abandon(client.session, connection);
        }
    }

    fn close(&mut self, cx: &mut Context<'_>, all: impl IntoIterator<Item = ConnectionId>) {
        for connection in all {
            self.closed(connection);
            cx.work(Work::Close(connection));
        }
    }
}
