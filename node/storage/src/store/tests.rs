//! Tests of what a server starts from.

use std::path::Path;
use std::sync::Arc;

use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::SessionId;

use super::*;
use crate::disk::files::{FileSystem, Open, RealFiles};
use crate::disk::simulated::SimDisk;
use crate::log::txn_log::{LogOptions, TxnLog};

const DATA: &str = "/data";
const DATA_LOG: &str = "/log";
const LOG: LogOptions = LogOptions {
    preallocate_bytes: 1024,
    force_sync: true,
    roll_at_bytes: None,
};

fn options() -> StoreOptions {
    StoreOptions {
        data_dir: DATA.into(),
        data_log_dir: DATA_LOG.into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: None,
        others: true,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: false,
        recent: 10,
        recent_bytes: usize::MAX,
        tree: TreeOptions::default(),
    }
}

fn start(disk: &SimDisk, options: &StoreOptions) -> Opened {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    open(&files, options).unwrap()
}

/// Creates the file with which a person declares a server new.
fn initialize(disk: &SimDisk, dirs: &[&str]) {
    for dir in dirs {
        disk.create_dir_all(dir.as_ref()).unwrap();
        let path = Path::new(dir).join(initialize::FILE);
        let file = disk.open_write(&path, Open::New).unwrap();
        file.sync_all().unwrap();
        disk.sync_dir(dir.as_ref()).unwrap();
    }
}

fn initialize_is_there(disk: &SimDisk) -> bool {
    disk.paths()
        .iter()
        .any(|path| path.ends_with(initialize::FILE))
}

/// Starts a server that votes, and gives it one transaction.
fn with_data(disk: &SimDisk) {
    let trusts = StoreOptions {
        trust_empty: Some(true),
        ..options()
    };
    let opened = start(disk, &trusts);
    let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(opened.marks).unwrap();
    let zxid = Zxid(1);
    let entry = TxnEntry::new(SessionId(0), 0, zxid, 0, Txn::Error { code: -1 });
    log.append(zxid, &entry.encode());
    log.flush().unwrap();
    log.close().unwrap();
}

fn damage(disk: &SimDisk) {
    let paths = disk.paths();
    let log = paths.iter().find(|path| path.starts_with(DATA_LOG));
    disk.rot(log.unwrap(), |bytes| bytes.fill(0xff));
}

/// Name of a disk's state before a start, how to create it, and the history state of a server that
/// is then declared new.
type Before = (&'static str, fn(&SimDisk), HistoryState);

const BEFORE: [Before; 6] = [
    ("nothing", |_| {}, HistoryState::Whole),
    (
        "started before, and heard of no leader",
        |disk| drop(start(disk, &options())),
        HistoryState::Whole,
    ),
    (
        "the same, and did not ask whether others are empty",
        |disk| {
            let never = Some(false);
            let trust_empty = never;
            drop(start(
                disk,
                &StoreOptions {
                    trust_empty,
                    ..options()
                },
            ));
        },
        HistoryState::Whole,
    ),
    ("data", with_data, HistoryState::Whole),
    (
        "damaged data",
        |disk| {
            with_data(disk);
            damage(disk);
        },
        HistoryState::Lost,
    ),
    (
        "damaged data, found when it started before",
        |disk| {
            with_data(disk);
            damage(disk);
            drop(start(disk, &options()));
        },
        HistoryState::Lost,
    ),
];

#[test]
fn a_server_declared_new_votes_only_if_nothing_can_have_been_lost() {
    for (before, prepare, history_state) in BEFORE {
        for dirs in [&[DATA] as &[&str], &[DATA_LOG], &[DATA, DATA_LOG]] {
            let disk = SimDisk::new();
            prepare(&disk);
            initialize(&disk, dirs);
            let had = before == "data";
            let opened = start(&disk, &options());
            assert_eq!(opened.history_state, history_state, "{before}, {dirs:?}");
            assert_eq!(opened.replica.last_zxid() == Zxid(1), had, "{before}");
            assert!(!initialize_is_there(&disk), "{before}, {dirs:?}");
            drop(opened);
            assert_eq!(
                start(&disk, &options()).history_state,
                history_state,
                "{before}"
            );
        }
    }
}

/// Others may have gone on with the data since this server was told that it is the only voter.
#[test]
fn a_sole_voter_that_lost_everything_does_not_start_empty() {
    let disk = SimDisk::new();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let alone = StoreOptions {
        others: false,
        trust_empty: Some(false),
        ..options()
    };
    for _ in 0..2 {
        let error = open(&files, &alone).unwrap_err();
        assert!(matches!(error, StorageError::Emptied { .. }) && error.is_damage());
    }
    initialize(&disk, &[DATA]);
    assert_eq!(start(&disk, &alone).history_state, HistoryState::Whole);
    assert_eq!(start(&disk, &alone).history_state, HistoryState::Whole);
}

/// The file was created while the server ran without a vote; then a leader sent it everything.
#[test]
fn a_server_that_gets_a_history_is_no_longer_declared_new() {
    let disk = SimDisk::new();
    let opened = start(&disk, &options());
    assert_eq!(opened.history_state, HistoryState::Empty);
    initialize(&disk, &[DATA]);
    trust(&opened.dirs, &opened.marks, TreeOptions::default()).unwrap();
    assert!(!initialize_is_there(&disk));
}

#[test]
fn a_server_declared_new_on_a_full_disk_is_new_once_there_is_room() {
    let disk = SimDisk::new();
    initialize(&disk, &[DATA]);
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let opened = (0..).find_map(|room| {
        disk.fill(room * 100);
        match open(&files, &options()) {
            Err(error) if error.is_full() => None,
            opened => Some((room, opened)),
        }
    });
    let (room, opened) = opened.unwrap();
    assert!(room > 5, "{room}");
    assert_eq!(opened.unwrap().history_state, HistoryState::Whole);
}

#[test]
fn a_server_with_only_its_snapshots_has_lost_its_log() {
    let disk = SimDisk::new();
    with_data(&disk);
    let log = disk
        .paths()
        .into_iter()
        .filter(|path| path.starts_with(DATA_LOG));
    log.for_each(|path| disk.lose(&path));
    let alone = StoreOptions {
        others: false,
        ..options()
    };
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let refused = open(&files, &alone).unwrap_err().to_string();
    assert!(refused.contains("/log/version-2 has no log"), "{refused}");
    assert_eq!(start(&disk, &options()).history_state, HistoryState::Lost);
}

/// The files are whole. An ensemble whose servers all run as the wrong user must not lose
/// everything.
#[test]
fn a_missing_permission_is_not_damage() {
    for part in ["/snapshot.", "/log.", "marks", "Epoch", "log-place", "ends"] {
        let disk = SimDisk::new();
        with_data(&disk);
        let before = disk.paths();
        disk.set_faults(|faults| faults.refuses = Some(part.to_owned()));
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        if let Err(error) = open(&files, &options()) {
            assert!(error.to_string().contains(part), "{error}");
        }
        assert_eq!(disk.paths(), before, "{part}");
        disk.set_faults(|faults| faults.refuses = None);
        assert_eq!(start(&disk, &options()).replica.last_zxid(), Zxid(1));
    }
}

/// The old history is removed only when the new one is there.
#[test]
fn a_new_history_that_may_not_be_read_is_kept() {
    let disk = SimDisk::new();
    with_data(&disk);
    let mut opened = start(&disk, &options());
    save_to_install(&opened.dirs, &mut opened.replica).unwrap();
    opened.marks.begin_install(Zxid(1)).unwrap();
    drop(opened);
    disk.set_faults(|faults| faults.refuses = Some(".new".to_owned()));
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let refused = open(&files, &options());
    disk.set_faults(|faults| faults.refuses = None);
    let opened = start(&disk, &options());
    assert_eq!(opened.history_state, HistoryState::Whole);
    assert_eq!(opened.replica.last_zxid(), Zxid(1));
    assert!(refused.is_err());
}

/// Such a file would declare the server new again later. Here it is a directory, which cannot be
/// removed as a file.
#[test]
fn a_declaration_that_cannot_be_removed_never_counts() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(initialize::FILE);
    std::fs::create_dir(&file).unwrap();
    let files: Arc<dyn FileSystem> = Arc::new(RealFiles);
    let options = |trust_empty| StoreOptions {
        data_dir: dir.path().into(),
        data_log_dir: dir.path().into(),
        trust_empty,
        ..options()
    };
    let history_state = |trust_empty| open(&files, &options(trust_empty)).unwrap().history_state;
    assert_eq!(history_state(None), HistoryState::Empty);
    assert_eq!(history_state(None), HistoryState::Empty);
    // It does not keep a server that has data from starting.
    assert_eq!(history_state(Some(true)), HistoryState::Whole);
    assert_eq!(history_state(None), HistoryState::Whole);
}

#[test]
fn an_unfinished_snapshot_is_removed() {
    let disk = SimDisk::new();
    with_data(&disk);
    let path = Path::new(DATA).join("version-2/snapshot.5.tmp");
    disk.open_write(&path, Open::New).unwrap();
    start(&disk, &options());
    assert_eq!(disk.content(&path), None);
}
