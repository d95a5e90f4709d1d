//! Small writes take little memory while they wait.

#![cfg(target_os = "linux")]

use std::io::{Read, Write};
use std::time::Duration;

use bytes::BytesMut;
use node_core::proto::client::Request;

use crate::ensemble::{Ensemble, wait, write_request};
use crate::own_process::{alone, bytes_of};
use crate::time::pace;

#[test]
fn writes_that_arrive_one_by_one_do_not_keep_a_buffer_each() {
    alone(|| {
        const WRITES: usize = 6_000;
        let ensemble = Ensemble::start(1);
        let mut streams: Vec<_> = (0..10).map(|_| ensemble.call(1)).collect();
        for stream in &mut streams {
            stream.set_nodelay(true).unwrap();
            stream.read_exact(&mut [0; 4]).unwrap();
        }
        let (path, version) = ("/none".into(), -1);
        let (delete, mut frame) = (Request::Delete { path, version }, BytesMut::new());
        write_request(1, &delete, &mut frame);
        ensemble.disk(1).set_faults(|faults| faults.hangs = true);
        let before = bytes_of("VmData:");
        for _ in 0..WRITES / streams.len() {
            for stream in &mut streams {
                stream.write_all(&frame).unwrap();
            }
            pace(Duration::from_millis(2));
        }
        let line = format!("zk_outstanding_requests\t{WRITES}\n");
        wait("all wait", || ensemble.ask(1, "mntr").contains(&line));
        let each = bytes_of("VmData:").saturating_sub(before) / WRITES;
        assert!(each < 4_000, "{each}");
    });
}
