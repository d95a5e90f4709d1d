//! The journal of sessions: the last two files in `dataDir/sessions`, and a thread that appends to
//! them. It is never flushed, and no request waits for it. Apache's server ignores the folder.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, ErrorKind, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use zoo::sessions::{Event, Line};

/// Takes lines, and reads them back.
pub(crate) struct Journal {
    inner: Arc<Inner>,
    writer: Option<JoinHandle<()>>,
}

struct Inner {
    dir: PathBuf,
    file_bytes: u64,
    waiting: Mutex<Waiting>,
    has_news: Condvar,
    /// The file that is written, with its number. Whoever holds this may take what waits.
    file: Mutex<Option<(u32, File)>>,
}

#[derive(Default)]
struct Waiting {
    bytes: Vec<u8>,
    is_full: bool,
    is_ending: bool,
}

impl Journal {
    /// The two files take `limit_bytes` together.
    pub(crate) fn start(data_dir: &Path, limit_bytes: u64) -> io::Result<Self> {
        let inner = Arc::new(Inner {
            dir: data_dir.join("sessions"),
            file_bytes: limit_bytes / 2,
            waiting: Mutex::default(),
            has_news: Condvar::new(),
            file: Mutex::default(),
        });
        let (own, thread) = (inner.clone(), thread::Builder::new());
        let writer = thread.name("journal".into()).spawn(move || own.run())?;
        Ok(Self {
            inner,
            writer: Some(writer),
        })
    }

    pub(crate) fn add(&self, line: &Line<'_>) {
        let mut waiting = self.inner.waiting.lock();
        if waiting.bytes.is_empty() {
            self.inner.has_news.notify_one();
        }
        let overflow = Line::new(line.time_ms, Event::Overflow, 0);
        let line = match waiting.bytes.len() < WAITING_BYTES {
            true => line,
            false if std::mem::replace(&mut waiting.is_full, true) => return,
            false => &overflow,
        };
        write!(waiting.bytes, "{line}").expect("a vector takes everything");
    }

    /// Writes the lines that wait, before the process ends. This blocks.
    pub(crate) fn write_out(&self) {
        if let Err(error) = self.inner.write_waiting() {
            self.inner.warn_of(&error);
        }
    }

    /// Appends the lines from a cursor on that are not older than `since_ms`, up to a page. Returns
    /// the next cursor, or 0 at the end. This blocks.
    pub(crate) fn read(&self, cursor: u64, since_ms: i64, page: &mut Vec<u8>) -> io::Result<u64> {
        // On a full disk, the older lines are still worth reading. The writer reports the error.
        drop(self.inner.write_waiting());
        let (first, mut line) = ((cursor >> 32) as u32, Vec::new());
        for number in self.inner.numbers()?.into_iter().filter(|it| *it >= first) {
            let mut offset = if number == first {
                cursor & 0xffff_ffff
            } else {
                0
            };
            let mut file = BufReader::new(File::open(self.inner.path(number))?);
            file.seek(SeekFrom::Start(offset))?;
            while file.read_until(b'\n', &mut line)? > 0 {
                offset += line.len() as u64;
                let time = line.split(|it| *it == b'\t').next();
                let time_ms = time.and_then(|it| str::from_utf8(it).ok()?.parse().ok());
                if line.ends_with(b"\n") && time_ms >= Some(since_ms) {
                    page.extend_from_slice(&line);
                }
                line.clear();
                if page.len() >= PAGE_BYTES {
                    return Ok(u64::from(number) << 32 | offset);
                }
            }
        }
        Ok(0)
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.inner.waiting.lock().is_ending = true;
        self.inner.has_news.notify_one();
        drop(self.writer.take().map(JoinHandle::join));
    }
}

impl Inner {
    fn run(&self) {
        let mut has_failed = false;
        loop {
            let mut waiting = self.waiting.lock();
            let is_idle = |it: &mut Waiting| it.bytes.is_empty() && !it.is_ending;
            self.has_news.wait_while(&mut waiting, is_idle);
            self.has_news
                .wait_while_for(&mut waiting, |it| !it.is_ending, GATHER);
            let is_ending = waiting.is_ending;
            drop(waiting);
            let written = self.write_waiting();
            if let (Err(error), false) = (&written, has_failed) {
                self.warn_of(error);
            }
            has_failed = written.is_err();
            if is_ending {
                return;
            }
        }
    }

    fn warn_of(&self, error: &io::Error) {
        tracing::warn!(%error, dir = %self.dir.display(), "cannot write the journal of sessions, so `zke sessions` will lack some");
    }

    fn write_waiting(&self) -> io::Result<()> {
        let mut held = self.file.lock();
        let bytes = {
            let mut waiting = self.waiting.lock();
            waiting.is_full = false;
            std::mem::take(&mut waiting.bytes)
        };
        if bytes.is_empty() {
            return Ok(());
        }
        let (mut number, mut file) = match held.take() {
            Some(open) => open,
            None => self.open(self.numbers()?.pop().unwrap_or(1))?,
        };
        if file.metadata()?.len() >= self.file_bytes {
            for old in self.numbers()?.into_iter().filter(|it| *it < number) {
                fs::remove_file(self.path(old))?;
            }
            (number, file) = self.open(number + 1)?;
        }
        file.write_all(&bytes)?;
        *held = Some((number, file));
        Ok(())
    }

    fn open(&self, number: u32) -> io::Result<(u32, File)> {
        match fs::DirBuilder::new().mode(0o700).create(&self.dir) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        let mut options = OpenOptions::new();
        let mut file = options
            .append(true)
            .create(true)
            .mode(0o600)
            .open(self.path(number))?;
        // A crash may have cut the last line off.
        file.write_all(b"\n")?;
        Ok((number, file))
    }

    fn numbers(&self) -> io::Result<Vec<u32>> {
        let entries = match fs::read_dir(&self.dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?.collect::<io::Result<Vec<_>>>()?,
        };
        let number = |it: fs::DirEntry| it.file_name().to_str()?.strip_suffix(".tsv")?.parse().ok();
        let mut numbers = Vec::from_iter(entries.into_iter().filter_map(number));
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn path(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{number}.tsv"))
    }
}

const WAITING_BYTES: usize = 1 << 20;
const PAGE_BYTES: usize = 512 << 10;
/// One write takes the lines of this time. A crash loses no more than those.
const GATHER: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_stays_within_two_files_and_the_newest_lines_outlast_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::start(dir.path(), 2000).unwrap();
        for time_ms in 0..500 {
            journal.add(&Line::new(time_ms, Event::Connected, 7));
            journal.inner.write_waiting().unwrap();
        }
        drop(journal);
        let (journal, mut page) = (Journal::start(dir.path(), 2000).unwrap(), Vec::new());
        assert_eq!(journal.inner.numbers().unwrap().len(), 2);
        assert_eq!(journal.read(0, 490, &mut page).unwrap(), 0);
        let text = String::from_utf8(page).unwrap();
        let times = text.lines().map(|it| Line::parse(it).unwrap().time_ms);
        assert!(times.eq(490..500));
    }
}
