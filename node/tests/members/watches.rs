//! Watches of clients that stay connected during an election.

use bytes::Bytes;
use node_core::proto::client::{EventType, Request};

use crate::ensemble::{Client, Ensemble, wait};

/// A rolling restart turns on `reconfigEnabled`. The next leader gives the configuration a version,
/// without a transaction.
#[test]
fn a_watch_fires_when_the_configuration_gets_its_first_version() {
    let mut ensemble = Ensemble::start_with(3, "reconfigEnabled=false\n");
    let leader = ensemble.leader().unwrap();
    let followers: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    for &id in &followers {
        ensemble.stop(id);
        ensemble.configure(id, "reconfigEnabled=true\n");
        ensemble.run(id);
        ensemble.wait_until_serving(id);
    }
    let mut clients: Vec<_> = followers.iter().map(|id| ensemble.client(*id)).collect();
    for client in &mut clients {
        let (_, text) = watch_config(client);
        assert!(text.ends_with(b"version=0"), "{text:?}");
    }
    ensemble.stop(leader);
    wait("there is a new leader", || ensemble.leader().is_some());
    for client in &mut clients {
        let (events, text) = watch_config(client);
        assert!(!text.ends_with(b"version=0"), "{text:?}");
        assert_eq!(events, [EventType::NodeDataChanged as i32], "{text:?}");
    }
}

/// Reads and watches the configuration. Returns the types of the events before the answer, and the
/// text.
fn watch_config(client: &mut Client) -> (Vec<i32>, Bytes) {
    let (path, watch) = ("/zookeeper/config".into(), true);
    client.send(&Request::GetData { path, watch }).unwrap();
    let mut events = Vec::new();
    loop {
        match client.numbered_answer().unwrap() {
            (-1, _, mut event) => events.push(event.read().unwrap()),
            (_, _, mut answer) => return (events, answer.read().unwrap()),
        }
    }
}
