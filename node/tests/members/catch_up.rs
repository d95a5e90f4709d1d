//! The DIFF or the snapshot for a learner that was away.

use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble};
use crate::readings::metric;

fn set_often(client: &mut Client, times: usize) {
    let set = Request::SetData {
        path: "/0".into(),
        data: None,
        version: -1,
    };
    client.send_often(&set, times).unwrap();
    (0..times).for_each(|_| assert_eq!(client.answer().unwrap(), 0));
}

#[test]
fn a_learner_gets_the_log_even_if_the_tree_is_smaller_and_so_keeps_its_history() {
    catches_up("", &[(600, 1.0, 0.0)]);
}

#[test]
fn with_a_factor_a_learner_gets_the_log_unless_a_snapshot_is_cheaper() {
    let factor = "snapshotSizeFactor=0.3\n";
    catches_up(factor, &[(100, 1.0, 0.0), (600, 0.0, 1.0)]);
}

/// For each absence: the writes that a learner misses, and the DIFFs and snapshots that it gets.
fn catches_up(settings: &str, absences: &[(usize, f64, f64)]) {
    let mut ensemble = Ensemble::start_with(3, &format!("commitLogCount=5\n{settings}"));
    let leader = ensemble.leader().unwrap();
    let (away, mut client) = (leader % 3 + 1, ensemble.client(leader));
    (0..5).for_each(|n| assert_eq!(client.create(&format!("/{n}")).unwrap(), 0));
    let sent = |ensemble: &Ensemble| {
        ["diff_count", "snap_count"].map(|name| metric(ensemble, leader, name))
    };
    // The tree has about 40 kB, and each write 46 bytes.
    for &(writes, diffs, snapshots) in absences {
        assert!(ensemble.client(away).exists("/4").unwrap());
        ensemble.stop(away);
        set_often(&mut client, writes);
        let before = sent(&ensemble);
        ensemble.run(away);
        ensemble.wait_until_serving(away);
        assert_eq!(
            sent(&ensemble),
            [before[0] + diffs, before[1] + snapshots],
            "{writes}"
        );
        let zxid = |id| metric(&ensemble, id, "zookeeper_node_zxid");
        crate::ensemble::wait("it has all", || zxid(away) == zxid(leader));
    }
}

#[test]
fn a_learner_with_a_large_tree_takes_a_snapshot_by_way_of_its_disk() {
    let mut ensemble = Ensemble::start_with(3, "forceSnapshotSync=true\n");
    let leader = ensemble.leader().unwrap();
    let (away, mut client) = (leader % 3 + 1, ensemble.client(leader));
    (0..300).for_each(|n| assert_eq!(client.create(&format!("/{n}")).unwrap(), 0));
    assert!(ensemble.client(away).exists("/299").unwrap());
    ensemble.stop(away);
    assert_eq!(client.create("/missed").unwrap(), 0);
    ensemble.run(away);
    ensemble.wait_until_serving(away);
    assert!(ensemble.client(away).exists("/missed").unwrap());
    assert_eq!(
        metric(&ensemble, away, "znode_count"),
        metric(&ensemble, leader, "znode_count")
    );
    assert!(
        !ensemble
            .disk(away)
            .paths()
            .iter()
            .any(|it| it.ends_with("zookeeper-node.spool"))
    );
}

#[test]
fn a_planned_stop_leaves_little_log_to_replay() {
    let mut ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let set = node_client::op::set("/", vec![7; 1_000_000], None);
    for _ in 0..70 {
        client.send(&set).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
    }
    drop(client);
    ensemble.stop(1);
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert_eq!(ensemble.count(1, "startup_txns_loaded_sum"), 0);
    assert!(ensemble.count(1, "approximate_data_size") > 1_000_000);
}
