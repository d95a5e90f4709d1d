//! The situations in which many stories begin, and their usual end.

use std::path::PathBuf;

use node::storage::simulated::SimDisk;
use node_core::peer::history_state::HistoryState;

use crate::damage::ensemble::{Ensemble, MEMBERS};
use crate::damage::mounts::{has_all, stopped};
use crate::damage::stories::newest_log;

pub(crate) fn start(ensemble: &mut Ensemble, members: &[i64]) {
    members.iter().for_each(|id| ensemble.start(*id));
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    for id in members {
        let failed = &ensemble.members[id].failed;
        assert!(failed.is_none(), "{id} has ended: {failed:?}");
    }
    assert!(is_settled);
}

/// Members 1 and 3 run, and have acknowledged writes that member 2 lacks.
pub(crate) fn without_member_2() -> Ensemble {
    let mut ensemble = stopped();
    start(&mut ensemble, &[1, 3]);
    (0..10).for_each(|_| ensemble.write(300));
    ensemble
}

/// Gives members 1 and 2 the time to elect a leader before member 3 returns.
pub(crate) fn nothing_is_lost_if_member_3_is_late(ensemble: &mut Ensemble) {
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    ensemble.run(10_000, Ensemble::is_settled);
    start(ensemble, &[3]);
    has_all(ensemble);
}

/// Members 1 and 3 have written in two epochs without member 2. Returns the disk of member 1, and
/// its log file of the first one.
pub(crate) fn two_epochs_without_member_2() -> (Ensemble, SimDisk, PathBuf) {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    let old = newest_log(&disk);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    start(&mut ensemble, &[1, 3]);
    ensemble.write(10);
    (ensemble, disk, old)
}

/// All files of member 1 were removed while it ran without member 2. After another election, all
/// have stopped.
pub(crate) fn emptied_while_running() -> Ensemble {
    let mut ensemble = without_member_2();
    let disk = ensemble.members[&1].disk.clone();
    disk.paths().iter().for_each(|path| disk.lose(path));
    ensemble.stop(3, None);
    start(&mut ensemble, &[3]);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble
}

/// Each member has run by itself on an empty disk, and has waited for the others.
pub(crate) fn begun_alone() -> Ensemble {
    let mut ensemble = Ensemble::new();
    for id in MEMBERS {
        ensemble.start(id);
        ensemble.run(1_000, |_| false);
        assert_eq!(
            ensemble.members[&id].history_state,
            Some(HistoryState::Empty)
        );
        ensemble.stop(id, None);
    }
    ensemble
}

pub(crate) fn start_whole(ensemble: &mut Ensemble, id: i64) {
    ensemble.start(id);
    let member = &ensemble.members[&id];
    assert_eq!(
        member.history_state,
        Some(HistoryState::Whole),
        "{:?}",
        member.failed
    );
}
