//! One pass: observe, plan, publish, execute. The same for every backend.

use crate::backend::{Backend, BackendError};
use crate::observed::Observed;
use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::plan::{Plan, plan, rebalance};
use operator_model::status::{self, LastPass, Now};
use operator_model::wanted::desired::desired;
use operator_model::wanted::valid_spec::ValidSpec;

/// The result of a pass.
#[derive(Debug)]
pub struct Outcome {
    /// The ensemble before the step.
    pub observed: Observed,
    /// The plan; its `next` step was carried out.
    pub plan: Plan,
    /// The status that was published before the step.
    pub status: ZooKeeperEnsembleStatus,
    /// The outcome of the step or of the round of rebalancing, if there was one.
    pub done: Option<Result<(), BackendError>>,
}

/// Observes, and then [`act`]s.
pub async fn pass<B: Backend>(
    spec: &ValidSpec,
    backend: &mut B,
    previous: &ZooKeeperEnsembleStatus,
    trouble: Option<&str>,
    last_pass: &mut LastPass,
    now: Now,
    say: &mut dyn FnMut(&Plan),
) -> Result<Outcome, BackendError> {
    let observed = Observed {
        unwatched: last_pass.is_broken(now),
        ..backend.observe(spec).await?
    };
    let outcome = act(spec, backend, observed, previous, trouble, now, say).await?;
    last_pass.note(&outcome.status, now);
    Ok(outcome)
}

/// Plans from what was observed. The status is published before the step is taken, so that the
/// intention is on record.
pub async fn act<B: Backend>(
    spec: &ValidSpec,
    backend: &mut B,
    observed: Observed,
    previous: &ZooKeeperEnsembleStatus,
    trouble: Option<&str>,
    now: Now,
    say: &mut dyn FnMut(&Plan),
) -> Result<Outcome, BackendError> {
    let desired = desired(spec);
    let plan = plan(spec, &desired, &observed);
    let mut status = status::compute(spec, &desired, &observed, &plan, previous, trouble, now);
    let round = rebalance::follow(spec, &observed, &plan, &mut status.rebalance, trouble, now);
    backend.publish(&status).await?;
    say(&plan);
    let done = match &plan.next {
        Some(step) => Some(backend.execute(spec, &desired, &observed, step).await),
        None if round.is_empty() => None,
        None => Some(Box::pin(backend.shed(&round)).await),
    };
    Ok(Outcome {
        observed,
        plan,
        status,
        done,
    })
}
