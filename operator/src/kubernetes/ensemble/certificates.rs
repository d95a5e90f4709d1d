//! Keeps an ensemble's certificates in Secrets, and asks cert-manager for them.
//!
//! Secrets are not watched, because that takes the right to read all of them. They are read once,
//! and again only before a step that relies on them, when the ensemble's object was edited, and now
//! and then while the ensemble is not ready.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::ObjectMeta;

use crate::backend::{BackendError, Class};
use crate::certificates::{CertSecret, Offer, Reports, Request, Store, review};
use crate::contact::Contact;
use crate::crd::tls::IssuerRef;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::certificate::Certificate;
use crate::kubernetes::objects::{alias, names};
use crate::kubernetes::objects_view::{ask_at, health, stages};
use crate::kubernetes::parts::secrets::{self, ServerSecrets, SessionSecret, files};
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::observed::certificates::{CertStep, Certificates, Holder};
use crate::plan::Step;
use crate::stage::Clients;
use crate::status::Now;

/// The Secrets with certificates, as they were last read or written.
#[derive(Debug, Default)]
pub(crate) struct CertCache {
    pub(crate) store: Store,
    /// The metadata of those that exist.
    secrets: BTreeMap<CertSecret, ObjectMeta>,
    /// True if the Secret with the superuser's digest and the session secret is missing.
    lacks_servers_secret: bool,
    /// When they were read; `None` if they have to be read again.
    read_at: Option<Now>,
    /// The ensemble's generation and annotations at that time.
    edition: (Option<i64>, BTreeMap<String, String>),
    /// True if the last step was for the certificates, and failed.
    pub(crate) has_failed: bool,
}

impl CertCache {
    /// Has the Secrets read again if the coming step relies on them.
    pub(crate) fn prepare_for(&mut self, step: Option<&Step>) {
        if step.is_some_and(Step::needs_certificates) {
            self.read_at = None;
        }
    }

    /// Reads the Secrets and Certificates, unless they are known well enough.
    pub(crate) async fn read(&mut self, cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
        let (tls, status) = (&cx.spec.tls, cx.ensemble.status.as_ref());
        let had_requests = status
            .and_then(|it| it.tls.as_ref())
            .is_some_and(|it| it.cert_manager);
        let is_ready = status.is_some_and(|it| it.condition("Ready", "True").is_some());
        let edition = (
            cx.ensemble.metadata.generation,
            cx.ensemble.annotations().clone(),
        );
        let is_recent = |at| is_ready || health::elapsed(at, cx.now) < READ_AGAIN_AFTER;
        if self.edition == edition && self.read_at.is_some_and(is_recent) {
            return Ok(());
        }
        self.read_at = None;
        if tls.is_used() || had_requests {
            for which in CertSecret::needed(tls.is_used_by_clients()) {
                self.read_secret(cx, which).await?;
            }
        } else {
            (self.store, self.secrets, self.lacks_servers_secret) = Default::default();
            if !tls.has_secret_files() {
                // A status that caches have not shown yet may say otherwise, so this is not
                // remembered.
                return Ok(());
            }
        }
        let name = names::servers_secret(&cx.spec.name);
        let found = secrets::metadata(cx, &name).await.map_err(in_the_way)?;
        self.lacks_servers_secret = found.is_none();
        if tls.issuer.is_some() && tls.is_used() || had_requests {
            self.read_requests(cx).await?;
        }
        (self.read_at, self.edition) = (Some(cx.now), edition);
        Ok(())
    }

    /// The members whose files name the servers' Secret, if that is missing. A pod survives that
    /// only until its machine restarts.
    pub(crate) fn lacking_secret(
        &self,
        cx: &EnsembleApi<'_>,
        found: &Observed,
    ) -> BTreeSet<ServerId> {
        let members = found.members.iter().filter(|_| self.lacks_servers_secret);
        let lacking = members.filter(|(_, it)| cx.spec.tls.has_secret_files_at(&it.stages));
        lacking.map(|(id, _)| *id).collect()
    }

    /// True if clients could not verify a member under this name.
    pub(crate) fn lacks_name(&self, cx: &EnsembleApi<'_>, id: ServerId, name: &String) -> bool {
        cx.spec.tls.stage.clients != Clients::Plain
            && self.store.lacks_name(Holder::Member(id), name)
    }

    /// Compares the certificates with what the members need and report.
    pub(crate) fn review(
        &self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        loaded: &Reports,
    ) -> Certificates {
        let (spec, domain) = (cx.spec, &cx.settings.cluster_domain);
        let mut services = names::service_hosts(&spec.name, &spec.namespace, domain);
        services.extend(alias::certified_names(spec, domain));
        Certificates {
            has_failed: self.has_failed,
            ..review(spec, &self.store, observed, loaded, &services, cx.now)
        }
    }

    /// Finds the servers' secrets, and notes that their Secret is no longer missing.
    pub(crate) async fn server_secrets(
        &mut self,
        cx: &EnsembleApi<'_>,
        session: &mut SessionSecret,
    ) -> Result<ServerSecrets, BackendError> {
        let found = secrets::for_servers(cx, session).await?;
        self.lacks_servers_secret &= !cx.spec.tls.has_secret_files();
        Ok(found)
    }

    /// The ways to each member, the best one first. They lead to the pods' own addresses, since DNS
    /// may lag behind.
    pub(crate) fn contacts(&self, cx: &EnsembleApi<'_>) -> BTreeMap<ServerId, Vec<Contact>> {
        let host = names::certified_host(&cx.spec.name, &cx.spec.namespace);
        let ways = |(id, address): (ServerId, String)| {
            let stages = stages::of_member(&cx.spec.name, id, &cx.seen);
            (id, self.store.contacts(&address, &host, &stages))
        };
        ask_at(&cx.seen).into_iter().map(ways).collect()
    }

    /// Carries out a step. Each write fails if its Secret has changed since it was read.
    pub(crate) async fn certify(
        &mut self,
        cx: &EnsembleApi<'_>,
        step: &CertStep,
    ) -> Result<(), BackendError> {
        self.read_at = None;
        match step {
            CertStep::Request(wanted) => return request(cx, &self.store, wanted).await,
            CertStep::Cancel(holders) => return cancel(cx, holders).await,
            CertStep::MakeCa
            | CertStep::Admit { .. }
            | CertStep::Trust(_)
            | CertStep::Issue(_)
            | CertStep::Distrust(_)
            | CertStep::Forget(_) => {}
        }
        let changed = self.store.after(cx.spec, step, cx.now)?;
        let concerns_members = changed
            .iter()
            .any(|(which, _)| *which == CertSecret::Members);
        for (which, files) in changed {
            let name = names::tls_secret(&cx.spec.name, which);
            let written = secrets::write(cx, &name, self.secrets.get(&which), files).await?;
            self.remember(which, Some(written));
        }
        let has_news = |id: &ServerId| match step {
            CertStep::Issue(orders) => orders.contains_key(&Holder::Member(*id)),
            CertStep::Forget(_) => false,
            _ => concerns_members,
        };
        let secret = self.secrets.get(&CertSecret::Members);
        let version = secret.and_then(|it| it.resource_version.clone());
        for id in ask_at(&cx.seen).into_keys().filter(has_news) {
            cx.wake_kubelet(id, names::CERTIFICATES, &version).await?;
        }
        Ok(())
    }

    async fn read_secret(
        &mut self,
        cx: &EnsembleApi<'_>,
        which: CertSecret,
    ) -> Result<(), BackendError> {
        let name = names::tls_secret(&cx.spec.name, which);
        let there = secrets::metadata(cx, &name).await.map_err(in_the_way)?;
        let known = self.secrets.get(&which);
        if there.as_ref().map(version) == known.map(version) {
            return Ok(());
        }
        let secret = match there {
            Some(_) => Some(secrets::read(cx, &name).await.map_err(in_the_way)?),
            None => None,
        };
        self.remember(which, secret);
        Ok(())
    }

    fn remember(&mut self, which: CertSecret, secret: Option<Secret>) {
        self.store
            .load(which, &secret.as_ref().map(files).unwrap_or_default());
        match secret {
            Some(mut secret) => {
                // They are large, and an update without them leaves them as they are.
                secret.metadata.managed_fields = None;
                self.secrets.insert(which, secret.metadata)
            }
            None => self.secrets.remove(&which),
        };
    }

    async fn read_requests(&mut self, cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
        let (mut requests, mut offers) = (BTreeMap::new(), BTreeMap::new());
        let mut unanswered = BTreeSet::new();
        // Certificates are read before their Secrets, so the Secret of one that is ready holds the
        // answer.
        for (holder, certificate) in list_certificates(cx).await? {
            unanswered.extend((!certificate.is_ready()).then_some(holder));
            requests.extend(certificate.request().map(|it| (holder, it)));
            let name = certificate.name_any();
            let issuer = cx.spec.tls.issuer.as_ref();
            // Until cert-manager has answered a changed request, the Secret holds a certificate of
            // the previous issuer.
            let is_answer = |it: ObjectMeta| issuer.is_some_and(|issuer| is_issued_by(&it, issuer));
            if secrets::metadata(cx, &name)
                .await
                .map_err(in_the_way)?
                .is_some_and(is_answer)
            {
                let secret = secrets::read(cx, &name).await.map_err(in_the_way)?;
                offers.extend(Offer::read(&files(&secret)).map(|it| (holder, it)));
            }
        }
        let store = &mut self.store;
        (store.requests, store.offers, store.unanswered) = (requests, offers, unanswered);
        Ok(())
    }
}

/// The ensemble's Certificates. A cluster that lacks the kind has none.
async fn list_certificates(
    cx: &EnsembleApi<'_>,
) -> Result<Vec<(Holder, Certificate)>, BackendError> {
    let name = &cx.spec.name;
    let found = match cx.list("Certificates").await {
        Ok(found) => found,
        Err(error) if error.class == Class::Outdated => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let prefix = names::certificate(name, "");
    let held = |it: Certificate| Some((Holder::named(it.name_any().strip_prefix(&prefix)?)?, it));
    Ok(found.into_iter().filter_map(held).collect())
}

async fn request(
    cx: &EnsembleApi<'_>,
    store: &Store,
    wanted: &BTreeMap<Holder, Vec<String>>,
) -> Result<(), BackendError> {
    let request = |(holder, names): (&Holder, &Vec<String>)| {
        Some((
            *holder,
            Request::of(cx.spec, names, store.offers.get(holder))?,
        ))
    };
    for (holder, request) in wanted.iter().filter_map(request) {
        let certificate = Certificate::new(&cx.ensemble, cx.spec, holder, &request);
        let name = certificate.name_any();
        // cert-manager would overwrite a foreign Secret of this name.
        secrets::metadata(cx, &name).await?;
        cx.check_name::<Certificate>(&name).await?;
        let applied = cx.apply(&certificate).await;
        applied.map_err(|error| error.or_unknown_kind(NO_CERT_MANAGER))?;
    }
    Ok(())
}

async fn cancel(cx: &EnsembleApi<'_>, holders: &[Holder]) -> Result<(), BackendError> {
    for (holder, certificate) in list_certificates(cx).await? {
        if holders.contains(&holder) {
            cx.delete(&certificate).await?;
        }
    }
    Ok(())
}

/// No step is safe without these Secrets: a new pod would mount whatever has the name.
fn in_the_way(error: BackendError) -> BackendError {
    match error {
        BackendError::Refused(words) => BackendError::Contradiction(words),
        other => other,
    }
}

/// True if cert-manager has noted this issuer on a Secret. An Issuer and a ClusterIssuer may have
/// the same name.
fn is_issued_by(secret: &ObjectMeta, issuer: &IssuerRef) -> bool {
    let noted = |key: &str| secret.annotations.as_ref()?.get(key);
    noted("cert-manager.io/issuer-name") == Some(&issuer.name)
        && noted("cert-manager.io/issuer-kind") == Some(&issuer.kind)
        && noted("cert-manager.io/issuer-group") == Some(&issuer.group)
}

fn version(metadata: &ObjectMeta) -> (&Option<String>, &Option<String>) {
    (&metadata.uid, &metadata.resource_version)
}

const READ_AGAIN_AFTER: Duration = Duration::from_secs(10);
const NO_CERT_MANAGER: &str =
    "the cluster does not know Certificates; install cert-manager, or remove spec.tls.issuerRef";
