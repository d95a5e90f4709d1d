//! Observers whose disks are healthy, and ahead of what the voters have.

use std::sync::Arc;

use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store;
use node_core::peer::history_state::HistoryState;
use node_core::zxid::Epoch;

use crate::damage::ensemble::{DATA_LOG, Ensemble, MEMBERS, options};
use crate::damage::mounts::{live, mount};
use crate::damage::peers::OBSERVER;
use crate::damage::setups::start;

const ALL: [i64; 4] = [1, 2, 3, OBSERVER];

/// The voters are restored from backups of epoch 1, and begin epoch 2. The observer has followed
/// epoch 4.
#[test]
fn an_observer_follows_voters_that_have_begun_again_in_an_earlier_epoch() {
    let mut ensemble = Ensemble::on(ALL.map(|id| (id, SimDisk::new())).into(), Vec::new());
    let run_once = |ensemble: &mut Ensemble| {
        start(ensemble, &ALL);
        ensemble.write(10);
        ALL.into_iter().for_each(|id| ensemble.stop(id, None));
    };
    run_once(&mut ensemble);
    let backups = MEMBERS.map(|id| (id, ensemble.members[&id].disk.duplicate()));
    (0..3).for_each(|_| run_once(&mut ensemble));
    for (id, backup) in &backups {
        mount(&ensemble.members[id].disk, "/", backup);
    }
    ensemble.acknowledged.truncate(1);
    start(&mut ensemble, &MEMBERS);
    for _ in 0..3 {
        ensemble.write(10);
        ensemble.start(OBSERVER);
        ensemble.run(60_000, Ensemble::is_settled);
        ensemble.stop(OBSERVER, Some(Keep::Nothing));
        assert_eq!(
            ensemble.members[&OBSERVER].history_state,
            Some(HistoryState::Whole)
        );
    }
    start(&mut ensemble, &[OBSERVER]);
    assert_eq!(ensemble.missing(OBSERVER), Vec::<&String>::new());
}

#[test]
fn a_return_to_an_earlier_epoch_is_no_damage_whenever_the_power_fails() {
    let whole = SimDisk::new();
    (0..4).for_each(|_| live(&whole, DATA_LOG, false));
    let has_finished = (0..100).any(|operations| {
        let disk = whole.duplicate();
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let mut opened = store::open(&files, &options(true)).unwrap();
        let until = disk.operations() + operations;
        disk.set_faults(|faults| faults.power_until = Some(until));
        let is_saved = opened.epochs.save_current(Epoch(2)).is_ok();
        drop(opened);
        disk.crash(Keep::Nothing);
        let opened = store::open(&files, &options(true)).unwrap();
        assert_eq!(
            opened.history_state,
            HistoryState::Whole,
            "after {operations}"
        );
        assert!(!is_saved || opened.epochs.epochs().current == Epoch(2));
        is_saved
    });
    assert!(has_finished);
}
