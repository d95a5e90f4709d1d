//! A write that was never committed, in the log of a member whose place Apache's server takes.

use node::storage::simulated::Keep;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::SessionId;

use crate::apache::begin_epoch;
use crate::coincidences::start;
use crate::ensemble::{Ensemble, MEMBERS};
use crate::mounts::{copy, has_all, mount, stopped};
use crate::stories::newest_log;

/// Member 3 leads, logs the first write of its epoch, and crashes. The others begin a new epoch without that write.
fn with_a_write_that_only_member_3_has() -> Ensemble {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    let path = ensemble.acknowledged[0].clone();
    let member = ensemble.members.get_mut(&3).unwrap();
    let leader = member.running.as_mut().unwrap();
    let zxid = leader.peer.next_zxid().unwrap();
    let entry = TxnEntry::new(SessionId(1), 1, zxid, 0, Txn::Delete { path });
    leader.log.append(zxid, &entry.encode());
    leader.log.flush().unwrap();
    ensemble.stop(3, Some(Keep::All));
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble
}

/// Apache's server keeps its log when it gets a snapshot. A start replays whatever follows the name of that snapshot.
#[test]
fn a_snapshot_for_apache_hides_a_write_that_was_never_committed() {
    let mut ensemble = with_a_write_that_only_member_3_has();
    let disk = ensemble.members[&3].disk.clone();
    let kept = disk.duplicate();
    ensemble.of_apache = Some(3);
    ensemble.start(3);
    assert!(ensemble.run(60_000, |e| e.running(3).unwrap().peer.is_serving()));
    ensemble.write(10);
    let epoch = ensemble.running(3).unwrap().peer.current_epoch();
    ensemble.stop(3, None);
    let log = newest_log(&disk);
    copy(&kept, &disk, |path| {
        path == log || path.to_string_lossy().contains("/snapshot.")
    });
    // Apache's files record no flushes.
    assert!(kept.rot(&log, |bytes| bytes[8..16].fill(0)));
    mount(&disk, "/", &kept);
    begin_epoch(&ensemble, 3, epoch.0);
    ensemble.of_apache = None;
    ensemble.start(3);
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    has_all(&ensemble);
    assert!(is_settled);
}
