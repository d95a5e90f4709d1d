//! Damage to the small files beside the log and the snapshots, at a moment when they are needed.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::{FileSystem, Open};
use node::storage::simulated::{Keep, SimDisk};
use node::storage::txn_log::TxnLog;
use node::storage::{log_ends, marks, store};
use node_core::zxid::Epoch;

use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::hidden_loss::with_a_note_lost_during_a_repair;
use crate::damage::mounts::{has_all, mount, stopped};
use crate::damage::setups::{nothing_is_lost_if_member_3_is_late, start, without_member_2};
use crate::damage::stories::newest_log;

/// The processes are killed. Only the marks tell that the last flush was completed.
#[test]
fn either_place_of_the_marks_shows_that_the_last_flush_is_lost() {
    for place in [0, 512] {
        let mut ensemble = without_member_2();
        let disk = ensemble.members[&1].disk.clone();
        let log = newest_log(&disk);
        let before = disk.content(&log).unwrap();
        let end = super::end_of_records(&before);
        ensemble.write(300);
        for id in [1, 3] {
            ensemble.stop(id, Some(Keep::All));
        }
        let file = Path::new(DATA_LOG).join("version-2").join(marks::FILE);
        assert!(disk.rot(&file, |bytes| bytes[place] ^= 1));
        assert!(disk.rot(&log, |bytes| bytes.truncate(end)));
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

#[test]
fn a_lost_or_damaged_log_place_does_not_hide_an_unfinished_repair() {
    let damages: [fn(&SimDisk, &Path, &Path); 2] = [
        |disk, note, _| disk.lose(note),
        |disk, note, other| {
            // As with a single directory, which has only one such note.
            disk.lose(other);
            assert!(disk.rot(note, |text| *text.last_mut().unwrap() ^= 1));
        },
    ];
    let [note, other] =
        [DATA, DATA_LOG].map(|dir| Path::new(dir).join("version-2/zookeeper-node.log-place"));
    for damage in damages {
        let mut ensemble = with_a_note_lost_during_a_repair();
        damage(&ensemble.members[&1].disk, &note, &other);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

/// Member 1 starts without the disk of its snapshots, is repaired, and acknowledges a write. Then
/// that disk is back.
#[test]
fn lost_marks_do_not_bring_back_the_log_from_before_a_repair() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let old = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    start(&mut ensemble, &MEMBERS);
    ensemble.stop(2, None);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    mount(&disk, DATA, &old);
    let mut lost = disk.paths();
    lost.retain(|path| path.ends_with(marks::FILE) || path.to_string_lossy().contains("/log."));
    lost.iter().for_each(|path| disk.lose(path));
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    let leads = ensemble.run(10_000, |e| e.leader().is_some());
    assert!(!leads, "only 3 has what was written last");
}

/// The power fails when member 2 has promised epoch 3 and logged a part of epoch 2. That undoes the
/// last renaming of `currentEpoch.tmp`, in which a flipped bit then turns 1 into 3.
#[test]
fn a_damaged_temporary_epoch_file_wins_no_election() {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&2].disk.clone();
    let [mut own, ahead] = [disk.clone(), ensemble.members[&3].disk.duplicate()].map(|disk| {
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        store::open(&files, &options(true)).unwrap()
    });
    let last = own.replica.last_zxid();
    let next = ahead.recent.iter().find(|next| next.zxid > last).unwrap();
    let promised = Epoch(next.zxid.epoch().0 + 1);
    let log = TxnLog::open(own.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(own.marks.clone()).unwrap();
    own.epochs.save_accepted(promised).unwrap();
    log.append(next.zxid, &next.data);
    log.flush().unwrap();
    drop((own, log));
    let path = Path::new(DATA).join("version-2/currentEpoch.tmp");
    let file = disk.open_write(&path, Open::Empty).unwrap();
    file.write_at(format!("{promised}\n").as_bytes(), 0)
        .unwrap();
    start(&mut ensemble, &MEMBERS);
    has_all(&ensemble);
}

/// The lost file may hold the reconfiguration. Without it, this server would lead alone beside the
/// new voters.
#[test]
fn a_voter_that_was_adding_the_others_misses_its_notes() {
    for note in [marks::FILE, log_ends::FILE] {
        let mut ensemble = without_member_2();
        let disk = ensemble.members[&1].disk.clone();
        let log = newest_log(&disk);
        [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
        if note == log_ends::FILE {
            start(&mut ensemble, &[1, 3]);
            ensemble.write(10);
            ensemble.stop(1, None);
        }
        disk.lose(&log);
        disk.lose(&Path::new(DATA_LOG).join("version-2").join(note));
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        let adding = store::StoreOptions {
            trust_empty: Some(false),
            is_reconfiguring: true,
            ..options(false)
        };
        let opened = store::open(&files, &adding);
        assert!(opened.is_err_and(|error| error.is_damage()), "{note}");
    }
}

/// As with `serializeLastProcessedZxid.enabled=false`, or from Apache's server before 3.9.
#[test]
fn an_older_snapshot_without_its_last_zxid_does_not_count_as_a_newer_one() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let [old, new] = [10; 2].map(|size| {
        ensemble.write(size);
        ensemble.snapshot(1, false);
        let zxid = ensemble.running(1).unwrap().replica.last_zxid();
        Path::new(DATA).join(format!("version-2/snapshot.{:x}", zxid.0))
    });
    ensemble.stop(1, None);
    let mut older = disk.content(&old).unwrap();
    older.truncate(older.len() - 21);
    assert!(disk.rot(&new, |bytes| bytes.clone_from(&older)));
    ensemble.start(1);
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
}

#[test]
fn the_log_is_not_deleted_for_an_older_snapshot_under_the_name_of_a_new_history() {
    let disk = stopped().members[&1].disk.clone();
    let log = disk.content(&newest_log(&disk));
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut own = store::open(&files, &options(true)).unwrap();
    let zxid = own.replica.last_zxid();
    store::save_to_install(&own.dirs, &mut own.replica).unwrap();
    own.marks.begin_install(zxid).unwrap();
    let first = store::snapshots(&own.dirs).unwrap()[0];
    drop(own);
    let dir = Path::new(DATA).join("version-2");
    let older = disk
        .content(&dir.join(format!("snapshot.{:x}", first.0)))
        .unwrap();
    let new = dir.join(format!("snapshot.{:x}.new", zxid.0));
    assert!(disk.rot(&new, |bytes| bytes.clone_from(&older)));
    store::open(&files, &options(true)).unwrap();
    assert!(disk.paths().iter().any(|path| disk.content(path) == log));
}

/// Member 1 was repaired long ago. It starts without the disk of its snapshots, and the power fails
/// while it sets the log aside. Then that disk is back, with the note of the old repair.
#[test]
fn the_note_of_an_old_repair_does_not_delete_a_log_that_was_set_aside_later() {
    let mut ensemble = stopped();
    let whole = ensemble.members[&1].disk.clone();
    whole.lose(&newest_log(&whole));
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(1, None);
    let log = whole.content(&newest_log(&whole));
    let starts = |disk: &SimDisk| {
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        store::open(&files, &options(true)).is_ok()
    };
    for operations in 0..500 {
        let disk = whole.duplicate();
        mount(&disk, DATA, &SimDisk::new());
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let has_started = starts(&disk);
        disk.crash(Keep::All);
        mount(&disk, DATA, &whole);
        starts(&disk);
        let is_kept = disk.paths().iter().any(|path| disk.content(path) == log);
        assert!(is_kept, "after {operations}");
        if has_started {
            return;
        }
    }
    panic!("the member never started");
}
