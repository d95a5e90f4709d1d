//! Checks that a member whose clients have used up its connections still passes the kubelet's
//! probes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::kube::ensemble::{CLIENT_PORT, Wanted};
use e2e::kube::forward::Forward;
use e2e::kube::pods;
use e2e::needs;

use crate::Stage;

const CONNECTIONS: usize = 3;
/// Long enough for two readiness probes to fail.
const FULL_FOR: Duration = Duration::from_secs(15);
const SESSION: Duration = Duration::from_secs(40);

#[test]
fn a_member_without_a_free_connection_stays_alive_and_ready() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("clients use up all connections", "probes")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: format!("  config: {{maxCnxns: {CONNECTIONS}, maxClientCnxns: {CONNECTIONS}}}\n"),
        ..Wanted::new(1, 0)
    })?;
    let namespace = stage.namespace();
    namespace.wait_pod_ready("demo-1")?;
    let before = pods::look(namespace, "demo")?;
    // The kubelet would kill the member only after a minute, so the test runs the liveness probe
    // itself.
    let pod = namespace.get("pod", "demo-1")?.context("there is no pod")?;
    let probe = pod["spec"]["containers"][0]["livenessProbe"]["exec"]["command"].as_array();
    let probe = probe.context("the liveness probe has no command")?;
    let probe: Vec<&str> = probe.iter().filter_map(|word| word.as_str()).collect();

    // Forwarded connections come from the same address as the probes. Each has a forward of its
    // own, because kubectl ends when the member resets a connection.
    let mut clients = Vec::new();
    for _ in 0..CONNECTIONS + 2 {
        let forward = Forward::start(namespace, "pod/demo-1", CLIENT_PORT)?;
        if let Ok(client) = Client::connect(forward.address, SESSION) {
            clients.push((client, forward));
        }
    }
    let begin = Instant::now();
    while begin.elapsed() < FULL_FOR {
        clients.retain_mut(|(client, _)| client.call(&Request::exists("/")).is_ok());
        namespace
            .exec("demo-1", &probe)
            .context("the liveness probe failed")?;
        let now = pods::look(namespace, "demo")?;
        ensure!(now == before, "the pod was {before:?}, and is {now:?}");
    }
    let left = clients.len();
    ensure!(left == CONNECTIONS, "{left} clients have a connection");
    ensure!(
        ensemble.see()?.is_at_rest(),
        "the operator does not reach the member"
    );
    drop(clients);
    stage.passed()
}
