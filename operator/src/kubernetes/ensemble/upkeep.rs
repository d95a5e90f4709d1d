//! The updates outside the plan. They stop no member, so each pass runs them all after its step,
//! and an error holds up no other.

use futures::future::LocalBoxFuture;

use super::context::{Context, ReconcileCache};
use super::owned::Owned;
use super::password::Passwords;
use super::{in_place, orphans, pods};
use crate::backend::BackendError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::api::events::Notice;
use crate::kubernetes::parts::claims;
use crate::kubernetes::standby;
use crate::observed::Observed;

use self::InPause::{Runs, Waits};
use self::Shown::{AsEvent, InStatus};

#[rustfmt::skip]
const UPDATES: &[(&str, InPause, Shown, Update)] = &[
    ("orphans", Waits, InStatus, |it, _| Box::pin(orphans::adopt(it.cx, it.observed))),
    ("shared objects", Waits, InStatus, |it, cache| Box::pin(cache.shared.update(it.cx, it.observed, it.owned))),
    ("shipper", Waits, AsEvent("BackupFailed", "Ship"), |it, cache| Box::pin(shipper(it, cache))),
    ("passwords", Waits, AsEvent("PasswordsOutdated", "Update"), |it, cache| Box::pin(logins(it, cache))),
    ("session secret", Waits, AsEvent("SessionSecretLost", "Update"), |_, cache| Box::pin(async { cache.session.report_loss() })),
    ("sites' Secrets", Waits, InStatus, |it, cache| Box::pin(cache.site_secrets.update(it.cx, it.observed, (&cache.certificates.store, &mut cache.session)))),
    ("home's Secret", Waits, InStatus, |it, cache| Box::pin(cache.home_secret.deliver(it.cx, &mut cache.session))),
    ("take-over", Waits, InStatus, |it, cache| Box::pin(cache.take_over.tidy(it.cx))),
    ("pods", Waits, InStatus, |it, _| Box::pin(pods::update(it.cx, it.observed))),
    ("labels", Waits, InStatus, |it, cache| Box::pin(cache.labels.update(it.cx))),
    ("live keys", Waits, InStatus, |it, _| Box::pin(in_place::update_live_keys(it.cx, it.observed))),
    ("volume attributes", Waits, InStatus, |it, cache| Box::pin(claims::retry_attributes(it.cx, it.observed, &mut cache.volumes.attributes_tried_at))),
    // Services and aliases follow the pods in a pause, as any Service does.
    ("withdrawals", Runs, InStatus, |it, _| Box::pin(in_place::update_withdrawals(it.cx, it.observed))),
    ("aliases", Runs, InStatus, |it, cache| Box::pin(aliases(it, cache))),
    // If the ensemble is deleted in a pause, its data must be kept or deleted as the manifest says.
    ("claims", Runs, InStatus, |it, _| Box::pin(claims::update(it.cx, it.observed))),
    ("standby", Runs, InStatus, |it, _| Box::pin(standby::update(it.cx, it.observed))),
];

type Update = for<'a> fn(
    &'a Inputs<'a>,
    &'a mut ReconcileCache,
) -> LocalBoxFuture<'a, Result<(), BackendError>>;

#[derive(PartialEq)]
enum InPause {
    Runs,
    Waits,
}

/// Where an error goes.
enum Shown {
    InStatus,
    /// With this reason and action. Such an update returns each error only once.
    AsEvent(&'static str, &'static str),
}

struct Inputs<'a> {
    cx: &'a EnsembleApi<'a>,
    observed: &'a Observed,
    owned: &'a Owned,
    passwords: &'a Passwords,
}

/// Returns the first error that belongs in the status.
pub(super) async fn run<M>(
    ctx: &Context<M>,
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    owned: &Owned,
    cache: &mut ReconcileCache,
) -> Option<BackendError> {
    let inputs = Inputs {
        cx,
        observed,
        owned,
        passwords: &ctx.passwords,
    };
    let mut first = None;
    for (name, in_pause, shown, update) in UPDATES {
        if cx.spec.paused && *in_pause == Waits {
            continue;
        }
        match (update(&inputs, cache).await, shown) {
            (Ok(()), _) => {}
            (Err(error), InStatus) => {
                tracing::debug!(update = name, "{error}");
                first.get_or_insert(error);
            }
            (Err(error), AsEvent(reason, action)) => {
                tracing::warn!(update = name, "{error}");
                ctx.events
                    .tell(
                        &cx.ensemble,
                        Notice::warning(reason, action, error.to_string()),
                    )
                    .await;
            }
        }
    }
    first
}

async fn shipper(it: &Inputs<'_>, cache: &mut ReconcileCache) -> Result<(), BackendError> {
    let voter = cache.pods.voter_without_room(it.observed);
    let error = cache.shipper.update(it.cx, it.observed, voter).await;
    error.map_or(Ok(()), Err)
}

async fn logins(it: &Inputs<'_>, cache: &mut ReconcileCache) -> Result<(), BackendError> {
    let error = cache
        .logins
        .update(it.cx, it.observed, it.passwords, &mut cache.session)
        .await;
    error.map_or(Ok(()), Err)
}

async fn aliases(it: &Inputs<'_>, cache: &mut ReconcileCache) -> Result<(), BackendError> {
    let outcome = cache.aliases.update(it.cx, it.observed).await;
    cache
        .take_over
        .note_aliases(outcome.is_ok().then_some(it.cx.now));
    outcome
}
