//! Builds the objects and answers of an ensemble, field by field.

use std::collections::BTreeMap;
use std::sync::Arc;

use expect_test::Expect;
use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolumeClaim, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator::crd::ZooKeeperEnsemble;
use operator::kubernetes::Settings;
use operator::kubernetes::objects_view::{Contradiction, ObjectsView, observed};
use operator::membership::{Membership, ServerId};
use operator::observed::query::Report;
use operator::observed::{Answer, Disruption, Member, Observed, State};
use operator::plan::plan;
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate};
use serde_json::{Value, json};

pub struct Scene {
    pub ensemble: ZooKeeperEnsemble,
    pub seen: ObjectsView,
    pub reports: BTreeMap<ServerId, Report>,
}

pub fn settings() -> Settings {
    Settings {
        node_image: "node:1".into(),
        zke_image: "zke:1".into(),
        cluster_domain: "cluster.local".into(),
        namespace: Some("zookeeper-operator".into()),
        operator: None,
        cluster_sets_users: false,
        any_pod_overrides: false,
    }
}

pub fn scene(spec: &str) -> Scene {
    let text = format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, \
         metadata: {{name: demo, namespace: prod, uid: u-1}}, spec: {{{spec}}}}}"
    );
    Scene {
        ensemble: parse(&text).unwrap(),
        seen: ObjectsView::default(),
        reports: BTreeMap::new(),
    }
}

/// Three founders with claims, each in a pod on its own node.
pub fn three() -> Scene {
    let mut scene = scene("");
    for id in 1..=3 {
        scene.claim(id, json!({}));
        scene.pod(id, json!({}));
        scene.node(id, "True");
        let state = if id == 3 {
            State::Leader
        } else {
            State::Follower
        };
        scene.tell(id, state);
    }
    scene
}

fn merge(base: &mut Value, over: Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                if value.is_null() {
                    base.remove(&key);
                    continue;
                }
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, over) => *base = over,
    }
}

impl Scene {
    pub fn claim_named(&mut self, prefix: &str, id: u32, over: Value) {
        let mut claim = json!({
            "metadata": {
                "name": format!("{prefix}-demo-{id}"), "namespace": "prod",
                "labels": {
                    "zookeeper.ensemble.dev/ensemble": "demo", "zookeeper.ensemble.dev/ensemble-uid": "u-1",
                    "zookeeper.ensemble.dev/role": if id <= 3 { "voter" } else { "observer" },
                    "zookeeper.ensemble.dev/id": id.to_string(),
                },
                "annotations": {
                    "zookeeper.ensemble.dev/founder": "true", "zookeeper.ensemble.dev/started": "true",
                },
            },
            "spec": {"resources": {"requests": {"storage": "10Gi"}}},
            "status": {"phase": "Bound"},
        });
        merge(&mut claim, over);
        let claim: PersistentVolumeClaim = serde_json::from_value(claim).unwrap();
        self.seen.claims.push(Arc::new(claim));
    }

    pub fn claim(&mut self, id: u32, over: Value) {
        self.claim_named("data", id, over);
    }

    pub fn pod(&mut self, id: u32, over: Value) {
        let mut pod = json!({
            "metadata": {
                "name": format!("demo-{id}"), "namespace": "prod", "uid": format!("pod-{id}"),
                "labels": {
                    "zookeeper.ensemble.dev/ensemble": "demo",
                    "zookeeper.ensemble.dev/role": if id <= 3 { "voter" } else { "observer" },
                    "zookeeper.ensemble.dev/id": id.to_string(),
                },
                "annotations": {"zookeeper.ensemble.dev/template-hash": "old"},
                "ownerReferences": [{
                    "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble", "name": "demo",
                    "uid": "u-1", "controller": true,
                }],
            },
            "spec": {"nodeName": format!("n{id}"), "containers": []},
            "status": {
                "phase": "Running", "podIP": format!("10.0.0.{id}"),
                "conditions": [{"type": "Ready", "status": "True"}],
                "containerStatuses": [container(json!({"running": {}}), true)],
            },
        });
        merge(&mut pod, over);
        let pod: Pod = serde_json::from_value(pod).unwrap();
        self.seen.pods.push(Arc::new(pod));
    }

    pub fn node(&mut self, id: u32, ready: &str) {
        let node = json!({
            "metadata": {"name": format!("n{id}"), "labels": {"topology.kubernetes.io/zone": format!("z{id}")}},
            "status": {"conditions": [{
                "type": "Ready", "status": ready, "lastTransitionTime": "2026-01-01T00:00:00Z",
            }]},
        });
        let node: Node = serde_json::from_value(node).unwrap();
        self.seen
            .nodes
            .retain(|other| other.metadata.name != node.metadata.name);
        self.seen.nodes.push(Arc::new(node));
    }

    pub fn tell(&mut self, id: u32, state: State) {
        self.hear(id, id, "demo", state);
    }

    /// Makes a member of some ensemble answer at the address of member `id`.
    pub fn hear(&mut self, id: u32, said: u32, ensemble: &str, state: State) {
        let server = |id: u32| {
            let host = format!("{ensemble}-{id}.{ensemble}-headless.prod.svc.old.domain");
            format!("server.{id}={host}:2888:3888:participant;2181\n")
        };
        let lines = (1..=3).map(server).collect::<String>() + "version=100000000";
        let report = Report {
            id: Some(ServerId(said)),
            certificates: Vec::new(),
            answer: Answer {
                state,
                zxid: 1 << 32,
                config_version: Some(1 << 32),
                ..Answer::default()
            },
            membership: Some(Membership::parse(&lines).unwrap()),
        };
        self.reports.insert(ServerId(id), report);
    }

    pub fn spec(&self) -> ValidSpec {
        settings().complete(validate(&self.ensemble).unwrap())
    }

    /// Observes the ensemble ten minutes after the last change of the nodes.
    pub fn look(&self) -> Result<Observed, Contradiction> {
        let now: Timestamp = "2026-01-01T00:10:00Z".parse().unwrap();
        let spec = self.spec();
        observed(
            &self.ensemble,
            &spec,
            &desired(&spec),
            &settings(),
            &self.with_files(),
            &self.reports,
            now,
        )
    }

    pub fn member(&self, id: u32) -> Member {
        self.look().unwrap().members.remove(&ServerId(id)).unwrap()
    }

    /// Sets the status that an earlier pass has left.
    pub fn record(&mut self, status: Value) {
        self.ensemble.status = Some(serde_json::from_value(status).unwrap());
    }

    /// Gives correct files to pods whose files the scene does not define. The operator has seen
    /// everything at once.
    fn with_files(&self) -> ObjectsView {
        let mut seen = self.seen.clone();
        seen.note_beginnings("2026-01-01T00:00:00Z".parse().unwrap());
        for pod in &self.seen.pods {
            let name = format!("{}.zoo.cfg", pod.name_any());
            if seen.configs.iter().any(|it| it.name_any() == name) {
                continue;
            }
            let mut file = String::from("db.autocreate=false\n");
            if pod.labels().values().any(|value| value == "observer") {
                file.push_str("peerType=observer\n");
            }
            for id in 1..=5 {
                let host = format!("demo-{id}.demo-headless.prod.svc.cluster.local");
                file.push_str(&format!("server.{id}:{host}:2888:3888\n"));
            }
            let config = json!({"metadata": {"name": name}, "data": {"zoo.cfg": file}});
            seen.configs
                .push(Arc::new(serde_json::from_value(config).unwrap()));
        }
        seen
    }

    pub fn check(&self, expected: Expect) {
        let text = match self.look() {
            Err(contradiction) => format!("{contradiction}\n"),
            Ok(observed) => words(&observed),
        };
        expected.assert_eq(&text);
    }

    /// The plan for this scene.
    pub fn check_plan(&self, expected: Expect) {
        let spec = self.spec();
        let mut observed = self.look().unwrap();
        // The pods' templates do not matter here.
        for member in observed.members.values_mut() {
            let hash = desired(&spec).template(member.role).hash.clone();
            member.template_hash = member.template_hash.as_ref().map(|_| hash);
        }
        expected.assert_eq(&format!("{}\n", plan(&spec, &desired(&spec), &observed)));
    }
}

/// The ConfigMap with the `zoo.cfg` of a member.
pub fn config(id: u32, file: &str) -> Arc<ConfigMap> {
    let config =
        json!({"metadata": {"name": format!("demo-{id}.zoo.cfg")}, "data": {"zoo.cfg": file}});
    Arc::new(serde_json::from_value(config).unwrap())
}

pub fn container(state: Value, ready: bool) -> Value {
    json!({
        "name": "zookeeper", "image": "node:1", "imageID": "", "ready": ready, "restartCount": 0, "state": state,
    })
}

/// A pod whose server runs and fails its readiness probe.
pub fn unready() -> Value {
    let status = container(json!({"running": {}}), false);
    json!({"status": {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [status]}})
}

/// A container that waits for this reason, after a run that ended with this exit code.
pub fn waiting(reason: &str, message: &str, exit: Option<(i32, &str)>) -> Value {
    let mut status = container(
        json!({"waiting": {"reason": reason, "message": message}}),
        false,
    );
    if let Some((code, words)) = exit {
        status["restartCount"] = json!(4);
        status["lastState"] = json!({"terminated": {"exitCode": code, "message": words}});
    }
    json!({"status": {"conditions": [], "containerStatuses": [status]}})
}

fn words(observed: &Observed) -> String {
    let mut text = String::new();
    for (id, member) in &observed.members {
        let mut line = format!("{id} {} {:?}", member.role, member.instance);
        for (word, holds) in [
            ("founder", member.founder),
            ("retired", member.retired),
            ("replaced", member.replaced),
            ("evicted", member.disruption == Some(Disruption::Eviction)),
            ("pressed", member.disruption == Some(Disruption::Pressure)),
            ("undersized", member.undersized),
        ] {
            if holds {
                line.push(' ');
                line.push_str(word);
            }
        }
        if let Some(why) = &member.unrecoverable {
            line.push_str(&format!(" unrecoverable({why:?})"));
        }
        if let Some(trouble) = &member.trouble {
            line.push_str(&format!("\n  {:?}: {trouble}", trouble.kind));
        }
        text.push_str(&format!("{line}\n"));
    }
    text
}
