//! Zones, and the place of the leader.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{play, running};
use crate::campaign::api_model::Key;
use crate::campaign::scenarios::{delete, kill, someone, spec};
use crate::campaign::sim::Sim;

const CROWDED: &str = "QuorumInOneZone";

fn edit_node(sim: &Sim, number: usize, change: impl FnOnce(&mut Value)) {
    let key = Key::new("nodes", "", &format!("node-{number}"));
    sim.world.lock().store.edit(&key, change);
}

/// Gives each of the five nodes a zone. Member N runs on node N.
pub(super) fn label(sim: &Sim, zones: &str) {
    for (at, zone) in zones.chars().enumerate() {
        edit_node(sim, at + 1, |node| {
            node["metadata"]["labels"]["topology.kubernetes.io/zone"] = json!(zone)
        });
    }
}

fn causes(sim: &Sim) -> Value {
    sim.status()["leaderChanges"]["causes"].take()
}

fn ask_for(sim: &Sim, to: Option<u32>) {
    let epoch = sim.status()["epoch"].take();
    sim.edit(|spec| {
        spec["moveLeaderOfEpoch"] = epoch;
        to.into_iter()
            .for_each(|id| spec["moveLeaderTo"] = json!(id));
    });
}

/// Runs until this member leads. Returns the seconds that this took.
async fn until_led_by(sim: &mut Sim, id: u32) -> Result<i64, String> {
    let now = |sim: &Sim| sim.world.lock().store.now.as_second();
    let began = now(sim);
    while !(sim.status()["leader"] == id && sim.is_ready()) {
        assert!(now(sim) - began < 600, "{}", sim.status());
        sim.step().await?;
    }
    Ok(now(sim) - began)
}

#[test]
fn the_leader_of_the_named_epoch_hands_over_once_and_nobody_restarts() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let (pods, before) = (sim.each("pods", "/metadata/uid"), sim.status());
        ask_for(&sim, None);
        sim.converge().await?;
        assert_ne!(sim.status()["leader"], before["leader"]);
        ask_for(&sim, Some(1));
        sim.converge().await?;
        assert_eq!(sim.status()["leader"], 1);
        assert_eq!(sim.status()["plan"], json!({"summary": "At rest"}));
        assert_eq!(causes(&sim), json!({"move": 2}));
        assert_eq!(sim.status()["leaderChanges"]["planned"], 2);
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        Ok(())
    });
}

#[test]
fn apaches_leader_is_restarted_once_but_takes_no_successor() {
    play(async || {
        let mut sim = running(json!({"image": "node:apache"})).await;
        let before = sim.status();
        ask_for(&sim, None);
        sim.converge().await?;
        assert_ne!(sim.status()["leader"], before["leader"]);
        assert_eq!(sim.status()["plan"], json!({"summary": "At rest"}));
        ask_for(&sim, Some(1));
        sim.converge().await?;
        assert!(sim.warning("LeaderNotMoved").unwrap().contains("upgraded"));
        assert_eq!(causes(&sim), json!({"restart": 1}));
        Ok(())
    });
}

#[test]
fn a_leader_that_rejects_the_password_is_restarted_instead() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = sim.status();
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-super"),
        );
        ask_for(&sim, None);
        let has_moved = |sim: &Sim| sim.is_ready() && sim.status()["epoch"] != before["epoch"];
        sim.until("it has moved", has_moved).await?;
        assert_eq!(causes(&sim), json!({"restart": 1}));
        Ok(())
    });
}

#[test]
fn the_leader_returns_to_its_zone_later_each_time() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        label(&sim, "abcbc");
        sim.edit(|spec| spec["preferredLeaderZone"] = json!("a"));
        until_led_by(&mut sim, 1).await?;
        kill(&mut sim.world.lock(), 1);
        sim.until("it is lost", |sim| sim.status()["leader"] != 1)
            .await?;
        let took_s = until_led_by(&mut sim, 1).await?;
        assert!(took_s >= 240, "{took_s} s");
        assert_eq!(causes(&sim), json!({"move": 2, "crash": 1}));
        sim.world.lock().ensemble.load = false;
        sim.rest().await
    });
}

#[test]
fn a_zone_that_the_quorum_needs_is_named_and_the_advice_clears_that() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        label(&sim, "aabab");
        sim.steps(3).await?;
        let pages_nobody = |sim: &Sim| {
            sim.world.lock().says("TooFewZones") && sim.status()["summary"]["health"] == "Healthy"
        };
        assert!(pages_nobody(&sim), "two zones allow nothing better");
        label(&sim, "aabac");
        let taint = json!([{"key": "gpu", "effect": "NoSchedule"}]);
        for (field, value) in [("taints", taint), ("unschedulable", json!(true))] {
            edit_node(&sim, 5, |node| node["spec"] = json!({field: value}));
            sim.steps(3).await?;
            assert!(pages_nobody(&sim), "{field}");
        }
        edit_node(&sim, 5, |node| node["spec"] = json!({}));
        sim.until("it is named", |sim| {
            sim.world.lock().says("VotersShareZone")
        })
        .await?;
        let words = sim.warning(CROWDED).unwrap();
        assert!(
            words.starts_with("members 1 and 2 are in zone a"),
            "{words}"
        );
        assert!(
            words.ends_with("kubectl zke replace demo --member 2 -n ns"),
            "{words}"
        );
        assert!(sim.is_ready() && sim.each("pods", "/metadata/uid") == pods);
        assert_eq!(someone(&sim.world.lock(), Some(true)), 3);

        crate::campaign::moves::request(&mut sim.world.lock(), 2);
        sim.until_succeeded(operator::membership::ServerId(2))
            .await?;
        sim.converge().await?;
        let status = sim.status();
        let members = status["members"].as_array().unwrap().iter();
        let zones = BTreeSet::from_iter(members.filter_map(|it| it["zone"].as_str()));
        assert_eq!((zones.len(), sim.warning(CROWDED)), (3, None));
        Ok(())
    });
}

#[test]
fn members_learn_their_zones_for_click_house_and_services_prefer_the_clients() {
    play(async || {
        let mut sim = running(json!({"config": {"clickHouseExtensions": true}})).await;
        let pods = sim.each("pods", "/metadata/uid");
        label(&sim, "abcbc");
        sim.edit(|spec| {
            spec["services"] = json!({"client": {"trafficDistribution": "PreferClose"}})
        });
        sim.converge().await?;
        let files = sim.each("configmaps", "/data/zoo.cfg");
        let lines = files.iter().filter_map(Value::as_str).flat_map(str::lines);
        let zones = lines.filter_map(|line| line.strip_prefix("availabilityZone="));
        assert_eq!(Vec::from_iter(zones), ["a", "b", "c"]);
        let service = sim.object("services", "demo-client");
        assert_eq!(service["spec"]["trafficDistribution"], "PreferClose");
        assert_eq!(sim.world.lock().wanted()?.outside.advertise, Some(false));
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        sim.world.lock().ensemble.load = false;
        sim.rest().await
    });
}
