//! Moves from Apache's servers to ours, back, and in for good, while clients write that know only
//! the old host names.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::bed::{self, Bed, Group};
use e2e::kube::cluster::Capability;
use e2e::kube::dns::SlowDns;
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::fault::script;
use e2e::kube::load::{Load, Plan};
use e2e::kube::operator::Operator;
use e2e::kube::program::run;
use e2e::kube::source::Source;
use e2e::needs;
use e2e::report::{millis, say};
use e2e::tools;
use serde_json::{Value, json};

use crate::Stage;
use crate::clients::FEW;
use crate::crash::CRASHED;

#[test]
fn one_seat_moves_in_and_back() -> Result<()> {
    needs::cluster(&[Capability::LoadImages, Capability::RunOnNodes])?;
    let stage = Stage::set("one seat, there and back", "seat")?;
    let mut journey = Journey::begin(&stage, Source::Official, 3)?;
    journey.go(&json!({"seats": 1}), || Ok(()))?;
    let (ensemble, namespace) = (&journey.ensemble, stage.namespace());
    namespace.kubectl(&["delete", "zke/demo", "--wait=false"])?;
    ensemble.wait("the deletion to say why it waits", MAX_WAIT, |it| {
        (it.condition("OldStatefulSet")?["reason"] == "DeletionWaits").then_some(())
    })?;
    let from = journey.load.now_ms()?;
    ensemble.patch(&json!({"takeOver": {"seats": 0}}))?;
    namespace.kubectl(&["wait", "--for=delete", "zke/demo", "--timeout=5m"])?;
    journey.load.wait_progress(20, MAX_WAIT)?;
    let gap = journey.load.gap(from, journey.load.now_ms()?)?;
    say(format!(
        "the way back: longest time without a write {}",
        millis(gap)
    ));
    for folder in ["/data/version-2.old", "/datalog/version-2.old"] {
        stage.namespace().exec("zk-2", &["test", "-d", folder])?;
    }
    let servers = journey.addresses("app=zk")?;
    ensure!(servers.len() == 3, "{servers:?} run");
    let verdict = journey.load.finish(&servers)?;
    ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
    stage.passed()
}

/// The clients' Java remembers an address for 30 s, and DNS for one.
#[test]
fn a_whole_take_over_keeps_all_sessions_and_the_old_servers_never_return() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::RunOnNodes])?;
    let stage = Stage::set("a whole take-over", "seats-whole")?;
    let journey = Journey::begin(&stage, Source::Official, 33)?;
    let mut problems = finish_under_real_clients(&journey.ensemble)?;
    for (round, order) in ORDERS.iter().enumerate() {
        if let Err(error) = tempt_old_servers(&stage, &journey.ensemble, order, round) {
            problems.push(format!("{order:?}: {error:#}"));
            break;
        }
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    journey.end()?;
    stage.passed()
}

/// Takes all seats and finishes, under kazoo and Java on the old names. Returns the problems.
fn finish_under_real_clients(ensemble: &Ensemble<'_>) -> Result<Vec<String>> {
    let names = Source::addresses(ensemble.namespace).join(",");
    let service = format!("zk.{}.svc.cluster.local:2181", ensemble.namespace.name);
    let groups = [("names", names), ("service", service)].map(|(address, hosts)| Group {
        address,
        hosts,
        clients: FEW,
    });
    let plan = bed::Plan {
        groups: groups.into(),
        ..bed::Plan::default()
    };
    let bed = Bed::start_with(ensemble, &plan, &["kazoo", "java"])?;
    let begin = Instant::now();
    ensemble.patch(&json!({"takeOver": {"finish": true}}))?;
    let (mut for_dns, mut last, mut summary) = (Duration::ZERO, begin, String::new());
    ensemble.wait("the end of the take-over", 5 * MAX_WAIT, |it| {
        let since_last = std::mem::replace(&mut last, Instant::now()).elapsed();
        if summary.contains("waiting for DNS") {
            for_dns += since_last;
        }
        if summary != it.summary() {
            summary = it.summary().to_owned();
            say(format!("{:>4} s: {summary}", begin.elapsed().as_secs()));
        }
        (it.is_at_rest() && it.holds("OldStatefulSet")).then_some(())
    })?;
    let (work, table) = (begin.elapsed().saturating_sub(for_dns), bed.all_along()?);
    say(format!(
        "the take-over took {work:.0?}, beside {for_dns:.0?} of waits for DNS:{table}"
    ));
    bed.finish()?;
    let losers = table.rows.iter().filter(|it| !it.figures.lost_nothing());
    let slow = (work > WORK_MAX).then(|| format!("the take-over took {work:.0?}"));
    Ok(losers.map(|it| format!("{it:?}")).chain(slow).collect())
}

/// A thing that happens to a StatefulSet that is left behind.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    ScaledUp,
    PlaceholdersDeleted,
    OperatorStopped,
}

/// Lets the mishaps happen, and reads a new node through each old name. Then the operator puts all
/// in order.
fn tempt_old_servers(
    stage: &Stage,
    ensemble: &Ensemble<'_>,
    order: &[Mishap],
    round: usize,
) -> Result<()> {
    let (operator, namespace) = (stage.operator, stage.namespace());
    namespace.kubectl(&["scale", "statefulset/zk", "--replicas=0"])?;
    for mishap in order {
        match mishap {
            Mishap::ScaledUp => {
                drop(namespace.kubectl(&["scale", "statefulset/zk", "--replicas=3"])?)
            }
            Mishap::PlaceholdersDeleted => {
                drop(namespace.kubectl(&["delete", "pods", "-l", PLACEHOLDERS, "--wait=false"])?)
            }
            Mishap::OperatorStopped => operator.scale(0)?,
        }
    }
    let is_placeholder = |pod: &Value| pod["spec"]["containers"][0]["name"] == "placeholder";
    let has_failed = |pod: &Value| {
        let end = &pod["status"]["containerStatuses"][0]["lastState"]["terminated"];
        end["exitCode"].as_i64().is_some_and(|code| code != 0)
    };
    let set = namespace.get("statefulset", "zk")?.unwrap_or_default();
    for pod in OLD_PODS.iter().filter(|_| set["spec"]["replicas"] == 3) {
        let pod = operator
            .cluster
            .wait("the old server to fail", MAX_WAIT, || {
                Ok(namespace
                    .get("pod", pod)?
                    .filter(|it| is_placeholder(it) || has_failed(it)))
            })?;
        // The StatefulSet creates no pod beyond one whose name is taken.
        if is_placeholder(&pod) {
            break;
        }
    }
    read_through_old_names(ensemble, &format!("/round-{round}"))?;
    operator.restore()?;
    ensemble.wait("the placeholders and their seals", MAX_WAIT, |it| {
        let are = |selector, phase: &str| {
            let pods = namespace.list("pods", selector);
            pods.is_ok_and(|all| {
                all.len() == 3 && all.iter().all(|it| it["status"]["phase"] == phase)
            })
        };
        let are_sealed = are(PLACEHOLDERS, "Pending")
            && are("app.kubernetes.io/name=zookeeper-seal", "Succeeded");
        (are_sealed && it.is_at_rest() && it.holds("OldStatefulSet")).then_some(())
    })?;
    say(format!("{order:?}: all old names lead to the current data"));
    Ok(())
}

/// Creates a node, which each old name must then show.
fn read_through_old_names(ensemble: &Ensemble<'_>, node: &str) -> Result<()> {
    let (namespace, inside, zke) = (ensemble.namespace, script("inside"), tools::zke()?);
    let ask = |server: &str, words: [&str; 2]| {
        run(
            Command::new(&inside)
                .arg(zke)
                .args(["-s", server])
                .args(words),
            "",
        )
    };
    ask(&ensemble.service("client"), ["create", node])?;
    let service = format!("zk.{}.svc.cluster.local:2181", namespace.name);
    for name in Source::addresses(namespace).iter().chain([&service]) {
        let what = format!("an answer through {name}");
        let nodes = namespace
            .cluster
            .wait(&what, MAX_WAIT, || Ok(ask(name, ["ls", "/"]).ok()))?;
        ensure!(
            nodes.contains(&node[1..]),
            "{name} leads to old data: {nodes}"
        );
    }
    Ok(())
}

#[test]
fn seats_move_in_and_back_while_dns_answers_are_cached_for_30_seconds() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::RunOnNodes])?;
    let stage = Stage::set("a take-over with slow DNS", "seats-dns")?;
    let mut journey = Journey::begin(&stage, Source::Official, 33)?;
    let _dns = SlowDns::begin(stage.operator.cluster)?;
    for seats in [1, 3, 0, 3] {
        journey.go(&json!({"seats": seats}), || Ok(()))?;
    }
    journey.go(&json!({"finish": true}), || Ok(()))?;
    journey.end()?;
    stage.passed()
}

#[test]
fn seats_move_in_and_back_though_the_operator_dies_and_the_old_set_is_scaled_up() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::RunOnNodes])?;
    let stage = Stage::set("a take-over with crashes", "seats-crash")?;
    let (operator, namespace) = (stage.operator, stage.namespace());
    operator.scale(0)?;
    operator.start_alone(OPERATOR, &[])?;
    let mut journey = Journey::begin(&stage, Source::Dynamic, 3)?;
    let way_in = [
        "RecordTakeOver",
        "WithdrawMembers",
        "VacateSeat",
        "HoldSeat",
        "SetOldDataAside",
        "CreateMember",
        "StartMembers",
    ];
    journey.go_crashing(operator, &json!({"seats": 2}), &way_in)?;

    operator.remove_alone(OPERATOR)?;
    journey.go(&json!({"seats": 3}), || {
        namespace.kubectl(&["scale", "statefulset/zk", "--replicas=3"])?;
        namespace.wait(
            "the StatefulSet to try",
            ["statefulset", "zk"],
            MAX_WAIT,
            |it| (it["status"]["observedGeneration"] == it["metadata"]["generation"]).then_some(()),
        )?;
        ensure!(
            namespace.list("pods", "app=zk")?.len() == 1,
            "an old server is back"
        );
        operator.start_alone(OPERATOR, &[])
    })?;

    let way_back = [
        "SetOldDataAside",
        "StopMembers",
        "RetireMember",
        "ReleaseSeat",
        "ScaleStatefulSet",
    ];
    journey.go_crashing(operator, &json!({"seats": 0}), &way_back)?;
    for pod in OLD_PODS {
        namespace.exec(pod, &["sh", "-c", "test -d /data/version-2.old"])?;
    }
    journey.go(&json!({"seats": 3}), || Ok(()))?;
    let finish = [
        "RecordTakeOver",
        "RenameMembers",
        "RecordTakeOver",
        "RestartMember",
    ];
    journey.go_crashing(operator, &json!({"finish": true}), &finish)?;
    journey.end()?;
    operator.remove_alone(OPERATOR)?;
    operator.restore()?;
    stage.passed()
}

struct Journey<'a> {
    ensemble: Ensemble<'a>,
    load: Load<'a>,
    longest: Duration,
}

impl<'a> Journey<'a> {
    fn begin(stage: &'a Stage, source: Source, dns_wait_s: u64) -> Result<Self> {
        let namespace = stage.namespace();
        source.create(namespace)?;
        let plan = Plan {
            connect: Source::addresses(namespace),
            pace: Duration::from_millis(100),
            ..Plan::steady("")
        };
        let load = Load::start(namespace, "load", &plan)?;
        let skips_acls = source == Source::Dynamic;
        let more = format!(
            "  config: {{initLimit: 5, syncLimit: 2, skipACL: {skips_acls}}}\n  aliases: [{{service: zk-headless, hosts: zk}}, {{service: zk}}]\n  \
             takeOver: {{statefulSet: zk, dnsWait: {dns_wait_s}s}}\n"
        );
        let ensemble = Ensemble::create(
            namespace,
            "demo",
            &Wanted {
                more,
                ..Wanted::new(3, 0)
            },
        )?;
        ensemble.wait("the survey", MAX_WAIT, |it| it.holds("Ready").then_some(()))?;
        Ok(Self {
            ensemble,
            load,
            longest: Duration::ZERO,
        })
    }

    /// Changes `spec.takeOver`, waits until that is done, and compares the trees of all servers.
    fn go(&mut self, change: &Value, meanwhile: impl FnOnce() -> Result<()>) -> Result<()> {
        let (from, begin) = (self.load.now_ms()?, Instant::now());
        self.ensemble.patch(&json!({"takeOver": change}))?;
        meanwhile()?;
        let generation = &self.ensemble.see()?.0["metadata"]["generation"];
        let seen = format!("--for=jsonpath={{.status.observedGeneration}}={generation}");
        for state in [&seen, "--for=condition=Ready"] {
            self.ensemble
                .namespace
                .kubectl(&["wait", "zke/demo", state, "--timeout=15m"])?;
        }
        self.load.wait_progress(20, MAX_WAIT)?;
        let gap = self.load.gap(from, self.load.now_ms()?)?;
        self.longest = self.longest.max(gap);
        let (old, ours) = (self.addresses("app=zk")?, self.addresses(VOTERS)?);
        let seats = change["seats"].as_u64().unwrap_or(3) as usize;
        ensure!(
            (old.len(), ours.len()) == (3 - seats, seats),
            "{old:?} and {ours:?} run"
        );
        let nodes = self.load.compare(&[old, ours].concat())?;
        say(format!(
            "{change}: {:.0?}; longest time without a write {}; 3 trees of {nodes} nodes are equal",
            begin.elapsed(),
            millis(gap)
        ));
        self.load.wait_progress(20, MAX_WAIT)
    }

    /// The same, with an operator that dies after each of these steps.
    fn go_crashing(&mut self, operator: Operator, change: &Value, steps: &[&str]) -> Result<()> {
        operator.remove_alone(OPERATOR)?;
        self.go(change, || {
            for step in steps {
                operator.start_alone(OPERATOR, &[("CRASH_AFTER", step)])?;
                ensure!(
                    operator.wait_end(OPERATOR, MAX_WAIT)? == CRASHED,
                    "no crash after {step}"
                );
                operator.remove_alone(OPERATOR)?;
            }
            operator.start_alone(OPERATOR, &[])
        })
    }

    /// The pods' own addresses, since a cache may still have others.
    fn addresses(&self, selector: &str) -> Result<Vec<String>> {
        let pods = self.ensemble.namespace.list("pods", selector)?;
        Ok(pods
            .iter()
            .filter_map(|it| Some(format!("{}:2181", it["status"]["podIP"].as_str()?)))
            .collect())
    }

    fn end(self) -> Result<()> {
        let (seen, members) = (self.ensemble.see()?, self.addresses(VOTERS)?);
        let verdict = self.load.finish(&members)?;
        let status = &seen.0["status"];
        ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
        ensure!(
            self.longest <= PAUSE_MAX,
            "no writes for {:?}",
            self.longest
        );
        ensure!(
            seen.is_at_rest() && status["tls"]["servers"] == "TlsOnly",
            "{status:#}"
        );
        ensure!(
            seen.leader_changes().1 == 0,
            "somebody was paged: {:#}",
            status["leaderChanges"]
        );
        Ok(())
    }
}

const OLD_PODS: [&str; 3] = ["zk-0", "zk-1", "zk-2"];
const ORDERS: [[Mishap; 3]; 6] = {
    use Mishap::{OperatorStopped, PlaceholdersDeleted, ScaledUp};
    [
        [OperatorStopped, ScaledUp, PlaceholdersDeleted],
        [OperatorStopped, PlaceholdersDeleted, ScaledUp],
        [ScaledUp, OperatorStopped, PlaceholdersDeleted],
        [ScaledUp, PlaceholdersDeleted, OperatorStopped],
        [PlaceholdersDeleted, OperatorStopped, ScaledUp],
        [PlaceholdersDeleted, ScaledUp, OperatorStopped],
    ]
};
const PLACEHOLDERS: &str = "app.kubernetes.io/name=zookeeper-placeholder";
const VOTERS: &str = "zookeeper.ensemble.dev/role=voter";
/// All operators have one name, so that none waits for its predecessor to answer.
const OPERATOR: &str = "crashing";
const MAX_WAIT: Duration = Duration::from_secs(180);
/// The time for a take-over of three servers, beside its waits for DNS.
const WORK_MAX: Duration = Duration::from_secs(300);
const PAUSE_MAX: Duration = Duration::from_secs(3);
