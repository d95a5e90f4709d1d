//! The configurations of an ensemble that are in force at the same time.
//!
//! A reconfiguration is a normal transaction of the history. A server that has it, but does not
//! know yet if it is committed, cannot tell which of the two configurations the others use. So
//! every decision needs a quorum of both. There is no way to ask only one of them.
//!
//! ```text
//!   committed {1,2,3}   proposed {3,4,5}      {1,2}: no      {1,2,4,5}: yes
//! ```

use std::sync::Arc;

use super::config::QuorumConfig;
use crate::zxid::{ServerId, Zxid};

/// True if the servers for which `has` holds are a quorum of each of these configurations.
pub fn is_quorum<'a>(
    configs: impl IntoIterator<Item = &'a QuorumConfig>,
    has: impl Fn(ServerId) -> bool,
) -> bool {
    configs.into_iter().all(|config| config.is_quorum(&has))
}

/// The committed configuration, and a newer one that the history may contain.
#[derive(Clone, Debug)]
pub struct Configs {
    committed: Arc<QuorumConfig>,
    /// Its text, which goes with every vote.
    text: String,
    /// A newer one, not known to be committed.
    proposed: Option<Arc<QuorumConfig>>,
    /// The version that was committed before a restart, as long as a list without a version stands
    /// in for it.
    recalled: Zxid,
}

impl Configs {
    /// Starts with the configuration from a server's files, before its history is known.
    pub(crate) fn new(committed: QuorumConfig) -> Self {
        Self {
            text: committed.to_string(),
            committed: Arc::new(committed),
            proposed: None,
            recalled: Zxid::ZERO,
        }
    }

    /// Notes the version that was committed before a restart.
    pub(crate) fn recall(&mut self, version: Zxid) {
        self.recalled = version;
    }

    /// True if another server's committed configuration of this version replaces this server's.
    pub(crate) fn yields_to(&self, version: Zxid) -> bool {
        version > self.committed.version && version >= self.recalled
    }

    /// The committed configuration.
    pub(crate) fn committed(&self) -> &Arc<QuorumConfig> {
        &self.committed
    }

    /// The text of the committed configuration.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// The proposed configuration, if there is one.
    pub(crate) fn proposed(&self) -> Option<&Arc<QuorumConfig>> {
        self.proposed.as_ref()
    }

    /// The newest configuration ("last seen").
    pub(crate) fn last_seen(&self) -> &Arc<QuorumConfig> {
        self.proposed.as_ref().unwrap_or(&self.committed)
    }

    fn all(&self) -> impl Iterator<Item = &QuorumConfig> {
        let all = [Some(&self.committed), self.proposed.as_ref()];
        all.into_iter().flatten().map(|config| &**config)
    }

    /// True if the servers for which `has` holds are a quorum of every configuration in force.
    pub fn is_quorum(&self, has: impl Fn(ServerId) -> bool) -> bool {
        is_quorum(self.all(), has)
    }

    /// True if enough servers follow a leader for this server to join it: a quorum of either
    /// configuration. This decides nothing, because a leader checks its own quorums. It may not
    /// even know of a configuration that this server has seen.
    pub(crate) fn has_followers(&self, follows: impl Fn(ServerId) -> bool) -> bool {
        self.all().any(|config| config.is_quorum(&follows))
    }

    /// True if a server votes in one of them.
    pub(crate) fn is_voter(&self, id: ServerId) -> bool {
        self.all().any(|config| config.is_voter(id))
    }

    /// The voters of all configurations in force.
    pub(crate) fn voters(&self) -> Vec<ServerId> {
        let mut voters: Vec<ServerId> = self.all().flat_map(QuorumConfig::voters).collect();
        voters.sort_unstable();
        voters.dedup();
        voters
    }

    /// Notes a newer configuration in the history.
    pub(crate) fn propose(&mut self, config: Arc<QuorumConfig>) {
        self.proposed = Some(config);
    }

    /// Takes the last configuration of a history that replaces this server's own. A configuration
    /// newer than `end` is not in that history.
    pub(crate) fn replace(&mut self, config: Option<QuorumConfig>, end: Zxid) {
        let counts = |version| self.committed.version < version && version <= end;
        let config = config.filter(|config| counts(config.version));
        self.proposed = config.map(Arc::new);
    }

    /// Drops the proposed configuration if it is newer than `zxid`, where the history now ends.
    /// Returns true if it was dropped.
    pub(crate) fn cut(&mut self, zxid: Zxid) -> bool {
        let gone = self.proposed.take_if(|config| config.version > zxid);
        gone.is_some()
    }

    /// Commits a configuration, and with it any that was proposed before.
    pub(crate) fn commit(&mut self, config: Arc<QuorumConfig>) {
        self.proposed.take_if(|next| next.version <= config.version);
        self.text = config.to_string();
        self.committed = config;
        self.recalled = Zxid::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(voters: &[i64], version: i64) -> QuorumConfig {
        let line = |id: &i64| format!("server.{id}=s{id}:1:2:participant\n");
        let text: String = voters.iter().map(line).collect();
        QuorumConfig::parse(&format!("{text}version={version:x}")).unwrap()
    }

    fn among(ids: &[i64]) -> impl Fn(ServerId) -> bool {
        |id| ids.contains(&id.0)
    }

    #[test]
    fn a_quorum_is_one_of_both() {
        let mut configs = Configs::new(config(&[1, 2, 3], 1));
        configs.replace(Some(config(&[3, 4, 5], 7)), Zxid(7));
        assert!(!configs.is_quorum(among(&[1, 2])));
        assert!(!configs.is_quorum(among(&[4, 5])));
        assert!(configs.is_quorum(among(&[1, 3, 4])));
        assert!(configs.has_followers(among(&[4, 5])));
        configs.commit(configs.last_seen().clone());
        assert!(configs.is_quorum(among(&[4, 5])) && !configs.is_quorum(among(&[1, 2])));
    }

    #[test]
    fn a_configuration_goes_with_the_history_that_held_it() {
        let mut configs = Configs::new(config(&[1, 2, 3], 5));
        for (version, end) in [(4, 9), (7, 6)] {
            configs.replace(Some(config(&[1, 2], version)), Zxid(end));
            assert!(
                configs.proposed().is_none(),
                "an older one, and one that its log lacks"
            );
        }
        configs.propose(config(&[1, 2], 7).into());
        assert!(!configs.cut(Zxid(7)) && configs.cut(Zxid(6)));
        configs.propose(config(&[1, 2], 8).into());
        configs.replace(None, Zxid(9));
        assert_eq!(configs.last_seen().version, Zxid(5));
    }
}
