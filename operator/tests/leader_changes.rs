//! Leader changes: how many are counted, with which cause, and what the metrics say about them.

use expect_test::expect;
use k8s_openapi::jiff::SignedDuration;
use operator::crd::ZooKeeperEnsembleStatus;
use operator::crd::leader_changes::{Cause, LeaderChanges};
use operator::membership::ServerId;
use operator::monitor::Monitor;
use operator::monitor::board::{Figures, Name};
use operator::observed::{Disruption, Instance, Member, Observed, State};
use operator::plan::{Plan, Step, plan};
use operator::status::{LastPass, Now, compute};
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;
use zoo::answers::Srvr;

use crate::demo::{at_rest, valid};

/// Three voters, of which member 1 leads epoch 1, and an operator that has seen that.
struct Story {
    spec: ValidSpec,
    world: Observed,
    status: ZooKeeperEnsembleStatus,
    last_pass: LastPass,
    now: Now,
}

impl Story {
    fn new() -> Self {
        Self::with("")
    }

    fn with(spec: &str) -> Self {
        let valid_spec = valid(spec);
        let mut story = Self {
            world: at_rest(&valid_spec),
            spec: valid_spec,
            status: ZooKeeperEnsembleStatus::default(),
            last_pass: LastPass::default(),
            now: "2026-01-01T00:00:00Z".parse().unwrap(),
        };
        for (ServerId(id), Member { pod, .. }) in &mut story.world.members {
            (pod.name, pod.uid) = (Some(format!("demo-{id}")), Some(format!("uid-{id}")));
        }
        story.elect(1, 1).pass(0);
        story
    }

    fn member(&mut self, id: u32) -> &mut Member {
        self.world.members.get_mut(&ServerId(id)).unwrap()
    }

    /// Changes member 1.
    fn first(&mut self, change: impl FnOnce(&mut Member)) -> &mut Self {
        change(self.member(1));
        self
    }

    /// All members that answer follow a new leader.
    fn elect(&mut self, leader: u32, epoch: u64) -> &mut Self {
        for (id, member) in &mut self.world.members {
            let Some(answer) = &mut member.answer else {
                continue;
            };
            (answer.zxid, answer.epoch) = (epoch << 32, Some(epoch));
            answer.state = match id.0 == leader {
                true => State::Leader,
                false => State::Follower,
            };
        }
        self
    }

    /// A member tells of the last leader that it has lost: `epoch/server/reason`.
    fn says(&mut self, id: u32, words: &str) -> &mut Self {
        let line = format!("Last change epoch/server/reason: {words}\n");
        self.member(id).answer.as_mut().unwrap().loss = Srvr(&line).loss();
        self
    }

    /// A pass, some seconds after the last one.
    fn pass(&mut self, after_s: i64) -> &mut Self {
        let plan = plan(&self.spec, &desired(&self.spec), &self.world);
        self.pass_with(after_s, &plan)
    }

    /// A pass that takes this step.
    fn step(&mut self, step: Step) -> &mut Self {
        let plan = Plan {
            next: Some(step),
            ..Plan::default()
        };
        self.pass_with(1, &plan)
    }

    fn pass_with(&mut self, after_s: i64, plan: &Plan) -> &mut Self {
        self.now += SignedDuration::from_secs(after_s);
        self.world.unwatched = self.last_pass.is_broken(self.now);
        let (spec, desired) = (&self.spec, desired(&self.spec));
        let status = compute(
            spec,
            &desired,
            &self.world,
            plan,
            &self.status,
            None,
            self.now,
        );
        self.last_pass.note(&status, self.now);
        self.status = serde_json::from_value(serde_json::to_value(status).unwrap()).unwrap();
        self
    }

    fn new_operator(&mut self) -> &mut Self {
        self.last_pass = LastPass::default();
        self
    }

    /// The counts that are not 0.
    fn counts(&self) -> String {
        let changes = &self.status.leader_changes;
        let counted = Cause::ALL.into_iter().filter(|it| changes.count(*it) > 0);
        let counts = counted.map(|it| format!("{} {}", it.name(), changes.count(it)));
        counts.collect::<Vec<_>>().join(", ")
    }

    fn shown(&self) -> Monitor {
        let (monitor, figures) = (Monitor::default(), Figures::of(&self.world));
        let board = &monitor.board;
        board.show(&name(), &self.spec, &self.status, figures, self.now);
        monitor
    }
}

fn name() -> Name {
    Name::new("ns", "demo")
}

fn silent(member: &mut Member) {
    member.answer = None;
}

fn dead(member: &mut Member) {
    (member.answer, member.instance) = (None, Instance::Failed);
}

fn evicted(member: &mut Member) {
    member.disruption = Some(Disruption::Eviction);
}

fn deleted(member: &mut Member) {
    (member.answer, member.instance) = (None, Instance::Stopping);
}

const RESTART: Step = Step::Restart { id: ServerId(1) };

#[test]
fn our_own_steps_are_planned_even_if_they_evict_the_pod() {
    let mut story = Story::new();
    story.step(RESTART).first(evicted).pass(1);
    assert_eq!(story.elect(2, 2).pass(1).counts(), "restart 1");
    let (ids, version) = (vec![ServerId(2)], 0);
    story.step(Step::Remove { ids, version });
    assert_eq!(story.elect(3, 3).pass(1).counts(), "restart 1, scaling 1");
    let changes = &story.status.leader_changes;
    assert_eq!((changes.planned, changes.unplanned), (2, 0));
}

#[test]
fn the_follower_of_two_voters_takes_the_epoch_with_it() {
    const TWO: &str = "voters: {replicas: 2}, allowEvenVoters: true";
    let restart = || Step::Restart { id: ServerId(2) };
    for (spec, restarted, drained) in [
        (TWO, "restart 1", "drain 1"),
        ("", "unknown 1", "unknown 1"),
    ] {
        let mut story = Story::with(spec);
        assert_eq!(
            story.step(restart()).elect(1, 2).pass(1).counts(),
            restarted
        );
        let mut story = Story::with(spec);
        evicted(story.member(2));
        story.first(|it| it.answer.as_mut().unwrap().state = State::NotServing);
        story.pass(1).member(2).disruption = None;
        assert_eq!(story.elect(1, 2).pass(5).counts(), drained);
    }
    let mut story = Story::with(TWO);
    story.step(restart()).first(dead).pass(1);
    assert_eq!(story.elect(2, 2).pass(1).counts(), "crash 1");
}

#[test]
fn an_eviction_is_a_drain_whenever_it_becomes_visible() {
    let mut before = Story::new();
    before.first(evicted).pass(1).elect(2, 2).pass(1);
    let mut between = Story::new();
    between.first(silent).pass(1).first(evicted).pass(1);
    between.elect(2, 2).pass(1);
    let mut together = Story::new();
    together.first(evicted).elect(2, 2).pass(1);
    let mut after = Story::new();
    after.first(silent).elect(2, 2).pass(1);
    after.first(evicted).pass(1);
    for story in [before, between, together, after] {
        assert_eq!(story.counts(), "drain 1");
    }
}

#[test]
fn an_eviction_that_was_called_off_excuses_nothing() {
    let mut story = Story::new();
    story.first(evicted).pass(1);
    story.first(|it| it.disruption = None).pass(1);
    assert_eq!(story.elect(2, 2).pass(1).counts(), "unknown 1");
}

#[test]
fn a_restart_that_never_began_excuses_no_failure() {
    let mut story = Story::new();
    story.step(RESTART).step(RESTART).first(dead);
    assert_eq!(story.elect(2, 2).pass(1).counts(), "crash 1");
    let waiting = || {
        let mut story = Story::new();
        story.step(RESTART).first(silent).elect(2, 2).pass(1);
        story
    };
    let restarted = |it: &mut Member| it.pod.restarts += 1;
    assert_eq!(waiting().first(restarted).pass(1).counts(), "crash 1");
    assert_eq!(waiting().pass(5).counts(), "partition 1");
    assert_eq!(waiting().first(evicted).pass(1).counts(), "restart 1");
}

#[test]
fn a_restart_that_has_begun_is_planned_however_the_next_start_goes() {
    for next_start in [silent, dead] {
        let mut story = Story::new();
        story.step(RESTART).first(silent);
        story.first(|it| it.pod.uid = Some("new".into())).pass(1);
        story.first(next_start).pass(1).elect(2, 2).pass(1);
        assert_eq!(story.pass(9).counts(), "restart 1");
    }
}

#[test]
fn an_eviction_after_a_failure_does_not_excuse_it() {
    let mut story = Story::new();
    story.first(silent).elect(2, 2).pass(1).step(RESTART);
    assert_eq!(story.first(evicted).pass(1).counts(), "partition 1");
    let mut story = Story::new();
    story.first(dead).pass(1).first(evicted).pass(1);
    assert_eq!(story.elect(2, 2).pass(1).counts(), "crash 1");
}

#[test]
fn pressure_is_unplanned_and_remembered_after_the_pod_is_gone() {
    let mut story = Story::new();
    story.first(|it| it.disruption = Some(Disruption::Pressure));
    story.pass(1).first(silent);
    story.first(|it| (it.disruption, it.pod.uid) = (None, None));
    assert_eq!(story.elect(2, 2).pass(1).counts(), "pressure 1");
    assert_eq!(story.status.leader_changes.unplanned, 1);
}

#[test]
fn a_silent_leader_has_crashed_if_the_kubelet_says_so_soon() {
    let mut story = Story::new();
    assert_eq!(story.first(silent).elect(2, 2).pass(1).counts(), "");
    let text = story.shown().text(story.now).unwrap();
    assert!(text.contains(r#"epoch{ensemble="demo",namespace="ns"} 1"#));
    story.first(|it| it.pod.restarts += 1);
    assert_eq!(story.pass(2).counts(), "crash 1");
    assert_eq!(story.pass(9).counts(), "crash 1");
}

#[test]
fn a_leader_that_stays_silent_or_returns_unharmed_was_cut_off() {
    let mut story = Story::new();
    story.first(silent).elect(2, 2).pass(1);
    assert_eq!(story.pass(5).counts(), "partition 1");
    let mut story = Story::new();
    story.first(silent).pass(1).elect(2, 2).pass(1);
    story.member(1).answer = story.member(3).answer.clone();
    assert_eq!(story.pass(1).counts(), "partition 1");
}

#[test]
fn a_leader_that_hands_over_because_of_its_disk_was_not_cut_off() {
    let mut story = Story::new();
    story.elect(2, 2);
    story.first(|it| it.answer.as_mut().unwrap().disk_blocked = true);
    assert_eq!(story.pass(1).pass(5).counts(), "unknown 1");
}

#[test]
fn a_change_that_uses_up_two_epochs_counts_once() {
    let mut story = Story::new();
    assert_eq!(story.first(dead).elect(2, 3).pass(5).counts(), "crash 1");
    let mut story = Story::new();
    story.step(RESTART).elect(2, 3).pass(1);
    assert_eq!(story.counts(), "restart 1");
    // Another operator has taken over in the middle.
    let mut story = Story::new();
    story.step(RESTART).new_operator().elect(2, 3).pass(20);
    assert_eq!(story.counts(), "restart 1");
}

#[test]
fn a_restart_does_not_excuse_the_loss_of_the_next_leaders_followers() {
    let mut story = Story::new();
    story.step(RESTART).elect(2, 2).pass(1).elect(3, 3).pass(1);
    assert_eq!(story.counts(), "restart 1, unknown 1");
}

#[test]
fn a_crash_right_after_a_change_is_another_change() {
    let mut story = Story::new();
    story.step(RESTART).elect(2, 2).pass(1);
    dead(story.member(2));
    assert_eq!(story.elect(3, 3).pass(1).counts(), "restart 1, crash 1");
}

#[test]
fn changes_that_nobody_watched_are_counted_by_epoch() {
    let mut story = Story::new();
    story.new_operator().first(dead).pass(5);
    assert_eq!(story.elect(2, 5).pass(1).counts(), "crash 1, unknown 3");
    let mut story = Story::new();
    story.step(RESTART).elect(2, 4).pass(600);
    assert_eq!(story.counts(), "restart 1, unknown 2");
}

#[test]
fn the_history_keeps_the_last_ten() {
    let mut story = Story::new();
    for epoch in 2..=15 {
        story.elect(2, epoch).pass(5);
    }
    let history = &story.status.leader_changes.history;
    assert_eq!((history.len(), history[9].epoch), (10, 15));
    assert_eq!(story.counts(), "unknown 14");
}

#[test]
fn a_status_of_another_release_keeps_its_totals() {
    let mut story = Story::new();
    let old = "{planned: 4, unplanned: 2, lastLeader: 1, suspectedCause: meteor}";
    story.status.leader_changes = serde_yaml::from_str::<LeaderChanges>(old).unwrap();
    story.pass(1).first(dead).elect(2, 2).pass(1);
    assert_eq!(story.counts(), "restart 4, crash 1, unknown 2");
}

#[test]
fn the_metrics_name_the_last_change_and_never_fall() {
    let mut story = Story::new();
    let outdated = story.status.clone();
    story.first(dead).pass(1).elect(2, 2).pass(2);
    let last = &story.status.leader_changes.history[0];
    assert_eq!(last.leaderless_ms, Some(2_000));
    let monitor = story.shown();
    monitor.board.show_stored(&name(), None, &outdated, None);
    let text = monitor.text(story.now).unwrap();
    let lines = text.lines().filter(|it| !it.starts_with('#'));
    let lines: Vec<&str> = lines.filter(|it| it.contains("leader_change")).collect();
    expect![[r#"
        zookeeper_operator_last_leader_change_info{cause="crash",ensemble="demo",namespace="ns",new_leader="2",old_leader="1",planned="false"} 1
        zookeeper_operator_last_leader_change_timestamp_seconds{ensemble="demo",namespace="ns"} 1767225603
        zookeeper_operator_leader_changes_total{cause="crash",ensemble="demo",namespace="ns",planned="false"} 1
        zookeeper_operator_leader_changes_total{cause="drain",ensemble="demo",namespace="ns",planned="true"} 0
        zookeeper_operator_leader_changes_total{cause="move",ensemble="demo",namespace="ns",planned="true"} 0
        zookeeper_operator_leader_changes_total{cause="partition",ensemble="demo",namespace="ns",planned="false"} 0
        zookeeper_operator_leader_changes_total{cause="pressure",ensemble="demo",namespace="ns",planned="false"} 0
        zookeeper_operator_leader_changes_total{cause="restart",ensemble="demo",namespace="ns",planned="true"} 0
        zookeeper_operator_leader_changes_total{cause="scaling",ensemble="demo",namespace="ns",planned="true"} 0
        zookeeper_operator_leader_changes_total{cause="unknown",ensemble="demo",namespace="ns",planned="false"} 0"#]].assert_eq(&lines.join("\n"));
    assert!(text.contains(
        r#"verdict_timestamp_seconds{cause="crash",ensemble="demo",epoch="2",namespace="ns",new_leader="2",old_leader="1",planned="false"} 1767225603"#
    ));
    monitor.board.forget(&name());
    assert!(!monitor.text(story.now).unwrap().contains("demo"));
}

#[test]
fn a_deleted_leader_is_planned_if_a_member_saw_it_hand_over_to_the_next_epoch() {
    for (words, epoch, counts) in [
        ("1/1/handover", 2, "restart 1"),
        ("1/1/reconfiguration", 2, "restart 1"),
        ("1/1/handover", 3, "unknown 1"),
        ("0/1/handover", 2, "unknown 1"),
        ("1/1/meteor", 2, "unknown 1"),
        ("", 2, "unknown 1"),
    ] {
        let mut story = Story::new();
        story.first(deleted).elect(2, epoch);
        story.says(2, "1/1/disconnected").says(3, words);
        assert_eq!(story.pass(1).counts(), counts, "{words}");
    }
}

#[test]
fn a_handover_while_no_operator_ran_is_planned() {
    let mut story = Story::new();
    story.new_operator().elect(2, 2).says(2, "1/1/handover");
    assert_eq!(story.pass(600).counts(), "restart 1");
}

#[test]
fn a_handover_excuses_neither_pressure_nor_a_failed_probe() {
    let counts = |fate: fn(&mut Member)| {
        let mut story = Story::new();
        story.first(fate).elect(2, 2).says(2, "1/1/handover");
        story.pass(1).counts()
    };
    assert_eq!(
        counts(|it| it.disruption = Some(Disruption::Pressure)),
        "pressure 1"
    );
    assert_eq!(counts(|it| it.pod.restarts += 1), "crash 1");
}

#[test]
fn the_members_tell_of_a_leader_that_came_and_went_between_two_passes() {
    for (words, counts, old_leader) in [
        ("2/2/disconnected", "restart 1, unknown 1", 2),
        ("2/2/handover", "restart 2", 2),
        // The restarted leader did not say goodbye.
        ("1/1/disconnected", "restart 1", 1),
    ] {
        let mut story = Story::with("observers: {replicas: 1}");
        story.step(RESTART).first(deleted).elect(3, 3);
        story.says(3, words).says(4, "1/1/handover");
        assert_eq!(story.pass(1).counts(), counts);
        let last = story.status.leader_changes.history.last().unwrap();
        assert_eq!((last.old_leader, last.epoch), (Some(old_leader), 3));
    }
}

#[test]
fn a_rolling_restart_with_two_minutes_for_each_pod_is_one_planned_change_and_never_stalls() {
    for (voters, stops_slowly) in [(3, false), (3, true), (5, false), (5, true)] {
        let mut story = Story::with(&format!("voters: {{replicas: {voters}}}"));
        for id in (1..=voters).rev() {
            let answer = story.member(id).answer.clone();
            story.step(Step::Restart { id: ServerId(id) });
            let member = story.member(id);
            (member.instance, member.disruption) = (Instance::Stopping, Some(Disruption::Eviction));
            let (leader, epoch) = if id == 1 { (2, 2) } else { (1, 1) };
            for second in (5..=120).step_by(5) {
                if second == if stops_slowly { 120 } else { 10 } {
                    let member = story.member(id);
                    (member.instance, member.disruption) = (Instance::Running, None);
                    (member.answer, member.pod.uid) = (None, Some("new".into()));
                    story.elect(leader, epoch);
                }
                let conditions = &story.pass(5).status.conditions;
                let holds = |kind| {
                    conditions
                        .iter()
                        .any(|it| it.type_ == kind && it.status == "True")
                };
                assert!(holds("Available") && !holds("Stalled"), "{conditions:#?}");
            }
            story.member(id).answer = answer;
            story.elect(leader, epoch);
        }
        assert_eq!(story.pass(5).counts(), "restart 1");
    }
}
