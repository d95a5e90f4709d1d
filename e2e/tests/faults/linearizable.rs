//! Writes, and reads after `sync`, are linearizable under faults, and the checker notices if they
//! are not.

use std::ops::Range;

use anyhow::{Result, ensure};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::histories::{self, Control, Histories};
use e2e::faults::lab::in_lab;
use e2e::needs;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use e2e::tools;
use node_client::{Client, CreateMode, Endpoint};

/// A quick run has one ensemble at a time and measures no times, so it runs beside the other tests.
fn check(seeds: Range<u64>, control: Option<Control>) -> Result<()> {
    let _alone = depth::is_long().then(|| crate::alone("histories"));
    histories::run(&Histories {
        seeds,
        labs: depth::pick(1, 4),
        conditions: Conditions::LOOPBACK,
        control,
        keep: None,
    })
}

#[test]
fn the_model_tells_good_histories_from_bad_ones() -> Result<()> {
    tools::test_porcupine()
}

#[test]
fn histories_under_faults_are_linearizable() -> Result<()> {
    check(0..depth::pick(3, 200), None)
}

/// This seed kills all servers, and the clients sleep through most of the calm behind that.
#[test]
fn clients_go_on_until_a_history_proves_enough() -> Result<()> {
    check(7114..7115, None)
}

#[test]
fn the_checker_finds_reads_without_sync() -> Result<()> {
    check(0..10, Some(Control::PlainReads))
}

#[test]
fn the_checker_finds_a_sync_without_a_quorum() -> Result<()> {
    // The mutant needs a second build of the server.
    needs::long()?;
    check(0..200, Some(Control::Mutant))
}

/// The observer is cut off and misses a write. Its client must move to a voter to read that.
#[test]
fn the_library_reads_nothing_old_from_a_server_that_is_cut_off() -> Result<()> {
    Kind::Ours.provide()?;
    in_lab(4, Medium::Folder, |lab| {
        let ensemble = Ensemble::start(&Spec::new(Kind::Ours, 3, 1).at(lab.places()))?;
        let leader = ensemble.wait_leader()?;
        let endpoint = |id: u32| Endpoint {
            address: ensemble.servers[id as usize - 1].address().to_string(),
            tls: None,
        };
        let story = async {
            let writer = Client::builder().connect_to(vec![endpoint(leader)]).await?;
            writer.create("/a", "old", CreateMode::Persistent).await?;
            let servers = vec![endpoint(4), endpoint(leader)];
            let reader = Client::builder().connect_to(servers).await?;
            ensure!(reader.get_linearizable("/a").await?.0 == "old");
            lab.network.cut_one_way(leader, 4)?;
            writer.set("/a", "new", None).await?;
            ensure!(reader.get("/a").await?.0 == "old", "the observer has it");
            let lost = reader.get_linearizable("/a").await;
            ensure!(
                lost.as_ref()
                    .is_err_and(|it| it.may_have_been_carried_out()),
                "{lost:?}"
            );
            ensure!(reader.get_linearizable("/a").await?.0 == "new");
            Ok(())
        };
        tokio::runtime::Runtime::new()?
            .block_on(async { tokio::time::timeout(MAX_WAIT, story).await })??;
        ensemble.passed()
    })
}
