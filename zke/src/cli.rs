//! Parses the arguments, and runs the command.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use tokio::runtime::Runtime;

use crate::context::{Context, Place};
use crate::output::{self, Output};
use crate::servers::Login;
use crate::time::When;
use crate::{backups, data, drill, ensemble, exit, shell, top, zk_cli};

/// Read, change, back up and restore ZooKeeper's data, and look after its ensembles
#[derive(Parser)]
#[command(name = "zke", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    when: When,
    #[command(flatten)]
    login: Login,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Data(data::Command),
    /// Run commands in one session, with cd, history and completion; or read them from a pipe
    Shell {
        /// The ensemble, as for --ensemble
        name: Option<String>,
    },
    /// Show the busiest clients, paths and operations, and who holds the most watches and ephemeral
    /// nodes. Needs --super
    Top(top::Top),
    /// List sessions with their clients, and tell why one has ended. Needs --super
    Sessions(crate::sessions::Sessions),
    #[command(flatten)]
    Backups(backups::Command),
    #[command(flatten)]
    Ensembles(ensemble::Command),
    /// Restore the backup into a throw-away ensemble, compare that with the source, and remove it
    Drill(drill::Command),
    /// Print a script that completes commands and flags
    Completions {
        /// The shell that will read it
        shell: clap_complete::Shell,
    },
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    let mut arguments = std::env::args_os();
    let (program, words) = (
        arguments.next().unwrap_or_default(),
        Vec::from_iter(arguments),
    );
    if Path::new(&program).ends_with("kubectl_complete-zke") {
        let words = words.iter().map(|it| it.to_string_lossy().into_owned());
        return exit_code(ensemble::complete(Cli::command(), &Vec::from_iter(words)));
    }
    let name = if Path::new(&program).ends_with("kubectl-zke") {
        "kubectl zke"
    } else {
        "zke"
    };
    let examples = EXAMPLES.replace("  zke", &format!("  {name}"));
    let command = Cli::command()
        .bin_name(name)
        .no_binary_name(true)
        .after_help(format!("{examples}\n\n{}", exit::HELP));
    let result = ensemble::tidy_no_proxy(&program, &words)
        .and_then(|()| zk_cli::parse(command, &words))
        .and_then(|matches| matches.map_or(Ok(()), |it| start(Cli::from_arg_matches(&it)?)));
    let has_failed = result.is_err();
    let code = exit_code(result);
    if has_failed {
        zk_cli::explain(&words);
    }
    code
}

fn start(cli: Cli) -> Result<()> {
    tls::provider()
        .install_default()
        .expect("nothing has used TLS yet");
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("cannot start threads")?;
    let result = run(&runtime, cli);
    // A lookup of a name must not hold up the exit.
    runtime.shutdown_background();
    result
}

fn exit_code(result: Result<()>) -> ExitCode {
    result.map_or_else(
        |error| ExitCode::from(exit::report(&error) as u8),
        |()| ExitCode::SUCCESS,
    )
}

fn run(runtime: &Runtime, cli: Cli) -> Result<()> {
    let mut cx = Context::new(cli.place, cli.login, cli.when.point()?, cli.output);
    let result = match cli.command {
        Command::Data(command) => runtime.block_on(command.run(&mut cx)),
        Command::Top(command) => runtime.block_on(command.run(&mut cx)),
        Command::Sessions(command) => runtime.block_on(command.run(&mut cx)),
        Command::Backups(command) => runtime.block_on(command.run(&mut cx)),
        Command::Ensembles(command) => {
            refuse_source(&cx)?;
            runtime.block_on(ensemble::run(
                &cx.place.kube,
                cx.output,
                cx.place.ensemble.as_deref(),
                command,
            ))
        }
        Command::Drill(command) => {
            refuse_source(&cx)?;
            runtime.block_on(command.run(&mut cx))
        }
        Command::Shell { name } => {
            cx.place.ensemble = name.or(cx.place.ensemble.take());
            shell::run(runtime, &mut cx)
        }
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "zke", &mut script);
            output::raw(&script)
        }
    };
    runtime.block_on(cx.close());
    result
}

fn refuse_source(cx: &Context) -> Result<()> {
    cx.refuse_point()?;
    ensure!(
        cx.place.source.is_none(),
        output::Exit::Usage
            .because("this command takes an ensemble's name or folder, and no --source")
    );
    Ok(())
}

const EXAMPLES: &str = "Examples:
  zke -s zk1:2181,zk2:2181 tree /solr
  zke -s s3://backups/zookeeper/prod/demo --at 14:00 get /solr/clusterprops.json
  zke -e demo --super history /solr --since 1h
  zke -e demo --super restore /solr/configs --before 0x500001a2c
  zke shell demo -n prod";
