//! TLS in the servers: the stage that each runs with, the certificates that it has loaded, and the
//! rule that all of them understand each other. No handshake is played.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use operator::certificates::Certificate;
use operator::contact::Contact;
use operator::observed::certificates::Loaded;
use operator::observed::query::Report;
use operator::stage::{Clients, Servers, TlsStage};
use serde_json::Value;

use super::ensemble::Server;
use super::kubelet::volume_at;
use super::store::Key;
use super::world::World;

/// A server's TLS.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    pub stage: TlsStage,
    pub loaded: Option<Arc<Mounted>>,
}

/// The certificates in a pod.
#[derive(Debug)]
pub struct Mounted {
    /// The resource version of the Secret that they came from.
    version: Value,
    pub own: Certificate,
    pub trust: Vec<Certificate>,
}

impl Tls {
    /// The certificates as `conf` reports them.
    pub fn report(&self) -> Vec<Loaded> {
        let loaded = self.loaded.iter().filter(|_| self.stage.has_tls());
        let report = |it: &Arc<Mounted>| Loaded {
            own: it.own.fingerprint.clone(),
            trusted: it.trust.iter().map(|ca| ca.fingerprint.clone()).collect(),
        };
        loaded.map(report).collect()
    }
}

impl World {
    /// The certificates that a kubelet mounts now. Those from `before` stay if the Secret is
    /// missing or broken.
    pub fn certificates_of(
        &self,
        key: &Key,
        pod: &Value,
        before: Option<Arc<Mounted>>,
    ) -> Option<Arc<Mounted>> {
        let source = &volume_at(pod, "/etc/zookeeper-tls")?["secret"];
        let read = || {
            let name = source["secretName"].as_str()?;
            let secret = self
                .store
                .find(&Key::new("secrets", &key.namespace, name))?;
            let version = secret["metadata"]["resourceVersion"].clone();
            if before.as_ref().is_some_and(|it| it.version == version) {
                return None;
            }
            let file = |at: usize| {
                Self::certificates_in(secret, source["items"][at]["key"].as_str().unwrap())
            };
            let (own, trust) = (file(0).into_iter().next()?, file(1));
            Some(Arc::new(Mounted {
                version,
                own,
                trust,
            }))
        };
        read().or(before)
    }

    /// The certificates under one key of a Secret.
    pub fn certificates_in(secret: &Value, key: &str) -> Vec<Certificate> {
        let text = secret["data"][key].as_str().unwrap_or_default();
        Certificate::all_in(&BASE64_STANDARD.decode(text).unwrap())
    }

    /// A member's answer, if it accepts this kind of connection.
    pub fn answer(&self, contact: &Contact) -> Option<Report> {
        let Some(report) = self.ask(&contact.address) else {
            return self.source.answer(&contact.address);
        };
        let mut servers = self.ensemble.servers.values();
        let server = servers.find(|it| contact.address.starts_with(&format!("{}:", it.ip)))?;
        let accepts = match (&contact.tls, server.tls.stage.clients) {
            (None, clients) => clients != Clients::TlsOnly,
            (Some(_), Clients::Plain) => false,
            (Some(tls), _) => server.tls.loaded.as_ref()?.own.names.contains(&tls.host),
        };
        accepts.then_some(report)
    }

    /// Checks that each server of the membership could open a new connection to each other one.
    pub fn check_tls(&mut self) {
        let committed = self
            .ensemble
            .committed
            .iter()
            .flat_map(|it| it.servers.keys());
        // A pod on a node that was cut off can outlive its ensemble, whose CA was deleted with it.
        let is_left_over = |id: u32| {
            let both = self
                .store
                .find(&Self::pod_key(id))
                .zip(self.ensemble_object());
            both.is_some_and(|(pod, ensemble)| {
                pod["metadata"]["deletionTimestamp"].is_string()
                    && pod["metadata"]["ownerReferences"][0]["uid"] != ensemble["metadata"]["uid"]
            })
        };
        let current = committed.filter(|id| !is_left_over(id.0));
        let servers: Vec<&Server> = current.filter_map(|id| self.server(*id)).collect();
        let now = self.store.now.as_second();
        let pairs = servers
            .iter()
            .flat_map(|from| servers.iter().map(move |to| (*from, *to)));
        let mut others = pairs.filter(|(from, to)| from.id != to.id);
        let problem = others.find_map(|(from, to)| {
            let why = obstacle(from, to, now)?;
            Some(format!(
                "member {} cannot call member {}: {why}",
                from.id, to.id
            ))
        });
        if let Some(problem) = problem.filter(|_| !self.tls_may_break) {
            self.violation(problem);
        }
    }
}

/// The stage that a `zoo.cfg` asks for.
pub fn stage_in(file: &str) -> TlsStage {
    let has = |start: &str| file.lines().any(|line| line.starts_with(start));
    TlsStage {
        servers: match (has("sslQuorum=true"), has("portUnification=true")) {
            (false, false) => Servers::Plain,
            (false, true) => Servers::AcceptBoth,
            (true, true) => Servers::DialTls,
            (true, false) => Servers::TlsOnly,
        },
        clients: match (has("client.portUnification=true"), has("client.plainFrom=")) {
            (false, _) => Clients::Plain,
            (true, false) => Clients::AcceptBoth,
            (true, true) => Clients::TlsOnly,
        },
    }
}

fn obstacle(from: &Server, to: &Server, now: i64) -> Option<&'static str> {
    match (
        from.tls.stage.servers >= Servers::DialTls,
        to.tls.stage.servers,
    ) {
        (false, Servers::TlsOnly) => Some("it dials plain"),
        (false, _) => None,
        (true, Servers::Plain) => Some("it dials TLS"),
        (true, _) => distrust(from, to, now).or_else(|| distrust(to, from, now)),
    }
}

fn distrust(judge: &Server, other: &Server, now: i64) -> Option<&'static str> {
    let (trust, shown) = (
        &judge.tls.loaded.as_ref()?.trust,
        &other.tls.loaded.as_ref()?.own,
    );
    if !trust.iter().any(|ca| shown.is_from(ca)) {
        Some("a CA is not trusted")
    } else if trust
        .iter()
        .all(|ca| !shown.is_from(ca) || ca.not_after <= now)
    {
        Some("a CA has expired")
    } else if shown.not_after <= now {
        Some("a certificate has expired")
    } else {
        None
    }
}
