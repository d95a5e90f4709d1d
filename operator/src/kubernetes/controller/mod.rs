//! Schedules the passes: several ensembles at a time, but only one pass at a time for each.

mod accesses;
mod caches;
mod labelled;
pub mod run;
pub mod show;
pub mod web;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::jiff::Timestamp;
use kube::core::error_boundary::InvalidObject;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::Instant;
use tracing::Instrument as _;

use crate::backend::BackendError;
use crate::crd::{API_VERSION, KIND, ZooKeeperEnsemble};
use crate::monitor::Monitor;
use crate::monitor::board::Name;

use self::caches::{Caches, Trigger};
use self::show::show;
use self::web::Health;
use super::ensemble::context::{Context, ReconcileCache};
use super::ensemble::pass::{errors, pass, pause};
use super::members::Members;
use crate::kubernetes::api::events::Notice;
use crate::kubernetes::schedule::queue::{Key, Queue};
use crate::kubernetes::schedule::urgency::Urgency;

/// Manages all ensembles.
pub(super) struct Controller<'a, M> {
    pub(super) lanes: &'a Lanes<M>,
    pub(super) caches: &'a Caches,
    pub(super) monitor: &'a Monitor,
    pub(super) health: &'a Health,
    /// Maximum number of concurrent passes.
    pub(super) concurrency: usize,
}

/// A context for each class of ensembles. They differ only in their clients, so that each class has
/// its own rate limit: a repair takes some twenty requests, and none of them waits behind routine
/// work.
pub(super) struct Lanes<M> {
    pub(super) leaderless: Context<M>,
    pub(super) degraded: Context<M>,
    pub(super) routine: Context<M>,
}

/// A finished pass.
pub(super) struct Done {
    key: Key,
    cache: ReconcileCache,
    pause: Duration,
}

impl<'a, M: Members> Controller<'a, M> {
    /// Runs until `stop` completes, and then lets the running passes finish.
    pub(super) async fn run(
        &self,
        mut triggers: UnboundedReceiver<Trigger>,
        stop: impl Future<Output = ()>,
    ) {
        let mut stop = std::pin::pin!(stop);
        self.resume_updates();
        let mut queue = Queue::new(self.concurrency);
        let mut running: FuturesUnordered<LocalBoxFuture<'a, Done>> = FuturesUnordered::new();
        loop {
            while let Some((key, urgency, cache)) = queue.take(Instant::now()) {
                match self.begin(key.clone(), urgency, cache) {
                    Some(pass) => running.push(pass),
                    None => queue.forget(&key),
                }
            }
            // Wake up at least this often, for the health check.
            let wake = queue
                .due()
                .unwrap_or_else(|| Instant::now() + BEAT)
                .min(Instant::now() + BEAT);
            self.health.beat();
            tokio::select! {
                Some(trigger) = triggers.recv() => self.trigger(&mut queue, trigger),
                Some(done) = running.next() => {
                    let now = Instant::now();
                    queue.rank(&done.key, self.urgency(&done.key, done.cache.written.object()));
                    queue.give_back(&done.key, done.cache, now, done.pause, GAP.min(done.pause));
                }
                () = tokio::time::sleep_until(wake) => {}
                () = &mut stop => break,
            }
        }
        tracing::info!(
            passes = running.len(),
            "stopping once the running passes are finished"
        );
        while running.next().await.is_some() {}
    }

    /// Updates that an earlier process has begun come first.
    fn resume_updates(&self) {
        for key in self.caches.keys() {
            let ensemble = self.caches.ensemble(&key);
            let status = ensemble.and_then(|it| it.0.as_ref().ok()?.status.clone());
            if status.is_some_and(|status| status.updating) {
                self.lanes.routine.turns.resume(key);
            }
        }
    }

    fn trigger(&self, queue: &mut Queue<ReconcileCache>, trigger: Trigger) {
        let now = Instant::now();
        let keys = match trigger {
            Trigger::One(key) => vec![key],
            Trigger::All => self.caches.keys(),
        };
        for key in keys {
            queue.trigger(key.clone(), now);
            queue.rank(&key, self.urgency(&key, None));
        }
    }

    /// The class of an ensemble. `written` has a status that the cache may not show yet.
    fn urgency(&self, key: &Key, written: Option<&ZooKeeperEnsemble>) -> Urgency {
        let cached = self.caches.ensemble(key);
        let ensemble = written.or_else(|| cached.as_ref()?.0.as_ref().ok());
        ensemble.map_or(Urgency::Routine, |it| {
            Urgency::of(it, &self.caches.pods(key))
        })
    }

    /// Begins a pass; `None` if the ensemble no longer exists.
    fn begin(
        &self,
        key: Key,
        urgency: Urgency,
        cache: ReconcileCache,
    ) -> Option<LocalBoxFuture<'a, Done>> {
        let ctx = match urgency {
            Urgency::Leaderless => &self.lanes.leaderless,
            Urgency::Degraded => &self.lanes.degraded,
            Urgency::Routine => &self.lanes.routine,
        };
        let name = Name::new(&key.namespace, &key.name);
        let Some(guarded) = self.caches.ensemble(&key) else {
            self.monitor.board.forget(&name);
            ctx.turns.give_back(&key);
            return None;
        };
        let ensemble = match &guarded.0 {
            Ok(ensemble) => Arc::new(ensemble.clone()),
            Err(invalid) => {
                let done = tell_unreadable(ctx, key, cache, invalid.clone());
                return Some(done.boxed_local());
            }
        };
        if cache.uid != ensemble.metadata.uid {
            // It is a new ensemble of the same name.
            self.monitor.board.forget(&name);
        }
        let view = self.caches.view(&key);
        let span = tracing::info_span!(
            "pass",
            namespace = key.namespace,
            ensemble = key.name,
            step = tracing::field::Empty
        );
        let monitor = self.monitor;
        let running = async move {
            let mut cache = cache;
            let begun = Instant::now();
            let now = Timestamp::now();
            let work = pass(ctx, Arc::clone(&ensemble), view, &mut cache, now);
            let work = AssertUnwindSafe(work).catch_unwind();
            let outcome = work.await.unwrap_or_else(|_| {
                // A panic in one ensemble's pass must not affect the others.
                Err(BackendError::Refused(
                    "the operator has a bug; see its log for the panic".into(),
                ))
            });
            monitor.metrics.pass_took(begun.elapsed());
            errors(&outcome).for_each(|it| monitor.metrics.pass_failed(it.class().name()));
            show(ctx, &monitor.board, &ensemble, &cache, &outcome, now);
            let pause = pause(&outcome, &cache);
            Done { key, cache, pause }
        };
        Some(running.instrument(span).boxed_local())
    }
}

/// Reports an object that this operator cannot parse, once for each version of it.
pub(super) async fn tell_unreadable<M>(
    ctx: &Context<M>,
    key: Key,
    mut cache: ReconcileCache,
    invalid: InvalidObject,
) -> Done {
    ctx.turns.give_back(&key);
    let version = invalid.metadata.resource_version;
    if cache.unreadable != version {
        let error = &invalid.error;
        tracing::warn!(namespace = key.namespace, ensemble = key.name, %error, "cannot parse this object");
        let reference = ObjectReference {
            api_version: Some(API_VERSION.into()),
            kind: Some(KIND.into()),
            namespace: Some(key.namespace.clone()),
            name: Some(key.name.clone()),
            uid: invalid.metadata.uid,
            ..ObjectReference::default()
        };
        let note = format!(
            "this operator cannot parse the object, so it leaves it alone: {error}; do the CRD and the operator have the same version?"
        );
        let notice = Notice::warning("Unreadable", "Read", note);
        ctx.events.tell_of(&reference, notice).await;
        cache.unreadable = version;
    }
    let pause = PAUSE_UNREADABLE;
    Done { key, cache, pause }
}

/// Events in quick succession are handled by one pass.
const GAP: Duration = Duration::from_millis(200);
const BEAT: Duration = Duration::from_secs(5);
/// A change of the object triggers a pass at once.
const PAUSE_UNREADABLE: Duration = Duration::from_secs(60);
