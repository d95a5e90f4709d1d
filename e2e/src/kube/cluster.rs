//! The cluster for the tests, and the programs and images that the tests need.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde_json::Value;

use crate::kube::fault::{Faults, script};
use crate::kube::program::{run, show};
use crate::report::say;
use crate::unmet;

/// Interval between two probes. Each probe starts a process.
const POLL: Duration = Duration::from_millis(300);
/// Longer than an API server needs to restart.
const API_PAUSE: Duration = Duration::from_secs(60);

/// The network namespace of the project's cluster, as in `e2e/cluster/lib`.
pub const NETWORK: &str = "zke2e";
/// This machine's address in it.
pub const CONTROL: Ipv4Addr = Ipv4Addr::new(10, 245, 0, 1);

/// Runs `work` in the network of the project's cluster, where it reaches Services, and where pods
/// reach its servers.
pub fn in_network<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    let inside = || {
        let network = File::open(format!("/run/netns/{NETWORK}"))?;
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
        work()
    };
    std::thread::scope(|scope| scope.spawn(inside).join().expect("the work does not panic"))
}

/// An image that the tests need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Image {
    /// The real clients of `e2e/bed`.
    Bed,
    /// A shell with the usual tools.
    Busybox,
    /// Python with kazoo, and `e2e/kazoo` in `/kazoo`.
    Kazoo,
    /// The load generator.
    Load,
    /// Our server.
    Node,
    /// The operator.
    Operator,
    /// The command line, which ships and restores backups.
    Zke,
}

impl Image {
    /// The image's name for `e2e/cluster/images`, its name on this project's own cluster, and the
    /// variable that contains its name on other clusters.
    fn names(self) -> [&'static str; 3] {
        match self {
            Self::Bed => ["bed", "localhost/zk-bed:e2e", "ZK_E2E_IMAGE_BED"],
            Self::Busybox => ["busybox", "localhost/busybox:e2e", "ZK_E2E_IMAGE_BUSYBOX"],
            Self::Kazoo => ["kazoo", "localhost/kazoo:e2e", "ZK_E2E_IMAGE_KAZOO"],
            Self::Load => ["load", "localhost/zk-load:e2e", "ZK_E2E_IMAGE_LOAD"],
            Self::Node => ["node", "localhost/zookeeper-node:e2e", "ZK_E2E_IMAGE_NODE"],
            Self::Operator => [
                "operator",
                "localhost/zookeeper-operator:e2e",
                "ZK_E2E_IMAGE_OPERATOR",
            ],
            Self::Zke => ["zke", "localhost/zookeeper-zke:e2e", "ZK_E2E_IMAGE_ZKE"],
        }
    }
}

/// Something that a test can do with some clusters only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capability {
    /// Put an image onto the nodes without a registry.
    LoadImages,
    /// Run commands on the nodes, which is how faults are injected.
    RunOnNodes,
    /// Connect pods with programs on this machine, in both directions.
    ReachHost,
    /// Change what all users of the cluster share: its DNS, its controllers, the operator.
    ChangeAddOns,
    /// Count on volumes that stay on their node, and grow at once.
    UseLocalVolumes,
}

impl Capability {
    const ALL: [Self; 5] = [
        Self::LoadImages,
        Self::RunOnNodes,
        Self::ReachHost,
        Self::ChangeAddOns,
        Self::UseLocalVolumes,
    ];
}

impl fmt::Display for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LoadImages => "into which images can be loaded",
            Self::RunOnNodes => "on whose nodes commands can be run",
            Self::ReachHost => "that shares a network with this machine",
            Self::ChangeAddOns => "whose add-ons may be changed",
            Self::UseLocalVolumes => "with volumes that stay on their node",
        })
    }
}

/// A cluster that responds.
#[derive(Debug)]
pub struct Cluster {
    kubeconfig: PathBuf,
    capabilities: &'static [Capability],
    /// Images that this process has built and loaded.
    loaded: Mutex<BTreeSet<Image>>,
}

impl Cluster {
    /// Finds the cluster to test on: the one in `KUBECONFIG`, or else this project's own if
    /// `ZK_E2E_KUBERNETES` is set. The latter is started with `NODES` nodes, by default three.
    /// Without either variable, the test is ignored.
    pub fn find() -> Result<&'static Self> {
        static CLUSTER: OnceLock<Cluster> = OnceLock::new();
        static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
        let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cluster) = CLUSTER.get() {
            return Ok(cluster);
        }
        let found = Self::look()?;
        Ok(CLUSTER.get_or_init(|| found))
    }

    fn look() -> Result<Self> {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let own = || -> Result<PathBuf> {
            let path = run(Command::new(script("up")).arg("--kubeconfig"), "")?;
            Ok(PathBuf::from(path.trim()))
        };
        let given = set("KUBECONFIG");
        unmet::unless(
            set("ZK_E2E_KUBERNETES").map_or(given.is_some(), |wanted| wanted != "no"),
            "a cluster: ZK_E2E_KUBERNETES=1 takes the one in KUBECONFIG, or starts one as root",
        )?;
        let kubeconfig = match given {
            Some(path) => PathBuf::from(path),
            None => {
                let nodes = set("NODES").unwrap_or_else(|| "3".into());
                show(Command::new(script("up")).env("NODES", nodes))
                    .context("cannot start the cluster")?;
                own()?
            }
        };
        let cluster = Self {
            // Of any other cluster, only the API is known, and other people may be using it.
            capabilities: match own().is_ok_and(|path| path == kubeconfig) {
                true => &Capability::ALL,
                false => &[],
            },
            kubeconfig,
            loaded: Mutex::default(),
        };
        cluster
            .kubectl(&["version"])
            .with_context(|| format!("{} does not respond", cluster.kubeconfig.display()))?;
        Ok(cluster)
    }

    /// True if the cluster has this capability. A test that cannot do without it calls
    /// `needs::cluster`.
    #[must_use]
    pub fn can(&self, capability: Capability) -> bool {
        self.capabilities.contains(&capability)
    }

    /// The functions that inject faults, for a test that also has steps without them. Others call
    /// `needs::faults`.
    #[must_use]
    pub fn faults(&self) -> Option<Faults> {
        self.allows(Capability::RunOnNodes, "faults")
            .then(Faults::new)
    }

    /// True if a test can take the steps that need this capability. Otherwise says that they are
    /// left out, which fails a long part of `.ci/check`.
    #[must_use]
    pub fn allows(&self, capability: Capability, steps: &str) -> bool {
        if !self.can(capability) {
            say(format!(
                "LEFT OUT: the steps with {steps} need a cluster {capability}"
            ));
        }
        self.can(capability)
    }

    /// The name of an image for use in pods. On the project's own cluster, the first call builds
    /// and loads the image. On other clusters, push the image to a registry that the cluster can
    /// read, and set its variable `ZK_E2E_IMAGE_...`.
    pub fn image(&self, image: Image) -> Result<String> {
        let [name, here, variable] = image.names();
        if let Ok(elsewhere) = std::env::var(variable) {
            return Ok(elsewhere);
        }
        ensure!(
            self.can(Capability::LoadImages),
            "set {variable} to an image that the cluster can pull"
        );
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        if image != Image::Busybox && !loaded.contains(&image) {
            show(Command::new(script("images")).args(["--load", name]))?;
            loaded.insert(image);
        }
        Ok(here.to_owned())
    }

    /// Gives a loaded image another name. The program stays the same, so that a test can change the
    /// image. On clusters other than the project's own, the variable `ZK_E2E_IMAGE_NODE_NEXT`
    /// contains the other name.
    pub fn retag(&self, image: &str, other: &str) -> Result<String> {
        if let Ok(elsewhere) = std::env::var("ZK_E2E_IMAGE_NODE_NEXT") {
            return Ok(elsewhere);
        }
        ensure!(
            self.can(Capability::LoadImages),
            "set ZK_E2E_IMAGE_NODE_NEXT to another image of the node that the cluster can pull"
        );
        for line in run(Command::new(script("node")).arg("list"), "")?.lines() {
            let Some(node) = line
                .strip_suffix(" running")
                .and_then(|name| name.strip_prefix('n'))
            else {
                continue;
            };
            let tag = [
                "exec", node, "ctr", "-n", "k8s.io", "images", "tag", "--force", image, other,
            ];
            run(Command::new(script("node")).args(tag), "")?;
        }
        Ok(other.to_owned())
    }

    /// The id of the user as which a pod's first container runs. Debian's containerd does not
    /// report it to the kubelet, so on the project's own cluster it is read from the process.
    pub fn user_of(&self, pod: &Value) -> Result<u64> {
        let container = &pod["status"]["containerStatuses"][0];
        if !self.can(Capability::RunOnNodes) {
            let user = container["user"]["linux"]["uid"].as_u64();
            return user.with_context(|| format!("the cluster reports no user in {container}"));
        }
        let node = pod["spec"]["nodeName"]
            .as_str()
            .context("the pod has no node")?;
        let id = container["containerID"]
            .as_str()
            .context("the pod has no container")?;
        let id = id.trim_start_matches("containerd://");
        let pid_file =
            format!("/run/containerd/io.containerd.runtime.v2.task/k8s.io/{id}/init.pid");
        let ask = format!("ps -o uid= -p $(cat {pid_file})");
        let exec = ["exec", node.trim_start_matches('n'), "sh", "-c", &ask];
        Ok(run(Command::new(script("node")).args(exec), "")?
            .trim()
            .parse()?)
    }

    /// Runs kubectl and returns its output.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        run(&mut self.command("kubectl", arguments), "")
    }

    /// Creates or changes the objects in a manifest with `kubectl apply`.
    pub fn apply(&self, arguments: &[&str], manifest: &str) -> Result<String> {
        let arguments = [arguments, &["apply", "--server-side", "-f", "-"]].concat();
        run(&mut self.command("kubectl", &arguments), manifest)
            .with_context(|| format!("cannot apply this manifest:\n{manifest}"))
    }

    /// Runs helm and returns its output.
    pub fn helm(&self, arguments: &[&str]) -> Result<String> {
        run(&mut self.command("helm", arguments), "")
    }

    /// A command that finds its program among the cluster's tools first.
    #[must_use]
    pub fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        let tools = tools_dir();
        let path = std::env::var_os("PATH").unwrap_or_default();
        let dirs = std::iter::once(tools).chain(std::env::split_paths(&path));
        let path = std::env::join_paths(dirs).expect("no folder in PATH contains a colon");
        command
            .args(arguments)
            .env("PATH", path)
            .env("KUBECONFIG", &self.kubeconfig);
        command
    }

    /// The result of `kubectl get ... -o json`, or `None` if the object does not exist.
    pub fn get(&self, arguments: &[&str]) -> Result<Option<Value>> {
        let options = ["get", "-o", "json", "--ignore-not-found"];
        let text = self.kubectl(&[&options, arguments].concat())?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        Ok(Some(serde_json::from_str(&text)?))
    }

    /// Calls `probe` until it finds something. The API server may be unreachable for a while; any
    /// other error ends the wait.
    pub fn wait<T>(
        &self,
        what: &str,
        max_wait: Duration,
        mut probe: impl FnMut() -> Result<Option<T>>,
    ) -> Result<T> {
        let start = Instant::now();
        let mut last_answer = start;
        loop {
            match probe() {
                Ok(Some(found)) => return Ok(found),
                Ok(None) => last_answer = Instant::now(),
                Err(error) if unanswered(&error) && last_answer.elapsed() < API_PAUSE => {}
                Err(error) => return Err(error.context(format!("while waiting for {what}"))),
            }
            if start.elapsed() > max_wait {
                bail!("waited {max_wait:?} for {what}, then gave up");
            }
            std::thread::sleep(POLL);
        }
    }
}

/// True if kubectl failed because nobody answered, and not because of the request.
fn unanswered(error: &anyhow::Error) -> bool {
    let text = format!("{error:#}");
    let signs = [
        "connection refused",
        "was refused",
        "connection reset",
        "EOF",
        "timeout",
        "timed out",
        "unable to handle the request",
        "apiserver not ready",
        "etcdserver",
        // The server has just started and does not know its resources yet.
        "the server doesn't have a resource type",
    ];
    signs.iter().any(|sign| text.contains(sign))
}

/// The folder in which `.ci/packages` puts kubectl and helm, in the versions that match the
/// cluster.
fn tools_dir() -> PathBuf {
    cache_dir().join("bin")
}

/// The folder in which the scripts of `e2e/cluster` keep what they fetch and build.
#[must_use]
pub fn cache_dir() -> PathBuf {
    std::env::var_os("ZK_E2E_CACHE").map_or_else(
        || {
            PathBuf::from(std::env::var_os("HOME").unwrap_or_default())
                .join(".cache/zk-e2e-cluster")
        },
        PathBuf::from,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_silence_is_borne() {
        let refused = "kubectl failed: The connection to the server 127.0.0.1:6443 was refused - did you specify the right host or port?";
        assert!(unanswered(&anyhow::anyhow!(refused)));
        assert!(!unanswered(&anyhow::anyhow!(
            "kubectl failed: Error from server (Forbidden): no"
        )));
    }
}
