//! Injects faults into the project's own cluster, with the scripts of `e2e/cluster`. `fault --help`
//! describes them.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::kube::program::run;

/// The packets between a pod and its peers that are dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// All packets.
    Cut,
    /// The packets that the pod sends.
    Mute,
    /// The packets that the pod receives.
    Deaf,
}

/// A part of the control plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Stores all objects.
    Etcd,
    /// The API server, through which all other parts communicate.
    ApiServer,
    /// Creates pods for Deployments, and evicts pods from dead nodes.
    ControllerManager,
    /// Assigns pods to nodes.
    Scheduler,
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::ApiServer => "kube-apiserver",
            Self::ControllerManager => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
        }
    }
}

/// Functions that inject faults into the project's own cluster.
#[derive(Clone, Copy, Debug)]
pub struct Faults(());

impl Faults {
    pub(crate) fn new() -> Self {
        Self(())
    }

    fn call(self, name: &str, arguments: &[&str]) -> Result<()> {
        run(Command::new(script(name)).args(arguments), "").map(drop)
    }

    /// Drops packets between a pod and its peers. Peers are names of pods, or addresses. An empty
    /// list means everybody.
    pub fn part_from(self, namespace: &str, pod: &str, way: Way, peers: &[&str]) -> Result<()> {
        let action = match way {
            Way::Cut => "cut",
            Way::Mute => "mute",
            Way::Deaf => "deaf",
        };
        self.call("fault", &[&[action, namespace, pod], peers].concat())
    }

    /// Drops this percentage of the packets that a pod receives.
    pub fn lose(self, namespace: &str, pod: &str, percent: u32) -> Result<()> {
        self.call("fault", &["lose", namespace, pod, &percent.to_string()])
    }

    /// Ends the network faults of a pod.
    pub fn heal(self, namespace: &str, pod: &str) -> Result<()> {
        self.call("fault", &["heal", namespace, pod])
    }

    /// Kills the container's first process with `kill -9`.
    pub fn kill(self, namespace: &str, pod: &str, container: &str) -> Result<()> {
        self.call("fault", &["kill", namespace, pod, container])
    }

    /// Suspends the container's processes until [`Self::go_on`].
    pub fn stall(self, namespace: &str, pod: &str, container: &str) -> Result<()> {
        self.call("fault", &["stall", namespace, pod, container])
    }

    /// Resumes the container's processes.
    pub fn go_on(self, namespace: &str, pod: &str, container: &str) -> Result<()> {
        self.call("fault", &["cont", namespace, pod, container])
    }

    /// Unplugs a node's network cable.
    pub fn unplug(self, node: u32) -> Result<()> {
        self.call("fault", &["unplug", &node.to_string()])
    }

    /// Plugs a node's network cable in again.
    pub fn plug(self, node: u32) -> Result<()> {
        self.call("fault", &["plug", &node.to_string()])
    }

    /// Suspends a node's kubelet. Its containers run on, also those of deleted pods.
    pub fn stop_kubelet(self, node: u32) -> Result<()> {
        self.call("fault", &["kubelet", &node.to_string(), "stop"])
    }

    /// Resumes a node's kubelet.
    pub fn start_kubelet(self, node: u32) -> Result<()> {
        self.call("fault", &["kubelet", &node.to_string(), "start"])
    }

    /// Simulates a power failure: all processes of a node end at once, but its disk is kept.
    pub fn power_cut(self, node: u32) -> Result<()> {
        self.call("node", &["kill", &node.to_string()])
    }

    /// Starts a node again.
    pub fn power_on(self, node: u32) -> Result<()> {
        self.call("node", &["start", &node.to_string()])
    }

    /// Kills a part of the control plane with `kill -9`. It stays down until [`Self::start_part`].
    pub fn kill_part(self, part: Part) -> Result<()> {
        self.call("fault", &["part", part.name(), "kill"])
    }

    /// Starts a part of the control plane.
    pub fn start_part(self, part: Part) -> Result<()> {
        self.call("fault", &["part", part.name(), "start"])
    }

    /// Slows down a part of the control plane, as long as the returned value exists. The part
    /// stalls for `stall` in every period of `every`.
    pub fn slow_part(self, part: Part, stall: Duration, every: Duration) -> Result<Slow> {
        let ms = |duration: Duration| duration.as_millis().to_string();
        let child = Command::new(script("fault"))
            .args(["slow", part.name(), &ms(stall), &ms(every), "86400"])
            .stdin(Stdio::null())
            .spawn()
            .context("cannot start the fault")?;
        Ok(Slow(child))
    }
}

/// A part of the control plane that is slow as long as this value exists.
#[derive(Debug)]
pub struct Slow(Child);

impl Slow {
    /// Lets the part run at full speed again. Fails if the fault has ended early.
    pub fn end(mut self) -> Result<()> {
        ensure!(
            self.0.try_wait()?.is_none(),
            "the fault ended early; its output is above"
        );
        self.stop()
    }

    /// Sends SIGTERM instead of SIGKILL, because the script must resume the part before it ends.
    fn stop(&mut self) -> Result<()> {
        use rustix::process::{Pid, Signal, kill_process};
        if self.0.try_wait()?.is_none() {
            kill_process(Pid::from_child(&self.0), Signal::TERM)?;
            self.0.wait()?;
        }
        Ok(())
    }
}

impl Drop for Slow {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            crate::report::say(format!("the slowed part may still be stalled: {error:#}"));
        }
    }
}

/// The path of a script in `e2e/cluster`.
#[must_use]
pub fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("cluster")
        .join(name)
}
