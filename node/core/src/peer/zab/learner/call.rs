//! A learner's connection: whom it calls, how often, and when it gives up.

use super::{Learner, State};
use crate::peer::cause::LeaveCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Effects, HOME, Leave, LinkId};
use crate::proto::quorum::{LearnerInfo, Packet};
use crate::zxid::{ServerId, Time};

impl Learner {
    /// The learner of a site whose call is being answered.
    pub(crate) fn of_home(cx: &Context<'_>, link: LinkId) -> Self {
        Self {
            state: State::AwaitingLeaderInfo { since: cx.now },
            ..Self::new(cx, HOME, link, cx.now)
        }
    }

    pub(crate) fn close(&self, effects: &mut Effects) {
        effects.push(Effect::CloseLink(self.link));
        self.search.close(effects);
    }

    /// `new_link` is the id for a new connection, if one is needed.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, new_link: LinkId) -> Result<(), Leave> {
        if self.silent_at(cx.core) <= cx.now {
            return Err(Leave::Look(
                LeaveCause::Silent,
                format!("{} is silent", self.upstream()),
            ));
        }
        if let State::AwaitingRetry { at } = self.state
            && at <= cx.now
        {
            self.dial(cx, new_link);
        } else if self.probe_at(cx.core) <= cx.now {
            self.probe(cx, new_link);
        }
        Ok(())
    }

    /// Closes the connection and opens another at the next tick, to synchronize in a different way.
    pub(super) fn reconnect(&mut self, cx: &mut Context<'_>) {
        self.close(cx.effects);
        self.calls_until = cx.now.after(cx.core.connect_ms());
        self.answers_by = self.calls_until;
        self.state = State::AwaitingRetry { at: cx.now };
    }

    /// Gives up the observer master that was called, and calls the next server after a pause.
    pub(super) fn call_another(&mut self, now: Time, core: &PeerCore) {
        let at = now.after(core.timing.dial_pause_ms);
        self.calls_until = at.after(core.connect_ms());
        self.answers_by = self.calls_until;
        self.state = State::AwaitingRetry { at };
    }

    pub(super) fn dial(&mut self, cx: &mut Context<'_>, link: LinkId) {
        self.master = self.search.choose(cx.now, cx.core, self.leader);
        self.link = self.master.map_or(link, |_| link.via_master());
        self.state = State::AwaitingLink;
        cx.effects.push(Effect::Dial {
            leader: self.master.unwrap_or(self.leader),
            link: self.link,
        });
    }

    pub(crate) fn link_up(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if let Some(probed) = self.search.probed_by(link) {
            let packet = self.greeting(cx.core, probed);
            return cx.effects.send(link, packet);
        }
        if link != self.link || self.state != State::AwaitingLink {
            // It came too late.
            cx.effects.push(Effect::CloseLink(link));
            return;
        }
        self.send(
            self.greeting(cx.core, self.master.unwrap_or(self.leader)),
            cx.effects,
        );
        self.state = State::AwaitingLeaderInfo { since: cx.now };
        self.answers_by = cx.now.after(match self.master {
            Some(_) => cx.core.connect_ms(),
            // The leader waits for a quorum, and may have started to wait later than this server.
            None => 2 * cx.core.discovery_ms(),
        });
    }

    /// The leader waits for its disk, or an observer master for a large packet. The answer to the
    /// call may take longer, too.
    pub(super) fn leader_is_alive(&mut self, cx: &Context<'_>) {
        let until = cx.now.after(cx.core.timing.silence_min_ms);
        self.answers_by = self.answers_by.max(until);
        // A slow disk says nothing about the link. If it hangs, the leader falls silent, and must
        // not have earned time by that.
        if self.master.is_none() && !mutant!(AliveIsAGap) {
            self.silence.skip_beat(cx.now);
        }
    }

    fn greeting(&self, core: &PeerCore, to: ServerId) -> Packet {
        let accepted_epoch = core.epochs.accepted;
        let wants_master = to != self.leader;
        let is_member = !wants_master && !core.is_standby();
        let info = LearnerInfo {
            wants_master,
            identity: is_member.then(|| Box::new(core.greeting_identity())),
            ..LearnerInfo::offer(core.my_id, core.version_for(to))
        };
        match self.observer {
            true => Packet::ObserverInfo {
                accepted_epoch,
                info,
            },
            false => Packet::FollowerInfo {
                accepted_epoch,
                info,
            },
        }
    }

    /// The server that this one learns from, for the log.
    fn upstream(&self) -> String {
        match self.master {
            Some(id) => format!("observer master {id}"),
            None => self.leader_name(),
        }
    }

    /// The leader, for the log. A site does not know its id.
    pub(super) fn leader_name(&self) -> String {
        match self.leader {
            HOME => "home".into(),
            id => format!("leader {id}"),
        }
    }

    pub(crate) fn link_down(
        &mut self,
        now: Time,
        core: &PeerCore,
        link: LinkId,
    ) -> Result<(), Leave> {
        if link != self.link || matches!(self.state, State::AwaitingRetry { .. }) {
            return Ok(());
        }
        let pause_ms = core.timing.dial_pause_ms;
        match self.state {
            State::AwaitingLink | State::AwaitingLeaderInfo { .. } if self.master.is_some() => {
                self.call_another(now, core);
                return Ok(());
            }
            State::AwaitingLink => {}
            // A proxy in front of a leader that does not listen yet accepts the connection and
            // closes it at once.
            State::AwaitingLeaderInfo { since } if now < since.after(pause_ms) => {}
            _ => {
                return Err(Leave::Look(
                    LeaveCause::Disconnected,
                    format!("lost {}", self.upstream()),
                ));
            }
        }
        let again = now.after(pause_ms);
        if self.calls_until <= again || !core.reaches(self.leader) {
            return Err(Leave::Look(
                LeaveCause::Unreachable,
                format!("can't connect to {}", self.upstream()),
            ));
        }
        self.answers_by = self.calls_until;
        self.state = State::AwaitingRetry { at: again };
        Ok(())
    }
}
