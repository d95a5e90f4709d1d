//! The ensemble as processes on this machine.
//!
//! `DIR` holds everything: `ensemble.yaml` (the first membership), `super-password`, `status.yaml`
//! (the object with its status), `tls` (the certificates) and a folder `member-N` for each member
//! (its record, its `zoo.cfg`, its data, its log). After a restart the operator reads its state
//! from there. The processes never outlive the operator.

mod backend;
mod certificates;
mod console;
mod files;
mod folders;
mod launch;
mod manifest;
mod member;
mod ports;
mod process;
mod server;
mod sites;
mod tasks;
mod web;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use operator_model::plan::Plan;
use operator_model::resolve::resume;
use operator_model::status::{LastPass, Now, blocked};
use operator_model::wanted::valid_spec::ValidSpec;
use operator_reconcile::backend::{Backend, BackendError, Class};
use operator_reconcile::monitor::Monitor;
use operator_reconcile::monitor::board::{Figures, Name};
use operator_reconcile::reconcile::{Outcome, pass};
use operator_reconcile::signals::Signals;

use crate::backend::LocalBackend;
use crate::console::Console;
use crate::manifest::{Edit, Manifest};

pub use launch::Launch;

/// The options of `zookeeper-operator local`.
#[derive(Clone, Debug, clap::Args)]
pub struct Options {
    /// The manifest: one ZooKeeperEnsemble as YAML.
    pub file: PathBuf,
    /// Folder for the members [default: NAME.zke in the current folder].
    #[arg(long)]
    pub dir: Option<PathBuf>,
    /// Client port of member N is P+N [default: free ports, which stay the same from run to run].
    #[arg(long, value_name = "P", value_parser = clap::value_parser!(u16).range(1..=BASE_PORT_MAX))]
    pub base_port: Option<u16>,
    /// The server's program [default: zookeeper-node beside this program, or else on PATH].
    #[arg(long, value_name = "PATH")]
    pub node_binary: Option<PathBuf>,
    /// Address for the page and /metrics [default: a free port of 127.0.0.1, which stays the same
    /// from run to run].
    #[arg(long, value_name = "ADDRESS")]
    pub http: Option<SocketAddr>,
}

/// Why `zookeeper-operator local` could not start.
#[derive(Debug, thiserror::Error)]
enum StartError {
    /// The command line or the manifest is wrong. Each line is one problem.
    #[error("{}", .0.join("\n"))]
    Usage(Vec<String>),
    /// The system has refused something.
    #[error(transparent)]
    Backend(#[from] BackendError),
}

/// The whole command: runs the ensemble, and reports a failure under the name of the `program`.
pub fn main(program: &str, options: Options) -> ExitCode {
    // One thread: the system ties a member's life to the thread that started it.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let outcome = match runtime {
        Ok(runtime) => runtime.block_on(run(options)),
        Err(error) => Err(BackendError::io("cannot start")(error).into()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(StartError::Usage(problems)) => {
            for problem in problems {
                eprintln!("{program}: {problem}");
            }
            ExitCode::from(2)
        }
        Err(StartError::Backend(error)) => {
            eprintln!("{program}: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs until a signal says to stop, and then stops every member.
async fn run(options: Options) -> Result<(), StartError> {
    let mut manifest =
        Manifest::open(&options.file, options.dir.as_deref()).map_err(StartError::Usage)?;
    let node = node_binary(options.node_binary.as_deref())?;
    let dir = folders::folder(options.dir.as_deref(), manifest.name());
    let mut backend = LocalBackend::open(&dir, manifest.name(), options.base_port, node)?;
    manifest.continue_from(backend.previous());
    let mut passes = Passes {
        monitor: Monitor::default(),
        name: Name::new(NAMESPACE, manifest.name()),
        last_pass: LastPass::since(Now::now()),
        trouble: None,
    };
    passes.monitor.metrics.set_lease_held(true);
    let address = web::serve(options.http, backend.ports(), &passes.monitor).await?;
    let page = format!("http://{address}/");
    let mut console = Console::new(manifest.name(), &page);
    console.line(&format!(
        "{} in {}; Ctrl-C stops it and keeps the data",
        manifest.name(),
        dir.display()
    ));
    console.line(&format!("page at {page}, metrics at {page}metrics"));
    for note in backend.notes() {
        console.line(&note);
    }
    let mut signals = Signals::new().map_err(BackendError::io("listening for signals"))?;
    loop {
        follow(&mut manifest, &mut backend, &mut console);
        let one_pass = one_pass(&mut passes, &manifest, &mut backend, &mut console);
        let pause = tokio::select! {
            pause = one_pass => pause,
            () = signals.recv() => break,
        };
        tokio::select! {
            () = wait(pause, &manifest, &mut backend) => {}
            () = signals.recv() => break,
        }
    }
    console.close();
    console.line("stopping all members");
    let stop = backend.stop_all();
    tokio::select! {
        killed = stop => match killed.as_slice() {
            [] => console.line("stopped"),
            killed => console.line(&format!("stopped; {} had to be killed", operator_model::plan::members(killed))),
        },
        () = signals.recv() => console.line("stopped again: killing the members"),
    }
    Ok(())
}

/// Waits for the next pass. An edit or a dead member ends a long pause early.
async fn wait(pause: Duration, manifest: &Manifest, backend: &mut LocalBackend) {
    // Signals are only noticed while this task rests, and passes may follow without a pause.
    tokio::task::yield_now().await;
    let end = Instant::now() + pause;
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        tokio::time::sleep(left.min(PAUSE_AT_REST)).await;
        if manifest.has_changed() || backend.has_news() {
            return;
        }
    }
}

/// Applies an edit of the manifest, or reports what is wrong with it.
fn follow(manifest: &mut Manifest, backend: &mut LocalBackend, console: &mut Console) {
    let Some(edit) = manifest.poll(backend.previous()) else {
        return;
    };
    backend.problems = None;
    match edit {
        Edit::Same => {}
        Edit::Accepted => console.line("the manifest has changed"),
        Edit::Refused(problems) => {
            console
                .line("the manifest has changed but is invalid; the previous one stays in force:");
            for problem in &problems {
                console.line(&format!("  {problem}"));
            }
            backend.problems = Some(problems.join("; "));
        }
    }
}

/// The state that passes share.
struct Passes {
    monitor: Monitor,
    name: Name,
    last_pass: LastPass,
    /// The error of the last pass.
    trouble: Option<String>,
}

/// Runs one pass and returns how long to pause after it.
async fn one_pass(
    passes: &mut Passes,
    manifest: &Manifest,
    backend: &mut LocalBackend,
    console: &mut Console,
) -> Duration {
    let Passes {
        monitor: Monitor { metrics, board },
        name,
        last_pass,
        trouble,
    } = passes;
    let (mut spec, status) = (manifest.spec().clone(), backend.previous());
    if let Err(error) = backend.sites.complete(&mut spec, status, manifest.file()) {
        spec.set_home(Err(error.to_string()));
    }
    let spec = &resume(spec, Some(status), &[], Default::default());
    backend.set_ensemble(manifest.ensemble());
    let previous = backend.previous().clone();
    let (begun, now) = (Instant::now(), Now::now());
    let say = &mut |plan: &Plan| console.plan(plan);
    let error = trouble.as_deref();
    let outcome = pass(spec, backend, &previous, error, last_pass, now, say).await;
    metrics.pass_took(begun.elapsed());
    for note in backend.notes() {
        console.line(&note);
    }
    let Outcome {
        observed,
        plan,
        status,
        done,
    } = match outcome {
        Ok(outcome) => outcome,
        Err(error) => {
            metrics.pass_failed(error.class().name());
            publish_refusal(backend, spec, &error, console).await;
            board.show_stored(name, Some(spec), backend.previous(), Some(&error));
            tell(console, trouble, format!("cannot continue: {error}"));
            return PAUSE_ERROR;
        }
    };
    console.show(spec, &status);
    board.show(name, spec, backend.previous(), Figures::of(&observed), now);
    if let (Some(step), Some(done)) = (&plan.next, &done) {
        board.step(name, step, plan.cause.as_ref(), done, now);
    }
    // A pass asks every member, and all share this machine. So the questions of a second stay about
    // as many as for ten members.
    let slower = (observed.members.len() as u32).div_ceil(10).clamp(1, 15);
    match (done, plan.waiting) {
        (Some(Err(error)), _) => {
            metrics.pass_failed(error.class().name());
            tell(console, trouble, format!("that failed; retrying: {error}"));
            PAUSE_ERROR
        }
        (Some(Ok(())), _) => {
            *trouble = None;
            Duration::ZERO
        }
        (None, Some(_)) => PAUSE_WAITING * slower.div_ceil(2),
        (None, None) => PAUSE_AT_REST * slower,
    }
}

/// Puts the reason why no pass can go on into the status, where `zke` looks for it.
async fn publish_refusal(
    backend: &mut LocalBackend,
    spec: &ValidSpec,
    error: &BackendError,
    console: &mut Console,
) {
    if error.class() == Class::Refused {
        let words = error.to_string();
        let status = blocked(
            backend.previous(),
            spec.generation,
            "Refused",
            &words,
            Now::now(),
        );
        if let Err(error) = backend.publish(&status).await {
            console.line(&error.to_string());
        }
    }
}

/// Reports a problem, unless it is the same as last time.
fn tell(console: &mut Console, trouble: &mut Option<String>, words: String) {
    if trouble.as_ref() != Some(&words) {
        console.line(&words);
    }
    *trouble = Some(words);
}

/// Finds the server's program.
fn node_binary(given: Option<&Path>) -> Result<PathBuf, StartError> {
    // Also for a given server: a suspended ensemble would ask for our own path too late.
    let places =
        server::Places::of_this_process().map_err(BackendError::io("the path of this program"))?;
    let found = given.map_or_else(|| places.search(), server::named);
    found.map_err(|problem| StartError::Usage(vec![problem]))
}

/// The end of the help text.
pub const HELP: &str = "\
DIR holds status.yaml (the object with its status: members, leader, conditions, plan) and a folder member-N for each
member with its zoo.cfg, its data, and its log in node.log. With spec.tls, clients find their certificates in tls/client.

A manifest to start with:
  apiVersion: zookeeper.ensemble.dev/v1beta1
  kind: ZooKeeperEnsemble
  metadata: {name: demo}
  spec:
    voters: {replicas: 3}
    observers: {replicas: 2}

Connect any ZooKeeper client to the connect string that is printed. Ctrl-C stops all members.";

/// The label `namespace` of the metrics.
const NAMESPACE: &str = "local";
const PAUSE_WAITING: Duration = Duration::from_millis(100);
const PAUSE_AT_REST: Duration = Duration::from_millis(300);
const PAUSE_ERROR: Duration = Duration::from_secs(1);
/// Leaves a port for every possible server id.
const BASE_PORT_MAX: i64 = 65_000;
