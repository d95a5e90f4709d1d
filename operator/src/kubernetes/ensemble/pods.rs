//! The requests for the members' pods and their `zoo.cfg`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt;

use super::stopping::{delete, end};
use super::{admission, resource_quota};
use crate::advice::Advice;
use crate::backend::{BackendError, Class};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::given::Given;
use crate::kubernetes::objects::{member_config, names, pod, requests, sasl, zones};
use crate::kubernetes::objects_view::quota::Quota;
use crate::kubernetes::objects_view::{ObjectsView, condition, health, templates};
use crate::kubernetes::parts::claims;
use crate::kubernetes::parts::sasl::prepare_start;
use crate::kubernetes::parts::secrets::ServerSecrets;
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed, TroubleKind};
use crate::plan::{is_untried, stays_behind};
use crate::status::Now;
use crate::wanted::accepted;
use crate::wanted::desired::desired;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::working::Working;

/// The memory of an ensemble's pods.
#[derive(Debug, Default)]
pub(crate) struct Pods {
    /// Members whose pods the API server has rejected.
    refused: BTreeMap<ServerId, Refused>,
    /// The last refusal that made a member fall back to the last template that worked.
    fell_back: Option<Refused>,
    /// Members whose last pod found no room with the default requests.
    lack_room: BTreeSet<ServerId>,
    /// Members whose pods the operator has ended to give them the current template, which may be
    /// the fix.
    updating: BTreeSet<ServerId>,
    /// When lost nodes, pods without a node and running servers were first seen, see
    /// [`ObjectsView::first_seen`].
    first_seen: BTreeMap<Now, Now>,
    /// Since when members have not answered.
    silent: BTreeMap<ServerId, Now>,
    /// Since when the servers of these members have not run, though their nodes are reachable.
    unstarted: BTreeMap<ServerId, Now>,
}

/// The API server has rejected a member's pod, because of a quota or a setting. An immediate retry
/// would fail too, so other steps come first; one of them may even help.
#[derive(Clone, Debug)]
struct Refused {
    /// Number of earlier rejections in a row.
    tries: u32,
    /// The API server's message.
    words: String,
    /// The template that the pod was made from.
    template_hash: String,
    /// True if it is a voter's, and fits into the quota once observers have given way.
    displaces: bool,
    /// When to try again.
    retry_at: Now,
}

impl Pods {
    /// Tells `seen` since when its conditions have lasted.
    pub(crate) fn note_beginnings(&mut self, seen: &mut ObjectsView, now: Now) {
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
            // Forget that the pod has served. Its image or a Secret may be gone, and the kubelet
            // counts no crashes then.
            if health::elapsed(since, cx.now) >= START_WAIT {
                member.served_outdated_at = None;
                member.pod.is_overdue = true;
            }
        }
    }

    /// Starts each member that can be started. A failure does not hold up the others. A pod that is
    /// rejected is retried after a pause, so that other steps can go ahead.
    pub(crate) async fn start(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        ids: &[ServerId],
        secrets: &ServerSecrets,
    ) -> Result<(), BackendError> {
        let instead = Box::pin(prepare_start(cx, observed)).await?;
        let (instead, mut outcome) = (instead.as_deref(), Ok(()));
        let mut created = Vec::new();
        // If a quota has room for only some, voters get it.
        let is_voter = |id: &ServerId| {
            observed.votes(*id)
                || observed
                    .members
                    .get(id)
                    .is_some_and(|it| it.role == Role::Voter)
        };
        let mut ids = ids.to_vec();
        ids.sort_by_key(|id| (!observed.votes(*id), !is_voter(id)));
        for id in &ids {
            let goes_first = |(voter, _): &(ServerId, _)| {
                !observed.votes(*id) && (observed.votes(*voter) || !is_voter(id))
            };
            let first = self.crowded_out(observed).find(goes_first);
            let mut started = match first.map(|(voter, _)| voter) {
                Some(voter) => Err(BackendError::Refused(format!(
                    "member {id} waits until the quota has room for member {voter}, which votes"
                ))),
                None => {
                    Box::pin(self.start_or_fall_back(cx, observed, *id, secrets, instead)).await
                }
            };
            let tries = self.refused.remove(id).map_or(0, |it| it.tries + 1);
            if let (Err(error), Some(member)) = (&started, observed.members.get(id))
                && error.class() == Class::Refused
            {
                let mut refused = Refused {
                    tries,
                    words: error.to_string(),
                    template_hash: cx.desired.template(member.role).hash.clone(),
                    displaces: false,
                    retry_at: cx.now + RETRY_FIRST * 2_u32.pow(tries.min(5)),
                };
                if is_voter(id) {
                    started = Box::pin(refused.make_room(cx, observed, *id))
                        .await
                        .and(started);
                }
                self.refused.insert(*id, refused);
            }
            if started.is_ok() && cx.pod_seen(*id).is_none() {
                created.push(*id);
            }
            outcome = outcome.and(started);
        }
        self.updating.retain(|id| {
            !created.contains(id) && observed.members.get(id).is_some_and(|it| !it.retired)
        });
        outcome
    }

    /// A voter whose pod exceeds a quota although observers give way, with the refusal.
    pub(crate) fn voter_without_room(&self, observed: &Observed) -> Option<(ServerId, &str)> {
        let (id, refused) = self.crowded_out(observed).find(|(_, it)| !it.displaces)?;
        Some((id, &refused.words))
    }

    /// The voters whose pods exceed a quota. A future voter counts only if observers make its room,
    /// since they would otherwise wait for nothing.
    fn crowded_out(&self, observed: &Observed) -> impl Iterator<Item = (ServerId, &Refused)> {
        let waits = |it: &Member| it.pod.name.is_none() && it.keeps_data();
        let all = self.refused.iter().map(|(id, it)| (*id, it));
        all.filter(move |(id, it)| {
            (observed.votes(*id) || it.displaces)
                && observed.members.get(id).is_some_and(waits)
                && Quota::exceeded(&it.words).is_some()
        })
    }

    /// If the current template keeps being refused, takes the last that worked. The first refusals
    /// say little, because a quota counts the old pod for a moment after its end.
    async fn start_or_fall_back(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        id: ServerId,
        secrets: &ServerSecrets,
        instead: Option<&ValidSpec>,
    ) -> Result<(), BackendError> {
        let started = Box::pin(self.start_one(cx, observed, id, secrets, instead)).await;
        let is_refused = started
            .as_ref()
            .is_err_and(|it| it.class() == Class::Refused);
        let lasting = self
            .refused
            .get(&id)
            .filter(|it| is_refused && it.tries > 0)
            .cloned();
        let working = Working::of(cx.ensemble.status.as_ref(), cx.spec)
            .filter(|it| it != cx.spec)
            .map(Box::new);
        let (Some(refused), Some(working)) = (lasting, working) else {
            return started;
        };
        // If both are refused, the manifest's template is the one to explain.
        Box::pin(self.start_one(cx, observed, id, secrets, Some(&working)))
            .await
            .or(started)?;
        self.fell_back = Some(Refused {
            retry_at: cx.now + RETRY_TEMPLATE,
            ..refused
        });
        Ok(())
    }

    /// Checks that a member would come back. One that serves nobody has nothing to lose.
    pub(crate) async fn check_restart(
        &self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        id: ServerId,
    ) -> Result<(), BackendError> {
        let Some(member) = observed.members.get(&id).filter(|it| !it.is_idle()) else {
            return Ok(());
        };
        admission::check_restart(cx, id, member.role).await?;
        // A webhook may let dry runs pass. Then the member would restart and fall back without end.
        let hash = &cx.desired.template(member.role).hash;
        match self
            .fell_back
            .as_ref()
            .filter(|it| it.template_hash == *hash && cx.now < it.retry_at)
        {
            Some(it) => Err(BackendError::Refused(format!(
                "{}; the next attempt is at {:.0}",
                it.words, it.retry_at
            ))),
            None => Ok(()),
        }
    }

    /// Makes the pod from the manifest `instead`, if there is one.
    async fn start_one(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        id: ServerId,
        secrets: &ServerSecrets,
        instead: Option<&ValidSpec>,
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
        let spared = match self.updating.contains(&id) {
            true => None,
            // Another member is about to try the template, and no object shows that yet.
            false if !self.updating.is_empty() && is_untried(cx.desired, observed, id) => {
                templates::last_working(&cx.ensemble, cx.spec, observed)
            }
            false => spared(cx, observed, id),
        };
        let spared = instead.or(spared.as_ref());
        let member = observed.members.get(&id);
        let mut spec = spared
            .unwrap_or(cx.spec)
            .with_log_volume(member.and_then(|it| it.has_log_volume));
        // If such a pod has failed, the former nodes may be gone.
        if member.is_some_and(Member::is_outgoing) && !self.updating.contains(&id) {
            spec = Working::on_former_nodes(cx.ensemble.status.as_ref(), spec);
        }
        let spec = &spec;
        write_config(cx, spec.clone(), observed, id, secrets).await?;
        // Recorded before the start: a member that may have run must never be mistaken for a new
        // one.
        claims::note_started(cx, spec, id).await?;
        let role = member.map_or(Role::Observer, |member| member.role);
        let mut pod = pod::pod(&cx.ensemble, spec, &desired(spec), cx.settings, id, role);
        zones::prefer_emptiest(&mut pod, spec, observed, id);
        zones::ignore_outgoing(&mut pod, observed, id);
        if spared.is_some() {
            tracing::warn!(
                "the rollout has stopped: member {id} gets the last template that worked"
            );
        }
        let hash = cx.desired.template(role).hash.clone();
        if spared.is_some() || pod.annotations().get(names::TEMPLATE_HASH) != Some(&hash) {
            pod.annotations_mut().insert(names::SPARED.into(), hash);
        }
        match self.create_pod(cx, id, &pod).await {
            Ok(()) => {
                self.lack_room.remove(&id);

                Ok(())
            }
            Err(error) if error.class == Class::Outdated => check_pod(cx, id, role).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Ends pods, so that the next ones get the current template.
    pub(crate) async fn restart(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        ids: &[ServerId],
    ) -> Result<(), BackendError> {
        for id in ids {
            end(cx, observed, *id).await?;
            self.updating.insert(*id);
        }
        Ok(())
    }

    /// Creates a pod with the default requests, unless its last one had no room for them, or a
    /// quota or LimitRange forbids them.
    async fn create_pod(
        &self,
        cx: &EnsembleApi<'_>,
        id: ServerId,
        pod: &Pod,
    ) -> Result<(), ApiError> {
        let mut beyond_quota = None;
        if let Some(pod) = requests::with_default(pod).map(Box::new) {
            let why = match self.lack_room.contains(&id) {
                true => "no node has room".into(),
                false => match cx.create("pod", &*pod).await {
                    Err(error) if error.class == Class::Refused => {
                        let why = error.why.clone();
                        beyond_quota = Quota::exceeded(&why).map(|_| error);
                        why
                    }
                    outcome => return outcome.map(drop),
                },
            };
            let name = pod.name_any();
            tracing::warn!("creating pod {name} without the default requests: {why}");
        }
        let created = cx.create("pod", pod).await.map(drop);
        // A quota of requests refuses every pod without them, but what lacks is room.
        created.map_err(|it| {
            beyond_quota
                .filter(|_| it.why.contains("must specify"))
                .unwrap_or(it)
        })
    }
}

impl Refused {
    /// Deletes the pods of observers that have a voter's room. Not at the first refusal, because a
    /// quota counts the voter's old pod for a moment after its end.
    async fn make_room(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        voter: ServerId,
    ) -> Result<(), BackendError> {
        let Some(ids) = resource_quota::observers_in_the_way(cx, observed, &self.words).await?
        else {
            return Ok(());
        };
        // The longer the room stays free, the likelier another application takes it.
        (self.displaces, self.retry_at) = (true, cx.now + RETRY_FIRST);
        for id in ids.into_iter().filter(|_| self.tries > 0) {
            tracing::warn!(
                "member {id} gives way to member {voter}: the quota has no room for both"
            );
            delete(cx, id).await?;
        }
        Ok(())
    }

    /// Presents a member that is down for this reason as failed.
    fn mark(&self, member: &mut Member, now: Now) {
        let down = matches!(member.instance, Instance::New | Instance::Stopped);
        if !down || member.pod.name.is_some() {
            return;
        }
        member.pod.is_overdue = true;
        if now >= self.retry_at {
            return;
        }
        member.instance = Instance::Failed;
        member.template_hash = Some(self.template_hash.clone());
        if member.trouble.is_none() {
            member.set_trouble(TroubleKind::Scheduling, Advice::for_refusal(&self.words));
        }
    }
}

/// Checks that a pod that already exists is ours. If it was not found by its labels, someone has
/// removed them, and they are restored.
async fn check_pod(cx: &EnsembleApi<'_>, id: ServerId, role: Role) -> Result<(), BackendError> {
    let name = names::member(&cx.spec.name, id);
    let pod: Pod = call(format!("reading pod {name}"), cx.api().get(&name)).await?;
    if cx.owns(&pod) {
        return update_pod(cx, &pod, id, role).await;
    }
    Err(BackendError::Refused(format!(
        "pod {name} does not belong to this ensemble; delete it, or give the ensemble another name"
    )))
}

/// The manifest with the last template that worked, if the current one must spread no further.
fn spared(cx: &EnsembleApi<'_>, observed: &Observed, id: ServerId) -> Option<ValidSpec> {
    stays_behind(cx.desired, observed, id)
        .then(|| templates::last_working(&cx.ensemble, cx.spec, observed))?
}

/// Writes the configuration of a running member.
pub(crate) async fn render(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    id: ServerId,
    secrets: &ServerSecrets,
) -> Result<(), BackendError> {
    let spec = spared(cx, observed, id).unwrap_or_else(|| cx.spec.clone());
    write_config(cx, spec, observed, id, secrets).await
}

/// Writes a member's configuration. If it has a pod, the file names nothing that this pod does not
/// mount.
pub(super) async fn write_config(
    cx: &EnsembleApi<'_>,
    mut spec: ValidSpec,
    observed: &Observed,
    id: ServerId,
    secrets: &ServerSecrets,
) -> Result<(), BackendError> {
    if let Some(pod) = cx.pod_seen(id) {
        pod::limit_to_mounts(pod, &mut spec.tls);
        spec.sasl.take_if(|_| !sasl::is_mounted(pod));
    }
    let mut config = member_config(
        &cx.ensemble,
        &spec,
        &desired(&spec),
        cx.settings,
        observed,
        id,
        &secrets.super_digest,
    );
    let data = config.data.as_mut();
    if let Some(file) = data.and_then(|data| data.get_mut(names::CONFIG_KEY)) {
        *file = accepted::keep_sessions(file, secrets.session.as_deref(), cx.seen.files());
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
    let mut own = names::member_labels(&cx.spec.name, id, role);
    own.extend(names::distinctions(u8::MAX));
    match Given::of(cx.spec, role).patch(pod, &own) {
        Some(patch) => cx.patch_pod(pod, &patch).await,
        None => Ok(()),
    }
}

/// Longer than the pause after a failed pass.
const RETRY_FIRST: Duration = Duration::from_secs(2);
/// How long a template is not tried again after a member had to fall back from it.
const RETRY_TEMPLATE: Duration = Duration::from_secs(600);
/// How long a member must be silent before that says anything about it. Single answers may be lost.
const SILENCE: Duration = Duration::from_secs(10);
/// How long the kubelet may take to restart a server in its existing pod.
const START_WAIT: Duration = Duration::from_secs(300);
