//! The addresses that clients are given: each leads to a member or refuses, whatever the ensemble
//! goes through.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use operator::certificates::Certificate;
use operator::membership::ServerId;
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::campaign::scenarios::{observers, someone, spec, voters};
use crate::campaign::sim::Sim;

impl Sim {
    pub(super) fn behind(&self, service: &str) -> Vec<String> {
        self.world.lock().behind(service)
    }

    fn connect(&self) -> Value {
        self.object("configmaps", "demo")["data"]["connect"].take()
    }

    /// The addresses that Curator finds in the membership.
    fn advertised(&self) -> Vec<String> {
        let committed = self
            .world
            .lock()
            .ensemble
            .committed
            .clone()
            .unwrap_or_default();
        let listed = committed
            .servers
            .into_values()
            .filter(|it| it.address.client_port != 0);
        listed.map(|it| it.address.client()).collect()
    }

    fn is_ending(&self, pod: &str) -> bool {
        !self.object("pods", pod)["metadata"]["deletionTimestamp"].is_null()
    }
}

const OBSERVERS: &str = "demo-observers.ns.svc.cluster.local:2181";

fn address(id: u32) -> String {
    format!("demo-{id}.ns.svc.cluster.local:2181")
}

#[test]
fn a_new_ensemble_never_hands_out_the_name_of_a_pod() {
    play(async || {
        let mut sim = applied(spec(3, 0), |_| {});
        sim.until("it is ready", |sim| {
            let listed = sim.object("configmaps", "demo")["data"].to_string();
            assert!(
                !listed.contains("headless") && !listed.contains("\"\""),
                "{listed}"
            );
            sim.is_ready()
        })
        .await?;
        let voters = [1, 2, 3].map(address).join(",");
        let (all, listed) = (
            format!("{voters},{OBSERVERS}"),
            sim.object("configmaps", "demo")["data"].take(),
        );
        assert_eq!(
            [&listed["voters"], &listed["observers"]],
            [&voters, OBSERVERS]
        );
        assert_eq!(sim.behind("demo-observers").len(), 3);
        assert_eq!(
            [sim.connect(), sim.status()["connectString"].take()],
            [all.as_str(); 2]
        );
        assert_eq!(sim.behind("demo-2"), ["demo-2"]);
        observers(&mut sim.world.lock(), 1);
        sim.converge().await?;
        assert_eq!(
            (sim.connect(), sim.behind("demo-observers")),
            (json!(all), vec!["demo-4".into()])
        );
        Ok(())
    });
}

#[test]
fn the_addresses_of_members_that_are_gone_lead_to_the_others() {
    play(async || {
        let mut sim = running(spec(5, 2)).await;
        assert_eq!(sim.behind("demo-observers"), ["demo-6", "demo-7"]);
        voters(&mut sim.world.lock(), 3);
        observers(&mut sim.world.lock(), 0);
        sim.converge().await?;
        let left = sim.behind("demo-client");
        let services = (1..=7)
            .map(|id| format!("demo-{id}"))
            .filter(|it| !left.contains(it));
        for service in services.chain(["demo-observers".into()]) {
            assert_eq!(sim.behind(&service), left, "{service}");
        }
        Ok(())
    });
}

#[test]
fn the_clients_of_the_only_observer_get_the_voters_while_it_restarts() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        sim.edit(|spec| spec["restartedAt"] = json!("now"));
        sim.until("the observer ends", |sim| sim.is_ending("demo-4"))
            .await?;
        sim.step().await?;
        assert!(sim.behind("demo-observers").contains(&"demo-1".into()));
        sim.converge().await?;
        assert_eq!(sim.behind("demo-observers"), ["demo-4"]);
        Ok(())
    });
}

#[test]
fn a_member_whose_name_is_taken_is_listed_by_its_pod() {
    play(async || {
        let mut sim = applied(spec(3, 0), |_| {});
        let foreign = sim.create(
            "services",
            "demo-2",
            json!({"spec": {"selector": {"app": "web"}}}),
        );
        sim.until_ready().await?;
        let by_pod = "demo-2.demo-headless.ns.svc.cluster.local:2181".into();
        assert_eq!(
            sim.connect(),
            [address(1), by_pod, address(3), OBSERVERS.into()].join(",")
        );
        assert_eq!(sim.object("services", "demo-2"), foreign);
        sim.assert_event("Service demo-2 does not belong to this ensemble");
        Ok(())
    });
}

#[test]
fn curator_finds_all_members_or_none_and_a_new_one_only_when_it_serves() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        observers(&mut sim.world.lock(), 1);
        sim.converge().await?;
        assert_eq!(sim.advertised(), [""; 0]);
        sim.edit(|spec| spec["services"] = json!({"advertiseMembers": true}));
        sim.converge().await?;
        assert_eq!(sim.advertised(), [1, 2, 3, 4].map(address));
        sim.edit(|spec| spec["services"] = json!({}));
        observers(&mut sim.world.lock(), 2);
        sim.until("it is listed", |sim| sim.advertised().len() != 4)
            .await?;
        assert!(sim.world.lock().serves(ServerId(5)));
        assert_eq!(sim.advertised(), [1, 2, 3, 4, 5].map(address));
        Ok(())
    });
}

#[test]
fn every_member_can_prove_every_address() {
    play(async || {
        let mut sim = running(json!({"tls": {}})).await;
        for count in [1, 0] {
            observers(&mut sim.world.lock(), count);
            sim.converge().await?;
        }
        let files = sim.object("secrets", "demo-tls-members")["data"].take();
        for id in 1..=3 {
            let file = files[format!("{id}.pem")].as_str().unwrap();
            let pem = BASE64_STANDARD.decode(file).unwrap();
            let names = Certificate::all_in(&pem).remove(0).names;
            for name in [
                "demo-1",
                "demo-2.ns",
                "demo-3.ns.svc",
                "demo-4.ns.svc.cluster.local",
            ] {
                assert!(names.contains(&name.into()), "{id}: {names:?}");
            }
        }
        Ok(())
    });
}

#[test]
fn a_silent_member_gets_no_clients_unless_all_are_silent() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let silence = |sim: &Sim, ids: &[u32], moments| {
            let mut world = sim.world.lock();
            let servers = world.ensemble.servers.values_mut();
            servers
                .filter(|it| ids.contains(&it.id))
                .for_each(|it| it.silent = moments);
        };
        let follower = someone(&sim.world.lock(), Some(false));
        silence(&sim, &[follower], 100);
        sim.steps(2).await?;
        assert_eq!(sim.behind(&format!("demo-{follower}")), [""; 0]);
        assert_eq!(sim.behind("demo-client").len(), 2);
        silence(&sim, &[1, 2, 3], 100);
        sim.steps(2).await?;
        assert_eq!(sim.behind("demo-client").len(), 3);
        silence(&sim, &[1, 2, 3], 0);
        sim.converge().await
    });
}
