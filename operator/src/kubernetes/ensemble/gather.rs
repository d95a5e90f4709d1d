//! Gathers the facts about an ensemble: from its objects, its members, and the cache of earlier
//! passes.

use std::collections::BTreeMap;

use super::context::ReconcileCache;
use crate::backend::{BackendError, ask_all, refuse_below_floor};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::members::Members;
use crate::kubernetes::objects::record;
use crate::kubernetes::parts::tasks;
use crate::kubernetes::take_over::progress::translate;
use crate::kubernetes::{objects_view, recovery, standby};
use crate::membership::ServerId;
use crate::observed::query::Report;
use crate::observed::source::ask_source;
use crate::observed::{Member, Observed};
use crate::resolve::{Facts, resolve};

pub(super) async fn gather(
    cx: &mut EnsembleApi<'_>,
    members: &impl Members,
    cache: &mut ReconcileCache,
) -> Result<Facts, BackendError> {
    record::add_as_claims(&cx.seen.configs, &mut cx.seen.claims);
    cache.pods.note_beginnings(&mut cx.seen, cx.now);
    cx.seen.volumes = cache.volumes.read(cx).await;
    Box::pin(cache.certificates.read(cx)).await?;
    let contacts = cache.certificates.contacts(cx);
    let asked = ask_all(&contacts, |it| members.ask(it));
    let (mut reports, shipper) = futures::join!(asked, tasks::ask_shipper(cx, members));
    let silent = contacts.into_keys().filter(|id| !reports.contains_key(id));
    cache.pods.note_silent(silent, cx.now);
    let has_old_names = translate(cx.spec, cx.settings, &mut reports);
    let mut found = find(cx, cache, &reports)?;
    refuse_below_floor(&found)?;
    found.sites = Box::pin(cache.site_secrets.way(cx)).await?;
    let file = |id: &ServerId| Some((*id, cx.seen.file(&cx.spec.name, *id)?.clone()));
    let old_set = cache.take_over.gather(cx, members, &found, has_old_names);
    let mut facts = Facts {
        now: cx.now,
        old_set: Box::pin(old_set).await?,
        files: found.members.keys().filter_map(file).collect(),
        lack_secret: cache.certificates.lacking_secret(cx, &found),
        marks: standby::marks(cx, &found),
        found,
        ..Facts::default()
    };
    let known = resolve(cx.spec, &cx.status(), &facts);
    facts.source = ask_source(cx.spec, &known, async |it| members.ask(&it).await).await;
    facts.disks = recovery::disks(cx, members, &known).await;
    facts.seed = Box::pin(recovery::seed_state(cx, &known, &mut cache.seed_keys)).await;
    facts.backup = Box::pin(cache.shipper.state(cx, &known, shipper)).await;
    reports.retain(|id, _| known.members.get(id).and_then(Member::state).is_some());
    let loaded = reports.into_iter().map(|(id, it)| (id, it.certificates));
    facts.certificates = cache.certificates.review(cx, &known, &loaded.collect());
    Ok(facts)
}

/// Combines the objects and the answers with what earlier passes have found.
fn find(
    cx: &EnsembleApi<'_>,
    cache: &mut ReconcileCache,
    reports: &BTreeMap<ServerId, Report>,
) -> Result<Observed, BackendError> {
    let (ensemble, spec, seen) = (&cx.ensemble, cx.spec, &cx.seen);
    let found = objects_view::observed(
        ensemble,
        spec,
        cx.desired,
        cx.settings,
        seen,
        reports,
        cx.now,
    );
    let found = found.map_err(|error| BackendError::Contradiction(error.to_string()))?;
    let mut members = found.members;
    cache.pods.recall(cx, &mut members);
    for (id, member) in &mut members {
        member.old_password = cache.password.is_rejected_by(member);
        let is_unproved = |name: &mut String| cache.certificates.lacks_name(cx, *id, name);
        member.address.client_host.take_if(is_unproved);
    }
    Ok(Observed {
        members,
        password_overdue: cache.password.is_overdue(cx.now),
        volume_refused: cache.volumes.refused,
        failed_steps: cache.failed_steps.recent(cx),
        unwatched: cache.last_pass.is_broken(cx.now),
        ..found
    })
}
