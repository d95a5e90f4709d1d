//! Chooses the manifest in force. While the current one is invalid, or the cluster refuses its
//! objects, the last accepted one stays, so that its members are still looked after.

use std::sync::Arc;

use super::boxed;
use super::context::{Context, ReconcileCache};
use super::status::accepted;
use crate::crd::ZooKeeperEnsemble;
use crate::kubernetes::Settings;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::{ObjectsView, outgoing, stages};
use crate::kubernetes::take_over::progress::progress;
use crate::resolve::resume;
use crate::status::Now;
use crate::wanted::accepted::{accepted_in_format_1, has_same_overrides, validate_after};
use crate::wanted::desired::desired;
use crate::wanted::edit::Edit;
use crate::wanted::memory::Limit;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::{Problem, backup_on_kubernetes, beyond_the_pod};

/// The manifest in force, if one was ever accepted, and the problems of the current one.
pub(super) async fn in_force<M>(
    ctx: &Context<M>,
    ensemble: &Arc<ZooKeeperEnsemble>,
    seen: &ObjectsView,
    cache: &mut ReconcileCache,
    now: Now,
) -> Result<(Option<ValidSpec>, Option<String>), ApiError> {
    let stored = accepted(ensemble).map(|it| it.or_else(|| accepted_in_format_1(ensemble)));
    let before = stored.as_ref().ok().and_then(Option::as_ref);
    let resumed = |mut it: ValidSpec| {
        it.recall_site_ids(seen.files());
        // Without the record of a take-over, not even the last valid manifest can be followed.
        let progress = progress(ensemble, &it, seen).ok()?;
        Some(resume(
            ctx.settings.complete(it),
            ensemble.status.as_ref(),
            &stages::running(seen),
            progress,
        ))
    };
    let mut current = validate_after(ensemble, before);
    if let Ok(it) = &mut current {
        cache.default_class.complete(&ctx.client, it, seen).await?;
        boxed(|| cache.home_secret.complete(&ctx.client, ensemble, it, now)).await?;
    }
    let current = current.and_then(|it| checked(&ctx.settings, ensemble, before, seen, it));
    let mut problems = match current.map(resumed) {
        Err(problems) => Vec::from_iter(problems.iter().map(ToString::to_string)),
        Ok(current) => {
            let edit = before
                .zip(current.as_ref())
                .and_then(|(old, new)| Edit::between(old, new));
            let (Some(edit), Some(spec)) = (edit, &current) else {
                return Ok((current, None));
            };
            let cx = EnsembleApi {
                client: &ctx.client,
                fence: &ctx.fence,
                settings: &ctx.settings,
                ensemble: Arc::clone(ensemble),
                spec,
                desired: &desired(spec),
                seen: seen.clone(),
                now,
            };
            match boxed(|| cache.verdict.refusal(&cx, &edit)).await? {
                None => return Ok((current, None)),
                Some(refusal) => vec![refusal],
            }
        }
    };
    let mut before = stored.unwrap_or_else(|error| {
        problems.push(format!("status.acceptedSpec cannot be read: {error}"));
        None
    });
    if let Some(it) = &mut before {
        cache.default_class.complete(&ctx.client, it, seen).await?;
        boxed(|| cache.home_secret.complete(&ctx.client, ensemble, it, now)).await?;
    }
    Ok((before.and_then(resumed), Some(problems.join("; "))))
}

/// Checks a valid manifest against the operator's settings and the ensemble's state.
fn checked(
    settings: &Settings,
    ensemble: &ZooKeeperEnsemble,
    before: Option<&ValidSpec>,
    seen: &ObjectsView,
    spec: ValidSpec,
) -> Result<ValidSpec, Vec<Problem>> {
    let mut problems = backup_on_kubernetes(ensemble, settings.any_pod_overrides);
    if !settings.any_pod_overrides && !before.is_some_and(|it| has_same_overrides(&spec, it)) {
        problems.extend(beyond_the_pod(&ensemble.spec));
    }
    problems.extend(progress(ensemble, &spec, seen).err());
    if let (Some(before), Some(status)) = (before, &ensemble.status) {
        problems.extend(outgoing::check_edit(before, &spec, status, seen));
        for limit in [Limit::Container(names::CONTAINER), Limit::Config] {
            problems.extend(limit.check_edit(before, &spec, status));
        }
    }
    problems.is_empty().then_some(spec).ok_or(problems)
}
