//! Runs `zke` as a user would. It gets no variable of the test's own environment, so it finds no
//! real keys or cluster.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::NamedTempFile;

use crate::config::{free_port, loopback};
use crate::s3::S3;
use crate::servers::{MAX_WAIT, wait_for};
use crate::{check, tools};

/// The options and variables that several calls share.
#[derive(Clone, Debug, Default)]
pub struct Zke {
    options: Vec<String>,
    env: Vec<(&'static str, String)>,
    program: Option<PathBuf>,
}

impl Zke {
    /// Calls on servers, a directory or a backup.
    #[must_use]
    pub fn on(source: &str) -> Self {
        Self::default().with(&["-s", source])
    }

    /// Calls on servers that have [`check::SUPER_DIGEST`].
    #[must_use]
    pub fn superuser(servers: &[SocketAddr]) -> Self {
        let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
        let password = check::SUPER.trim_start_matches("super:");
        Self::on(&servers.join(","))
            .with(&["--super"])
            .password(password)
    }

    /// The same with more options.
    #[must_use]
    pub fn with(&self, options: &[&str]) -> Self {
        let mut zke = self.clone();
        zke.options.extend(options.iter().map(ToString::to_string));
        zke
    }

    /// Adds a password.
    #[must_use]
    pub fn password(mut self, password: &str) -> Self {
        self.env.push(("ZKE_PASSWORD", password.to_owned()));
        self
    }

    /// Adds the address and the keys of an S3 server.
    #[must_use]
    pub fn bucket(mut self, s3: &S3) -> Self {
        self.env.extend(s3.env());
        self
    }

    /// The same with more variables. They replace earlier ones.
    #[must_use]
    pub fn with_env(&self, variables: &[(&'static str, String)]) -> Self {
        let mut zke = self.clone();
        zke.env.extend_from_slice(variables);
        zke
    }

    /// Runs another release's program.
    #[must_use]
    pub fn program(mut self, program: PathBuf) -> Self {
        self.program = Some(program);
        self
    }

    /// A call that is not started yet.
    pub fn command(&self, args: &[&str]) -> Result<Command> {
        let mut command = match &self.program {
            Some(program) => Command::new(program),
            None => Command::new(tools::zke()?),
        };
        command
            .args(args)
            .args(&self.options)
            .env_clear()
            .envs(self.env.clone())
            .stdin(Stdio::null());
        Ok(command)
    }

    /// Returns the output of a call, or the message with which it has failed. A crash is an error.
    pub fn attempt(&self, args: &[&str]) -> Result<Result<String, String>> {
        let Output {
            status,
            stdout,
            stderr,
        } = self.command(args)?.output()?;
        let (output, message) = (String::from_utf8(stdout)?, String::from_utf8(stderr)?);
        ensure!(
            matches!(status.code(), Some(0..=9)),
            "zke {args:?}: {status}\n{message}"
        );
        Ok(if status.success() {
            Ok(output)
        } else {
            Err(output + &message)
        })
    }

    /// Returns the output of a call that must succeed.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        let output = self.attempt(args)?.map_err(anyhow::Error::msg);
        output.with_context(|| format!("zke {} {}", args.join(" "), self.options.join(" ")))
    }
}

/// A running `zke ship`. Dropping it kills it.
#[derive(Debug)]
pub struct Shipper {
    /// The address of its metrics.
    pub http: SocketAddr,
    child: Child,
    log: NamedTempFile,
}

impl Shipper {
    /// Ships every second. Returns after the first proof.
    pub fn start(zke: &Zke, url: &str) -> Result<Self> {
        let (http, log) = (
            loopback(free_port()?),
            NamedTempFile::new_in(tools::work_dir()?)?,
        );
        let child = zke
            .command(&[
                "ship",
                "--to",
                url,
                "--interval",
                "1s",
                "--listen",
                &http.to_string(),
            ])?
            .stderr(log.reopen()?)
            .spawn()?;
        let shipper = Self { http, child, log };
        shipper.wait_above("proved_timestamp_seconds", 0.0)?;
        Ok(shipper)
    }

    /// The value of the metric `zookeeper_backup_NAME`.
    pub fn metric(&self, name: &str) -> Result<f64> {
        let text = crate::http::get(self.http, "/metrics", &[])?;
        let start = format!("zookeeper_backup_{name} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&start));
        Ok(value
            .with_context(|| format!("no {start}in {text}"))?
            .parse()?)
    }

    /// Waits until the shipper reports that it has stored all writes so far.
    pub fn wait_complete(&self) -> Result<()> {
        let now = SystemTime::UNIX_EPOCH.elapsed()?.as_secs_f64();
        self.wait_above("complete_until_timestamp_seconds", now)
    }

    /// Sends SIGTERM, and waits for the last log segment.
    pub fn stop(mut self) -> Result<()> {
        kill_process(Pid::from_child(&self.child), Signal::TERM)?;
        let status = wait_for("the shipper to end", MAX_WAIT, || {
            Ok(self.child.try_wait()?)
        })?;
        ensure!(status.success(), "{status}\n{}", self.log());
        Ok(())
    }

    /// Everything that it has printed so far.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    fn wait_above(&self, name: &str, floor: f64) -> Result<()> {
        // The first snapshot of a very large tree takes minutes.
        wait_for(&format!("the shipper's {name}"), 3 * MAX_WAIT, || {
            Ok(self
                .metric(name)
                .is_ok_and(|value| value > floor)
                .then_some(()))
        })
        .with_context(|| self.log())
    }
}

impl Drop for Shipper {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
