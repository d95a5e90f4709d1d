//! The members of an ensemble, and who leads them.
//!
//! Most questions about one member ask for the leader, which takes a look at all. With two hundred
//! members, a pass would do that thousands of times. So the answer is kept until somebody takes the
//! members to change them.

use std::collections::{BTreeMap, btree_map};
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::OnceLock;

use super::{Member, State, epoch};
use crate::membership::ServerId;

/// The members by their ids. It is used like the map itself.
#[derive(Clone, Default)]
pub struct MemberMap {
    all: BTreeMap<ServerId, Member>,
    leadership: OnceLock<Leadership>,
}

#[derive(Clone, Copy)]
pub(super) struct Leadership {
    /// See [`Observed::leader`](super::Observed::leader).
    pub(super) leader: Option<ServerId>,
    /// The epoch of a deposed leader that has not noticed yet.
    pub(super) deposed: Option<u64>,
}

impl MemberMap {
    pub(super) fn leadership(&self) -> Leadership {
        *self.leadership.get_or_init(|| {
            let leader = self.find_leader();
            let others = self
                .in_state(State::Leader)
                .filter(|(id, _)| leader != Some(*id));
            let deposed = others.map(|(_, member)| epoch(member.zxid())).max();
            Leadership { leader, deposed }
        })
    }

    fn find_leader(&self) -> Option<ServerId> {
        let serving = self.all.values().filter(|member| member.serves());
        let newest = serving.map(Member::epoch).max()?;
        self.in_state(State::Leader)
            .find(|(_, member)| epoch(member.zxid()) == newest)
            .filter(|(_, leader)| !self.has_reconfigured(leader))
            .map(|(id, _)| id)
    }

    /// True if a follower has a newer membership than the leader reported. Only versions of the
    /// leader's epoch count, since others may be left from before a restore.
    fn has_reconfigured(&self, leader: &Member) -> bool {
        let version = |member: &Member| member.answer.as_ref()?.config_version;
        let followers = self.in_state(State::Follower);
        let mut versions = followers.filter_map(|(_, it)| version(it));
        version(leader)
            .is_some_and(|own| versions.any(|it| it > own && epoch(it) == leader.epoch()))
    }

    fn in_state(&self, state: State) -> impl Iterator<Item = (ServerId, &Member)> {
        let all = self.all.iter().map(|(id, member)| (*id, member));
        all.filter(move |(_, member)| member.state() == Some(state))
    }
}

impl Deref for MemberMap {
    type Target = BTreeMap<ServerId, Member>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl DerefMut for MemberMap {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.leadership.take();
        &mut self.all
    }
}

impl<'a> IntoIterator for &'a MemberMap {
    type Item = (&'a ServerId, &'a Member);
    type IntoIter = btree_map::Iter<'a, ServerId, Member>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a> IntoIterator for &'a mut MemberMap {
    type Item = (&'a ServerId, &'a mut Member);
    type IntoIter = btree_map::IterMut<'a, ServerId, Member>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl PartialEq for MemberMap {
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl fmt::Debug for MemberMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.all.fmt(f)
    }
}
