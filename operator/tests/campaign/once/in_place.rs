//! Changes without a restart: the log level, CPU and memory.

use serde_json::{Value, json};

use super::{play, running};
use crate::campaign::scenarios::spec;
use crate::campaign::sim::Sim;

const RESOURCES: &str = "/spec/containers/0/resources";

fn limited(memory: &str) -> Value {
    json!({"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": memory}})
}

fn levels(sim: &Sim) -> Vec<String> {
    let files = sim.each("configmaps", "/data/zoo.cfg");
    let lines = files.iter().filter_map(Value::as_str).flat_map(str::lines);
    let levels = lines.filter_map(|line| line.strip_prefix("logLevel="));
    levels.map(str::to_owned).collect()
}

#[test]
fn the_log_level_reaches_running_members_and_leaves_them_again() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        let pods = sim.each("pods", "/metadata/uid");
        for level in [Some("debug"), Some("warn"), None] {
            let woken = sim.each("pods", "/metadata/annotations");
            sim.edit(|spec| spec["config"] = level.map_or(json!({}), |it| json!({"logLevel": it})));
            sim.converge().await?;
            assert_eq!(
                levels(&sim),
                Vec::from_iter([level; 4].into_iter().flatten())
            );
            let mut annotations = sim
                .each("pods", "/metadata/annotations")
                .into_iter()
                .zip(woken);
            assert!(annotations.all(|(now, before)| now != before));
        }
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        sim.world.lock().ensemble.load = false;
        sim.rest().await
    });
}

#[test]
fn the_log_level_takes_nothing_else_along_while_a_rollout_is_stopped() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["config"] = json!({"preAllocSize": 13}));
        sim.until_said("rejects its configuration").await?;
        sim.edit(|spec| spec["config"]["logLevel"] = json!("debug"));
        sim.until("all have it", |sim| levels(sim).len() == 3)
            .await?;
        let files = sim.each("configmaps", "/data/zoo.cfg");
        assert_eq!(json!(files).to_string().matches("preAllocSize").count(), 1);
        Ok(())
    });
}

#[test]
fn memory_changes_in_the_pods_that_run() {
    play(async || {
        let mut sim = running(json!({"resources": limited("1Gi")})).await;
        let pods = sim.each("pods", "/metadata/uid");
        for memory in ["2Gi", "512Mi"] {
            sim.edit(|spec| spec["resources"] = limited(memory));
            sim.converge().await?;
            assert_eq!(sim.each("pods", RESOURCES), vec![limited(memory); 3]);
        }
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        sim.world.lock().ensemble.load = false;
        sim.rest().await
    });
}

#[test]
fn what_cannot_be_done_in_place_takes_new_pods() {
    play(async || {
        let mut sim = running(json!({"resources": limited("1Gi")})).await;
        let fixed = json!({"cpu": "1", "memory": "1Gi"});
        for (why, change) in [
            (
                "more than resources",
                json!({"resources": limited("2Gi"), "image": "node:2"}),
            ),
            (
                "a limit goes",
                json!({"resources": {"requests": fixed}, "image": "node:2"}),
            ),
            (
                "another class",
                json!({"resources": {"requests": fixed, "limits": fixed}, "image": "node:2"}),
            ),
        ] {
            let before = sim.each("pods", "/metadata/uid");
            sim.edit(|spec| *spec = change.clone());
            sim.converge().await?;
            let pods = sim.each("pods", "/metadata/uid");
            assert!(pods.iter().all(|it| !before.contains(it)), "{why}");
            assert_eq!(
                sim.each("pods", RESOURCES),
                vec![change["resources"].clone(); 3],
                "{why}"
            );
        }
        Ok(())
    });
}

#[test]
fn a_size_that_no_node_has_reaches_one_pod() {
    play(async || {
        let mut sim = running(json!({"resources": limited("1Gi")})).await;
        sim.edit(|spec| spec["resources"]["requests"]["cpu"] = json!("100"));
        sim.until_said("Insufficient cpu").await?;
        sim.steps(20).await?;
        let sizes = sim.each("pods", RESOURCES);
        assert_eq!(sizes.iter().filter(|it| **it == limited("1Gi")).count(), 2);
        sim.edit(|spec| spec["resources"] = limited("1Gi"));
        sim.converge().await
    });
}
