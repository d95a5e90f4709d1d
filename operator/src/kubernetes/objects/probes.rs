//! The probes of a member's container.

use k8s_openapi::api::core::v1::{ExecAction, HTTPGetAction, Probe};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::names;
use crate::kubernetes::Settings;
use crate::wanted::cluster::RoleSpec;

/// It must fail within the server's delay at a shutdown. Some kubelets and runtimes stop exec
/// probes in a terminating pod, so it uses HTTP where that is known to work.
pub(super) fn readiness(spec: &RoleSpec, image: &str, settings: &Settings) -> Probe {
    let by_exec = probe("ready", 2, 2);
    // A probe can have only one action, and overrides are merged over it.
    let mut containers = spec
        .overrides
        .iter()
        .flat_map(|it| &it.spec)
        .flat_map(|it| &it.containers);
    let has_own_command = containers.any(|it| {
        it.name == names::CONTAINER
            && it
                .readiness_probe
                .as_ref()
                .is_some_and(|it| it.exec.is_some())
    });
    if has_own_command || !answers_ready(image, &settings.zke_image) {
        return by_exec;
    }
    let request = HTTPGetAction {
        path: Some("/ready".into()),
        port: IntOrString::Int(names::METRICS_PORT.into()),
        ..HTTPGetAction::default()
    };
    Probe {
        exec: None,
        http_get: Some(request),
        ..by_exec
    }
}

/// True if an image is of 0.4.0 or later: by the version in its tag, or else because it has the tag
/// of the operator's own release. With a wrong guess no pod would become ready.
fn answers_ready(image: &str, released: &str) -> bool {
    let Some(own) = tag(image) else {
        return false;
    };
    let minor = own
        .strip_prefix("0.")
        .and_then(|it| it.split_once('.')?.0.parse::<u32>().ok());
    minor.map_or(Some(own) == tag(released), |minor| minor >= 4)
}

fn tag(image: &str) -> Option<&str> {
    let (_, tag) = image
        .split('@')
        .next()?
        .rsplit('/')
        .next()?
        .split_once(':')?;
    Some(tag.trim_end_matches("-kerberos"))
}

/// A probe that runs the server's own program. The liveness probe does not depend on a quorum.
pub(super) fn probe(question: &str, period_seconds: i32, failure_threshold: i32) -> Probe {
    Probe {
        exec: Some(ExecAction {
            command: Some(vec![PROGRAM.into(), question.into()]),
        }),
        period_seconds: Some(period_seconds),
        timeout_seconds: Some(5),
        failure_threshold: Some(failure_threshold),
        ..Probe::default()
    }
}

const PROGRAM: &str = "/zookeeper-node";

#[cfg(test)]
mod tests {
    #[test]
    fn only_an_image_that_is_known_to_answer_is_probed_by_http() {
        for image in [
            "mirror:5000/node:0.4.0",
            "node:0.12.1-kerberos",
            "node:main@sha256:ab",
        ] {
            assert!(super::answers_ready(image, "zke:main"), "{image}");
        }
        for image in [
            "node:0.3.0",
            "node:1.7",
            "mirror:5000/node",
            "node@sha256:ab",
        ] {
            assert!(!super::answers_ready(image, "zke:main"), "{image}");
        }
    }
}
