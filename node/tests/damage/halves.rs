//! Logs and snapshots that are whole, but come from different lives of a member.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::TxnLog;
use node_core::peer::history_state::HistoryState;

use crate::damage::backups::history;
use crate::damage::ensemble::{DATA, DATA_LOG, Ensemble, LOG, MEMBERS, options};
use crate::damage::mounts::{has_all, live, mount, stopped};
use crate::damage::setups::start;
use crate::damage::stories::newest_log;

fn open(disk: &SimDisk) -> Opened {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    store::open(&files, &options(true)).unwrap()
}

#[test]
fn an_old_log_does_not_count_because_its_log_place_is_lost() {
    bring_back_an_old_log_without_the_note_in(DATA_LOG);
}

#[test]
fn an_old_log_does_not_count_because_the_log_place_of_the_snapshots_is_lost() {
    bring_back_an_old_log_without_the_note_in(DATA);
}

/// Within one epoch, member 1 starts without the disk of its log, is repaired, and acknowledges a
/// write.
fn bring_back_an_old_log_without_the_note_in(dir: &str) {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(1, None);
    let disk = ensemble.members[&1].disk.clone();
    let old = disk.duplicate();
    mount(&disk, DATA_LOG, &SimDisk::new());
    start(&mut ensemble, &[1]);
    ensemble.stop(2, None);
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    mount(&disk, DATA_LOG, &old);
    disk.lose(&Path::new(dir).join("version-2/zookeeper-node.log-place"));
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    let leads = ensemble.run(10_000, |e| e.leader().is_some());
    assert!(!leads, "only 3 has what was written last");
}

/// The log and all notes stay where they are.
#[test]
fn snapshots_can_get_a_directory_of_their_own() {
    let disk = SimDisk::new();
    live(&disk, DATA, true);
    let [old, new] = [DATA, "/new"].map(|dir| Path::new(dir).join("version-2"));
    disk.create_dir_all(&new).unwrap();
    for name in ["snapshot.0", "acceptedEpoch", "currentEpoch"] {
        disk.rename(&old.join(name), &new.join(name)).unwrap();
    }
    let moved = StoreOptions {
        data_dir: "/new".into(),
        data_log_dir: DATA.into(),
        ..options(true)
    };
    let files: Arc<dyn FileSystem> = Arc::new(disk);
    for _ in 0..2 {
        assert_eq!(
            store::open(&files, &moved).unwrap().history_state,
            HistoryState::Whole
        );
    }
}

/// Member 1 misses an epoch, and stops when it has promised the next one. It starts without the
/// disk of its snapshots. During its repair it crashes after the first flush of the log, before the
/// marks know of it. One start later that disk is back.
#[test]
fn the_log_of_an_unfinished_repair_is_not_taken_back_with_the_old_one() {
    let mut ensemble = stopped();
    start(&mut ensemble, &[2, 3]);
    ensemble.write(10);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[2, 3]);
    let [disk, other] = [1, 3].map(|id| ensemble.members[&id].disk.clone());
    let mut sent = open(&other.duplicate()).replica;
    ensemble.write(10);
    let next = open(&other.duplicate()).recent.pop_back().unwrap();
    let epoch = next.zxid.epoch();
    open(&disk).epochs.save_accepted(epoch).unwrap();
    let whole = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    let mut own = open(&disk);
    own.epochs.save_accepted(epoch).unwrap();
    store::save_to_install(&own.dirs, &mut sent).unwrap();
    let [log, mut unmarked] = [LOG; 2].map(|log| TxnLog::open(own.dirs.log_dir(), log).unwrap());
    let mut log = log.with_marks(own.marks.clone()).unwrap();
    log.install(sent.last_zxid(), own.dirs.snap_dir()).unwrap();
    own.epochs.save_current(epoch).unwrap();
    unmarked.append(next.zxid, &next.data);
    unmarked.flush().unwrap();
    drop((own, log, unmarked));
    disk.crash(Keep::All);
    assert_eq!(open(&disk).history_state, HistoryState::Lost);
    mount(&disk, DATA, &whole);
    ensemble.start(1);
    assert_eq!(
        ensemble.members[&1].history_state,
        Some(HistoryState::Whole)
    );
    ensemble.run(10_000, Ensemble::is_settled);
    has_all(&ensemble);
}

/// The disk of the snapshots was copied while member 1 waited for its first history, or for a
/// repair. Now that copy is mounted. Its note says that nothing counts yet, but the log has been
/// acknowledged since.
#[test]
fn an_old_note_does_not_delete_a_log_that_was_completed_since() {
    let damaged = stopped();
    let disk = &damaged.members[&1].disk;
    disk.lose(&newest_log(disk));
    for mut ensemble in [Ensemble::new(), damaged] {
        ensemble.start(1);
        let disk = ensemble.members[&1].disk.clone();
        let old = disk.duplicate();
        start(&mut ensemble, &[2, 3]);
        ensemble.write(10);
        MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
        let log = disk.content(&newest_log(&disk)).unwrap();
        mount(&disk, DATA, &old);
        ensemble.start(1);
        assert!(history(&disk).contains(&log), "the log was removed");
        assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
        start(&mut ensemble, &[2, 3]);
        has_all(&ensemble);
    }
}
