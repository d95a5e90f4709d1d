//! Explains why a pod does not run, and what to do about it.

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};

use super::condition::unscheduled;
use crate::advice::{Advice, Cause, Remedy};
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::pod::{DATA, LOG};
use crate::observed::TroubleKind;

/// What the planner and the user need to know about a member that does not run.
pub(crate) type Diagnosis = (TroubleKind, Advice);

/// Why a pod does not run; `None` if it runs or is just starting.
pub(crate) fn of(pod: &Pod) -> Option<Diagnosis> {
    unschedulable(pod)
        .or_else(|| container(pod).and_then(waiting))
        .or_else(|| container(pod).and_then(dying))
        .or_else(|| other_container(pod))
}

/// A sidecar or an init container that keeps the pod from being ready. A webhook may have added it.
fn other_container(pod: &Pod) -> Option<Diagnosis> {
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
fn failure(container: &ContainerStatus) -> Option<Diagnosis> {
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
    let advice = Advice::new(
        Cause::SidecarFails,
        format!("its container {name} fails ({how}){said}"),
    );
    Some((
        TroubleKind::OtherContainer,
        advice.offer(&[Remedy::CorrectSidecar]),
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

/// True if the scheduler refuses a pod, and does not say that a volume cannot be made or bound.
pub(crate) fn fits_on_no_node(pod: &Pod) -> bool {
    let why = unscheduled(pod).and_then(|it| it.message.as_deref());
    let why = why.unwrap_or_default().to_lowercase();
    unschedulable(pod).is_some() && !OF_STORAGE.iter().any(|it| why.contains(it))
}

fn unschedulable(pod: &Pod) -> Option<Diagnosis> {
    let condition = unscheduled(pod).filter(|it| it.reason.as_deref() == Some("Unschedulable"))?;
    let why = condition.message.as_deref().unwrap_or("no node accepts it");
    let cause = match why.contains("volume node affinity")
        || why.contains("PersistentVolume's node affinity")
    {
        true => Cause::VolumeOnOtherNode,
        false => Cause::Unschedulable,
    };
    let advice = Advice::new(
        cause,
        format!("its pod cannot be scheduled: {}", brief(why)),
    );
    Some((
        TroubleKind::Scheduling,
        advice.offer(&[Remedy::MakeRoom, Remedy::ChangePlacement]),
    ))
}

/// Why a container is waiting, unless it is just starting.
fn waiting(container: &ContainerStatus) -> Option<Diagnosis> {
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
        | "SignatureValidationFailed" => of_template(
            Cause::ImageNotPulled,
            format!("the image {image} cannot be pulled{why}"),
            Remedy::CorrectImage,
        ),
        "CreateContainerConfigError"
        | "CreateContainerError"
        | "RunContainerError"
        | "StartError"
        | "PreCreateHookError"
        | "PreStartHookError"
        | "PostStartHookError" => of_template(
            Cause::ContainerNotCreated,
            format!("its container cannot be created{why}"),
            Remedy::CorrectPod,
        ),
        "CrashLoopBackOff" => crash(container),
        _ => return None,
    })
}

/// A container that keeps crashing: between two runs, or just restarted.
fn dying(container: &ContainerStatus) -> Option<Diagnosis> {
    if container.ready {
        return None;
    }
    last_end(container).filter(|end| end.exit_code != 0)?;
    Some(crash(container))
}

fn crash(container: &ContainerStatus) -> Diagnosis {
    let Some(end) = last_end(container) else {
        let advice = Advice::new(Cause::Crashing, "it crashes right after the start");
        return (TroubleKind::Crash, advice.offer(&[Remedy::ReadLogs]));
    };
    if end.reason.as_deref() == Some("OOMKilled") {
        let finding = "it was killed for using more memory than its limit";
        return of_template(Cause::OutOfMemory, finding.into(), Remedy::RaiseMemory);
    }
    // The last line of a log usually says why.
    let mut log = end.message.as_deref().unwrap_or_default().lines();
    let line = log.rfind(|it| !it.trim().is_empty()).unwrap_or_default();
    let said = because(line);
    let of_volume = |cause, what: &str| {
        (
            TroubleKind::Volume,
            Advice::new(cause, format!("{what}{said}")),
        )
    };
    match end.exit_code {
        EXIT_DAMAGED => of_volume(Cause::DataLost, "its data is damaged"),
        // The server takes its directories for a part of its configuration. So the exit code does
        // not tell a wrong setting from a wrong volume, and only its words do.
        _ if line.contains("holds the data of ") => {
            of_volume(Cause::ForeignData, "its volume was used before")
        }
        // A port below 1024 is denied in the same words, but without a path.
        _ if line.contains("Permission denied")
            && [DATA, LOG].iter().any(|it| line.contains(it)) =>
        {
            let advice = Advice::new(
                Cause::VolumeNotWritable,
                format!("it may not write to its volume{said}"),
            )
            .offer_after("if runAsUser has changed, ", &[Remedy::SetFsGroup])
            .note("the storage class must support fsGroup");
            (TroubleKind::Template, advice)
        }
        EXIT_CONFIGURATION => of_template(
            Cause::ConfigRejected,
            format!("it rejects its configuration{said}"),
            Remedy::CorrectConfig,
        ),
        code => {
            // It may lack the room to start.
            let cause = match line.contains("No space left on device") {
                true => Cause::DiskFull,
                false => Cause::Crashing,
            };
            (
                TroubleKind::Crash,
                Advice::new(cause, format!("it died with exit code {code}{said}")),
            )
        }
    }
}

fn of_template(cause: Cause, finding: String, remedy: Remedy) -> Diagnosis {
    (
        TroubleKind::Template,
        Advice::new(cause, finding).offer(&[remedy]),
    )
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

/// Exit code of a server whose configuration or command line is wrong.
const EXIT_CONFIGURATION: i32 = 2;
/// Exit code of a server that has found its storage damaged.
pub(crate) const EXIT_DAMAGED: i32 = 3;
/// The scheduler's words for claims without a volume, in lower case.
const OF_STORAGE: [&str; 4] = [
    "persistentvolumeclaim",
    "persistent volume",
    "free storage",
    "storageclass",
];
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
                    found
                        .as_ref()
                        .and_then(|(_, it)| it.message.split(';').next()),
                    cause
                        .map(|it| format!("its container proxy fails ({it})"))
                        .as_deref()
                );
            }
        }
    }
}
