//! Runs the real applications of `e2e/applications`.
//!
//! Each starts in a folder of its own, where the file `settings` says how to reach ZooKeeper. It
//! works in rounds, and prints `round done` or `round failed` after each. Once the file `stop`
//! exists, it checks that the results of all done rounds are there, and exits with 0.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tempfile::TempDir;

use crate::report::say;
use crate::servers::wait_for;
use crate::tools;

/// A program that relies on ZooKeeper.
#[derive(Clone, Copy, Debug)]
pub enum Application {
    /// Two nodes of SolrCloud.
    Solr,
    /// A master and two region servers.
    HBase,
    /// A controller and two participants.
    Helix,
    /// Three bookies.
    BookKeeper,
    /// Two PostgreSQL servers.
    Patroni,
    /// The same with default timeouts. It fails in the end if its primary has changed or was
    /// demoted.
    PatroniPrimary,
    /// ClickHouse's engine as a library.
    ClickHouse,
    /// Two of Debian's ClickHouse servers with a replicated table.
    ClickHouseReplicas,
}

impl Application {
    /// Fetches and compiles what is missing, and returns the command to run in `folder`.
    fn command(self, folder: &Path) -> Result<Command> {
        match self {
            Self::Solr => java(folder, "Solr", &[SOLR]),
            Self::HBase => java(folder, "HBase", &HBASE),
            Self::Helix => java(folder, "Helix", &[HELIX]),
            Self::BookKeeper => java(folder, "Bookies", &[BOOKKEEPER]),
            Self::Patroni => patroni("postgres.py"),
            Self::PatroniPrimary => patroni("primary.py"),
            Self::ClickHouse => {
                let mut command = Command::new(tools::environment("chdb", &[CLICKHOUSE])?);
                command.args(["-B", &format!("{SOURCES}/clickhouse.py")]);
                Ok(command)
            }
            Self::ClickHouseReplicas => {
                // This package has only libraries. The server's own would start a service, so it is
                // only unpacked.
                tools::run(Command::new(DEBIAN_INSTALL).arg("clickhouse-common"))?;
                with_servers(Path::new("python3"), "replicas.py", "clickhouse-server")
            }
        }
    }

    /// Starts it with these lines in its own configuration language.
    pub fn start(self, settings: &str) -> Result<Running> {
        let folder = TempDir::new_in(tools::work_dir()?)?;
        Running::start(self.command(folder.path())?, folder, settings)
    }

    /// Starts it through a program that takes a command as its arguments.
    pub fn start_through(self, wrapper: &Path, settings: &str) -> Result<Running> {
        let folder = TempDir::new_in(tools::work_dir()?)?;
        let (inner, mut command) = (self.command(folder.path())?, Command::new(wrapper));
        command.arg(inner.get_program()).args(inner.get_args());
        Running::start(command, folder, settings)
    }
}

/// An application at work. Dropping it kills the application.
#[derive(Debug)]
pub struct Running {
    child: Child,
    folder: TempDir,
}

impl Running {
    fn start(mut command: Command, folder: TempDir, settings: &str) -> Result<Self> {
        fs::write(folder.path().join("settings"), settings)?;
        let log = File::create(folder.path().join("log"))?;
        let child = command
            .current_dir(&folder)
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        Ok(Self { child, folder })
    }

    /// Waits until a round is done that begins after this call.
    pub fn wait_round(&mut self) -> Result<()> {
        let goal = self.rounds("done")? + 2;
        let result = wait_for("a round of the application", TIMEOUT, || {
            if let Some(status) = self.child.try_wait()? {
                bail!("the application has ended ({status})");
            }
            Ok((self.rounds("done")? >= goal).then_some(()))
        });
        result.with_context(|| self.keep_log())
    }

    /// Stops the work, and fails if the application misses a result.
    pub fn finish(mut self) -> Result<()> {
        fs::write(self.folder.path().join("stop"), "")?;
        let ended = wait_for("the final check", TIMEOUT, || Ok(self.child.try_wait()?));
        let status = ended.with_context(|| self.keep_log())?;
        ensure!(status.success(), "{status}; {}", self.keep_log());
        let (done, failed) = (self.rounds("done")?, self.rounds("failed")?);
        say(format!("{done} rounds done and verified, {failed} failed"));
        Ok(())
    }

    fn rounds(&self, outcome: &str) -> Result<usize> {
        let log = fs::read(self.folder.path().join("log"))?;
        let line = format!("round {outcome}");
        Ok(String::from_utf8_lossy(&log).matches(&line).count())
    }

    fn keep_log(&mut self) -> String {
        self.folder.disable_cleanup(true);
        format!("see {}/log", self.folder.path().display())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn patroni(script: &str) -> Result<Command> {
    let python = tools::environment("patroni-cluster", &[PATRONI])?;
    with_servers(&python, script, "postgres")
}

/// Runs a script that starts the packaged program `server`. All its processes end with their
/// namespace.
fn with_servers(python: &Path, script: &str, server: &str) -> Result<Command> {
    // PostgreSQL refuses to run as root.
    let mut command = Command::new("unshare");
    command
        .args(["--map-user=nobody", "--pid", "--mount-proc", "--kill-child"])
        .args([tools::packaged("tini")?, "--".into()])
        .arg(python)
        .args(["-B", &format!("{SOURCES}/{script}")])
        .arg(tools::packaged(server)?);
    Ok(command)
}

fn java(folder: &Path, class: &str, jars: &[[&str; 3]]) -> Result<Command> {
    let [_, artifact, version] = jars[0];
    let jars = tools::class_path(&format!("{artifact}-{version}").replace('.', "-"), jars)?;
    let mut javac = Command::new("javac");
    javac.args(["-proc:none", "-cp", &jars, "-sourcepath", SOURCES, "-d"]);
    tools::run(javac.arg(folder).arg(format!("{SOURCES}/{class}.java")))?;
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g"])
        // A bookie would name itself after the IPv6 address of `lo`, and refuse that name.
        .arg("-Djava.net.preferIPv4Stack=true")
        .args(OPENED.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")))
        .args(["-cp", &format!(".:{jars}"), "Application", class]);
    Ok(java)
}

/// Maven refuses the POM of solr-core 10.0.0 as invalid, and so finds none of its dependencies.
const SOLR: [&str; 3] = ["org.apache.solr", "solr-test-framework", "9.10.1"];
/// The Hadoop that HBase brings along does not run on Java 25.
const HBASE: [[&str; 3]; 5] = [
    ["org.apache.hbase", "hbase-server", "2.6.7"],
    ["org.apache.hadoop", "hadoop-auth", HADOOP],
    ["org.apache.hadoop", "hadoop-common", HADOOP],
    ["org.apache.hadoop", "hadoop-hdfs", HADOOP],
    ["org.apache.hadoop", "hadoop-hdfs-client", HADOOP],
];
const HADOOP: &str = "3.5.0";
const HELIX: [&str; 3] = ["org.apache.helix", "helix-core", "2.0.1"];
const BOOKKEEPER: [&str; 3] = ["org.apache.bookkeeper", "bookkeeper-server", "4.18.2"];
const PATRONI: &str = "patroni[zookeeper,psycopg3]==4.1.6";
const CLICKHOUSE: &str = "chdb-core==26.12.0";

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/applications");
const DEBIAN_INSTALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/debian-install");
/// HBase and BookKeeper use the insides of these packages.
const OPENED: [&str; 4] = ["java.io", "java.lang", "java.nio", "sun.nio.ch"];
const TIMEOUT: Duration = Duration::from_secs(180);
