//! A new member gets the claim of its data, but not that of its log.

use operator::kubernetes::context::{Context, ReconcileCache};
use serde_json::json;

use super::host_names::Alone;
use super::{ENSEMBLE, begin, one_pass, step};

#[tokio::test]
async fn a_lone_claim_of_a_voter_does_not_keep_observers_from_joining() {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["voters"]["storage"] = json!({"log": {"size": "1Gi"}});
    });
    let mut memory = ReconcileCache::default();
    for _ in 0..2 {
        step(&api, &ctx, &mut memory).await;
    }
    api.edit("pods/demo-1", |it| {
        it["status"] = json!({"podIP": "10.0.0.1"})
    });
    api.edit(ENSEMBLE, |it| it["spec"]["voters"]["replicas"] = json!(3));
    let ctx = Context::new(api.client(), Alone::default(), ctx.settings);
    while api.view().seen.claims.len() == 2 {
        let outcome = one_pass(&api, &ctx, &mut memory).await.unwrap();
        outcome.done.unwrap().unwrap();
    }
    // A quota has refused the second claim. So the manifest asks for an observer instead, which
    // needs only one.
    api.lose("persistentvolumeclaims/log-demo-2");
    api.edit(ENSEMBLE, |it| {
        it["spec"]["voters"]["replicas"] = json!(1);
        it["spec"]["observers"] = json!({"replicas": 1});
    });
    let data = "persistentvolumeclaims/data-demo-2";
    for _ in 0..5 {
        one_pass(&api, &ctx, &mut memory).await.unwrap();
        // No controller removes the finalizer of a deleted claim.
        if api.was_sent(&format!("delete {data}")) {
            api.lose(data);
        }
    }
    let status = api.status();
    assert_eq!(status.members.len(), 2, "{}", status.plan.summary);
}

/// Observer 2 has just left, and somebody has changed a label to set its data aside. The claim is
/// still read by its name, because the status lists the member.
#[tokio::test]
async fn a_claim_with_data_is_not_taken_for_an_unfinished_pair() {
    let (api, ctx) = begin();
    for _ in 0..2 {
        step(&api, &ctx, &mut ReconcileCache::default()).await;
    }
    api.edit("pods/demo-1", |it| {
        it["status"] = json!({"podIP": "10.0.0.1"})
    });
    let ctx = Context::new(api.client(), Alone::default(), ctx.settings);
    for _ in 0..3 {
        one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
    }
    let mut claim = api.object("persistentvolumeclaims/data-demo-1");
    for (key, value) in [("ensemble", "saved"), ("role", "observer"), ("id", "2")] {
        claim["metadata"]["labels"][format!("zookeeper.ensemble.dev/{key}")] = json!(value);
    }
    let data = "persistentvolumeclaims/data-demo-2";
    api.put(data, claim);
    api.edit(ENSEMBLE, |it| {
        it["status"]["membership"]["observers"] = json!([2]);
        it["spec"]["storage"] = json!({"whenScaledDown": "Retain"});
        it["spec"]["voters"]["replicas"] = json!(3);
    });
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default()).await;
    assert!(!api.was_sent(&format!("delete {data}")));
    let words = outcome.unwrap_err().to_string();
    assert!(words.contains("ensemble=demo; restore it"), "{words}");
}
