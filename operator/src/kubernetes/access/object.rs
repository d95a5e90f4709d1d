//! The requests for the object of an access: its status and its finalizer.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::json;

use crate::backend::BackendError;
use crate::crd::sharing::{ZooKeeperAccess, ZooKeeperAccessStatus};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::ensemble::context::Context;
use crate::kubernetes::objects::merge_patch::difference;
use crate::kubernetes::schedule::queue::Key;
use crate::status::Now;
use crate::tenant::{NOT_ALLOWED, NotReady, Tenant};

/// The ensemble that an access asks for.
pub(crate) fn ensemble_of(access: &ZooKeeperAccess) -> Key {
    let named = access.spec.ensemble.clone();
    Key {
        namespace: named.namespace.or(access.namespace()).unwrap_or_default(),
        name: named.name,
    }
}

/// Reads a tenant's access from the API server itself.
pub(super) async fn read_live(
    client: &Client,
    tenant: &Tenant,
) -> Result<Option<ZooKeeperAccess>, ApiError> {
    let api = Api::namespaced(client.clone(), tenant.namespace());
    call(
        format!("reading access {}", tenant.user()),
        api.get_opt(tenant.name()),
    )
    .await
}

/// Adds or removes the finalizer. Only an access whose data is to be deleted has it, so no other
/// holds up a namespace's deletion.
pub(super) async fn set_finalizer<M>(
    ctx: &Context<M>,
    access: &ZooKeeperAccess,
    is_wanted: bool,
) -> Result<(), NotReady> {
    let mut all = access.finalizers().to_vec();
    if all.iter().any(|it| it == FINALIZER) == is_wanted {
        return Ok(());
    }
    all.retain(|it| it != FINALIZER);
    all.extend(is_wanted.then(|| FINALIZER.to_owned()));
    let patch = Patch::Merge(
        json!({"metadata": {"resourceVersion": access.resource_version(), "finalizers": all}}),
    );
    let (name, what) = (access.name_any(), "changing the finalizers of the access");
    ctx.fence.check(what).map_err(failed)?;
    let written = call(
        what,
        api(ctx, access).patch(&name, &PatchParams::default(), &patch),
    )
    .await;
    written.map(drop).map_err(failed)
}

/// Writes the outcome of a pass into the status, if that changes it. A passing trouble keeps the
/// record of what was handed out, and any trouble that of the subtree.
pub(super) async fn report<M>(
    ctx: &Context<M>,
    access: &ZooKeeperAccess,
    outcome: Result<ZooKeeperAccessStatus, NotReady>,
    now: Now,
) -> Result<(), ApiError> {
    let before = access.status.clone().unwrap_or_default();
    let (mut status, value, reason, message) = match outcome {
        Ok(status) => (
            status,
            "True",
            "Granted",
            "the Secret is ready to use".into(),
        ),
        Err(NotReady {
            reason: reason @ (NOT_ALLOWED | NO_ENSEMBLE),
            message,
        }) => {
            let subtree = ZooKeeperAccessStatus {
                path: before.path.clone(),
                ..ZooKeeperAccessStatus::default()
            };
            (subtree, "False", reason, message)
        }
        Err(NotReady { reason, message }) => (before.clone(), "False", reason, message),
    };
    let same = before.conditions.first().filter(|it| it.status == value);
    status.conditions = vec![Condition {
        type_: "Ready".into(),
        status: value.into(),
        reason: reason.into(),
        message: message.clone(),
        observed_generation: access.metadata.generation,
        last_transition_time: same.map_or(Time(now), |it| it.last_transition_time.clone()),
    }];
    if status == before {
        return Ok(());
    }
    let (name, what) = (access.name_any(), "writing the status of an access");
    tracing::info!(
        namespace = access.namespace(),
        access = name,
        reason,
        "{message}"
    );
    let patch = Patch::Merge(
        json!({"metadata": {"uid": access.uid()}, "status": difference(&json!(before), json!(status))}),
    );
    ctx.fence.check(what)?;
    call(
        what,
        api(ctx, access).patch_status(&name, &PatchParams::default(), &patch),
    )
    .await?;
    Ok(())
}

/// An error as the reason why an access is not ready.
pub(super) fn failed(error: impl Into<BackendError>) -> NotReady {
    NotReady::new("RequestFailed", error.into().to_string())
}

fn api<M>(ctx: &Context<M>, access: &ZooKeeperAccess) -> Api<ZooKeeperAccess> {
    Api::namespaced(ctx.client.clone(), &access.namespace().unwrap_or_default())
}

/// The reason of an access whose ensemble is not there.
pub(super) const NO_ENSEMBLE: &str = "NoEnsemble";
const FINALIZER: &str = "zookeeper.ensemble.dev/delete-subtree";
