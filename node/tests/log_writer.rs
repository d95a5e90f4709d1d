//! The log thread: it reports nothing before it is flushed, and a failure once.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bytes::Bytes;
use node::storage::files::{Dir, FileSystem};
use node::storage::log_reader::LogReader;
use node::storage::log_writer::{LogEvent, LogWriter};
use node::storage::simulated::{Keep, SimDisk};
use node::storage::snapshot::{SnapshotTrailer, SnapshotWriter};
use node::storage::txn_log::{LogOptions, TxnLog};
use node_core::proto::quorum::Proposal;
use node_core::zxid::Zxid;

const TIMEOUT: Duration = Duration::from_secs(30);

fn start(dir: &Path) -> (LogWriter, Receiver<LogEvent>) {
    let (report, events) = channel();
    let log = TxnLog::open(
        &Dir::real(dir),
        LogOptions {
            preallocate_bytes: 65536,
            ..LogOptions::default()
        },
    )
    .unwrap();
    let report = move |event| report.send(event).unwrap_or(());
    (
        LogWriter::start(log, Dir::real(dir), Duration::from_secs(1), report).unwrap(),
        events,
    )
}

fn txn(zxid: i64) -> Bytes {
    let mut txn = vec![0; 40];
    txn[12..20].copy_from_slice(&zxid.to_be_bytes());
    Bytes::from(txn)
}

fn one(zxid: i64) -> Vec<Proposal> {
    let (zxid, data) = (Zxid(zxid), txn(zxid));
    vec![Proposal { zxid, data }]
}

fn count(dir: &Path) -> usize {
    LogReader::open(&Dir::real(dir), Zxid::ZERO)
        .unwrap()
        .map(Result::unwrap)
        .count()
}

#[test]
fn every_transaction_is_on_the_disk_when_it_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let (log, events) = start(dir.path());
    let stats = log.stats().clone();
    for zxid in 1..=1000 {
        log.append(one(zxid));
    }
    log.barrier(7);
    let mut last = 0;
    loop {
        match events.recv_timeout(TIMEOUT).unwrap() {
            LogEvent::Flushed(zxid) => {
                assert!(zxid.0 > last);
                last = zxid.0;
                assert!(count(dir.path()) as i64 >= last);
            }
            LogEvent::Barrier(7) => break,
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(
        (last, stats.transactions(), stats.queued_bytes()),
        (1000, 1000, 0)
    );
    assert!(stats.flushes() < 1000, "many transactions share a flush");
}

#[test]
fn dropping_the_writer_flushes_what_waits() {
    let dir = tempfile::tempdir().unwrap();
    let (log, _events) = start(dir.path());
    log.append(one(1));
    log.roll();
    log.append(one(2));
    log.stop();
    assert_eq!(count(dir.path()), 2);
    assert!(dir.path().join("log.2").exists(), "the log was rolled");
}

#[test]
fn a_truncation_is_reported_in_its_place() {
    let dir = tempfile::tempdir().unwrap();
    SnapshotWriter::create(&Dir::real(dir.path()), Zxid::ZERO)
        .unwrap()
        .finish(SnapshotTrailer::default())
        .unwrap();
    let (log, events) = start(dir.path());
    for zxid in 1..=3 {
        log.append(one(zxid));
    }
    log.truncate(Zxid(2));
    log.truncate(Zxid(9));
    log.append(one(3));
    log.stop();
    let seen: Vec<String> = events.iter().map(|event| format!("{event:?}")).collect();
    let place = |what: &str| {
        seen.iter()
            .position(|event| event.starts_with(what))
            .unwrap()
    };
    assert!(
        place("Flushed(0x3)") < place("Truncated(0x2)")
            && place("Truncated") < place("TruncateRefused"),
        "{seen:?}"
    );
    assert_eq!(seen.last().unwrap(), "Flushed(0x3)");
    assert_eq!(count(dir.path()), 3);
}

#[test]
fn a_failure_is_fatal_reported_once_and_ends_the_thread() {
    let dir = tempfile::tempdir().unwrap();
    let (log, events) = start(dir.path());
    // Root may write anywhere, but a directory in the file's place fails for everyone.
    std::fs::create_dir(dir.path().join("log.1")).unwrap();
    std::fs::set_permissions(dir.path(), PermissionsExt::from_mode(0o555)).unwrap();
    log.append(one(1));
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert!(
        matches!(&event, LogEvent::Fatal(error) if error.to_string().contains("log.1")),
        "{event:?}"
    );
    log.append(one(2));
    log.barrier(1);
    assert!(events.recv_timeout(TIMEOUT).is_err(), "the thread is gone");
    std::fs::set_permissions(dir.path(), PermissionsExt::from_mode(0o755)).unwrap();
}

#[test]
fn a_full_disk_holds_the_log_up_until_there_is_room() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/d")).unwrap();
    let dir = disk.dir("/d");
    disk.set_faults(|faults| faults.capacity = Some(600));
    let (report, events) = channel();
    let log = TxnLog::open(&dir, LogOptions::default()).unwrap();
    let report = move |event| report.send(event).unwrap_or(());
    let log = LogWriter::start(log, dir.clone(), Duration::from_secs(1), report).unwrap();
    log.append(one(1));
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert!(matches!(event, LogEvent::Flushed(Zxid(1))), "{event:?}");
    let mut large = one(2);
    large[0].data = [&large[0].data[..], &[1; 500]].concat().into();
    log.append(large);
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert!(matches!(event, LogEvent::Full(true)), "{event:?}");
    log.append(one(3));
    disk.set_faults(|faults| faults.capacity = None);
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert!(matches!(event, LogEvent::Full(false)), "{event:?}");
    let mut flushed = Zxid::ZERO;
    while flushed < Zxid(3) {
        match events.recv_timeout(TIMEOUT).unwrap() {
            LogEvent::Flushed(zxid) => flushed = zxid,
            other => panic!("{other:?}"),
        }
    }
    log.stop();
    disk.crash(Keep::Nothing);
    let read = LogReader::open(&dir, Zxid::ZERO).unwrap();
    assert_eq!(read.map(Result::unwrap).count(), 3);
}

#[test]
fn a_failed_flush_is_fatal_and_never_repeated() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/d")).unwrap();
    disk.set_faults(|faults| faults.sync_fails = Some("log.1".to_owned()));
    let (report, events) = channel();
    let log = TxnLog::open(&disk.dir("/d"), LogOptions::default()).unwrap();
    let report = move |event| report.send(event).unwrap_or(());
    let log = LogWriter::start(log, disk.dir("/d"), Duration::from_secs(1), report).unwrap();
    log.append(one(1));
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert!(
        matches!(&event, LogEvent::Fatal(error) if error.is_damage() && error.to_string().starts_with("cannot flush /d/log.1")),
        "{event:?}"
    );
    assert!(events.recv_timeout(TIMEOUT).is_err(), "the thread is gone");
}

/// The offset up to which the header of the first file says that it is flushed.
fn marked(dir: &Path) -> u64 {
    let file = std::fs::read(dir.join("log.1")).unwrap();
    u64::from_be_bytes(file[8..16].try_into().unwrap()) & 0xffff_ffff
}

#[test]
fn a_flush_leaves_the_header_alone() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = TxnLog::open(&Dir::real(dir.path()), LogOptions::default()).unwrap();
    for zxid in 1..=3 {
        log.append(Zxid(zxid), &txn(zxid));
        log.flush().unwrap();
        assert_eq!(marked(dir.path()), 16);
    }
    log.mark_header().unwrap();
    assert_eq!(marked(dir.path()), 16 + 3 * 53);
}

#[test]
fn the_header_of_an_idle_log_covers_all_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let (writer, events) = start(dir.path());
    for zxid in 1..=3 {
        writer.append(one(zxid));
        events.recv_timeout(TIMEOUT).unwrap();
    }
    let begun = std::time::Instant::now();
    while marked(dir.path()) != 16 + 3 * 53 {
        assert!(begun.elapsed() < TIMEOUT, "{}", marked(dir.path()));
        std::thread::yield_now();
    }
}
