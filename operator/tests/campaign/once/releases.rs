//! Another release of the operator: a newer definition, a new image for the members, two releases
//! at once.

use operator::membership::ServerId;
use operator::monitor::Monitor;
use operator::monitor::board::Name;
use operator::status::Now;
use serde_json::{Value, json};

use super::{NODES, applied, play, running};
use crate::api_model::{CUSTOM, Key, World};
use crate::campaign::process::{Operator, Watch};
use crate::campaign::scenarios::{delete_pod, observers, spec};
use crate::campaign::sim::{Sim, ensemble_key};

#[test]
fn a_new_operator_starts_a_dead_member_though_a_key_is_mistyped() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["config"] = json!({"tickTme": 2000}));
        sim.until_said("did you mean").await?;
        sim.restart(Watch::Fresh);
        let serves = |sim: &Sim| sim.world.lock().serves(ServerId(1));
        delete_pod(&mut sim.world.lock(), 1);
        sim.until("member 1 is down", |sim| !serves(sim)).await?;
        sim.until("member 1 is back", serves).await
    });
}

#[test]
fn an_ensemble_with_fields_of_a_newer_definition_is_still_managed() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| {
            spec["newer"] = json!({"enabled": false});
            for part in ["voters", "observers", "storage", "pod", "updatePolicy"] {
                spec[part]["newer"] = json!(1);
            }
        });
        observers(&mut sim.world.lock(), 1);
        sim.converge().await
    });
}

#[test]
fn the_status_keeps_what_a_newer_operator_wrote() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let write = |object: &mut Value| object["status"]["newer"] = json!("kept");
        sim.world.lock().store.edit(&ensemble_key(), write);
        observers(&mut sim.world.lock(), 1);
        sim.converge().await?;
        assert_eq!(sim.status()["newer"], "kept");
        Ok(())
    });
}

#[test]
fn an_ensemble_with_a_member_below_the_floor_is_left_alone() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        let old = |pod: &mut Value| pod["spec"]["containers"][0]["image"] = json!("node:0.5.0");
        sim.world.lock().store.edit(&World::pod_key(2), old);
        observers(&mut sim.world.lock(), 1);
        sim.until_said("upgrade to 0.6.0 first").await?;
        sim.steps(30).await?;
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        Ok(())
    });
}

#[test]
fn a_new_release_updates_one_ensemble_after_the_other() {
    play(async || {
        let mut fleet = Fleet::upgraded_to("node:2").await?;
        for _ in 0..UPDATE_PASSES {
            fleet.step().await?;
            let [first, second] = &fleet.sims;
            let is_done = images(first) == ["node:2"; 4] && first.is_ready();
            assert!(
                is_done || images(second) == ["node:1"; 4],
                "both are updated at once"
            );
        }
        for sim in &fleet.sims {
            assert_eq!(images(sim), ["node:2"; 4]);
        }
        assert_eq!(fleet.updates(), [""; 0]);
        Ok(())
    });
}

#[test]
fn a_bad_release_costs_the_fleet_one_observer_and_shows_in_status_and_metrics() {
    play(async || {
        let mut fleet = Fleet::upgraded_to("node:missing").await?;
        for _ in 0..UPDATE_PASSES {
            fleet.step().await?;
        }
        let [first, second] = &fleet.sims;
        assert_eq!(
            images(first),
            ["node:1", "node:1", "node:1", "node:missing"]
        );
        assert_eq!(images(second), ["node:1"; 4]);
        assert_eq!(first.status()["updating"], true);
        let summary = second.status()["plan"]["summary"].to_string();
        assert!(
            summary.contains("new release, after first/demo"),
            "{summary}"
        );
        let updates = [
            r#"{ensemble="demo",namespace="first",state="underway"}"#,
            r#"{ensemble="demo",namespace="second",state="waiting"}"#,
        ];
        assert_eq!(fleet.updates(), updates);
        Ok(())
    });
}

#[test]
fn two_releases_with_different_images_restart_nobody_and_name_each_other() {
    play(async || {
        let mut sim = applied(spec(3, 0), |world| {
            world.settings.operator = Some("ops/old".into())
        });
        sim.converge().await?;
        let pods = sim.each("pods", "/metadata/uid");
        let mut other = Operator::start(&sim.world, 100, Watch::Fresh);
        other.context.settings.operator = Some("ops/new".into());
        other.context.settings.node_image = "node:2".into();
        // Longer than an operator waits for the other's answer.
        for _ in 0..60 {
            other.pass().await;
            sim.step().await?;
        }
        assert_eq!(
            sim.each("pods", "/metadata/uid"),
            pods,
            "pods were replaced"
        );
        sim.assert_event("another operator, ops/new, also watches");
        sim.assert_event("the operator ops/old manages this ensemble");
        Ok(())
    });
}

/// Two ensembles under one operator. A world holds one ensemble, so there are two, which share
/// update slots and metrics.
struct Fleet {
    sims: [Sim; 2],
    monitor: Monitor,
}

impl Fleet {
    async fn upgraded_to(image: &str) -> Result<Self, String> {
        let mut sims = ["first", "second"].map(|namespace| {
            let mut world = World::new(NODES);
            let object = json!({"apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble", "spec": spec(3, 1)});
            let key = Key::new(CUSTOM, namespace, "demo");
            world.store.create(&key, object).unwrap();
            Sim::new(world, Watch::Fresh)
        });
        for sim in &mut sims {
            sim.until("it is ready", Sim::is_ready).await?;
            sim.world.lock().settings.node_image = image.into();
            sim.restart(Watch::Fresh);
        }
        let monitor = Monitor::default();
        Ok(Self { sims, monitor })
    }

    /// Runs one pass over each ensemble, and hands the update slots to the other one after each.
    async fn step(&mut self) -> Result<(), String> {
        for at in [0, 1] {
            let sim = &mut self.sims[at];
            sim.step().await?;
            let (last, now) = (sim.last.as_ref().unwrap(), sim.world.lock().store.now);
            let spec = last.spec.as_ref().unwrap();
            let (board, name) = (&self.monitor.board, Name::new(&spec.namespace, &spec.name));
            board.show(&name, spec, &last.status, last.figures, now);
            let [first, second] = self.sims.each_mut().map(|sim| &mut sim.operator.context);
            std::mem::swap(&mut first.turns, &mut second.turns);
        }
        Ok(())
    }

    /// The labels of those series of the update metric that are 1.
    fn updates(&self) -> Vec<String> {
        let text = self.monitor.text(Now::UNIX_EPOCH).unwrap();
        let series = text.lines().filter_map(|line| line.strip_suffix(" 1"));
        let labels = series.filter_map(|it| it.strip_prefix("zookeeper_operator_ensemble_update"));
        labels.map(str::to_owned).collect()
    }
}

fn images(sim: &Sim) -> Vec<Value> {
    sim.each("pods", "/spec/containers/0/image")
}

/// Enough to restart the members of both ensembles.
const UPDATE_PASSES: u64 = 130;
