//! Keeps `spec.aliases`. Their Services may belong to others, and are not watched, but read every
//! few seconds.
//!
//! An empty ConfigMap owns the objects of each alias. It is in the caches, so an alias that has
//! left the manifest is always found, and an ensemble without aliases costs no request.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, Service};
use k8s_openapi::api::discovery::v1::Endpoint;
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

/// The endpoints that were last published for each Service, and when. Those of the pods stand for
/// all others.
#[derive(Debug, Default)]
pub(crate) struct Aliases {
    published: BTreeMap<String, (Vec<Endpoint>, Now)>,
    /// True if the servers then called each other by these names.
    had_old_names: bool,
}

impl Aliases {
    /// Publishes the members, and deletes what the manifest no longer has. An error with one alias
    /// does not hold up the others.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
    ) -> Result<(), BackendError> {
        let has_old_names = cx.spec.old_names().is_some();
        if std::mem::replace(&mut self.had_old_names, has_old_names) != has_old_names {
            self.published.clear();
        }
        let (mut outcome, before) = (Ok(()), std::mem::take(&mut self.published));
        for it in &cx.spec.aliases {
            let endpoints = alias::endpoints(cx.spec, observed, it, |id| cx.pod_seen(id), &[]);
            let published = match before.get(&it.service) {
                Some((same, at))
                    if *same == endpoints && health::elapsed(*at, cx.now) < CHECK_EVERY =>
                {
                    Ok(*at)
                }
                _ => publish(cx, observed, it).await.map(|()| cx.now),
            };
            let note = |at| drop(self.published.insert(it.service.clone(), (endpoints, at)));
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

async fn publish(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    it: &Alias,
) -> Result<(), BackendError> {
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
    cx.apply(&slice.map_err(refused)?).await.map(drop)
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
