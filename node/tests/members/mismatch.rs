//! The alert about different trees outlasts a restart.

use std::sync::Arc;

use node::storage::files::Dir;
use node::storage::mismatch;

use crate::ensemble::{Ensemble, wait};

#[test]
fn a_noted_mismatch_is_counted_at_the_start_and_forgotten_when_the_digests_match() {
    let mut ensemble = Ensemble::start(3);
    let follower = ensemble.leader().unwrap() % 3 + 1;
    ensemble.stop(follower);
    let disk = ensemble.disk(follower).clone();
    let mut paths = disk.paths().into_iter();
    let marks = paths.find(|it| it.ends_with("zookeeper-node.marks"));
    let dir = Dir::new(Arc::new(disk), marks.unwrap().parent().unwrap());
    mismatch::note(&dir, true).unwrap();

    ensemble.run(follower);
    ensemble.wait_until_serving(follower);
    let counted = ensemble.ask(follower, "mntr");
    assert!(counted.contains("zk_digest_mismatches_count\t1\n"));
    assert_eq!(ensemble.client(follower).create("/a").unwrap(), 0);
    wait("the note is gone", || !mismatch::is_noted(&dir).unwrap());
}
