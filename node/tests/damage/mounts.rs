//! Disks that are whole but in the wrong place: not mounted for a while, or mounted on another
//! member.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::{FileSystem, Open};
use node::storage::marks;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, StoreOptions};
use node::storage::txn_log::TxnLog;
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{Epoch, SessionId, Zxid};

use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::setups::start;
use crate::damage::stories::newest_log;

/// Replaces everything below `dir` by what `from` has there.
pub(crate) fn mount(disk: &SimDisk, dir: &str, from: &SimDisk) {
    let mut paths = disk.paths();
    paths.retain(|path| path.starts_with(dir));
    paths.iter().for_each(|path| disk.lose(path));
    copy(disk, from, |path| path.starts_with(dir));
    for path in from.paths().iter().filter(|path| path.starts_with(dir)) {
        disk.set_birth(path, from.birth(path).unwrap());
    }
}

/// Copies files to the same paths on `disk`.
pub(crate) fn copy(disk: &SimDisk, from: &SimDisk, is_copied: impl Fn(&Path) -> bool) {
    for path in from.paths().iter().filter(|path| is_copied(path)) {
        let parent = path.parent().unwrap();
        disk.create_dir_all(parent).unwrap();
        let file = disk.open_write(path, Open::Empty).unwrap();
        file.write_at(&from.content(path).unwrap(), 0).unwrap();
        file.sync_all().unwrap();
        disk.sync_dir(parent).unwrap();
    }
}

/// Three members that have acknowledged some writes, stopped.
pub(crate) fn stopped() -> Ensemble {
    let mut ensemble = Ensemble::new();
    for id in MEMBERS {
        ensemble.start(id);
    }
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    (0..5).for_each(|_| ensemble.write(10));
    for id in MEMBERS {
        ensemble.stop(id, None);
    }
    ensemble
}

pub(crate) fn has_all(ensemble: &Ensemble) {
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

/// A server can start without the disk of its snapshots if `myid` need not be there (`--id`), as in
/// a container.
#[test]
fn disks_that_were_not_mounted_at_one_start_are_there_at_the_next() {
    for dir in [DATA_LOG, DATA] {
        let mut ensemble = stopped();
        let disks = MEMBERS.map(|id| (id, ensemble.members[&id].disk.duplicate()));
        for (id, _) in &disks {
            mount(&ensemble.members[id].disk, dir, &SimDisk::new());
            ensemble.start(*id);
        }
        assert!(!ensemble.run(10_000, |e| e.leader().is_some()));
        for (id, disk) in &disks {
            ensemble.stop(*id, Some(Keep::Nothing));
            mount(&ensemble.members[id].disk, dir, disk);
            ensemble.start(*id);
        }
        assert!(ensemble.run(60_000, Ensemble::is_settled), "{dir}");
        has_all(&ensemble);
    }
}

/// In the meantime the member got everything from the others, and acknowledged more.
#[test]
fn a_disk_that_comes_back_late_does_not_make_a_member_forget() {
    for dir in [DATA_LOG, DATA] {
        let mut ensemble = stopped();
        let old = ensemble.members[&1].disk.duplicate();
        mount(&ensemble.members[&1].disk, dir, &SimDisk::new());
        for id in MEMBERS {
            ensemble.start(id);
        }
        assert!(ensemble.run(60_000, Ensemble::is_settled), "{dir}");
        ensemble.stop(2, None);
        assert!(ensemble.run(60_000, Ensemble::is_settled), "{dir}");
        ensemble.write(10);
        ensemble.snapshot(1, false);
        (0..5).for_each(|_| ensemble.write(10));
        for id in [1, 3] {
            ensemble.stop(id, None);
        }
        mount(&ensemble.members[&1].disk, dir, &old);
        for id in [1, 2] {
            ensemble.start(id);
        }
        let leads = ensemble.run(60_000, |e| e.leader().is_some());
        assert!(!leads, "{dir}: only 3 has what was written last");
        // Do what the message says.
        let why = ensemble.members[&1].failed.as_ref().unwrap().to_string();
        assert!(why.contains("empty /log/version-2"), "{why}");
        mount(&ensemble.members[&1].disk, DATA_LOG, &SimDisk::new());
        [1, 3].into_iter().for_each(|id| ensemble.start(id));
        assert!(ensemble.run(60_000, Ensemble::is_settled), "{dir}");
        has_all(&ensemble);
    }
}

/// Nobody has written anything yet, so the member has no history that could show this.
#[test]
fn a_disk_that_comes_back_does_not_make_a_member_forget_its_promise() {
    for dir in [DATA_LOG, DATA] {
        let mut ensemble = Ensemble::new();
        MEMBERS.iter().for_each(|id| ensemble.start(*id));
        assert!(ensemble.run(5_000, Ensemble::is_settled));
        ensemble.stop(1, None);
        let disk = ensemble.members[&1].disk.clone();
        let old = disk.duplicate();
        mount(&disk, dir, &SimDisk::new());
        ensemble.start(1);
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        // It votes again, and promises to follow the next epoch.
        ensemble.stop(3, None);
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        let promised = ensemble.running(1).unwrap().peer.accepted_epoch();
        ensemble.stop(1, None);
        mount(&disk, dir, &old);
        ensemble.start(1);
        let votes = ensemble.members[&1].history_state == Some(HistoryState::Whole);
        let epoch = ensemble
            .running(1)
            .map(|running| running.peer.accepted_epoch());
        assert!(
            !votes || epoch >= Some(promised),
            "{dir}: {epoch:?} instead of {promised}"
        );
    }
}

/// The disk is almost full when a member begins, so the note about its log does not fit. Soon there
/// is room again.
#[test]
fn a_log_that_is_missing_is_noticed_though_the_disk_was_full_once() {
    for left in (0..4_000).step_by(100) {
        let mut ensemble = stopped();
        [2, 3].into_iter().for_each(|id| ensemble.start(id));
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        let disk = ensemble.members[&1].disk.clone();
        disk.wipe();
        disk.fill(left);
        ensemble.start(1);
        disk.set_faults(|faults| faults.capacity = None);
        if ensemble.running(1).is_none() {
            ensemble.start(1);
        }
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        (0..5).for_each(|_| ensemble.write(10));
        ensemble.stop(1, None);
        mount(&disk, DATA_LOG, &SimDisk::new());
        ensemble.start(1);
        let missing = ensemble.running(1).map_or(0, |_| ensemble.missing(1).len());
        let votes = ensemble.members[&1].history_state == Some(HistoryState::Whole);
        assert!(
            !votes || missing == 0,
            "{left} bytes left: {missing} writes are missing"
        );
    }
}

#[test]
fn a_disk_that_is_there_again_counts_whenever_the_power_fails() {
    for dir in [DATA_LOG, DATA] {
        let mut ensemble = stopped();
        let whole = ensemble.members[&1].disk.duplicate();
        mount(&ensemble.members[&1].disk, dir, &SimDisk::new());
        ensemble.start(1);
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
        ensemble.stop(1, None);
        mount(&ensemble.members[&1].disk, dir, &whole);
        starts_whole_whenever_the_power_fails(&ensemble);
    }
}

/// The count in the new marks starts anew, which does not make the log an older copy.
#[test]
fn a_member_without_marks_gets_new_ones_whenever_the_power_fails() {
    let mut ensemble = stopped();
    for _ in 0..5 {
        ensemble.start(1);
        ensemble.stop(1, Some(Keep::All));
    }
    let file = Path::new(DATA_LOG).join("version-2").join(marks::FILE);
    let disk = &ensemble.members[&1].disk;
    disk.lose(&file);
    // The log was in another directory until now, and its marks have stayed there.
    let note = Path::new(DATA).join("version-2/zookeeper-node.log-place");
    assert!(disk.rot(&note, |text| text[..4].copy_from_slice(b"/old")));
    disk.lose(&Path::new(DATA_LOG).join("version-2/zookeeper-node.log-place"));
    starts_whole_whenever_the_power_fails(&ensemble);
}

/// The log has moved without its marks. Nothing was written in the last epoch, so only the epoch
/// files know of it.
#[test]
fn new_marks_agree_with_the_epoch_files_whenever_the_power_fails() {
    let mut ensemble = stopped();
    MEMBERS.iter().for_each(|id| ensemble.start(*id));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.stop(1, Some(Keep::All));
    let disk = &ensemble.members[&1].disk;
    disk.lose(&Path::new(DATA_LOG).join("version-2").join(marks::FILE));
    let note = Path::new(DATA).join("version-2/zookeeper-node.log-place");
    assert!(disk.rot(&note, |text| text[..4].copy_from_slice(b"/old")));
    disk.lose(&Path::new(DATA_LOG).join("version-2/zookeeper-node.log-place"));
    starts_whole_whenever_the_power_fails(&ensemble);
}

/// Starts member 1, cuts the power after each operation in turn, and starts it again.
pub(crate) fn starts_whole_whenever_the_power_fails(ensemble: &Ensemble) {
    for points in 0.. {
        let disk = ensemble.members[&1].disk.duplicate();
        let until = disk.operations() + points;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let mut alone = Ensemble::on([(1, disk)].into(), ensemble.acknowledged.clone());
        alone.start(1);
        let is_done = alone.running(1).is_some();
        alone.stop(1, Some(Keep::Some(points)));
        alone.start(1);
        let (history_state, failed) = (alone.members[&1].history_state, &alone.members[&1].failed);
        assert_eq!(
            history_state,
            Some(HistoryState::Whole),
            "after {points}: {failed:?}"
        );
        assert!(failed.is_none(), "after {points}: {failed:?}");
        assert_eq!(alone.missing(1), Vec::<&String>::new(), "after {points}");
        if is_done {
            assert!(points > 10, "only {points} points");
            break;
        }
    }
}

#[test]
fn logs_that_were_swapped_are_noticed_and_can_be_swapped_back() {
    let mut ensemble = stopped();
    for id in [1, 3] {
        ensemble.start(id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    (0..5).for_each(|_| ensemble.write(10));
    for id in [1, 3] {
        ensemble.stop(id, None);
    }
    let disks = [1, 2].map(|id| ensemble.members[&id].disk.duplicate());
    mount(&ensemble.members[&1].disk, DATA_LOG, &disks[1]);
    mount(&ensemble.members[&2].disk, DATA_LOG, &disks[0]);
    for id in [1, 2] {
        ensemble.start(id);
    }
    let leads = ensemble.run(60_000, |e| e.leader().is_some());
    assert!(!leads, "a member votes with the log of another");
    for (id, disk) in [1, 2].into_iter().zip(&disks) {
        ensemble.stop(id, None);
        mount(&ensemble.members[&id].disk, DATA_LOG, disk);
    }
    for id in [1, 2] {
        ensemble.start(id);
    }
    ensemble.start(3);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    has_all(&ensemble);
}

/// The copy is older than the member's last start, and its snapshots are newer.
#[test]
fn a_log_from_an_older_copy_is_noticed() {
    let mut ensemble = stopped();
    let old = ensemble.members[&1].disk.duplicate();
    for id in [1, 3] {
        ensemble.start(id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    ensemble.snapshot(1, false);
    (0..5).for_each(|_| ensemble.write(10));
    for id in [1, 3] {
        ensemble.stop(id, None);
    }
    mount(&ensemble.members[&1].disk, DATA_LOG, &old);
    for id in [1, 2] {
        ensemble.start(id);
    }
    let leads = ensemble.run(60_000, |e| e.leader().is_some());
    assert!(!leads, "only 3 has what was written last");
}

/// The log moves to a directory of its own and back, several times. A person moves only the log
/// files.
#[test]
fn log_files_that_are_moved_to_another_directory_and_back_are_whole() {
    let disk = SimDisk::new();
    let places = [DATA, DATA_LOG, DATA, DATA_LOG, DATA];
    for (step, log) in places.into_iter().enumerate() {
        move_log(&disk, places[step.saturating_sub(1)], log);
        (0..3 * (step + 1)).for_each(|start| live(&disk, log, start == 0));
    }
}

#[test]
fn a_log_without_a_file_can_get_a_directory_of_its_own() {
    let disk = SimDisk::new();
    [DATA, DATA_LOG, DATA_LOG]
        .into_iter()
        .for_each(|log| live(&disk, log, false));
}

fn move_log(disk: &SimDisk, from: &str, to: &str) {
    let to = Path::new(to).join("version-2");
    disk.create_dir_all(&to).unwrap();
    for path in disk.paths() {
        let name = path.file_name().unwrap();
        if path.starts_with(from) && name.to_string_lossy().starts_with("log.") {
            disk.rename(&path, &to.join(name)).unwrap();
        }
    }
}

/// Runs a server once: it begins an epoch, and writes something in it or not.
pub(crate) fn live(disk: &SimDisk, log: &str, writes: bool) {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let options = StoreOptions {
        data_log_dir: log.into(),
        trust_empty: Some(true),
        ..options(true)
    };
    let opened = store::open(&files, &options).unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
    let mut epochs = opened.epochs;
    let mut log = TxnLog::open(opened.dirs.log_dir(), LOG)
        .unwrap()
        .with_marks(opened.marks)
        .unwrap();
    let epoch = Epoch(epochs.epochs().accepted.0 + 1);
    epochs.save_accepted(epoch).unwrap();
    epochs.save_current(epoch).unwrap();
    if writes {
        let zxid = Zxid(epoch.0 << 32 | 1);
        let txn = Txn::CloseSession { paths: None };
        log.append(zxid, &TxnEntry::new(SessionId(1), 1, zxid, 1, txn).encode());
        log.flush().unwrap();
    }
    log.close().unwrap();
}

/// A container gets a new empty directory at each start, so the note of the first one is gone at
/// the second.
#[test]
fn disks_that_were_not_mounted_at_several_starts_are_there_at_the_next() {
    for dir in [DATA_LOG, DATA] {
        let mut ensemble = stopped();
        for id in MEMBERS {
            let disk = ensemble.members[&id].disk.clone();
            let whole = disk.duplicate();
            for _ in 0..3 {
                mount(&disk, dir, &SimDisk::new());
                ensemble.start(id);
                assert_eq!(
                    ensemble.members[&id].history_state,
                    Some(HistoryState::Lost)
                );
                ensemble.stop(id, None);
            }
            mount(&disk, dir, &whole);
        }
        start(&mut ensemble, &MEMBERS);
        has_all(&ensemble);
    }
}

/// A person copies the log files to a new `dataLogDir`. Later in the same epoch, the old `zoo.cfg`
/// is back.
#[test]
fn the_directory_that_a_log_was_copied_from_is_an_older_copy() {
    let disk = stopped().members[&1].disk.clone();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let (old, dir) = (newest_log(&disk), Path::new("/new/version-2"));
    disk.create_dir_all(dir).unwrap();
    let new = disk.open_write(&dir.join(old.file_name().unwrap()), Open::New);
    let content = disk.content(&old).unwrap();
    new.unwrap().write_at(&content, 0).unwrap();
    let moved = StoreOptions {
        data_log_dir: "/new".into(),
        ..options(true)
    };
    let opened = store::open(&files, &moved).unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
    let zxid = opened.replica.last_zxid().next().unwrap();
    let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
    let mut log = log.with_marks(opened.marks.clone()).unwrap();
    let entry = TxnEntry::new(SessionId(1), 1, zxid, 1, Txn::Error { code: -1 });
    log.append(zxid, &entry.encode());
    log.flush().unwrap();
    drop((log, opened));
    let votes =
        store::open(&files, &options(true)).is_ok_and(|o| o.history_state == HistoryState::Whole);
    assert!(!votes, "it has forgotten {zxid}");
    let opened = store::open(&files, &moved).unwrap();
    assert_eq!(opened.replica.last_zxid(), zxid);
}
