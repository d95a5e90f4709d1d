//! The state of an operator's watches. Each resource is shown at some version, which never goes
//! back. Different resources may be at different versions, and objects that came and went in
//! between are never seen.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::store::Store;

/// The watches of one operator process.
#[derive(Clone, Debug, Default)]
pub struct Cache {
    seen: BTreeMap<String, u64>,
    floor: u64,
}

impl Cache {
    /// A cache whose first lists were answered from an old version.
    pub fn stale(version: u64) -> Self {
        Self {
            seen: BTreeMap::new(),
            floor: version,
        }
    }

    /// Lets a watch catch up to a version. It never goes back.
    pub fn advance(&mut self, resource: &str, version: u64) {
        let seen = self.seen.entry(resource.into()).or_insert(self.floor);
        *seen = version.max(*seen);
    }

    /// The version that a watch has reached.
    pub fn version(&self, resource: &str) -> u64 {
        self.seen.get(resource).copied().unwrap_or(self.floor)
    }

    /// The objects that a watch shows.
    pub fn list(&self, store: &Store, resource: &str) -> Vec<Arc<Value>> {
        store
            .at(resource, self.version(resource))
            .cloned()
            .collect()
    }
}
