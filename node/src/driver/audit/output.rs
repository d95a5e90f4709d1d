//! The place of the audit log: standard output, or a file that others may rotate. Only the audit
//! log's thread waits for it.
//!
//! The file is followed by its name, so a rotation needs no signal. Lines are appended, so it may
//! be truncated, too.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::logging;

/// The open file; see the module.
pub(super) struct Output {
    file: File,
    /// The state of `file` when it was opened.
    opened: Metadata,
    /// `None` for standard output.
    path: Option<PathBuf>,
    /// When a new file could not be opened, until one can.
    failed_at: Option<Instant>,
}

impl Output {
    pub(super) fn open(path: Option<PathBuf>) -> anyhow::Result<Self> {
        let (file, opened) = match &path {
            Some(path) => append_to(path, 0o666)
                .with_context(|| format!("cannot open {}; correct audit.file", path.display()))?,
            None => {
                let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
                let opened = file.metadata()?;
                (file, opened)
            }
        };
        Ok(Self {
            file,
            opened,
            path,
            failed_at: None,
        })
    }

    pub(super) fn write(&mut self, now: Instant, text: &str) -> io::Result<()> {
        self.follow(now);
        if self.failed_at.is_some() && self.file.metadata()?.nlink() == 0 {
            return Err(io::Error::other("its file was removed"));
        }
        logging::write_patiently(&mut self.file, text.as_bytes())
    }

    /// Opens the file again if its name leads to another one, or to none.
    pub(super) fn follow(&mut self, now: Instant) {
        let is_due = self.failed_at.is_none_or(|at| now >= at + LOOK_EVERY);
        let Some(path) = self.path.as_ref().filter(|_| is_due) else {
            return;
        };
        match fs::metadata(path) {
            Ok(named) if (named.dev(), named.ino()) == (self.opened.dev(), self.opened.ino()) => {
                self.failed_at = None;
                return;
            }
            Ok(_) => {}
            Err(_) => std::thread::sleep(TIME_TO_CREATE),
        }
        // Nobody may read the new file who could not read the old one.
        let old = self.file.metadata();
        match append_to(path, old.as_ref().unwrap_or(&self.opened).mode() & 0o666) {
            Ok((file, opened)) => {
                tracing::info!(file = %path.display(), "the audit log was rotated: opened the new file");
                (self.file, self.opened, self.failed_at) = (file, opened, None);
            }
            Err(error) => {
                if self.failed_at.replace(now).is_none() {
                    tracing::warn!(file = %path.display(), %error, "cannot open a new audit log: lines go to the old file until that works; check the owner and the mode");
                }
            }
        }
    }
}

fn append_to(path: &Path, mode: u32) -> io::Result<(File, Metadata)> {
    let mut options = File::options();
    let file = options.append(true).create(true).mode(mode).open(path)?;
    let opened = file.metadata()?;
    Ok((file, opened))
}

/// How often to look for a new file while no line comes, or after a failure.
pub(super) const LOOK_EVERY: Duration = Duration::from_secs(1);

/// After its renaming, logrotate creates the new file. It complains if somebody else is faster.
const TIME_TO_CREATE: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn after_any_two_rotations_the_next_line_is_alone_in_the_named_file() {
        let rotations: [fn(&Path, &Path); 4] = [
            |path, old| fs::rename(path, old).unwrap(),
            |path, old| {
                fs::rename(path, old).unwrap();
                append_to(path, 0o600).unwrap();
            },
            |path, old| {
                fs::copy(path, old).unwrap();
                File::create(path).unwrap();
            },
            |path, old| {
                fs::copy(path, old).unwrap();
                fs::remove_file(path).unwrap();
            },
        ];
        for (first, second) in (0..16).map(|n| (n / 4, n % 4)) {
            let dir = tempfile::tempdir().unwrap();
            let [path, a, b] = ["audit", "a", "b"].map(|name| dir.path().join(name));
            let mut output = Output::open(Some(path.clone())).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
            output.write(Instant::now(), "1\n").unwrap();
            rotations[first](&path, &a);
            output.write(Instant::now(), "2\n").unwrap();
            rotations[second](&path, &b);
            output.write(Instant::now(), "3\n").unwrap();
            let found = [&a, &b, &path].map(|file| fs::read_to_string(file).unwrap());
            assert_eq!(found, ["1\n", "2\n", "3\n"], "{first}, {second}");
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        }
    }

    #[test]
    fn without_a_new_file_lines_go_to_the_old_one_or_count_as_lost() {
        let dir = tempfile::tempdir().unwrap();
        let [path, old] = ["audit", "old"].map(|name| dir.path().join(name));
        let (mut output, now) = (Output::open(Some(path.clone())).unwrap(), Instant::now());
        fs::rename(&path, &old).unwrap();
        fs::create_dir(&path).unwrap();
        output.write(now, "1\n").unwrap();
        assert_eq!(fs::read_to_string(&old).unwrap(), "1\n");
        fs::remove_file(&old).unwrap();
        output.write(now, "2\n").unwrap_err();
        fs::remove_dir(&path).unwrap();
        output.write(now + LOOK_EVERY, "3\n").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "3\n");
    }
}
