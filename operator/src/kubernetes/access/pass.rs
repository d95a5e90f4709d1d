//! One pass over the accesses to one ensemble. It remembers nothing: the grants in the ensemble
//! tell who has been admitted.
//!
//! A cache is never a reason to lock anybody out or to delete data. The access is read live first.

use std::sync::Arc;
use std::time::Duration;

use kube::{Api, ResourceExt};

use super::host::Host;
use super::object::{self, NO_ENSEMBLE, ensemble_of, failed, set_finalizer};
use super::secret::{AccessSecret, cancel_request};
use super::tree;
use crate::contact::close;
use crate::crd::ZooKeeperEnsemble;
use crate::crd::follow::zxid_in;
use crate::crd::sharing::{SubtreeRetention, ZooKeeperAccess, ZooKeeperAccessStatus};
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::ensemble::context::Context;
use crate::kubernetes::ensemble::status::accepted;
use crate::kubernetes::members::Members;
use crate::kubernetes::objects_view::ObjectsView;
use crate::kubernetes::schedule::queue::Key;
use crate::status::Now;
use crate::tenant::{NOT_ALLOWED, NOT_ENFORCED, NotReady, Tenant, identity_kind, quota};
use crate::wanted::desired::desired;
use crate::wanted::valid_spec::ValidSpec;

/// Looks after these accesses, and locks out all others. Returns the time until the next pass, if
/// nothing changes before.
pub async fn pass<M: Members>(
    ctx: &Context<M>,
    key: &Key,
    seen: ObjectsView,
    accesses: &[ZooKeeperAccess],
    now: Now,
) -> Duration {
    let (ensemble, spec) = match read_ensemble(ctx, key).await {
        Ok(Some(found)) => found,
        Ok(None) => return PAUSE_AT_REST,
        Err(why) => return keep_all(ctx, accesses, |_| Err(why.clone()), now).await,
    };
    let cx = EnsembleApi {
        client: &ctx.client,
        fence: &ctx.fence,
        settings: &ctx.settings,
        ensemble: Arc::new(ensemble),
        spec: &spec,
        desired: &desired(&spec),
        seen,
        now,
    };
    let host = Box::pin(Host::open(&cx, ctx)).await;
    let mut pause = pause_at_rest(&spec);
    let locked_out = match &host {
        // The grants are home's.
        _ if is_site(&cx.ensemble) => Ok(()),
        Ok(host) => Box::pin(lock_out_others(host, accesses)).await,
        Err(why) => Err(why.clone()),
    };
    if let Err(why) = locked_out {
        if why.reason != NOT_ENFORCED {
            tracing::warn!(ensemble = %key, "a deleted access may still be admitted: {}", why.message);
        }
        pause = pause.min(PAUSE_WAITING);
    }
    let host_for = |tenant: &Tenant| {
        tenant
            .check_allowed(&spec)
            .and(host.as_ref().map_err(Clone::clone))
    };
    pause = pause.min(keep_all(ctx, accesses, host_for, now).await);
    if let Ok(host) = host {
        close(host.session).await;
    }
    pause
}

/// The ensemble with the manifest in force; `None` if another operator keeps it.
async fn read_ensemble<M>(
    ctx: &Context<M>,
    key: &Key,
) -> Result<Option<(ZooKeeperEnsemble, ValidSpec)>, NotReady> {
    let api: Api<ZooKeeperEnsemble> = Api::namespaced(ctx.client.clone(), &key.namespace);
    let found = call(format!("reading ensemble {key}"), api.get_opt(&key.name)).await;
    let ensemble = found
        .map_err(failed)?
        .filter(|it| it.metadata.deletion_timestamp.is_none());
    let ensemble = ensemble.ok_or_else(|| {
        NotReady::new(
            NO_ENSEMBLE,
            format!("there is no ensemble {key}; create it, or an access that names another"),
        )
    })?;
    let keeper = ensemble.status.as_ref().and_then(|it| it.keeper.as_ref());
    if keeper.is_some_and(|it| Some(&it.operator) != ctx.settings.operator.as_ref()) {
        return Ok(None);
    }
    let Ok(Some(mut spec)) = accepted(&ensemble) else {
        return Err(NotReady::new(
            NO_ENSEMBLE,
            format!("ensemble {key} has no accepted manifest yet; see its status"),
        ));
    };
    if spec.access.is_none() {
        return Err(NotReady::new(
            NOT_ALLOWED,
            format!("ensemble {key} is not shared; its owner must set spec.access"),
        ));
    }
    // Its writes would go to the source, and withdraw the grants of all accesses that only the
    // source's cluster has.
    if ensemble.status.iter().any(|it| it.is_standby()) && !is_site(&ensemble) {
        return Err(NotReady::new(
            NOT_ALLOWED,
            format!("ensemble {key} is a standby; ask its source, or promote it"),
        ));
    }
    spec.tls.resume(ensemble.status.as_ref(), &[]);
    Ok(Some((ensemble, spec)))
}

/// A failure of one access holds up no other.
async fn keep_all<'a, M>(
    ctx: &Context<M>,
    accesses: &[ZooKeeperAccess],
    host_for: impl Fn(&Tenant) -> Result<&'a Host<'a>, NotReady>,
    now: Now,
) -> Duration {
    let mut pause = PAUSE_AT_REST;
    for (access, tenant) in accesses.iter().filter_map(|it| Some((it, tenant_of(it)?))) {
        let outcome = match (&access.metadata.deletion_timestamp, host_for(&tenant)) {
            (Some(_), host) => match Box::pin(finish(ctx, host, &tenant)).await {
                Ok(()) => continue,
                Err(why) => Err(why),
            },
            (None, Ok(host)) if is_site(&host.cx.ensemble) => {
                Box::pin(pass_on(host, access, &tenant)).await
            }
            (None, Ok(host)) => Box::pin(hand_out(ctx, host, access, &tenant)).await,
            (None, Err(why)) => Err(why),
        };
        if outcome.as_ref().is_err_and(|why| !is_final(why)) {
            pause = PAUSE_WAITING;
        }
        if let Err(error) = object::report(ctx, access, outcome, now).await {
            tracing::warn!(access = tenant.user(), %error, "the status is out of date");
            pause = PAUSE_WAITING;
        }
    }
    pause
}

/// The Secret comes last, so that its identity is confined from its first use.
async fn hand_out<M>(
    ctx: &Context<M>,
    host: &Host<'_>,
    access: &ZooKeeperAccess,
    tenant: &Tenant,
) -> Result<ZooKeeperAccessStatus, NotReady> {
    let (cx, spec) = (host.cx, &access.spec);
    let secret = AccessSecret::read(cx, access, tenant).await?;
    let kind = identity_kind(cx.spec, spec.identity.or(secret.kind()))?;
    let identity = Some(tenant.identity(kind));
    match access.status.iter().any(|it| it.identity == identity) {
        true => host.enforcement.check_for_renewal()?,
        false => check_for_new(host, tenant).await?,
    }
    let promised = promised_since(&cx.ensemble, access, &secret);
    if !host
        .run(tree::claim(&host.session, tenant, promised))
        .await?
    {
        let (parent, mark) = (tenant.parent(), tree::MARK);
        let message = format!(
            "{parent} was made by another client; if all below it may belong to this namespace, the ensemble's owner can set its data to {mark:?}"
        );
        return Err(NotReady::new("PathTaken", message));
    }
    set_finalizer(ctx, access, spec.when_deleted == SubtreeRetention::Delete).await?;
    let (files, proof) = secret.wanted(host, tenant, kind).await?;
    let quota = quota(cx.spec, &spec.quota);
    host.run(tree::grant(&host.session, tenant, &proof, quota))
        .await?;
    if let Some(zxid) = promoted_at(&cx.ensemble) {
        host.run(tree::adopt(&host.session, tenant, zxid)).await?;
    }
    secret.write(cx, files).await?;
    Ok(ZooKeeperAccessStatus {
        conditions: Vec::new(),
        path: Some(tenant.path()),
        identity,
        secret_name: Some(secret.name()),
        quota: Some(quota),
        usage: host.run(tree::usage(&host.session, tenant)).await?,
    })
}

/// On a site, an access writes nothing to the ensemble. It gets the identity that its namesake has
/// at home.
async fn pass_on(
    host: &Host<'_>,
    access: &ZooKeeperAccess,
    tenant: &Tenant,
) -> Result<ZooKeeperAccessStatus, NotReady> {
    let secret = AccessSecret::read(host.cx, access, tenant).await?;
    let kind = identity_kind(host.cx.spec, access.spec.identity.or(secret.kind()))?;
    host.enforcement.check_for_new()?;
    let (files, proof) = secret.wanted(host, tenant, kind).await?;
    if !host
        .run(tree::is_granted(&host.session, tenant, &proof))
        .await?
    {
        let message = format!(
            "home has not given {} to this identity; create an access of the same namespace, name and kind of identity there. \
             If it has a password, copy its Secret here, with its labels",
            tenant.path()
        );
        return Err(NotReady::new("NotGrantedAtHome", message));
    }
    secret.write(host.cx, files).await?;
    Ok(ZooKeeperAccessStatus {
        conditions: Vec::new(),
        path: Some(tenant.path()),
        identity: Some(tenant.identity(kind)),
        secret_name: Some(secret.name()),
        quota: None,
        usage: None,
    })
}

fn promoted_at(ensemble: &ZooKeeperEnsemble) -> Option<u64> {
    let record = ensemble.status.as_ref()?.follow.as_ref();
    zxid_in(&record.filter(|it| !it.is_standby())?.zxid)
}

fn is_site(ensemble: &ZooKeeperEnsemble) -> bool {
    ensemble.status.iter().any(|it| it.is_site())
}

/// The time, in ms, since which an application may have used its subtree; `None` if it was never
/// told of it.
///
/// A restore of the access loses its status, but brings the Secret. Anybody can make such a Secret.
/// So it counts only if the ensemble has always allowed the namespace, which would have got the
/// subtree in any case.
fn promised_since(
    ensemble: &ZooKeeperEnsemble,
    access: &ZooKeeperAccess,
    secret: &AccessSecret,
) -> Option<i64> {
    let was_ready = access.status.iter().any(|it| it.path.is_some());
    let is_restored = secret.kind().is_some() && ensemble.metadata.generation == Some(1);
    let created = access
        .creation_timestamp()
        .map_or(0, |it| it.0.as_millisecond());
    (was_ready || is_restored).then_some(created)
}

/// Checks that a new identity would be alone in its subtree.
async fn check_for_new(host: &Host<'_>, tenant: &Tenant) -> Result<(), NotReady> {
    host.enforcement.check_for_new()?;
    let foreign = host.run(tree::foreign_grant(&host.session, tenant)).await?;
    foreign.map_or(Ok(()), |node| {
        let message = format!(
            "{node} could let others into {}; the ensemble's owner must delete that node as the superuser",
            tenant.path()
        );
        Err(NotReady::new("ForeignGrant", message))
    })
}

/// Lets a deleted access go. Its data stays if the ensemble is gone or does not allow it any more.
async fn finish<M>(
    ctx: &Context<M>,
    host: Result<&Host<'_>, NotReady>,
    tenant: &Tenant,
) -> Result<(), NotReady> {
    let live = object::read_live(&ctx.client, tenant)
        .await
        .map_err(failed)?;
    let Some(access) = live.filter(|it| it.metadata.deletion_timestamp.is_some()) else {
        return Ok(());
    };
    match (access.spec.when_deleted, host) {
        (SubtreeRetention::Retain, _) => {}
        (SubtreeRetention::Delete, Ok(host))
            if ensemble_of(&access) != Key::of(&host.cx.ensemble) =>
        {
            return Ok(());
        }
        (SubtreeRetention::Delete, Ok(host)) if is_site(&host.cx.ensemble) => {}
        (SubtreeRetention::Delete, Ok(host)) => {
            host.run(tree::erase(&host.session, tenant)).await?
        }
        (SubtreeRetention::Delete, Err(why)) if is_final(&why) => tracing::warn!(
            access = tenant.user(),
            "its data is not deleted: {}",
            why.message
        ),
        (SubtreeRetention::Delete, Err(why)) => return Err(why),
    }
    set_finalizer(ctx, &access, false).await
}

/// Withdraws each grant whose access is deleted or not allowed. That includes those that a restored
/// backup has brought back, but not those of a former home: their accesses were in its cluster.
async fn lock_out_others(host: &Host<'_>, accesses: &[ZooKeeperAccess]) -> Result<(), NotReady> {
    let (cx, mut outcome) = (host.cx, Ok(()));
    let inherited = promoted_at(&cx.ensemble).unwrap_or_default();
    let stays = |it: &ZooKeeperAccess| {
        it.metadata.deletion_timestamp.is_none() && ensemble_of(it) == Key::of(&cx.ensemble)
    };
    let known: Vec<Tenant> = accesses
        .iter()
        .filter(|it| stays(it))
        .filter_map(tenant_of)
        .collect();
    for tenant in host.run(tree::admitted(&host.session, inherited)).await? {
        let checked = async {
            if tenant.check_allowed(cx.spec).is_ok()
                && (known.contains(&tenant)
                    || object::read_live(cx.client, &tenant)
                        .await
                        .map_err(failed)?
                        .iter()
                        .any(stays))
            {
                return Ok(());
            }
            host.run(tree::withdraw(&host.session, &tenant)).await?;
            tracing::info!(access = tenant.user(), "its grant is withdrawn");
            cancel_request(cx, &tenant).await.map_err(failed)
        };
        if let Err(why) = checked.await {
            tracing::warn!(
                access = tenant.user(),
                "cannot check or withdraw its grant: {}",
                why.message
            );
            outcome = Err(why);
        }
    }
    outcome
}

fn tenant_of(access: &ZooKeeperAccess) -> Option<Tenant> {
    Tenant::new(&access.namespace()?, &access.name_any())
}

/// True if only a change of the ensemble's object can help.
fn is_final(why: &NotReady) -> bool {
    [NO_ENSEMBLE, NOT_ALLOWED].contains(&why.reason)
}

/// Certificates must follow the shared one in time, however short their life is.
fn pause_at_rest(spec: &ValidSpec) -> Duration {
    let tls = &spec.tls;
    (tls.certificate_lifetime.min(tls.client_grace) / 6)
        .clamp(Duration::from_secs(1), PAUSE_AT_REST)
}

/// Secrets and nodes are not watched, so a lost one is noticed after this time.
const PAUSE_AT_REST: Duration = Duration::from_secs(60);
const PAUSE_WAITING: Duration = Duration::from_secs(5);
