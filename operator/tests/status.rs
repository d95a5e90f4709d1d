//! The status: conditions with reasons, and when a status is worth writing.

use expect_test::{Expect, expect};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator::crd::ZooKeeperEnsembleStatus;
use operator::membership::ServerId;
use operator::observed::backup::Shipper;
use operator::observed::{Instance, Observed, Trouble, TroubleKind};
use operator::plan::plan;
use operator::status::{blocked, compute, worth_writing};
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;

use crate::demo::{at_rest, valid};
use operator::advice::{Advice, Cause, Remedy};

fn start() -> Timestamp {
    "2026-01-01T00:00:00Z".parse().unwrap()
}

fn after(seconds: i64) -> Timestamp {
    start() + SignedDuration::from_secs(seconds)
}

fn status_of(
    spec: &ValidSpec,
    world: &Observed,
    previous: &ZooKeeperEnsembleStatus,
    error: Option<&str>,
    now: Timestamp,
) -> ZooKeeperEnsembleStatus {
    let desired = desired(spec);
    let plan = plan(spec, &desired, world);
    compute(spec, &desired, world, &plan, previous, error, now)
}

fn words(status: &ZooKeeperEnsembleStatus) -> String {
    let lines = status.conditions.iter().map(|it| {
        let (kind, value, reason, message) = (&it.type_, &it.status, &it.reason, &it.message);
        format!("{kind}={value} {reason}: {message}\n")
    });
    lines.collect()
}

fn check(status: &ZooKeeperEnsembleStatus, expected: Expect) {
    expected.assert_eq(&words(status));
}

fn new() -> ZooKeeperEnsembleStatus {
    ZooKeeperEnsembleStatus::default()
}

/// Member 2 cannot pull its image.
fn bad_image(world: &mut Observed) {
    let member = world.members.get_mut(&ServerId(2)).unwrap();
    member.instance = Instance::Failed;
    member.answer = None;
    member.trouble = Some(Trouble {
        kind: TroubleKind::Template,
        words: "the image nope cannot be pulled; correct spec.image".into(),
    });
}

#[test]
fn at_rest_every_condition_is_as_it_should_be() {
    let spec = valid("");
    let status = status_of(&spec, &at_rest(&spec), &new(), None, start());
    check(
        &status,
        expect![[r#"
        Ready=True AtRest: the ensemble matches its manifest
        Reconciling=False AtRest: the ensemble matches its manifest
        Stalled=False Progressing: the ensemble matches its manifest
        Available=True QuorumServes: 3 of 3 voters are healthy
        Degraded=False AllVotersHealthy: 3 of 3 voters are healthy
        ScaleAllowed=True AllVotersHealthy: the membership can be changed now
        ConfigInSync=True AllUpToDate: every member runs with the current configuration
    "#]],
    );
}

#[test]
fn a_member_in_trouble_is_named_with_what_helps_and_stalls_after_a_while() {
    let spec = valid("");
    let mut world = at_rest(&spec);
    bad_image(&mut world);
    let first = status_of(&spec, &world, &new(), None, start());
    check(
        &first,
        expect![[r#"
        Ready=False NotEnoughVoters: member 2 is down; retrying; member 2: the image nope cannot be pulled; correct spec.image
        Reconciling=True NotEnoughVoters: member 2 is down; retrying; member 2: the image nope cannot be pulled; correct spec.image
        Stalled=False Progressing: member 2 is down; retrying; member 2: the image nope cannot be pulled; correct spec.image
        Available=True QuorumServes: 2 of 3 voters are healthy; member 2 is not
        Degraded=True NotEnoughVoters: 2 of 3 voters are healthy; member 2 is not
        ScaleAllowed=False MemberNotSynced: member 2 is not serving
        ConfigInSync=True AllUpToDate: every member runs with the current configuration
    "#]],
    );
    assert_eq!(
        first.members[1].trouble.as_deref(),
        Some("the image nope cannot be pulled; correct spec.image")
    );
    assert_eq!(first.plan.blocked_by.len(), 1);
    let later = status_of(&spec, &world, &first, None, after(31));
    let stalled = later
        .conditions
        .iter()
        .find(|it| it.type_ == "Stalled")
        .unwrap();
    assert_eq!(
        (&*stalled.status, &*stalled.reason),
        ("True", "BadTemplate")
    );
}

#[test]
fn errors_say_whose_turn_it_is() {
    let spec = valid("observers: {replicas: 1}");
    let mut world = at_rest(&spec);
    world.members.get_mut(&ServerId(4)).unwrap().instance = Instance::Stopped;
    let reason = |error: &str| {
        let first = status_of(&spec, &world, &new(), Some(error), start());
        let later = status_of(&spec, &world, &first, Some(error), after(200));
        let stalled = later
            .conditions
            .into_iter()
            .find(|it| it.type_ == "Stalled")
            .unwrap();
        (stalled.status, stalled.reason)
    };
    let is = |status: &str, reason: &str| (status.to_owned(), reason.to_owned());
    assert_eq!(
        reason("pods \"demo-4\" is forbidden: exceeded quota: small"),
        is("True", "QuotaOrScheduling")
    );
    assert_eq!(
        reason("the API server is away"),
        is("True", "DeadlineExceeded")
    );
    world
        .committed
        .as_mut()
        .unwrap()
        .servers
        .remove(&ServerId(4));
    world.members.get_mut(&ServerId(4)).unwrap().instance = Instance::New;
    let first = status_of(&spec, &world, &new(), Some("refused"), start());
    let later = status_of(&spec, &world, &first, Some("refused"), after(200));
    assert!(
        words(&later).contains("Stalled=True ReconfigRejected"),
        "{}",
        words(&later)
    );
}

#[test]
fn a_pause_is_said_and_nothing_is_done() {
    let paused = valid("updatePolicy: {pause: true}, config: {tickTime: 3000}");
    let world = at_rest(&valid(""));
    let status = status_of(&paused, &world, &new(), None, start());
    check(
        &status,
        expect![[r#"
        Ready=False Paused: paused by spec.updatePolicy.pause; next: restart member 1
        Reconciling=False Paused: paused by spec.updatePolicy.pause; next: restart member 1
        Stalled=False Progressing: paused by spec.updatePolicy.pause; next: restart member 1
        Available=True QuorumServes: 3 of 3 voters are healthy
        Degraded=False AllVotersHealthy: 3 of 3 voters are healthy
        ScaleAllowed=False Paused: paused by spec.updatePolicy.pause; next: restart member 1
        ConfigInSync=False RestartPending: members 1, 2 and 3 are due for a restart
    "#]],
    );
    assert_eq!(status.plan.next, None);
    assert_eq!(status.operation, None);
    let rest = valid("updatePolicy: {pause: true}");
    let status = status_of(&rest, &at_rest(&valid("")), &new(), None, start());
    assert!(words(&status).contains("Ready=True"), "{}", words(&status));
}

#[test]
fn the_first_members_are_on_record_before_they_are_made() {
    let spec = valid("observers: {replicas: 1}");
    let status = status_of(&spec, &Observed::default(), &new(), None, start());
    let initial = status.initial.clone().unwrap();
    assert_eq!(
        (initial.voters, initial.observers),
        (vec![1, 2, 3], vec![4])
    );
    // It never changes, whatever the manifest says later.
    let later = status_of(&super_sized(), &at_rest(&spec), &status, None, after(9));
    assert_eq!(later.initial, status.initial);
    assert_eq!(later.membership.unwrap().voters, [1, 2, 3]);
}

fn super_sized() -> ValidSpec {
    valid("voters: {replicas: 5}, observers: {replicas: 1}")
}

#[test]
fn a_refused_spec_keeps_what_is_known_of_the_members() {
    let spec = valid("");
    let before = status_of(&spec, &at_rest(&spec), &new(), None, start());
    let status = blocked(
        &before,
        Some(7),
        "InvalidSpec",
        "spec.voters.replicas: 2",
        after(5),
    );
    check(
        &status,
        expect![[r#"
            Ready=False InvalidSpec: spec.voters.replicas: 2
            Reconciling=False InvalidSpec: spec.voters.replicas: 2
            Stalled=True InvalidSpec: spec.voters.replicas: 2
            ScaleAllowed=False InvalidSpec: spec.voters.replicas: 2
            Available=Unknown NotObserved: the operator cannot observe the members; the condition Stalled says why
            Degraded=Unknown NotObserved: the operator cannot observe the members; the condition Stalled says why
            ConfigInSync=Unknown NotObserved: the operator cannot observe the members; the condition Stalled says why
        "#]],
    );
    assert_eq!(status.members, before.members);
    assert_eq!(status.observed_generation, Some(7));
    assert!(!worth_writing(
        &status,
        &blocked(
            &status,
            Some(7),
            "InvalidSpec",
            "spec.voters.replicas: 2",
            after(9)
        ),
        after(9)
    ));
}

#[test]
fn progress_alone_is_not_worth_a_write_each_time() {
    let spec = valid("");
    let mut world = at_rest(&spec);
    let old = status_of(&spec, &world, &new(), None, start());
    for member in world.members.values_mut() {
        member.answer.as_mut().unwrap().zxid += 7;
    }
    let soon = status_of(&spec, &world, &old, None, after(29));
    assert!(!worth_writing(&old, &soon, after(29)));
    let later = status_of(&spec, &world, &old, None, after(30));
    assert!(worth_writing(&old, &later, after(30)));
    // Even if nothing has changed, its time shows that an operator keeps it.
    let same = status_of(&spec, &world, &later, None, after(60));
    assert!(!worth_writing(&later, &same, after(59)));
    assert!(worth_writing(&later, &same, after(60)));
    bad_image(&mut world);
    let bad = status_of(&spec, &world, &old, None, after(1));
    assert!(worth_writing(&old, &bad, after(1)));
}

#[test]
fn a_quorum_without_a_ready_pod_is_not_available() {
    let spec = valid("");
    let mut world = at_rest(&spec);
    world
        .members
        .values_mut()
        .for_each(|it| it.pod.ready = Some(false));
    let status = status_of(&spec, &world, &new(), None, start());
    assert_eq!(
        status.condition("Available", "False").unwrap().reason,
        "NoReadyPod"
    );
    assert_eq!(status.summary.health, operator::crd::status::Health::Down);
}

#[test]
fn a_member_that_falls_silent_is_unreachable_until_it_restarts() {
    let spec = valid("");
    let mut world = at_rest(&spec);
    let mut status = status_of(&spec, &world, &new(), None, start());
    for (restarts, state) in [(0, "unreachable"), (0, "unreachable"), (1, "starting")] {
        let member = world.members.get_mut(&ServerId(2)).unwrap();
        (member.answer, member.pod.restarts, member.pod.server_ready) = (None, restarts, false);
        status = status_of(&spec, &world, &status, None, start());
        assert_eq!(status.members[1].state, state);
        assert_eq!(
            words(&status).contains("member 2 is unreachable"),
            restarts == 0
        );
    }
}

#[test]
fn a_suspension_notices_a_last_upload_that_hangs() {
    let mut spec = valid("backup: {url: 's3://bucket'}");
    let (mut world, mut status) = (at_rest(&spec), new());
    spec.suspended = true;
    for (seconds, runs, reason) in [
        (0, true, "Suspended"),
        (17, true, "SuspendedBehind"),
        (30, false, "SuspendedBehind"),
    ] {
        world.backup.shipper = runs.then(Default::default);
        status = status_of(&spec, &world, &status, None, after(seconds));
        assert_eq!(
            status.condition("BackedUp", "False").unwrap().reason,
            reason
        );
    }
}

#[test]
fn a_restart_of_the_shipper_does_not_clear_its_warning() {
    let spec = valid("backup: {url: 's3://bucket'}");
    let (mut world, mut status) = (at_rest(&spec), new());
    let zxid = world.members.values().find_map(|it| it.answer.as_ref());
    let content = Shipper {
        last_zxid: zxid.map(|it| it.zxid),
        complete_until: Some(start()),
        ..Shipper::default()
    };
    let warning = Shipper {
        proof_error: Some("history 2 is another's".into()),
        ..content.clone()
    };
    for (shipper, holds, reason) in [
        (Some(warning), "False", "ProofFailed"),
        (None, "False", "ProofFailed"),
        (Some(Shipper::default()), "False", "ProofFailed"),
        (Some(content), "True", "Shipping"),
    ] {
        world.backup.shipper = shipper;
        status = status_of(&spec, &world, &status, None, after(1));
        assert_eq!(status.condition("BackedUp", holds).unwrap().reason, reason);
    }
}

#[test]
fn steps_that_succeed_without_an_effect_stall() {
    let spec = valid("");
    // Members that are stopped again at every look: one alone, and two in turn.
    for (ids, limit_s) in [([1, 1], 120), ([1, 2], 600)] {
        let mut status = new();
        for (seconds, id) in (0..=limit_s + 100).step_by(50).zip(ids.into_iter().cycle()) {
            let mut world = at_rest(&spec);
            world.members.get_mut(&ServerId(id)).unwrap().instance = Instance::Stopped;
            status = status_of(&spec, &world, &status, None, after(seconds));
            assert!(seconds > limit_s || status.condition("Stalled", "False").is_some());
        }
        let stalled = status.condition("Stalled", "True").unwrap();
        assert_eq!(
            stalled.message,
            "start member 1, which has not helped so far"
        );
        assert_eq!(status.advice[0].cause, Cause::NoProgress);
    }
}

#[test]
fn the_advice_of_a_later_release_can_be_read() {
    let advice: Advice =
        serde_yaml::from_str("{cause: New, remedies: [Newer], message: do it}").unwrap();
    assert_eq!(
        (advice.cause, advice.remedies),
        (Cause::Unknown, vec![Remedy::Unknown])
    );
}
