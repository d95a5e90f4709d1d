//! Asks the operator, the API server and the kubelet what an operator has used.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result};
use e2e::kube::operator::{CONTAINER, Operator, sum};
use serde_json::Value;

/// Resources that an operator has used so far.
pub(crate) struct Cost {
    pub(crate) at: Instant,
    pub(crate) calls: f64,
    pub(crate) by_call: BTreeMap<String, f64>,
    pub(crate) all_calls: f64,
    pub(crate) cpu_s: f64,
    pub(crate) memory: f64,
    /// The number of time series that it exports.
    pub(crate) series: usize,
}

impl Cost {
    pub(crate) fn now(operator: Operator, pod: &str) -> Result<Self> {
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
            series: text.lines().filter(|line| !line.starts_with('#')).count(),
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
