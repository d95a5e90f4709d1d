//! Locks of kazoo and Curator, each with a holder and a waiter that run on whatever happens to the
//! servers.
//!
//! The programs in `e2e/locks` read `NAME connect ADDRESS` and `NAME acquire PATH`, and print
//! `NAME EVENT UNIX_MS`. A holder is as bold as an application may be: it repeats `holds` until its
//! session is `lost`, except while it has had no answer for a whole timeout.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::config::loopback;
use e2e::relay::{Relay, Way};
use e2e::report::say;
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::tools;
use tempfile::NamedTempFile;

/// The timeout of all sessions.
pub(super) const TIMEOUT: Duration = Duration::from_secs(8);

/// The holders of these locks always reach the server.
pub(super) const NEAR: &str = "near";
/// The holders of these can be cut off.
pub(super) const FAR: &str = "far";

/// Four locks on one ensemble: a near and a far one for each library.
pub(super) struct Locks<'a> {
    libraries: &'a [Library],
    case: &'a str,
    /// The way of all clients to the servers.
    service: Relay,
    /// The far holders' way to that.
    far: Relay,
}

impl<'a> Locks<'a> {
    pub(super) fn new(libraries: &'a [Library], case: &'a str) -> Result<Self> {
        let service = Relay::to(0)?;
        let far = Relay::to(service.port())?;
        Ok(Self {
            libraries,
            case,
            service,
            far,
        })
    }

    /// Sends new connections to this server.
    pub(super) fn lead_to(&self, server: SocketAddr) {
        self.service.redirect(server.port());
    }

    /// Keeps the clients away from a port that their server has given up.
    pub(super) fn shut_out(&self) {
        self.service.set(Way::Hangs);
    }

    /// Takes all locks, and then cuts the far holders off. `back_up` sees all sessions, but only
    /// the far locks.
    pub(super) fn take_around<T>(
        &self,
        server: SocketAddr,
        back_up: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        self.lead_to(server);
        for library in self.libraries {
            for (lock, way) in [(NEAR, &self.service), (FAR, &self.far)] {
                for (name, way) in self.names(lock).iter().zip([way, &self.service]) {
                    library.send(&format!("{name} connect {}", loopback(way.port())))?;
                    library.wait(name, "connected", 0)?;
                }
            }
        }
        self.take(server, FAR)?;
        let backup = back_up()?;
        self.take(server, NEAR)?;
        self.check_kept(NEAR)?;
        self.check_kept(FAR)?;
        self.far.set(Way::Hangs);
        Ok(backup)
    }

    /// Lets the holders take these locks, and the waiters queue.
    fn take(&self, server: SocketAddr, lock: &str) -> Result<()> {
        let [holder, waiter] = self.names(lock);
        let mut client = Client::connect(server, TIMEOUT)?;
        for library in self.libraries {
            let path = format!("/locks/{}-{lock}", library.name);
            library.send(&format!("{holder} acquire {path}"))?;
            library.wait(&holder, "holds", 0)?;
            library.send(&format!("{waiter} acquire {path}"))?;
            wait_for("the waiter to queue", MAX_WAIT, || {
                let (queue, _) = client.call(&Request::children(&path))?.children()?;
                Ok((queue.len() == 2).then_some(()))
            })?;
        }
        Ok(client.close()?)
    }

    /// Fails unless the holders still have these locks, and no waiter ever had.
    pub(super) fn check_kept(&self, lock: &str) -> Result<()> {
        let [holder, waiter] = self.names(lock);
        for library in self.libraries {
            library.wait(&holder, "holds", now_ms()?)?;
            ensure!(
                library.span(&waiter, "holds").is_none(),
                "{}: {waiter} is a second holder",
                library.name
            );
        }
        Ok(())
    }

    /// Waits until the waiters have these locks, and the holders know of their loss. Fails if their
    /// times overlap.
    pub(super) fn check_passed_on(&self, locks: &[&str]) -> Result<()> {
        let mut handed = Vec::new();
        for library in self.libraries {
            for [holder, waiter] in locks.iter().map(|lock| self.names(lock)) {
                handed.push((library, holder, library.wait(&waiter, "holds", 0)?));
            }
        }
        self.far.set(Way::Open);
        let mut shortest = u128::MAX;
        for (library, holder, [taken, _]) in handed {
            let told = library.wait(&holder, "lost", 0);
            let [_, held] = library.wait(&holder, "holds", 0)?;
            ensure!(
                held < taken,
                "{}: {holder} shared its lock for {} ms",
                library.name,
                held - taken
            );
            told?;
            shortest = shortest.min(taken - held);
        }
        say(format!(
            "{}: at least {shortest} ms between two holders",
            self.case
        ));
        Ok(())
    }

    /// Waits until each of these locks has two holders.
    pub(super) fn wait_shared(&self, lock: &str) -> Result<()> {
        let [holder, waiter] = self.names(lock);
        for library in self.libraries {
            let [taken, _] = library.wait(&waiter, "holds", 0)?;
            library.wait(&holder, "holds", taken)?;
        }
        Ok(())
    }

    fn names(&self, lock: &str) -> [String; 2] {
        ["holder", "waiter"].map(|role| format!("{}/{lock}/{role}", self.case))
    }
}

/// The process with all clients of one library.
pub(super) struct Library {
    name: &'static str,
    child: Child,
    log: NamedTempFile,
    /// The first and the last time of each `NAME EVENT`.
    spans: Arc<Mutex<BTreeMap<String, [u128; 2]>>>,
}

impl Library {
    pub(super) fn both() -> Result<[Self; 2]> {
        let (mut python, mut java) = (Command::new(tools::python()?), Command::new("java"));
        python.args(["-B", "contenders.py"]);
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"])
            .args([&tools::curator_class_path()?, "Contenders.java"]);
        Ok([Self::start("kazoo", python)?, Self::start("Curator", java)?])
    }

    fn start(name: &'static str, mut command: Command) -> Result<Self> {
        let log = NamedTempFile::new_in(tools::work_dir()?)?;
        let mut child = command
            .arg(TIMEOUT.as_millis().to_string())
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/locks"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log.reopen()?)
            .spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        let library = Self {
            name,
            child,
            log,
            spans: Arc::default(),
        };
        let spans = Arc::clone(&library.spans);
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let (event, at) = line.rsplit_once(' ').expect("a line has three words");
                let at = at.parse().expect("a line ends with its time");
                let mut spans = spans.lock().expect("no holder panics");
                spans.entry(event.to_owned()).or_insert([at; 2])[1] = at;
            }
        });
        Ok(library)
    }

    fn send(&self, line: &str) -> Result<()> {
        let mut input = self.child.stdin.as_ref().context("no input")?;
        Ok(input.write_all(format!("{line}\n").as_bytes())?)
    }

    fn span(&self, name: &str, event: &str) -> Option<[u128; 2]> {
        let spans = self.spans.lock().expect("no holder panics");
        spans.get(&format!("{name} {event}")).copied()
    }

    fn wait(&self, name: &str, event: &str, after_ms: u128) -> Result<[u128; 2]> {
        let found = wait_for(&format!("{}: {name} {event}", self.name), MAX_WAIT, || {
            Ok(self.span(name, event).filter(|[_, last]| *last > after_ms))
        });
        found.with_context(|| {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            let mut lines: Vec<&str> = log.lines().collect();
            lines.dedup();
            lines[lines.len().saturating_sub(20)..].join("\n")
        })
    }
}

impl Drop for Library {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn now_ms() -> Result<u128> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())
}
