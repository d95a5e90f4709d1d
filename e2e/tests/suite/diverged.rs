//! One member has a transaction with a flipped bit, and a checksum that fits it, as after a fault
//! of the network or the memory.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::tools;
use node_client::Acl;

#[test]
fn a_follower_the_leader_and_an_observer_repair_themselves() -> Result<()> {
    for (odd, mode) in [(1, "follower"), (3, "leader"), (4, "observer")] {
        let mut ensemble = start_with_flipped_bit(&Spec::new(Kind::Ours, 3, 1), odd, 0)?;
        ensure!(ensemble.wait_server(odd)?.mode == mode);

        // Each new session is a write, and so lets the members compare their trees.
        let has_node = |server: &Server| {
            connect(server)
                .ok()?
                .call(&Request::get(PATH))
                .ok()?
                .data()
                .ok()
        };
        for server in &ensemble.servers {
            wait_for("the acknowledged node", MAX_WAIT, || Ok(has_node(server)))?;
        }
        for server in &mut ensemble.servers {
            server.check_alive()?;
            let has_evidence = server
                .data_dir()
                .join("version-2/damaged.log.100000001")
                .exists();
            ensure!(
                has_evidence == (server.id == odd),
                "server {}, with an odd {mode}",
                server.id
            );
        }
        wait_for("the count for the alert", MAX_WAIT, || {
            let mntr = four_letter_word(ensemble.server(odd).address(), "mntr")?;
            Ok(
                (mntr.contains("zk_can_vote\t1")
                    && !mntr.contains("zk_digest_mismatches_count\t0"))
                .then_some(()),
            )
        })?;
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn a_right_tree_that_a_wrong_snapshot_replaces_is_kept_for_zke() -> Result<()> {
    // A large tree takes the snapshot by way of the disk.
    for megabytes in [0, 3] {
        let spec = Spec::new(Kind::Ours, 3, 0).setting("forceSnapshotSync=true");
        let mut ensemble = start_with_flipped_bit(&spec, 3, megabytes)?;
        ensure!(ensemble.wait_leader()? == 3);
        let line = ensemble.server(1).wait_for_line("is kept in ")?;
        let (_, rest) = line.split_once("is kept in ").context("no tree is kept")?;
        let (file, _) = rest.split_once(". See").context("the line has no end")?;
        let read = Command::new(tools::zke()?)
            .args(["-s", file, "get", PATH])
            .output()?;
        ensure!(read.stdout.starts_with(b"value"), "{read:?}");

        ensemble.server(1).kill()?;
        ensemble.start_all()?;
        let mntr = four_letter_word(ensemble.server(1).address(), "mntr")?;
        ensure!(mntr.contains("zk_digest_mismatches_count\t1\n"), "{mntr}");
        ensemble.passed()?;
    }
    Ok(())
}

/// Writes [`PATH`] and some ballast, and restarts all. Server 3 leads, and `odd` has another name
/// for that node.
fn start_with_flipped_bit(spec: &Spec, odd: u32, megabytes: usize) -> Result<Ensemble> {
    let mut ensemble = Ensemble::start(spec)?;
    let mut client = connect(ensemble.server(2))?;
    client
        .call(&Request::create(
            PATH,
            b"value",
            &[Acl::open()],
            flags::PERSISTENT,
        ))?
        .created()?;
    for server in &ensemble.servers {
        wait_for("the write in the log", MAX_WAIT, || {
            Ok(server.find_in_log(PATH).ok())
        })?;
    }
    for n in 0..megabytes {
        let (path, data) = (format!("/{n}"), vec![7; 1_000_000]);
        client
            .call(&Request::create(
                &path,
                &data,
                &[Acl::open()],
                flags::PERSISTENT,
            ))?
            .created()?;
        for server in &ensemble.servers {
            let has_it =
                || Ok(fs::read(server.data_dir().join(LOG))?.get((n + 1) * data.len()) == Some(&7));
            wait_for("the ballast in the log", MAX_WAIT, || {
                has_it().map(|it| it.then_some(()))
            })?;
        }
    }
    ensemble.kill_all()?;
    ensemble.server(odd).flip_bit(PATH)?;
    // Among equal histories, the greatest id wins.
    for id in [3, 2] {
        ensemble.server(id).start()?;
    }
    ensemble.wait_serving()?;
    ensemble.start_all()?;
    Ok(ensemble)
}

fn connect(server: &Server) -> Result<Client> {
    Client::connect(server.address(), Duration::from_secs(30))
}

const PATH: &str = "/primary-db";
const LOG: &str = "version-2/log.100000001";
