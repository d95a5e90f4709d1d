//! Ensembles that were accepted in format 1, and whose manifests mean something else or are
//! refused for new ones.

use operator::kubernetes::context::{Context, ReconcileCache};
use operator::wanted::valid_spec::ValidSpec;
use serde_json::{Value, json};

use super::{Api, ENSEMBLE, Silent, begin, one_pass};

const CONFIG: &str = "configmaps/demo-1.zoo.cfg";

/// One voter that has lost its pod, with the status and the ConfigMap of format 1.
async fn of_format_1(mut spec: Value) -> (Api, Context<Silent>) {
    let (api, ctx) = begin();
    in_force(&api, &ctx).await.unwrap();
    spec["voters"]["replicas"] = json!(1);
    api.edit(ENSEMBLE, |it| it["spec"] = spec);
    api.edit(ENSEMBLE, |it| {
        let available = json!({
            "type": "Available", "status": "True", "reason": "Quorum", "message": "",
            "observedGeneration": 2, "lastTransitionTime": "1970-01-01T00:00:00Z",
        });
        it["status"] = json!({"initial": {"voters": [1]}, "conditions": [available]});
    });
    let mut config = api.object(CONFIG);
    config["data"]["zoo.cfg"] = json!("DigestAuthenticationProvider.superDigest=super:x\n");
    api.put("configmaps/demo-1", config);
    for gone in [CONFIG, "secrets/demo-servers", "pods/demo-1"] {
        api.lose(gone);
    }
    api.take_requests();
    (api, ctx)
}

/// Runs some passes, each in a new process. Returns the manifest unless the status calls it
/// invalid.
async fn in_force(api: &Api, ctx: &Context<Silent>) -> Option<ValidSpec> {
    let mut spec = None;
    for _ in 0..3 {
        let outcome = one_pass(api, ctx, &mut ReconcileCache::default()).await;
        spec = outcome.ok().and_then(|it| it.spec);
    }
    let conditions = api.status().conditions;
    spec.filter(|_| conditions.iter().all(|it| it.reason != "InvalidSpec"))
}

/// Specs that a new ensemble may not have, each with the place of its value.
fn refused() -> [(Value, &'static str); 3] {
    [
        (
            json!({"config": {"quorum.auth.enableSasl": "false"}}),
            "/spec/config/quorum.auth.enableSasl",
        ),
        (
            json!({"voters": {"config": {"zookeeper.ssl.crl": false}}}),
            "/spec/voters/config/zookeeper.ssl.crl",
        ),
        (
            json!({"pod": {"overrides": {"spec": {"serviceAccountName": "default"}}}}),
            "/spec/pod/overrides/spec/serviceAccountName",
        ),
    ]
}

#[tokio::test]
async fn what_was_accepted_is_repaired_and_can_be_edited_but_a_changed_value_is_refused() {
    for (spec, place) in refused() {
        let (api, ctx) = of_format_1(spec).await;
        assert!(in_force(&api, &ctx).await.is_some(), "{place}");
        assert!(api.was_sent("create pods"), "{place}");
        api.edit(ENSEMBLE, |it| it["spec"]["config"]["snapCount"] = json!(77));
        assert_eq!(
            in_force(&api, &ctx).await.unwrap().voters.config["snapCount"],
            "77"
        );
        api.edit(ENSEMBLE, |it| {
            *it.pointer_mut(place).unwrap() = json!("true")
        });
        assert_eq!(in_force(&api, &ctx).await, None, "{place}");
    }
}

#[tokio::test]
async fn an_edit_that_format_1_has_not_recorded_gets_no_exception() {
    for (spec, place) in refused() {
        let (api, ctx) = of_format_1(spec).await;
        api.edit(ENSEMBLE, |it| it["metadata"]["generation"] = json!(3));
        assert_eq!(in_force(&api, &ctx).await, None, "{place}");
        assert!(!api.was_sent("create pods"), "{place}");
    }
}

#[tokio::test]
async fn a_role_keeps_the_volumes_that_it_has() {
    let common = json!({"size": "1Gi", "storageClass": "slow", "log": {"size": "1Gi"}});
    let spec = json!({"voters": {"storage": {"size": "2Gi"}}, "storage": common});
    let (api, ctx) = of_format_1(spec).await;
    let valid_spec = in_force(&api, &ctx).await.unwrap();
    let own = valid_spec.voters.storage;
    assert_eq!(
        (own.size.0.as_str(), own.storage_class, own.log),
        ("2Gi", None, None)
    );
    assert!(valid_spec.observers.storage.log.is_some());
}

#[tokio::test]
async fn the_passwords_of_its_sessions_stay_valid() {
    let (api, ctx) = of_format_1(json!({})).await;
    in_force(&api, &ctx).await.unwrap();
    let file = api.object(CONFIG)["data"]["zoo.cfg"].to_string();
    assert!(
        file.contains("dataDir") && !file.contains("sessionSecret"),
        "{file}"
    );
}
