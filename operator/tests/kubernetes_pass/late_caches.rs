//! The cache of ensembles lags behind the cache of claims, or the other way round.

use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::pass::pass;
use operator::plan::Step;
use serde_json::json;

use super::host_names::Alone;
use super::{Api, ENSEMBLE, Silent, begin, now, one_pass, step};

/// An ensemble whose data is deleted with it, and whose status no longer changes.
async fn owner_of_its_data() -> (Api, Context<Silent>, ReconcileCache) {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["storage"] = json!({"whenDeleted": "Delete"})
    });
    let mut memory = ReconcileCache::default();
    for _ in 0..4 {
        one_pass(&api, &ctx, &mut memory).await.unwrap();
    }
    assert!(is_owned(&api));
    (api, ctx, memory)
}

fn is_owned(api: &Api) -> bool {
    !api.object(CLAIM)["metadata"]["ownerReferences"][0].is_null()
}

#[tokio::test]
async fn data_that_was_orphaned_is_not_given_back_to_its_deleted_ensemble() {
    let (api, ctx, mut memory) = owner_of_its_data().await;
    let cached = api.ensemble();
    // `kubectl delete --cascade=orphan`. A claim whose owner is gone would be deleted at once.
    api.edit(CLAIM, |it| it["metadata"]["ownerReferences"] = json!([]));
    api.lose(ENSEMBLE);
    pass(&ctx, cached, api.view(), &mut memory, now())
        .await
        .unwrap();
    assert!(!is_owned(&api));
}

#[tokio::test]
async fn data_that_is_to_be_retained_stays_so_though_the_cache_shows_the_spec_before() {
    let (api, ctx, mut memory) = owner_of_its_data().await;
    let cached = api.ensemble();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["storage"]["whenDeleted"] = json!("Retain")
    });
    // Another replica of the operator has applied the change.
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(!is_owned(&api));
    pass(&ctx, cached, api.view(), &mut memory, now())
        .await
        .unwrap();
    assert!(!is_owned(&api));
}

#[tokio::test]
async fn a_new_ensemble_does_not_take_over_data_that_was_deleted_before_it() {
    let (api, ctx) = begin();
    let again = api.object(ENSEMBLE);
    let mut memory = ReconcileCache::default();
    for _ in 0..2 {
        step(&api, &ctx, &mut memory).await;
    }
    let pod = "pods/demo-1";
    api.edit(pod, |it| it["status"] = json!({"podIP": "10.0.0.1"}));
    let cached = api.view().seen.claims;
    // Somebody deletes the ensemble and its claim, and creates it again. The old server has not
    // ended yet.
    for key in [pod, CLAIM] {
        api.edit(key, |it| {
            it["metadata"]["deletionTimestamp"] = json!("1970-01-12T00:00:00Z");
        });
    }
    api.put(ENSEMBLE, again);
    let mut view = api.view();
    view.seen.claims = cached;
    let ctx = Context::new(api.client(), Alone::default(), ctx.settings);
    let _ = pass(&ctx, api.ensemble(), view, &mut memory, now()).await;
    for key in [pod, CLAIM, "secrets/demo-super", "secrets/demo-servers"] {
        api.lose(key);
    }
    let plan = one_pass(&api, &ctx, &mut memory).await.unwrap().plan;
    assert!(matches!(plan.next, Some(Step::Bootstrap { .. })), "{plan}");
}

const CLAIM: &str = "persistentvolumeclaims/data-demo-1";
