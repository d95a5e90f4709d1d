//! A site's calls to its home, in place of an election. It counts as looking until a call is
//! answered, so that read-only clients stay for as long as the link is down.

use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, HOME, LinkId};
use crate::proto::quorum::{LearnerInfo, Packet};
use crate::zxid::{Epoch, Time, Zxid};

#[derive(Debug)]
pub(crate) struct Call {
    /// The connection of the present attempt; `None` between two.
    link: Option<LinkId>,
    has_greeted: bool,
    /// When that attempt is given up, or the next one begins.
    due: Time,
}

impl Call {
    pub(crate) fn new(now: Time, core: &PeerCore) -> Self {
        // The first call after a loss is made at once, because clients wait only two seconds.
        let pause_ms = match core.elections.setbacks {
            0 => 0,
            // Each call may reach another voter, so the pauses stay short.
            more => (core.timing)
                .doubled(core.timing.dial_pause_ms, more - 1)
                .min(core.timing.ask_max_ms),
        };
        let refused_until = core.elections.refused.map_or(now, |(_, until)| until);
        Self {
            link: None,
            has_greeted: false,
            due: now.after(pause_ms).max(refused_until),
        }
    }

    pub(crate) fn next_deadline(&self) -> Time {
        self.due
    }

    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, new_link: LinkId) {
        if cx.now < self.due {
            return;
        }
        if self.link.is_some() {
            return self.give_up(cx);
        }
        self.link = Some(new_link);
        // One share for the connection with its handshake, and one for the answer.
        self.due = cx.now.after(2 * cx.core.timing.connect_ms);
        cx.effects.push(Effect::Dial {
            leader: HOME,
            link: new_link,
        });
    }

    pub(crate) fn link_up(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if self.link != Some(link) {
            return cx.effects.push(Effect::CloseLink(link));
        }
        if std::mem::replace(&mut self.has_greeted, true) {
            return;
        }
        // With its real epoch, a home that has lost data would close the connection, and this
        // server could not say why.
        let greeting = Packet::ObserverInfo {
            accepted_epoch: Epoch(0),
            info: LearnerInfo::offer(cx.core.my_id, Zxid::ZERO),
        };
        cx.effects.send(link, greeting);
    }

    pub(crate) fn link_down(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if self.link == Some(link) {
            self.give_up(cx);
        }
    }

    /// True if this is the answer of a home that the server can follow.
    pub(crate) fn is_answer(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: &Packet,
    ) -> bool {
        match packet {
            Packet::LeaderInfo { epoch, .. } if self.link == Some(link) => {
                let is_older = *epoch < cx.core.epochs.current;
                if is_older {
                    cx.core.explain_older_source(HOME, *epoch, cx.effects);
                    self.give_up(cx);
                }
                !is_older
            }
            _ => false,
        }
    }

    pub(crate) fn close(&self, cx: &mut Context<'_>) {
        cx.effects.extend(self.link.map(Effect::CloseLink));
    }

    fn give_up(&mut self, cx: &mut Context<'_>) {
        self.close(cx);
        cx.core.elections.setbacks = cx.core.elections.setbacks.saturating_add(1);
        *self = Self::new(cx.now, cx.core);
    }
}
