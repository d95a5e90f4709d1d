//! Puts the result of a pass on the board, for the metrics and the page.

use crate::backend::{BackendError, Class};
use crate::crd::ZooKeeperEnsemble;
use crate::monitor::board::{Board, Name};
use crate::status::Now;

use crate::kubernetes::ensemble::context::{Context, ReconcileCache};
use crate::kubernetes::ensemble::pass::{Outcome, errors};
use crate::kubernetes::ensemble::status::accepted;
use crate::kubernetes::schedule::queue::Key;

/// Shows what a pass over `ensemble` has found. If it has not got that far, shows the stored
/// status: an ensemble must not vanish from the metrics just when something is wrong with it.
pub fn show<M>(
    ctx: &Context<M>,
    board: &Board,
    ensemble: &ZooKeeperEnsemble,
    cache: &ReconcileCache,
    outcome: &Result<Outcome, BackendError>,
    now: Now,
) {
    let key = Key::of(ensemble);
    let name = Name::new(&key.namespace, &key.name);
    if let Ok(outcome) = outcome
        && let Some(spec) = &outcome.spec
    {
        board.show(&name, spec, &outcome.status, outcome.figures, now);
        if let (Some(step), Some(done)) = (&outcome.plan.next, &outcome.done) {
            board.step(&name, step, outcome.plan.cause.as_ref(), done, now);
        }
        return;
    }
    let error = errors(outcome).next();
    let stored = cache.written.object().unwrap_or(ensemble);
    let status = stored.status.clone().unwrap_or_default();
    let keepers = status.keeper.as_ref().zip(ctx.settings.operator.as_ref());
    let is_foreign = keepers.is_some_and(|(keeper, own)| keeper.operator != *own);
    if is_foreign || stored.metadata.deletion_timestamp.is_some() {
        return board.forget(&name);
    }
    let spec = accepted(stored).ok().flatten();
    let error = error.filter(|error| error.class() != Class::Outdated);
    board.show_stored(&name, spec.as_ref(), &status, error);
}
