//! Writes an ensemble's status, and reads the manifest that it records.

use std::sync::Arc;

use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use operator_model::status::NOT_RESTORED;
use serde_json::{Value, json};

use super::context::{Context, ReconcileCache};
use super::failures::reason_of;
use crate::backend::BackendError;
use crate::crd::leader_changes::Cause;
use crate::crd::rebalance::RebalanceState;
use crate::crd::status::KeeperStatus;
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::api::events::Notice;
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::merge_patch::difference;
use crate::kubernetes::objects::names;
use crate::membership::ServerId;
use crate::status::{Now, blocked, worth_writing};
use crate::wanted::valid_spec::ValidSpec;

/// Writes a status if it is worth writing, and returns the updated object. The write is
/// compare-and-set: if anyone else has changed the object it fails, and the next pass sees the
/// change first.
pub(crate) async fn write_status<M>(
    ctx: &Context<M>,
    ensemble: &Arc<ZooKeeperEnsemble>,
    cache: &mut ReconcileCache,
    status: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Result<Option<Arc<ZooKeeperEnsemble>>, ApiError> {
    let keeper = ctx.settings.operator.clone().map(|operator| KeeperStatus {
        operator,
        ..KeeperStatus::default()
    });
    let status = ZooKeeperEnsembleStatus {
        keeper,
        ..status.clone()
    };
    let before = ensemble.status.as_ref();
    if before.is_some_and(|before| !worth_writing(before, &status, now)) {
        return Ok(None);
    }
    patch_status(ctx, ensemble, cache, &status).await.map(Some)
}

/// Writes what differs from the status that was read.
pub(crate) async fn patch_status<M>(
    ctx: &Context<M>,
    ensemble: &Arc<ZooKeeperEnsemble>,
    cache: &mut ReconcileCache,
    status: &ZooKeeperEnsembleStatus,
) -> Result<Arc<ZooKeeperEnsemble>, ApiError> {
    let before = ensemble.status.as_ref();
    let text = |status: &ZooKeeperEnsembleStatus| {
        serde_json::to_value(status).expect("a status is plain data")
    };
    let patch = Patch::Merge(json!({
        "metadata": { "resourceVersion": ensemble.resource_version() },
        "status": difference(&before.map_or(Value::Null, text), text(status)),
    }));
    let name = ensemble.name_any();
    let namespace = ensemble.namespace().unwrap_or_default();
    let api: Api<ZooKeeperEnsemble> = Api::namespaced(ctx.client.clone(), &namespace);
    let params = PatchParams::apply(names::FIELD_MANAGER);
    let what = format!("writing the status of {name}");
    ctx.fence.check(&what)?;
    let write = api.patch_status(&name, &params, &patch);
    let mut written = call(what, write).await?;
    // They are large, and the caches drop them too.
    written.metadata.managed_fields = None;
    let written = Arc::new(written);
    cache.written.note(ensemble, Arc::clone(&written));
    Ok(written)
}

/// The status of an ensemble that cannot be observed. It records the manifest in force, if no
/// status has yet.
pub(crate) fn unobserved(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    error: &BackendError,
    now: Now,
) -> ZooKeeperEnsembleStatus {
    let before = ensemble.status.clone().unwrap_or_default();
    let (generation, reason) = (ensemble.metadata.generation, reason_of(error.class()));
    let mut status = blocked(&before, generation, reason, &error.to_string(), now);
    status
        .accepted_spec
        .get_or_insert_with(|| accepted_text(spec));
    status
}

/// A valid manifest as text, for the status.
pub(crate) fn accepted_text(spec: &ValidSpec) -> String {
    serde_json::to_string(spec).expect("a manifest is plain data")
}

/// The last valid manifest; `None` if there has never been one.
pub(crate) fn accepted(
    ensemble: &ZooKeeperEnsemble,
) -> Result<Option<ValidSpec>, serde_json::Error> {
    let status = ensemble.status.as_ref();
    let Some(text) = status.and_then(|status| status.accepted_spec.as_ref()) else {
        return Ok(None);
    };
    let before: ValidSpec = serde_json::from_str(text)?;
    let mut spec = ValidSpec {
        name: ensemble.name_any(),
        namespace: ensemble.namespace().unwrap_or_default(),
        generation: ensemble.metadata.generation,
        ..before
    };
    spec.heed(&ensemble.spec);
    Ok(Some(spec))
}

/// The events for what has changed from one status to the next.
pub(crate) fn notices(
    before: &ZooKeeperEnsembleStatus,
    status: &ZooKeeperEnsembleStatus,
) -> Vec<Notice<'static>> {
    let mut all = leader_notices(before, status);
    if let (None, Some(uid)) = (&before.claims_of, &status.claims_of) {
        all.push(Notice {
            warns: false,
            reason: "DataFound",
            action: "Adopt",
            note: format!(
                "an earlier ensemble of this name (uid {uid}) has left its volumes behind; this one takes them over"
            ),
            member: None,
        });
    }
    let was = before.rebalance.as_ref().map(|it| it.state);
    if let Some(it) = status.rebalance.as_ref().filter(|it| Some(it.state) != was) {
        let notice = |reason| Notice::warning(reason, "Rebalance", it.message.clone());
        all.extend(match it.state {
            RebalanceState::Moving => None,
            RebalanceState::Balanced => (it.rounds > 0).then(|| Notice {
                warns: false,
                ..notice("Rebalanced")
            }),
            RebalanceState::GaveUp => Some(notice("NotRebalanced")),
        });
    }
    let rival = before.keeper.as_ref().and_then(|it| it.asked_by.as_ref());
    if let Some(rival) = rival {
        let note = format!(
            "another operator, {rival}, also watches this ensemble and leaves it to this one; let only one of them watch \
             this namespace"
        );
        all.push(Notice::warning("AnotherOperator", "Keep", note));
    }
    for (kind, action) in [("Stalled", "Wait"), (NOT_RESTORED, "Restore")] {
        if let [None, Some(condition)] = [before, status].map(|it| it.condition(kind, "True")) {
            let note = format!("{}: {}", condition.reason, condition.message);
            all.push(Notice::warning(kind, action, note));
        }
    }
    all
}

/// The events for the leader changes that were counted from one status to the next.
fn leader_notices(
    before: &ZooKeeperEnsembleStatus,
    status: &ZooKeeperEnsembleStatus,
) -> Vec<Notice<'static>> {
    let mut all = Vec::new();
    let (was, is) = (&before.leader_changes, &status.leader_changes);
    let leader = status
        .leader
        .map_or("no member".into(), |id| format!("member {id}"));
    let note = |how: &str, planned: bool| {
        let mut causes = is.history.iter().map(|change| change.cause);
        let cause = causes.rfind(|cause| cause.is_planned() == planned);
        let cause = cause.map_or("unknown", Cause::name);
        let epoch = status.epoch.unwrap_or_default();
        format!("{leader} leads in epoch {epoch}; the change was {how} (cause: {cause})")
    };
    let changes = [
        (is.planned > was.planned, false, "planned"),
        (is.unplanned > was.unplanned, true, "unplanned"),
    ];
    for (_, warns, how) in changes.into_iter().filter(|(changed, ..)| *changed) {
        all.push(Notice {
            warns,
            reason: if warns { "LeaderLost" } else { "LeaderMoved" },
            action: "Elect",
            note: note(how, !warns),
            member: status.leader.map(ServerId),
        });
    }
    all
}
