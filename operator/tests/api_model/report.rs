//! The status of pods, as kubelets write it, and that of disruption budgets.

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::kubelet::{Run, Stage};
use super::store::{Key, Refusal, rfc3339};
use super::world::World;

impl World {
    /// Writes the status of all pods on nodes that are up.
    pub fn report(&mut self) {
        let runs: Vec<(String, Run)> = self
            .runs
            .iter()
            .map(|(uid, run)| (uid.clone(), run.clone()))
            .collect();
        let now = self.store.now;
        for (uid, run) in runs {
            if self
                .machines
                .get(&run.node)
                .is_none_or(|machine| machine.lost.is_some())
            {
                continue;
            }
            let serves = self
                .ensemble
                .servers
                .get(&uid)
                .is_some_and(|server| self.is_serving(server) || self.takes_readers(server));
            let unready = if serves { 0 } else { run.unready + 1 };
            if let Some(run) = self.runs.get_mut(&uid) {
                run.unready = unready;
            }
            // A pod that was ready stays ready until its probe has failed often enough.
            let was_ready = matches!(run.reported, Some((Stage::Running, true)));
            let ready =
                run.stage == Stage::Running && (serves || was_ready && unready <= PROBE_FAILURES);
            let report = Some((run.stage.clone(), ready));
            let sidecar = self
                .store
                .find(&run.key)
                .and_then(|pod| super::sidecar::status(pod, now));
            if run.reported == report && sidecar.is_none() {
                continue;
            }
            self.store.edit(&run.key, |pod| {
                if pod["metadata"]["uid"] == uid.as_str()
                    && !matches!(
                        pod["status"]["phase"].as_str(),
                        Some("Succeeded" | "Failed")
                    )
                {
                    write(pod, &run, ready, sidecar, now);
                }
            });
            if let Some(run) = self.runs.get_mut(&uid) {
                run.reported = report;
            }
        }
    }

    /// True if the budgets allow the eviction of a pod.
    pub fn may_evict(&self, key: &Key) -> Result<(), Refusal> {
        let pod = self.store.get(key)?;
        let ready = |pod: &Value| condition_is(pod, "Ready", "True");
        for (budget, object) in self.store.all("poddisruptionbudgets") {
            let selector = &object["spec"]["selector"];
            if budget.namespace != key.namespace || !fits(&pod, selector) {
                continue;
            }
            let pods = self.store.all("pods");
            let pods: Vec<_> = pods.filter(|(_, pod)| fits(pod, selector)).collect();
            let healthy = pods
                .iter()
                .filter(|(_, pod)| ready(pod) && pod["metadata"]["deletionTimestamp"].is_null())
                .count();
            let needed = match object["spec"]["minAvailable"].as_u64() {
                Some(least) => least as usize,
                // Kubernetes takes the expected number from the `scale` of the pods' owner.
                None => {
                    let scale = self.ensemble_object().map(|it| &it["spec"]["observers"]);
                    let expected = scale.and_then(|it| it["replicas"].as_u64());
                    let most = object["spec"]["maxUnavailable"].as_u64();
                    expected.unwrap_or(0).saturating_sub(most.unwrap_or(0)) as usize
                }
            };
            if object["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow" && !ready(&pod) {
                continue;
            }
            // An unhealthy pod may be evicted if the others are sufficient.
            if healthy < needed + usize::from(ready(&pod)) {
                let message =
                    "Cannot evict pod as it would violate the pod's disruption budget.".into();
                return Err(Refusal {
                    code: 429,
                    reason: "TooManyRequests",
                    message,
                });
            }
        }
        Ok(())
    }

    /// Evicts a pod, as `kubectl drain` does. Fails if a budget does not allow it.
    pub fn evict(&mut self, key: &Key) -> Result<(), Refusal> {
        self.may_evict(key)?;
        let now = self.store.now;
        self.note(format!("{} is evicted", key.name));
        self.store.edit(key, |pod| {
            condition(
                pod,
                "DisruptionTarget",
                "True",
                now,
                Some("EvictionByEvictionAPI"),
            )
        });
        self.store.delete(key, &Default::default()).map(|_| ())
    }
}

/// True if a label selector matches an object.
fn fits(object: &Value, selector: &Value) -> bool {
    let labels = &object["metadata"]["labels"];
    let mut same = selector["matchLabels"].as_object().into_iter().flatten();
    let mut expressions = selector["matchExpressions"]
        .as_array()
        .into_iter()
        .flatten();
    same.all(|(key, value)| labels[key] == *value)
        && expressions.all(|it| {
            assert_eq!(it["operator"], "In", "the model knows no other");
            let values = it["values"].as_array().expect("it has values");
            values.contains(&labels[it["key"].as_str().expect("it has a key")])
        })
}

fn write(pod: &mut Value, run: &Run, ready: bool, sidecar: Option<Value>, now: Timestamp) {
    let started = matches!(run.stage, Stage::Running | Stage::Stopping(_));
    let over = matches!(run.stage, Stage::Stopping(0));
    let phase = match run.stage {
        Stage::Creating(_) | Stage::Pulling(_) | Stage::BadImage(_) => "Pending",
        Stage::Running | Stage::BackOff(_) | Stage::Stopping(_) => "Running",
    };
    let since = pod["status"]["startTime"]
        .as_str()
        .map_or_else(|| rfc3339(now), str::to_owned);
    let ended = run.last_exit.map(|(code, said)| {
        json!({"exitCode": code, "reason": "Error", "message": said.unwrap_or(words(code)), "containerID": "containerd://1"})
    });
    let waiting =
        |reason: &str, message: String| json!({"waiting": {"reason": reason, "message": message}});
    let image = pod["spec"]["containers"][0]["image"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let state = match &run.stage {
        Stage::Creating(reason) => json!({"waiting": {"reason": reason}}),
        Stage::Pulling(_) => json!({"waiting": {"reason": "ContainerCreating"}}),
        Stage::BadImage(turn) if turn % 4 < 2 => waiting(
            "ErrImagePull",
            format!("failed to pull and unpack image \"{image}\": not found"),
        ),
        Stage::BadImage(_) => waiting(
            "ImagePullBackOff",
            format!("Back-off pulling image \"{image}\""),
        ),
        Stage::BackOff(_) => waiting(
            "CrashLoopBackOff",
            "back-off 10s restarting failed container=zookeeper".into(),
        ),
        Stage::Running => json!({"running": {"startedAt": since}}),
        Stage::Stopping(_) if !over => json!({"running": {"startedAt": since}}),
        Stage::Stopping(_) => json!({"terminated": {"exitCode": 0, "reason": "Completed"}}),
    };
    let mut container = json!({
        "name": "zookeeper", "image": image, "imageID": "", "ready": ready, "started": started && !over,
        "restartCount": run.restarts, "state": state,
    });
    if let Some(ended) = ended {
        container["lastState"] = json!({"terminated": ended});
    }
    let address = ip(pod["metadata"]["uid"].as_str().unwrap_or_default());
    let status = &mut pod["status"];
    status["phase"] = json!(phase);
    status["startTime"] = json!(since);
    status["hostIP"] = json!("10.0.0.1");
    if !matches!(run.stage, Stage::Creating(_)) {
        status["podIP"] = json!(address);
        status["podIPs"] = json!([{"ip": address}]);
    }
    let ready = ready && sidecar.iter().all(|it| it["ready"] == true);
    status["containerStatuses"] = [container].into_iter().chain(sidecar).collect();
    let truth = if ready { "True" } else { "False" };
    condition(pod, "Ready", truth, now, None);
    condition(pod, "ContainersReady", truth, now, None);
}

/// Moments until a kubelet considers a pod not ready.
const PROBE_FAILURES: u32 = 4;

/// The address of a pod. Every pod ever created gets a different one.
pub fn ip(uid: &str) -> String {
    let number: u32 = uid
        .rsplit('-')
        .next()
        .and_then(|end| end.parse().ok())
        .unwrap_or(0);
    format!(
        "10.{}.{}.{}",
        1 + (number >> 16),
        (number >> 8) & 255,
        number & 255
    )
}

fn words(code: i32) -> &'static str {
    match code {
        3 => "the storage is damaged: snapshot.0: checksum does not match",
        2 => "zoo.cfg is not right",
        137 => "killed",
        _ => "failed",
    }
}

/// Sets a condition. Its transition time only changes with its status.
pub fn condition(pod: &mut Value, kind: &str, status: &str, now: Timestamp, reason: Option<&str>) {
    if !pod["status"]["conditions"].is_array() {
        pod["status"]["conditions"] = json!([]);
    }
    let conditions = pod["status"]["conditions"]
        .as_array_mut()
        .expect("it was made a list a line above");
    let at = conditions
        .iter()
        .position(|condition| condition["type"] == kind);
    let before = at.map(|at| conditions.remove(at)).unwrap_or_default();
    let since = match before["status"] == status {
        true => before["lastTransitionTime"].clone(),
        false => json!(rfc3339(now)),
    };
    let mut condition = json!({"type": kind, "status": status, "lastTransitionTime": since});
    if let Some(reason) = reason {
        condition["reason"] = json!(reason);
    }
    conditions.insert(at.unwrap_or(conditions.len()), condition);
}

/// True if a condition has a certain status.
pub fn condition_is(object: &Value, kind: &str, status: &str) -> bool {
    let conditions = object["status"]["conditions"].as_array();
    conditions.is_some_and(|all| {
        all.iter()
            .any(|it| it["type"] == kind && it["status"] == status)
    })
}
