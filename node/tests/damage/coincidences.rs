//! Damage that meets a second event: a power failure, an election, or a truncation of the log.

use std::path::Path;

use node::storage::marks;
use node::storage::simulated::Keep;
use node_core::peer::standing::Standing;

use crate::ensemble::{DATA_LOG, Ensemble, MEMBERS};
use crate::mounts::{has_all, stopped};

fn start(ensemble: &mut Ensemble, members: &[i64]) {
    members.iter().for_each(|id| ensemble.start(*id));
    let is_settled = ensemble.run(60_000, Ensemble::is_settled);
    for id in members {
        let failed = &ensemble.members[id].failed;
        assert!(failed.is_none(), "{id} has ended: {failed:?}");
    }
    assert!(is_settled);
}

/// The epoch files are flushed a moment after the marks.
#[test]
fn a_member_that_loses_power_and_its_marks_does_not_forget_a_promise() {
    let mut ensemble = stopped();
    start(&mut ensemble, &MEMBERS);
    let promised = ensemble.running(1).unwrap().peer.accepted_epoch();
    ensemble.stop(1, Some(Keep::Nothing));
    let file = Path::new(DATA_LOG).join("version-2").join(marks::FILE);
    ensemble.members[&1].disk.lose(&file);
    ensemble.start(1);
    let peer = &ensemble.running(1).unwrap().peer;
    if peer.standing() == Standing::Whole {
        assert_eq!(peer.accepted_epoch(), promised);
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    has_all(&ensemble);
}
