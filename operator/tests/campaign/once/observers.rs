//! Observers by the hundred.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use operator::certificates::Certificate;
use serde_json::{Value, json};

use super::zones::label;
use super::{play, running};
use crate::api_model::CUSTOM;
use crate::campaign::scenarios::{observers, spec};
use crate::campaign::sim::Sim;

impl Sim {
    async fn scale(&mut self, count: u32) -> Result<(), String> {
        observers(&mut self.world.lock(), count);
        self.converge().await
    }

    fn certificates(&self) -> Value {
        self.object("secrets", "demo-tls-members")["data"].take()
    }

    fn largest_object(&self) -> usize {
        let kinds = [
            CUSTOM,
            "secrets",
            "configmaps",
            "pods",
            "services",
            "events",
        ];
        let all = kinds.into_iter().flat_map(|kind| self.each(kind, ""));
        all.map(|it| it.to_string().len()).max().unwrap()
    }

    /// The bytes that the operator sends for this size.
    async fn cost_of(&mut self, count: u32) -> Result<usize, String> {
        let before = self.world.lock().request_bytes;
        self.scale(count).await?;
        Ok(self.world.lock().request_bytes - before)
    }

    /// Only for a person to read, because times depend on the machine.
    async fn fastest_pass(&mut self) -> Duration {
        let mut fastest = Duration::MAX;
        for _ in 0..5 {
            let begun = Instant::now();
            self.operator.pass().await.unwrap().unwrap();
            fastest = fastest.min(begun.elapsed());
        }
        fastest
    }

    pub(super) fn assert_each_pod_can_prove_the_names_that_lead_to_it(&self) {
        let files = self.certificates();
        let services = self.each("services", "/metadata/name");
        for service in services.iter().filter_map(Value::as_str) {
            for pod in self.behind(service) {
                let file = files[format!("{}.pem", &pod["demo-".len()..])].as_str();
                let pem = BASE64_STANDARD.decode(file.unwrap()).unwrap();
                let names = Certificate::all_in(&pem).remove(0).names;
                let name = format!("{service}.ns.svc.cluster.local");
                assert!(names.contains(&name), "{pod} lacks {name}");
            }
        }
    }
}

#[test]
fn ten_times_the_observers_take_no_more_passes_and_about_ten_times_the_bytes() {
    play(async || {
        let mut costs = Vec::new();
        for count in depth::pick([8, 80], [20, 200]) {
            let mut sim = running(json!({"tls": {}})).await;
            let up = sim.cost_of(count).await?;
            let largest = sim.largest_object();
            println!("{count}: a pass takes {:?}", sim.fastest_pass().await);
            let down = sim.cost_of(0).await?;
            // The voters name the Services of those that are gone.
            let largest = largest.max(sim.largest_object());
            println!("{count}: largest object {largest}, sent {up} to grow and {down} to shrink");
            assert!(largest < 1 << 20, "Kubernetes refuses {largest} bytes");
            costs.push((sim.counts.passes, [largest, up, down]));
        }
        let [(few_passes, few), (many_passes, many)] = costs[..] else {
            unreachable!()
        };
        assert!(many_passes <= few_passes + 2, "{costs:?}");
        assert!((0..3).all(|at| many[at] <= 12 * few[at]), "{costs:?}");
        Ok(())
    });
}

#[test]
fn a_new_observer_changes_no_certificate_file_or_pod_of_another_member() {
    play(async || {
        let mut sim = running(json!({"tls": {}, "observers": {"replicas": 12}})).await;
        let kept = |sim: &Sim| {
            let certificates = sim.certificates();
            Vec::from_iter((1..=15).map(|id| {
                let files = sim.object("configmaps", &format!("demo-{id}.zoo.cfg"));
                // A voter's file follows the history, which grows by itself.
                let lines = files["data"]["zoo.cfg"].as_str().unwrap().lines();
                let lines = json!(Vec::from_iter(
                    lines.filter(|it| !it.starts_with("history."))
                ));
                let pod = sim.object("pods", &format!("demo-{id}"));
                let all = [
                    &certificates[format!("{id}.pem")],
                    &lines,
                    &pod["metadata"]["uid"],
                ];
                assert!(!all.iter().any(|it| it.is_null()), "{id}: {all:?}");
                all.map(Value::clone)
            }))
        };
        let before = kept(&sim);
        sim.scale(30).await?;
        assert_eq!(kept(&sim), before);
        Ok(())
    });
}

#[test]
fn every_address_can_be_verified_while_observers_come_and_go() {
    play(async || {
        let mut sim = running(json!({"tls": {}})).await;
        for count in [12, 3, 14, 0] {
            sim.scale(count).await?;
            sim.assert_each_pod_can_prove_the_names_that_lead_to_it();
        }
        Ok(())
    });
}

#[test]
fn observers_are_told_the_voters_and_the_first_observer_of_their_zone() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        label(&sim, "abcbc");
        sim.scale(12).await?;
        let members = sim.status()["members"].take();
        let members = members.as_array().unwrap();
        for member in members {
            let first_of = |role| {
                let is_near = |it: &&Value| it["role"] == role && it["zone"] == member["zone"];
                &members.iter().find(is_near).unwrap()["id"]
            };
            let files = sim.object("configmaps", &format!("demo-{}.zoo.cfg", member["id"]));
            let mut lines = files["data"]["zoo.cfg"].as_str().unwrap().lines();
            let near = lines.find_map(|it| it.strip_prefix("observerMaster.nearServers="));
            let wanted = (member["role"] == "observer")
                .then(|| format!("{},{}", first_of("voter"), first_of("observer")));
            assert_eq!(near, wanted.as_deref(), "{member}");
        }
        let overview = &sim.status()["summary"]["observersOverview"];
        let summary = overview["summary"].as_str().unwrap();
        assert!(summary.starts_with("12 serving; "), "{overview}");
        sim.world.lock().ensemble.load = false;
        sim.rest().await
    });
}
