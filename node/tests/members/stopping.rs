//! The last answers of a server that stops.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;
use std::time::{Duration, Instant};

use node_core::proto::client::Request;
use zoo::answers::Srvr;

use crate::ensemble::{Client, Ensemble, Session, wait};
use crate::requests::create;

fn wait_for_writes(ensemble: &Ensemble, number: usize) {
    wait_for_writes_of(ensemble, 1, number);
}

fn wait_for_writes_of(ensemble: &Ensemble, id: usize, number: usize) {
    let line = format!("zk_outstanding_requests\t{number}\n");
    wait("the writes are under way", || {
        ensemble.ask(id, "mntr").contains(&line)
    });
}

pub(crate) fn wait_until_told(ensemble: &Ensemble, id: usize) {
    wait("it shuts down", || {
        Srvr(&ensemble.ask(id, "srvr")).is_shutting_down()
    });
}

/// Waits until server 1 has begun to send an answer, and has closed its connections.
fn wait_for_last_answer(ensemble: &Ensemble, client: &Client) {
    wait("it ends", || {
        client.unread_bytes() > 0 && !ensemble.serves(1)
    });
}

/// Longer than a server takes to release a few clients.
const RELEASED: Duration = Duration::from_millis(200);

/// All writes are committed by one flush, so all clients are answered just before the server ends.
#[test]
fn a_server_that_stops_sends_its_last_answers_to_all_clients() {
    const CLIENTS: usize = 500;
    let ensemble = &mut Ensemble::start_with(1, "maxClientCnxns=1000\n");
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| ensemble.client(1)).collect();
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    for (n, client) in clients.iter_mut().enumerate() {
        client.ask_for(&format!("/{n}")).unwrap();
    }
    wait_for_writes(ensemble, CLIENTS);
    let stopping = ensemble.tell_to_stop(1);
    // By then all groups are released.
    assert!(clients[0].hears_nothing_for(Duration::from_millis(2_600)));
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    let answers = clients.iter_mut().map(|client| client.answer().ok());
    let answered: Vec<bool> = answers.map(|answer| answer == Some(0)).collect();
    stopping.join().unwrap().unwrap();
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut client = ensemble.client(1);
    let done = (0..CLIENTS).filter(|n| client.exists(&format!("/{n}")).unwrap());
    let silent = done.filter(|n| !answered[*n]).count();
    assert_eq!(silent, 0, "clients do not know that their writes are done");
}

/// If a socket is closed while it has something unread, the system drops what is on its way to the
/// client.
#[test]
fn the_last_answer_arrives_though_the_client_has_sent_pings_behind_its_request() {
    let ensemble = &mut Ensemble::start(1);
    let mut client = ensemble.client(1);
    client.take_little_at_once().unwrap();
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    let name = "x".repeat(900);
    let creates = (0..1_000).map(|n| create(format!("/{name}{n}"), None));
    client.send(&Request::Multi(creates.collect())).unwrap();
    wait_for_writes(ensemble, 1);
    let stopping = ensemble.tell_to_stop(1);
    // The server reads the first one, and looks for others only later.
    for _ in 0..3 {
        client.ping().unwrap();
        thread::sleep(Duration::from_millis(20));
    }
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    wait_for_last_answer(ensemble, &client);
    assert_eq!(client.answer().unwrap(), 0);
    stopping.join().unwrap().unwrap();
}

/// The disks of the others are slow. Otherwise the writes of its clients would be done a moment
/// after it has left them.
#[test]
fn a_follower_that_stops_answers_the_writes_that_its_leader_has() {
    let ensemble = &mut Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = (1..=3).find(|id| *id != leader).unwrap();
    let others = (1..=3).filter(|id| *id != follower);
    let others: Vec<_> = others.map(|id| ensemble.disk(id).clone()).collect();
    let hang = |hangs| {
        let all = others.iter();
        all.for_each(|disk| disk.set_faults(|faults| faults.hangs = hangs));
    };
    let mut client = ensemble.client(follower);
    hang(true);
    client.ask_for("/a").unwrap();
    wait("the leader has the write", || {
        let answer = ensemble.ask(leader, "mntr");
        answer.contains("zk_last_proposal_size\t10")
    });
    let stopping = ensemble.tell_to_stop(follower);
    wait_until_told(ensemble, follower);
    assert!(client.hears_nothing_for(RELEASED));
    hang(false);
    let answer = client.answer();
    stopping.join().unwrap().unwrap();
    let mut other = ensemble.client(leader);
    assert!(other.exists("/a").unwrap());
    assert_eq!(answer.unwrap(), 0);
}

/// Tells a server to stop, and checks that it ends in time.
fn ends_in_time(ensemble: &mut Ensemble, id: usize) {
    let begun = Instant::now();
    let stopping = ensemble.tell_to_stop(id);
    while !stopping.is_finished() {
        let took = begun.elapsed();
        assert!(took < Duration::from_secs(8), "server {id} does not end");
        thread::sleep(Duration::from_millis(20));
    }
    stopping.join().unwrap().unwrap();
}

#[test]
fn a_server_whose_disk_hangs_ends_when_it_is_told_to() {
    let ensemble = &mut Ensemble::start(1);
    let mut client = ensemble.client(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client.ask_for("/a").unwrap();
    wait_for_writes(ensemble, 1);
    ends_in_time(ensemble, 1);
}

/// The driver does nothing else while it waits for that file.
#[test]
fn a_server_whose_configuration_hangs_ends_when_it_is_told_to() {
    let ensemble = &mut Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let (path, text) = ensemble.hang_configuration(follower);
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    wait("clients are sent away", || !ensemble.serves(follower));
    ends_in_time(ensemble, follower);
    std::fs::write(path, text).unwrap();
}

/// A client that sends something to a closed socket loses what is still on its way to it.
#[test]
fn the_last_answer_arrives_though_the_client_sends_a_ping_before_it_has_read_it() {
    let ensemble = &mut Ensemble::start(1);
    let mut client = ensemble.client(1);
    client.take_little_at_once().unwrap();
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    let name = "x".repeat(900);
    let creates = (0..1_000).map(|n| create(format!("/{name}{n}"), None));
    client.send(&Request::Multi(creates.collect())).unwrap();
    wait_for_writes(ensemble, 1);
    let stopping = ensemble.tell_to_stop(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    wait_for_last_answer(ensemble, &client);
    client.ping().unwrap();
    thread::sleep(Duration::from_millis(100));
    assert_eq!(client.answer().unwrap(), 0);
    stopping.join().unwrap().unwrap();
}

#[test]
fn a_client_that_connects_after_the_others_were_sent_away_does_not_wait() {
    let ensemble = &mut Ensemble::start(1);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    // The system holds the handshake back for 200 ms.
    let mut call = ensemble.call_back(1, &Session::NEW, true);
    let stopping = ensemble.tell_to_stop(1);
    let begun = Instant::now();
    // A closed connection is an answer, too.
    let _ = call.read(&mut [0]);
    let took = begun.elapsed();
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    stopping.join().unwrap().unwrap();
    assert!(took < Duration::from_secs(1), "{took:?}");
}

/// It has opened its files already.
#[test]
fn a_server_that_waits_for_its_port_while_its_disk_hangs_ends_when_it_is_told_to() {
    let ensemble = &mut Ensemble::prepared(3);
    let _other = TcpListener::bind(ensemble.quorum_address(1)).unwrap();
    ensemble.run(1);
    // Nothing shows from outside that it has come to its ports.
    thread::sleep(Duration::from_millis(500));
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    ends_in_time(ensemble, 1);
}

/// A leader answers a sync only when the others have confirmed that they still follow.
#[test]
fn a_leader_that_stops_answers_the_syncs_that_it_has_taken() {
    let ensemble = &mut Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let mut client = ensemble.client(leader);
    let others = (1..=3).filter(|id| *id != leader);
    let files: Vec<_> = others.map(|id| ensemble.hang_configuration(id)).collect();
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    // Each open succeeds once a follower reads the file, so from then on that follower waits.
    let open = |(path, text)| (File::options().write(true).open(path).unwrap(), text);
    let files: Vec<_> = files.into_iter().map(open).collect();
    client.send(&Request::Sync { path: "/".into() }).unwrap();
    wait("the sync is taken", || {
        ensemble.ask(leader, "cons").contains("queued=1")
    });
    let stopping = ensemble.tell_to_stop(leader);
    wait_until_told(ensemble, leader);
    assert!(client.hears_nothing_for(RELEASED));
    for (mut file, text) in files {
        file.write_all(&text).unwrap();
    }
    assert_eq!(client.answer().unwrap(), 0);
    stopping.join().unwrap().unwrap();
}

/// They can be served elsewhere.
#[test]
fn clients_of_a_server_that_stops_do_not_wait_for_the_write_of_another_one() {
    let ensemble = &mut Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let [mut writer, mut reader] = [(); 2].map(|()| ensemble.client(follower));
    for id in (1..=3).filter(|id| *id != follower) {
        ensemble.disk(id).set_faults(|faults| faults.hangs = true);
    }
    writer.ask_for("/a").unwrap();
    wait_for_writes_of(ensemble, follower, 1);
    // The system holds the handshake back for 200 ms.
    let mut late = ensemble.call_back(follower, &Session::NEW, true);
    let stopping = ensemble.tell_to_stop(follower);
    wait_until_told(ensemble, follower);
    let begun = Instant::now();
    // A closed connection is an answer, too.
    let _ = reader.exists("/a");
    let _ = late.read(&mut [0]);
    let took = begun.elapsed();
    assert!(took < Duration::from_secs(1), "{took:?}");
    assert!(!stopping.is_finished());
}

/// The leader commits the writes just before it ends.
#[test]
fn a_follower_that_stops_together_with_its_leader_answers_what_that_has_committed() {
    const CLIENTS: usize = 50;
    let ensemble = &mut Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| ensemble.client(follower)).collect();
    let others = (1..=3).filter(|id| *id != follower);
    let others: Vec<_> = others.map(|id| ensemble.disk(id).clone()).collect();
    let hang = |hangs| {
        let all = others.iter();
        all.for_each(|disk| disk.set_faults(|faults| faults.hangs = hangs));
    };
    hang(true);
    for (n, client) in clients.iter_mut().enumerate() {
        client.ask_for(&format!("/{n}")).unwrap();
    }
    wait_for_writes_of(ensemble, follower, CLIENTS);
    wait("the leader has proposed them", || {
        let logged = format!("zk_learner_proposal_received_count\t{}\n", 2 * CLIENTS);
        ensemble.ask(follower, "mntr").contains(&logged)
    });
    let stopping = [follower, leader].map(|id| ensemble.tell_to_stop(id));
    wait_until_told(ensemble, follower);
    assert!(clients[0].hears_nothing_for(2 * RELEASED));
    hang(false);
    let answers = clients.iter_mut().map(|client| client.answer().ok());
    let answered = answers.filter(|answer| *answer == Some(0)).count();
    for server in stopping {
        server.join().unwrap().unwrap();
    }
    assert_eq!(answered, CLIENTS);
}
