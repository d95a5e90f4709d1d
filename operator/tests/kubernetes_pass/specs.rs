//! Specs that are wrong, or newer than the operator.

use k8s_openapi::jiff::Timestamp;
use operator::kubernetes::context::ReconcileCache;
use operator::kubernetes::show::show;
use operator::monitor::Monitor;
use serde_json::json;

use super::{ENSEMBLE, begin, one_pass, step};

#[tokio::test]
async fn an_ensemble_of_a_newer_definition_is_kept_and_its_status_loses_nothing() {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |newer| {
        newer["spec"]["archive"] = json!({"keep": 28});
        newer["spec"]["voters"]["zones"] = json!("Preferred");
        newer["status"] = json!({"lastBackup": "today", "leaderChanges": {"planned": 1, "unplanned": 0, "drains": 7}});
    });
    let mut memory = ReconcileCache::default();
    for _ in 0..2 {
        step(&api, &ctx, &mut memory).await;
    }
    assert!(api.was_sent("create pods"));
    let status = &api.object(ENSEMBLE)["status"];
    assert_eq!(status["lastBackup"], "today");
    assert_eq!(status["leaderChanges"]["drains"], 7);
    assert_eq!(status["initial"]["voters"], json!([1]));
}

#[tokio::test]
async fn a_value_that_no_key_takes_is_refused_with_words_and_the_spec_before_stays() {
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    one_pass(&api, &ctx, &mut memory).await.unwrap();
    api.edit(ENSEMBLE, |wrong| {
        wrong["spec"]["config"] = json!({"tickTime": [2000]})
    });
    step(&api, &ctx, &mut memory).await;
    assert!(api.was_sent("create pods"));
    let status = serde_json::to_string(&api.status()).unwrap();
    let words = "spec.config.tickTime: is [2000]; expected a string, a number, true or false";
    assert!(status.contains(words), "{status}");
}

#[tokio::test]
async fn a_wrong_spec_leaves_the_last_valid_one_in_force_also_for_another_operator() {
    let (api, ctx) = begin();
    for _ in 0..2 {
        one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
    }
    api.edit(ENSEMBLE, |object| {
        object["spec"]["config"] = json!({"tickTme": 2000})
    });
    api.lose("pods/demo-1");
    api.take_requests();
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    assert!(api.was_sent("create pods"));
    let status = api.status();
    let ready = status.conditions.iter().find(|it| it.type_ == "Ready");
    let ready = ready.unwrap();
    assert_eq!(ready.reason, "InvalidSpec");
    assert!(ready.message.contains("tickTime"), "{}", ready.message);
    let monitor = Monitor::default();
    let shown = |monitor: &Monitor, outcome| {
        let (memory, now) = (ReconcileCache::default(), Timestamp::UNIX_EPOCH);
        show(
            &ctx,
            &monitor.board,
            &api.ensemble(),
            &memory,
            &outcome,
            now,
        );
        monitor.text(now).unwrap()
    };
    let text = shown(&monitor, Ok(outcome));
    let series = r#"ensemble_voters{ensemble="demo",namespace="ns",state="wanted"} 1"#;
    assert!(text.contains(series), "{text}");
    let stalled = r#"{condition="Stalled",ensemble="demo",namespace="ns",reason="InvalidSpec",status="true"} 1"#;
    assert!(text.contains(stalled), "{text}");
    // A later release may reject what was valid. That must not affect running ensembles.
    api.edit(ENSEMBLE, |object| {
        let kept = &mut object["status"]["acceptedSpec"];
        let text = kept.as_str().unwrap();
        assert!(text.contains(r#""config":{}"#), "{text}");
        *kept = json!(text.replace(r#""config":{}"#, r#""config":{"goneBy":"now"}"#));
    });
    one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    // An unreadable spec is reported, not guessed.
    api.edit(ENSEMBLE, |object| {
        object["status"]["acceptedSpec"] = json!("{}")
    });
    let error = one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap_err();
    let words = error.to_string();
    assert!(
        words.contains("status.acceptedSpec cannot be read"),
        "{words}"
    );
    // A new process, whose passes all fail, exports the stored status.
    let text = shown(&Monitor::default(), Err(error));
    assert!(text.contains(stalled), "{text}");
    assert_eq!(text.matches("leader_changes_total{").count(), 8, "{text}");
}

#[tokio::test]
async fn overrides_reach_beyond_the_pod_only_if_the_operator_allows_it() {
    for is_allowed in [false, true] {
        let (api, mut ctx) = begin();
        ctx.settings.any_pod_overrides = is_allowed;
        api.edit(ENSEMBLE, |it| {
            it["spec"]["pod"] = json!({"overrides": {"spec": {"serviceAccountName": "admin"}}})
        });
        for _ in 0..2 {
            // The requests and the status tell how it ended.
            drop(one_pass(&api, &ctx, &mut ReconcileCache::default()).await);
        }
        assert_eq!(api.was_sent("create pods"), is_allowed);
        let status = serde_json::to_string(&api.status()).unwrap();
        assert_eq!(status.contains("InvalidSpec"), !is_allowed, "{status}");
    }
}
