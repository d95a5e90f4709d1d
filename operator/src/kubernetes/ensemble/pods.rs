//! The requests for the members' pods and their `zoo.cfg`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::backend::{BackendError, Class};
use crate::crd::spec::Retention;
use crate::kubernetes::api::ensemble::{EnsembleApi, exactly};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::given::Given;
use crate::kubernetes::objects::{member_config, names, pod, requests, sasl, zones};
use crate::kubernetes::parts::claims;
use crate::kubernetes::parts::sasl::prepare_start;
use crate::kubernetes::parts::secrets::ServerSecrets;
use crate::kubernetes::seen::{Seen, condition, health, templates, trouble};
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed, TroubleKind};
use crate::plan::{safety, stays_behind};
use crate::status::Now;
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::desired;
use crate::wanted::earlier;

/// The memory of an ensemble's pods.
#[derive(Debug, Default)]
pub(crate) struct Pods {
    /// Members whose pods the API server has rejected.
    refused: BTreeMap<ServerId, Refused>,
    /// Members whose last pod found no room with the default requests.
    lack_room: BTreeSet<ServerId>,
    /// Members whose pods the operator has ended to give them the current template, which may be the cure.
    updating: BTreeSet<ServerId>,
    /// When lost nodes, pods without a node and running servers were first seen, see [`Seen::first_seen`].
    first_seen: BTreeMap<Now, Now>,
    /// Since when members have not answered.
    silent: BTreeMap<ServerId, Now>,
    /// Since when the servers of these members have not run, though their nodes are reachable.
    unstarted: BTreeMap<ServerId, Now>,
}

/// The API server has rejected a member's pod, because of a quota or a setting. An immediate retry would fail too, so
/// other steps come first; one of them may even help.
#[derive(Debug)]
struct Refused {
    /// Number of earlier rejections in a row.
    tries: u32,
    /// The API server's message.
    words: String,
    /// The template that the pod was made from.
    template_hash: String,
    /// When to try again.
    retry_at: Now,
}

impl Pods {
    /// Tells `seen` since when its conditions have lasted.
    pub(crate) fn note_beginnings(&mut self, seen: &mut Seen, now: Now) {
        seen.first_seen = std::mem::take(&mut self.first_seen);
        seen.note_beginnings(now);
        self.first_seen.clone_from(&seen.first_seen);
    }

    /// Notes which members did not answer.
    pub(crate) fn note_silent(&mut self, ids: impl Iterator<Item = ServerId>, now: Now) {
        let since = |id| (id, *self.silent.get(&id).unwrap_or(&now));
        self.silent = ids.map(since).collect();
    }

    /// Adds to the members what earlier passes have found.
    pub(crate) fn recall(
        &mut self,
        cx: &EnsembleApi<'_>,
        members: &mut BTreeMap<ServerId, Member>,
    ) {
        let unstarted = std::mem::take(&mut self.unstarted);
        let is_recent = |since: &Now| health::elapsed(*since, cx.now) < SILENCE;
        for (id, member) in members {
            if let Some(refused) = self.refused.get(id) {
                refused.mark(member, cx.now);
            }
            member.pod.is_joining |= self.silent.get(id).is_some_and(is_recent);
            let runs = cx.pod_seen(*id).and_then(health::started_at).is_some();
            if runs || member.answer.is_some() || member.is_cut_off() {
                continue;
            }
            let since = unstarted.get(id).copied().unwrap_or(cx.now);
            self.unstarted.insert(*id, since);
            // Forget that the pod has served. Its image or a Secret may be gone, and the kubelet counts no crashes then.
            if health::elapsed(since, cx.now) >= START_WAIT {
                member.served_outdated_at = None;
            }
        }
    }

    /// Starts each member that can be started. A failure does not hold up the others. A pod that is rejected is retried after a
    /// pause, so that other steps can go ahead.
    pub(crate) async fn start(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        ids: &[ServerId],
        secrets: &ServerSecrets,
    ) -> Result<(), BackendError> {
        let instead = Box::pin(prepare_start(cx, observed)).await?;
        let (instead, mut outcome) = (instead.as_deref(), Ok(()));
        for id in ids {
            let started = self.start_one(cx, observed, *id, secrets, instead).await;
            let tries = self.refused.remove(id).map_or(0, |it| it.tries + 1);
            if let (Err(error), Some(member)) = (&started, observed.members.get(id))
                && error.class() == Class::Refused
            {
                let refused = Refused {
                    tries,
                    words: error.to_string(),
                    template_hash: cx.desired.template(member.role).hash.clone(),
                    retry_at: cx.now + RETRY_FIRST * 2_u32.pow(tries.min(5)),
                };
                self.refused.insert(*id, refused);
            }
            outcome = outcome.and(started);
        }
        outcome
    }

    /// Makes the pod from the manifest `instead`, if there is one.
    async fn start_one(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        id: ServerId,
        secrets: &ServerSecrets,
        instead: Option<&Cluster>,
    ) -> Result<(), BackendError> {
        if let Some(pod) = cx.pod_seen(id) {
            if condition::lacks_room_for_defaults(pod) {
                self.lack_room.insert(id);
            }
            // The pod has ended, or fails with an old template. The next pass creates a new one.
            if observed
                .members
                .get(&id)
                .is_some_and(|it| it.instance == Instance::Failed)
            {
                self.updating.insert(id);
            }
            return delete(cx, id).await;
        }
        let spared = spared(cx, observed, id).filter(|_| !self.updating.contains(&id));
        let spared = instead.or(spared.as_ref());
        let cluster = spared.unwrap_or(cx.cluster);
        write_config(cx, cluster.clone(), observed, id, secrets).await?;
        // Recorded before the start: a member that may have run must never be mistaken for a new one.
        claims::note_started(cx, id).await?;
        let member = observed.members.get(&id);
        let role = member.map_or(Role::Observer, |member| member.role);
        let mut pod = pod::pod(
            &cx.ensemble,
            cluster,
            &desired(cluster),
            cx.settings,
            id,
            role,
        );
        zones::prefer_emptiest(&mut pod, cluster, observed, id);
        if spared.is_some() {
            tracing::warn!(
                "the rollout has stopped: member {id} gets the last template that worked"
            );
            let hash = cx.desired.template(role).hash.clone();
            pod.annotations_mut().insert(names::SPARED.into(), hash);
        }
        match self.create_pod(cx, id, &pod).await {
            Ok(()) => {
                self.lack_room.remove(&id);
                self.updating.remove(&id);
                Ok(())
            }
            Err(error) if error.class == Class::Outdated => check_pod(cx, id, role).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Ends a pod, so that the next one gets the current template.
    pub(crate) async fn restart(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        id: ServerId,
    ) -> Result<(), BackendError> {
        end(cx, observed, id).await?;
        self.updating.insert(id);
        Ok(())
    }

    /// Creates a pod with the default requests, unless its last one had no room for them, or a quota or LimitRange forbids them.
    async fn create_pod(
        &self,
        cx: &EnsembleApi<'_>,
        id: ServerId,
        pod: &Pod,
    ) -> Result<(), ApiError> {
        if let Some(pod) = requests::with_default(pod).map(Box::new) {
            let why = match self.lack_room.contains(&id) {
                true => "no node has room".into(),
                false => match cx.create("pod", &*pod).await {
                    Err(error) if error.class == Class::Refused => error.why,
                    outcome => return outcome.map(drop),
                },
            };
            let name = pod.name_any();
            tracing::warn!("creating pod {name} without the default requests: {why}");
        }
        cx.create("pod", pod).await.map(drop)
    }
}

impl Refused {
    /// Presents a member that is down for this reason as failed.
    fn mark(&self, member: &mut Member, now: Now) {
        let down = matches!(member.instance, Instance::New | Instance::Stopped);
        if !down || member.pod.name.is_some() || now >= self.retry_at {
            return;
        }
        member.instance = Instance::Failed;
        member.template_hash = Some(self.template_hash.clone());
        let trouble = || trouble::trouble(TroubleKind::Scheduling, self.words.clone());
        member.trouble.get_or_insert_with(trouble);
    }
}

/// Checks that a pod that already exists is ours. If it was not found by its labels, someone has removed them, and
/// they are restored.
async fn check_pod(cx: &EnsembleApi<'_>, id: ServerId, role: Role) -> Result<(), BackendError> {
    let name = names::member(&cx.cluster.name, id);
    let pod: Pod = call(format!("reading pod {name}"), cx.api().get(&name)).await?;
    if cx.owns(&pod) {
        return update_pod(cx, &pod, id, role).await;
    }
    Err(BackendError::Refused(format!(
        "pod {name} does not belong to this ensemble; delete it, or give the ensemble another name"
    )))
}

/// The manifest with the last template that worked, if the current one must spread no further.
fn spared(cx: &EnsembleApi<'_>, observed: &Observed, id: ServerId) -> Option<Cluster> {
    stays_behind(cx.desired, observed, id)
        .then(|| templates::last_working(&cx.ensemble, cx.cluster, &cx.seen, observed))?
}

/// Writes the configuration of a running member.
pub(crate) async fn render(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    id: ServerId,
    secrets: &ServerSecrets,
) -> Result<(), BackendError> {
    let cluster = spared(cx, observed, id).unwrap_or_else(|| cx.cluster.clone());
    write_config(cx, cluster, observed, id, secrets).await
}

/// Writes a member's configuration. If it has a pod, the file names nothing that this pod does not mount.
async fn write_config(
    cx: &EnsembleApi<'_>,
    mut cluster: Cluster,
    observed: &Observed,
    id: ServerId,
    secrets: &ServerSecrets,
) -> Result<(), BackendError> {
    if let Some(pod) = cx.pod_seen(id) {
        pod::limit_to_mounts(pod, &mut cluster.tls);
        cluster.sasl.take_if(|_| !sasl::is_mounted(pod));
    }
    let mut config = member_config(
        &cx.ensemble,
        &cluster,
        &desired(&cluster),
        cx.settings,
        observed,
        id,
        &secrets.super_digest,
    );
    let data = config.data.as_mut();
    if let Some(file) = data.and_then(|data| data.get_mut(names::CONFIG_KEY)) {
        *file = earlier::keep_sessions(file, secrets.session.as_deref(), cx.seen.files());
    }
    let name = config.name_any();
    let mut seen = cx.seen.configs.iter();
    if !seen.any(|seen| seen.name_any() == name && cx.owns(&**seen)) {
        cx.check_name::<ConfigMap>(&name).await?;
    }
    cx.apply(&config).await?;
    Ok(())
}

/// Updates the labels, annotations and tolerations of running pods.
pub(crate) async fn update(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let mut outcome = Ok(());
    for (id, member) in &observed.members {
        let pod = cx.pod_seen(*id);
        let pod = pod.filter(|pod| pod.metadata.deletion_timestamp.is_none());
        if let Some(pod) = pod.filter(|pod| cx.owns(*pod)) {
            outcome = outcome.and(update_pod(cx, pod, *id, member.role).await);
        }
    }
    outcome
}

/// Adds the labels, annotations and tolerations that a member's pod lacks.
async fn update_pod(
    cx: &EnsembleApi<'_>,
    pod: &Pod,
    id: ServerId,
    role: Role,
) -> Result<(), BackendError> {
    let own = names::member_labels(&cx.cluster.name, id, role);
    match Given::of(cx.cluster, role).patch(pod, &own) {
        Some(patch) => cx.patch_pod(pod, &patch).await,
        None => Ok(()),
    }
}

/// Checks that no pod was deleted since it was observed. Until this step an older budget was in force,
/// which may have let a drain evict two members. They still serve for a moment, so the leader would accept the change.
pub(crate) async fn check_all_stay(cx: &EnsembleApi<'_>) -> Result<(), ApiError> {
    let what = format!("listing the pods of {}", cx.cluster.name);
    let live: Vec<Pod> = cx.list("pods").await?;
    let stays = |pod: &Pod| {
        let mut live = live.iter();
        live.any(|it| it.uid() == pod.uid() && !condition::is_terminating(it))
    };
    let mut seen = cx.seen.pods.iter();
    match seen.all(|pod| condition::is_terminating(pod) || stays(pod)) {
        true => Ok(()),
        false => Err(ApiError::outdated(what, "one has just been deleted")),
    }
}

pub(crate) async fn delete(cx: &EnsembleApi<'_>, id: ServerId) -> Result<(), BackendError> {
    match pod_to_end(cx, id)? {
        Some(pod) => cx.delete(pod).await,
        None => Ok(()),
    }
}

/// Ends a pod; one that the budget counts is evicted. If a drain evicts another voter at the same moment, the budget
/// allows only one of the two.
async fn end(cx: &EnsembleApi<'_>, observed: &Observed, id: ServerId) -> Result<(), BackendError> {
    if !a_drain_may_take_another(cx.cluster, observed, id) {
        return delete(cx, id).await;
    }
    let Some(pod) = pod_to_end(cx, id)? else {
        return Ok(());
    };
    let name = pod.name_any();
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name },
        "deleteOptions": { "preconditions": exactly(pod) },
    });
    let path = format!("{}/{name}/eviction", cx.api::<Pod>().resource_url());
    let request = http::Request::post(path)
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(eviction.to_string().into_bytes())
        .expect("the parts are well formed");
    let answer = cx.client.request::<Value>(request);
    cx.write(format!("evicting pod {name}"), answer).await?;
    Ok(())
}

/// The member's pod, unless there is none or it is already terminating.
fn pod_to_end<'a>(cx: &'a EnsembleApi<'_>, id: ServerId) -> Result<Option<&'a Pod>, BackendError> {
    let pod = cx.pod_seen(id);
    let Some(pod) = pod.filter(|pod| pod.metadata.deletion_timestamp.is_none()) else {
        return Ok(None);
    };
    if !cx.owns(pod) {
        return Err(BackendError::Refused(format!(
            "pod {} does not belong to this ensemble",
            pod.name_any()
        )));
    }
    Ok(Some(pod))
}

/// Retires a member: its data is kept or deleted by policy, and its configuration is deleted.
pub(crate) async fn retire(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    data: Retention,
) -> Result<(), BackendError> {
    if cx.pod_seen(id).is_some() {
        // The pod has ended, or never ran. The next pass finds it gone.
        return delete(cx, id).await;
    }
    match data {
        Retention::Delete => claims::delete(cx, id).await?,
        Retention::Retain => claims::set_retired(cx, id, Some(names::SCALED_AWAY)).await?,
    }
    let name = names::member_config(&cx.cluster.name, id);
    match cx.metadata::<ConfigMap>(&name).await? {
        Some(config) if cx.owns(&config) => cx.delete(&config).await,
        _ => Ok(()),
    }
}

/// True if the budget would still let a drain evict another voter while this one restarts. The budget counts ready
/// pods, whatever the members say. If one is already away, lacks its vote or cannot write, or if only two are left, it
/// allows no further eviction; then our restart, which was found to be safe, does not need its permission.
fn a_drain_may_take_another(cluster: &Cluster, observed: &Observed, id: ServerId) -> bool {
    let counts = |id: ServerId| {
        let member = observed.members.get(&id);
        member
            .is_some_and(|member| member.pod.ready == Some(true) && !member.is_ready_but_blocked())
            && !observed.lacks_vote(id)
    };
    observed.committed.as_ref().is_some_and(|committed| {
        committed.role(id) == Some(Role::Voter) && committed.voters().all(counts)
    }) && !safety::lacks_third_voter(cluster, observed)
}

/// Longer than the pause after a failed pass.
const RETRY_FIRST: Duration = Duration::from_secs(2);
/// How long a member must be silent before that says anything about it. Single answers may be lost.
const SILENCE: Duration = Duration::from_secs(10);
/// How long the kubelet may take to restart a server in its existing pod.
const START_WAIT: Duration = Duration::from_secs(300);
