//! Work that a server left unfinished, and directories that were used in another way before its
//! next start.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::TxnLog;
use node::storage::{StorageError, marks, not_voting};
use node_core::peer::history_state::HistoryState;
use node_core::zxid::Zxid;

use crate::damage::apache::begin_epoch;
use crate::damage::backups::history;
use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::mounts::{copy, has_all, mount, stopped};
use crate::damage::setups::{nothing_is_lost_if_member_3_is_late, start, without_member_2};
use crate::damage::stories::newest_log;

fn open(disk: &SimDisk, options: &StoreOptions) -> Result<Opened, StorageError> {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    store::open(&files, options)
}

/// Starts a server, and cuts the power as soon as its note has this first line.
fn start_until(disk: &SimDisk, line: &str) {
    let note = Path::new(DATA).join("version-2").join(not_voting::FILE);
    let mut tried = (0..500).map(|operations| {
        let disk = disk.duplicate();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        drop(open(&disk, &options(true)));
        disk.crash(Keep::All);
        disk
    });
    let has_line = |text: Vec<u8>| text.starts_with(line.as_bytes());
    let found = tried.find(|disk| disk.content(&note).is_some_and(has_line));
    mount(disk, "/", &found.unwrap());
}

fn crash_in_an_installation(disk: &SimDisk) {
    let mut own = open(disk, &options(true)).unwrap();
    store::save_to_install(&own.dirs, &mut own.replica).unwrap();
    own.marks.begin_install(own.replica.last_zxid()).unwrap();
    drop(own);
    disk.crash(Keep::All);
}

/// Apache's server joins a leader in the same epoch. It writes `currentEpoch` without a newline.
fn join_as_apache(disk: &SimDisk) {
    let path = Path::new(DATA).join("version-2/currentEpoch");
    assert!(disk.rot(&path, |text| assert_eq!(text.pop(), Some(b'\n'))));
}

/// Returns the disk of member 1, and a copy of it that crashed in an installation before the last
/// write.
fn with_an_old_installation() -> (Ensemble, SimDisk, SimDisk) {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    ensemble.snapshot(1, false);
    let crashed = disk.duplicate();
    crash_in_an_installation(&crashed);
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    (ensemble, disk, crashed)
}

#[test]
fn an_old_installation_does_not_delete_what_apache_has_acknowledged_since() {
    let (mut ensemble, disk, crashed) = with_an_old_installation();
    join_as_apache(&crashed);
    copy(&crashed, &disk, |path| path == newest_log(&disk));
    mount(&disk, "/", &crashed);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn an_installation_that_began_after_apache_had_run_is_finished() {
    let disk = stopped().members[&1].disk.clone();
    join_as_apache(&disk);
    crash_in_an_installation(&disk);
    let opened = open(&disk, &options(true)).unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
}

/// The power fails as member 1 begins to take its log back. Then the disk of the snapshots is
/// missing again, and the member is repaired. At last that disk returns with its note.
#[test]
fn an_old_note_does_not_take_files_back_over_a_newer_log() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let whole = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    open(&disk, &options(true)).unwrap();
    mount(&disk, DATA, &whole);
    start_until(&disk, "taking back");
    let interrupted = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(1, None);
    mount(&disk, DATA, &interrupted);
    let before = disk.duplicate();
    assert!(open(&disk, &options(true)).is_err());
    let mut paths = before.paths();
    paths.retain(|path| disk.content(path) != before.content(path));
    assert!(paths.is_empty(), "changed: {paths:?}");
}

/// All members start twice without the disk of their snapshots. The first start ends when the log
/// is set aside.
#[test]
fn members_whose_logs_are_set_aside_do_not_begin_a_new_ensemble() {
    let mut ensemble = stopped();
    let disks = MEMBERS.map(|id| (id, ensemble.members[&id].disk.duplicate()));
    for id in MEMBERS {
        let disk = ensemble.members[&id].disk.clone();
        mount(&disk, DATA, &SimDisk::new());
        start_until(&disk, "lost");
        mount(&disk, DATA, &SimDisk::new());
        ensemble.start(id);
    }
    let leads = ensemble.run(10_000, |e| e.leader().is_some());
    assert!(!leads, "they serve an empty tree");
    for (id, whole) in &disks {
        ensemble.stop(*id, None);
        mount(&ensemble.members[id].disk, DATA, whole);
    }
    start(&mut ensemble, &MEMBERS);
    has_all(&ensemble);
}

/// Member 1 is started without its list of servers, and ends before it has written anything.
#[test]
fn a_standalone_start_does_not_hide_that_a_member_has_lost_data() {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_log(disk));
    disk.lose(&Path::new(DATA_LOG).join("version-2").join(marks::FILE));
    let alone = StoreOptions {
        is_alone: true,
        ..options(false)
    };
    drop(open(disk, &alone));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn a_lost_epoch_file_does_not_let_an_old_installation_delete_what_apache_has_acknowledged() {
    let (mut ensemble, disk, crashed) = with_an_old_installation();
    let log = newest_log(&disk);
    copy(&crashed, &disk, |path| path == log);
    // Apache's files record no flushes.
    assert!(crashed.rot(&log, |bytes| bytes[8..16].fill(0)));
    crashed.lose(&Path::new(DATA).join("version-2/currentEpoch"));
    mount(&disk, "/", &crashed);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 1 starts without the disk of its snapshots. That disk is back, and the power fails as the
/// log is about to be taken back. Apache's server gets what follows the snapshot, and logs it under
/// the name of a file that is still set aside.
#[test]
fn an_old_note_does_not_take_files_back_over_the_log_of_apache() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    ensemble.snapshot(1, false);
    ensemble.write(10);
    let whole = disk.duplicate();
    whole.crash(Keep::All);
    let crashed = whole.duplicate();
    mount(&crashed, DATA, &SimDisk::new());
    open(&crashed, &options(true)).unwrap();
    mount(&crashed, DATA, &whole);
    start_until(&crashed, "taking back");
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let log = newest_log(&disk);
    copy(&crashed, &disk, |path| path == log);
    assert!(crashed.rot(&log, |bytes| bytes[8..16].fill(0)));
    join_as_apache(&crashed);
    let has_finished = (0..500).any(|operations| {
        let disk = crashed.duplicate();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = open(&disk, &options(true)).is_ok();
        disk.crash(Keep::Some(operations));
        let history_state = open(&disk, &options(true)).unwrap().history_state;
        assert_eq!(history_state, HistoryState::Lost, "after {operations}");
        assert!(history(&disk).contains(&crashed.content(&log).unwrap()));
        is_done
    });
    assert!(has_finished);
    mount(&disk, "/", &crashed);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// True if Apache's server finds a finished snapshot of `zxid`. It ignores what follows the second
/// dot of a name.
fn apache_finds(disk: &SimDisk, zxid: Zxid) -> bool {
    let hex = format!("{:x}", zxid.0);
    disk.paths().iter().any(|path| {
        let name = path.file_name().unwrap().to_string_lossy();
        let is_named = name.split('.').take(2).eq(["snapshot", &hex]);
        is_named && disk.content(path).unwrap().ends_with(b"\0\0\0\x01/")
    })
}

/// Member 1 saves a tree that is ahead of its log, at the end of an epoch, and the power fails.
/// Apache's server starts from that snapshot if it finds it, and logs the next epoch. Then our
/// server is back. Before that, `damage` gets the disk, and one with a later snapshot.
fn interrupt_a_snapshot_before_apache(
    save: fn(&Opened, &mut Opened) -> Result<(), StorageError>,
    damage: fn(&SimDisk, &SimDisk),
) {
    let mut ensemble = stopped();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let [disk, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
    let whole = disk.duplicate();
    let mut ahead = open(&other.duplicate(), &options(true)).unwrap();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    ensemble.snapshot(3, false);
    let has_finished = (0..100).any(|operations| {
        mount(&disk, "/", &whole);
        let own = open(&disk, &options(true)).unwrap();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = save(&own, &mut ahead).is_ok();
        drop(own);
        disk.crash(Keep::All);
        if apache_finds(&disk, ahead.replica.last_zxid()) {
            copy(&disk, &other, |path| path == newest_log(&other));
            begin_epoch(&ensemble, 1, 3);
            damage(&disk, &other);
            ensemble.start(1);
            let is_settled = ensemble.run(60_000, Ensemble::is_settled);
            let missing = ensemble.missing(1);
            assert!(missing.is_empty(), "after {operations}: {missing:?}");
            assert!(is_settled);
            ensemble.stop(1, None);
        }
        is_done
    });
    assert!(has_finished);
}

fn save(own: &Opened, ahead: &mut Opened) -> Result<(), StorageError> {
    store::save(&own.dirs, &mut ahead.replica)
}

fn install(own: &Opened, sent: &mut Opened) -> Result<(), StorageError> {
    let mut log = TxnLog::open(own.dirs.log_dir(), LOG)?.with_marks(own.marks.clone())?;
    store::save_to_install(&own.dirs, &mut sent.replica)?;
    log.install(sent.replica.last_zxid(), own.dirs.snap_dir())
}

#[test]
fn a_temporary_snapshot_from_which_apache_started_is_kept() {
    interrupt_a_snapshot_before_apache(save, |_, _| {});
}

#[test]
fn a_waiting_snapshot_from_which_apache_started_is_kept() {
    interrupt_a_snapshot_before_apache(install, |_, _| {});
}

#[test]
fn a_snapshot_from_which_apache_started_stands_in_for_a_damaged_later_one() {
    for save in [save, install] {
        interrupt_a_snapshot_before_apache(save, |disk, other| {
            let later = Path::new(DATA).join("version-2/snapshot.300000001");
            copy(disk, other, |path| path == later);
            assert!(disk.rot(&later, |bytes| bytes[40] ^= 1));
        });
    }
}

#[test]
fn a_snapshot_from_which_apache_started_is_missed_if_it_is_cut_off() {
    for save in [save, install] {
        interrupt_a_snapshot_before_apache(save, |disk, _| {
            let is_it = |path: &Path| path.to_string_lossy().contains("/snapshot.200000001");
            let path = disk.paths().into_iter().find(|path| is_it(path)).unwrap();
            assert!(disk.rot(&path, |bytes| bytes.truncate(40)));
        });
    }
}
