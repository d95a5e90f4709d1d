//! Conditions, counters and events that must tell the truth.

use operator::kubernetes::objects::names;
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::campaign::scenarios::{kill, spec};
use crate::campaign::sim::Sim;

#[test]
fn one_lost_packet_changes_no_condition() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = sim.status();
        sim.world.lock().loses_packet = true;
        sim.step().await?;
        assert!(!sim.world.lock().loses_packet, "the leader was not asked");
        assert_eq!(sim.status()["conditions"], before["conditions"]);
        Ok(())
    });
}

#[test]
fn a_second_error_of_the_same_kind_has_an_event_with_its_own_text() {
    play(async || {
        let mut sim = applied(spec(1, 0), |_| {});
        for key in ["tickTme", "initLimt"] {
            sim.edit(|spec| spec["config"] = json!({key: 10}));
            sim.steps(2).await?;
            sim.assert_event(&format!("spec.config.{key}: zoo.cfg has no such key"));
        }
        Ok(())
    });
}

#[test]
fn a_crash_after_a_cancelled_restart_of_the_leader_counts_as_unplanned() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let leader = sim.world.lock().leader().unwrap();
        let selector = json!({"matchLabels": {names::ID: leader.to_string()}});
        let budget = json!({"spec": {"minAvailable": 1, "selector": selector}});
        sim.create("poddisruptionbudgets", "keeps-the-leader", budget);
        sim.edit(|spec| spec["restartedAt"] = json!("now"));
        sim.until_said("expectedAfterEpoch").await?;
        sim.edit(|spec| spec["restartedAt"] = Value::Null);
        sim.converge().await?;

        let epoch = sim.status()["epoch"].as_u64();
        kill(&mut sim.world.lock(), leader.0);
        let is_elected = |sim: &Sim| sim.status()["epoch"].as_u64() > epoch;
        sim.until("there is a new leader", is_elected).await?;
        let changes = &sim.status()["leaderChanges"];
        assert!(
            changes["planned"] == 0 && changes["unplanned"] == 1,
            "{changes}"
        );
        sim.assert_event("the change was unplanned (cause: crash)");
        Ok(())
    });
}
