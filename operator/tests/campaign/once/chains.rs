//! A certificate is only as good as its CA.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::{play, running};
use crate::api_model::Key;
use crate::campaign::process::Watch;
use crate::campaign::tls::with_tls;

/// The model objects if two members cannot connect.
#[test]
fn certificates_leave_a_ca_of_cert_managers_before_it_ends() {
    play(async || {
        let tls = json!({"issuerRef": {"name": "by-the-recipe"}, "clientGracePeriod": "1s"});
        let mut sim = running(with_tls(tls)).await;
        // A quick run outlasts one CA of 90 days, and a long one two.
        for _ in 0..depth::pick(24, 50) {
            sim.world.lock().store.now += SignedDuration::from_hours(4 * 24);
            sim.steps(25).await?;
            let end = sim.status()["tls"]["certificatesExpireAt"].take();
            let end: Timestamp = end.as_str().unwrap().parse().unwrap();
            let left = end.duration_since(sim.world.lock().store.now).as_hours() / 24;
            assert!((4..=90).contains(&left), "{left} days are left");
        }
        sim.converge().await
    });
}

#[test]
fn an_old_copy_of_the_cas_secret_does_not_bring_a_retired_ca_back() {
    play(async || {
        let mut sim = running(with_tls(json!({"clientGracePeriod": "1s"}))).await;
        let old = sim.object("secrets", "demo-tls-ca")["data"].take();
        let leaked = sim.status()["tls"]["trusted"][0].take();
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.converge().await?;
        let key = Key::new("secrets", "ns", "demo-tls-ca");
        sim.world.lock().store.edit(&key, |it| it["data"] = old);
        sim.restart(Watch::Fresh);
        for _ in 0..40 {
            sim.step().await?;
            let trusted = sim.status()["tls"]["trusted"].take();
            assert!(!trusted.as_array().unwrap().contains(&leaked));
        }
        sim.converge().await
    });
}
