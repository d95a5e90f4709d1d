//! A server that restarts often still takes snapshots, so its log and its start do not grow.

use crate::ensemble::{Ensemble, wait};

#[test]
fn the_writes_before_a_crash_count_toward_snap_count() {
    let mut ensemble = Ensemble::start_with(1, "snapCount=40\n");
    let snapshots = |ensemble: &Ensemble| {
        let mut paths = ensemble.disk(1).paths();
        paths.retain(|path| path.file_stem() == Some("snapshot".as_ref()));
        paths.len()
    };
    let before = snapshots(&ensemble);
    // No single run reaches half of `snapCount`, and all together pass it.
    for run in 0..5 {
        let mut client = ensemble.client(1);
        for write in 0..10 {
            assert_eq!(client.create(&format!("/{run}-{write}")).unwrap(), 0);
        }
        ensemble.kill(1);
        ensemble.run(1);
        ensemble.wait_until_serving(1);
    }
    wait("a snapshot", || snapshots(&ensemble) > before);
}
