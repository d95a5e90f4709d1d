//! The common part of most tests: clients write while something happens, and afterwards no write
//! may be lost.

use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use e2e::kube::bed::Bed;
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::report::{millis, say};

use crate::{AT_REST, Stage, clients};

/// Longest time without a write after the leader disappears without notice: two failed rounds of
/// pings and an election.
pub(crate) const LOST_LEADER: Duration = Duration::from_secs(30);
/// Longest time without a write when any member, even the leader, is asked to stop.
pub(crate) const HAND_OVER: Duration = Duration::from_secs(5);

/// A load that runs while a test breaks things.
pub(crate) struct Served<'a> {
    ensemble: &'a Ensemble<'a>,
    load: Load<'a>,
    bed: Option<Bed<'a>>,
    longest: Duration,
}

impl<'a> Served<'a> {
    /// Starts the load.
    pub(crate) fn start(stage: &'a Stage, ensemble: &'a Ensemble<'a>) -> Result<Self> {
        Self::start_as(stage, ensemble, &Plan::steady(&ensemble.headless_service()))
    }

    /// Starts the load on `node`, which the test must not disturb.
    pub(crate) fn start_on(
        stage: &'a Stage,
        ensemble: &'a Ensemble<'a>,
        node: &str,
    ) -> Result<Self> {
        let plan = Plan::steady(&ensemble.headless_service()).on(node);
        Self::start_as(stage, ensemble, &plan)
    }

    fn start_as(stage: &'a Stage, ensemble: &'a Ensemble<'a>, plan: &Plan) -> Result<Self> {
        let load = Load::start(stage.namespace(), "load", plan)?;
        Ok(Self {
            ensemble,
            load,
            bed: None,
            longest: Duration::ZERO,
        })
    }

    /// Adds real clients on `connect`, whose figures are reported. The test must not disturb their
    /// `node`.
    pub(crate) fn with_bed(mut self, node: Option<&str>) -> Result<Self> {
        let mut plan = clients::on_connect(self.ensemble, clients::CLIENTS)?;
        plan.node = node.map(str::to_owned);
        self.bed = Some(Bed::start(self.ensemble, &plan)?);
        Ok(self)
    }

    /// Runs `act`, and waits until the ensemble is at rest and writes continue. Fails if writes
    /// paused for `bound` or longer.
    pub(crate) fn through(
        &mut self,
        what: &str,
        bound: Duration,
        act: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let (from, begin) = (self.load.now_ms()?, Instant::now());
        let began = SystemTime::now();
        act().with_context(|| what.to_owned())?;
        let acted = begin.elapsed();
        self.ensemble
            .wait_at_rest(AT_REST)
            .with_context(|| what.to_owned())?;
        let took = begin.elapsed();
        self.load.wait_progress(20, bound * 4)?;
        let gap = self.load.gap(from, self.load.now_ms()?)?;
        self.longest = self.longest.max(gap);
        say(format!(
            "{what}: {:.1} s, at rest after {:.1} s; longest time without a write {}",
            acted.as_secs_f64(),
            took.as_secs_f64(),
            millis(gap)
        ));
        if let Some(bed) = &self.bed {
            say(format!("real clients:{}", bed.since(began)?));
        }
        ensure!(gap < bound, "{what}: no writes for {gap:?}");
        Ok(())
    }

    /// Ends the load. Checks that every member has all acknowledged writes, and that no session has
    /// expired.
    pub(crate) fn end(self) -> Result<()> {
        if let Some(bed) = self.bed {
            let reconnects = bed.all_along()?.total().reconnects;
            ensure!(reconnects > 0, "no real client had to reconnect");
            bed.finish()?;
        }
        let verdict = self.load.finish(&self.ensemble.addresses()?)?;
        say(format!(
            "longest time without a write in the whole test: {}",
            millis(self.longest)
        ));
        ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
        Ok(())
    }
}
