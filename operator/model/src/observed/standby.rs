//! The facts about a standby and its source, and the lines of `zoo.cfg` that make a member part of
//! one.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::{LAG_MAX, Observed, State};
use crate::crd::standby::{FollowSpec, FollowStatus, first_id, source};
use crate::membership::{Membership, Role, SERVER_ID_MAX, Server, ServerId};

/// An ensemble that follows another one, or once did.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Follow {
    /// The record, with the observations of this pass.
    pub record: FollowStatus,
    /// The last transaction of the source's leader, if that has answered in this pass.
    pub leader_zxid: Option<u64>,
    /// The members whose `zoo.cfg` is that of a standby.
    pub unpromoted: Vec<ServerId>,
}

/// The data of a member that runs as a standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The end of what it has on disk.
    pub zxid: u64,
    /// True if its history is known to be complete, so that it could vote.
    pub is_confirmed: bool,
}

impl Follow {
    pub(crate) fn of(record: FollowStatus) -> Self {
        Self {
            record,
            ..Self::default()
        }
    }

    /// The text by which a member's volume remembers this state.
    pub fn mark(&self) -> &str {
        self.promoted_at().unwrap_or(FOLLOWING)
    }

    fn promoted_at(&self) -> Option<&str> {
        self.record
            .zxid
            .as_deref()
            .filter(|_| !self.record.is_standby())
    }
}

impl Observed {
    /// The state of a standby; `None` after its promotion, and for any other ensemble.
    pub fn standby(&self) -> Option<&Follow> {
        self.follow.as_ref().filter(|it| it.record.is_standby())
    }

    /// True if the manifest says to follow, but this is no standby. A promotion excuses that,
    /// unless the manifest names a source anew.
    pub(crate) fn must_not_lead(&self, spec: Option<&FollowSpec>) -> bool {
        // A former home may get the manifest of its promoted site, and was not promoted itself.
        let may_be_promoted = |it: &FollowSpec| self.follow.is_some() || it.secret_name.is_none();
        let Some(spec) = spec.filter(|it| it.promote_at.is_none() || !may_be_promoted(it)) else {
            return false;
        };
        self.follow.as_ref().is_none_or(|Follow { record, .. }| {
            let is_other = record.secret_name.is_some() && record.secret_name != spec.secret_name;
            !record.is_standby() && (record.detached || is_other)
        })
    }

    /// The server ids that new members may have. Home refuses a site's member with any other.
    pub(crate) fn ids_for_members(&self, spec: Option<&FollowSpec>) -> RangeInclusive<u32> {
        let of_site = self.home().and_then(|it| zoo::site::ids(&it.ids));
        match (of_site, self.standby()) {
            (Some(ids), _) => u32::from(*ids.start())..=u32::from(*ids.end()),
            (None, Some(it)) => first_id(spec, &source(&it.record.servers))..=SERVER_ID_MAX,
            (None, None) => 1..=SERVER_ID_MAX,
        }
    }

    /// The committed membership, or the one that a standby would start with.
    pub(crate) fn in_force(&self) -> Option<&Membership> {
        self.committed
            .as_ref()
            .or(self.standby().and(self.initial.as_ref()))
    }

    /// The servers for the `zoo.cfg` of a standby's member: the source's voters, and itself as an
    /// observer.
    pub fn standby_list(&self, id: ServerId) -> Option<Membership> {
        let mut list = source(&self.standby()?.record.servers);
        let (role, address) = (Role::Observer, self.members.get(&id)?.address.clone());
        list.servers.insert(id, Server { role, address });
        Some(list)
    }

    /// Applies a standby's rules to the makings of a member's `zoo.cfg`. Returns the role to write,
    /// and the servers that it must list in place of the membership.
    pub fn as_standby(
        &self,
        id: ServerId,
        role: Role,
        keys: &mut BTreeMap<String, String>,
    ) -> (Role, Option<Membership>) {
        self.add_standby_keys(keys);
        (
            self.standby().map_or(role, |_| Role::Observer),
            self.standby_list(id),
        )
    }

    /// Adds the keys of a standby, or of a promoted one. They are no part of a template, so a
    /// promotion restarts nobody.
    pub fn add_standby_keys(&self, keys: &mut BTreeMap<String, String>) {
        // A recovery may go back to before the promotion.
        let follow = self
            .follow
            .as_ref()
            .filter(|_| self.recovery.record.is_none());
        let pair = follow.map(|it| it.promoted_at().map_or(STANDBY, |zxid| (PROMOTE_AT, zxid)));
        keys.extend(pair.map(|(key, value)| (key.into(), value.into())));
    }

    /// The last transactions of those future voters that could vote.
    pub(crate) fn positions(&self) -> impl Iterator<Item = u64> {
        let voters = self.initial.iter().flat_map(Membership::voters);
        voters
            .filter(|id| self.keeps_data(*id))
            .filter_map(|id| self.position(id))
    }

    /// The newest transaction that any member has, and that member. Among equals it is a voter.
    pub(crate) fn best_copy(&self) -> Option<(u64, ServerId)> {
        let ids = self.members.keys().filter(|id| self.keeps_data(**id));
        let copies = ids.filter_map(|id| Some((self.position(*id)?, *id)));
        copies.max_by_key(|(zxid, id)| (*zxid, self.votes(*id)))
    }

    /// The last transaction of a standby's member, if it has a complete history.
    pub(crate) fn position(&self, id: ServerId) -> Option<u64> {
        let position = self.members.get(&id)?.answer.as_ref()?.standby?;
        (position.is_confirmed && position.zxid > 0).then_some(position.zxid)
    }

    /// True if a standby's member serves, keeps up as far as is known, and could be promoted.
    pub(super) fn keeps_up(&self, id: ServerId) -> bool {
        let answer = self.members.get(&id).and_then(|it| it.answer.as_ref());
        answer.is_some_and(|it| it.state == State::Observer && !it.disk_blocked)
            && self.position(id).is_some()
            && self.lag(id).is_none_or(|lag| lag <= LAG_MAX)
    }
}

/// The [mark](Follow::mark) that a `zoo.cfg` shows.
pub fn mark_in(zoo_cfg: &str) -> Option<&str> {
    zoo_cfg
        .lines()
        .find_map(|line| match line.split_once('=')? {
            STANDBY => Some(FOLLOWING),
            (PROMOTE_AT, zxid) => Some(zxid),
            _ => None,
        })
}

/// True if a `zoo.cfg` makes its member follow the source.
pub fn is_standby_file(zoo_cfg: &str) -> bool {
    mark_in(zoo_cfg) == Some(FOLLOWING)
}

/// The [mark](Follow::mark) of a standby that is not promoted.
pub const FOLLOWING: &str = "following";
const STANDBY: (&str, &str) = ("standby", "true");
const PROMOTE_AT: &str = "standby.promoteAt";
