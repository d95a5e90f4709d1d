//! Without a take-over under way, old servers and members never share a Service.

use operator::backend::Class;
use operator::kubernetes::context::ReconcileCache;
use serde_json::json;

use super::accesses::start;
use super::{ENSEMBLE, begin, one_pass};

#[tokio::test]
async fn an_ensemble_with_its_own_data_does_not_count_as_finished_beside_old_servers() {
    let (api, ctx) = begin();
    start(&api, &ctx).await;
    api.put("pods/zk-0", json!({"metadata": {"name": "zk-0"}}));
    api.edit(ENSEMBLE, |it| {
        it["spec"]["aliases"] = json!([{"service": "zk", "hosts": "zk"}]);
        it["spec"]["takeOver"] = json!({"statefulSet": "zk", "finish": true});
    });
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default()).await;
    assert_eq!(outcome.unwrap_err().class(), Class::Contradiction);
    assert!(!api.has("endpointslices/demo.alias.zk"));

    api.lose("pods/zk-0");
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(api.has("endpointslices/demo.alias.zk"));
}

#[tokio::test]
async fn placeholders_stay_as_long_as_their_stateful_set() {
    let (api, ctx) = begin();
    start(&api, &ctx).await;
    let spec = json!({"containers": [], "schedulerName": "never.zookeeper.ensemble.dev"});
    api.put(
        "pods/my-zk-0",
        json!({"metadata": {"name": "my-zk-0"}, "spec": spec}),
    );
    api.put("statefulsets/my-zk", json!({"metadata": {"name": "my-zk"}}));
    let was_deleted = || api.was_sent("delete pods/my-zk-0");
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(outcome.shared.is_none() && !was_deleted(), "{outcome:?}");

    api.lose("statefulsets/my-zk");
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(was_deleted());
}

#[tokio::test]
async fn an_alias_waits_while_its_service_leads_to_other_pods() {
    let (api, ctx) = begin();
    start(&api, &ctx).await;
    let labels = json!({"app": "zk"});
    let spec = json!({"selector": labels, "ports": [{"port": 2181}]});
    api.put(
        "services/zk",
        json!({"metadata": {"name": "zk"}, "spec": spec}),
    );
    api.put(
        "pods/zk-0",
        json!({"metadata": {"name": "zk-0", "labels": labels}}),
    );
    api.edit(ENSEMBLE, |it| {
        it["spec"]["aliases"] = json!([{"service": "zk"}])
    });
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default()).await;
    assert!(
        format!("{outcome:?}").contains("leads to pod zk-0"),
        "{outcome:?}"
    );
    assert!(!api.has("endpointslices/demo.alias.zk"));

    api.lose("pods/zk-0");
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(api.has("endpointslices/demo.alias.zk"));
}
