//! Snapshots, beside those of genuine Apache servers.

use std::fs;

use node::storage::files::Dir;
use node::storage::snapshot::{self, Fed, SnapshotBody, SnapshotTrailer, SnapshotWriter};
use node::storage::{ConsumerError, StorageError};
use node_core::zxid::Zxid;

use super::{data_with, empty_dir, golden};

/// Finds the end of a body by its length. A tree's parser finds it where the path "/" follows a
/// node.
#[derive(Debug)]
pub(super) struct BodyOfLength(pub(super) usize);

impl SnapshotBody for BodyOfLength {
    fn feed(&mut self, bytes: &[u8]) -> Result<Fed, ConsumerError> {
        if bytes.len() < self.0 {
            self.0 -= bytes.len();
            return Ok(Fed::More);
        }
        Ok(Fed::Done(self.0))
    }
}

const TRAILER: usize = 13 + 20 + 13 + 8 + 13;

#[test]
fn apaches_snapshots_hold_their_seals_also_when_compressed() {
    let plain_len = |name: &str| fs::metadata(golden(name)).unwrap().len() as usize - 16 - TRAILER;
    let read = |name: &str, len| {
        snapshot::read(&Dir::real("."), &golden(name), &mut BodyOfLength(len))
            .unwrap()
            .last_zxid
    };
    for (name, zxid) in [
        ("disk/standalone-empty-snapshot.0", 0),
        ("disk/standalone-plain-snapshot.41", 0x41),
        ("disk-ensemble/node3-snapshot.100000043", 0x1_0000_0043),
        ("disk-ensemble/node3-snapshot.200000003", 0x2_0000_0003),
    ] {
        assert_eq!(read(name, plain_len(name)), Some(Zxid(zxid)), "{name}");
    }
    let mut gz = Vec::new();
    let file = fs::File::open(golden("disk/standalone-gz-snapshot.43.gz")).unwrap();
    std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(file), &mut gz).unwrap();
    let body = gz.len() - 16 - TRAILER;
    assert_eq!(
        read("disk/standalone-gz-snapshot.43.gz", body),
        Some(Zxid(0x43))
    );
    assert_eq!(
        read("disk/standalone-snappy-snapshot.43.snappy", body),
        Some(Zxid(0x43))
    );
}

#[test]
fn a_snapshot_is_written_as_apache_writes_it() {
    let original = fs::read(golden("disk/standalone-plain-snapshot.41")).unwrap();
    let body = &original[16..original.len() - TRAILER];
    let digest = i64::from_be_bytes(
        original[original.len() - 42..original.len() - 34]
            .try_into()
            .unwrap(),
    );
    let (_temporary, dir) = empty_dir();
    let mut writer = SnapshotWriter::create(&dir, Zxid(0x41)).unwrap();
    for piece in body.chunks(100) {
        writer.write(piece).unwrap();
    }
    let trailer = SnapshotTrailer {
        digest: Some((Zxid(0x41), digest)),
        last_zxid: Some(Zxid(0x41)),
    };
    let (path, len) = writer.finish(trailer).unwrap();
    assert_eq!(fs::read(&path).unwrap(), original);
    assert_eq!(
        (path.file_name().unwrap().to_str(), len),
        (Some("snapshot.41"), original.len() as u64)
    );
    assert_eq!(
        snapshot::read(&dir, &path, &mut BodyOfLength(body.len())).unwrap(),
        trailer
    );
}

#[test]
fn a_broken_snapshot_is_passed_over_for_an_older_one() {
    let (_dir, dirs) = data_with(&[("disk/standalone-plain-snapshot.41", "snapshot.41")]);
    let mut broken = fs::read(golden("disk/standalone-plain-snapshot.41")).unwrap();
    let body = broken.len() - 16 - TRAILER;
    broken[300] ^= 1;
    fs::write(dirs.snap_dir().join("snapshot.50"), &broken).unwrap();
    fs::write(dirs.snap_dir().join("snapshot.60"), &broken[..200]).unwrap();
    fs::write(dirs.snap_dir().join("snapshot.70"), b"").unwrap();
    let loaded = snapshot::load_newest(dirs.snap_dir(), || BodyOfLength(body))
        .unwrap()
        .unwrap();
    assert_eq!(loaded.file.zxid, Zxid(0x41));
    fs::remove_file(dirs.snap_dir().join("snapshot.41")).unwrap();
    let error = snapshot::load_newest(dirs.snap_dir(), || BodyOfLength(body)).unwrap_err();
    assert!(
        matches!(error, StorageError::NoSnapshotLoads { count: 3, .. }),
        "{error}"
    );
}

#[test]
fn a_snapshot_without_its_later_parts_is_read_too() {
    let original = fs::read(golden("disk/standalone-plain-snapshot.41")).unwrap();
    let body = original.len() - 16 - TRAILER;
    let (_temporary, dir) = empty_dir();
    let trailer_of = |digest, last_zxid| {
        let mut writer = SnapshotWriter::create(&dir, Zxid(0x41)).unwrap();
        writer.write(&original[16..16 + body]).unwrap();
        let written = SnapshotTrailer { digest, last_zxid };
        let (path, _) = writer.finish(written).unwrap();
        assert_eq!(
            snapshot::read(&dir, &path, &mut BodyOfLength(body)).unwrap(),
            written
        );
    };
    trailer_of(None, None);
    trailer_of(Some((Zxid(1), -5)), None);
    trailer_of(None, Some(Zxid(0x41)));
}
