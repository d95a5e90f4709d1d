//! Empty and damaged disks, one case at a time.

use std::path::PathBuf;

use node::storage::not_voting;
use node::storage::simulated::{Keep, SimDisk};
use node_core::peer::history_state::HistoryState;

use crate::damage::ensemble::{DATA, Ensemble, MEMBERS};

fn started(members: &[i64]) -> Ensemble {
    let mut ensemble = Ensemble::new();
    for id in members {
        ensemble.start(*id);
    }
    ensemble
}

fn running() -> Ensemble {
    let mut ensemble = started(&MEMBERS);
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    ensemble
}

fn voting(ensemble: &Ensemble, id: i64) -> bool {
    ensemble.running(id).unwrap().peer.history_state() == HistoryState::Whole
}

#[test]
fn an_ensemble_of_new_members_begins_by_itself_when_all_are_there() {
    let mut ensemble = started(&[1, 2]);
    assert!(!ensemble.run(60_000, |e| e.leader().is_some()));
    let why = ensemble.running(1).unwrap().not_voting.clone().unwrap();
    assert!(
        why.contains("voters 3 report that they have none either"),
        "{why}"
    );
    ensemble.start(3);
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    ensemble.write(10);
    for id in MEMBERS {
        assert!(voting(&ensemble, id));
    }
}

#[test]
fn members_that_began_and_wrote_nothing_begin_again_without_each_other() {
    let mut ensemble = running();
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    ensemble.start(1);
    ensemble.start(2);
    assert!(ensemble.run(5_000, Ensemble::is_settled));
}

#[test]
fn a_person_can_say_that_an_empty_member_is_new() {
    let mut ensemble = Ensemble::new();
    for id in [1, 2] {
        ensemble.declare_new(id);
        ensemble.start(id);
        assert!(!ensemble.is_declared_new(id), "it counts once");
    }
    assert!(ensemble.run(5_000, Ensemble::is_settled));
}

/// The member was waiting for the others when it was declared new. They came before it was started
/// again.
#[test]
fn a_member_that_was_called_new_too_early_is_not_new_when_its_data_are_gone() {
    let mut ensemble = started(&[1]);
    ensemble.run(1_000, |_| false);
    ensemble.declare_new(1);
    ensemble.start(2);
    ensemble.start(3);
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    ensemble.write(10);
    ensemble.stop(1, Some(Keep::Nothing));
    let disk = &ensemble.members[&1].disk;
    let version = |path: &&PathBuf| path.to_string_lossy().contains("/version-2/");
    disk.paths()
        .iter()
        .filter(version)
        .for_each(|path| disk.lose(path));
    ensemble.start(1);
    assert_eq!(
        ensemble.members[&1].history_state,
        Some(HistoryState::Empty)
    );
}

#[test]
fn an_emptied_member_does_not_help_one_that_lags_to_a_majority() {
    let mut ensemble = running();
    ensemble.write(10);
    let lagging = MEMBERS
        .into_iter()
        .find(|id| Some(*id) != ensemble.leader())
        .unwrap();
    ensemble.stop(lagging, None);
    for _ in 0..5 {
        ensemble.write(10);
    }
    let leader = ensemble.leader().unwrap();
    let wiped = 6 - lagging - leader;
    for id in [leader, wiped] {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    ensemble.members[&wiped].disk.wipe();
    ensemble.start(lagging);
    ensemble.start(wiped);
    assert!(
        !ensemble.run(300_000, |e| e.leader().is_some()),
        "what both others had is missing"
    );
    let why = ensemble.running(wiped).unwrap().not_voting.clone();
    assert!(why.unwrap().contains("this server has no history"));
    // After a restart it still knows that it must not vote.
    ensemble.stop(wiped, Some(Keep::Nothing));
    ensemble.start(wiped);
    assert!(!ensemble.run(100_000, |e| e.leader().is_some()));
    ensemble.start(leader);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new());
        assert!(voting(&ensemble, id));
    }
    ensemble.stop(leader, Some(Keep::Nothing));
    assert!(
        ensemble.run(60_000, Ensemble::is_settled),
        "the member that was emptied is as good as any"
    );
    assert_eq!(ensemble.missing(wiped), Vec::<&String>::new());
}

#[test]
fn a_member_that_crashes_at_any_moment_of_its_repair_is_repaired() {
    let mut base = running();
    for _ in 0..5 {
        base.write(600);
    }
    for id in MEMBERS {
        base.stop(id, None);
    }
    let follower = 1;
    base.members[&follower]
        .disk
        .rot(&log_of(&base, follower), |bytes| bytes[100] ^= 1);
    let fork = |base: &Ensemble| {
        let disks = base.members.iter().map(|(id, m)| (*id, m.disk.duplicate()));
        Ensemble::on(disks.collect(), base.acknowledged.clone())
    };
    let mut points = 0;
    loop {
        let mut ensemble = fork(&base);
        ensemble.start(2);
        ensemble.start(3);
        let before = ensemble.members[&follower].disk.operations();
        ensemble.members[&follower]
            .disk
            .set_faults(|faults| faults.power_until = Some(before + points));
        ensemble.start(follower);
        let whole = ensemble.run(20_000, |e| e.up().len() == 3 && e.is_settled());
        ensemble.stop(follower, Some(Keep::Some(points)));
        ensemble.start(follower);
        assert!(
            ensemble.run(60_000, |e| e.up().len() == 3 && e.is_settled()),
            "after a crash at operation {points}: {:?}",
            ensemble.members[&follower].failed
        );
        assert_eq!(ensemble.missing(follower), Vec::<&String>::new());
        assert!(
            ensemble.has_kept_files(follower),
            "after operation {points}"
        );
        if whole {
            break;
        }
        points += 1;
    }
    assert!(points > 30, "only {points} points");
}

/// The file holds the end of an epoch, so its loss leaves no gap in the zxids.
#[test]
fn a_log_file_that_is_lost_while_a_member_runs_is_missed_at_its_next_start() {
    let mut ensemble = running();
    for _ in 0..5 {
        ensemble.write(10);
    }
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::All));
    }
    for id in MEMBERS {
        ensemble.start(id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    let old = log_of(&ensemble, 1);
    ensemble.write(10);
    assert_ne!(log_of(&ensemble, 1), old);
    ensemble.members[&1].disk.lose(&old);
    // The next file begins with a snapshot, and the power fails before that is finished.
    ensemble.snapshot(1, false);
    ensemble.write(10);
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_snapshot(&ensemble, 1));
    ensemble.stop(1, Some(Keep::All));
    ensemble.start(1);
    assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
}

/// The member's log was not flushed up to there when the power failed, and the next epoch leaves no
/// gap in the zxids.
#[test]
fn a_snapshot_that_alone_held_the_end_of_an_epoch_is_missed() {
    let mut ensemble = running();
    ensemble.write(10);
    let running = ensemble.members.get_mut(&1).unwrap().running.as_mut();
    running.unwrap().log_hangs = true;
    for _ in 0..3 {
        ensemble.write(10);
    }
    ensemble.snapshot(1, false);
    for id in MEMBERS {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    for id in MEMBERS {
        ensemble.start(id);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
    ensemble.write(10);
    ensemble.stop(1, None);
    let disk = &ensemble.members[&1].disk;
    disk.lose(&newest_snapshot(&ensemble, 1));
    ensemble.start(1);
    assert_eq!(ensemble.members[&1].history_state, Some(HistoryState::Lost));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
}

/// All members are writing the same records, and any sectors of them may be on disk. Nobody has
/// lost anything.
#[test]
fn a_power_failure_of_all_members_takes_no_votes() {
    for seed in 0..200 {
        let mut ensemble = running();
        ensemble.write(10);
        for id in MEMBERS {
            let running = ensemble.members.get_mut(&id).unwrap().running.as_mut();
            running.unwrap().log_hangs = true;
        }
        for _ in 0..6 {
            ensemble.write(600);
        }
        for id in MEMBERS {
            let member = ensemble.members.get_mut(&id).unwrap();
            let until = member.disk.operations() + seed % 5;
            let disk = &member.disk;
            disk.set_faults(|faults| faults.power_until = Some(until));
            drop(member.running.as_mut().unwrap().log.flush());
            ensemble.stop(id, Some(Keep::Some(3 * seed + id as u64)));
        }
        for id in MEMBERS {
            ensemble.start(id);
            let history_state = ensemble.members[&id].history_state;
            assert_eq!(
                history_state,
                Some(HistoryState::Whole),
                "{id}, seed {seed}"
            );
        }
        assert!(ensemble.run(60_000, Ensemble::is_settled));
        for id in MEMBERS {
            assert_eq!(ensemble.missing(id), Vec::<&String>::new());
        }
    }
}

#[test]
fn an_older_snapshot_under_the_name_of_a_newer_one_is_passed_over() {
    let mut ensemble = running();
    let newest = |ensemble: &Ensemble| newest_snapshot(ensemble, 1);
    let mut older = Vec::new();
    for _ in 0..2 {
        older = ensemble.members[&1]
            .disk
            .content(&newest(&ensemble))
            .unwrap();
        ensemble.write(10);
        ensemble.snapshot(1, false);
    }
    ensemble.stop(1, None);
    let disk = &ensemble.members[&1].disk;
    disk.rot(&newest(&ensemble), |bytes| bytes.clone_from(&older));
    ensemble.start(1);
    assert_eq!(
        ensemble.members[&1].history_state,
        Some(HistoryState::Whole)
    );
    assert_eq!(ensemble.missing(1), Vec::<&String>::new());
}

/// Servers 1, 2 and 3 write `first` times. Then server 3 is down, and servers 1 and 2 are emptied
/// on purpose. They begin a second history in the same epoch, with the same zxids, and write
/// `second` times.
fn begun_twice(first: usize, second: usize) -> Ensemble {
    let mut ensemble = running();
    (0..first).for_each(|_| ensemble.write(10));
    ensemble.stop(3, None);
    for id in [1, 2] {
        ensemble.stop(id, None);
        ensemble.members[&id].disk.wipe();
        ensemble.declare_new(id);
    }
    ensemble.start(1);
    ensemble.start(2);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    (0..second).for_each(|_| ensemble.write(20));
    ensemble
}

#[test]
fn a_member_with_the_history_before_the_last_beginning_gets_the_new_one_as_a_whole() {
    // The old history ends within the new one, or goes on after it. In the last case, server 3 no
    // longer has the transaction in memory to which it should truncate its log.
    for (first, second) in [(1, 1), (3, 3), (3, 5), (3, 100), (5, 3), (50, 3)] {
        let mut ensemble = begun_twice(first, second);
        ensemble.start(3);
        assert!(
            ensemble.run(60_000, Ensemble::is_settled),
            "server 3 serves a mixture after {first} and {second} writes"
        );
        let new = ensemble.acknowledged.len() - second;
        let missing = ensemble.missing(3);
        assert!(
            ensemble.acknowledged[new..]
                .iter()
                .all(|path| !missing.contains(&path))
        );
    }
}

/// As before, but servers 1 and 2 were started again, and their snapshots end where the new history
/// does.
#[test]
fn a_member_with_the_history_before_the_last_beginning_is_known_after_a_restart() {
    for (first, second) in [(3, 3), (5, 3), (50, 3)] {
        for writes in 0..2 {
            let mut ensemble = begun_twice(first, second);
            for id in [1, 2] {
                ensemble.snapshot(id, false);
                ensemble.stop(id, None);
            }
            ensemble.start(1);
            ensemble.start(2);
            assert!(ensemble.run(60_000, Ensemble::is_settled));
            (0..writes).for_each(|_| ensemble.write(20));
            ensemble.start(3);
            assert!(
                ensemble.run(60_000, Ensemble::is_settled),
                "server 3 serves a mixture after {first} and {second} writes"
            );
        }
    }
}

/// As before, but the leader got the new history as a snapshot, so it has no transaction to
/// compare.
#[test]
fn a_leader_that_cannot_compare_histories_sends_its_own_as_a_whole() {
    let mut ensemble = begun_twice(5, 3);
    ensemble.snapshot(1, false);
    for id in [1, 2] {
        ensemble.stop(id, None);
    }
    ensemble.members[&2].disk.wipe();
    ensemble.declare_new(2);
    ensemble.start(1);
    ensemble.start(2);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.stop(1, None);
    ensemble.start(1);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    assert_eq!(ensemble.leader(), Some(2));
    ensemble.start(3);
    assert!(ensemble.run(60_000, Ensemble::is_settled), "a mixture");
}

/// Votes cannot tell the two histories apart: the longer one wins, or that of server 3 if both are
/// equally long. So the new history can be lost, but they are never mixed.
#[test]
fn two_histories_that_compete_in_an_election_are_not_mixed() {
    for (first, second, winner) in [(3, 3, 10), (5, 3, 10), (50, 3, 10), (3, 5, 20)] {
        let mut ensemble = begun_twice(first, second);
        for id in [1, 2] {
            ensemble.stop(id, None);
        }
        for id in MEMBERS {
            ensemble.start(id);
        }
        assert!(
            ensemble.run(60_000, Ensemble::is_settled),
            "a mixture after {first} and {second} writes"
        );
        let tree = ensemble.running(1).unwrap().replica.tree();
        let nodes = ensemble
            .acknowledged
            .iter()
            .filter_map(|path| tree.get(path));
        let sizes: Vec<usize> = nodes.map(|node| node.data().unwrap().len()).collect();
        assert!(sizes.iter().all(|size| *size == winner), "{sizes:?}");
    }
}

fn newest_snapshot(ensemble: &Ensemble, id: i64) -> PathBuf {
    let paths = ensemble.members[&id].disk.paths();
    let is_snapshot = |path: &&PathBuf| path.to_string_lossy().contains("/snapshot.");
    paths.iter().rfind(is_snapshot).unwrap().clone()
}

fn log_of(ensemble: &Ensemble, id: i64) -> PathBuf {
    newest_log(&ensemble.members[&id].disk)
}

/// Path of the newest log file.
pub(crate) fn newest_log(disk: &SimDisk) -> PathBuf {
    let paths = disk.paths();
    let is_log = |path: &&PathBuf| path.to_string_lossy().contains("/log.");
    paths.iter().rfind(is_log).unwrap().clone()
}

#[test]
fn the_note_of_a_member_without_a_vote_is_there_for_a_person_to_read() {
    let mut ensemble = started(&[1]);
    ensemble.run(1_000, |_| false);
    let note = std::path::Path::new(DATA)
        .join("version-2")
        .join(not_voting::FILE);
    let text = ensemble.members[&1].disk.content(&note).unwrap();
    assert!(String::from_utf8(text).unwrap().starts_with("empty\n"));
}
