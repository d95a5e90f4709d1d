//! A check foretells the start, and changes nothing.

use std::sync::Arc;

use node::storage::StorageError;
use node::storage::files::FileSystem;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::TxnLog;

use crate::damage::alone::write_alone;
use crate::damage::apache::begin_epoch;
use crate::damage::ensemble::{DATA, DATA_LOG, LOG, options};
use crate::damage::mounts::{mount, stopped};

fn start(disk: &SimDisk, options: &StoreOptions) -> Result<Opened, StorageError> {
    let opened = store::open(&(Arc::new(disk.clone()) as Arc<dyn FileSystem>), options)?;
    TxnLog::open(opened.dirs.log_dir(), LOG)?.with_marks(opened.marks.clone())?;
    Ok(opened)
}

/// Compares a check with the start of a copy, with and without other voters.
pub(crate) fn check_agrees_with_start(disk: &SimDisk) {
    let outcome = |opened: Result<Opened, StorageError>| {
        let opened = opened.map_err(|error| error.to_string())?;
        let names = [opened.dirs.snap_dir(), opened.dirs.log_dir()].map(|dir| dir.names().unwrap());
        let data = (opened.replica.last_zxid(), opened.replica.tree().digest());
        Ok::<_, String>((opened.history_state, opened.marks.known(), data, names))
    };
    for options in [true, false].map(options) {
        let before = disk.operations();
        let checked = store::check(Arc::new(disk.clone()), &options, |_| {});
        assert_eq!(disk.operations(), before, "the check has written");
        assert_eq!(
            outcome(checked),
            outcome(start(&disk.duplicate(), &options))
        );
    }
}

fn check_agrees_whenever_the_power_fails(whole: &SimDisk) {
    let has_finished = (0..300).any(|operations| {
        let disk = whole.duplicate();
        disk.set_faults(|faults| faults.power_until = Some(operations));
        drop(start(&disk, &options(true)));
        disk.crash(Keep::Some(operations));
        check_agrees_with_start(&disk);
        disk.operations() < operations
    });
    assert!(has_finished);
}

#[test]
fn a_check_foretells_the_start_while_a_disk_is_missing_and_when_it_is_back() {
    let whole = stopped().members[&1].disk.clone();
    for dir in [DATA, DATA_LOG] {
        let disk = whole.duplicate();
        mount(&disk, dir, &SimDisk::new());
        check_agrees_whenever_the_power_fails(&disk);
        start(&disk, &options(true)).unwrap();
        mount(&disk, dir, &whole);
        check_agrees_whenever_the_power_fails(&disk);
    }
}

#[test]
fn a_check_foretells_a_takeover_a_refusal_an_installation_and_a_first_start() {
    let ensemble = stopped();
    begin_epoch(&ensemble, 1, 7);
    write_alone(&ensemble.members[&2].disk);
    let mut opened = start(&ensemble.members[&3].disk, &options(true)).unwrap();
    store::save_to_install(&opened.dirs, &mut opened.replica).unwrap();
    opened
        .marks
        .begin_install(opened.replica.last_zxid())
        .unwrap();
    for member in ensemble.members.values() {
        check_agrees_whenever_the_power_fails(&member.disk);
    }
    check_agrees_whenever_the_power_fails(&SimDisk::new());
}
