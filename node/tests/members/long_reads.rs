//! Replies that are made in pieces.

use std::sync::atomic::{AtomicBool, Ordering};

use node_core::proto::client::Request;
use node_core::proto::client::multi::{MultiResult, read_results};
use node_core::proto::data::Stat;

use crate::ensemble::{Client, Ensemble, wait};
use crate::readings::metric;
use crate::requests::create;

const CLOSED_FOR_MEMORY: &str = "zookeeper_node_limits_reached_total{limit=\"memory\"}";

/// A server whose node `/log` has `count` children, with names of this many `bytes`.
fn with_children(settings: &str, count: usize, bytes: usize) -> Ensemble {
    let ensemble = Ensemble::start_with(1, settings);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/log").unwrap(), 0);
    let creates: Vec<_> = (0..count)
        .map(|n| create(format!("/log/{n:0bytes$}"), None))
        .collect();
    for some in creates.chunks(500_000 / (bytes + 60)) {
        client.send(&Request::Multi(some.to_vec())).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
    }
    ensemble
}

fn list(watch: bool) -> Request {
    let path = "/log".into();
    Request::GetChildren2 { path, watch }
}

/// The number of events before the next list, and the number of its names.
fn next_list(client: &mut Client) -> (usize, usize) {
    let mut events = 0;
    loop {
        let (xid, code, mut body) = client.numbered_answer().unwrap();
        if xid != -1 {
            assert_eq!(code, 0);
            let names = body.read::<Vec<String>>().unwrap().len();
            assert_eq!(body.read::<Stat>().unwrap().num_children as usize, names);
            return (events, names);
        }
        events += 1;
    }
}

/// ClickHouse lists the whole log of a table before it starts to replicate.
#[test]
fn a_log_of_220_001_entries_is_listed_alone_and_in_a_multi_read() {
    let ensemble = with_children("", 220_001, 14);
    let mut client = ensemble.client(1);
    client.send(&list(true)).unwrap();
    assert_eq!(next_list(&mut client), (0, 220_001));
    let (path, watch) = ("/log".into(), false);
    client
        .send(&Request::MultiRead(vec![Request::GetChildren {
            path,
            watch,
        }]))
        .unwrap();
    let results = read_results(&mut client.whole_answer().unwrap().1).unwrap();
    assert!(
        matches!(&results[..], [MultiResult::GetChildren(names)] if names.iter().count() == 220_001)
    );
    client.ask_for("/log/next").unwrap();
    assert_eq!(client.numbered_answer().unwrap().0, -1, "the watch fires");
}

#[test]
fn a_list_of_20_mb_shows_exactly_the_changes_whose_events_came_before_it() {
    let ensemble = with_children("", 1_000, 20_000);
    let (mut reader, mut writer) = (ensemble.client(1), ensemble.client(1));
    let (path, mode) = ("/log".into(), 0);
    reader.send(&Request::AddWatch { path, mode }).unwrap();
    assert_eq!(reader.answer().unwrap(), 0);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for n in (0..20_000).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                writer.send(&create(format!("/log/new{n}"), None)).unwrap();
                assert_eq!(writer.answer().unwrap(), 0);
            }
        });
        let mut created = 0;
        while created < 50 {
            reader.send_often(&list(false), 3).unwrap();
            for (events, names) in (0..3).map(|_| next_list(&mut reader)) {
                created += events;
                assert_eq!(names, 1_000 + created);
            }
        }
        is_over.store(true, Ordering::Relaxed);
    });
}

#[test]
fn clients_that_ask_for_more_than_their_memory_are_served_if_they_read_and_closed_if_not() {
    let ensemble = with_children("clientMemoryLimitInMb=32\n", 750, 20_000);
    let ask = |_| {
        let mut client = ensemble.client(1);
        client.send(&list(false)).unwrap();
        client
    };
    std::thread::scope(|scope| {
        for mut client in (0..8).map(ask) {
            scope.spawn(move || assert_eq!(next_list(&mut client), (0, 750)));
        }
    });
    assert_eq!(metric(&ensemble, 1, CLOSED_FOR_MEMORY), 0.0);
    let deaf: Vec<_> = (0..5).map(ask).collect();
    wait("one is closed", || {
        metric(&ensemble, 1, CLOSED_FOR_MEMORY) > 0.0
    });
    drop(deaf);
    assert_eq!(next_list(&mut ask(0)), (0, 750));
    wait("nothing is held", || {
        metric(&ensemble, 1, "zookeeper_node_client_memory_bytes") == 0.0
    });
}
