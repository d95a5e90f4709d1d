//! The way of a learner's requests to the leader (docs/internals/protocol.md §4.13).

use crate::zxid::{SessionId, Zxid};

/// Names a learner's process in its upper 48 bits, and counts in the lower 16 how often that has
/// begun to serve. So the leader knows who has sent a request, and over which of its connections,
/// even through an observer master.
///
/// It travels in the zxid of REQUEST and REVALIDATE, where Apache's servers put -1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Route(i64);

impl Route {
    /// The route of a learner that names none.
    pub const NONE: Self = Self(-1);

    /// The first route of the process that makes this session id. The id has the server and the
    /// time of its start in the same bits.
    #[must_use]
    pub fn first(session: SessionId) -> Self {
        Self(session.0).origin()
    }

    /// The same value for all routes of one process.
    #[must_use]
    pub fn origin(self) -> Self {
        Self(self.0 & !i64::from(u16::MAX))
    }

    /// The process's next route.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.origin().0 | i64::from(self.count().wrapping_add(1)))
    }

    /// True if the same process has used this one before `other`. The count wraps around, long
    /// after the last packet of an old route has arrived.
    #[must_use]
    pub fn precedes(self, other: Self) -> bool {
        let ahead = other.count().wrapping_sub(self.count()).cast_signed();
        self.origin() == other.origin() && ahead > 0
    }

    pub(super) fn from_wire(field: Zxid) -> Self {
        Self(field.0)
    }

    pub(super) fn to_wire(self) -> Zxid {
        Zxid(self.0)
    }

    fn count(self) -> u16 {
        self.0 as u16
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_route_precedes_the_next_one_of_its_process_only() {
        let other = Route::first(SessionId(5 << 56 | 7 << 16)).next();
        let mut route = Route::first(SessionId(4 << 56 | 7 << 16 | 99));
        for _ in 0..70_000 {
            let next = route.next();
            assert!(route.precedes(next) && !next.precedes(route) && !route.precedes(route));
            assert!(!route.precedes(other));
            route = next;
        }
    }
}
