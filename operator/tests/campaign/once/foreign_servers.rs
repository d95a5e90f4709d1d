//! Servers that somebody adds to the membership by hand.

use k8s_openapi::api::core::v1::Secret;
use operator::kubernetes::objects::names;
use operator::membership::{Role, ServerId};
use operator::reconfigure::Change;
use serde_json::json;

use super::{play, running};
use crate::campaign::scenarios::{observers, spec};
use crate::campaign::sim::Sim;

/// The manifest alone decides who is a member.
#[test]
fn a_server_that_was_added_by_hand_is_removed_with_an_event() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        add_observer_by_hand(&sim, 99);
        sim.converge().await?;
        assert_eq!(sim.world.lock().members(Role::Observer), []);
        sim.assert_event("99");
        Ok(())
    });
}

#[test]
fn an_external_observer_stays_through_changes_as_long_as_the_manifest_names_it() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["observers"]["external"] = json!([4]));
        add_observer_by_hand(&sim, 4);
        sim.edit(|spec| spec["restartedAt"] = json!("now"));
        observers(&mut sim.world.lock(), 1);
        let has_own = |sim: &Sim| !sim.object("pods", "demo-5").is_null() && sim.is_ready();
        sim.until("the new observer has another id", has_own)
            .await?;
        sim.steps(60).await?;
        let ids = |sim: &Sim| sim.world.lock().members(Role::Observer);
        assert_eq!(ids(&sim), [4, 5].map(ServerId));
        assert!(sim.is_ready());
        sim.edit(|spec| spec["observers"]["external"] = json!([]));
        sim.converge().await?;
        assert_eq!(ids(&sim), [ServerId(5)]);
        Ok(())
    });
}

#[test]
fn an_external_observer_may_have_the_id_of_retained_data() {
    play(async || {
        let mut spec = spec(3, 1);
        spec["storage"]["whenScaledDown"] = json!("Retain");
        let mut sim = running(spec).await;
        observers(&mut sim.world.lock(), 0);
        sim.converge().await?;
        sim.edit(|spec| spec["observers"]["external"] = json!([4]));
        // A second cluster may have the same names in another domain.
        add_observer_at(&sim, 4, &names::host("demo", "ns", "other.example", 4));
        observers(&mut sim.world.lock(), 1);
        sim.steps(60).await?;
        assert_eq!(
            sim.world.lock().members(Role::Observer),
            [4, 5].map(ServerId)
        );
        assert!(sim.is_ready() && sim.object("pods", "demo-4").is_null());
        Ok(())
    });
}

#[test]
fn a_member_gets_its_id_back_from_an_external_observer() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        sim.edit(|spec| spec["observers"]["external"] = json!([4]));
        add_observer_by_hand(&sim, 4);
        sim.edit(|spec| spec["restartedAt"] = json!("now"));
        sim.converge().await?;
        let committed = sim.world.lock().ensemble.committed.clone().unwrap();
        assert_ne!(committed.servers[&ServerId(4)].address.host, "elsewhere");
        Ok(())
    });
}

#[test]
fn a_future_voter_gets_its_id_back_from_an_external_observer() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        sim.edit(|spec| spec["voters"]["replicas"] = json!(3));
        let has_pod = |sim: &Sim| !sim.object("pods", "demo-2").is_null();
        sim.until("member 2 has a pod", has_pod).await?;
        sim.edit(|spec| spec["observers"]["external"] = json!([2]));
        add_observer_by_hand(&sim, 2);
        sim.converge().await
    });
}

fn add_observer_by_hand(sim: &Sim, id: u32) {
    add_observer_at(sim, id, "elsewhere");
}

fn add_observer_at(sim: &Sim, id: u32, host: &str) {
    let secret: Secret = serde_json::from_value(sim.object("secrets", "demo-super")).unwrap();
    let password = String::from_utf8(secret.data.unwrap()["password"].0.clone()).unwrap();
    let mut world = sim.world.lock();
    let change = Change {
        joining: vec![format!("server.{id}={host}:2888:3888:observer;2181")],
        leaving: Vec::new(),
        from_version: world.ensemble.committed.as_ref().unwrap().version,
    };
    let at = [names::host("demo", "ns", "cluster.local", 1)];
    world.reconfigure(&at, &password, &change).unwrap();
}
