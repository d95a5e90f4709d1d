//! The row of `kubectl get zke`, and conditions that must not go stale.

use kube::CustomResourceExt;
use operator::crd::ZooKeeperEnsemble;
use serde_json::json;

use super::{applied, play, running};
use crate::api_model::condition_is;
use crate::campaign::scenarios::{delete_pod, someone, spec};
use crate::campaign::sim::Sim;

/// Runs until the CRD's columns for voters, observers, version and reason show this.
async fn until_row(sim: &mut Sim, wanted: [&str; 4]) -> Result<(), String> {
    let columns = ZooKeeperEnsemble::crd()
        .spec
        .versions
        .remove(0)
        .additional_printer_columns
        .unwrap();
    let pointer = |name| {
        columns
            .iter()
            .find(|it| it.name == name)
            .unwrap()
            .json_path
            .replace('.', "/")
    };
    let pointers = ["Voters", "Observers", "Version", "Reason"].map(pointer);
    let row = |sim: &Sim| {
        pointers
            .each_ref()
            .map(|it| sim.ensemble().pointer(it).cloned().unwrap_or_default())
    };
    let outcome = sim
        .until("the row is right", |sim| row(sim) == wanted)
        .await;
    outcome.map_err(|why| format!("{:?}: {why}", row(sim)))
}

#[test]
fn the_row_follows_an_upgrade_and_an_outage_even_with_an_invalid_manifest() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        until_row(&mut sim, ["3/3", "1/1", "1", "AtRest"]).await?;
        sim.edit(|spec| spec["image"] = json!("node:2"));
        until_row(&mut sim, ["3/3", "1/1", "1,2", "Restarting"]).await?;
        sim.until("a voter stops", |it| {
            it.status()["summary"]["voters"] == "2/3"
        })
        .await?;
        sim.world.lock().quota = Some(0);
        until_row(&mut sim, ["2/3", "1/1", "1,2", "QuotaOrScheduling"]).await?;
        sim.edit(|spec| spec["config"] = json!({"tickTme": 1}));
        until_row(&mut sim, ["2/3", "1/1", "1,2", "InvalidSpec"]).await?;
        let leader = someone(&sim.world.lock(), Some(true));
        delete_pod(&mut sim.world.lock(), leader);
        until_row(&mut sim, ["0/3", "0/1", "1,2", "NoLeader"]).await?;
        assert!(
            sim.warning("Degraded")
                .unwrap()
                .starts_with("0 of 3 voters")
        );
        Ok(())
    });
}

#[test]
fn an_operator_that_cannot_observe_does_not_call_the_ensemble_available() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        sim.world.lock().forbids = |_, resource, _| resource == "secrets";
        sim.restart(sim.watch);
        until_row(&mut sim, ["?", "?", "1", "Refused"]).await?;
        assert!(condition_is(&sim.ensemble(), "Available", "Unknown"));
        sim.world.lock().forbids = |_, _, _| false;
        sim.until_ready().await
    });
}

#[test]
fn a_node_that_the_quorum_needs_is_named() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        assert_eq!(sim.warning("QuorumOnOneNode"), None);
        for (name, machine) in &mut sim.world.lock().machines {
            machine.cordoned = name != "node-1";
        }
        delete_pod(&mut sim.world.lock(), 2);
        until_row(&mut sim, ["3/3", "0/0", "1", "VotersShareNode"]).await?;
        assert!(
            sim.warning("QuorumOnOneNode")
                .unwrap()
                .starts_with("members 1 and 2 are on node node-1")
        );
        Ok(())
    });
}

#[test]
fn an_ensemble_without_its_address_is_down_and_one_with_another_refused_object_is_not_healthy() {
    for (resource, name, verdict) in [
        ("services", "demo-client", ["Down", "AddressMissing"]),
        ("configmaps", "demo", ["Down", "AddressMissing"]),
        ("networkpolicies", "demo", ["Warning", "UpdateFailing"]),
    ] {
        play(async move || {
            let mut sim = applied(spec(3, 0), |_| {});
            sim.create(resource, name, json!({"spec": {}}));
            sim.steps(40).await?;
            assert_eq!(
                ["health", "reason"].map(|it| sim.status()["summary"][it].take()),
                verdict
            );
            assert_eq!(sim.is_ready(), verdict[0] != "Down");
            Ok(())
        });
    }
}

/// `e2e/gitops` gives these to the real libraries.
#[test]
fn the_statuses_for_gitops_tools_are_up_to_date() {
    play(async || {
        let crd = json!(ZooKeeperEnsemble::crd());
        let unseen = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"]
            ["default"];
        let mut all = json!({"new": {"metadata": {"generation": 1}, "status": unseen}});
        for (name, field, value, reason) in [
            ("ready", "suspended", json!(false), "AtRest"),
            ("rolling", "image", json!("node:2"), "Restarting"),
            ("stalled", "image", json!("node:missing"), "BadTemplate"),
            ("quorumless", "suspended", json!(false), "NoLeader"),
            ("suspended", "suspended", json!(true), "Suspended"),
        ] {
            let mut sim = running(spec(3, 0)).await;
            sim.edit(|spec| spec[field] = value);
            if name == "quorumless" {
                (1..=3).for_each(|id| delete_pod(&mut sim.world.lock(), id));
            }
            sim.step().await?;
            sim.until(name, |sim| sim.status()["summary"]["reason"] == reason)
                .await?;
            let status = sim.status();
            let conditions = status["conditions"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| json!({"type": it["type"], "status": it["status"]}));
            all[name] = json!({
                "metadata": {"generation": sim.ensemble()["metadata"]["generation"]},
                "status": {
                    "observedGeneration": status["observedGeneration"],
                    "conditions": Vec::from_iter(conditions),
                    "summary": {"health": status["summary"]["health"], "reason": reason},
                },
            });
        }
        expect_test::expect_file!["../../golden/gitops.yaml"]
            .assert_eq(&serde_yaml::to_string(&all).unwrap());
        Ok(())
    });
}
