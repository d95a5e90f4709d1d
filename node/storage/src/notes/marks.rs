//! A record of what is on stable storage, in a small file of our own beside the log: how far the
//! log was flushed, and both epochs. Apache's formats cannot tell a complete log from one whose end
//! is lost. This record can.
//!
//! The file never claims too much, because a mark is written after the flush that it speaks of. It
//! may claim too little, because the log's mark is not flushed by itself while the log grows. Every
//! mark is written to two places. Each is smaller than a sector, so an interrupted write leaves the
//! other one intact. Apache's server does not know the file and leaves it alone.
//!
//! Hints stand behind the first place, with a checksum of their own. A start does without them.

use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use node_core::zxid::{Epoch, Zxid};
use parking_lot::{Mutex, MutexGuard};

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
/// The hints: [`Known::committed`], the file's own birth, flags, and a checksum.
const HINTS: std::ops::Range<usize> = BYTES..BYTES + 32;
/// Flag for [`Known::is_copy`].
const IS_COPY: u64 = 1;
/// Flag for [`Known::is_open`].
const IS_OPEN: u64 = 2;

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
    /// The history is known to be committed up to here. This may lag.
    pub committed: Zxid,
    /// True if these marks were written to another file than the one that holds them, and the
    /// server has not been in step with a quorum since.
    pub is_copy: bool,
    /// True from a start until an orderly stop.
    pub is_open: bool,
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
pub struct Marks {
    inner: Arc<Mutex<Inner>>,
    /// [`Known::committed`]. It is outside the lock, which is held during flushes.
    committed: Arc<AtomicI64>,
}

#[derive(Debug)]
struct Inner {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    /// Tells the file from its copies.
    birth: u64,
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
    let content = dir.content(FILE)?;
    let birth = content.as_ref().map(|_| dir.birth(FILE)).transpose()?;
    Ok(Note::parse(content, |content| {
        let (count, mut known) = places(content).max_by_key(|(count, _)| *count)?;
        if let Some([committed, written_to, flags]) = hints(content) {
            known.committed = Zxid(committed.cast_signed());
            known.is_copy = flags & IS_COPY != 0 || Some(written_to) != birth;
            known.is_open = flags & IS_OPEN != 0;
        }
        Some((count, known))
    }))
}

/// Prepares the content of the marks for another file, which must not count as a copy.
pub(crate) fn remove_hints(content: &mut [u8]) {
    content.get_mut(HINTS).unwrap_or_default().fill(0);
}

fn hints(content: &[u8]) -> Option<[u64; 3]> {
    let (fields, _) = content.get(HINTS)?.as_chunks::<8>();
    let [committed, birth, flags, found] = *fields.first_chunk()?;
    let is_whole = u64::from_be_bytes(found) == sum(fields[..3].as_flattened());
    is_whole.then(|| [committed, birth, flags].map(u64::from_be_bytes))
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

/// The whole file: `known` in both places, with this write count and the next. The hints need the
/// `birth` of a file that exists already.
fn both_places(first: u64, known: Known, birth: Option<u64>) -> [u8; PLACE + BYTES] {
    let mut both = [0; PLACE + BYTES];
    // A copy stays one, whatever its birth is.
    if let Some(birth) = birth.or(known.is_copy.then_some(0)) {
        let flags = u64::from(known.is_copy) * IS_COPY + u64::from(known.is_open) * IS_OPEN;
        let fields = [known.committed.0.cast_unsigned(), birth, flags].map(u64::to_be_bytes);
        let sealed = [
            fields.as_flattened(),
            &sum(fields.as_flattened()).to_be_bytes(),
        ];
        both[HINTS].copy_from_slice(&sealed.concat());
    }
    for count in first..first + 2 {
        let at = (count % 2) as usize * PLACE;
        both[at..at + BYTES].copy_from_slice(&encode(count, known));
    }
    both
}

fn decode(bytes: &[u8]) -> Option<(u64, Known)> {
    let mut fields = bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes);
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
        ..Known::default()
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
            dir.replace(&path, &both_places(count, known, None))?;
            count += 2;
        }
        let mut inner = Inner {
            file: dir.write(&path, Open::Existing)?,
            path,
            birth: dir.birth(FILE)?,
            known,
            written: known,
            count,
            is_history_whole: false,
        };
        if is_whole {
            inner.flush()?;
        }
        Ok(Self {
            inner: Arc::new(Mutex::new(inner)),
            committed: Arc::new(AtomicI64::new(known.committed.0)),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        let mut inner = self.inner.lock();
        inner.known.committed = Zxid(self.committed.load(Ordering::Relaxed));
        inner
    }

    /// Notes that the history on disk is committed up to `zxid`. This never waits, and nothing is
    /// written before [`write`](Self::write).
    pub fn committed(&self, zxid: Zxid) {
        // The start of an epoch is no transaction.
        if zxid.counter() != 0 {
            self.committed.store(zxid.0, Ordering::Relaxed);
        }
    }

    /// Sets [`Known::is_open`]. Nothing is written before [`write`](Self::write).
    pub(crate) fn set_open(&self, is_open: bool) {
        self.lock().known.is_open = is_open;
    }

    /// Makes a copy the original, durably.
    pub(crate) fn adopt(&self) -> Result<(), StorageError> {
        let mut inner = self.lock();
        match std::mem::take(&mut inner.known.is_copy) {
            true => inner.flush(),
            false => Ok(()),
        }
    }

    /// Tells those who [restore removed notes](super::keeper) that there is no not-voting note. It
    /// is not saved.
    pub fn set_history_whole(&self) {
        self.lock().is_history_whole = true;
    }

    pub(crate) fn is_history_whole(&self) -> bool {
        self.lock().is_history_whole
    }

    /// Writes the file in `dir` again, because somebody has removed it. The write count goes on.
    pub(crate) fn restore(&self, dir: &Dir) -> Result<(), StorageError> {
        let mut inner = self.lock();
        dir.replace(&inner.path, &both_places(inner.count, inner.known, None))?;
        inner.file = dir.write(&inner.path, Open::Existing)?;
        inner.birth = dir.birth(FILE)?;
        inner.count += 2;
        inner.put()
    }

    /// The present content.
    #[must_use]
    pub fn known(&self) -> Known {
        self.lock().known
    }

    /// Least write count that a later start can find, even if one of the places is lost.
    pub(crate) fn write_count(&self) -> u64 {
        self.lock().count.saturating_sub(2)
    }

    /// Notes that the log is on stable storage up to `zxid`. Nothing is written before
    /// [`write`](Self::write).
    pub fn flushed(&self, zxid: Zxid) {
        let mut inner = self.lock();
        inner.known.flushed = inner.known.flushed.max(zxid);
    }

    /// Like [`flushed`](Self::flushed), for a file that this server has written and that records
    /// its flushes.
    pub(crate) fn appended(&self, zxid: Zxid) {
        let mut inner = self.lock();
        inner.known.flushed = inner.known.flushed.max(zxid);
        inner.known.is_file_ours = true;
    }

    /// Notes that the list of closed log files is on stable storage. Nothing is written before
    /// [`write`](Self::write).
    pub(crate) fn listed_ends(&self) {
        self.lock().known.has_ends = true;
    }

    /// Sets [`Known::records_flushes`]. Nothing is written before [`write`](Self::write).
    pub(crate) fn record_flushes(&self, records_flushes: bool) {
        let mut inner = self.lock();
        inner.known.records_flushes = records_flushes;
        inner.known.is_file_ours &= records_flushes;
    }

    /// Writes the content without a flush. The system decides when it reaches the disk.
    pub fn write(&self) -> Result<(), StorageError> {
        self.lock().write()
    }

    /// Saves both epochs. They are on stable storage when this returns.
    pub fn epochs(&self, epochs: Epochs) -> Result<(), StorageError> {
        let mut inner = self.lock();
        inner.known.accepted = epochs.accepted;
        inner.known.current = epochs.current;
        inner.flush()
    }

    /// Notes that everything after `zxid` is about to be removed. The note is on stable storage
    /// when this returns.
    pub fn cut(&self, zxid: Zxid) -> Result<(), StorageError> {
        self.committed.fetch_min(zxid.0, Ordering::Relaxed);
        let mut inner = self.lock();
        inner.known.flushed = inner.known.flushed.min(zxid);
        inner.known.allow_any_file();
        inner.flush()
    }

    /// Notes that the snapshot of `zxid` is about to replace the whole history. The note is on
    /// stable storage when this returns, and from then on a restart uses that snapshot.
    pub fn begin_install(&self, zxid: Zxid) -> Result<(), StorageError> {
        self.committed.store(0, Ordering::Relaxed);
        let mut inner = self.lock();
        inner.known.flushed = zxid;
        inner.known.installing = Some(zxid);
        inner.flush()
    }

    /// Notes that the snapshot of `zxid` has replaced the history.
    pub fn installed(&self, zxid: Zxid) -> Result<(), StorageError> {
        let mut inner = self.lock();
        inner.known.base = zxid;
        inner.known.installing = None;
        inner.flush()
    }

    /// Writes and flushes the content.
    pub fn flush(&self) -> Result<(), StorageError> {
        self.lock().flush()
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
            .write_at(&both_places(self.count, self.known, Some(self.birth)), 0)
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
