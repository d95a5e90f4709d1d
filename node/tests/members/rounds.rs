//! Clients that share a thread take turns.

use std::time::Duration;

use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble};
use crate::requests::{create, owner, search};
use crate::time::outlast;

/// Each request takes about half a round. So one client could slip in after each of the others,
/// without ever waiting in line.
#[test]
fn clients_whose_requests_take_long_are_all_served() {
    let ensemble = Ensemble::start_on(2, 1);
    let mut clients: Vec<Client> = (0..7).map(|n| owner(&ensemble, n, 10_000)).collect();
    for client in &mut clients {
        client.send_often(&search(), 2_000).unwrap();
    }
    outlast(Duration::from_secs(4));
    let answered: Vec<u64> = clients.iter().map(Client::unread_bytes).collect();
    let most = answered.iter().max().unwrap();
    assert!(
        answered.iter().all(|bytes| bytes * 4 > *most),
        "{answered:?}"
    );
}

/// A release build needs up to 70 ms to find that a list is too long. The refusal is short, so it
/// fills no outbox.
#[test]
fn a_refused_list_of_children_ends_its_clients_turn() {
    const GREEDY: u64 = 10;
    let mut ensemble = Ensemble::start_on(2, 1);
    ensemble.stop(1);
    ensemble.configure(1, "clientMemoryLimitInMb=8\n");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut modest = ensemble.client(1);
    for multi in 0..10 {
        let creates = (0..5_000).map(|n| create(format!("/{n}-{multi:090}"), None));
        modest.send(&Request::Multi(creates.collect())).unwrap();
        assert_eq!(modest.answer().unwrap(), 0);
    }
    let (path, watch) = ("/".into(), false);
    let list = Request::GetChildren { path, watch };
    let mut clients: Vec<Client> = (0..GREEDY).map(|_| ensemble.client(1)).collect();
    for client in &mut clients {
        client.send_often(&list, 100).unwrap();
    }
    (0..3).for_each(|_| assert!(modest.exists("/").unwrap()));
    let stats = ensemble.ask(1, "srvr");
    let sent = stats.lines().find_map(|line| line.strip_prefix("Sent: "));
    let each = sent.unwrap().parse::<u64>().unwrap() / GREEDY;
    assert!(each < 12, "{each}");
}
