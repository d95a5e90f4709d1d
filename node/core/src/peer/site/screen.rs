//! Keeps a site from being more than an observer. What passes here is treated like the input of any
//! other observer.

use super::may_request;
use crate::peer::cause::DropCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Input, LinkId};
use crate::proto::quorum::{Packet, Route};

/// The input as the role is to get it, if at all.
#[inline]
pub(crate) fn screen(cx: &mut Context<'_>, is_serving: bool, input: Input) -> Option<Input> {
    match input {
        // A new leader counts the promises of some observers.
        Input::LinkUp(link) if link.is_of_site() && !is_serving => {
            cx.effects.push(Effect::CloseLink(link));
            None
        }
        Input::Packet { link, packet } if link.is_of_site() && !mutant!(SitesAreTrusted) => {
            of_site(cx, link, packet)
        }
        input => Some(input),
    }
}

fn of_site(cx: &mut Context<'_>, link: LinkId, packet: Packet) -> Option<Input> {
    // Its digests and its memory limit must decide nothing at home.
    if matches!(packet, Packet::Health(_)) {
        return None;
    }
    if !oversteps(cx.core, &packet) {
        return Some(Input::Packet { link, packet });
    }
    let learner = match packet {
        Packet::FollowerInfo { info, .. } | Packet::ObserverInfo { info, .. } => Some(info.id),
        _ => None,
    };
    let cause = DropCause::SiteOversteps;
    cx.effects.push(Effect::Dropped { learner, cause });
    cx.effects.push(Effect::CloseLink(link));
    Some(Input::LinkDown(link))
}

fn oversteps(core: &PeerCore, packet: &Packet) -> bool {
    match packet {
        Packet::FollowerInfo { .. } | Packet::Identity(_) => true,
        // Otherwise it would take the place of that member's connection.
        Packet::ObserverInfo { info, .. } => [core.configs.committed(), core.configs.last_seen()]
            .iter()
            .any(|it| it.member(info.id).is_some()),
        Packet::Request(request) => !may_request(request),
        Packet::Revalidate(_, route) => *route != Route::NONE,
        _ => false,
    }
}
