//! A second container in a member's pod. With the image `fails-after:SECONDS` it keeps crashing
//! after that time.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::store::rfc3339;

/// Its entry in `containerStatuses`, if the pod has one.
pub fn status(pod: &Value, now: Timestamp) -> Option<Value> {
    let container = pod["spec"]["containers"].get(1)?;
    let start = pod["status"]["startTime"]
        .as_str()
        .map_or(now, |it| it.parse().unwrap());
    let life = container["image"].as_str()?.strip_prefix("fails-after:");
    let life: i64 = life.map_or(i32::MAX.into(), |it| it.parse().unwrap());
    let age = now.duration_since(start).as_secs();
    let since_restart = age % (life + BACK_OFF_S);
    let state = match since_restart < life {
        true => {
            json!({"running": {"startedAt": rfc3339(now - SignedDuration::from_secs(since_restart))}})
        }
        false => json!({"waiting": {"reason": "CrashLoopBackOff"}}),
    };
    Some(json!({
        "name": container["name"], "image": container["image"], "imageID": "", "ready": since_restart < life,
        "restartCount": age / (life + BACK_OFF_S), "state": state,
        "lastState": (age >= life).then(|| json!({"terminated": {"exitCode": 1, "reason": "Error"}})),
    }))
}

const BACK_OFF_S: i64 = 10;
