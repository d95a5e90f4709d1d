//! Keeps `spec.aliases`. Their Services may belong to others, and are not watched, but read every
//! few seconds.
//!
//! An empty ConfigMap owns the objects of each alias. It is in the caches, so an alias that has
//! left the manifest is always found, and an ensemble without aliases costs no request.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use kube::api::{ListParams, ObjectMeta};
use kube::{Resource, ResourceExt};

use crate::backend::BackendError;
use crate::crd::take_over::Alias;
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::{alias, names};
use crate::kubernetes::objects_view::{by_name, health};
use crate::kubernetes::parts::claims::check_ensemble_is_current;
use crate::observed::Observed;
use crate::status::Now;

/// What was last published for each Service.
#[derive(Debug, Default)]
pub(crate) struct Aliases {
    published: BTreeMap<String, Published>,
    /// True if the servers then called each other by these names.
    had_old_names: bool,
}

#[derive(Debug)]
struct Published {
    /// Those of the pods stand for all others.
    endpoints: Vec<Endpoint>,
    at: Now,
    /// The EndpointSlice's resourceVersion.
    version: Option<String>,
}

impl Aliases {
    /// Publishes the members, and deletes what the manifest no longer has. An error with one alias
    /// does not hold up the others.
    ///
    /// It fails once if somebody else has changed an EndpointSlice. A wait for DNS must then begin
    /// anew, so each of its passes writes.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
    ) -> Result<(), BackendError> {
        let has_old_names = cx.spec.old_names().is_some();
        if std::mem::replace(&mut self.had_old_names, has_old_names) != has_old_names {
            self.published.clear();
        }
        let (mut outcome, mut before) = (Ok(()), std::mem::take(&mut self.published));
        let waits_for_dns = !observed.seats.moved.is_empty();
        for it in &cx.spec.aliases {
            let endpoints = alias::endpoints(cx.spec, observed, it, |id| cx.pod_seen(id), &[]);
            let is_current = |last: &Published| {
                last.endpoints == endpoints && health::elapsed(last.at, cx.now) < CHECK_EVERY
            };
            let published = match before.remove(&it.service) {
                Some(last) if is_current(&last) && !waits_for_dns => Ok(last),
                last => {
                    let written = publish(cx, observed, it, last.and_then(|it| it.version)).await;
                    written.map(|slice| Published {
                        endpoints,
                        at: cx.now,
                        version: slice.resource_version(),
                    })
                }
            };
            let note = |published| drop(self.published.insert(it.service.clone(), published));
            outcome = outcome.and(published.map(note));
        }
        let prefix = alias::name(&cx.spec.name, "");
        let is_gone = |service: &str| cx.spec.aliases.iter().all(|it| it.service != service);
        for owner in &cx.seen.configs {
            if owner.name_any().strip_prefix(&prefix).is_some_and(is_gone) {
                check_ensemble_is_current(cx).await?;
                outcome = outcome.and(cx.delete(&**owner).await);
            }
        }
        outcome
    }
}

/// Writes the EndpointSlice, provided that it still has this `version`.
async fn publish(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    it: &Alias,
    version: Option<String>,
) -> Result<EndpointSlice, BackendError> {
    let name = alias::name(&cx.spec.name, &it.service);
    let metadata = |name: &str, owner| ObjectMeta {
        name: Some(name.to_owned()),
        labels: Some(names::labels(&cx.spec.name)),
        owner_references: Some(Vec::from_iter(owner)),
        ..ObjectMeta::default()
    };
    let found: Option<Service> = cx.get("Service", &it.service).await?;
    let owner = match by_name(&cx.seen.configs, &name).filter(|it| cx.owns(*it)) {
        Some(owner) => owner.controller_owner_ref(&()),
        None => {
            if let (Some(service), None) = (&found, &cx.spec.take_over) {
                check_unused(cx, service).await?;
            }
            cx.check_name::<ConfigMap>(&name).await?;
            let metadata = metadata(&name, cx.ensemble.controller_owner_ref(&()));
            cx.apply(&ConfigMap {
                metadata,
                ..ConfigMap::default()
            })
            .await?
            .controller_owner_ref(&())
        }
    };
    let service = match found {
        Some(service) => service,
        None => {
            let service = alias::service(metadata(&it.service, owner.clone()), it);
            cx.create("Service", &service).await?
        }
    };
    let service = service.spec.unwrap_or_default();
    let mut own: Vec<Service> = Vec::new();
    if alias::is_headless(&service) {
        own = cx.list("Services").await?;
        own.retain(|it| cx.owns(it));
    }
    let endpoints = alias::endpoints(cx.spec, observed, it, |id| cx.pod_seen(id), &own);
    let slice = alias::slice(metadata(&name, owner), it, &service, endpoints);
    let refused = |why| BackendError::Refused(format!("Service {} {why}", it.service));
    let mut slice = slice.map_err(refused)?;
    slice.metadata.resource_version = version;
    cx.apply(&slice).await
}

/// Refuses a Service that leads to other pods. Its clients would get now one history, and now the
/// other.
async fn check_unused(cx: &EnsembleApi<'_>, service: &Service) -> Result<(), BackendError> {
    let selector = service.spec.iter().flat_map(|it| &it.selector).flatten();
    let labels = Vec::from_iter(selector.map(|(key, value)| format!("{key}={value}")));
    if labels.is_empty() {
        return Ok(());
    }
    let (name, api) = (service.name_any(), cx.api::<Pod>());
    let select = ListParams::default().labels(&labels.join(","));
    let pods = call(
        format!("listing the pods of Service {name}"),
        api.list(&select),
    )
    .await?;
    match pods.iter().find(|pod| !cx.owns(*pod)) {
        None => Ok(()),
        Some(pod) => Err(BackendError::Refused(format!(
            "Service {name} leads to pod {}, which is no member, so the alias waits. Remove those pods, or take over their data with spec.takeOver in a new ensemble",
            pod.name_any()
        ))),
    }
}

/// A Service that goes with its chart is back after this time.
const CHECK_EVERY: Duration = Duration::from_secs(5);
