//! Log lines by which people find the cause of their clients' trouble.

use std::io::{Read, Write};

use bytes::BytesMut;
use node_core::proto::client::{ConnectRequest, Request, write_frame};
use node_core::zxid::{SessionId, Zxid};

use crate::ensemble::Ensemble;
use crate::own_process::alone;
use crate::requests::create;
use crate::slow_writes::stalled_write;

/// The lines with these `words` that a server logs. A process has only one log, so the test must be
/// [`alone`].
fn logged(words: &str, play: impl FnOnce(&Ensemble)) -> Vec<String> {
    logged_with("", words, play)
}

/// The same with more lines in `zoo.cfg`.
pub(crate) fn logged_with(
    settings: &str,
    words: &str,
    play: impl FnOnce(&Ensemble),
) -> Vec<String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let log = tracing_subscriber::fmt().with_ansi(false);
    log.with_writer(file.reopen().unwrap()).init();
    play(&Ensemble::start_with(1, settings));
    let text = std::fs::read_to_string(file.path()).unwrap();
    let lines = text.lines().filter(|line| line.contains(words));
    lines.map(String::from).collect()
}

#[test]
fn a_client_that_has_seen_a_higher_zxid_is_counted_each_time_and_logged_once() {
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid(0x7_0000_0abc),
        timeout_ms: 10_000,
        session: SessionId(0),
        password: None,
        read_only: None,
    };
    let mut frame = BytesMut::new();
    write_frame(&mut frame, |out| request.encode(out));
    alone(|| {
        let lines = logged(
            "has seen zxid 0x700000abc, and our last zxid is 0x",
            |ensemble| {
                for _ in 0..3 {
                    let mut stream = ensemble.connect(1);
                    stream.write_all(&frame).unwrap();
                    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
                }
                let counters = ensemble.ask(1, "mntr");
                assert!(counters.contains("zk_connection_rejected\t3\n"));
                assert!(counters.contains("zk_connection_drop_count\t3\n"));
            },
        );
        assert!(
            matches!(&lines[..], [line] if line.contains("127.0.0.1")),
            "{lines:?}"
        );
    });
}

#[test]
fn a_slow_write_is_counted_and_logged_with_its_stages() {
    alone(|| {
        let lines = logged("a write was slow", |ensemble| {
            stalled_write(ensemble, 1, &[1]);
            assert!(ensemble.ask(1, "mntr").contains("zk_slow_writes\t1\n"));
        });
        for field in [
            "queue_ms=",
            "flush_ms=",
            "quorum_ms=",
            "apply_ms=",
            "op=Create",
        ] {
            assert!(lines[0].contains(field), "{lines:?}");
        }
    });
}

#[test]
fn large_nodes_and_lists_are_logged_once_each_with_their_paths() {
    alone(|| {
        let lines = logged("a Java client", |ensemble| {
            let mut client = ensemble.client(1);
            let mut call = |request: Request| {
                client.send(&request).unwrap();
                assert_eq!(client.answer().unwrap(), 0);
            };
            for (path, bytes) in [
                ("/small", 500_000),
                ("/data", 530_000),
                ("/unread", 0),
                ("/listed", 0),
            ] {
                call(create(path.into(), Some(vec![7; bytes].into())));
                let (path, watch) = (path.into(), false);
                call(Request::GetData { path, watch });
            }
            for part in 0..7 {
                let creates = (0..1_000).map(|n| create(format!("/unread/{part}{n:099}"), None));
                call(Request::Multi(creates.collect()));
            }
            (0..11).for_each(|n| call(create(format!("/listed/{n:050000}"), None)));
            for watch in [false, true] {
                let path = "/listed".into();
                call(Request::GetChildren { path, watch });
            }
        });
        let words = lines.iter().flat_map(|line| line.split(' '));
        let paths: Vec<_> = words
            .filter_map(|word| word.strip_prefix("path="))
            .collect();
        assert_eq!(paths, ["/data", "/unread", "/listed"]);
    });
}
