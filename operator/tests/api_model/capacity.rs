//! What the data takes of memory and disks, and what keeps a server from starting on a volume.

use operator::membership::ServerId;
use serde_json::Value;
use zoo::usage::{Fill, Usage};

use super::defaults::bytes;
use super::ensemble::{EXIT_CONFIG, Server};
use super::world::World;

/// The exit code of a server, and its last words if they are not the usual ones.
pub type Exit = (i32, Option<&'static str>);

impl World {
    /// A member's figures, if the story has clients or a size for the data.
    pub fn usage_of(&self, id: u32) -> Option<Usage> {
        let of_clients = self.ensemble.clients.as_ref().map(|it| it.usage(id));
        let Some(size) = self.ensemble.tree_bytes else {
            return of_clients;
        };
        // A leader goes by the smallest limit among the voters that it hears.
        let heard = self
            .voters()
            .into_iter()
            .filter(|it| self.leader() == Some(ServerId(id)) && self.serves(*it));
        let least = heard
            .map(|it| it.0)
            .chain([id])
            .filter_map(|it| self.memory_limit(it))
            .min();
        Some(Usage {
            memory_bytes: PROGRAM_BYTES + size,
            disk_bytes: 3 * size,
            memory_limit_bytes: self.memory_limit(id),
            tree: least.map(|it| Fill {
                bytes: size,
                limit: tree_limit(it),
            }),
            ..of_clients.unwrap_or_default()
        })
    }

    /// The memory limit of a member's pod.
    pub fn memory_limit(&self, id: u32) -> Option<u64> {
        let pod = self.store.find(&Self::pod_key(id))?;
        pod["spec"]["containers"][0]["resources"]["limits"]["memory"]
            .as_str()
            .map(bytes)
    }

    /// Checks that a server may use the files on its volume.
    pub fn open_volume(&mut self, pod: &Value, server: &Server) -> Result<(), Exit> {
        let Some(volume) = self.volumes.get_mut(&server.volume) else {
            return Ok(());
        };
        if volume.is_foreign {
            return Err((EXIT_CONFIG, Some(FOREIGN)));
        }
        let [user, group] =
            ["runAsUser", "fsGroup"].map(|it| pod["spec"]["securityContext"][it].as_i64());
        // With `OnRootMismatch`, the kubelet opens the files to the group only if that is new.
        if self.checks_owners && volume.owner.is_some_and(|it| it.0 != user && it.1 == group) {
            return Err((EXIT_CONFIG, Some(DENIED)));
        }
        volume.owner = Some((user, group));
        match volume.has_io_errors {
            true => Err((1, Some("Input/output error (os error 5)"))),
            false => Ok(()),
        }
    }
}

/// The tree's share of a memory limit, as in `docs/reference/memory.md`.
pub fn tree_limit(memory: u64) -> u64 {
    memory.saturating_sub(PROGRAM_BYTES) / 8 * 5
}

const PROGRAM_BYTES: u64 = 16 << 20;
const FOREIGN: &str = "/data/myid: /data holds the data of another server";
const DENIED: &str = "cannot open /data/version-2: Permission denied (os error 13)";
