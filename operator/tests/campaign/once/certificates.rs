//! Certificates over time: renewals, the phases of a change of the CA, and what ensembles get by
//! default.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use k8s_openapi::jiff::SignedDuration;
use p12_keystore::{KeyStore, Pkcs12ImportPolicy};
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::api_model::{Key, World};
use crate::campaign::process::Watch;
use crate::campaign::scenarios::{delete, observers, spec, voters};
use crate::campaign::sim::{Sim, ensemble_key};
use crate::campaign::tls::{plain, with_tls};

impl Sim {
    fn tls(&self) -> Value {
        self.status()["tls"].take()
    }

    fn starts(&self) -> u64 {
        self.world.lock().ensemble.starts.values().sum()
    }

    /// Runs until the status has this stage for the servers. The operator dies after every third
    /// pass, and its caches have gaps.
    async fn stumble_to(&mut self, servers: &str) -> Result<(), String> {
        for _ in 0..100 {
            self.restart(Watch::Gappy);
            self.steps(3).await?;
            if self.tls()["servers"] == servers {
                return Ok(());
            }
        }
        Err(format!("no {servers}: {}", self.status()["plan"]))
    }

    fn sleep(&self, hours: i64) {
        self.world.lock().store.now += SignedDuration::from_hours(hours);
    }

    fn silence(&self, id: u32, moments: u32) {
        let mut world = self.world.lock();
        let mut servers = world.ensemble.servers.values_mut();
        servers.find(|it| it.id == id).unwrap().silent = moments;
    }
}

#[test]
fn a_new_ensemble_has_tls_between_its_servers_and_at_rest_only_looks_at_its_password() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.world.lock().ensemble.load = false;
        assert_eq!(sim.tls()["servers"], "TlsOnly");
        assert_eq!(sim.tls()["clients"], "Plain");
        assert!(sim.object("secrets", "demo-tls-client").is_null());
        sim.only_looks_at_its_password().await
    });
}

#[test]
fn an_ensemble_of_an_earlier_release_stays_plain_and_is_not_restarted() {
    play(async || {
        let mut sim = running(with_tls(plain())).await;
        let starts = sim.starts();
        sim.world.lock().store.edit(&ensemble_key(), |it| {
            it["spec"].as_object_mut().unwrap().remove("tls");
            it["status"].as_object_mut().unwrap().remove("tls");
        });
        sim.restart(Watch::Fresh);
        sim.converge().await?;
        assert_eq!((sim.tls(), sim.starts()), (Value::Null, starts));
        assert!(sim.object("secrets", "demo-tls-ca").is_null());
        Ok(())
    });
}

#[test]
fn tls_comes_and_goes_though_the_operator_keeps_dying() {
    play(async || {
        let mut sim = running(with_tls(plain())).await;
        for (tls, servers) in [(json!({}), "TlsOnly"), (plain(), "Plain")] {
            sim.edit(|spec| spec["tls"] = tls);
            sim.stumble_to(servers).await?;
            sim.converge().await?;
        }
        Ok(())
    });
}

#[test]
fn the_manifest_may_turn_round_halfway_while_the_ensemble_grows() {
    play(async || {
        let mut sim = running(with_tls(plain())).await;
        sim.edit(|spec| spec["tls"] = json!({}));
        sim.stumble_to("DialTls").await?;
        observers(&mut sim.world.lock(), 1);
        sim.steps(25).await?;
        sim.edit(|spec| spec["tls"] = plain());
        voters(&mut sim.world.lock(), 5);
        sim.stumble_to("Plain").await?;
        sim.edit(|spec| spec["tls"] = json!({}));
        sim.converge().await
    });
}

#[test]
fn the_secret_that_servers_read_at_their_start_is_made_again() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = (
            sim.object("secrets", "demo-servers")["data"].take(),
            sim.starts(),
        );
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-servers"),
        );
        sim.restart(Watch::Fresh);
        sim.converge().await?;
        assert_eq!(
            (
                sim.object("secrets", "demo-servers")["data"].take(),
                sim.starts()
            ),
            before
        );
        Ok(())
    });
}

#[test]
fn a_lost_status_changes_nothing_about_tls() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = (sim.tls(), sim.starts());
        sim.world
            .lock()
            .store
            .edit(&ensemble_key(), |it| it["status"] = json!({}));
        sim.converge().await?;
        assert_eq!((sim.tls(), sim.starts()), before);
        Ok(())
    });
}

#[test]
fn clients_get_all_they_need_and_no_name_of_a_member() {
    play(async || {
        let sim = running(with_tls(json!({}))).await;
        let secret = sim.object("secrets", "demo-tls-client");
        assert_eq!(World::certificates_in(&secret, "tls.crt")[0].names, [""; 0]);
        let file = |key: &str| {
            BASE64_STANDARD
                .decode(secret["data"][key].as_str().unwrap())
                .unwrap()
        };
        let key = rcgen::KeyPair::from_pem(&String::from_utf8(file("tls.key")).unwrap()).unwrap();
        assert_eq!(key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
        let password = String::from_utf8(file("password")).unwrap();
        let open = |key| {
            KeyStore::from_pkcs12(&file(key), &password, Pkcs12ImportPolicy::default()).unwrap()
        };
        assert!(open("keystore.p12").private_key_chain().is_some());
        assert_eq!(open("truststore.p12").entries_len(), 1);
        let public = format!(
            "{:?}",
            [
                sim.each("configmaps", ""),
                sim.each("events", ""),
                vec![sim.ensemble()]
            ]
        );
        assert!(!public.contains("PRIVATE KEY") && !public.contains(&password));
        Ok(())
    });
}

#[test]
fn certificates_and_cas_are_replaced_in_time_without_a_restart() {
    play(async || {
        let tls =
            json!({"certificateLifetime": "2m", "caLifetime": "8m", "clientGracePeriod": "20s"});
        let mut sim = running(with_tls(tls)).await;
        let (starts, first) = (sim.starts(), sim.tls()["trusted"][0].clone());
        let mut phases = Vec::new();
        for _ in 0..200 {
            sim.step().await?;
            phases.push(sim.tls()["caChange"].as_str().unwrap_or("none").to_owned());
        }
        phases.dedup();
        assert_eq!(
            phases,
            [
                "none",
                "TrustingBoth",
                "ReplacingCertificates",
                "DroppingOld",
                "none"
            ]
        );
        assert_ne!(sim.tls()["trusted"], json!([first]));
        assert_eq!(sim.starts(), starts);
        Ok(())
    });
}

#[test]
fn a_change_of_the_ca_waits_for_a_silent_member_and_for_the_clients() {
    play(async || {
        let mut sim = running(with_tls(json!({"certificateLifetime": "2m"}))).await;
        sim.silence(1, u32::MAX);
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.edit(|spec| spec["tls"]["clientGracePeriod"] = json!("1s"));
        // Longer than a certificate lasts, so the old CA has to renew them.
        sim.steps(90).await?;
        assert_eq!(sim.tls()["caChange"], "TrustingBoth");
        sim.edit(|spec| spec["tls"]["clientGracePeriod"] = json!("5m"));
        sim.silence(1, 0);
        sim.steps(30).await?;
        assert_eq!(sim.tls()["caChange"], "TrustingBoth");
        assert!(sim.tls()["waitsForClientsUntil"].is_string());
        let moves = |sim: &Sim| sim.tls()["caChange"] == "ReplacingCertificates";
        sim.until("certificates are replaced", moves).await
    });
}

#[test]
fn an_ensemble_recovers_after_everything_has_expired() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        let first = sim.tls()["trusted"].clone();
        sim.world.lock().tls_may_break = true;
        sim.sleep(100_000);
        sim.restart(Watch::Fresh);
        sim.steps(20).await?;
        sim.world.lock().tls_may_break = false;
        sim.converge().await?;
        let now = sim.tls()["trusted"].clone();
        assert!(now != first && now[1].is_null(), "{now}");
        Ok(())
    });
}

#[test]
fn cert_manager_is_waited_for_and_its_renewals_are_taken_up() {
    play(async || {
        let tls = json!({"issuerRef": {"name": "corporate"}, "certificateLifetime": "30h"});
        let mut sim = applied(with_tls(tls), |world| world.cert_manager_is_down = true);
        sim.until_said("waiting for cert-manager to issue certificates for members 1, 2 and 3")
            .await?;
        assert!(sim.each("pods", "").is_empty());
        sim.world.lock().cert_manager_is_down = false;
        sim.converge().await?;
        assert!(sim.object("secrets", "demo-tls-ca").is_null());
        let expiry = sim.tls()["certificatesExpireAt"].clone();
        sim.sleep(21);
        sim.until("they are renewed", |sim| {
            sim.tls()["certificatesExpireAt"] != expiry
        })
        .await?;
        sim.converge().await
    });
}

#[test]
fn an_issuer_of_the_same_name_is_another_issuer() {
    play(async || {
        let tls = json!({"issuerRef": {"name": "corporate"}, "clientGracePeriod": "5s"});
        let mut sim = running(with_tls(tls)).await;
        for (field, value) in [("kind", "ClusterIssuer"), ("group", "example.com")] {
            let before = sim.tls()["trusted"].clone();
            sim.edit_before_cert_manager_answers(|tls| tls["issuerRef"][field] = json!(value))
                .await?;
            let after = sim.tls()["trusted"].clone();
            assert!(after != before && after[1].is_null(), "{field}: {after}");
        }
        Ok(())
    });
}

#[test]
fn a_shorter_lifetime_is_taken_up_when_cert_manager_has_answered() {
    play(async || {
        let mut sim = running(with_tls(json!({"issuerRef": {"name": "corporate"}}))).await;
        let before = sim.tls()["certificatesExpireAt"].clone();
        sim.edit_before_cert_manager_answers(|tls| tls["certificateLifetime"] = json!("30h"))
            .await?;
        assert!(sim.tls()["certificatesExpireAt"].as_str() < before.as_str());
        Ok(())
    });
}

#[test]
fn an_issuer_that_never_answers_holds_up_nothing_else() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        sim.world.lock().cert_manager_is_down = true;
        sim.edit(|spec| spec["tls"]["issuerRef"] = json!({"name": "mistyped"}));
        observers(&mut sim.world.lock(), 1);
        sim.until("the observer serves", |sim| {
            sim.status()["readyObservers"] == 1
        })
        .await?;
        sim.until_said("waiting for cert-manager").await
    });
}

impl Sim {
    /// Edits `spec.tls`, and runs until all is done. The operator reads cert-manager's Secrets
    /// while they are still the old ones.
    async fn edit_before_cert_manager_answers(
        &mut self,
        change: impl FnOnce(&mut Value),
    ) -> Result<(), String> {
        self.world.lock().cert_manager_is_down = true;
        self.edit(|spec| change(&mut spec["tls"]));
        self.steps(10).await?;
        self.world.lock().cert_manager_is_down = false;
        self.converge().await
    }

    /// Changes the bytes of a file in one of the Secrets, and lets a new operator find that.
    /// Returns true if it writes the file anew.
    async fn damage(
        &mut self,
        secret: &str,
        file: &str,
        change: impl FnOnce(&mut Vec<u8>),
    ) -> Result<bool, String> {
        let name = format!("demo-tls-{secret}");
        let text = self.object("secrets", &name)["data"][file].take();
        let mut bytes = BASE64_STANDARD.decode(text.as_str().unwrap()).unwrap();
        change(&mut bytes);
        let damaged = json!(BASE64_STANDARD.encode(bytes));
        let key = Key::new("secrets", "ns", &name);
        self.world
            .lock()
            .store
            .edit(&key, |it| it["data"][file] = damaged.clone());
        self.restart(Watch::Fresh);
        self.steps(15).await?;
        Ok(self.object("secrets", &name)["data"][file] != damaged)
    }
}

#[test]
fn damage_that_can_still_be_read_is_repaired() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        sim.world.lock().tls_may_break = true;
        let cut_short = |bytes: &mut Vec<u8>| bytes.extend(b"-----BEGIN CERTIFICATE-----\nAAAA\n");
        let other_signature = |bytes: &mut Vec<u8>| {
            let at = (0..bytes.len() - 40)
                .rfind(|at| bytes[*at].is_ascii_alphabetic())
                .unwrap();
            bytes[at] ^= 0x20;
        };
        assert!(sim.damage("members", "ca.crt", cut_short).await?);
        assert!(sim.damage("members", "1.pem", other_signature).await?);
        assert!(
            sim.damage("client", "keystore.p12", |bytes| bytes.truncate(9))
                .await?
        );
        Ok(())
    });
}

#[test]
fn a_loss_during_a_change_of_the_ca_neither_hastens_nor_undoes_it() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        let first = sim.tls()["trusted"][0].clone();
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.steps(15).await?;
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-tls-client"),
        );
        sim.restart(Watch::Fresh);
        sim.steps(15).await?;
        assert_eq!(sim.tls()["caChange"], "TrustingBoth");
        sim.damage("ca", "ca-001.pem", Vec::clear).await?;
        sim.edit(|spec| spec["tls"]["clientGracePeriod"] = json!("1s"));
        sim.steps(40).await?;
        let trusted = sim.tls()["trusted"].clone();
        assert!(trusted[0] != first && trusted[1].is_null(), "{trusted}");
        Ok(())
    });
}

#[test]
fn longer_lifetimes_bring_a_new_ca_in_phases() {
    play(async || {
        let mut sim = running(with_tls(
            json!({"certificateLifetime": "10m", "caLifetime": "72h"}),
        ))
        .await;
        sim.edit(|spec| spec["tls"] = json!({}));
        // The old CA renews the certificates once, although it lasts no 90 days.
        for _ in 0..6 {
            sim.steps(15).await?;
            assert_eq!(sim.tls()["caChange"], "TrustingBoth");
            sim.world.lock().store.now += SignedDuration::from_secs(100);
        }
        Ok(())
    });
}

#[test]
fn short_certificates_are_kept_when_the_key_of_their_ca_is_lost() {
    play(async || {
        let mut sim = running(with_tls(json!({"certificateLifetime": "15m"}))).await;
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-tls-ca"),
        );
        sim.edit(|spec| spec["tls"] = json!({}));
        sim.steps(15).await?;
        assert_eq!(sim.tls()["caChange"], "TrustingBoth");
        Ok(())
    });
}

/// A container that restarts reads the new file, but in the old pod.
#[test]
fn a_file_that_is_written_again_names_nothing_that_its_pod_does_not_mount() {
    play(async || {
        let mut sim = running(with_tls(plain())).await;
        sim.edit(|spec| spec["tls"] = json!({}));
        sim.until("the first stage", |sim| {
            sim.tls()["servers"] == "AcceptBoth"
        })
        .await?;
        // This pod is like one of an earlier release.
        sim.world
            .lock()
            .store
            .edit(&Key::new("pods", "ns", "demo-2"), |it| {
                it["spec"]["volumes"]
                    .as_array_mut()
                    .unwrap()
                    .retain(|it| it["secret"].is_null());
            });
        delete(
            &mut sim.world.lock(),
            &Key::new("configmaps", "ns", "demo-2.zoo.cfg"),
        );
        let file = |sim: &Sim| sim.object("configmaps", "demo-2.zoo.cfg")["data"].take();
        sim.until("the file is back", |sim| !file(sim).is_null())
            .await?;
        let (file, pod) = (file(&sim).to_string(), sim.object("pods", "demo-2"));
        assert!(
            pod.is_object() && !pod["spec"]["volumes"].to_string().contains("secretName"),
            "{pod}"
        );
        assert!(
            !file.contains("Path=") && !file.contains("keyStore"),
            "{file}"
        );
        sim.converge().await
    });
}

#[test]
fn clients_get_their_time_for_a_new_ca_even_if_their_key_is_lost_just_then() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        let leaf = |sim: &Sim| sim.object("secrets", "demo-tls-members")["data"]["1.pem"].take();
        let before = leaf(&sim);
        sim.sleep(25);
        sim.world.lock().tls_may_break = true;
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        // No member is left to hold the change up.
        for id in 1..=3 {
            sim.world
                .lock()
                .store
                .edit(&Key::new("pods", "ns", &format!("demo-{id}")), |it| {
                    it["status"]["phase"] = json!("Failed")
                });
        }
        sim.damage("client", "tls.key", Vec::clear).await?;
        assert_eq!(leaf(&sim), before);
        Ok(())
    });
}

#[test]
fn certificates_that_were_made_while_the_clock_was_ahead_are_replaced() {
    play(async || {
        let mut sim = running(with_tls(json!({}))).await;
        let expiry = |sim: &Sim| sim.tls()["certificatesExpireAt"].take().to_string();
        let (cas, first) = (sim.tls()["trusted"].take(), expiry(&sim));
        sim.world.lock().tls_may_break = true;
        sim.sleep(46 * 24);
        sim.steps(15).await?;
        let early = expiry(&sim);
        sim.sleep(-46 * 24);
        sim.restart(Watch::Fresh);
        sim.steps(15).await?;
        assert!(first < early && expiry(&sim) < early, "{early}");
        // A clock that is behind finds the CA too young, and must keep it.
        sim.sleep(-48);
        sim.restart(Watch::Fresh);
        sim.steps(15).await?;
        assert_eq!(sim.tls()["trusted"], cas);
        Ok(())
    });
}

#[test]
fn an_old_copy_of_the_members_secret_does_not_bring_a_dropped_ca_back() {
    play(async || {
        let mut sim = running(with_tls(json!({"clientGracePeriod": "1s"}))).await;
        let old = sim.object("secrets", "demo-tls-members")["data"].take();
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.converge().await?;
        sim.edit(|spec| spec["tls"] = json!({"caRenewedAt": "again"}));
        sim.steps(15).await?;
        let cas = sim.tls()["trusted"].take();
        sim.world.lock().tls_may_break = true;
        let key = Key::new("secrets", "ns", "demo-tls-members");
        sim.world.lock().store.edit(&key, |it| it["data"] = old);
        sim.restart(Watch::Fresh);
        sim.steps(20).await?;
        assert_eq!(sim.tls()["trusted"], cas);
        Ok(())
    });
}

#[test]
fn such_a_copy_is_repaired_before_a_new_ca_is_made() {
    play(async || {
        let mut sim = running(with_tls(json!({"clientGracePeriod": "1s"}))).await;
        let members = |sim: &Sim| sim.object("secrets", "demo-tls-members");
        let old = members(&sim)["data"].take();
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.converge().await?;
        let in_use = World::certificates_in(&members(&sim), "ca.crt").remove(0);
        sim.world.lock().tls_may_break = true;
        let key = Key::new("secrets", "ns", "demo-tls-members");
        sim.world.lock().store.edit(&key, |it| it["data"] = old);
        sim.edit(|spec| spec["tls"] = json!({"caRenewedAt": "again"}));
        sim.restart(Watch::Fresh);
        sim.steps(20).await?;
        assert_eq!(World::certificates_in(&members(&sim), "ca.crt").len(), 2);
        assert!(World::certificates_in(&members(&sim), "1.pem")[0].is_from(&in_use));
        Ok(())
    });
}

#[test]
fn the_first_certificate_of_the_clients_is_not_from_a_ca_that_is_about_to_go() {
    play(async || {
        for tls in [
            json!({"caRenewedAt": "now"}),
            json!({"issuerRef": {"name": "corporate"}}),
        ] {
            let mut sim = running(spec(3, 0)).await;
            sim.edit(|spec| spec["tls"] = tls);
            let secret = |sim: &Sim| sim.object("secrets", "demo-tls-client");
            sim.until("clients have a Secret", |sim| !secret(sim).is_null())
                .await?;
            let first = World::certificates_in(&secret(&sim), "tls.crt").remove(0);
            sim.converge().await?;
            let cas = World::certificates_in(&secret(&sim), "ca.crt");
            assert!(cas.len() == 1 && first.is_from(&cas[0]));
        }
        Ok(())
    });
}

#[test]
fn clients_that_wait_for_their_port_get_the_second_grace_period_too() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.silence(1, u32::MAX);
        sim.edit(|spec| spec["tls"] = json!({"clients": "Optional"}));
        sim.steps(20).await?;
        sim.edit(|spec| spec["tls"]["caRenewedAt"] = json!("now"));
        sim.steps(20).await?;
        assert_eq!(sim.tls()["clients"], "Plain");
        sim.sleep(25);
        sim.silence(1, 0);
        sim.steps(200).await?;
        assert_eq!(sim.tls()["caChange"], "ReplacingCertificates");
        Ok(())
    });
}
