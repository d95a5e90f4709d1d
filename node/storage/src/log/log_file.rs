//! The format of one log file: a header, then records, then nothing or zeros
//! (docs/internals/protocol.md §5.2).
//!
//! A reader must tell the end of the log from damage. If a record is broken, one of three things
//! happened:
//! - A crash cut off a batch before it was flushed. The file is short there, or still has zeros
//!   that were never overwritten, and no whole record follows. Nothing in the batch was
//!   acknowledged, so this is the end of the log.
//! - Flushed bytes were corrupted, or a block was lost. A whole record follows, or the broken
//!   record is complete but wrong. This is damage, and never taken for the end.
//! - Only zeros follow. They are the reserved rest of the file.
//!
//! If the power fails while several records are being flushed, any of their sectors may be on disk,
//! so a whole record can follow a broken one. To tell that from damage, a [`trailer`] says where
//! the last flush began. In case the file is cut off, its header says where a recent one did. It
//! does so in the field of Apache's `dbid`, which nobody reads.

use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use bytes::{BufMut, Bytes, BytesMut};
use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::files::{Dir, Stream};
use crate::log::trailer::{self, SECTOR};
use crate::notes::marks;
use node_core::limits;

/// "ZKLG".
const MAGIC: u32 = 0x5a4b_4c47;
const VERSION: i32 = 2;

/// Length of the file's header in bytes.
pub(crate) const FILE_HEADER: usize = 16;
/// Length of checksum and length, which precede a record's entry.
const RECORD_HEADER: usize = 12;
/// The byte after a record's entry.
const END_OF_RECORD: u8 = b'B';
/// Bytes that a record needs in addition to its entry.
pub(crate) const RECORD_OVERHEAD: usize = RECORD_HEADER + 1;
/// Length of a transaction's header: session, cxid, zxid, time, type.
const TXN_HEADER: usize = 32;
/// Size of an allocation that small entries share when they are read.
const ROOM: usize = 8 * 1024;

/// The header of a new log file.
pub fn file_header() -> [u8; FILE_HEADER] {
    let mut header = [0; FILE_HEADER];
    let mut out = &mut header[..];
    out.put_u32(MAGIC);
    out.put_i32(VERSION);
    out.put_i64(0);
    header
}

/// Offset of the header's field that says where a recent flush began.
pub(crate) const BEGIN_MARK_AT: u64 = 8;
/// Number of its low bits that hold the offset. The others are a checksum.
const OFFSET_BITS: u32 = 48;

/// Content of that field while the data from `offset` on is being flushed.
pub(crate) fn begin_mark(offset: u64) -> [u8; 8] {
    (marks::sum(&offset.to_be_bytes()) << OFFSET_BITS | offset).to_be_bytes()
}

/// Offset at which a recent flush began, if the header holds one. A damaged offset could have had
/// any value, so it is read as `u64::MAX`.
fn begin_in(header: &[u8]) -> Option<u64> {
    let mark: &[u8; 8] = header.get(8..)?.first_chunk()?;
    if *mark == [0; 8] {
        return None;
    }
    let offset = u64::from_be_bytes(*mark) & ((1 << OFFSET_BITS) - 1);
    let is_whole = begin_mark(offset) == *mark;
    Some(if is_whole { offset } else { u64::MAX })
}

/// Appends the record of `txn` (header, body, digest) to `out`.
pub fn put_record(txn: &[u8], out: &mut Vec<u8>) {
    out.reserve(txn.len() + RECORD_OVERHEAD);
    out.put_i64(i64::from(checksum(txn)));
    out.put_i32(
        i32::try_from(txn.len()).expect("a transaction is shorter than 2 GiB: frames are limited"),
    );
    out.put_slice(txn);
    out.put_u8(END_OF_RECORD);
}

fn checksum(entry: &[u8]) -> u32 {
    simd_adler32::adler32(&entry)
}

/// The zxid in a transaction's header; `None` if the transaction is too short to have one.
#[must_use]
pub fn zxid_of(txn: &[u8]) -> Option<Zxid> {
    let header = txn.first_chunk::<TXN_HEADER>()?;
    header[12..]
        .first_chunk()
        .map(|zxid| Zxid(i64::from_be_bytes(*zxid)))
}

/// A record that is whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRecord {
    /// The transaction's id.
    pub zxid: Zxid,
    /// Header, body and digest, as appended.
    pub txn: Bytes,
    /// The offset of the first byte after the record.
    pub end: u64,
}

/// The end of a log file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The file ends with its last whole record. Zeros may follow.
    Clean,
    /// The file ends with the remains of a batch that was never flushed.
    Torn {
        /// The problem with the first record of that batch.
        what: String,
    },
}

static ZEROS: [u8; limits::SNAPSHOT_CHUNK_BYTES] = [0; limits::SNAPSHOT_CHUNK_BYTES];

/// The next item in a log file.
pub(crate) enum Next {
    Record(LogRecord),
    End(Ending),
}

/// Reads one log file from its beginning.
pub(crate) struct LogFileReader {
    path: PathBuf,
    input: BufReader<Stream>,
    /// Room for the next entries. Small ones share an allocation.
    room: BytesMut,
    /// Offset of the next record.
    position: u64,
    len: u64,
    last: Zxid,
    /// True if the header was cut off, so that there can be no record.
    headless: bool,
    /// Offset at which a recent flush began. Everything before it is on stable storage.
    begin: Option<u64>,
}

impl LogFileReader {
    pub(crate) fn open(dir: &Dir, path: &Path) -> Result<Self, StorageError> {
        let file = dir.read(path)?;
        let len = file
            .file()
            .length()
            .map_err(StorageError::io("read", path))?;
        let mut reader = Self {
            path: path.to_owned(),
            input: BufReader::with_capacity(256 * 1024, file),
            room: BytesMut::new(),
            position: FILE_HEADER as u64,
            len,
            last: Zxid::ZERO,
            headless: false,
            begin: None,
        };
        let mut header = [0; FILE_HEADER];
        let header = reader.read_up_to(&mut header)?;
        // A crash right after the file was created leaves no header, or part of one.
        let written = header
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| last + 1);
        reader.headless = header.len() < FILE_HEADER
            || (written < 4 && file_header().starts_with(&header[..written]));
        reader.begin = begin_in(header);
        if reader.headless {
            reader.position = 0;
        } else if header[..4] != MAGIC.to_be_bytes() {
            return Err(reader.damaged(
                0,
                "the file does not begin with the log's magic number ZKLG",
            ));
        }
        Ok(reader)
    }

    /// Offset after the last whole record; 0 in a file without a header.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Goes on with the record at `offset`, as if `last` had just been read.
    pub(crate) fn seek(&mut self, offset: u64, last: Zxid) -> Result<(), StorageError> {
        let moved = self.input.seek(SeekFrom::Start(offset));
        self.position = moved.map_err(StorageError::io("read", &self.path))?;
        self.last = last;
        Ok(())
    }

    /// Length of the file.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The last record that was read.
    pub(crate) fn last(&self) -> Zxid {
        self.last
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// True if the header says that records after `offset` were flushed.
    pub(crate) fn was_flushed_beyond(&self, offset: u64) -> bool {
        self.begin.is_some_and(|begin| offset < begin)
    }

    /// Fails if the records have ended earlier than the header says.
    pub(crate) fn check_end(&self) -> Result<(), StorageError> {
        if self.was_flushed_beyond(self.position) {
            let what = "the records end here, but the file's header is damaged or says that more were flushed";
            return Err(self.damaged(self.position, what));
        }
        Ok(())
    }

    /// Error for a broken record at `offset`.
    pub(crate) fn damaged(&self, offset: u64, what: impl Into<String>) -> StorageError {
        StorageError::LogDamaged {
            path: self.path.clone(),
            offset,
            what: what.into(),
            last: self.last,
        }
    }

    /// Reads the next record, or tells how the file ends. Must not be called again after the end.
    pub(crate) fn next_record(&mut self) -> Result<Next, StorageError> {
        if self.headless {
            return self.ending("the file's header was never written".to_owned(), None);
        }
        let mut header = [0; RECORD_HEADER];
        let header = self.read_up_to(&mut header)?;
        if header.is_empty() {
            return Ok(Next::End(Ending::Clean));
        }
        let Some((sum, len)) = split_header(header) else {
            return self.ending("the record's header is cut off".to_owned(), None);
        };
        let left = self
            .len
            .saturating_sub(self.position + RECORD_HEADER as u64);
        let Some(len) = usize::try_from(len).ok().filter(|len| *len > 0) else {
            return self.ending(format!("the length of a record is {len}"), None);
        };
        if len as u64 + 1 > left {
            return self.ending(
                format!("a record of {len} bytes does not fit into the {left} bytes left"),
                None,
            );
        }
        if self.room.len() <= len {
            self.room = BytesMut::zeroed(if len < ROOM / 8 { ROOM } else { len + 1 });
        }
        let mut entry = self.room.split_to(len + 1);
        self.input
            .read_exact(&mut entry)
            .map_err(StorageError::io("read", &self.path))?;
        let end = self.position + (RECORD_OVERHEAD + len) as u64;
        let end_byte = entry[len];
        entry.truncate(len);
        let found = u64::from(checksum(&entry));
        if found != sum.cast_unsigned() {
            let what =
                format!("the checksum of a record is {found:#x}, but it was written as {sum:#x}");
            return self.ending(what, Some((end, end_byte)));
        }
        if end_byte != END_OF_RECORD {
            let what = format!("a record ends with the byte {end_byte:#04x} instead of 'B'");
            return self.ending(what, Some((end, end_byte)));
        }
        let Some(zxid) = zxid_of(&entry) else {
            return Err(self.damaged(
                self.position,
                format!("a record of {len} bytes is too short for a transaction"),
            ));
        };
        self.last = zxid;
        self.position = end;
        Ok(Next::Record(LogRecord {
            zxid,
            txn: entry.freeze(),
            end,
        }))
    }

    /// Decides whether the broken record at the current position is the end of the log or damage.
    /// `extent` is the offset of its end and its last byte, if its length can be believed.
    fn ending(&mut self, what: String, extent: Option<(u64, u8)>) -> Result<Next, StorageError> {
        let start = self.position;
        let Some(mut tail) = self.tail(start)? else {
            return Err(self.damaged(
                start,
                format!("{what}, and more data follows than a crash can leave behind"),
            ));
        };
        if let Some(begin) = trailer::take(start, &mut tail).filter(|begin| start < *begin) {
            let what = format!("{what}, though the file was flushed up to byte {begin}");
            return Err(self.damaged(start, what));
        }
        if tail.is_empty() {
            return Ok(Next::End(Ending::Clean));
        }
        if self.is_last_flush(start) {
            return match is_torn(&tail, start) {
                true => Ok(Next::End(Ending::Torn { what })),
                false => {
                    Err(self.damaged(start, format!("{what}, and no crash leaves such a record")))
                }
            };
        }
        if let Some((at, zxid)) = find_record(&tail) {
            let at = start + at as u64;
            return Err(self.damaged(
                start,
                format!("{what}, but the whole record {zxid} follows at byte {at}"),
            ));
        }
        if let Some((end, end_byte)) = extent
            && end_byte != 0
            && !has_unwritten_sector(&tail, start, end)
        {
            return Err(self.damaged(
                start,
                format!("{what}, though every block of the record was written"),
            ));
        }
        Ok(Next::End(Ending::Torn { what }))
    }

    /// True if everything from `start` on may belong to the last flush of the file.
    fn is_last_flush(&self, start: u64) -> bool {
        self.begin.is_some_and(|begin| start >= begin)
    }

    /// Reads the file from `start`, without the zeros at the end. Stops early once a whole record
    /// is among the bytes. Returns `None` if there are more bytes than a torn batch can have.
    fn tail(&mut self, start: u64) -> Result<Option<Vec<u8>>, StorageError> {
        let mut tail = Vec::new();
        let mut chunk = vec![0; limits::SNAPSHOT_CHUNK_BYTES];
        let mut offset: usize = 0;
        let longest = match self.is_last_flush(start) {
            true => usize::MAX,
            false => limits::TORN_TAIL_BYTES,
        };
        let mut looks_at = longest;
        self.input
            .seek(SeekFrom::Start(start))
            .map_err(StorageError::io("read", &self.path))?;
        loop {
            let n = self
                .input
                .read(&mut chunk)
                .map_err(StorageError::io("read", &self.path))?;
            if n == 0 {
                return Ok(Some(tail));
            }
            // Compares whole chunks, because there are 64 MiB of zeros after a crash and each start
            // reads them.
            if chunk[..n] == ZEROS[..n] {
                offset = offset.saturating_add(n);
                continue;
            }
            if let Some(last) = chunk[..n].iter().rposition(|byte| *byte != 0) {
                tail.resize(offset, 0);
                tail.extend_from_slice(&chunk[..=last]);
                if tail.len() > longest.saturating_add(claimed(&tail)) {
                    return Ok(None);
                }
                // Stops early: a record that was damaged long ago must not make a start read all of
                // a large log.
                if tail.len() > looks_at {
                    if find_record(&tail).is_some() {
                        return Ok(Some(tail));
                    }
                    looks_at = 2 * tail.len();
                }
            }
            offset = offset.saturating_add(n);
        }
    }

    /// Reads until `out` is full or the file ends. Returns the part that was read.
    fn read_up_to<'a>(&mut self, out: &'a mut [u8]) -> Result<&'a [u8], StorageError> {
        let mut filled = 0;
        while filled < out.len() {
            match self.input.read(&mut out[filled..]) {
                Ok(0) => break,
                Ok(n) => filled += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(StorageError::io("read", &self.path)(e)),
            }
        }
        Ok(&out[..filled])
    }
}

fn split_header(header: &[u8]) -> Option<(i64, i32)> {
    let sum = header.first_chunk().map(|sum| i64::from_be_bytes(*sum))?;
    let len = header
        .get(8..)?
        .first_chunk()
        .map(|len| i32::from_be_bytes(*len))?;
    Some((sum, len))
}

/// Greatest length of the broken record at the beginning of `tail`, according to what is left of
/// its header.
fn claimed(tail: &[u8]) -> usize {
    let longest = i32::MAX;
    let len = match split_header(tail) {
        // The sector with the header was never written.
        Some((0, 0)) => longest,
        Some((0..=0xffff_ffff, len)) => len,
        Some(_) | None => 0,
    };
    usize::try_from(len).unwrap_or(0)
}

/// True if an interrupted flush explains the broken record at the beginning of `tail`: the written
/// bytes end within it, or one of its sectors was never written.
fn is_torn(tail: &[u8], start: u64) -> bool {
    let entry = split_header(tail).and_then(|(_, len)| usize::try_from(len).ok());
    let len = RECORD_OVERHEAD + entry.unwrap_or(0);
    !has_damaged_header(tail)
        && (tail.len() < len || has_unwritten_sector(tail, start, start + len as u64))
}

/// True if unwritten sectors cannot explain the header at the beginning of `tail`: its checksum is
/// not zero-extended, or the record is whole except for its length.
fn has_damaged_header(tail: &[u8]) -> bool {
    let Some((sum, _)) = split_header(tail) else {
        return false;
    };
    let Ok(sum) = u32::try_from(sum) else {
        return true;
    };
    let mut found = simd_adler32::Adler32::new();
    let mut rest = &tail[RECORD_HEADER..];
    while let Some(end) = rest.iter().position(|byte| *byte == END_OF_RECORD) {
        found.write(&rest[..end]);
        if found.finish() == sum {
            return true;
        }
        found.write(&[END_OF_RECORD]);
        rest = &rest[end + 1..];
    }
    false
}

/// Finds the first whole record in `bytes`, at any offset.
fn find_record(bytes: &[u8]) -> Option<(usize, Zxid)> {
    (1..bytes.len()).find_map(|at| {
        // Checksums are zero-extended, which rules out nearly every wrong offset at once.
        if *bytes.get(at + 3)? != 0 {
            return None;
        }
        let (sum, len) = split_header(&bytes[at..])?;
        let len = usize::try_from(len)
            .ok()
            .filter(|len| *len >= TXN_HEADER && sum > 0 && sum <= i64::from(u32::MAX))?;
        let entry = bytes.get(at + RECORD_HEADER..at + RECORD_HEADER + len)?;
        let whole = bytes.get(at + RECORD_HEADER + len) == Some(&END_OF_RECORD)
            && i64::from(checksum(entry)) == sum;
        whole
            .then(|| zxid_of(entry))
            .flatten()
            .map(|zxid| (at, zxid))
    })
}

/// True if the record from `start` to `end` touches a sector that still has only zeros from `start`
/// on.
fn has_unwritten_sector(tail: &[u8], start: u64, end: u64) -> bool {
    let mut from = start;
    while from < end {
        let to = (from / SECTOR + 1) * SECTOR;
        let piece = |offset: u64| {
            tail.len()
                .min(usize::try_from(offset - start).unwrap_or(usize::MAX))
        };
        // Checksums are zero-extended, so the first four bytes are the same whether they were
        // written or not.
        if to > start + 4 && tail[piece(from)..piece(to)].iter().all(|byte| *byte == 0) {
            return true;
        }
        from = to;
    }
    false
}
