//! Tracks the health of the watches, for the HTTP endpoints. A watch that fails keeps reporting
//! errors; one that works is silent while nothing changes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// All watches of this process.
#[derive(Clone, Debug, Default)]
pub struct Watches(Arc<Mutex<BTreeMap<Watch, WatchState>>>);

/// Identifies a watch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Watch {
    /// The namespace; `None` for the whole cluster.
    pub namespace: Option<String>,
    /// Plural of the resource, for example `pods`.
    pub resource: String,
}

#[derive(Debug, Default)]
struct WatchState {
    /// True once everything has been read.
    read: bool,
    error: Option<(Instant, String)>,
}

impl Watches {
    /// Notes that a watch starts.
    pub(crate) fn begin(&self, watch: &Watch) {
        self.lock().insert(watch.clone(), WatchState::default());
    }

    /// Notes that a watch has read everything.
    pub(crate) fn has_read(&self, watch: &Watch) {
        let error = None;
        let state = WatchState { read: true, error };
        self.lock().insert(watch.clone(), state);
    }

    /// Notes that a watch has failed and is being restarted.
    pub(crate) fn broke_off(&self, watch: &Watch, error: String) {
        let error = Some((Instant::now(), error));
        self.lock().entry(watch.clone()).or_default().error = error;
    }

    /// All watches, each with its problem if it has one.
    pub fn all(&self) -> Vec<(Watch, Option<String>)> {
        let trouble = |state: &WatchState| match &state.error {
            Some((at, words)) if !state.read || at.elapsed() < SILENCE => Some(words.clone()),
            None if !state.read => Some("nothing has been read yet".into()),
            _ => None,
        };
        let watches = self.lock();
        let all = watches.iter();
        all.map(|(watch, state)| (watch.clone(), trouble(state)))
            .collect()
    }

    /// The problems, one line for each watch; empty if there are none.
    pub fn troubles(&self) -> String {
        let all = self.all().into_iter();
        all.filter_map(|(watch, trouble)| Some(format!("{watch}: {}\n", trouble?)))
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Watch, WatchState>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Display for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "watching {} in namespace {namespace}", self.resource),
            None => write!(f, "watching {}", self.resource),
        }
    }
}

/// A watch that fails is retried at least this often.
const SILENCE: Duration = Duration::from_secs(90);
