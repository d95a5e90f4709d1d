//! The cluster, for one test at a time: a namespace, and a terminal whose `kubectl` works in it.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::Result;
use e2e::harness::line_up;
use e2e::kube::cluster::Cluster;
use e2e::kube::ensemble::{Ensemble, Seen};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::report::say;

use crate::terminal::{Network, Terminal};

/// The time limit of a change to an ensemble. Allows for a busy machine.
pub(crate) const CHANGE: Duration = Duration::from_secs(300);

/// The part of the cluster that a test uses.
pub(crate) struct Stage {
    pub(crate) operator: Operator,
    pub(crate) namespace: Namespace<'static>,
    _alone: MutexGuard<'static, ()>,
}

impl Stage {
    /// Waits for the previous test. The operator may not be installed yet.
    pub(crate) fn set(name: &str) -> Result<(Self, Terminal)> {
        Self::set_in(name, Network::Machine)
    }

    /// The same with the terminal in this network.
    pub(crate) fn set_in(name: &str, network: Network) -> Result<(Self, Terminal)> {
        static LOCK: Mutex<()> = Mutex::new(());
        let _alone = line_up(&LOCK, &format!("the guide {name} on the cluster"));
        let cluster = Cluster::find()?;
        let namespace = Namespace::create(cluster, &format!("guide-{name}"))?;
        let mut bash = cluster.command("bash", &[]);
        bash.env("OWN_NAMESPACE", &namespace.name);
        let mut terminal = Terminal::with_programs_in(bash, network)?;
        terminal.max_wait = CHANGE;
        terminal.show_as(&namespace.name, "default");
        terminal.shell("shopt -s expand_aliases; alias kubectl='kubectl -n $OWN_NAMESPACE'")?;
        terminal.shell(r#"ln -s "$REPOSITORY/charts" ."#)?;
        // Only this machine's end of a forwarded port moves.
        let port = terminal.address(8080).port();
        terminal.replace(&format!("{port}:{port}"), &format!("{port}:8080"));
        let operator = Operator { cluster };
        Ok((
            Self {
                operator,
                namespace,
                _alone,
            },
            terminal,
        ))
    }

    /// The same with the operator installed and the ensemble `demo` at rest.
    pub(crate) fn with_demo(name: &str) -> Result<(Self, Terminal)> {
        let (stage, mut terminal) = Self::set(name)?;
        Operator::find()?;
        crate::kubernetes::create(&mut terminal)?;
        stage.at_rest()?;
        Ok((stage, terminal))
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

    /// Ends a successful test.
    pub(crate) fn passed(self, terminal: Terminal) -> Result<()> {
        self.operator.check_rights()?;
        self.namespace
            .kubectl(&["delete", "zke", "--all", "--timeout=60s"])?;
        self.namespace.passed()?;
        terminal.passed()
    }
}

/// True in a long run. Otherwise, says that the test runs without its slow steps.
pub(crate) fn is_long(what: &str) -> bool {
    if !depth::is_long() {
        say(format!(
            "LEFT OUT: the slow part of the guide {what}. Set ZK_TEST_DEPTH=long to run it"
        ));
    }
    depth::is_long()
}
