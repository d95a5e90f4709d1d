//! Validates `spec.tls`.

use std::time::Duration;

use super::{Problem, duration};
use crate::crd::ZooKeeperEnsembleSpec;
use crate::crd::tls::{ClientsTls, ServersTls, TlsSpec};
use crate::stage::{Clients, Servers, TlsStage};
use crate::wanted::tls::{BY_DEFAULT, Tls};

/// Checks the durations and fills in the defaults.
pub(super) fn check(ensemble: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) -> Tls {
    let usual = Tls::default();
    let Some(spec) = &ensemble.tls else {
        // Sites verify the voters' certificates, which an ensemble that is older than TLS lacks.
        let goal = (!ensemble.sites.is_empty()).then_some(BY_DEFAULT);
        return Tls { goal, ..usual };
    };
    let mut read = |field: &str, text: &Option<String>, usual: Duration| {
        let given = duration(&format!("spec.tls.{field}"), text.as_deref(), problems);
        given.unwrap_or(usual)
    };
    let tls = Tls {
        goal: Some(goal(spec)),
        anonymous_clients: spec.allow_anonymous_clients,
        issuer: spec.issuer_ref.clone(),
        certificate_lifetime: read(
            "certificateLifetime",
            &spec.certificate_lifetime,
            usual.certificate_lifetime,
        ),
        ca_lifetime: read("caLifetime", &spec.ca_lifetime, usual.ca_lifetime),
        client_grace: read(
            "clientGracePeriod",
            &spec.client_grace_period,
            usual.client_grace,
        ),
        certificates_renewed_at: spec.certificates_renewed_at.clone(),
        ca_renewed_at: spec.ca_renewed_at.clone(),
        ..usual
    };
    let (least, why) = match tls.issuer {
        Some(_) => (3600, "cert-manager issues no certificate for less than 1h"),
        None => (20, "less than 20s leaves no time to renew a certificate"),
    };
    if tls.certificate_lifetime.as_secs() < least {
        let message = format!("is too short: {why}");
        problems.push(Problem::new("spec.tls.certificateLifetime", message));
    }
    if tls.ca_lifetime < tls.certificate_lifetime * 3 {
        let message = "must be at least three times certificateLifetime, so that there is time to replace the CA";
        problems.push(Problem::new("spec.tls.caLifetime", message.into()));
    } else if tls.issuer.is_none()
        && spec.clients != ClientsTls::Disabled
        && tls.ca_lifetime < (tls.certificate_lifetime + tls.client_grace) * 2
    {
        let message = "must be at least twice the sum of certificateLifetime and clientGracePeriod, so that clients get their time before the CA ends";
        problems.push(Problem::new("spec.tls.caLifetime", message.into()));
    }
    tls
}

fn goal(spec: &TlsSpec) -> TlsStage {
    TlsStage {
        servers: match spec.servers {
            ServersTls::Required => Servers::TlsOnly,
            ServersTls::Disabled => Servers::Plain,
        },
        clients: match spec.clients {
            ClientsTls::Required => Clients::TlsOnly,
            ClientsTls::Optional => Clients::AcceptBoth,
            ClientsTls::Disabled => Clients::Plain,
        },
    }
}
