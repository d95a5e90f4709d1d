//! Wildcards, NAT, IPv6, and names that resolve slowly, late, never or to several addresses. The
//! tests supply the resolver, and all addresses are on loopback.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::proto::election::Introduction;
use node_core::zxid::ServerId;
use parking_lot::Mutex;

use crate::ensemble::{Ensemble, TIMEOUT, wait};
use crate::gate::answers;
use crate::time::pace;

#[derive(Clone, Copy, Debug, Default)]
enum Health {
    #[default]
    Good,
    Slow(Duration),
    Down,
    KnowsNoName,
}

#[derive(Default)]
struct Dns {
    health: Mutex<Health>,
    names: Mutex<BTreeMap<String, Vec<SocketAddr>>>,
}

impl Dns {
    fn set(&self, id: usize, addresses: &[&str]) {
        let addresses = addresses
            .iter()
            .map(|it| SocketAddr::new(it.parse().unwrap(), 0));
        self.names
            .lock()
            .insert(format!("zk{id}.test"), addresses.collect());
    }

    fn answer(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        let health = *self.health.lock();
        match health {
            Health::Good => {}
            Health::Slow(time) => pace(time),
            Health::Down => return Err(ErrorKind::TimedOut.into()),
            Health::KnowsNoName => return Ok(vec![]),
        }
        Ok(self.names.lock().get(host).cloned().unwrap_or_default())
    }

    fn run(self: &Arc<Self>, ensemble: &mut Ensemble, id: usize) {
        let dns = self.clone();
        ensemble.run_with(id, Some(Arc::new(move |host| dns.answer(host))));
    }

    fn start(self: &Arc<Self>, ensemble: &mut Ensemble) {
        (1..=3).for_each(|id| self.run(ensemble, id));
        wait_until_all_vote(ensemble);
    }
}

/// Prepares three servers that let in only each other. Server `me` lists server `id` at
/// `host(me, id)`.
fn listed_at(host: impl Fn(usize, usize) -> String) -> Ensemble {
    let ensemble = Ensemble::prepared(3);
    for me in 1..=3 {
        let moved = |text: String, id| {
            text.replace(
                &format!(".{id}=127.0.0.1:"),
                &format!(".{id}={}:", host(me, id)),
            )
        };
        ensemble.edit(me, |text| (1..=3).fold(text, moved) + "quorum.allowFrom=\n");
    }
    ensemble
}

fn named() -> (Ensemble, Arc<Dns>) {
    let dns = Arc::new(Dns::default());
    (1..=3).for_each(|id| dns.set(id, &[&format!("127.0.4.{id}")]));
    (listed_at(|_, id| format!("zk{id}.test")), dns)
}

/// Waits for a leader with two followers.
pub(crate) fn wait_until_all_vote(ensemble: &Ensemble) {
    let votes = |id| {
        let said = ensemble.ask(id, "srvr");
        said.contains("Mode: leader") || said.contains("Mode: follower")
    };
    wait("all three vote", || (1..=3).all(votes));
}

/// Kills the leader. Returns the time until another one has committed a write.
fn replace_leader(ensemble: &mut Ensemble) -> Duration {
    let (old, begun) = (ensemble.leader().unwrap(), Instant::now());
    ensemble.kill(old);
    wait("another leader", || ensemble.leader().is_some());
    let mut client = ensemble.client(ensemble.leader().unwrap());
    assert_eq!(client.create("/after").unwrap(), 0);
    begun.elapsed()
}

/// The lookups that outlast the test show that nothing waits for one. `--nocapture` shows the
/// times.
#[test]
fn a_killed_leader_is_replaced_whatever_dns_does() {
    for health in [
        Health::Good,
        Health::Slow(Duration::from_secs(5)),
        Health::Slow(2 * TIMEOUT),
        Health::Down,
        Health::KnowsNoName,
    ] {
        let (mut ensemble, dns) = named();
        dns.start(&mut ensemble);
        *dns.health.lock() = health;
        // A stranger makes each server look up all names, so the old answers are not the last ones.
        for id in 1..=3 {
            let port = ensemble
                .election_address(id)
                .replace("127.0.0.1", &format!("127.0.4.{id}"));
            TcpStream::connect(port).unwrap();
        }
        assert_eq!(ensemble.client(1).create("/before").unwrap(), 0);
        println!("{health:?}: {:?}", replace_leader(&mut ensemble));
    }
}

#[test]
fn an_ensemble_forms_if_lookups_take_longer_than_a_call_may() {
    let (mut ensemble, dns) = named();
    *dns.health.lock() = Health::Slow(Duration::from_millis(600));
    (1..=3).for_each(|id| ensemble.configure(id, "cnxTimeout=500\n"));
    dns.start(&mut ensemble);
    replace_leader(&mut ensemble);
}

#[test]
fn a_server_joins_when_its_name_appears() {
    let (mut ensemble, dns) = named();
    dns.set(1, &[]);
    ensemble.configure(1, "electionPortBindRetry=0\n");
    (1..=3).for_each(|id| ensemble.declare_new(id));
    (1..=3).for_each(|id| dns.run(&mut ensemble, id));
    ensemble.wait_until_serving(2);
    dns.set(1, &["127.0.4.1"]);
    ensemble.wait_until_serving(1);
}

#[test]
fn a_server_that_returns_under_a_new_address_is_found() {
    let (mut ensemble, dns) = named();
    dns.start(&mut ensemble);
    for id in 1..=3 {
        ensemble.stop(id);
        dns.set(id, &[&format!("127.0.5.{id}")]);
        dns.run(&mut ensemble, id);
        wait_until_all_vote(&ensemble);
    }
}

#[test]
fn the_address_that_a_server_has_left_lets_nobody_in() {
    let (mut ensemble, dns) = named();
    (1..=2).for_each(|id| dns.set(id, &["127.0.0.1"]));
    dns.start(&mut ensemble);
    ensemble.stop(3);
    wait("a leader", || ensemble.leader().is_some());
    let from = |n| answers(&ensemble, 3, Ipv4Addr::new(127, 0, n, 3));
    dns.set(3, &["127.0.5.3"]);
    wait("the new address gets in", || from(5) == [true; 2]);
    assert_eq!(from(4), [false; 2]);
    *dns.health.lock() = Health::Down;
    assert_eq!(from(6), [false; 2]);
    assert_eq!(from(4), [false; 2]);
    assert_eq!(from(5), [true; 2]);
}

/// Nobody listens at the first address of a name.
#[test]
fn every_address_of_a_name_is_tried() {
    let dns = Arc::new(Dns::default());
    let mut ensemble = listed_at(|me, id| match me == id {
        true => "[::1]".to_owned(),
        false => format!("zk{id}.test"),
    });
    for id in 1..=3 {
        dns.set(id, &["127.0.4.9", "::1"]);
        ensemble.configure(id, "reconfigEnabled=false\n");
    }
    dns.start(&mut ensemble);
    replace_leader(&mut ensemble);
}

/// As `localhost` is on many machines.
#[test]
fn a_port_on_a_name_of_both_ip_versions_answers_on_version_4() {
    let (mut ensemble, dns) = (Ensemble::prepared(1), Arc::new(Dns::default()));
    dns.set(1, &["::1", "127.0.0.1"]);
    ensemble.configure(1, "clientPortAddress=zk1.test\n");
    dns.run(&mut ensemble, 1);
    ensemble.wait_until_serving(1);
}

/// The test is server 1, and announces a wildcard or its address behind NAT. It observes, so server
/// 2 calls only to call back.
#[test]
fn a_caller_is_called_back_where_it_is_listed() {
    let mut ensemble = Ensemble::prepared(3);
    let listed = TcpListener::bind("127.0.4.1:0").unwrap();
    listed.set_nonblocking(true).unwrap();
    let port = listed.local_addr().unwrap().port();
    ensemble.edit(2, |text| {
        text.replace(
            "server.1=",
            &format!("server.1=127.0.4.1:1:{port}:observer\n#"),
        )
    });
    ensemble.run(2);
    wait("it is there", || !ensemble.ask(2, "ruok").is_empty());
    for announced in ["0.0.0.0", "::", "0:0:0:0:0:0:0:0", "127.0.5.1"] {
        let introduction = Introduction {
            id: Some(ServerId(1)),
            addresses: vec![(announced.to_owned(), port)],
        };
        wait(announced, || {
            let mut call = TcpStream::connect(ensemble.election_address(2)).unwrap();
            call.write_all(&introduction.encode()).unwrap();
            listed.accept().is_ok()
        });
        while listed.accept().is_ok() {}
    }
}

/// With `reconfigEnabled`, the list of the first leader becomes everybody's, and its wildcard with
/// it.
#[test]
fn servers_that_call_themselves_by_a_wildcard_rejoin_after_restarts() {
    let mut ensemble = listed_at(|me, id| match (me == id, id) {
        (true, 1) => "[::]".to_owned(),
        (true, _) => "0.0.0.0".to_owned(),
        (false, _) => "127.0.0.1".to_owned(),
    });
    (1..=3).rev().for_each(|id| ensemble.run(id));
    wait_until_all_vote(&ensemble);
    for id in [3, 2, 1, 3] {
        ensemble.stop(id);
        ensemble.run(id);
        wait_until_all_vote(&ensemble);
        let elsewhere = ensemble
            .election_address(id)
            .replace("127.0.0.1", "127.0.4.1");
        assert!(
            TcpStream::connect(elsewhere).is_ok(),
            "server {id} listens everywhere"
        );
    }
}
