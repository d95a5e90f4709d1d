//! The contract between a peer and its surroundings: every input it takes, and everything it asks
//! for.
//!
//! A peer speaks to three others, and its requests to all of them come in one order:
//!
//! - [`Effect`]: orders to the network and the disk, executed at once. Saved data is on stable
//!   storage before the next order starts.
//! - [`LogCommand`]: queued for the log. The log works in order, and reports `Flushed`, `Truncated`
//!   and `SnapshotSaved` in the same order.
//! - [`Notice`]: news for the [`Member`](crate::member::Member), which serves the clients.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::backlog::Backlog;
use super::cause::{DropCause, LeaveCause};
use super::logged_diff::LoggedDiff;
use crate::proto::data::SessionTimeout;
use crate::proto::election::{Notification, PeerState};
use crate::proto::identity::Identity;
use crate::proto::quorum::{ForwardedRequest, Packet, Proposal, Route};
use crate::quorum::config::QuorumConfig;
use crate::zxid::{Epoch, ServerId, SessionId, Zxid};

/// On a site, it stands for whichever server answers at home. No real one has a negative id.
pub const HOME: ServerId = ServerId(-1);

/// A connection to or from the quorum port. Numbers are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId(u64);

impl LinkId {
    const DIALLED: u64 = 1 << 63;
    const VIA_MASTER: u64 = 1 << 62;
    const OF_SITE: u64 = 1 << 61;

    /// The `n`th connection that the shell accepted.
    #[must_use]
    pub fn accepted(n: u64) -> Self {
        Self(n & !Self::DIALLED)
    }

    /// The `n`th connection that the peer asked for.
    #[must_use]
    pub fn dialled(n: u64) -> Self {
        Self(n | Self::DIALLED)
    }

    /// The same number for a connection to the port of an observer master, at either end.
    #[must_use]
    pub fn via_master(self) -> Self {
        Self(self.0 | Self::VIA_MASTER)
    }

    /// True if this connects an observer and an observer master.
    #[must_use]
    pub fn is_via_master(self) -> bool {
        self.0 & Self::VIA_MASTER != 0
    }

    /// The same number for a connection that was accepted from a site.
    #[must_use]
    pub fn of_site(self) -> Self {
        Self(self.0 | Self::OF_SITE)
    }

    /// True if a site is at the other end.
    #[must_use]
    pub fn is_of_site(self) -> bool {
        self.0 & Self::OF_SITE != 0
    }

    /// True if the peer asked for this connection.
    #[must_use]
    pub fn is_dialled(self) -> bool {
        self.0 & Self::DIALLED != 0
    }
}

/// Everything that can happen to a peer.
#[derive(Clone, Debug)]
pub enum Input {
    /// The deadline from `Peer::next_deadline` has passed.
    Tick,
    /// A vote arrived.
    Notification {
        /// The sender.
        from: ServerId,
        /// Its vote.
        notification: Notification,
    },
    /// The election connection to a server came up, broke, or could not be opened.
    ElectionLink {
        /// The server at the other end.
        peer: ServerId,
        /// True if messages can be sent.
        up: bool,
    },
    /// A quorum connection is open: one that this server dialled as a learner, or one that it
    /// accepted.
    LinkUp(LinkId),
    /// A quorum connection ended, or could not be opened.
    LinkDown(LinkId),
    /// A packet arrived.
    Packet {
        /// The connection.
        link: LinkId,
        /// The packet.
        packet: Packet,
    },
    /// Proposals and commits from the leader, as `Peer::next_input` has put them together.
    Batch {
        /// The connection.
        link: LinkId,
        /// The packets, in order.
        packets: Vec<Packet>,
    },
    /// The learner on this connection needs no snapshot: see [`Effect::CheckLog`].
    LogSuffices(LinkId),
    /// The snapshot after a SNAP packet has arrived completely, including its signature. It is not
    /// installed yet.
    SnapshotReceived {
        /// The connection.
        link: LinkId,
        /// The zxid of the SNAP packet.
        zxid: Zxid,
        /// The configuration in the snapshot.
        config: Option<QuorumConfig>,
    },
    /// On a standby, in place of `SnapshotReceived`: the snapshot is no later state of this
    /// server's tree.
    SnapshotLacks {
        /// The connection.
        link: LinkId,
        /// A node that shows it.
        path: String,
    },
    /// The other side of this connection is not silent, though no packet follows yet. Bytes arrive
    /// while a ping is overdue, another part of a snapshot was sent or received, or requests of
    /// clients have arrived and wait for their turn.
    SignOfLife(LinkId),
    /// Bytes have arrived on a connection that this server has dialled. It is told a few times a
    /// second.
    Arrived {
        /// The connection.
        link: LinkId,
        /// Their number since the last time.
        bytes: usize,
    },
    /// This server has answered an [`Effect::Probe`].
    ProbeAnswered(ServerId),
    /// The snapshot of [`LogCommand::Replace`] is on stable storage.
    SnapshotSaved(Zxid),
    /// Every appended proposal up to this one is on stable storage.
    Flushed(Zxid),
    /// Truncation finished; log and tree end at this zxid. It is lower than requested if that
    /// transaction was missing, and higher if the log could not be truncated there, in which case
    /// nothing was removed.
    Truncated(Zxid),
    /// This identity of an [`Effect::NoteIdentity`] is on stable storage.
    IdentityNoted(Box<Identity>),
    /// A new transaction on the leader. Its zxid must be `Peer::next_zxid`.
    Propose(Proposal),
    /// A request for the leader from a client of this learner.
    Forward(Forward),
    /// The answer of the leader's session tracker or request pipeline to a learner.
    Answer {
        /// The learner's connection.
        link: LinkId,
        /// The answer.
        answer: Answer,
    },
    /// The sessions that were active: the answer to [`Notice::AskTouched`].
    Touched {
        /// From the notice.
        link: LinkId,
        /// From the notice.
        zxid: Zxid,
        /// The sessions with their timeouts.
        sessions: Vec<SessionTimeout>,
    },
    /// On the leader: a request waits for the ping round `Peer::next_round`, so start it soon.
    RequestRound,
    /// What the tree's digests have shown.
    Digests(Digests),
    /// This server was told to stop. It may serve on for a while, but no repair may rely on it.
    Stopping,
    /// This server is about to stop. If it leads, it hands over.
    Resign,
    /// The superuser wants this voter to lead. Nothing happens unless `Peer::may_hand_over_to`
    /// agrees.
    HandOverTo(ServerId),
    /// The disk accepts no writes because it is full or hangs (true), or it works again (false). A
    /// leader hands over if the others have a quorum without it. A server whose history is not all
    /// on disk takes part in nothing meanwhile.
    DiskBlocked(bool),
    /// Too much data is queued for the disk. A learner leaves its leader, and a leader gives up, so
    /// that no more comes.
    DiskOverrun,
}

/// The findings about this server's tree.
#[derive(Clone, Debug)]
pub struct Digests {
    /// True if the last digest in a transaction was not the tree's; `None` if it has seen none.
    pub has_mismatch: Option<bool>,
    /// The answer to the last [`Notice::NoteDigest`].
    pub noted: Option<(Zxid, i64)>,
    /// Where the tree comes from.
    pub provenance: Provenance,
}

/// The facts by which a leader judges if one tree can outvote another.
#[derive(Clone, Debug, Default)]
pub struct Provenance {
    /// Up to this transaction, the tree may be a copy of another one.
    pub copied_to: Zxid,
    /// Runs of transactions in which every digest was the tree's. Each begins and ends with a
    /// digest.
    pub agreed: Vec<RangeInclusive<Zxid>>,
}

/// A message that a learner sends to the leader on behalf of a client.
#[derive(Clone, Debug)]
pub enum Forward {
    /// A write or a sync.
    Request(ForwardedRequest),
    /// A client moved here with its session.
    Revalidate(SessionTimeout, Route),
}

impl Forward {
    /// Its size, without the few bytes that all have.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Request(request) => request.body.len(),
            Self::Revalidate(..) => 0,
        }
    }
}

impl From<Forward> for Packet {
    fn from(forward: Forward) -> Self {
        match forward {
            Forward::Request(request) => Self::Request(request),
            Forward::Revalidate(session, route) => Self::Revalidate(session, route),
        }
    }
}

/// The leader's answer to a learner's [`Forward`].
#[derive(Clone, Debug)]
pub enum Answer {
    /// The learner's oldest sync is done.
    Sync,
    /// The answer to a revalidation.
    Revalidated {
        /// The session.
        session: SessionId,
        /// True if the session is alive.
        valid: bool,
    },
}

/// An order to the network or the disk, or a line for the administrator.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Send a vote. It replaces any unsent one to the same server.
    Notify {
        /// The receiver.
        to: ServerId,
        /// The vote.
        notification: Notification,
    },
    /// Send [`PROBE_BYTES`](crate::limits::PROBE_BYTES) over the election connection to this
    /// server, if there is one.
    Probe(ServerId),
    /// Connect to the leader's quorum port, or to an observer master if the link [says
    /// so](LinkId::is_via_master).
    Dial {
        /// The id of that server, or [`HOME`].
        leader: ServerId,
        /// The id for the new connection.
        link: LinkId,
    },
    /// Close a connection after everything sent before has been written.
    CloseLink(LinkId),
    /// Send a packet.
    Send {
        /// The connection.
        link: LinkId,
        /// The packet.
        packet: Packet,
    },
    /// Send SNAP, the tree as it is now, and the signature. Packets sent later on this connection
    /// queue behind it.
    SendSnapshot {
        /// The connection.
        link: LinkId,
        /// The last transaction in the tree, or the start of a later epoch in which nothing is
        /// committed yet.
        zxid: Zxid,
        /// A DIFF that may be sent instead, if that is cheaper.
        or_diff: Option<Box<LoggedDiff>>,
    },
    /// Find out if this DIFF would be sent in place of a snapshot. If so, report
    /// [`Input::LogSuffices`].
    CheckLog {
        /// The connection of the learner that waits for it.
        link: LinkId,
        /// The transactions that it lacks.
        diff: Box<LoggedDiff>,
    },
    /// Send the packets of a backlog. Later ones queue behind them. If it stops early, close the
    /// connection and send no more.
    SendBacklog {
        /// The connection.
        link: LinkId,
        /// The server at its other end.
        learner: ServerId,
        /// The transactions.
        backlog: Box<Backlog>,
    },
    /// Replace the tree with the snapshot received on this connection, and what the leader has
    /// committed since.
    InstallSnapshot {
        /// The connection.
        link: LinkId,
        /// The snapshot's zxid.
        zxid: Zxid,
        /// The committed transactions after it.
        rest: Vec<Proposal>,
        /// If the old tree is to be compared with the snapshot first: the transactions that only
        /// the log has so far. They go with the log, so they count as part of that tree.
        compare_after: Option<Vec<Proposal>>,
        /// Up to here, the old history is known to be that of the snapshot.
        shared: Zxid,
        /// True if the snapshot may hold parts of later transactions, as Apache's do.
        is_fuzzy: bool,
    },
    /// Start to keep data on disk: this observer had none, and will vote. Files that are there are
    /// of an earlier life.
    KeepData,
    /// Save the epoch that this server promised to follow.
    SaveAcceptedEpoch(Epoch),
    /// Save the epoch that the history belongs to.
    SaveCurrentEpoch(Epoch),
    /// Save the committed configuration.
    SaveConfig(Arc<QuorumConfig>),
    /// Save a configuration that was proposed but may not be committed yet.
    SaveNextConfig(Arc<QuorumConfig>),
    /// Delete the proposed configuration. It will never be committed.
    ForgetNextConfig,
    /// The history is complete and on stable storage. Record that this server votes from now on,
    /// also after a restart, and with it the present identity.
    HistoryWhole,
    /// Record the identity, and report [`Input::IdentityNoted`]. Nothing waits for that, and a
    /// later one may take its place.
    NoteIdentity(Box<Identity>),
    /// The next [`LogCommand::Replace`] must set the present files aside instead of deleting them.
    KeepHistory {
        /// A committed transaction in them that the leader lacks.
        committed: Zxid,
        /// True if that is no alarm: the loss was accepted, or the disk has no id.
        is_accepted: bool,
    },
    /// Log why this server does not vote.
    NotVoting(String),
    /// Log a problem that may need the administrator.
    Warn(String),
    /// Log and count that a learner is dropped or refused.
    Dropped {
        /// `None` if it has not introduced itself.
        learner: Option<ServerId>,
        /// The reason.
        cause: DropCause,
    },
    /// A role has ended for this cause. The next [`Effect::RoleChanged`] has the details.
    Left(LeaveCause),
    /// This server has stopped serving, because it has lost its leader or no longer leads.
    LeaderLost(Reason),
    /// The role or its phase changed.
    RoleChanged(RoleInfo),
    /// Record for the next start if the tree differs from the leader's. Nothing waits for that.
    NoteMismatch(bool),
    /// After this transaction, the tree differed from that of a quorum. Record that the files
    /// cannot be trusted, and start again. Nothing more may be carried out.
    StartOver(Zxid),
    /// Another disk has taken the seat while this process ran: end it.
    Superseded,
    /// An invariant is broken: end the process with this message.
    Halt(String),
}

impl Effect {
    /// True if it reads or replaces the tree, so that all earlier commits must be applied first.
    pub(crate) fn needs_tree(&self) -> bool {
        matches!(
            self,
            Self::SendSnapshot { .. } | Self::InstallSnapshot { .. }
        )
    }
}

/// A request to the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogCommand {
    /// Append a transaction.
    Append(Proposal),
    /// Drop everything after this zxid: truncate the log, delete newer snapshots, and reload the
    /// tree if it was ahead. The peer asks for nothing more until it is told that this is done.
    Truncate(Zxid),
    /// Replace the whole history by a snapshot of the tree. The peer identifies it by this zxid;
    /// the tree may have advanced by the time it is written.
    Replace(Zxid),
}

/// The terms on which a server begins to serve clients.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    /// True if the leader logs a transaction when a client moves to another server with its
    /// session.
    pub records_moves: bool,
    /// True on a leader whose files are a copy: clients may have seen more than it has, so no
    /// session of this history may go on.
    pub evicts_sessions: bool,
}

/// News for the member.
#[derive(Clone, Debug)]
pub enum Notice {
    /// Apply this transaction to the tree.
    Commit(Proposal),
    /// Start to serve clients and to take snapshots. The leader's whole history is committed.
    Serve(Terms),
    /// Stop serving clients: this server has no leader any more.
    StopServing,
    /// On the leader: a client has moved to a learner with its session.
    LearnerRevalidate {
        /// The learner's connection.
        link: LinkId,
        /// The session.
        session: SessionTimeout,
        /// The way of that client's requests.
        route: Route,
    },
    /// On the leader: the sessions that were active on a learner.
    LearnerTouched {
        /// The learner's connection.
        link: LinkId,
        /// The sessions.
        sessions: Vec<SessionTimeout>,
    },
    /// On a learner: the leader's answer about a session.
    Revalidated {
        /// The session.
        session: SessionId,
        /// True if it is alive.
        valid: bool,
    },
    /// Note the tree's digest after this transaction, the last committed one. Answered by
    /// `Input::Digests`.
    NoteDigest(Zxid),
    /// On a learner: the oldest pending sync is done.
    SyncReply,
    /// On a learner: the leader wants to know which sessions were active. Answered by
    /// `Input::Touched`.
    AskTouched {
        /// Returned unchanged in the answer.
        link: LinkId,
        /// Returned unchanged in the answer.
        zxid: Zxid,
    },
}

/// One of the three.
#[derive(Clone, Debug)]
pub enum Output {
    /// An order to the world.
    Effect(Effect),
    /// A request to the log.
    Log(LogCommand),
    /// News for the member.
    Notice(Notice),
}

impl From<Effect> for Output {
    fn from(effect: Effect) -> Self {
        Self::Effect(effect)
    }
}

impl From<LogCommand> for Output {
    fn from(command: LogCommand) -> Self {
        Self::Log(command)
    }
}

impl From<Notice> for Output {
    fn from(notice: Notice) -> Self {
        Self::Notice(notice)
    }
}

/// Everything that a peer asks for, in order.
#[derive(Debug, Default)]
pub struct Effects(Vec<Output>);

impl Effects {
    pub(crate) fn push(&mut self, output: impl Into<Output>) {
        self.0.push(output.into());
    }

    #[inline]
    pub(crate) fn send(&mut self, link: LinkId, packet: Packet) {
        self.push(Effect::Send { link, packet });
    }

    pub(crate) fn extend<T: Into<Output>>(&mut self, outputs: impl IntoIterator<Item = T>) {
        self.0.extend(outputs.into_iter().map(Into::into));
    }

    pub(crate) fn drain(&mut self) -> impl Iterator<Item = Output> {
        self.0.drain(..)
    }

    pub(crate) fn retain(&mut self, keep: impl FnMut(&Output) -> bool) {
        self.0.retain(keep);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl IntoIterator for Effects {
    type Item = Output;
    type IntoIter = std::vec::IntoIter<Output>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

/// The role of a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleInfo {
    /// Its role.
    pub state: PeerState,
    /// The epoch of its history.
    pub epoch: Epoch,
    /// The leader it follows; itself when it leads.
    pub leader: Option<ServerId>,
    /// The reason for the change, for the log.
    pub why: String,
}

/// The reason why a server has lost its leader, as far as it can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The leader has stepped down on purpose.
    HandOver,
    /// The leader has committed a configuration that needs another leader.
    Reconfiguration,
    /// This server has left to return as a follower or an observer. It knows nothing of what became
    /// of the leader.
    NewRole,
    /// A connection has ended without notice. The process at its other end may have crashed.
    Disconnected,
    /// The leader, or on the leader a quorum, was not heard in time.
    Silence,
    /// This server's disk accepts no writes.
    Disk,
    /// Something else; the log has it.
    Other,
}

/// How to leave a role. The text is the reason, for the log.
#[derive(Debug)]
pub(crate) enum Leave {
    /// Look for a leader.
    Look(LeaveCause, String),
    /// Look for a leader, but let others be elected first.
    Resign(String),
    /// Stop for good: an invariant is broken.
    Halt(String),
}

impl Leave {
    pub(crate) fn look(cause: LeaveCause, why: impl Into<String>) -> Self {
        Self::Look(cause, why.into())
    }

    pub(crate) fn protocol(why: String) -> Self {
        Self::Look(LeaveCause::Protocol, why)
    }
}
