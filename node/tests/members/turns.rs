//! Limits to what one client can do to the threads that it shares with the others.

use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::limits;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{Acl, AclList, Id, perms};

use crate::cpu_times::CpuTimes;
use crate::ensemble::{Client, Ensemble, wait};
use crate::own_process::alone;
use crate::requests::create;
use crate::time::pace;

/// The most [work](CpuTimes) that one answer waits for, if the client asks again and again for this
/// long.
pub(crate) fn slowest_answer(client: &mut Client, time: Duration) -> Duration {
    // A wait for an idle lock or timer takes no CPU. This is far above what a busy machine adds,
    // and below the socket's timeout.
    const STALL: Duration = Duration::from_secs(5);
    let begin = Instant::now();
    let mut slowest = Duration::ZERO;
    while begin.elapsed() < time {
        let (asked, sent) = (CpuTimes::now(), Instant::now());
        assert!(client.exists("/a").unwrap());
        slowest = slowest.max(asked.busiest());
        assert!(sent.elapsed() < STALL, "waited {:?}", sent.elapsed());
    }
    slowest
}

/// There is always more to read from its socket.
#[test]
fn a_client_that_never_stops_sending_lets_others_have_their_turn() {
    alone(|| {
        let ensemble = Ensemble::start(1);
        let mut modest = ensemble.client(1);
        assert_eq!(modest.create("/a").unwrap(), 0);
        let begin = CpuTimes::now();
        let mut talkative = ensemble.client(1);
        let slowest = std::thread::scope(|scope| {
            scope.spawn(|| {
                let path = format!("/{}", "x".repeat(1_000_000));
                let exists = Request::Exists { path, watch: false };
                // By the same clock as the limit, so that a client that is never served exceeds it
                // on a busy machine, too.
                while begin.busiest() < Duration::from_secs(4) {
                    talkative.send(&exists).unwrap();
                }
            });
            wait("it talks", || {
                ensemble.count(1, "bytes_received_count") > 1_000_000
            });
            slowest_answer(&mut modest, Duration::from_secs(3))
        });
        assert!(slowest < Duration::from_secs(1), "{slowest:?}");
    });
}

/// Each check compares every entry of the list with every identity of the client, and these have a
/// long common beginning.
#[test]
fn reads_of_a_node_with_a_long_acl_do_not_block_others() {
    alone(|| {
        const CLIENTS: usize = 20;
        let ensemble = Ensemble::start_with(1, "skipACL=no\n");
        let mut modest = ensemble.client(1);
        assert_eq!(modest.create("/a").unwrap(), 0);
        let user = "x".repeat(960);
        let entry = |n| {
            let (scheme, id) = ("digest".into(), format!("{user}:{n:028}"));
            let (perms, id) = (perms::READ, Id { scheme, id });
            Acl { perms, id }
        };
        let acl = (0..limits::ACL_ENTRIES).map(entry).collect();
        let secret = Request::Create(CreateRequest {
            op: OpCode::Create,
            path: "/secret".into(),
            data: None,
            acl,
            flags: 0,
            ttl: -1,
        });
        modest.send(&secret).unwrap();
        assert_eq!(modest.answer().unwrap(), 0);
        let mut clients: Vec<Client> = (0..CLIENTS).map(|_| ensemble.client(1)).collect();
        let (path, watch) = ("/secret".into(), false);
        let exists = Request::Exists { path, watch };
        for client in &mut clients {
            for n in 1..limits::IDENTITIES {
                let auth = format!("{user}:{n}").into();
                assert_eq!(client.authenticate(auth).unwrap(), 0);
            }
        }
        for client in &mut clients {
            client.send_often(&exists, 3_000).unwrap();
        }
        let slowest = slowest_answer(&mut modest, Duration::from_secs(3));
        assert!(slowest < Duration::from_secs(1), "{slowest:?}");
    });
}

/// Sends writes that each check a long ACL for each watcher. Returns the writer and the watchers.
fn costly_writes(ensemble: &Ensemble, count: usize) -> (Client, Vec<Client>) {
    let mut writer = ensemble.client(1);
    assert_eq!(writer.create("/b").unwrap(), 0);
    let entry = |n: usize| {
        let (scheme, id) = ("ip".into(), format!("10.0.{}.{}", n / 250, n % 250));
        let (perms, id) = (perms::READ, Id { scheme, id });
        Acl { perms, id }
    };
    let acl = (1..limits::ACL_ENTRIES)
        .map(entry)
        .chain([Acl::open()])
        .collect();
    let (path, version) = ("/b".into(), -1);
    writer
        .send(&Request::SetAcl { path, acl, version })
        .unwrap();
    assert_eq!(writer.answer().unwrap(), 0);
    let mut watchers: Vec<Client> = (0..30).map(|_| ensemble.client(1)).collect();
    for watcher in &mut watchers {
        let path = "/b".into();
        watcher.send(&Request::AddWatch { path, mode: 0 }).unwrap();
        assert_eq!(watcher.answer().unwrap(), 0);
    }
    writer.send_often(&costly_write(), count).unwrap();
    (writer, watchers)
}

fn costly_write() -> Request {
    Request::SetData {
        path: "/b".into(),
        data: None,
        version: -1,
    }
}

#[test]
fn small_writes_with_costly_events_do_not_block_others() {
    alone(|| {
        let ensemble = Ensemble::start_with(1, "skipACL=no\n");
        let mut modest = ensemble.client(1);
        assert_eq!(modest.create("/a").unwrap(), 0);
        let _clients = costly_writes(&ensemble, 1_000);
        let slowest = slowest_answer(&mut modest, Duration::from_secs(2));
        assert!(slowest < Duration::from_secs(1), "{slowest:?}");
    });
}

/// Clients of other servers would go on writing, and all of that would wait in this server's
/// memory.
#[test]
fn watchers_do_not_keep_a_server_far_behind_its_commits() {
    alone(|| {
        let ensemble = Ensemble::start_with(1, "skipACL=no\n");
        let (mut writer, _watchers) = costly_writes(&ensemble, 1_000);
        let begin = CpuTimes::now();
        for applied in 0..1_000 {
            assert_eq!(writer.answer().unwrap(), 0);
            assert!(begin.busiest() < Duration::from_secs(8), "{applied}");
        }
    });
}

/// Some transactions always wait to be applied, and there is always a message for the driver.
#[test]
fn a_server_that_is_always_a_little_behind_ends_sessions() {
    let mut ensemble = Ensemble::start_on(4, 1);
    ensemble.stop(1);
    ensemble.configure(1, "skipACL=no\n");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let (mut writer, _watchers) = costly_writes(&ensemble, 0);
    let mut reader = ensemble.client(1);
    let mut gone = ensemble.client_for(1, 1_000);
    let lock = Request::Create(CreateRequest {
        op: OpCode::Create,
        path: "/lock".into(),
        data: None,
        acl: AclList::open(),
        flags: 1,
        ttl: -1,
    });
    gone.send(&lock).unwrap();
    assert_eq!(gone.answer().unwrap(), 0);
    drop(gone);
    // The clock of the sessions is slow on a busy machine.
    let until = Instant::now() + Duration::from_secs(60);
    writer.send_often(&costly_write(), 16).unwrap();
    std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            while reader.exists("/lock").unwrap() {
                assert!(Instant::now() < until, "the session does not end");
                assert_eq!(writer.answer().unwrap(), 0);
                writer.send(&costly_write()).unwrap();
            }
        });
        // The end of each connection is a message.
        while !load.is_finished() {
            ensemble.ask(1, "ruok");
            pace(Duration::from_millis(2));
        }
    });
}

/// The usual number of costly requests that are answered while a client waits for a small write.
/// Many clients send `costly` again and again.
fn answered_meanwhile(costly: &Request) -> usize {
    let mut ensemble = Ensemble::start_on(2, 1);
    ensemble.stop(1);
    ensemble.configure(1, "maxClientCnxns=0\n");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut modest = ensemble.client(1);
    let mut body = BytesMut::new();
    costly.encode(&mut body);
    let mut clients: Vec<Client> = (0..COSTLY_CLIENTS).map(|_| ensemble.client(1)).collect();
    let (answered, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let all_busy = Barrier::new(COSTLY_CLIENTS + 1);
    let counts = std::thread::scope(|scope| {
        for client in &mut clients {
            scope.spawn(|| {
                client.send_body(costly.op(), &body).unwrap();
                all_busy.wait();
                while client.answer().unwrap() == 0 && !is_over.load(Ordering::Relaxed) {
                    answered.fetch_add(1, Ordering::Relaxed);
                    client.send_body(costly.op(), &body).unwrap();
                }
            });
        }
        all_busy.wait();
        let counts = (0..21).map(|n| {
            let before = answered.load(Ordering::Relaxed);
            let outcome = modest.create(&format!("/{n}"));
            outcome.map(|_| answered.load(Ordering::Relaxed) - before)
        });
        let counts: Result<_, _> = counts.collect();
        is_over.store(true, Ordering::Relaxed);
        counts.unwrap()
    });
    assert!(answered.into_inner() > 0, "the costly requests fail");
    median(counts)
}

/// Answers arrive in bursts, so a single count can be far too high or too low.
fn median(mut counts: Vec<usize>) -> usize {
    counts.sort_unstable();
    counts[counts.len() / 2]
}

/// A small write waits for a few turns of the driver, which end by the clock. A fast machine
/// answers 50 costly writes in that time, so it takes many more clients to tell this wait from one
/// for all of them.
const COSTLY_CLIENTS: usize = 200;

#[test]
fn a_small_write_does_not_wait_for_every_client_with_a_costly_read() {
    let (path, watch) = ("/zookeeper".into(), false);
    let reads = vec![Request::GetData { path, watch }; 9_000];
    let answered = answered_meanwhile(&Request::MultiRead(reads));
    assert!(answered < COSTLY_CLIENTS / 2, "{answered}");
}

#[test]
fn a_small_write_does_not_wait_for_every_client_with_a_costly_write() {
    let (path, data, version) = ("/".into(), None, -1);
    let writes = vec![
        Request::SetData {
            path,
            data,
            version
        };
        2_500
    ];
    let answered = answered_meanwhile(&Request::Multi(writes));
    assert!(answered < COSTLY_CLIENTS / 2, "{answered}");
}

/// Any `multiRead` may be costly. If only one went on for each turn of all other clients, the waits
/// would multiply.
#[test]
fn small_multi_reads_do_not_each_wait_for_all_busy_clients() {
    const BUSY: usize = 40;
    const MODEST: usize = 100;
    let mut ensemble = Ensemble::prepared(1);
    ensemble.configure(1, "maxClientCnxns=0\n");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut modest: Vec<Client> = (0..MODEST).map(|_| ensemble.client(1)).collect();
    let creates = (0..limits::LONG_LIST - 1).map(|n| create(format!("/{n}"), None));
    modest[0].send(&Request::Multi(creates.collect())).unwrap();
    assert_eq!(modest[0].answer().unwrap(), 0);
    let mut busy: Vec<Client> = (0..BUSY).map(|_| ensemble.client(1)).collect();
    let (answered, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let all_busy = Barrier::new(BUSY + 1);
    let counts = std::thread::scope(|scope| {
        for client in &mut busy {
            scope.spawn(|| {
                // The path "/", and no watch.
                let list = |it: &mut Client| it.send_body(OpCode::GetChildren, b"\0\0\0\x01/\0");
                (0..20).for_each(|_| list(client).unwrap());
                all_busy.wait();
                while client.answer().unwrap() == 0 && !is_over.load(Ordering::Relaxed) {
                    answered.fetch_add(1, Ordering::Relaxed);
                    list(client).unwrap();
                }
            });
        }
        all_busy.wait();
        let (path, watch) = ("/0".into(), false);
        let read = Request::MultiRead(vec![Request::GetData { path, watch }]);
        let count = |_| {
            let before = answered.load(Ordering::Relaxed);
            let sent = modest.iter_mut().all(|it| it.send(&read).is_ok());
            let works = sent && modest.iter_mut().all(|it| it.answer().ok() == Some(0));
            works.then(|| answered.load(Ordering::Relaxed) - before)
        };
        let counts: Option<_> = (0..31).map(count).collect();
        is_over.store(true, Ordering::Relaxed);
        counts.expect("a read has failed")
    });
    // In a turn, each busy client gets at least one answer.
    let (answered, one_for_each_turn) = (median(counts), BUSY * MODEST);
    assert!(answered < one_for_each_turn, "{answered}");
}
