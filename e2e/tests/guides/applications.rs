//! Real applications work with the guide's settings while the leader is killed and all members
//! restart. Only at full depth.

use std::sync::Mutex;

use anyhow::{Context, Result};
use e2e::applications::Application;
use e2e::harness::line_up;
use e2e::needs;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};

use crate::page::Page;

#[test]
fn solr_indexes_and_searches() -> Result<()> {
    survives(Application::Solr, "zkHost")
}

#[test]
fn hbase_creates_tables_and_keeps_its_region_servers() -> Result<()> {
    survives(Application::HBase, "hbase.zookeeper.quorum")
}

#[test]
fn helix_assigns_partitions() -> Result<()> {
    survives(Application::Helix, "zkSvr")
}

#[test]
fn bookkeeper_writes_ledgers() -> Result<()> {
    survives(Application::BookKeeper, "metadataServiceUri")
}

#[test]
fn patroni_switches_the_primary_over() -> Result<()> {
    survives(Application::Patroni, "hosts:")
}

#[test]
fn clickhouse_fills_and_drops_tables() -> Result<()> {
    survives(Application::ClickHouse, "<zookeeper>")
}

#[test]
fn clickhouse_replicates_deduplicates_and_merges() -> Result<()> {
    survives(Application::ClickHouseReplicas, "<zookeeper>")
}

/// Runs the application with the settings of the block that contains `words`.
fn survives(application: Application, words: &str) -> Result<()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let page = Page::read("docs/guide/applications.md")?;
    let mut settings = page.block(words)?.text.clone();
    needs::long()?;
    let _turn = line_up(&ONE_AT_A_TIME, &format!("{application:?}"));
    let spec = Spec::new(Kind::chosen()?, 3, 0).setting("clickHouseExtensions=true");
    let mut ensemble = Ensemble::start(&spec)?;
    for server in &ensemble.servers {
        let (id, port) = (server.id, server.address().port());
        for between in [":", "</host><port>"] {
            let address = format!("127.0.0.1{between}{port}");
            settings = settings.replace(&format!("zk{id}{between}2181"), &address);
        }
    }
    let mut running = application.start(&settings)?;
    running.wait_round()?;

    let leader = ensemble.wait_leader()?;
    ensemble.server(leader).kill()?;
    running.wait_round().context("without the first leader")?;
    ensemble.start_all()?;

    for id in 1..=3 {
        ensemble.server(id).terminate(MAX_WAIT)?;
        ensemble.start_all()?;
    }
    running.wait_round().context("after a rolling restart")?;

    ensemble.kill_all()?;
    ensemble.start_all()?;
    running.wait_round().context("after a crash of all")?;
    running.finish()?;
    ensemble.passed()
}
