//! A memory limit as a container has it: a cgroup, of version 1 or 2.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};

/// The cgroup of one server. The lab's janitor finds it by its name, and removes it.
#[derive(Debug)]
pub struct MemoryLimit(PathBuf);

impl MemoryLimit {
    /// Makes the cgroup, which has no process yet.
    pub fn new(lab_namespace: &str, mib: u32) -> Result<Self> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let name = format!("{lab_namespace}-{}", NEXT.fetch_add(1, Ordering::Relaxed));
        let root = Path::new("/sys/fs/cgroup");
        let (group, limit, swap) = if root.join("cgroup.controllers").exists() {
            write(&root.join("cgroup.subtree_control"), "+memory")
                .context("a container needs --privileged and --cgroupns=host")?;
            (root.join(name), "memory.max", "memory.swap.max")
        } else {
            (
                root.join("memory").join(name),
                "memory.limit_in_bytes",
                "memory.swappiness",
            )
        };
        fs::create_dir(&group).with_context(|| format!("cannot create {}", group.display()))?;
        write(&group.join(limit), &format!("{mib}M"))?;
        // Pods have no swap. A kernel without swap lacks the file.
        if group.join(swap).exists() {
            write(&group.join(swap), "0")?;
        }
        Ok(Self(group))
    }

    /// Puts a running process under the limit. What it has taken until then is not counted.
    pub fn admit(self, pid: u32) -> Result<()> {
        write(&self.0.join("cgroup.procs"), &pid.to_string())
    }

    /// The words to put before a command to run it under the limit.
    pub(crate) fn wrapper(self) -> [OsString; 4] {
        let script = r#"echo $$ > "$0"/cgroup.procs && exec "$@""#;
        ["sh".into(), "-c".into(), script.into(), self.0.into()]
    }
}

fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).with_context(|| format!("cannot write {text} to {}", path.display()))
}
