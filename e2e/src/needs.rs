//! The only way to skip a test. It begins with a line like `needs::long()?`, and if that need is
//! not met, the [harness](crate::harness) reports it as ignored, with the reason.
//!
//! A need is something that the caller chooses, such as the depth or the cluster. A missing program
//! is a failure.

use anyhow::Result;

use crate::kube::cluster::{Capability, Cluster};
use crate::kube::fault::Faults;
use crate::kube::operator::Operator;
pub use crate::unmet::unless as that;

/// For a test that takes too long for every build.
pub fn long() -> Result<()> {
    that(depth::is_long(), "ZK_TEST_DEPTH=long")
}

/// The same for the tests in `e2e/tests/kubernetes`.
pub fn long_on_cluster() -> Result<()> {
    let all = std::env::var("ZK_E2E_KUBERNETES").is_ok_and(|value| value == "all");
    that(depth::is_long() || all, "ZK_E2E_KUBERNETES=all")
}

/// A cluster with these capabilities.
pub fn cluster(capabilities: &[Capability]) -> Result<&'static Cluster> {
    let cluster = Cluster::find()?;
    for &capability in capabilities {
        that(cluster.can(capability), &format!("a cluster {capability}"))?;
    }
    Ok(cluster)
}

/// A cluster whose pods, nodes and control plane can be broken.
pub fn faults() -> Result<Faults> {
    cluster(&[Capability::RunOnNodes]).map(|_| Faults::new())
}

/// A cluster on which the test may replace the operator's Helm release.
pub fn helm() -> Result<()> {
    let cluster = cluster(&[Capability::ChangeAddOns])?;
    that(
        !Operator { cluster }.is_given(),
        "an operator of its own: unset ZK_E2E_OPERATOR",
    )
}
