//! The DIFF or the snapshot for a learner that was away.

use node::storage::files::{FileSystem, Open};
use node::storage::{marks, not_voting};
use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble, wait};
use crate::readings::metric;
use crate::requests::{create, pipeline};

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
        wait("it has all", || zxid(away) == zxid(leader));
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

/// A flush of the named file fails. So the learner gets through only by the other way.
#[test]
fn an_empty_learner_keeps_the_snapshot_as_it_arrives_or_else_writes_its_tree() {
    for failing in [".new.tmp", RECEIVED] {
        let mut ensemble = Ensemble::start_with(3, "commitLogCount=5\nsnapshotSizeFactor=0\n");
        let leader = ensemble.leader().unwrap();
        let (new, mut client) = (leader % 3 + 1, ensemble.client(leader));
        for n in 0..30 {
            let large = create(format!("/{n}"), Some(vec![7; 100_000].into()));
            assert_eq!(pipeline(&mut client, &[large]), [0]);
        }
        ensemble.stop(new);
        ensemble.disk(new).wipe();
        let disk = ensemble.disk(new);
        disk.set_faults(|faults| faults.sync_fails = Some(failing.into()));
        ensemble.run(new);
        ensemble.wait_until_serving(new);
        assert_eq!(client.create("/later").unwrap(), 0);
        assert!(ensemble.client(new).exists("/later").unwrap());
        let snapshots = metric(&ensemble, leader, "snap_count");
        assert!(snapshots >= 1.0 && !has_file(&ensemble, new, RECEIVED));

        // Until then, each start asks for everything again.
        wait("it votes", || !has_file(&ensemble, new, not_voting::FILE));
        ensemble.stop(new);
        let paths = ensemble.disk(new).paths();
        let marks = paths.iter().find(|it| it.ends_with(marks::FILE)).unwrap();
        let leftover = marks.with_file_name(RECEIVED);
        ensemble.disk(new).open_write(&leftover, Open::New).unwrap();
        ensemble.run(new);
        ensemble.wait_until_serving(new);
        assert!(!has_file(&ensemble, new, RECEIVED));
        assert_eq!(metric(&ensemble, leader, "snap_count"), snapshots);
        assert!(ensemble.client(new).exists("/29").unwrap());
        assert_eq!(metric(&ensemble, new, "digest_mismatches_count"), 0.0);
    }
}

fn has_file(ensemble: &Ensemble, id: usize, name: &str) -> bool {
    let paths = ensemble.disk(id).paths();
    paths.iter().any(|it| it.ends_with(name))
}

const RECEIVED: &str = "zookeeper-node.received";
