//! Genuine clients keep their watches on protected nodes through a rolling restart.
//!
//! Each client knows only one member. The nodes change while that is down, so the client must learn
//! of it when it is back.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, wait_for};
use e2e::{pki, tools};
use node_client::{Acl, Id, perms};
use node_core::replica::acl::digest_id;

const OWNER: &str = "owner:secret";
const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suite/secure");

#[test]
fn java_with_sasl_curator_and_kazoo_miss_no_change_of_a_protected_node() -> Result<()> {
    let _alone = crate::alone("watches on protected nodes in a rolling restart");
    let mut ensemble = Ensemble::prepare(&Spec::new(Kind::Ours, 3, 0))?;
    for server in &ensemble.servers {
        server.set(&pki::write_jaas(server.dir())?)?;
    }
    ensemble.start_all()?;
    let mut owner = log_in(ensemble.server(1))?;
    for path in ["/p", "/p/data", "/p/list"] {
        create(&mut owner, path)?;
    }
    let dir = ensemble.server(1).dir().to_owned();
    let servers = Vec::from_iter(ensemble.addresses().iter().map(ToString::to_string));
    let mut kazoo = Command::new(tools::python()?);
    kazoo.args(["-B", "protected_watchers.py", OWNER]);
    let mut programs = vec![Watchers::start(
        kazoo,
        &servers,
        dir.join("kazoo"),
        &["kazoo"],
    )?];
    let both = [tools::APACHE_NEWEST, tools::APACHE_VERSION];
    for version in &both[..depth::pick(1, 2)] {
        let (java, output) = (java(version, &dir)?, dir.join(format!("java-{version}")));
        programs.push(Watchers::start(
            java,
            &servers,
            output,
            &["java", "curator"],
        )?);
    }
    let mut number = 0;
    let mut change = |through: &Server| -> Result<u32> {
        number += 1;
        let mut owner = log_in(through)?;
        let set = Request::set("/p/data", number.to_string().as_bytes(), -1);
        ensure!(owner.call(&set)?.err == 0);
        create(&mut owner, &format!("/p/list/{number}"))?;
        create(&mut owner, &format!("/p/born-{number}"))?;
        Ok(number)
    };
    let all_hear = |number| programs.iter().try_for_each(|it| it.hear(number));
    all_hear(change(ensemble.server(1))?)?;
    for id in 1..=3 {
        ensemble.server(id).terminate(MAX_WAIT)?;
        ensemble.wait_leader()?;
        let number = change(ensemble.server(id % 3 + 1))?;
        ensemble.start_all()?;
        all_hear(number)?;
    }
    all_hear(change(ensemble.server(1))?)?;
    ensemble.passed()
}

fn log_in(server: &Server) -> Result<Client> {
    let mut client = Client::open_within(MAX_WAIT, server.address(), MAX_WAIT, None)?;
    client.authenticate(OWNER)?;
    Ok(client)
}

/// Java's clients log in with SASL, and kazoo with the owner's password.
fn create(owner: &mut Client, path: &str) -> Result<()> {
    let acl = [("digest", digest_id(OWNER)), ("sasl", pki::USER.0.into())].map(|(scheme, id)| {
        let (perms, scheme) = (perms::ALL, scheme.to_owned());
        let id = Id { scheme, id };
        Acl { perms, id }
    });
    let reply = owner.call(&Request::create(path, b"0", &acl, flags::PERSISTENT))?;
    ensure!(reply.err == 0, "cannot create {path}: {}", reply.err);
    Ok(())
}

fn java(version: &str, dir: &Path) -> Result<Command> {
    let (jaas, (user, password)) = (dir.join("client.jaas"), pki::USER);
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    let login = format!("username=\"{user}\" password=\"{password}\"");
    fs::write(&jaas, format!("Client {{ {module} required {login}; }};"))?;
    let mut java = Command::new("java");
    java.args([
        "-XX:TieredStopAtLevel=1",
        "-Xmx128m",
        "-Dzookeeper.fips-mode=false",
    ])
    .arg(format!(
        "-Djava.security.auth.login.config={}",
        jaas.display()
    ))
    .args([
        "-cp",
        &tools::curator_with(version)?,
        "ProtectedWatchers.java",
    ]);
    Ok(java)
}

/// A program with one client of each kind for each server. They print lines like
/// `kazoo 127.0.0.1:2181 data 3`.
struct Watchers {
    process: Child,
    output: PathBuf,
    names: Vec<String>,
}

impl Watchers {
    fn start(
        mut command: Command,
        servers: &[String],
        output: PathBuf,
        kinds: &[&str],
    ) -> Result<Self> {
        let process = command
            .args(servers)
            .current_dir(FOLDER)
            .stdin(Stdio::piped())
            .stdout(File::create(&output)?)
            .stderr(File::create(output.with_added_extension("log"))?)
            .spawn()?;
        let names = |kind| servers.iter().map(move |it| format!("{kind} {it}"));
        Ok(Self {
            process,
            output,
            names: kinds.iter().flat_map(names).collect(),
        })
    }

    /// Waits until each client has seen the change with this number in the data, in the list, and
    /// in a new node.
    fn hear(&self, number: u32) -> Result<()> {
        for name in &self.names {
            for watch in ["data", "list", "born"] {
                let line = format!("{name} {watch} {number}\n");
                let is_there = || {
                    Ok(fs::read_to_string(&self.output)?
                        .contains(&line)
                        .then_some(()))
                };
                wait_for(line.trim(), MAX_WAIT, is_there)
                    .with_context(|| format!("see {}", self.output.display()))?;
            }
        }
        Ok(())
    }
}

impl Drop for Watchers {
    fn drop(&mut self) {
        // A process that cannot be killed has ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
