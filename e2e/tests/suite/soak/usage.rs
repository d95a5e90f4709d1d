//! Measures memory, open files and disk from outside a process, and judges whether they level off.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use e2e::report::{median, say};

/// Each resource with the growth that is noise: a percentage, and an amount on top.
const RESOURCES: [Resource; 3] = [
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

struct Resource {
    name: &'static str,
    percent: u64,
    amount: u64,
}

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

/// Compares the median of the last third of each process's samples with that of the third before.
/// The first third is its warm-up.
pub(super) fn ensure_level(samples: &BTreeMap<&str, Vec<Usage>>) -> Result<()> {
    let mut growing = Vec::new();
    for (process, samples) in samples {
        for (index, resource) in RESOURCES.iter().enumerate() {
            let amounts = Vec::from_iter(samples.iter().map(|usage| usage[index]));
            let third = |n: usize| {
                median(&amounts[n * amounts.len() / 3..(n + 1) * amounts.len() / 3])
                    .context("the run is too short to judge; raise ZK_E2E_SECONDS")
            };
            let (first, second, last) = (third(0)?, third(1)?, third(2)?);
            let line = format!("{process}: {first}, {second}, {last} {}", resource.name);
            say(&line);
            if last > second + second * resource.percent / 100 + resource.amount {
                growing.push(line);
            }
        }
    }
    ensure!(growing.is_empty(), "these do not level off: {growing:#?}");
    Ok(())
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

#[test]
fn steady_growth_of_any_resource_fails_but_a_warm_up_and_a_peak_do_not() {
    let judge =
        |usage: fn(u64) -> Usage| ensure_level(&[("example", (0..90).map(usage).collect())].into());
    assert!(judge(|n| [500 * n.min(30), if n == 80 { 99 } else { 30 }, 9000]).is_ok());
    assert!(judge(|n| [10_000 + 100 * n, 30, 9000]).is_err());
    assert!(judge(|n| [10_000, 30 + n / 3, 9000]).is_err());
    assert!(judge(|n| [10_000, 30, 9000 + 300 * n]).is_err());
}
