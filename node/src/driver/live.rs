//! Applies the keys that a running server follows.

use std::sync::atomic::Ordering;

use super::Driver;
use crate::config::Live;

impl Driver {
    pub(super) fn configure(&mut self, live: Live) {
        self.server.set_session_grace(live.session_grace);
        self.server.set_near_servers(live.near_servers);
        let sites = &self.shared.sites;
        sites.admitted.send_replace(live.sites);
        sites
            .is_told_to_hold
            .store(live.holds_writes, Ordering::Relaxed);
        if self.shared.config.access.extensions {
            self.shared.replica.write().zone = live.zone.map(Into::into);
        }
        self.hold_writes_if_due();
    }

    /// Writes end while `holdWrites` says so, or a site that may succeed this ensemble has done so.
    pub(super) fn hold_writes_if_due(&mut self) {
        let sites = &self.shared.sites;
        let admitted = sites.admitted.borrow().sites.clone();
        let has_heir = sites.visits.lock().has_heir(&admitted);
        let holds = has_heir || sites.is_told_to_hold.load(Ordering::Relaxed);
        self.server.hold_writes(holds);
        let held = std::mem::replace(&mut self.shared.status.lock().holds_writes, holds);
        if holds != held {
            tracing::warn!(holds, has_heir, "the refusal of all writes has changed");
        }
    }
}
