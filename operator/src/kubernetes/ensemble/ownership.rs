//! Settles which operator manages an ensemble if two of them watch it, as with two releases of the
//! chart. If both acted and had different images for the members, each would keep restarting what
//! the other has just restarted. So only one of them acts. The other one asks in the status whether
//! the first is still there, and takes over if there is no answer.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::context::{Context, ReconcileCache};
use super::status::patch_status;
use crate::backend::BackendError;
use crate::crd::status::KeeperStatus;
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::objects_view::health;
use crate::kubernetes::schedule::queue::Key;
use crate::status::Now;

/// True if this operator manages the ensemble. If another one is on record, asks it whether it is
/// still there.
pub(crate) async fn check<M>(
    ctx: &Context<M>,
    ensemble: &Arc<ZooKeeperEnsemble>,
    cache: &mut ReconcileCache,
    now: Now,
) -> Result<bool, BackendError> {
    let Some(own) = &ctx.settings.operator else {
        return Ok(true);
    };
    let status = ensemble.status.clone().unwrap_or_default();
    let ownership = ownership(status.keeper.as_ref(), own, cache.asked_keeper_at, now);
    if ownership != Ownership::Ours {
        ctx.turns.give_back(&Key::of(ensemble));
    }
    match ownership {
        Ownership::Ours => Ok(true),
        Ownership::Asked => Ok(false),
        Ownership::Ask(question) => {
            let status = ZooKeeperEnsembleStatus {
                keeper: Some(question),
                ..status
            };
            patch_status(ctx, ensemble, cache, &status).await?;
            cache.asked_keeper_at = Some(now);
            Ok(false)
        }
        Ownership::Theirs(other) => Err(BackendError::Refused(format!(
            "the operator {other} manages this ensemble, so this one ({own}) leaves it alone; let only one of them watch this namespace"
        ))),
    }
}

/// The relation of this operator to an ensemble.
#[derive(Clone, Debug, PartialEq)]
enum Ownership {
    /// This operator manages it.
    Ours,
    /// Another operator is on record: write this to ask whether it is still there.
    Ask(KeeperStatus),
    /// The other operator was asked, and may still answer.
    Asked,
    /// The other operator has answered, so it manages the ensemble.
    Theirs(String),
}

/// Decides whether this operator manages an ensemble. `asked_at` is when this process last asked.
fn ownership(
    keeper: Option<&KeeperStatus>,
    own: &str,
    asked_at: Option<Now>,
    now: Now,
) -> Ownership {
    let Some(keeper) = keeper.filter(|keeper| keeper.operator != own) else {
        return Ownership::Ours;
    };
    let within = |then: Now, limit: Duration| health::elapsed(then, now) < limit;
    if keeper.asked_by.as_deref() == Some(own) {
        let asked_at = keeper.asked_at.as_ref();
        return match asked_at.is_some_and(|at| within(at.0, ANSWER_WITHIN)) {
            true => Ownership::Asked,
            false => Ownership::Ours,
        };
    }
    if asked_at.is_some_and(|at| within(at, ASK_EVERY)) {
        return Ownership::Theirs(keeper.operator.clone());
    }
    Ownership::Ask(KeeperStatus {
        operator: keeper.operator.clone(),
        asked_by: Some(own.to_owned()),
        asked_at: Some(Time(now)),
    })
}

/// Longer than the longest pause between two passes.
const ANSWER_WITHIN: Duration = Duration::from_secs(90);
const ASK_EVERY: Duration = Duration::from_secs(600);

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Now {
        Now::from_second(second).unwrap()
    }

    #[test]
    fn an_ensemble_changes_hands_only_when_its_keeper_is_silent() {
        let keeper = KeeperStatus {
            operator: "a/op".into(),
            ..KeeperStatus::default()
        };
        assert_eq!(ownership(None, "b/op", None, at(0)), Ownership::Ours);
        assert_eq!(
            ownership(Some(&keeper), "a/op", None, at(0)),
            Ownership::Ours
        );
        let Ownership::Ask(asked) = ownership(Some(&keeper), "b/op", None, at(0)) else {
            panic!("it has to ask first");
        };
        let asks = |second| ownership(Some(&asked), "b/op", Some(at(0)), at(second));
        assert_eq!(asks(89), Ownership::Asked);
        assert_eq!(asks(90), Ownership::Ours, "nobody answered");
        // The keeper answers by writing its own name alone.
        let answered = |second| ownership(Some(&keeper), "b/op", Some(at(0)), at(second));
        assert_eq!(answered(5), Ownership::Theirs("a/op".into()));
        assert!(
            matches!(answered(600), Ownership::Ask(_)),
            "it may have gone"
        );
    }
}
