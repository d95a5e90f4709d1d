//! One pass over one ensemble.
//!
//! The caches only tell that there is something to do. Before a step is taken the object, its pods
//! and its claims are read live and planned again, so no action depends on a cache.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;

use super::backend::KubernetesBackend;
use super::context::{Context, ReconcileCache, View};
use super::failures::{Failures, TELL_AFTER_FAILURES};
use super::owned::{Owned, OwnedObject};
use super::status::write_status;
use super::{boxed, manifest, ownership, upkeep};
use crate::backend::{Backend, BackendError, Class};
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus, is_going};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::members::Members;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::{ObjectsView, id_of};
use crate::kubernetes::parts::claims;
use crate::kubernetes::schedule::queue::Key;
use crate::kubernetes::take_over::deletion;
use crate::membership::ServerId;
use crate::monitor::board::Figures;
use crate::observed::Observed;
use crate::plan::{Plan, Reason, next};
use crate::reconcile;
use crate::status::{INVALID_SPEC, Now, blocked};
use crate::wanted::desired::desired;
use crate::wanted::valid_spec::ValidSpec;

/// The result of a pass.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The manifest in force. `None` if there is nothing to do for the ensemble, because it is
    /// being deleted or has never been valid.
    pub spec: Option<ValidSpec>,
    /// The plan; its `next` step was carried out.
    pub plan: Plan,
    /// The status as last written.
    pub status: ZooKeeperEnsembleStatus,
    /// The outcome of the step, if there was one.
    pub done: Option<Result<(), BackendError>>,
    /// The error in updating the objects that all members share, if any.
    pub shared: Option<BackendError>,
    /// Numbers for the metrics and the page.
    pub figures: Figures,
}

impl Outcome {
    /// True if a member was to be restarted and could not be.
    fn kept_a_member(&self) -> bool {
        let restarts = self.plan.next.iter().any(|it| !it.restarts().is_empty());
        restarts && matches!(self.done, Some(Err(_)))
    }
}

/// Looks at one ensemble and takes at most one step.
pub async fn pass<M: Members>(
    ctx: &Context<M>,
    ensemble: Arc<ZooKeeperEnsemble>,
    view: View,
    cache: &mut ReconcileCache,
    now: Now,
) -> Result<Outcome, BackendError> {
    if cache.uid != ensemble.metadata.uid {
        // It is a new ensemble of the same name.
        *cache = ReconcileCache::default();
        cache.uid.clone_from(&ensemble.metadata.uid);
    }
    let ensemble = cache.written.newest(ensemble);
    let is_going = deletion::goes_ahead(&ctx.client, &ctx.fence, &ensemble).await?;
    if is_going || ensemble.spec.update_policy.pause {
        ctx.turns.give_back(&Key::of(&ensemble));
    }
    if is_going {
        // Its objects are garbage collected without our help.
        return Ok(Outcome::default());
    }
    let outcome = boxed(|| attempt(ctx, Arc::clone(&ensemble), view, cache, now)).await;
    match errors(&outcome).next() {
        None => cache.failures = Failures::default(),
        Some(error) => {
            if let Some(notice) = cache.failures.note(error) {
                ctx.events.tell(&ensemble, notice).await;
            }
        }
    }
    cache.failures.count_step(own_error(&outcome));
    if cache.failures.of_steps >= TELL_AFTER_FAILURES
        && outcome.as_ref().is_ok_and(Outcome::kept_a_member)
    {
        // Someone else's PodDisruptionBudget may never allow it. Waiting ensembles get the slot
        // before the next attempt.
        ctx.turns.give_back(&Key::of(&ensemble));
    }
    outcome
}

/// The errors of a pass. That of its step comes before that of the shared objects.
pub(crate) fn errors(pass: &Result<Outcome, BackendError>) -> impl Iterator<Item = &BackendError> {
    own_error(pass)
        .into_iter()
        .chain(pass.iter().flat_map(|it| &it.shared))
}

/// The error of the pass itself, or of its step.
fn own_error(pass: &Result<Outcome, BackendError>) -> Option<&BackendError> {
    pass.as_ref()
        .map_or_else(Some, |it| it.done.as_ref()?.as_ref().err())
}

/// How long to wait for the next pass if nothing happens before. A lasting error outside the plan
/// must not slow down a repair.
pub fn pause(outcome: &Result<Outcome, BackendError>, cache: &ReconcileCache) -> Duration {
    let is_outdated = |it: &&BackendError| it.class() == Class::Outdated;
    let error = own_error(outcome).or_else(|| errors(outcome).find(is_outdated));
    match (error.map(BackendError::class), outcome) {
        (Some(Class::Outdated | Class::Deposed), _) => PAUSE_OUTDATED,
        (Some(_), _) => {
            let doublings = cache.failures.of_steps.saturating_sub(1).min(6);
            (PAUSE_ERROR * 2_u32.pow(doublings)).min(PAUSE_ERROR_MAX)
        }
        (None, Ok(outcome)) if outcome.done.is_some() => PAUSE_STEP,
        (None, Ok(outcome)) if outcome.plan.waiting == Some(Reason::Suspended) => PAUSE_AT_REST,
        (None, Ok(outcome)) if !outcome.plan.at_rest() => PAUSE_WAITING,
        // No watch tells that the source has stopped, and clients wait from then on.
        (None, Ok(outcome)) if outcome.status.is_standby() => PAUSE_WAITING,
        (None, _) => PAUSE_AT_REST,
    }
}

/// Plans with the caches. If there is something to do, goes round once more with objects that were
/// read live.
async fn attempt<M: Members>(
    ctx: &Context<M>,
    mut ensemble: Arc<ZooKeeperEnsemble>,
    View { mut seen, owned }: View,
    cache: &mut ReconcileCache,
    now: Now,
) -> Result<Outcome, BackendError> {
    let mut is_live = false;
    loop {
        let is_ours = |it: &OwnedObject| it.controller == ensemble.metadata.uid;
        let services = owned
            .iter()
            .filter(|((kind, _), it)| kind == "Service" && is_ours(it));
        seen.services = services.map(|((_, name), _)| name.clone()).collect();
        if is_going(&ensemble.metadata) || !ownership::check(ctx, &ensemble, cache, now).await? {
            return Ok(Outcome::default());
        }
        let before = ensemble.status.clone().unwrap_or_default();
        let (spec, problems) =
            boxed(|| manifest::in_force(ctx, &ensemble, &seen, cache, now)).await?;
        let Some(spec) = &spec else {
            let (generation, words) = (ensemble.metadata.generation, problems.unwrap_or_default());
            let status = blocked(&before, generation, INVALID_SPEC, &words, now);
            write_status(ctx, &ensemble, cache, &status, now).await?;
            return Err(BackendError::Refused(words));
        };
        let cx = EnsembleApi {
            client: &ctx.client,
            fence: &ctx.fence,
            settings: &ctx.settings,
            ensemble,
            spec,
            desired: &desired(spec),
            seen,
            now,
        };
        if is_live {
            cache.password.forget_if_outdated(&cx).await;
        }
        let mut backend = KubernetesBackend {
            ctx,
            cx,
            problems: problems.as_deref(),
            cache,
        };
        let observed = boxed(|| observe(&mut backend)).await?;
        let plan = next(spec, backend.cx.desired, &observed);
        // Taking over the data of an earlier ensemble is not a step, but the status records it
        // permanently.
        if is_live || plan.next.is_none() && observed.claims_of == before.claims_of {
            return boxed(|| finish(backend, observed, &before, &owned)).await;
        }
        (ensemble, seen) = match boxed(|| read_live(&backend.cx)).await {
            Ok(live) => live,
            Err(error) => {
                backend.report(&error).await?;
                return Ok(Outcome {
                    plan,
                    done: Some(Err(error)),
                    ..Outcome::default()
                });
            }
        };
        cache.certificates.prepare_for(plan.next.as_ref());
        is_live = true;
    }
}

/// Observes. Even if that keeps failing, the manifest decides whether the data outlives the
/// ensemble.
async fn observe<M: Members>(
    backend: &mut KubernetesBackend<'_, M>,
) -> Result<Observed, BackendError> {
    let observed = backend.observe(backend.cx.spec).await;
    if let Err(error) = &observed
        && backend.report(error).await?
    {
        claims::update(&backend.cx, &Observed::default()).await?;
    }
    observed
}

/// Reads the object, its pods, claims and ConfigMaps from the API server itself.
async fn read_live(
    cx: &EnsembleApi<'_>,
) -> Result<(Arc<ZooKeeperEnsemble>, ObjectsView), BackendError> {
    let what = format!("reading {}", cx.spec.name);
    let live: ZooKeeperEnsemble = call(&what, cx.api().get(&cx.spec.name)).await?;
    if live.uid() != cx.ensemble.uid() {
        return Err(ApiError::outdated(what, "it is a different ensemble of the same name").into());
    }
    let pods = cx.list("pods").await?;
    let mut claims = cx.list("claims").await?;
    // A member must not be written off just because its claim has lost its labels.
    for name in unlisted(&live, &pods, &claims) {
        claims.extend(cx.get("claim", &name).await?);
    }
    let configs = cx.list("ConfigMaps").await?;
    let seen = ObjectsView {
        pods: pods.into_iter().map(Arc::new).collect(),
        claims: claims.into_iter().map(Arc::new).collect(),
        configs: configs.into_iter().map(Arc::new).collect(),
        nodes: cx.seen.nodes.clone(),
        ..ObjectsView::default()
    };
    Ok((Arc::new(live), seen))
}

/// The claims that members must have but that were not found by label.
fn unlisted(
    ensemble: &ZooKeeperEnsemble,
    pods: &[Pod],
    found: &[PersistentVolumeClaim],
) -> BTreeSet<String> {
    let status = ensemble.status.as_ref();
    let known = status.and_then(|status| status.membership.as_ref());
    let known = known.into_iter();
    let known = known.flat_map(|known| known.voters.iter().chain(&known.observers));
    let running = pods.iter().filter_map(|pod| id_of(pod.labels()));
    let ids = known.map(|id| ServerId(*id)).chain(running);
    let data = ids.map(|id| names::data_claim(&ensemble.name_any(), id));
    let has_log = |claim: &&PersistentVolumeClaim| {
        let written = claim.annotations().get(names::HAS_LOG);
        written.is_some_and(|written| written == "true")
    };
    let with_log = found.iter().filter(has_log);
    let with_log = with_log.filter_map(|claim| id_of(claim.labels()));
    let names = data.chain(with_log.map(|id| names::log_claim(&ensemble.name_any(), id)));
    let listed = |name: &String| found.iter().any(|claim| claim.name_any() == *name);
    names.filter(|name| !listed(name)).collect()
}

/// Publishes the status, takes the planned step and updates the shared objects.
async fn finish<M: Members>(
    mut backend: KubernetesBackend<'_, M>,
    observed: Observed,
    previous: &ZooKeeperEnsembleStatus,
    owned: &Owned,
) -> Result<Outcome, BackendError> {
    let trouble = backend.cache.failures.last.clone();
    let (spec, now, trouble) = (backend.cx.spec, backend.cx.now, trouble.as_deref());
    let say = &mut |plan: &Plan| {
        if let Some(step) = &plan.next {
            tracing::Span::current().record("step", step.kind());
        }
        let words = plan.explained();
        if previous.plan.summary != words {
            tracing::info!("{words}");
        }
    };
    let act = || reconcile::act(spec, &mut backend, observed, previous, trouble, now, say);
    let mut outcome = boxed(act).await?;
    let (cx, cache) = (&backend.cx, backend.cache);
    if let (Some(_), Some(stored)) = (backend.problems, &cx.ensemble.status) {
        // Only the stored conditions say that the manifest is invalid.
        outcome.status.conditions.clone_from(&stored.conditions);
        outcome.status.summary.clone_from(&stored.summary);
        outcome.status.advice.clone_from(&stored.advice);
    }
    if outcome.plan.next.is_none() {
        cache.published_step = None;
    }
    let observed = outcome.observed;
    let shared = boxed(|| upkeep::run(backend.ctx, cx, &observed, owned, cache)).await;
    Ok(Outcome {
        spec: Some(spec.clone()),
        plan: outcome.plan,
        status: outcome.status,
        done: outcome.done,
        shared,
        figures: Figures::of(&observed),
    })
}

/// The observation is out of date: look again soon.
const PAUSE_OUTDATED: Duration = Duration::from_millis(500);
/// A step was taken: see its effect soon.
const PAUSE_STEP: Duration = Duration::from_millis(200);
/// The plan waits for something that may not trigger a watch.
const PAUSE_WAITING: Duration = Duration::from_secs(1);
/// Only the members are queried, not the API server.
const PAUSE_AT_REST: Duration = Duration::from_secs(5);
const PAUSE_ERROR: Duration = Duration::from_secs(1);
const PAUSE_ERROR_MAX: Duration = Duration::from_secs(60);
