//! What a server gives to callers that it does not know, under its defaults.

use std::net::Ipv4Addr;

use node_core::member::session::apaches_password;

use crate::admin::{http, start};
use crate::ensemble::{Ensemble, wait};
use crate::gate::call;

fn has_apaches_password(ensemble: &Ensemble, id: usize) -> bool {
    let session = ensemble.client(id).session;
    session.password[..] == apaches_password(session.id)
}

#[test]
fn an_ensemble_that_begins_here_keeps_its_passwords_secret_and_through_a_restart() {
    for size in [1, 3] {
        let mut ensemble = Ensemble::start(size);
        assert!((1..=size).all(|id| !has_apaches_password(&ensemble, id)));
        let session = ensemble.client_for(1, 40_000).session;
        (1..=size).for_each(|id| ensemble.stop(id));
        for id in 1..=size {
            ensemble.configure(id, "apacheSessionPasswords=true\n");
            ensemble.run(id);
        }
        (1..=size).for_each(|id| ensemble.wait_until_serving(id));
        let resumed = ensemble.client_of(size, session.clone()).unwrap();
        assert_eq!(resumed.session.id, session.id);
        assert!(has_apaches_password(&ensemble, size));
    }
}

#[test]
fn a_history_that_has_begun_with_apaches_passwords_keeps_them() {
    let mut ensemble = Ensemble::start_with(3, "apacheSessionPasswords=true\n");
    assert_eq!(ensemble.client(1).create("/a").unwrap(), 0);
    for id in 1..=3 {
        ensemble.stop(id);
        ensemble.edit(id, |text| text.replace("apacheSessionPasswords=true", ""));
    }
    (1..=3).for_each(|id| ensemble.run(id));
    ensemble.wait_until_serving(1);
    assert!(has_apaches_password(&ensemble, 1));
}

#[test]
fn an_open_root_gives_no_snapshot_to_any_password() {
    let (_ensemble, ports) = start(1, "skipACL=no\n");
    let header = "Authorization: digest any:thing\r\n";
    let (head, body) = http(ports[0], "GET /commands/snapshot", header);
    assert!(head.contains(" 403 "), "{head}");
    assert!(String::from_utf8_lossy(&body).contains("superuser"));
}

#[test]
fn clients_behind_a_sidecar_do_not_share_the_limit_of_one_address() {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=2\n");
    let address = ensemble.connect(1).peer_addr().unwrap().to_string();
    let all = Vec::from_iter((0..200).map(|_| call(Ipv4Addr::new(127, 0, 0, 6), &address)));
    let open = || ensemble.count(1, "num_alive_connections");
    wait("all are let in", || open() >= all.len() as u64);
}

#[test]
fn a_restarted_member_holds_its_probe_until_it_has_a_leader() {
    let mut ensemble = Ensemble::start_with(3, "ruok.holdMs=600000\n");
    (1..=3).for_each(|id| ensemble.stop(id));
    ensemble.run(1);
    wait("it is there", || {
        // Also in the moment between its open port and its first step.
        assert!((0..200).all(|_| ensemble.ask(1, "ruok").is_empty()));
        !ensemble.ask(1, "srvr").is_empty()
    });
    assert_eq!(ensemble.ask(1, "ruok"), "");
    ensemble.run(2);
    wait("it passes", || ensemble.ask(1, "ruok") == "imok");
}
