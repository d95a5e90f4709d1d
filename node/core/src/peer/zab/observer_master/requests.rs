//! The requests that share the follower's connection to the leader, and the way back for their
//! answers.

use std::collections::{BTreeMap, VecDeque};

use super::ObserverMaster;
use crate::peer::core::Context;
use crate::peer::effect::{Effects, Forward, LinkId};
use crate::proto::client::OpCode;
use crate::proto::data::SessionTimeout;
use crate::proto::quorum::{Packet, Proposal, Route};
use crate::proto::txn::{Txn, TxnEntry};
use crate::zxid::SessionId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requester {
    Follower,
    Observer(LinkId),
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The syncs in flight. The leader answers them in order.
    syncs: VecDeque<Requester>,
    /// The revalidations in flight. The leader answers those of one session in order.
    revalidations: VecDeque<(SessionId, Requester)>,
    /// The server of each session's last handshake. If a client moves from observer 4 to observer
    /// 5, and they name no routes, the leader cannot tell late writes of its old connection from
    /// those of the new one. So the master drops them.
    owners: BTreeMap<SessionId, Requester>,
}

impl Requests {
    /// Notes a message on its way to the leader. Returns false for a write of a connection that its
    /// client has left.
    fn note(&mut self, requester: Requester, forward: &Forward) -> bool {
        match forward {
            Forward::Revalidate(wanted, _) => {
                self.revalidations.push_back((wanted.session, requester));
                self.owners.insert(wanted.session, requester);
            }
            Forward::Request(it) if it.op == OpCode::Sync as i32 => self.syncs.push_back(requester),
            Forward::Request(it) if it.op == OpCode::CreateSession as i32 => {
                self.owners.entry(it.session).or_insert(requester);
            }
            // The leader judges it. The server may have been with another master since the
            // handshake.
            Forward::Request(it) if it.route != Route::NONE => {}
            Forward::Request(it) => return self.may_write(requester, it.session),
        }
        true
    }

    fn may_write(&self, requester: Requester, session: SessionId) -> bool {
        let owner = self.owners.get(&session);
        owner.is_none_or(|owner| *owner == requester)
    }

    fn requester_of(&mut self, answer: &Packet) -> Option<Requester> {
        match *answer {
            Packet::Sync => self.syncs.pop_front(),
            Packet::Revalidated { session, valid } => {
                if !valid {
                    self.owners.remove(&session);
                }
                let oldest = self
                    .revalidations
                    .iter()
                    .position(|(asked, _)| *asked == session)?;
                self.revalidations
                    .remove(oldest)
                    .map(|(_, requester)| requester)
            }
            _ => None,
        }
    }
}

impl ObserverMaster {
    /// Sends the leader a message for one of the follower's own clients.
    pub(crate) fn ask_for_follower(&mut self, forward: Forward, effects: &mut Effects) {
        self.forward(
            (Requester::Follower, self.feature_level.is_extended()),
            forward,
            effects,
        );
    }

    /// True if it drops this site's writes for a session, because the client has left it.
    pub(crate) fn drops_writes(&self, link: LinkId, session: SessionId) -> bool {
        !self.requests.may_write(Requester::Observer(link), session)
    }

    /// Sends the leader a message for an observer's client.
    pub(super) fn ask(&mut self, link: LinkId, forward: Forward, effects: &mut Effects) {
        let Some(observer) = self.observers.get_mut(&link) else {
            return;
        };
        if let Some(turns) = &mut observer.turns {
            turns.waiting.push_back(forward);
            return self.take_turns(link, effects);
        }
        let sees_moves = observer.learner.feature_level.is_extended();
        self.forward((Requester::Observer(link), sees_moves), forward, effects);
    }

    /// Only a server that `sees_moves` closes the old connection by itself. Any other would wait
    /// for a dropped write forever.
    fn forward(
        &mut self,
        (requester, sees_moves): (Requester, bool),
        forward: Forward,
        effects: &mut Effects,
    ) {
        if self.requests.note(requester, &forward) || !sees_moves {
            effects.send(self.upstream, forward.into());
        }
    }

    fn take_turns(&mut self, link: LinkId, effects: &mut Effects) {
        while let Some(forward) = self
            .observers
            .get_mut(&link)
            .and_then(|it| it.turns.as_mut()?.next())
        {
            self.forward((Requester::Observer(link), false), forward, effects);
        }
    }

    /// Passes a packet from the leader to the observer whose question it answers. Returns false if
    /// it is for the follower.
    pub(crate) fn takes_answer(&mut self, packet: &Packet, effects: &mut Effects) -> bool {
        let Some(Requester::Observer(link)) = self.requests.requester_of(packet) else {
            return false;
        };
        if let Some(observer) = self.observers.get_mut(&link) {
            effects.send(link, packet.clone());
            if *packet == Packet::Sync
                && observer
                    .turns
                    .as_mut()
                    .is_some_and(|it| it.ends(Turn::Sync))
            {
                self.take_turns(link, effects);
            }
        }
        true
    }

    /// Notes packets that the follower takes in one step, while there are no observers. A session
    /// whose end is proposed can write no more, so its owner need not wait for the commit to be
    /// forgotten.
    pub(crate) fn note_batch(&mut self, packets: &[Packet]) {
        for packet in packets {
            if let Packet::Proposal(it) | Packet::Inform(it) = packet
                && let Some(session) = it.closed_session()
            {
                self.requests.owners.remove(&session);
            }
        }
    }

    /// Notes a transaction of which the observers have been informed.
    pub(super) fn committed(&mut self, cx: &mut Context<'_>, proposal: Proposal) {
        // The member halts this server if a transaction cannot be decoded.
        let Ok(header) = proposal.header() else {
            return;
        };
        let (session, turn) = (header.session, Turn::Write(header.session, header.cxid));
        let answered = self
            .observers
            .iter_mut()
            .filter_map(|(link, it)| it.turns.as_mut()?.ends(turn).then_some(*link));
        for link in answered.collect::<Vec<_>>() {
            self.take_turns(link, cx.effects);
        }
        if header.op == OpCode::CloseSession as i32 {
            self.requests.owners.remove(&session);
        } else if header.op == OpCode::CreateSession as i32
            && let Some(&Requester::Observer(link)) = self.requests.owners.get(&session)
            && let Ok(Txn::CreateSession { timeout_ms }) =
                TxnEntry::decode(proposal.data).map(|it| it.txn)
        {
            // The session has begun or moved, so the observer answers a handshake now.
            self.hear(
                cx.now,
                link,
                SessionTimeout {
                    session,
                    timeout_ms,
                },
            );
        }
    }
}

/// The requests of one of Apache's observers, which must be answered in order. Our leader keeps
/// only the order of one session's writes, and that of syncs. So only requests of one such kind are
/// in flight together.
#[derive(Debug, Default)]
pub(super) struct Turns {
    in_flight: VecDeque<Turn>,
    waiting: VecDeque<Forward>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    Write(SessionId, i32),
    Sync,
}

impl Turns {
    /// The next message, if it may go to the leader now.
    fn next(&mut self) -> Option<Forward> {
        if let Forward::Request(request) = self.waiting.front()? {
            let turn = match request.op == OpCode::Sync as i32 {
                true => Turn::Sync,
                false => Turn::Write(request.session, request.xid),
            };
            match (self.in_flight.back(), turn) {
                (None, _) | (Some(Turn::Sync), Turn::Sync) => {}
                (Some(Turn::Write(before, _)), Turn::Write(session, _)) if *before == session => {}
                _ => return None,
            }
            self.in_flight.push_back(turn);
        }
        self.waiting.pop_front()
    }

    /// Notes an answer. Returns true if the oldest request has waited for it.
    fn ends(&mut self, answered: Turn) -> bool {
        self.in_flight.pop_front_if(|it| *it == answered).is_some()
    }
}
