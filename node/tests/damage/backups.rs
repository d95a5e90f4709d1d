//! Files that a person may still need, and that a start finds beside unfinished work of its own.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::FileSystem;
use node::storage::retention;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, StoreOptions};
use node_core::peer::history_state::HistoryState;
use node_core::zxid::Zxid;

use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, MEMBERS, options};
use crate::damage::mounts::{copy, live, mount, starts_whole_whenever_the_power_fails, stopped};
use crate::damage::setups::{begun_alone, start, start_whole};
use crate::damage::stories::newest_log;

fn is_note(path: &Path) -> bool {
    path.to_string_lossy().contains("zookeeper-node.")
}

/// Contents of all logs and snapshots, under any name.
pub(crate) fn history(disk: &SimDisk) -> Vec<Vec<u8>> {
    let mut paths = disk.paths();
    paths.retain(|path| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.contains("log.") || name.contains("snapshot.")
    });
    paths.retain(|path| !is_note(path));
    let contents = paths.iter().map(|path| disk.content(path).unwrap());
    contents.collect()
}

/// All disks were lost, and all members were started before somebody thought of the backups.
#[test]
fn backups_count_that_were_copied_into_members_that_had_begun() {
    let backup = stopped();
    let mut ensemble = begun_alone();
    for id in MEMBERS {
        copy(
            &ensemble.members[&id].disk,
            &backup.members[&id].disk,
            |_| true,
        );
    }
    ensemble.acknowledged = backup.acknowledged;
    for id in MEMBERS {
        start_whole(&mut ensemble, id);
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

/// Without their notes, only a person can tell what these files are.
#[test]
fn logs_and_snapshots_alone_are_kept_beside_a_member_that_had_begun() {
    let backup = stopped();
    let mut ensemble = Ensemble::new();
    ensemble.start(1);
    ensemble.stop(1, None);
    let (disk, from) = (&ensemble.members[&1].disk, &backup.members[&1].disk);
    copy(disk, from, |path| !is_note(path));
    for _ in 0..3 {
        ensemble.start(1);
        ensemble.stop(1, None);
        let kept = history(&ensemble.members[&1].disk);
        for content in history(from) {
            assert!(kept.contains(&content), "a file was removed");
        }
    }
}

/// The power failed when the leader's snapshot was about to replace the history.
#[test]
fn a_history_stays_whose_successor_is_lost_or_damaged() {
    for is_lost in [true, false] {
        let ensemble = stopped();
        let disk = &ensemble.members[&1].disk;
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let mut opened = store::open(&files, &options(true)).unwrap();
        let zxid = opened.replica.last_zxid();
        store::save_to_install(&opened.dirs, &mut opened.replica).unwrap();
        opened.marks.begin_install(zxid).unwrap();
        drop(opened);
        disk.crash(Keep::Nothing);
        let paths = disk.paths();
        let new = paths
            .iter()
            .find(|path| path.to_string_lossy().ends_with(".new"));
        if is_lost {
            disk.lose(new.unwrap());
        } else {
            assert!(disk.rot(new.unwrap(), |bytes| bytes[40] ^= 1));
        }
        let old = history(disk);
        let opened = store::open(&files, &options(true)).unwrap();
        assert_eq!(opened.history_state, HistoryState::Lost);
        let kept = history(disk);
        for content in old {
            assert!(
                kept.contains(&content),
                "lost: {is_lost}, a file was removed"
            );
        }
    }
}

/// All members' logs are damaged. A person has a backup that was copied while the server wrote, so
/// its log ends too early. The files that were set aside are newer, and perhaps the only copy.
#[test]
fn a_backup_that_turns_out_damaged_costs_nothing_that_was_set_aside() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let backup = disk.duplicate();
    backup.rot(&newest_log(&backup), |bytes| bytes.truncate(200));
    disk.rot(&newest_log(&disk), |bytes| bytes[100] ^= 1);
    let damaged = history(&disk);
    for copied in [None, Some(&backup)] {
        if let Some(backup) = copied {
            copy(&disk, backup, |_| true);
        }
        ensemble.start(1);
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
        ensemble.stop(1, None);
        let kept = history(&disk);
        for content in &damaged {
            assert!(kept.contains(content), "a file was removed");
        }
    }
}

/// The files were copied one by one, so a log can end earlier than the marks beside it say. Without
/// the marks, the copies count as far as they go.
#[test]
fn copies_that_were_made_while_the_members_ran_count_without_their_marks() {
    let backup = stopped();
    let mut ensemble = Ensemble::new();
    for id in MEMBERS {
        let copied = &backup.members[&id].disk;
        let cut = 300 + 40 * id as usize;
        assert!(copied.rot(&newest_log(copied), |bytes| bytes.truncate(cut)));
        let disk = &ensemble.members[&id].disk;
        copy(disk, copied, |path| !is_note(path));
    }
    for id in MEMBERS {
        ensemble.start(id);
        assert_eq!(
            ensemble.members[&id].history_state,
            Some(HistoryState::Whole)
        );
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.acknowledged = backup.acknowledged[..1].to_vec();
    ensemble.write(10);
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

/// Otherwise a disk that damages files again and again would fill up with them.
#[test]
fn damaged_files_are_removed_at_the_next_damage_once_a_leader_has_repaired_them() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let mut damaged = [Vec::new(), Vec::new()];
    for log in &mut damaged {
        disk.rot(&newest_log(&disk), |bytes| bytes[100] ^= 1);
        *log = disk.content(&newest_log(&disk)).unwrap();
        for id in MEMBERS {
            ensemble.start(id);
        }
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
        assert!(ensemble.run(60_000, |e| e.up().len() == 3 && e.is_settled()));
        (0..5).for_each(|_| ensemble.write(10));
        for id in MEMBERS {
            ensemble.stop(id, None);
        }
    }
    let kept = history(&disk);
    assert_eq!(damaged.map(|log| kept.contains(&log)), [false, true]);
}

/// A member found its files damaged at a start, and set them aside. They have the same origin as
/// the backup.
#[test]
fn a_backup_counts_that_was_copied_over_files_that_were_set_aside() {
    for log in [DATA, DATA_LOG] {
        let disk = SimDisk::new();
        (0..3).for_each(|_| live(&disk, log, true));
        let backup = disk.duplicate();
        live(&disk, log, true);
        disk.rot(&newest_log(&disk), |bytes| bytes[50] ^= 1);
        let open = || {
            let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
            let options = StoreOptions {
                data_log_dir: log.into(),
                ..options(true)
            };
            store::open(&files, &options).unwrap()
        };
        assert_eq!(open().history_state, HistoryState::Lost);
        copy(&disk, &backup, |_| true);
        let opened = open();
        assert_eq!(opened.history_state, HistoryState::Copied, "{log}");
        assert_eq!(opened.replica.last_zxid(), Zxid(3 << 32 | 1), "{log}");
    }
}

/// Files that were set aside earlier are kept, too, but belong to another history.
#[test]
fn a_log_that_is_there_again_brings_back_only_what_was_set_aside_for_it() {
    let disk = SimDisk::new();
    (0..3).for_each(|_| live(&disk, DATA_LOG, true));
    let backup = disk.duplicate();
    live(&disk, DATA_LOG, true);
    let open = || {
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        store::open(&files, &options(true))
    };
    let mut opened = open().unwrap();
    store::save(&opened.dirs, &mut opened.replica).unwrap();
    drop(opened);
    disk.rot(&newest_log(&disk), |bytes| bytes[50] ^= 1);
    assert_eq!(open().unwrap().history_state, HistoryState::Lost);
    copy(&disk, &backup, |_| true);
    let opened = open().unwrap();
    assert_eq!(opened.history_state, HistoryState::Copied);
    store::trust(&opened.dirs, &opened.marks, Default::default()).unwrap();
    drop(opened);
    let whole = disk.duplicate();
    mount(&disk, DATA_LOG, &SimDisk::new());
    assert_eq!(open().unwrap().history_state, HistoryState::Lost);
    mount(&disk, DATA_LOG, &whole);
    let opened = open().unwrap();
    assert_eq!(opened.history_state, HistoryState::Whole);
    assert_eq!(opened.replica.last_zxid(), Zxid(3 << 32 | 1));
}

/// Two of three disks were lost, and the third was believed to be. The other members have started
/// again without data, in earlier epochs than the third had.
#[test]
fn a_member_that_returns_with_an_older_history_does_not_harm_the_others() {
    let mut ensemble = stopped();
    for _ in 0..4 {
        MEMBERS.into_iter().for_each(|id| ensemble.start(id));
        assert!(ensemble.run(60_000, |e| e.up().len() == 3 && e.is_settled()));
        MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
    }
    ensemble.acknowledged.clear();
    for id in [2, 3] {
        ensemble.members.get_mut(&id).unwrap().disk = SimDisk::new();
        ensemble.declare_new(id);
        ensemble.start(id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    ensemble.start(1);
    assert!(!ensemble.run(60_000, Ensemble::is_settled));
    assert!(ensemble.leader().is_some());
    let why = ensemble.running(1).unwrap().not_voting.clone().unwrap();
    assert!(why.contains("empty this server's version-2"), "{why}");
    ensemble.write(10);
    // It is not elected either when they look for another leader.
    let leader = ensemble.leader().unwrap();
    ensemble.stop(leader, None);
    assert!(!ensemble.run(10_000, |e| e.leader().is_some()));
    ensemble.start(leader);
    assert!(ensemble.run(60_000, |e| e.leader().is_some()));
    ensemble.write(10);
    ensemble.stop(1, None);
    ensemble.members.get_mut(&1).unwrap().disk = SimDisk::new();
    ensemble.start(1);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

/// The first start writes new marks before it cuts the log after its last whole record.
#[test]
fn a_copy_that_ends_early_counts_whenever_the_power_fails() {
    let backup = stopped();
    let copied = &backup.members[&1].disk;
    assert!(copied.rot(&newest_log(copied), |bytes| bytes[200..].fill(0)));
    let mut ensemble = Ensemble::new();
    copy(&ensemble.members[&1].disk, copied, |path| !is_note(path));
    ensemble.acknowledged = backup.acknowledged[..1].to_vec();
    starts_whole_whenever_the_power_fails(&ensemble);
}

#[test]
fn the_note_of_a_repair_in_a_backup_costs_nothing_that_was_set_aside() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    disk.lose(&newest_log(&disk));
    start(&mut ensemble, &MEMBERS);
    ensemble.write(300);
    let backup = disk.duplicate();
    backup.lose(&newest_log(&backup));
    ensemble.write(300);
    MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
    assert!(disk.rot(&newest_log(&disk), |bytes| bytes[100] ^= 1));
    let log = disk.content(&newest_log(&disk)).unwrap();
    ensemble.start(1);
    ensemble.stop(1, None);
    copy(&disk, &backup, |_| true);
    assert!(history(&disk).contains(&log));
    ensemble.start(1);
    assert!(history(&disk).contains(&log), "the log was removed");
}

#[test]
fn a_backup_with_a_damaged_log_place_is_kept_beside_a_member_that_had_begun() {
    for dir in [DATA, DATA_LOG] {
        let backup = stopped().members[&1].disk.clone();
        let note = Path::new(dir).join("version-2/zookeeper-node.log-place");
        assert!(backup.rot(&note, |bytes| bytes.fill(0)));
        let mut ensemble = Ensemble::new();
        ensemble.start(1);
        ensemble.stop(1, None);
        copy(&ensemble.members[&1].disk, &backup, |_| true);
        ensemble.start(1);
        let kept = history(&ensemble.members[&1].disk);
        assert!(history(&backup).iter().all(|file| kept.contains(file)));
    }
}

/// The only voter starts from its fourth snapshot, because the newer ones are damaged. A purge
/// follows each start.
#[test]
fn a_purge_keeps_the_last_snapshot_that_is_whole() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    start(&mut ensemble, &MEMBERS);
    let mut last = Zxid::ZERO;
    for _ in 0..3 {
        ensemble.write(10);
        ensemble.snapshot(1, false);
        last = ensemble.running(1).unwrap().replica.last_zxid();
        let path = Path::new(DATA).join(format!("version-2/snapshot.{:x}", last.0));
        assert!(disk.rot(&path, |bytes| bytes[40] ^= 1));
    }
    ensemble.stop(1, None);
    let files: Arc<dyn FileSystem> = Arc::new(disk);
    for when in ["before the purge", "after the purge"] {
        let opened = store::open(&files, &options(false)).expect(when);
        assert_eq!(opened.replica.last_zxid(), last);
        retention::purge(&opened.dirs, 3).unwrap();
    }
}

/// Member 1 has started without the disk of its log. One person copies snapshots to it, and another
/// one finds that disk.
#[test]
fn a_backup_is_kept_when_a_missing_disk_comes_back() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let whole = disk.duplicate();
    mount(&disk, DATA_LOG, &SimDisk::new());
    ensemble.start(1);
    ensemble.stop(1, None);
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    ensemble.snapshot(2, false);
    let backup = SimDisk::new();
    let is_copied = |path: &Path| path.starts_with(DATA) && !is_note(path);
    copy(&backup, &ensemble.members[&2].disk, is_copied);
    copy(&disk, &backup, |_| true);
    mount(&disk, DATA_LOG, &whole);
    ensemble.start(1);
    assert_eq!(
        ensemble.members[&1].history_state,
        Some(HistoryState::Whole)
    );
    let kept = history(&disk);
    assert!(history(&backup).iter().all(|file| kept.contains(file)));
}

/// The server has once waited for a history, and has run as an observer without a disk since. Now
/// it gets a vote.
#[test]
fn a_backup_is_kept_when_a_server_begins_to_keep_data() {
    let backup = stopped().members[&1].disk.clone();
    let disk = SimDisk::new();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let dirs = store::open(&files, &options(true)).unwrap().dirs;
    copy(&disk, &backup, |_| true);
    store::empty(&dirs).unwrap();
    let kept = history(&disk);
    assert!(history(&backup).iter().all(|file| kept.contains(file)));
}
