//! The requests of the check before the first seat: it examines an old server, and tries the
//! operator's rights and the cluster's DNS.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::deletion;
use crate::backend::{BackendError, Class};
use crate::contact::Contact;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::members::Members;
use crate::kubernetes::objects::take_over as objects;
use crate::kubernetes::objects_view::{by_name, health};
use crate::kubernetes::parts::{sasl, secrets};
use crate::observed::take_over::{Seats, replicas};
use crate::plan::take_over::check::{Logins, OldServers, config_maps};
use crate::status::Now;
use crate::wanted::validate::password_of;

/// The results so far. A check that has passed counts until the manifest changes, as it does for
/// the first seat.
#[derive(Debug, Default)]
pub(super) struct Check {
    /// The generation that was checked, the time, and the obstacles.
    last: Option<(Option<i64>, Now, Option<String>)>,
    trial_since: Option<Now>,
    has_resolved: bool,
}

impl Check {
    /// Notes in `seats` what keeps the first one from moving. `server` is the address of an old
    /// one.
    pub(super) async fn run(
        &mut self,
        cx: &EnsembleApi<'_>,
        members: &impl Members,
        (set, server): (&StatefulSet, SocketAddr),
        seats: &mut Seats,
    ) -> Result<(), BackendError> {
        let generation = cx.ensemble.metadata.generation;
        let counts = |(checked, at, obstacle): &(_, Now, Option<String>)| {
            *checked == generation && (obstacle.is_none() || health::elapsed(*at, cx.now) < RETRY)
        };
        if !self.last.as_ref().is_some_and(counts) {
            let refused = refusal(self.try_rights(cx, set, server).await)?.err();
            let mut obstacles = examine(cx, members, set, server).await?;
            let fix = "give the operator the rights that its chart lists";
            obstacles.extend(refused.map(|why| format!("{why}; {fix}")));
            let obstacle = Some(obstacles.join(". Also, ")).filter(|it| !it.is_empty());
            self.last = Some((generation, cx.now, obstacle));
        }
        seats.obstacle = self.last.as_ref().and_then(|(_, _, it)| it.clone());
        let Some(since) = self.trial_since.filter(|_| !self.has_resolved) else {
            return Ok(());
        };
        let (host, address) = objects::trial_name(cx.spec, cx.settings, server);
        let waited = health::elapsed(since, cx.now);
        if waited >= SPREAD && members.leads_to(&host, &address.to_string()).await {
            publish_trial(cx, server, false).await?;
            self.has_resolved = true;
        } else if waited > TRIAL_MAX {
            seats.obstacle.get_or_insert(format!(
                "the trial name {host} does not resolve, so the old host names would not either; the cluster's DNS must read EndpointSlices, as CoreDNS does and kube-dns does not"
            ));
        }
        seats.is_trial_pending = !self.has_resolved;
        Ok(())
    }

    async fn try_rights(
        &mut self,
        cx: &EnsembleApi<'_>,
        set: &StatefulSet,
        server: SocketAddr,
    ) -> Result<(), BackendError> {
        let dry = PatchParams::default().dry_run();
        scale(cx, set, replicas(set), &dry).await?;
        deletion::hold(cx.client, cx.fence, &cx.ensemble, false, &dry).await?;
        if !self.has_resolved {
            publish_trial(cx, server, true).await?;
            self.trial_since.get_or_insert(cx.now);
        }
        Ok(())
    }
}

pub(super) async fn scale(
    cx: &EnsembleApi<'_>,
    set: &StatefulSet,
    replicas: u32,
    params: &PatchParams,
) -> Result<(), BackendError> {
    let metadata = json!({"resourceVersion": set.resource_version()});
    let patch = Patch::Merge(json!({"metadata": metadata, "spec": {"replicas": replicas}}));
    let (api, name) = (cx.api::<StatefulSet>(), set.name_any());
    let what = format!("scaling StatefulSet {name}");
    cx.write(what, api.patch_scale(&name, params, &patch))
        .await?;
    Ok(())
}

async fn examine(
    cx: &EnsembleApi<'_>,
    members: &impl Members,
    set: &StatefulSet,
    server: SocketAddr,
) -> Result<Vec<String>, BackendError> {
    let mut maps: Vec<ConfigMap> = Vec::new();
    for name in config_maps(set) {
        maps.extend(cx.get("ConfigMap", &name).await?);
    }
    let contact = Contact::plain(&server.to_string());
    let old = match members.probe(&contact).await {
        Ok(probed) => OldServers::new(set, &maps, probed),
        Err(why) => {
            return Ok(vec![format!(
                "its server at {server} cannot be examined: {why}"
            )]);
        }
    };
    let logins = match old.has("sasl") {
        true => logins(cx, members, &contact).await?,
        false => Ok(BTreeMap::new()),
    };
    Ok(old.obstacles(cx.spec, &logins))
}

/// Tries each password of `spec.sasl` on an old server. Of Kerberos, only the form of the Secret
/// can be checked.
async fn logins(
    cx: &EnsembleApi<'_>,
    members: &impl Members,
    server: &Contact,
) -> Result<Logins, BackendError> {
    let mut tried = BTreeMap::new();
    let Some(spec) = &cx.spec.sasl else {
        return Ok(Ok(tried));
    };
    let is_usable = refusal(sasl::wanted(cx, spec).await)?;
    if is_usable.is_err() || cx.spec.uses_kerberos() {
        return Ok(is_usable.map(|_| tried));
    }
    for (user, password) in secrets::files(&secrets::read(cx, &spec.secret_name).await?) {
        match members
            .logs_in(server, &user, &password_of(&password))
            .await
        {
            Ok(works) => drop(tried.insert(user, works)),
            Err(why) => return Ok(Err(format!("the login of {user} cannot be tried: {why}"))),
        }
    }
    Ok(Ok(tried))
}

async fn publish_trial(
    cx: &EnsembleApi<'_>,
    server: SocketAddr,
    has_name: bool,
) -> Result<(), BackendError> {
    let record = by_name(&cx.seen.configs, &objects::record_name(&cx.spec.name));
    let record = record.ok_or_else(|| ApiError::outdated("trying a name", "the record is gone"))?;
    let mut slice = objects::trial(cx.spec, cx.settings, record, server);
    if !has_name {
        slice.endpoints = Some(Vec::new());
    }
    cx.apply(&slice).await.map(drop)
}

/// Tells a refusal, which a person has to fix, from errors that pass.
fn refusal<T>(outcome: Result<T, BackendError>) -> Result<Result<T, String>, BackendError> {
    match outcome {
        Err(error) if error.class() == Class::Refused => Ok(Err(error.to_string())),
        other => other.map(Ok),
    }
}

const RETRY: Duration = Duration::from_secs(15);
/// An earlier lookup would teach the caches that there is no such name.
const SPREAD: Duration = Duration::from_secs(2);
const TRIAL_MAX: Duration = Duration::from_secs(60);
