//! The inputs of a server that can be an observer master. Its [`ObserverMaster`] sees them beside
//! the role.

use super::{Role, Roles};
use crate::peer::core::Context;
use crate::peer::effect::{Effect, Input, Leave, LinkId};
use crate::peer::zab::observer_master::ObserverMaster;
use crate::proto::quorum::Packet;

impl Roles {
    /// Like [`route`](Self::route). A learner of the leader has an observer master from the moment
    /// when it serves, so that it sees all requests.
    pub(super) fn route_as_master(
        &mut self,
        cx: &mut Context<'_>,
        input: Input,
    ) -> Result<(), Leave> {
        let wants_master = |link: LinkId| link.is_via_master() && !link.is_dialled();
        // A site takes whoever answers, so without an observer master its connection goes on to the
        // leader's role.
        let is_observers = |link: LinkId| wants_master(link) || link.is_of_site();
        self.count_own_request(&input);
        match (&mut self.observer_master, input) {
            (None, Input::LinkUp(link)) if wants_master(link) => {
                cx.effects.push(Effect::CloseLink(link))
            }
            (None, input) => {
                self.route(cx, input)?;
                if let Role::Following(learner) | Role::Observing(learner) = &self.current
                    && learner.is_broadcasting()
                    && learner.master.is_none()
                {
                    self.observer_master =
                        Some(ObserverMaster::new(learner.link(), learner.feature_level));
                }
            }
            (Some(master), Input::LinkUp(link)) if is_observers(link) => master.link_up(cx, link),
            (Some(master), Input::LinkDown(link)) if is_observers(link) => master.link_down(link),
            (Some(master), Input::SignOfLife(link)) if is_observers(link) => {
                master.sign_of_life(cx.now, cx.core, link)
            }
            (Some(master), Input::Packet { link, packet }) if is_observers(link) => {
                master.packet(cx, link, packet)
            }
            (Some(master), Input::Packet { link, packet }) if link == master.upstream() => {
                if !master.takes_answer(&packet, cx.effects) {
                    return self.leaders_packet(cx, link, packet);
                }
                self.sign_of_life(cx, link);
            }
            (Some(master), Input::Batch { link, packets }) => {
                master.note_batch(&packets);
                return self.batch(cx, link, packets);
            }
            (Some(master), Input::Forward(forward)) => master.ask_for_follower(forward, cx.effects),
            (Some(master), mut input) => {
                if let Input::Touched { link, sessions, .. } = &mut input
                    && *link == master.upstream()
                {
                    master.add_to_report(cx.now, sessions);
                }
                return self.route(cx, input);
            }
        }
        Ok(())
    }

    /// The master sends the requests of this server's clients, and those of its observers.
    fn count_own_request(&mut self, input: &Input) {
        let bytes = match input {
            Input::Forward(forward) => forward.bytes(),
            Input::Packet {
                packet: Packet::Request(request),
                ..
            } => request.body.len(),
            _ => return,
        };
        if let Role::Following(learner) = &mut self.current {
            learner.count_request(bytes);
        }
    }

    /// The observers also get a packet that ends the role, such as a handover notice.
    fn leaders_packet(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: Packet,
    ) -> Result<(), Leave> {
        let applied = cx.core.history.applied();
        let is_news = !matches!(packet, Packet::Commit(zxid) if zxid <= applied);
        let outcome = self.packet(cx, link, packet.clone());
        if let Some(master) = &mut self.observer_master
            && (is_news || mutant!(ObserversHearCommitsTwice))
            && !matches!(outcome, Err(Leave::Halt(_)))
        {
            master.pass_on(cx, &packet);
        }
        outcome
    }
}
