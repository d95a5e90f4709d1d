//! A tree that fills the memory of a voter.

use node_client::{CreateMode, op};
use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Id};

use crate::ensemble::{Client, Ensemble, wait};

const REFUSED: i32 = ErrorCode::SYSTEM_ERROR.0;
/// It leaves the tree 5 MiB.
const SMALL: &str = "memoryLimitInMb=16\n";

fn call(client: &mut Client, request: &Request) -> i32 {
    client.send(request).unwrap();
    client.answer().unwrap()
}

fn create(path: &str, bytes: usize, mode: CreateMode) -> Request {
    op::create(path, vec![7; bytes], mode)
}

/// Creates nodes until not even an empty one fits. Its writes do not wait for each other.
fn fill(client: &mut Client) {
    for bytes in [100_000, 2000, 0] {
        client
            .send_often(&create("/n", bytes, CreateMode::PersistentSequential), 80)
            .unwrap();
        let codes: Vec<_> = (0..80).map(|_| client.answer().unwrap()).collect();
        assert!(
            codes.iter().all(|code| [0, REFUSED].contains(code)) && codes[79] == REFUSED,
            "{codes:?}"
        );
    }
}

#[test]
fn growth_is_refused_and_all_else_goes_on() {
    let ensemble = Ensemble::start_with(1, SMALL);
    let client = &mut ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), 0);
    fill(client);
    // The limit, and a quarter of a reserve for the runaway's place.
    let end = (5 << 20) + (5 << 20) / 160;
    assert!(ensemble.count(1, "zookeeper_node_tree_bytes").abs_diff(end) < 10_000);
    let id = Id {
        scheme: "digest".into(),
        id: "name:hash".into(),
    };
    let acl = vec![Acl { perms: 31, id }].into();
    let set_acl = Request::SetAcl {
        path: "/n0000000001".into(),
        acl,
        version: -1,
    };
    assert_eq!(call(client, &set_acl), REFUSED);
    let mut newcomer = ensemble.client(1);
    for (request, code) in [
        (op::set("/a", vec![0; 20_000], None), REFUSED),
        (create("/leader", 100, CreateMode::Persistent), 0),
        (create("/large", 10_000, CreateMode::Ephemeral), REFUSED),
        (op::set("/a", vec![0; 10_000], Some(0)), 0),
        (create("/locks", 0, CreateMode::Container), 0),
        (create("/locks/held", 4096, CreateMode::Ephemeral), 0),
    ] {
        assert_eq!(call(&mut newcomer, &request), code, "{:?}", request.path());
    }

    let swap = |bytes| {
        Request::Multi(vec![
            create("/b", bytes, CreateMode::Persistent),
            op::delete("/a", None),
        ])
    };
    for (bytes, is_swapped) in [(20_000, false), (10_000, true)] {
        call(client, &swap(bytes));
        assert_eq!(
            [client.exists("/b").unwrap(), !client.exists("/a").unwrap()],
            [is_swapped; 2]
        );
    }

    let lock = create("/locks/n", 0, CreateMode::EphemeralSequential);
    assert_eq!(
        (0..1000).take_while(|_| call(client, &lock) == 0).count(),
        100
    );
    assert_eq!(
        call(&mut newcomer, &lock),
        0,
        "one session cannot take the reserve"
    );
    assert_eq!(call(client, &op::delete("/n0000000001", None)), 0);
    assert_eq!(client.create("/again").unwrap(), 0);
}

#[test]
fn containers_leave_room_for_locks() {
    let ensemble = Ensemble::start_with(1, SMALL);
    let client = &mut ensemble.client(1);
    fill(client);
    let container = |n| create(&format!("/{n}"), 4096, CreateMode::Container);
    assert!((0..1000).any(|n| call(client, &container(n)) == REFUSED));
    assert_eq!(
        call(client, &create("/lock", 4096, CreateMode::Ephemeral)),
        0
    );
}

#[test]
fn the_smallest_voter_counts_even_while_it_is_down_and_an_observer_does_not() {
    let mut ensemble = Ensemble::prepared(4);
    let observer = ensemble.election_address(4).replace("127.0.0.1", "") + "\n";
    ensemble.configure(1, SMALL);
    ensemble.configure(4, "memoryLimitInMb=4\n");
    for id in 1..=4 {
        ensemble.edit(id, |text| {
            text.replace(&observer, &observer.replace('\n', ":observer\n"))
        });
        ensemble.run(id);
    }
    (1..=4).for_each(|id| ensemble.wait_until_serving(id));
    let has_limit = |id| {
        ensemble
            .ask(id, "srvr")
            .contains(&format!("/{}\n", 5 << 20))
    };
    wait("the leader knows the limit", || {
        ensemble.leader().is_some_and(has_limit)
    });
    assert_ne!(ensemble.leader(), Some(1));
    ensemble.stop(1);
    fill(&mut ensemble.client(2));
    assert!(ensemble.count(2, "zookeeper_node_tree_bytes") > 5_000_000);
    ensemble.edit(1, |text| text.replace(SMALL, "memoryLimitInMb=64\n"));
    ensemble.run(1);
    wait("there is room", || {
        ensemble.client(2).create("/more").unwrap() == 0
    });
}

#[test]
fn a_tree_above_its_limit_still_takes_sessions_and_locks_and_a_key_lifts_the_limit() {
    let mut ensemble = Ensemble::start_with(1, SMALL);
    fill(&mut ensemble.client(1));
    ensemble.edit(1, |text| text.replace(SMALL, "memoryLimitInMb=8\n"));
    for (settings, code) in [("", REFUSED), ("enforceMemoryLimit=false\n", 0)] {
        ensemble.stop(1);
        ensemble.configure(1, settings);
        ensemble.run(1);
        ensemble.wait_until_serving(1);
        let client = &mut ensemble.client(1);
        assert_eq!(
            call(client, &create("/lock", 9, CreateMode::EphemeralSequential)),
            0
        );
        assert_eq!(client.create("/more").unwrap(), code);
    }
}
