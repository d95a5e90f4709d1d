//! Servers with a site's Secret, and a `zoo.cfg` that the operator would never write.

use std::fs::{self, File};
use std::process::{Child, Command};
use std::time::Instant;

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::config::{free_port, loopback};
use e2e::report::say;
use e2e::servers::{MAX_WAIT, srvr, wait_for};
use e2e::tools;
use serde_json::Value;

use super::observers;
use super::pair::{Pair, SECRET, with_pair};

#[test]
fn a_voters_id_a_wish_to_vote_and_a_revoked_secret_change_nothing() -> Result<()> {
    with_pair("impostors at a site", observers(1), |pair| {
        let membership =
            |it: Value| ["membership", "configVersion", "epoch"].map(|key| it[key].clone());
        let before = membership(pair.home.status()?);
        let voter = Impostor::start(pair, 2, "observer")?;
        voter.wait_log("home refuses this server")?;
        ensure!(!voter.serves());

        Impostor::start(pair, 120, "participant")?.wait_log("standby")?;
        let wisher = Impostor::start(pair, 120, "observer")?;
        wait_for("it to observe", MAX_WAIT, || {
            Ok(wisher.serves().then_some(()))
        })?;
        let answer = e2e::servers::four_letter_word(loopback(wisher.port), "srvr")?;
        ensure!(answer.contains("Mode: observer"), "{answer}");

        let began = Instant::now();
        pair.home
            .edit(|it| it["sites"][0]["keyRenewedAt"] = "now".into())?;
        wait_for("its end", MAX_WAIT, || Ok((!wisher.serves()).then_some(())))?;
        say(format!(
            "a revoked key is out after {:.1?}",
            began.elapsed()
        ));
        wisher.wait_log("home refuses this server")?;
        pair.site.wait_reason("home refuses it")?;
        pair.carry_secret()?;
        pair.wait_state("InSync")?;
        ensure!(!wisher.serves());
        ensure!(membership(pair.home.status()?) == before);
        Ok(())
    })
}

#[test]
fn a_request_above_homes_limit_is_refused_whatever_the_site_allows() -> Result<()> {
    with_pair("a site with a higher limit", observers(1), |pair| {
        let epoch = pair.home.status()?["epoch"].take();
        let lax = Impostor::start(pair, 120, "observer")?;
        let set = |bytes| {
            let connect = || Ok(Client::connect(loopback(lax.port), MAX_WAIT).ok());
            let mut client = wait_for("a session", MAX_WAIT, connect)?;
            let reply = client.call(&Request::set("/", &vec![7; bytes], -1));
            anyhow::Ok(reply.is_ok_and(|it| it.err == 0))
        };
        ensure!(set(1_000_000)? && !set(1_100_000)? && !set(3_000_000)? && set(1)?);
        ensure!(pair.home.status()?["epoch"] == epoch);
        Ok(())
    })
}

/// Dropping it kills the server.
struct Impostor {
    child: Child,
    dir: tempfile::TempDir,
    port: u16,
}

impl Impostor {
    /// Its line in the list has this role, and its `peerType` always asks for a vote. It takes
    /// larger requests than home.
    fn start(pair: &Pair, id: u32, role: &str) -> Result<Self> {
        let dir = tempfile::tempdir_in(tools::work_dir()?)?;
        let path = dir.path();
        for file in fs::read_dir(pair.home.operator.dir().join(SECRET))? {
            let file = file?;
            fs::copy(file.path(), path.join(file.file_name()))?;
        }
        let (port, quorum, election) = (free_port()?, free_port()?, free_port()?);
        let config = format!(
            "dataDir={0}\nsite.dir={0}\nstandby=true\ninitLimit=10\nsyncLimit=5\npeerType=participant\nadmin.enableServer=false\nstandaloneEnabled=false\n\
             jute.maxbuffer=4000000\nserver.{id}=127.0.0.1:{quorum}:{election}:{role};{port}\n",
            path.display()
        );
        fs::write(path.join("myid"), id.to_string())?;
        fs::write(path.join("zoo.cfg"), config)?;
        let mut command = Command::new(tools::node()?);
        command.arg("serve").arg(path.join("zoo.cfg"));
        let child = command.stderr(File::create(path.join("log"))?).spawn()?;
        Ok(Self { child, dir, port })
    }

    fn serves(&self) -> bool {
        srvr(loopback(self.port)).is_some()
    }

    fn wait_log(&self, words: &str) -> Result<()> {
        let log = || fs::read_to_string(self.dir.path().join("log"));
        let found = wait_for(words, MAX_WAIT, || Ok(log()?.contains(words).then_some(())));
        found.map_err(|error| error.context(log().unwrap_or_default()))
    }
}

impl Drop for Impostor {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}
