//! Quotas: limits that clients set on a subtree, and the usage that every server tracks beside them
//! (docs/internals/protocol.md §2.9). Usage is not logged, because it follows from the tree.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::DataTree;
use super::znode::NodeId;
use crate::limits::QUOTA_USAGE_BYTES;
use crate::replica::path;

const LIMITS: &str = "zookeeper_limits";
const STATS: &str = "zookeeper_stats";

/// The limits that are enforced. Other keys are ignored: a client with write access below
/// `/zookeeper/quota` could add many of them, and every write in the subtree would have to parse
/// them all.
const ENFORCED_KEYS: [&str; 2] = ["byteHardLimit", "countHardLimit"];

/// Numbers of nodes and bytes, as limits or as usage. −1 means no limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatsTrack {
    /// Nodes, including the subtree's root.
    pub count: i64,
    /// Bytes of data.
    pub bytes: i64,
    /// The keys in [`ENFORCED_KEYS`] and their values.
    others: BTreeMap<&'static str, i64>,
}

impl StatsTrack {
    /// Parses the text of a limits or stats node. A value that is not a number becomes −1.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let mut track = Self {
            count: -1,
            bytes: -1,
            others: BTreeMap::new(),
        };
        for piece in text.split([',', ';']).filter(|piece| !piece.is_empty()) {
            let mut parts = piece.split('=');
            let key = parts.next().unwrap_or_default();
            let value = parts
                .next()
                .and_then(|value| value.parse().ok())
                .unwrap_or(-1);
            match key {
                "count" => track.count = value,
                "bytes" => track.bytes = value,
                _ => {
                    let known = ENFORCED_KEYS.into_iter().find(|hard| *hard == key);
                    track.others.extend(known.map(|hard| (hard, value)));
                }
            }
        }
        track
    }

    /// Parses the beginning of a node's data.
    fn of_node(data: &[u8]) -> Self {
        Self::parse(&String::from_utf8_lossy(
            &data[..data.len().min(QUOTA_USAGE_BYTES)],
        ))
    }

    /// The enforced limit on nodes, if there is one.
    #[must_use]
    pub fn count_hard_limit(&self) -> Option<i64> {
        self.hard_limit("countHardLimit")
    }

    /// The enforced limit on bytes, if there is one.
    #[must_use]
    pub fn byte_hard_limit(&self) -> Option<i64> {
        self.hard_limit("byteHardLimit")
    }

    fn hard_limit(&self, key: &str) -> Option<i64> {
        self.others.get(key).copied().filter(|limit| *limit > -1)
    }
}

impl fmt::Display for StatsTrack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "count={},bytes={}", self.count, self.bytes)?;
        if !self.others.is_empty() {
            // This sign lets parsers of old versions read the two limits before it.
            write!(f, "=")?;
        }
        self.others
            .iter()
            .try_for_each(|(key, value)| write!(f, ";{key}={value}"))
    }
}

/// A quota and its usage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    /// The root of the limited subtree.
    pub path: String,
    /// The limits that a client has set.
    pub limits: StatsTrack,
    /// The current usage.
    pub usage: StatsTrack,
}

/// The subtree that a limits or stats node applies to, if `path` is such a node with the given
/// name.
fn limited_subtree<'a>(path: &'a str, name: &str) -> Option<&'a str> {
    let inner = path.strip_prefix(path::QUOTA)?;
    inner.strip_suffix(name)?.strip_suffix('/')
}

/// True if each server writes the data of this node by itself.
pub(super) fn is_usage(path: &str) -> bool {
    limited_subtree(path, STATS).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

fn node_of(limited: &str, name: &str) -> String {
    format!("{}{limited}/{name}", path::QUOTA)
}

impl DataTree {
    /// The quota that applies to `path`: the deepest one.
    #[must_use]
    pub fn quota(&self, path: &str) -> Option<Quota> {
        let limited = self.deepest_limited(path)?;
        let read = |name| {
            let data = self
                .get(&node_of(limited, name))?
                .data()
                .unwrap_or_default();
            Some(StatsTrack::of_node(data))
        };
        Some(Quota {
            path: limited.to_owned(),
            limits: read(LIMITS)?,
            usage: read(STATS)?,
        })
    }

    /// All quotas, as far as they are among the first `most` nodes below `/zookeeper/quota`. Leaves
    /// out those with very long or deep paths or long texts, which would be costly to look at.
    #[must_use]
    pub fn all_quotas(&self, most: usize) -> Vec<Quota> {
        let Some(top) = self.quotas else {
            return Vec::new();
        };
        let next = |id: &_| self.nodes.next_below(top, *id);
        let below = std::iter::successors(next(&top), next).take(most);
        let is_small = |id| {
            let mut ancestors = std::iter::successors(Some(id), |id| self.nodes.parent(*id));
            let bytes = || self.nodes.path_len(id) + self.nodes.data(id).map_or(0, <[u8]>::len);
            ancestors.nth(16).is_none() && bytes() < 512
        };
        let limits = below.filter(|id| self.nodes.name(*id) == LIMITS.as_bytes() && is_small(*id));
        let quota = |id| {
            let mut path = Vec::new();
            self.nodes.write_path(id, &mut path);
            let path = String::from_utf8_lossy(&path);
            let limited = limited_subtree(&path, LIMITS)?;
            let stats = self.nodes.find(node_of(limited, STATS).as_bytes())?;
            self.quota(is_small(stats).then_some(limited)?)
        };
        limits.filter_map(quota).collect()
    }

    /// The deepest limited subtree that contains `path`; the tree's own root cannot be limited.
    pub(crate) fn deepest_limited<'a>(&self, path: &'a str) -> Option<&'a str> {
        let mut id = self.quotas?;
        let (mut end, mut deepest) = (0, None);
        for name in path.strip_prefix('/')?.split('/') {
            let Some(child) = self.nodes.child(id, name.as_bytes()) else {
                break;
            };
            id = child;
            end += 1 + name.len();
            if self.nodes.child(id, LIMITS.as_bytes()).is_some() {
                deepest = Some(&path[..end]);
            }
        }
        deepest
    }

    /// Updates the quotas after a creation.
    pub(super) fn quota_created(&mut self, path: &str, bytes: usize) {
        if limited_subtree(path, LIMITS).is_some() {
            self.quotas = self.nodes.find(path::QUOTA.as_bytes());
        } else if let Some(limited) = limited_subtree(path, STATS) {
            self.recount_quota(limited);
        }
        self.quota_changed(path, 1, bytes as i64);
    }

    /// Adds to the usage of the quota that applies to `path`.
    pub(super) fn quota_changed(&mut self, path: &str, count: i64, bytes: i64) {
        let Some(limited) = self.deepest_limited(path) else {
            return;
        };
        let Some(id) = self.nodes.find(node_of(limited, STATS).as_bytes()) else {
            return;
        };
        let data = self.nodes.data(id).unwrap_or_default();
        let mut usage = StatsTrack::of_node(data);
        // A client can write any number there.
        usage.count = usage.count.wrapping_add(count);
        usage.bytes = usage.bytes.wrapping_add(bytes);
        self.write_usage(id, &usage);
    }

    /// Finds all quotas and counts their usage, after a snapshot was loaded.
    pub(super) fn rebuild_quotas(&mut self) {
        let mut roots = BTreeSet::new();
        let Some(top) = self.nodes.find(path::QUOTA.as_bytes()) else {
            return;
        };
        let mut at = Some(top);
        while let Some(id) = at {
            if self.nodes.name(id) == LIMITS.as_bytes()
                && let Some(limited) = limited_subtree(&self.path_of(id), LIMITS)
            {
                roots.insert(limited.to_owned());
            }
            at = self.nodes.next_below(top, id);
        }
        self.quotas = (!roots.is_empty()).then_some(top);
        for limited in roots {
            self.recount_quota(&limited);
        }
    }

    /// Sets the usage of a quota to the size of its subtree.
    fn recount_quota(&mut self, limited: &str) {
        let Some(stats) = self.nodes.find(node_of(limited, STATS).as_bytes()) else {
            return;
        };
        let top = self.nodes.find(limited.as_bytes());
        let (count, bytes) = top.map_or((0, 0), |top| self.nodes.subtree(top));
        let others = BTreeMap::new();
        self.write_usage(
            stats,
            &StatsTrack {
                count,
                bytes,
                others,
            },
        );
    }

    /// Changes only the data: no version, no time, and no watch fires.
    fn write_usage(&mut self, id: NodeId, usage: &StatsTrack) {
        self.before_change(id);
        self.nodes.set_data(id, Some(usage.to_string().as_bytes()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nodes_below_the_quota_node_hold_usage() {
        assert!(is_usage("/zookeeper/quota/a/zookeeper_stats"));
        assert!(!is_usage("/zookeeper/quota-old/zookeeper_stats"));
    }

    #[test]
    fn the_text_of_a_quota_is_read_and_written_as_apache_does() {
        for text in [
            "count=5,bytes=-1",
            "count=-1,bytes=-1=;countHardLimit=5",
            "count=1,bytes=2=;byteHardLimit=3;countHardLimit=4",
        ] {
            assert_eq!(StatsTrack::parse(text).to_string(), text);
        }
        let hard = StatsTrack::parse("count=-1,bytes=-1=;countHardLimit=5");
        assert_eq!(
            (hard.count_hard_limit(), hard.byte_hard_limit()),
            (Some(5), None)
        );
        assert_eq!(
            StatsTrack::parse("count=,x;byteHardLimit").to_string(),
            "count=-1,bytes=-1=;byteHardLimit=-1"
        );
    }
}
