//! A server's data directory as a source: ours or Apache's. It writes nothing and takes no lock, so
//! the server may be running.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use node_core::zxid::{Epoch, Zxid};
use node_storage::dirs::{self, VERSION_DIR};
use node_storage::files::Dir;
use node_storage::log_reader::LogReader;
use node_storage::snapshot::{self, SnapshotTrailer};
use node_storage::{StorageError, log_ends, marks, not_voting};

use crate::archive::{Archive, Body, Records};
use crate::error::{Error, Result};
use crate::record::Record;

/// The directories of one server.
#[derive(Clone, Debug)]
pub struct Directory {
    /// `dataDir`. For reading, this may also be the folder that holds the snapshots.
    pub data: PathBuf,
    /// `dataLogDir`, if it is another one.
    pub log: Option<PathBuf>,
}

impl Directory {
    pub(crate) fn both(&self) -> [&Path; 2] {
        [&self.data, self.log.as_ref().unwrap_or(&self.data)]
    }

    /// An error if there is no log, unless our server's marks or a seed show that there need be
    /// none.
    pub(crate) fn missing_log(&self) -> Result<Option<Error>> {
        let log_dir = files_in(self.both()[1]);
        let is_whole = !dirs::log_files(&log_dir)?.is_empty()
            || marks::read(&log_dir)?.is_some()
            || dirs::was_seeded(&Dir::real(&self.data))?;
        Ok((!is_whole).then(|| no_log(self.data.display())))
    }

    /// The highest epoch that the server has seen or promised. Damaged notes are passed over: the
    /// names of files remain.
    pub(crate) fn highest_epoch(&self) -> Result<Epoch> {
        let [snap_dir, log_dir] = self.both().map(files_in);
        let files = [dirs::snapshot_files(&snap_dir)?, dirs::log_files(&log_dir)?].concat();
        let read = |name: &&str| {
            std::fs::read_to_string(snap_dir.join(name))
                .ok()?
                .trim()
                .parse()
                .ok()
                .map(Epoch)
        };
        let marked = marks::read(&log_dir)
            .ok()
            .flatten()
            .map(|known| known.accepted);
        let named = files.iter().map(|file| file.zxid.epoch());
        Ok(named
            .chain(marked)
            .chain(EPOCH_FILES.iter().filter_map(read))
            .max()
            .unwrap_or_default())
    }
}

/// The history in a data directory.
pub(crate) struct Files {
    place: String,
    snap_dir: Dir,
    log_dir: Dir,
    snapshots: BTreeMap<Zxid, PathBuf>,
    /// Transactions that are known to have been there. Without them, the loss of an epoch's end
    /// would not show.
    milestones: BTreeSet<Zxid>,
}

impl Files {
    pub(crate) fn open(directory: &Directory) -> Result<Self> {
        let [snap_dir, log_dir] = directory.both().map(files_in);
        let place = directory.data.display().to_string();
        let note = snap_dir.join(not_voting::FILE);
        if note.exists() {
            return Err(Error::damaged(
                place,
                format!(
                    "this server has no complete history, as {} says",
                    note.display()
                ),
            ));
        }
        let snapshots: BTreeMap<_, _> = dirs::snapshot_files(&snap_dir)?
            .into_iter()
            .map(|file| (file.zxid, file.path))
            .collect();
        if snapshots.is_empty() {
            return Err(Error::Missing {
                place: format!("the snapshot in {}", snap_dir.path().display()),
            });
        }
        let known = marks::read(&log_dir)?;
        if known.is_none()
            && snap_dir.join(LOG_PLACE).exists()
            && dirs::log_files(&log_dir)?.is_empty()
        {
            return Err(no_log(place));
        }
        let known = known.unwrap_or_default();
        let ends = log_ends::read(&log_dir)?.into_iter().map(|end| end.last);
        let all = ends
            .chain(snapshots.keys().copied())
            .chain([known.base, known.flushed]);
        let milestones = all.filter(|zxid| zxid.counter() != 0).collect();
        Ok(Self {
            place,
            snap_dir,
            log_dir,
            snapshots,
            milestones,
        })
    }

    /// A warning if there is no log at all. Apache's files do not tell if there should be one.
    pub(crate) fn doubt(&self) -> Result<Option<String>> {
        let text = || {
            format!(
                "{} has no log, so this is only a snapshot. If the server has a dataLogDir, name that too",
                self.place
            )
        };
        Ok(dirs::log_files(&self.log_dir)?.is_empty().then(text))
    }

    /// Reads the log. It may go on behind any of the snapshots in `bridges`.
    fn walk(&self, from: Zxid, bridges: Vec<Zxid>) -> Result<Records<'_>> {
        // As in a server's start, a log file that ends with `from` is not needed, and may be
        // damaged.
        let (mut reader, mut last) = (
            LogReader::open(&self.log_dir, Zxid(from.0.saturating_add(1)))?,
            from,
        );
        let mut next = move || {
            let record = match reader.next().transpose() {
                Err(error) if self.was_being_written(&error) => None,
                record => record?,
            };
            let zxid = record.as_ref().map_or(Zxid(i64::MAX), |record| record.zxid);
            let place = reader.path().unwrap_or(self.log_dir.path()).display();
            if zxid.0 > last.0.saturating_add(1) {
                last = bridges
                    .iter()
                    .copied()
                    .filter(|bridge| *bridge <= zxid)
                    .fold(last, Zxid::max);
                if let Some(lost) = self
                    .milestones
                    .range(last..zxid)
                    .rfind(|lost| **lost > last)
                {
                    return Err(Error::Missing {
                        place: format!("the log of {} after {last} and up to {lost}", self.place),
                    });
                }
                if record.is_some() && zxid != last && !zxid.follows(last) {
                    return Err(Error::Missing {
                        place: format!("the log after {last} and before {zxid} in {place}"),
                    });
                }
            }
            last = zxid;
            record
                .map(|record| {
                    Record::parse(record.txn).map_err(|error| Error::damaged(place, error))
                })
                .transpose()
        };
        Ok(Box::new(std::iter::from_fn(move || next().transpose())))
    }

    /// True if a record that looked broken is whole at a second look. Then the reader had caught up
    /// with a running server.
    fn was_being_written(&self, error: &StorageError) -> bool {
        let StorageError::LogDamaged { path, last, .. } = error else {
            return false;
        };
        let file = dirs::log_files(&self.log_dir)
            .ok()
            .and_then(|files| files.into_iter().find(|file| file.path == *path));
        file.and_then(|file| LogReader::open(&self.log_dir, file.zxid.max(*last)).ok())
            .is_some_and(|mut again| {
                let is_whole = again
                    .by_ref()
                    .map_while(|record| record.ok())
                    .any(|record| record.zxid > *last);
                is_whole && again.path() == Some(path)
            })
    }
}

impl Archive for Files {
    fn place(&self) -> &str {
        &self.place
    }

    fn oldest(&self) -> Zxid {
        self.snapshots.keys().next().copied().unwrap_or_default()
    }

    fn snapshot(&self, not_after: Zxid) -> Result<Option<Zxid>> {
        Ok(self
            .snapshots
            .range(..=not_after)
            .next_back()
            .map(|(zxid, _)| *zxid))
    }

    fn read(&self, snapshot: Zxid, body: &mut Body<'_>) -> Result<SnapshotTrailer> {
        Ok(snapshot::read(
            &self.snap_dir,
            &self.snapshots[&snapshot],
            body,
        )?)
    }

    fn records(&self, from: Zxid) -> Result<Records<'_>> {
        self.walk(from, Vec::new())
    }

    fn log(&self, from: Zxid) -> Result<Records<'_>> {
        self.walk(from, self.snapshots.keys().copied().collect())
    }

    fn time_of(&self, snapshot: Zxid) -> Result<Option<Timestamp>> {
        let first = LogReader::open(&self.log_dir, snapshot)?
            .next()
            .transpose()?;
        let first = first.map(|record| Record::parse(record.txn)).transpose();
        Ok(first
            .map_err(|error| Error::damaged(&self.place, error))?
            .map(|record| record.time))
    }

    fn until(&self) -> Option<Timestamp> {
        None
    }
}

fn no_log(place: impl Display) -> Error {
    Error::Missing {
        place: format!("the log of {place}, which may be in a dataLogDir of its own (--log-dir),"),
    }
}

/// The folder that holds a directory's snapshots or log files.
pub(crate) fn files_in(dir: &Path) -> Dir {
    let below = dir.join(VERSION_DIR);
    Dir::real(if below.is_dir() { &below } else { dir })
}

pub(crate) const EPOCH_FILES: [&str; 2] = ["acceptedEpoch", "currentEpoch"];

/// The note beside our server's snapshots that says that they have a log.
const LOG_PLACE: &str = "zookeeper-node.log-place";
