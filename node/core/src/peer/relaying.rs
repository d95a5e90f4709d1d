//! The inputs of a server that can be an observer master. Its [`Relay`] sees them beside the role.

use super::{Role, Roles};
use crate::peer::effect::{Effect, Input, Leave, LinkId};
use crate::peer::local::Context;
use crate::peer::zab::relay::Relay;
use crate::proto::quorum::Packet;

impl Roles {
    /// Like [`route`](Self::route). A learner of the leader has a relay from the moment when it
    /// serves, so that it sees all requests.
    pub(super) fn route_with_relay(
        &mut self,
        cx: &mut Context<'_>,
        input: Input,
    ) -> Result<(), Leave> {
        let wants_master = |link: LinkId| link.is_relayed() && !link.is_dialled();
        // A site takes whoever answers, so without a relay its connection goes on to the leader's
        // role.
        let is_observers = |link: LinkId| wants_master(link) || link.is_of_site();
        self.count_relayed_request(&input);
        match (&mut self.relay, input) {
            (None, Input::LinkUp(link)) if wants_master(link) => {
                cx.effects.push(Effect::CloseLink(link))
            }
            (None, input) => {
                self.route(cx, input)?;
                if let Role::Following(learner) | Role::Observing(learner) = &self.current
                    && learner.is_broadcasting()
                    && learner.relay.is_none()
                {
                    self.relay = Some(Relay::new(learner.link(), learner.feature_level));
                }
            }
            (Some(relay), Input::LinkUp(link)) if is_observers(link) => relay.link_up(cx, link),
            (Some(relay), Input::LinkDown(link)) if is_observers(link) => relay.link_down(link),
            (Some(relay), Input::SignOfLife(link)) if is_observers(link) => {
                relay.sign_of_life(cx.now, cx.local, link)
            }
            (Some(relay), Input::Packet { link, packet }) if is_observers(link) => {
                relay.packet(cx, link, packet)
            }
            (Some(relay), Input::Packet { link, packet }) if link == relay.upstream() => {
                if !relay.takes_answer(&packet, cx.effects) {
                    return self.leaders_packet(cx, link, packet);
                }
                self.sign_of_life(cx, link);
            }
            (Some(relay), Input::Batch { link, packets }) => {
                relay.note_batch(&packets);
                return self.batch(cx, link, packets);
            }
            (Some(relay), Input::Forward(forward)) => relay.ask_for_follower(forward, cx.effects),
            (Some(relay), mut input) => {
                if let Input::Touched { link, sessions, .. } = &mut input
                    && *link == relay.upstream()
                {
                    relay.add_to_report(cx.now, sessions);
                }
                return self.route(cx, input);
            }
        }
        Ok(())
    }

    /// The relay sends the requests of this server's clients, and those of its observers.
    fn count_relayed_request(&mut self, input: &Input) {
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
        let outcome = self.packet(cx, link, packet.clone());
        if let Some(relay) = &mut self.relay
            && !matches!(outcome, Err(Leave::Halt(_)))
        {
            relay.pass_on(cx, &packet);
        }
        outcome
    }
}
