//! The load generator that tests run as a pod next to an ensemble. [`e2e::generator`] describes it.

use std::time::Duration;

use anyhow::Result;
use clap::{Parser, Subcommand};
use e2e::generator::{self, Options};

/// Writes to an ensemble without pause, and logs every acknowledged write.
#[derive(Debug, Parser)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the load until the process is killed
    Run {
        /// HOST:PORT of services or members, separated by commas
        #[arg(long, value_delimiter = ',', required = true)]
        connect: Vec<String>,
        /// Number of sessions that write
        #[arg(long, default_value_t = 4)]
        writers: usize,
        /// Pause between two batches of a session in milliseconds
        #[arg(long, default_value_t = 20)]
        pace_ms: u64,
    },
    /// Read at the pace that the node /pause-ms sets, and fail when a session expires
    Read {
        /// HOST:PORT of a service
        service: String,
        /// Number of sessions
        sessions: usize,
    },
    /// Ask the load in this pod a question: progress, gap FROM_MS TO_MS, stop MEMBER..., log
    Ask {
        /// The question
        #[arg(required = true)]
        words: Vec<String>,
    },
}

fn main() -> Result<()> {
    match Args::parse().command {
        Command::Run {
            connect,
            writers,
            pace_ms,
        } => generator::run(&Options {
            connect,
            writers,
            pace: Duration::from_millis(pace_ms),
        }),
        Command::Read { service, sessions } => e2e::readers::run(&service, sessions),
        Command::Ask { words } => generator::ask(&words.join(" "), std::io::stdout().lock()),
    }
}
