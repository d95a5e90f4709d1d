//! Many observers restart and are drained by a share, and cost their neighbours little.

use std::collections::BTreeSet;

use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::zones::label;
use super::{play, running};
use crate::api_model::{World, condition_is};
use crate::campaign::addresses::SLICE_WRITES_MAX;
use crate::campaign::scenarios::{observers, spec};
use crate::campaign::sim::Sim;

impl Sim {
    /// The zone of each observer that takes clients.
    fn zones_of_observers(&self) -> Vec<String> {
        let world = self.world.lock();
        let zone = |id: ServerId| {
            let pod = world.store.find(&World::pod_key(id.0))?;
            let stays = pod["metadata"]["deletionTimestamp"].is_null();
            let node = pod["spec"]["nodeName"].as_str()?;
            let (_, node) = world.store.all("nodes").find(|(key, _)| key.name == node)?;
            let zone = &node["metadata"]["labels"]["topology.kubernetes.io/zone"];
            (stays && condition_is(pod, "Ready", "True")).then(|| zone.to_string())
        };
        let ids = world.members(Role::Observer).into_iter();
        ids.filter_map(zone).collect()
    }

    /// Rolls out an image, and returns the most observers that were away at once.
    async fn most_away_in_a_rollout(&mut self) -> Result<usize, String> {
        let all = self.zones_of_observers();
        self.edit(|spec| spec["image"] = json!("node:2"));
        let (mut most, mut has_one_returned) = (0, false);
        for _ in 0..400 {
            self.step().await?;
            let left = self.zones_of_observers();
            let away = all.len() - left.len();
            assert_eq!(BTreeSet::from_iter(&left), BTreeSet::from_iter(&all));
            has_one_returned |= most == 1 && away == 0;
            assert!(away <= 1 || has_one_returned, "the first is not alone");
            most = most.max(away);
            if self.is_ready() {
                return Ok(most);
            }
        }
        Err("the rollout does not end".into())
    }
}

fn sixteen() -> Value {
    json!({"observers": {"replicas": 16}, "storage": {"storageClass": "local"}})
}

#[test]
fn one_share_governs_rollouts_and_drains_and_each_zone_keeps_an_observer() {
    // Each of the three zones keeps one in a rollout, and the ensemble one in a drain.
    let cases = [
        (json!(null), 4, 4),
        (json!(50), 13, 15),
        (json!("30%"), 5, 5),
    ];
    for (share, restarted, evicted) in cases.into_iter().take(depth::pick(2, 3)) {
        play(async move || {
            let mut sim = running(sixteen()).await;
            label(&sim, "abccc");
            if !share.is_null() {
                sim.edit(|it| it["updatePolicy"] = json!({"maxObserversAtOnce": share}));
            }
            sim.converge().await?;
            let mut drained = sim.world.lock().clone();
            let gone = (4..20).filter(|id| drained.evict(&World::pod_key(*id)).is_ok());
            let counts = (gone.count(), sim.most_away_in_a_rollout().await?);
            assert_eq!(counts, (evicted, restarted), "{share}");
            Ok(())
        });
    }
}

#[test]
fn a_pods_change_costs_few_writes_after_a_scale_down() {
    play(async || {
        let most = depth::pick(24, 200);
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["services"] = json!({"advertiseMembers": true}));
        for count in [most, most / 2, 2, 0] {
            observers(&mut sim.world.lock(), count);
            sim.converge().await?;
            let services = sim.each("services", "/metadata/name");
            let behind = services.iter().map(|it| sim.behind(it.as_str().unwrap()));
            let endpoints = behind.flatten().collect::<Vec<_>>();
            let writes = endpoints.iter().filter(|it| *it == "demo-1").count();
            assert!(writes <= SLICE_WRITES_MAX, "{count}: {writes}");
        }
        Ok(())
    });
}

#[test]
fn a_silent_observer_changes_only_the_services_that_lead_to_it() {
    play(async || {
        let mut sim = running(sixteen()).await;
        let before = sim.each("services", "/spec");
        for server in sim.world.lock().ensemble.servers.values_mut() {
            server.silent = if server.id == 9 { 100 } else { 0 };
        }
        sim.steps(3).await?;
        assert_eq!(sim.behind("demo-9"), [""; 0]);
        let after = sim.each("services", "/spec");
        let changed = before.iter().zip(&after).filter(|(old, new)| old != new);
        assert_eq!(changed.count(), 3);
        Ok(())
    });
}

#[test]
fn the_observers_addresses_lead_to_observers_after_a_storage_move() {
    play(async || {
        let mut sim = running(json!({"tls": {}, "observers": {"replicas": 2}})).await;
        let given = sim.object("configmaps", "demo")["data"]["observers"].take();
        sim.edit(|it| it["observers"]["storage"] = json!({"storageClass": "fast"}));
        sim.converge().await?;
        let observers = sim.behind("demo-observers");
        assert_ne!(observers, ["demo-4", "demo-5"]);
        for address in given.as_str().unwrap().split(',') {
            let pods = sim.behind(address.split('.').next().unwrap());
            assert!(!pods.is_empty() && pods.iter().all(|it| observers.contains(it)));
        }
        sim.assert_each_pod_can_prove_the_names_that_lead_to_it();
        Ok(())
    });
}

#[test]
fn observers_whose_chains_do_not_fit_into_the_secret_hold_up_no_renewal() {
    play(async || {
        let mut sim = running(json!({"tls": {"issuerRef": {"name": "long-chain"}}})).await;
        let files = |sim: &Sim| sim.object("secrets", "demo-tls-members")["data"].take();
        observers(&mut sim.world.lock(), 12);
        sim.until_said("do not fit into the members' Secret")
            .await?;
        sim.until("the others serve", |sim| {
            sim.status()["readyObservers"] != 0
        })
        .await?;
        let before = files(&sim);
        sim.edit(|spec| spec["tls"]["certificateLifetime"] = json!("1000h"));
        let is_renewed = |sim: &Sim, file| files(sim)[file] != before[file];
        sim.until("it is renewed", |sim| {
            is_renewed(sim, "1.pem") && is_renewed(sim, "4.pem")
        })
        .await?;
        let encoded = files(&sim).to_string().len();
        assert!(encoded / 4 * 3 < 1 << 20, "Kubernetes refuses it");
        observers(&mut sim.world.lock(), 2);
        sim.converge().await
    });
}
