//! Who may connect to the client port, and what platforms demand of Services.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{play, running};
use crate::campaign::process::Watch;
use crate::campaign::scenarios::spec;
use crate::campaign::sim::{Sim, ensemble_key};

/// The peers of the client port, without the members and the operator. `None` for everyone.
fn admitted(sim: &Sim) -> Option<Value> {
    let policy = sim.object("networkpolicies", "demo");
    let peers = policy["spec"]["ingress"][1]["from"].as_array()?;
    Some(json!(peers[2..]))
}

#[test]
fn a_new_ensemble_admits_its_namespace_its_tenants_and_what_it_names() {
    play(async || {
        let own = json!({"podSelector": {}});
        let mut sim = running(spec(3, 0)).await;
        assert_eq!(admitted(&sim), Some(json!([own])));
        assert_eq!(sim.status()["clients"]["admitted"], "namespace ns");

        let named = json!({"namespaceSelector": {"matchLabels": {"team": "search"}}});
        sim.edit(|spec| {
            spec["access"] = json!({"namespaces": ["shop"]});
            spec["networkPolicy"]["clients"] = json!([named]);
        });
        sim.converge().await?;
        let peers = admitted(&sim).unwrap();
        assert_eq!([&peers[0], &peers[1]], [&named, &own]);
        let tenants = &peers[2]["namespaceSelector"]["matchExpressions"][0]["values"];
        assert_eq!(*tenants, json!(["shop"]));

        sim.edit(|spec| spec["services"]["client"]["type"] = json!("NodePort"));
        sim.converge().await?;
        assert_eq!(admitted(&sim), None);
        assert!(sim.warning("OpenToAll").is_some());
        Ok(())
    });
}

#[test]
fn an_upgrade_cuts_off_no_client_and_says_how_to_close() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.world.lock().store.edit(&ensemble_key(), |it| {
            it["status"].as_object_mut().unwrap().remove("clients");
        });
        sim.restart(Watch::Fresh);
        sim.converge().await?;
        assert_eq!(admitted(&sim), None);
        assert!(sim.status().to_string().contains("ownNamespace: true"));
        assert_eq!(sim.status()["summary"]["health"], "Healthy");
        sim.edit(|spec| spec["networkPolicy"]["ownNamespace"] = json!(true));
        sim.converge().await?;
        assert_eq!(admitted(&sim), Some(json!([{"podSelector": {}}])));
        assert_eq!(sim.warning("OpenToAll"), None);
        Ok(())
    });
}

#[test]
fn no_two_services_have_one_selector() {
    play(async || {
        let mut sim = running(spec(5, 3)).await;
        sim.edit(|spec| {
            spec["voters"]["replicas"] = json!(3);
            spec["observers"]["replicas"] = json!(0);
        });
        for _ in 0..120 {
            sim.step().await?;
            let world = sim.world.lock();
            let selectors = world
                .store
                .all("services")
                .map(|(_, it)| it["spec"]["selector"].to_string());
            let selectors = Vec::from_iter(selectors);
            assert_eq!(BTreeSet::from_iter(&selectors).len(), selectors.len());
        }
        sim.converge().await
    });
}
