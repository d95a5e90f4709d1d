//! Real applications fail over beside a runaway that keeps the tree full, and that reconnects
//! whenever it is refused.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::config::{free_port, loopback};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::{needs, tools};
use node_client::ErrorCode;
use node_core::proto::data::Acl;
use serde_json::{Value, json};

#[test]
fn vaults_standby_takes_over() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("Vault beside a runaway");
    let (program, ensemble) = (tools::packaged("vault")?, start()?);
    let (zookeeper, dir) = (ensemble.addresses()[0], ensemble.servers[0].dir());
    let vault = |address: SocketAddr, token: &str| {
        let mut command = Command::new(&program);
        // Its libraries would look for updates, for a cloud's metadata and for a desktop.
        command.env_clear().env("HOME", dir).envs([
            ("CHECKPOINT_DISABLE", "1"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("SNOWFLAKE_DISABLE_PLATFORM_DETECTION", "true"),
            ("DBUS_SESSION_BUS_ADDRESS", "disabled:"),
            ("VAULT_ADDR", format!("http://{address}").as_str()),
            ("VAULT_TOKEN", token),
            ("VAULT_FORMAT", "json"),
        ]);
        command
    };
    let (mut servers, mut keys) = (Vec::new(), Value::Null);
    for name in ["active", "standby"] {
        let (address, cluster) = (loopback(free_port()?), loopback(free_port()?));
        let config = json!({
            "storage": {"zookeeper": {"address": zookeeper, "path": "vault/"}},
            "listener": {"tcp": {"address": address, "cluster_address": cluster, "tls_disable": true}},
            "api_addr": format!("http://{address}"),
            "cluster_addr": format!("https://{cluster}"),
            "disable_mlock": true,
        });
        let file = dir.join(format!("{name}.json"));
        fs::write(&file, config.to_string())?;
        let server = Program::start(
            vault(address, "").args(["server", "-config"]).arg(file),
            dir,
            name,
        )?;
        server.wait_to_say("Vault server started")?;
        if keys.is_null() {
            keys = answer(vault(address, "").args([
                "operator",
                "init",
                "-key-shares=1",
                "-key-threshold=1",
            ]))?;
        }
        let key = keys["unseal_keys_b64"][0].as_str().context("no key")?;
        // The command also asks for the leader, which fails until the first server has made the
        // node for its lock.
        wait_for("Vault to be unsealed", MAX_WAIT, || {
            Ok(answer(vault(address, "").args(["operator", "unseal", key])).ok())
        })?;
        server.wait_to_say(if name == "active" {
            "post-unseal setup complete"
        } else {
            "entering standby mode"
        })?;
        servers.push((address, server));
    }
    let token = keys["root_token"].as_str().context("no token")?;
    let ((active, first), (standby, _second)) = (servers.remove(0), servers.remove(0));
    answer(vault(active, token).args(["write", "cubbyhole/before", "is=kept"]))?;
    beside_a_runaway(zookeeper, || {
        drop(first);
        let read = wait_for("the standby to take over", MAX_WAIT, || {
            Ok(answer(vault(standby, token).args(["read", "cubbyhole/before"])).ok())
        })?;
        ensure!(read["data"]["is"] == "kept", "{read}");
        answer(vault(standby, token).args(["write", "cubbyhole/after", "is=new"])).map(drop)
    })?;
    ensemble.passed()
}

#[test]
fn ignite_loses_only_the_node_that_was_stopped() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("Ignite beside a runaway");
    let jars = [["org.apache.ignite", "ignite-zookeeper", "2.17.0"]];
    let (class_path, ensemble) = (tools::class_path("ignite-2.17.0", &jars)?, start()?);
    let (zookeeper, dir) = (ensemble.addresses()[0], ensemble.servers[0].dir());
    let mut nodes = Vec::new();
    for size in 1..=3 {
        let mut java = Command::new("java");
        java.args([
            "-Xmx256m",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-cp",
            &class_path,
        ]);
        for package in [
            "java.nio",
            "java.util",
            "java.lang",
            "java.lang.invoke",
            "java.io",
            "sun.nio.ch",
            "jdk.internal.misc",
            "jdk.internal.access",
        ] {
            java.arg(format!("--add-opens=java.base/{package}=ALL-UNNAMED"));
        }
        java.arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/applications/IgniteNode.java"
        ));
        let name = format!("ignite-{size}");
        java.args([zookeeper.to_string(), free_port()?.to_string()])
            .arg(dir.join(&name));
        nodes.push(Program::start(&mut java, dir, &name)?);
        nodes[size - 1].wait_to_say(&format!("cluster of {size}"))?;
    }
    beside_a_runaway(zookeeper, || {
        // Each is the coordinator in its turn. The last node has only ever seen a cluster of three.
        for size in [2, 1] {
            drop(nodes.remove(0));
            nodes[size - 1].wait_to_say(&format!("cluster of {size}"))?;
            for node in &mut nodes {
                ensure!(
                    node.child.try_wait()?.is_none(),
                    "{} has ended",
                    node.log.display()
                );
            }
        }
        Ok(())
    })?;
    ensemble.passed()
}

fn start() -> Result<Ensemble> {
    Ensemble::start(&Spec::new(Kind::Ours, 1, 0).setting("memoryLimitInMb=128"))
}

/// Fills the tree to its last byte, and keeps it so while the story runs.
fn beside_a_runaway(address: SocketAddr, story: impl FnOnce() -> Result<()>) -> Result<()> {
    let fill = || -> Result<()> {
        let mut client = Client::connect(address, Duration::from_secs(30))?;
        for bytes in [200_000, 4000, 0] {
            let create = Request::create(
                "/runaway-",
                &vec![7; bytes],
                &[Acl::open()],
                flags::SEQUENTIAL,
            );
            while client.call(&create)?.err != ErrorCode::SYSTEM_ERROR.0 {}
        }
        Ok(client.close()?)
    };
    (0..5).try_for_each(|_| fill())?;
    let has_ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let runaway = scope.spawn(|| {
            while !has_ended.load(Ordering::Relaxed) {
                fill()?;
            }
            Ok(())
        });
        let told = story();
        has_ended.store(true, Ordering::Relaxed);
        told.and(runaway.join().expect("the runaway does not panic"))
    })
}

/// It is killed when this is dropped.
struct Program {
    child: Child,
    log: PathBuf,
}

impl Program {
    fn start(command: &mut Command, dir: &Path, name: &str) -> Result<Self> {
        let log = dir.join(format!("{name}.log"));
        let file = File::create(&log)?;
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file);
        let child = command.current_dir(dir).spawn()?;
        Ok(Self { child, log })
    }

    fn wait_to_say(&self, words: &str) -> Result<()> {
        let what = format!("{words:?} in {}", self.log.display());
        wait_for(&what, 2 * MAX_WAIT, || {
            Ok(fs::read_to_string(&self.log)?.contains(words).then_some(()))
        })
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// What a command prints as JSON; null if it prints nothing.
fn answer(command: &mut Command) -> Result<Value> {
    let output = command.output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    match output.stdout.trim_ascii() {
        [] => Ok(Value::Null),
        text => Ok(serde_json::from_slice(text)?),
    }
}
