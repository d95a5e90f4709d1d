//! The load generator as a pod next to the ensemble. Its clients outlive every member, and it works
//! on any cluster.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;

use crate::generator::{Gap, Progress, Verdict};
use crate::kube::cluster::Image;
use crate::kube::namespace::{Namespace, pod};
use crate::report::say;
use crate::tools;

/// Timeout from the creation of the pod to the first acknowledged write.
const FIRST_WRITE: Duration = Duration::from_secs(90);

/// Options of a load.
#[derive(Clone, Debug)]
pub struct Plan {
    /// `HOST:PORT` of services or members, as pods in the cluster know them.
    pub connect: Vec<String>,
    /// Number of sessions that write.
    pub writers: usize,
    /// Pause between two batches of a session.
    pub pace: Duration,
    /// The node for the pod. Tests that break a node put the load on another one.
    pub node: Option<String>,
}

impl Plan {
    /// A steady load of about 700 writes a second, which leaves room for everything else on a small
    /// machine.
    #[must_use]
    pub fn steady(connect: &str) -> Self {
        Self {
            connect: vec![connect.to_owned()],
            writers: 4,
            pace: Duration::from_millis(40),
            node: None,
        }
    }

    /// Puts the pod on this node.
    #[must_use]
    pub fn on(mut self, node: &str) -> Self {
        self.node = Some(node.to_owned());
        self
    }
}

/// A running load.
#[derive(Debug)]
pub struct Load<'a> {
    namespace: &'a Namespace<'a>,
    pod: String,
}

impl<'a> Load<'a> {
    /// Starts the load as pod `name`, and waits for the first acknowledged write.
    pub fn start(namespace: &'a Namespace<'a>, name: &str, plan: &Plan) -> Result<Self> {
        let image = namespace.cluster.image(Image::Load)?;
        let arguments = [
            "run".to_owned(),
            format!("--connect={}", plan.connect.join(",")),
            format!("--writers={}", plan.writers),
            format!("--pace-ms={}", plan.pace.as_millis()),
        ];
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let mut manifest = pod(name, &image, &arguments);
        if let Some(node) = &plan.node {
            // This leaves the decision to the scheduler, which binds the pod only to a node that
            // can take it.
            manifest.push_str(&format!(
                "  nodeSelector: {{kubernetes.io/hostname: {node}}}\n"
            ));
        }
        namespace.apply(&manifest)?;
        let load = Self {
            namespace,
            pod: name.to_owned(),
        };
        namespace.wait_pod_ready(name)?;
        load.wait_until("the first writes", 1, FIRST_WRITE)?;
        Ok(load)
    }

    fn ask<T: DeserializeOwned>(&self, question: &[&str]) -> Result<T> {
        let command = [&["/load", "ask"], question].concat();
        let answer = self.namespace.exec(&self.pod, &command)?;
        serde_json::from_str(&answer)
            .with_context(|| format!("unexpected answer to {question:?}: {answer:?}"))
    }

    /// The load's progress so far.
    pub fn progress(&self) -> Result<Progress> {
        self.ask(&["progress"])
    }

    /// The current time in milliseconds of the load's own clock, for [`Self::gap`].
    pub fn now_ms(&self) -> Result<u64> {
        Ok(self.progress()?.ms)
    }

    /// The longest gap in acknowledged writes that overlaps the time between `from_ms` and `to_ms`.
    pub fn gap(&self, from_ms: u64, to_ms: u64) -> Result<Duration> {
        let gap: Gap = self.ask(&["gap", &from_ms.to_string(), &to_ms.to_string()])?;
        Ok(Duration::from_millis(gap.ms))
    }

    /// Waits until `batches` more batches are acknowledged.
    pub fn wait_progress(&self, batches: usize, max_wait: Duration) -> Result<()> {
        let goal = self.progress()?.acknowledged + batches;
        self.wait_until("writes to continue", goal, max_wait)
    }

    fn wait_until(&self, what: &str, goal: usize, max_wait: Duration) -> Result<()> {
        let begin = Instant::now();
        loop {
            match self.progress() {
                Ok(progress) if progress.acknowledged >= goal => return Ok(()),
                Err(error) if begin.elapsed() > max_wait => {
                    return Err(
                        error.context(format!("waited {max_wait:?} for {what}, then gave up"))
                    );
                }
                // The load answers questions only after it has found a member that serves.
                Ok(_) | Err(_) => {}
            }
            ensure!(
                begin.elapsed() < max_wait,
                "waited {max_wait:?} for {what}, then gave up; log of the load:\n{}",
                self.namespace.kubectl(&["logs", &self.pod, "--tail=20"])?
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Pauses the load while it compares the trees of `members` (`IP:PORT`). Returns the number of
    /// nodes.
    pub fn compare(&self, members: &[String]) -> Result<usize> {
        let nodes: Result<usize, String> = self.ask(&["compare", &members.join(" ")])?;
        nodes.map_err(anyhow::Error::msg)
    }

    /// Stops the load, compares the trees of `members` (`HOST:PORT`) and checks every
    /// acknowledgement. If there is a problem, the log of all writes is saved to a file.
    pub fn finish(self, members: &[String]) -> Result<Verdict> {
        let members: Vec<&str> = members.iter().map(String::as_str).collect();
        let verdict: Verdict = self.ask(&[&["stop"], members.as_slice()].concat())?;
        if let Some(problem) = &verdict.problem {
            let log = self.namespace.exec(&self.pod, &["/load", "ask", "log"])?;
            let path =
                tools::work_dir()?.join(format!("{}-{}.json", self.namespace.name, self.pod));
            std::fs::write(&path, log)?;
            anyhow::bail!("{problem}\nthe log of all writes is in {}", path.display());
        }
        say(format!(
            "{} writes acknowledged, {} with unknown outcome, none lost; {} reconnects, {} sessions expired; {} trees of \
             {} nodes are equal",
            verdict.acknowledged,
            verdict.unknown,
            verdict.reconnects,
            verdict.expired,
            members.len(),
            verdict.nodes
        ));
        self.namespace
            .kubectl(&["delete", "pod", &self.pod, "--grace-period=1"])?;
        Ok(verdict)
    }
}
