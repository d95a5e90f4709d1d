//! cert-manager, with a CA for each issuer. It answers new and changed Certificates, and renews
//! when a third of the lifetime is left.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::store::Key;
use super::world::World;

impl World {
    pub fn tick_cert_manager(&mut self) {
        let all = self
            .store
            .all("certificates")
            .filter(|_| !self.cert_manager_is_down);
        let all: Vec<(Key, Arc<Value>)> = all.map(|(key, it)| (key.clone(), it.clone())).collect();
        let now = self.store.now.as_second();
        for (key, certificate) in all {
            let generation = &certificate["metadata"]["generation"];
            let ready =
                json!({"type": "Ready", "status": "True", "observedGeneration": generation});
            self.store
                .edit(&key, |it| it["status"] = json!({"conditions": [ready]}));
            let spec = &certificate["spec"];
            let key = Key::new(
                "secrets",
                &key.namespace,
                spec["secretName"].as_str().unwrap(),
            );
            let is_current = |secret: &Arc<Value>| {
                let notes = &secret["metadata"]["annotations"];
                let seconds =
                    |it: &Value| Some(it.as_str()?.trim_end_matches('s').parse::<i64>().unwrap());
                let usual = seconds(&spec["duration"]).unwrap() / 3;
                let early = seconds(&spec["renewBefore"]).unwrap_or(usual);
                notes["answers"].as_str() == Some(&content(spec))
                    && now < seconds(&notes["ends-at"]).unwrap() - early
            };
            if !self.store.find(&key).is_some_and(is_current) {
                self.store.remove(&key);
                self.store.create(&key, answer(spec, now)).unwrap();
            }
        }
    }
}

/// What a certificate is issued again for, if it changes.
fn content(spec: &Value) -> String {
    let mut spec = spec.clone();
    spec.as_object_mut().unwrap().remove("renewBefore");
    spec.to_string()
}

fn answer(spec: &Value, now: i64) -> Value {
    let names: Option<Vec<String>> = serde_json::from_value(spec["dnsNames"].clone()).unwrap();
    let seconds = |field: &str| Some(spec[field].as_str()?.trim_end_matches('s').parse().unwrap());
    let lifetime: i64 = seconds("duration").unwrap();
    let mut params = CertificateParams::new(names.unwrap_or_default()).unwrap();
    params.not_before = OffsetDateTime::from_unix_timestamp(now).unwrap();
    params.not_after = OffsetDateTime::from_unix_timestamp(now + lifetime).unwrap();
    let issuer = &spec["issuerRef"];
    let (key, ca) = (
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        ca_of(&issuer.to_string(), now),
    );
    let certificate = params.signed_by(&key, &ca).unwrap();
    let mut chain = certificate.pem();
    if issuer["name"] == "long-chain" {
        // A dozen of these weigh as much as two hundred chains of real issuers.
        let mut heavy = CertificateParams::default();
        let padding = rcgen::CustomExtension::from_oid_content(&[1, 2, 3], vec![0; 60_000]);
        heavy.custom_extensions.push(padding);
        chain += &heavy.signed_by(&key, &ca).unwrap().pem();
    }
    let notes = json!({
        "cert-manager.io/issuer-name": issuer["name"], "cert-manager.io/issuer-kind": issuer["kind"],
        "cert-manager.io/issuer-group": issuer["group"],
        "answers": content(spec), "ends-at": (now + lifetime).to_string(),
    });
    let encode = |pem: String| BASE64_STANDARD.encode(pem);
    json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"labels": spec["secretTemplate"]["labels"], "annotations": notes},
        "data": {"tls.key": encode(key.serialize_pem()), "tls.crt": encode(chain), "ca.crt": encode(ca.pem())},
    })
}

type Ca = Arc<CertifiedIssuer<'static, KeyPair>>;

/// The CA of the issuer `by-the-recipe` lasts 90 days, and gets a new key after 60.
fn ca_of(issuer: &str, now: i64) -> Ca {
    const DAY: i64 = 24 * 3600;
    let start = issuer
        .contains("by-the-recipe")
        .then(|| now - now % (60 * DAY));
    static ALL: Mutex<BTreeMap<String, Ca>> = Mutex::new(BTreeMap::new());
    let make = || {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, issuer);
        if let Some(start) = start {
            params.not_after = OffsetDateTime::from_unix_timestamp(start + 90 * DAY).unwrap();
        }
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Arc::new(
            CertifiedIssuer::self_signed(
                params,
                KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            )
            .unwrap(),
        )
    };
    ALL.lock()
        .unwrap()
        .entry(format!("{issuer} {start:?}"))
        .or_insert_with(make)
        .clone()
}
