//! Limits for what one client can do to the others.

use std::time::Duration;

use bytes::Bytes;
use node_core::limits;
use node_core::proto::client::multi::{MultiResult, read_results};
use node_core::proto::client::{CreateRequest, OpCode, Request, SetWatches};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;

use crate::ensemble::{Client, Ensemble, wait};
use crate::readings::wait_until_counted;
use crate::requests::{entry, owner, search};
use crate::time::outlast;

fn create_with(client: &mut Client, acl: AclList) -> i32 {
    let create = Request::Create(CreateRequest {
        op: OpCode::Create,
        path: "/a".into(),
        data: None,
        acl,
        flags: 0,
        ttl: -1,
    });
    client.send(&create).unwrap();
    client.answer().unwrap()
}

#[test]
fn a_long_acl_is_refused_and_the_leader_stays() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader();
    let mut client = ensemble.client(1);
    for scheme in ["ip", "auth"] {
        for n in 0..10 {
            client
                .authenticate(format!("user{n}:secret").into())
                .unwrap();
        }
        let acl = (0..30_000).map(|perms| entry(perms, scheme)).collect();
        assert_eq!(create_with(&mut client, acl), ErrorCode::INVALID_ACL.0);
    }
    assert_eq!(client.create("/b").unwrap(), 0);
    assert_eq!(ensemble.leader(), leader);
}

#[test]
fn a_connection_has_so_many_identities_and_none_that_is_long() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    // The client's address counts as an identity.
    for n in 1..limits::IDENTITIES {
        assert_eq!(client.authenticate(format!("{n}:x").into()).unwrap(), 0);
    }
    assert_eq!(client.authenticate("1:x".into()).unwrap(), 0, "it is known");
    let failed = ErrorCode::AUTH_FAILED.0;
    assert_eq!(client.authenticate("one:more".into()).unwrap(), failed);
    assert!(
        client.ping().and_then(|()| client.answer()).is_err(),
        "it is closed"
    );
    let long = Bytes::from(vec![b'x'; limits::CREDENTIAL_BYTES + 1]);
    assert_eq!(ensemble.client(1).authenticate(long).unwrap(), failed);
}

#[test]
fn a_password_may_be_a_long_token() {
    let ensemble = Ensemble::start(1);
    let credential = format!("user:{}", "x".repeat(100_000));
    assert_eq!(
        ensemble.client(1).authenticate(credential.into()).unwrap(),
        0
    );
}

#[test]
fn jute_maxbuffer_raises_the_limits_on_acls_identities_and_listed_watches() {
    let ensemble = Ensemble::start_with(1, "jute.maxbuffer=2000000\n");
    let mut client = ensemble.client(1);
    let most = 2 * limits::ACL_ENTRIES as i32;
    for (entries, code) in [(most + 1, ErrorCode::INVALID_ACL.0), (most, 0)] {
        let acl = (0..entries).map(|perms| entry(perms, "ip")).collect();
        assert_eq!(create_with(&mut client, acl), code);
    }
    for (more, is_refused) in [(0, false), (1, true)] {
        let exist = (0..2 * limits::LISTED_WATCHES + more).map(|n| format!("/{n}"));
        let watches = SetWatches {
            exist: exist.collect(),
            ..SetWatches::default()
        };
        client.send(&Request::SetWatches(watches)).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
        let report = ensemble.ask(1, "wchc");
        assert_eq!(report.contains("Raise jute.maxbuffer"), is_refused);
        assert_eq!(report.contains("\t/7\n"), !is_refused);
    }
    let taken = (0..).take_while(|n| client.authenticate(format!("{n}:x").into()).unwrap() == 0);
    assert_eq!(taken.count(), 2 * limits::IDENTITIES - 1);
}

/// A request of sixteen bytes per node, for an answer of ten thousand bytes each.
fn read_often(times: usize) -> Request {
    let (path, watch) = ("/a".to_owned(), false);
    Request::MultiRead(vec![Request::GetData { path, watch }; times])
}

#[test]
fn one_answer_holds_so_much_and_says_what_is_missing() {
    let ensemble = Ensemble::start_with(1, "clientMemoryLimitInMb=8\n");
    let mut client = ensemble.client(1);
    client.create("/a").unwrap();
    client.send(&read_often(1_000)).unwrap();
    let (code, mut answer) = client.whole_answer().unwrap();
    let results = read_results(&mut answer).unwrap();
    let missing = MultiResult::Error(ErrorCode::THROTTLED_OP);
    let read = results.iter().position(|result| *result == missing);
    assert_eq!((code, results.len()), (0, 1_000));
    assert_eq!(read, Some(limits::ANSWER_FRAMES * 0xf_ffff / 10_000));
    let metrics = ensemble.metrics(1);
    assert!(
        metrics.contains("limits_reached_total{limit=\"answer\"} 1"),
        "{metrics}"
    );
}

#[test]
fn click_house_may_put_a_hundred_thousand_paths_into_one_read_but_not_into_a_write() {
    let ensemble = Ensemble::start_with(1, "clickHouseExtensions=true\n");
    let mut client = ensemble.client(1);
    let (path, watch) = (format!("/{}", "x".repeat(111)), false);
    client.create(&path).unwrap();
    let (exists, version) = (
        Request::Exists {
            path: path.clone(),
            watch,
        },
        -1,
    );
    client
        .send(&Request::MultiRead(vec![exists; 100_000]))
        .unwrap();
    let (code, mut answer) = client.whole_answer().unwrap();
    let results = read_results(&mut answer).unwrap();
    assert_eq!((code, results.len()), (0, 100_000));
    assert!(!results.iter().any(|it| matches!(it, MultiResult::Error(_))));
    let write = Request::Multi(vec![Request::Check { path, version }; 10_000]);
    assert!(client.send(&write).and_then(|()| client.answer()).is_err());
}

#[test]
fn the_connection_that_holds_most_is_closed_and_the_others_are_served() {
    let ensemble = Ensemble::start_with(1, "clientMemoryLimitInMb=1\n");
    let mut modest = ensemble.client(1);
    modest.create("/a").unwrap();
    // Each asks for 4 MB three times, and reads nothing. The system's buffers can take one whole
    // answer, and the server holds the rest.
    let mut greedy: Vec<Client> = (0..10).map(|_| ensemble.client(1)).collect();
    for client in &mut greedy {
        client.send_often(&read_often(400), 3).unwrap();
    }
    let none = "limits_reached_total{limit=\"memory\"} 0";
    wait("somebody is closed", || !ensemble.metrics(1).contains(none));
    assert!(modest.exists("/a").unwrap());
    // Watches count with their paths.
    let mut watcher = ensemble.client(1);
    let watched = (0..40).try_for_each(|n| {
        let path = format!("/{n}{}", "x".repeat(900_000));
        watcher.send(&Request::AddWatch { path, mode: 0 })?;
        watcher.answer().map(drop)
    });
    assert!(watched.is_err());
    assert!(modest.exists("/a").unwrap());
}

#[test]
fn probes_and_the_super_user_get_in_when_clients_have_taken_all_connections() {
    // The digest of super:test.
    let settings = "maxClientCnxns=3\nDigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=\n";
    let ensemble = Ensemble::start_with(1, settings);
    let mut clients: Vec<Client> = (0..3).map(|_| ensemble.client(1)).collect();
    assert!(ensemble.serves(1));
    let mut another = ensemble.client(1);
    let mut who_fixes = ensemble.client(1);
    assert_eq!(who_fixes.authenticate("super:test".into()).unwrap(), 0);
    assert!(another.answer().is_err(), "it is closed soon");
    assert_eq!(who_fixes.create("/a").unwrap(), 0);
    assert!(
        clients
            .iter_mut()
            .all(|client| client.exists("/a").unwrap())
    );
}

#[test]
fn a_client_can_reconnect_when_its_old_connection_has_the_last_place() {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=1\n");
    let mut old = ensemble.client(1);
    let mut client = ensemble.client_of(1, old.session.clone()).unwrap();
    assert_eq!(client.session.id, old.session.id);
    assert!(old.answer().is_err(), "it is closed");
    outlast(Duration::from_millis(limits::RESERVED_MS + 500));
    assert_eq!(client.create("/a").ok(), Some(0));
}

#[test]
fn read_answers_and_fired_watches_free_their_memory() {
    let ensemble = Ensemble::start(1);
    let (mut watcher, mut client) = (ensemble.client(1), ensemble.client(1));
    let path = format!("/{}", "x".repeat(900_000));
    let exists = Request::Exists {
        path: path.clone(),
        watch: true,
    };
    watcher.send(&exists).unwrap();
    watcher.answer().unwrap();
    let is_free = || ensemble.metrics(1).contains("client_memory_bytes 0\n");
    assert!(!is_free(), "the watch counts");
    // Both the answer and the event repeat the path.
    assert_eq!(client.create(&path).unwrap(), 0);
    watcher.answer().unwrap();
    wait("nothing is held", is_free);
    // The end of a session would free its memory, too.
    assert!(watcher.exists("/").unwrap() && client.exists("/").unwrap());
}

/// Writes in flight have a limit for all clients together. Above it, each client may still have
/// one.
#[test]
fn writes_that_nobody_can_read_leave_room_for_others() {
    let ensemble = Ensemble::start(1);
    let mut garbled = ensemble.client(1);
    let body = vec![0x7f; 1_000_000];
    for _ in 0..=limits::OUTSTANDING_BYTES / body.len() {
        garbled.send_body(OpCode::Create, &body).unwrap();
        let refused = ErrorCode::MARSHALLING_ERROR.0;
        assert_eq!(garbled.answer().unwrap(), refused);
    }
    let mut client = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for path in ["/a", "/b", "/c"] {
        client.ask_for(path).unwrap();
    }
    wait("all three are under way", || {
        ensemble
            .ask(1, "mntr")
            .contains("zk_outstanding_requests\t3\n")
    });
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
}

/// A search takes longer the more nodes there are. A short frame asks for it, and thousands can
/// arrive at once.
#[test]
fn clients_that_search_many_nodes_again_and_again_do_not_block_others() {
    const TIMES: usize = 2_000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    // More clients than there are threads.
    let mut owners: Vec<Client> = (0..10).map(|n| owner(&ensemble, n, 1_000)).collect();
    for owner in &mut owners {
        owner.send_often(&search(), TIMES).unwrap();
    }
    for path in ["/b", "/c", "/d"] {
        client.create(path).unwrap();
    }
    // Each answer has a length, a header and an empty list.
    let is_done = |one: &Client| one.unread_bytes() == TIMES as u64 * 24;
    assert!(!owners.iter().any(is_done), "it had to wait");
}

/// A client that does one thing after the other reads nothing while it writes.
#[test]
fn a_client_with_unread_answers_can_write_a_request_of_full_length() {
    let ensemble = Ensemble::start(1);
    let (mut other, mut client) = (ensemble.client(1), ensemble.client(1));
    client.take_little_at_once().unwrap();
    let data = |path: &str| {
        Request::Create(CreateRequest {
            op: OpCode::Create,
            path: path.into(),
            data: Some(vec![7; 1_000_000].into()),
            acl: AclList::open(),
            flags: 0,
            ttl: -1,
        })
    };
    other.send(&data("/a")).unwrap();
    assert_eq!(other.answer().unwrap(), 0);
    for _ in 0..20 {
        client.ask_for_data("/a").unwrap();
    }
    client.send(&data("/b")).unwrap();
    (0..21).for_each(|_| assert_eq!(client.answer().unwrap(), 0));
}

#[test]
fn the_watches_of_a_closed_connection_are_removed_in_parts() {
    const FRAMES: usize = 5;
    const IN_A_FRAME: usize = 60_000;
    let ensemble = Ensemble::start(1);
    let mut watcher = ensemble.client(1);
    for frame in 0..FRAMES {
        let exist = (0..IN_A_FRAME).map(|n| format!("/{frame}-{n}"));
        let watches = SetWatches {
            exist: exist.collect(),
            ..SetWatches::default()
        };
        watcher.send(&Request::SetWatches(watches)).unwrap();
        assert_eq!(watcher.answer().unwrap(), 0);
    }
    let left = || -> usize {
        let answer = ensemble.ask(1, "mntr");
        let mut lines = answer.lines();
        let count = lines.find_map(|line| line.strip_prefix("zk_watch_count\t"));
        count.unwrap().parse().unwrap()
    };
    assert_eq!(left(), FRAMES * IN_A_FRAME);
    drop(watcher);
    let first = std::iter::repeat_with(left).find(|left| *left < FRAMES * IN_A_FRAME);
    assert_ne!(first, Some(0), "whoever needed the watches had to wait");
    wait("nothing is left", || left() == 0);
}

#[test]
fn requests_that_are_too_long_are_counted() {
    let ensemble = Ensemble::start_with(1, "jute.maxbuffer=2000\n");
    // A server takes the first four bytes for a length.
    assert_eq!(ensemble.ask(1, "GET "), "");
    wait_until_counted(&ensemble, "request", 1);
    let mut client = ensemble.client(1);
    client.send_body(OpCode::SetData, &[0; 3_000]).unwrap();
    wait_until_counted(&ensemble, "request", 2);
}

#[test]
fn clients_that_retry_at_the_connection_limit_keep_no_probe_out() {
    let ensemble = Ensemble::start_with(1, "maxCnxns=1\n");
    let mut held = Vec::new();
    for _ in 0..4 * limits::RESERVED_CONNECTIONS {
        held.push(ensemble.client_of(1, crate::ensemble::Session::NEW));
        assert_eq!(ensemble.ask(1, "ruok"), "imok");
    }
    assert!(held[0].is_ok());
}
