//! The cluster, for one test at a time: a namespace, and a terminal whose `kubectl` works in it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use e2e::kube::cluster::Cluster;
use e2e::kube::ensemble::{Ensemble, Seen};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::report::say;

use crate::terminal::Terminal;

/// The time limit of a change to an ensemble. Allows for a busy machine.
pub(crate) const CHANGE: Duration = Duration::from_secs(300);

/// The part of the cluster that a test uses.
pub(crate) struct Stage {
    pub(crate) operator: Operator,
    pub(crate) namespace: Namespace<'static>,
    _alone: MutexGuard<'static, ()>,
}

impl Stage {
    /// Waits for the previous test. Returns `None` if there is no cluster. The operator may not be installed yet.
    pub(crate) fn set(name: &str) -> Result<Option<(Self, Terminal)>> {
        static LOCK: Mutex<()> = Mutex::new(());
        let _alone = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(cluster) = Cluster::find()? else {
            return Ok(None);
        };
        say(format!("=== the guide {name} on the cluster"));
        let namespace = Namespace::create(cluster, &format!("guide-{name}"))?;
        let mut bash = cluster.command("bash", &[]);
        bash.env("OWN_NAMESPACE", &namespace.name);
        let mut terminal = Terminal::with_programs_in(bash)?;
        terminal.max_wait = CHANGE;
        terminal.shell("shopt -s expand_aliases; alias kubectl='kubectl -n $OWN_NAMESPACE'")?;
        terminal.shell(r#"ln -s "$REPOSITORY/charts" ."#)?;
        // Only this machine's end of a forwarded port moves.
        let port = terminal.address(8080).port();
        terminal.replace(&format!("{port}:{port}"), &format!("{port}:8080"));
        let operator = Operator { cluster };
        Ok(Some((
            Self {
                operator,
                namespace,
                _alone,
            },
            terminal,
        )))
    }

    /// The same for a long run only, with the operator installed and the ensemble `demo` at rest.
    pub(crate) fn set_long(name: &str) -> Result<Option<(Self, Terminal)>> {
        if !is_long(name) {
            return Ok(None);
        }
        let Some((stage, mut terminal)) = Self::set(name)? else {
            return Ok(None);
        };
        Operator::find()?;
        crate::kubernetes::create(&mut terminal)?;
        stage.at_rest()?;
        Ok(Some((stage, terminal)))
    }

    /// The ensemble of the guides.
    pub(crate) fn demo(&self) -> Ensemble<'_> {
        Ensemble {
            namespace: &self.namespace,
            name: "demo".to_owned(),
        }
    }

    /// Waits until the ensemble matches its spec.
    pub(crate) fn at_rest(&self) -> Result<Seen> {
        self.demo().wait_at_rest(CHANGE)
    }

    /// True unless the operator may be somebody else's, whose release no test may change.
    pub(crate) fn may_use_helm(&self) -> bool {
        let is_ours = self.operator.cluster.is_own() && !self.operator.is_given();
        if !is_ours {
            say(
                "SKIPPED: commands with helm run only on the cluster of e2e/cluster, without ZK_E2E_OPERATOR",
            );
        }
        is_ours
    }

    /// Ends a successful test.
    pub(crate) fn passed(self, terminal: Terminal) -> Result<()> {
        self.operator.check_rights()?;
        self.namespace
            .kubectl(&["delete", "zke", "--all", "--timeout=60s"])?;
        self.namespace.passed()?;
        terminal.passed()
    }
}

/// True in a long run. Otherwise, says what is left out.
pub(crate) fn is_long(what: &str) -> bool {
    if !depth::is_long() {
        say(format!(
            "SKIPPED: the slow part of the guide {what}. Set ZK_TEST_DEPTH=long to run it"
        ));
    }
    depth::is_long()
}
