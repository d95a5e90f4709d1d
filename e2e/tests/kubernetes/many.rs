//! Measures the resources that the operator uses for fifty ensembles while nothing happens.
//!
//!     ZK_E2E_KUBERNETES=all cargo test -p e2e --test kubernetes fifty

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{KIND, Seen, Wanted};
use e2e::kube::operator::{CONTAINER, Operator, sum};
use e2e::needs;
use e2e::report::say;
use serde_json::Value;

use crate::Stage;

const ENSEMBLES: usize = 50;
const MAX_WAIT: Duration = Duration::from_secs(900);
/// Duration of the measurement at rest.
const REST: Duration = Duration::from_secs(120);
/// Maximum number of API calls per minute at rest. More would mean that the operator polls
/// something.
const CALLS_A_MINUTE_MAX: f64 = 120.0;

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

/// Resources that an operator has used so far.
struct Cost {
    at: Instant,
    calls: f64,
    by_call: BTreeMap<String, f64>,
    all_calls: f64,
    cpu_s: f64,
    memory: f64,
}

impl Cost {
    fn now(operator: Operator, pod: &str) -> Result<Self> {
        let text = operator.metrics_of(pod)?;
        let name = "zookeeper_operator_api_requests_total";
        let lines = text.lines().filter(|line| line.starts_with(name));
        let by_call = lines.filter_map(|line| {
            let (series, value) = line.rsplit_once(' ')?;
            Some((
                series.trim_start_matches(name).to_owned(),
                value.parse().ok()?,
            ))
        });
        let by_call: BTreeMap<String, f64> = by_call.collect();
        let server = operator.cluster.kubectl(&["get", "--raw", "/metrics"])?;
        let all_calls = sum(&server, "apiserver_request_total", &[])
            .context("the API server does not count its requests")?;
        let found = operator
            .pods()?
            .into_iter()
            .find(|other| other["metadata"]["name"] == *pod);
        let found = found.context("the active operator's pod does not exist")?;
        let node = text_of(&found["spec"]["nodeName"]);
        let path = format!("/api/v1/nodes/{node}/proxy/metrics/resource");
        let kubelet = operator.cluster.kubectl(&["get", "--raw", &path])?;
        let labels = [("pod", pod), ("container", CONTAINER)];
        let of_pod = |name: &str| {
            let line = |line: &&str| {
                line.starts_with(name)
                    && labels
                        .iter()
                        .all(|(key, value)| line.contains(&format!("{key}=\"{value}\"")))
            };
            // "name{labels} VALUE TIMESTAMP"
            let line = kubelet.lines().find(line)?;
            line.rsplit(' ').nth(1)?.parse::<f64>().ok()
        };
        Ok(Self {
            at: Instant::now(),
            calls: by_call.values().sum(),
            by_call,
            all_calls,
            cpu_s: of_pod("container_cpu_usage_seconds_total")
                .context("the kubelet reports no CPU time")?,
            memory: of_pod("container_memory_working_set_bytes")
                .context("the kubelet reports no memory")?,
        })
    }
}

fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
