//! An administrator's slips with disks, on whole servers. The simulator mixes them with all faults.

use std::path::PathBuf;

use node::storage::files::FileSystem;
use node::storage::simulated::SimDisk;
use zoo::answers::Srvr;

use crate::ensemble::{Ensemble, wait};
use crate::requests::owner;

/// Three servers with a node `/a`, and their ensemble's id.
fn with_identity() -> (Ensemble, u64) {
    let ensemble = Ensemble::start(3);
    assert_eq!(ensemble.client(1).create("/a").unwrap(), 0);
    let id_of = |id| Srvr(&ensemble.ask(id, "srvr")).ensemble();
    wait("the id is settled", || {
        (1..=3).all(|id| id_of(id).is_some())
    });
    let id = id_of(1).unwrap();
    (ensemble, id)
}

fn file(disk: &SimDisk, name: &str) -> PathBuf {
    let mut paths = disk.paths().into_iter();
    paths.find(|path| path.ends_with(name)).unwrap()
}

/// Stops a server, and makes its files look like a copy.
fn stop_and_copy(ensemble: &mut Ensemble, id: usize) {
    ensemble.stop(id);
    let disk = ensemble.disk(id);
    let marks = file(disk, "zookeeper-node.marks");
    disk.set_birth(&marks, !disk.birth(&marks).unwrap());
}

#[test]
fn a_member_runs_alone_only_after_the_step_that_its_error_names() {
    let (mut ensemble, _) = with_identity();
    (1..=3).for_each(|id| ensemble.stop(id));
    ensemble.list(1, &[], "0");
    let note = file(ensemble.disk(1), "zookeeper-node.identity");
    let error = ensemble.refusal(1);
    assert!(
        error.ends_with(&format!("rm {}", note.display())),
        "{error}"
    );
    ensemble.disk(1).lose(&note);
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert!(ensemble.client(1).exists("/a").unwrap());
}

#[test]
fn a_server_does_not_start_on_the_disk_of_another_ensemble_than_its_own() {
    let (mut ensemble, id) = with_identity();
    ensemble.stop(1);
    ensemble.configure(1, &format!("history.ensemble={:#x}\n", id ^ 2));
    let before = ensemble.disk(1).paths();
    let error = ensemble.refusal(1);
    assert!(error.contains(&format!("ensemble {id:#x}")), "{error}");
    assert_eq!(ensemble.disk(1).paths(), before);
}

#[test]
fn copies_of_all_voters_keep_the_data_and_end_the_sessions() {
    let (mut ensemble, _) = with_identity();
    let session = ensemble.client_for(1, 40_000).session;
    ensemble.client_for(1, 2_000);
    for id in 1..=3 {
        stop_and_copy(&mut ensemble, id);
    }
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    // It cannot be resumed, though its timeout is far from over.
    let resumed = ensemble.client_of(1, session.clone()).unwrap();
    assert_ne!(resumed.session.id, session.id);
    let sessions = || ensemble.count(1, "global_sessions");
    wait("only the writer's long session is left", || sessions() == 1);
    assert!(ensemble.client(2).exists("/a").unwrap());
}

#[test]
fn a_session_that_a_copy_has_found_returns_to_no_later_leader() {
    let (mut ensemble, _) = with_identity();
    let session = owner(&ensemble, 0, 1).session;
    for id in 1..=3 {
        stop_and_copy(&mut ensemble, id);
    }
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    assert_eq!(ensemble.client(1).create("/b").unwrap(), 0);
    let copy = ensemble.leader().unwrap();
    ensemble.stop(copy);
    wait("another server leads", || ensemble.leader().is_some());
    let next = ensemble.leader().unwrap();
    let locks = || ensemble.count(next, "ephemerals_count");
    assert_eq!(locks(), 1, "its client may still trust the lock");
    let resumed = ensemble.client_of(next, session.clone()).unwrap();
    assert_ne!(resumed.session.id, session.id);
    wait("the lock is free", || locks() == 0);
}

#[test]
fn a_copy_that_was_granted_its_seat_keeps_it_when_a_second_copy_comes() {
    let (mut ensemble, _) = with_identity();
    let leader = ensemble.leader().unwrap();
    for id in (1..=3).filter(|id| *id != leader) {
        stop_and_copy(&mut ensemble, id);
        ensemble.run(id);
        ensemble.wait_until_serving(id);
    }
    for id in 1..=3 {
        ensemble.wait_until_serving(id);
        assert!(ensemble.client(id).exists("/a").unwrap());
    }
}

#[test]
fn a_voter_with_data_and_no_id_sets_its_files_aside() {
    let (mut ensemble, _) = with_identity();
    ensemble.stop(1);
    let disk = ensemble.disk(1);
    disk.lose(&file(disk, "zookeeper-node.identity"));
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert!(ensemble.client(1).exists("/a").unwrap());
    let paths = ensemble.disk(1).paths();
    let is_kept = |path: &PathBuf| path.to_string_lossy().contains("abandoned.");
    assert!(paths.iter().any(is_kept), "{paths:?}");
}

#[test]
fn a_voter_says_how_far_its_history_should_reach() {
    let (mut ensemble, _) = with_identity();
    for id in 1..=3 {
        ensemble.stop(id);
        ensemble.configure(id, "history.atLeast=0x900000001\n");
    }
    (1..=3).for_each(|id| ensemble.run(id));
    wait("it is there", || !ensemble.ask(1, "srvr").is_empty());
    let line = format!("zookeeper_node_short_of_zxid {}", 0x9_0000_0001_u64);
    wait("it says so", || ensemble.metrics(1).contains(&line));
    assert_eq!(ensemble.leader(), None);
}
