//! A slow write names the stage that held it up.

use std::time::Duration;

use zoo::answers::{SlowWrite, Srvr};

use crate::ensemble::Ensemble;
use crate::requests::create;

const STALL_MS: u32 = 800;

/// Writes through server `id` while some disks hang for a moment.
pub(crate) fn stalled_write(ensemble: &Ensemble, id: usize, disks: &[usize]) {
    let mut client = ensemble.client(id);
    let hang = |hangs| {
        for disk in disks {
            ensemble.disk(*disk).set_faults(|it| it.hangs = hangs);
        }
    };
    hang(true);
    client.send(&create(format!("/{id}"), None)).unwrap();
    assert!(client.hears_nothing_for(Duration::from_millis(STALL_MS.into())));
    hang(false);
    assert_eq!(client.answer().unwrap(), 0);
    // The report follows the answer, and comes before the next one.
    assert_eq!(client.create(&format!("/{id}/next")).unwrap(), 0);
}

fn reported(ensemble: &Ensemble, id: usize) -> Option<SlowWrite> {
    Srvr(&ensemble.ask(id, "srvr")).slow_write()
}

#[test]
fn a_server_tells_its_own_slow_disk_from_those_of_the_others() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    stalled_write(&ensemble, leader, &followers);
    let write = reported(&ensemble, leader).unwrap();
    assert!(write.quorum_ms > STALL_MS / 2, "{write:?}");
    stalled_write(&ensemble, followers[0], &followers);
    let write = reported(&ensemble, followers[0]).unwrap();
    assert!(write.flush_ms > STALL_MS / 2, "{write:?}");
    assert_eq!(reported(&ensemble, followers[1]), None);
}

#[test]
fn a_write_below_the_threshold_is_not_counted() {
    let ensemble = Ensemble::start_with(1, "slowWriteThresholdMs=60000\n");
    stalled_write(&ensemble, 1, &[1]);
    assert!(ensemble.ask(1, "mntr").contains("zk_slow_writes\t0\n"));
}
