//! Requests whose cost has no natural bound.

use std::io::ErrorKind;

use node_core::proto::client::{Request, SetWatches};
use node_core::proto::code::ErrorCode;
use node_core::zxid::Zxid;

use crate::ensemble::Ensemble;
use crate::requests::{ephemeral, owner, pipeline};

#[track_caller]
fn check_reached(ensemble: &Ensemble, limit: &str, times: usize) {
    let metrics = ensemble.metrics(1);
    assert!(
        metrics.contains(&format!("{{limit=\"{limit}\"}} {times}\n")),
        "{metrics}"
    );
}

#[test]
fn a_session_has_only_so_many_ephemeral_nodes() {
    let ensemble = Ensemble::start_with(1, "ephemeralLimitInKb=2\n");
    let (mut client, refused) = (ensemble.client(1), ErrorCode::QUOTA_EXCEEDED.0);
    let eleven: Vec<_> = (0..11).map(ephemeral).collect();
    // A multi that fails leaves nothing that counts.
    pipeline(&mut client, &[Request::Multi(eleven.clone())]);
    assert_eq!(
        pipeline(&mut client, &eleven),
        [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, refused]
    );
    let delete = Request::Delete {
        path: "/0".into(),
        version: -1,
    };
    assert_eq!(
        pipeline(&mut client, &[delete, ephemeral(10), ephemeral(11)]),
        [0, 0, refused]
    );
    assert_eq!(client.create("/persistent").unwrap(), 0);
    assert_eq!(pipeline(&mut ensemble.client(1), &[ephemeral(11)]), [0]);
    check_reached(&ensemble, "ephemerals", 3);
}

/// ClickHouse takes a lock for each partition of a table that it mutates.
#[test]
fn a_session_may_have_12_000_locks() {
    let ensemble = Ensemble::start(1);
    let mut client = owner(&ensemble, 0, 12_000);
    assert_eq!(pipeline(&mut client, &[Request::CloseSession]), [0]);
    assert!(!ensemble.client(1).exists("/11999").unwrap());
}

#[test]
fn watchers_that_miss_events_of_a_huge_transaction_lose_their_connections() {
    let ensemble = Ensemble::start_with(1, "watchEventLimit=100000\n");
    let watch = |path: &str| {
        let (mut client, path) = (ensemble.client(1), path.to_owned());
        assert_eq!(
            pipeline(&mut client, &[Request::AddWatch { path, mode: 1 }]),
            [0]
        );
        client
    };
    let mut writer = watch("/other");
    assert_eq!(writer.create("/a").unwrap(), 0);
    let watchers: Vec<_> = (0..50).map(|_| watch("/")).collect();
    let each = 100_000 / watchers.len();
    let set = Request::SetData {
        path: "/a".into(),
        data: None,
        version: -1,
    };
    assert_eq!(
        pipeline(&mut writer, &[Request::Multi(vec![set; each + 1])]),
        [0]
    );
    for mut watcher in watchers {
        let end = (0..=each).find_map(|_| watcher.answer().err());
        assert_eq!(end.map(|end| end.kind()), Some(ErrorKind::UnexpectedEof));
    }
    assert!(writer.exists("/a").unwrap());
    check_reached(&ensemble, "events", 1);
}

#[test]
fn a_set_watches_in_several_parts_loses_no_path_and_has_one_answer() {
    const EACH: usize = 5_000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let paths = |list: &str| (0..EACH).map(|n| format!("/{list}{n}")).collect::<Vec<_>>();
    let request = Request::SetWatches2 {
        watches: SetWatches {
            relative_zxid: Zxid::ZERO,
            data: paths("data"),
            exist: paths("exist"),
            child: paths("child"),
        },
        persistent: vec![],
        recursive: paths("recursive"),
    };
    for _ in 0..2 {
        client.send(&request).unwrap();
        let mut deleted = Vec::new();
        while let (-1, _, mut event) = client.numbered_answer().unwrap() {
            let _type_and_state: i64 = event.read().unwrap();
            deleted.push(event.read::<String>().unwrap());
        }
        assert_eq!(deleted, [paths("data"), paths("child")].concat());
        assert!(!client.exists("/data0").unwrap());
        let metrics = ensemble.metrics(1);
        assert!(
            metrics.contains(&format!("\nwatch_count {}\n", 2 * EACH)),
            "{metrics}"
        );
    }
}

#[test]
fn a_multi_may_have_all_operations_that_fit_into_a_request() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let mut checks = |path: String| {
        let (count, version) = (1_048_000 / (17 + path.len()), -1);
        let multi = Request::Multi(vec![Request::Check { path, version }; count]);
        pipeline(&mut client, &[multi])[0]
    };
    for levels in [1, 7, 8, 800] {
        assert_eq!(checks("/a".repeat(levels)), 0);
    }
    assert_eq!(checks("/".repeat(800)), ErrorCode::MARSHALLING_ERROR.0);
    check_reached(&ensemble, "multi", 1);
}

/// ClickHouse sends it for one insert into a KeeperMap table.
#[test]
fn a_multi_of_12_000_creates_is_applied_through_a_follower() {
    let ensemble = Ensemble::start(3);
    let mut client = ensemble.client(ensemble.leader().unwrap() % 3 + 1);
    let creates = (0..12_000).map(|n| crate::requests::create(format!("/{n}"), Some("row".into())));
    assert_eq!(
        pipeline(&mut client, &[Request::Multi(creates.collect())]),
        [0]
    );
    assert!(client.exists("/11999").unwrap());
}

#[test]
fn a_list_may_take_half_of_the_memory_of_clients() {
    let refused = ErrorCode::MARSHALLING_ERROR.0;
    for (settings, expected) in [
        ("clientMemoryLimitInMb=8\n", refused),
        ("clientMemoryLimitInMb=9\n", refused),
        ("clientMemoryLimitInMb=8\njute.maxbuffer=2000000\n", 0),
        ("clientMemoryLimitInMb=10\n", 0),
    ] {
        let ensemble = Ensemble::start_with(1, settings);
        let mut client = ensemble.client(1);
        for n in 0..5 {
            let path = format!("/{n}{}", "x".repeat(1_000_000));
            client.send(&crate::requests::create(path, None)).unwrap();
            assert_eq!(client.answer().unwrap(), 0);
        }
        for watch in [false, true] {
            let path = "/".into();
            client.send(&Request::GetChildren { path, watch }).unwrap();
            assert_eq!(client.answer().unwrap(), expected);
        }
    }
}

#[test]
fn a_multi_read_may_have_all_reads_that_fit_into_a_request() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    for (slashes, expected) in [(800, ErrorCode::MARSHALLING_ERROR.0), (1, 0)] {
        let (path, watch, count) = ("/".repeat(slashes), false, 1_048_000 / (14 + slashes));
        let reads = vec![Request::GetData { path, watch }; count];
        client.send(&Request::MultiRead(reads)).unwrap();
        assert_eq!(client.answer().unwrap(), expected);
    }
}
