//! Starts a member's program so that it dies with the operator.
//!
//! The operator runs itself with a hidden subcommand that calls this, because only the child can
//! ask the system to be killed when its parent dies. Only Linux offers that.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use rustix::process::{self, Pid};

/// Replaces this process by `NODE serve ZOO_CFG`, which is killed when the process `parent` dies.
/// Returns only on failure.
pub fn launch(parent: i32, node: &Path, zoo_cfg: &Path) -> std::io::Error {
    launch_task(parent, node, &[OsStr::new("serve"), zoo_cfg.as_os_str()])
}

/// The same for any program.
pub fn launch_task(parent: i32, program: &Path, args: &[impl AsRef<OsStr>]) -> std::io::Error {
    #[cfg(target_os = "linux")]
    if let Err(error) = process::set_parent_process_death_signal(Some(process::Signal::KILL)) {
        return error.into();
    }
    // The parent may have died before the request above.
    if process::getppid() != Pid::from_raw(parent) {
        return std::io::Error::other("the operator has ended");
    }
    Command::new(program).args(args).exec()
}
