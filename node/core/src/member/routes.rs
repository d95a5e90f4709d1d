//! Lets a learner keep its clients when it comes back to the same leader, as an observer does that
//! changes its master.
//!
//! Suppose observer 4 has sent a write through master 1, and goes on with master 2. It must not
//! send that write again while master 1 may still deliver it. After an election, the new epoch
//! rules that out ([`leaderless`](super::leaderless)). Within an epoch, a fence does:
//!
//! ```text
//!   observer 4 ──write, route 1──► master 1 ┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄► leader: dropped if it comes late
//!              ──fence, route 2──► master 2 ───────────────────► leader
//!              ◄── all that the leader has taken from route 1, then the answer ──
//! ```
//!
//! The fence is a `sync` without a session. With its answer, each request is either applied or lost
//! for good. It also moves the learner's sessions to the new route, without a transaction for any
//! of them.

use std::collections::BTreeMap;

use super::prep::WriteRequest;
use super::{Context, Member};
use crate::peer::effect::{LinkId, Terms};
use crate::proto::client::Request;
use crate::proto::election::PeerState;
use crate::proto::quorum::Route;
use crate::zxid::{SessionId, Time};

/// How long a leader remembers a fence, in ms. No connection holds up a packet for that long.
const FENCE_KEPT_MS: u64 = 3_600_000;

/// The session in a fence. No client has it.
pub(super) const FENCE: SessionId = SessionId(0);

/// On the leader: the last fence of each process and its time, by [`Route::origin`].
#[derive(Debug, Default)]
pub(super) struct Fences(BTreeMap<Route, (Route, Time)>);

impl Fences {
    /// True if the learner has gone on to a later route.
    #[inline]
    pub(super) fn is_abandoned(&self, route: Route) -> bool {
        let fence = self.0.get(&route.origin());
        fence.is_some_and(|(last, _)| route.precedes(*last))
    }

    fn add(&mut self, now: Time, route: Route) {
        self.0.retain(|_, (_, at)| now < at.after(FENCE_KEPT_MS));
        self.0.insert(route.origin(), (route, now));
    }
}

impl Member {
    /// The peer is in sync. Serves once the history is applied, and the fence is answered if one is
    /// needed.
    pub(super) fn begin_route(&mut self, cx: &mut Context<'_>, terms: Terms) {
        self.route = self.route.next();
        if !self.returns_to_leader() || mutant!(ResentWithoutFence) {
            return self.settle(cx, terms);
        }
        self.service.wait_for_fence();
        // The first report must name the clients that have stayed, and may be due before the
        // answer.
        self.touch_connected(cx.clock.now);
        let path = "/".into();
        self.forward(cx, WriteRequest::own(FENCE, 0, &Request::Sync { path }));
    }

    /// True if it has lost this very leader, and has a route both then and now.
    pub(super) fn returns_to_leader(&self) -> bool {
        self.service.lost_epoch() == Some(self.peer.current_epoch())
            && self.service.period().has_route
            && self.may_name_route()
    }

    /// A site may not: with the route of one of home's servers, it could fence that one off.
    pub(super) fn may_name_route(&self) -> bool {
        self.peer.state() != PeerState::Leading
            && !self.peer.learns_from_apache()
            && !self.peer.is_site()
    }

    /// The route to name in a request.
    pub(super) fn route(&self) -> Route {
        match self.service.period().has_route {
            true => self.route,
            false => Route::NONE,
        }
    }

    /// On the leader: a fence has arrived. It is answered like any sync, even if it is outdated.
    pub(super) fn take_fence(&mut self, now: Time, link: LinkId, route: Route) {
        let now = self.session_time(now);
        if let Some(leading) = self.service.leading()
            && route != Route::NONE
            && !leading.fences.is_abandoned(route)
        {
            leading.fences.add(now, route);
            leading.sessions.reroute(link, route);
        }
    }
}
