//! A site is a standby that knows one address of its source, its home, and takes no part in
//! elections. Whichever voter answers there serves it: a follower as an observer master, the leader
//! as it serves any observer.
//!
//! ```text
//!   site ──call──► one address ──► any voter that serves ──screen──► its master, or its learners
//! ```
//!
//! `call` is the site's side. `screen` is home's, and relies on nothing that the site says.

pub(super) mod call;
pub(super) mod screen;

use bytes::Bytes;

use crate::peer::effect::LinkId;
use crate::proto::CONFIG_NODE;
use crate::proto::client::{OpCode, Request};
use crate::proto::quorum::{ForwardedRequest, Route};
use crate::zxid::Time;

impl LinkId {
    /// The time until which an overdue session is kept because this learner's reports are late.
    ///
    /// A site can lag for minutes, and home's own clients may wait for that session's lock. Half a
    /// timeout is enough: the site lets a client go when its lease is two thirds of a timeout old,
    /// and clients are heard every third.
    pub(crate) fn report_deadline(self, due: Time, timeout_ms: i32) -> Time {
        match self.is_of_site() && !mutant!(LagKeepsLocks) {
            true => due.after(u64::try_from(timeout_ms).unwrap_or(0) / 2),
            false => Time(u64::MAX),
        }
    }
}

/// True if home takes this request from a site. With a route, a site could pass for one of home's
/// servers.
pub(crate) fn may_request(request: &ForwardedRequest) -> bool {
    request.route == Route::NONE && !changes_membership(request.op, &request.body)
}

/// True if a request could change the membership. That includes the node with its text, which a
/// server reads when it starts.
pub(crate) fn changes_membership(op: i32, body: &Bytes) -> bool {
    match OpCode::from_number(op) {
        Some(OpCode::Reconfig) => true,
        Some(op @ (OpCode::SetData | OpCode::SetAcl | OpCode::Restore | OpCode::Multi)) => {
            Request::decode(op, body.clone()).is_ok_and(|it| writes_config(&it))
        }
        _ => false,
    }
}

fn writes_config(request: &Request) -> bool {
    match request {
        Request::Multi(all) => all.iter().any(writes_config),
        Request::SetData { path, .. }
        | Request::SetAcl { path, .. }
        | Request::Restore { path, .. } => path == CONFIG_NODE,
        _ => false,
    }
}
