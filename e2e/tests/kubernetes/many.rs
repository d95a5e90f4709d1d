//! Measures the resources that the operator uses for fifty ensembles while nothing happens.
//!
//!     ZK_E2E_KUBERNETES=all cargo test -p e2e --test kubernetes fifty

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::ensemble::{KIND, Seen, Wanted};
use e2e::needs;
use e2e::report::say;

use crate::Stage;
use crate::cost::Cost;

const ENSEMBLES: usize = 50;
const MAX_WAIT: Duration = Duration::from_secs(900);
/// Duration of the measurement at rest.
const REST: Duration = Duration::from_secs(120);
/// Maximum number of API calls per minute at rest. More would mean that the operator polls
/// something.
pub(crate) const CALLS_A_MINUTE_MAX: f64 = 120.0;

/// Settings for the smallest possible pods. They are probed less often, because fifty of them may
/// share one machine.
const MORE: &str = "  resources: {requests: {cpu: 1m, memory: 8Mi}}\n  pod:\n    overrides:\n      spec:\n        containers:\n        \
                    - {name: zookeeper, readinessProbe: {periodSeconds: 30}, livenessProbe: {periodSeconds: 60}, startupProbe: {periodSeconds: 5}}\n";

#[test]
fn fifty_ensembles_cost_next_to_nothing_at_rest() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("fifty ensembles", "many")?;
    let begin = Instant::now();
    let manifests: Vec<String> = (1..=ENSEMBLES)
        .map(|place| {
            let wanted = Wanted {
                more: MORE.into(),
                ..Wanted::new(1, 0)
            };
            wanted.manifest(&format!("e{place}"))
        })
        .collect();
    stage.namespace().apply(&manifests.join("---\n"))?;
    stage
        .operator
        .cluster
        .wait("all ensembles to be ready", MAX_WAIT, || {
            let all = stage.namespace().list(KIND, "")?;
            let ready = all
                .into_iter()
                .filter(|it| Seen(it.clone()).is_at_rest())
                .count();
            Ok((ready == ENSEMBLES).then_some(()))
        })?;
    say(format!(
        "{ENSEMBLES} ensembles ready after {:.0} s",
        begin.elapsed().as_secs_f64()
    ));
    // Wait until the operator has finished the work that the last changes have caused.
    std::thread::sleep(Duration::from_secs(30));
    let acting = stage.operator.wait_acting()?;
    let before = Cost::now(stage.operator, &acting)?;
    std::thread::sleep(REST);
    let after = Cost::now(stage.operator, &acting)?;
    let minutes = (after.at - before.at).as_secs_f64() / 60.0;
    let calls = (after.calls - before.calls) / minutes;
    say(format!(
        "{ENSEMBLES} ensembles at rest: the active operator makes {calls:.1} API calls per minute, all clients together {:.1}; \
        the operator uses {:.2} % of a core and {:.1} MiB of memory",
        (after.all_calls - before.all_calls) / minutes,
        (after.cpu_s - before.cpu_s) / minutes / 60.0 * 100.0,
        after.memory / 1_048_576.0
    ));
    for (call, count) in &after.by_call {
        let more = count - before.by_call.get(call).copied().unwrap_or_default();
        if more > 0.0 {
            say(format!("    {call}: {:.1} per minute", more / minutes));
        }
    }
    ensure!(
        calls <= CALLS_A_MINUTE_MAX,
        "{calls:.0} API calls per minute at rest"
    );
    stage.passed()
}
