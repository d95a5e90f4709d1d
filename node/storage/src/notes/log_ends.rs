//! The last transaction of each closed log file, in a small file of our own beside the log.
//!
//! Within an epoch zxids are consecutive, so a missing transaction leaves a gap. At the end of an
//! epoch it does not: only this list shows that an epoch's last transactions, or a whole file, are
//! missing.

use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::dirs::{self, LOG};
use crate::disk::files::Dir;
use crate::log::log_file::{LogFileReader, Next};
use crate::notes::marks::Known;
use node_core::limits;

/// The name of the file, in the log's directory.
pub const FILE: &str = "zookeeper-node.ends";

/// A closed log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// The zxid in its name, which is its first transaction.
    pub first: Zxid,
    /// Its last flushed transaction.
    pub last: Zxid,
}

/// Reads the list, oldest first. Fails if it exists but cannot be read.
pub fn read(dir: &Dir) -> Result<Vec<End>, StorageError> {
    let path = dir.join(FILE);
    let Some(content) = dir.content(FILE)? else {
        return Ok(Vec::new());
    };
    let text = String::from_utf8_lossy(&content);
    let whole = text.trim_end().rsplit_once('\n');
    match whole.filter(|(lines, sum)| *sum == seal(lines)) {
        Some((lines, _)) => Ok(lines.lines().filter_map(parse).collect()),
        None => Err(StorageError::MarksDamaged { path }),
    }
}

fn parse(line: &str) -> Option<End> {
    let (first, last) = line.split_once(' ')?;
    let zxid = |hex| i64::from_str_radix(hex, 16).ok().map(Zxid);
    Some(End {
        first: zxid(first)?,
        last: zxid(last)?,
    })
}

fn seal(lines: &str) -> String {
    format!("sum {:016x}", crate::notes::marks::sum(lines.as_bytes()))
}

/// Rewrites the list durably, as `change` leaves it.
fn rewrite(dir: &Dir, change: impl FnOnce(&mut Vec<End>)) -> Result<(), StorageError> {
    let old = read(dir)?;
    let mut ends = old.clone();
    change(&mut ends);
    if ends == old {
        return Ok(());
    }
    let lines: Vec<String> = ends
        .iter()
        .map(|end| format!("{:x} {:x}", end.first.0, end.last.0))
        .collect();
    let lines = format!("first last\n{}", lines.join("\n"));
    let text = format!("{lines}\n{}\n", seal(&lines));
    dir.replace(&dir.join(FILE), text.as_bytes())
}

/// Notes that these files are no longer written. If a file is noted twice, the later end counts. Of
/// the files that are gone, only the newest are remembered: each start checks whether a snapshot
/// holds what was in them.
pub(crate) fn add(dir: &Dir, ended: &[End]) -> Result<(), StorageError> {
    if ended.is_empty() {
        return Ok(());
    }
    let there = dirs::log_files(dir)?;
    rewrite(dir, |ends| {
        for end in ended {
            ends.retain(|old| old.first != end.first);
            ends.push(*end);
        }
        ends.sort_by_key(|end| end.first);
        let is_gone = |end: &End| !there.iter().any(|file| file.zxid == end.first);
        let gone = ends.iter().filter(|end| is_gone(end)).count();
        let mut too_many = gone.saturating_sub(limits::LOG_FILES_GONE);
        ends.retain(|end| {
            let is_forgotten = too_many > 0 && is_gone(end);
            too_many -= usize::from(is_forgotten);
            !is_forgotten
        });
    })
}

/// Finds the ends of files that came without a list, from a backup or from Apache's server. Leaves
/// out the newest file, and those that no recovery from the snapshot of `base` reads.
pub(crate) fn unlisted(dir: &Dir, base: Zxid) -> Result<Vec<End>, StorageError> {
    let (listed, files) = (read(dir)?, dirs::log_files(dir)?);
    let mut ends = Vec::new();
    for (file, next) in files.iter().zip(files.iter().skip(1)) {
        let first = file.zxid;
        if next.zxid.0 <= base.0.saturating_add(1) || listed.iter().any(|end| end.first == first) {
            continue;
        }
        let last = LogFileReader::open(dir, &file.path).and_then(|mut reader| {
            while let Next::Record(_) = reader.next_record()? {}
            Ok(reader.last())
        });
        match last {
            // This start did not need the file. One that does will find the damage.
            Err(error) if error.is_damage() => {}
            last => ends.push(End { first, last: last? }),
        }
    }
    Ok(ends)
}

/// Prepares the list for the removal of everything after `last` from the log. The file that holds
/// `last` stays in the list, so that its loss is noticed.
pub(crate) fn cut(dir: &Dir, last: Zxid) -> Result<(), StorageError> {
    rewrite(dir, |ends| {
        ends.retain(|end| end.first <= last);
        for end in ends {
            end.last = end.last.min(last);
        }
    })
}

/// Fails if the list is missing, although the marks say that it was written.
pub(crate) fn check_list(dir: &Dir, known: Known) -> Result<(), StorageError> {
    let path = dir.join(FILE);
    if known.has_ends && dir.content(FILE)?.is_none() {
        return Err(StorageError::NoteLost { path });
    }
    Ok(())
}

/// Fails if a file is missing that holds transactions after `from`.
pub(crate) fn check_files(dir: &Dir, from: Zxid) -> Result<(), StorageError> {
    let there = dirs::log_files(dir)?;
    let lost = read(dir)?
        .into_iter()
        .find(|end| end.last > from && !there.iter().any(|file| file.zxid == end.first));
    match lost {
        Some(End { first, last }) => Err(StorageError::LogFileMissing {
            path: dirs::data_path(dir, LOG, first),
            first,
            last,
        }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::files::FileSystem;
    use crate::disk::simulated::SimDisk;

    /// Found by the simulator: a log that had lost the end of an epoch, together with this list,
    /// counted as whole.
    #[test]
    fn a_list_that_cannot_be_read_is_damage_and_none_is_none() {
        let disk = SimDisk::new();
        let dir = disk.dir("/d");
        disk.create_dir_all(dir.path()).unwrap();
        assert_eq!(read(&dir).unwrap(), []);
        let end = End {
            first: Zxid(0x1_0000_0001),
            last: Zxid(0x1_0000_0009),
        };
        rewrite(&dir, |ends| ends.push(end)).unwrap();
        assert_eq!(read(&dir).unwrap(), [end]);
        let len = disk.content(&dir.join(FILE)).unwrap().len();
        for at in 0..len {
            for cut in [false, true] {
                let copy = disk.duplicate();
                copy.rot(&dir.join(FILE), |bytes| match cut {
                    true => bytes.truncate(at),
                    false => bytes[at] ^= 1,
                });
                let read = read(&copy.dir("/d"));
                // The last byte only ends a line, so nothing is missing without it.
                assert!(read.is_err() || at + 1 == len, "at {at}, cut: {cut}");
            }
        }
    }
}
