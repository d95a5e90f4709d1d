//! Damage that only the list of ends can show, because zxids leave no gap between two epochs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::storage::dirs::DataDirs;
use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store;
use node::storage::txn_log::TxnLog;
use node::storage::{StorageError, log_ends};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{SessionId, Zxid};

use crate::damage::alone;
use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::mounts::{copy, live, stopped};
use crate::damage::setups::{
    nothing_is_lost_if_member_3_is_late, start, two_epochs_without_member_2, without_member_2,
};
use crate::damage::stories::newest_log;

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
    let (ensemble, disk, old) = two_epochs_without_member_2();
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

/// Only member 3 has logged a write. It is truncated, and later the file is replaced by a copy that
/// still has it.
#[test]
fn an_older_copy_of_a_log_file_does_not_bring_back_a_truncated_write() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    assert_eq!(ensemble.leader(), Some(3));
    for id in [1, 2] {
        let member = ensemble.members.get_mut(&id).unwrap();
        member.running.as_mut().unwrap().log_hangs = true;
    }
    ensemble.write(10);
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    let disk = ensemble.members[&3].disk.clone();
    let old = disk.duplicate();
    start(&mut ensemble, &[1, 2]);
    start(&mut ensemble, &[3]);
    ensemble.write(10);
    ensemble.stop(3, None);
    copy(&disk, &old, |path| path == newest_log(&old));
    ensemble.start(3);
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    let tree = ensemble.running(3).unwrap().replica.tree();
    assert!(tree.get("/n200000002").is_none(), "only 3 has this node");
    assert!(is_settled);
}

#[test]
fn a_truncation_of_several_files_is_no_damage_whenever_the_power_fails() {
    let whole = stopped().members[&1].disk.clone();
    (0..2).for_each(|_| live(&whole, DATA_LOG, true));
    let has_finished = (0..200).any(|operations| {
        let disk = whole.duplicate();
        let opened = store::open(&files(&disk), &options(true)).unwrap();
        let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
        let mut log = log.with_marks(opened.marks.clone()).unwrap();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let truncated = log.truncate(Zxid(1 << 32 | 3), opened.dirs.snap_dir());
        drop((log, opened));
        disk.crash(Keep::Some(operations));
        live(&disk, DATA_LOG, true);
        let opened = store::open(&files(&disk), &options(true)).unwrap();
        assert_eq!(
            opened.history_state,
            HistoryState::Whole,
            "after {operations}"
        );
        truncated.is_ok()
    });
    assert!(has_finished);
}

/// Nothing is written after the truncation, so the file is the newest. With the copy, member 3
/// would win the next election.
#[test]
fn an_older_copy_of_the_newest_log_file_does_not_bring_back_a_truncated_write() {
    for (is_own_file, is_started_alone, is_moved) in [
        (false, false, false),
        (true, false, false),
        (false, true, false),
        (false, true, true),
    ] {
        let mut ensemble = stopped();
        start(&mut ensemble, &MEMBERS);
        ensemble.write(10);
        assert_eq!(ensemble.leader(), Some(3));
        for (id, member) in &mut ensemble.members {
            let running = member.running.as_mut().unwrap();
            running.log_hangs = *id != 3;
            if is_own_file {
                running.log.roll().unwrap();
            }
        }
        ensemble.write(10);
        for id in MEMBERS {
            ensemble.stop(id, Some(Keep::Nothing));
        }
        let disk = ensemble.members[&3].disk.clone();
        let old = disk.duplicate();
        start(&mut ensemble, &[1, 2]);
        start(&mut ensemble, &[3]);
        MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
        copy(&disk, &old, |path| path == newest_log(&old));
        if is_moved {
            copy(&disk, &alone::moved_to_an_unused_server(&disk), |_| true);
        }
        if is_started_alone && let Ok(opened) = alone::open(&disk, true) {
            let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
            log.with_marks(opened.marks).unwrap();
        }
        start(&mut ensemble, &MEMBERS);
        let tree = ensemble.running(1).unwrap().replica.tree();
        assert!(tree.get("/n200000002").is_none(), "epoch 3 did not have it");
    }
}

/// Its open log file still takes a write, which member 3 commits only after member 1 has taken a
/// snapshot.
#[test]
fn a_snapshot_does_not_hide_that_all_files_were_removed_before_it() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    disk.paths().iter().for_each(|path| disk.lose(path));
    let hang = |ensemble: &mut Ensemble, log_hangs| {
        let leader = ensemble.members.get_mut(&3).unwrap().running.as_mut();
        leader.unwrap().log_hangs = log_hangs;
    };
    let before = ensemble.acknowledged.len();
    hang(&mut ensemble, true);
    ensemble.write(10);
    ensemble.snapshot(1, false);
    hang(&mut ensemble, false);
    assert!(ensemble.run(1_000, |e| e.acknowledged.len() > before));
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 1 has lost its disk, and its files are removed while it waits. It gets an old history, as
/// from a deposed leader.
#[test]
fn a_snapshot_from_a_leader_does_not_hide_that_all_files_were_removed_before_it() {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    disk.wipe();
    let [mut own, mut old] = [disk.clone(), ensemble.members[&2].disk.duplicate()]
        .map(|disk| alone::open(&disk, false).unwrap());
    let log = TxnLog::open(own.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(own.marks.clone()).unwrap();
    disk.paths().iter().for_each(|path| disk.lose(path));
    let zxid = old.replica.last_zxid();
    own.epochs.save_accepted(zxid.epoch()).unwrap();
    store::save_to_install(&own.dirs, &mut old.replica).unwrap();
    log.install(zxid, own.dirs.snap_dir()).unwrap();
    own.epochs.save_current(zxid.epoch()).unwrap();
    drop((own, log));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}
