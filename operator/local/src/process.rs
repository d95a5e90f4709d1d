//! A member's process: starts it, watches it, stops it, and kills it if it does not stop.

use std::fs::OpenOptions;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use zoo::answers::{SHUTDOWN_DELAY, STOP_TIME};

use operator_reconcile::backend::BackendError;
use operator_reconcile::observed::Instance;

use crate::folders::MemberDir;
use crate::server;

/// A member's process, or what is known about the last one.
#[derive(Debug, Default)]
pub(crate) struct Process {
    child: Option<Child>,
    started: Option<Instant>,
    /// How long it may take to stop before it is killed.
    stop_timeout: Duration,
    /// When it is killed, if it was told to stop.
    stopping: Option<Instant>,
    /// How many times in a row it has died unexpectedly.
    failures: u32,
    /// When it may be started again.
    retry_at: Option<Instant>,
}

impl Process {
    /// Starts the member's program.
    pub(crate) fn start(
        &mut self,
        node: &Path,
        member_dir: &MemberDir,
    ) -> Result<(), BackendError> {
        let mut command = launcher("launch", node)?;
        command
            .arg(member_dir.zoo_cfg())
            .current_dir(member_dir.path());
        let stop_timeout = stop_timeout(&member_dir.read_zoo_cfg().unwrap_or_default());
        self.spawn(node, command, &member_dir.log_file(), stop_timeout)
    }

    /// Starts another program.
    pub(crate) fn start_task(
        &mut self,
        program: &Path,
        args: &[String],
        log: &Path,
    ) -> Result<(), BackendError> {
        let mut command = launcher("launch-task", program)?;
        command.arg("--").args(args);
        self.spawn(program, command, log, TASK_STOP_TIMEOUT)
    }

    fn spawn(
        &mut self,
        program: &Path,
        mut command: Command,
        log: &Path,
        stop_timeout: Duration,
    ) -> Result<(), BackendError> {
        // The launcher runs first, so it is the file that a failed start lacks.
        let launcher = command.as_std().get_program().display();
        let what = format!("starting {} through {launcher}", program.display());
        let failed = || BackendError::io(what.clone());
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(log)
            .map_err(failed())?;
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone().map_err(failed())?)
            .stderr(log)
            // Ctrl-C in the terminal must only reach the operator, which then stops its members
            // gracefully.
            .process_group(0)
            .spawn()
            .map_err(failed())?;
        let failures = self.failures;
        *self = Self {
            child: Some(child),
            started: Some(Instant::now()),
            stop_timeout,
            failures,
            ..Self::default()
        };
        Ok(())
    }

    /// Tells it to stop. If it does not, it is killed after a while.
    pub(crate) fn stop(&mut self) {
        if self.stopping.is_none() && self.child.is_some() {
            self.signal(Signal::TERM);
            self.stopping = Some(Instant::now() + self.stop_timeout);
        }
    }

    /// Stops it, and waits until it has ended. Returns true if it had to be killed.
    pub(crate) async fn end(&mut self) -> bool {
        self.stop();
        let Some(deadline) = self.stopping else {
            return false;
        };
        let ended = tokio::time::timeout_at(deadline.into(), self.ended()).await;
        if ended.is_err() {
            self.kill();
            self.ended().await;
        }
        ended.is_err()
    }

    fn kill(&mut self) {
        self.signal(Signal::KILL);
    }

    /// Returns how the process ended, if it has died by itself since the last check.
    pub(crate) fn check(&mut self) -> Option<ExitStatus> {
        let child = self.child.as_mut()?;
        let ended = child.try_wait().ok()?;
        let Some(exit) = ended else {
            if self
                .stopping
                .is_some_and(|deadline| Instant::now() > deadline)
            {
                self.kill();
            }
            return None;
        };
        self.child = None;
        if self.stopping.take().is_some() {
            self.failures = 0;
            return None;
        }
        if self
            .started
            .is_some_and(|started| started.elapsed() > STEADY_AFTER)
        {
            self.failures = 0;
        }
        let pause = RETRY_FIRST
            .saturating_mul(1 << self.failures.min(10))
            .min(RETRY_MAX);
        self.retry_at = Some(Instant::now() + pause);
        self.failures += 1;
        Some(exit)
    }

    /// The state that the planner sees.
    pub(crate) fn instance(&self, started_before: bool) -> Instance {
        match (&self.child, self.retry_at) {
            (Some(_), _) if self.stopping.is_some() => Instance::Stopping,
            (Some(_), _) => Instance::Running,
            (None, Some(at)) if at > Instant::now() => Instance::Failed,
            (None, _) if started_before => Instance::Stopped,
            (None, _) => Instance::New,
        }
    }

    async fn ended(&mut self) {
        if let Some(child) = &mut self.child {
            // An error means that there is nothing left to wait for.
            let _ = child.wait().await;
        }
        self.child = None;
    }

    fn signal(&self, signal: Signal) {
        let pid = self
            .child
            .as_ref()
            .and_then(Child::id)
            .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        if let Some(pid) = pid {
            // The process is our child and not reaped yet, so its pid cannot have been reused. It
            // may already be dead.
            let _ = kill_process(pid, signal);
        }
    }
}

/// This program with the hidden command that turns it into another.
fn launcher(verb: &str, program: &Path) -> Result<Command, BackendError> {
    let own = server::own().map_err(BackendError::io("the path of this program"))?;
    let mut command = Command::new(own);
    command
        .arg(verb)
        .arg(std::process::id().to_string())
        .arg(program);
    Ok(command)
}

/// The time that a member with this `zoo.cfg` may need to stop.
fn stop_timeout(zoo_cfg: &str) -> Duration {
    let delay = zoo_cfg.lines().rev().find_map(|line| {
        let (key, value) = line.split_once('=')?;
        let is_it = key.trim().trim_start_matches("zookeeper.") == SHUTDOWN_DELAY;
        value.trim().parse::<u32>().ok().filter(|_| is_it)
    });
    STOP_TIME + Duration::from_millis(delay.unwrap_or(0).into())
}

const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(10);
const STEADY_AFTER: Duration = Duration::from_secs(10);
const RETRY_FIRST: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_gets_its_delay_and_the_time_for_its_last_snapshot() {
        assert_eq!(stop_timeout("tickTime=2000\n").as_secs(), 30);
        let delayed = "shutdownDelayMs=45000\ntickTime=2000\n";
        assert_eq!(stop_timeout(delayed).as_secs(), 75);
    }
}
