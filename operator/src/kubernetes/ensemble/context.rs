//! The context of a pass: the means to act, and the cache from one pass to the next.

use std::path::PathBuf;
use std::sync::Arc;

use kube::{Client, ResourceExt};

use super::admission::Verdict;
use super::aliases::Aliases;
use super::certificates::CertCache;
use super::default_class::DefaultClass;
use super::failed_steps::FailedSteps;
use super::failures::Failures;
use super::labels::Labels;
use super::logins::Logins;
use super::owned::Owned;
use super::password::{Passwords, Rejection};
use super::pods::Pods;
use super::shared::SharedObjects;
use super::volumes::Volumes;
use crate::crd::ZooKeeperEnsemble;
use crate::kubernetes::Settings;
use crate::kubernetes::api::events::Events;
use crate::kubernetes::api::lease::Fence;
use crate::kubernetes::objects_view::ObjectsView;
use crate::kubernetes::parts::bucket_keys::BucketKeys;
use crate::kubernetes::parts::secrets::SessionSecret;
use crate::kubernetes::parts::tasks::ShipperPod;
use crate::kubernetes::schedule::update_slots::UpdateSlots;
use crate::kubernetes::sites::at_home::SiteSecrets;
use crate::kubernetes::sites::at_site::HomeSecret;
use crate::kubernetes::take_over::Source;
use crate::status::{LastPass, Now};

/// The means to act; shared by all ensembles.
pub struct Context<M> {
    /// Client for the API server.
    pub client: Client,
    /// Access to the members.
    pub members: M,
    /// Settings that are the same for all ensembles.
    pub settings: Settings,
    /// Tells whether this process may act.
    pub fence: Fence,
    /// Publishes events.
    pub events: Events,
    /// Which ensembles are being updated to a new release.
    pub turns: UpdateSlots,
    /// Where to crash, for tests.
    pub crash: Crash,
    pub(crate) passwords: Passwords,
}

impl<M> Context<M> {
    /// A context for an operator that is alone.
    pub fn new(client: Client, members: M, settings: Settings) -> Self {
        Self {
            events: Events::new(client.clone(), "zookeeper-operator"),
            client,
            members,
            settings,
            fence: Fence::open(),
            turns: UpdateSlots::new(1),
            crash: Crash::default(),
            passwords: Passwords::default(),
        }
    }
}

/// One ensemble's objects as the caches show them. They may be out of date.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// Pods, claims and nodes.
    pub seen: ObjectsView,
    /// All other objects.
    pub owned: Owned,
}

/// What one reconcile of an ensemble leaves for the next. Safety never depends on it, since it is
/// lost when the operator ends.
#[derive(Debug, Default)]
pub struct ReconcileCache {
    /// UID of the ensemble. A new one of the same name starts with an empty cache.
    pub(crate) uid: Option<String>,
    /// The object as it was after our last write of the status.
    pub(crate) written: Written,
    /// Tells if leader changes may have been missed.
    pub(crate) last_pass: LastPass,
    /// When another operator was last asked whether it still manages the ensemble.
    pub(crate) asked_keeper_at: Option<Now>,
    /// The last step that was published as an event.
    pub(crate) published_step: Option<String>,
    /// The version of the object that could not be parsed.
    pub(crate) unreadable: Option<String>,
    pub(crate) failures: Failures,
    pub(crate) verdict: Verdict,
    pub(crate) certificates: CertCache,
    pub(crate) password: Rejection,
    pub(crate) labels: Labels,
    pub(crate) logins: Logins,
    pub(crate) session: SessionSecret,
    pub(crate) pods: Pods,
    pub(crate) volumes: Volumes,
    pub(crate) default_class: DefaultClass,
    pub(crate) failed_steps: FailedSteps,
    pub(crate) shared: SharedObjects,
    pub(crate) shipper: ShipperPod,
    pub(crate) seed_keys: BucketKeys,
    pub(crate) aliases: Aliases,
    pub(crate) take_over: Source,
    pub(crate) site_secrets: SiteSecrets,
    pub(crate) home_secret: HomeSecret,
}

/// Our last write of an object, remembered while the cache still shows a version that it replaced.
#[derive(Debug, Default)]
pub(crate) struct Written {
    object: Option<Arc<ZooKeeperEnsemble>>,
    replaced: Vec<String>,
}

impl Written {
    /// Records that our write replaced the object of this version. Writes are compare-and-set, so
    /// the version we replaced cannot hold anyone else's change.
    pub(crate) fn note(&mut self, before: &ZooKeeperEnsemble, after: Arc<ZooKeeperEnsemble>) {
        self.replaced.extend(before.resource_version());
        self.object = Some(after);
    }

    /// Our last write, unless the cache has caught up with it.
    pub(crate) fn object(&self) -> Option<&ZooKeeperEnsemble> {
        self.object.as_deref()
    }

    /// The newer of what the cache shows and what we have written.
    pub(crate) fn newest(&mut self, shown: Arc<ZooKeeperEnsemble>) -> Arc<ZooKeeperEnsemble> {
        let version = shown.resource_version();
        if let Some(object) = &self.object
            && version.is_some_and(|version| self.replaced.contains(&version))
        {
            return Arc::clone(object);
        }
        *self = Self::default();
        shown
    }
}

/// A switch for tests: ends the process before or after a certain kind of step, so that a test can
/// examine what is left behind. Off by default.
#[derive(Clone, Debug, Default)]
pub struct Crash {
    /// The kind of step to crash before.
    pub before: Option<String>,
    /// The kind of step to crash after.
    pub after: Option<String>,
    /// A file that is written at the crash. While it exists no process crashes, so the next one
    /// survives. Without a marker every process crashes once.
    pub marker: Option<PathBuf>,
}

impl Crash {
    /// Ends the process if this is the step to crash before.
    pub(crate) fn before(&self, step: &str) {
        self.end(self.before.as_deref(), step, "before");
    }

    /// Ends the process if this is the step to crash after.
    pub(crate) fn after(&self, step: &str) {
        self.end(self.after.as_deref(), step, "after");
    }

    fn end(&self, wanted: Option<&str>, step: &str, when: &str) {
        if wanted != Some(step) || self.marker.as_ref().is_some_and(|marker| marker.exists()) {
            return;
        }
        if let Some(Err(error)) = self
            .marker
            .as_ref()
            .map(|marker| std::fs::write(marker, step))
        {
            tracing::error!(%error, "cannot write the marker of the crash switch; not crashing");
            return;
        }
        tracing::warn!(step, when, "crashing on purpose, as the crash switch asks");
        std::process::exit(CRASH_CODE);
    }
}

/// Exit code of the crash switch.
const CRASH_CODE: i32 = 70;

#[cfg(test)]
mod tests {
    use super::*;

    fn ensemble(version: &str) -> Arc<ZooKeeperEnsemble> {
        let manifest = "{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec: {}}";
        let mut ensemble = crate::wanted::validate::parse(manifest).unwrap();
        ensemble.metadata.resource_version = Some(version.into());
        Arc::new(ensemble)
    }

    #[test]
    fn what_was_written_hides_what_it_replaced_and_nothing_else() {
        let mut written = Written::default();
        written.note(&ensemble("1"), ensemble("2"));
        written.note(&ensemble("2"), ensemble("3"));
        for late in ["1", "2"] {
            let newest = written.newest(ensemble(late));
            assert_eq!(newest.resource_version().as_deref(), Some("3"));
        }
        let foreign = written.newest(ensemble("4"));
        assert_eq!(foreign.resource_version().as_deref(), Some("4"));
        assert_eq!(
            written.newest(ensemble("1")).resource_version().as_deref(),
            Some("1"),
            "what was written is forgotten once the cache has moved on"
        );
    }
}
