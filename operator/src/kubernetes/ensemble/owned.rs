//! The objects that an ensemble owns, as the caches show them, and what was applied last.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;

use crate::status::Now;

const CACHE_LATE_MAX: Duration = Duration::from_secs(10);

/// Objects by kind and name.
pub type Owned = BTreeMap<(String, String), OwnedObject>;

/// An object as a cache shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnedObject {
    /// `metadata.uid`.
    pub uid: String,
    /// `metadata.resourceVersion`.
    pub resource_version: String,
    /// UID of its controller.
    pub controller: Option<String>,
}

impl OwnedObject {
    /// Reads it from an object's metadata.
    pub fn of(meta: &ObjectMeta) -> Self {
        let mut owners = meta.owner_references.iter().flatten();
        let controller = owners.find(|owner| owner.controller == Some(true));
        Self {
            uid: meta.uid.clone().unwrap_or_default(),
            resource_version: meta.resource_version.clone().unwrap_or_default(),
            controller: controller.map(|owner| owner.uid.clone()),
        }
    }
}

/// A record of an applied object, so that it is not applied again.
#[derive(Clone, Debug)]
pub(crate) struct Applied {
    /// As text, which takes a fraction of the memory of a [`Value`].
    content: String,
    /// The version that the cache showed before.
    before: Option<String>,
    /// The version that resulted.
    after: Option<String>,
    at: Now,
}

impl Applied {
    pub(crate) fn new(
        content: Value,
        shown: Option<&OwnedObject>,
        after: Option<String>,
        at: Now,
    ) -> Self {
        Self {
            content: content.to_string(),
            before: shown.map(|object| object.resource_version.clone()),
            after,
            at,
        }
    }

    /// True if the cache shows what was applied, or, for as long as a cache may lag behind, what
    /// was there before.
    pub(crate) fn is_current(
        &self,
        content: &Value,
        shown: Option<&OwnedObject>,
        now: Now,
    ) -> bool {
        let shown = shown.map(|object| &object.resource_version);
        let age = now.duration_since(self.at).unsigned_abs();
        let content = content.to_string();
        self.content == content
            && (shown.is_some() && shown == self.after.as_ref()
                || shown == self.before.as_ref() && age < CACHE_LATE_MAX)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn shown(version: &str) -> Option<OwnedObject> {
        Some(OwnedObject {
            uid: "u".into(),
            resource_version: version.into(),
            controller: None,
        })
    }

    fn at(second: i64) -> Now {
        Now::from_second(second).unwrap()
    }

    #[test]
    fn what_was_applied_stands_until_it_or_its_content_changes() {
        let content = json!({"spec": 1});
        let applied = Applied::new(content.clone(), None, Some("7".into()), at(100));
        let is_current = |content: &Value, shown: &Option<OwnedObject>, second| {
            applied.is_current(content, shown.as_ref(), at(second))
        };
        assert!(
            is_current(&content, &shown("7"), 100_000),
            "it is as it was applied"
        );
        assert!(
            !is_current(&content, &shown("8"), 101),
            "somebody changed it"
        );
        assert!(
            !is_current(&json!({"spec": 2}), &shown("7"), 101),
            "its content has to change"
        );
        assert!(is_current(&content, &None, 101), "the cache lags behind");
        assert!(!is_current(&content, &None, 111), "somebody deleted it");
    }
}
