//! A wrong template has stopped the rollout. Later the voters lose their leader for a while.

use k8s_openapi::jiff::Timestamp;
use operator::contact::Contact;
use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::members::Members;
use operator::kubernetes::pass::pass;
use operator::membership::ServerId;
use operator::observed::query::Report;
use operator::observed::{Answer, State};
use operator::plan::Step;
use operator::reconfigure::{Change, ReconfigError};
use serde_json::{Value, json};

use super::passwords::Denying;
use super::{Api, ENSEMBLE, begin, one_pass, step};

/// Members that do not reach each other.
struct Looking;

impl Members for Looking {
    async fn ask(&self, _: &Contact) -> Option<Report> {
        Some(Report {
            id: None,
            certificates: Vec::new(),
            answer: Answer {
                state: State::NotServing,
                zxid: 0,
                config_version: None,
                ..Answer::default()
            },
            membership: None,
        })
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}

/// The step during the outage, if the new pod of member `first` has this status.
async fn step_without_leader(spec: Value, first: u32, status: Value) -> Option<Step> {
    step_after(spec, first, status, |_, _| {}).await
}

/// The same, if something else changes as the outage begins.
async fn step_after(
    spec: Value,
    first: u32,
    status: Value,
    change: impl FnOnce(&Api, &mut ReconcileCache),
) -> Option<Step> {
    let (api, led, mut memory) = rollout(spec, first, status).await;
    set_others_ready(&api, first, "False");
    change(&api, &mut memory);
    let apart = Context::new(api.client(), Looking, led.settings.clone());
    one_pass(&api, &apart, &mut memory).await.unwrap().plan.next
}

/// An ensemble with a leader, in which only member `first` has the new template.
async fn rollout(
    spec: Value,
    first: u32,
    status: Value,
) -> (Api, Context<Denying>, ReconcileCache) {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"] =
            json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}, "tls": super::plain()});
    });
    let mut memory = ReconcileCache::default();
    step(&api, &ctx, &mut memory).await;
    step(&api, &ctx, &mut memory).await;
    set_others_ready(&api, first, "True");
    api.edit(ENSEMBLE, |it| {
        it["spec"] = spec;
        it["spec"]["tls"] = super::plain();
    });
    let pod = format!("pods/demo-{first}");
    api.lose(&pod);
    let led = Context::new(api.client(), Denying, ctx.settings.clone());
    one_pass(&api, &led, &mut memory).await.unwrap();
    api.edit(&pod, |it| it["status"] = status);
    one_pass(&api, &led, &mut memory).await.unwrap();
    (api, led, memory)
}

fn set_others_ready(api: &Api, first: u32, ready: &str) {
    for id in (1..=4).filter(|id| *id != first) {
        api.edit(&format!("pods/demo-{id}"), |it| {
            let conditions = json!([{"type": "Ready", "status": ready}]);
            it["status"] = json!({"podIP": format!("10.0.0.{id}"), "conditions": conditions});
        });
    }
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

fn with_cpu(cpu: &str) -> Value {
    let voters = json!({"replicas": 3, "resources": {"requests": {"cpu": cpu}}});
    json!({"voters": voters, "observers": {"replicas": 1}})
}

fn unschedulable() -> Value {
    json!({"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]})
}

fn crash(api: &Api, id: u32, restarts: i32) {
    api.edit(&format!("pods/demo-{id}"), |it| {
        it["status"] = json!({"containerStatuses": [{
            "name": "zookeeper", "image": "node:1", "imageID": "", "ready": false, "restartCount": restarts,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        }]});
    });
}

#[tokio::test]
async fn voters_do_not_get_a_template_that_runs_but_never_joins() {
    let spec = with_cpu("1m");
    let status = json!({"podIP": "10.0.1.1"});
    assert_eq!(
        step_without_leader(spec.clone(), 1, status.clone()).await,
        None
    );
    assert_eq!(
        step_after(spec, 1, status, |api, _| crash(api, 2, 1)).await,
        None
    );
}

/// The partition that separates the voters also costs the operator its lease.
#[tokio::test]
async fn the_next_operator_does_not_go_on_with_the_rollout() {
    let next = step_after(with_cpu("500"), 1, unschedulable(), |_, memory| {
        *memory = ReconcileCache::default()
    });
    assert_eq!(next.await, None);
}

/// The observer's template has not changed, so its trouble says nothing about that of the voters.
#[tokio::test]
async fn voters_that_keep_crashing_get_their_template_though_an_observer_is_down() {
    let next = step_after(with_cpu("2"), 4, unschedulable(), |api, _| {
        (1..=3).for_each(|id| crash(api, id, 9))
    });
    let ids = (1..=3).map(ServerId).collect();
    assert_eq!(next.await, Some(Step::Start { ids }));
}

/// The template has never changed. After a power failure the pods wait for ConfigMaps that were
/// deleted.
#[tokio::test]
async fn pods_that_wait_for_their_files_are_no_stopped_rollout() {
    let spec = json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}});
    let next = step_after(spec, 4, json!({}), |api, _| {
        for id in 1..=3 {
            api.lose(&format!("configmaps/demo-{id}.zoo.cfg"));
            api.edit(&format!("pods/demo-{id}"), |it| it["status"] = json!({}));
        }
    });
    assert_eq!(next.await, Some(Step::Restart { id: ServerId(1) }));
}

#[tokio::test]
async fn a_template_that_is_written_during_the_outage_reaches_the_voters() {
    let next = step_after(with_cpu("2"), 4, unschedulable(), |api, _| {
        api.edit(ENSEMBLE, |it| {
            it["spec"] = with_cpu("3");
            it["spec"]["tls"] = super::plain();
        });
    });
    assert_eq!(next.await, Some(Step::Restart { id: ServerId(1) }));
}

/// The manifest is right, and the image or Secret of the old pods is gone. The power fails during
/// the rollout.
#[tokio::test]
async fn pods_that_cannot_start_any_more_get_the_template() {
    let ids = vec![ServerId(2), ServerId(3)];
    for (reason, fix) in [
        ("ImagePullBackOff", Step::Start { ids }),
        ("ContainerCreating", Step::Restart { id: ServerId(2) }),
    ] {
        let spec = with_cpu("2");
        let (api, led, mut memory) = rollout(spec, 1, json!({"podIP": "10.0.1.1"})).await;
        set_others_ready(&api, 1, "False");
        for id in 2..=3 {
            crash(&api, id, 0);
            api.edit(&format!("pods/demo-{id}"), |it| {
                it["status"]["containerStatuses"][0]["state"]["waiting"]["reason"] = json!(reason);
            });
        }
        let ctx = Context::new(api.client(), Looking, led.settings.clone());
        assert_eq!(
            one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next,
            None
        );
        let later = Timestamp::from_second(1_003_600).unwrap();
        let outcome = pass(&ctx, api.ensemble(), api.view(), &mut memory, later).await;
        assert_eq!(outcome.unwrap().plan.next, Some(fix));
    }
}

/// Voters with a leader, of which member 2 cannot write.
struct OneDiskFull;

impl Members for OneDiskFull {
    async fn ask(&self, contact: &Contact) -> Option<Report> {
        let mut report = Denying.ask(contact).await?;
        report.answer.disk_blocked = report.id == Some(ServerId(2));
        Some(report)
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}

/// In its pod member 1 is back within seconds. Writes wait for it, now or after the next fault.
#[tokio::test]
async fn a_crash_does_not_spread_a_wrong_template_while_there_is_a_leader() {
    let mut spec = with_cpu("500");
    spec["observers"]["resources"] = spec["voters"]["resources"].clone();
    let (api, led, mut memory) = rollout(spec, 4, unschedulable()).await;
    crash(&api, 1, 1);
    let full = Context::new(api.client(), OneDiskFull, led.settings.clone());
    assert_eq!(
        one_pass(&api, &full, &mut memory).await.unwrap().plan.next,
        None
    );
    assert_eq!(
        one_pass(&api, &led, &mut memory).await.unwrap().plan.next,
        None
    );
}

/// The server has read its file long ago, and votes as soon as the partition ends.
#[tokio::test]
async fn a_voter_that_runs_does_not_get_the_template_because_its_file_is_lost() {
    let next = step_after(with_cpu("500"), 1, unschedulable(), |api, _| {
        api.lose("configmaps/demo-2.zoo.cfg");
    });
    assert_eq!(next.await, None);
}
