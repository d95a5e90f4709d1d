//! Finds the address of `NAME-sites`, and keeps a Secret for each site.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use zoo::site::PORT;

use crate::backend::BackendError;
use crate::certificates::{Files, Store, seal_site_secret};
use crate::crd::access::ServiceKind;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::health::elapsed;
use crate::kubernetes::parts::secrets::{self, SessionSecret};
use crate::observed::Observed;
use crate::observed::sites::Sites;
use crate::status::Now;
use crate::wanted::desired::hash_of;
use crate::wanted::render::session_secret;

/// A home's memory of its load balancer and of the Secrets that it has written.
#[derive(Debug, Default)]
pub(crate) struct SiteSecrets {
    /// The address of the load balancer, and when that was read.
    balancer: Option<(String, Now)>,
    /// By each Secret's name: the hash of its content, and when that was checked.
    written: BTreeMap<String, (String, Now)>,
}

impl SiteSecrets {
    /// The way for sites to this ensemble.
    pub(crate) async fn way(&mut self, cx: &EnsembleApi<'_>) -> Result<Sites, BackendError> {
        let (name, namespace) = (&cx.spec.name, &cx.spec.namespace);
        let (service, domain) = (names::sites_service(name), &cx.settings.cluster_domain);
        let address = match cx.ensemble.spec.services.sites.type_ {
            _ if cx.spec.sites.iter().all(|it| it.address.is_some()) => None,
            ServiceKind::LoadBalancer => self.balancer(cx, &service).await?,
            _ => Some(format!("{service}.{namespace}.svc.{domain}:{PORT}")),
        };
        Ok(Sites {
            address,
            server_name: names::certified_host(name, namespace),
            ..Sites::default()
        })
    }

    async fn balancer(
        &mut self,
        cx: &EnsembleApi<'_>,
        name: &str,
    ) -> Result<Option<String>, BackendError> {
        let known = self.balancer.take();
        self.balancer = match known.filter(|(_, at)| elapsed(*at, cx.now) < CHECK_EVERY) {
            Some(known) => Some(known),
            None => {
                let service: Option<Service> = cx.get("Service", name).await?;
                let address = service.filter(|it| cx.owns(it)).and_then(address_of);
                address.map(|it| (it, cx.now))
            }
        };
        Ok(self.balancer.as_ref().map(|(it, _)| it.clone()))
    }

    /// Writes the Secrets that differ. That of a removed site is emptied, because the operator may
    /// delete no Secret.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        (store, session): (&Store, &mut SessionSecret),
    ) -> Result<(), BackendError> {
        // A site's record names the Secret that it has been given.
        let records = observed.sites.records.iter();
        let records = records.filter(|_| observed.follow.iter().all(|it| it.record.home.is_none()));
        let known = self.written.keys().cloned();
        let known = known.chain(records.map(|it| it.secret_name.clone()));
        let mut wanted = BTreeMap::from_iter(known.map(|name| (name, Some(Files::new()))));
        for site in &cx.spec.sites {
            let files = store.site_files(cx.spec, observed, site);
            wanted.insert(site.secret_name(&cx.spec.name), files);
        }
        let mut outcome = Ok(());
        for (name, files) in wanted {
            if let Some(files) = files {
                outcome = outcome.and(self.keep(cx, name, files, session).await);
            }
        }
        outcome
    }

    async fn keep(
        &mut self,
        cx: &EnsembleApi<'_>,
        name: String,
        mut files: Files,
        session: &mut SessionSecret,
    ) -> Result<(), BackendError> {
        let (hash, is_removed) = (hash_of(&files), files.is_empty());
        let is_known = |(it, at): &(String, Now)| *it == hash && elapsed(*at, cx.now) < CHECK_EVERY;
        if self.written.get(&name).is_some_and(is_known) {
            return Ok(());
        }
        if !is_removed {
            let own = secrets::for_servers(cx, session).await?;
            let secret = own.session.unwrap_or(session_secret(&own.super_digest));
            seal_site_secret(&mut files, &secret);
        }
        let before = secrets::find(cx, &name).await?;
        if before.as_ref().map(secrets::files).unwrap_or_default() != files {
            secrets::write(cx, &name, before.as_ref().map(|it| &it.metadata), files).await?;
        }
        match is_removed {
            true => self.written.remove(&name),
            false => self.written.insert(name, (hash, cx.now)),
        };
        Ok(())
    }
}

/// A host name comes before an IP address, because it outlasts that. The list is sorted, or each
/// new order would be a new Secret.
fn address_of(service: Service) -> Option<String> {
    let one = |it: LoadBalancerIngress| match it.hostname.or(it.ip)? {
        host if host.contains(':') => Some(format!("[{host}]:{PORT}")),
        host => Some(format!("{host}:{PORT}")),
    };
    let all = service.status?.load_balancer?.ingress?;
    let mut all = Vec::from_iter(all.into_iter().filter_map(one));
    all.sort();
    all.into_iter().reduce(|all, one| format!("{all},{one}"))
}

/// So long may a deleted Secret stay missing, or a new address unknown.
const CHECK_EVERY: Duration = Duration::from_secs(60);
