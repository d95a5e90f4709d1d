//! Idle connections take little memory. This test measures its process, so it is alone in it.

#![cfg(target_os = "linux")]
#![expect(clippy::unwrap_used, reason = "tests may panic")]

#[expect(dead_code, reason = "the other tests use the rest")]
#[path = "members/ensemble.rs"]
mod ensemble;

use ensemble::Ensemble;
use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;

fn resident() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let mut words = status.split_whitespace().skip_while(|it| *it != "VmRSS:");
    1024 * words.nth(1).unwrap().parse::<usize>().unwrap()
}

#[test]
fn a_connection_does_not_keep_the_buffer_of_a_large_request() {
    // All clients of this test have the same address.
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=0\n");
    let mut clients: Vec<_> = (0..200).map(|_| ensemble.client(1)).collect();
    let set = Request::SetData {
        path: "/none".into(),
        data: Some(vec![7; 60_000].into()),
        version: -1,
    };
    let before = resident();
    for client in &mut clients {
        client.send(&set).unwrap();
        assert_eq!(client.answer().unwrap(), ErrorCode::NO_NODE.0);
        assert!(client.exists("/").unwrap());
    }
    let each = resident().saturating_sub(before) / clients.len();
    assert!(each < 30_000, "{each}");
}
