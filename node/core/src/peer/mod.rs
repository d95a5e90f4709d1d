//! One server's part in agreeing on the history of transactions: it elects, leads, follows or
//! observes.
//!
//! `Peer` passes each input to its current role and switches between roles. Transactions are opaque
//! bytes here; it never sees the tree.
//!
//! ```text
//!          ┌───────────────── lost, or not established ───────────────┐
//!          ▼                                                          │
//!       Looking ──elected──► Leading | Following | Observing ─────────┤
//!          ▲                                                          │
//!          └── Settling (waits for a truncation or a blocked disk) ◄──┘
//! ```

mod alive;
pub mod backlog;
mod batches;
mod blocked_disk;
pub mod cause;
mod core;
mod digests;
mod early;
pub mod effect;
pub mod election;
mod leaving;
pub mod logged_diff;
mod observer_master;
mod query;
pub(crate) mod site;
mod timing;
mod voting;
mod zab;

pub use crate::peer::core::history_state;
pub use crate::peer::core::history_state::Recovered;
pub use crate::peer::core::standby::Standby;
use crate::peer::core::{Context, PeerCore};
pub use crate::peer::core::{PeerConfig, PeerOptions};
use crate::peer::early::EarlyLearners;
pub use crate::peer::effect::HOME;
use crate::peer::effect::{Answer, Effect, Effects, Forward, Input, Leave, LinkId, Output};
use crate::peer::election::Election;
use crate::peer::site::call::Call;
use crate::peer::site::screen::screen;
pub use crate::peer::timing::Timing;
use crate::peer::zab::leader::Leader;
use crate::peer::zab::learner::Learner;
use crate::peer::zab::observer_master::ObserverMaster;
use crate::proto::election::PeerState;
use crate::proto::identity::Identity;
use crate::proto::quorum::{Packet, Proposal};
use crate::quorum::config::QuorumConfig;
use crate::zxid::{ServerId, Time, Zxid};

enum Role {
    Looking(Election),
    /// On a site, in place of an election.
    Calling(Call),
    Leading(Leader),
    Following(Learner),
    Observing(Learner),
    /// Waits until the log shows where the history ends. Only then can this server vote.
    Settling,
    Halted,
}

/// One server of an ensemble.
pub struct Peer {
    core: PeerCore,
    roles: Roles,
    /// Time of the last step.
    stepped_at: Time,
    /// How long this process has been suspended, or too busy for its ticks, in total.
    suspended_ms: u64,
    /// The end of the last suspension, and its length.
    last_suspension: (Time, u64),
    /// Effects from the constructor, kept for the first step.
    started: Effects,
}

impl Peer {
    /// Creates a server that is looking for a leader. Its first effects come out of the first step.
    #[must_use]
    pub fn new(config: PeerConfig, recovered: Recovered, now: Time) -> Self {
        Self::with_options(config, PeerOptions::default(), recovered, now)
    }

    /// Like [`new`](Self::new), with settings that most ensembles leave alone.
    #[must_use]
    pub fn with_options(
        config: PeerConfig,
        options: PeerOptions,
        recovered: Recovered,
        now: Time,
    ) -> Self {
        let (end, last_seen_config) = (recovered.last_zxid, recovered.last_seen_config.clone());
        let mut peer = Self {
            core: PeerCore::new(config, options, recovered, now),
            roles: Roles {
                current: Role::Settling,
                links_dialled: 0,
                early: EarlyLearners::default(),
                observer_master: None,
            },
            stepped_at: now,
            suspended_ms: 0,
            last_suspension: (Time(0), 0),
            started: Effects::default(),
        };
        let mut effects = Effects::default();
        peer.core
            .replace_config((end, last_seen_config), &mut effects);
        // The proposed configuration was saved when it was proposed. Saving it again would override
        // addresses that the administrator has corrected in the files since.
        effects.retain(|output| !matches!(output, Output::Effect(Effect::SaveNextConfig(_))));
        let cx = &mut Context::new(now, &mut peer.core, &mut effects);
        cx.core.explain_promotion(cx.effects);
        peer.roles.look(cx, "started".into());
        peer.started = effects;
        peer
    }

    /// Notes the version of the configuration that was committed before the restart. No older one
    /// is taken from a vote.
    pub fn recall_config_version(&mut self, version: Zxid) {
        self.core.configs.recall(version);
    }

    /// Keeps this many committed transactions in memory (`commitLogCount`) instead of 500.
    pub fn keep_recent(&mut self, count: usize) {
        self.core.history.keep(count);
    }

    /// Names the servers in this one's zone that may be its observer master.
    pub fn set_near_servers(&mut self, ids: Vec<ServerId>) {
        self.core.near_servers = ids;
    }

    /// Limits the recent transactions in memory, and the tree that this server can hold. Both are
    /// in bytes.
    pub fn limit_memory(&mut self, history: usize, tree: Option<usize>) {
        self.core.history.keep_bytes = history;
        match tree {
            Some(bytes) => self.core.tree_limits.insert(self.core.my_id, bytes),
            None => self.core.tree_limits.remove(&self.core.my_id),
        };
    }

    /// Advances the peer by one input. Never blocks and never fails.
    pub fn step(&mut self, now: Time, input: Input, effects: &mut Effects) {
        if !self.started.is_empty() {
            effects.extend(std::mem::take(&mut self.started));
        }
        if matches!(self.roles.current, Role::Halted) {
            return;
        }
        self.notice_pause(now);
        self.roles
            .step(&mut Context::new(now, &mut self.core, effects), input);
    }

    /// The deadline for the next `Input::Tick`.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        if !self.started.is_empty() {
            return Time(0);
        }
        let core = &self.core;
        // Tick at least this often, or a suspension of this process would go unnoticed.
        let look = self.stepped_at.after(core.timing.beat_ms());
        let role = match &self.roles.current {
            Role::Looking(election) => election.next_deadline(self.stepped_at, core),
            Role::Calling(call) => call.next_deadline(),
            Role::Leading(leader) => leader.next_deadline(self.stepped_at, core).min(look),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.next_deadline(core).min(look)
            }
            Role::Settling | Role::Halted => Time(u64::MAX),
        };
        self.roles
            .early
            .next_deadline()
            .map_or(role, |at| at.min(role))
    }

    /// On the leader: brings [`leader_heard_at`](Self::leader_heard_at) up to date, as a tick
    /// would.
    pub(crate) fn renew_leaders_lease(&mut self, now: Time) {
        if let Role::Leading(leader) = &self.roles.current {
            leader.renew_lease(now, &mut self.core);
        }
    }

    /// If this process was suspended, does not count that time as silence of others. Inputs before
    /// the next tick see the same delay; each extends the deadlines only by what is new.
    pub(crate) fn notice_pause(&mut self, now: Time) {
        if now == self.stepped_at {
            return;
        }
        let due = self.next_deadline();
        let since = due.max(self.stepped_at);
        let late_ms = now.0.saturating_sub(since.0);
        self.stepped_at = now;
        if late_ms == 0 {
            return;
        }
        let is_pause = late_ms >= self.core.timing.beat_ms();
        // A long batch of inputs delays the tick, too. Meanwhile a leader neither requests nor
        // reads session reports.
        if now >= due.after(self.core.timing.beat_ms()) {
            self.suspended_ms += late_ms;
            self.last_suspension = (now, late_ms);
        }
        match &mut self.roles.current {
            Role::Looking(election) if is_pause => {
                election.extend_deadlines(now, &self.core);
            }
            Role::Leading(leader) => leader.extend_deadlines(now, late_ms, &self.core),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.extend_deadlines(now, late_ms, &self.core);
                self.core.excuse_lag(now, late_ms);
            }
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => {}
        }
    }
}

/// The current role, and the state needed to start the next. Separate from [`PeerCore`], which the
/// [`Context`] borrows.
struct Roles {
    current: Role,
    links_dialled: u64,
    early: EarlyLearners,
    /// Set while this server serves under the leader itself, and so can be an observer master.
    observer_master: Option<ObserverMaster>,
}

impl Roles {
    /// Passes an input to the current role, and switches roles if that one ends.
    fn step(&mut self, cx: &mut Context<'_>, input: Input) {
        if matches!(self.current, Role::Halted) {
            return;
        }
        let Some(input) = screen(cx, self.is_serving(), input) else {
            return;
        };
        let reason = leaving::reason_for(&input, self.leader(cx.core));
        let outcome = match cx.core.options.has_masters() {
            true => self.route_as_master(cx, input),
            false => self.route(cx, input),
        };
        match outcome {
            Ok(()) => self.commit_early(cx),
            Err(leave) => self.end_role(cx, leave, reason),
        }
    }

    /// Lets a follower commit what it knows to be on a quorum's disks. Its observers hear of that
    /// as of any commit.
    fn commit_early(&mut self, cx: &mut Context<'_>) {
        while let Role::Following(learner) = &mut self.current
            && let Some(zxid) = learner.commit_early(cx)
        {
            if let Some(master) = &mut self.observer_master {
                master.pass_on(cx, &Packet::Commit(zxid));
            }
        }
    }

    fn route(&mut self, cx: &mut Context<'_>, input: Input) -> Result<(), Leave> {
        match input {
            Input::Tick => self.tick(cx)?,
            Input::Notification { from, notification } => {
                self.notification(cx, from, &notification);
                self.doubt_leader(cx, from, &notification)?;
            }
            Input::ElectionLink { peer, up } => self.election_link(cx, peer, up),
            Input::LinkUp(link) => self.link_up(cx, link),
            Input::LinkDown(link) => self.link_down(cx, link)?,
            Input::Packet { link, packet } => self.packet(cx, link, packet)?,
            Input::Batch { link, packets } => self.batch(cx, link, packets)?,
            Input::SignOfLife(link) => {
                self.sign_of_life(cx, link);
                self.pass_on_life(cx, link);
            }
            Input::Arrived { link, bytes } => self.arrived(cx, link, bytes),
            Input::ProbeAnswered(from) => self.probe_answered(cx, from)?,
            Input::SnapshotReceived { link, zxid, config } => {
                self.snapshot_received(cx, link, (zxid, config));
            }
            Input::LogSuffices(link) => self.log_suffices(cx, link),
            Input::SnapshotLacks { link, path } => self.snapshot_lacks(cx, link, &path)?,
            Input::SnapshotSaved(zxid) => {
                cx.core.history.snapshot_saved(zxid);
                self.flushed(cx)?;
            }
            Input::Flushed(zxid) => {
                cx.core.history.set_flushed(zxid);
                self.flushed(cx)?;
            }
            Input::Truncated(zxid) => self.truncated(cx, zxid)?,
            Input::IdentityNoted(identity) => self.identity_noted(cx, *identity),
            Input::Propose(proposal) => self.propose(cx, proposal)?,
            Input::Forward(forward) => self.forward(cx, forward),
            Input::Answer { link, answer } => self.answer(cx, link, answer),
            Input::Touched {
                link,
                zxid,
                sessions,
            } => {
                if let Role::Following(learner) | Role::Observing(learner) = &self.current {
                    learner.touched(link, zxid, sessions, cx.effects);
                }
            }
            Input::RequestRound => self.request_round(cx),
            Input::Digests(digests) => self.digests(cx, digests)?,
            Input::Stopping => self.stopping(cx),
            Input::Resign => self.resign(cx)?,
            Input::HandOverTo(id) => self.hand_over_to(cx, id)?,
            Input::DiskBlocked(blocked) => self.disk_blocked(cx, blocked)?,
            Input::DiskOverrun => self.disk_overrun(cx)?,
        }
        Ok(())
    }

    fn election_link(&mut self, cx: &mut Context<'_>, peer: ServerId, up: bool) {
        cx.core.link(peer, up);
        match &mut self.current {
            Role::Looking(election) => {
                let elected = election.link(cx, peer, up);
                self.start_role(cx, elected);
            }
            Role::Leading(leader) if up => leader.hurry(cx.now, cx.core),
            _ => {}
        }
    }

    fn sign_of_life(&mut self, cx: &mut Context<'_>, link: LinkId) {
        match &mut self.current {
            Role::Leading(leader) => leader.sign_of_life(cx.now, cx.core, link),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.sign_of_life(cx.now, link);
            }
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => {}
        }
    }

    fn snapshot_received(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        snapshot: (Zxid, Option<QuorumConfig>),
    ) {
        if let Role::Following(learner) | Role::Observing(learner) = &mut self.current {
            learner.snapshot_received(cx, link, snapshot);
        }
    }

    fn log_suffices(&mut self, cx: &mut Context<'_>, link: LinkId) {
        match (&mut self.current, &mut self.observer_master) {
            (Role::Leading(leader), _) => leader.log_suffices(cx, link),
            (_, Some(master)) => master.log_suffices(cx, link),
            (_, None) => {}
        }
    }

    fn snapshot_lacks(&self, cx: &mut Context<'_>, link: LinkId, path: &str) -> Result<(), Leave> {
        match &self.current {
            Role::Observing(learner) if learner.link() == link => {
                Err(cx
                    .core
                    .refuse_source(cx.now, learner.leader(), path, cx.effects))
            }
            _ => Ok(()),
        }
    }

    fn propose(&mut self, cx: &mut Context<'_>, proposal: Proposal) -> Result<(), Leave> {
        match &mut self.current {
            Role::Leading(leader) => leader.propose(cx, proposal),
            _ => Err(Leave::Halt(format!(
                "proposal {} on a server that does not lead",
                proposal.zxid
            ))),
        }
    }

    fn forward(&mut self, cx: &mut Context<'_>, forward: Forward) {
        if let Role::Following(learner) | Role::Observing(learner) = &mut self.current {
            learner.forward(forward, cx.effects);
        }
    }

    fn answer(&mut self, cx: &mut Context<'_>, link: LinkId, answer: Answer) {
        if let Role::Leading(leader) = &mut self.current {
            leader.answer(link, answer, cx.effects);
        }
    }

    fn request_round(&mut self, cx: &mut Context<'_>) {
        if let Role::Leading(leader) = &mut self.current {
            leader.request_round(cx);
        }
    }

    fn resign(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        match &mut self.current {
            Role::Leading(leader) => leader.resign(cx.now, cx.core),
            _ => Ok(()),
        }
    }

    fn hand_over_to(&mut self, cx: &Context<'_>, id: ServerId) -> Result<(), Leave> {
        match &mut self.current {
            Role::Leading(leader) => leader.hand_over_to(cx.now, cx.core, id),
            _ => Ok(()),
        }
    }

    fn tick(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        let late = self.early.overdue(cx.now);
        cx.effects.extend(late.into_iter().map(Effect::CloseLink));
        match &mut self.current {
            Role::Looking(_) if cx.core.restore_without_leader(cx.effects) => {
                self.look(cx, "this server votes again".into());
                Ok(())
            }
            Role::Looking(election) => {
                let elected = election.tick(cx);
                self.start_role(cx, elected);
                Ok(())
            }
            Role::Calling(call) => {
                call.tick(cx, next_link(&mut self.links_dialled));
                Ok(())
            }
            Role::Leading(leader) => leader.tick(cx),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.tick(cx, next_link(&mut self.links_dialled))
            }
            Role::Settling | Role::Halted => Ok(()),
        }
    }

    fn follow_home(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        answer: Packet,
    ) -> Result<(), Leave> {
        self.announce(cx, PeerState::Observing, Some(HOME), "home answers".into());
        self.current = Role::Observing(Learner::of_home(cx, link));
        self.packet(cx, link, answer)
    }

    fn link_up(&mut self, cx: &mut Context<'_>, link: LinkId) {
        match &mut self.current {
            Role::Leading(leader) if !link.is_dialled() => leader.link_up(cx.now, cx.core, link),
            Role::Following(learner) | Role::Observing(learner) if link.is_dialled() => {
                learner.link_up(cx, link);
            }
            Role::Calling(call) => call.link_up(cx, link),
            Role::Looking(_) if !link.is_dialled() => {
                let until = cx.now.after(cx.core.timing.early_learner_ms);
                if !self.early.connect(link, until) {
                    cx.effects.push(Effect::CloseLink(link));
                }
            }
            _ => cx.effects.push(Effect::CloseLink(link)),
        }
    }

    fn link_down(&mut self, cx: &mut Context<'_>, link: LinkId) -> Result<(), Leave> {
        self.early.disconnect(link);
        match &mut self.current {
            Role::Leading(leader) => leader.link_down(cx.core, link),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.link_down(cx.now, cx.core, link)
            }
            Role::Calling(call) => {
                call.link_down(cx, link);
                Ok(())
            }
            Role::Looking(_) | Role::Settling | Role::Halted => Ok(()),
        }
    }

    fn packet(&mut self, cx: &mut Context<'_>, link: LinkId, packet: Packet) -> Result<(), Leave> {
        match &mut self.current {
            Role::Leading(leader) => leader.packet(cx, link, packet),
            Role::Following(learner) | Role::Observing(learner) => learner.packet(cx, link, packet),
            Role::Calling(call) => match call.is_answer(cx, link, &packet) {
                true => self.follow_home(cx, link, packet),
                false => Ok(()),
            },
            Role::Looking(_) => {
                if !self.early.packet(link, packet) {
                    cx.effects.push(Effect::CloseLink(link));
                }
                Ok(())
            }
            Role::Settling | Role::Halted => Ok(()),
        }
    }

    fn flushed(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        match &mut self.current {
            Role::Leading(leader) => leader.flushed(cx),
            Role::Following(learner) | Role::Observing(learner) => learner.flushed(cx),
            Role::Settling => {
                self.settle(cx);
                Ok(())
            }
            Role::Looking(_) | Role::Calling(_) | Role::Halted => Ok(()),
        }
    }

    fn identity_noted(&mut self, cx: &mut Context<'_>, identity: Identity) {
        cx.core.identities.noted = identity;
        match &mut self.current {
            Role::Leading(leader) => leader.count_notes(cx),
            Role::Following(learner) => learner.report_note(cx),
            _ => {}
        }
    }

    fn truncated(&mut self, cx: &mut Context<'_>, zxid: Zxid) -> Result<(), Leave> {
        if !cx.core.history.is_truncating() {
            return Err(Leave::Halt(format!(
                "the log was truncated to {zxid} without a request"
            )));
        }
        cx.core.history.truncated(zxid);
        cx.core.forget_config_after(zxid, cx.effects);
        match &mut self.current {
            Role::Following(learner) | Role::Observing(learner) => learner.truncated(cx),
            Role::Settling => {
                self.settle(cx);
                Ok(())
            }
            Role::Looking(_) | Role::Calling(_) | Role::Leading(_) | Role::Halted => Ok(()),
        }
    }
}

fn next_link(dialled: &mut u64) -> LinkId {
    *dialled += 1;
    LinkId::dialled(*dialled - 1)
}
