//! A reconfiguration gives a running server other ports.

use std::net::{TcpListener, TcpStream};

use node_core::proto::client::Request;

use crate::addresses::wait_until_all_vote;
use crate::ensemble::{Client, Ensemble, ask, free_port, wait};

fn set_line(client: &mut Client, line: String) {
    let change = Request::Reconfig {
        joining: Some(line),
        leaving: None,
        new_members: None,
        from_config: -1,
    };
    client.send(&change).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
}

/// The line of server 1 with this address for clients.
fn with_clients_at(ensemble: &Ensemble, host: &str, port: u16) -> String {
    let election = ensemble.election_address(1).replace("127.0.0.1", "");
    format!(
        "server.1={}{election};{host}:{port}",
        ensemble.quorum_address(1)
    )
}

fn wait_until_served(port: u16) {
    wait("the new port", || {
        ask(port, "srvr").is_ok_and(|it| it.contains("Mode: "))
    });
}

#[test]
fn clients_are_served_on_the_new_port_at_once_and_after_a_restart() {
    let mut ensemble = Ensemble::start(3);
    let (mut client, port) = (ensemble.client(1), free_port());
    set_line(&mut client, with_clients_at(&ensemble, "127.0.0.1", port));
    wait_until_served(port);
    wait("the old port closes", || !ensemble.serves(1));
    wait("conf has it", || {
        ask(port, "conf")
            .unwrap()
            .contains(&format!("clientPort={port}\n"))
    });
    // The old connection still works.
    set_line(&mut client, with_clients_at(&ensemble, "0.0.0.0", port));
    wait("all addresses", || {
        TcpStream::connect(("127.0.4.1", port)).is_ok()
    });
    ensemble.stop(1);
    ensemble.run(1);
    wait_until_served(port);
}

#[test]
fn the_old_port_stays_open_while_the_new_one_is_taken() {
    let ensemble = Ensemble::start(3);
    let port = free_port();
    let taken = TcpListener::bind(("127.0.0.1", port)).unwrap();
    set_line(
        &mut ensemble.client(1),
        with_clients_at(&ensemble, "127.0.0.1", port),
    );
    assert_eq!(ensemble.client(1).create("/meanwhile").unwrap(), 0);
    assert!(ensemble.serves(1));
    drop(taken);
    wait_until_served(port);
}

#[test]
fn a_port_that_cannot_widen_to_all_addresses_keeps_its_own() {
    let ensemble = Ensemble::start(3);
    let port = ensemble.connect(1).peer_addr().unwrap().port();
    let taken = TcpListener::bind(("127.0.4.1", port)).unwrap();
    let mut client = ensemble.client(1);
    set_line(&mut client, with_clients_at(&ensemble, "0.0.0.0", port));
    assert_eq!(client.create("/meanwhile").unwrap(), 0);
    wait_until_served(port);
    drop(taken);
    wait("all addresses", || {
        TcpStream::connect(("127.0.4.2", port)).is_ok()
    });
}

#[test]
fn servers_elect_a_leader_at_their_new_addresses() {
    let mut ensemble = Ensemble::start_with(3, "quorum.allowFrom=\n");
    wait_until_all_vote(&ensemble);
    let leader = ensemble.leader().unwrap();
    for id in (1..=3).filter(|id| *id != leader) {
        let clients = ensemble.connect(id).peer_addr().unwrap();
        let line = format!(
            "server.{id}=127.0.4.{id}:{}:{};{clients}",
            free_port(),
            free_port()
        );
        set_line(&mut ensemble.client(leader), line);
        for old in [ensemble.quorum_address(id), ensemble.election_address(id)] {
            wait("the old port closes", || TcpStream::connect(&old).is_err());
        }
    }
    ensemble.stop(leader);
    wait("another leader", || ensemble.leader().is_some());
    ensemble.run(leader);
    wait_until_all_vote(&ensemble);
}
