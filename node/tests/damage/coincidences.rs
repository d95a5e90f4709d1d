//! Damage that meets a second event: a power failure, an election, or a truncation of the log.

use std::path::Path;

use node::storage::marks;
use node::storage::simulated::Keep;
use node_core::peer::standing::Standing;

use crate::ensemble::{DATA_LOG, Ensemble, MEMBERS};
use crate::mounts::{has_all, stopped};
use crate::stories::newest_log;

fn start(ensemble: &mut Ensemble, members: &[i64]) {
    members.iter().for_each(|id| ensemble.start(*id));
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    for id in members {
        let failed = &ensemble.members[id].failed;
        assert!(failed.is_none(), "{id} has ended: {failed:?}");
    }
    assert!(is_settled);
}

/// The epoch files are flushed a moment after the marks.
#[test]
fn a_member_that_loses_power_and_its_marks_does_not_forget_a_promise() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    let promised = ensemble.running(1).unwrap().peer.accepted_epoch();
    ensemble.stop(1, Some(Keep::Nothing));
    let file = Path::new(DATA_LOG).join("version-2").join(marks::FILE);
    ensemble.members[&1].disk.lose(&file);
    ensemble.start(1);
    let peer = &ensemble.running(1).unwrap().peer;
    if peer.standing() == Standing::Whole {
        assert_eq!(peer.accepted_epoch(), promised);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    has_all(&ensemble);
}

/// Members 1 and 3 run, and have acknowledged writes that member 2 lacks.
fn without_member_2() -> Ensemble {
    let mut ensemble = stopped();
    start(&mut ensemble, &[1, 3]);
    (0..10).for_each(|_| ensemble.write(300));
    ensemble
}

/// Gives members 1 and 2 the time to elect a leader before member 3 returns.
fn nothing_is_lost_if_member_3_is_late(ensemble: &mut Ensemble) {
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    ensemble.run(10_000, Ensemble::is_settled);
    start(ensemble, &[3]);
    has_all(ensemble);
}

/// Its open files still take writes, and the next election creates the epoch files again.
#[test]
fn a_member_whose_files_were_removed_while_it_ran_does_not_vote_with_only_its_epochs() {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    disk.paths().iter().for_each(|path| disk.lose(path));
    ensemble.stop(3, None);
    start(&mut ensemble, &[3]);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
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

/// The leader takes a snapshot, logs a write that nobody else gets, and stops. Its log from before the snapshot is
/// damaged, which a start does not mind. The others go on. Returns the former leader, which will have to truncate.
fn leave_a_write_after_a_snapshot(ensemble: &mut Ensemble, damage: fn(&mut Vec<u8>)) -> i64 {
    start(ensemble, &MEMBERS);
    (0..10).for_each(|_| ensemble.write(300));
    let leader = ensemble.leader().unwrap();
    let disk = ensemble.members[&leader].disk.clone();
    let log = newest_log(&disk);
    ensemble.snapshot(leader, false);
    let others: Vec<i64> = MEMBERS.into_iter().filter(|id| *id != leader).collect();
    for id in &others {
        let member = ensemble.members.get_mut(id).unwrap();
        member.running.as_mut().unwrap().log_hangs = true;
    }
    ensemble.write(10);
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::All));
    }
    disk.rot(&log, damage);
    start(ensemble, &others);
    ensemble.write(10);
    leader
}

#[test]
fn a_member_that_must_truncate_a_damaged_log_is_repaired() {
    let mut ensemble = stopped();
    let id = leave_a_write_after_a_snapshot(&mut ensemble, |log| log[100] ^= 1);
    // It may end once, if the next start helps.
    ensemble.start(id);
    ensemble.run(10_000, Ensemble::is_settled);
    ensemble.stop(id, None);
    start(&mut ensemble, &[id]);
    has_all(&ensemble);
}

/// Only the snapshot has the end of that epoch, and is lost later.
#[test]
fn a_truncation_does_not_hide_that_a_log_has_lost_its_end() {
    let mut ensemble = stopped();
    let id = leave_a_write_after_a_snapshot(&mut ensemble, |log| log.truncate(1024));
    start(&mut ensemble, &[id]);
    ensemble.stop(id, None);
    let disk = &ensemble.members[&id].disk;
    let mut paths = disk.paths();
    paths.retain(|path| path.to_string_lossy().contains("/snapshot."));
    disk.lose(paths.last().unwrap());
    start(&mut ensemble, &[id]);
    has_all(&ensemble);
}
