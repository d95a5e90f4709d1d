//! Memory that clients take up must count towards a limit for as long as it is in use.

use std::io::{Read, Write};
use std::time::Duration;

use node_core::limits;
use node_core::proto::client::{OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Id};
use node_core::proto::txn::Txn;

use crate::ensemble::{Client, Ensemble, wait};
use crate::readings::{number_after, outstanding};
use crate::requests::create;
use crate::time::wait_until_steady;

/// The same, once it has stopped growing.
pub(crate) fn settled_outstanding(ensemble: &Ensemble) -> usize {
    wait_until_steady("no more writes are taken", Duration::from_secs(1), || {
        outstanding(ensemble)
    });
    outstanding(ensemble)
}

/// A `setACL` with this many different `auth` entries.
pub(crate) fn set_auth(path: &str, entries: i32) -> Request {
    let entry = |perms: i32| {
        let (scheme, id) = ("auth".into(), String::new());
        let id = Id { scheme, id };
        Acl { perms, id }
    };
    Request::SetAcl {
        path: path.into(),
        acl: (0..entries).map(entry).collect(),
        version: -1,
    }
}

/// Sends requests as far as the server takes them.
pub(crate) fn offer(client: &mut Client, request: &Request, times: usize) {
    client.give_up_writing_after(Duration::from_secs(1));
    let _not_all_taken = client.send_often(request, times);
    assert!(client.hears_nothing_for(Duration::from_secs(1)));
}

/// Each request of 9 kB becomes a proposal of 500 kB. The disk hangs only so that they can be
/// counted.
#[test]
fn a_write_counts_with_the_identities_that_its_acl_will_get() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let credential = format!("{}:x", "y".repeat(980));
    assert_eq!(client.authenticate(credential.into()).unwrap(), 0);
    let set = set_auth("/", 500);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    offer(&mut client, &set, 250);
    wait("most are proposed", || outstanding(&ensemble) > 60);
    assert!(client.hears_nothing_for(Duration::from_millis(300)));
    let bytes = outstanding(&ensemble) * 500_000;
    assert!(bytes <= limits::OUTSTANDING_BYTES, "{bytes}");
}

/// They are still on their way, and the next connection could add as much again.
#[test]
fn the_writes_of_a_closed_connection_count_until_they_are_committed() {
    let ensemble = Ensemble::start(1);
    let (mut first, mut second) = (ensemble.client(1), ensemble.client(1));
    let set = Request::SetData {
        path: "/none".into(),
        data: Some(vec![7; 1_000_000].into()),
        version: -1,
    };
    let most = limits::OUTSTANDING_BYTES / 1_000_000;
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    (0..most).for_each(|_| first.send(&set).unwrap());
    let _too_long = first.send_body(OpCode::SetData, &vec![0; 1_100_000]);
    assert!(first.answer().is_err(), "it is closed");
    wait("all are proposed", || outstanding(&ensemble) == most);
    offer(&mut second, &set, 2);
    assert_eq!(outstanding(&ensemble), most + 1);

    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    wait("all are committed", || outstanding(&ensemble) == 0);
    let mut third = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    third.send_often(&set, 3).unwrap();
    wait("there is room again", || outstanding(&ensemble) >= 3);
}

#[test]
fn an_answer_counts_in_full_until_its_end_is_sent() {
    const MEGABYTES: usize = 24;
    let ensemble = Ensemble::start_with(1, "jute.maxbuffer=25000000\n");
    let mut client = ensemble.client(1);
    let data = vec![7; MEGABYTES * 1_000_000];
    client
        .send(&create("/a".into(), Some(data.into())))
        .unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    let mut reader = ensemble.client(1);
    reader.take_little_at_once().unwrap();
    reader.ask_for_data("/a").unwrap();
    let mut read = 0;
    while read < 12_000_000 {
        read += reader.read_some(64 * 1024).unwrap();
    }
    let counted = number_after(&ensemble.metrics(1), "client_memory_bytes");
    assert!(counted >= Some(MEGABYTES * 999_000), "{counted:?}");
}

/// Each operation arrives in 17 bytes. All that wait can be committed, and so decoded, in one step.
#[test]
fn a_multi_counts_with_its_decoded_operations() {
    const OPERATIONS: usize = 10_000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let (path, version) = (String::new(), -1);
    let multi = Request::Multi(vec![Request::Check { path, version }; OPERATIONS]);
    let fitting = limits::OUTSTANDING_BYTES / (OPERATIONS * size_of::<Txn>());
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    offer(&mut client, &multi, 2 * fitting);
    let taken = outstanding(&ensemble);
    assert!(taken <= fitting, "{taken} of {fitting}");
}

/// With five servers, the leader holds the writes of four followers besides its own.
#[test]
fn a_follower_takes_only_a_share_of_the_writes_that_its_leader_can_hold() {
    // Servers give up when their disks have hung for a while. A busy machine needs longer than the
    // usual limits to send the writes.
    let ensemble = Ensemble::start_with(3, "minSilenceMs=40000\nsyncLimit=400\n");
    let follower = ensemble.leader().unwrap() % 3 + 1;
    let mut client = ensemble.client(follower);
    let set = Request::SetData {
        path: "/none".into(),
        data: Some(vec![7; 1_000_000].into()),
        version: -1,
    };
    (1..=3).for_each(|id| ensemble.disk(id).set_faults(|faults| faults.hangs = true));
    client.take_little_at_once().unwrap();
    client.give_up_writing_after(Duration::from_millis(500));
    // Only the server's own count tells: the kernel takes megabytes more than the server has read.
    let _not_all_taken = client.send_often(&set, 40);
    let taken = || number_after(&ensemble.ask(follower, "mntr"), "zk_outstanding_requests");
    wait("some are taken", || taken() > Some(0));
    let bytes = taken().unwrap() * 1_000_000;
    assert!(4 * bytes <= limits::OUTSTANDING_BYTES, "{bytes}");
}

#[test]
fn many_clients_with_one_large_write_each_wait_for_room_and_a_small_write_does_not() {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=0\n");
    let set = |bytes: usize| Request::SetData {
        path: "/none".into(),
        data: Some(vec![7; bytes].into()),
        version: -1,
    };
    let most = (limits::OUTSTANDING_BYTES + limits::FIRST_WRITES_BYTES).div_ceil(1_000_000);
    let mut clients: Vec<_> = (0..most + 5).map(|_| ensemble.client(1)).collect();
    let mut modest = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for client in &mut clients {
        client.send(&set(1_000_000)).unwrap();
    }
    wait("there is no more room", || outstanding(&ensemble) >= most);
    offer(&mut modest, &set(10), 1);
    assert_eq!(outstanding(&ensemble), most + 1);

    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for client in &mut clients {
        assert_eq!(client.answer().unwrap(), ErrorCode::NO_NODE.0);
    }
}

/// The factors were measured with a release build. It reached 612 MiB while clients set watches and
/// wrote one node.
#[test]
fn waiting_writes_leave_a_server_of_512_mib_room_for_watches() {
    const MEMORY: usize = 512 * 1024 * 1024;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let set = Request::SetData {
        path: "/".into(),
        data: Some(vec![7; 1_000_000].into()),
        version: -1,
    };
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    offer(&mut client, &set, 80);
    let writes = 3 * (outstanding(&ensemble) * 1_000_000 + limits::FIRST_WRITES_BYTES);
    // The watches of closed connections are still being removed while others take their room.
    let watches = 2 * MEMORY / limits::CLIENT_MEMORY_PART as usize;
    let all = writes + watches + limits::COMMITTED_LOG_BYTES;
    assert!(all < MEMORY, "{} MiB", all >> 20);
}

/// The leader keeps each entry twice: decoded for its next checks, and encoded in the proposal.
#[test]
fn a_write_counts_with_the_decoded_entries_that_auth_adds() {
    const ID_BYTES: usize = 36;
    let ensemble = Ensemble::start(1);
    let mut clients = [(); 2].map(|()| ensemble.client(1));
    for client in &mut clients {
        for n in 0..50 {
            assert_eq!(client.authenticate(format!("{n}:x").into()).unwrap(), 0);
        }
    }
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for client in &mut clients {
        offer(client, &set_auth("/", 20), 600);
    }
    let bytes = settled_outstanding(&ensemble) * 50 * 20 * (size_of::<Acl>() + 2 * ID_BYTES);
    assert!(bytes <= limits::OUTSTANDING_BYTES, "{bytes}");
}

/// Each byte that is not valid UTF-8 becomes three.
#[test]
fn the_identities_of_a_connection_count() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    for n in 0..60 {
        assert_eq!(
            client
                .authenticate(vec![128 + n; 960 + n as usize].into())
                .unwrap(),
            0
        );
    }
    assert!(client.hears_nothing_for(Duration::from_millis(300)));
    let counted = number_after(&ensemble.metrics(1), "client_memory_bytes");
    assert!(counted >= Some(150_000), "{counted:?}");
}

/// Each arrives in a few bytes, and took about 300 in a release build. Closed connections can leave
/// millions of them behind.
#[test]
fn a_tiny_write_counts_with_its_places_in_the_queues() {
    let ensemble = Ensemble::start(1);
    let mut clients = [(); 20].map(|()| ensemble.client(1));
    let set = |bytes: usize| Request::SetData {
        path: "/none".into(),
        data: Some(vec![7; bytes].into()),
        version: -1,
    };
    let large = limits::OUTSTANDING_BYTES / 1_000_000;
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    clients[0].send_often(&set(1_000_000), large).unwrap();
    wait("little room is left", || outstanding(&ensemble) == large);
    for client in &mut clients {
        client.send_often(&set(0), 500).unwrap();
    }
    let tiny = settled_outstanding(&ensemble) - large;
    assert!(tiny * 250 < 1_000_000, "{tiny}");
}

#[test]
fn input_behind_a_word_costs_no_session_its_connection() {
    let ensemble = Ensemble::start_with(1, "clientMemoryLimitInMb=1\n");
    let held = || number_after(&ensemble.ask(1, "mntr"), "zk_client_memory_bytes").unwrap();
    let (mut watcher, mut number) = (ensemble.client(1), 0);
    while held() < (1 << 20) - 40_000 {
        for _ in 0..=((1 << 20) - held()) / 40_000 {
            number += 1;
            let (path, watch) = (format!("/{number}{}", "p".repeat(3_000)), true);
            watcher.send(&Request::Exists { path, watch }).unwrap();
            watcher.answer().unwrap();
        }
    }
    let (mut caller, mut answer) = (ensemble.connect(1), [0; 4]);
    caller
        .write_all(&[&b"ruok"[..], &[0; 70_000]].concat())
        .unwrap();
    caller.read_exact(&mut answer).unwrap();
    assert!(watcher.exists("/").unwrap());
}
