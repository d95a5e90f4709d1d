//! Snapshot files (docs/internals/protocol.md §5.5): a header, a body, and seals over everything
//! before them.
//!
//! Callers produce and parse the body (sessions, ACLs and nodes, up to and including the final path
//! "/") in pieces, so a snapshot is never in memory as a whole. The file gets its name when it is
//! completely on disk, so a crash never leaves half a snapshot.

pub(crate) mod body;
mod compression;
pub mod disputed;
pub(crate) mod loader;
pub mod received;
pub mod retention;
pub mod spool;
mod xerial;

use std::io::{self, BufWriter, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut};
use node_core::zxid::Zxid;
use simd_adler32::Adler32;

use crate::disk::dirs::{self, DataFile, SNAPSHOT};
use crate::disk::files::{Dir, Open, Stream, tmp_path};
use crate::{ConsumerError, StorageError};
use node_core::limits;

pub use compression::Compression;
use compression::Compressor;

/// "ZKSN", version 2, database −1.
const HEADER: [u8; 16] = *b"ZKSN\0\0\0\x02\xff\xff\xff\xff\xff\xff\xff\xff";
/// Path that ends the nodes, and every seal.
const END_PATH: [u8; 5] = *b"\0\0\0\x01/";
/// Length of a seal: a checksum and the end path.
const SEAL: usize = 8 + END_PATH.len();
/// Length of the digest: zxid, version and digest of the tree.
const DIGEST: usize = 8 + 4 + 8;
/// Length of the zxid of the last transaction in the tree.
const LAST_ZXID: usize = 8;
/// Version of the digest's algorithm.
const DIGEST_VERSION: i32 = 2;

/// Metadata that follows a snapshot's body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotTrailer {
    /// The tree's digest (algorithm version 2) and the transaction after which it holds.
    pub digest: Option<(Zxid, i64)>,
    /// The last transaction that the tree holds.
    pub last_zxid: Option<Zxid>,
}

impl SnapshotTrailer {
    /// The trailer for a tree with this digest.
    #[must_use]
    pub fn new(zxid: Zxid, digest: Option<i64>, with_last_zxid: bool) -> Self {
        Self {
            // Apache writes a digest of 0 for the tree before the first transaction.
            digest: digest.map(|digest| (zxid, if zxid == Zxid::ZERO { 0 } else { digest })),
            last_zxid: with_last_zxid.then_some(zxid),
        }
    }
}

/// Makes the bytes before and after a snapshot's body.
pub struct Sealer(Adler32);

impl Sealer {
    /// Also returns the bytes before the body.
    #[must_use]
    pub fn begin() -> (Self, &'static [u8]) {
        let mut sealer = Self(Adler32::new());
        sealer.add(&HEADER);
        (sealer, &HEADER)
    }

    /// Counts a piece of the body.
    pub fn add(&mut self, piece: &[u8]) {
        self.0.write(piece);
    }

    /// The bytes after the body.
    pub fn finish(&mut self, trailer: SnapshotTrailer) -> Vec<u8> {
        let mut out = self.sealed(Vec::new());
        if let Some((zxid, digest)) = trailer.digest {
            let mut part = zxid.0.to_be_bytes().to_vec();
            part.put_i32(DIGEST_VERSION);
            part.put_i64(digest);
            out.extend(self.sealed(part));
        }
        if let Some(zxid) = trailer.last_zxid {
            out.extend(self.sealed(zxid.0.to_be_bytes().into()));
        }
        out
    }

    fn sealed(&mut self, mut part: Vec<u8>) -> Vec<u8> {
        self.add(&part);
        part.put_i64(self.0.finish().into());
        part.put_slice(&END_PATH);
        self.add(&part[part.len() - SEAL..]);
        part
    }
}

/// Writes one snapshot. The file gets its name in [`finish`](Self::finish).
pub struct SnapshotWriter {
    dir: Dir,
    path: PathBuf,
    tmp: PathBuf,
    out: BufWriter<Stream>,
    compressor: Compressor,
    sealer: Sealer,
    bytes: u64,
    finished: bool,
}

impl SnapshotWriter {
    /// Starts a snapshot in `dir` that is named after `zxid`.
    pub fn create(dir: &Dir, zxid: Zxid) -> Result<Self, StorageError> {
        Self::create_compressed(dir, zxid, Compression::None)
    }

    /// The same in any format.
    pub fn create_compressed(
        dir: &Dir,
        zxid: Zxid,
        compression: Compression,
    ) -> Result<Self, StorageError> {
        Self::create_as(dir, compression.path(dirs::data_path(dir, SNAPSHOT, zxid)))
    }

    /// Starts a snapshot that counts only when it is installed. It then replaces the whole history.
    pub fn create_new(dir: &Dir, zxid: Zxid) -> Result<Self, StorageError> {
        Self::create_as(dir, new_path(dir, zxid))
    }

    fn create_as(dir: &Dir, path: PathBuf) -> Result<Self, StorageError> {
        Self::create_through(dir, tmp_path(&path), Open::Empty, path)
    }

    fn create_through(
        dir: &Dir,
        tmp: PathBuf,
        open: Open,
        path: PathBuf,
    ) -> Result<Self, StorageError> {
        let file = Stream::new(dir.write(&tmp, open)?);
        let out = BufWriter::with_capacity(limits::SNAPSHOT_CHUNK_BYTES, file);
        let (sealer, header) = Sealer::begin();
        let mut writer = Self {
            dir: dir.clone(),
            compressor: Compressor::new(Compression::of(&path)),
            path,
            tmp,
            out,
            sealer,
            bytes: 0,
            finished: false,
        };
        writer.put(header)?;
        Ok(writer)
    }

    /// Adds a piece of the body. The last piece ends with the end path "/".
    pub fn write(&mut self, piece: &[u8]) -> Result<(), StorageError> {
        self.sealer.add(piece);
        self.put(piece)
    }

    fn put(&mut self, piece: &[u8]) -> Result<(), StorageError> {
        self.bytes += piece.len() as u64;
        self.compressor
            .write(piece, &mut self.out)
            .map_err(StorageError::io("write", &self.tmp))
    }

    /// Flushes most of what was written so far, so that [`finish`](Self::finish) has little left to
    /// flush.
    pub fn flush(&self) -> Result<(), StorageError> {
        let file = self.out.get_ref().file();
        file.sync_data().map_err(StorageError::flush(&self.tmp))
    }

    /// Seals the snapshot, flushes it and gives it its name. Returns its path, and its length
    /// without compression.
    pub fn finish(mut self, trailer: SnapshotTrailer) -> Result<(PathBuf, u64), StorageError> {
        let end = self.sealer.finish(trailer);
        self.put(&end)?;
        self.compressor
            .finish(&mut self.out)
            .map_err(StorageError::io("write", &self.tmp))?;
        self.out
            .get_ref()
            .file()
            .sync_all()
            .map_err(StorageError::flush(&self.tmp))?;
        self.dir.publish(&self.tmp, &self.path)?;
        self.finished = true;
        Ok((self.path.clone(), self.bytes))
    }
}

impl Drop for SnapshotWriter {
    fn drop(&mut self) {
        if !self.finished {
            // Without its final name nothing will ever read the file, and the next snapshot
            // overwrites it.
            let _ = self.dir.remove(&self.tmp);
        }
    }
}

/// Path of a snapshot that is not installed yet.
pub(crate) fn new_path(dir: &Dir, zxid: Zxid) -> PathBuf {
    let mut path = dirs::data_path(dir, SNAPSHOT, zxid).into_os_string();
    path.push(".new");
    PathBuf::from(path)
}

/// Fails unless the snapshot that is being installed is whole, under its first or its final name.
/// The old history is about to be removed in its favour.
pub(crate) fn check_new(
    dir: &Dir,
    zxid: Zxid,
    body: &mut impl SnapshotBody,
) -> Result<(), StorageError> {
    let new = new_path(dir, zxid);
    for path in [&new, &dirs::data_path(dir, SNAPSHOT, zxid)] {
        if exists(dir, path)? {
            let trailer = read(dir, path, body)?;
            let path = path.clone();
            return check_name(&DataFile { zxid, path }, trailer).map(drop);
        }
    }
    Err(StorageError::SnapshotInvalid {
        path: new,
        what: "it was about to replace the history, and is gone".into(),
    })
}

/// True if there is such a file. Fails if it may not be read.
pub(crate) fn exists(dir: &Dir, path: &Path) -> Result<bool, StorageError> {
    match dir.files().open_read(path) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(StorageError::io("open", path)(error)),
    }
}

/// Progress of a body's parser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fed {
    /// It took all bytes and wants more.
    More,
    /// The body is complete. It took this many bytes, up to and including the end path "/".
    Done(usize),
}

/// Consumer of a snapshot's body.
pub trait SnapshotBody {
    /// Takes the next bytes of the body. Keeps what it needs of an incomplete record.
    fn feed(&mut self, bytes: &[u8]) -> Result<Fed, ConsumerError>;
}

/// A loaded snapshot.
#[derive(Debug)]
pub struct Loaded<B> {
    /// The parsed body.
    pub body: B,
    /// The file.
    pub file: DataFile,
    /// Metadata that followed the body.
    pub trailer: SnapshotTrailer,
}

/// Loads the newest snapshot. Tries older ones if it is damaged. Returns `None` if there are none.
pub fn load_newest<B: SnapshotBody>(
    dir: &Dir,
    mut fresh: impl FnMut() -> B,
) -> Result<Option<Loaded<B>>, StorageError> {
    let mut newest = None;
    let mut count = 0;
    for file in dirs::snapshot_files(dir)?
        .into_iter()
        .rev()
        .take(limits::SNAPSHOT_CANDIDATES)
    {
        let mut body = fresh();
        let read = check_plausible(dir, &file.path)
            .and_then(|()| read(dir, &file.path, &mut body))
            .and_then(|trailer| check_name(&file, trailer));
        match read {
            Ok(trailer) => {
                return Ok(Some(Loaded {
                    body,
                    file,
                    trailer,
                }));
            }
            // The file may be whole. Nothing is lost once somebody makes it readable.
            Err(error) if !error.is_damage() => return Err(error),
            Err(error) => {
                tracing::error!(%error, "cannot load a snapshot; trying the one before it");
                count += 1;
                newest.get_or_insert(Box::new(error));
            }
        }
    }
    match newest {
        Some(newest) => Err(StorageError::NoSnapshotLoads {
            dir: dir.path().to_owned(),
            count,
            newest,
        }),
        None => Ok(None),
    }
}

/// Checks that a snapshot holds at least what its name says. Apache's can hold more, because they
/// are written while the tree changes.
fn check_name(file: &DataFile, trailer: SnapshotTrailer) -> Result<SnapshotTrailer, StorageError> {
    // Apache's digest has the zxid 0 until the tree changes, and does not move to the beginning of
    // an epoch.
    let of_digest = trailer.digest.map(|(zxid, _)| zxid);
    let of_digest = of_digest.filter(|zxid| *zxid > Zxid::ZERO && file.zxid.counter() != 0);
    match trailer
        .last_zxid
        .or(of_digest)
        .filter(|last| *last < file.zxid)
    {
        Some(last) => Err(StorageError::SnapshotInvalid {
            path: file.path.clone(),
            what: format!("it is an older snapshot, which ends with {last}"),
        }),
        None => Ok(trailer),
    }
}

/// Reads one snapshot into `body` and checks every seal.
pub fn read(
    dir: &Dir,
    path: &Path,
    body: &mut impl SnapshotBody,
) -> Result<SnapshotTrailer, StorageError> {
    SealedReader::open(dir, path)?.read(body)
}

/// The same for a snapshot that is no file. `name` is for errors.
pub fn read_from(
    input: Box<dyn Read>,
    name: &Path,
    body: &mut impl SnapshotBody,
) -> Result<SnapshotTrailer, StorageError> {
    SealedReader::new(name, input).read(body)
}

/// Checks the last seal, which covers the whole file. Does not parse the body, so it needs no
/// memory for a tree.
pub fn check_sum(dir: &Dir, path: &Path) -> Result<(), StorageError> {
    checked_len(dir, path).map(drop)
}

/// Checks a file likewise, and opens it. Returns its length and its content, both without
/// compression.
pub fn open_checked(dir: &Dir, path: &Path) -> Result<(u64, Box<dyn Read + Send>), StorageError> {
    Ok((checked_len(dir, path)?, uncompressed(path, dir.read(path)?)))
}

fn checked_len(dir: &Dir, path: &Path) -> Result<u64, StorageError> {
    let (mut reader, mut len) = (SealedReader::open(dir, path)?, SEAL as u64);
    while !reader.ended {
        reader.fill(SEAL + 1)?;
        len += reader.take(reader.chunk.len().saturating_sub(SEAL))?.len() as u64;
    }
    reader.seal("content").map(|()| len)
}

/// The content of a snapshot's file. Its name tells how it is compressed.
pub(crate) fn uncompressed(path: &Path, file: Stream) -> Box<dyn Read + Send> {
    match Compression::of(path) {
        Compression::Gzip => Box::new(flate2::read::MultiGzDecoder::new(file)),
        Compression::Snappy => Box::new(xerial::XerialReader::new(file)),
        Compression::None => Box::new(file),
    }
}

struct SealedReader<'a> {
    path: &'a Path,
    input: Box<dyn Read>,
    /// Bytes that were read but not taken yet.
    chunk: Vec<u8>,
    sum: Adler32,
    ended: bool,
}

impl<'a> SealedReader<'a> {
    fn open(dir: &Dir, path: &'a Path) -> Result<Self, StorageError> {
        Ok(Self::new(path, uncompressed(path, dir.read(path)?)))
    }

    fn new(path: &'a Path, input: Box<dyn Read>) -> Self {
        Self {
            path,
            input,
            chunk: Vec::new(),
            sum: Adler32::new(),
            ended: false,
        }
    }

    fn read(mut self, body: &mut impl SnapshotBody) -> Result<SnapshotTrailer, StorageError> {
        self.header()?;
        self.body(body)?;
        self.seal("body")?;
        self.trailer()
    }

    fn invalid(&self, what: impl Into<String>) -> StorageError {
        StorageError::SnapshotInvalid {
            path: self.path.to_owned(),
            what: what.into(),
        }
    }

    /// Reads until `wanted` bytes are buffered or the file ends.
    fn fill(&mut self, wanted: usize) -> Result<(), StorageError> {
        while self.chunk.len() < wanted && !self.ended {
            let chunk = limits::SNAPSHOT_CHUNK_BYTES as u64;
            let read = (&mut self.input).take(chunk).read_to_end(&mut self.chunk);
            match read {
                Ok(n) => self.ended = n == 0,
                // An error of the decompressor means that the file is broken, not the disk.
                Err(e) if e.raw_os_error().is_none() => {
                    return Err(self.invalid(format!("it is cut off or broken: {e}")));
                }
                Err(e) => return Err(StorageError::io("read", self.path)(e)),
            }
        }
        Ok(())
    }

    /// Takes `n` bytes and adds them to the checksum.
    fn take(&mut self, n: usize) -> Result<Vec<u8>, StorageError> {
        self.fill(n)?;
        if self.chunk.len() < n {
            return Err(self.invalid("it ends too early"));
        }
        let rest = self.chunk.split_off(n);
        let taken = std::mem::replace(&mut self.chunk, rest);
        self.sum.write(&taken);
        Ok(taken)
    }

    fn header(&mut self) -> Result<(), StorageError> {
        let header = self.take(HEADER.len())?;
        if header[..4] != HEADER[..4] {
            return Err(self.invalid("it does not begin with the magic number ZKSN"));
        }
        Ok(())
    }

    fn body(&mut self, body: &mut impl SnapshotBody) -> Result<(), StorageError> {
        loop {
            self.fill(1)?;
            if self.chunk.is_empty() {
                return Err(self.invalid("it ends within its body"));
            }
            let fed = body
                .feed(&self.chunk)
                .map_err(|e| self.invalid(e.to_string()))?;
            let taken = match fed {
                Fed::More => self.chunk.len(),
                Fed::Done(taken) => taken.min(self.chunk.len()),
            };
            self.sum.write(&self.chunk[..taken]);
            self.chunk.drain(..taken);
            if let Fed::Done(_) = fed {
                return Ok(());
            }
        }
    }

    /// Checks a seal over everything before it.
    fn seal(&mut self, part: &str) -> Result<(), StorageError> {
        let sum = i64::from(self.sum.finish());
        let seal = self.take(SEAL)?;
        let mut fields = &seal[..];
        let sealed = fields.get_i64();
        if sealed != sum {
            return Err(self.invalid(format!(
                "the checksum of its {part} is {sum:#x}, but it was sealed as {sealed:#x}"
            )));
        }
        if fields != END_PATH {
            return Err(self.invalid(format!("the seal of its {part} is broken")));
        }
        Ok(())
    }

    /// Reads the metadata after the body. Older servers write less; the length shows what is there.
    fn trailer(&mut self) -> Result<SnapshotTrailer, StorageError> {
        const BOTH: usize = DIGEST + SEAL + LAST_ZXID + SEAL;
        self.fill(BOTH)?;
        let mut trailer = SnapshotTrailer::default();
        if self.chunk.len() >= DIGEST + SEAL {
            let part = self.take(DIGEST)?;
            let mut fields = &part[..];
            let (zxid, version, digest) =
                (Zxid(fields.get_i64()), fields.get_i32(), fields.get_i64());
            self.seal("digest")?;
            trailer.digest = (version == DIGEST_VERSION).then_some((zxid, digest));
        }
        if self.chunk.len() >= LAST_ZXID + SEAL {
            let part = self.take(LAST_ZXID)?;
            self.seal("last zxid")?;
            trailer.last_zxid = Some(Zxid((&part[..]).get_i64()));
        }
        Ok(trailer)
    }
}

/// Checks that a file can be a whole snapshot, by a glance at its beginning and its end, as Apache
/// does.
fn check_plausible(dir: &Dir, path: &Path) -> Result<(), StorageError> {
    let glance = || -> io::Result<(Vec<u8>, Vec<u8>)> {
        let mut file = Stream::new(dir.files().open_read(path)?);
        let len = file.file().length()?;
        let (mut head, mut tail) = (Vec::new(), Vec::new());
        (&mut file).take(10).read_to_end(&mut head)?;
        file.seek(SeekFrom::Start(len.saturating_sub(END_PATH.len() as u64)))?;
        file.read_to_end(&mut tail)?;
        Ok((head, tail))
    };
    let (head, tail) = glance().map_err(StorageError::io("read", path))?;
    let plausible = match Compression::of(path) {
        Compression::Gzip => head.starts_with(&[0x1f, 0x8b]),
        Compression::Snappy => head.starts_with(&xerial::MAGIC),
        Compression::None => head.len() == 10 && tail == END_PATH,
    };
    if plausible {
        return Ok(());
    }
    let what = if head.is_empty() {
        "it is empty"
    } else {
        "it is not complete: its writer was interrupted"
    };
    Err(StorageError::SnapshotInvalid {
        path: path.to_owned(),
        what: what.to_owned(),
    })
}

/// True if the file ends like a finished snapshot. The end of a compressed one does not tell.
pub(crate) fn has_seal(dir: &Dir, path: &Path) -> bool {
    Compression::of(path) == Compression::None && check_plausible(dir, path).is_ok()
}

/// The snapshots that look whole, newest first.
pub(crate) fn plausible(dir: &Dir) -> Result<impl Iterator<Item = DataFile>, StorageError> {
    let files = dirs::snapshot_files(dir)?.into_iter().rev();
    Ok(files.filter(|file| check_plausible(dir, &file.path).is_ok()))
}

/// Removes every snapshot above `to`, durably.
pub(crate) fn remove_newer(dir: &Dir, to: Zxid) -> Result<(), StorageError> {
    let newer: Vec<_> = dirs::snapshot_files(dir)?
        .into_iter()
        .filter(|file| file.zxid > to)
        .collect();
    for file in &newer {
        tracing::warn!(file = %file.path.display(), %to, "removing a snapshot that is newer than the truncated log");
        dir.remove(&file.path)?;
    }
    if newer.is_empty() { Ok(()) } else { dir.sync() }
}
