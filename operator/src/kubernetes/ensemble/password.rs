//! Keeps the operator's access while the superuser's password changes. It also tries the one
//! before. If the members reject both, one is restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use kube::ResourceExt;

use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects_view::health;
use crate::kubernetes::parts::secrets;
use crate::observed::{Member, Observed};
use crate::status::Now;

/// The last two passwords that this process has read for each ensemble, by its UID.
#[derive(Clone, Default)]
pub(crate) struct Passwords(Arc<Mutex<BTreeMap<Option<String>, LastTwo>>>);

type LastTwo = (String, Option<String>);

impl Passwords {
    /// Notes the `current` password, and returns the one before, which members have until their
    /// files are updated.
    pub(crate) fn before(&self, cx: &EnsembleApi<'_>, current: &str) -> Option<String> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (last, before) = all
            .entry(cx.ensemble.uid())
            .or_insert((current.into(), None));
        if last != current {
            *before = Some(std::mem::replace(last, current.into()));
        }
        before.clone()
    }
}

/// The rejection of a password, if there is one.
#[derive(Debug, Default)]
pub(crate) struct Rejection {
    password: Option<String>,
    /// UIDs of the pods that existed then, and of later ones that still rejected it after minutes.
    pods: BTreeSet<String>,
    /// Since when it was rejected at every attempt, without a restart in between.
    since: Option<Now>,
}

impl Rejection {
    /// Notes that all healthy members have rejected this password.
    pub(crate) fn note(&mut self, cx: &EnsembleApi<'_>, observed: &Observed, password: String) {
        self.since.get_or_insert(cx.now);
        if self.password.as_ref() != Some(&password) {
            self.password = Some(password);
            self.pods = cx.seen.pods.iter().filter_map(|pod| pod.uid()).collect();
        }
        // A later pod may have got the old file from the kubelet's cache.
        for (id, member) in &observed.members {
            if observed.password_overdue && observed.healthy(*id) {
                self.pods.extend(member.pod.uid.clone());
            }
        }
    }

    /// Begins the wait anew, because a member may have accepted the password or is about to learn
    /// it.
    pub(crate) fn restart_wait(&mut self) {
        self.since = None;
    }

    /// Forgets the rejection if the Secret holds a different password. Somebody may have restored
    /// the old one.
    pub(crate) async fn forget_if_outdated(&mut self, cx: &EnsembleApi<'_>) {
        // The steps that need the Secret report why it cannot be read.
        if let Some(rejected) = &self.password
            && let Ok(Some(stored)) = secrets::stored_password(cx).await
            && stored != *rejected
        {
            *self = Self::default();
        }
    }

    /// True if a member has an old password.
    pub(crate) fn is_rejected_by(&self, member: &Member) -> bool {
        member.pod.uid.iter().any(|uid| self.pods.contains(uid))
    }

    /// True if the password has been rejected for so long that members that know it are no longer
    /// waited for.
    pub(crate) fn is_overdue(&self, now: Now) -> bool {
        let is_old = |since: Now| health::elapsed(since, now) >= PASSWORD_WAIT;
        self.since.is_some_and(is_old)
    }
}

/// How long a member that knows the superuser password may take to become healthy, before another
/// one is restarted.
const PASSWORD_WAIT: Duration = Duration::from_secs(300);
