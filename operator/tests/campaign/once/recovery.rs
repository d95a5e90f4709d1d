//! A lost quorum and the way back. The model checks that old sessions are over and old members
//! stopped before a new history serves.

use serde_json::{Value, json};

use super::{play, running};
use crate::api_model::World;
use crate::campaign::losses::empty;
use crate::campaign::nodes::{find_nodes, lose_node};
use crate::campaign::process::Watch;
use crate::campaign::recovery;
use crate::campaign::scenarios::{delete_ensemble, spec};
use crate::campaign::sim::Sim;

pub(super) fn lose_volumes(sim: &Sim, ids: &[u32]) {
    recovery::lose_volumes(&mut sim.world.lock(), ids);
}

/// Lets 30 s pass, after which the status must say it. Returns the copies in words.
pub(super) async fn lost(sim: &mut Sim) -> Result<String, String> {
    sim.steps(15).await?;
    let status = sim.status();
    assert_eq!(status["summary"]["reason"], "QuorumLost", "{status:#}");
    let copies = status["copies"].as_array().unwrap().iter();
    let words = copies.map(|it| {
        format!(
            "{} {}",
            it.get("member").unwrap_or(&it["role"]),
            it["state"]
        )
    });
    Ok(Vec::from_iter(words).join(", ").replace('"', ""))
}

/// Approves the copy at this place in the list.
pub(super) fn approval(sim: &Sim, place: usize) {
    recovery::approve(&mut sim.world.lock(), place);
}

pub(super) fn voters(sim: &Sim) -> Vec<u32> {
    sim.world.lock().voters().iter().map(|id| id.0).collect()
}

/// Runs to the end, and does so again with a new operator from before its writes. Each run must
/// seed once and pass `check`.
pub(super) async fn converge_with_crashes(
    sim: &mut Sim,
    check: impl Fn(&Sim),
) -> Result<(), String> {
    let before = sim.world.lock().store.version();
    sim.world.lock().recorder = Some(Vec::new());
    sim.converge()
        .await
        .map_err(|why| sim.tell("no crash", &why))?;
    check(sim);
    let mut records = sim.world.lock().recorder.take().unwrap();
    match depth::is_long() {
        true => records.dedup_by_key(|world| world.writes),
        false => records.dedup_by_key(|world| {
            world.ensemble_object().unwrap()["status"]["operation"]["kind"].clone()
        }),
    }
    for (point, world) in records.into_iter().enumerate() {
        let watch = [Watch::Fresh, Watch::Stale(before), Watch::Gappy][point % 3];
        let mut next = Sim::new(world, watch);
        next.restart(watch);
        next.converge()
            .await
            .map_err(|why| next.tell(&format!("crash {point}"), &why))?;
        assert_eq!(next.world.lock().tasks.seeded.len(), 1, "crash {point}");
        check(&next);
    }
    Ok(())
}

#[test]
fn a_recovery_survives_the_end_of_the_operator_at_each_step_and_pages_nobody() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        empty(&mut sim.world.lock(), &[2]);
        lose_volumes(&sim, &[3]);
        assert_eq!(lost(&mut sim).await?, "1 intact, 2 empty, 3 gone");
        approval(&sim, 0);
        converge_with_crashes(&mut sim, |sim| {
            assert_eq!(voters(sim), [1, 4, 5]);
            assert_eq!(
                sim.status()["leaderChanges"]["causes"],
                json!({"restart": 1})
            );
            assert_eq!(sim.status()["members"][1]["state"], "retired");
        })
        .await
    });
}

#[test]
fn an_outage_is_no_lost_quorum() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        lose_node(&mut sim.world.lock(), 2, true);
        lose_volumes(&sim, &[3]);
        for _ in 0..60 {
            sim.step().await?;
            assert!(!sim.status().to_string().contains("QuorumLost"));
        }
        find_nodes(&mut sim.world.lock());
        sim.converge().await
    });
}

#[test]
fn a_forgotten_approval_approves_nothing_even_with_the_right_zxid() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.world.lock().ensemble.load = false;
        let zxid = sim.status()["members"][0]["zxid"].take();
        sim.edit(|spec| spec["repair"]["recoverFrom"] = json!({"member": 1, "zxid": zxid}));
        sim.until_said("QuorumNotLost").await?;
        lose_volumes(&sim, &[2, 3]);
        lost(&mut sim).await?;
        assert_eq!(sim.status()["copies"][0]["zxid"], zxid);
        sim.until_said("ConsentSpent").await?;
        sim.edit(|spec| spec["repair"]["recoverFrom"]["zxid"] = json!("0x7"));
        sim.until_said("NoSuchCopy").await?;
        approval(&sim, 0);
        sim.converge().await?;
        assert_eq!(sim.warning("RecoveryRefused"), None);
        lose_volumes(&sim, &[4, 5]);
        assert_eq!(lost(&mut sim).await?, "1 intact, 4 gone, 5 gone");
        approval(&sim, 0);
        sim.converge().await?;
        assert_eq!(voters(&sim), [1, 6, 7]);
        Ok(())
    });
}

#[test]
fn old_voters_that_return_are_never_started() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = sim.world.lock().clone();
        lose_volumes(&sim, &[2, 3]);
        lost(&mut sim).await?;
        approval(&sim, 0);
        // Without a leader, every other voter that is down would be started.
        sim.until_said("begin a new history with member 1\",\"startedAt")
            .await?;
        sim.edit(|spec| {
            spec["repair"]["adoptClaimsOf"] =
                before.ensemble_object().unwrap()["metadata"]["uid"].clone()
        });
        for key in [2, 3].map(World::claim_key) {
            let mut claim = Value::clone(&before.store.get(&key).unwrap());
            let volume = before.volumes[claim["metadata"]["uid"].take().as_str().unwrap()].clone();
            claim["metadata"]["resourceVersion"].take();
            let claim = sim.create("persistentvolumeclaims", &key.name, claim);
            sim.world
                .lock()
                .volumes
                .insert(claim["metadata"]["uid"].as_str().unwrap().into(), volume);
        }
        sim.converge().await?;
        // The marks on the claims outlast the status.
        let again = sim.ensemble()["spec"].take();
        delete_ensemble(&mut sim.world.lock());
        sim.steps(10).await?;
        sim.world.lock().create_ensemble(again);
        sim.converge().await?;
        assert_eq!(voters(&sim), [1, 4, 5]);
        let starts = sim.world.lock().ensemble.starts.clone();
        assert_eq!((starts[&2], starts[&3]), (1, 1));
        Ok(())
    });
}

#[test]
fn a_recovery_waits_for_voters_that_may_run_out_of_reach() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        (2..=3).for_each(|id| lose_node(&mut sim.world.lock(), id, true));
        lose_volumes(&sim, &[2, 3]);
        lost(&mut sim).await?;
        approval(&sim, 0);
        sim.steps(60).await?;
        assert_eq!(
            sim.status()["plan"]["waiting"],
            "waiting for members 2 and 3 to stop"
        );
        find_nodes(&mut sim.world.lock());
        sim.converge().await
    });
}

#[test]
fn an_observers_copy_can_be_chosen_after_another_has_failed() {
    play(async || {
        let mut sim = running(json!({"observers": {"replicas": 1, "storage": {"log": {}}}})).await;
        lose_volumes(&sim, &[2, 3]);
        assert_eq!(lost(&mut sim).await?, "1 intact, 4 intact, 2 gone, 3 gone");
        approval(&sim, 0);
        sim.step().await?;
        sim.world.lock().damage(1);
        sim.until_said("SeedFailed").await?;
        assert!(
            sim.warning("Stalled")
                .unwrap()
                .contains("has failed: the source cannot be read")
        );
        approval(&sim, 1);
        sim.converge().await?;
        assert_eq!(voters(&sim), [5, 6, 7]);
        assert_eq!(sim.status()["membership"]["observers"], json!([8]));
        Ok(())
    });
}

#[test]
fn a_survivor_tells_of_the_lost_quorum_when_the_status_is_lost_too() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        lose_volumes(&sim, &[2, 3]);
        delete_ensemble(&mut sim.world.lock());
        sim.steps(10).await?;
        sim.world.lock().create_ensemble(spec(3, 0));
        assert_eq!(lost(&mut sim).await?, "1 intact");
        approval(&sim, 0);
        sim.converge().await?;
        assert_eq!(voters(&sim), [1, 4, 5]);
        Ok(())
    });
}
