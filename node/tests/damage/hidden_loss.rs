//! Loss that a second event could hide: a power failure, an election, or the loss of a note.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::storage::dirs::DataDirs;
use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::txn_log::TxnLog;
use node::storage::{log_ends, marks, not_voting, store};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{Epoch, SessionId, Zxid};

use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::mounts::{has_all, stopped};
use crate::damage::setups::{
    emptied_while_running, nothing_is_lost_if_member_3_is_late, start, two_epochs_without_member_2,
    without_member_2,
};
use crate::damage::stories::newest_log;

/// Its open files still take writes, and the next election creates the epoch files again.
#[test]
fn a_member_whose_files_were_removed_while_it_ran_does_not_vote_with_only_its_epochs() {
    let mut ensemble = emptied_while_running();
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// After a power failure the marks may be many flushes behind the log.
#[test]
fn flushes_that_are_missing_after_a_power_failure_are_noticed() {
    let damages: [fn(&mut Vec<u8>); 2] = [|log| log[1024..].fill(0), |log| log.truncate(1024)];
    for damage in damages {
        let mut ensemble = without_member_2();
        for id in [1, 3] {
            ensemble.stop(id, Some(Keep::Nothing));
        }
        let disk = &ensemble.members[&1].disk;
        disk.rot(&newest_log(disk), damage);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

/// Only the marks know of the newest log file.
#[test]
fn a_log_file_that_is_lost_together_with_the_marks_is_missed() {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_log(disk));
    disk.lose(&Path::new(DATA_LOG).join("version-2").join(marks::FILE));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// The file holds the end of an epoch, so its loss leaves no gap in the zxids.
#[test]
fn a_log_file_that_is_lost_together_with_the_list_of_ends_is_missed() {
    let (mut ensemble, disk, old) = two_epochs_without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    disk.lose(&old);
    disk.lose(&Path::new(DATA_LOG).join("version-2").join(log_ends::FILE));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 1 has lost its disk. It gets an old history, as from a leader that has not noticed its
/// successor yet.
pub(crate) fn with_a_note_lost_during_a_repair() -> Ensemble {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    disk.wipe();
    let [mut own, mut old] = [disk.clone(), ensemble.members[&2].disk.duplicate()].map(|disk| {
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        store::open(&files, &options(true)).unwrap()
    });
    let zxid = old.replica.last_zxid();
    own.epochs.save_accepted(zxid.epoch()).unwrap();
    store::save_to_install(&own.dirs, &mut old.replica).unwrap();
    let log = TxnLog::open(own.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(own.marks.clone()).unwrap();
    log.install(zxid, own.dirs.snap_dir()).unwrap();
    own.epochs.save_current(zxid.epoch()).unwrap();
    drop((own, log));
    disk.lose(&Path::new(DATA).join("version-2").join(not_voting::FILE));
    ensemble
}

#[test]
fn a_member_that_loses_its_note_during_a_repair_does_not_vote() {
    nothing_is_lost_if_member_3_is_late(&mut with_a_note_lost_during_a_repair());
}

fn hang_log(ensemble: &mut Ensemble, id: i64) {
    let member = ensemble.members.get_mut(&id).unwrap();
    member.running.as_mut().unwrap().log_hangs = true;
}

fn crash_all(ensemble: &mut Ensemble) {
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::All));
    }
}

/// Member 1 loses every file that has `part` in its path.
fn lose_all(ensemble: &Ensemble, part: &str) {
    let disk = &ensemble.members[&1].disk;
    let mut paths = disk.paths();
    paths.retain(|path| path.to_string_lossy().contains(part));
    assert!(!paths.is_empty(), "{part}");
    paths.iter().for_each(|path| disk.lose(path));
}

fn lose_newest_snapshot(ensemble: &Ensemble) {
    let disk = &ensemble.members[&1].disk;
    let mut paths = disk.paths();
    paths.retain(|path| path.to_string_lossy().contains("/snapshot."));
    disk.lose(paths.last().unwrap());
}

/// All members run. On member 1, only a snapshot has the end of the epoch before.
fn with_a_gap_in_the_log() -> Ensemble {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    hang_log(&mut ensemble, 1);
    (0..3).for_each(|_| ensemble.write(10));
    ensemble.snapshot(1, false);
    crash_all(&mut ensemble);
    start(&mut ensemble, &MEMBERS);
    (0..2).for_each(|_| ensemble.write(10));
    ensemble
}

/// Returns member 1's last log file before it.
fn after_a_power_failure() -> (Ensemble, PathBuf) {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    let old = newest_log(&ensemble.members[&1].disk);
    crash_all(&mut ensemble);
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    (ensemble, old)
}

/// Member 1 begins with files that have no notes, as from a backup or from Apache's server, and
/// runs for a while.
fn take_over_files(ensemble: &mut Ensemble) {
    crash_all(ensemble);
    lose_all(ensemble, "zookeeper-node.");
    start(ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(1, None);
}

#[test]
fn a_log_file_that_is_older_than_the_notes_is_missed() {
    let (mut ensemble, old) = after_a_power_failure();
    take_over_files(&mut ensemble);
    ensemble.members[&1].disk.lose(&old);
    start(&mut ensemble, &[1]);
    has_all(&ensemble);
}

#[test]
fn a_snapshot_that_is_older_than_the_notes_is_missed() {
    let mut ensemble = with_a_gap_in_the_log();
    take_over_files(&mut ensemble);
    lose_newest_snapshot(&ensemble);
    start(&mut ensemble, &[1]);
    has_all(&ensemble);
}

/// Only member 1 logs a write, and the others elect a leader without it. It has started again, and
/// will have to truncate.
fn prepare_truncation(ensemble: &mut Ensemble) {
    [2, 3].into_iter().for_each(|id| hang_log(ensemble, id));
    ensemble.write(10);
    crash_all(ensemble);
    start(ensemble, &[2, 3]);
    ensemble.start(1);
}

#[test]
fn a_snapshot_that_is_lost_before_a_truncation_is_missed() {
    let mut ensemble = with_a_gap_in_the_log();
    prepare_truncation(&mut ensemble);
    lose_newest_snapshot(&ensemble);
    ensemble.run(10_000, Ensemble::is_settled);
    if ensemble.running(1).is_none() {
        start(&mut ensemble, &[1]);
    }
    has_all(&ensemble);
}

/// Only the snapshot has that epoch then, and it is lost later.
#[test]
fn a_truncation_does_not_hide_that_a_log_file_is_lost() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    (0..3).for_each(|_| ensemble.write(10));
    let old = newest_log(&ensemble.members[&1].disk);
    ensemble.snapshot(1, false);
    prepare_truncation(&mut ensemble);
    ensemble.members[&1].disk.lose(&old);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    ensemble.stop(1, None);
    lose_newest_snapshot(&ensemble);
    start(&mut ensemble, &[1]);
    has_all(&ensemble);
}

/// Kills member 1 after each operation of `save` in turn, which stores a tree that is ahead of its
/// log. Then the power fails after each operation of the next start.
fn survives_a_kill_and_a_power_failure(save: fn(&store::Opened, &mut store::Opened) -> bool) {
    let open = |disk: &SimDisk| {
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        store::open(&files, &options(true))
    };
    let end_after = |disk: &SimDisk, operations: u64| {
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
    };
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    hang_log(&mut ensemble, 1);
    ensemble.write(10);
    crash_all(&mut ensemble);
    let mut ahead = open(&ensemble.members[&3].disk).unwrap();
    for kill in 0..100 {
        let killed = ensemble.members[&1].disk.duplicate();
        let own = open(&killed).unwrap();
        end_after(&killed, kill);
        let is_saved = save(&own, &mut ahead);
        killed.kill();
        for failure in 0..100 {
            let disk = killed.duplicate();
            end_after(&disk, failure);
            let has_started = open(&disk).is_ok();
            disk.crash(Keep::Nothing);
            let history_state = open(&disk).unwrap().history_state;
            assert_eq!(
                history_state,
                HistoryState::Whole,
                "after {kill} and {failure}"
            );
            if has_started {
                break;
            }
        }
        if is_saved {
            return;
        }
    }
    panic!("the tree was never saved");
}

#[test]
fn a_kill_during_a_snapshot_and_then_a_power_failure_are_no_damage() {
    survives_a_kill_and_a_power_failure(|own, ahead| {
        store::save(&own.dirs, &mut ahead.replica).is_ok()
    });
}

#[test]
fn a_kill_during_an_installation_and_then_a_power_failure_are_no_damage() {
    survives_a_kill_and_a_power_failure(|own, ahead| {
        store::save_to_install(&own.dirs, &mut ahead.replica).is_ok()
            && own.marks.begin_install(ahead.replica.last_zxid()).is_ok()
    });
}

/// Every record begins with four zeros. Here they are all that it has in its first sector.
#[test]
fn the_zeros_before_a_checksum_are_not_taken_for_an_unwritten_sector() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let log = newest_log(&disk);
    let end = || {
        let bytes = disk.content(&log).unwrap();
        super::end_of_records(&bytes)
    };
    let before = end();
    ensemble.write(10);
    let overhead = end() - before - 10;
    ensemble.write(1022 - (end() + overhead) % 512);
    let record = end();
    assert_eq!(record % 512, 510);
    ensemble.write(300);
    for id in [1, 3] {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    disk.rot(&log, |bytes| bytes[record + 200] ^= 1);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn any_note_that_is_left_shows_that_the_marks_are_lost() {
    let damages: [fn(&Ensemble); 3] = [
        |ensemble| lose_all(ensemble, "log-place"),
        |ensemble| {
            lose_all(ensemble, log_ends::FILE);
            lose_all(ensemble, "/data/version-2/zookeeper-node.");
        },
        |ensemble| {
            lose_all(ensemble, "/log/version-2/zookeeper-node.");
            let note = Path::new(DATA).join("version-2/zookeeper-node.log-place");
            assert!(ensemble.members[&1].disk.rot(&note, |text| text.fill(0)));
        },
    ];
    for damage in damages {
        let mut ensemble = without_member_2();
        [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
        let disk = &ensemble.members[&1].disk;
        disk.lose(&newest_log(disk));
        lose_all(&ensemble, marks::FILE);
        damage(&ensemble);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

/// Members 1 and 3 acknowledge three more writes, and the power fails. `damage` gets the log of
/// member 1, and the offsets of these records.
fn is_noticed_after_a_power_failure(damage: fn(&mut Vec<u8>, [usize; 3])) {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let log = newest_log(&disk);
    let records = [300; 3].map(|size| {
        let before = disk.content(&log).unwrap();
        ensemble.write(size);
        super::end_of_records(&before)
    });
    for id in [1, 3] {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    assert!(disk.rot(&log, |bytes| damage(bytes, records)));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn a_flipped_bit_in_the_length_of_the_last_record_is_no_torn_end() {
    is_noticed_after_a_power_failure(|log, [.., last]| log[last + 8] ^= 1);
    is_noticed_after_a_power_failure(|log, [.., last]| log[last + 10] ^= 4);
}

#[test]
fn garbage_over_the_last_record_is_no_torn_end() {
    is_noticed_after_a_power_failure(|log, [.., last]| log[last..last + 512].fill(0xa5));
}

/// The header and the marks lag, so only the last flush's trailer knows of the earlier ones.
#[test]
fn a_sector_of_zeros_before_the_last_flush_is_no_torn_end() {
    is_noticed_after_a_power_failure(|log, [first, ..]| {
        log[first..(first + 1).next_multiple_of(512)].fill(0);
    });
}

#[test]
fn a_log_that_is_cut_off_between_two_records_is_not_taken_for_a_truncated_one() {
    is_noticed_after_a_power_failure(|log, [first, ..]| log.truncate(first));
}

#[test]
fn a_flipped_bit_in_the_header_of_the_log_does_not_hide_missing_flushes() {
    is_noticed_after_a_power_failure(|log, [first, ..]| {
        log[8] ^= 1;
        log[first..].fill(0);
    });
}

/// The file held a whole epoch, so no gap in the zxids shows it.
#[test]
fn a_log_file_with_the_content_of_the_next_one_is_missed() {
    let (mut ensemble, disk, old) = two_epochs_without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let next = disk.content(&newest_log(&disk)).unwrap();
    assert!(disk.rot(&old, |bytes| bytes.clone_from(&next)));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 2 lacks writes, and would win with that epoch. Apache's server writes its epochs without
/// a newline.
#[test]
fn a_damaged_epoch_file_is_not_taken_for_the_work_of_apache() {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = &ensemble.members[&2].disk;
    let dir = Path::new(DATA).join("version-2");
    assert!(disk.rot(&dir.join("currentEpoch"), |text| text.fill(b'7')));
    disk.lose(&dir.join("acceptedEpoch"));
    start(&mut ensemble, &MEMBERS);
    has_all(&ensemble);
}

/// The snapshot has all that the marks know of, but not the writes that were in flight when it was
/// taken.
fn with_a_log_file_lost_behind_a_snapshot() -> Ensemble {
    let mut ensemble = without_member_2();
    let all = ensemble.acknowledged.len() + 2;
    hang_log(&mut ensemble, 3);
    (0..2).for_each(|_| ensemble.write(10));
    ensemble.snapshot(1, false);
    let slow = ensemble.members.get_mut(&3).unwrap();
    slow.running.as_mut().unwrap().log_hangs = false;
    assert!(ensemble.run(1_000, |e| e.acknowledged.len() == all));
    for id in [1, 3] {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_log(disk));
    ensemble
}

#[test]
fn a_snapshot_does_not_hide_that_the_newest_log_file_is_lost() {
    nothing_is_lost_if_member_3_is_late(&mut with_a_log_file_lost_behind_a_snapshot());
}

/// These are the options of a single voter that has not saved the commit of a reconfiguration.
/// Without the end of its log, it would lead alone beside the new voters.
#[test]
fn a_voter_that_was_adding_the_others_misses_its_newest_log_file() {
    let ensemble = with_a_log_file_lost_behind_a_snapshot();
    let files: Arc<dyn FileSystem> = Arc::new(ensemble.members[&1].disk.clone());
    let adding = store::StoreOptions {
        trust_empty: Some(false),
        ..options(false)
    };
    assert!(store::open(&files, &adding).is_err_and(|error| error.is_damage()));
}

/// Apache's logs may repeat a record. Ours never do.
#[test]
fn records_that_are_overwritten_with_an_earlier_one_are_missed() {
    is_noticed_after_a_power_failure(|log, [first, second, third]| {
        log.copy_within(first..second, second);
        log.copy_within(first..second, third);
    });
}

/// No start reads that far in the older file, so none would ask for a repair.
#[test]
fn damage_that_only_a_truncation_finds_is_repaired() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    (0..3).for_each(|_| ensemble.write(10));
    let disk = ensemble.members[&1].disk.clone();
    let old = newest_log(&disk);
    ensemble.snapshot(1, false);
    prepare_truncation(&mut ensemble);
    assert!(disk.rot(&old, |bytes| bytes.extend([0xa5; 100])));
    ensemble.run(10_000, Ensemble::is_settled);
    ensemble.stop(1, None);
    start(&mut ensemble, &[1]);
    has_all(&ensemble);
}

/// The rest of that sector was written.
#[test]
fn a_few_zeros_over_the_last_record_are_no_torn_end() {
    is_noticed_after_a_power_failure(|log, [.., last]| log[last..last + 12].fill(0));
}

/// The tree has everything, so the server could go on. The next epoch leaves no gap in the zxids.
#[test]
fn a_log_that_loses_its_end_right_after_its_replay_is_noticed() {
    let damages: [fn(&mut Vec<u8>); 2] = [Vec::clear, |log| log.truncate(1024)];
    for damage in damages {
        let mut ensemble = without_member_2();
        ensemble.stop(1, Some(Keep::Nothing));
        let disk = &ensemble.members[&1].disk;
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let mut opened = store::open(&files, &options(true)).unwrap();
        assert!(disk.rot(&newest_log(disk), damage));
        let log = TxnLog::open(opened.dirs.log_dir(), LOG);
        if let Ok(mut log) = log.and_then(|log| log.with_marks(opened.marks.clone())) {
            opened.epochs.save_accepted(Epoch(9)).unwrap();
            opened.epochs.save_current(Epoch(9)).unwrap();
            let (zxid, txn) = (Zxid(9 << 32 | 1), Txn::CloseSession { paths: None });
            log.append(zxid, &TxnEntry::new(SessionId(1), 1, zxid, 1, txn).encode());
            log.flush().unwrap();
        }
        drop(opened);
        ensemble.start(1);
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
    }
}

/// The disk has lost the last change of the list, and the end of an epoch.
#[test]
fn an_outdated_list_of_ends_does_not_hide_that_a_log_file_is_cut_off() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let old = newest_log(&disk);
    let ends = Path::new(DATA_LOG).join("version-2").join(log_ends::FILE);
    let outdated = disk.content(&ends).unwrap();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[1, 3]);
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    assert!(disk.rot(&ends, |bytes| bytes.clone_from(&outdated)));
    assert!(disk.rot(&old, |bytes| bytes.truncate(1024)));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// A server that cannot truncate its log loads its files again, and from then on votes with what it
/// has found.
#[test]
fn damaged_marks_do_not_hide_a_lost_log_file_from_a_running_server() {
    let damages: [fn(&SimDisk, &Path); 3] = [
        |disk, marks| assert!(disk.rot(marks, |bytes| bytes.fill(0))),
        SimDisk::lose,
        |disk, marks| {
            disk.rot(marks, |bytes| {
                let newer = 512 * usize::from(bytes[520..528] > bytes[8..16]);
                bytes[newer] ^= 1;
            });
        },
    ];
    for (nth, damage) in damages.into_iter().enumerate() {
        let mut ensemble = without_member_2();
        let all = ensemble.acknowledged.len() + 1;
        hang_log(&mut ensemble, 3);
        ensemble.write(10);
        ensemble.snapshot(1, false);
        let slow = ensemble.members.get_mut(&3).unwrap();
        slow.running.as_mut().unwrap().log_hangs = false;
        assert!(ensemble.run(1_000, |e| e.acknowledged.len() == all));
        let disk = &ensemble.members[&1].disk;
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let dirs = DataDirs::open_on(files, Path::new(DATA), Path::new(DATA_LOG), true).unwrap();
        disk.lose(&newest_log(disk));
        damage(disk, &dirs.log_dir().join(marks::FILE));
        if let Ok(found) = store::recover(&dirs, None, &options(true)) {
            let last = ensemble.acknowledged.last().unwrap();
            assert!(found.replica.tree().get(last).is_some(), "damage {nth}");
        }
    }
}

/// Apache's server can take a snapshot with a write that is never committed. The notes say nothing
/// of the log before it.
#[test]
fn a_truncation_does_not_go_back_to_log_files_that_were_never_checked() {
    let (mut ensemble, old) = after_a_power_failure();
    prepare_truncation(&mut ensemble);
    ensemble.snapshot(1, false);
    ensemble.stop(1, None);
    lose_all(&ensemble, "zookeeper-node.");
    ensemble.start(1);
    ensemble.members[&1].disk.lose(&old);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    has_all(&ensemble);
}
