//! Starts a member's program so that it dies with the operator.
//!
//! The operator runs itself with a hidden subcommand, because only the child can ask the system to
//! be killed when its parent dies. Only Linux offers that.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use rustix::process::{self, Pid};

/// The hidden subcommands. Every program that calls [`crate::main`] must accept them.
#[derive(Debug, clap::Subcommand)]
pub enum Launch {
    /// Become a member's server, which dies with the operator.
    #[command(hide = true)]
    Launch {
        /// The operator's process.
        parent: i32,
        /// The server's program.
        node: PathBuf,
        /// The member's configuration.
        zoo_cfg: PathBuf,
    },
    /// Become another program, which dies with the operator.
    #[command(hide = true, name = "launch-task")]
    Task {
        /// The operator's process.
        parent: i32,
        /// The program.
        program: PathBuf,
        /// Its arguments.
        #[arg(last = true)]
        args: Vec<String>,
    },
}

impl Launch {
    /// Replaces this process by the program. Returns only on failure, which it reports.
    pub fn exec(&self) -> ExitCode {
        let (program, error) = match self {
            Self::Launch {
                parent,
                node,
                zoo_cfg,
            } => {
                let args = [OsStr::new("serve"), zoo_cfg.as_os_str()];
                (node, exec(*parent, node, &args))
            }
            Self::Task {
                parent,
                program,
                args,
            } => (program, exec(*parent, program, args)),
        };
        eprintln!("cannot run {}: {error}", program.display());
        ExitCode::FAILURE
    }
}

/// Replaces this process by a program that is killed when the process `parent` dies.
fn exec(parent: i32, program: &Path, args: &[impl AsRef<OsStr>]) -> std::io::Error {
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
