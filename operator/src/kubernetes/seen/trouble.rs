//! Explains why a pod does not run, and what to do about it.

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};

use super::condition::unscheduled;
use crate::kubernetes::objects::names;
use crate::observed::{Trouble, TroubleKind};

/// Why a pod does not run; `None` if it runs or is just starting.
pub(crate) fn of(pod: &Pod) -> Option<Trouble> {
    unschedulable(pod)
        .or_else(|| container(pod).and_then(waiting))
        .or_else(|| container(pod).and_then(dying))
        .or_else(|| other_container(pod))
}

/// A sidecar or an init container that keeps the pod from being ready. A webhook may have added it.
fn other_container(pod: &Pod) -> Option<Trouble> {
    let status = pod
        .status
        .as_ref()
        .filter(|_| pod.metadata.deletion_timestamp.is_none())?;
    let all = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses)
        .flatten();
    all.filter(|it| it.name != names::CONTAINER && !it.ready)
        .find_map(failure)
}

/// A container that runs again is given its time, whatever its last end was.
fn failure(container: &ContainerStatus) -> Option<Trouble> {
    let state = container.state.as_ref().filter(|it| it.running.is_none())?;
    let stuck = waiting(container).and(state.waiting.as_ref());
    let (how, said) =
        match last_end(container).filter(|_| stuck.is_some() || state.terminated.is_some()) {
            Some(end) => {
                let reason = end.reason.as_deref().unwrap_or("ended");
                (
                    format!("{reason} with exit code {}", end.exit_code),
                    &end.message,
                )
            }
            None => (stuck?.reason.clone()?, &stuck?.message),
        };
    let (name, said) = (
        &container.name,
        because(said.as_deref().unwrap_or_default()),
    );
    let cure = "see its log, and correct pod.overrides or the webhook that adds it";
    Some(trouble(
        TroubleKind::OtherContainer,
        format!("its container {name} fails ({how}){said}; {cure}"),
    ))
}

/// The server's container.
pub(crate) fn container(pod: &Pod) -> Option<&ContainerStatus> {
    let status = pod.status.as_ref()?;
    let mut containers = status.container_statuses.iter().flatten();
    containers.find(|container| container.name == names::CONTAINER)
}

/// How the server's last run ended, if it is not running or was restarted.
pub(crate) fn last_end(container: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    let states = container.state.iter().chain(&container.last_state);
    states.flat_map(|state| &state.terminated).next()
}

/// True if the kubelet or the scheduler cannot make progress until something else changes.
pub(crate) fn is_stuck(pod: &Pod) -> bool {
    unschedulable(pod).is_some() || container(pod).and_then(waiting).is_some()
}

fn unschedulable(pod: &Pod) -> Option<Trouble> {
    let condition = unscheduled(pod).filter(|it| it.reason.as_deref() == Some("Unschedulable"))?;
    let why = condition.message.as_deref().unwrap_or("no node accepts it");
    let cure = match why.contains("volume node affinity")
        || why.contains("PersistentVolume's node affinity")
    {
        true => "; zke replace gives up a volume on a node that is excluded",
        false => "",
    };
    Some(trouble(
        TroubleKind::Scheduling,
        format!(
            "its pod cannot be scheduled: {}; free up resources on the nodes, or change resources, pod.affinity, pod.nodeSelector, pod.tolerations or storage{cure}",
            brief(why)
        ),
    ))
}

/// Why a container is waiting, unless it is just starting.
fn waiting(container: &ContainerStatus) -> Option<Trouble> {
    let waiting = container.state.as_ref()?.waiting.as_ref()?;
    let why = because(waiting.message.as_deref().unwrap_or_default());
    let image = &container.image;
    Some(match waiting.reason.as_deref()? {
        "ErrImagePull"
        | "ImagePullBackOff"
        | "InvalidImageName"
        | "ErrImageNeverPull"
        | "RegistryUnavailable"
        | "ImageInspectError"
        | "SignatureValidationFailed" => trouble(
            TroubleKind::Template,
            format!(
                "the image {image} cannot be pulled{why}; correct spec.image or spec.imagePullSecrets"
            ),
        ),
        "CreateContainerConfigError"
        | "CreateContainerError"
        | "RunContainerError"
        | "StartError"
        | "PreCreateHookError"
        | "PreStartHookError"
        | "PostStartHookError" => trouble(
            TroubleKind::Template,
            format!(
                "its container cannot be created{why}; correct spec.pod, spec.image or what they refer to"
            ),
        ),
        "CrashLoopBackOff" => crash(container),
        _ => return None,
    })
}

/// A container that keeps crashing: between two runs, or just restarted.
fn dying(container: &ContainerStatus) -> Option<Trouble> {
    if container.ready {
        return None;
    }
    last_end(container).filter(|end| end.exit_code != 0)?;
    Some(crash(container))
}

fn crash(container: &ContainerStatus) -> Trouble {
    let Some(end) = last_end(container) else {
        return trouble(
            TroubleKind::Crash,
            "it crashes right after the start; see its log".into(),
        );
    };
    if end.reason.as_deref() == Some("OOMKilled") {
        return trouble(
            TroubleKind::Template,
            "it was killed for using more memory than its limit; raise resources.limits.memory"
                .into(),
        );
    }
    // The last line of a log usually says why.
    let mut log = end.message.as_deref().unwrap_or_default().lines();
    let said = because(log.rfind(|it| !it.trim().is_empty()).unwrap_or_default());
    match end.exit_code {
        EXIT_CONFIGURATION => trouble(
            TroubleKind::Template,
            format!("it rejects its configuration{said}; correct spec.config"),
        ),
        EXIT_DAMAGED => trouble(TroubleKind::Volume, format!("its data is damaged{said}")),
        code => trouble(
            TroubleKind::Crash,
            format!("it died with exit code {code}{said}"),
        ),
    }
}

/// A message with a colon before it, if there is one.
pub(super) fn because(text: &str) -> String {
    let words = brief(text);
    if words.is_empty() {
        words
    } else {
        format!(": {words}")
    }
}

/// A text on a single line, short enough for the status.
fn brief(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(MESSAGE_MAX) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text.trim_end_matches('.').to_owned(),
    }
}

pub(crate) fn trouble(kind: TroubleKind, words: String) -> Trouble {
    Trouble { kind, words }
}

/// Exit code of a server whose configuration or command line is wrong.
const EXIT_CONFIGURATION: i32 = 2;
/// Exit code of a server that has found its storage damaged.
pub(crate) const EXIT_DAMAGED: i32 = 3;
const MESSAGE_MAX: usize = 300;

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn a_failing_sidecar_or_init_container_is_named_with_its_reason() {
        for list in ["containerStatuses", "initContainerStatuses"] {
            for (state, cause) in [
                (
                    json!({"terminated": {"exitCode": 7, "reason": "Error"}}),
                    Some("Error with exit code 7"),
                ),
                (
                    json!({"waiting": {"reason": "ErrImagePull"}}),
                    Some("ErrImagePull"),
                ),
                (json!({"waiting": {"reason": "PodInitializing"}}), None),
            ] {
                let pod =
                    json!({"status": {list: [{"name": "proxy", "ready": false, "state": state}]}});
                let found = super::of(&serde_json::from_value(pod).unwrap());
                assert_eq!(
                    found.as_ref().and_then(|it| it.words.split(';').next()),
                    cause
                        .map(|it| format!("its container proxy fails ({it})"))
                        .as_deref()
                );
            }
        }
    }
}
