//! Tests `spec.services.externalNames` with Curator behind a forwarder, which stands for a load
//! balancer.

use std::fs;
use std::process::{Child, Command};

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::needs;
use e2e::operator::{Manifest, Operator, Status};
use e2e::relay::{Relay, Way};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use e2e::tools;
use tempfile::TempDir;

const NAME: &str = "zk.outside.test";

#[test]
fn curator_behind_a_forwarder_gets_a_new_session_after_its_old_one_has_expired() -> Result<()> {
    needs::long()?;
    let _beside = crate::beside("Curator behind a forwarder");
    let advertised = |voters| manifest(voters, 0, "{advertiseMembers: true}");
    let mut operator = Operator::start(&advertised(1), Kind::Ours)?;
    operator.wait_converged(&advertised(1), |_| ())?;
    let member = change(&mut operator, &advertised(3))?.serving()[0];
    let relay = Relay::to(member.port())?;

    // While the membership lists client addresses, Curator leaves the forwarder for them.
    let given = format!("localhost:{}", relay.port());
    let used = Curator::start(&operator, &[&given])?.finish()?;
    say(format!("without externalNames: given {given}, uses {used}"));
    ensure!(used != given);

    let (services, pids) = (format!("{{externalNames: [{NAME}]}}"), operator.pids()?);
    change(&mut operator, &manifest(3, 0, &services))?;
    ensure!(operator.pids()? == pids, "a member was restarted");
    change(&mut operator, &manifest(5, 1, &services))?;
    let given = format!("{NAME}:{}", relay.port());
    let curator = Curator::start(&operator, &[&given, "expire"])?;
    curator.line("connected")?;
    let mut inside = Client::connect(member, MAX_WAIT)?;
    let mut exists = |path: &str| anyhow::Ok(inside.call(&Request::get(path))?.data().is_ok());
    ensure!(exists("/first")?);
    relay.set(Way::Hangs);
    wait_for("the session to expire", MAX_WAIT, || {
        Ok((!exists("/first")?).then_some(()))
    })?;
    ensure!(!exists("/second")?, "Curator went around the forwarder");
    relay.set(Way::Open);
    let used = curator.finish()?;
    say(format!(
        "after its session has expired: given {given}, uses {used}"
    ));
    ensure!(used == given && exists("/second")?);
    operator.passed()
}

fn manifest(voters: u32, observers: u32, services: &str) -> Manifest {
    Manifest {
        tls: Some(format!("{{clients: Optional}}\n  services: {services}")),
        ..Manifest::new(voters, observers)
    }
}

fn change(operator: &mut Operator, manifest: &Manifest) -> Result<Status> {
    let before = operator.status()?.map(|it| it.generation);
    operator.edit(manifest)?;
    wait_for("the edit to be read", MAX_WAIT, || {
        Ok(operator.status()?.filter(|it| Some(it.generation) > before))
    })?;
    operator.wait_converged(manifest, |_| ())
}

/// `e2e/outside/Outside.java`, over TLS. The outside name leads to this machine.
struct Curator {
    child: Child,
    dir: TempDir,
}

impl Curator {
    fn start(operator: &Operator, arguments: &[&str]) -> Result<Self> {
        let (dir, tls) = (tempfile::tempdir()?, operator.dir().join("tls/client"));
        fs::write(
            dir.path().join("hosts"),
            format!("127.0.0.1 localhost {NAME}\n"),
        )?;
        let log = fs::File::create(dir.path().join("log"))?;
        let child = Command::new("java")
            .args([
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Djdk.net.hosts.file=hosts",
            ])
            .args([
                "-Dzookeeper.client.secure=true",
                "-Dzookeeper.ssl.trustStore.type=PEM",
            ])
            .arg("-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty")
            .arg(format!(
                "-Dzookeeper.ssl.keyStore.location={}/keystore.pem",
                tls.display()
            ))
            .arg(format!(
                "-Dzookeeper.ssl.trustStore.location={}/ca.crt",
                tls.display()
            ))
            .args(["-cp", &tools::curator_class_path()?])
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/outside/Outside.java"))
            .args(arguments)
            .current_dir(dir.path())
            .stderr(log.try_clone()?)
            .stdout(log)
            .spawn()?;
        Ok(Self { child, dir })
    }

    /// Waits for a line with this beginning, and returns its rest.
    fn line(&self, start: &str) -> Result<String> {
        let mut log = String::new();
        let found = wait_for(start, MAX_WAIT * 2, || {
            log = fs::read_to_string(self.dir.path().join("log"))?;
            Ok(log
                .lines()
                .find_map(|it| it.strip_prefix(start))
                .map(str::to_owned))
        });
        found.map_err(|error| error.context(log))
    }

    /// The connect string that it has in the end.
    fn finish(mut self) -> Result<String> {
        let used = self.line("uses ")?;
        ensure!(self.child.wait()?.success());
        Ok(used)
    }
}

impl Drop for Curator {
    fn drop(&mut self) {
        // It has ended already, unless the test has failed.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
