//! Idle connections take little memory.

#![cfg(target_os = "linux")]

use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;

use crate::ensemble::Ensemble;
use crate::own_process::{alone, bytes_of};

#[test]
fn a_connection_does_not_keep_the_buffer_of_a_large_request() {
    alone(|| {
        // All clients of this test have the same address.
        let ensemble = Ensemble::start_with(1, "maxClientCnxns=0\n");
        let mut clients: Vec<_> = (0..200).map(|_| ensemble.client(1)).collect();
        let set = Request::SetData {
            path: "/none".into(),
            data: Some(vec![7; 60_000].into()),
            version: -1,
        };
        let before = bytes_of("VmRSS:");
        for client in &mut clients {
            client.send(&set).unwrap();
            assert_eq!(client.answer().unwrap(), ErrorCode::NO_NODE.0);
            assert!(client.exists("/").unwrap());
        }
        let each = bytes_of("VmRSS:").saturating_sub(before) / clients.len();
        assert!(each < 30_000, "{each}");
    });
}
