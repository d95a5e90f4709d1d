//! Starts ensembles, and fills them with nodes, sessions and watches. Measures nothing.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::Result;
use node_core::proto::client::{Request as Op, SetWatches};
use node_core::zxid::Zxid;

use e2e::client::{Client, Request};
use e2e::mix;
use e2e::secure::Protection;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use e2e::tools::APACHE_NEWEST;

use crate::args::{Args, System};

/// Three voters of a ZooKeeper system.
pub(crate) fn spec(args: &Args, system: System) -> Spec {
    spec_of(args, system, 3, 0)
}

pub(crate) fn spec_of(args: &Args, system: System, voters: usize, observers: usize) -> Spec {
    let kind = if system.is_java() {
        Kind::Apache
    } else {
        Kind::Ours
    };
    let spec = Spec::new(kind, voters, observers)
        .under(args.conditions)
        .java(&java(system))
        .setting(format!("maxSessionTimeout={}", SESSION_TIMEOUT.as_millis()));
    match (system, &args.before) {
        (System::ApacheTls | System::OursTls, _) => spec.protected(Protection::Tls),
        (System::Newest | System::NewestTuned, _) => spec.apache(APACHE_NEWEST),
        (System::Before, Some(binary)) => spec.binary(binary.clone()),
        _ => spec,
    }
}

pub(crate) fn java(system: System) -> Vec<&'static str> {
    match system {
        System::ApacheTuned | System::NewestTuned | System::ApacheTls => {
            [&JAVA[..], &TUNED].concat()
        }
        _ => JAVA.to_vec(),
    }
}

/// Starts an ensemble with the nodes that loads need, and `nodes` more.
pub(crate) fn start(spec: &Spec, nodes: usize) -> Result<Ensemble> {
    let ensemble = Ensemble::start(spec)?;
    fill(&ensemble, nodes)?;
    Ok(ensemble)
}

/// Creates the nodes that loads need, and `nodes` more. Waits until every member has them.
pub(crate) fn fill(ensemble: &Ensemble, nodes: usize) -> Result<()> {
    let mut client = connect(ensemble.servers[0].address())?;
    mix::prepare(&mut client)?;
    client.close()?;
    add_nodes(ensemble, nodes)
}

/// Creates the nodes of a large tree. Waits until every member has them.
pub(crate) fn add_nodes(ensemble: &Ensemble, nodes: usize) -> Result<()> {
    let mut client = connect(ensemble.servers[0].address())?;
    let paths = mix::parents(nodes).chain((0..nodes).map(mix::node));
    mix::create_all(&mut client, paths)?;
    client.close()?;
    for address in ensemble.addresses() {
        // A member confirms the end of a session only after all earlier writes.
        connect(address)?.close()?;
    }
    Ok(())
}

/// Up to 100,000 paths, spread evenly over a filled tree.
pub(crate) fn spread(nodes: usize) -> Vec<String> {
    (0..nodes)
        .step_by(nodes.div_ceil(100_000))
        .map(mix::node)
        .collect()
}

/// A request for data watches on the first nodes of a filled tree. None of them fires at once.
pub(crate) fn watches(nodes: usize) -> Request {
    Request::of(&Op::SetWatches(SetWatches {
        relative_zxid: Zxid(i64::MAX),
        data: (0..nodes).map(mix::node).collect(),
        ..SetWatches::default()
    }))
}

/// The members' addresses with the leader's last, so that a single client always has a follower.
pub(crate) fn followers_first(ensemble: &Ensemble) -> Result<Vec<SocketAddr>> {
    let mut addresses = ensemble.addresses();
    addresses.rotate_left(ensemble.wait_leader()? as usize);
    Ok(addresses)
}

pub(crate) fn connect(address: SocketAddr) -> Result<Client> {
    Ok(Client::open_within(
        MAX_WAIT,
        address,
        SESSION_TIMEOUT,
        None,
    )?)
}

/// Opens 12,000 sessions, 60 at a time, spread over the members.
pub(crate) fn open_sessions(ensemble: &Ensemble) -> Result<Vec<TcpStream>> {
    let open = |address| -> Vec<Result<TcpStream>> {
        (0..200)
            .map(|_| connect(address).map(|client| client.into_stream().socket))
            .collect()
    };
    std::thread::scope(|scope| {
        let addresses = ensemble.addresses().into_iter().cycle().take(60);
        let threads: Vec<_> = addresses
            .map(|address| scope.spawn(move || open(address)))
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().expect("connecting does not panic"))
            .collect()
    })
}

/// So long that sessions need no pings, and none expires during a measurement.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(600);
const JAVA: [&str; 3] = [
    "-Xms1g",
    "-Xmx2g",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
];
/// Settings of Apache's server with the fewest hand-offs between threads.
const TUNED: [&str; 4] = [
    "-Dzookeeper.commitProcessor.numWorkerThreads=0",
    "-Dzookeeper.commitProcessor.maxCommitBatchSize=200",
    "-Dzookeeper.nio.numSelectorThreads=1",
    "-Dzookeeper.nio.numWorkerThreads=0",
];
