//! The causes of steps, the choice of ids, and the memory that an edit must leave.

use expect_test::expect;
use operator::membership::{Role, SERVER_ID_MAX, ServerId};
use operator::observed::{Instance, Observed, Outgoing, State};
use operator::plan::{carry_out, plan, stays_behind};
use operator::status::{Now, compute};
use operator::wanted::desired::desired;
use operator::wanted::memory::Limit;
use zoo::usage::{Fill, Usage};

use super::{at_rest, member, valid};

#[test]
fn each_disruptive_step_names_its_cause() {
    let said = |to: &str, change: fn(&mut Observed)| {
        let (mut world, to) = (at_rest(&valid("")), valid(to));
        change(&mut world);
        plan(&to, &desired(&to), &world).explained() + "\n"
    };
    let lines = [
        said("config: {tickTime: 3000}", |_| {}),
        said("", |it| member(it, 1).template_hash = Some("older".into())),
        said("", |it| {
            let lost = member(it, 1);
            lost.stale_file = true;
            lost.answer.as_mut().unwrap().state = State::NotServing;
        }),
        said("", |it| {
            (1..=3).for_each(|id| member(it, id).old_password = true)
        }),
        said("moveLeaderOfEpoch: 1", |_| {}),
        said("moveLeaderOfEpoch: 1", |it| {
            member(it, 3).old_password = true
        }),
        said("voters: {replicas: 1}", |_| {}),
        said("suspended: true", |_| {}),
        said("", |it| member(it, 2).outgoing = Some(Outgoing::Requested)),
        said("", |it| member(it, 2).outgoing = Some(Outgoing::Storage)),
        said("", |it| drop(it.members.remove(&ServerId(2)))),
    ];
    expect![[r#"
        restart member 1, because the spec has changed
        restart member 1, because the operator has a new release
        restart member 1, because its zoo.cfg is out of date
        restart member 1, because no member knows the superuser's current password
        make member 2 the leader, because spec.moveLeaderOfEpoch asks for another leader
        restart member 3, because spec.moveLeaderOfEpoch asks for another leader
        remove members 2 and 1 from the ensemble, because spec.voters.replicas asks for fewer
        stop members 1, 2 and 3, because spec.suspended is set
        create member 4 as a future voter, because the replacement of member 2 was requested
        create member 4 as a future voter, because a change of spec.storage replaces the members
        remove member 2 from the ensemble, because it has no volume of this ensemble
    "#]]
    .assert_eq(&lines.concat());
}

#[test]
fn if_voters_have_had_all_ids_an_observer_gets_one_without_its_address() {
    let (mut world, to) = (at_rest(&valid("")), valid("observers: {replicas: 1}"));
    world.services.roles = (1..=SERVER_ID_MAX)
        .map(|id| (ServerId(id), Role::Voter))
        .collect();
    carry_out(&to, &desired(&to), &mut world);
    assert!(world.ready(ServerId(4)) && !world.owns_address(ServerId(4)));
    assert!(world.owns_address(ServerId(3)));
}

#[test]
fn only_a_lowered_memory_limit_that_the_data_does_not_fit_is_refused() {
    let limit = |mib: u32| format!("resources: {{limits: {{memory: {mib}Mi}}}}");
    let observers = |count: u32| format!("observers: {{replicas: {count}, {}}}", limit(128));
    // The limit in the spec, that of the running members, and the edit.
    for (before, in_use, after, is_refused) in [
        (512, 512, limit(128), true),
        (512, 512, limit(256), false),
        (512, 512, String::new(), false),
        (512, 512, "config: {memoryLimitInMb: 128}".into(), true),
        (512, 512, observers(1), true),
        (512, 512, observers(0), false),
        (128, 128, observers(1), false),
        (128, 128, limit(140), false),
        (9000, 128, limit(128), false),
    ] {
        let before = valid(&limit(before));
        let (mut world, desired) = (at_rest(&before), desired(&before));
        member(&mut world, 1).answer.as_mut().unwrap().usage = Some(Usage {
            tree: Some(Fill {
                bytes: 70 << 20,
                limit: 300 << 20,
            }),
            memory_limit_bytes: Some(in_use << 20),
            ..Usage::default()
        });
        let (plan, previous) = Default::default();
        let status = compute(
            &before,
            &desired,
            &world,
            &plan,
            &previous,
            None,
            Now::UNIX_EPOCH,
        );
        let mut limits = [Limit::Container("zookeeper"), Limit::Config].into_iter();
        let problem = limits.find_map(|it| it.check_edit(&before, &valid(&after), &status));
        assert_eq!(problem.is_some(), is_refused, "{after}: {problem:?}");
    }
}

#[test]
fn an_outgoing_observer_whose_volume_is_on_the_former_nodes_stops_no_move() {
    let mut world = at_rest(&valid("observers: {replicas: 1}"));
    let to = valid("observers: {replicas: 1}, pod: {nodeSelector: {pool: new}}");
    let desired = desired(&to);
    for id in 1..=4 {
        member(&mut world, id).outgoing = Some(Outgoing::Storage);
    }
    let pending = member(&mut world, 4);
    (pending.instance, pending.answer) = (Instance::Failed, None);
    pending.template_hash = Some(desired.observer.hash.clone());
    assert_eq!(
        plan(&to, &desired, &world).to_string(),
        "replace member 4: spec.storage has changed, and it is down or cannot write"
    );
    assert!(!stays_behind(&desired, &world, ServerId(1)));
}

#[test]
fn without_services_the_connect_string_has_the_voters_and_the_first_observers() {
    let world = at_rest(&valid("observers: {replicas: 100}"));
    let first = world
        .members
        .values()
        .take(12)
        .map(|it| it.address.client());
    assert_eq!(
        world.connect_string(),
        Some(Vec::from_iter(first).join(","))
    );
}
