//! Changes of `spec.pod`: which reach running pods, and which need new ones.

use operator::crd::{API_VERSION, KIND};
use operator::plan_between;
use serde_json::{Value, json};

use super::{play, running};
use crate::campaign::scenarios::{kill, spec};
use crate::campaign::sim::Sim;

#[test]
fn new_labels_annotations_and_tolerations_restart_nobody() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        sim.edit(|spec| spec["pod"] = json!({"labels": {"a": "b"}, "annotations": {"c": "d"}}));
        for keys in [&["one"][..], &["two", "one"]] {
            sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(keys));
            sim.converge().await?;
        }
        assert_eq!(sim.each("pods", "/metadata/labels/a"), ["b"; 3]);
        assert_eq!(sim.each("pods", "/metadata/annotations/c"), ["d"; 3]);
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        for pod in ["demo-1", "demo-2", "demo-3"] {
            assert_eq!(tolerated(&sim, pod), ["one", "two"]);
        }
        Ok(())
    });
}

/// Kubernetes can do neither to a pod that exists.
#[test]
fn taking_a_toleration_away_or_changing_the_priority_restarts_the_members() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(&["one", "two"]));
        sim.converge().await?;
        for (field, value) in [
            ("tolerations", tolerations(&["two", "three"])),
            ("priorityClassName", json!("data")),
        ] {
            let before = sim.each("pods", "/metadata/uid");
            sim.edit(|spec| spec["pod"][field] = value);
            sim.converge().await?;
            let pods = sim.each("pods", "/metadata/uid");
            assert!(pods.iter().all(|pod| !before.contains(pod)), "{field}");
            assert_eq!(tolerated(&sim, "demo-1"), ["two", "three"]);
        }
        Ok(())
    });
}

#[test]
fn a_pod_with_an_added_toleration_is_not_replaced_when_its_server_crashes() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(&["one"]));
        sim.converge().await?;
        (1..=3).for_each(|id| kill(&mut sim.world.lock(), id));
        sim.steps(20).await?;
        sim.converge().await?;
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        Ok(())
    });
}

#[test]
fn the_preview_shows_restarts_only_for_a_toleration_that_is_taken_away() {
    let dir = tempfile::tempdir().unwrap();
    let [few, more] = [&["one"][..], &["one", "two"]].map(|keys| {
        let manifest = json!({
            "apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "demo"}, "spec": {"pod": {"tolerations": tolerations(keys)}},
        });
        let file = dir.path().join(keys.concat());
        std::fs::write(&file, manifest.to_string()).unwrap();
        file
    });
    let restarts = |from, to| {
        plan_between(Some(from), to)
            .unwrap()
            .matches("restart")
            .count()
    };
    assert_eq!([restarts(&few, &more), restarts(&more, &few)], [0, 3]);
}

/// The first toleration that matches a taint counts, and Kubernetes gives each pod one of 300 s for
/// this taint.
#[test]
fn a_new_toleration_comes_before_those_of_kubernetes() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let longer = json!({
            "key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 3600,
        });
        sim.edit(|spec| spec["pod"]["tolerations"] = json!([longer]));
        sim.converge().await?;
        assert_eq!(
            sim.each("pods", "/spec/tolerations/0/tolerationSeconds"),
            [3600; 3]
        );
        Ok(())
    });
}

#[test]
fn a_mistyped_toleration_costs_one_pod_and_can_be_taken_back() {
    play(async || {
        let mut spec = spec(3, 0);
        spec["pod"]["tolerations"] = tolerations(&["one"]);
        let mut sim = running(spec).await;
        let first = sim.each("pods", "/metadata/uid");
        for (key, is_ready) in [("oen", false), ("one", true)] {
            sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(&[key]));
            steps_with_taint(&mut sim, "one").await?;
            let pods = sim.each("pods", "/metadata/uid");
            let kept = pods.iter().filter(|pod| first.contains(pod)).count();
            assert_eq!((kept, sim.is_ready()), (2, is_ready), "{key}");
        }
        Ok(())
    });
}

/// The model has no taints. So its nodes are cordoned while a pod that waits for one would lack the
/// toleration.
async fn steps_with_taint(sim: &mut Sim, key: &str) -> Result<(), String> {
    for _ in 0..120 {
        let has_it = |pod: &&str| tolerated(sim, pod).iter().any(|it| it == key);
        let all_have_it = ["demo-1", "demo-2", "demo-3"].iter().all(has_it);
        for machine in sim.world.lock().machines.values_mut() {
            machine.cordoned = !all_have_it;
        }
        sim.step().await?;
    }
    Ok(())
}

fn tolerations(keys: &[&str]) -> Value {
    let of = |key| json!({"key": key, "operator": "Exists"});
    keys.iter().map(of).collect()
}

/// The keys that a pod tolerates, without those that Kubernetes adds by itself.
fn tolerated(sim: &Sim, pod: &str) -> Vec<String> {
    let pod = sim.object("pods", pod);
    let all = pod["spec"]["tolerations"].as_array().into_iter().flatten();
    let keys = all.filter_map(|it| it["key"].as_str().map(str::to_owned));
    keys.filter(|key| !key.contains("kubernetes.io")).collect()
}
