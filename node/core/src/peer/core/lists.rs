//! Lets servers work together that differ in `reconfigEnabled` (docs/internals/protocol.md §6.2).
//!
//! With that key, the first leader gives the list of servers a version. Without it, the version
//! stays as it is. A leader refuses a learner with a later version than its own, because the voters
//! may have changed. But each vote carries its sender's list, and so shows if they have.

use crate::peer::core::PeerCore;
use crate::peer::effect::Effects;
use crate::proto::election::{Notification, PeerState};
use crate::proto::quorum::LearnerInfo;
use crate::quorum::config::QuorumConfig;
use crate::zxid::{ServerId, Zxid};

/// The list in another server's last vote.
#[derive(Debug, Default)]
pub(crate) struct List {
    text: String,
    /// How often it has looked for a leader with a list without a version, although this server's
    /// has one.
    ignored: u64,
}

impl PeerCore {
    pub(crate) fn note_list(&mut self, from: ServerId, n: &Notification) {
        let list = self.elections.lists.entry(from).or_default();
        if list.text != n.config {
            *list = List {
                text: n.config.clone(),
                ignored: 0,
            };
        }
        let is_older =
            n.config.ends_with("version=0") && self.configs.committed().version != Zxid::ZERO;
        list.ignored += u64::from(is_older && n.state == PeerState::Looking);
    }

    /// The list of another server, if it has the same quorums as the committed one.
    fn like_list_of(&self, id: ServerId) -> Option<QuorumConfig> {
        let theirs = QuorumConfig::parse(&self.elections.lists.get(&id)?.text).ok()?;
        theirs
            .same_quorums(self.configs.committed())
            .then_some(theirs)
    }

    /// The committed version, as it counts towards another server. The first version names no
    /// reconfiguration, so it is left out for a server that has the same list without it.
    pub(crate) fn version_for(&self, other: ServerId) -> Zxid {
        let version = self.configs.committed().version;
        match self.like_list_of(other) {
            Some(theirs) if theirs.version == Zxid::ZERO && version.counter() == 0 => Zxid::ZERO,
            _ => version,
        }
    }

    /// The list that a learner keeps, because it has a later version which this server will never
    /// take.
    pub(crate) fn later_list_of(&self, learner: ServerId) -> Option<QuorumConfig> {
        let is_later = |it: &QuorumConfig| it.version > self.configs.committed().version;
        self.like_list_of(learner)
            .filter(|it| !self.reconfig_enabled && is_later(it))
    }

    /// True if a learner may know of other voters than this server does. Logs that if it will stay
    /// so.
    pub(crate) fn is_behind_list_of(
        &mut self,
        learner: &LearnerInfo,
        effects: &mut Effects,
    ) -> bool {
        let (id, version) = (learner.id, learner.config_version);
        let is_behind = version > self.configs.committed().version
            && self
                .later_list_of(id)
                .is_none_or(|it| it.version != version);
        if is_behind && !self.reconfig_enabled {
            let line = format!(
                "refused server {id}: its membership {version} is newer than this server's list, and may have other voters. Set reconfigEnabled=true here"
            );
            self.warn(id, line, effects);
        }
        is_behind
    }

    /// The list for a vote to this server: its own, if it ignores ours. Without `reconfigEnabled`,
    /// Apache's server begins its election again whenever it sees a later version.
    ///
    /// After a reconfiguration, only a server that has a leader does that. It also offers its list
    /// again now and then, in case that was only lost.
    pub(super) fn list_for(&self, to: ServerId, state: PeerState) -> &str {
        let is_unwanted = |list: &&List| {
            list.ignored > OFFERS
                && (self.version_for(to) == Zxid::ZERO
                    || state != PeerState::Looking && !list.ignored.is_multiple_of(OFFER_EVERY))
        };
        self.elections
            .lists
            .get(&to)
            .filter(is_unwanted)
            .map_or(self.configs.text(), |it| &it.text)
    }
}

/// The number of votes after which a server counts as ignoring this server's list.
const OFFERS: u64 = 2;
/// The number of votes between later offers.
const OFFER_EVERY: u64 = 32;
