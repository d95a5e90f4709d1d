//! A whole server's choice of the time for a snapshot.

use node_core::proto::txn::{Txn, TxnEntry};
use node_core::server::{DiskReport, Output, Server, SnapshotSettings, Step};
use node_core::zxid::SessionId;

use crate::setups::CLOCK;
use crate::unrecorded_moves::{Follower, Make};

#[test]
fn a_follower_without_ticks_compares_its_log_with_the_tree_as_it_has_grown() {
    let settings = SnapshotSettings {
        transactions: 10,
        bytes: None,
    };
    for (growth, is_due) in [(0, true), (1_000_000, false)] {
        let follower = Follower::of(Make::Ours);
        let mut replica = follower.replica;
        let mut server = Server::new(follower.member, true, settings);
        server.take_snapshots_by_size(&replica);
        server.count_replayed_log(100, 100_000);
        let set = Txn::SetData {
            path: "/".into(),
            data: Some(vec![0; growth].into()),
            version: 1,
        };
        let (zxid, mut out) = (replica.last_zxid(), Output::default());
        let entry = TxnEntry::new(SessionId(1), 1, zxid, 0, set);
        replica.apply(&entry.header, &entry.txn);
        server.step(CLOCK, DiskReport::Flushed(zxid).into(), &replica, &mut out);
        server.end_batch(CLOCK, usize::MAX, &mut out);
        let takes_one = out.steps.iter().any(|it| matches!(it, Step::TakeSnapshot));
        assert_eq!(takes_one, is_due, "{growth} bytes more");
    }
}
