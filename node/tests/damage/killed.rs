//! The process is killed, and the power fails during its next start. That start has seen what was
//! never flushed.

use std::sync::Arc;

use node::storage::StorageError;
use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened};
use node::storage::txn_log::TxnLog;
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{SessionId, Zxid};

use crate::damage::ensemble::{DATA_LOG, LOG, options};
use crate::damage::mounts::live;

fn open(disk: &SimDisk) -> Result<Opened, StorageError> {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    store::open(&files, &options(true))
}

fn stop_after(disk: &SimDisk, points: u64) {
    let until = disk.operations() + points;
    disk.set_faults(|faults| faults.power_until = Some(until));
}

/// Saves a snapshot with a transaction that the log lacks, up to this number of operations.
fn save(disk: &SimDisk, to_install: bool, points: u64) -> Result<(), StorageError> {
    let mut opened = open(disk).unwrap();
    let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(opened.marks).unwrap();
    let zxid = Zxid(opened.replica.last_zxid().0 + 1);
    let entry = TxnEntry::new(SessionId(1), 1, zxid, 1, Txn::CloseSession { paths: None });
    opened.replica.apply(&entry.header, &entry.txn);
    stop_after(disk, points);
    match to_install {
        true => store::save_to_install(&opened.dirs, &mut opened.replica)?,
        false => store::save(&opened.dirs, &mut opened.replica)?,
    }
    if to_install {
        log.install(zxid, opened.dirs.snap_dir())?;
    }
    Ok(())
}

fn stays_whole(to_install: bool) {
    for killed_at in 0..200 {
        let killed = SimDisk::new();
        live(&killed, DATA_LOG, true);
        let is_saved = save(&killed, to_install, killed_at).is_ok();
        killed.kill();
        for points in 0..200 {
            let disk = killed.duplicate();
            stop_after(&disk, points);
            let is_open = open(&disk).is_ok();
            disk.crash(Keep::Nothing);
            let history_state = open(&disk).unwrap().history_state;
            assert_eq!(
                history_state,
                HistoryState::Whole,
                "after {killed_at} and {points}"
            );
            if is_open {
                break;
            }
        }
        if is_saved {
            return;
        }
    }
    panic!("the snapshot is never saved");
}

#[test]
fn a_snapshot_whose_name_was_not_flushed_is_no_damage() {
    stays_whole(false);
}

#[test]
fn an_installation_whose_mark_was_not_flushed_is_no_damage() {
    stays_whole(true);
}
