//! Learners on the quorum port that are slow, or no learners at all.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_client::{CreateMode, op};
use node_core::proto::client::{OpCode, Request};
use node_core::proto::data::{Id, SessionTimeout};
use node_core::proto::quorum::{ForwardedRequest, LearnerInfo, PROTOCOL_VERSION, Packet, Route};
use node_core::zxid::{Epoch, ServerId, SessionId, Zxid};
use rustix::net::sockopt::set_socket_recv_buffer_size;

use crate::ensemble::{Client, Ensemble, wait};
use crate::time::pace;

/// True if a server closes the connection after these packets.
fn is_refused(ensemble: &Ensemble, packets: &[Packet]) -> bool {
    let leader = ensemble.leader().unwrap();
    let mut stream = TcpStream::connect(ensemble.quorum_address(leader)).unwrap();
    // Less than `initLimit`, after which the server closes a silent connection anyway.
    stream
        .set_read_timeout(Some(Duration::from_secs(5)))
        .unwrap();
    let mut out = BytesMut::new();
    packets.iter().for_each(|packet| packet.encode(&mut out));
    // The server may close the connection before everything is written.
    drop(stream.write_all(&out));
    let ended = stream.read_to_end(&mut Vec::new());
    !ended.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

fn observer(accepted_epoch: i64) -> Packet {
    Packet::ObserverInfo {
        accepted_epoch: Epoch(accepted_epoch),
        info: LearnerInfo {
            id: ServerId(99),
            protocol: PROTOCOL_VERSION,
            config_version: Zxid::ZERO,
            wants_master: false,
            identity: None,
        },
    }
}

#[test]
fn a_learner_that_does_not_serve_can_send_no_request_and_nothing_large() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader();
    let everything = Packet::Request(ForwardedRequest {
        session: SessionId(1),
        xid: 1,
        op: OpCode::Delete as i32,
        body: Bytes::from_static(b"\0\0\0\x02/a\xff\xff\xff\xff"),
        auth: Some(Arc::new([Id {
            scheme: "super".into(),
            id: String::new(),
        }])),
        route: Route::NONE,
    });
    let session = SessionTimeout {
        session: SessionId(1),
        timeout_ms: 1000,
    };
    assert!(!is_refused(&ensemble, &[observer(0)]), "it may follow");
    assert!(is_refused(&ensemble, &[observer(0), everything]));
    assert!(is_refused(
        &ensemble,
        &[observer(0), Packet::Revalidate(session, Route::NONE)]
    ));
    assert!(is_refused(&ensemble, &[observer(0x7fff_fffe)]));
    assert!(is_refused(&ensemble, &[Packet::Snap(Zxid(5))]));
    let long = Packet::Request(ForwardedRequest {
        session: SessionId(1),
        xid: 1,
        op: OpCode::Create as i32,
        body: vec![0; 100_000].into(),
        auth: None,
        route: Route::NONE,
    });
    assert!(is_refused(&ensemble, &[long]));
    assert_eq!(ensemble.leader(), leader);
    assert_eq!(ensemble.client(1).create("/a").unwrap(), 0);
}

/// The rest of the snapshot is of no use, and the learner's vote may be needed.
#[test]
fn a_learner_that_reads_a_long_snapshot_hears_at_once_that_its_leader_leads_no_more() {
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let mut client = ensemble.client(leader);
    // Far more than fits into the buffers between the two.
    const NODES: usize = 5_000;
    (0..NODES).for_each(|n| client.ask_for(&format!("/{n}")).unwrap());
    (0..NODES).for_each(|_| assert_eq!(client.answer().unwrap(), 0));

    let mut stream = ask_for_snapshot(&ensemble, leader);
    // About 1 MB a second.
    let mut read_slowly = || {
        pace(Duration::from_millis(50));
        stream.read(&mut vec![0; 50_000]).unwrap_or(0)
    };
    let before: usize = (0..20).map(|_| read_slowly()).sum();
    assert!(before > 500_000, "{before}");

    (1..=3)
        .filter(|id| *id != leader)
        .for_each(|id| ensemble.stop(id));
    let begun = Instant::now();
    while read_slowly() > 0 {}
    let took = begun.elapsed();
    println!("told after {took:?}");
    assert!(took < Duration::from_secs(20), "{took:?}");
}

fn ask_for_snapshot(ensemble: &Ensemble, leader: usize) -> TcpStream {
    let mut stream = TcpStream::connect(ensemble.quorum_address(leader)).unwrap();
    let all = Packet::AckEpoch {
        last_zxid: Zxid::ZERO,
        current_epoch: None,
        last_txn: None,
    };
    let mut out = BytesMut::new();
    [observer(0), all]
        .iter()
        .for_each(|packet| packet.encode(&mut out));
    stream.write_all(&out).unwrap();
    set_socket_recv_buffer_size(&stream, 64 * 1024).unwrap();
    stream
}

#[test]
fn a_snapshot_ends_though_each_clean_up_deletes_more_than_its_copies_may_take() {
    let ensemble = Ensemble::start_with(2, "memoryLimitInMb=64\n");
    let leader = ensemble.leader().unwrap();
    let mut client = ensemble.client(leader);
    // Each has 5 MB, and the copies may take less than 3.
    let paths = |folder: usize| (0..500).map(move |n| format!("/{folder}-{n}"));
    let fill = |client: &mut Client, folder| {
        let create = |path: String| op::create(&path, vec![7; 10_000], CreateMode::Persistent);
        for some in Vec::from_iter(paths(folder).map(create)).chunks(84) {
            client.send(&Request::Multi(some.into())).unwrap();
            assert_eq!(client.answer().unwrap(), 0);
        }
    };
    (0..4).for_each(|folder| fill(&mut client, folder));

    let successful = (3..13).position(|folder| {
        let before = ensemble.count(leader, "snap_count");
        let mut stream = ask_for_snapshot(&ensemble, leader);
        wait("it begins", || {
            ensemble.count(leader, "snap_count") > before
        });
        fill(&mut client, folder + 1);
        // The clean-ups get rarer, so that a busy machine has the time to write the tree, too.
        pace(Duration::from_millis(300) * (folder as u32 - 3));
        let deletes = paths(folder).map(|path| op::delete(&path, None));
        client.send(&Request::Multi(deletes.collect())).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
        // The snapshot has 20 MB, and is followed by the 5 MB that were written meanwhile.
        stream.read_exact(&mut vec![0; 22_000_000]).is_ok()
    });
    assert!(matches!(successful, Some(1..)), "{successful:?}");
}
