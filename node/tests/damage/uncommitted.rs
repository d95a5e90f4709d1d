//! A write that was never committed, in the log of a member whose place Apache's server takes.

use node::storage::simulated::{Keep, SimDisk};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::SessionId;

use crate::damage::apache::begin_epoch;
use crate::damage::ensemble::{Ensemble, MEMBERS};
use crate::damage::mounts::{copy, has_all, mount, stopped};
use crate::damage::setups::start;
use crate::damage::stories::newest_log;

/// Member 3 leads, logs the first write of its epoch, and crashes before it has sent it.
fn crash_after_logging(ensemble: &mut Ensemble, txn: Txn) {
    let member = ensemble.members.get_mut(&3).unwrap();
    let leader = member.running.as_mut().unwrap();
    let zxid = leader.peer.next_zxid().unwrap();
    let entry = TxnEntry::new(SessionId(1), 1, zxid, 0, txn);
    leader.log.append(zxid, &entry.encode());
    leader.log.flush().unwrap();
    ensemble.stop(3, Some(Keep::All));
}

/// Starts member 3 as one of Apache's servers. Returns the files that it had before.
fn start_as_apache(ensemble: &mut Ensemble) -> SimDisk {
    let kept = ensemble.members[&3].disk.duplicate();
    ensemble.of_apache = Some(3);
    ensemble.start(3);
    kept
}

#[test]
fn a_snapshot_for_apache_hides_a_write_that_was_never_committed() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    let path = ensemble.acknowledged[0].clone();
    crash_after_logging(&mut ensemble, Txn::Delete { path });
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    let kept = start_as_apache(&mut ensemble);
    nothing_is_replayed_after_apache(ensemble, &kept);
}

/// Member 1 has not applied the end of its history when it leads. Apache's server calls while
/// member 2 flushes that end.
#[test]
fn a_leader_that_is_not_established_leaves_apache_no_write_that_was_never_committed() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    crash_after_logging(&mut ensemble, Txn::Error { code: 0 });
    ensemble.stop(1, Some(Keep::All));
    ensemble.stop(2, Some(Keep::All));
    ensemble.loses_up_to_date = true;
    [1, 3].into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(60_000, |e| e.leader() == Some(3)));
    let path = ensemble.acknowledged[0].clone();
    crash_after_logging(&mut ensemble, Txn::Delete { path });
    ensemble.loses_up_to_date = false;
    let hang = |ensemble: &mut Ensemble, hangs| {
        let member = ensemble.members.get_mut(&2).unwrap();
        member.running.as_mut().unwrap().log_hangs = hangs;
    };
    let epoch = |e: &Ensemble| e.running(1).unwrap().peer.current_epoch();
    let old = epoch(&ensemble);
    ensemble.start(2);
    hang(&mut ensemble, true);
    assert!(ensemble.run(60_000, |e| epoch(e) > old));
    let kept = start_as_apache(&mut ensemble);
    ensemble.run(20, |_| false);
    hang(&mut ensemble, false);
    nothing_is_replayed_after_apache(ensemble, &kept);
}

/// Apache's server has `kept` its log when it got a snapshot. A start replays whatever follows the
/// name of that snapshot.
fn nothing_is_replayed_after_apache(mut ensemble: Ensemble, kept: &SimDisk) {
    let disk = ensemble.members[&3].disk.clone();
    assert!(ensemble.run(60_000, |e| e.running(3).unwrap().peer.is_serving()));
    ensemble.write(10);
    let epoch = ensemble.running(3).unwrap().peer.current_epoch();
    ensemble.stop(3, None);
    let log = newest_log(&disk);
    copy(kept, &disk, |path| {
        path == log || path.to_string_lossy().contains("/snapshot.")
    });
    // Apache's files record no flushes.
    assert!(kept.rot(&log, |bytes| bytes[8..16].fill(0)));
    mount(&disk, "/", kept);
    begin_epoch(&ensemble, 3, epoch.0);
    ensemble.of_apache = None;
    ensemble.start(3);
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    has_all(&ensemble);
    assert!(is_settled);
}
