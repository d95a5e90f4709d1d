//! One server's loop, without its thread, sockets and files.
//!
//! Whatever happens comes in as an [`Event`], one at a time; what is to be done comes out as
//! [`Step`]s, in order. The program around it only carries out these steps: `node::driver` in a
//! real server, the simulator in the tests.
//!
//! ```text
//!   loop:  events ──► step ──► steps, carried out in order ──► the event that follows from them, if any
//!          no more events in this batch ──► end_batch
//! ```
//!
//! Changes to the replica are queued as [`Work`], and performed together at the end of a batch. If
//! they are very many, the rest waits for the end of the next. They are performed earlier if
//! something must read or replace the replica.

pub mod log_order;
mod snapshots;

use std::collections::VecDeque;

use crate::member::work::{self, Work};
use crate::member::{self, Action, Clock, Member};
use crate::peer::effect::{Effect, Input, LogCommand};
use crate::peer::history_state::HistoryState;
use crate::proto::election::PeerState;
use crate::proto::quorum::Packet;
use crate::replica::Replica;
use crate::zxid::{ServerId, Time, Zxid};
use log_order::LogOrder;
pub use snapshots::SnapshotSettings;
use snapshots::Snapshots;

/// Everything that can happen to a server.
#[derive(Clone, Debug)]
pub enum Event {
    /// An event for the member.
    Member(member::Event),
    /// A report of the disk.
    Disk(DiskReport),
}

impl From<member::Event> for Event {
    fn from(event: member::Event) -> Self {
        Self::Member(event)
    }
}

impl From<Input> for Event {
    fn from(input: Input) -> Self {
        Self::Member(member::Event::Peer(input))
    }
}

impl From<DiskReport> for Event {
    fn from(report: DiskReport) -> Self {
        Self::Disk(report)
    }
}

/// A report of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskReport {
    /// Every appended transaction up to this one is on stable storage.
    Flushed(Zxid),
    /// The log ends with this transaction, and no snapshot is newer.
    Truncated(Zxid),
    /// The log has no transaction to truncate to. Nothing was changed.
    NotTruncated,
    /// The replica was loaded from the disk again. The log ends here; `None` means where the
    /// replica does.
    Reloaded(Option<Zxid>),
    /// The snapshot that is to replace the history is written, up to this zxid. `None` means that
    /// the replica was replaced meanwhile, so there is no such snapshot.
    ReplacementWritten(Option<Zxid>),
    /// The snapshot that was written has replaced the history.
    ReplacementInstalled,
    /// A periodic snapshot has ended: true if it was written, or is not needed any more.
    SnapshotEnded(bool),
}

/// One step to carry out. The next one starts when it is done, or for the log when it is queued.
#[derive(Debug)]
pub enum Step {
    /// Perform this work, under one lock.
    Perform(Vec<Work>),
    /// An order to the network or the disk.
    Effect(Effect),
    /// A request to the log. It need not wait any longer.
    Log(LogCommand),
    /// Replace the history by the snapshot of this zxid, which is written.
    InstallReplacement(Zxid),
    /// Take a periodic snapshot, and start a new log file.
    TakeSnapshot,
    /// Load the replica from the disk again: the log was truncated, and the replica was ahead.
    Reload,
    /// Empty the replica. There is no disk to load it from.
    Clear,
}

impl Step {
    /// True if the server may be given further events before this step is carried out.
    #[must_use]
    pub fn may_wait(&self) -> bool {
        matches!(
            self,
            Self::Effect(Effect::Send { .. }) | Self::Log(LogCommand::Append(_))
        )
    }
}

/// The consequences of an event.
#[derive(Debug, Default)]
pub struct Output {
    /// To be carried out in this order.
    pub steps: Vec<Step>,
    /// An event to handle next, as soon as all steps are done.
    pub then: Option<Event>,
}

impl Output {
    fn then(&mut self, event: impl Into<Event>) {
        debug_assert!(self.then.is_none(), "one event follows");
        self.then = Some(event.into());
    }
}

/// The use that a server makes of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DiskUse {
    /// An observer that keeps no data.
    None,
    /// It has begun to keep data. They do not count before the first snapshot is complete.
    Begun,
    /// Log and snapshots are kept.
    Kept,
}

/// One server of an ensemble: see the module.
pub struct Server {
    member: Member,
    work: VecDeque<Work>,
    log: LogOrder,
    snapshots: Snapshots,
    disk: DiskUse,
    /// When the member was last told which clients were active.
    heard_at: Time,
    /// The member's answer to an event. Kept for its memory.
    actions: member::Output,
}

impl Server {
    /// A server, which keeps data on a disk or not.
    #[must_use]
    pub fn new(member: Member, keeps_data: bool, snapshots: SnapshotSettings) -> Self {
        Self {
            member,
            work: VecDeque::new(),
            log: LogOrder::default(),
            snapshots: Snapshots::new(snapshots),
            disk: match keeps_data {
                true => DiskUse::Kept,
                false => DiskUse::None,
            },
            heard_at: Time(0),
            actions: member::Output::default(),
        }
    }

    /// Takes snapshots by the size of the log relative to the tree.
    pub fn take_snapshots_by_size(&mut self, replica: &Replica) {
        self.snapshots.go_by_size(replica.tree().snapshot_bytes());
    }

    /// Counts the log that the start has replayed toward the next snapshot. Otherwise a server that
    /// restarts often would never take one, and each start would be longer than the last.
    pub fn count_replayed_log(&mut self, transactions: u64, bytes: u64) {
        self.snapshots.replayed(transactions, bytes);
    }

    /// Takes snapshots at other moments than the servers with other ids.
    pub fn stagger_snapshots(&mut self, my_id: ServerId) {
        self.snapshots.stagger(my_id);
    }

    /// The protocol's logic.
    #[must_use]
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// The requests to the log that wait.
    #[must_use]
    pub fn log(&self) -> &LogOrder {
        &self.log
    }

    /// The work that waits for the end of a batch.
    #[must_use]
    pub fn work(&self) -> &VecDeque<Work> {
        &self.work
    }

    /// True if the server must first be told which clients were active
    /// ([`member::Event::Touched`]). On a leader that is so before each tick, because a tick may
    /// end sessions. The reports of other servers need less precision, and the leader asks for them
    /// much more often.
    pub fn asks_for_activity(&mut self, input: &Input, now: impl FnOnce() -> Time) -> bool {
        let uses_it = matches!(
            input,
            Input::Tick
                | Input::Packet {
                    packet: Packet::Ping { .. },
                    ..
                }
        );
        if !uses_it {
            return false;
        }
        let now = now();
        let leads = self.member.peer().state() == PeerState::Leading;
        let is_due = leads || now >= self.heard_at.after(self.member.hearing_ms());
        if is_due {
            self.heard_at = now;
        }
        is_due
    }

    /// Advances the server by one event. Never blocks and never fails.
    pub fn step(&mut self, clock: Clock, event: Event, replica: &Replica, out: &mut Output) {
        match event {
            Event::Member(event) => self.member_event(clock, event, replica, out),
            Event::Disk(report) => self.disk_report(clock, report, replica, out),
        }
    }

    /// Ends a batch: performs the work, and takes a snapshot if it is time. Stops after `most`
    /// changes to the tree, because nobody is served meanwhile, not even the other servers. The
    /// rest is left for the end of the next batch ([`work`](Self::work)).
    pub fn end_batch(&mut self, clock: Clock, most: usize, out: &mut Output) {
        let unheard = self.member.take_unheard_if_late(clock.now);
        self.put_back(unheard.into_iter().map(Work::Close));
        let due = work::fitting(&self.work, most);
        if due > 0 {
            out.steps
                .push(Step::Perform(self.work.drain(..due).collect()));
        }
        let may = self.disk == DiskUse::Kept && !self.log.is_replacing();
        // The time of day is as good as a random number here.
        let chance = clock.wall_ms as u16;
        if may && self.member.peer().is_serving() && self.snapshots.is_due(clock.now, chance) {
            self.snapshots.begun();
            out.steps.push(Step::TakeSnapshot);
        }
    }

    /// Lets sessions last for this many of their timeouts after a new leader begins or a follower
    /// goes.
    pub fn set_session_grace(&mut self, timeouts: u32) {
        self.member.session_grace = timeouts;
    }

    /// Makes it refuse each change of a znode while it leads, or ends that.
    pub fn hold_writes(&mut self, holds: bool) {
        self.member.holds_writes = holds;
    }

    /// See [`Peer::set_near_servers`](crate::peer::Peer::set_near_servers).
    pub fn set_near_servers(&mut self, ids: Vec<ServerId>) {
        self.member.set_near_servers(ids);
    }

    /// See [`Peer::limit_memory`](crate::peer::Peer::limit_memory).
    pub fn limit_memory(&mut self, history: usize, tree: Option<usize>) {
        self.member.limit_memory(history, tree);
    }

    /// Makes the next periodic snapshot due now.
    pub fn request_snapshot(&mut self) {
        self.snapshots.request();
    }

    /// True while a snapshot is requested or being written.
    #[must_use]
    pub fn is_taking_snapshot(&self) -> bool {
        self.snapshots.is_running()
    }

    /// True if a snapshot now would make the next start noticeably faster.
    #[must_use]
    pub fn has_long_log(&self) -> bool {
        self.snapshots.is_log_long()
    }

    /// Puts work at the front of the queue, such as work from [`end_batch`](Self::end_batch) that
    /// was not done in time.
    pub fn put_back(&mut self, rest: impl DoubleEndedIterator<Item = Work>) {
        rest.rev().for_each(|work| self.work.push_front(work));
    }

    fn perform(&mut self, out: &mut Output) {
        if !self.work.is_empty() {
            let all = std::mem::take(&mut self.work);
            out.steps.push(Step::Perform(all.into()));
        }
    }

    fn member_event(
        &mut self,
        clock: Clock,
        event: member::Event,
        replica: &Replica,
        out: &mut Output,
    ) {
        let is_tick = matches!(event, member::Event::Peer(Input::Tick));
        // At every event, because a busy learner has no ticks.
        self.snapshots.measured(replica.tree().snapshot_bytes());
        self.member.step(clock, event, replica, &mut self.actions);
        let mut actions = std::mem::take(&mut self.actions.actions);
        let mut overdue = Vec::new();
        for action in actions.drain(..) {
            match action {
                Action::Work(work @ Work::Close(_)) if is_tick => overdue.push(work),
                Action::Work(work) => self.work.push_back(work),
                Action::Log(command) => self.log_command(command, out),
                Action::Effect(effect) => {
                    if effect.needs_tree() {
                        self.perform(out);
                    }
                    if matches!(effect, Effect::KeepData) {
                        self.disk = DiskUse::Begun;
                    }
                    out.steps.push(Step::Effect(effect));
                }
            }
        }
        // These clients must find another server in time, and the work before them can take
        // seconds.
        self.put_back(overdue.into_iter());
        if std::mem::take(&mut self.actions.settle) {
            self.perform(out);
            out.then(member::Event::Settled);
        }
        self.actions.actions = actions;
    }

    fn log_command(&mut self, command: LogCommand, out: &mut Output) {
        // Both need the replica as it is after all that came before.
        if !matches!(command, LogCommand::Append(_)) {
            self.perform(out);
        }
        if self.disk == DiskUse::None && matches!(command, LogCommand::Truncate(_)) {
            out.steps.push(Step::Clear);
            return out.then(Input::Truncated(Zxid::ZERO));
        }
        self.log.ask(command);
        self.continue_log(out);
    }

    /// Passes on the requests to the log that are due.
    fn continue_log(&mut self, out: &mut Output) {
        while let Some(command) = self.log.take_due() {
            match &command {
                LogCommand::Append(proposal) => self.snapshots.appended(proposal.data.len()),
                LogCommand::Replace(_) => self.snapshots.begun(),
                LogCommand::Truncate(_) => {}
            }
            out.steps.push(Step::Log(command));
        }
    }

    fn disk_report(
        &mut self,
        clock: Clock,
        report: DiskReport,
        replica: &Replica,
        out: &mut Output,
    ) {
        let input = match report {
            DiskReport::Flushed(zxid) => Input::Flushed(zxid),
            DiskReport::Truncated(_) | DiskReport::NotTruncated if !self.work.is_empty() => {
                self.perform(out);
                return out.then(report);
            }
            DiskReport::Truncated(end) if replica.last_zxid() > end && !mutant!(Zk2845) => {
                out.steps.push(Step::Reload);
                return out.then(DiskReport::Reloaded(Some(end)));
            }
            DiskReport::NotTruncated => {
                // The reload fires no watches, so not even the answer to a ping may show its zxid.
                out.steps.push(Step::Perform(vec![Work::CloseAll]));
                out.steps.push(Step::Reload);
                return out.then(DiskReport::Reloaded(None));
            }
            DiskReport::Truncated(end) => Input::Truncated(end),
            DiskReport::Reloaded(end) => Input::Truncated(end.unwrap_or(replica.last_zxid())),
            DiskReport::ReplacementWritten(Some(zxid)) => {
                return out.steps.push(Step::InstallReplacement(zxid));
            }
            DiskReport::ReplacementWritten(None) => {
                self.log.superseded();
                return self.continue_log(out);
            }
            DiskReport::ReplacementInstalled => {
                self.snapshots.ended(clock.now);
                let saved = self.log.installed();
                if saved.is_some() && self.disk == DiskUse::Begun {
                    self.disk = DiskUse::Kept;
                    // Otherwise the peer says so later.
                    if self.member.peer().history_state() == HistoryState::Whole {
                        out.steps.push(Step::Effect(Effect::HistoryWhole));
                    }
                }
                self.continue_log(out);
                match saved {
                    Some(zxid) => Input::SnapshotSaved(zxid),
                    None => return,
                }
            }
            DiskReport::SnapshotEnded(is_done) => {
                return match is_done {
                    true => self.snapshots.ended(clock.now),
                    false => self.snapshots.failed(clock.now),
                };
            }
        };
        self.member_event(clock, member::Event::Peer(input), replica, out);
    }
}
