//! The volume of a pod that finds no node decides whether its member is written off.

use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::pass::pass;
use serde_json::json;

use super::{Api, ENSEMBLE, Silent, begin, step};

/// An ensemble whose pod has just found no node. The node of its volume is gone.
async fn without_a_node() -> (Api, Context<Silent>, ReconcileCache) {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["repair"] = json!({"afterNodeLost": "60s"})
    });
    let mut memory = ReconcileCache::default();
    for _ in 0..2 {
        step(&api, &ctx, &mut memory).await;
    }
    api.edit("persistentvolumeclaims/data-demo-1", |it| {
        it["spec"]["volumeName"] = json!("pv-1")
    });
    let condition = json!({
        "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    });
    api.edit("pods/demo-1", |it| {
        it["status"] = json!({"phase": "Pending", "conditions": [condition]})
    });
    put_volume_on(&api, "gone");
    assert!(!is_lost(&api, &ctx, &mut memory, 0).await);
    (api, ctx, memory)
}

fn put_volume_on(api: &Api, node: &str) {
    let field = json!({"key": "metadata.name", "operator": "In", "values": [node]});
    let affinity = json!({"required": {"nodeSelectorTerms": [{"matchFields": [field]}]}});
    let volume = json!({"metadata": {"name": "pv-1"}, "spec": {"nodeAffinity": affinity}});
    api.put(VOLUME, volume);
}

/// True if a pass at this minute finds the member lost. The cluster has the node `n1`.
async fn is_lost(
    api: &Api,
    ctx: &Context<Silent>,
    memory: &mut ReconcileCache,
    minute: i64,
) -> bool {
    let now = Timestamp::from_second(1_000_000 + 60 * minute).unwrap();
    let mut view = api.view();
    let node = json!({"metadata": {"name": "n1"}});
    view.seen.nodes = vec![Arc::new(serde_json::from_value(node).unwrap())];
    let outcome = pass(ctx, api.ensemble(), view, memory, now).await.unwrap();
    let trouble = outcome.status.members[0].trouble.clone().unwrap();
    trouble.starts_with("the node that has its volume is lost")
}

#[tokio::test]
async fn a_volume_that_could_not_be_read_is_read_again() {
    let (api, ctx, mut memory) = without_a_node().await;
    api.refuse("get persistentvolumes/pv-1", 403);
    assert!(!is_lost(&api, &ctx, &mut memory, 2).await);
    api.refuse("nothing", 403);
    assert!(is_lost(&api, &ctx, &mut memory, 10).await);
}

#[tokio::test]
async fn a_volume_that_was_moved_to_another_node_is_no_longer_lost() {
    let (api, ctx, mut memory) = without_a_node().await;
    assert!(is_lost(&api, &ctx, &mut memory, 2).await);
    // Somebody has moved the disk to a node that is full at the moment.
    put_volume_on(&api, "n1");
    assert!(!is_lost(&api, &ctx, &mut memory, 10).await);
}

const VOLUME: &str = "/persistentvolumes/pv-1";
