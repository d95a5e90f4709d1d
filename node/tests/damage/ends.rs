//! Damage that only the list of ends can show, because zxids leave no gap between two epochs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::storage::dirs::DataDirs;
use node::storage::files::FileSystem;
use node::storage::simulated::SimDisk;
use node::storage::store;
use node::storage::txn_log::TxnLog;
use node::storage::{StorageError, log_ends};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::SessionId;

use crate::coincidences::{nothing_is_lost_if_member_3_is_late, start, without_member_2};
use crate::ensemble::{DATA, DATA_LOG, Ensemble, LOG, options};
use crate::mounts::live;
use crate::stories::newest_log;

fn list() -> PathBuf {
    Path::new(DATA_LOG).join("version-2").join(log_ends::FILE)
}

fn files(disk: &SimDisk) -> Arc<dyn FileSystem> {
    Arc::new(disk.clone())
}

fn write(log: &mut TxnLog) -> Result<(), StorageError> {
    let zxid = log.last().next().unwrap();
    let entry = TxnEntry::new(SessionId(1), 1, zxid, 1, Txn::Error { code: -1 });
    log.append(zxid, &entry.encode());
    log.flush().map(drop)
}

/// Member 1 runs in epoch 3, and has lost the list and the log file of epoch 2.
fn without_list_and_file() -> Ensemble {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let old = newest_log(&disk);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[1, 3]);
    ensemble.write(10);
    disk.lose(&old);
    disk.lose(&list());
    ensemble
}

/// The log rolls because of its size, or for a snapshot that is not finished when the member stops.
#[test]
fn a_new_log_file_does_not_hide_that_the_list_of_ends_was_lost() {
    let mut ensemble = without_list_and_file();
    let member = ensemble.members.get_mut(&1).unwrap();
    member.running.as_mut().unwrap().log.roll().unwrap();
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn a_running_server_does_not_load_its_tree_without_the_list_of_ends() {
    let ensemble = without_list_and_file();
    let files = files(&ensemble.members[&1].disk);
    let dirs = DataDirs::open_on(files, Path::new(DATA), Path::new(DATA_LOG), true).unwrap();
    if let Ok(found) = store::recover(&dirs, None, &options(true)) {
        for path in &ensemble.acknowledged {
            assert!(found.replica.tree().get(path).is_some(), "{path} is lost");
        }
    }
}

#[test]
fn the_only_voter_begins_a_new_list_of_ends() {
    let disk = SimDisk::new();
    (0..2).for_each(|_| live(&disk, DATA_LOG, true));
    disk.lose(&list());
    let opened = store::open(&files(&disk), &options(false)).unwrap();
    let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
    write(&mut log.with_marks(opened.marks).unwrap()).unwrap();
    assert!(disk.content(&list()).is_some());
}
