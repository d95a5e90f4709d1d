//! An ensemble under a quota without a spare pod and a policy on labels: ten wrong edits, and a
//! deletion that orphans its pods.

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::{Ensemble, KIND, Seen, Wanted};
use e2e::kube::pods::{self, Watch};
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::{AT_REST, Stage};

/// A patch, and the field that the status must name.
type Edit = (Value, &'static str);

fn refused_edits() -> [Edit; 7] {
    [
        (
            json!({"pod": {"labels": {"owner": "Team Search"}}}),
            "spec.pod.labels.owner",
        ),
        (
            json!({"pod": {"tolerations": [{"operator": "Exists", "value": "x"}]}}),
            "pod.tolerations",
        ),
        (
            json!({"pod": {"priorityClassName": "absent"}}),
            "pod.priorityClassName",
        ),
        (
            json!({"pod": {"securityContext": {"runAsNonRoot": false}}}),
            "pod.securityContext",
        ),
        (
            json!({"resources": {"requests": {"memory": "512Mi"}}}),
            "change of resources",
        ),
        // The quota has room for two such pods.
        (
            json!({"resources": {"limits": {"memory": "384Mi"}}}),
            "change of resources",
        ),
        (json!({"labels": null}), "change of labels"),
    ]
}

fn accepted_edits(python: &str) -> [Edit; 3] {
    let sidecar = json!({
        "name": "proxy",
        "image": python,
        "args": [ "-c", "import time; time.sleep(20); raise SystemExit(1)"],
        "resources": {"limits": {"memory": "64Mi"}},
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    });
    let overrides = json!({"spec": {"containers": [sidecar]}});
    [
        (
            json!({"image": "localhost/no-such-image:e2e", "imagePullPolicy": "Never"}),
            "spec.image",
        ),
        (
            json!({"pod": {"nodeSelector": {"pool": "absent"}}}),
            "pod.nodeSelector",
        ),
        (json!({"pod": {"overrides": overrides}}), "pod.overrides"),
    ]
}

#[test]
fn a_wrong_edit_costs_one_member_at_most_and_a_deleted_pod_returns() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("ten wrong edits", "company-edits")?;
    let ensemble = under_policies(&stage)?;
    let python = stage.operator.cluster.image(Image::Kazoo)?;
    for edit in refused_edits() {
        try_edit(&ensemble, &edit, 0)?;
    }
    for edit in accepted_edits(&python) {
        try_edit(&ensemble, &edit, 1)?;
    }
    stage.passed()
}

fn try_edit(ensemble: &Ensemble<'_>, (patch, field): &Edit, stops: usize) -> Result<()> {
    let namespace = ensemble.namespace;
    let good = ensemble.see()?;
    let before = pods::look(namespace, "demo")?;
    let watch = Watch::start(namespace, "demo")?;
    let names_field = |seen: &Seen| {
        let message = seen.condition("Ready")?["message"].as_str()?;
        (seen.is_current() && message.contains(field)).then(|| message.to_owned())
    };
    ensemble.patch(patch)?;
    say(ensemble.wait(field, AT_REST, names_field)?);

    // A rollout would reach the leader last.
    let deleted = good.leader().context("there is no leader")?;
    namespace.kubectl(&["delete", "pod", &ensemble.pod(deleted)])?;
    namespace.wait_pod_ready(&ensemble.pod(deleted))?;
    ensemble.wait(field, AT_REST, names_field)?;
    let mut stopped = pods::reborn(&before, &watch.end()?);
    stopped.retain(|id| *id != deleted);
    ensure!(
        stopped.len() == stops,
        "{patch} has stopped the members {stopped:?}"
    );
    let containers = namespace.kubectl(&[
        "get",
        "pod",
        &ensemble.pod(deleted),
        "-o=jsonpath={.spec.containers[*].name}",
    ])?;
    ensure!(
        containers == "zookeeper",
        "the deleted pod has returned with {containers}"
    );

    let back = json!([{"op": "replace", "path": "/spec", "value": good.0["spec"]}]).to_string();
    namespace.kubectl(&["patch", KIND, "demo", "--type=json", "--patch", &back])?;
    ensemble.wait_at_rest(AT_REST).map(drop)
}

#[test]
fn orphaned_pods_are_adopted_and_labelled_as_they_run() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("orphaned pods and common labels", "company-orphans")?;
    let (ensemble, namespace) = (under_policies(&stage)?, stage.namespace());
    let before = pods::look(namespace, "demo")?;
    namespace.kubectl(&["delete", KIND, "demo", "--cascade=orphan"])?;
    ensemble.apply(&wanted("search"))?;
    ensemble.wait_at_rest(AT_REST)?;
    let kinds = "pods,pvc,services,configmaps,secrets,pdb,networkpolicies";
    namespace.cluster.wait("the new label", AT_REST, || {
        Ok(namespace
            .list(kinds, "app.kubernetes.io/instance=demo,team!=search")?
            .is_empty()
            .then_some(()))
    })?;
    ensure!(
        pods::look(namespace, "demo")? == before,
        "pods were restarted"
    );
    namespace.kubectl(&["delete", KIND, "demo"])?;
    namespace.kubectl(&["wait", "--for=delete", "pod", "--all", "--timeout=90s"])?;
    stage.passed()
}

fn under_policies(stage: &Stage) -> Result<Ensemble<'_>> {
    stage.namespace().require_label("team")?;
    stage
        .namespace()
        .set_quota(&json!({"pods": "3", "limits.memory": "1Gi"}))?;
    stage.ensemble_as(&wanted("data"))
}

fn wanted(team: &str) -> Wanted {
    Wanted {
        more: format!("  labels: {{team: {team}}}\n  resources: {{limits: {{memory: 256Mi}}}}\n"),
        ..Wanted::new(3, 0)
    }
}
