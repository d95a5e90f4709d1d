//! Clients that wait behind many costly requests.

use std::time::{Duration, Instant};

use node_core::proto::client::Request;

use crate::ensemble::{Client, Ensemble};
use crate::requests::create;

/// A server whose root has so many children that their list is refused at its very end, if clients
/// have little memory.
fn with_a_long_list(settings: &str) -> Ensemble {
    let ensemble = Ensemble::start_with(1, &format!("maxClientCnxns=0\n{settings}"));
    let mut filler = ensemble.client(1);
    for part in 0..20 {
        let creates = (0..10_000).map(|n| create(format!("/{part:02}{n:015}"), None));
        filler.send(&Request::Multi(creates.collect())).unwrap();
        assert_eq!(filler.answer().unwrap(), 0);
    }
    ensemble
}

fn list() -> Request {
    let (path, watch) = ("/".into(), false);
    Request::GetChildren { path, watch }
}

fn clients(ensemble: &Ensemble, count: usize) -> Vec<Client> {
    (0..count).map(|_| ensemble.client(1)).collect()
}

/// More and more clients ask for the list, until the line takes longer than the session may be
/// silent.
#[test]
fn a_client_keeps_its_session_while_its_request_waits() {
    const TIMEOUT: Duration = Duration::from_secs(1);
    let ensemble = with_a_long_list("clientMemoryLimitInMb=8\n");
    for count in [100, 200, 400, 800] {
        let mut busy = clients(&ensemble, count);
        let mut patient = ensemble.client_for(1, TIMEOUT.as_millis() as i32);
        busy.iter_mut().for_each(|it| it.send(&list()).unwrap());
        let begin = Instant::now();
        patient.send(&list()).unwrap();
        patient.answer().unwrap();
        let waited = begin.elapsed();
        let created = patient.create(&format!("/{count}"));
        assert_eq!(created.unwrap(), 0, "after {waited:?}");
        if waited > 3 * TIMEOUT {
            return;
        }
    }
    panic!("the line is too short for this test");
}

/// Its request no longer counts, so it must not stay in memory until its turn.
#[test]
fn a_connection_that_is_closed_for_its_memory_leaves_the_line() {
    let ensemble = with_a_long_list("clientMemoryLimitInMb=1\n");
    let (mut busy, mut large) = (clients(&ensemble, 200), clients(&ensemble, 2));
    // A costly request may pass the line, unless its client's last one was slow.
    for client in &mut large {
        client.send(&list()).unwrap();
        client.answer().unwrap();
    }
    busy.iter_mut().for_each(|it| it.send(&list()).unwrap());
    for (client, bytes) in large.iter_mut().zip([900_000, 300_000]) {
        let (path, watch) = (format!("/{}", "x".repeat(bytes)), false);
        client.send(&Request::Exists { path, watch }).unwrap();
        // Each answer takes a turn of the line. So the first request has arrived before the second
        // begins.
        for mut earlier in busy.drain(..40) {
            earlier.answer().unwrap();
        }
    }
    assert!(large[0].answer().is_err());
    // All of these are ahead of it. The one that sent last need not be the last in line.
    let waits = |client: &Client| client.unread_bytes() == 0;
    assert!(busy.iter().any(waits), "the line has ended");
}
