//! Sixteen observers change their masters under the clients of five libraries, and no connection
//! closes.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::operator::{Operator, Status};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use e2e::{needs, tools};
use rustix::process::{Pid, Signal, kill_process};

const OBSERVERS: u32 = 16;
/// Of each library. The libraries choose their servers at random, so most observers get some.
const CLIENTS: usize = 8;

#[test]
fn no_connection_closes() -> Result<()> {
    judge(Variant::default())
}

#[test]
fn nor_with_tls() -> Result<()> {
    judge(Variant {
        tls: true,
        ..Variant::default()
    })
}

#[test]
fn nor_with_local_sessions() -> Result<()> {
    judge(Variant {
        local_sessions: true,
        ..Variant::default()
    })
}

#[test]
fn nor_with_both() -> Result<()> {
    judge(Variant {
        tls: true,
        local_sessions: true,
    })
}

#[derive(Clone, Copy, Debug, Default)]
struct Variant {
    tls: bool,
    local_sessions: bool,
}

impl Variant {
    fn manifest(self, observers: u32) -> String {
        let tls = if self.tls { "  tls: {}\n" } else { "" };
        let local = self.local_sessions;
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata:\n  name: masters\nspec:\n  \
             voters:\n    replicas: 3\n  observers:\n    replicas: {observers}\n{tls}  config:\n    \
             localSessionsEnabled: {local}\n    localSessionsUpgradingEnabled: {local}\n"
        )
    }
}

fn judge(variant: Variant) -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("sixteen observers under five libraries");
    let mut operator = Operator::start_text(&variant.manifest(OBSERVERS), Kind::Ours)?;
    let status = at_rest(&mut operator, OBSERVERS)?;
    let observers = status.members.iter().filter(|it| it.role == "observer");
    let mut staying = Vec::from_iter(observers.map(|it| it.address));
    // The operator removes the last one.
    staying.pop();
    let tls = variant.tls.then(|| operator.dir().join("tls/client"));
    let mut bed = Bed::start(&operator.dir(), &staying, tls.as_deref())?;

    for id in ids_of(&status, "follower").chain(ids_of(&status, "leader")) {
        restart(&mut operator, id, Signal::TERM)?;
        bed.is_undisturbed(&format!("the restart of voter {id}"))?;
    }
    let status = at_rest(&mut operator, OBSERVERS)?;
    let follower = ids_of(&status, "follower").next();
    restart(
        &mut operator,
        follower.context("none follows")?,
        Signal::KILL,
    )?;
    bed.is_undisturbed("a killed follower")?;

    operator.edit_text(&variant.manifest(OBSERVERS - 1))?;
    at_rest(&mut operator, OBSERVERS - 1)?;
    bed.is_undisturbed("the removal of an observer")?;
    // Within `initLimit`, the observers of the killed follower move back to it.
    for _ in 0..5 {
        std::thread::sleep(Duration::from_secs(4));
        bed.is_undisturbed("the way back")?;
    }
    say(format!(
        "{variant:?}: the longest wait is {} ms",
        bed.longest_wait_ms()?
    ));
    drop(bed);
    operator.passed()
}

fn ids_of<'a>(status: &'a Status, state: &'a str) -> impl Iterator<Item = u32> + 'a {
    let members = status.members.iter().filter(move |it| it.state == state);
    members.map(|it| it.id)
}

fn at_rest(operator: &mut Operator, observers: u32) -> Result<Status> {
    let is_done = |it: &Status| it.at_rest && it.serving().len() == 3 + observers as usize;
    wait_for("all to serve", MAX_WAIT, || {
        Ok(operator.status()?.filter(is_done))
    })
}

/// Ends a member, and waits until the operator has started it again and it serves.
fn restart(operator: &mut Operator, id: u32, signal: Signal) -> Result<()> {
    let pid = operator.pids()?[&id];
    kill_process(
        Pid::from_raw(pid.cast_signed()).context("no process")?,
        signal,
    )?;
    wait_for("another process", MAX_WAIT, || {
        Ok(operator.pids()?.get(&id).copied().filter(|it| *it != pid))
    })?;
    at_rest(operator, OBSERVERS).map(drop)
}

/// The programs of `e2e/bed`. They end when this is dropped.
struct Bed {
    programs: Vec<(Child, PathBuf)>,
    /// The programs' ephemeral nodes make their sessions global. These only read, so theirs can
    /// stay local. They have no TLS.
    readers: Vec<Client>,
    /// A Java that has just started needs longer for TLS than it gives one of fifteen hosts, so its
    /// clients may connect twice.
    events_at_start: Vec<[usize; 3]>,
}

impl Bed {
    fn start(dir: &Path, servers: &[SocketAddr], tls: Option<&Path>) -> Result<Self> {
        let hosts = Vec::from_iter(servers.iter().map(ToString::to_string)).join(",");
        let mut bed = Self {
            programs: Vec::new(),
            readers: Vec::new(),
            events_at_start: Vec::new(),
        };
        for (library, mut command) in commands()? {
            // Debian's C library has no TLS.
            if tls.is_some() && library == "c" {
                continue;
            }
            let log = dir.with_file_name(format!("{library}.txt"));
            command.args([&hosts, &CLIENTS.to_string(), &format!("/{library}")]);
            let errors = File::create(log.with_extension("errors.txt"))?;
            command.args(tls).stdout(File::create(&log)?).stderr(errors);
            bed.programs.push((command.spawn()?, log));
        }
        for server in servers.iter().filter(|_| tls.is_none()) {
            bed.readers
                .push(Client::connect(*server, Duration::from_secs(40))?);
        }
        bed.events_at_start = bed.count_events()?;
        Ok(bed)
    }

    /// Waits until each client gets something done. Returns how often those of each program have
    /// connected, lost their sessions, and missed their nodes.
    fn count_events(&self) -> Result<Vec<[usize; 3]>> {
        let length = |(_, log): &(Child, PathBuf)| fs::read(log).map(|it| it.len());
        let lengths: Vec<_> = self.programs.iter().map(length).collect::<Result<_, _>>()?;
        let count = |((_, log), before): (&(Child, PathBuf), usize)| {
            let what = format!("the clients in {}", log.display());
            let text = wait_for(&what, MAX_WAIT, || {
                let text = fs::read_to_string(log)?;
                let works = |client| text[before..].contains(&format!(" {client} versions "));
                Ok((0..CLIENTS).all(works).then_some(text))
            })?;
            let count = |event| text.lines().filter(|line| line.ends_with(event)).count();
            Ok(["connected", "expired", "gone"].map(count))
        };
        self.programs.iter().zip(lengths).map(count).collect()
    }

    fn is_undisturbed(&mut self, by: &str) -> Result<()> {
        let (before, after) = (&self.events_at_start, self.count_events()?);
        ensure!(*before == after, "after {by}, {before:?} became {after:?}");
        for reader in &mut self.readers {
            let reply = reader.call(&Request::exists("/"));
            ensure!(reply.with_context(|| format!("a reader, after {by}"))?.err == 0);
        }
        Ok(())
    }

    fn longest_wait_ms(&self) -> Result<u64> {
        let mut longest = 0;
        for (_, log) in &self.programs {
            // The first steps wait for the start of the program.
            let text = fs::read_to_string(log)?;
            let later = text.lines().skip_while(|line| !line.contains(" versions "));
            for (_, ms) in later.filter_map(|line| line.split_once(" waited ")) {
                longest = longest.max(ms.parse()?);
            }
        }
        Ok(longest)
    }
}

impl Drop for Bed {
    fn drop(&mut self) {
        for (child, _) in &mut self.programs {
            // An error means that it has ended already.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// Compiles the programs if they are missing.
fn commands() -> Result<[(&'static str, Command); 5]> {
    let source = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/bed"));
    let (built, jars) = (tools::work_dir()?.join("bed"), tools::apache_class_path()?);
    tools::need("javac", "default-jdk-headless")?;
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
