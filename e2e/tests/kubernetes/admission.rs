//! Checks which manifests and changes the API server itself refuses, with a helpful message, and
//! which ones it accepts.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Cluster;
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::NAME;
use e2e::report::say;
use serde_json::{Value, json};

use crate::{AT_REST, Stage};

const PUBLISHED: Duration = Duration::from_secs(60);

/// Storage of a class that does not exist.
const WRONG_CLASS: &str = "  storage: {size: 2Gi, storageClass: no-such-class, log: {size: 2Gi}}\n";

/// New manifests that must be refused: the relevant part of `spec`, and a part of the error
/// message.
const REFUSED: [(&str, &str); 20] = [
    (
        "config: {audit.enabled: 'true'}",
        "spec.config.audit.enabled: zoo.cfg has no such key; did you mean \"audit.enable\"?",
    ),
    ("voters: {replicas: 4}", "voters.replicas must be odd"),
    (
        "voters: {replicas: 2}",
        "set allowEvenVoters to allow it anyway",
    ),
    (
        "voters: {replicas: 0}",
        "should be greater than or equal to 1",
    ),
    (
        "voters: {replicas: 11}",
        "should be less than or equal to 9",
    ),
    (
        "observers: {replicas: -1}",
        "should be greater than or equal to 0",
    ),
    (
        "observers: {replicas: 201}",
        "should be less than or equal to 200",
    ),
    (
        "votters: {replicas: 3}",
        ".spec.votters: field not declared",
    ),
    ("storage: {size: much}", "storage"),
    (
        "config: {tickTme: 5}",
        "spec.config.tickTme: zoo.cfg has no such key; did you mean \"tickTime\"?",
    ),
    (
        "config: {minsessiontimeout: 5}",
        "did you mean \"minSessionTimeout\"?",
    ),
    (
        "config: {colour: red}",
        "spec.config.colour: zoo.cfg has no such key",
    ),
    (
        "config: {jvm.a=b: 5}",
        "spec.config.jvm.a=b: keys of zoo.cfg consist of letters",
    ),
    (
        "config: {ssl.keyStore.location: x}",
        "spec.config.ssl.keyStore.location: managed by the operator",
    ),
    (
        "voters: {config: {zookeeper.server.5: x}}",
        "spec.voters.config.zookeeper.server.5: managed by the operator",
    ),
    (
        "updatePolicy: {maxObserversAtOnce: 0}",
        "should be greater than or equal to 1",
    ),
    ("updatePolicy: {maxObserversAtOnce: 101%}", "should match"),
    ("repair: {afterNodeLost: soon}", "should match"),
    ("storage: {whenScaledDown: Shred}", "supported values"),
    (
        "services: {client: {type: ClusterIP, loadBalancerClass: x}}",
        "loadBalancerClass needs type: LoadBalancer",
    ),
];

/// Changes that must be refused: a merge patch of `spec`, and a part of the error message.
fn refused_changes() -> Vec<(Value, &'static str)> {
    vec![
        (
            json!({"storage": {"ephemeral": true}}),
            "storage.ephemeral of the voters cannot change",
        ),
        (
            json!({"services": {"client": {"nodePort": 32181}}}),
            "nodePort needs type",
        ),
        (
            json!({"voters": {"replicas": 2}}),
            "voters.replicas must be odd",
        ),
    ]
}

#[test]
fn the_api_server_refuses_what_cannot_be_meant() -> Result<()> {
    let stage = Stage::set("admission: the CRD and its rules", "admission")?;
    let namespace = stage.namespace();
    check_definition(namespace.cluster)?;
    for (spec, words) in REFUSED {
        let manifest = format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {{name: bad}}\nspec:\n  {spec}\n"
        );
        refused(&manifest, namespace.apply(&manifest), words)?;
    }
    for (name, words) in [
        (&*"x".repeat(41), "the name may have at most 40 characters"),
        ("1st", "the name must consist of"),
    ] {
        let manifest = Wanted::new(1, 0).manifest(name);
        refused(name, namespace.apply(&manifest), words)?;
    }
    let ensemble = paused_with_volumes(namespace)?;
    let changes = refused_changes();
    for (change, words) in &changes {
        refused(&change.to_string(), ensemble.patch(change), words)?;
    }
    accepted(&ensemble)?;
    check_overrides(namespace)?;
    check_leftover(namespace)?;
    check_scale(namespace, &ensemble)?;
    say(format!(
        "{} manifests and {} changes refused with helpful messages",
        REFUSED.len() + 2,
        changes.len()
    ));
    stage.passed()
}

/// Starts an ensemble by correcting its storage class. Then pauses it, since the rest is only about
/// the API server.
fn paused_with_volumes<'a>(namespace: &'a Namespace<'a>) -> Result<Ensemble<'a>> {
    let wanted = Wanted {
        more: WRONG_CLASS.into(),
        ..Wanted::new(1, 1)
    };
    let ensemble = Ensemble::create(namespace, "demo", &wanted)?;
    ensemble.wait("the status to name the class", AT_REST, |seen| {
        seen.0["status"]["plan"]
            .to_string()
            .contains("no-such-class")
            .then_some(())
    })?;
    ensemble.patch(&json!({"storage": {"storageClass": "directory"}}))?;
    ensemble.wait_at_rest(AT_REST)?;
    ensemble.patch(&json!({"updatePolicy": {"pause": true}}))?;
    Ok(ensemble)
}

fn refused<T>(what: &str, answer: Result<T>, words: &str) -> Result<()> {
    let Err(error) = answer else {
        anyhow::bail!("the API server accepted {what}");
    };
    let text = format!("{error:#}");
    ensure!(
        text.to_lowercase().contains(&words.to_lowercase()),
        "no {words:?} in the answer to {what}:\n{text}"
    );
    Ok(())
}

/// Checks that the API server reports no problem with the CRD, and that `kubectl explain` knows it.
fn check_definition(cluster: &Cluster) -> Result<()> {
    let found = cluster.get(&["crd", KIND])?;
    let definition = found.context("the CRD is not installed")?;
    let conditions = definition["status"]["conditions"].as_array();
    for condition in conditions.into_iter().flatten() {
        let good = match condition["type"].as_str() {
            Some(
                "NonStructuralSchema" | "KubernetesAPIApprovalPolicyConformant" | "Terminating",
            ) => "False",
            _ => "True",
        };
        ensure!(condition["status"] == good, "{condition:#}");
    }
    // A new API server takes some seconds to publish the description of a new resource.
    cluster.wait("kubectl explain to know zke", PUBLISHED, || {
        let words = cluster.kubectl(&["explain", "zke.spec.observers.replicas"]);
        let known = words.is_ok_and(|words| words.contains("Number of observers"));
        Ok(known.then_some(()))
    })
}

/// Checks that the same rules accept valid changes.
fn accepted(ensemble: &Ensemble<'_>) -> Result<()> {
    let changes = [
        json!({"storage": {"size": "3Gi"}}),
        json!({"storage": {"size": "2Gi"}}),
        json!({"storage": {"log": {"size": "3Gi"}}}),
        json!({"voters": {"replicas": 3}}),
        json!({"allowEvenVoters": true, "voters": {"replicas": 2}}),
        json!({"services": {"client": {"type": "LoadBalancer", "loadBalancerClass": "x"}}}),
        json!({"pod": {"overrides": {"spec": {"containers": [{"name": "zookeeper", "env": [{"name": "A", "value": "b"}]}]}}}}),
    ];
    for change in &changes {
        ensemble.patch(change).with_context(|| change.to_string())?;
    }
    Ok(())
}

/// Checks that a user who may edit ensembles but not create pods cannot use the operator to create
/// arbitrary pods.
fn check_overrides(namespace: &Namespace<'_>) -> Result<()> {
    let verbs = ["--verb=get,create,patch", "--resource=zookeeperensembles"];
    namespace.kubectl(&[&["create", "role", "ensembles"], &verbs[..]].concat())?;
    let user = ["--role=ensembles", "--user=plain"];
    namespace.kubectl(&[&["create", "rolebinding", "ensembles"], &user[..]].concat())?;
    let patch = |patch: &str| {
        let change = ["patch", KIND, "demo", "--type=merge", "--as=plain", "-p"];
        namespace.kubectl(&[&change[..], &[patch]].concat())
    };
    patch(r#"{"spec": {"observers": {"replicas": 2}}}"#)?;
    let overrides = r#"{"spec": {"pod": {"overrides": {"spec": {"schedulerName": "mine"}}}}}"#;
    let words = "only users who may create pods in this namespace may change them";
    for lending in [
        r#"{"spec": {"backup": {"volume": {"size": "1Gi"}, "envFrom": "keys"}}}"#,
        r#"{"spec": {"backup": {"volume": {"size": "1Gi"}, "ca": {"secretName": "keys"}}}}"#,
        r#"{"spec": {"restore": {"url": "s3://backups/other/demo"}}}"#,
    ] {
        refused(lending, patch(lending), words)?;
    }
    patch(r#"{"spec": {"backup": {"volume": {"size": "1Gi"}}, "restore": {}}}"#)?;
    refused(overrides, patch(overrides), words)
}

/// Checks that an invalid ensemble from before the policy can be deleted, even if a finalizer must
/// be removed first.
fn check_leftover(namespace: &Namespace<'_>) -> Result<()> {
    let cluster = namespace.cluster;
    let act = |action: &str| {
        let change = json!({"spec": {"validationActions": [action]}}).to_string();
        let binding = ["validatingadmissionpolicybinding", NAME, "--type=merge"];
        cluster.kubectl(&[&["patch"], &binding[..], &["-p", &change]].concat())
    };
    let patch = |change: Value| {
        let change = change.to_string();
        namespace.kubectl(&["patch", KIND, "leftover", "--type=merge", "-p", &change])
    };
    let manifest = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\n\
         metadata: {name: leftover, finalizers: [e2e.test/keeps]}\nspec: {config: {tickTme: 5}}\n";
    act("Audit")?;
    let made = cluster.wait("the policy to be disabled", PUBLISHED, || {
        Ok(namespace.apply(manifest).ok())
    });
    act("Deny")?;
    made?;
    let mut time = 5;
    cluster.wait("the policy to be enabled again", PUBLISHED, || {
        time += 1;
        Ok(patch(json!({"spec": {"config": {"tickTme": time}}})).err())
    })?;
    namespace.kubectl(&["delete", KIND, "leftover", "--wait=false"])?;
    patch(json!({"metadata": {"finalizers": null}})).map(drop)
}

/// Tests the subresource `/scale`, which `kubectl scale` and other tools use.
fn check_scale(namespace: &Namespace<'_>, ensemble: &Ensemble<'_>) -> Result<()> {
    ensemble.scale(4)?;
    let path = format!(
        "/apis/zookeeper.ensemble.dev/v1alpha1/namespaces/{}/zookeeperensembles/demo/scale",
        namespace.name
    );
    let scale: Value = serde_json::from_str(&namespace.cluster.kubectl(&["get", "--raw", &path])?)?;
    ensure!(scale["spec"]["replicas"] == 4, "{scale:#}");
    refused(
        "kubectl scale to 201 observers",
        ensemble.scale(201),
        "less than or equal to 200",
    )
}
