//! Passes over ensembles with TLS: a cluster without cert-manager, and the secrets that members
//! read from files.

use operator::backend::Class;
use operator::kubernetes::context::ReconcileCache;
use serde_json::json;

use super::{Api, ENSEMBLE, Silent, begin, one_pass, plain, step};

#[tokio::test]
async fn a_cluster_without_cert_manager_is_told_so() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["tls"] = json!({"issuerRef": {"name": "corporate"}})
    });
    api.refuse("patch certificates/demo.tls-1", 404);
    step(&api, &ctx, &mut memory).await;
    let outcome = one_pass(&api, &ctx, &mut memory).await.unwrap();
    let error = outcome.done.unwrap().unwrap_err();
    assert_eq!(error.class(), Class::Refused);
    assert!(
        error.to_string().contains("install cert-manager"),
        "{error}"
    );
}

/// Takes steps until the only member has a pod, and returns its `zoo.cfg`.
async fn started(api: &Api, ctx: &super::Context<Silent>) -> String {
    let mut memory = ReconcileCache::default();
    while !api.was_sent("create pods") {
        step(api, ctx, &mut memory).await;
    }
    let config = api.object("configmaps/demo-1.zoo.cfg");
    config["data"]["zoo.cfg"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn with_tls_an_older_ensemble_has_no_secret_in_a_config_map_and_sessions_outlast_the_way_back()
 {
    let (api, ctx) = begin();
    step(&api, &ctx, &mut ReconcileCache::default()).await;
    api.edit(ENSEMBLE, |it| it["status"]["tls"] = json!(null));
    let session = |file: &str| {
        file.lines()
            .find(|it| it.starts_with("sessionSecret="))
            .map(str::to_owned)
    };
    let first = session(&started(&api, &ctx).await).unwrap();
    let mut files = Vec::new();
    for tls in [json!({}), plain()] {
        api.edit(ENSEMBLE, |it| it["spec"]["tls"] = tls);
        // A new password would lead to another session secret.
        api.lose("secrets/demo-super");
        api.lose("pods/demo-1");
        files.push(started(&api, &ctx).await);
    }
    assert!(
        session(&files[0]).is_none() && !files[0].contains("superDigest="),
        "{}",
        files[0]
    );
    assert_eq!(session(&files[1]), Some(first));
}
