//! `spec.follow` with `zookeeper-operator local`: a planned promotion, a refused one, and one after
//! a disaster. At long depth the source is Apache's, too.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, ConnectError, Request, flags};
use e2e::needs;
use e2e::operator::Operator;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::tools;
use e2e::writers::{Writers, stop_and_check};
use e2e::zke::Zke;
use node_core::proto::data::Acl;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const SESSION: Duration = Duration::from_secs(40);

#[test]
fn a_planned_promotion_loses_no_write_and_no_session() -> Result<()> {
    let _alone = crate::alone("a planned promotion");
    for kind in depth::pick(vec![Kind::Ours], vec![Kind::Ours, Kind::Apache]) {
        let mut sites = Sites::start(kind)?;
        let (standby, pids) = (sites.at_rest()?, sites.standby.pids()?);
        // The writers stay with the source until it stops.
        let writers = Writers::start(&sites.source.addresses(), 3)?;
        writers.wait_progress(30, MAX_WAIT)?;
        writers.set_addresses(&standby);
        let (begin, acknowledged) = (Instant::now(), writers.acknowledged());
        let (code, words) = sites.promote(Sites::stop_source)?;
        ensure!(code == Some(0), "{words}");
        ensure!(sites.standby.pids()? == pids, "members were restarted");
        writers.wait_progress(30, MAX_WAIT)?;
        say(format!(
            "{kind:?}: writes paused for {:.1?}",
            acknowledged.longest_gap(begin, Instant::now())
        ));
        // From now on it is an ensemble like any other.
        let tls = depth::pick(
            json!({"servers": "Disabled", "clients": "Disabled"}),
            Value::Null,
        );
        sites.edit(&json!({"observers": {"replicas": 1}, "tls": tls}))?;
        sites.wait("an observer", |it| it["readyObservers"] == 1)?;
        let (_, logs) = stop_and_check(writers, &sites.at_rest()?)?;
        ensure!(logs.iter().all(|it| it.expired == 0), "a session expired");
        sites.passed()?;
    }
    Ok(())
}

#[test]
fn members_start_and_are_promoted_after_their_programs_were_replaced() -> Result<()> {
    let _beside = crate::beside("programs that are replaced while they run");
    let folder = tempfile::tempdir_in(tools::work_dir()?)?;
    let [operator, node] = ["operator", "node"].map(|name| folder.path().join(name));
    let install = || {
        for (from, to) in [(tools::operator()?, &operator), (tools::node()?, &node)] {
            ensure!(
                Command::new("install")
                    .arg(from)
                    .arg(to)
                    .status()?
                    .success()
            );
        }
        Ok(())
    };
    install()?;
    let mut sites = Sites::with_programs(Kind::Ours, &operator, &node)?;
    sites.at_rest()?;
    let pids = sites.standby.pids()?;

    install()?;
    let (code, words) = sites.promote(Sites::stop_source)?;
    ensure!(code == Some(0), "{words}");
    ensure!(sites.standby.pids()? == pids, "members have exited");
    sites.edit(&json!({"observers": {"replicas": 1}, "tls": sites.spec["tls"]}))?;
    sites.wait("an observer", |it| it["readyObservers"] == 1)?;
    sites.passed()
}

#[test]
fn a_frozen_standby_is_promoted_only_with_its_loss_accepted() -> Result<()> {
    needs::long()?;
    let _beside = crate::beside("a frozen standby, and a disaster");
    for kind in [Kind::Ours, Kind::Apache] {
        let mut sites = Sites::start(kind)?;
        let standby = sites.at_rest()?;
        let mut ahead = Client::connect(sites.source.addresses()[0], SESSION)?;
        let mut level = Client::connect(standby[0], SESSION)?;
        let kept = format!("{:#x}", create(&mut level, "/kept")?);
        sites.wait("/kept on disk", |it| it["follow"]["zxid"] == kept)?;
        let mut last = String::new();
        let (code, words) = sites.promote(|sites| {
            sites.signal_members(Signal::STOP)?;
            for number in 0..7 {
                last = format!("{:#x}", create(&mut ahead, &format!("/lost-{number}"))?);
            }
            sites.wait("the source's end", |it| it["follow"]["sourceZxid"] == last)?;
            sites.stop_source()?;
            // Their sockets still hold the writes.
            sites.signal_members(Signal::KILL)
        })?;
        say(&words);
        ensure!(
            code == Some(5) && words.contains(&format!("ends at {kept}, and the source at {last}"))
        );
        let mut spec = sites.spec.clone();
        spec["follow"]["promoteAt"] = last.into();
        sites.edit(&spec)?;
        sites.wait_reason("StandbyBehind")?;

        let words = sites.zke.run(&["promote", "--accept-loss", "--yes"])?;
        say(&words);
        ensure!(words.contains("lacks at least 7 of"));
        sites.at_rest()?;
        let resumed = Client::open(standby[1], SESSION, Some(ahead.session()));
        ensure!(
            matches!(resumed, Err(ConnectError::Expired)),
            "a client that saw lost writes kept its session"
        );
        let level = Client::open(standby[1], SESSION, Some(level.session()))?;
        check_return(&mut sites, level, &standby)?;
        sites.passed()?;
    }
    Ok(())
}

#[test]
fn a_standby_keeps_its_data_when_the_source_starts_again_empty() -> Result<()> {
    let _beside = crate::beside("an emptied source");
    let cases = [(Kind::Ours, 20), (Kind::Ours, 0), (Kind::Apache, 20)];
    for &(kind, writes) in depth::pick(&cases[..1], &cases[..]) {
        let mut sites = Sites::start(kind)?;
        let mut client = Client::connect(sites.at_rest()?[0], SESSION)?;
        let kept = format!("{:#x}", create(&mut client, "/kept")?);
        sites.wait("/kept on disk", |it| it["follow"]["zxid"] == kept)?;
        sites.signal_members(Signal::STOP)?;
        sites.source.kill_all()?;
        for server in &sites.source.servers {
            fs::remove_dir_all(server.data_dir().join("version-2"))?;
        }
        sites.source.start_all()?;
        let mut client = Client::connect(sites.source.addresses()[0], SESSION)?;
        for number in 0..writes {
            create(&mut client, &format!("/new-{number}"))?;
        }
        sites.signal_members(Signal::CONT)?;
        for id in 51..=53 {
            let log = sites.standby.dir().join(format!("member-{id}/node.log"));
            wait_for("the refusal", MAX_WAIT, || {
                Ok(fs::read_to_string(&log)?
                    .contains("To keep the standby's data")
                    .then_some(()))
            })?;
        }
        sites.source.kill_all()?;
        sites.zke.run(&["promote", "--accept-loss", "--yes"])?;
        let tree = e2e::check::equal_trees(&sites.at_rest()?)?;
        let paths = Vec::from_iter(tree.keys().filter(|it| !it.starts_with("/zookeeper")));
        ensure!(paths == ["/", "/kept"], "{paths:?}");
        sites.passed()?;
    }
    Ok(())
}

/// The source comes back and takes writes. The standby shows none of them, and the source takes
/// none of its clients.
fn check_return(sites: &mut Sites, mut client: Client, standby: &[SocketAddr]) -> Result<()> {
    let ours = create(&mut client, "/ours")?;
    sites.source.start_all()?;
    let source = sites.source.addresses();
    let theirs = create(&mut Client::connect(source[0], SESSION)?, "/theirs")?;
    ensure!(
        (ours - theirs) >> 32 > 1000,
        "{ours:#x} is near {theirs:#x}"
    );
    for address in source {
        ensure!(
            Client::open(address, SESSION, Some(client.session())).is_err(),
            "the source took the standby's client"
        );
    }
    sites.wait_reason("SourceReturned")?;
    // The manifest of before the promotion comes back, as from Git.
    sites.edit(&sites.spec)?;
    sites.zke.run(&["restart"])?;
    let tree = e2e::check::equal_trees(standby)?;
    let paths = Vec::from_iter(tree.keys().filter(|it| !it.starts_with("/zookeeper")));
    ensure!(paths == ["/", "/kept", "/ours"], "{paths:?}");
    Ok(())
}

/// A source and its standby.
struct Sites {
    source: Ensemble,
    standby: Operator,
    spec: Value,
    zke: Zke,
}

impl Sites {
    fn start(kind: Kind) -> Result<Self> {
        Self::with_programs(kind, tools::operator()?, tools::node()?)
    }

    fn with_programs(kind: Kind, operator: &Path, node: &Path) -> Result<Self> {
        let source = Spec::new(kind, 3, 0)
            .setting(format!("reconfigEnabled={}", kind == Kind::Ours))
            .java(&["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
        let source = Ensemble::start(&source)?;
        let mut spec = json!({"tls": {"servers": "Disabled", "clients": "Disabled"}});
        for server in &source.servers {
            let ports = &server.ports;
            spec["follow"]["servers"][server.id.to_string()] = format!(
                "127.0.0.1:{}:{};{}",
                ports.quorum, ports.election, ports.client
            )
            .into();
        }
        let mut standby = Operator::prepare(&manifest(&spec))?;
        standby.run(operator, node, &[])?;
        let zke = Zke::default().with(&["-e", &standby.dir().to_string_lossy()]);
        Ok(Self {
            source,
            standby,
            spec,
            zke,
        })
    }

    /// Runs `zke promote`, and calls `stop` when it asks for that. Returns its exit code and its
    /// last messages.
    fn promote(
        &mut self,
        stop: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<(Option<i32>, String)> {
        let mut command = self
            .zke
            .command(&["promote", "--yes", "--max-wait", "1m"])?;
        let mut child = command
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        let (mut messages, mut words) = (
            BufReader::new(child.stderr.take().context("no pipe")?),
            String::new(),
        );
        while !words.contains("Stop the source's followers") {
            ensure!(messages.read_line(&mut words)? > 0, "{words}");
        }
        stop(self)?;
        messages.read_to_string(&mut words)?;
        Ok((child.wait()?.code(), words))
    }

    fn stop_source(&mut self) -> Result<()> {
        let leader = self.source.wait_leader()?;
        for id in (1..=3).filter(|id| *id != leader) {
            self.source.server(id).kill()?;
        }
        wait_for("the leader to give up", MAX_WAIT, || {
            Ok(self.source.leader().is_none().then_some(()))
        })?;
        self.source.kill_all()
    }

    fn signal_members(&self, signal: Signal) -> Result<()> {
        for pid in self.standby.pids()?.into_values() {
            kill_process(Pid::from_raw(pid.cast_signed()).context("no pid")?, signal)?;
        }
        Ok(())
    }

    fn edit(&self, spec: &Value) -> Result<()> {
        Ok(fs::write(
            self.standby.dir().with_file_name("ensemble.yaml"),
            manifest(spec),
        )?)
    }

    fn at_rest(&mut self) -> Result<Vec<SocketAddr>> {
        let status = wait_for("the standby", 2 * MAX_WAIT, || {
            Ok(self.standby.status()?.filter(|it| it.at_rest))
        });
        Ok(status?.serving())
    }

    fn wait(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
        wait_for(what, 2 * MAX_WAIT, || {
            let object: Value =
                serde_yaml::from_slice(&fs::read(self.standby.dir().join("status.yaml"))?)?;
            Ok(holds(&object["status"]).then_some(()))
        })
    }

    fn wait_reason(&self, reason: &str) -> Result<()> {
        self.wait(reason, |it| it["conditions"].to_string().contains(reason))
    }

    fn passed(self) -> Result<()> {
        self.standby.passed()?;
        self.source.passed()
    }
}

fn manifest(spec: &Value) -> String {
    format!(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {{name: standby}}\nspec: {spec}\n"
    )
}

/// Creates a node, and returns its zxid.
fn create(client: &mut Client, path: &str) -> Result<i64> {
    let reply = client.call(&Request::create(
        path,
        b"",
        &[Acl::open()],
        flags::PERSISTENT,
    ))?;
    Ok(reply.created()?.1.czxid.0)
}
