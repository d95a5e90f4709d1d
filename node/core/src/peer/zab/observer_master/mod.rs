//! An observer master: a follower that serves observers, so that the leader need not
//! (docs/internals/protocol.md §4.10). An observer that learns from the leader itself can do the
//! same, and counts as a follower here.
//!
//! ```text
//!   leader ──PROPOSAL, COMMIT, PING──► follower ──INFORM, PING──► observers
//!          ◄──requests, sessions─────  (master) ◄──requests, sessions──
//! ```
//!
//! The leader takes the observers' clients for the follower's own. An observer master lives as long
//! as its follower serves under one leader. It has no timer: it pings when the leader does, so
//! observers notice a silent leader as soon as the follower does.

mod joining;
mod requests;
mod sessions;

use std::collections::BTreeMap;

use super::learner_link::{LearnerLink, LearnerState};
use crate::peer::cause::DropCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Effects, Forward, LinkId};
use crate::proto::data::SessionTimeout;
use crate::proto::feature_level::FeatureLevel;
use crate::proto::identity::IdentityMessage;
use crate::proto::quorum::{Packet, Proposal};
use crate::zxid::{ServerId, Time, Zxid};
use requests::{Requests, Turns};
use sessions::Sessions;

#[derive(Debug)]
pub(crate) struct ObserverMaster {
    /// The follower's connection to the leader.
    upstream: LinkId,
    /// Its feature level. Observers get no extension that the leader lacks.
    feature_level: FeatureLevel,
    /// Connections that have not introduced themselves, each with its deadline to do so.
    unidentified: BTreeMap<LinkId, Time>,
    observers: BTreeMap<LinkId, Observer>,
    requests: Requests,
    /// Sessions for the next report to the leader.
    heard: Vec<SessionTimeout>,
    /// The sessions of the observers that it has lost since then.
    lost: Vec<(LinkId, Sessions)>,
}

#[derive(Debug)]
struct Observer {
    learner: LearnerLink,
    sessions: Sessions,
    /// Set if it needs its answers in an order that the leader does not keep.
    turns: Option<Turns>,
}

impl ObserverMaster {
    pub(crate) fn new(upstream: LinkId, feature_level: FeatureLevel) -> Self {
        Self {
            upstream,
            feature_level,
            unidentified: BTreeMap::new(),
            observers: BTreeMap::new(),
            requests: Requests::default(),
            heard: Vec::new(),
            lost: Vec::new(),
        }
    }

    pub(crate) fn upstream(&self) -> LinkId {
        self.upstream
    }

    /// True if no observer needs to hear of each commit.
    pub(crate) fn is_idle(&self) -> bool {
        self.observers.is_empty()
    }

    /// The observers that serve clients.
    pub(crate) fn active(&self) -> impl Iterator<Item = &LearnerLink> {
        self.observers
            .values()
            .map(|it| &it.learner)
            .filter(|it| it.state == LearnerState::Active)
    }

    pub(crate) fn feature_levels(&self) -> impl Iterator<Item = (LinkId, FeatureLevel)> {
        self.observers
            .iter()
            .map(|(link, it)| (*link, it.learner.feature_level))
    }

    pub(crate) fn link_up(&mut self, cx: &Context<'_>, link: LinkId) {
        self.unidentified
            .insert(link, cx.now.after(cx.core.timing.init_ms()));
    }

    pub(crate) fn link_down(&mut self, link: LinkId) {
        self.unidentified.remove(&link);
        if let Some(observer) = self.observers.remove(&link) {
            self.lost.push((link, observer.sessions));
        }
    }

    /// Closes all connections at the end of the follower's role.
    pub(crate) fn close(self, effects: &mut Effects) {
        let links = self
            .unidentified
            .into_keys()
            .chain(self.observers.into_keys());
        effects.extend(links.map(Effect::CloseLink));
    }

    /// Extends the deadline of an observer that has been sent the history, or is in the queue for
    /// it. One that is ahead of the whole ensemble would wait for that forever, and answer pings.
    /// Once it is dropped, it asks the leader.
    pub(crate) fn sign_of_life(&mut self, now: Time, core: &PeerCore, link: LinkId) {
        if let Some(Observer { learner, .. }) = self.observers.get_mut(&link)
            && (learner.forwarding() || joining::awaits_history(learner, core).is_some())
        {
            learner.silent_at = now.after(learner.limit_ms(core));
        }
    }

    /// Handles a packet from an observer.
    pub(crate) fn packet(&mut self, cx: &mut Context<'_>, link: LinkId, packet: Packet) {
        self.sign_of_life(cx.now, cx.core, link);
        let state = self.observers.get(&link).map(|it| it.learner.state);
        match (state, packet) {
            (Some(LearnerState::Active), Packet::Request(it)) => {
                self.ask(link, Forward::Request(it), cx.effects)
            }
            (Some(LearnerState::Active), Packet::Revalidate(it, route)) => {
                self.ask(link, Forward::Revalidate(it, route), cx.effects)
            }
            (Some(_), Packet::Ping { sessions, .. }) => {
                self.reported(cx, link, sessions.unwrap_or_default())
            }
            (Some(_), Packet::Alive) => {}
            (_, packet) => self.join(cx, link, packet),
        }
    }

    /// Tells the observers of a packet from the leader, which the follower has handled.
    pub(crate) fn pass_on(&mut self, cx: &mut Context<'_>, packet: &Packet) {
        match *packet {
            Packet::Commit(zxid) | Packet::Inform(Proposal { zxid, .. }) => {
                self.inform(cx, zxid, Packet::Inform)
            }
            Packet::CommitAndActivate { zxid, leader }
            | Packet::InformAndActivate {
                proposal: Proposal { zxid, .. },
                leader,
            } => self.inform(cx, zxid, |proposal| Packet::InformAndActivate {
                proposal,
                leader,
            }),
            Packet::Ping { .. } => self.ping(cx),
            Packet::Identity(IdentityMessage::Record(_)) => {
                for (link, Observer { learner, .. }) in &self.observers {
                    if learner.forwarding() && learner.feature_level.has_identities() {
                        cx.effects.send(*link, packet.clone());
                    }
                }
            }
            Packet::Handover(_) => {
                let ours = self
                    .observers
                    .iter()
                    .filter(|(_, it)| it.learner.feature_level.is_extended());
                ours.for_each(|(link, _)| cx.effects.send(*link, Packet::Handover(None)));
            }
            _ => {}
        }
    }

    fn inform(&mut self, cx: &mut Context<'_>, zxid: Zxid, packet: impl Fn(Proposal) -> Packet) {
        let Some(proposal) = cx
            .core
            .history
            .last_applied()
            .filter(|it| it.zxid == zxid)
            .cloned()
        else {
            return;
        };
        for (link, _) in self
            .observers
            .iter()
            .filter(|(_, it)| it.learner.forwarding())
        {
            cx.effects.send(*link, packet(proposal.clone()));
        }
        self.committed(cx, proposal);
        self.synchronize_waiting(cx);
    }

    fn ping(&mut self, cx: &mut Context<'_>) {
        let known = self
            .observers
            .iter()
            .map(|(link, it)| (link, &it.learner.silent_at));
        let silent = known
            .chain(&self.unidentified)
            .filter(|(_, at)| **at <= cx.now);
        for link in silent.map(|(link, _)| *link).collect::<Vec<_>>() {
            self.drop_link(link, DropCause::Silent, cx.effects);
        }
        self.synchronize_waiting(cx);
        for (link, observer) in &mut self.observers {
            observer.ping(cx, *link);
        }
    }

    fn drop_link(&mut self, link: LinkId, cause: DropCause, effects: &mut Effects) {
        let learner = self.observers.get(&link).map(|it| it.learner.id);
        self.turn_away(link, learner, cause, effects);
    }

    fn turn_away(
        &mut self,
        link: LinkId,
        learner: Option<ServerId>,
        cause: DropCause,
        effects: &mut Effects,
    ) {
        effects.push(Effect::Dropped { learner, cause });
        effects.push(Effect::CloseLink(link));
        self.link_down(link);
    }
}

impl Observer {
    fn ping(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if self.learner.expects_pings() {
            let (followed_at, zxid) = (
                self.sessions.followed_at(cx.core),
                cx.core.history.applied(),
            );
            cx.effects.send(
                link,
                self.learner
                    .ping(cx.now, &cx.core.timing, (0, zxid), followed_at),
            );
        }
    }
}
