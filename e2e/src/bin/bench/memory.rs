//! Memory for each node, session and watch: the growth of the servers, divided by the number of
//! things added.
//!
//! A node counts once on each server. A session counts once, with its cost on all three. Java's
//! resident memory mostly shows the size of its heap, so its live heap is measured too, if `jcmd`
//! is installed.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use e2e::client::Request;
use e2e::servers::{Ensemble, Kind, Server};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::setup;

pub(crate) fn measure(args: &Args, system: System) -> Result<Sample> {
    let ensemble = Ensemble::start(&setup::spec(args, system))?;
    let idle = used(&ensemble)?;
    // The smallest comes first, so that it cannot hide in memory that a larger step has freed.
    let sessions = setup::open_sessions(&ensemble)?;
    let with_sessions = used(&ensemble)?;
    setup::fill(&ensemble, args.nodes)?;
    push_out_transactions(&ensemble)?;
    let with_nodes = used(&ensemble)?;
    // On each server, 100 clients watch the same 10,000 nodes.
    let watched = args.nodes.min(10_000);
    let request = setup::watches(watched);
    let mut watchers = Vec::new();
    for address in ensemble.addresses().repeat(100) {
        let mut client = setup::connect(address)?;
        ensure!(
            client.call(&request)?.err == 0 && client.events.is_empty(),
            "the watches were not set"
        );
        watchers.push(client);
    }
    let with_watches = used(&ensemble)?;
    let servers = ensemble.servers.len();
    ensemble.passed()?;
    let steps = [
        (
            ["B/node", "heap B/node"],
            with_sessions,
            with_nodes,
            servers * args.nodes,
        ),
        (
            ["B/session", "heap B/session"],
            idle,
            with_sessions,
            sessions.len(),
        ),
        (
            ["B/watch", "heap B/watch"],
            with_nodes,
            with_watches,
            watchers.len() * watched,
        ),
        (
            ["idle MB", "heap idle MB"],
            [Some(0.0); 2],
            idle,
            servers * 1_000_000,
        ),
    ];
    let values = |kind: usize| {
        steps
            .into_iter()
            .filter_map(move |(metrics, from, to, count)| {
                Some((metrics[kind], (to[kind]? - from[kind]?) / count as f64))
            })
    };
    Ok(values(0).chain(values(1)).collect())
}

/// Both kinds of server keep their last 500 transactions in memory. Those that filled the tree hold
/// a third of its data again.
fn push_out_transactions(ensemble: &Ensemble) -> Result<()> {
    let mut client = setup::connect(ensemble.servers[0].address())?;
    let writes: Vec<_> = (0..600).map(|_| Request::set("/bench", b"", -1)).collect();
    client.pipeline(&writes)?;
    Ok(())
}

/// Resident memory and live heap of all servers in bytes, after a pause in which they finish their
/// work. Our allocator gives free memory back within ten seconds.
fn used(ensemble: &Ensemble) -> Result<[Option<f64>; 2]> {
    std::thread::sleep(Duration::from_secs(12));
    let heap = ensemble.servers.iter().map(live_heap).sum();
    let rss: u64 = ensemble
        .servers
        .iter()
        .map(Server::rss)
        .sum::<Result<_>>()?;
    Ok([Some(rss as f64), heap])
}

/// Bytes on a Java server's heap after a full garbage collection.
fn live_heap(server: &Server) -> Option<f64> {
    let pid = server.pid().filter(|_| server.kind == Kind::Apache)?;
    let output = Command::new("jcmd")
        .args([&pid.to_string(), "GC.class_histogram"])
        .output()
        .ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let total = text.lines().find(|line| line.starts_with("Total"))?;
    total.split_whitespace().next_back()?.parse().ok()
}
