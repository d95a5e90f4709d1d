//! Remembers which kinds of steps have failed, so that the plan lets others go first.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::backend::{BackendError, Class};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::plan::Step;
use crate::status::Now;

/// The manifest's generation and the time of the last failure, by the kind of step.
#[derive(Debug, Default)]
pub(crate) struct FailedSteps(BTreeMap<&'static str, (Option<i64>, Now)>);

impl FailedSteps {
    /// Notes the outcome of a step. A conflict is no failure, since the next attempt will work.
    pub(super) fn note(
        &mut self,
        cx: &EnsembleApi<'_>,
        step: &Step,
        done: &Result<(), BackendError>,
    ) {
        match done.as_ref().is_err_and(|it| it.class() != Class::Outdated) {
            true => self.0.insert(step.kind(), (cx.spec.generation, cx.now)),
            false => self.0.remove(step.kind()),
        };
    }

    /// The value of `Observed::failed_steps`. An edit may be the fix, so it ends the pause.
    pub(super) fn recent(&self, cx: &EnsembleApi<'_>) -> Vec<&'static str> {
        let recent = self.0.iter().filter(|(_, (generation, at))| {
            *generation == cx.spec.generation && cx.now < *at + PAUSE
        });
        recent.map(|(kind, _)| *kind).collect()
    }
}

/// Each attempt restarts the time after which a wait counts as stalled, so this is well above it.
const PAUSE: Duration = Duration::from_secs(600);
