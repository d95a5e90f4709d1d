//! Take-overs: the steps in and back, what holds them up, and the members behind the old host
//! names.

use expect_test::expect;
use operator::crd::take_over::{Phase, Record};
use operator::kubernetes::objects::alias::hosts;
use operator::kubernetes::objects::member_config;
use operator::membership::ServerId;
use operator::observed::backup::Task;
use operator::observed::take_over::{Names, Occupant};
use operator::observed::{Instance, Observed, State, Unrecoverable};
use operator::plan::take_over::check::OldServers;
use operator::plan::{carry_out, next};
use operator::stage::Servers;
use operator::wanted::desired::desired;
use operator::wanted::take_over::Progress;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate_all};

use super::member;
use crate::demo::{at_rest, valid};
use crate::objects_view::scene::settings;

/// Three servers whose ids begin at 0.
fn record(phase: Phase) -> Record {
    Record {
        stateful_set: "zk".into(),
        service: "zk-headless".into(),
        selector: [].into(),
        seats: 3,
        first_id: 0,
        is_dynamic: false,
        phase,
    }
}

fn asking(fields: &str, progress: Progress) -> ValidSpec {
    let mut spec = valid(&format!(
        "aliases: [{{service: zk-headless, hosts: zk}}], takeOver: {{statefulSet: zk, {fields}}}"
    ));
    spec.tls.resume(None, &[]);
    spec.resume_take_over(Progress::New);
    if progress != Progress::New {
        spec.tls.stage.servers = Servers::AcceptBoth;
    }
    spec.resume_take_over(progress);
    spec
}

fn moving(seats: u32) -> ValidSpec {
    asking(
        &format!("seats: {seats}"),
        Progress::Recorded(record(Phase::Moving)),
    )
}

fn untouched() -> Observed {
    let mut world = Observed::default();
    (world.seats.inspection, world.seats.replicas) = (Some(record(Phase::Watching)), 3);
    world
}

fn with_seats(seats: u32) -> Observed {
    let mut world = untouched();
    steps(
        &asking(&format!("seats: {seats}"), Progress::New),
        &mut world,
    );
    world
}

fn steps(spec: &ValidSpec, world: &mut Observed) -> String {
    let steps = carry_out(spec, &desired(spec), world);
    steps.iter().map(|step| format!("{step}\n")).collect()
}

/// The plan when members have `taken` seats, the manifest asks for `wanted`, and something has
/// happened.
fn plan(taken: u32, wanted: u32, change: impl FnOnce(&mut Observed)) -> String {
    let (mut world, spec) = (with_seats(taken), moving(wanted));
    change(&mut world);
    next(&spec, &desired(&spec), &world).to_string()
}

fn occupy(world: &mut Observed, id: u32, occupant: Occupant) {
    world.seats.pods.insert(ServerId(id), occupant);
}

#[test]
fn seats_move_from_the_top_and_servers_dial_with_tls_only_under_their_own_names() {
    expect![[r#"
        record that StatefulSet zk has all 3 seats
        begin to take over StatefulSet zk
        switch to: between servers accept both and dial plain, with clients no TLS
        stop the old server 2
        hold seat 2 with a placeholder pod
        seal the volumes of the old server 2
        create member 2 as a future voter
        start member 2
        stop the old server 1
        hold seat 1 with a placeholder pod
        seal the volumes of the old server 1
        create member 1 as a future voter
        start member 1
        stop the old server 0
        hold seat 0 with a placeholder pod
        seal the volumes of the old server 0
        create member 0 as a future voter
        start member 0
        give up the way back
        give the members their own host names
        record that the members have their own host names
        switch to: between servers accept both and dial TLS, with clients no TLS
        restart member 0
        start member 0
        restart member 1
        start member 1
        restart member 2
        start member 2
        switch to: between servers TLS only, with clients no TLS
        restart member 0
        start member 0
        restart member 2
        start member 2
        restart member 1
        start member 1
        end the take-over
    "#]]
    .assert_eq(&steps(
        &asking("finish: true", Progress::New),
        &mut untouched(),
    ));
}

#[test]
fn an_old_server_returns_only_without_its_data() {
    expect![[r#"
        set the data of the old server 1 aside
        stop member 1
        delete the data of member 1
        release seat 1
        scale the StatefulSet to 2
        set the data of the old server 2 aside
        stop member 2
        delete the data of member 2
        release seat 2
        scale the StatefulSet to 3
        record that StatefulSet zk has all 3 seats
    "#]]
    .assert_eq(&steps(&moving(0), &mut with_seats(2)));
}

#[test]
fn no_server_stops_while_another_is_away_or_cannot_be_found() {
    let plans = [
        plan(1, 1, |_| {}),
        plan(1, 2, |it| member(it, 0).answer = None),
        plan(1, 2, |it| {
            member(it, 2).answer.as_mut().unwrap().state = State::Unconfirmed
        }),
        plan(1, 2, |it| it.seats.moved = [ServerId(2)].into()),
        plan(1, 2, |it| it.seats.nameless = [ServerId(2)].into()),
        plan(1, 0, |it| {
            occupy(
                it,
                2,
                Occupant::Placeholder(Task::Failing("its pod fails".into())),
            )
        }),
        plan(1, 0, |it| {
            occupy(it, 2, Occupant::Placeholder(Task::Succeeded));
            member(it, 0).answer = None;
        }),
    ];
    expect![[r#"
        1 of 3 seats taken; raise spec.takeOver.seats to go on, or lower the seats to go back
        cannot stop the old server 1 yet: member 0 is not serving
        cannot stop the old server 1 yet: member 2 is not serving
        waiting for DNS caches to learn of member 2 (spec.takeOver.dnsWait)
        no seat of the StatefulSet can move: the old host name of server 2 does not lead to it; the cluster's DNS must read EndpointSlices, as CoreDNS does
        no seat of the StatefulSet can move: server 2 must not return with its old data, but its pod fails
        cannot stop member 2 yet: member 0 is not serving"#]]
    .assert_eq(&plans.join("\n"));
}

#[test]
fn finish_is_not_at_rest_while_an_old_server_has_a_seat() {
    for (seats, phase) in [(0, Phase::Watching), (2, Phase::Moving)] {
        let fields = format!("seats: {seats}, finish: true");
        let spec = asking(&fields, Progress::Recorded(record(phase)));
        let plan = next(&spec, &desired(&spec), &with_seats(seats));
        assert!(
            !plan.at_rest() && plan.to_string().contains("needs all 3 seats"),
            "{plan}"
        );
    }
}

#[test]
fn a_member_that_never_joined_can_give_its_seat_back() {
    let plan = plan(1, 0, |it| {
        occupy(it, 2, Occupant::Placeholder(Task::Succeeded));
        member(it, 2).answer = None;
        it.seats.nameless = [ServerId(2)].into();
    });
    assert_eq!(plan, "stop member 2");
}

#[test]
fn a_member_that_was_to_leave_starts_again_if_the_quorum_needs_it() {
    let plan = plan(1, 0, |it| {
        occupy(it, 2, Occupant::Placeholder(Task::Succeeded));
        (member(it, 2).answer, member(it, 2).instance) = (None, Instance::Stopped);
        member(it, 0).answer = None;
    });
    assert_eq!(plan, "start member 2");
}

#[test]
fn no_member_starts_beside_an_old_server_with_its_id() {
    for (replicas, occupant, expected) in [
        (3, Some(Occupant::Server), "scale the StatefulSet to 2"),
        (2, Some(Occupant::Server), "waiting for member 2 to stop"),
        (2, None, "hold seat 2 with a placeholder pod"),
    ] {
        let plan = plan(1, 1, |it| {
            (member(it, 2).instance, it.seats.replicas) = (Instance::Stopped, replicas);
            it.seats.pods.remove(&ServerId(2));
            it.seats.pods.extend(occupant.map(|it| (ServerId(2), it)));
        });
        assert_eq!(plan, expected);
    }
}

#[test]
fn an_old_server_with_clients_stops_after_those_that_have_none() {
    for (replicas, names, expected) in [
        (3, Names::InPlace, "scale the StatefulSet to 2"),
        (
            2,
            Names::InPlace,
            "lead the old host name of server 1 to the members",
        ),
        (
            2,
            Names::Withdrawn(ServerId(1)),
            "scale the StatefulSet to 1",
        ),
    ] {
        let plan = plan(2, 0, |it| {
            occupy(it, 1, Occupant::Server);
            (member(it, 1).instance, it.seats.returned) = (Instance::Stopped, [ServerId(1)].into());
            (it.seats.replicas, it.seats.names) = (replicas, names);
        });
        assert_eq!(plan, expected);
    }
}

#[test]
fn any_number_of_seats_is_reached_from_halfway_and_after_meddling() {
    let changes: [fn(&mut Observed); 7] = [
        |it| it.seats.replicas = 3,
        |it| it.seats.replicas = 1,
        |it| it.seats.replicas = 0,
        |it| drop(it.members.remove(&ServerId(2))),
        |it| drop(it.seats.pods.remove(&ServerId(2))),
        |it| occupy(it, 2, Occupant::Placeholder(Task::Succeeded)),
        |it| member(it, 2).unrecoverable = Some(Unrecoverable::VolumeDeleted),
    ];
    for (at, change) in changes.iter().enumerate() {
        for wanted in 0..=3 {
            let mut world = with_seats(1);
            change(&mut world);
            let steps = steps(&moving(wanted), &mut world);
            let (old, replicas) = (world.seats.foreign.len() as u32, world.seats.replicas);
            assert!(
                world.is_whole() && [old, replicas] == [3 - wanted; 2],
                "change {at}, {wanted} seats:\n{steps}"
            );
        }
    }
}

#[test]
fn members_restart_only_under_their_own_names_and_once_without_tls() {
    for is_dynamic in [false, true] {
        let at = |phase| {
            let record = Record {
                is_dynamic,
                ..record(phase)
            };
            desired(&asking("finish: true", Progress::Recorded(record))).voter
        };
        assert_eq!(at(Phase::Moving).keys["reconfigEnabled"], "true");
        assert_eq!(at(Phase::Moving).hash, at(Phase::Finishing).hash);
        assert_ne!(at(Phase::Finishing).hash, at(Phase::Renamed).hash);
    }
    let plain = asking(
        "finish: true}, tls: {servers: Disabled, clients: Disabled",
        Progress::New,
    );
    let steps = steps(&plain, &mut untouched());
    assert_eq!(steps.matches("restart member").count(), 3, "{steps}");
}

#[test]
fn a_name_leaves_its_pod_before_the_pod_stops() {
    let at = |wanted, names, change: fn(&mut Observed)| {
        plan(1, wanted, |it| {
            it.members
                .values_mut()
                .for_each(|it| it.pod.ready = Some(true));
            it.seats.names = names;
            change(it);
        })
    };
    let withdrawn = |id| Names::Withdrawn(ServerId(id));
    let plans = [
        at(2, Names::InPlace, |it| {
            it.seats.moved = [ServerId(2)].into()
        }),
        at(2, withdrawn(1), |it| it.seats.moved = [ServerId(1)].into()),
        at(2, withdrawn(1), |_| {}),
        at(2, withdrawn(1), |it| member(it, 0).answer = None),
        at(2, withdrawn(1), |it| member(it, 0).pod.ready = Some(false)),
        at(2, Names::Disordered, |_| {}),
        at(1, withdrawn(1), |_| {}),
        at(0, withdrawn(1), |it| {
            occupy(it, 2, Occupant::Placeholder(Task::Succeeded))
        }),
        at(1, Names::InPlace, |it| member(it, 2).template_hash = None),
    ];
    expect![[r#"
        lead the old host name of server 1 to the members
        waiting for DNS caches to learn of member 1 (spec.takeOver.dnsWait)
        stop the old server 1
        cannot stop the old server 1 yet: member 0 is not serving
        lead each old host name to its own server
        lead each old host name to its own server
        lead each old host name to its own server
        lead the old host name of server 2 to the members
        lead the old host name of server 2 to the members"#]]
    .assert_eq(&plans.join("\n"));
}

#[test]
fn the_check_names_what_a_client_would_notice() {
    let obstacles = |probed: serde_json::Value, spec: &str| {
        let old = OldServers::new(
            &Default::default(),
            &[],
            serde_json::from_value(probed).unwrap(),
        );
        let logins = Ok([("a".to_owned(), true)].into());
        old.obstacles(&valid(spec), &logins).join("\n")
    };
    let strict = serde_json::json!({
        "jute.maxbuffer": "8388608", "maxSessionTimeout": "60000", "maxClientCnxns": "0", "skipACL": "yes",
        "extendedTypesEnabled": "true", "zk_approximate_data_size": "3.0E8", "sasl": "true", "sasl.users": "a,b",
    });
    let sasl = "sasl: {secretName: s}, resources: {limits: {memory: 256Mi}}";
    expect![[r#"
        members would refuse large writes; set jute.maxbuffer to 8388608 in spec.config, as the old servers have it
        members would shorten sessions; set maxSessionTimeout to 60000 in spec.config, as the old servers have it
        members would refuse connections; set maxClientCnxns to 0 in spec.config, as the old servers have it
        members would enforce ACLs that the old servers ignore; set skipACL to yes in spec.config, as the old servers have it
        members would refuse TTL nodes; set extendedTypesEnabled to true in spec.config, as the old servers have it
        it holds 287 MiB of data; raise spec.resources.limits.memory well above that
        it has the user b; add that to Secret s"#]].assert_eq(&obstacles(strict, sasl));
    let mild = serde_json::json!({
        "jute.maxbuffer": "1048576", "maxSessionTimeout": "60000", "maxClientCnxns": "2000", "skipACL": "true",
        "secureClientPort": "-1", "sasl": "false", "zk_approximate_data_size": "44",
    });
    assert_eq!(
        obstacles(mild, "config: {tickTime: 3000, maxClientCnxns: 0}"),
        ""
    );
}

#[test]
fn the_session_secret_comes_with_finish_and_the_old_names_go_after_it() {
    let ensemble = parse("{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec: {}}").unwrap();
    for (phase, expected) in [
        (Phase::Moving, [false, true]),
        (Phase::Finishing, [true, true]),
        (Phase::Renamed, [true, false]),
    ] {
        let spec = asking("finish: true", Progress::Recorded(record(phase)));
        let config = member_config(
            &ensemble,
            &spec,
            &desired(&spec),
            &settings(),
            &with_seats(3),
            ServerId(2),
            "super:x",
        );
        let file = &config.data.unwrap()["zoo.cfg"];
        assert_eq!(
            ["sessionSecret", "server.0:zk-0.zk-headless."].map(|it| file.contains(it)),
            expected,
            "{file}"
        );
    }
}

#[test]
fn a_host_name_outlives_its_member() {
    let behind = |spec: &ValidSpec, world: &Observed| {
        Vec::from_iter(
            hosts(spec, world)
                .into_iter()
                .map(|(host, id)| (host, id.0)),
        )
    };
    assert_eq!(behind(&moving(1), &with_seats(1)), [(2, 2)]);
    let spec = valid("");
    assert_eq!(behind(&spec, &with_seats(3)), [(0, 0), (1, 1), (2, 2)]);
    let mut world = at_rest(&spec);
    let lost = world.members.remove(&ServerId(2)).unwrap();
    assert_eq!(behind(&spec, &world), [(0, 1), (1, 1), (2, 3)]);
    world.members.insert(ServerId(4), lost);
    assert_eq!(behind(&spec, &world), [(0, 1), (1, 4), (2, 3)]);
}

#[test]
fn mistakes_in_the_manifest_come_with_their_fixes() {
    let text = "{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: zk}, spec: {tls: {}, \
        aliases: [{service: zk-headless}, {service: a.b}, {service: c}, {service: c}], takeOver: {statefulSet: zk}}}";
    let problems = validate_all(text).unwrap_err();
    expect![[r#"
        spec.aliases[0].service: zk-headless is one of the ensemble's own Services; give the ensemble another name
        spec.aliases[1].service: "a.b" cannot be part of a host name; use lower-case letters, digits and "-", without namespace and domain
        spec.aliases[3].service: c is listed twice; remove one
        spec.takeOver.statefulSet: is also the ensemble's name, so their pods would collide; give the ensemble another name
        spec.aliases: must keep the old host names alive; add {service: SERVICE, hosts: zk} with the StatefulSet's serviceName
        spec.tls: cannot be used while seats may go back; set it with or after spec.takeOver.finish"#]].assert_eq(&Vec::from_iter(problems.iter().map(ToString::to_string)).join("\n"));
}
