//! `observe`, `publish` and `execute` for an ensemble on Kubernetes.
//!
//! The facts behind a step were read live in the same pass. The operator may crash after any
//! request, and each is safe to repeat.

use super::context::{Context, ReconcileCache};
use super::gather::gather;
use super::status::{accepted_text, notices, unobserved, write_status};
use super::{boxed, in_place, pods, stopping};
use crate::backend::{Backend, BackendError, Class, leader_first, removal, rewrite};
use crate::contact::Contact;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::api::events::Notice;
use crate::kubernetes::members::Members;
use crate::kubernetes::objects::names;
use crate::kubernetes::parts::{claims, sasl, secrets};
use crate::kubernetes::recovery;
use crate::membership::{Role, ServerId, with_roles};
use crate::move_leader::MoveError;
use crate::observed::{Instance, Member, Observed};
use crate::plan::rebalance::Round;
use crate::plan::take_over::SeatStep;
use crate::plan::{Cause, Step, written_by};
use crate::reconfigure::{Change, NO_AUTH, ReconfigError};
use crate::resolve::resolve;
use crate::status::with_wrong_manifest;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// One ensemble during one pass.
pub(crate) struct KubernetesBackend<'a, M> {
    pub(crate) ctx: &'a Context<M>,
    pub(crate) cx: EnsembleApi<'a>,
    /// Problems of the manifest, if an older one is still in force.
    pub(crate) problems: Option<&'a str>,
    pub(crate) cache: &'a mut ReconcileCache,
}

impl<M: Members> Backend for KubernetesBackend<'_, M> {
    async fn observe(&mut self, spec: &ValidSpec) -> Result<Observed, BackendError> {
        let cx = &mut self.cx;
        let facts = Box::pin(gather(cx, &self.ctx.members, self.cache)).await?;
        let observed = resolve(spec, &cx.status(), &facts);
        // A slot is granted, not observed: all ensembles compete for it with their plans.
        let turn = self.ctx.turns.of(spec, cx.desired, &observed);
        Ok(Observed { turn, ..observed })
    }

    async fn publish(&mut self, status: &ZooKeeperEnsembleStatus) -> Result<(), BackendError> {
        let cx = &mut self.cx;
        let before = cx.ensemble.status.clone().unwrap_or_default();
        let status = &match self.problems {
            Some(problems) => {
                let generation = cx.ensemble.metadata.generation;
                with_wrong_manifest(status, &before, generation, problems, cx.now)
            }
            None => ZooKeeperEnsembleStatus {
                accepted_spec: Some(accepted_text(cx.spec)),
                ..status.clone()
            },
        };
        let written = write_status(self.ctx, &cx.ensemble, self.cache, status, cx.now).await?;
        if let Some(written) = written {
            cx.ensemble = written;
            for notice in notices(&before, status) {
                self.ctx.events.tell(&cx.ensemble, notice).await;
            }
        }
        self.cache.last_pass.note(status, cx.now);
        Ok(())
    }

    async fn shed(&mut self, round: &Round) -> Result<(), BackendError> {
        let (cx, members) = (&self.cx, &self.ctx.members);
        let password = secrets::super_password(cx).await?;
        let ways = self.cache.certificates.contacts(cx);
        cx.fence.check("moving clients")?;
        let told = operator_reconcile::shed::all(round, &ways, |it, order| {
            members.shed(it, &password, order)
        });
        told.await.map_err(BackendError::Refused)
    }

    async fn execute(
        &mut self,
        _: &ValidSpec,
        _: &Desired,
        observed: &Observed,
        step: &Step,
    ) -> Result<(), BackendError> {
        let restarts = !step.restarts().is_empty();
        for id in step.restarts() {
            boxed(|| self.cache.pods.check_restart(&self.cx, observed, *id)).await?;
        }
        if restarts {
            Box::pin(sasl::update(&self.cx)).await?;
        }
        self.tell_step(observed, step).await;
        self.ctx.crash.before(step.kind());
        // Without optimization, nested futures are large enough to overflow a stack.
        let taken = boxed(|| self.take(observed, step)).await;
        self.cache.failed_steps.note(&self.cx, step, &taken);
        let refused = |error: &BackendError| error.class() == Class::Refused;
        let is_refused = taken.as_ref().is_err_and(refused);
        self.cache.volumes.refused = step.volume_request().filter(|_| is_refused);
        self.cache.certificates.has_failed = matches!(step, Step::Certify(_)) && taken.is_err();
        if restarts {
            // Even after an error the pod may be ending.
            self.cache.password.restart_wait();
        }
        taken?;
        self.ctx.crash.after(step.kind());
        Ok(())
    }
}

impl<M: Members> KubernetesBackend<'_, M> {
    /// Says in the status that the ensemble cannot be observed, if that lasts for more than a
    /// moment. Returns true if it does.
    pub(crate) async fn report(&mut self, error: &BackendError) -> Result<bool, BackendError> {
        let (cx, is_lasting) = (&self.cx, self.cache.failures.is_lasting(error.class()));
        if is_lasting {
            let status = unobserved(&cx.ensemble, cx.spec, error, cx.now);
            write_status(self.ctx, &cx.ensemble, self.cache, &status, cx.now).await?;
        }
        Ok(is_lasting)
    }

    /// Publishes an event for a step, once.
    async fn tell_step(&mut self, observed: &Observed, step: &Step) {
        let cause = Cause::of(self.cx.spec, self.cx.desired, observed, step);
        let words = step.explained(cause.as_ref());
        if self.cache.published_step.as_ref() == Some(&words) {
            return;
        }
        let notice = Notice {
            warns: false,
            reason: step.kind(),
            action: step.kind(),
            note: words.clone(),
            member: step.member(),
        };
        self.ctx.events.tell(&self.cx.ensemble, notice).await;
        self.cache.published_step = Some(words);
    }

    /// Sends the requests of one step.
    async fn take(&mut self, observed: &Observed, step: &Step) -> Result<(), BackendError> {
        let (cx, cache) = (&self.cx, &mut *self.cache);
        match step {
            // The membership itself is already in the status.
            Step::Bootstrap { voters, observers } => boxed(|| found(cx, voters, observers)).await,
            Step::Start { ids } => {
                let secrets =
                    boxed(|| cache.certificates.server_secrets(cx, &mut cache.session)).await?;
                boxed(|| cache.pods.start(cx, observed, ids, &secrets)).await
            }
            Step::Create { ids, role } => {
                // A quota that refuses one claim would refuse the others, too.
                for id in ids {
                    boxed(|| claims::create_volumes(cx, *id, *role)).await?;
                }
                Ok(())
            }
            Step::Return { ids } => for_each(ids, |id| claims::set_retired(cx, id, None)).await,
            Step::Join { version, .. }
            | Step::Promote { version, .. }
            | Step::Rename { version }
            | Step::Seat(SeatStep::Rename(version)) => {
                let address_of = |id| cx.settings.address(cx.spec, id);
                let lines = written_by(step, cx.spec, observed, address_of);
                let change = rewrite(&lines, *version);
                boxed(|| self.reconfigure(observed, &change)).await
            }
            Step::Remove { ids, version } => {
                let change = removal(ids, *version);
                boxed(|| self.reconfigure(observed, &change)).await
            }
            Step::Stop { ids } => {
                boxed(|| self.void_late_promotion(observed, ids)).await?;
                for_each(ids, |id| stopping::delete(cx, id)).await
            }
            Step::Retire { ids, data } => for_each(ids, |id| stopping::retire(cx, id, *data)).await,
            Step::Replace { id, why } => {
                let why = names::retired_value(&why.to_string());
                boxed(|| claims::set_retired(cx, *id, Some(&why))).await
            }
            Step::GrowVolume { id } => boxed(|| claims::grow(cx, *id)).await,
            // Its file is rewritten when it starts. Until then the old file shows that this is
            // still to be done.
            Step::Restart { .. } | Step::RestartObservers { .. } => {
                boxed(|| cache.pods.restart(cx, observed, step.restarts())).await
            }
            Step::MoveLeader { to } => boxed(|| self.move_leader(observed, *to)).await,
            Step::Resize { id } => {
                let secrets =
                    boxed(|| cache.certificates.server_secrets(cx, &mut cache.session)).await?;
                // The file must match the resized pod, even while other members stay behind.
                boxed(|| pods::write_config(cx, cx.spec.clone(), observed, *id, &secrets)).await?;
                boxed(|| in_place::resize(cx, observed, *id)).await
            }
            Step::Certify(step) => boxed(|| cache.certificates.certify(cx, step)).await,
            // The status that was just published is its record.
            Step::Shift(_) | Step::Recover(_) | Step::Enlist { .. } | Step::PromoteStandby => {
                Ok(())
            }
            Step::Seat(step) => boxed(|| cache.take_over.take(cx, &self.ctx.members, step)).await,
            Step::Seed { .. } => boxed(|| recovery::seed(cx, observed)).await,
            Step::WithdrawSeed => boxed(|| recovery::withdraw_seed(cx)).await,
            Step::Render { ids } => {
                let secrets =
                    boxed(|| cache.certificates.server_secrets(cx, &mut cache.session)).await?;
                for id in ids {
                    boxed(|| pods::render(cx, observed, *id, &secrets)).await?;
                }
                Ok(())
            }
        }
    }

    async fn reconfigure(
        &mut self,
        observed: &Observed,
        change: &Change,
    ) -> Result<(), BackendError> {
        let cx = &self.cx;
        self.cache.shared.protect_voters(cx, observed).await?;
        stopping::check_all_stay(cx).await?;
        let password = secrets::super_password(cx).await?;
        let contacts = self.contacts_for_change(leader_first(observed))?;
        match self.as_superuser(&contacts, &password, change).await {
            Err(ReconfigError::Refused(NO_AUTH)) => {
                self.cache.password.note(cx, observed, password);
                if observed.password_overdue {
                    claims::take_back(cx, observed, &change.leaving).await?;
                }
                let secret = names::super_secret(&cx.spec.name);
                Err(BackendError::Refused(format!(
                    "the members reject the password in Secret {secret}, because they were started with another one; \
                     one of them is restarted with it as soon as the others can form a quorum"
                )))
            }
            outcome => {
                // The password may have been accepted even if the answer was lost.
                self.cache.password.restart_wait();
                Ok(outcome?)
            }
        }
    }

    async fn move_leader(&mut self, observed: &Observed, to: ServerId) -> Result<(), BackendError> {
        let password = secrets::super_password(&self.cx).await?;
        let leader = self.contacts_for_change(observed.leader().into_iter())?;
        let outcome = self.ctx.members.move_leader(&leader, &password, to).await;
        if let Err(MoveError::Password) = outcome {
            self.cache.password.note(&self.cx, observed, password);
        }
        Ok(outcome?)
    }

    /// Guards against a promotion that the operator has given up, but that is still on its way to
    /// the leader. Other members leave the membership before they stop, which changes its version.
    /// Those that were to join a single voter follow outside it.
    ///
    /// Removes running members that a single voter could still promote. This changes only the
    /// version of the membership. It fails if their promotion has come first, or if the password
    /// cannot be read. If the only voter refuses the password they are stopped anyway, because it
    /// would have to restart to learn it.
    async fn void_late_promotion(
        &self,
        observed: &Observed,
        ids: &[ServerId],
    ) -> Result<(), BackendError> {
        let committed = observed.committed.as_ref();
        let Some(committed) = committed.filter(|it| it.voters().count() == 1) else {
            return Ok(());
        };
        let may_join = |it: &Member| it.role == Role::Voter && it.instance == Instance::Running;
        let outside = ids.iter().filter(|id| committed.role(**id).is_none());
        let leaving = outside.filter(|id| observed.members.get(id).is_some_and(may_join));
        let change = removal(leaving, committed.version);
        if change.leaving.is_empty() {
            return Ok(());
        }
        let password = secrets::super_password(&self.cx).await?;
        let leader = self.contacts_for_change(observed.leader().into_iter())?;
        match self.as_superuser(&leader, &password, &change).await {
            Err(ReconfigError::Refused(_)) => Ok(()),
            outcome => Ok(outcome?),
        }
    }

    /// Sends a change with this password, and with the one before if the members refuse it.
    async fn as_superuser(
        &self,
        contacts: &[Contact],
        password: &str,
        change: &Change,
    ) -> Result<(), ReconfigError> {
        let members = &self.ctx.members;
        let outcome = members.reconfigure(contacts, password, change).await;
        match (outcome, self.ctx.passwords.before(&self.cx, password)) {
            (Err(ReconfigError::Refused(NO_AUTH)), Some(previous))
                if self.cx.fence.check("changing the membership").is_ok() =>
            {
                members.reconfigure(contacts, &previous, change).await
            }
            (outcome, _) => outcome,
        }
    }

    /// The best way to each of these members, provided that this process may still change the
    /// membership.
    fn contacts_for_change(
        &self,
        ids: impl Iterator<Item = ServerId>,
    ) -> Result<Vec<Contact>, ApiError> {
        let ways = self.cache.certificates.contacts(&self.cx);
        let best = ids.filter_map(|id| ways.get(&id)?.first().cloned());
        self.cx.fence.check("changing the membership")?;
        Ok(best.collect())
    }
}

/// Creates the superuser's password and the first members' claims.
async fn found(
    cx: &EnsembleApi<'_>,
    voters: &[ServerId],
    observers: &[ServerId],
) -> Result<(), BackendError> {
    boxed(|| secrets::super_password(cx)).await?;
    for (id, role) in with_roles(voters, observers) {
        boxed(|| claims::create(cx, id, role, true)).await?;
    }
    Ok(())
}

/// Sends the requests for each member. A failure does not hold up the others.
async fn for_each<F: Future<Output = Result<(), BackendError>>>(
    ids: &[ServerId],
    requests: impl Fn(ServerId) -> F,
) -> Result<(), BackendError> {
    let mut outcome = Ok(());
    for id in ids {
        outcome = outcome.and(boxed(|| requests(*id)).await);
    }
    outcome
}
