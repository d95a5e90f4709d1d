//! Clients that share a thread take turns.

use std::thread;
use std::time::Duration;

use crate::ensemble::{Client, Ensemble};
use crate::large::{owner, search};

/// Each request takes about half a round.
#[test]
fn clients_whose_requests_take_long_are_all_served() {
    let ensemble = Ensemble::start_on(2, 1);
    let mut clients: Vec<Client> = (0..7).map(|n| owner(&ensemble, n, 10_000)).collect();
    for client in &mut clients {
        client.send_often(&search(), 2_000).unwrap();
    }
    thread::sleep(Duration::from_secs(4));
    let answered: Vec<u64> = clients.iter().map(Client::unread_bytes).collect();
    let most = answered.iter().max().unwrap();
    assert!(
        answered.iter().all(|bytes| bytes * 4 > *most),
        "{answered:?}"
    );
}
