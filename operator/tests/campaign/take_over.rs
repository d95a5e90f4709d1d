//! Scenarios of a take-over: in, back and in for good, and with a user who does what the guide
//! forbids.

use operator::membership::ServerId;
use serde_json::{Value, json};

use super::api_model::{Key, Kind, SEATS, World, is_old};
use super::losses::delete_claim;
use super::scenarios::{
    Scenario, Then, converge, delete, delete_ensemble, delete_pod, scenario, then,
};
use super::sim::ensemble_key;

pub fn all() -> Vec<Scenario> {
    vec![
        there_and_back(),
        after_finish(),
        deletion_waits(),
        deleted_with_seats(),
        checked_first(),
        meddling(),
        without_room(),
    ]
}

/// The spec of an ensemble that takes this many seats.
pub fn taking(seats: u32) -> Value {
    json!({
        "voters": {"replicas": SEATS},
        "aliases": [{"service": "zk-headless", "hosts": "zk"}, {"service": "zk"}],
        "takeOver": {"statefulSet": "zk", "dnsWait": "2s", "seats": seats},
    })
}

pub fn finished() -> Value {
    let mut spec = taking(SEATS);
    spec["takeOver"]["finish"] = json!(true);
    spec
}

pub fn seats(world: &mut World, count: u32) {
    world.edit_spec(|spec| spec["takeOver"]["seats"] = json!(count));
}

pub fn scale(world: &mut World, replicas: u32) {
    world.note(format!("somebody scales the StatefulSet to {replicas}"));
    let edit = |set: &mut Value| set["spec"]["replicas"] = json!(replicas);
    world.store.edit(&World::set_key(), edit);
}

pub fn delete_placeholders(world: &mut World) {
    world.note("somebody deletes the pods that are Pending");
    for key in (1..=SEATS).map(World::seat_key) {
        if world.store.find(&key).is_some_and(|pod| !is_old(pod)) {
            delete(world, &key);
        }
    }
}

/// Removes the finalizer, and deletes the ensemble.
pub fn delete_by_force(world: &mut World) {
    let release = |it: &mut Value| it["metadata"]["finalizers"] = json!([]);
    world.store.edit(&ensemble_key(), release);
    delete_ensemble(world);
}

/// Scales the StatefulSet up and makes room for its pods, while no operator runs.
pub fn upgrade_chart(world: &mut World) {
    scale(world, SEATS);
    delete_placeholders(world);
    leave_unattended(world);
}

/// Lets enough time pass for pods to end, and for old servers to start and elect a leader.
fn leave_unattended(world: &mut World) {
    (0..15).for_each(|_| world.tick());
}

fn members_with_grace(world: &World) -> usize {
    let all = world.store.all("configmaps");
    let files = all.filter_map(|(_, it)| it["data"]["zoo.cfg"].as_str());
    files.filter(|it| it.contains("sessionGrace=3\n")).count()
}

fn there_and_back() -> Scenario {
    scenario(
        "seats move in, back, and in for good",
        taking(0),
        vec![
            converge("one", |world| seats(world, 1)),
            converge("all", |world| seats(world, SEATS)),
            converge("back", |world| {
                assert_eq!(members_with_grace(world), SEATS as usize);
                seats(world, 0);
            }),
            converge("finish", |world| world.edit_spec(|it| *it = finished())),
            converge("the chart is uninstalled", |world| {
                assert_eq!(members_with_grace(world), 0);
                delete(world, &World::set_key());
                for name in ["zk", "zk-headless"] {
                    delete(world, &Key::new("services", "ns", name));
                }
            }),
            converge("takeOver is removed", |world| {
                world.edit_spec(|spec| spec["takeOver"] = Value::Null)
            }),
        ],
    )
}

fn after_finish() -> Scenario {
    scenario(
        "the chart is upgraded after finish",
        finished(),
        vec![
            converge("with takeOver", upgrade_chart),
            converge("takeOver is removed", |world| {
                world.edit_spec(|spec| spec["takeOver"] = Value::Null)
            }),
            then(
                "without it",
                |world| {
                    let status = &world.ensemble_object().unwrap()["status"];
                    assert!(
                        status.to_string().contains("StatefulSet zk still exists"),
                        "{status}"
                    );
                    upgrade_chart(world);
                },
                Then::Say("scale StatefulSet zk to 0"),
            ),
            converge("the user does so", |world| scale(world, 0)),
        ],
    )
}

fn deletion_waits() -> Scenario {
    let waits = then("deleted", delete_ensemble, Then::Say("DeletionWaits"));
    scenario(
        "a deletion waits for the seats",
        taking(2),
        vec![
            waits.clone(),
            then("Helm is resumed", upgrade_chart, Then::Pass(30)),
            then("they go back", |world| seats(world, 0), Then::Pass(150)),
            converge("it is gone, and is applied again", |world| {
                let is_back = |id| {
                    world
                        .server(ServerId(id))
                        .is_some_and(|it| it.kind == Kind::Old)
                };
                assert!(
                    (1..=SEATS).all(is_back) && world.ensemble_object().is_none(),
                    "{}",
                    world.trace()
                );
                world.create_ensemble(taking(1));
            }),
            waits,
            then(
                "the namespace goes, the record first",
                |world| delete(world, &Key::new("configmaps", "ns", "demo.take-over")),
                Then::Pass(3),
            ),
            then(
                "it is gone",
                |world| assert!(world.ensemble_object().is_none()),
                Then::Pass(1),
            ),
        ],
    )
}

/// Each obstacle is fixed in the moment in which the next one appears, so no seat may move before
/// the last phase.
fn checked_first() -> Scenario {
    fn put_users(world: &mut World, users: Value) {
        let key = Key::new("secrets", "ns", "users");
        let labels = json!({"zookeeper.ensemble.dev/ensemble": "demo"});
        world.store.remove(&key);
        let secret = json!({"metadata": {"labels": labels}, "data": users});
        world.store.create(&key, secret).unwrap();
    }
    let mut large = taking(0);
    large["config"] = json!({"jute.maxbuffer": 2_000_000});
    let limit = |world: &mut World| {
        let found = [("jute.maxbuffer", "10485760"), ("sasl", "true")];
        world.chart.settings = found.map(|(key, it)| (key.into(), it.into())).into();
        world.chart.passwords = [("a".into(), "x".into())].into();
        seats(world, 1);
    };
    let no_logins = |world: &mut World| {
        world.edit_spec(|it| it["config"]["jute.maxbuffer"] = json!(10_485_760))
    };
    let no_secret =
        |world: &mut World| world.edit_spec(|it| it["sasl"] = json!({"secretName": "users"}));
    let no_right = |world: &mut World| {
        put_users(world, json!({"a": "eAo="}));
        world.forbids = |verb, resource, _| (verb, resource) == ("patch", "statefulsets");
    };
    let kube_dns = |world: &mut World| {
        assert_eq!(world.replicas(), Some(SEATS));
        world.forbids = |_, _, _| false;
        world.chart.has_kube_dns = true;
        delete_ensemble(world);
        leave_unattended(world);
        let mut spec = taking(1);
        (spec["config"], spec["sasl"]) = (
            json!({"jute.maxbuffer": 10_485_760}),
            json!({"secretName": "users"}),
        );
        world.create_ensemble(spec);
    };
    scenario(
        "no seat moves before the check has passed",
        large,
        vec![
            then(
                "large writes",
                limit,
                Then::Say("set jute.maxbuffer to 10485760"),
            ),
            then("logins", no_logins, Then::Say("add spec.sasl")),
            then("no Secret", no_secret, Then::Say("it does not exist")),
            then(
                "another password",
                |it| put_users(it, json!({"a": "eQ=="})),
                Then::Say("refuses the password"),
            ),
            then(
                "a right is missing",
                no_right,
                Then::Say("give the operator the rights"),
            ),
            then("kube-dns", kube_dns, Then::Say("must read EndpointSlices")),
            converge("CoreDNS", |world| {
                assert_eq!(world.behind("zk").len(), SEATS as usize);
                world.chart.has_kube_dns = false;
            }),
        ],
    )
}

fn deleted_with_seats() -> Scenario {
    scenario(
        "the ensemble is deleted by force while it has seats",
        taking(SEATS),
        vec![
            then(
                "and Helm is resumed",
                |world| {
                    delete_by_force(world);
                    leave_unattended(world);
                    scale(world, SEATS);
                },
                Then::Pass(15),
            ),
            then("its pods get room", upgrade_chart, Then::Pass(1)),
            converge("it is applied again, to go back", |world| {
                world.create_ensemble(taking(0))
            }),
        ],
    )
}

fn meddling() -> Scenario {
    scenario(
        "a user meddles with the seats",
        taking(1),
        vec![
            converge("scaled up", |world| scale(world, SEATS)),
            converge("scaled to nothing", |world| {
                scale(world, 0);
                leave_unattended(world);
            }),
            converge("placeholder deleted", delete_placeholders),
            converge("both, unattended", upgrade_chart),
            converge("an old pod deleted", |world| {
                delete(world, &World::seat_key(1))
            }),
            converge("the member's claim deleted", |world| {
                delete_claim(world, SEATS);
                delete_pod(world, SEATS);
            }),
            then("going back", |world| seats(world, 0), Then::Pass(5)),
            converge("turned round halfway", |world| seats(world, 2)),
            converge("the chart is upgraded", upgrade_chart),
        ],
    )
}

fn without_room() -> Scenario {
    scenario(
        "a quota refuses the claim for a seat",
        taking(0),
        vec![
            then(
                "refused",
                |world| {
                    world.claims_quota = Some(SEATS as usize);
                    seats(world, 1);
                },
                Then::Say("QuotaOrScheduling"),
            ),
            converge("raised", |world| world.claims_quota = None),
        ],
    )
}

#[test]
fn the_model_notices_a_pod_that_stops_under_its_name() {
    let mut world = World::new(3);
    world.install_chart();
    leave_unattended(&mut world);
    world.before_silence(ServerId(SEATS), &World::seat_key(SEATS));
    assert_eq!(world.violations.len(), 1, "{}", world.trace());
}
