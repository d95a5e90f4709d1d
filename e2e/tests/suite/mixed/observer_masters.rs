//! Followers serve the observers, with either kind of server in each place.

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::config::Role;
use e2e::needs;
use e2e::secure::Protection;
use e2e::servers::Kind::{Apache, Ours};
use e2e::servers::{Ensemble, MAX_WAIT, Spec, wait_for};
use e2e::writers::{Writers, stop_and_check};

#[test]
fn a_killed_observer_master_costs_no_session() -> Result<()> {
    let _alone = crate::alone("an observer master is killed, with TLS and SASL");
    let observers = depth::pick(2, 8);
    let spec = Spec::new(Ours, 3, observers).protected(Protection::TlsAndSasl);
    let ensemble = Ensemble::start(&spec.with_observer_masters()?)?;
    wait_for("the observers to spread evenly", MAX_WAIT, || {
        let mut counts = ensemble.observers_of_voters();
        counts.sort_unstable();
        Ok((counts == [0, observers / 2, observers / 2]).then_some(()))
    })?;
    kill_a_master_under_load(ensemble)
}

#[test]
fn observer_masters_work_with_apaches_servers_on_either_side() -> Result<()> {
    needs::long()?;
    for (leader, masters) in [(Ours, Ours), (Ours, Apache), (Apache, Ours)] {
        let _alone = crate::alone(&format!(
            "leader {leader:?}, masters {masters:?}, an observer of each kind"
        ));
        let voters = [masters, masters, leader].map(|kind| (kind, Role::Voter));
        let observers = [Ours, Apache].map(|kind| (kind, Role::Observer));
        let spec = Spec::mixed([&voters[..], &observers].concat());
        let mut ensemble = Ensemble::prepare(&spec.with_observer_masters()?)?;
        super::start_under_server_3(&mut ensemble)?;
        kill_a_master_under_load(ensemble)?;
    }
    Ok(())
}

#[test]
fn an_observer_that_is_ahead_of_emptied_voters_does_not_wait_forever() -> Result<()> {
    let _beside = crate::beside("an observer is ahead of its master");
    let spec = Spec::new(Ours, 3, 1)
        .setting("tickTime=500")
        .setting("initLimit=4");
    let mut ensemble = Ensemble::start(&spec.with_observer_masters()?)?;
    ensemble.wait_observer_masters()?;
    Client::connect(ensemble.server(4).address(), MAX_WAIT)?.close()?;
    ensemble.server(4).terminate(MAX_WAIT)?;
    // With the id of the former ensemble, it would rightly stay out.
    let files = ensemble.server(4).data_dir().join("version-2");
    std::fs::remove_file(files.join("zookeeper-node.identity"))?;
    for voter in &mut ensemble.servers[..3] {
        voter.kill()?;
        std::fs::remove_dir_all(voter.data_dir().join("version-2"))?;
    }
    (1..=3).try_for_each(|id| ensemble.server(id).start())?;
    ensemble.wait_leader()?;
    ensemble.server(4).start()?;
    ensemble.wait_observer_masters()?;
    ensemble.passed()
}

/// All clients use the observers. The first three servers vote.
fn kill_a_master_under_load(mut ensemble: Ensemble) -> Result<()> {
    let observers = ensemble.addresses().split_off(3);
    let counts = ensemble.wait_observer_masters()?;
    let writers = Writers::start(&observers, 8)?;
    writers.wait_progress(40, MAX_WAIT)?;
    let (behind, master) = counts.into_iter().zip(1..).max().expect("there are voters");
    // Reconnects would not show it: the clients of our observers notice no change of the master.
    ensure!(behind > 0, "no observer is behind that master");
    ensemble.server(master).kill()?;
    ensemble.wait_observer_masters()?;
    for address in &observers {
        let mut client = Client::connect(*address, MAX_WAIT)?;
        for reply in client.pipeline(&[(); 20].map(|()| Request::sync("/")))? {
            reply.read::<String>()?;
        }
        client.close()?;
    }
    writers.wait_progress(40, MAX_WAIT)?;
    let leader = ensemble.wait_leader()?;
    let (_, logs) = stop_and_check(
        writers,
        &[&observers[..], &[ensemble.server(leader).address()]].concat(),
    )?;
    ensure!(
        logs.iter().all(|log| log.expired == 0),
        "a session has expired"
    );
    ensemble.passed()
}
