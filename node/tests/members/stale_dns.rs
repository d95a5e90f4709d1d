//! Servers restart with new addresses, while DNS goes on giving the old ones. Those take a call,
//! and then stay silent.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use zoo::answers::{Mntr, Mode, Srvr};

use crate::ensemble::{Ensemble, wait};

struct Cluster {
    ensemble: Ensemble,
    dead_ends: Vec<TcpListener>,
    stores: TempDir,
}

impl Cluster {
    /// Three voters, and server 4 as an observer. Server N is at 127.0.7.N.
    fn start(has_tls: bool) -> Self {
        let mut it = Self {
            ensemble: Ensemble::prepared(4),
            dead_ends: vec![],
            stores: tempfile::tempdir().unwrap(),
        };
        let observer = it.ensemble.election_address(4).replace("127.0.0.1", "");
        for me in 1..=4 {
            let named = |text: String, id| {
                text.replace(&format!(".{id}=127.0.0.1:"), &format!(".{id}=zk{id}.test:"))
            };
            it.ensemble.edit(me, |text| {
                let text =
                    text.replace(&format!("{observer}\n"), &format!("{observer}:observer\n"));
                // No call to a dead address ends while a test waits.
                (1..=4).fold(text, named) + "quorum.allowFrom=\ncnxTimeout=600000\n"
            });
        }
        if has_tls {
            it.issue_certificates();
        }
        (1..=4).for_each(|id| it.run(id, 7));
        (1..=4).for_each(|id| it.ensemble.wait_until_serving(id));
        it
    }

    fn issue_certificates(&self) {
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "ca");
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
        let trusted = self.stores.path().join("ca.pem");
        std::fs::write(&trusted, ca.pem()).unwrap();
        for id in 1..=4 {
            let (key, own) = (
                KeyPair::generate().unwrap(),
                trusted.with_file_name(format!("{id}.pem")),
            );
            let params = CertificateParams::new([format!("zk{id}.test")]).unwrap();
            let certificate = params.signed_by(&key, &ca).unwrap();
            std::fs::write(&own, key.serialize_pem() + &certificate.pem()).unwrap();
            let settings = format!(
                "sslQuorum=true\nssl.quorum.keyStore.location={}\nssl.quorum.trustStore.location={}\n",
                own.display(),
                trusted.display()
            );
            self.ensemble.configure(id, &settings);
        }
    }

    /// Starts a server at 127.0.`network`.N. Only it knows that.
    fn run(&mut self, id: usize, network: u8) {
        let resolver = move |host: &str| {
            let named: u8 = host[2..3].parse().unwrap();
            let network = if usize::from(named) == id { network } else { 7 };
            Ok(vec![SocketAddr::from(([127, 0, network, named], 0))])
        };
        self.ensemble.run_with(id, Some(Arc::new(resolver)));
    }

    fn restart_elsewhere(&mut self, id: usize) {
        self.ensemble.stop(id);
        for port in [
            self.ensemble.quorum_address(id),
            self.ensemble.election_address(id),
        ] {
            let old = port.replace("127.0.0.1", &format!("127.0.7.{id}"));
            self.dead_ends.push(TcpListener::bind(old).unwrap());
        }
        self.run(id, 8);
    }

    fn unreached(&self, id: usize) -> Option<u32> {
        Mntr(&self.ensemble.ask(id, "mntr")).unreached_servers()
    }

    fn mode(&self, id: usize) -> Option<Mode> {
        Srvr(&self.ensemble.ask(id, "srvr")).mode()
    }
}

/// When the leader stops, no two of the others have each other's address from DNS.
#[test]
fn with_tls_a_rolling_restart_needs_no_news_from_dns() {
    let mut cluster = Cluster::start(true);
    let leader = cluster.ensemble.leader().unwrap();
    let followers = (1..=3).filter(|id| *id != leader);
    for id in [4].into_iter().chain(followers.clone()) {
        cluster.restart_elsewhere(id);
        cluster.ensemble.wait_until_serving(id);
    }
    wait("the voters reach each other", || {
        (1..=3).all(|id| cluster.unreached(id) == Some(0))
    });
    cluster.ensemble.stop(leader);
    wait("they elect one of them", || {
        followers
            .clone()
            .any(|id| cluster.mode(id) == Some(Mode::Leader))
    });
    let epoch = |id| Srvr(&cluster.ensemble.ask(id, "srvr")).epoch();
    let new = cluster.ensemble.leader().unwrap();
    wait("the observer follows", || epoch(4) == epoch(new));
    assert_eq!(cluster.ensemble.client(4).create("/a").unwrap(), 0);
    assert_eq!(cluster.unreached(4), None);
}

/// Only DNS can vouch for an address then.
#[test]
fn without_tls_a_server_that_has_moved_stays_out_and_is_counted() {
    let mut cluster = Cluster::start(false);
    wait("the voters reach each other", || {
        (1..=3).all(|id| cluster.unreached(id) == Some(0))
    });
    let leader = cluster.ensemble.leader().unwrap();
    let moved = leader % 3 + 1;
    cluster.restart_elsewhere(moved);
    // Without a handshake, a call that the kernel accepts there would count as a connection.
    cluster.dead_ends.clear();
    wait("it is refused", || {
        let mntr = cluster.ensemble.ask(leader, "mntr");
        !mntr.contains("zk_limits_reached_unknown_server\t0\n")
    });
    wait("it is counted", || cluster.unreached(leader) == Some(1));
    assert_eq!(cluster.mode(moved), None);
}
