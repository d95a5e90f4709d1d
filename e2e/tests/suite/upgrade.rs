//! Upgrades from the last release while clients write, and takes upgrades back.

mod library;

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::operator::{Operator, Status};
use e2e::report::{millis, say};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::writers::{Writers, stop_and_check};
use e2e::{needs, releases, tools};

#[test]
fn servers_are_upgraded_one_by_one_and_can_go_back() -> Result<()> {
    let _alone = crate::alone("upgrades of three voters and an observer");
    needs::long()?;
    let (old, new) = (
        releases::programs(releases::LAST)?.join("zookeeper-node"),
        tools::node()?,
    );
    let mut ensemble = Ensemble::start(&Spec::new(Kind::Ours, 3, 1).binary(old.clone()))?;
    let writers = Writers::start(&ensemble.addresses(), 8)?;
    for (what, program, members) in [
        ("half an upgrade", new, 2),
        ("taking it back", &old, 2),
        ("the upgrade", new, 4),
        ("a whole rollback", &old, 4),
    ] {
        let (began, leader) = (Instant::now(), ensemble.wait_leader()?);
        let epoch = ensemble.wait_server(leader)?.zxid >> 32;
        let order = (1..=4).rev().filter(|id| *id != leader).chain([leader]);
        for id in order.take(members) {
            replace(&mut ensemble, id, program)?;
            writers.wait_progress(200, MAX_WAIT)?;
            visit_all(ensemble.server(id).address(), &ensemble.addresses())?;
        }
        let changes = (ensemble.wait_server(leader)?.zxid >> 32) - epoch;
        let pause = millis(writers.acknowledged().longest_gap(began, Instant::now()));
        say(format!(
            "{what}: {changes} leader changes, the longest pause took {pause}"
        ));
        ensure!(changes == i64::from(members == 4));
    }
    finish(writers, &ensemble.addresses())?;
    ensemble.passed()
}

#[test]
fn a_folder_of_local_goes_on_with_its_data_its_sessions_and_its_manifest() -> Result<()> {
    let _alone = crate::alone("upgrades of a folder of `local`");
    needs::long()?;
    let mut operator = Operator::prepare(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: old}\n\
         spec: {observers: {replicas: 1}}",
    )?;
    let programs = releases::programs(releases::LAST)?;
    let old = ["zookeeper-operator", "zookeeper-node"].map(|name| programs.join(name));
    let new = [tools::operator()?, tools::node()?].map(Path::to_owned);
    operator.run(&old[0], &old[1], &[])?;
    let mut status = at_rest_after(&mut operator, 0)?;
    let writers = Writers::start(&status.serving(), 4)?;
    for [program, node] in [&new, &old, &new] {
        writers.wait_progress(100, MAX_WAIT)?;
        operator.stop()?;
        operator.run(program, node, &[])?;
        status = at_rest_after(&mut operator, status.generation)?;
    }
    writers.wait_progress(100, MAX_WAIT)?;
    finish(writers, &status.serving())?;
    operator.passed()
}

fn at_rest_after(operator: &mut Operator, generation: u32) -> Result<Status> {
    wait_for("the ensemble to be at rest", MAX_WAIT, || {
        Ok(operator
            .status()?
            .filter(|it| it.at_rest && it.generation > generation))
    })
}

/// Restarts a server with another program, which must take its data as it is.
fn replace(ensemble: &mut Ensemble, id: u32, program: &Path) -> Result<()> {
    let server = ensemble.server(id);
    server.terminate(MAX_WAIT)?;
    server.binary = Some(program.to_owned());
    server.start()?;
    ensemble.wait_serving()?;
    ensure!(
        !ensemble.server(id).log().contains("damaged"),
        "server {id} calls its data damaged"
    );
    Ok(())
}

/// Opens a session at one member, and resumes it at each.
fn visit_all(first: SocketAddr, members: &[SocketAddr]) -> Result<()> {
    let timeout = Duration::from_secs(20);
    let mut client = Client::connect(first, timeout)?;
    for member in members {
        let mut session = client.session().clone();
        // The next member may be a little behind.
        session.last_zxid = 0;
        client = Client::open(*member, timeout, Some(&session))?;
        ensure!(client.call(&Request::sync("/"))?.err == 0);
    }
    Ok(client.close()?)
}

fn finish(writers: Writers, members: &[SocketAddr]) -> Result<()> {
    let (_, logs) = stop_and_check(writers, members)?;
    ensure!(
        logs.iter().all(|log| log.expired == 0),
        "a session has expired"
    );
    ensure!(
        logs.iter().all(|log| log.reconnects > 0),
        "a session was never resumed"
    );
    Ok(())
}
