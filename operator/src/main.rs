//! `zookeeper-operator`: keeps ZooKeeper ensembles as their manifests describe them.

use std::io::{IsTerminal as _, Write as _};
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::builder::TypedValueParser;
use clap::{Args, CommandFactory as _, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use operator::check;
use operator::kubernetes::Settings;
use operator::kubernetes::api::traffic::DEFAULT_RATE;
use operator::kubernetes::context::Crash;
use operator::kubernetes::objects::names::domain_in;
use operator::kubernetes::run;
use operator::local;
use tracing_subscriber::EnvFilter;

/// Keeps ZooKeeper ensembles as their manifests describe them.
#[derive(Parser)]
#[command(name = "zookeeper-operator", version, about = ABOUT, after_help = EXAMPLES)]
struct Call {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a manifest's ensemble as processes on this machine, until Ctrl-C.
    ///
    /// Applies every edit of FILE: members join, leave and restart one by one while clients stay
    /// connected. On a terminal a live table shows the members; elsewhere every change is printed
    /// as a line. The data is kept for the next start.
    #[command(after_help = local::HELP)]
    Local(local::Options),
    /// Manage the ensembles of a Kubernetes cluster.
    ///
    /// Runs in the cluster (as the chart does) or outside with a kubeconfig. If several operators
    /// run, only the holder of the lease is active and the others stand by. On SIGTERM it finishes
    /// the running passes and ends.
    #[command(after_help = RUN_HELP)]
    Run(Box<RunCall>),
    /// Print the CustomResourceDefinition.
    Crd {
        /// Print that of ZooKeeperAccess, too.
        #[arg(long)]
        all: bool,
    },
    /// Print the steps from one manifest to another, without carrying them out.
    Plan {
        /// The target manifest.
        #[arg(short, long = "file", value_name = "NEW")]
        file: PathBuf,
        /// The manifest to start from [default: no ensemble yet].
        #[arg(long, value_name = "OLD")]
        from: Option<PathBuf>,
    },
    /// Print the script that completes this program's commands in a shell.
    #[command(
        after_help = "Example, for ~/.bashrc:\n  source <(zookeeper-operator completions bash)"
    )]
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Test a cluster's operator: create an ensemble of one server, write and read a znode, remove
    /// the ensemble.
    ///
    /// `helm test` runs this. The account needs the rights to get, create and delete ensembles in
    /// the namespace.
    #[command(hide = true)]
    Check {
        /// Namespace of the test ensemble.
        #[arg(
            long,
            value_name = "NS",
            env = "POD_NAMESPACE",
            default_value = "default"
        )]
        namespace: String,
        /// Name of the test ensemble.
        #[arg(long, value_name = "NAME", default_value = "zookeeper-operator-test")]
        name: String,
        /// Domain of the cluster's host names [default: from this pod's /etc/resolv.conf].
        #[arg(long, value_name = "DOMAIN")]
        cluster_domain: Option<String>,
        /// Storage class of its volume [default: the cluster's default].
        #[arg(long, value_name = "CLASS")]
        storage_class: Option<String>,
        /// Size of its volume.
        #[arg(long, value_name = "SIZE", default_value = "256Mi")]
        storage_size: String,
        /// Timeout in seconds.
        #[arg(long, value_name = "S", default_value_t = 180, value_parser = clap::value_parser!(u64).range(1..=3600))]
        timeout_s: u64,
    },
    #[command(flatten)]
    Launch(local::Launch),
}

#[derive(Args)]
struct RunCall {
    /// Watch only this namespace; can be repeated [default: all namespaces].
    #[arg(
        long = "namespace",
        value_name = "NS",
        env = "WATCH_NAMESPACES",
        value_delimiter = ','
    )]
    namespaces: Vec<String>,
    /// Default image of the members.
    #[arg(long, value_name = "IMAGE", env = "NODE_IMAGE")]
    node_image: String,
    /// Image that ships backups and restores them [default: zookeeper-zke, with the registry and
    /// tag of --node-image].
    #[arg(long, value_name = "IMAGE", env = "ZKE_IMAGE")]
    zke_image: Option<String>,
    /// Domain of the cluster's host names [default: from this pod's /etc/resolv.conf, otherwise
    /// cluster.local].
    #[arg(long, value_name = "DOMAIN", env = "CLUSTER_DOMAIN")]
    cluster_domain: Option<String>,
    /// Address for the page, /metrics, /healthz and /readyz.
    #[arg(
        long,
        value_name = "ADDRESS",
        env = "HTTP_ADDRESS",
        default_value = "[::]:8080"
    )]
    http_address: SocketAddr,
    /// Show the page to every caller, not only to a port-forward. It has the status of all
    /// ensembles.
    #[arg(long, env = "PUBLIC_PAGE")]
    public_page: bool,
    /// Name of the lease that the active operator holds.
    #[arg(
        long,
        value_name = "NAME",
        env = "LEASE_NAME",
        default_value = "zookeeper-operator"
    )]
    lease_name: String,
    /// Namespace of the lease [default: the one of the pod or of the kubeconfig].
    #[arg(long, value_name = "NS", env = "POD_NAMESPACE")]
    lease_namespace: Option<String>,
    /// Name of this process as holder of the lease; must be unique [default: host name and process
    /// id].
    #[arg(long, value_name = "NAME", env = "POD_NAME")]
    identity: Option<String>,
    /// Maximum number of ensembles to work on at a time.
    #[arg(long, value_name = "N", env = "CONCURRENCY", default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=1000))]
    concurrency: u16,
    /// Maximum number of API requests a second. Ensembles without a leader, those that lack a
    /// member, and the rest each have this many. At least 50, so that no request waits beyond the
    /// end of the lease.
    #[arg(long, value_name = "N", env = "API_RATE", default_value_t = DEFAULT_RATE, value_parser = clap::value_parser!(u16).range(50..).try_map(NonZeroU16::try_from))]
    api_rate: NonZeroU16,
    /// How many ensembles may be updated to a new release of this operator at a time. The others
    /// wait until all members of these are back. If one never comes back, the others keep the
    /// previous release.
    #[arg(long, value_name = "N", env = "UPDATES_AT_ONCE", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1000))]
    updates_at_once: u16,
    /// Let the cluster choose user and group of the members' pods, as OpenShift requires.
    #[arg(long, env = "CLUSTER_SETS_USERS")]
    cluster_sets_users: bool,
    /// Let ensembles override anything in their pods, including what reaches beyond them: Secrets,
    /// other service accounts, the node.
    #[arg(long, env = "ANY_POD_OVERRIDES")]
    any_pod_overrides: bool,
    /// Keep an ensemble for each ZookeeperCluster, the object by which Solr's operator asks for
    /// ZooKeeper.
    #[arg(long, env = "SERVE_SOLR")]
    solr: bool,
    /// Format of the log, which is written to standard error.
    #[arg(long, env = "LOG_FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
    /// For tests: end the process right before the first step of this kind, for example
    /// RestartMember.
    #[arg(long, value_name = "STEP", env = "CRASH_BEFORE", hide = true)]
    crash_before: Option<String>,
    /// For tests: end the process right after the first step of this kind.
    #[arg(long, value_name = "STEP", env = "CRASH_AFTER", hide = true)]
    crash_after: Option<String>,
    /// For tests: a file that is written when the process ends that way. While it exists, no
    /// process does.
    #[arg(long, value_name = "FILE", env = "CRASH_MARKER", hide = true)]
    crash_marker: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Text for people.
    Text,
}

fn main() -> ExitCode {
    match Call::parse().command {
        Command::Local(options) => local::main(env!("CARGO_BIN_NAME"), options),
        Command::Run(call) => run_kubernetes(*call),
        Command::Crd { all: false } => print(&operator::crd::crd_yaml()),
        Command::Crd { all: true } => print(
            &[
                operator::crd::crd_yaml(),
                operator::crd::sharing::crd_yaml(),
            ]
            .join("---\n"),
        ),
        Command::Plan { file, from } => match operator::plan_between(from.as_deref(), &file) {
            Ok(steps) => print(&steps),
            Err(problems) => wrong(&problems),
        },
        Command::Completions { shell } => print(&completions(shell)),
        Command::Check {
            namespace,
            name,
            cluster_domain,
            storage_class,
            storage_size,
            timeout_s,
        } => run_check(&check::Options {
            namespace,
            name,
            cluster_domain: cluster_domain.unwrap_or_else(own_domain),
            storage_class,
            storage_size,
            timeout: Duration::from_secs(timeout_s),
        }),
        Command::Launch(launch) => launch.exec(),
    }
}

fn run_check(options: &check::Options) -> ExitCode {
    let outcome = tokio::runtime::Runtime::new()
        .map_err(anyhow::Error::from)
        .and_then(|runtime| runtime.block_on(check::check(options)));
    match outcome {
        Ok(words) => print(&words),
        Err(error) => {
            eprintln!("zookeeper-operator: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run_kubernetes(call: RunCall) -> ExitCode {
    log_to_stderr(call.log_format);
    let crash = Crash {
        before: call.crash_before,
        after: call.crash_after,
        marker: call.crash_marker,
    };
    let options = run::Options {
        namespaces: call
            .namespaces
            .into_iter()
            .filter(|it| !it.is_empty())
            .collect(),
        settings: Settings {
            zke_image: call
                .zke_image
                .unwrap_or_else(|| zke_beside(&call.node_image)),
            node_image: call.node_image,
            cluster_domain: call.cluster_domain.unwrap_or_else(own_domain),
            namespace: None,
            operator: None,
            cluster_sets_users: call.cluster_sets_users,
            any_pod_overrides: call.any_pod_overrides,
        },
        http_address: call.http_address,
        public_page: call.public_page,
        lease_name: call.lease_name,
        lease_namespace: call.lease_namespace,
        identity: call.identity.unwrap_or_else(own_name),
        api_rate: call.api_rate,
        concurrency: call.concurrency.into(),
        updates_at_once: call.updates_at_once.into(),
        solr: call.solr,
        crash,
    };
    let outcome = tokio::runtime::Runtime::new().map(|runtime| runtime.block_on(run::run(options)));
    match outcome {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(error)) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
        Err(error) => {
            tracing::error!("cannot start: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The script for a shell. The generator would offer hidden commands too, so it gets only the
/// others.
fn completions(shell: Shell) -> String {
    let name = env!("CARGO_BIN_NAME");
    let all = Call::command();
    let mut visible = clap::Command::new(name)
        .version(env!("CARGO_PKG_VERSION"))
        .subcommands(all.get_subcommands().filter(|it| !it.is_hide_set()));
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut visible, name, &mut script);
    String::from_utf8(script).expect("the script is made of strings")
}

/// Starts logging. RUST_LOG sets the level, for example `RUST_LOG=operator=debug`.
fn log_to_stderr(format: LogFormat) {
    let filter = EnvFilter::try_from_default_env()
        .unwrap_or_else(|_| EnvFilter::new("info,kube_client=error,kube_runtime=error"));
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(std::io::stderr().is_terminal())
        .with_writer(std::io::stderr);
    match format {
        LogFormat::Json => log
            .json()
            .flatten_event(true)
            .with_current_span(true)
            .with_span_list(false)
            .init(),
        LogFormat::Text => log.init(),
    }
}

/// The image of `zke` that was released together with this one.
fn zke_beside(node_image: &str) -> String {
    let named = node_image.split('@').next().unwrap_or_default();
    let (registry, name) = named.split_at(named.rfind('/').map_or(0, |at| at + 1));
    let tag = name
        .split_once(':')
        .map_or(env!("CARGO_PKG_VERSION"), |(_, tag)| tag);
    format!("{registry}zookeeper-zke:{tag}")
}

/// A name that no other running process has.
fn own_name() -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{}-{}", host.trim(), std::process::id())
}

/// The domain of the cluster that this process runs in.
fn own_domain() -> String {
    let resolver = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    domain_in(&resolver).unwrap_or("cluster.local").to_owned()
}

fn wrong(problems: &[String]) -> ExitCode {
    for problem in problems {
        eprintln!("zookeeper-operator: {problem}");
    }
    ExitCode::from(2)
}

fn print(text: &str) -> ExitCode {
    match std::io::stdout().write_all(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

const ABOUT: &str = "\
Keeps ZooKeeper ensembles as their manifests describe them: in a Kubernetes cluster, or as processes on this machine.";

const EXAMPLES: &str = "\
Examples:
  zookeeper-operator local ensemble.yaml                run it on this machine; edit the file to change it
  zookeeper-operator plan -f ensemble.yaml              which steps will it take?
  zookeeper-operator plan --from old.yaml -f new.yaml   which steps does a change take?
  zookeeper-operator crd                                the CustomResourceDefinition for Kubernetes
  zookeeper-operator run --node-image IMAGE             manage the ensembles of a Kubernetes cluster

Exit code: 0 on success, 1 on failure, 2 for a usage error or an invalid manifest.";

const RUN_HELP: &str = "\
Requires the CustomResourceDefinition (zookeeper-operator crd | kubectl apply --server-side -f -) and an account with
the chart's roles. RUST_LOG sets the log level, for example RUST_LOG=operator=debug.

Examples:
  zookeeper-operator run --node-image registry.example/zookeeper-node:1.0
  zookeeper-operator run --namespace team-a --namespace team-b --node-image registry.example/zookeeper-node:1.0

If nothing happens, kubectl describe zookeeperensemble NAME shows the plan, the conditions and the events.";
