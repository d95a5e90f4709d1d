//! Servers that were started standalone, for a while or by a package, and are then in an ensemble.

use std::path::Path;
use std::sync::Arc;

use node::storage::StorageError;
use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::standalone;
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::{LogOptions, TxnLog};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, SessionId, Zxid};

use crate::damage::backups::history;
use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::mounts::{copy, has_all, live, stopped};
use crate::damage::setups::{nothing_is_lost_if_member_3_is_late, start};
use crate::damage::stories::newest_log;

pub(crate) fn open(disk: &SimDisk, is_alone: bool) -> Result<Opened, StorageError> {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let options = StoreOptions {
        is_alone,
        ..options(!is_alone)
    };
    store::open(&files, &options)
}

fn entry(zxid: Zxid) -> TxnEntry {
    let txn = Txn::CloseSession { paths: None };
    TxnEntry::new(SessionId(1), 1, zxid, 1, txn)
}

pub(crate) fn write_alone(disk: &SimDisk) {
    try_to_write_alone(disk).unwrap();
}

pub(crate) fn try_to_write_alone(disk: &SimDisk) -> Result<(), StorageError> {
    let opened = open(disk, true)?;
    let begun = opened.epochs.epochs().current.start();
    let zxid = opened.replica.last_zxid().max(begun).next().unwrap();
    let mut log = TxnLog::open(opened.dirs.log_dir(), LOG)?.with_marks(opened.marks)?;
    log.append(zxid, &entry(zxid).encode());
    log.flush()?;
    log.close()
}

/// Packages start a server as soon as it is installed, and somebody may use it. Here it replaces a
/// lost one.
#[test]
fn a_formerly_standalone_member_does_not_help_a_lagging_one_to_a_majority() {
    let unused = || {
        let disk = SimDisk::new();
        drop(open(&disk, true).unwrap());
        disk
    };
    for disk in [unused(), used()] {
        let mut ensemble = stopped();
        [2, 3].into_iter().for_each(|id| ensemble.start(id));
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        ensemble.write(10);
        [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
        ensemble.members.get_mut(&3).unwrap().disk = disk;
        [1, 3].into_iter().for_each(|id| ensemble.start(id));
        let leads = ensemble.run(60_000, |e| e.leader().is_some());
        assert!(!leads, "only 2 has what was written last");
        ensemble.start(2);
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        has_all(&ensemble);
    }
}

#[test]
fn an_unused_standalone_server_has_no_history_whenever_the_power_fails() {
    for points in 0.. {
        let disk = SimDisk::new();
        assert_eq!(
            open(&disk, true).unwrap().history_state,
            HistoryState::Whole
        );
        let until = disk.operations() + points;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = open(&disk, false).is_ok();
        disk.crash(Keep::Some(points));
        let opened = open(&disk, false).unwrap();
        assert_eq!(opened.history_state, HistoryState::Empty, "after {points}");
        if is_done {
            assert!(points > 10, "only {points} points");
            break;
        }
    }
}

/// The other members have given the same zxids to other transactions; or there are no other
/// members.
#[test]
fn a_person_decides_about_writes_of_a_member_that_ran_standalone() {
    let disk = SimDisk::new();
    (0..2).for_each(|_| live(&disk, DATA_LOG, true));
    for _ in 0..2 {
        drop(open(&disk, true).unwrap());
        assert_eq!(
            open(&disk, false).unwrap().history_state,
            HistoryState::Whole
        );
    }
    (0..2).for_each(|_| write_alone(&disk));
    let paths = disk.paths();
    let refused = open(&disk, false).unwrap_err();
    assert!(refused.is_damage(), "{refused}");
    assert_eq!(disk.paths(), paths);
    let note = Path::new(DATA).join("version-2").join(standalone::FILE);
    assert!(refused.to_string().contains(note.to_str().unwrap()));
    disk.lose(&note);
    let opened = open(&disk, false).unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
    assert_eq!(opened.replica.last_zxid(), Zxid(2 << 32 | 3));
}

/// The disk of a server that was standalone, and used.
pub(crate) fn used() -> SimDisk {
    let disk = SimDisk::new();
    (0..3).for_each(|_| write_alone(&disk));
    let mut opened = open(&disk, true).unwrap();
    store::save(&opened.dirs, &mut opened.replica).unwrap();
    drop(opened);
    disk.crash(Keep::All);
    disk
}

/// Replaces the server's data by a leader's snapshot.
fn take_over(disk: &SimDisk) -> Result<(), StorageError> {
    let opened = open(disk, false)?;
    let mut epochs = opened.epochs;
    epochs.save_accepted(Epoch(1))?;
    let mut leaders = Replica::new(TreeOptions::default());
    let last = entry(Zxid(1 << 32 | 7));
    leaders.apply(&last.header, &last.txn);
    store::save_to_install(&opened.dirs, &mut leaders)?;
    let log = TxnLog::open(opened.dirs.log_dir(), LOG)?;
    let mut log = log.with_marks(opened.marks)?;
    log.install(last.header.zxid, opened.dirs.snap_dir())
}

/// The ensemble has begun without this server, and no other server has its data.
#[test]
fn standalone_data_is_kept_whenever_the_power_fails() {
    for points in 0.. {
        let disk = used();
        let had = history(&disk);
        let until = disk.operations() + points;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = take_over(&disk).is_ok();
        disk.crash(Keep::Some(points));
        drop(open(&disk, false).unwrap());
        let kept = history(&disk);
        for content in &had {
            assert!(kept.contains(content), "after {points}");
        }
        if is_done {
            assert!(points > 10, "only {points} points");
            break;
        }
    }
}

/// Damaged files that a leader has repaired are removed at the next damage. These files must stay.
#[test]
fn standalone_data_is_kept_when_leaders_replace_the_history_again() {
    let mut ensemble = stopped();
    let disk = used();
    let had = history(&disk);
    ensemble.members.get_mut(&1).unwrap().disk = disk.clone();
    for _ in 0..3 {
        MEMBERS.into_iter().for_each(|id| ensemble.start(id));
        assert!(ensemble.run(60_000, |e| e.up().len() == 3 && e.is_settled()));
        has_all(&ensemble);
        (0..5).for_each(|_| ensemble.write(10));
        MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
        let kept = history(&disk);
        assert!(had.iter().all(|content| kept.contains(content)));
        disk.rot(&newest_log(&disk), |bytes| bytes[100] ^= 1);
    }
}

/// With its own writes, member 1 has the longest history of the epoch, and would win the election.
#[test]
fn a_damaged_note_does_not_hide_that_a_member_ran_standalone() {
    let mut ensemble = stopped();
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    ensemble.stop(1, None);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    (0..3).for_each(|_| write_alone(&disk));
    let note = Path::new(DATA).join("version-2").join(standalone::FILE);
    assert!(disk.rot(&note, |text| text.fill(0)));
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    for id in ensemble.up() {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

/// Writes after the end of the log as Apache's server does: in a new file that records no flushes,
/// and without any note.
pub(crate) fn write_as_apache(disk: &SimDisk, mut last: Zxid, count: usize) {
    let options = LogOptions {
        force_sync: false,
        ..LOG
    };
    let mut log = TxnLog::open(&disk.dir(Path::new(DATA_LOG).join("version-2")), options).unwrap();
    for _ in 0..count {
        last = last.next().unwrap();
        log.append(last, &entry(last).encode());
    }
    log.roll().unwrap();
    disk.crash(Keep::All);
}

/// Members 2 and 3 go on in the same epoch, but write less than Apache's server does on the
/// directories of member 1.
#[test]
fn writes_of_a_standalone_apache_server_win_no_election() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    let last = ensemble.running(1).unwrap().replica.last_zxid();
    ensemble.stop(1, None);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    write_as_apache(&disk, last, 3);
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(2), Vec::<&String>::new());
    let failed = open(&disk, false).unwrap_err();
    assert!(matches!(failed, StorageError::WrittenAlone { .. }));
    // A person decides to keep this data.
    disk.lose(&Path::new(DATA).join("version-2").join(standalone::FILE));
    assert_eq!(
        open(&disk, false).unwrap().history_state,
        HistoryState::Whole
    );
}

/// Apache's server has written as a follower, in the same epoch. Later a leader truncates that.
#[test]
fn writes_of_an_apache_follower_are_not_standalone_whenever_the_power_fails() {
    let ensemble = stopped();
    let (whole, to) = (&ensemble.members[&1].disk, Zxid(1 << 32 | 5));
    write_as_apache(whole, to, 3);
    let path = Path::new(DATA).join("version-2/currentEpoch");
    assert!(whole.rot(&path, |text| assert_eq!(text.pop(), Some(b'\n'))));
    let has_finished = (0..300).any(|operations| {
        let disk = whole.duplicate();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let truncated = open(&disk, false).and_then(|opened| {
            let mut log = TxnLog::open(opened.dirs.log_dir(), LOG)?.with_marks(opened.marks)?;
            log.truncate(to, opened.dirs.snap_dir())
        });
        disk.crash(Keep::Some(operations));
        assert_eq!(
            open(&disk, false).unwrap().history_state,
            HistoryState::Whole
        );
        truncated.is_ok()
    });
    assert!(has_finished);
}

/// With `forceSync=no`, our own files record no flushes either.
#[test]
fn writes_without_a_flush_are_not_standalone() {
    let disk = stopped().members[&1].disk.clone();
    let opened = open(&disk, false).unwrap();
    let options = LogOptions {
        force_sync: false,
        ..LOG
    };
    let log = TxnLog::open(opened.dirs.log_dir(), options).unwrap();
    let mut log = log.with_marks(opened.marks).unwrap();
    let zxid = log.last().next().unwrap();
    log.append(zxid, &entry(zxid).encode());
    log.roll().unwrap();
    assert_eq!(
        open(&disk, false).unwrap().history_state,
        HistoryState::Whole
    );
}

/// Three members that run, and the end of their history.
fn running() -> (Ensemble, Zxid) {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    let last = ensemble.running(1).unwrap().replica.last_zxid();
    (ensemble, last)
}

/// Members 2 and 3 write once more. Apache's server writes more than that on the directories of
/// member 1, after `last`.
fn apaches_writes_win_no_election(ensemble: &mut Ensemble, last: Zxid) {
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    write_as_apache(&ensemble.members[&1].disk, last, 5);
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(2), Vec::<&String>::new());
}

/// The start ends before it opens the log for writing, for example because a port is in use.
#[test]
fn a_failed_start_does_not_hide_later_writes_of_a_standalone_apache_server() {
    let (mut ensemble, last) = running();
    ensemble.stop(1, None);
    drop(open(&ensemble.members[&1].disk, false).unwrap());
    apaches_writes_win_no_election(&mut ensemble, last);
}

/// The power fails right after an election, before `currentEpoch` is flushed. A standalone server
/// does not read that file.
#[test]
fn an_empty_epoch_file_does_not_hide_writes_of_a_standalone_apache_server() {
    let (mut ensemble, last) = running();
    let path = Path::new(DATA).join("version-2/currentEpoch");
    let empties = |keep: &Keep| {
        let disk = ensemble.members[&1].disk.duplicate();
        disk.crash(*keep);
        disk.content(&path) == Some(Vec::new())
    };
    let keep = (0..200).map(Keep::Some).find(empties).unwrap();
    ensemble.stop(1, Some(keep));
    apaches_writes_win_no_election(&mut ensemble, last);
    has_all(&ensemble);
}

/// Apache's server has promised a later epoch, so it had a leader.
#[test]
fn a_lost_epoch_file_does_not_make_an_apache_follower_standalone() {
    let disk = stopped().members[&1].disk.clone();
    write_as_apache(&disk, Epoch(2).start(), 3);
    let dir = Path::new(DATA).join("version-2");
    assert!(disk.rot(&dir.join("acceptedEpoch"), |text| *text = b"2".to_vec()));
    disk.lose(&dir.join("currentEpoch"));
    assert_eq!(
        open(&disk, false).unwrap().history_state,
        HistoryState::Whole
    );
}

/// Apache's server does not miss the newest log file. It writes one of the same name, with other
/// transactions.
#[test]
fn a_standalone_apache_server_does_not_hide_that_a_log_file_is_lost() {
    let (mut ensemble, last) = running();
    let member = ensemble.members.get_mut(&1).unwrap();
    member.running.as_mut().unwrap().log.roll().unwrap();
    ensemble.write(10);
    ensemble.stop(1, None);
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_log(disk));
    apaches_writes_win_no_election(&mut ensemble, last);
    has_all(&ensemble);
}

/// After a power failure, the log can go beyond the marks.
#[test]
fn a_failed_start_after_a_power_failure_does_not_hide_a_standalone_apache_server() {
    let (mut ensemble, _) = running();
    ensemble.write(10);
    let last = ensemble.running(1).unwrap().replica.last_zxid();
    ensemble.stop(1, Some(Keep::Nothing));
    let opened = open(&ensemble.members[&1].disk, false).unwrap();
    assert!(opened.marks.known().flushed < last);
    drop(opened);
    apaches_writes_win_no_election(&mut ensemble, last);
}

/// Our server has replaced Apache's as member 1. There was no election since, so `acceptedEpoch` is
/// still Apache's.
#[test]
fn an_old_promise_of_apache_does_not_hide_that_it_ran_standalone_later() {
    let (mut ensemble, last) = running();
    ensemble.stop(1, None);
    let disk = ensemble.members[&1].disk.clone();
    let dir = Path::new(DATA).join("version-2");
    for name in ["acceptedEpoch", "currentEpoch"] {
        assert!(disk.rot(&dir.join(name), |text| assert_eq!(text.pop(), Some(b'\n'))));
    }
    start(&mut ensemble, &[1]);
    ensemble.stop(1, None);
    disk.lose(&dir.join("currentEpoch"));
    apaches_writes_win_no_election(&mut ensemble, last);
    has_all(&ensemble);
}

/// Apache's server writes as many transactions as the lost file had, so the log ends where the
/// marks say.
#[test]
fn a_file_of_apache_does_not_stand_in_for_a_lost_one_of_the_same_length() {
    let (mut ensemble, last) = running();
    let member = ensemble.members.get_mut(&1).unwrap();
    member.running.as_mut().unwrap().log.roll().unwrap();
    ensemble.stop(2, None);
    (0..2).for_each(|_| ensemble.write(10));
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_log(disk));
    write_as_apache(disk, last, 2);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Nothing was written before member 1 left, so Apache's server uses zxids of epoch 0. Ours
/// continues in epoch 1.
#[test]
fn standalone_writes_are_noticed_if_the_log_had_nothing_of_the_ensemble() {
    let mut ensemble = Ensemble::new();
    start(&mut ensemble, &MEMBERS);
    ensemble.stop(1, None);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    write_as_apache(&disk, Zxid::ZERO, 3);
    let only_apache = disk.duplicate();
    (0..3).for_each(|_| write_alone(&disk));
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(2), Vec::<&String>::new());
    let failed = open(&only_apache, false).unwrap_err();
    assert!(matches!(failed, StorageError::WrittenAlone { .. }));
}

/// Apache's server has followed as member 1. Ours takes its place while there is no room for a new
/// `currentEpoch`.
#[test]
fn a_full_disk_does_not_hide_later_writes_of_a_standalone_apache_server() {
    let (mut ensemble, last) = running();
    ensemble.stop(1, None);
    let disk = ensemble.members[&1].disk.clone();
    let path = Path::new(DATA).join("version-2/currentEpoch");
    assert!(disk.rot(&path, |text| assert_eq!(text.pop(), Some(b'\n'))));
    // A real disk has room in the last block of a file. The simulated one counts bytes.
    disk.fill(1);
    start(&mut ensemble, &[1]);
    ensemble.stop(1, None);
    disk.set_faults(|faults| faults.capacity = None);
    apaches_writes_win_no_election(&mut ensemble, last);
}

/// The power fails as a leader's snapshot is about to replace the history. Apache's server does not
/// know that snapshot.
#[test]
fn an_old_installation_does_not_delete_writes_of_a_standalone_apache_server() {
    let disk = stopped().members[&1].disk.clone();
    let last = begin_installation(&disk);
    write_as_apache(&disk, last, 3);
    let written = disk.content(&newest_log(&disk));
    drop(open(&disk, false));
    assert!(
        disk.paths()
            .iter()
            .any(|path| disk.content(path) == written)
    );
}

/// Older files of Apache's remain when ours is removed. They do not show that it has run again.
#[test]
fn an_installation_over_files_of_both_servers_is_finished_whenever_the_power_fails() {
    let (mut ensemble, last) = running();
    ensemble.stop(1, None);
    let whole = ensemble.members[&1].disk.clone();
    (0..2).for_each(|_| ensemble.write(10));
    write_as_apache(&whole, last, 1);
    let path = Path::new(DATA).join("version-2/currentEpoch");
    assert!(whole.rot(&path, |text| assert_eq!(text.pop(), Some(b'\n'))));
    start(&mut ensemble, &[1]);
    ensemble.stop(1, None);
    begin_installation(&whole);
    let has_finished = (0..300).any(|operations| {
        let disk = whole.duplicate();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = open(&disk, false).is_ok();
        disk.crash(Keep::Some(operations));
        assert_eq!(
            open(&disk, false).unwrap().history_state,
            HistoryState::Whole
        );
        is_done
    });
    assert!(has_finished);
}

/// Cuts the power before a snapshot that is far ahead has replaced any file. Returns the end of the
/// log.
fn begin_installation(disk: &SimDisk) -> Zxid {
    let opened = open(disk, false).unwrap();
    let last = opened.replica.last_zxid();
    let mut leaders = Replica::new(TreeOptions::default());
    let ahead = entry(Zxid(last.0 + 1_000));
    leaders.apply(&ahead.header, &ahead.txn);
    store::save_to_install(&opened.dirs, &mut leaders).unwrap();
    opened.marks.begin_install(ahead.header.zxid).unwrap();
    drop(opened);
    disk.crash(Keep::All);
    last
}

/// Member 1 moves to a machine on which a package has started a server. It then runs once more
/// without its list of servers.
#[test]
fn the_note_of_an_unused_server_does_not_hide_that_a_member_ran_standalone() {
    let (mut ensemble, _) = running();
    ensemble.stop(1, None);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = moved_to_an_unused_server(&ensemble.members[&1].disk);
    (0..3).for_each(|_| write_alone(&disk));
    ensemble.members.get_mut(&1).unwrap().disk = disk;
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(2), Vec::<&String>::new());
}

/// A member's files, copied to a machine on which a package has started a server.
pub(crate) fn moved_to_an_unused_server(member: &SimDisk) -> SimDisk {
    let disk = SimDisk::new();
    drop(open(&disk, true).unwrap());
    copy(&disk, member, |_| true);
    disk
}

/// There is no room for a new note at the standalone start. Clients write when there is room again.
#[test]
fn a_full_disk_does_not_keep_the_note_of_an_unused_server_valid() {
    let disk = moved_to_an_unused_server(&stopped().members[&1].disk);
    disk.fill(0);
    let opened = open(&disk, true).unwrap();
    disk.set_faults(|faults| faults.capacity = None);
    let zxid = opened.replica.last_zxid().next().unwrap();
    let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(opened.marks.clone()).unwrap();
    log.append(zxid, &entry(zxid).encode());
    log.flush().unwrap();
    drop((log, opened));
    assert!(open(&disk, false).is_err_and(|error| error.is_damage()));
}
