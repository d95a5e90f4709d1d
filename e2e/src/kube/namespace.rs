//! A namespace for one test. If the test fails, the state of the namespace is saved to a file
//! before it is deleted.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::kube::cluster::Cluster;
use crate::report::say;
use crate::tools;

/// Timeout for a pod to become ready when its image is already loaded.
const POD: Duration = Duration::from_secs(60);
const REQUIRED_LABEL: &str = "zk-e2e/required-label";
const GONE: &str = "--timeout=120s";

/// A namespace that exists as long as this value.
#[derive(Debug)]
pub struct Namespace<'a> {
    /// The cluster that contains the namespace.
    pub cluster: &'a Cluster,
    /// The name of the namespace.
    pub name: String,
    passed: bool,
}

impl<'a> Namespace<'a> {
    /// Creates the namespace `NAME-PROCESS`. As in a company's cluster, it enforces restricted
    /// pods, a label and a quota.
    pub fn create(cluster: &'a Cluster, name: &str) -> Result<Self> {
        let name = format!("{name}-{}", std::process::id());
        let metadata = json!({
            "name": name,
            "labels": {"pod-security.kubernetes.io/enforce": "restricted", "zk-e2e/policies": "true"},
            "annotations": {REQUIRED_LABEL: "app.kubernetes.io/name"},
        });
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
        cluster.apply(
            &[],
            &format!("{}---\n{object}", include_str!("label-policy.yaml")),
        )?;
        let namespace = Self {
            cluster,
            name,
            passed: false,
        };
        namespace.set_quota(&json!({"pods": "500", "persistentvolumeclaims": "500"}))?;
        Ok(namespace)
    }

    /// Replaces the limits of the quota. Returns once they are counted, because all pods are
    /// refused until then.
    pub fn set_quota(&self, hard: &Value) -> Result<()> {
        let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": hard}});
        self.apply(&quota.to_string())?;
        self.wait(
            "the quota to be counted",
            ["resourcequota", "team"],
            POD,
            |it| (it["status"]["hard"] == *hard).then_some(()),
        )
    }

    /// Demands another label on the new objects of ensembles.
    pub fn require_label(&self, label: &str) -> Result<()> {
        let annotation = format!("{REQUIRED_LABEL}={label}");
        self.kubectl(&[
            "annotate",
            "--overwrite",
            "namespace",
            &self.name,
            &annotation,
        ])
        .map(drop)
    }

    /// Runs kubectl in this namespace.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        let namespace = ["--namespace", &self.name];
        self.cluster.kubectl(&[&namespace, arguments].concat())
    }

    /// Applies the text of a manifest. Its objects must not contain a namespace.
    pub fn apply(&self, manifest: &str) -> Result<String> {
        self.cluster.apply(&["--namespace", &self.name], manifest)
    }

    /// Reads an object as JSON, by kind and name. Returns `None` if it does not exist.
    pub fn get(&self, kind: &str, name: &str) -> Result<Option<Value>> {
        self.cluster.get(&["--namespace", &self.name, kind, name])
    }

    /// Lists the objects of a kind that match a label selector. An empty selector matches all.
    pub fn list(&self, kind: &str, selector: &str) -> Result<Vec<Value>> {
        let found = self
            .cluster
            .get(&["--namespace", &self.name, kind, "--selector", selector])?;
        let items = found.map(|mut list| list["items"].take());
        Ok(items
            .and_then(|items| items.as_array().cloned())
            .unwrap_or_default())
    }

    /// Runs a command in a pod and returns its output.
    pub fn exec(&self, pod: &str, command: &[&str]) -> Result<String> {
        self.kubectl(&[&["exec", pod, "--"], command].concat())
    }

    /// Waits until `probe` finds something in the object. The error contains the last state of the
    /// object.
    pub fn wait<T>(
        &self,
        what: &str,
        [kind, name]: [&str; 2],
        max_wait: Duration,
        mut probe: impl FnMut(&Value) -> Option<T>,
    ) -> Result<T> {
        let mut last = None;
        let found = self.cluster.wait(what, max_wait, || {
            last = self.get(kind, name)?;
            Ok(last.as_ref().and_then(&mut probe))
        });
        found.with_context(|| match &last {
            Some(object) => format!("the last state of {kind} {name} is\n{object:#}"),
            None => format!("there is no {kind} {name}"),
        })
    }

    /// Waits until a pod is ready.
    pub fn wait_pod_ready(&self, pod: &str) -> Result<()> {
        let what = format!("pod {pod} to be ready");
        self.wait(&what, ["pod", pod], POD, |pod| {
            condition(pod, "Ready").then_some(())
        })
    }

    /// Runs a pod with one container until it ends, and returns its log. If the pod fails, the
    /// error contains the log.
    pub fn run_to_end(&self, manifest: &str, pod: &str, max_wait: Duration) -> Result<String> {
        self.apply(manifest)?;
        self.wait_end(pod, max_wait)
    }

    /// Waits until a pod with one container has ended, deletes it and returns its log. If the pod
    /// failed, the error contains the log.
    pub fn wait_end(&self, pod: &str, max_wait: Duration) -> Result<String> {
        let what = format!("pod {pod} to end");
        let phase = self.wait(&what, ["pod", pod], max_wait, |object| {
            let phase = object["status"]["phase"].as_str()?;
            ["Succeeded", "Failed"]
                .contains(&phase)
                .then(|| phase.to_owned())
        })?;
        let log = self.kubectl(&["logs", pod])?;
        anyhow::ensure!(phase == "Succeeded", "pod {pod} failed:\n{log}");
        self.kubectl(&["delete", "pod", pod, "--wait=false"])?;
        Ok(log)
    }

    /// Marks the test as passed and deletes the namespace. Returns when its pods are gone.
    /// Kubernetes deletes the rest in the background.
    pub fn passed(mut self) -> Result<()> {
        self.passed = true;
        self.cluster
            .kubectl(&["delete", "namespace", &self.name, "--wait=false"])?;
        self.kubectl(&["wait", "--for=delete", "pod", "--all", GONE])?;
        Ok(())
    }

    /// Saves everything that helps to understand a failure to a file.
    fn write_down(&self) -> Result<()> {
        let mut text = String::new();
        let questions: &[&[&str]] = &[
            &["get", "all,pvc,zookeeperensembles", "--output=wide"],
            &["get", "events", "--sort-by=.lastTimestamp"],
            &["describe", "pods,zookeeperensembles"],
            &["get", "zookeeperensembles", "--output=yaml"],
        ];
        let mut ask = |arguments: &[&str]| {
            let answer = self.kubectl(arguments);
            let answer = answer.unwrap_or_else(|error| format!("{error:#}"));
            text.push_str(&format!("\n=== kubectl {}\n{answer}", arguments.join(" ")));
        };
        questions.iter().for_each(|question| ask(question));
        for pod in self.list("pods", "")? {
            let name = pod["metadata"]["name"].as_str().unwrap_or_default();
            ask(&["logs", name, "--all-containers", "--tail=200"]);
            ask(&["logs", name, "--previous", "--tail=50"]);
        }
        let path = tools::work_dir()?.join(format!("{}.txt", self.name));
        std::fs::write(&path, text)?;
        say(format!(
            "--- the state of the namespace is saved in {}",
            path.display()
        ));
        Ok(())
    }
}

impl Drop for Namespace<'_> {
    fn drop(&mut self) {
        if self.passed {
            return;
        }
        if let Err(error) = self.write_down() {
            say(format!(
                "--- cannot save the state of the namespace: {error:#}"
            ));
        }
        if std::env::var_os("ZK_E2E_KEEP").is_some() {
            say(format!("--- namespace {} is kept", self.name));
            return;
        }
        let delete = ["delete", "namespace", &self.name, "--wait=false"];
        if let Err(error) = self.cluster.kubectl(&delete) {
            say(format!(
                "--- cannot delete namespace {}: {error:#}",
                self.name
            ));
        }
    }
}

/// True if a condition of an object is `True`.
#[must_use]
pub fn condition(object: &Value, kind: &str) -> bool {
    let conditions = object["status"]["conditions"].as_array();
    conditions.into_iter().flatten().any(|condition| {
        condition["type"].as_str() == Some(kind) && condition["status"].as_str() == Some("True")
    })
}

/// The beginning of a manifest for a restricted pod with one container. The caller can append more
/// keys of the container, at the indentation of the others.
#[must_use]
pub fn pod(name: &str, image: &str, arguments: &[&str]) -> String {
    let arguments = serde_json::to_string(arguments).expect("strings are JSON");
    format!(
        r#"apiVersion: v1
kind: Pod
metadata:
  name: {name}
  labels: {{app: {name}}}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 2
  automountServiceAccountToken: false
  tolerations: [{{operator: Exists}}]
  securityContext: {{runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {{type: RuntimeDefault}}}}
  containers:
  - name: main
    image: {image}
    args: {arguments}
    securityContext: {{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {{drop: [ALL]}}}}
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_that_is_missing_or_false_does_not_hold() {
        let object = json!({"status": {"conditions": [
            {"type": "Ready", "status": "True"}, {"type": "Progressing", "status": "False"}]}});
        assert!(condition(&object, "Ready"));
        assert!(!condition(&object, "Progressing"));
        assert!(!condition(&object, "Degraded"));
        assert!(!condition(&json!({}), "Ready"));
    }
}
