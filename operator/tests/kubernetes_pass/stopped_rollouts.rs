//! A wrong template has stopped the rollout. Later the voters lose their leader for a while.

use operator::kubernetes::context::{Context, Memory};
use operator::kubernetes::members::Members;
use operator::observed::query::Report;
use operator::observed::{Answer, State};
use operator::plan::Step;
use operator::reconfigure::{Change, ReconfigError};
use serde_json::{Value, json};

use super::api::ENSEMBLE;
use super::passwords::Denying;
use super::{begin, step, turn};

/// Members that do not reach each other.
struct Looking;

impl Members for Looking {
    async fn ask(&self, _: &str) -> Option<Report> {
        Some(Report {
            id: None,
            answer: Answer {
                state: State::NotServing,
                zxid: 0,
                config_version: None,
                disk_blocked: false,
            },
            membership: None,
        })
    }

    async fn reconfigure(&self, _: &[String], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}

/// The step during the outage, if the new pod of member `first` has this status.
async fn step_without_leader(spec: Value, first: u32, status: Value) -> Option<Step> {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"] = json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}});
    });
    let mut memory = Memory::default();
    step(&api, &ctx, &mut memory).await;
    step(&api, &ctx, &mut memory).await;
    let set_ready = |ready: &str| {
        for id in (1..=4).filter(|id| *id != first) {
            api.edit(&format!("pods/demo-{id}"), |it| {
                let conditions = json!([{"type": "Ready", "status": ready}]);
                it["status"] = json!({"podIP": format!("10.0.0.{id}"), "conditions": conditions});
            });
        }
    };
    set_ready("True");
    api.edit(ENSEMBLE, |it| it["spec"] = spec);
    let pod = format!("pods/demo-{first}");
    api.lose(&pod);
    let led = Context::new(api.client(), Denying, ctx.settings.clone());
    turn(&api, &led, &mut memory).await.unwrap();
    api.edit(&pod, |it| it["status"] = status);
    turn(&api, &led, &mut memory).await.unwrap();

    set_ready("False");
    let apart = Context::new(api.client(), Looking, ctx.settings.clone());
    turn(&api, &apart, &mut memory).await.unwrap().plan.next
}

#[tokio::test]
async fn voters_do_not_get_an_image_that_has_failed_on_an_observer() {
    let spec = json!({"image": "typo:1", "voters": {"replicas": 3}, "observers": {"replicas": 1}});
    let status = json!({"containerStatuses": [{
        "name": "zookeeper", "image": "typo:1", "imageID": "", "ready": false, "restartCount": 0,
        "state": {"waiting": {"reason": "ImagePullBackOff"}},
    }]});
    assert_eq!(step_without_leader(spec, 4, status).await, None);
}

#[tokio::test]
async fn voters_do_not_get_a_template_that_fits_no_node() {
    let voters = json!({"replicas": 3, "resources": {"requests": {"cpu": "500"}}});
    let spec = json!({"voters": voters, "observers": {"replicas": 1}});
    let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable"});
    let status = json!({"conditions": [condition]});
    assert_eq!(step_without_leader(spec, 1, status).await, None);
}
