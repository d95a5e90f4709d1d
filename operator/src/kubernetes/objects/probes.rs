//! The probes of a member's container.

use k8s_openapi::api::core::v1::{ExecAction, HTTPGetAction, Probe};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::names;
use crate::wanted::valid_spec::RoleSpec;

/// It must fail within the server's delay at a shutdown. Some kubelets and runtimes stop exec
/// probes in a terminating pod, so it uses HTTP.
pub(super) fn readiness(spec: &RoleSpec) -> Probe {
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
    if has_own_command {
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
