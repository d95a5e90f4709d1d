//! Checks the rendered chart for many values: what must always be there, what certain values
//! change, and which are refused.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::render::{
    NAMESPACE, RELEASE, chart, helm, is_test, of_kind, output, render, render_for, the, tool,
};

/// Sets of values that together cover all conditions in the templates, each with a name.
const MATRIX: [(&str, &str); 9] = [
    ("the defaults", ""),
    ("namespaces", "watchNamespaces: [shop, search]"),
    ("only its own namespace", "watchNamespaces: [zk]"),
    (
        "without the CRD",
        "crds: {install: false}\nrbac: {aggregate: false}",
    ),
    (
        "a CRD that is deleted with the release",
        "crds: {keep: false, annotations: {a: b}}",
    ),
    (
        "existing accounts and roles",
        "rbac: {create: false, aggregate: false}\nserviceAccount: {create: false, name: theirs}",
    ),
    (
        "a single replica",
        "replicaCount: 1\npodDisruptionBudget: {enabled: false}\nnetworkPolicy: {enabled: false}\nresources: {}",
    ),
    (
        "monitoring",
        "monitoring:\n  podMonitor: {enabled: true, labels: {release: p}, interval: 30s, relabelings: [{action: labeldrop, regex: x}]}\n  \
         ensemblePodMonitor: {enabled: true, metricRelabelings: [{action: drop, regex: y}]}\n  \
         prometheusRule: {enabled: true, labels: {release: p}, alertLabels: {team: infra}, alerts: {ZooKeeperSlowFlush: {enabled: false}}}\n  \
         dashboards: {enabled: true, namespace: grafana, annotations: {folder: zk}}",
    ),
    (
        "everything else",
        "fullnameOverride: zk-op\ncommonLabels: {team: infra}\ncommonAnnotations: {note: x}\n\
         image: {registry: 'images.test:5000', digest: 'sha256:0123456789012345678901234567890123456789012345678901234567890123', pullPolicy: Always}\n\
         imagePullSecrets: [{name: pull}]\nnodeImage: images.test/node:2\nclusterDomain: k8s.test\nlistenAddress: '[::]'\nconcurrency: 4\nupdatesAtOnce: 3\nanyPodOverrides: true\nadmissionPolicy: {enabled: false}\n\
         logFormat: text\nlogLevel: debug\nextraArgs: [--lease-namespace=x]\nextraEnv: [{name: A, value: b}]\n\
         serviceAccount: {annotations: {role: r}}\npodLabels: {p: q}\npodAnnotations: {r: s}\nnodeSelector: {disk: ssd}\n\
         tolerations: [{operator: Exists}]\naffinity: {nodeAffinity: {}}\n\
         topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]\npriorityClassName: high\n\
         networkPolicy: {from: [{namespaceSelector: {}}]}\ntest: {storageClass: fast}\n\
         extraManifests:\n  - {apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}-x', namespace: '{{ .Release.Namespace }}'}}\n  \
         - |\n    apiVersion: v1\n    kind: ConfigMap\n    metadata: {name: y, namespace: zk}\n",
    ),
];

#[test]
fn helm_lint_has_nothing_to_say_against_any_values() -> Result<()> {
    for (name, values) in MATRIX {
        let words = helm(&["lint", "--strict"], values)?;
        ensure!(words.contains("0 chart(s) failed"), "{name}: {words}");
    }
    Ok(())
}

#[test]
fn every_rendering_is_whole() -> Result<()> {
    for (name, values) in MATRIX {
        let objects = render(values)?;
        let mut names = BTreeSet::new();
        for object in &objects {
            let meta = &object["metadata"];
            let identity = format!("{name}: {} {}", object["kind"], meta["name"]);
            ensure!(
                names.insert((identity.clone(), meta["namespace"].to_string())),
                "{identity} occurs twice"
            );
            ensure!(
                object["apiVersion"].is_string() && meta["name"].is_string(),
                "{identity}"
            );
            let cluster = [
                "ClusterRole",
                "ClusterRoleBinding",
                "CustomResourceDefinition",
                "ValidatingAdmissionPolicy",
                "ValidatingAdmissionPolicyBinding",
            ];
            let is_of_cluster = object["kind"]
                .as_str()
                .is_some_and(|kind| cluster.contains(&kind));
            ensure!(
                meta["namespace"].is_string() != is_of_cluster,
                "{identity}: {}",
                meta["namespace"]
            );
            if object["kind"] != "ConfigMap" {
                let label = &meta["labels"]["app.kubernetes.io/name"];
                ensure!(
                    label == "zookeeper-operator",
                    "{identity} has the label {label}"
                );
            }
        }
        for pod in pods(&objects)? {
            check_restricted(name, pod)?;
        }
    }
    Ok(())
}

fn pods(objects: &[Value]) -> Result<[&Value; 2]> {
    let deployment = the(objects, "Deployment")?;
    let test = the(objects, "Pod")?;
    Ok([&deployment["spec"]["template"]["spec"], &test["spec"]])
}

/// Checks that a pod meets the restricted Pod Security Standard, and that its root file system is
/// read-only.
fn check_restricted(name: &str, pod: &Value) -> Result<()> {
    let all = &pod["securityContext"];
    ensure!(all["runAsNonRoot"] == true, "{name}: {all}");
    ensure!(all["runAsUser"] == 1000, "{name}: {all}");
    ensure!(
        all["seccompProfile"]["type"] == "RuntimeDefault",
        "{name}: {all}"
    );
    for key in ["hostNetwork", "hostPID", "hostIPC", "volumes"] {
        ensure!(pod[key].is_null(), "{name}: the pod has {key}");
    }
    let containers = pod["containers"].as_array().into_iter().flatten();
    for container in containers {
        let own = &container["securityContext"];
        ensure!(own["allowPrivilegeEscalation"] == false, "{name}: {own}");
        ensure!(own["readOnlyRootFilesystem"] == true, "{name}: {own}");
        ensure!(
            own["capabilities"]["drop"] == serde_json::json!(["ALL"]),
            "{name}: {own}"
        );
    }
    Ok(())
}

#[test]
fn on_openshift_the_cluster_chooses_the_users() -> Result<()> {
    let objects = render_for(&["security.openshift.io/v1"], "")?;
    for pod in pods(&objects)? {
        let security = &pod["securityContext"];
        ensure!(security["runAsNonRoot"] == true, "{security}");
        for key in ["runAsUser", "runAsGroup", "fsGroup"] {
            ensure!(security[key].is_null(), "{security}");
        }
    }
    let [operator, _] = pods(&objects)?;
    let arguments = operator["containers"][0]["args"].to_string();
    ensure!(arguments.contains("--cluster-sets-users"), "{arguments}");
    Ok(())
}

#[test]
fn pod_monitors_come_by_default_where_the_cluster_knows_them() -> Result<()> {
    let known = ["monitoring.coreos.com/v1/PodMonitor"];
    let set = |to: bool| {
        format!(
            "monitoring: {{podMonitor: {{enabled: {to}}}, ensemblePodMonitor: {{enabled: {to}}}}}"
        )
    };
    let count = |objects: Vec<Value>| of_kind(&objects, "PodMonitor").len();
    ensure!(count(render("")?) == 0);
    ensure!(count(render(&set(true))?) == 2);
    ensure!(count(render_for(&known, &set(false))?) == 0);
    let own =
        "monitoring: {ensemblePodMonitor: {relabelings: [{targetLabel: team, replacement: a}]}}";
    let objects = render_for(&known, own)?;
    let targets = |monitor: &Value| -> Vec<Value> {
        let relabelings = monitor["spec"]["podMetricsEndpoints"][0]["relabelings"].as_array();
        let relabelings = relabelings.into_iter().flatten();
        relabelings.map(|it| it["targetLabel"].clone()).collect()
    };
    let monitors = of_kind(&objects, "PodMonitor");
    let labels: Vec<Value> = monitors.iter().copied().flat_map(targets).collect();
    ensure!(monitors.len() == 2, "{monitors:?}");
    ensure!(labels == ["ensemble", "member", "team"], "{labels:?}");
    Ok(())
}

#[test]
fn labels_of_the_user_stand_once_and_leave_the_selector_alone() -> Result<()> {
    let values = "commonLabels: {app.kubernetes.io/part-of: shop, app.kubernetes.io/name: x}\npodLabels: {app.kubernetes.io/part-of: till}";
    let text = helm(
        &[
            "template",
            RELEASE,
            "--show-only",
            "templates/deployment.yaml",
        ],
        values,
    )?;
    ensure!(
        text.matches("app.kubernetes.io/part-of: shop").count() == 1,
        "{text}"
    );
    ensure!(
        text.matches("app.kubernetes.io/part-of: till").count() == 1,
        "{text}"
    );
    ensure!(!text.contains("app.kubernetes.io/name: x"), "{text}");
    Ok(())
}

#[test]
fn the_test_ensemble_has_a_valid_name_under_a_long_release_name() -> Result<()> {
    // Flux's default, the longest that helm accepts, and one that is cut at a hyphen.
    for release in [
        "zookeeper-operator-zookeeper-operator",
        &"x".repeat(53),
        &"x".repeat(34),
    ] {
        let text = helm(&["template", release], "")?;
        let names = text.lines().filter_map(|line| line.split_once("\"--name="));
        let names: Vec<&str> = names.map(|(_, name)| name.trim_end_matches('"')).collect();
        ensure!(
            matches!(names[..], [name] if name.len() <= 40),
            "{release}: {names:?}"
        );
    }
    Ok(())
}

#[test]
fn the_definition_is_the_one_of_the_types_and_stays() -> Result<()> {
    for (values, policy) in [("", Some("keep")), ("crds: {keep: false}", None)] {
        let objects = render(values)?;
        for name in ["files/crd.yaml", "files/crd-access.yaml"] {
            let file: Value = serde_yaml::from_str(&std::fs::read_to_string(chart().join(name))?)?;
            let mut all = of_kind(&objects, "CustomResourceDefinition").into_iter();
            let same = all.find(|it| plain(&it["spec"]) == plain(&file["spec"]));
            let kept =
                same.map(|it| it["metadata"]["annotations"]["helm.sh/resource-policy"].as_str());
            ensure!(kept == Some(policy), "{name} with {values:?}: {kept:?}");
        }
    }
    let objects = render("crds: {install: false}")?;
    ensure!(of_kind(&objects, "CustomResourceDefinition").is_empty());
    Ok(())
}

/// Converts all numbers to floats, because helm writes 1 where the file has 1.0.
fn plain(value: &Value) -> Value {
    match value {
        Value::Number(number) => serde_json::json!(number.as_f64()),
        Value::Array(list) => list.iter().map(plain).collect(),
        Value::Object(map) => map
            .iter()
            .map(|(key, it)| (key.clone(), plain(it)))
            .collect(),
        other => other.clone(),
    }
}

#[test]
fn the_image_of_zke_comes_from_the_same_registry_unless_it_is_named() -> Result<()> {
    let released = concat!("r.test/zookeeper-zke:", env!("CARGO_PKG_VERSION"));
    for (given, image) in [("", released), ("own:1", "own:1")] {
        let objects = render(&format!("image: {{registry: r.test}}\nzkeImage: '{given}'"))?;
        let env = &pods(&objects)?[0]["containers"][0]["env"];
        let wanted = serde_json::json!({"name": "ZKE_IMAGE", "value": image});
        ensure!(
            env.as_array().is_some_and(|all| all.contains(&wanted)),
            "{env}"
        );
    }
    // The operator then takes it from beside the servers' image.
    let objects = render("nodeImage: r.test/zookeeper-node:1")?;
    ensure!(!pods(&objects)?[0].to_string().contains("ZKE_IMAGE"));
    Ok(())
}

#[test]
fn the_call_of_the_operator_says_what_the_values_say() -> Result<()> {
    let container = |values: &str| -> Result<Value> {
        let objects = render(values)?;
        Ok(pods(&objects)?[0]["containers"][0].clone())
    };
    let plain = container("")?;
    let arguments = serde_json::json!([
        "run",
        concat!("--node-image=zookeeper-node:", env!("CARGO_PKG_VERSION")),
        "--http-address=[::]:8080",
        "--lease-name=zookeeper-operator",
        "--concurrency=16",
        "--updates-at-once=1",
        "--log-format=json"
    ]);
    ensure!(plain["args"] == arguments, "{}", plain["args"]);
    let some = container("watchNamespaces: [shop, search]\nimage: {registry: r.test}")?;
    let said: Vec<&str> = some["args"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    ensure!(
        said.get(1..3) == Some(&["--namespace=shop", "--namespace=search"]),
        "{said:?}"
    );
    ensure!(
        said.contains(&concat!(
            "--node-image=r.test/zookeeper-node:",
            env!("CARGO_PKG_VERSION")
        )),
        "{said:?}"
    );
    ensure!(
        some["image"] == concat!("r.test/zookeeper-operator:", env!("CARGO_PKG_VERSION")),
        "{}",
        some["image"]
    );
    let digest = MATRIX
        .iter()
        .find(|(name, _)| *name == "everything else")
        .map(|(_, values)| *values);
    let last = container(digest.unwrap_or_default())?;
    let image = last["image"].as_str().unwrap_or_default();
    ensure!(
        image.starts_with("images.test:5000/zookeeper-operator@sha256:0123"),
        "{image}"
    );
    Ok(())
}

#[test]
fn wrong_values_are_refused() -> Result<()> {
    for (values, words) in [
        ("replicas: 2", "replicas"),
        ("replicaCount: two", "replicaCount"),
        ("watchNamespaces: shop", "watchNamespaces"),
        ("watchNamespaces: [Shop]", "watchNamespaces"),
        ("crds: {keep: yess}", "crds"),
        ("image: {digest: 'sha256:1'}", "digest"),
        ("logFormat: xml", "logFormat"),
        (
            "monitoring: {prometheusRule: {alerts: {ZooKeeperSlowFlush: {after: 5}}}}",
            "ZooKeeperSlowFlush",
        ),
        (
            "monitoring: {prometheusRule: {enabled: true, alerts: {SlowFlush: {for: 1m}}}}",
            "there is no alert SlowFlush",
        ),
        (
            "monitoring: {prometheusRule: {enabled: true, alerts: {ZooKeeperOperatorBlind: {threshold: 1}}}}",
            "has no threshold",
        ),
    ] {
        let Err(error) = helm(&["template", "r"], values) else {
            anyhow::bail!("{values:?} is accepted");
        };
        ensure!(
            format!("{error:#}").contains(words),
            "{values:?}: {error:#}"
        );
    }
    Ok(())
}

#[test]
fn notes_name_the_next_steps_and_what_an_uninstall_takes_along() -> Result<()> {
    let notes = |values: &[&str]| {
        let dry = [
            "install",
            "zookeeper-operator",
            "--dry-run=client",
            "--namespace",
            NAMESPACE,
        ];
        let mut command = Command::new(tool("helm")?);
        // Hide any real cluster, because the dry run would query it.
        command
            .args(dry)
            .arg(chart())
            .args(values)
            .env("KUBECONFIG", "/dev/null");
        output(&mut command)
    };
    let words = notes(&[])?;
    for part in [
        "kubectl -n zk rollout status deployment/zookeeper-operator",
        "kind: ZooKeeperEnsemble",
        "demo-client.default:2181",
        "Uninstalling leaves the CustomResourceDefinition and all ensembles",
    ] {
        ensure!(words.contains(part), "{part:?} is missing in\n{words}");
    }
    let words = notes(&[
        "--set",
        "crds.keep=false",
        "--set",
        "watchNamespaces={shop}",
    ])?;
    ensure!(words.contains("ALL ENSEMBLES WITH IT"), "{words}");
    ensure!(words.contains("kubectl -n shop get zke demo"), "{words}");
    Ok(())
}

#[test]
fn helm_test_looks_where_the_operator_looks() -> Result<()> {
    for (values, namespace) in [
        ("", "zk"),
        ("watchNamespaces: [shop, zk]", "zk"),
        ("watchNamespaces: [shop, search]", "shop"),
    ] {
        let objects = render(values)?;
        let pod = the(&objects, "Pod")?;
        let arguments = pod["spec"]["containers"][0]["args"].to_string();
        ensure!(
            arguments.contains(&format!("--namespace={namespace}")),
            "{arguments}"
        );
        let roles = of_kind(&objects, "Role")
            .into_iter()
            .filter(|it| is_test(it));
        let of: Vec<&Value> = roles.map(|role| &role["metadata"]["namespace"]).collect();
        ensure!(of == [namespace], "{of:?}");
    }
    Ok(())
}

#[test]
fn the_port_of_a_service_mesh_is_opened_only_on_request() -> Result<()> {
    let second_rule = |values: &str| -> Result<Value> {
        Ok(the(&render(values)?, "NetworkPolicy")?["spec"]["ingress"][1].clone())
    };
    ensure!(second_rule("")?.is_null());
    let rule = second_rule("networkPolicy: {extraIngress: [{ports: [{port: 15008}]}]}")?;
    ensure!(rule["ports"][0]["port"] == 15008, "{rule}");
    Ok(())
}
