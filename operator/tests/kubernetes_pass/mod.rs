//! Single passes against a small API server: which requests are sent, in which order, and what
//! happens when one is rejected.

mod accesses;
mod api;
mod certificates;
mod earlier;
mod host_names;
mod late_caches;
mod log_claims;
mod others;
mod passwords;
mod sasl;
mod specs;
mod stopped_rollouts;
mod take_over;
mod volumes;

use k8s_openapi::jiff::Timestamp;
use operator::backend::{BackendError, Class};
use operator::contact::Contact;
use operator::kubernetes::Settings;
use operator::kubernetes::context::{Context, Memory};
use operator::kubernetes::members::Members;
use operator::kubernetes::pass::{Outcome, pass};
use operator::observed::query::Report;
use operator::reconfigure::{Change, ReconfigError};
use serde_json::json;

use api::{Api, ENSEMBLE};

/// Members that never answer.
struct Silent;

impl Members for Silent {
    async fn ask(&self, _: &Contact) -> Option<Report> {
        None
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}

/// `spec.tls` of these tests. Certificates would only add passes, and the campaign covers them.
fn plain() -> serde_json::Value {
    json!({"servers": "Disabled", "clients": "Disabled"})
}

fn begin() -> (Api, Context<Silent>) {
    let api = Api::default();
    api.put(
        ENSEMBLE,
        json!({
            "apiVersion": "zookeeper.ensemble.dev/v1alpha1",
            "kind": "ZooKeeperEnsemble",
            "metadata": {"name": "demo", "namespace": "ns", "uid": "u-1", "generation": 1},
            "spec": {"voters": {"replicas": 1}, "tls": plain()},
        }),
    );
    let settings = Settings {
        node_image: "node:1".into(),
        zke_image: "zke:1".into(),
        cluster_domain: "cluster.local".into(),
        namespace: Some("zookeeper-operator".into()),
        operator: None,
        cluster_sets_users: false,
        any_pod_overrides: false,
    };
    let ctx = Context::new(api.client(), Silent, settings);
    (api, ctx)
}

async fn one_pass<M: Members>(
    api: &Api,
    ctx: &Context<M>,
    memory: &mut Memory,
) -> Result<Outcome, BackendError> {
    let now = Timestamp::from_second(1_000_000).unwrap();
    pass(ctx, api.ensemble(), api.view(), memory, now).await
}

/// A pass whose step succeeds.
async fn step(api: &Api, ctx: &Context<Silent>, memory: &mut Memory) {
    let outcome = one_pass(api, ctx, memory).await.unwrap();
    outcome.done.unwrap().unwrap();
}

fn events(requests: &[String]) -> usize {
    requests.iter().filter(|it| *it == "POST events").count()
}

#[tokio::test]
async fn a_new_ensemble_is_decided_before_anything_is_made_and_rests_without_a_call() {
    let (api, ctx) = begin();
    let mut memory = Memory::default();
    step(&api, &ctx, &mut memory).await;
    let first = api.take_requests();
    let expected = [
        "GET secrets/demo-servers",
        "GET zookeeperensembles/demo",
        "GET pods",
        "GET persistentvolumeclaims",
        "GET configmaps",
        "PATCH zookeeperensembles/demo/status",
        "POST events",
        "GET secrets/demo-super",
        "POST secrets",
        "POST persistentvolumeclaims",
        "PATCH services/demo-headless",
        "PATCH services/demo-client",
        "PATCH services/demo-observers",
        "PATCH networkpolicies/demo",
    ];
    let shown: Vec<&str> = first.iter().map(String::as_str).collect();
    assert_eq!(shown[..10], expected[..10]);
    assert!(
        expected[10..]
            .iter()
            .all(|request| shown[10..].contains(request)),
        "{shown:?}"
    );
    assert_eq!(api.status().initial.unwrap().voters, [1]);

    step(&api, &ctx, &mut memory).await;
    let second = api.take_requests();
    let at = |request: &str| second.iter().position(|it| it == request).expect(request);
    let (config, started, pod) = (
        at("PATCH configmaps/demo-1.zoo.cfg"),
        at("PATCH persistentvolumeclaims/data-demo-1"),
        at("POST pods"),
    );
    assert!(config < started && started < pod, "{second:?}");
    let file = api.object("configmaps/demo-1.zoo.cfg").to_string();
    assert!(
        !file.contains("Secret=") && !file.contains("Digest="),
        "{file}"
    );
    assert!(
        api.object("pods/demo-1")
            .to_string()
            .contains("demo-servers")
    );

    let waits = one_pass(&api, &ctx, &mut memory).await.unwrap();
    assert!(waits.plan.waiting.is_some(), "{:?}", waits.plan);
    api.take_requests();
    one_pass(&api, &ctx, &mut memory).await.unwrap();
    assert_eq!(
        api.take_requests(),
        Vec::<String>::new(),
        "nothing changes, and nothing is asked"
    );
}

#[tokio::test]
async fn that_an_ensemble_goes_on_with_anothers_data_is_on_record_before_it_does() {
    let (api, ctx) = begin();
    let claim = json!({
        "metadata": {
            "name": "data-demo-1", "namespace": "ns", "uid": "c-1",
            "labels": {
                "zookeeper.ensemble.dev/ensemble": "demo", "zookeeper.ensemble.dev/ensemble-uid": "u-0",
                "zookeeper.ensemble.dev/role": "voter", "zookeeper.ensemble.dev/id": "1",
            },
            "annotations": {
                "zookeeper.ensemble.dev/started": "true", "zookeeper.ensemble.dev/home": "ns/c-1",
            },
        },
        "spec": {"resources": {"requests": {"storage": "10Gi"}}},
    });
    api.put("persistentvolumeclaims/data-demo-1", claim);
    one_pass(&api, &ctx, &mut Memory::default()).await.unwrap();
    let requests = api.take_requests();
    let at = |request: &str| requests.iter().position(|it| it == request).expect(request);
    assert!(at("PATCH zookeeperensembles/demo/status") < at("POST pods"));
    assert_eq!(
        events(&requests),
        2,
        "one for the data and one for the start: {requests:?}"
    );
    assert_eq!(api.status().claims_of.as_deref(), Some("u-0"));
}

#[tokio::test]
async fn a_status_that_somebody_else_wrote_first_stops_the_pass_without_a_word() {
    let (api, ctx) = begin();
    let mut memory = Memory::default();
    api.refuse("PATCH zookeeperensembles/demo/status", 409);
    let error = one_pass(&api, &ctx, &mut memory).await.unwrap_err();
    assert_eq!(error.class(), Class::Outdated);
    let requests = api.take_requests();
    assert!(
        !requests.iter().any(|it| it.starts_with("POST")),
        "{requests:?}"
    );
}

#[tokio::test]
async fn a_refusal_is_told_once_and_stands_in_the_status() {
    let (api, ctx) = begin();
    let mut memory = Memory::default();
    api.refuse("POST persistentvolumeclaims", 403);
    for _ in 0..3 {
        let done = one_pass(&api, &ctx, &mut memory)
            .await
            .unwrap()
            .done
            .unwrap();
        assert_eq!(done.unwrap_err().class(), Class::Refused);
    }
    let requests = api.take_requests();
    assert_eq!(
        events(&requests),
        2,
        "one for the step and one for the refusal: {requests:?}"
    );
    let words = api.status().plan.last_error.unwrap();
    assert_eq!(words, "creating claim data-demo-1: refused with 403");
}

#[tokio::test]
async fn what_cannot_be_read_stands_in_the_status() {
    let (api, ctx) = begin();
    let mut memory = Memory::default();
    api.refuse("GET persistentvolumeclaims", 403);
    for _ in 0..3 {
        // The error itself is tested elsewhere.
        let _ = one_pass(&api, &ctx, &mut memory).await;
    }
    let status = api.ensemble().status.clone().unwrap_or_default();
    let mut conditions = status.conditions.iter();
    let stalled = conditions.find(|it| it.type_ == "Stalled" && it.status == "True");
    let words = stalled.map(|stalled| stalled.message.as_str());
    assert_eq!(words, Some("listing the claims of demo: refused with 403"));
}

#[tokio::test]
async fn of_two_operators_the_first_keeps_an_ensemble_until_it_is_silent() {
    let (api, mut first) = begin();
    first.settings.operator = Some("a/op".into());
    let mut second = Context::new(api.client(), Silent, first.settings.clone());
    second.settings.operator = Some("b/op".into());
    let (mut own, mut others) = (Memory::default(), Memory::default());
    let keeper = || api.status().keeper.unwrap();

    one_pass(&api, &first, &mut own).await.unwrap();
    assert_eq!(keeper().operator, "a/op");
    api.take_requests();
    let asks = one_pass(&api, &second, &mut others).await.unwrap();
    assert!(asks.done.is_none());
    assert_eq!(
        api.take_requests(),
        ["PATCH zookeeperensembles/demo/status"]
    );
    assert_eq!(keeper().asked_by.as_deref(), Some("b/op"));
    one_pass(&api, &second, &mut others).await.unwrap();
    assert_eq!(
        api.take_requests(),
        Vec::<String>::new(),
        "it waits for the answer"
    );

    one_pass(&api, &first, &mut own).await.unwrap();
    assert_eq!(keeper().asked_by, None, "the first one is there");
    assert!(events(&api.take_requests()) > 0, "people are told");
    let refused = one_pass(&api, &second, &mut others).await.unwrap_err();
    assert!(
        refused
            .to_string()
            .contains("the operator a/op manages this ensemble"),
        "{refused}"
    );
    assert_eq!(keeper().operator, "a/op");
}
