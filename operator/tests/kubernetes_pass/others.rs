//! Objects of other owners whose names are in the way.

use operator::kubernetes::context::{Context, ReconcileCache};
use serde_json::json;

use super::{Api, Silent, begin, one_pass};

#[tokio::test]
async fn an_object_of_somebody_else_is_not_taken_over() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    let theirs =
        json!({"kind": "Service", "metadata": {"name": "demo-client", "labels": {"app": "shop"}}});
    api.put("services/demo-client", theirs);
    // The status of the next pass reports the error with a shared object.
    for _ in 0..2 {
        one_pass(&api, &ctx, &mut memory).await.unwrap();
    }
    let requests = api.take_requests();
    assert!(
        requests.contains(&"patch services/demo-headless".into()),
        "its other objects are made: {requests:?}"
    );
    assert!(!requests.contains(&"patch services/demo-client".into()));
    assert_eq!(
        api.status().plan.last_error.as_deref(),
        Some(
            "Service demo-client does not belong to this ensemble; delete or rename it, or give the ensemble another name"
        )
    );
}

/// The error that the status reports after three passes.
async fn trouble(api: &Api, ctx: &Context<Silent>) -> Option<String> {
    let mut memory = ReconcileCache::default();
    for _ in 0..3 {
        one_pass(api, ctx, &mut memory).await.unwrap();
    }
    api.status().plan.last_error
}

#[tokio::test]
async fn a_secret_of_somebody_else_is_not_used() {
    let (api, ctx) = begin();
    let theirs = json!({
        "kind": "Secret", "metadata": {"name": "demo-super", "labels": {"app": "shop"}}, "data": {"password": "aHVudGVyMg=="},
    });
    api.put("secrets/demo-super", theirs.clone());
    let words = trouble(&api, &ctx).await.unwrap();
    assert!(
        words.starts_with("Secret demo-super does not belong to this ensemble"),
        "{words}"
    );
    assert!(!api.was_sent("create pods"));
    // A Secret that an earlier ensemble of this name has left behind is used.
    let mut left = theirs;
    left["metadata"]["labels"] = json!({"zookeeper.ensemble.dev/ensemble": "demo"});
    api.put("secrets/demo-super", left);
    assert_eq!(trouble(&api, &ctx).await, None);
}

#[tokio::test]
async fn a_config_map_with_the_name_of_a_member_stays_its_owners() {
    let (api, ctx) = begin();
    let theirs =
        |name: &str| json!({"kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "b"}});
    // Another ensemble may have that name, and its applications read this ConfigMap.
    api.put("configmaps/demo-1", theirs("demo-1"));
    assert_eq!(trouble(&api, &ctx).await, None);
    let requests = api.take_requests();
    assert!(requests.contains(&"create pods".into()), "{requests:?}");
    assert!(!requests.contains(&"patch configmaps/demo-1".into()));

    let (api, ctx) = begin();
    api.put("configmaps/demo-1.zoo.cfg", theirs("demo-1.zoo.cfg"));
    let words = trouble(&api, &ctx).await.unwrap();
    assert!(
        words.starts_with("ConfigMap demo-1.zoo.cfg does not belong"),
        "{words}"
    );
    assert!(!api.was_sent("patch configmaps/demo-1.zoo.cfg"));
}
