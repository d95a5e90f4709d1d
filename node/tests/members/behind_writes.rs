//! Reads that follow a write on the same connection. They wait for it, and hold back no later
//! write.

use std::thread;
use std::time::Duration;

use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble, wait};
use crate::own_process::alone;
use crate::requests::create;
use crate::time::let_notice;
use crate::turns::slowest_answer;

/// The disk hangs, so a write that waited for the reads before it would never reach the leader.
#[test]
fn no_kind_of_read_holds_back_a_later_write() {
    const TIMES: usize = 100;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), 0);
    let (path, watch) = (|| "/a".to_owned(), true);
    let get = Request::GetData {
        path: path(),
        watch,
    };
    let reads = [
        Request::MultiRead(vec![get.clone()]),
        get,
        Request::Exists {
            path: path(),
            watch,
        },
        Request::GetChildren {
            path: path(),
            watch,
        },
        Request::GetChildren2 {
            path: path(),
            watch,
        },
        Request::GetAcl { path: path() },
        Request::GetAllChildrenNumber { path: path() },
        Request::GetEphemerals { prefix: None },
        Request::AddWatch {
            path: path(),
            mode: 0,
        },
        Request::WhoAmI,
    ];
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client
        .send(&create("/large".into(), Some(vec![7; 20_000].into())))
        .unwrap();
    for (n, read) in reads.iter().enumerate() {
        client.send_often(read, TIMES).unwrap();
        client.send(&create(format!("/{n}"), None)).unwrap();
        wait_for_writes(&ensemble, 2 + n);
    }
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for n in 0..=reads.len() * (TIMES + 1) {
        assert_eq!(client.answer().ok(), Some(0), "answer {n}");
    }
}

/// Their replies are larger than an outbox may be, so not all of them can be queued.
#[test]
fn large_reads_between_writes_wait_for_room_and_are_all_answered() {
    const READS: usize = 100;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client
        .send(&create("/a".into(), Some(vec![7; 1_000_000].into())))
        .unwrap();
    write_and_read(&mut client, "/b".into(), READS);
    client.send(&create("/c".into(), None)).unwrap();
    let_notice(Duration::from_millis(300));
    wait_for_writes(&ensemble, 2);
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for n in 0..READS + 3 {
        assert_eq!(client.answer().ok(), Some(0), "answer {n}");
    }
}

#[test]
fn reads_between_writes_may_grow_by_megabytes_but_not_by_a_gigabyte() {
    let (ensemble, mut clients) = with_growing_node("", 2);
    for (client, reads) in clients.iter_mut().zip([1000, 30]) {
        write_and_read(client, format!("/{reads}"), reads);
        client
            .send(&create(format!("/{reads}/next"), None))
            .unwrap();
    }
    wait_for_writes(&ensemble, 5);
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    assert!((0..32).all(|_| clients[1].answer().ok() == Some(0)));
    assert!((0..1002).any(|_| clients[0].answer().is_err()));
    assert!(clients[1].exists("/1000").unwrap());
}

/// Requests that wait in memory have a limit, so the rest must wait in the socket.
#[test]
fn reads_with_long_paths_do_not_wait_in_memory() {
    const TIMES: usize = 90;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    client.take_little_at_once().unwrap();
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client.ask_for_data("/").unwrap();
    client.send(&create("/b".into(), None)).unwrap();
    let path = format!("/{}", "x".repeat(1_000_000));
    let exists = Request::Exists { path, watch: false };
    client.give_up_writing_after(Duration::from_secs(1));
    let sent = (0..TIMES).take_while(|_| client.send(&exists).is_ok());
    let sent = sent.count();
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    assert!(sent < 10, "the server has taken {sent} MB");
}

/// A server with a small node `/a`, which becomes large as soon as the disk no longer hangs; and
/// clients.
fn with_growing_node(settings: &str, clients: usize) -> (Ensemble, Vec<Client>) {
    let ensemble = Ensemble::start_with(1, settings);
    let clients = (0..clients).map(|_| ensemble.client(1)).collect();
    let mut other = ensemble.client(1);
    other.send(&create("/a".into(), None)).unwrap();
    assert_eq!(other.answer().unwrap(), 0);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    let set = Request::SetData {
        path: "/a".into(),
        data: Some(vec![7; 1_000_000].into()),
        version: -1,
    };
    other.send(&set).unwrap();
    wait_for_writes(&ensemble, 1);
    (ensemble, clients)
}

fn wait_for_writes(ensemble: &Ensemble, number: usize) {
    let line = format!("zk_outstanding_requests\t{number}\n");
    wait("the writes are under way", || {
        ensemble.ask(1, "mntr").contains(&line)
    });
}

fn write_and_read(client: &mut Client, path: String, reads: usize) {
    client.send(&create(path, None)).unwrap();
    let (path, watch) = ("/a".into(), false);
    let get = Request::GetData { path, watch };
    client.send_often(&get, reads).unwrap();
}

/// The node is small when the reads arrive, and large when they are answered.
#[test]
fn reads_behind_a_write_are_answered_though_their_node_has_grown() {
    const READS: usize = 100;
    let (ensemble, mut clients) = with_growing_node("", 1);
    write_and_read(&mut clients[0], "/b".into(), READS);
    wait_for_writes(&ensemble, 2);
    let_notice(Duration::from_millis(300));
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for n in 0..=READS {
        assert_eq!(clients[0].answer().ok(), Some(0), "answer {n}");
    }
}

/// Nobody else is served while they are answered.
#[test]
fn reads_behind_many_writes_do_not_block_others_though_their_node_has_grown() {
    alone(|| {
        const CLIENTS: usize = 300;
        const READS: usize = 32;
        let settings = "maxClientCnxns=1000\nclientMemoryLimitInMb=200\n";
        let (ensemble, mut clients) = with_growing_node(settings, CLIENTS + 1);
        let mut modest = clients.pop().unwrap();
        for (n, client) in clients.iter_mut().enumerate() {
            write_and_read(client, format!("/{n}"), READS);
            client.send(&create(format!("/{n}/next"), None)).unwrap();
        }
        wait_for_writes(&ensemble, 1 + 2 * CLIENTS);
        let_notice(Duration::from_millis(300));
        let slowest = thread::scope(|scope| {
            let slowest = scope.spawn(|| slowest_answer(&mut modest, Duration::from_secs(6)));
            let_notice(Duration::from_millis(200));
            ensemble.disk(1).set_faults(|faults| faults.hangs = false);
            slowest.join().unwrap()
        });
        assert!(slowest < Duration::from_secs(4), "{slowest:?}");
    });
}
