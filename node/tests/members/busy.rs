//! Servers with much to do. The others must not take them for dead.

use std::sync::Barrier;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_core::limits;
use node_core::proto::client::{CreateRequest, OpCode, Request, SetWatches};
use node_core::proto::data::{Acl, AclList, Id, perms};

use crate::ensemble::{Client, Ensemble};
use crate::requests::create;
use crate::time::outlast;

/// None of the writes needs another server before it is proposed, so the leader has work for
/// seconds. With more than two processors, the clients have threads of their own, which give the
/// leader more and more.
#[test]
fn a_leader_that_gets_very_many_writes_at_once_goes_on_leading() {
    let ensemble = Ensemble::start_on(4, 3);
    let leader = ensemble.leader().unwrap();
    // As many as one address may have by default.
    let mut clients: Vec<_> = (0..58).map(|_| ensemble.client(leader)).collect();
    let create = Request::Create(CreateRequest {
        op: OpCode::Create,
        path: "/n".to_owned(),
        data: Some(Bytes::new()),
        acl: AclList::open(),
        flags: 2,
        ttl: -1,
    });
    let begun = Instant::now();
    for client in &mut clients {
        let many = limits::CONNECTION_OUTSTANDING;
        client.send_often(&create, many).unwrap();
    }
    for client in &mut clients {
        for _ in 0..limits::CONNECTION_OUTSTANDING {
            let answer = client.answer().ok();
            assert_eq!(answer, Some(0), "after {:?}", begun.elapsed());
        }
    }
    assert_eq!(ensemble.leader(), Some(leader));
}

#[test]
fn a_leader_hears_its_followers_while_costly_writes_of_its_clients_wait() {
    commits_go_on(|leader| leader);
}

#[test]
fn a_leader_hears_its_followers_while_costly_writes_of_their_clients_wait() {
    commits_go_on(|leader| leader % 3 + 1);
}

/// Sends writes to a server that keep the leader busy for longer than the test takes.
fn commits_go_on(server: fn(usize) -> usize) {
    const LONGEST_SILENCE: Duration = Duration::from_millis(1_200);
    let ensemble = Ensemble::start_with(3, "skipACL=no\n");
    let leader = ensemble.leader().unwrap();
    let applied = || {
        let answer = ensemble.ask(leader, "srvr");
        let zxid = answer
            .lines()
            .find_map(|line| line.strip_prefix("Zxid: 0x"));
        i64::from_str_radix(zxid.expect("it serves"), 16).unwrap()
    };
    let mut clients: Vec<_> = (0..50).map(|_| ensemble.client(server(leader))).collect();
    let checks = (0..50).map(|node| costly_check(&mut clients[0], node));
    let multi = Request::Multi(checks.collect());
    let epoch = applied() >> 32;
    for client in &mut clients {
        client.send_often(&multi, 60).unwrap();
    }
    for _ in 0..3 {
        let before = applied();
        outlast(LONGEST_SILENCE);
        assert!(applied() > before, "no acknowledgement was heard");
    }
    assert_eq!((ensemble.leader(), applied() >> 32), (Some(leader), epoch));
}

#[test]
fn a_new_client_of_the_leader_does_not_wait_for_all_costly_writes_of_another() {
    another_client_is_served(|leader| leader);
}

#[test]
fn a_new_client_of_a_follower_does_not_wait_for_all_costly_writes_of_another() {
    another_client_is_served(|leader| leader % 3 + 1);
}

/// The room for writes holds minutes of such work, even for a release build.
fn another_client_is_served(server: fn(usize) -> usize) {
    const WRITES: usize = 300;
    let ensemble = Ensemble::start_with(3, "skipACL=no\n");
    let server = server(ensemble.leader().unwrap());
    let mut greedy = ensemble.client(server);
    let checks = (0..10).map(|node| costly_check(&mut greedy, node));
    let multi = Request::Multi(checks.collect());
    greedy.send_often(&multi, WRITES).unwrap();
    greedy.ask_for("/first").unwrap();
    for _ in 0..WRITES / 10 {
        assert_eq!(greedy.answer().unwrap(), 0);
    }
    assert_eq!(ensemble.client(server).create("/first").unwrap(), 0);
}

/// The syncs of one follower are answered in order, and the first of them is behind all these
/// writes.
#[test]
fn a_sync_does_not_wait_for_all_costly_writes_before_the_sync_of_another() {
    const WRITES: usize = 300;
    let ensemble = Ensemble::start_with(3, "skipACL=no\n");
    let follower = ensemble.leader().unwrap() % 3 + 1;
    let [mut greedy, mut modest] = [(); 2].map(|()| ensemble.client(follower));
    let checks = (0..10).map(|node| costly_check(&mut greedy, node));
    let multi = Request::Multi(checks.collect());
    let sync = Request::Sync { path: "/".into() };
    greedy.send_often(&multi, WRITES).unwrap();
    greedy.ask_for("/last").unwrap();
    greedy.send(&sync).unwrap();
    let mut xids = std::iter::repeat_with(|| greedy.numbered_answer().unwrap().0);
    assert!(xids.by_ref().take(WRITES / 10).is_sorted());
    modest.send(&sync).unwrap();
    assert_eq!(modest.answer().unwrap(), 0);
    assert!(!modest.exists("/last").unwrap(), "it has waited for all");
    assert!(xids.take(WRITES - WRITES / 10 + 2).is_sorted());
}

/// Creates a node with a long ACL of its own. Returns a request that needs the last entry.
fn costly_check(client: &mut Client, node: usize) -> Request {
    let entry = |n: usize| {
        let (scheme, id) = ("ip".into(), format!("10.{node}.{}.{}", n / 250, n % 250));
        let (perms, id) = (perms::READ, Id { scheme, id });
        Acl { perms, id }
    };
    let (path, others) = (format!("/{node}"), (1..limits::ACL_ENTRIES).map(entry));
    let create = Request::Create(CreateRequest {
        op: OpCode::Create,
        path: path.clone(),
        data: None,
        acl: others.chain([Acl::open()]).collect(),
        flags: 0,
        ttl: -1,
    });
    client.send(&create).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    Request::Check { path, version: -1 }
}

/// Half a million addresses took a release build 0.3 s, and each of 60 connections has its turn
/// before the next client.
#[test]
fn one_request_checks_only_so_many_addresses() {
    let ensemble = Ensemble::start_with(1, "skipACL=no\n");
    let mut client = ensemble.client(1);
    let checks: Vec<_> = (0..70).map(|n| costly_check(&mut client, n)).collect();
    for (nodes, is_carried_out) in [(50, true), (70, false)] {
        let path = format!("/after-{nodes}");
        let create = create(path.clone(), None);
        let multi = Request::Multi([&checks[..nodes], &[create]].concat());
        client.send(&multi).unwrap();
        client.answer().unwrap();
        assert_eq!(client.exists(&path).unwrap(), is_carried_out);
    }
}

/// Each request takes its time. The others must hear their leader in between.
#[test]
fn a_leader_with_many_large_requests_is_heard_by_its_followers() {
    // Together they take much longer than a leader may be silent. A single one cannot be divided,
    // so it must take much less, also without optimization on a busy machine.
    const CLIENTS: usize = 250;
    const NODES: usize = 1_000;
    let ensemble = Ensemble::start_with(3, "maxClientCnxns=0\n");
    let leader = ensemble.leader().unwrap();
    let epoch = |id| {
        let answer = ensemble.ask(id, "srvr");
        let mut lines = answer.lines();
        let zxid = lines.find_map(|line| line.strip_prefix("Zxid: 0x"));
        zxid.map(|zxid| i64::from_str_radix(zxid, 16).unwrap() >> 32)
    };
    let before = epoch(leader);
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| ensemble.client(leader)).collect();
    let all_ready = Barrier::new(CLIENTS);
    std::thread::scope(|scope| {
        for (number, client) in clients.iter_mut().enumerate() {
            let all_ready = &all_ready;
            scope.spawn(move || {
                let creates = (0..NODES).map(|n| create(format!("/{number}-{n}"), None));
                let mut body = BytesMut::new();
                Request::Multi(creates.collect()).encode(&mut body);
                all_ready.wait();
                let begin = Instant::now();
                client.send_body(OpCode::Multi, &body).unwrap();
                let answer = client.answer();
                assert_eq!(answer.ok(), Some(0), "after {:?}", begin.elapsed());
            });
        }
    });
    assert_eq!((ensemble.leader(), epoch(leader)), (Some(leader), before));
}

/// Each request takes the thread for a while that the clients share with the driver on a small
/// machine.
#[test]
fn clients_that_set_many_watches_again_and_again_do_not_cost_a_server_its_ensemble() {
    const IN_A_FRAME: usize = 80_000;
    // As many as one address may have by default.
    const CLIENTS: usize = 58;
    let ensemble = Ensemble::start_on(2, 3);
    let leader = ensemble.leader().unwrap();
    let exist = (0..IN_A_FRAME).map(|n| format!("/{n:06}"));
    let watches = SetWatches {
        exist: exist.collect(),
        ..SetWatches::default()
    };
    let mut body = BytesMut::new();
    Request::SetWatches(watches).encode(&mut body);
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| ensemble.client(leader)).collect();
    let begin = Instant::now();
    std::thread::scope(|scope| {
        for client in &mut clients {
            let body = &body;
            scope.spawn(move || {
                while begin.elapsed() < Duration::from_secs(6)
                    && client.send_body(OpCode::SetWatches, body).is_ok()
                    && client.answer().is_ok()
                {}
            });
        }
    });
    assert_eq!(ensemble.leader(), Some(leader));
}
