//! Moves from Apache's servers to ours, back, and in for good, while clients write that know only the old host names.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::kube::dns::SlowDns;
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::operator::Operator;
use e2e::kube::source::Source;
use e2e::report::{millis, say};
use serde_json::{Value, json};

use crate::Stage;
use crate::crash::CRASHED;

#[test]
fn one_seat_moves_in_and_back() -> Result<()> {
    let Some(stage) = Stage::set("one seat, there and back", "seat")? else {
        return Ok(());
    };
    if stage.operator.cluster.faults().is_none() {
        return stage.passed();
    }
    let mut journey = Journey::begin(&stage, Source::Official, 3)?;
    for seats in [1, 0] {
        journey.go(&json!({"seats": seats}), || Ok(()))?;
    }
    for folder in ["/data/version-2.old", "/datalog/version-2.old"] {
        stage.namespace().exec("zk-2", &["test", "-d", folder])?;
    }
    let servers = journey.addresses("app=zk")?;
    let verdict = journey.load.finish(&servers)?;
    ensure!(verdict.expired == 0, "{} sessions expired", verdict.expired);
    stage.passed()
}

#[test]
fn old_servers_cannot_start_after_finish() -> Result<()> {
    let Some(stage) = Stage::set_for_all("old servers after finish", "seats-sealed")? else {
        return Ok(());
    };
    if stage.operator.cluster.faults().is_none() {
        return stage.passed();
    }
    let (operator, namespace) = (stage.operator, stage.namespace());
    let mut journey = Journey::begin(&stage, Source::Official, 3)?;
    journey.go(&json!({"finish": true}), || Ok(()))?;

    operator.scale(0)?;
    namespace.kubectl(&["scale", "statefulset/zk", "--replicas=3"])?;
    for pod in OLD_PODS {
        namespace.kubectl(&["delete", "pod", pod, "--wait=false"])?;
    }
    for pod in OLD_PODS {
        namespace.wait("the old server to fail", ["pod", pod], MAX_WAIT, |it| {
            let end = &it["status"]["containerStatuses"][0]["lastState"]["terminated"];
            end["exitCode"].as_i64().filter(|code| *code != 0)
        })?;
    }

    operator.restore()?;
    for pod in OLD_PODS {
        namespace.wait("its placeholder", ["pod", pod], MAX_WAIT, |it| {
            (it["spec"]["containers"][0]["name"] == "placeholder").then_some(())
        })?;
    }
    journey.ensemble.wait("the seals", MAX_WAIT, |it| {
        let seals = namespace.list("pods", "app.kubernetes.io/name=zookeeper-seal");
        let is_done = |pod: &Value| pod["status"]["phase"] == "Succeeded";
        let are_done = seals.is_ok_and(|all| all.len() == 3 && all.iter().all(is_done));
        (are_done && it.is_at_rest() && it.holds("OldStatefulSet")).then_some(())
    })?;
    journey.ensemble.wait_at_rest(MAX_WAIT)?;
    journey.end()?;
    stage.passed()
}

#[test]
fn seats_move_in_and_back_while_dns_answers_are_cached_for_30_seconds() -> Result<()> {
    let Some(stage) = Stage::set_for_all("a take-over with slow DNS", "seats-dns")? else {
        return Ok(());
    };
    if stage.operator.cluster.faults().is_none() {
        return stage.passed();
    }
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
    let Some(stage) = Stage::set_for_all("a take-over with crashes", "seats-crash")? else {
        return Ok(());
    };
    if stage.operator.cluster.faults().is_none() {
        return stage.passed();
    }
    let (operator, namespace) = (stage.operator, stage.namespace());
    operator.scale(0)?;
    operator.start_alone(OPERATOR, &[])?;
    let mut journey = Journey::begin(&stage, Source::Dynamic, 3)?;
    let way_in = [
        "RecordTakeOver",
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
        "RestartMember",
        "RenameMembers",
        "RecordTakeOver",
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
const VOTERS: &str = "zookeeper.ensemble.dev/role=voter";
/// All operators have one name, so that none waits for its predecessor to answer.
const OPERATOR: &str = "crashing";
const MAX_WAIT: Duration = Duration::from_secs(180);
const PAUSE_MAX: Duration = Duration::from_secs(3);
