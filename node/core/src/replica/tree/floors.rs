//! The highest versions and sequence numbers that paths are known to have had. A restore stays
//! above them, so that a write with a stale version fails, and no sequential name is given twice.
//! Numbers that have wrapped around do not count.

use std::collections::BTreeMap;

use super::Node;
use crate::proto::txn::Txn;
use crate::replica::path;

/// The [`Floor`] of each path. A deletion does not lower it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Floors(BTreeMap<String, Floor>);

/// The highest numbers of one path; `None` if none was seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Floor {
    /// The version of its data.
    pub version: Option<i32>,
    /// The version of its ACL.
    pub aversion: Option<i32>,
    /// The number for its next sequential child, which is `cversion` as snapshots hold it.
    pub sequence: Option<i32>,
}

impl Floors {
    /// No floors.
    pub const NONE: &Self = &Self(BTreeMap::new());

    /// Notes the numbers in a transaction.
    pub fn note(&mut self, txn: &Txn) {
        self.note_if(txn, &|_| true);
    }

    /// The same for some paths only. With those of the tree to restore, a long log takes no more
    /// memory than a short one.
    pub fn note_if(&mut self, txn: &Txn, matters: &impl Fn(&str) -> bool) {
        let mut raise = |path: &str, numbers| {
            if matters(path) {
                self.raise(path, numbers);
            }
        };
        match txn {
            Txn::Create(create) => {
                let sequence = Some(create.parent_cversion);
                raise(&create.path, [Some(0), None, None]);
                raise(path::parent(&create.path), [None, None, sequence]);
            }
            Txn::SetData { path, version, .. } => raise(path, [Some(*version), None, None]),
            Txn::SetAcl { path, version, .. } => raise(path, [None, Some(*version), None]),
            Txn::Multi(all) if all.iter().any(|txn| matches!(txn, Txn::Error { .. })) => {}
            Txn::Multi(all) => all.iter().for_each(|txn| self.note_if(txn, matters)),
            Txn::CreateSession { .. }
            | Txn::CloseSession { .. }
            | Txn::Delete { .. }
            | Txn::DeleteContainer { .. }
            | Txn::Reconfig { .. }
            | Txn::Check { .. }
            | Txn::Error { .. } => {}
        }
    }

    /// Notes the numbers of the node at `path`.
    pub fn note_node(&mut self, path: &str, node: Node<'_>) {
        let stat = node.persisted();
        self.raise(path, [stat.version, stat.aversion, stat.cversion].map(Some));
    }

    /// The floor of a path.
    #[must_use]
    pub fn get(&self, path: &str) -> Floor {
        self.0.get(path).copied().unwrap_or_default()
    }

    /// All paths that have a floor, sorted.
    pub fn iter(&self) -> impl Iterator<Item = (&str, Floor)> {
        self.0.iter().map(|(path, floor)| (path.as_str(), *floor))
    }

    fn raise(&mut self, path: &str, [version, aversion, sequence]: [Option<i32>; 3]) {
        let seen = Floor {
            version,
            aversion,
            sequence,
        };
        match self.0.get_mut(path) {
            Some(floor) => *floor = floor.max(seen),
            None => drop(self.0.insert(path.into(), Floor::default().max(seen))),
        }
    }
}

impl Floor {
    /// The higher of each number.
    pub(super) fn max(self, other: Self) -> Self {
        let max = |a: Option<i32>, b| a.max(b).filter(|number| *number >= 0);
        Self {
            version: max(self.version, other.version),
            aversion: max(self.aversion, other.aversion),
            sequence: max(self.sequence, other.sequence),
        }
    }
}
