//! Servers whose disks are full or hang. The tests show which clients are served, which server
//! takes over, and that all servers go on without a restart.

use std::time::{Duration, Instant};

use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;

use crate::ensemble::{Ensemble, SYNC_LIMIT, Session, wait};
use crate::requests::create;
use crate::time::{let_notice, pace, wait_until_steady};

/// Checks that every server has everything that was acknowledged.
fn all_have(ensemble: &Ensemble, size: usize, paths: &[&str]) {
    for id in 1..=size {
        for path in paths {
            // A server that has fallen behind may be catching up, and then closes its connections.
            let has = || {
                let client = ensemble.client_of(id, Session::NEW);
                client.and_then(|mut it| it.exists(path)).is_ok_and(|it| it)
            };
            wait(&format!("server {id} has {path}"), has);
        }
    }
}

/// Waits until the disks of three servers are at rest.
fn wait_for_disks(ensemble: &Ensemble) {
    let operations = || -> u64 { (1..=3).map(|id| ensemble.disk(id).operations()).sum() };
    wait_until_steady(
        "the disks are at rest",
        Duration::from_millis(300),
        operations,
    );
}

/// Makes the leader's disk fail, and waits for another leader. Returns the old leader, and how long
/// that took.
fn hands_over(ensemble: &Ensemble, fail: impl Fn(usize)) -> (usize, Duration) {
    let old = ensemble.leader().unwrap();
    let other = old % 3 + 1;
    let mut client = ensemble.client(other);
    let mut at_leader = ensemble.client(old);
    assert_eq!(client.create("/before").unwrap(), 0);
    fail(old);
    let begin = Instant::now();
    // The other servers are a quorum, so this write does not wait for the leader's disk.
    assert_eq!(client.create("/during").unwrap(), 0);
    wait("another server leads", || {
        ensemble.leader().is_some_and(|new| new != old)
    });
    let took = begin.elapsed();
    // The connection is still open.
    assert_eq!(client.create("/after").unwrap(), 0);
    // Clients of the old leader are disconnected.
    assert!(at_leader.answer().is_err());
    (old, took)
}

#[test]
fn a_leader_whose_disk_hangs_hands_over_and_follows_when_it_works_again() {
    let ensemble = Ensemble::start(3);
    let (old, took) = hands_over(&ensemble, |old| {
        ensemble.disk(old).set_faults(|faults| faults.hangs = true);
    });
    println!("another leader {took:?} after the disk hung");
    assert!(took < Duration::from_secs(10), "{took:?}");
    let said = ensemble.ask(old, "srvr");
    assert!(said.ends_with("serving requests\nDisk hangs\n"), "{said}");
    ensemble.disk(old).set_faults(|faults| faults.hangs = false);
    ensemble.wait_until_serving(old);
    all_have(&ensemble, 3, &["/before", "/during", "/after"]);
    assert!(ensemble.all_live());
}

#[test]
fn a_leader_whose_disk_is_full_hands_over_and_follows_when_there_is_room() {
    let ensemble = Ensemble::start(3);
    let (old, took) = hands_over(&ensemble, |old| ensemble.disk(old).fill(100));
    println!("another leader {took:?} after the disk was full");
    assert!(took < Duration::from_secs(10), "{took:?}");
    let said = ensemble.ask(old, "srvr");
    assert!(said.ends_with("serving requests\nDisk is full\n"), "{said}");
    ensemble
        .disk(old)
        .set_faults(|faults| faults.capacity = None);
    ensemble.wait_until_serving(old);
    all_have(&ensemble, 3, &["/before", "/during", "/after"]);
    assert!(ensemble.all_live());
}

#[test]
fn a_follower_whose_disk_is_full_serves_until_it_is_dropped_and_again_when_there_is_room() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let full = leader % 3 + 1;
    let mut client = ensemble.client(full);
    ensemble.disk(full).fill(100);
    // The others commit what it cannot log, and it stays in sync with them.
    assert_eq!(client.create("/a").unwrap(), 0);
    assert!(client.exists("/a").unwrap());
    wait("its state is told", || {
        ensemble.ask(full, "mntr").contains("zk_disk_full\t1\n")
    });
    assert!(ensemble.ask(full, "srvr").contains("Disk is full\n"));
    // It acknowledges nothing, so the leader drops it after syncLimit. Its clients should then go
    // elsewhere.
    assert!(client.answer().is_err());
    wait("it does not serve", || !ensemble.serves(full));
    assert_eq!(ensemble.leader(), Some(leader));
    ensemble
        .disk(full)
        .set_faults(|faults| faults.capacity = None);
    ensemble.wait_until_serving(full);
    all_have(&ensemble, 3, &["/a"]);
    assert!(ensemble.all_live());
}

#[test]
fn with_all_disks_full_reads_continue_and_writes_wait() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let mut readers: Vec<_> = (1..=3).map(|id| ensemble.client(id)).collect();
    let mut writers: Vec<_> = (1..=3).map(|id| ensemble.client(id)).collect();
    assert_eq!(writers[0].create("/before").unwrap(), 0);
    // Two of them have it on disk. A server that could never acknowledge it would be dropped.
    wait_for_disks(&ensemble);
    (1..=3).for_each(|id| ensemble.disk(id).fill(100));
    for (n, writer) in writers.iter_mut().enumerate() {
        writer.ask_for(&format!("/waits{n}")).unwrap();
    }
    assert!(writers[0].hears_nothing_for(2 * SYNC_LIMIT));
    for reader in &mut readers {
        assert!(reader.exists("/before").unwrap());
        assert!(!reader.exists("/waits0").unwrap());
    }
    assert_eq!(ensemble.leader(), Some(leader), "nobody would do better");
    let free = |id| {
        ensemble
            .disk(id)
            .set_faults(|faults| faults.capacity = None)
    };
    // The leader comes first: it would hand over if the others committed without its disk.
    free(leader);
    wait("the leader's disk works", || {
        ensemble.ask(leader, "mntr").contains("zk_disk_full\t0\n")
    });
    // Disks never recover at the same moment. The wait so far is not the last one's fault.
    free(leader % 3 + 1);
    for writer in &mut writers {
        assert_eq!(writer.answer().unwrap(), 0);
    }
    (1..=3).for_each(free);
    for writer in &mut writers {
        assert_eq!(writer.create("/before").unwrap(), ErrorCode::NODE_EXISTS.0);
    }
    all_have(&ensemble, 3, &["/before", "/waits0", "/waits1", "/waits2"]);
    assert!(ensemble.all_live());
}

#[test]
fn a_server_that_is_alone_reads_starts_again_and_writes_when_there_is_room() {
    let mut ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/before").unwrap(), 0);
    let mut reader = ensemble.client(1);
    ensemble.disk(1).fill(100);
    client.ask_for("/waits").unwrap();
    assert!(client.hears_nothing_for(Duration::from_secs(3)));
    assert!(reader.exists("/before").unwrap());
    assert!(ensemble.ask(1, "srvr").contains("Disk is full\n"));
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    assert_eq!(client.answer().unwrap(), 0);
    wait("the disk works", || {
        ensemble.ask(1, "mntr").contains("zk_disk_full\t0\n")
    });
    // A start needs no room on the disk.
    ensemble.disk(1).fill(0);
    ensemble.stop(1);
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    all_have(&ensemble, 1, &["/before", "/waits"]);
    assert_eq!(ensemble.client(1).create("/after").unwrap(), 0);
}

#[test]
fn a_client_that_pings_while_its_write_waits_keeps_its_session() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client_for(1, 2000);
    assert_eq!(client.create("/before").unwrap(), 0);
    ensemble.disk(1).fill(100);
    client.ask_for("/waits").unwrap();
    const PINGS: u32 = 30;
    for _ in 0..PINGS {
        client.ping().unwrap();
        pace(Duration::from_millis(200));
    }
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    for _ in 0..=PINGS {
        assert_eq!(client.answer().unwrap(), 0);
    }
    assert_eq!(client.create("/after").unwrap(), 0);
}

#[test]
fn a_connection_closed_during_its_handshake_is_forgotten() {
    let ensemble = Ensemble::start(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    let open = |count: usize| {
        // Includes the connection that asks.
        let line = format!("zk_num_alive_connections\t{}\n", count + 1);
        ensemble.ask(1, "mntr").contains(&line)
    };
    let callers: Vec<_> = (0..3).map(|_| ensemble.call(1)).collect();
    wait("their handshakes have come", || open(3));
    drop(callers);
    wait("it notices", || open(0));
}

/// The next clients of the same address need the places.
#[test]
fn a_connection_closed_while_its_write_waits_is_soon_forgotten() {
    let ensemble = Ensemble::start(1);
    let mut clients: Vec<_> = (0..3).map(|_| ensemble.client(1)).collect();
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for (n, client) in clients.iter_mut().enumerate() {
        client.ask_for(&format!("/{n}")).unwrap();
        client.ping().unwrap();
    }
    wait("the writes have come", || {
        ensemble
            .ask(1, "mntr")
            .contains("zk_outstanding_requests\t3\n")
    });
    drop(clients);
    // Only the connection that asks is left.
    let alone = "zk_num_alive_connections\t1\n";
    let took = wait("it notices", || ensemble.ask(1, "mntr").contains(alone));
    assert!(took < Duration::from_secs(20), "{took:?}");
}

#[test]
fn a_half_closed_client_that_reads_slowly_gets_all_answers() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/large").unwrap(), 0);
    // More than fits into the buffers between client and server.
    const READS: usize = 2000;
    for _ in 0..READS {
        client.ask_for_data("/large").unwrap();
    }
    client.ask_for("/last").unwrap();
    client.fall_silent().unwrap();
    let_notice(Duration::from_millis(500));
    for n in 0..READS {
        assert_eq!(client.answer().ok(), Some(0), "answer {n}");
    }
}

#[test]
fn a_new_server_on_a_full_disk_starts_when_there_is_room() {
    let mut ensemble = Ensemble::prepared(1);
    ensemble.disk(1).fill(0);
    ensemble.run(1);
    assert!(ensemble.ask(1, "srvr").is_empty());
    assert!(ensemble.all_live());
    ensemble.disk(1).set_faults(|faults| faults.capacity = None);
    ensemble.wait_until_serving(1);
}

#[test]
fn a_leader_s_snapshot_waits_for_room() {
    let mut ensemble = Ensemble::start_with(3, "snapshotSizeFactor=0\n");
    let leader = ensemble.leader().unwrap();
    let far = leader % 3 + 1;
    ensemble.stop(far);
    let mut client = ensemble.client(leader);
    // More than the leader keeps in memory for learners that lag.
    for n in 0..600 {
        client.ask_for(&format!("/n{n}")).unwrap();
    }
    for _ in 0..600 {
        assert_eq!(client.answer().unwrap(), 0);
    }
    ensemble.disk(far).fill(100_000);
    ensemble.run(far);
    wait("it has no room for the snapshot", || {
        ensemble.ask(far, "srvr").contains("Disk is full\n")
    });
    assert!(!ensemble.serves(far));
    assert!(ensemble.all_live());
    ensemble
        .disk(far)
        .set_faults(|faults| faults.capacity = None);
    ensemble.wait_until_serving(far);
    all_have(&ensemble, 3, &["/n0", "/n599"]);
}

#[test]
fn a_follower_whose_configuration_hangs_for_a_while_serves_again() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let (path, text) = ensemble.hang_configuration(follower);
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    wait("clients are sent away", || !ensemble.serves(follower));
    std::fs::write(path, text).unwrap();
    ensemble.wait_until_serving(follower);
    assert!(ensemble.client(follower).exists("/zookeeper").unwrap());
    assert!(ensemble.all_live());
}

/// They can be served elsewhere.
#[test]
fn a_server_that_is_told_to_stop_while_its_disk_hangs_lets_its_clients_go() {
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    for id in [leader % 3 + 1, leader] {
        let mut client = ensemble.client(id);
        assert_eq!(client.create(&format!("/{id}")).unwrap(), 0);
        ensemble.disk(id).set_faults(|faults| faults.hangs = true);
        let stopping = ensemble.tell_to_stop(id);
        let begun = Instant::now();
        assert!(client.answer().is_err());
        let took = begun.elapsed();
        ensemble.disk(id).set_faults(|faults| faults.hangs = false);
        stopping.join().unwrap().unwrap();
        assert!(took < Duration::from_secs(5), "server {id}: {took:?}");
        ensemble.run(id);
        ensemble.wait_until_serving(id);
    }
}

/// All writes are committed by one flush, and are more than the server performs in a batch.
#[test]
fn a_server_that_stops_answers_every_write_that_it_has_committed() {
    const WRITES: usize = 4;
    let ensemble = &mut Ensemble::start(1);
    let mut client = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for part in 0..WRITES {
        let creates = (0..6_000).map(|n| create(format!("/{part}-{n}"), None));
        client.send(&Request::Multi(creates.collect())).unwrap();
    }
    wait("the writes are under way", || {
        let line = format!("zk_outstanding_requests\t{WRITES}\n");
        ensemble.ask(1, "mntr").contains(&line)
    });
    let stopping = ensemble.tell_to_stop(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for _ in 0..WRITES {
        assert_eq!(client.answer().unwrap(), 0);
    }
    stopping.join().unwrap().unwrap();
}

/// It writes the epoch files again, which did not fit on the disk before.
#[test]
fn a_server_whose_disk_was_full_in_an_election_and_then_hangs_lets_its_clients_go() {
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let full = leader % 3 + 1;
    let mut client = ensemble.client(full);
    wait_for_disks(&ensemble);
    ensemble.disk(full).fill(0);
    ensemble.stop(leader);
    ensemble.wait_until_serving(full);
    assert!(client.exists("/zookeeper").unwrap());
    ensemble.disk(full).set_faults(|faults| {
        faults.capacity = None;
        faults.hangs = true;
    });
    let begun = Instant::now();
    assert!(client.answer().is_err());
    let took = begun.elapsed();
    ensemble
        .disk(full)
        .set_faults(|faults| faults.hangs = false);
    assert!(took < Duration::from_secs(10), "{took:?}");
    ensemble.wait_until_serving(full);
}

/// The server cannot save the new epoch. The others go on without it, and hear nothing of its
/// client.
#[test]
fn a_server_whose_disk_hangs_in_an_election_answers_no_client_whose_session_has_ended() {
    let mut ensemble = Ensemble::start_with(5, "minSessionTimeout=400\n");
    let leader = ensemble.leader().unwrap();
    let followers: Vec<usize> = (1..=5).filter(|id| *id != leader).collect();
    let mut onlooker = ensemble.client(followers[1]);
    let mut client = ensemble.client_for(followers[0], 900);
    let ephemeral = Request::Create(CreateRequest {
        op: OpCode::Create,
        path: "/lock".to_owned(),
        data: None,
        acl: AclList::open(),
        flags: 1,
        ttl: -1,
    });
    client.send(&ephemeral).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    let path = "/lock".to_owned();
    onlooker.send(&Request::Sync { path }).unwrap();
    assert_eq!(onlooker.answer().unwrap(), 0);
    let disk = ensemble.disk(followers[0]);
    disk.set_faults(|faults| faults.hangs = true);
    let stopping = ensemble.tell_to_stop(leader);
    let (begun, mut is_gone) = (Instant::now(), false);
    while client.ping().is_ok() && client.answer().is_ok() {
        assert!(!is_gone, "it is answered though its node is deleted");
        assert!(begun.elapsed() < Duration::from_secs(10), "it is kept");
        pace(Duration::from_millis(20));
        is_gone = matches!(onlooker.exists("/lock"), Ok(false));
    }
    stopping.join().unwrap().unwrap();
}
