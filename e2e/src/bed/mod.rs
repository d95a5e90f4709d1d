//! A bed of real clients: the programs of `e2e/bed` as processes. [`crate::kube::bed`] runs them as
//! pods.
//!
//! The bed only measures. Each test decides which figures are good enough.

pub(crate) mod events;
pub mod table;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};

use crate::client::{Client, Request};
use crate::servers::{MAX_WAIT, wait_for};
use crate::tools;
use events::{Log, unix_ms};
use table::{Row, Table};

/// Running clients. They end when this is dropped.
#[derive(Debug)]
pub struct Bed {
    name: &'static str,
    programs: Vec<Program>,
    /// Of each library.
    clients: usize,
    /// A Java that has just started needs longer for TLS than it gives one of many hosts, so its
    /// clients may connect twice. The figures begin when all are at work.
    started: SystemTime,
}

impl Bed {
    /// Compiles the programs if they are missing. A test in a lab calls this beforehand.
    pub fn provide() -> Result<()> {
        commands().map(drop)
    }

    /// Starts this many clients of each library, and waits until all are at work. Their logs go
    /// beside `dir`. `tls` is a folder with a client's certificate.
    pub fn start(
        name: &'static str,
        dir: &Path,
        servers: &[SocketAddr],
        clients: usize,
        tls: Option<&Path>,
    ) -> Result<Self> {
        let mut programs = Vec::new();
        for (library, mut command) in commands()? {
            // Debian's C library has no TLS.
            if tls.is_some() && library == "c" {
                continue;
            }
            let log = dir.with_file_name(format!("{name}-{library}.txt"));
            let hosts = connect_string(library, servers);
            command.args([&hosts, &clients.to_string(), &format!("/{name}-{library}")]);
            let errors = File::create(log.with_extension("errors.txt"))?;
            command.args(tls).stdout(File::create(&log)?).stderr(errors);
            programs.push(Program {
                library,
                process: command.spawn()?,
                log,
            });
        }
        let mut bed = Self {
            name,
            programs,
            clients,
            started: SystemTime::now(),
        };
        bed.all_along()?;
        bed.started = SystemTime::now();
        Ok(bed)
    }

    /// Waits until every client gets something done, and returns the figures since the start.
    pub fn all_along(&self) -> Result<Table> {
        let to = SystemTime::now();
        let interval = unix_ms(self.started)..unix_ms(to);
        let row = |program: &Program| {
            let log = program.log_beyond(interval.end, self.clients)?;
            Ok(Row {
                library: program.library,
                address: self.name,
                figures: log.judge(&interval, unix_ms(SystemTime::now())),
            })
        };
        let rows = self.programs.iter().map(row).collect::<Result<_>>()?;
        Ok(Table { rows, to })
    }

    /// Ends the clients, and waits until this server has dropped their ephemeral nodes. From then
    /// on, the members' trees can be compared.
    pub fn finish(self, server: SocketAddr) -> Result<()> {
        let stem = |it: &Program| format!("{}-{}-", self.name, it.library);
        let stems = Vec::from_iter(self.programs.iter().map(stem));
        drop(self);
        let mut client = Client::connect(server, MAX_WAIT)?;
        wait_for("the bed's sessions to end", MAX_WAIT, || {
            let (nodes, _) = client.call(&Request::children("/"))?.children()?;
            let is_ephemeral = |node: &String| stems.iter().any(|stem| node.starts_with(stem));
            Ok((!nodes.iter().any(is_ephemeral)).then_some(()))
        })?;
        Ok(client.close()?)
    }
}

/// The clients of one library.
#[derive(Debug)]
struct Program {
    library: &'static str,
    process: Child,
    log: PathBuf,
}

impl Program {
    /// The log, once every client has got something done at `time` or later.
    fn log_beyond(&self, time: u64, clients: usize) -> Result<Log> {
        let what = format!("the clients in {}", self.log.display());
        wait_for(&what, MAX_WAIT, || {
            let text = fs::read_to_string(&self.log)?;
            // The last line may be unfinished.
            let whole = text.rsplit_once('\n').unwrap_or_default().0;
            let log = Log::parse(clients, whole.lines()).context(what.clone())?;
            if log.reaches(time) {
                return Ok(Some(log));
            }
            // Reading a long log takes processor time from the clients.
            std::thread::sleep(Duration::from_millis(300));
            Ok(None)
        })
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// The list that the guide for clients recommends. The C library steps twice for each failed
/// attempt (ZOOKEEPER-2466), so with two addresses it would wait for the member that has gone.
fn connect_string(library: &str, servers: &[SocketAddr]) -> String {
    let mut hosts = Vec::from_iter(servers.iter().map(ToString::to_string));
    if library == "c" && hosts.len() == 2 {
        hosts.push(hosts[0].clone());
    }
    hosts.join(",")
}

fn commands() -> Result<[(&'static str, Command); 5]> {
    let source = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/bed"));
    let (built, jars) = (tools::work_dir()?.join("bed"), tools::apache_class_path()?);
    let folder = jars.trim_end_matches("/*");
    tools::run(Command::new(source.join("root")).arg(&built).arg(folder))?;
    let java = |class| {
        let class_path = format!("{0}/java:{0}/java/*:{jars}", built.display());
        let mut command = Command::new("java");
        command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"]);
        command.args(["-cp", &class_path, class]);
        command
    };
    let mut kazoo = Command::new(tools::python()?);
    kazoo.arg("-B").arg(source.join("kazoo_clients.py"));
    // It would parse all of the system's CAs for each connection.
    kazoo.env("SSL_CERT_FILE", "/dev/null");
    Ok([
        ("kazoo", kazoo),
        ("java", java("Apache")),
        ("curator", java("Curator")),
        ("go", Command::new(built.join("go"))),
        ("c", Command::new(built.join("c"))),
    ])
}
