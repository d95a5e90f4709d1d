//! Members whose disk is lost, and on whose new disk a server has run before they return to their
//! ensemble.

use std::path::Path;

use node::storage::files::{FileSystem, Open};
use node::storage::simulated::{Keep, SimDisk};
use node_core::peer::history_state::HistoryState;
use node_core::zxid::Zxid;

use crate::damage::alone;
use crate::damage::ensemble::{DATA, Ensemble, MEMBERS};
use crate::damage::mounts::{copy, has_all, stopped};
use crate::damage::setups::{
    emptied_while_running, nothing_is_lost_if_member_3_is_late, start, without_member_2,
};

/// Members 1 and 3 have acknowledged writes that member 2 lacks. All are stopped, and member 1 has
/// got this disk.
fn replaced_by(disk: SimDisk) -> Ensemble {
    let mut ensemble = without_member_2();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble.members.get_mut(&1).unwrap().disk = disk;
    ensemble
}

/// An empty disk after a start of Apache's server, which saves an empty tree at once.
fn unused_by_apache(epochs: &[(&str, &str)]) -> SimDisk {
    let (disk, ours) = (SimDisk::new(), SimDisk::new());
    drop(alone::open(&ours, true).unwrap());
    copy(&disk, &ours, |path| path.ends_with("snapshot.0"));
    for (name, epoch) in epochs {
        let path = Path::new(DATA).join("version-2").join(name);
        let file = disk.open_write(&path, Open::New).unwrap();
        file.write_at(epoch.as_bytes(), 0).unwrap();
    }
    disk.crash(Keep::All);
    disk
}

/// It ran standalone, as a package starts it; or as a member that found no leader, or got nothing
/// from one.
#[test]
fn the_empty_snapshot_of_an_apache_server_is_no_history() {
    let of_member = |promised| [("acceptedEpoch", promised), ("currentEpoch", "0")];
    for epochs in [&[][..], &of_member("0"), &of_member("1")] {
        nothing_is_lost_if_member_3_is_late(&mut replaced_by(unused_by_apache(epochs)));
    }
}

#[test]
fn the_empty_snapshot_of_an_apache_server_is_no_history_whenever_the_power_fails() {
    let has_finished = (0..300).any(|operations| {
        let disk = unused_by_apache(&[]);
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_done = alone::open(&disk, false).is_ok();
        disk.crash(Keep::Some(operations));
        let history_state = alone::open(&disk, false).unwrap().history_state;
        assert_ne!(history_state, HistoryState::Whole, "after {operations}");
        is_done
    });
    assert!(has_finished);
}

#[test]
fn a_snapshot_with_nodes_is_kept_under_the_name_of_the_empty_one() {
    let mut ensemble = without_member_2();
    ensemble.snapshot(1, false);
    let zxid = ensemble.running(1).unwrap().replica.last_zxid();
    let [full, empty] =
        [zxid.0, 0].map(|zxid| Path::new(DATA).join(format!("version-2/snapshot.{zxid:x}")));
    let content = ensemble.members[&1].disk.content(&full).unwrap();
    let disk = unused_by_apache(&[]);
    assert!(disk.rot(&empty, |bytes| bytes.clone_from(&content)));
    drop(alone::open(&disk, false).unwrap());
    assert_eq!(disk.content(&empty), Some(content));
}

#[test]
fn a_promise_does_not_make_a_standalone_server_a_member() {
    nothing_is_lost_after_a_promise(replaced_by(alone::used()));
}

/// Members 2 and 3 elect 3, and member 1 promises to follow it. The power fails before anyone has
/// got its history.
fn nothing_is_lost_after_a_promise(mut ensemble: Ensemble) {
    [2, 3].into_iter().for_each(|id| ensemble.start(id));
    let slow = ensemble.members.get_mut(&2).unwrap().running.as_mut();
    slow.unwrap().log_hangs = true;
    ensemble.run(300, |_| false);
    ensemble.start(1);
    let disk = ensemble.members[&1].disk.clone();
    let until = disk.operations() + 3;
    disk.set_faults(|faults| faults.power_until = Some(until));
    assert!(ensemble.run(1_000, |e| e.running(1).is_none()));
    for id in [1, 2, 3] {
        ensemble.stop(id, Some(Keep::Nothing));
    }
    let epochs = alone::open(&disk.duplicate(), false).unwrap().epochs;
    assert!(epochs.epochs().accepted > epochs.epochs().current);
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}

/// Member 3 has the data of a standalone server, and member 1 is declared new. None has been
/// started yet.
fn about_to_begin_with_standalone_data() -> Ensemble {
    let ensemble = Ensemble::new();
    (0..6).for_each(|_| alone::write_alone(&ensemble.members[&3].disk));
    ensemble.declare_new(1);
    ensemble
}

/// Member 2 has only the data with which the ensemble began. Its zxids are those of any standalone
/// server.
#[test]
fn a_promise_does_not_make_another_standalone_server_a_founder() {
    let mut ensemble = about_to_begin_with_standalone_data();
    start(&mut ensemble, &MEMBERS);
    ensemble.stop(2, None);
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble.members.get_mut(&1).unwrap().disk = alone::used();
    nothing_is_lost_after_a_promise(ensemble);
}

#[test]
fn a_standalone_server_becomes_an_ensemble_whenever_the_power_fails() {
    let has_finished = (0..300).any(|operations| {
        let mut ensemble = about_to_begin_with_standalone_data();
        MEMBERS.into_iter().for_each(|id| ensemble.start(id));
        let disk = ensemble.members[&1].disk.clone();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        ensemble.run(5_000, |e| e.running(1).is_none() || e.is_settled());
        let is_done = ensemble.running(1).is_some();
        for id in MEMBERS {
            ensemble.stop(id, Some(Keep::Some(operations)));
        }
        start(&mut ensemble, &MEMBERS);
        assert_eq!(ensemble.running(1).unwrap().replica.last_zxid(), Zxid(6));
        is_done
    });
    assert!(has_finished);
}

/// Member 3 leads and is suspended. The others go on without it. When it wakes, it reaches only the
/// new member 1.
#[test]
fn a_standalone_server_gives_a_deposed_leader_no_quorum() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    assert_eq!(ensemble.leader(), Some(3));
    let suspended = ensemble.members.get_mut(&3).unwrap().running.take();
    ensemble.stop(3, None);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    [1, 2].into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble.members.get_mut(&1).unwrap().disk = alone::used();
    ensemble.members.get_mut(&3).unwrap().running = suspended;
    ensemble.start(1);
    if ensemble.run(10_000, Ensemble::is_settled) {
        ensemble.write(10);
    }
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &MEMBERS);
    has_all(&ensemble);
}

/// The files are removed while member 1 runs, and its next election writes the epochs again. Then a
/// package starts Apache's server.
#[test]
fn a_new_history_of_apache_does_not_count_with_our_epochs() {
    for writes in [0, 3] {
        let mut ensemble = emptied_while_running();
        let disk = ensemble.members[&1].disk.clone();
        copy(&disk, &unused_by_apache(&[]), |_| true);
        alone::write_as_apache(&disk, Zxid::ZERO, writes);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}
