//! The losses that a user has approved. Only a field that was set after the damage approves one.

use serde_json::Value;

use super::store::CUSTOM;
use super::world::World;

/// The approvals that stand.
#[derive(Clone, Debug, Default)]
pub struct Approvals {
    /// `repair.recoverFrom`.
    pub recovery: Approval,
    /// `follow.promoteAt`.
    pub promotion: Approval,
}

/// One field of the manifest.
#[derive(Clone, Debug, Default)]
pub struct Approval {
    seen: Value,
    /// The last value that was set since the data was last served, or null.
    pub given: Value,
}

impl Approval {
    fn note(&mut self, value: &Value, is_served: bool) {
        if is_served {
            self.given = Value::Null;
        } else if *value != self.seen && !value.is_null() {
            self.given = value.clone();
        }
        self.seen = value.clone();
    }
}

impl World {
    /// Notes what the manifest approves now.
    pub fn note_approvals(&mut self) {
        let (spec, is_led) = (self.spec(), self.ensemble.leader.is_some());
        let Approvals {
            recovery,
            promotion,
        } = &mut self.approvals;
        recovery.note(&spec["repair"]["recoverFrom"], is_led);
        let is_served = is_led || self.source.is_heard();
        promotion.note(&spec["follow"]["promoteAt"], is_served);
    }

    /// Checks that a seed may begin a new history: after a loss, or for a new ensemble.
    pub fn check_seed_is_approved(&mut self) {
        let restores = self.ensemble.acknowledged == 0 && !self.spec()["restore"].is_null();
        if self.approvals.recovery.given.is_null() && !restores {
            self.violation("old data replaces newer: a new history begins without approval");
        }
    }

    /// Checks that an ensemble which begins empty does not bury its backup.
    pub fn check_empty_start_is_approved(&mut self) {
        let backup = &self.spec()["backup"];
        let has_data = self.tasks.backup.iter().any(|(disk, _)| disk.held > 0);
        if has_data && backup.is_object() && backup["abandonHistory"].is_null() {
            self.violation("old data replaces newer: an ensemble with a backup begins empty");
        }
    }

    /// The ensemble's spec, or null.
    pub fn spec(&self) -> Value {
        let object = self.store.all(CUSTOM).next();
        object.map_or(Value::Null, |(_, it)| it["spec"].clone())
    }
}
