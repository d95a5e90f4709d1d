//! Objects of others that have the names or the labels of the ensemble's own.

use operator::kubernetes::objects::names;
use operator::membership::ServerId;
use serde_json::json;

use super::{applied, play, running};
use crate::campaign::scenarios::{delete_pod, observers, spec};
use crate::campaign::sim::Sim;

#[test]
fn an_ensemble_that_is_named_like_a_member_keeps_its_config_map() {
    play(async || {
        let mut sim = applied(spec(1, 1), |_| {});
        let theirs =
            json!({"metadata": {"labels": names::labels("demo-2")}, "data": {"connect": "there"}});
        let theirs = sim.create("configmaps", "demo-2", theirs);
        sim.until("it is ready", Sim::is_ready).await?;
        observers(&mut sim.world.lock(), 0);
        sim.converge().await?;
        assert_eq!(sim.object("configmaps", "demo-2"), theirs);
        Ok(())
    });
}

#[test]
fn a_foreign_config_map_is_neither_read_nor_taken_over() {
    play(async || is_left_alone("configmaps", &names::member_config("demo", ServerId(1))).await);
}

#[test]
fn a_foreign_secret_is_neither_read_nor_taken_over() {
    play(async || is_left_alone("secrets", "demo-super").await);
}

#[test]
fn nor_is_one_with_the_name_of_the_members_certificates() {
    play(async || is_left_alone("secrets", "demo-tls-members").await);
}

async fn is_left_alone(resource: &str, name: &str) -> Result<(), String> {
    let mut sim = applied(spec(1, 0), |_| {});
    let theirs = sim.create(
        resource,
        name,
        json!({"data": {"password": "aHVudGVyMg=="}}),
    );
    sim.steps(10).await?;
    assert_eq!(sim.object(resource, name), theirs, "it was changed");
    assert!(
        !sim.world.lock().fetched.contains(name),
        "its data was read"
    );
    sim.assert_event(&format!("{name} does not belong to this ensemble"));
    Ok(())
}

#[test]
fn nobody_is_advised_to_delete_the_claim_of_a_stateful_set() {
    play(async || {
        let mut sim = applied(spec(1, 0), |_| {});
        let theirs = json!({"spec": {"resources": {"requests": {"storage": "8Gi"}}}});
        sim.create("persistentvolumeclaims", "data-demo-1", theirs);
        sim.until_said("data-demo-1 holds data of another").await?;
        let advice = sim.status()["plan"]["lastError"].to_string();
        assert!(
            advice.contains("another name") && !advice.contains("delete"),
            "{advice}"
        );
        assert!(sim.object("pods", "demo-1").is_null());
        Ok(())
    });
}

#[test]
fn a_client_and_a_cloned_claim_with_the_ensembles_label_stop_no_repair() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let client =
            json!({"metadata": {"labels": {names::ENSEMBLE: "demo"}}, "spec": {"containers": []}});
        sim.create("pods", "shop-1", client);
        let claim = sim.object("persistentvolumeclaims", "data-demo-1");
        sim.create("persistentvolumeclaims", "copy-of-data-demo-1", claim);
        let serves = |sim: &Sim| sim.world.lock().serves(ServerId(1));
        delete_pod(&mut sim.world.lock(), 1);
        sim.until("member 1 is down", |sim| !serves(sim)).await?;
        sim.until("member 1 is back", |sim| serves(sim) && sim.is_ready())
            .await?;
        assert!(sim.object("pods", "shop-1").is_object());
        assert!(
            sim.object("persistentvolumeclaims", "copy-of-data-demo-1")
                .is_object()
        );
        Ok(())
    });
}
