//! A link that is idle, cut or narrow. The times are reported, and not judged.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::Client;
use e2e::config::loopback;
use e2e::mix::{self, Mix};
use e2e::paced::{self, Paced};
use e2e::prometheus::Stack;
use e2e::report::say;
use e2e::{needs, tools};
use serde_json::json;

use super::observers;
use super::pair::{IDLE, Pair, REGIONS, Side, with_pair};

const NODES: usize = 1000;
const READS: Mix = Mix::Skewed {
    sets: 0,
    nodes: NODES,
};
const WRITES: Mix = Mix::Skewed {
    sets: 100,
    nodes: NODES,
};

#[test]
fn an_idle_link_stays_and_kazoo_reads_while_it_is_cut() -> Result<()> {
    let python = tools::python()?;
    with_pair("a site without its link", observers(1), |pair| {
        let address = pair.site.at_rest()?[0].to_string();
        let mut command = Command::new(python);
        let command = command.args(["-u", "-c", READER, &address]);
        let mut reader = command.stdout(Stdio::piped()).spawn()?;
        let mut lines = BufReader::new(reader.stdout.take().context("no pipe")?).lines();
        let mut expect = |words: &str| {
            let line = lines.next().transpose()?;
            ensure!(line.as_deref() == Some(words), "{line:?} is not {words:?}");
            Ok(())
        };
        expect("CONNECTED kept")?;
        let calls = pair.relay.calls();
        sleep(IDLE + Duration::from_secs(1));
        ensure!(
            pair.relay.calls() == calls,
            "an idle connection was dropped"
        );
        pair.cut(true)?;
        expect("CONNECTED_RO kept")?;
        pair.cut(false)?;
        expect("CONNECTED kept")?;
        ensure!(reader.wait()?.success(), "its session has ended");
        Ok(())
    })
}

#[test]
fn under_a_burst_that_the_link_cannot_carry_readers_read_and_the_dead_lose_their_locks()
-> Result<()> {
    needs::long()?;
    let python = tools::python()?;
    with_pair("a site behind a burst", observers(2), |pair| {
        let (home, site) = (pair.home.at_rest()?, pair.site.at_rest()?);
        pair.set_link("regions,mbit=1")?;
        let addresses = [home[0], site[0], site[1]].map(|it| it.to_string());
        let output = Command::new(python)
            .args(["-c", BURST])
            .args(addresses)
            .output()?;
        ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        say(String::from_utf8(output.stdout)?);
        pair.set_link(REGIONS)?;
        pair.wait_state("InSync")
    })
}

#[test]
fn a_narrow_or_cut_link_spares_home_and_fires_one_alert() -> Result<()> {
    needs::long()?;
    // There is no network in a lab.
    tools::prometheus()?;
    tools::alertmanager()?;
    with_pair("a site's narrow link", observers(2), |pair| {
        let (home, site) = (pair.home.at_rest()?, pair.site.at_rest()?);
        let mut client = Client::connect(home[0], Duration::from_secs(30))?;
        let nodes = mix::parents(NODES).chain((0..NODES).map(mix::node));
        mix::create_all(&mut client, ["/bench".into()].into_iter().chain(nodes))?;
        client.close()?;
        measure("reads at the site", READS, &site)?;
        measure_home(pair, &home)?;
        pair.wait_state("InSync")?;

        let stack = Stack::start()?;
        scrape(&stack, "home", &pair.home)?;
        scrape(&stack, "site", &pair.site)?;
        for (is_cut, status) in [(true, "firing"), (false, "resolved")] {
            pair.cut(is_cut)?;
            for side in ["home", "site"] {
                stack.wait_page(side, ALERT, status)?;
            }
        }
        let pages = [stack.pages("home"), stack.pages("site")].concat();
        ensure!(pages.iter().all(|it| it.alert == ALERT), "{pages:#?}");
        stack.passed()
    })
}

/// The conditions take turns, so that a change of the machine's mood hits all.
fn measure_home(pair: &mut Pair, home: &[SocketAddr]) -> Result<()> {
    for _ in 0..3 {
        pair.wait_state("InSync")?;
        measure("writes at home, 50 Mbit/s", WRITES, home)?;
        pair.cut(true)?;
        measure("writes at home, link cut", WRITES, home)?;
        pair.cut(false)?;
        pair.site.at_rest()?;
        pair.set_link("regions,mbit=1")?;
        measure("writes at home, 1 Mbit/s", WRITES, home)?;
        let site = pair.site.status()?["sites"][0].take();
        ensure!(
            site["state"] != "InSync" || site["lag"].as_u64() > Some(0),
            "the link is wide enough: {site}"
        );
        pair.set_link(REGIONS)?;
        pair.site.wait("no lag", |it| it["sites"][0]["lag"] == 0)?;
    }
    Ok(())
}

fn measure(what: &str, mix: Mix, addresses: &[SocketAddr]) -> Result<()> {
    let load = Paced {
        rate: 1000,
        connections: 12,
        mix,
    };
    let (warm_up, time) = (Duration::from_secs(1), Duration::from_secs(10));
    let outcome = paced::run(load, addresses, warm_up, time, || {})?;
    let [median, p99] = [0.5, 0.99].map(|it| Duration::from_nanos(outcome.latency.quantile(it)));
    say(format!("{what}: median {median:.2?}, p99 {p99:.2?}"));
    ensure!(
        outcome.failed == 0,
        "{} requests have failed",
        outcome.failed
    );
    Ok(())
}

fn scrape(stack: &Stack, name: &str, side: &Side) -> Result<()> {
    let mut targets = vec![json!({"targets": [side.http], "labels": {"job": name}})];
    for id in side.operator.pids()?.into_keys() {
        let port = side
            .operator
            .metrics_port(id)
            .context("no port for metrics")?;
        let labels = json!({"job": "members", "namespace": "local", "ensemble": name, "member": id.to_string()});
        targets.push(json!({"targets": [loopback(port)], "labels": labels}));
    }
    stack.set_targets(name, &targets)
}

const ALERT: &str = "ZooKeeperSiteBehind";
/// Prints the state in which it can read, whenever that is the next one. It fails if it has lost
/// its session.
const READER: &str = r#"
import sys, time
from kazoo.client import KazooClient
zk = KazooClient(sys.argv[1], timeout=30, read_only=True, connection_retry={"max_tries": -1, "max_delay": 0.5})
zk.start()
zk.create("/kept", b"kept")
session, end = zk.client_id, time.time() + 60
for state in ["CONNECTED", "CONNECTED_RO", "CONNECTED"]:
    while zk.client_state != state:
        assert time.time() < end, zk.client_state
        time.sleep(0.05)
    print(state, zk.get("/kept")[0].decode())
assert zk.client_id == session
zk.stop()
"#;
/// The burst takes the link for two minutes. Whatever waits for it fails by the limit of 30 s, and
/// the times below that are only reported.
const BURST: &str = r#"
import os, subprocess, sys, time
from kazoo.client import KazooClient
home, *site = sys.argv[1:]
def client(address, **more):
    zk = KazooClient(address, timeout=10, **more)
    zk.start(30)
    return zk
writer, reader = client(home), client(site[0], read_only=True)
writer.create("/blob")
hold = "import sys, kazoo.client as k; z = k.KazooClient(sys.argv[1], timeout=10); z.start(); z.create('/lock-', ephemeral=True, sequence=True); print(flush=True); input()"
holders = [subprocess.Popen([sys.executable, "-c", hold, it], stdin=-1, stdout=-1) for it in site]
for holder in holders: holder.stdout.readline()
locks = lambda: [it for it in writer.get_children("/") if it.startswith("lock-")]
writer.sync("/")
assert len(locks()) == 2
for _ in range(80): writer.set_async("/blob", os.urandom(100_000))
for holder in holders: holder.kill()
died, freed, waits = time.time(), None, []
while time.time() < died + 30:
    began = time.time()
    reader.retry(reader.exists, "/") if len(waits) % 2 else client(site[1], read_only=True).exists("/")
    waits.append(time.time() - began)
    freed = freed or (None if locks() else time.time() - died)
    time.sleep(0.5)
assert freed and reader.client_state == "CONNECTED_RO" and len(waits) > 10, (freed, waits)
print(f"the longest wait of a reader: {max(waits):.1f} s; locks with a timeout of 10 s are free after {freed:.1f} s", flush=True)
os._exit(0)
"#;
