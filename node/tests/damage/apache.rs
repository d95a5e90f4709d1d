//! Directories in which Apache's servers have run in the meantime. They leave our own files as they
//! are.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::storage::files::{FileSystem, Open};
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store;
use node_core::peer::history_state::HistoryState;
use node_core::zxid::{Epoch, Zxid};

use crate::damage::alone;
use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, MEMBERS, options};
use crate::damage::mounts::{copy, mount, starts_whole_whenever_the_power_fails};
use crate::damage::setups::{
    begun_alone, nothing_is_lost_if_member_3_is_late, start, start_whole,
    two_epochs_without_member_2, without_member_2,
};
use crate::damage::stories::newest_log;

/// Writes a member's epoch files as Apache's server does.
pub(crate) fn begin_epoch(ensemble: &Ensemble, id: i64, epoch: i64) {
    for name in ["acceptedEpoch", "currentEpoch"] {
        let path = format!("{DATA}/version-2/{name}");
        let text = epoch.to_string().into_bytes();
        let disk = &ensemble.members[&id].disk;
        disk.rot(path.as_ref(), |bytes| bytes.clone_from(&text));
    }
}

fn written() -> Ensemble {
    let mut ensemble = Ensemble::new();
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    (0..5).for_each(|_| ensemble.write(10));
    MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble
}

/// Returns the zxid of member 3's snapshot in the first of them, and the second epoch.
fn two_epochs_without_member_1() -> (Ensemble, Zxid, Epoch) {
    let mut ensemble = written();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    ensemble.snapshot(3, false);
    let zxid = ensemble.running(3).unwrap().replica.last_zxid();
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    let epoch = ensemble.running(3).unwrap().peer.current_epoch();
    (ensemble, zxid, epoch)
}

fn has_all(ensemble: &mut Ensemble) {
    for id in MEMBERS {
        start_whole(ensemble, id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

#[test]
fn epochs_of_apache_in_which_nothing_was_written_are_no_damage() {
    let mut ensemble = written();
    MEMBERS
        .into_iter()
        .for_each(|id| begin_epoch(&ensemble, id, 7));
    has_all(&mut ensemble);
}

/// The members had waited for each other, and Apache's servers did not.
#[test]
fn apaches_data_beside_the_note_of_an_empty_member_is_kept() {
    let mut ensemble = begun_alone();
    let apache = written();
    for id in MEMBERS {
        begin_epoch(&apache, id, 1);
        let (from, to) = (&apache.members[&id].disk, &ensemble.members[&id].disk);
        copy(to, from, |path| {
            !path.to_string_lossy().contains("zookeeper-node")
        });
    }
    ensemble.acknowledged = apache.acknowledged;
    starts_whole_whenever_the_power_fails(&ensemble);
    has_all(&mut ensemble);
}

/// Apache's server ran as member 1 for an epoch, so the marks have the one before. Member 2 lacks
/// the last write.
#[test]
fn a_lost_epoch_file_of_apache_does_not_let_a_shorter_history_win() {
    let mut ensemble = written();
    let disk = ensemble.members[&1].disk.clone();
    let before = disk.duplicate();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(2, None);
    ensemble.write(10);
    let epoch = ensemble.running(1).unwrap().peer.current_epoch();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let is_note = |path: &Path| path.to_string_lossy().contains("zookeeper-node.");
    let mut notes = disk.paths();
    notes.retain(|path| is_note(path));
    notes.iter().for_each(|path| disk.lose(path));
    copy(&disk, &before, is_note);
    begin_epoch(&ensemble, 1, epoch.0);
    disk.lose(&Path::new(DATA).join("version-2/currentEpoch"));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 1 misses an epoch, and stops right after it has promised the next one. Apache's server
/// takes its place, and gets a snapshot from the leader. It keeps the older files, and has no
/// reason to write `acceptedEpoch`.
#[test]
fn a_snapshot_that_apache_got_in_an_epoch_that_was_already_promised_is_missed() {
    let mut ensemble = written();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    ensemble.snapshot(2, false);
    let zxid = ensemble.running(2).unwrap().replica.last_zxid();
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    let epoch = ensemble.running(2).unwrap().peer.current_epoch();
    let [disk, other] = [1, 2].map(|id| ensemble.members[&id].disk.clone());
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut opened = store::open(&files, &options(true)).unwrap();
    opened.epochs.save_accepted(epoch).unwrap();
    drop(opened);
    let dir = Path::new(DATA).join("version-2");
    let snapshot = dir.join(format!("snapshot.{:x}", zxid.0));
    let log = newest_log(&other);
    copy(&disk, &other, |path| path == snapshot || path == log);
    let text = epoch.0.to_string().into_bytes();
    assert!(disk.rot(&dir.join("currentEpoch"), |bytes| bytes.clone_from(&text)));
    start(&mut ensemble, &[1]);
    ensemble.stop(1, None);
    disk.lose(&snapshot);
    ensemble.start(1);
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
    assert!(is_settled);
}

/// Apache's server ran as member 1, and has acknowledged writes that member 2 lacks. Returns its
/// disk, too.
fn left_by_apache() -> (Ensemble, SimDisk) {
    let mut ensemble = without_member_2();
    let epoch = ensemble.running(1).unwrap().peer.current_epoch();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let disk = ensemble.members[&1].disk.clone();
    let mut notes = disk.paths();
    notes.retain(|path| is_our_note(path));
    notes.iter().for_each(|path| disk.lose(path));
    begin_epoch(&ensemble, 1, epoch.0);
    (ensemble, disk)
}

fn is_our_note(path: &Path) -> bool {
    path.to_string_lossy().contains("/zookeeper-node.")
}

/// Their disk is not mounted at the first start of our server.
#[test]
fn apaches_snapshots_do_not_count_without_the_log_that_was_set_aside() {
    let (mut ensemble, disk) = left_by_apache();
    let whole = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    ensemble.start(1);
    ensemble.stop(1, None);
    mount(&disk, DATA, &whole);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn apaches_snapshots_do_not_count_with_the_log_of_another_member() {
    let (mut ensemble, disk) = left_by_apache();
    mount(&disk, DATA_LOG, &ensemble.members[&2].disk);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn apaches_snapshots_do_not_count_with_a_log_that_is_partly_set_aside() {
    let (ensemble, disk) = left_by_apache();
    interrupt_a_start_without_snapshots(&ensemble, &disk);
    // Our server ran before Apache's. Member 2 has the notes of that epoch.
    copy(&disk, &ensemble.members[&2].disk, is_our_note);
    interrupt_a_start_without_snapshots(&ensemble, &disk);
    // It had also been repaired once.
    let kept = Path::new(DATA).join("version-2/damaged.snapshot.0");
    disk.open_write(&kept, Open::Empty).unwrap();
    disk.crash(Keep::All);
    interrupt_a_start_without_snapshots(&ensemble, &disk);
}

/// Their disk is back at the next start. The member may vote only if it has everything.
fn interrupt_a_start_without_snapshots(ensemble: &Ensemble, whole: &SimDisk) {
    let open = |disk: &SimDisk| {
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        store::open(&files, &options(true))
    };
    for operations in 0..500 {
        let disk = whole.duplicate();
        mount(&disk, DATA, &SimDisk::new());
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let has_started = open(&disk).is_ok();
        disk.crash(Keep::All);
        mount(&disk, DATA, whole);
        let opened = open(&disk).unwrap();
        let mut paths = ensemble.acknowledged.iter();
        let is_complete = paths.all(|path| opened.replica.tree().get(path).is_some());
        let votes = opened.history_state == HistoryState::Whole;
        assert!(is_complete || !votes, "after {operations}");
        if has_started {
            return;
        }
    }
    panic!("the member never started");
}

/// Members 1 and 3 acknowledge a write that member 2 lacks, in an epoch that all three have begun.
/// Returns that epoch.
fn stop_member_2_early(ensemble: &mut Ensemble) -> i64 {
    start(ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(2, None);
    ensemble.write(10);
    let epoch = ensemble.running(1).unwrap().peer.current_epoch();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    epoch.0
}

/// Removes every file that has `part` in its path.
fn lose_all(disk: &SimDisk, part: &str) {
    let mut paths = disk.paths();
    paths.retain(|path| path.to_string_lossy().contains(part));
    paths.iter().for_each(|path| disk.lose(path));
}

#[test]
fn apaches_snapshots_do_not_count_with_another_log_of_the_same_epoch() {
    let mut ensemble = written();
    let epoch = stop_member_2_early(&mut ensemble);
    let disk = ensemble.members[&1].disk.clone();
    lose_all(&disk, "/zookeeper-node.");
    begin_epoch(&ensemble, 1, epoch);
    starts_whole_whenever_the_power_fails(&ensemble);
    mount(&disk, DATA_LOG, &ensemble.members[&2].disk);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 1 starts without the disk of its log. Apache's server takes its place, and acknowledges
/// writes. Then that disk is back, and so is our server.
#[test]
fn files_that_were_set_aside_are_not_taken_back_after_apache_has_run() {
    bring_back_the_log_after_apache(|_| {});
}

/// A start without the log replaces Apache's epoch files.
#[test]
fn another_start_without_the_log_does_not_hide_that_apache_has_run() {
    bring_back_the_log_after_apache(|ensemble| {
        mount(&ensemble.members[&1].disk, DATA_LOG, &SimDisk::new());
        ensemble.start(1);
        ensemble.stop(1, None);
    });
}

fn bring_back_the_log_after_apache(before: fn(&mut Ensemble)) {
    let mut ensemble = written();
    let disk = ensemble.members[&1].disk.clone();
    let old = disk.duplicate();
    mount(&disk, DATA_LOG, &SimDisk::new());
    ensemble.start(1);
    ensemble.stop(1, None);
    let waiting = disk.duplicate();
    let epoch = stop_member_2_early(&mut ensemble);
    lose_all(&disk, "zookeeper-node.");
    copy(&disk, &waiting, |path| {
        path.to_string_lossy().contains("zookeeper-node.")
    });
    begin_epoch(&ensemble, 1, epoch);
    before(&mut ensemble);
    mount(&disk, DATA_LOG, &old);
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    let leads = ensemble.run(10_000, |e| e.leader().is_some());
    assert!(!leads, "only 3 has what was written last");
}

/// No truncation removes a file from the middle of the log, or all of its files.
#[test]
fn an_epoch_of_apache_does_not_hide_that_our_log_files_are_lost() {
    let damages: [fn(&SimDisk, &Path); 2] = [SimDisk::lose, |disk, _| lose_all(disk, "/log.")];
    for damage in damages {
        let (mut ensemble, disk, old) = two_epochs_without_member_2();
        let epoch = ensemble.running(1).unwrap().peer.current_epoch();
        for id in [1, 3] {
            ensemble.stop(id, None);
            begin_epoch(&ensemble, id, epoch.0 + 1);
        }
        damage(&disk, &old);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

/// Apache's server has got a snapshot as member 1. Our server starts without the disk of the log,
/// and the power fails while it sets the files aside. Only the renaming of that snapshot survives.
#[test]
fn apaches_epochs_do_not_count_with_snapshots_that_are_partly_set_aside() {
    let mut ensemble = written();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    ensemble.snapshot(2, false);
    let zxid = ensemble.running(2).unwrap().replica.last_zxid();
    let [disk, other] = [1, 2].map(|id| ensemble.members[&id].disk.clone());
    let dir = Path::new(DATA).join("version-2");
    let [snapshot, kept] =
        ["", "damaged."].map(|word| dir.join(format!("{word}snapshot.{:x}", zxid.0)));
    copy(&disk, &other, |path| path == snapshot);
    begin_epoch(&ensemble, 1, zxid.epoch().0);
    let note = disk.open_write(&dir.join("zookeeper-node.not-voting"), Open::Empty);
    note.unwrap().write_at(b"setting aside\n", 0).unwrap();
    disk.rename(&snapshot, &kept).unwrap();
    disk.crash(Keep::All);
    ensemble.start(1);
    let votes = ensemble.members[&1].history_state == Some(HistoryState::Whole);
    assert!(ensemble.missing(1).is_empty() || !votes);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
}

/// Members 1 and 3 write in two epochs without member 2, and Apache's servers begin a third.
/// Returns the disk of member 1, the log files of both epochs, and the end of the first record in
/// the newer one.
fn with_two_epochs_before_apache() -> (Ensemble, SimDisk, [PathBuf; 2], usize) {
    let (mut ensemble, disk, old) = two_epochs_without_member_2();
    let new = newest_log(&disk);
    let bytes = disk.content(&new).unwrap();
    let end = super::end_of_records(&bytes);
    (0..2).for_each(|_| ensemble.write(10));
    let epoch = ensemble.running(1).unwrap().peer.current_epoch();
    for id in [1, 3] {
        ensemble.stop(id, None);
        begin_epoch(&ensemble, id, epoch.0 + 1);
    }
    (ensemble, disk, [old, new], end)
}

#[test]
fn a_truncation_by_apache_does_not_hide_that_an_earlier_epoch_is_lost() {
    let (mut ensemble, disk, [old, new], end) = with_two_epochs_before_apache();
    assert!(disk.rot(&new, |bytes| bytes.truncate(end)));
    disk.lose(&old);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
    let (mut ensemble, disk, files, _) = with_two_epochs_before_apache();
    files.iter().for_each(|file| disk.lose(file));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn zeros_at_the_end_of_our_log_are_no_truncation_by_apache() {
    let (mut ensemble, disk, [_, new], end) = with_two_epochs_before_apache();
    assert!(disk.rot(&new, |bytes| bytes[end..].fill(0)));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

#[test]
fn a_truncation_by_apache_is_no_damage() {
    let (_, disk, [_, new], end) = with_two_epochs_before_apache();
    let without_file = disk.duplicate();
    without_file.lose(&new);
    assert!(disk.rot(&new, |bytes| bytes.truncate(end)));
    for disk in [disk, without_file] {
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        let opened = store::open(&files, &options(true)).unwrap();
        assert_eq!(opened.history_state, HistoryState::Whole);
    }
}

#[test]
fn an_epoch_of_apache_does_not_hide_a_lost_log_file_from_the_only_voter() {
    for is_reconfiguring in [true, false] {
        let (_, disk, [old, _], _) = with_two_epochs_before_apache();
        let only = store::StoreOptions {
            is_reconfiguring,
            trust_empty: is_reconfiguring.then_some(false),
            ..options(false)
        };
        let open = |disk: SimDisk| store::open(&(Arc::new(disk) as Arc<dyn FileSystem>), &only);
        assert_eq!(
            open(disk.duplicate()).unwrap().history_state,
            HistoryState::Whole
        );
        disk.lose(&old);
        assert!(open(disk).is_err_and(|error| error.is_damage()));
    }
}

#[test]
fn an_epoch_of_apache_does_not_hide_that_the_list_of_ends_is_lost() {
    let (mut ensemble, disk, [old, _], _) = with_two_epochs_before_apache();
    starts_whole_whenever_the_power_fails(&ensemble);
    disk.lose(&old);
    lose_all(&disk, "zookeeper-node.ends");
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Apache's servers were stopped before their first synchronization was complete.
#[test]
fn an_epoch_that_apache_has_only_promised_is_no_damage() {
    let mut ensemble = written();
    let path = Path::new(DATA).join("version-2/acceptedEpoch");
    for member in ensemble.members.values() {
        assert!(member.disk.rot(&path, |bytes| *bytes = b"3".to_vec()));
    }
    has_all(&mut ensemble);
    assert!(ensemble.running(1).unwrap().peer.current_epoch().0 > 3);
}

/// Apache's server misses an epoch as member 1, and gets a snapshot in the next one. It keeps the
/// older files.
#[test]
fn older_files_do_not_stand_in_for_a_damaged_snapshot_that_apache_got() {
    let flip: fn(&mut Vec<u8>) = |bytes| bytes[40] ^= 1;
    for (damage, has_log, is_at_start) in [
        (flip, true, false),
        (flip, true, true),
        (Vec::clear, false, false),
    ] {
        let (mut ensemble, zxid, epoch) = two_epochs_without_member_1();
        let [disk, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
        let [snapshot, at_start] = [zxid, epoch.start()]
            .map(|zxid| Path::new(DATA).join(format!("version-2/snapshot.{:x}", zxid.0)));
        let log = newest_log(&other);
        copy(&disk, &other, |path| {
            path == snapshot || (has_log && path == log)
        });
        begin_epoch(&ensemble, 1, epoch.0);
        assert!(disk.rot(&snapshot, damage));
        if is_at_start {
            disk.rename(&snapshot, &at_start).unwrap();
        }
        ensemble.start(1);
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
    }
}

/// It writes them under their final names, and its tree can be ahead of its log. It ignores those
/// that we did not finish.
#[test]
fn snapshots_that_apache_did_not_finish_are_no_damage() {
    let (ensemble, disk) = left_by_apache();
    let ours = ["0.tmp", "100000003.tmp", "200000002.new.tmp"];
    for end in [["100000002", "200000000", "2000000ff"], ours].concat() {
        let path = Path::new(DATA).join(format!("version-2/snapshot.{end}"));
        disk.open_write(&path, Open::New).unwrap();
    }
    disk.crash(Keep::All);
    starts_whole_whenever_the_power_fails(&ensemble);
}

#[test]
fn a_lost_epoch_file_does_not_bring_back_files_that_were_set_aside_before_apache_ran() {
    bring_back_the_log_after_apache(|ensemble| {
        let path = Path::new(DATA).join("version-2/currentEpoch");
        ensemble.members[&1].disk.lose(&path);
    });
}

/// Member 1 stops right after it has promised an epoch. Apache's server joins it, and has no reason
/// to write `acceptedEpoch`.
#[test]
fn an_epoch_that_we_promised_and_apache_began_is_no_damage() {
    let ensemble = written();
    let disk = &ensemble.members[&1].disk;
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut opened = store::open(&files, &options(true)).unwrap();
    opened.epochs.save_accepted(Epoch(2)).unwrap();
    drop(opened);
    disk.crash(Keep::All);
    let path = Path::new(DATA).join("version-2/currentEpoch");
    assert!(disk.rot(&path, |text| *text = b"2".to_vec()));
    starts_whole_whenever_the_power_fails(&ensemble);
}

/// Apache's server misses an epoch as member 1, and gets a snapshot in the next one. That snapshot
/// is damaged, and our server is first started without its list of servers.
#[test]
fn a_standalone_start_does_not_hide_a_damaged_snapshot_that_apache_got() {
    let (mut ensemble, zxid, epoch) = two_epochs_without_member_1();
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let [disk, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
    let snapshot = Path::new(DATA).join(format!("version-2/snapshot.{:x}", zxid.0));
    let log = newest_log(&other);
    copy(&disk, &other, |path| path == snapshot || path == log);
    begin_epoch(&ensemble, 1, epoch.0);
    assert!(disk.rot(&snapshot, |bytes| bytes[40] ^= 1));
    drop(alone::open(&disk, true));
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
    assert!(is_settled);
}

/// The files that were set aside at that repair are all beside the log.
#[test]
fn a_repair_after_the_loss_of_the_snapshots_is_no_damage_when_apache_has_run() {
    let mut ensemble = written();
    mount(&ensemble.members[&1].disk, DATA, &SimDisk::new());
    start(&mut ensemble, &MEMBERS);
    MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
    begin_epoch(&ensemble, 1, 7);
    starts_whole_whenever_the_power_fails(&ensemble);
}

/// Member 1 writes standalone, and the others give the same zxids to other transactions. Apache's
/// server then joins them in its place. It gets only what follows these zxids.
#[test]
fn an_epoch_of_apache_does_not_hide_that_our_server_wrote_standalone() {
    for writes in [0, 3] {
        let mut ensemble = written();
        start(&mut ensemble, &MEMBERS);
        ensemble.write(10);
        ensemble.stop(1, None);
        let [disk, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
        drop(alone::open(&disk, true).unwrap());
        for _ in 0..writes {
            ensemble.write(10);
            alone::write_alone(&disk);
        }
        [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
        start(&mut ensemble, &[2, 3]);
        ensemble.write(10);
        copy(&disk, &other, |path| path == newest_log(&other));
        let epoch = ensemble.running(3).unwrap().peer.current_epoch();
        begin_epoch(&ensemble, 1, epoch.0);
        ensemble.start(1);
        ensemble.run(10_000, Ensemble::is_settled);
        match &ensemble.members[&1].failed {
            Some(why) => assert!(why.to_string().contains("started alone")),
            None => assert_eq!(ensemble.missing(1), Vec::<&String>::new()),
        }
    }
}

/// The power fails when the first standalone write is in the log, but not yet in the marks.
#[test]
fn an_epoch_of_apache_does_not_hide_a_standalone_write_that_the_marks_lack() {
    let mut ensemble = written();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(1, None);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    let [whole, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
    let is_logged = |disk: &SimDisk| {
        let last = |disk: &SimDisk| alone::open(&disk.duplicate(), true).unwrap().replica;
        last(disk).last_zxid() > last(&whole).last_zxid()
    };
    let interrupted = (0..300).map(|operations| {
        let disk = whole.duplicate();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        drop(alone::try_to_write_alone(&disk));
        disk.crash(Keep::Nothing);
        disk
    });
    let disk = interrupted.into_iter().find(is_logged).unwrap();
    copy(&disk, &other, |path| path == newest_log(&other));
    ensemble.members.get_mut(&1).unwrap().disk = disk;
    let epoch = ensemble.running(3).unwrap().peer.current_epoch();
    begin_epoch(&ensemble, 1, epoch.0);
    ensemble.start(1);
    ensemble.run(10_000, Ensemble::is_settled);
    assert!(ensemble.running(1).is_none() || ensemble.missing(1).is_empty());
}
