//! Measures memory, open files and disk from outside a process.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use e2e::level::Resource;

/// Each resource with the growth that is noise: a percentage, and an amount on top.
pub(super) const RESOURCES: [Resource; 3] = [
    // Between two thirds of the second act come 50,000 sessions, so this finds some tens of bytes
    // for each.
    Resource {
        name: "KiB of memory",
        percent: 5,
        amount: 1024,
    },
    // The clients that happen to be connected.
    Resource {
        name: "open files",
        percent: 0,
        amount: 5,
    },
    // Snapshots come after a random number of writes. A log that is never purged grows by half.
    Resource {
        name: "KiB of disk",
        percent: 20,
        amount: 0,
    },
];

/// An amount of each of the [`RESOURCES`].
pub(super) type Usage = [u64; RESOURCES.len()];

pub(super) struct Process {
    pub(super) name: String,
    pid: u32,
    folder: PathBuf,
}

impl Process {
    pub(super) fn new(name: &str, pid: u32, folder: PathBuf) -> Self {
        Self {
            name: name.to_owned(),
            pid,
            folder,
        }
    }

    pub(super) fn usage(&self) -> Result<Usage> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid));
        let status = status.with_context(|| format!("the {} has ended", self.name))?;
        // The kernel takes back pages of files, so only the anonymous ones can end a process.
        let memory = status
            .lines()
            .find_map(|it| it.strip_prefix("RssAnon:")?.strip_suffix("kB"));
        let memory = memory.with_context(|| format!("the {} has ended", self.name))?;
        let files = fs::read_dir(format!("/proc/{}/fd", self.pid))?.count();
        Ok([
            memory.trim().parse()?,
            files as u64,
            kib_below(&self.folder)?,
        ])
    }
}

fn kib_below(path: &Path) -> io::Result<u64> {
    let measured = fs::symlink_metadata(path).and_then(|file| match file.is_dir() {
        true => fs::read_dir(path)?.map(|it| kib_below(&it?.path())).sum(),
        false => Ok(file.blocks() / 2),
    });
    match measured {
        // Files are purged while they are counted.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        measured => measured,
    }
}
