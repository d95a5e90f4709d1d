//! Refuses a memory limit that the present data does not fit. Pure.
//!
//! The canary period of a rollout cannot catch it: the first voter stays ready, but its limit makes
//! the whole ensemble refuse writes.

use k8s_openapi::api::core::v1::ResourceRequirements;

use super::valid_spec::{RoleSpec, ValidSpec};
use super::validate::{Problem, bytes};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::membership::Role;

/// A setting that limits a server's memory.
#[derive(Clone, Copy, Debug)]
pub enum Limit {
    /// The limit of the container with this name.
    Container(&'static str),
    /// `memoryLimitInMb`.
    Config,
}

impl Limit {
    /// Checks an edit. Only a lowered limit is refused, so that a full ensemble can be changed.
    pub fn check_edit(
        self,
        before: &ValidSpec,
        valid_spec: &ValidSpec,
        status: &ZooKeeperEnsembleStatus,
    ) -> Option<Problem> {
        let needed = needed_for(status.data_size?.tree_bytes);
        [Role::Voter, Role::Observer].into_iter().find_map(|role| {
            let spec = Some(valid_spec.role(role)).filter(|it| it.replicas > 0)?;
            let new = self.of(spec).filter(|it| *it < needed)?;
            // A raise that has not reached all members can be taken back.
            let members = status.members.iter().filter(|it| it.role == role.to_string());
            let in_use = members.filter_map(|it| it.usage.as_ref()?.memory_limit_bytes);
            let mut old = in_use.chain(self.of(before.holder_of_data(role)));
            old.all(|old| new < old).then(|| Problem {
                path: self.path().into(),
                message: format!("{}Mi cannot hold the data of the {role}s; choose at least {}Mi, or delete znodes first", new >> 20, (needed >> 20) + 1),
            })
        })
    }

    fn of(self, spec: &RoleSpec) -> Option<i64> {
        match self {
            Self::Container(name) => {
                let pods = spec.overrides.iter().flat_map(|it| &it.spec);
                let servers = pods
                    .flat_map(|it| &it.containers)
                    .filter(|it| it.name == name);
                let all = spec
                    .resources
                    .iter()
                    .chain(servers.flat_map(|it| &it.resources));
                let limit = |it: &ResourceRequirements| bytes(it.limits.as_ref()?.get("memory")?);
                all.rev().find_map(limit).map(|it| it as i64)
            }
            Self::Config => {
                let mebibytes: i64 = spec.config.get("memoryLimitInMb")?.parse().ok()?;
                Some(mebibytes.saturating_mul(1 << 20))
            }
        }
        // Zero means no limit in both.
        .filter(|it| *it > 0)
    }

    fn path(self) -> &'static str {
        match self {
            Self::Container(_) => "spec.resources.limits.memory",
            Self::Config => "spec.config.memoryLimitInMb",
        }
    }
}

/// The limit at which a tree takes 80 % of its share, which is five eighths of what the program
/// leaves (docs/reference/memory.md). The margin covers the age of the figure.
fn needed_for(tree_bytes: i64) -> i64 {
    tree_bytes.saturating_mul(2).saturating_add(PROGRAM_BYTES)
}

const PROGRAM_BYTES: i64 = 16 << 20;
