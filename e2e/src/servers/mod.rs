//! Ensembles of real servers on loopback: Apache's, ours, or a mix of both. Tests can kill and
//! pause them. They end when the ensemble is dropped.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use node_client::blocking;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::conditions::SlowLink;
use crate::config::{self, Place, Ports, Role};
use crate::pki;
use crate::relay::Relay;
use crate::report::say;
use crate::tools;
pub use spec::{Kind, Spec};

mod damage;
mod observer_masters;
mod spec;
mod surroundings;

/// Timeout for a server to start serving, for an election, and so on. It is far longer than any of
/// them should take.
pub const MAX_WAIT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(10);

/// A server's answer to `srvr`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Srvr {
    /// `leader`, `follower`, `observer` or `standalone`.
    pub mode: String,
    /// The last transaction that the server has applied.
    pub zxid: i64,
    /// Number of client connections, including the one that asked.
    pub connections: usize,
}

/// A server: its files, and its process while it is running.
#[derive(Debug)]
pub struct Server {
    /// The server's id.
    pub id: u32,
    /// The server's implementation.
    pub kind: Kind,
    /// The server's role at the start of the test.
    pub role: Role,
    /// The server's ports.
    pub ports: Ports,
    /// The server's location.
    pub place: Place,
    dir: PathBuf,
    wrappers: Vec<OsString>,
    java: Vec<String>,
    jars: Option<String>,
    /// The build of our server for its next start, if not the usual one.
    pub binary: Option<PathBuf>,
    /// The release for its next start, if it is Apache's.
    pub apache_version: &'static str,
    child: Option<Child>,
}

impl Server {
    /// The address for clients.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        (self.place.address, self.ports.client).into()
    }

    /// The server's `dataDir`.
    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        let beside = || self.dir.join("data");
        self.place.data.clone().unwrap_or_else(beside)
    }

    /// The folder with its `zoo.cfg`.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Puts lines at the end of its `zoo.cfg`, in place of those from the last call.
    pub fn set(&self, lines: &str) -> Result<()> {
        const MARK: &str = "# Set later:\n";
        let path = self.dir.join("zoo.cfg");
        let text = fs::read_to_string(&path)?;
        let kept = text.split(MARK).next().unwrap_or_default();
        Ok(fs::write(path, format!("{kept}{MARK}{lines}"))?)
    }

    /// The process id, or `None` if the server is not running.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Starts the process without waiting for it to serve.
    pub fn start(&mut self) -> Result<()> {
        ensure!(
            self.child.is_none(),
            "server {} is already running",
            self.id
        );
        let config = self.dir.join("zoo.cfg");
        let mut command =
            match self.kind {
                Kind::Ours => {
                    let binary = match &self.binary {
                        Some(binary) => binary,
                        None => tools::node()?,
                    };
                    let mut command = self.program(binary);
                    command.arg("serve").arg(config);
                    command
                }
                Kind::Apache => {
                    let mut command = self.program(Path::new("java"));
                    let mut class_path = vec![tools::apache_release(self.apache_version)?];
                    class_path.extend(self.jars.clone());
                    command
                        .args(&self.java)
                        .args(["-cp", &class_path.join(":")]);
                    let jaas = Some(self.dir.join(pki::JAAS_FILE)).filter(|file| file.exists());
                    command.args(jaas.map(|file| {
                        format!("-Djava.security.auth.login.config={}", file.display())
                    }));
                    command.arg("-Dorg.slf4j.simpleLogger.showDateTime=true");
                    command.arg("-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS");
                    command
                        .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
                        .arg(config);
                    command
                }
            };
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.log_path())?;
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .current_dir(&self.dir);
        self.child = Some(
            command
                .spawn()
                .with_context(|| format!("cannot start {command:?}"))?,
        );
        Ok(())
    }

    /// A command that runs `program` at the member's place and under its conditions.
    fn program(&self, program: &Path) -> Command {
        let Some((first, rest)) = self.wrappers.split_first() else {
            return Command::new(program);
        };
        let mut command = Command::new(first);
        command.args(rest).arg(program);
        command
    }

    /// Kills the process with `kill -9` and waits until it is gone.
    pub fn kill(&mut self) -> Result<()> {
        let mut child = self
            .child
            .take()
            .with_context(|| format!("server {} is not running", self.id))?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }

    /// Sends SIGTERM and returns the exit code. Fails if the process still exists after `max_wait`.
    pub fn terminate(&mut self, max_wait: Duration) -> Result<Option<i32>> {
        self.signal(Signal::TERM)?;
        let mut child = self.child.take().context("the server has no process")?;
        let deadline = Instant::now() + max_wait;
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(status.code());
            }
            if Instant::now() > deadline {
                self.child = Some(child);
                bail!(
                    "server {} is still running {max_wait:?} after SIGTERM",
                    self.id
                );
            }
            std::thread::sleep(POLL);
        }
    }

    /// Suspends the process with SIGSTOP. Its connections stay open.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::STOP)
    }

    /// Resumes the process with SIGCONT.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let child = self
            .child
            .as_ref()
            .with_context(|| format!("server {} is not running", self.id))?;
        Ok(kill_process(Pid::from_child(child), signal)?)
    }

    /// The exit status if the process has ended by itself, otherwise `None`.
    pub fn ended(&mut self) -> Result<Option<std::process::ExitStatus>> {
        let Some(child) = &mut self.child else {
            return Ok(None);
        };
        let status = child.try_wait()?;
        if status.is_some() {
            self.child = None;
        }
        Ok(status)
    }

    /// Fails if the process has ended by itself.
    pub fn check_alive(&mut self) -> Result<()> {
        match self.ended()? {
            Some(status) => bail!("server {} exited unexpectedly: {status}", self.id),
            None => Ok(()),
        }
    }

    /// The server's answer to `srvr`, or `None` if it does not serve.
    #[must_use]
    pub fn srvr(&self) -> Option<Srvr> {
        srvr(self.address())
    }

    /// CPU time (user and system) that the process has used.
    pub fn cpu(&self) -> Result<Duration> {
        cpu(self.pid().context("the server is not running")?)
    }

    /// Resident memory of the process, in bytes.
    pub fn rss(&self) -> Result<u64> {
        let pid = self.pid().context("the server is not running")?;
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmRSS:"))
            .context("the process status has no VmRSS")?;
        let kib: u64 = line.trim().trim_end_matches(" kB").parse()?;
        Ok(kib * 1024)
    }

    /// Everything that the server has printed so far.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read(self.log_path())
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }

    /// The first line of the log with these words. Our server writes its log on a thread of its
    /// own, so a line can come after the answer or the metric that shows the same event.
    pub fn wait_for_line(&self, words: &str) -> Result<String> {
        wait_for(&format!("{words:?} in the log"), MAX_WAIT, || {
            let log = self.log();
            let mut lines = log.split_inclusive('\n');
            let found = lines.find(|line| line.ends_with('\n') && line.contains(words));
            Ok(found.map(str::to_owned))
        })
    }

    fn log_path(&self) -> PathBuf {
        self.dir.join("log.txt")
    }

    fn log_tail(&self) -> String {
        let text = self.log();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }
}

/// CPU time (user and system) that a process has used.
pub fn cpu(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let fields: Vec<&str> = stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .collect();
    let ticks: u64 = [11, 12]
        .iter()
        .filter_map(|i| fields.get(*i)?.parse::<u64>().ok())
        .sum();
    Ok(Duration::from_millis(ticks * 10))
}

/// Sends `srvr` to the server at `address`. Returns `None` if it does not serve.
#[must_use]
pub fn srvr(address: SocketAddr) -> Option<Srvr> {
    let text = four_letter_word(address, "srvr").ok()?;
    let field = |name: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(name))
            .map(str::trim)
    };
    let zxid = i64::from_str_radix(field("Zxid: ")?.trim_start_matches("0x"), 16).ok()?;
    Some(Srvr {
        mode: field("Mode: ")?.to_owned(),
        zxid,
        connections: field("Connections: ")?.parse().ok()?,
    })
}

/// Sends a four-letter word and returns the answer.
pub fn four_letter_word(address: SocketAddr, word: &str) -> Result<String> {
    let answer = blocking::four_letter_word(address, word, Duration::from_secs(2), usize::MAX);
    Ok(answer?)
}

/// Calls `probe` until it returns a value. Fails after `max_wait`, with `what` in the message.
pub fn wait_for<T>(
    what: &str,
    max_wait: Duration,
    mut probe: impl FnMut() -> Result<Option<T>>,
) -> Result<T> {
    let start = Instant::now();
    loop {
        if let Some(found) = probe()? {
            return Ok(found);
        }
        ensure!(
            start.elapsed() < max_wait,
            "waited {max_wait:?} for {what}, then gave up"
        );
        std::thread::sleep(POLL);
    }
}

/// A group of servers that form one ensemble. Dropping it kills them all.
#[derive(Debug)]
pub struct Ensemble {
    /// The members. Member N is at index N − 1.
    pub servers: Vec<Server>,
    dir: Option<TempDir>,
    _links: Vec<SlowLink>,
}

impl Ensemble {
    /// Writes the files of all members without starting them.
    pub fn prepare(spec: &Spec) -> Result<Self> {
        let dir = tempfile::Builder::new()
            .prefix("ensemble-")
            .tempdir_in(tools::work_dir()?)?;
        let mut servers = Vec::new();
        for ((kind, role), id) in spec.members.iter().zip(1u32..) {
            let place = spec.places.get(id as usize - 1).cloned();
            let place = place.unwrap_or(Place::LOCAL);
            servers.push(Server {
                id,
                kind: *kind,
                role: *role,
                ports: place.ports()?,
                wrappers: spec.wrappers(&place)?,
                place,
                dir: dir.path().join(format!("server-{id}")),
                // Of two sizes for the heap, the later one counts.
                java: [spec.java.clone(), spec.conditions.java_heap()].concat(),
                jars: spec.jars.clone(),
                binary: spec.binary.clone(),
                apache_version: spec.apache_version,
                child: None,
            });
        }
        let lines: String = servers
            .iter()
            .map(|server| config::server_line(server.id, server.role, &server.place, &server.ports))
            .collect();
        for server in &servers {
            let Server {
                id,
                role,
                ports,
                dir,
                ..
            } = server;
            fs::create_dir_all(dir)?;
            let settings = [
                &spec.settings[..],
                &[spec.protection.apply(dir, server.address())?],
            ]
            .concat();
            config::write(
                dir,
                &server.data_dir(),
                *id,
                *role,
                ports.client,
                &lines,
                &settings,
            )?;
            File::create(dir.join("log.txt"))?;
        }
        Ok(Self {
            _links: spec.slow_links(&servers)?,
            servers,
            dir: Some(dir),
        })
    }

    /// Starts all members and waits until all of them serve.
    pub fn start(spec: &Spec) -> Result<Self> {
        let mut ensemble = Self::prepare(spec)?;
        ensemble.start_all()?;
        Ok(ensemble)
    }

    /// Starts every member that is not running, and waits until all members serve.
    pub fn start_all(&mut self) -> Result<()> {
        for server in self
            .servers
            .iter_mut()
            .filter(|server| server.child.is_none())
        {
            server.start()?;
        }
        self.wait_serving()
    }

    /// The member with this id.
    pub fn server(&mut self, id: u32) -> &mut Server {
        &mut self.servers[id as usize - 1]
    }

    /// The client addresses of all members.
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.servers.iter().map(Server::address).collect()
    }

    /// Redirects member `id`'s connections to this port of another member through a relay. Takes
    /// effect at the next start of member `id`.
    pub fn relay(&mut self, id: u32, port: u16) -> Result<Relay> {
        let relay = Relay::to(port)?;
        let path = self.server(id).dir.join("zoo.cfg");
        let text = fs::read_to_string(&path)?;
        let (direct, by_relay) = (format!(":{port}"), format!(":{}", relay.port()));
        ensure!(
            text.contains(&direct),
            "{} does not contain port {port}",
            path.display()
        );
        fs::write(path, text.replace(&direct, &by_relay))?;
        Ok(relay)
    }

    /// Waits until every running member serves clients.
    pub fn wait_serving(&mut self) -> Result<()> {
        for id in 1..=self.servers.len() as u32 {
            if self.server(id).child.is_some() {
                self.wait_server(id)?;
            }
        }
        Ok(())
    }

    /// Waits until member `id` serves clients.
    pub fn wait_server(&mut self, id: u32) -> Result<Srvr> {
        wait_for(&format!("server {id} to serve"), MAX_WAIT, || {
            let server = self.server(id);
            server.check_alive()?;
            Ok(server.srvr())
        })
    }

    /// The members that report themselves as leader. There can be more than one, as long as an old
    /// leader has not noticed that it was replaced.
    #[must_use]
    pub fn leaders(&self) -> Vec<u32> {
        let leads = |server: &&Server| server.srvr().is_some_and(|srvr| srvr.mode == "leader");
        let running = self.servers.iter().filter(|server| server.child.is_some());
        running.filter(leads).map(|server| server.id).collect()
    }

    /// The current leader, if there is one.
    #[must_use]
    pub fn leader(&self) -> Option<u32> {
        self.leaders().first().copied()
    }

    /// Waits until there is a leader, and returns its id.
    pub fn wait_leader(&self) -> Result<u32> {
        wait_for("a leader", MAX_WAIT, || Ok(self.leader()))
    }

    /// Kills all members at once with `kill -9`.
    pub fn kill_all(&mut self) -> Result<()> {
        for server in self.servers.iter_mut() {
            if let Some(child) = &mut server.child {
                child.kill()?;
            }
        }
        for server in &mut self.servers {
            if let Some(mut child) = server.child.take() {
                child.wait()?;
            }
        }
        Ok(())
    }

    /// Kills all servers but keeps their files. Returns the folder with the files.
    pub fn keep(mut self) -> Result<PathBuf> {
        self.kill_all()?;
        let dir = self.dir.take().context("the ensemble has no files")?;
        Ok(dir.keep())
    }

    /// Marks the test as passed: stops the servers and deletes their files. Without this call,
    /// dropping the ensemble prints the ends of the logs and keeps all files.
    pub fn passed(mut self) -> Result<()> {
        for server in &mut self.servers {
            server.check_alive()?;
        }
        self.kill_all()?;
        if let Some(dir) = self.dir.take() {
            dir.close()?;
        }
        Ok(())
    }
}

impl Drop for Ensemble {
    fn drop(&mut self) {
        // Errors are ignored: dropping must not fail, and a process that cannot be killed is
        // already gone.
        let _ = self.kill_all();
        let Some(dir) = self.dir.take() else { return };
        for server in &self.servers {
            say(format!(
                "--- last lines in the log of server {} ({:?})\n{}",
                server.id,
                server.kind,
                server.log_tail()
            ));
        }
        say(format!(
            "--- all files are kept in {}",
            dir.keep().display()
        ));
    }
}
