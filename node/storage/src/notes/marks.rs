//! A record of what is on stable storage, in a small file of our own beside the log: how far the
//! log was flushed, and both epochs. Apache's formats cannot tell a complete log from one whose end
//! is lost. This record can.
//!
//! The file never claims too much, because a mark is written after the flush that it speaks of. It
//! may claim too little, because the log's mark is not flushed by itself while the log grows. Every
//! mark is written to two places. Each is smaller than a sector, so an interrupted write leaves the
//! other one intact. Apache's server does not know the file and leaves it alone.

use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::sync::Arc;

use node_core::zxid::{Epoch, Zxid};
use parking_lot::Mutex;

use super::Note;
use crate::StorageError;
use crate::disk::files::{Dir, DiskFile, Open};

/// The name of the file, in the log's directory.
pub const FILE: &str = "zookeeper-node.marks";

/// Distance between the two places in bytes.
const PLACE: usize = 512;
const MAGIC: u64 = u64::from_be_bytes(*b"ZKMARKS1");
/// Flag for [`Known::has_ends`]. The letters of the magic number leave it free.
const HAS_ENDS: u64 = 0x80;
/// Flag for [`Known::records_flushes`].
const RECORDS_FLUSHES: u64 = 0x8000;
/// Flag for [`Known::is_file_ours`].
const IS_FILE_OURS: u64 = 0x80_0000;
const FIELDS: usize = 7;
const BYTES: usize = (FIELDS + 1) * 8;

/// The epochs of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Epochs {
    /// The newest epoch that it has promised to take part in. It follows no leader of an older one.
    pub accepted: Epoch,
    /// The epoch of the leader whose history it took over last.
    pub current: Epoch,
}

/// Content of the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// Last transaction that was flushed, in the log or in a snapshot.
    pub flushed: Zxid,
    /// The accepted epoch that was saved.
    pub accepted: Epoch,
    /// The current epoch that was saved.
    pub current: Epoch,
    /// Oldest snapshot from which a recovery is complete. With an earlier one transactions would be
    /// missing: either this snapshot replaced the history, or the log was not flushed up to it when
    /// the power failed.
    pub base: Zxid,
    /// The snapshot that is about to replace the whole history, if there is one.
    pub installing: Option<Zxid>,
    /// True if the list of closed log files was written.
    pub has_ends: bool,
    /// True if this server has only appended to the log since `flushed`, to files whose headers
    /// record their flushes.
    pub records_flushes: bool,
    /// True if the log file that holds `flushed` is known to record its flushes, too.
    pub is_file_ours: bool,
}

impl Known {
    /// Stops claiming that any log file records its flushes.
    pub(crate) fn allow_any_file(&mut self) {
        (self.records_flushes, self.is_file_ours) = (false, false);
    }

    /// Both epochs.
    #[must_use]
    pub fn epochs(self) -> Epochs {
        Epochs {
            accepted: self.accepted,
            current: self.current,
        }
    }
}

/// The file, open for writing. Clones share it.
#[derive(Clone, Debug)]
pub struct Marks(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    known: Known,
    /// The content that was written last.
    written: Known,
    /// The next write count. It starts at a random number, so it also tells the marks of different
    /// logs apart.
    count: u64,
    is_history_whole: bool,
}

/// Reads the file in `dir`. `None` if it does not exist, an error if neither place is whole.
pub fn read(dir: &Dir) -> Result<Option<Known>, StorageError> {
    known(dir, find(dir)?)
}

/// Reads the write count and the content of the newer place.
pub(crate) fn find(dir: &Dir) -> Result<Note<(u64, Known)>, StorageError> {
    let newest = |content: &[u8]| places(content).max_by_key(|(count, _)| *count);
    Ok(Note::parse(dir.content(FILE)?, newest))
}

/// The content that was `found` in `dir`. Damage is an error.
pub(crate) fn known(dir: &Dir, found: Note<(u64, Known)>) -> Result<Option<Known>, StorageError> {
    let path = dir.join(FILE);
    match found {
        Note::Damaged => Err(StorageError::MarksDamaged { path }),
        found => Ok(found.whole().map(|(_, known)| known)),
    }
}

/// True if the marks record a flush of the log in `dir`, or are too damaged to tell.
pub(crate) fn cover_log(dir: &Dir) -> Result<bool, StorageError> {
    Ok(match find(dir)? {
        Note::Whole((_, known)) => known.flushed > Zxid::ZERO,
        found => found == Note::Damaged,
    })
}

/// The places that are whole.
fn places(content: &[u8]) -> impl Iterator<Item = (u64, Known)> {
    let place = |at: usize| content.get(at..at + BYTES).and_then(decode);
    [0, PLACE].into_iter().filter_map(place)
}

/// The whole file: `known` in both places, with this write count and the next.
fn both_places(first: u64, known: Known) -> [u8; PLACE + BYTES] {
    let mut both = [0; PLACE + BYTES];
    for count in first..first + 2 {
        let at = (count % 2) as usize * PLACE;
        both[at..at + BYTES].copy_from_slice(&encode(count, known));
    }
    both
}

fn decode(bytes: &[u8]) -> Option<(u64, Known)> {
    let mut fields = bytes
        .chunks_exact(8)
        .map(|chunk| chunk.try_into().map_or(0, u64::from_be_bytes));
    let (magic, count) = (fields.next()?, fields.next()?);
    let (flushed, accepted, current) = (fields.next()?, fields.next()?, fields.next()?);
    let (base, installing) = (fields.next()?, fields.next()?.cast_signed());
    let whole = (magic & !(HAS_ENDS | RECORDS_FLUSHES | IS_FILE_OURS)) == MAGIC
        && fields.next()? == sum(&bytes[..BYTES - 8]);
    let flags = magic | (!installing.min(-1)).cast_unsigned();
    let known = Known {
        flushed: Zxid(flushed.cast_signed()),
        accepted: Epoch(accepted.cast_signed()),
        current: Epoch(current.cast_signed()),
        base: Zxid(base.cast_signed()),
        installing: (installing >= 0).then_some(Zxid(installing)),
        has_ends: (flags & HAS_ENDS) != 0,
        records_flushes: (flags & RECORDS_FLUSHES) != 0,
        is_file_ours: (flags & IS_FILE_OURS) != 0,
    };
    whole.then_some((count, known))
}

fn encode(count: u64, known: Known) -> Vec<u8> {
    let bit = |is_set: bool, bit: u64| if is_set { bit } else { 0 };
    let flags = bit(known.has_ends, HAS_ENDS)
        | bit(known.records_flushes, RECORDS_FLUSHES)
        | bit(known.is_file_ours, IS_FILE_OURS);
    // Stored marks have the flags in either place, and the last field holds them while it is free.
    let (magic, installing) = match known.installing {
        Some(zxid) => (MAGIC | flags, zxid.0.cast_unsigned()),
        None => (MAGIC, !flags),
    };
    let fields: [u64; FIELDS] = [
        magic,
        count,
        known.flushed.0.cast_unsigned(),
        known.accepted.0.cast_unsigned(),
        known.current.0.cast_unsigned(),
        known.base.0.cast_unsigned(),
        installing,
    ];
    let mut bytes = Vec::with_capacity(BYTES);
    bytes.extend_from_slice(fields.map(u64::to_be_bytes).as_flattened());
    bytes.extend(sum(&bytes).to_be_bytes());
    bytes
}

/// FNV-1a.
pub fn sum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |sum, byte| {
        (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

impl Marks {
    /// Opens the file, and writes and flushes `known`. A whole file is overwritten in place,
    /// because there may be no room for a new one.
    pub fn create(dir: &Dir, known: Known) -> Result<Self, StorageError> {
        let path = dir.join(FILE);
        let old = dir.content(FILE)?.unwrap_or_default();
        let newest = places(&old).map(|(count, _)| count).max();
        let mut count = newest.unwrap_or_else(|| RandomState::new().hash_one(FILE) / 2) + 1;
        let is_whole = places(&old).count() == 2;
        if !is_whole {
            dir.replace(&path, &both_places(count, known))?;
            count += 2;
        }
        let mut inner = Inner {
            file: dir.write(&path, Open::Existing)?,
            path,
            known,
            written: known,
            count,
            is_history_whole: false,
        };
        if is_whole {
            inner.flush()?;
        }
        Ok(Self(Arc::new(Mutex::new(inner))))
    }

    /// Tells those who [restore removed notes](super::keeper) that there is no not-voting note. It
    /// is not saved.
    pub fn set_history_whole(&self) {
        self.0.lock().is_history_whole = true;
    }

    pub(crate) fn is_history_whole(&self) -> bool {
        self.0.lock().is_history_whole
    }

    /// Writes the file in `dir` again, because somebody has removed it. The write count goes on.
    pub(crate) fn restore(&self, dir: &Dir) -> Result<(), StorageError> {
        let mut inner = self.0.lock();
        dir.replace(&inner.path, &both_places(inner.count, inner.known))?;
        inner.file = dir.write(&inner.path, Open::Existing)?;
        inner.count += 2;
        inner.written = inner.known;
        Ok(())
    }

    /// The present content.
    #[must_use]
    pub fn known(&self) -> Known {
        self.0.lock().known
    }

    /// Least write count that a later start can find, even if one of the places is lost.
    pub(crate) fn write_count(&self) -> u64 {
        self.0.lock().count.saturating_sub(2)
    }

    /// Notes that the log is on stable storage up to `zxid`. Nothing is written before
    /// [`write`](Self::write).
    pub fn flushed(&self, zxid: Zxid) {
        let mut inner = self.0.lock();
        inner.known.flushed = inner.known.flushed.max(zxid);
    }

    /// Like [`flushed`](Self::flushed), for a file that this server has written and that records
    /// its flushes.
    pub(crate) fn appended(&self, zxid: Zxid) {
        let mut inner = self.0.lock();
        inner.known.flushed = inner.known.flushed.max(zxid);
        inner.known.is_file_ours = true;
    }

    /// Notes that the list of closed log files is on stable storage. Nothing is written before
    /// [`write`](Self::write).
    pub(crate) fn listed_ends(&self) {
        self.0.lock().known.has_ends = true;
    }

    /// Sets [`Known::records_flushes`]. Nothing is written before [`write`](Self::write).
    pub(crate) fn record_flushes(&self, records_flushes: bool) {
        let mut inner = self.0.lock();
        inner.known.records_flushes = records_flushes;
        inner.known.is_file_ours &= records_flushes;
    }

    /// Writes the content without a flush. The system decides when it reaches the disk.
    pub fn write(&self) -> Result<(), StorageError> {
        self.0.lock().write()
    }

    /// Saves both epochs. They are on stable storage when this returns.
    pub fn epochs(&self, epochs: Epochs) -> Result<(), StorageError> {
        let mut inner = self.0.lock();
        inner.known.accepted = epochs.accepted;
        inner.known.current = epochs.current;
        inner.flush()
    }

    /// Notes that everything after `zxid` is about to be removed. The note is on stable storage
    /// when this returns.
    pub fn cut(&self, zxid: Zxid) -> Result<(), StorageError> {
        let mut inner = self.0.lock();
        inner.known.flushed = inner.known.flushed.min(zxid);
        inner.known.allow_any_file();
        inner.flush()
    }

    /// Notes that the snapshot of `zxid` is about to replace the whole history. The note is on
    /// stable storage when this returns, and from then on a restart uses that snapshot.
    pub fn begin_install(&self, zxid: Zxid) -> Result<(), StorageError> {
        let mut inner = self.0.lock();
        inner.known.flushed = zxid;
        inner.known.installing = Some(zxid);
        inner.flush()
    }

    /// Notes that the snapshot of `zxid` has replaced the history.
    pub fn installed(&self, zxid: Zxid) -> Result<(), StorageError> {
        let mut inner = self.0.lock();
        inner.known.base = zxid;
        inner.known.installing = None;
        inner.flush()
    }

    /// Writes and flushes the content.
    pub fn flush(&self) -> Result<(), StorageError> {
        self.0.lock().flush()
    }
}

impl Inner {
    fn write(&mut self) -> Result<(), StorageError> {
        if self.written == self.known {
            return Ok(());
        }
        self.put()
    }

    /// Writes both places, so that either can be lost.
    fn put(&mut self) -> Result<(), StorageError> {
        // One system call, because this follows every flush of the log.
        self.file
            .write_at(&both_places(self.count, self.known), 0)
            .map_err(StorageError::io("write", &self.path))?;
        self.count += 2;
        self.written = self.known;
        Ok(())
    }

    fn flush(&mut self) -> Result<(), StorageError> {
        self.put()?;
        self.file
            .sync_data()
            .map_err(StorageError::flush(&self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::files::FileSystem;
    use crate::disk::simulated::{Keep, SimDisk};

    #[test]
    fn a_mark_is_never_more_than_what_was_said_nor_torn() {
        for seed in 0..300 {
            let disk = SimDisk::new();
            let dir = disk.dir("/d");
            disk.create_dir_all(dir.path()).unwrap();
            assert_eq!(read(&dir).unwrap(), None);
            let marks = Marks::create(&dir, Known::default()).unwrap();
            for zxid in 1..20 {
                marks.flushed(Zxid(zxid));
                marks.write().unwrap();
            }
            disk.crash(Keep::Some(seed));
            let found = read(&dir).unwrap().unwrap();
            assert!((0..20).contains(&found.flushed.0), "{found:?}");
        }
    }

    #[test]
    fn a_rotten_place_leaves_the_other_and_two_are_damage() {
        let disk = SimDisk::new();
        let dir = disk.dir("/d");
        disk.create_dir_all(dir.path()).unwrap();
        let marks = Marks::create(&dir, Known::default()).unwrap();
        marks
            .epochs(Epochs {
                accepted: Epoch(4),
                current: Epoch(3),
            })
            .unwrap();
        marks.flushed(Zxid(9));
        marks.flush().unwrap();
        marks.cut(Zxid(7)).unwrap();
        let known = Known {
            flushed: Zxid(7),
            accepted: Epoch(4),
            current: Epoch(3),
            ..Known::default()
        };
        assert_eq!(read(&dir).unwrap(), Some(known));
        disk.rot(&dir.join(FILE), |bytes| bytes[PLACE + 20] ^= 1);
        assert_eq!(read(&dir).unwrap(), Some(known));
        disk.rot(&dir.join(FILE), |bytes| bytes[20] ^= 1);
        let damage = read(&dir).unwrap_err();
        assert!(
            matches!(damage, StorageError::MarksDamaged { .. }),
            "{damage}"
        );
    }

    #[test]
    fn flags_are_hidden_from_the_first_release() {
        let known = Known {
            has_ends: true,
            is_file_ours: true,
            ..Known::default()
        };
        let bytes = encode(1, known);
        assert!(bytes.starts_with(b"ZKMARKS1") && bytes[48] == 0xff);
        for installing in [None, Some(Zxid::ZERO), Some(Zxid(0x8000))] {
            let known = Known {
                installing,
                ..known
            };
            assert_eq!(decode(&encode(1, known)), Some((1, known)));
        }
    }
}
