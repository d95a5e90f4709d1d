//! Tests on a real Kubernetes cluster: the one in `KUBECONFIG`, or the project's own if
//! `ZK_E2E_KUBERNETES` is set. Without either, the tests are reported as ignored.
//!
//!     ZK_E2E_KUBERNETES=1   cargo test -p e2e --test kubernetes     short tests
//!     ZK_E2E_KUBERNETES=all cargo test -p e2e --test kubernetes     all tests; `ZK_TEST_DEPTH=long` also turns `1` into `all`
//!
//! The operator is installed once, by its chart, and has only the permissions that the chart
//! grants. At the end, each test searches the operator's log for refused requests. Each test has
//! its own namespace, which enforces the restricted Pod Security Standard. `ZK_E2E_KEEP=1` keeps
//! the namespace of a failed test. `ZK_E2E_OPERATOR=there` uses the operator that is already
//! installed.

#[macro_use]
extern crate e2e_attribute;

mod absent_observers;
mod admission;
mod alerts;
mod api_versions;
mod autoscaling;
mod backup;
mod cert_manager;
mod clients;
mod cost;
mod crash;
mod crowd;
mod drain;
mod flux;
mod images;
mod install;
mod latency;
mod load;
mod many;
mod memory;
mod monitor;
mod nodes;
mod observers;
mod operator;
mod pager;
mod plugin;
mod policies;
mod probes;
mod quota_and_labels;
mod reapplied;
mod rebalance;
mod recover;
mod release;
mod resize;
mod rights;
mod rollout;
mod served;
mod sessions;
mod slips;
mod smoke;
mod soak;
mod solr;
mod solr_cloud;
mod spec;
mod standby;
mod storage;
mod take_over;
mod tls;
mod trouble;
mod upgrade;
mod zones;

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::Result;
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::report::say;
use e2e::tools;

fn main() -> std::process::ExitCode {
    e2e::harness::main()
}

/// Time limit until an ensemble matches its spec and is at rest. Allows for a busy machine.
const AT_REST: Duration = Duration::from_secs(240);

/// Waits for the previous test. Tests run one at a time, because each of them breaks something.
fn alone(name: &str) -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    e2e::harness::line_up(&LOCK, name)
}

/// The environment of a test: the operator, and a namespace for this test only.
struct Stage {
    operator: Operator,
    /// `None` once the test has passed.
    namespace: Option<Namespace<'static>>,
    _alone: MutexGuard<'static, ()>,
}

impl Stage {
    /// Waits for the previous test, then prepares the operator and a namespace.
    fn set(title: &str, namespace: &str) -> Result<Self> {
        let alone = alone(title);
        let operator = Operator::find()?;
        if !operator.is_given() {
            operator.restore()?;
        }
        let namespace = Namespace::create(operator.cluster, namespace)?;
        Ok(Self {
            operator,
            namespace: Some(namespace),
            _alone: alone,
        })
    }

    fn namespace(&self) -> &Namespace<'static> {
        self.namespace
            .as_ref()
            .expect("the namespace exists until the test has passed")
    }

    /// Creates the ensemble `demo` with default settings, and waits until it is at rest.
    fn ensemble(&self, voters: u32, observers: u32) -> Result<Ensemble<'_>> {
        self.ensemble_as(&Wanted::new(voters, observers))
    }

    /// Creates the ensemble `demo` as described by `wanted`, and waits until it is at rest.
    fn ensemble_as(&self, wanted: &Wanted) -> Result<Ensemble<'_>> {
        let ensemble = Ensemble::create(self.namespace(), "demo", wanted)?;
        ensemble.wait_at_rest(AT_REST)?;
        Ok(ensemble)
    }

    /// Ends a successful test: checks that the operator lacked no permission, and deletes
    /// everything.
    fn passed(mut self) -> Result<()> {
        self.operator.check_rights()?;
        let namespace = self.namespace();
        namespace.kubectl(&["delete", KIND, "--all", "--timeout=60s"])?;
        self.namespace.take().expect("a test passes once").passed()
    }

    /// Saves the operator's log to a file, because it may explain why the test failed.
    fn write_log(&self) -> Result<()> {
        // Only the events tell of pods that are gone, or have not started.
        let mut text = self.operator.kubectl(&["get", "events"])?;
        for pod in self.operator.pod_names()? {
            let log = self.operator.kubectl(&["logs", &pod, "--tail=2000"]);
            let log = log.unwrap_or_else(|error| format!("{error:#}"));
            text.push_str(&format!("\n=== {pod}\n{log}"));
        }
        let path = tools::work_dir()?.join(format!("{}-operator.txt", self.namespace().name));
        std::fs::write(&path, text)?;
        say(format!("--- the operator's log is in {}", path.display()));
        Ok(())
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        if self.namespace.is_none() {
            return;
        }
        if let Err(error) = self.write_log() {
            say(format!("--- the operator's log cannot be saved: {error:#}"));
        }
    }
}
