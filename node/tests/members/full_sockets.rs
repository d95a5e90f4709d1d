//! Clients that cannot send a ping, because their earlier requests fill the connection.

use std::time::Duration;

use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble, wait};
use crate::time::{outlast, pace};

const TIMEOUT_MS: i32 = 1000;

/// A server with the node `/a`, and its client.
fn start() -> (Ensemble, Client) {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client_for(1, TIMEOUT_MS);
    client.take_little_at_once().unwrap();
    assert_eq!(client.create("/a").unwrap(), 0);
    (ensemble, client)
}

/// Sends reads until the connection takes no more.
fn fill(client: &mut Client) {
    let (path, watch) = ("/a".into(), false);
    let get = Request::GetData { path, watch };
    client.give_up_writing_after(Duration::from_millis(100));
    while client.send_often(&get, 1000).is_ok() {}
}

fn has_session(ensemble: &Ensemble, client: &Client) -> bool {
    let same = ensemble.client_of(1, client.session.clone()).unwrap();
    same.session.id == client.session.id
}

#[test]
fn a_client_whose_requests_wait_behind_a_slow_write_keeps_its_session() {
    let (ensemble, mut client) = start();
    ensemble.disk(1).fill(100);
    client.ask_for("/waits").unwrap();
    fill(&mut client);
    outlast(Duration::from_secs(3));
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    assert!(has_session(&ensemble, &client));
}

/// The server's socket holds megabytes, and counts as writable only when a third of them are gone.
#[test]
fn a_client_that_reads_little_of_what_the_socket_holds_keeps_its_session() {
    let (ensemble, mut client) = start();
    fill(&mut client);
    for _ in 0..100 {
        assert_eq!(client.answer().unwrap(), 0);
        pace(Duration::from_millis(35));
    }
    assert!(has_session(&ensemble, &client));
}

#[test]
fn a_client_that_reads_nothing_loses_its_session() {
    let (ensemble, mut client) = start();
    fill(&mut client);
    wait("it ends", || ensemble.count(1, "global_sessions") == 0);
    assert!(!has_session(&ensemble, &client));
}

/// With version 2 of control groups, the kernel charges those bytes to the server.
#[test]
#[cfg(target_os = "linux")]
fn a_client_that_reads_nothing_leaves_little_in_the_kernel() {
    let (ensemble, mut client) = start();
    fill(&mut client);
    let port = format!(":{:04X}", ensemble.connect(1).peer_addr().unwrap().port());
    let sockets = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let unsent = sockets.lines().filter_map(|line| {
        let fields = Vec::from_iter(line.split_whitespace());
        let (bytes, _) = fields[4]
            .split_once(':')
            .filter(|_| fields[1].ends_with(&port))?;
        usize::from_str_radix(bytes, 16).ok()
    });
    let most = unsent.max().unwrap();
    assert!((1..256 * 1024).contains(&most), "{most}");
}
