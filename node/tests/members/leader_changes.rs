//! The members' own account of leader changes.

use node::storage::simulated::Faults;
use zoo::answers::Srvr;

use crate::ensemble::{Ensemble, wait};
use crate::readings::metric;

/// The reasons that a member has counted.
fn changes(ensemble: &Ensemble, id: usize) -> Vec<String> {
    let text = ensemble.metrics(id);
    let lines = text
        .lines()
        .filter_map(|line| line.strip_prefix("zookeeper_node_leader_changes_total"));
    lines
        .filter(|line| !line.ends_with(" 0"))
        .map(str::to_owned)
        .collect()
}

/// Waits until a member has counted another change, and returns its reason.
fn next_change(ensemble: &Ensemble, id: usize, before: &[String]) -> String {
    wait("a change", || changes(ensemble, id) != before);
    let mut new = changes(ensemble, id);
    new.retain(|line| !before.contains(line));
    new.concat()
}

/// Checks what a member tells the operator about the leader that it has lost.
fn assert_loss(ensemble: &Ensemble, id: usize, leader: usize, is_handover: bool) {
    ensemble.wait_until_serving(id);
    let loss = Srvr(&ensemble.ask(id, "srvr")).loss().unwrap();
    let epoch = metric(ensemble, id, "zookeeper_node_previous_epoch");
    assert_eq!((loss.epoch as f64, loss.leader as usize), (epoch, leader));
    assert_eq!(loss.is_handover, is_handover);
}

#[test]
fn a_leader_that_stops_is_a_planned_change_and_a_first_election_is_none() {
    let mut ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let others = [old % 3 + 1, (old + 1) % 3 + 1];
    let before = others.map(|id| changes(&ensemble, id));
    ensemble.stop(old);
    for (id, before) in others.into_iter().zip(before) {
        let new = next_change(&ensemble, id, &before);
        assert_eq!(new, r#"{reason="handover",planned="true"} 1"#);
        assert_loss(&ensemble, id, old, true);
        assert_eq!(
            metric(&ensemble, id, "zookeeper_node_previous_leader_id"),
            old as f64
        );
        assert!(metric(&ensemble, id, "zookeeper_node_last_write_gap_seconds") > 0.0);
    }
    ensemble.run(old);
    ensemble.wait_until_serving(old);
    assert_eq!(changes(&ensemble, old), [""; 0]);
    assert_eq!(metric(&ensemble, old, "election_time_count"), 1.0);
}

#[test]
fn a_leader_that_is_removed_is_a_planned_change() {
    let ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let others = [old % 3 + 1, (old + 1) % 3 + 1];
    let before = others.map(|id| changes(&ensemble, id));
    // The answer may be lost with the leader.
    let _ = ensemble.remove(&[old]);
    for (id, before) in others.into_iter().zip(before) {
        let new = next_change(&ensemble, id, &before);
        assert_eq!(new, r#"{reason="reconfiguration",planned="true"} 1"#);
        assert_loss(&ensemble, id, old, true);
    }
}

#[test]
fn a_crash_right_after_a_reconfiguration_is_an_unplanned_change() {
    let ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let other = old % 3 + 1;
    let (mut client, before) = (ensemble.client(other), changes(&ensemble, other));
    assert_eq!(ensemble.reconfigure(other).unwrap(), 0);
    let dies = |faults: &mut Faults| faults.sync_fails = Some("log".into());
    ensemble.disk(old).set_faults(dies);
    client.ask_for("/last").unwrap();
    let new = next_change(&ensemble, other, &before);
    assert_eq!(new, r#"{reason="disconnected",planned="false"} 1"#);
    assert_loss(&ensemble, other, old, false);
}

#[test]
fn a_leader_whose_disk_fills_up_is_an_unplanned_change() {
    let ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let other = old % 3 + 1;
    let mut client = ensemble.client(other);
    ensemble.disk(old).fill(100);
    client.ask_for("/large").unwrap();
    wait("a change", || {
        let is_unplanned = |line: &String| line.contains(r#"planned="false""#);
        changes(&ensemble, other).iter().any(is_unplanned)
    });
}

#[test]
fn a_server_that_cannot_save_a_configuration_says_so_and_reports_no_plan() {
    let ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let (path, text) = ensemble.hang_configuration(old);
    let before = changes(&ensemble, old);
    let stuck = || metric(&ensemble, old, r#"zookeeper_node_disk{state="stuck"}"#);
    std::thread::scope(|scope| {
        scope.spawn(|| ensemble.reconfigure(old % 3 + 1));
        wait("it says so", || stuck() == 1.0);
        assert!(metric(&ensemble, old, "zookeeper_node_without_leader_seconds") > 0.0);
        wait("another leads", || {
            ensemble.leader().is_some_and(|new| new != old)
        });
        std::fs::write(path, text).unwrap();
    });
    let new = next_change(&ensemble, old, &before);
    assert!(new.contains(r#"planned="false""#), "{new}");
    assert_eq!(stuck(), 0.0);
}

#[test]
fn a_server_that_cannot_save_an_epoch_says_so() {
    let mut ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let slow = old % 3 + 1;
    ensemble.disk(slow).set_faults(|faults| faults.hangs = true);
    ensemble.stop(old);
    let stuck = || metric(&ensemble, slow, r#"zookeeper_node_disk{state="stuck"}"#);
    wait("it says so", || stuck() == 1.0);
    ensemble
        .disk(slow)
        .set_faults(|faults| faults.hangs = false);
    wait("it works again", || stuck() == 0.0);
}

#[test]
fn a_server_that_hangs_when_it_retries_its_epoch_files_says_so() {
    let mut ensemble = Ensemble::start(3);
    let old = ensemble.leader().unwrap();
    let (slow, other) = (old % 3 + 1, (old + 1) % 3 + 1);
    let before = changes(&ensemble, slow);
    ensemble.disk(slow).fill(0);
    ensemble.stop(old);
    next_change(&ensemble, slow, &before);
    ensemble.wait_until_serving(other);
    ensemble.disk(slow).set_faults(|faults| faults.hangs = true);
    let stuck = || metric(&ensemble, slow, r#"zookeeper_node_disk{state="stuck"}"#);
    wait("it says so", || stuck() == 1.0);
    ensemble
        .disk(slow)
        .set_faults(|faults| faults.hangs = false);
    wait("it works again", || stuck() == 0.0);
}
