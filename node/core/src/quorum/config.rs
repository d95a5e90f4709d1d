//! The configuration of an ensemble: its servers, their roles, what counts as a quorum
//! (docs/internals/protocol.md §6.1).
//!
//! Clients see the text form in `/zookeeper/config`, and servers send it to each other. It is
//! printed as it was read.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use zoo::server_list::{Line, Member, Role};

use super::verifier::{self, Hierarchy};
use crate::zxid::{ServerId, Zxid};

/// An error in the text of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} of the configuration: {problem}")]
pub struct ConfigError {
    /// The line number, from 1.
    pub line: usize,
    /// The problem.
    pub problem: String,
}

/// The servers of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumConfig {
    /// The zxid of the reconfiguration that created it; 0 if it comes only from the files.
    pub version: Zxid,
    members: Arc<BTreeMap<ServerId, Member>>,
    hierarchy: Option<Hierarchy>,
}

impl QuorumConfig {
    /// A configuration of these servers in which any majority is a quorum.
    #[must_use]
    pub fn new(members: BTreeMap<ServerId, Member>, version: Zxid) -> Self {
        Self {
            version,
            members: Arc::new(members),
            hierarchy: None,
        }
    }

    /// The same servers under a new version.
    #[must_use]
    pub fn with_version(&self, version: Zxid) -> Self {
        Self {
            version,
            ..self.clone()
        }
    }

    /// The same servers and roles, but with the addresses from `other` where it has them.
    #[must_use]
    pub fn at_addresses_of(&self, other: &Self) -> Self {
        let mut config = self.clone();
        for (id, member) in Arc::make_mut(&mut config.members) {
            if let Some(found) = other.members.get(id) {
                let role = member.role;
                *member = Member {
                    role,
                    ..found.clone()
                };
            }
        }
        config
    }

    /// Reads the text form. Only servers, groups, weights and the version are allowed.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let mut config = Self::new(BTreeMap::new(), Zxid::ZERO);
        let mut hierarchy = Hierarchy::default();
        for (index, line) in text.lines().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with(['#', '!']) {
                continue;
            }
            let result = config.add_line(line, &mut hierarchy);
            result.map_err(|problem| ConfigError {
                line: index + 1,
                problem,
            })?;
        }
        if !hierarchy.group_of.is_empty() || !hierarchy.weights.is_empty() {
            let grouped = |id: &ServerId| hierarchy.group_of.contains_key(id);
            if let Some(id) = config.voters().find(|id| !grouped(id)) {
                return Err(ConfigError {
                    line: text.lines().count(),
                    problem: format!("server.{id} is in no group"),
                });
            }
            config.hierarchy = Some(hierarchy);
        }
        Ok(config)
    }

    fn add_line(&mut self, line: &str, hierarchy: &mut Hierarchy) -> Result<(), String> {
        // Apache's servers ignore a `;` that nothing follows. People are told about it
        // (`node::config`).
        match Line::parse(line.trim_end_matches(';'))? {
            Some(Line::Server(id, member)) => {
                Arc::make_mut(&mut self.members).insert(ServerId(id), member);
            }
            Some(Line::Group(group, ids)) => {
                for id in ids {
                    if hierarchy.group_of.insert(ServerId(id), group).is_some() {
                        return Err(format!("server {id} is in two groups"));
                    }
                }
            }
            Some(Line::Weight(id, weight)) => {
                hierarchy.weights.insert(ServerId(id), weight.into());
            }
            Some(Line::Version(version)) => self.version = Zxid(version.cast_signed()),
            None => return Err(format!("{line:?} has an unknown key")),
        }
        Ok(())
    }

    /// The servers, sorted by id.
    pub fn members(&self) -> impl Iterator<Item = (ServerId, &Member)> {
        self.members.iter().map(|(id, member)| (*id, member))
    }

    /// The server with this id.
    #[must_use]
    pub fn member(&self, id: ServerId) -> Option<&Member> {
        self.members.get(&id)
    }

    /// True if quorums are hierarchical.
    #[must_use]
    pub fn is_hierarchical(&self) -> bool {
        self.hierarchy.is_some()
    }

    /// The servers that vote.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> {
        let votes =
            |(id, member): (&ServerId, &Member)| (member.role == Role::Participant).then_some(*id);
        self.members.iter().filter_map(votes)
    }

    /// True if a server votes.
    #[must_use]
    pub fn is_voter(&self, id: ServerId) -> bool {
        self.members
            .get(&id)
            .is_some_and(|m| m.role == Role::Participant)
    }

    /// True if a server may be elected. Servers of weight 0 may not.
    #[must_use]
    pub fn may_lead(&self, id: ServerId) -> bool {
        self.hierarchy.as_ref().is_none_or(|h| h.weight(id) != 0)
    }

    /// True if the voters for which `has` holds are a quorum. Decisions must use
    /// [`is_quorum`](super::configs::is_quorum) instead.
    pub(super) fn is_quorum(&self, has: impl Fn(ServerId) -> bool) -> bool {
        match &self.hierarchy {
            None => verifier::majority(self.voters(), has),
            Some(hierarchy) => verifier::hierarchical(hierarchy, self.voters(), has),
        }
    }

    /// True if the same sets of servers are quorums in both.
    pub(crate) fn same_quorums(&self, other: &Self) -> bool {
        self.voters().eq(other.voters()) && self.hierarchy == other.hierarchy
    }

    /// True if both have the same servers, addresses, roles and groups. Versions may differ.
    #[must_use]
    pub fn same_members(&self, other: &Self) -> bool {
        self.members == other.members && self.hierarchy == other.hierarchy
    }
}

impl fmt::Display for QuorumConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (id, member) in self.members() {
            writeln!(f, "server.{id}={member}")?;
        }
        if let Some(hierarchy) = &self.hierarchy {
            let mut groups: BTreeMap<i64, Vec<String>> = BTreeMap::new();
            for (id, group) in &hierarchy.group_of {
                groups.entry(*group).or_default().push(id.to_string());
            }
            for (group, ids) in groups {
                writeln!(f, "group.{group}={}", ids.join(":"))?;
            }
            for (id, weight) in &hierarchy.weights {
                writeln!(f, "weight.{id}={weight}")?;
            }
        }
        write!(f, "version={:x}", self.version.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn prints_as(text: &str, expected: &str) {
        assert_eq!(
            Member::parse(text).map(|m| m.to_string()),
            Ok(expected.to_owned())
        );
    }

    #[test]
    fn members_print_in_the_canonical_form() {
        prints_as("a:1:2", "a:1:2:participant");
        prints_as("a:1:2:OBSERVER;2181", "a:1:2:observer;0.0.0.0:2181");
        prints_as("[::1]:1:2;[::]:2181", "[::1]:1:2:participant;[::]:2181");
        prints_as("b:1:2|a:1:2;;2281", "a:1:2|b:1:2:participant;;0.0.0.0:2281");
        for wrong in [
            "a",
            "a:1",
            "a:1:1",
            "a:1:2:voter",
            "a:1:2;x",
            "a:1:2|b:1:2:observer",
            ":1:2",
        ] {
            assert!(Member::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn groups_and_weights_come_back() {
        let text = "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nserver.3=c:1:2:participant\n\
                    group.1=1:2\ngroup.2=3\nweight.3=0\nversion=10000000a";
        let config = QuorumConfig::parse(text).unwrap();
        assert_eq!(config.to_string(), text);
        assert!(!config.may_lead(ServerId(3)));
        assert!(config.is_quorum(|id| id.0 < 3));
    }

    #[test]
    fn the_separators_of_a_properties_file_are_known() {
        let config =
            QuorumConfig::parse("server.1:a:1:2:observer\n# comment\nserver.2 b:1:2").unwrap();
        assert_eq!(config.voters().collect::<Vec<_>>(), [ServerId(2)]);
    }
}
