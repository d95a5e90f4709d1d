//! The TLS that a manifest asks for, the stage that its ensemble has reached, and the keys of
//! `zoo.cfg` for that stage.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::tls::IssuerRef;
use crate::stage::{Clients, Servers, TlsStage};

/// `spec.tls` with every default filled in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Tls {
    /// The stage to reach; `None` if the manifest has no `tls`.
    pub goal: Option<TlsStage>,
    /// True if TLS clients need no certificate.
    pub anonymous_clients: bool,
    /// The issuer of cert-manager; `None` for the operator's own CA.
    pub issuer: Option<IssuerRef>,
    /// Lifetime of the certificates of members and clients.
    pub certificate_lifetime: Duration,
    /// Lifetime of the operator's CA.
    pub ca_lifetime: Duration,
    /// Time that clients get to load their changed Secret.
    pub client_grace: Duration,
    /// When new certificates were last requested.
    pub certificates_renewed_at: Option<String>,
    /// When a new CA was last requested.
    pub ca_renewed_at: Option<String>,
    /// The stage that members are started with. It comes from the status, see [`Self::resume`].
    #[serde(skip)]
    pub stage: TlsStage,
    /// True if the servers use TLS among themselves when the manifest has no `tls`. It comes from
    /// the status, too.
    #[serde(skip)]
    pub by_default: bool,
    /// The fingerprints of the CAs that were given up. They come from the status, too.
    #[serde(skip)]
    pub retired: Vec<String>,
    /// The highest stage that is possible for now.
    #[serde(skip)]
    pub limit: Option<TlsStage>,
}

impl Tls {
    /// Continues where the status says. An ensemble that an earlier release has created has a
    /// status without `tls`, and stays plain. If the status is lost, the stages of the `running`
    /// members count. Without both, the ensemble is new.
    pub fn resume(&mut self, status: Option<&ZooKeeperEnsembleStatus>, running: &[TlsStage]) {
        let recorded = status.and_then(|status| status.tls.as_ref());
        let is_older = status.is_some_and(|status| status.initial.is_some());
        let servers = running.iter().map(|it| it.servers).max();
        let clients = running.iter().map(|it| it.clients).max();
        let (servers, clients, by_default) = match (recorded, servers.zip(clients)) {
            (Some(it), _) => (it.servers, it.clients, it.by_default),
            (None, _) if is_older => (Servers::Plain, Clients::Plain, false),
            (None, Some((servers, clients))) => (servers, clients, servers != Servers::Plain),
            (None, None) => {
                let goal = self.goal.unwrap_or(BY_DEFAULT);
                (goal.servers, goal.clients, true)
            }
        };
        (self.stage, self.by_default) = (TlsStage { servers, clients }, by_default);
        self.retired = recorded.map(|it| it.retired.clone()).unwrap_or_default();
    }

    /// The stage to reach.
    pub fn target(&self) -> TlsStage {
        let by_default = self.by_default.then_some(BY_DEFAULT);
        self.limited(self.goal.or(by_default).unwrap_or_default())
    }

    /// As much of a stage as [`Self::limit`] allows.
    pub(super) fn limited(&self, stage: TlsStage) -> TlsStage {
        let limit = self.limit.unwrap_or(stage);
        TlsStage {
            servers: stage.servers.min(limit.servers),
            clients: stage.clients.min(limit.clients),
        }
    }

    /// True if members need certificates, now or at the next stage.
    pub fn is_used(&self) -> bool {
        self.stage.has_tls() || self.target().has_tls()
    }

    /// True if clients need certificates, now or at the next stage.
    pub fn is_used_by_clients(&self) -> bool {
        self.stage.clients.max(self.target().clients) != Clients::Plain
    }

    /// True if the manifest has no `tls`.
    pub(crate) fn is_unset(&self) -> bool {
        self.goal.is_none()
    }

    /// The keys of `zoo.cfg` for the stage, without those that depend on where a member runs.
    pub(super) fn keys(&self) -> Vec<(&'static str, &'static str)> {
        let (dial, both) = (("sslQuorum", "true"), ("portUnification", "true"));
        let mut keys = match self.stage.servers {
            Servers::Plain => vec![],
            Servers::AcceptBoth => vec![both],
            Servers::DialTls => vec![dial, both],
            Servers::TlsOnly => vec![dial],
        };
        if self.stage.clients != Clients::Plain {
            let auth = if self.anonymous_clients {
                "want"
            } else {
                "need"
            };
            keys.extend([("client.portUnification", "true"), ("ssl.clientAuth", auth)]);
        }
        keys
    }
}

impl Default for Tls {
    fn default() -> Self {
        let days = |days: u64| Duration::from_secs(days * 24 * 3600);
        Self {
            goal: None,
            anonymous_clients: false,
            issuer: None,
            certificate_lifetime: days(90),
            ca_lifetime: days(3650),
            client_grace: days(1),
            certificates_renewed_at: None,
            ca_renewed_at: None,
            stage: TlsStage::default(),
            by_default: false,
            retired: Vec::new(),
            limit: None,
        }
    }
}

/// The stage of a new ensemble without `tls`.
pub(super) const BY_DEFAULT: TlsStage = TlsStage {
    servers: Servers::TlsOnly,
    clients: Clients::Plain,
};
