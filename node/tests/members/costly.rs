//! Limits that only very many or very large requests reach.

use node_core::limits;
use node_core::proto::client::Request;

use crate::cpu_times::CpuTimes;
use crate::ensemble::{Client, Ensemble, wait};
use crate::own_process::alone;
use crate::readings::{outstanding, wait_until_counted};
use crate::requests::{create, entry, ephemeral, owner, pipeline, search};

/// Answers are of no use to a client that has long given up its server.
#[test]
fn the_first_of_many_answers_arrives_long_before_the_last() {
    alone(|| {
        const TIMES: usize = 3_000;
        let ensemble = Ensemble::start(1);
        let mut client = owner(&ensemble, 0, 1_000);
        let begin = CpuTimes::now();
        client.send_often(&search(), TIMES).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
        let first = begin.busiest();
        (1..TIMES).for_each(|_| assert_eq!(client.answer().unwrap(), 0));
        let all = begin.busiest();
        assert!(first < all / 4, "{first:?} of {all:?}");
    });
}

/// Each request goes to the leader with the identities of its client.
#[test]
fn many_writes_with_long_identities_do_not_cost_a_follower_its_leader() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut modest = ensemble.client(follower);
    assert_eq!(modest.create("/a").unwrap(), 0);
    let mut clients: Vec<Client> = (0..20).map(|_| ensemble.client(follower)).collect();
    for client in &mut clients {
        for n in 1..limits::IDENTITIES {
            let name = format!("{n}{}:x", "y".repeat(limits::CREDENTIAL_BYTES - 10));
            assert_eq!(client.authenticate(name.into()).unwrap(), 0);
        }
    }
    let set = Request::SetData {
        path: "/a".into(),
        data: None,
        version: -1,
    };
    for client in &mut clients {
        client
            .send_often(&set, limits::CONNECTION_OUTSTANDING)
            .unwrap();
    }
    for client in &mut clients {
        for n in 0..limits::CONNECTION_OUTSTANDING {
            assert_eq!(client.answer().unwrap(), 0);
            // On a busy machine, this takes longer than a silent session lives.
            assert!(n % 200 != 0 || modest.exists("/a").unwrap());
        }
    }
    assert_eq!(modest.create("/b").unwrap(), 0);
}

/// Requests that wait for their commits have a limit, with some more room for each connection's
/// first.
#[test]
fn short_requests_that_become_long_do_not_end_a_server_whose_disk_is_full() {
    const TIMES: usize = 200;
    let ensemble = Ensemble::start(1);
    let mut others: Vec<Client> = (0..55).map(|_| ensemble.client(1)).collect();
    // Its connection ends with this timeout, for which the test waits.
    let mut client = ensemble.client_for(1, 15_000);
    for n in 1..limits::IDENTITIES {
        let name = format!("{n}{}:x", "y".repeat(limits::CREDENTIAL_BYTES - 40));
        assert_eq!(client.authenticate(name.into()).unwrap(), 0);
    }
    ensemble.disk(1).fill(100);
    for n in 0..TIMES {
        let mut creates: Vec<_> = (0..8)
            .map(|part| create(format!("/{n}-{part}"), None))
            .collect();
        for request in &mut creates {
            if let Request::Create(create) = request {
                create.acl = vec![entry(31, "auth")].into();
            }
        }
        if client.send(&Request::Multi(creates)).is_err() {
            break;
        }
    }
    wait("the limit is near", || outstanding(&ensemble) >= 56);
    for other in &mut others {
        let _may_be_closed = other.send(&Request::SetData {
            path: "/".into(),
            data: Some(vec![7; 1_000_000].into()),
            version: -1,
        });
    }
    assert!(client.answer().is_err(), "the server takes no more");
    assert!(ensemble.all_live(), "the server has ended");
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    ensemble.wait_until_serving(1);
    assert_eq!(ensemble.client(1).create("/later").unwrap(), 0);
}

#[test]
fn a_client_that_reads_no_events_is_counted() {
    let ensemble = Ensemble::start_with(1, "clientMemoryLimitInMb=1000\n");
    let (mut deaf, mut writer) = (ensemble.client_for(1, 40_000), ensemble.client(1));
    let (path, mode) = ("/".to_owned(), 1);
    deaf.send(&Request::AddWatch { path, mode }).unwrap();
    assert_eq!(deaf.answer().unwrap(), 0);
    let name = "x".repeat(900_000);
    for n in 0..limits::OUTBOX_CLOSE_BYTES / name.len() + 20 {
        assert_eq!(writer.create(&format!("/{n}{name}")).unwrap(), 0);
        // On a busy machine, it would be closed for its silence first.
        let _fails_once_closed = deaf.send(&Request::Ping);
    }
    wait_until_counted(&ensemble, "unread", 1);
}

#[test]
fn the_limit_on_ephemeral_nodes_grows_with_jute_maxbuffer_unless_it_is_set() {
    for (settings, megabytes) in [
        ("", 25),
        ("jute.maxbuffer=13600000\n", 27),
        ("jute.maxbuffer=13600000\nephemeralLimitInKb=2048\n", 2),
    ] {
        let ensemble = Ensemble::start_with(1, settings);
        let mut client = ensemble.client(1);
        let long = |n| ephemeral(format!("{n}{}", "x".repeat(1_000_000)));
        let refused = (0..30).position(|n| pipeline(&mut client, &[long(n)]) != [0]);
        assert_eq!(refused, Some(megabytes));
    }
}
