//! Data directories as people inherit them: without a snapshot, or with files of another user.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use crate::StorageError;
use crate::disk::files::{FileSystem, RealFiles};
use crate::log::txn_log::{LogOptions, TxnLog};
use crate::store::{self, Opened, StoreOptions};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{SessionId, Zxid};

fn alone(dir: &Path) -> StoreOptions {
    StoreOptions {
        data_dir: dir.into(),
        data_log_dir: dir.into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: Some(true),
        others: false,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: true,
        recent: 10,
        recent_bytes: usize::MAX,
        tree: Default::default(),
    }
}

fn trusting(options: &StoreOptions) -> StoreOptions {
    StoreOptions {
        trust_empty_snapshot: true,
        ..options.clone()
    }
}

fn open(options: &StoreOptions) -> Result<Opened, StorageError> {
    store::open(&(Arc::new(RealFiles) as Arc<dyn FileSystem>), options)
}

/// Starts, writes one transaction, and stops. Returns the last zxid that the start found.
fn run(options: &StoreOptions, zxid: i64) -> i64 {
    let opened = open(options).unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
    let small = LogOptions {
        preallocate_bytes: 1024,
        ..LogOptions::default()
    };
    let log = TxnLog::open(opened.dirs.log_dir(), small).unwrap();
    let mut log = log.with_marks(opened.marks).unwrap();
    let entry = TxnEntry::new(SessionId(0), 0, Zxid(zxid), 0, Txn::Error { code: -1 });
    log.append(Zxid(zxid), &entry.encode());
    log.flush().unwrap();
    log.close().unwrap();
    opened.replica.last_zxid().0
}

#[test]
fn a_log_without_a_finished_snapshot_needs_trust_for_one_start_only() {
    for others in [false, true] {
        for empty in [None, Some("snapshot.0"), Some("snapshot.1")] {
            let dir = tempfile::tempdir().unwrap();
            let files = dir.path().join("version-2");
            let options = StoreOptions {
                others,
                is_alone: !others,
                ..alone(dir.path())
            };
            run(&options, 1);
            fs::remove_file(files.join("snapshot.0")).unwrap();
            if let Some(name) = empty {
                fs::write(files.join(name), "").unwrap();
            }
            if !others {
                let error = open(&options).unwrap_err().to_string();
                assert!(error.contains("snapshot.trust.empty=true"), "{error}");
            }
            assert_eq!(run(&trusting(&options), 2), 1);
            assert_eq!(run(&options, 3), 2);
        }
    }
}

#[test]
fn trust_does_not_pass_over_a_snapshot_that_may_hold_more_than_the_log() {
    for (first, snapshot) in [(0x5_0000_0001, ""), (1, "finished, but damaged\0\0\0\x01/")] {
        let dir = tempfile::tempdir().unwrap();
        let options = trusting(&alone(dir.path()));
        run(&options, first);
        fs::write(dir.path().join("version-2/snapshot.0"), snapshot).unwrap();
        let error = open(&options).unwrap_err().to_string();
        assert!(error.starts_with("none of the 1 snapshots"), "{error}");
    }
}

#[test]
fn the_right_to_write_to_version_2_is_enough() {
    let test = || {
        // Root may write everywhere.
        if rustix::process::geteuid().is_root() {
            rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(65534)).unwrap();
        }
        let allow =
            |path: &Path, mode| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        for has_lock_file in [false, true] {
            let dir = tempfile::tempdir_in("/tmp").unwrap();
            let (options, lock) = (alone(dir.path()), dir.path().join(".zookeeper-node.lock"));
            run(&options, 1);
            for file in fs::read_dir(dir.path().join("version-2")).unwrap() {
                allow(&file.unwrap().path(), 0o444);
            }
            match has_lock_file {
                true => allow(&lock, 0o444),
                false => fs::remove_file(&lock).unwrap(),
            }
            allow(dir.path(), 0o555);
            assert_eq!(run(&options, 2), 1);
            let running = open(&options).unwrap();
            assert_eq!(running.replica.last_zxid(), Zxid(2));
            for mode in [0o555, 0o755] {
                allow(dir.path(), mode);
                assert!(matches!(open(&options), Err(StorageError::Locked { .. })));
            }
        }
    };
    std::thread::spawn(test).join().unwrap();
}
