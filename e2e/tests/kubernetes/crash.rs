//! Crashes the operator before and after every kind of step. The next operator must continue from
//! the state that it finds.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::operator::{NAME, Operator};
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::served::{HAND_OVER, Served};
use crate::{AT_REST, Stage};

/// Exit code of an operator that crashes on purpose.
pub(crate) const CRASHED: i64 = 70;
const MAX_WAIT: Duration = Duration::from_secs(120);
/// Name of a storage class that allows volume expansion.
pub(crate) const GROWING: &str = "zk-e2e-growing";

/// Runs operators that crash at a certain step, one after the other.
struct Crashes {
    operator: Operator,
    count: usize,
}

impl Crashes {
    /// Crashes one operator before each step and one after it. Then runs one without a crash until
    /// the ensemble is at rest.
    fn through(&mut self, ensemble: &Ensemble<'_>, steps: &[&str]) -> Result<()> {
        for step in steps {
            for point in ["CRASH_BEFORE", "CRASH_AFTER"] {
                self.start(&[(point, step)])?;
                let code = self
                    .operator
                    .wait_end(NAME, MAX_WAIT)
                    .with_context(|| format!("{point} {step}"))?;
                ensure!(code == CRASHED, "{point} {step}: exit code {code}");
                self.operator.remove_alone(NAME)?;
            }
        }
        self.start(&[])?;
        ensemble.wait_at_rest(AT_REST)?;
        self.operator.remove_alone(NAME)
    }

    /// With another name for its lease, the operator would wait 90 s for an answer from the crashed
    /// one.
    fn start(&mut self, variables: &[(&str, &str)]) -> Result<()> {
        self.count += 1;
        self.operator.start_alone(NAME, variables)
    }
}

#[test]
fn an_operator_that_ends_at_any_step_is_followed_by_one_that_goes_on() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("the operator crashes at every kind of step", "crash")?;
    let operator = stage.operator;
    growing_class(operator)?;
    operator.scale(0)?;
    let mut crashes = Crashes { operator, count: 0 };
    let begin = Instant::now();
    let wanted = Wanted {
        more: format!("  storage: {{size: 1Gi, storageClass: {GROWING}}}\n"),
        ..Wanted::new(1, 0)
    };
    let ensemble = Ensemble::create(stage.namespace(), "demo", &wanted)?;
    crashes.through(&ensemble, &["Bootstrap", "StartMembers"])?;
    let mut served = Served::start(&stage, &ensemble)?;
    let grow = [
        "CreateMember",
        "StartMembers",
        "PromoteToVoter",
        "RenderConfig",
    ];
    let shrink = ["RemoveFromEnsemble", "StopMembers", "RetireMember"];
    let changes: [(&str, Value, &[&str]); 4] = [
        ("to 3 voters", json!({"voters": {"replicas": 3}}), &grow),
        (
            "restartedAt",
            json!({"restartedAt": "now"}),
            &["RestartMember"],
        ),
        (
            "larger volumes",
            json!({"storage": {"size": "2Gi"}}),
            &["GrowVolume"],
        ),
        ("to 1 voter", json!({"voters": {"replicas": 1}}), &shrink),
    ];
    for (what, patch, steps) in &changes {
        served.through(what, HAND_OVER, || {
            ensemble.patch(patch)?;
            crashes.through(&ensemble, steps)
        })?;
    }
    served.through("to 3 voters again", HAND_OVER, || {
        ensemble.patch(&json!({"voters": {"replicas": 3}}))?;
        crashes.through(&ensemble, &[])
    })?;
    served.through("a deleted volume", HAND_OVER, || {
        let members = ensemble.see()?.members();
        let follower = members.iter().find(|member| member.state == "follower");
        let claim = format!("data-demo-{}", follower.context("there is no follower")?.id);
        ensemble
            .namespace
            .kubectl(&["delete", "pvc", &claim, "--wait=false"])?;
        crashes.through(&ensemble, &["ReplaceMember", "JoinAsObserver"])
    })?;
    served.end()?;
    say(format!(
        "{} operators, {:.0} s",
        crashes.count,
        begin.elapsed().as_secs_f64()
    ));
    operator.restore()?;
    operator
        .cluster
        .kubectl(&["delete", "storageclass", GROWING])?;
    stage.passed()
}

/// Copies the default storage class under another name, and allows volume expansion.
pub(crate) fn growing_class(operator: Operator) -> Result<()> {
    let classes = operator
        .cluster
        .get(&["storageclass"])?
        .context("the cluster has no storage classes")?;
    let key = "storageclass.kubernetes.io/is-default-class";
    let mut classes = classes["items"].as_array().into_iter().flatten();
    let default = classes.find(|class| class["metadata"]["annotations"][key] == "true");
    let default = default.context("the cluster has no default storage class")?;
    let mut class = default.clone();
    class["metadata"] = json!({"name": GROWING});
    class["allowVolumeExpansion"] = true.into();
    operator.cluster.apply(&[], &class.to_string()).map(drop)
}
