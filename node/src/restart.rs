//! Starts a server again in the same process. That is much faster than a new container, and needs
//! no supervisor.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use node_core::zxid::Zxid;

/// The reason why a server has ended to repair itself.
#[derive(Debug, thiserror::Error)]
#[error("this server's tree differed from that of a quorum after {zxid}")]
pub(crate) struct Diverged {
    pub(crate) zxid: Zxid,
    /// The value of `digest_mismatches_count`.
    pub(crate) mismatches: u64,
}

/// The path of this program, or the reason why it is unknown. Only a restart needs it.
pub(crate) struct Program(io::Result<PathBuf>);

impl Program {
    /// Call this at the start. Once an upgrade has replaced the file, Linux reports a path that
    /// does not exist.
    pub(crate) fn find() -> Self {
        Self(std::env::current_exe())
    }

    /// Replaces this process by a new start of its program. Returns only if that fails.
    ///
    /// A repair is over before Prometheus has scraped the count of `mismatches`. So the new start
    /// goes on with it, and the alert fires.
    pub(crate) fn start_again(self, mismatches: u64) -> io::Error {
        let exec = |program| {
            Command::new(program)
                .args(std::env::args_os().skip(1))
                .env(MISMATCHES, mismatches.to_string())
                .exec()
        };
        let (Ok(error) | Err(error)) = self.0.map(exec);
        error
    }
}

/// The count that an earlier start of this process has passed on.
pub(crate) fn earlier_mismatches() -> u64 {
    std::env::var(MISMATCHES)
        .ok()
        .and_then(|it| it.parse().ok())
        .unwrap_or(0)
}

const MISMATCHES: &str = "ZOOKEEPER_NODE_DIGEST_MISMATCHES";
