//! `zookeeper-local`: the command `zookeeper-operator local` as a program of its own. It lacks all
//! that concerns Kubernetes, so a new clone builds it sooner.

use std::process::ExitCode;

use clap::Parser;
use operator_local::{HELP, Launch, Options};

/// Runs a manifest's ensemble as processes on this machine, until Ctrl-C.
///
/// It is the same as `zookeeper-operator local`, and applies every edit of FILE.
#[derive(Parser)]
#[command(name = "zookeeper-local", version, after_help = HELP)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(arg_required_else_help = true, disable_help_subcommand = true)]
struct Call {
    #[command(flatten)]
    options: Option<Options>,
    #[command(subcommand)]
    launch: Option<Launch>,
}

fn main() -> ExitCode {
    let call = Call::parse();
    if let Some(launch) = call.launch {
        return launch.exec();
    }
    let options = call
        .options
        .expect("without a subcommand, clap requires a file");
    operator_local::main(env!("CARGO_BIN_NAME"), options)
}
