//! Asks the API server in dry runs, before a manifest comes into force and before a member stops.
//!
//! The quota is the last check of admission. So an object that only exceeds a quota has passed all
//! other checks.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, ResourceQuota};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::{ListParams, ObjectMeta};
use kube::{Api, ResourceExt};

use crate::backend::Class;
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::{claim, names, pod, record, requests};
use crate::kubernetes::objects_view::quota::{Amounts, Quota, add, charge};
use crate::kubernetes::objects_view::{health, outgoing};
use crate::membership::{Role, ServerId};
use crate::status::Now;
use crate::wanted::edit::Edit;

/// The cluster's last answer to an edit.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    generation: Option<i64>,
    at: Now,
    refusal: Option<String>,
}

impl Verdict {
    /// Why the cluster refuses an edit, if it does.
    pub(super) async fn refusal(
        &mut self,
        cx: &EnsembleApi<'_>,
        edit: &Edit,
    ) -> Result<Option<String>, ApiError> {
        let generation = cx.spec.generation;
        if self.generation != generation || health::elapsed(self.at, cx.now) >= ASK_AGAIN_AFTER {
            let fields = Vec::from_iter(edit.fields.iter().map(String::as_str)).join(", ");
            let refusal = match Box::pin(check_edit(cx, edit)).await {
                Ok(()) => None,
                Err(error) if error.class == Class::Refused => Some(format!(
                    "the cluster refuses the change of {fields}: {}",
                    error.why
                )),
                Err(error) => return Err(error),
            };
            *self = Self {
                generation,
                at: cx.now,
                refusal,
            };
        }
        Ok(self.refusal.clone())
    }
}

/// Pods that are to take the place of others.
struct Swap<'a> {
    new: Pod,
    count: usize,
    old: Vec<&'a Pod>,
    /// True if a pod is about to be created. An edit alone adds none to a quota of pods.
    is_restart: bool,
}

/// Checks that a member's next pod is accepted once its present one is gone.
pub(super) async fn check_restart(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    role: Role,
) -> Result<(), ApiError> {
    let swap = Swap {
        new: next_pod(cx, id, role),
        count: 1,
        is_restart: true,
        old: Vec::from_iter(cx.pod_seen(id)),
    };
    check_pods(cx, vec![swap]).await.map_err(|error| ApiError {
        what: format!("member {id} keeps running, because the dry run of its next pod fails"),
        ..error
    })
}

/// Checks all that a lost member would need to come back, and that the quota lasts for the whole
/// rollout.
async fn check_edit(cx: &EnsembleApi<'_>, edit: &Edit) -> Result<(), ApiError> {
    let status = cx.status();
    let mut swaps = Vec::new();
    for &role in &edit.roles {
        let members = status
            .members
            .iter()
            .filter(|it| it.role == role.to_string() && it.state != "retired");
        let ids = Vec::from_iter(members.map(|it| ServerId(it.id)));
        let id = ids.first().copied().unwrap_or(ServerId(1));
        let old = Vec::from_iter(ids.iter().filter_map(|id| cx.pod_seen(*id)));
        // An observer that has no room beside the running voters loses nothing by the edit.
        let present = match role == Role::Observer && status.leader.is_some() {
            true => old.len(),
            false => ids.len(),
        };
        swaps.push(Swap {
            new: next_pod(cx, id, role),
            // More members may wait for room, since that stops nobody.
            count: if edit.resizes {
                present.min(cx.spec.role(role).replicas)
            } else {
                0
            },
            old,
            is_restart: false,
        });
        if edit.reaches_volumes {
            check_volumes(cx, id, role).await?;
        }
    }
    if edit.reaches_volumes {
        check_classes(cx).await?;
    }
    check_pods(cx, swaps).await
}

/// The API server accepts a claim of any class. With a mistyped one, no lost member could be
/// replaced.
async fn check_classes(cx: &EnsembleApi<'_>) -> Result<(), ApiError> {
    let api = Api::<StorageClass>::all(cx.client.clone());
    for name in outgoing::new_classes(cx.spec, &cx.seen) {
        let what = format!("reading storage class {name}");
        match call(&what, api.get_metadata_opt(name)).await {
            Ok(Some(_)) => {}
            Ok(None) => {
                return Err(ApiError {
                    what,
                    why: format!(
                        "there is no storage class {name:?}; kubectl get storageclass lists them"
                    ),
                    class: Class::Refused,
                });
            }
            // An operator may have no rights outside its namespaces.
            Err(error) if error.class == Class::Refused => {
                tracing::warn!(%error, "trusting that the class exists")
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

async fn check_volumes(cx: &EnsembleApi<'_>, id: ServerId, role: Role) -> Result<(), ApiError> {
    for claim in claim::claims(&cx.ensemble, cx.spec, id, role, false) {
        if !record::is_record(&claim) {
            dry_run(cx, claim).await?;
        }
    }
    let metadata = ObjectMeta {
        name: Some(names::member_config(&cx.spec.name, id)),
        labels: Some(names::member_labels(&cx.spec.name, id, role)),
        ..ObjectMeta::default()
    };
    dry_run(
        cx,
        ConfigMap {
            metadata,
            ..ConfigMap::default()
        },
    )
    .await
    .map(drop)
}

/// Tries with the default requests and then without, as a start does.
async fn check_pods(cx: &EnsembleApi<'_>, swaps: Vec<Swap<'_>>) -> Result<(), ApiError> {
    let has_defaults = swaps
        .iter()
        .any(|it| requests::with_default(&it.new).is_some());
    let with_defaults = |pod: &Pod| requests::with_default(pod).unwrap_or_else(|| pod.clone());
    match Box::pin(check_swaps(cx, &swaps, with_defaults)).await {
        Err(error) if error.class == Class::Refused && has_defaults => {
            Box::pin(check_swaps(cx, &swaps, Pod::clone)).await
        }
        outcome => outcome,
    }
}

async fn check_swaps(
    cx: &EnsembleApi<'_>,
    swaps: &[Swap<'_>],
    shape: fn(&Pod) -> Pod,
) -> Result<(), ApiError> {
    let mut quotas = list_quotas(cx).await?;
    let (mut needed, mut freed) = (Amounts::new(), Amounts::new());
    for swap in swaps {
        let (pod, exceeded) = dry_run(cx, shape(&swap.new)).await?;
        let mut each = charge(&pod);
        if let Some((quota, asked)) = exceeded {
            // These figures include what webhooks and LimitRanges add.
            each.extend(asked);
            if !quotas.iter().any(|it| it.name == quota.name) {
                // It may count one priority class alone, and then gets nothing back from a pod of
                // another.
                if swap.count > 0 && swap.old.iter().all(|old| is_of_other_class(&pod, old)) {
                    check_room(&quota, &each, &Amounts::new())?;
                }
                quotas.push(quota);
            }
        }
        each.retain(|name, _| swap.is_restart || !["pods", "count/pods"].contains(&name.as_str()));
        add(&mut needed, &each, swap.count);
        swap.old
            .iter()
            .for_each(|old| add(&mut freed, &charge(old), 1));
    }
    quotas
        .iter()
        .try_for_each(|it| check_room(it, &needed, &freed))
}

fn is_of_other_class(new: &Pod, old: &Pod) -> bool {
    let [new, old] = [new, old].map(|it| it.spec.as_ref()?.priority_class_name.as_ref());
    new.is_some() && new != old
}

fn check_room(quota: &Quota, needed: &Amounts, freed: &Amounts) -> Result<(), ApiError> {
    quota.shortage(needed, freed).map_or(Ok(()), |why| {
        Err(ApiError {
            what: "checking the quota".into(),
            why: format!("{why}; raise the quota, or ask for less"),
            class: Class::Refused,
        })
    })
}

/// The quotas that count all pods.
pub(super) async fn list_quotas(cx: &EnsembleApi<'_>) -> Result<Vec<Quota>, ApiError> {
    let (api, all) = (cx.api::<ResourceQuota>(), ListParams::default());
    let list = call("listing the quotas", api.list(&all)).await?;
    Ok(list.into_iter().filter_map(Quota::listed).collect())
}

/// Returns the object as it would be stored, or as it was sent and with the quota that it exceeds.
async fn dry_run<K: Namespaced>(
    cx: &EnsembleApi<'_>,
    mut object: K,
) -> Result<(K, Option<(Quota, Amounts)>), ApiError> {
    // Under its own name it exists, and the answer would not show what webhooks make of it.
    object.meta_mut().name = Some(format!("{}-dry-run", object.name_any()));
    match Box::pin(cx.try_create(&object)).await {
        Ok(stored) => Ok((stored, None)),
        Err(error) => Ok((object, Some(Quota::exceeded(&error.why).ok_or(error)?))),
    }
}

fn next_pod(cx: &EnsembleApi<'_>, id: ServerId, role: Role) -> Pod {
    pod::pod(&cx.ensemble, cx.spec, cx.desired, cx.settings, id, role)
}

/// Somebody may have raised the quota. A webhook that hangs holds up a pass for ten seconds, so
/// this is longer.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(20);
