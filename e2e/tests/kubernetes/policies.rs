//! The NetworkPolicies of the operator and of the chart let in whom they should, and nobody else.
//! `e2e/cluster/enforcer` enforces them.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::{Capability, Image};
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::fault::script;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::{Namespace, pod};
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::kube::program::show;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::backup::wait_backed_up;
use crate::{AT_REST, Stage};

const SPEC: &str = "    viaFollowers: true
  backup: {volume: {size: 1Gi}}
  networkPolicy: {clients: [{podSelector: {matchExpressions: [{key: app, operator: In, values: [friend, load]}]}}]}\n";
const DENY_ALL: &str = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: deny-all}\n\
                        spec: {podSelector: {}, policyTypes: [Ingress]}\n";
/// The labels of an allowed client, of a member and of the operator.
const DISGUISE: &str = "{app: friend, zookeeper.ensemble.dev/ensemble: demo, app.kubernetes.io/managed-by: zookeeper-operator, \
                        app.kubernetes.io/name: zookeeper-operator}";
/// Prints the names of the `NAME=HOST:PORT` that accept a connection. Only silence counts as kept
/// out: a refusal is an error.
const PROBE: &str = "
import socket, sys
from concurrent.futures import ThreadPoolExecutor
def probe(target):
    name, address = target.split('=')
    try:
        socket.create_connection(address.split(':'), timeout=2).close()
    except TimeoutError:
        return None
    return name
print(*filter(None, ThreadPoolExecutor(16).map(probe, sys.argv[1:])))";
/// Prints the HTTP status of each path.
const FETCH: &str = "
import http.client, sys
def status(path):
    connection = http.client.HTTPConnection(sys.argv[1])
    connection.request('GET', path)
    return connection.getresponse().status
print(*map(status, sys.argv[2:]))";
/// Time for a changed policy to reach the nodes.
const ENFORCED: Duration = Duration::from_secs(30);

#[test]
fn members_and_listed_clients_get_in_and_strangers_do_not() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::RunOnNodes])?;
    needs::helm()?;
    let stage = Stage::set("enforced NetworkPolicies", "policies")?;
    let (namespace, operator) = (stage.namespace(), stage.operator);
    let enforcer = Enforcer::start()?;
    let restriction = Restriction::set(operator, namespace)?;
    let elsewhere = Namespace::create(operator.cluster, "elsewhere")?;
    let callers = start_callers(namespace, &elsewhere)?;
    namespace.apply(DENY_ALL)?;
    let ensemble = start_and_grow(&stage)?;
    let targets = targets(&ensemble, operator)?;
    let expect = |case: &str, wanted: [&str; 3]| expect(&callers, &targets, case, wanted);

    let (listed, other) = ("client service metrics shipper page", "metrics shipper");
    expect("all else is denied", [listed, other, other])?;
    namespace.kubectl(&["delete", "networkpolicy", "deny-all"])?;
    expect("clients are listed", [listed, other, other])?;

    ensemble.patch(&json!({"networkPolicy": {"clients": null}}))?;
    drop(restriction);
    expect("the defaults", [listed, listed, "metrics shipper page"])?;
    let page = targets
        .last()
        .and_then(|it| it.split_once('='))
        .context("no page")?
        .1;
    let (namespace, name) = callers[2];
    let statuses = namespace.exec(
        name,
        &[
            "/usr/bin/python3",
            "-c",
            FETCH,
            page,
            "/",
            "/events",
            "/metrics",
        ],
    )?;
    ensure!(
        statuses.trim() == "403 403 200",
        "the operator answers {statuses}"
    );

    let line = json!({"matchLabels": {"kubernetes.io/metadata.name": elsewhere.name}});
    ensemble.patch(&json!({"networkPolicy": {"clients": [{"namespaceSelector": line}]}}))?;
    expect("another namespace is named", [listed; 3])?;

    ensemble.patch(&json!({"networkPolicy": {"enabled": false}}))?;
    let all = format!("quorum election observers {listed}");
    expect("no policy", [all.as_str(); 3])?;

    drop(enforcer);
    elsewhere.passed()?;
    stage.passed()
}

/// Starts three voters and a shipper, and adds two voters and an observer while an allowed client
/// writes.
fn start_and_grow(stage: &Stage) -> Result<Ensemble<'_>> {
    let wanted = |voters, observers| Wanted {
        more: SPEC.into(),
        ..Wanted::new(voters, observers)
    };
    let ensemble = stage.ensemble_as(&wanted(3, 0))?;
    wait_backed_up(&ensemble)?;
    let plan = Plan::steady(&ensemble.service("client"));
    let load = Load::start(stage.namespace(), "load", &plan)?;
    ensemble.apply(&wanted(5, 1))?;
    ensemble.wait("the new members", AT_REST, |seen| {
        let serve = seen.count("follower") == 4 && seen.count("observer") == 1;
        (serve && seen.is_at_rest()).then_some(())
    })?;
    load.wait_progress(10, AT_REST)?;
    load.finish(&ensemble.addresses()?)?;
    Ok(ensemble)
}

/// A pod that probes, in its namespace.
type Caller<'a> = (&'a Namespace<'a>, &'static str);

/// Starts an allowed client, another pod beside it, and a pod with all the right labels in the
/// wrong namespace.
fn start_callers<'a>(
    own: &'a Namespace<'a>,
    elsewhere: &'a Namespace<'a>,
) -> Result<[Caller<'a>; 3]> {
    let image = own.cluster.image(Image::Kazoo)?;
    let callers = [(own, "friend"), (own, "stranger"), (elsewhere, "impostor")];
    for (namespace, name) in callers {
        let manifest = pod(name, &image, &["-c", "import signal; signal.pause()"]);
        namespace.apply(&manifest.replace("{app: impostor}", DISGUISE))?;
    }
    for (namespace, name) in callers {
        namespace.wait_pod_ready(name)?;
    }
    Ok(callers)
}

/// The arguments for [`PROBE`]. Somebody listens at each of them.
fn targets(ensemble: &Ensemble<'_>, operator: Operator) -> Result<Vec<String>> {
    let text = |object: &Value, path: &str| -> Result<String> {
        let found = object.pointer(path).and_then(Value::as_str);
        Ok(found
            .with_context(|| format!("no {path} in {object}"))?
            .into())
    };
    let get = |kind: &str, name: &str, path: &str| {
        let object = ensemble.namespace.get(kind, name)?;
        text(&object.with_context(|| format!("no {kind} {name}"))?, path)
    };
    let members = ensemble.see()?.members();
    let member = |state: &str| {
        let found = members.iter().find(|it| it.state == state);
        let id = found.with_context(|| format!("no {state}"))?.id;
        get("pod", &ensemble.pod(id), "/status/podIP")
    };
    let (leader, follower) = (member("leader")?, member("follower")?);
    let service = get("service", "demo-client", "/spec/clusterIP")?;
    let shipper = get("pod", "demo-backup", "/status/podIP")?;
    let page = text(&operator.pods()?[0], "/status/podIP")?;
    Ok(vec![
        format!("quorum={leader}:2888"),
        format!("election={follower}:3888"),
        format!("observers={follower}:2191"),
        format!("client={}:2181", member("observer")?),
        format!("service={service}:2181"),
        format!("metrics={leader}:7000"),
        format!("shipper={shipper}:7000"),
        format!("page={page}:8080"),
    ])
}

/// Waits until each caller reaches exactly the targets that are wanted for it.
fn expect(callers: &[Caller<'_>], targets: &[String], case: &str, wanted: [&str; 3]) -> Result<()> {
    let mut command = vec!["/usr/bin/python3", "-c", PROBE];
    command.extend(targets.iter().map(String::as_str));
    for ((namespace, name), wanted) in callers.iter().zip(wanted) {
        let (what, mut reached) = (format!("{name} to reach {wanted}"), String::new());
        let waited = namespace.cluster.wait(&what, ENFORCED, || {
            reached = namespace.exec(name, &command)?;
            Ok((reached.trim() == wanted).then_some(()))
        });
        waited.with_context(|| format!("{case}: {name} reaches {reached}"))?;
        say(format!("{case}: {name} reaches {wanted}"));
    }
    Ok(())
}

/// Runs on all nodes until it is dropped.
pub(crate) struct Enforcer;

impl Enforcer {
    pub(crate) fn start() -> Result<Self> {
        let started = Self;
        show(Command::new(script("enforcer")).arg("start"))?;
        Ok(started)
    }
}

impl Drop for Enforcer {
    fn drop(&mut self) {
        if let Err(error) = show(Command::new(script("enforcer")).arg("stop")) {
            say(format!("--- the enforcer cannot be removed: {error:#}"));
        }
    }
}

/// Until it is dropped, the chart's `networkPolicy.from` has only the pod `friend` of one
/// namespace.
struct Restriction(Operator);

impl Restriction {
    fn set(operator: Operator, namespace: &Namespace<'_>) -> Result<Self> {
        let from = json!([{
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace.name}},
            "podSelector": {"matchLabels": {"app": "friend"}},
        }]);
        let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/zookeeper-operator");
        let value = format!("--set-json=networkPolicy.from={from}");
        let upgrade = [
            "upgrade",
            NAME,
            chart,
            "-n",
            NAMESPACE,
            "--reuse-values",
            &value,
        ];
        operator.cluster.helm(&upgrade)?;
        Ok(Self(operator))
    }
}

impl Drop for Restriction {
    fn drop(&mut self) {
        if let Err(error) = self.0.cluster.helm(&["rollback", NAME, "-n", NAMESPACE]) {
            say(format!("--- the chart's values stay changed: {error:#}"));
        }
    }
}
