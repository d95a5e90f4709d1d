//! Deletes an ensemble, as may happen by mistake or through a tool, and applies it again.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::ensemble::{KIND, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::{AT_REST, Stage};

#[test]
fn an_ensemble_that_is_deleted_and_applied_again_has_its_data_and_its_votes() -> Result<()> {
    let title = "1-3-5 voters, deleted and applied again";
    needs::long_on_cluster()?;
    let stage = Stage::set(title, "second-life")?;
    let ensemble = stage.ensemble(1, 0)?;
    let service = ensemble.headless_service();
    let load = Load::start(stage.namespace(), "load", &Plan::steady(&service))?;
    // Members that joined later were not there when the ensemble was created. They must be
    // recognized as voters all the same.
    for voters in [3, 5] {
        ensemble.patch(&json!({"voters": {"replicas": voters}}))?;
        ensemble.wait_at_rest(AT_REST)?;
    }
    load.wait_progress(20, Duration::from_secs(20))?;
    stage
        .namespace()
        .kubectl(&["delete", KIND, &ensemble.name])?;
    let begin = Instant::now();
    ensemble.apply(&Wanted::new(5, 0))?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    say(format!(
        "at rest again after {:.1} s",
        begin.elapsed().as_secs_f64()
    ));
    let voting = seen
        .members()
        .iter()
        .filter(|it| it.role == "voter")
        .count();
    ensure!(voting == 5, "{voting} members vote instead of 5");
    load.wait_progress(20, Duration::from_secs(60))?;
    load.finish(&ensemble.addresses()?)?;
    stage.passed()
}
