//! A rollout that has stopped spreads no further.

use operator::membership::ServerId;
use serde_json::json;

use super::{play, running};
use crate::campaign::process::Watch;
use crate::campaign::scenarios::{delete_pod, spec};
use crate::campaign::sim::Sim;

const IMAGE: &str = "/spec/containers/0/image";

impl Sim {
    /// Deletes the pods of all members that serve, one after the other. Each must come back.
    async fn renew_serving_pods(&mut self) -> Result<(), String> {
        let serves = |sim: &Self, id| sim.world.lock().serves(ServerId(id));
        for id in Vec::from_iter((1..=3).filter(|id| serves(self, *id))) {
            delete_pod(&mut self.world.lock(), id);
            self.until("it is down", |sim| !serves(sim, id)).await?;
            self.until("it is back", |sim| serves(sim, id)).await?;
            self.steps(10).await?;
        }
        Ok(())
    }

    fn pods_with(&self, image: &str) -> usize {
        self.each("pods", IMAGE)
            .iter()
            .filter(|it| *it == image)
            .count()
    }
}

#[test]
fn a_pod_that_is_made_again_gets_what_worked() {
    play(async || {
        for (field, wrong, words) in [
            ("image", json!("node:missing"), "cannot be pulled"),
            (
                "config",
                json!({"preAllocSize": 13}),
                "rejects its configuration",
            ),
            (
                "resources",
                json!({"limits": {"cpu": "100", "memory": "1Gi"}}),
                "Insufficient cpu",
            ),
        ] {
            let mut sim = running(spec(3, 0)).await;
            sim.edit(|spec| spec[field] = wrong.clone());
            sim.until_said(words).await?;
            sim.restart(Watch::Fresh);
            sim.renew_serving_pods().await?;
            assert_eq!(sim.ensemble()["spec"][field], wrong);
            sim.edit(|it| *it = json!({"image": "node:2"}));
            sim.converge().await?;
        }
        Ok(())
    });
}

#[test]
fn so_do_all_pods_if_they_go_together_and_after_a_second_mistake() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        for image in ["node:missing", "node:missing-too"] {
            sim.edit(|spec| spec["image"] = json!(image));
            sim.until_said(&format!("{image} cannot be pulled")).await?;
        }
        (1..=3).for_each(|id| delete_pod(&mut sim.world.lock(), id));
        sim.steps(30).await?;
        assert!(sim.world.lock().leader().is_some());
        assert_eq!(sim.pods_with("node:1"), 2);
        Ok(())
    });
}

#[test]
fn a_member_that_fails_with_the_old_template_gets_the_new_one_all_the_same() {
    play(async || {
        let mut sim =
            running(json!({"image": "node:private", "imagePullSecrets": [{"name": "login"}]}))
                .await;
        sim.edit(|spec| spec["imagePullSecrets"] = json!([]));
        (1..=3).for_each(|id| delete_pod(&mut sim.world.lock(), id));
        sim.until_said("cannot be pulled").await?;
        sim.edit(|spec| spec["image"] = json!("node:2"));
        sim.converge().await
    });
}
