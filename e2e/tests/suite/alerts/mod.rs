//! Tests the chart's rules, unchanged, with a real Prometheus and Alertmanager on ensembles that
//! `zookeeper-operator local` runs. A page is a call of Alertmanager's webhook.
//!
//! Each story is played twice, with and without the operator's metrics. An alert that still fires
//! would hide the next one, so there are four ensembles. Two of them lose their quorum while the
//! others change, because that alert takes a minute.

mod apache;
mod queries;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::config::{free_port, loopback};
use e2e::needs;
use e2e::operator::{Manifest, Operator, Status};
use e2e::prometheus::{NO_LEADER, PAGE_WITHIN, POLL, Stack, UNPLANNED, wait};
use e2e::report::say;
use e2e::servers::{Kind, srvr};
use e2e::writers::Writers;
use e2e::zke::{Shipper, Zke};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const WRITE_EVERY: Duration = Duration::from_millis(200);

#[test]
fn failures_page_once_and_planned_changes_never() -> Result<()> {
    let _beside = crate::beside("alerts from Prometheus and Alertmanager");
    needs::that(
        Kind::chosen()? == Kind::Ours,
        "our servers, because Apache's lack the metrics of the rules",
    )?;
    let stack = Stack::start()?;
    let mut changing = [Story::start("shop", 1)?, Story::start("shop-alone", 0)?];
    let mut failing = [Story::start("till", 0)?, Story::start("till-alone", 0)?];
    // This operator must carry out the changes, so it runs. But Prometheus does not know of it yet.
    changing[1].is_operator_scraped = false;
    for story in changing.iter_mut().chain(&mut failing) {
        story.settle(&stack)?;
    }
    for story in changing.iter().chain(&failing) {
        story.wait_scraped(&stack)?;
    }
    let writers = Writers::start_paced(&changing[0].status.serving(), 2, WRITE_EVERY)?;

    failing[1].operator.signal(Signal::STOP)?;
    let stopped = [failing[0].break_quorum()?, failing[1].break_quorum()?];
    change_as_planned(&stack, &mut changing)?;
    let shipper = changing[0].ship(&stack)?;
    kill_leaders(&stack, &mut changing)?;
    repair(&stack, &failing, &stopped)?;
    failing[1].operator.signal(Signal::CONT)?;

    for story in &changing {
        let pages = stack.pages(story.name);
        ensure!(pages.len() == 1, "{}: {pages:#?}", story.name);
    }
    queries::check(&stack, changing[0].name)?;
    shipper.stop()?;
    apache::check(&stack)?;
    writers.stop()?;
    for story in changing.into_iter().chain(failing) {
        story.operator.passed()?;
    }
    stack.passed()
}

/// Scales and restarts the ensembles. For `local`, an upgrade is the same as a change of the
/// configuration.
fn change_as_planned(stack: &Stack, stories: &mut [Story; 2]) -> Result<()> {
    let config = BTreeMap::from([("snapCount".to_owned(), 1000)]);
    for (voters, config) in [(5, BTreeMap::new()), (3, BTreeMap::new()), (3, config)] {
        for story in stories.iter_mut() {
            (story.manifest.voters, story.manifest.config) = (voters, config.clone());
            story.operator.edit(&story.manifest)?;
        }
        for story in stories.iter_mut() {
            story.settle(stack)?;
            story.wait_scraped(stack)?;
        }
    }
    for (story, witness) in stories.iter().zip(["operator", "members"]) {
        // Silence only counts once the rules have seen the restart of the leader.
        story.wait_judged(stack, &format!("witness='{witness}'"))?;
        let fired = format!("ALERTS{{ensemble='{}', alertstate='firing'}}", story.name);
        let pages = stack.pages(story.name);
        ensure!(
            pages.is_empty() && !stack.has_had(&fired)?,
            "planned changes of {} have raised an alert: {pages:#?}",
            story.name
        );
        say(format!("{}: no page for planned changes", story.name));
    }
    Ok(())
}

/// Kills both leaders. The second operator is suspended meanwhile, and then learns of the change.
fn kill_leaders(stack: &Stack, stories: &mut [Story; 2]) -> Result<()> {
    stories[1].is_operator_scraped = true;
    stories[1].settle(stack)?;
    stories[1].wait_scraped(stack)?;
    stories[1].operator.signal(Signal::STOP)?;
    let gone = format!("up{{instance='{}'}} == 0", stories[1].http);
    stack.wait_data(&gone)?;

    let killed_at = Instant::now();
    let killed = [stories[0].leader()?.0, stories[1].leader()?.0];
    for (story, id) in stories.iter().zip(killed) {
        story.signal(id, Signal::KILL)?;
    }
    let causes = [
        "(cause: crash, according to the operator)",
        "(cause: disconnected, according to the members)",
    ];
    for ((story, old), cause) in stories.iter().zip(killed).zip(causes) {
        let page = stack.wait_page(story.name, UNPLANNED, "firing")?;
        let took = page.at.saturating_duration_since(killed_at);
        say(format!("paged after {took:.1?}: {}", page.text));
        ensure!(took < PAGE_WITHIN, "the page took {took:?}");
        for part in [
            format!("local/{} lost its leader", story.name),
            format!("Member {old} was the leader"),
            cause.to_owned(),
            format!("Member {} took over", story.leader()?.0),
            "Writes stood still for".to_owned(),
        ] {
            ensure!(page.text.contains(&part), "the page lacks {part:?}");
        }
    }
    stories[1].operator.signal(Signal::CONT)?;
    let report = format!(
        "ensemble:zookeeper_leader_report:timestamp_seconds{{ensemble='{}', witness='operator', planned='false'}}",
        stories[1].name
    );
    stack.wait_data(&report)
}

/// Waits for the pages on the lost quorums, resumes the members, and waits until the alerts are
/// resolved.
fn repair(stack: &Stack, stories: &[Story; 2], stopped: &[[u32; 2]; 2]) -> Result<()> {
    for (story, ids) in stories.iter().zip(stopped) {
        let page = stack.wait_page(story.name, NO_LEADER, "firing")?;
        say(format!("paged: {}", page.text));
        let names = |id: &u32| page.text.contains(&format!("Member {id} does not answer"));
        ensure!(page.severity == "critical" && ids.iter().all(names));
        let pages = stack.pages(story.name);
        ensure!(pages.iter().all(|it| it.alert == NO_LEADER), "{pages:#?}");
        for id in ids {
            story.signal(*id, Signal::CONT)?;
        }
    }
    for story in stories {
        stack.wait_page(story.name, NO_LEADER, "resolved")?;
        say(format!("{}: resolved after the repair", story.name));
    }
    Ok(())
}

/// An ensemble with its operator.
struct Story {
    name: &'static str,
    manifest: Manifest,
    operator: Operator,
    /// The address of the operator's metrics.
    http: SocketAddr,
    is_operator_scraped: bool,
    /// The status when the ensemble was last at rest.
    status: Status,
}

impl Story {
    fn start(name: &'static str, observers: u32) -> Result<Self> {
        let (manifest, http) = (Manifest::new(3, observers), loopback(free_port()?));
        let mut operator = Operator::start_named(name, &manifest, http)?;
        let status = operator.wait_converged(&manifest, |_| ())?;
        Ok(Self {
            name,
            manifest,
            operator,
            http,
            is_operator_scraped: true,
            status,
        })
    }

    /// Waits until the ensemble matches its manifest, and tells Prometheus what to scrape.
    fn settle(&mut self, stack: &Stack) -> Result<()> {
        let pause = |_: &Status| std::thread::sleep(POLL);
        self.status = self.operator.wait_converged(&self.manifest, pause)?;
        let mut targets: Vec<Value> = Vec::new();
        for member in &self.status.members {
            let port = self.operator.metrics_port(member.id);
            let address = loopback(port.context("a member has no port for metrics")?);
            let id = member.id.to_string();
            let labels = json!({"job": "members", "namespace": "local", "ensemble": self.name, "member": id});
            targets.push(json!({"targets": [address], "labels": labels}));
        }
        if self.is_operator_scraped {
            targets.push(json!({"targets": [self.http], "labels": {"job": "operator"}}));
        }
        stack.set_targets(self.name, &targets)
    }

    /// Waits until Prometheus has the metrics of all members, and of the operator if it is a
    /// target.
    fn wait_scraped(&self, stack: &Stack) -> Result<()> {
        let of = format!("{{ensemble='{}'}}", self.name);
        let members = self.status.members.len();
        stack.wait_data(&format!("count(zookeeper_node_epoch{of}) == {members}"))?;
        if self.is_operator_scraped {
            stack.wait_data(&format!("zookeeper_operator_ensemble_epoch{of}"))?;
        }
        Ok(())
    }

    /// Starts a shipper as a target, so that the queries on backups have data.
    fn ship(&self, stack: &Stack) -> Result<Shipper> {
        let dir = self.operator.dir().display().to_string();
        let shipper = Shipper::start(
            &Zke::default().with(&["-e", &dir, "--super"]),
            &format!("{dir}/shipped"),
        )?;
        let labels = json!({"job": "members", "namespace": "local", "ensemble": self.name});
        stack.set_targets(
            "shipper",
            &[json!({"targets": [shipper.http], "labels": labels})],
        )?;
        Ok(shipper)
    }

    /// Waits until the rules have recorded the change to the current leader with these labels.
    fn wait_judged(&self, stack: &Stack, labels: &str) -> Result<()> {
        let (name, epoch) = (self.name, self.leader()?.1);
        stack.wait_data(&format!(
            "ensemble:zookeeper_leader_change:timestamp_seconds{{ensemble='{name}', epoch='{epoch}', {labels}}}"
        ))
    }

    /// The leader's id and epoch. The members are asked, because the operator may be suspended.
    fn leader(&self) -> Result<(u32, u64)> {
        wait("a leader", || {
            Ok(self.status.members.iter().find_map(|member| {
                let answer = srvr(member.address).filter(|it| it.mode == "leader")?;
                Some((member.id, answer.zxid as u64 >> 32))
            }))
        })
    }

    /// Suspends a follower and then the leader, so that no election fits in between. Returns their
    /// ids. Killed members would be started again.
    fn break_quorum(&self) -> Result<[u32; 2]> {
        let leader = self.leader()?.0;
        let ids = [leader % 3 + 1, leader];
        for id in ids {
            self.signal(id, Signal::STOP)?;
        }
        Ok(ids)
    }

    fn signal(&self, id: u32, signal: Signal) -> Result<()> {
        let pids = self.operator.pids()?;
        let pid = pids.get(&id).and_then(|pid| Pid::from_raw(*pid as i32));
        let pid = pid.with_context(|| format!("member {id} has no process"))?;
        Ok(kill_process(pid, signal)?)
    }
}
