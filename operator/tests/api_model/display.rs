//! Checks after every moment, with or without an operator, what the page and `zke` would show.

use operator::crd::status::Health;
use operator::status::verdict::{STALE_AFTER_S, Verdict};

use super::store::{CUSTOM, Key};
use super::world::{TICK_SECONDS, World};

impl World {
    /// While no client is served, a healthy verdict must say that it is from a time when one was,
    /// and that time must be recent.
    pub fn check_display(&mut self) {
        let (now, mut servers) = (self.store.now, self.ensemble.servers.values());
        if servers.any(|it| self.is_serving(it)) {
            self.ensemble.served_at = now.as_second();
            return;
        }
        let object = self.store.find(&Key::new(CUSTOM, "ns", "demo"));
        let Some(object) = object.filter(|it| it["status"]["summary"]["health"] == "Healthy")
        else {
            return;
        };
        let status = serde_json::from_value(object["status"].clone()).unwrap();
        let verdict = Verdict::of(&status, now);
        let outage = now.as_second() - self.ensemble.served_at;
        let is_honest = |age| age + TICK_SECONDS >= outage && age <= STALE_AFTER_S;
        if verdict.health == Health::Healthy && !verdict.age_seconds.is_some_and(is_honest) {
            self.violation(format!("nobody is served for {outage} s, but {verdict:?}"));
        }
    }
}
