//! Quotas that refuse (docs/internals/protocol.md §2.9).
//!
//! Unlike in Apache's server, changes that are not yet applied count, too. Otherwise one `multi`,
//! or writes that do not wait for each other, could exceed a quota by any amount.

use super::Check;
use super::growth::Growth;
use super::overlay::Node;
use crate::limits::Limit;
use crate::proto::code::ErrorCode;

/// The usage that proposals add, by the root of each quota.
pub(super) type Usage = Growth<(String, Unit)>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unit {
    #[default]
    Nodes,
    Bytes,
}

impl Check<'_> {
    /// Refuses to add these amounts if that exceeds a hard limit. A soft limit counts only where
    /// there is no hard one.
    #[inline]
    pub(super) fn check_quota(
        &mut self,
        path: &str,
        nodes: i64,
        bytes: i64,
    ) -> Result<(), ErrorCode> {
        match self.settings.enforce_quota {
            true => self.check_limits(path, nodes, bytes),
            false => Ok(()),
        }
    }

    fn check_limits(&mut self, path: &str, nodes: i64, bytes: i64) -> Result<(), ErrorCode> {
        let Some(quota) = self.replica.tree().quota(path) else {
            return Ok(());
        };
        let (limits, usage) = (quota.limits, quota.usage);
        for (unit, added) in [(Unit::Nodes, nodes), (Unit::Bytes, bytes)] {
            let (applied, hard, soft) = match unit {
                _ if added == 0 => continue,
                Unit::Nodes => (usage.count, limits.count_hard_limit(), limits.count),
                Unit::Bytes => (usage.bytes, limits.byte_hard_limit(), limits.bytes),
            };
            let proposed = self.usage.of(&(quota.path.clone(), unit)) as i64;
            // A client can write any number into the node with the usage.
            let used = applied.saturating_add(proposed + added);
            if hard.is_some_and(|hard| used > hard) {
                *self.reached = Some(Limit::Quota);
                return Err(ErrorCode::QUOTA_EXCEEDED);
            }
            if hard.is_none() && (0..used).contains(&soft) {
                *self.reached = Some(Limit::SoftQuota);
            }
        }
        Ok(())
    }

    /// Counts that the node at `path` is about to become `new`.
    pub(super) fn count_usage(&mut self, path: &str, new: Option<&Node>) {
        let Some(root) = self.replica.tree().deepest_limited(path) else {
            return;
        };
        let size = |node: Option<&Node>| node.map_or((0, 0), |it| (1, it.data_len.cast_signed()));
        let (old, new) = (size(self.node(path).as_ref()), size(new));
        for (unit, added) in [(Unit::Nodes, new.0 - old.0), (Unit::Bytes, new.1 - old.1)] {
            if added != 0 {
                self.usage
                    .push(self.stamp.zxid, (root.to_owned(), unit), added);
            }
        }
    }
}
