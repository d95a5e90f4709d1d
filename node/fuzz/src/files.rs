//! Files on disk: logs and snapshots, as given and with valid checksums.

use std::path::{Path, PathBuf};

use node::storage::ConsumerError;
use node::storage::files::Open;
use node::storage::log_reader::LogReader;
use node::storage::simulated::SimDisk;
use node::storage::snapshot::{self, Fed, SnapshotBody};
use node_core::replica::tree::{ImageReader, Progress, TreeOptions};
use node_core::zxid::Zxid;

const DIR: &str = "/data/version-2";

/// The first byte selects the kind of file.
pub fn files(data: &[u8]) {
    let Some((kind, data)) = data.split_first() else {
        return;
    };
    match kind % 4 {
        0 => log(data),
        1 => log(&with_checksums(data)),
        2 => snapshot_file(data),
        _ => image(data),
    }
}

fn disk_with(name: &str, content: &[u8]) -> (SimDisk, PathBuf) {
    let disk = SimDisk::new();
    let dir = disk.dir(DIR);
    let path = dir.join(name);
    let written = dir
        .files()
        .create_dir_all(Path::new(DIR))
        .and_then(|()| dir.files().open_write(&path, Open::New))
        .and_then(|file| file.write_at(content, 0));
    written.expect("a disk in memory without faults");
    (disk, path)
}

fn log(content: &[u8]) {
    let (disk, _) = disk_with("log.1", content);
    let log = LogReader::open(&disk.dir(DIR), Zxid::ZERO).expect("it is there");
    // An error ends the log.
    let errors = log.filter(Result::is_err).count();
    assert!(errors <= 1, "{errors}");
}

/// A log with valid checksums. Each record takes as many bytes of the data as the byte before them
/// says.
fn with_checksums(data: &[u8]) -> Vec<u8> {
    let mut log = b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0".to_vec();
    let mut rest = data;
    while let Some((len, more)) = rest.split_first() {
        let (entry, next) = more.split_at(usize::from(*len).min(more.len()));
        rest = next;
        let sum = simd_adler32::adler32(&entry);
        log.extend(i64::from(sum).to_be_bytes());
        log.extend((entry.len() as u32).to_be_bytes());
        log.extend(entry);
        log.push(b'B');
    }
    log
}

fn snapshot_file(content: &[u8]) {
    let name = match content.first() {
        Some(b'g') => "snapshot.1.gz",
        Some(b's') => "snapshot.1.snappy",
        _ => "snapshot.1",
    };
    let (disk, path) = disk_with(name, content.get(1..).unwrap_or_default());
    // A damaged file is an error, not a panic.
    let _ = snapshot::read(
        &disk.dir(DIR),
        &path,
        &mut Body(ImageReader::new(TreeOptions::default())),
    );
}

struct Body(ImageReader);

impl SnapshotBody for Body {
    fn feed(&mut self, bytes: &[u8]) -> Result<Fed, ConsumerError> {
        let Progress { consumed, done } = self.0.feed(bytes)?;
        Ok(if done { Fed::Done(consumed) } else { Fed::More })
    }
}

/// The image comes in pieces, from disk or from a leader. The result must not depend on where it is
/// cut.
fn image(data: &[u8]) {
    let read = |piece: usize| {
        let mut reader = ImageReader::new(TreeOptions::default());
        for piece in data.chunks(piece) {
            if reader.feed(piece).ok()?.done {
                break;
            }
        }
        let restored = reader.finish().ok()?;
        Some((restored.tree.node_count(), restored.sessions))
    };
    assert_eq!(read(7), read(usize::MAX));
}
