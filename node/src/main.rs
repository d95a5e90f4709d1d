//! `zookeeper-node`: one ZooKeeper server.

use std::io::Write as _;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};
use clap_complete::Shell;
use node::config::ConfigError;
use node::probe::{self, Question};
use node::serve::Call;
use node::storage::StorageError;
use node::{container, logging, threads};
use node_core::peer::history_state::HistoryState;
use tikv_jemallocator::Jemalloc;

/// A server allocates many small objects that live briefly. In the benchmark of `create`, the
/// system's allocator took clearly more CPU time. A thread of its own gives free memory back to the
/// system, which can take longer than a batch of the driver may. Its settings are in `jemalloc.c`.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// One server of a ZooKeeper ensemble: speaks Apache ZooKeeper's protocols, reads its configuration
/// and its data.
#[derive(Parser)]
#[command(name = "zookeeper-node", version, about = ABOUT, after_help = EXAMPLE)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run one server, until SIGTERM or Ctrl-C.
    ///
    /// ZOO_CFG is a configuration file as Apache ZooKeeper reads it. A server of an ensemble needs
    /// one line `server.N=host:2888:3888[:observer]` for each server, and its own number N in the
    /// file `myid` in its dataDir. Without server lines it runs standalone. A server that is told
    /// to stop serves on for shutdownDelayMs, lets its clients go, and hands over if it leads. A
    /// second signal skips the delay.
    #[command(after_help = SERVE_HELP)]
    Serve {
        /// The configuration file.
        #[arg(value_name = "ZOO_CFG")]
        zoo_cfg: PathBuf,
        /// Keep a copy of ZOO_CFG in DIR/conf and write membership changes there, so that ZOO_CFG
        /// may be read-only.
        #[arg(long, value_name = "DIR")]
        home: Option<PathBuf>,
        /// This server's number. Written to myid if that is missing; the dataDir of another server
        /// is refused.
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i64).range(0..))]
        id: Option<i64>,
    },
    /// Tell what a start would do with a stopped server's data. Changes nothing.
    #[command(after_help = CHECK_HELP)]
    Check {
        /// The server's dataDir, or version-2 in it, or its zoo.cfg. Only zoo.cfg tells the
        /// settings and the other voters.
        #[arg(value_name = "DIR|ZOO_CFG")]
        path: PathBuf,
        /// The server's dataLogDir, if the log has a directory of its own.
        #[arg(long, value_name = "DIR")]
        log_dir: Option<PathBuf>,
    },
    /// Ask a server whether it serves clients: exit code 0 if it leads, follows, observes or runs
    /// standalone.
    ///
    /// Sends the word srvr, which every server answers regardless of its whitelist. A server that
    /// is shutting down is not ready.
    #[command(after_help = PROBE_HELP)]
    Ready {
        /// Its client port.
        #[arg(value_name = "ADDRESS", default_value = CLIENT_PORT, value_parser = address)]
        address: String,
    },
    /// Ask a server whether it answers at all: exit code 0 even while it has no leader.
    ///
    /// Sends the word ruok. A refusal because the whitelist forbids the word counts as an answer.
    #[command(after_help = PROBE_HELP)]
    Alive {
        /// Its client port.
        #[arg(value_name = "ADDRESS", default_value = CLIENT_PORT, value_parser = address)]
        address: String,
    },
    /// Do the work of the scripts in the images that replace the official one, Bitnami's and
    /// Confluent's.
    #[command(subcommand, after_help = IMAGE_HELP)]
    Image(Script),
    /// Print the script that completes this program's commands in a shell.
    #[command(after_help = "Example, for ~/.bashrc:\n  source <(zookeeper-node completions bash)")]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

#[derive(Subcommand)]
enum Script {
    /// Write zoo.cfg and myid from the variables, unless they exist, and the JAAS file.
    Prepare,
    /// Print the mode of this container's server: exit code 0 if it serves clients.
    Status {
        /// Its configuration file.
        zoo_cfg: PathBuf,
    },
    /// Ask this container's server whether it answers at all.
    Alive {
        /// Its configuration file.
        zoo_cfg: PathBuf,
    },
    /// Run a command of Apache's zkCli.sh, or those on standard input.
    Cli {
        /// The arguments of zkCli.sh, after `--`.
        #[arg(last = true)]
        arguments: Vec<String>,
    },
}

fn main() -> ExitCode {
    match Arguments::parse().command {
        Command::Serve { zoo_cfg, home, id } => serve(Call { zoo_cfg, home, id }),
        Command::Check { path, log_dir } => check(&path, log_dir.as_deref()),
        Command::Ready { address } => probe(Question::Ready, &address),
        Command::Alive { address } => probe(Question::Alive, &address),
        Command::Image(script) => image(script),
        Command::Completions { shell } => completions(shell),
    }
}

fn serve(call: Call) -> ExitCode {
    let _flush = FlushAtEnd;
    match threads::run(threads::processors(), |workers| async {
        logging::start(&call.zoo_cfg)?;
        container::close_root(&call.zoo_cfg)?;
        node::serve::serve(call, workers).await
    }) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&start_again(error)),
    }
}

/// Flushes the log when it is dropped, so also after a panic.
struct FlushAtEnd;

impl Drop for FlushAtEnd {
    fn drop(&mut self) {
        logging::flush();
    }
}

fn check(path: &Path, log_dir: Option<&Path>) -> ExitCode {
    // If the reader has closed the pipe, it wants only the exit code.
    let say = |line: &str| drop(writeln!(std::io::stdout(), "{line}"));
    match node::check::check(path, log_dir, say) {
        Ok(HistoryState::Whole | HistoryState::Copied) => ExitCode::SUCCESS,
        Ok(HistoryState::Empty | HistoryState::Lost) => ExitCode::from(4),
        Err(error) => fail(&error),
    }
}

fn image(script: Script) -> ExitCode {
    // If the reader has closed the pipe, it wants only the exit code.
    let say = |line: String| drop(writeln!(std::io::stdout(), "{line}"));
    let done = match script {
        Script::Prepare => container::prepare(),
        Script::Status { zoo_cfg } => {
            container::ask(Question::Ready, &zoo_cfg).map(|mode| say(format!("Mode: {mode}")))
        }
        Script::Alive { zoo_cfg } => container::ask(Question::Alive, &zoo_cfg).map(say),
        Script::Cli { arguments } => {
            return container::zk_cli(&arguments).map_or_else(|error| fail(&error), ExitCode::from);
        }
    };
    done.map_or_else(|error| fail(&error), |()| ExitCode::SUCCESS)
}

fn fail(error: &anyhow::Error) -> ExitCode {
    for line in in_words(error).lines() {
        logging::say(&format!("zookeeper-node: {line}"));
    }
    ExitCode::from(code(error))
}

/// Replaces this process by one with the environment that it lacks, if that is the error. Otherwise
/// returns the error.
fn start_again(error: anyhow::Error) -> anyhow::Error {
    let Some(ConfigError::Environment(needed)) = error.downcast_ref() else {
        return error;
    };
    logging::flush();
    let failure = match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program)
            .args(std::env::args_os().skip(1))
            .envs(needed.clone())
            .exec(),
        Err(failure) => failure,
    };
    error.context(format!("cannot start again ({failure})"))
}

/// Exit code: 2 if the configuration must change, 3 if the storage is damaged, 1 if another start
/// may help.
fn code(error: &anyhow::Error) -> u8 {
    let storage = |error: &StorageError| if error.is_damage() { 3 } else { 1 };
    for cause in error.chain() {
        if let Some(error) = cause.downcast_ref::<StorageError>() {
            return storage(error);
        }
        match cause.downcast_ref::<ConfigError>() {
            Some(ConfigError::Storage(error)) => return storage(error),
            Some(
                ConfigError::Io { .. } | ConfigError::Problems(_) | ConfigError::Environment(_),
            ) => return 2,
            None => {}
        }
    }
    1
}

fn probe(question: Question, address: &str) -> ExitCode {
    match probe::ask(question, address, probe::TIMEOUT) {
        Ok(answer) => {
            // If the reader has closed the pipe, it does not want the answer.
            let _ = writeln!(std::io::stdout(), "{answer}");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("zookeeper-node: {why}");
            ExitCode::FAILURE
        }
    }
}

fn completions(shell: Shell) -> ExitCode {
    // The generator would panic on a closed pipe.
    let mut script = Vec::new();
    let name = env!("CARGO_BIN_NAME");
    clap_complete::generate(shell, &mut Arguments::command(), name, &mut script);
    match std::io::stdout().write_all(&script) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// Checks that the text is `HOST:PORT`. The host is looked up only when it is used.
fn address(text: &str) -> Result<String, String> {
    let port = text
        .rsplit_once(':')
        .filter(|(host, _)| !host.is_empty())
        .and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        Some(1..) => Ok(text.to_owned()),
        _ => Err("it must be HOST:PORT".to_owned()),
    }
}

/// Joins an error and its causes into one line. Some errors already contain their cause; it is not
/// repeated.
fn in_words(error: &anyhow::Error) -> String {
    let mut words = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if words.is_empty() {
            words = cause;
        } else if !words.ends_with(&cause) {
            words = format!("{words}: {cause}");
        }
    }
    words
}

/// Client port of a server in a container.
const CLIENT_PORT: &str = "127.0.0.1:2181";

const ABOUT: &str = "\
One server of a ZooKeeper ensemble. Speaks Apache ZooKeeper's protocols and reads its configuration and data files.";

const EXAMPLE: &str = "\
Example:
  zookeeper-node serve /etc/zookeeper/zoo.cfg
  zookeeper-node ready zk1:2181

A whole ensemble on this machine, from one manifest: zookeeper-operator local --help";

const SERVE_HELP: &str = "\
The smallest file, for a server that runs alone:
  dataDir=/var/lib/zookeeper
  clientPort=2181

For a server of an ensemble, add these lines (with one line for each server, the same in every file):
  tickTime=2000
  initLimit=10
  syncLimit=5
  server.1=zk1:2888:3888
  server.2=zk2:2888:3888
  server.3=zk3:2888:3888
  server.4=zk4:2888:3888:observer
and, in an observer's own file: peerType=observer

In a container, where ZOO_CFG is mounted and DIR is the server's volume:
  zookeeper-node serve /etc/zookeeper/zoo.cfg --home /data --id 1
The server then reads and rewrites DIR/conf/zoo.cfg, and rebuilds that file at every start. Settings come from ZOO_CFG.
The membership (server.N, group.N, weight.N, dynamicConfigFile) stays as it is in DIR/conf/zoo.cfg if that lists this
server and ZOO_CFG does not say peerType=observer; otherwise it comes from ZOO_CFG, too. A server that a reconfiguration
has removed goes on as an observer of the remaining ones.
The quorum ports listen on every address unless ZOO_CFG sets quorumListenOnAllIPs.

The log goes to standard error. The key logLevel in ZOO_CFG sets its level (error, warn, info, debug, trace), also while
the server runs. Without that key, the environment variable RUST_LOG does; the default is info.
Exit code: 0 after a signal; 1 if something failed; 2 if the command line or the configuration is wrong; 3 if the storage
is damaged: the log, a snapshot, an epoch or the membership cannot be read back, so another start will not help.";

const CHECK_HELP: &str = "\
Example:
  zookeeper-node check /etc/zookeeper/zoo.cfg
  zookeeper-node check /var/lib/zookeeper --log-dir /mnt/txlog

Needs the time and the memory of a start. The files of a running server change meanwhile, and may look damaged.
Exit code: 0 if the server would start; 1 if the check failed; 2 if the command line or the configuration is wrong;
3 if the server would refuse its data; 4 if it would start without data and without a vote.";

const IMAGE_HELP: &str = "\
These images set ZOOKEEPER_NODE_CONTRACT to official, bitnami or confluent. With it, serve and check read their
variables, too, such as JVMFLAGS.";

const PROBE_HELP: &str = "\
Waits for at most 3 seconds. Prints the mode, or one line on standard error that says what is wrong.
Exit code: 0 for yes, 1 for no, 2 if the command line is wrong.";
