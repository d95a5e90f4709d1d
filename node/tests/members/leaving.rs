//! A server that is told to stop leaves in order: first it is not ready, then its clients go, then
//! it hands over.

use std::io::{ErrorKind, Read};
use std::thread;
use std::time::Duration;

use node_core::proto::client::Request;
use rustix::process::Signal;
use zoo::answers::{Mode, SHUTDOWN_DELAY, Srvr};

use crate::ensemble::{Client, Ensemble, wait};
use crate::program::Program;
use crate::requests::create;
use crate::stopping::wait_until_told;

/// A delay that outlasts any test.
const FOR_EVER: &str = "shutdownDelayMs=3600000\n";

#[test]
fn the_first_signal_makes_a_server_unready_and_the_second_ends_it() {
    let mut server = Program::start(FOR_EVER, "info");
    server.signal(Signal::TERM);
    wait("it says so", || server.logged("not ready any more") == 1);
    let ready = server.probe("ready");
    assert_eq!(ready.status.code(), Some(1));
    assert!(ready.stderr.ends_with(b" is shutting down\n"), "{ready:?}");
    assert!(server.probe("alive").status.success());
    assert_eq!(server.logged("stopping: "), 1);
    server.signal(Signal::INT);
    wait("it goes on", || server.logged("stopping: ") == 3);
    assert_eq!(server.exit_code(), Some(0));
}

#[test]
fn during_the_delay_a_leader_serves_and_reports_as_usual() {
    let mut ensemble = Ensemble::start_with(3, FOR_EVER);
    let leader = ensemble.leader().unwrap();
    let mut earlier = ensemble.client(leader);
    assert!(ensemble.get(leader, "/ready").starts_with("HTTP/1.0 200"));
    assert!(!Srvr(&ensemble.ask(leader, "srvr")).is_shutting_down());
    ensemble.announce(leader);
    wait_until_told(&ensemble, leader);
    assert!(ensemble.get(leader, "/ready").starts_with("HTTP/1.0 503"));
    let srvr = ensemble.ask(leader, "srvr");
    assert_eq!(Srvr(&srvr).mode(), Some(Mode::Leader));
    assert!(!Srvr(&srvr).is_cut_short() && !Srvr(&srvr).is_not_serving());
    assert!(ensemble.ask(leader, "conf").contains(FOR_EVER));
    assert!(
        ensemble
            .ask(leader, "mntr")
            .contains("zk_synced_followers\t2\n")
    );
    assert_eq!(earlier.create("/a").unwrap(), 0);
    assert_eq!(ensemble.client(leader).create("/b").unwrap(), 0);
    (1..=3).for_each(|id| ensemble.kill(id));
}

#[test]
fn conf_names_the_delay_only_if_the_file_does() {
    assert!(!Ensemble::start(1).ask(1, "conf").contains(SHUTDOWN_DELAY));
    let zero = "shutdownDelayMs=0\n";
    assert!(Ensemble::start_with(1, zero).ask(1, "conf").contains(zero));
}

#[test]
fn a_server_that_has_not_served_does_not_wait() {
    let mut ensemble = Ensemble::prepared(3);
    ensemble.configure(1, FOR_EVER);
    ensemble.run(1);
    wait("it is there", || !ensemble.ask(1, "ruok").is_empty());
    let stopping = ensemble.tell_to_stop(1);
    wait("it ends", || stopping.is_finished());
    stopping.join().unwrap().unwrap();
}

#[test]
fn clients_go_in_groups_and_keep_their_sessions_and_those_of_others_stay() {
    let mut ensemble = Ensemble::start_with(3, "maxClientCnxns=0\nshutdownDelayMs=100\n");
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut other = ensemble.client(follower);
    let mut clients: Vec<Client> = (0..600).map(|_| ensemble.client(leader)).collect();
    let sessions: Vec<_> = clients.iter().map(|it| it.session.clone()).collect();
    let stopping = ensemble.tell_to_stop(leader);
    // Some are gone, and the server still answers.
    wait("the first group has left", || {
        let listed = ensemble.ask(leader, "cons").matches("sid=").count();
        (1..600).contains(&listed)
    });
    assert_eq!(ensemble.call(leader).read(&mut [0]).unwrap(), 0);
    let is_served = |client: &mut Client| client.exists("/").is_ok();
    assert!(clients.iter_mut().any(is_served));
    stopping.join().unwrap().unwrap();
    assert_eq!(other.create("/a").unwrap(), 0);
    for session in sessions.into_iter().step_by(20) {
        let back = ensemble.client_of(follower, session.clone()).unwrap();
        assert_eq!(back.session.id, session.id);
    }
}

#[test]
fn a_client_that_never_pauses_gets_an_answer_to_each_write_that_is_done() {
    const IN_FLIGHT: usize = 200;
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut client = ensemble.client(follower);
    let writer = thread::spawn(move || {
        let mut sent = 0;
        for answered in 0.. {
            while sent < answered + IN_FLIGHT {
                client.send(&create(format!("/{sent}"), None)).unwrap();
                sent += 1;
            }
            match client.answer() {
                Ok(code) => assert_eq!(code, 0),
                Err(end) => return (answered, end.kind()),
            }
        }
        unreachable!("the connection ends");
    });
    let mut reader = ensemble.client(leader);
    while !writer.is_finished() && !reader.exists("/1000").unwrap() {}
    ensemble.stop(follower);
    let (answered, end) = writer.join().unwrap();
    assert_eq!(end, ErrorKind::UnexpectedEof);
    reader.send(&Request::Sync { path: "/".into() }).unwrap();
    assert_eq!(reader.answer().unwrap(), 0);
    assert!(reader.exists(&format!("/{}", answered - 1)).unwrap());
    assert!(!reader.exists(&format!("/{answered}")).unwrap());
}

/// The session of `silent` is a little younger, so it would end last if the leader knew nothing of
/// the ping.
#[test]
fn the_leader_hears_of_a_ping_just_before_the_stop() {
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut client = ensemble.client_for(follower, 8_000);
    let mut silent = ensemble.client_for(leader, 9_000);
    assert!(silent.hears_nothing_for(Duration::from_secs(6)));
    client.ping().unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    ensemble.stop(follower);
    assert!(silent.answer().is_err());
    let back = ensemble.client_of(leader, client.session.clone()).unwrap();
    assert_eq!(back.session.id, client.session.id);
}
