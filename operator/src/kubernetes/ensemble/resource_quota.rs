//! Takes a quota's room back from observers when a voter needs it.
//!
//! Ordering the requests is not enough: a quota stops counting a pod when its containers have
//! ended, but the next one of that name can be created only when the object is gone. And a new
//! voter comes when the observers already have all the room.

use k8s_openapi::api::core::v1::Pod;

use super::admission::list_quotas;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects_view::quota::{Amounts, Quota, add, charge};
use crate::membership::{Role, ServerId};
use crate::observed::Observed;

/// The fewest observers whose pods must go so that a refused voter's pod fits: first those that
/// serve nobody, then the newest. Empty if enough are ending already. `None` if it would not help.
pub(super) async fn observers_in_the_way(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    refusal: &str,
) -> Result<Option<Vec<ServerId>>, ApiError> {
    let observers = observed
        .with_role(Role::Observer)
        .filter(|id| !observed.votes(*id));
    let pods = observers.filter_map(|id| Some((id, &observed.members[&id], cx.pod_seen(id)?)));
    let mut pods = Vec::from_iter(pods);
    let Some((quota, needed)) = Quota::exceeded(refusal).filter(|_| !pods.is_empty()) else {
        return Ok(None);
    };
    // A quota with a scope may count the voters' priority class alone.
    let counts_all = list_quotas(cx)
        .await?
        .iter()
        .any(|it| it.name == quota.name);
    let class = &cx.spec.voters.pod.priority_class_name;
    let counts =
        |pod: &Pod| counts_all || pod.spec.iter().all(|it| it.priority_class_name == *class);
    // A pod on a lost node does not end.
    pods.retain(|(_, member, pod)| counts(pod) && !member.is_cut_off());
    pods.sort_by_key(|(id, member, _)| (member.ends_soon(), !member.serves(), *id));
    let (mut freed, mut ids) = (Amounts::new(), Vec::new());
    for (id, member, pod) in pods.into_iter().rev() {
        add(&mut freed, &charge(pod), 1);
        ids.extend((!member.ends_soon()).then_some(id));
        if quota.shortage(&needed, &freed).is_none() {
            return Ok(Some(ids));
        }
    }
    Ok(None)
}
