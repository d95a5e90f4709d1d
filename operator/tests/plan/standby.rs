//! A standby: its members, the guards of its promotion, and mistakes with `spec.follow`.

use expect_test::expect;
use operator::crd::ZooKeeperEnsembleStatus;
use operator::observed::standby::Position;
use operator::observed::{Answer, Observed, State, Unrecoverable};
use operator::plan::{carry_out, plan};
use operator::status::{Now, compute};
use operator::wanted::desired::desired;
use operator::wanted::validate::validate_all;

use super::{check, member};
use crate::demo::{at_rest, valid};

const FOLLOW: &str = "follow: {servers: {1: 'a:2888:3888', 2: 'b:2888:3888', 3: 'c:2888:3888'}}";
const PROMOTED: &str = "promote the standby";

fn promote_at(value: &str) -> String {
    FOLLOW.replace("{servers", &format!("{{promoteAt: '{value}', servers"))
}

/// A standby without a leader, whose members end at these zxids. One with 0 is silent.
fn cut_off(zxids: [u64; 3]) -> Observed {
    let mut world = at_rest(&valid(FOLLOW));
    for (id, zxid) in (51..).zip(zxids) {
        let standby = Some(Position {
            zxid,
            is_confirmed: true,
        });
        member(&mut world, id).answer = (zxid > 0).then(|| Answer {
            standby,
            ..Answer::default()
        });
    }
    world
}

fn leader(zxid: u64) -> Answer {
    Answer {
        state: State::Leader,
        zxid,
        ..Answer::default()
    }
}

/// One pass, a second after the last, with these answers of the source.
fn pass(world: &mut Observed, spec: &str, source: &[Answer]) -> ZooKeeperEnsembleStatus {
    let (valid_spec, recorded) = (valid(spec), world.follow.take().map(|it| it.record));
    world.recovery.now += std::time::Duration::from_secs(1);
    world.set_follow(valid_spec.follow.as_ref(), recorded.as_ref(), &[]);
    world.set_source(source);
    let desired = desired(&valid_spec);
    let plan = plan(&valid_spec, &desired, world);
    let status = compute(
        &valid_spec,
        &desired,
        world,
        &plan,
        &Default::default(),
        None,
        Now::default(),
    );
    world.set_follow(None, status.follow.as_ref(), &[]);
    status
}

/// The step, or else the reason of the last condition.
fn outcome(world: &mut Observed, spec: &str, source: &[Answer]) -> String {
    let mut status = pass(world, spec, source);
    status
        .plan
        .next
        .unwrap_or(status.conditions.pop().unwrap().reason)
}

#[test]
fn a_standby_that_follows_is_ready_and_available() {
    let status = pass(&mut at_rest(&valid(FOLLOW)), FOLLOW, &[leader(9)]);
    let holding = status
        .conditions
        .iter()
        .filter(|it| it.status == "True")
        .map(|it| it.type_.as_str());
    assert_eq!(
        Vec::from_iter(holding),
        [
            "Ready",
            "Available",
            "ScaleAllowed",
            "ConfigInSync",
            "Standby"
        ]
    );
    assert_eq!(
        [status.summary.voters, status.summary.reason],
        ["3/3", "Following"]
    );
}

#[test]
fn a_standby_is_scaled_and_restarted_without_a_reconfiguration() {
    let to =
        format!("{FOLLOW}, voters: {{replicas: 1}}, observers: {{replicas: 1}}, restartedAt: now");
    check(
        FOLLOW,
        &to,
        expect![[r#"
            list member 51 as voter
            stop members 53 and 52
            delete the data of member 53
            delete the data of member 52
            create member 52 as an observer
            list member 51 as voter, member 52 as observer
            start member 52
            restart member 51
            start member 51
        "#]],
    );
}

#[test]
fn a_member_with_a_lost_volume_is_replaced() {
    let (spec, mut world) = (valid(FOLLOW), at_rest(&valid(FOLLOW)));
    member(&mut world, 52).unrecoverable = Some(Unrecoverable::VolumeDeleted);
    carry_out(&spec, &desired(&spec), &mut world);
    assert_eq!(
        Vec::from_iter(world.members.keys().map(|id| id.0)),
        [51, 53, 54]
    );
    assert!(world.is_whole());
}

#[test]
fn a_promotion_needs_a_stopped_source_a_quorum_and_the_last_transaction() {
    let electing = Answer::default;
    for (zxids, source, approval, expected) in [
        ([9, 8, 0], vec![electing()], "0x9", PROMOTED),
        ([8, 8, 8], vec![], "latest", PROMOTED),
        ([8, 8, 8], vec![], "0x9", "StandbyBehind"),
        ([8, 8, 8], vec![], "0x8", "StandbyBehind"),
        ([9, 9, 9], vec![], "0xa", "StandbyBehind"),
        ([9, 0, 0], vec![], "latest", "TooFewCopies"),
        ([9, 9, 9], vec![leader(9)], "latest", "SourceRan"),
        ([9, 9, 9], vec![electing(), electing()], "0x9", "SourceRan"),
    ] {
        let mut world = cut_off(zxids);
        pass(&mut world, FOLLOW, &[leader(9)]);
        assert_eq!(
            outcome(&mut world, &promote_at(approval), &source),
            expected,
            "{zxids:?} at {approval}"
        );
    }
}

#[test]
fn a_forgotten_approval_does_not_promote_at_the_next_outage() {
    let (mut world, latest) = (cut_off([9; 3]), promote_at("latest"));
    for source in [&[leader(9)][..], &[], &[]] {
        assert_eq!(outcome(&mut world, &latest, source), "SourceRan");
    }
    pass(&mut world, FOLLOW, &[]);
    assert_eq!(outcome(&mut world, &latest, &[]), PROMOTED);
}

#[test]
fn the_loss_counts_from_the_last_reading_that_the_standby_has_reached() {
    let mut world = cut_off([4, 5, 3]);
    for zxid in [2, 5, 6, 9] {
        pass(&mut world, FOLLOW, &[leader(zxid)]);
    }
    let record = pass(&mut world, &promote_at("latest"), &[]).follow.unwrap();
    assert_eq!(
        record.loss(),
        "it lacks at least 4 of the source's transactions, up to 0x9; any write after 1970-01-01T00:00:02Z may be lost"
    );
}

#[test]
fn without_the_source_a_smaller_standby_keeps_its_best_copy_and_deletes_none() {
    let (mut world, one) = (
        cut_off([4, 5, 3]),
        format!("{FOLLOW}, voters: {{replicas: 1}}"),
    );
    assert_eq!(pass(&mut world, &one, &[]).initial.unwrap().voters, [52]);
    world
        .initial
        .as_mut()
        .unwrap()
        .servers
        .retain(|id, _| id.0 == 52);
    assert_eq!(pass(&mut world, &one, &[]).plan.next, None);
}

#[test]
fn adding_the_field_stops_an_ensemble_and_removing_it_changes_nothing() {
    let stop = outcome(&mut at_rest(&valid("")), FOLLOW, &[leader(9)]);
    assert!(stop.starts_with("stop members 1"), "{stop}");
    assert_eq!(outcome(&mut cut_off([9; 3]), "", &[]), "NotPromoted");
}

#[test]
fn a_promotion_lets_an_ensemble_lead_until_its_manifest_names_a_source_anew() {
    let stops = |specs: &[&str], is_adopted: bool| {
        let mut world = at_rest(&valid(""));
        world.claims_of = is_adopted.then(|| "uid".into());
        world.set_follow(valid(specs[0]).follow.as_ref(), None, &["0x9"]);
        let mut steps = specs.iter().map(|it| pass(&mut world, it, &[]).plan.next);
        steps.any(|it| it.is_some_and(|step| step.starts_with("stop")))
    };
    assert!(!stops(&[&promote_at("0x9"), ""], true));
    let site = "follow: {secretName: it, allowPromotion: true}";
    assert!(!stops(&[FOLLOW], true) && !stops(&[site], false));
    assert!(stops(&[site], true));
    assert!(stops(&["", FOLLOW], false));
}

#[test]
fn the_homes_decide_when_the_status_is_lost() {
    let without_status = |spec: &str, marks: &[&str]| {
        let mut world = Observed {
            follow: None,
            ..cut_off([9; 3])
        };
        world.set_follow(valid(spec).follow.as_ref(), None, marks);
        pass(&mut world, spec, &[])
    };
    assert_eq!(
        without_status("", &["following"]).summary.reason,
        "SourceUnknown"
    );
    assert!(without_status(FOLLOW, &["following"]).is_standby());
    assert!(!without_status(FOLLOW, &["following", "0x9"]).is_standby());
    assert!(!without_status(FOLLOW, &[]).is_standby());
}

#[test]
fn mistakes_in_the_field_are_named() {
    for (spec, path) in [
        ("follow: {servers: {}}", "follow.servers"),
        ("follow: {servers: {1: 'a:2181'}}", "follow.servers.1"),
        ("follow: {servers: {x: 'a:1:2'}}", "follow.servers.x"),
        ("follow: {servers: {1: '0.0.0.0:1:2'}}", "follow.servers.1"),
        (
            "follow: {servers: {1: 'a:1:2:observer'}}",
            "follow.servers.1",
        ),
        (
            "follow: {servers: {1: \"a:1:2\\nserver.2=b:1:2\"}}",
            "follow.servers.1",
        ),
        (
            "follow: {servers: {7: 'a:1:2'}, firstId: 7}",
            "follow.firstId",
        ),
        (
            "follow: {servers: {1: 'a:1:2'}, promoteAt: now}",
            "follow.promoteAt",
        ),
        (
            "follow: {servers: {1: 'a:1:2'}}, backup: {volume: {size: 1Gi}}",
            "backup",
        ),
    ] {
        let text = format!(
            "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: demo}}, spec: {{{spec}}}}}"
        );
        assert_eq!(
            validate_all(&text).unwrap_err()[0].path,
            format!("spec.{path}"),
            "{spec}"
        );
    }
}

#[test]
fn a_standbys_observers_restart_by_their_share() {
    let from = format!("{FOLLOW}, observers: {{replicas: 5}}");
    let to = format!("{FOLLOW}, observers: {{replicas: 5, config: {{maxClientCnxns: 0}}}}");
    check(
        &from,
        &to,
        expect![[r#"
        restart member 54
        start member 54
        restart members 55 and 56
        start members 55 and 56
        restart members 57 and 58
        start members 57 and 58
    "#]],
    );
}

#[test]
fn a_promoted_site_that_becomes_a_site_again_forgets_its_former_home() {
    use operator::resolve::{Facts, resolve, resume};
    let status = serde_json::from_value(serde_json::json!({"follow": {
        "state": "Promoted", "detached": true, "secretName": "demo-site-eu",
        "home": {"site": "eu", "ids": "108-127"},
    }}));
    let status = status.unwrap();
    let spec = valid("follow: {secretName: demo-site-old}");
    let spec = resume(spec, Some(&status), &[], Default::default());
    let record = resolve(&spec, &status, &Facts::default())
        .follow
        .unwrap()
        .record;
    assert!(record.is_standby() && record.home.is_none(), "{record:?}");
}
