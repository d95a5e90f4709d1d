//! Follows `docs/guide/evaluate.md` beside both releases of Apache's server, while clients write.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::check::{self, SUPER_DIGEST};
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, four_letter_word, wait_for};
use e2e::writers::Writers;
use e2e::{ack, needs, tools};

use crate::terminal::{Terminal, shows};
use crate::znodes;

const PAGE: &str = "docs/guide/evaluate.md";
const PLANTED: &str = "/primary-db";

#[test]
fn a_trial_leaves_no_trace_and_reports_a_planted_difference() -> Result<()> {
    needs::long()?;
    for version in [tools::APACHE_VERSION, tools::APACHE_NEWEST] {
        let spec = Spec::new(Kind::Apache, 3, 0)
            .apache(version)
            .setting(SUPER_DIGEST)
            // Only so could a stranger get into the membership.
            .setting("reconfigEnabled=true")
            // A start from a snapshot would not read the planted record.
            .setting("snapCount=100000000");
        let mut source = Ensemble::start(&spec)?;
        let addresses = source.addresses();
        znodes::create(addresses[0], PLANTED)?;
        let writers = Writers::start_paced(&addresses, 4, Duration::from_millis(40))?;
        writers.wait_progress(100, MAX_WAIT)?;
        let before = footprint(&source)?;

        let mut terminal = beside(&source)?;
        terminal.run("standby=true")?;
        // A second start must not lose the first one's process id.
        for _ in 0..2 {
            shows(&terminal.run("nohup")?, &["observer"])?;
        }
        writers.wait_progress(100, MAX_WAIT)?;
        for _ in 0..5 {
            terminal.run("compare")?;
        }
        say(format!("beside {version}:\n{}", terminal.run("compare")?));
        ensure!(footprint(&source)? == before, "the trial has left a trace");

        // Server 1 gets another name for the node, and its own again afterwards.
        restart_with_flipped_bit(&mut source, &writers, PLANTED)?;
        let found = terminal.run_to_fail("compare", 7)?;
        let lines = ["+ /primary-db\n- /qrimary-db\n", "DIFFERENT in 2 of"];
        shows(&found, &lines)?;
        restart_with_flipped_bit(&mut source, &writers, "/qrimary-db")?;

        terminal.run("rm -r trial")?;
        ensure!(terminal.shell("ls -A; ls -A ~")?.is_empty());
        let leader = addresses[source.wait_leader()? as usize - 1];
        wait_for("the leader to forget the standby", MAX_WAIT, || {
            let mntr = four_letter_word(leader, "mntr")?;
            Ok(mntr.contains("zk_learners\t2\n").then_some(()))
        })?;
        let logs = writers.stop()?;
        ack::check(&logs, &check::equal_trees(&addresses)?)?;
        let after = footprint(&source)?;
        ensure!(after == before, "{before:#?} has become {after:#?}");
        terminal.passed()?;
        source.passed()?;
    }
    Ok(())
}

/// A terminal in which the page's names lead to these servers.
fn beside(source: &Ensemble) -> Result<Terminal> {
    let mut terminal = Terminal::with_programs()?;
    terminal.open(PAGE)?;
    let [client, quorum, election] = [2181, 2888, 3888].map(|it| terminal.address(it).port());
    for server in &source.servers {
        let (id, ports) = (server.id, &server.ports);
        let own = format!("127.0.0.1:{}:{}", ports.quorum, ports.election);
        terminal.replace(&format!("zk{id}:{quorum}:{election}"), &own);
        terminal.replace(&format!("zk{id}:{client}"), &server.address().to_string());
    }
    terminal.replace("THIS_HOST", "127.0.0.1");
    Ok(terminal)
}

/// What the source has apart from the writers' nodes: each server's membership, and the names,
/// data and versions at the top of its tree.
fn footprint(source: &Ensemble) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for address in source.addresses() {
        let conf = four_letter_word(address, "conf")?;
        let (_, members) = conf.split_once("membership").context("no membership")?;
        all.push(members.to_owned());
        all.extend(znodes::list(address)?);
        let mut client = e2e::client::Client::connect(address, MAX_WAIT)?;
        for top in ["/zookeeper", PLANTED] {
            let nodes = check::subtree(&mut client, top)?.into_iter();
            all.extend(nodes.map(|(path, it)| format!("{path} {:?} {:?}", it.data, it.acl)));
        }
        client.close()?;
    }
    Ok(all)
}

/// The writers wait meanwhile. A server that missed many writes would get a snapshot, and be
/// healed.
fn restart_with_flipped_bit(source: &mut Ensemble, writers: &Writers, path: &str) -> Result<()> {
    writers.hush(true);
    source.server(1).kill()?;
    source.server(1).flip_bit(path)?;
    source.start_all()?;
    writers.hush(false);
    writers.wait_progress(20, MAX_WAIT)
}
