//! Injects faults into real ensembles: rows of the fault table, random faults for a given time, or
//! histories for Porcupine. Needs root.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::{Parser, ValueEnum};
use e2e::conditions::Conditions;
use e2e::faults::campaign::{self, Campaign};
use e2e::faults::histories::{self, Control, Histories};
use e2e::faults::row::{self, Outcome, Row};
use e2e::faults::rows::{self, ROWS};
use e2e::faults::table;
use e2e::report::say;
use e2e::servers::Kind;

/// Injects faults into real ensembles, Apache's or ours, while clients write, read and watch. The
/// members run in their own network namespaces and on their own disks. Reports the longest times
/// without service, lost writes, and whether the ensemble recovered without human help. Needs root.
/// Everything created on the machine is removed at the end.
#[derive(Debug, Parser)]
struct Args {
    /// Rows to play, in this order; by default all. A name that ends with `*` stands for all rows
    /// with this prefix
    rows: Vec<String>,
    /// Which servers to test
    #[arg(long, value_enum, default_value_t = Servers::Ours)]
    servers: Servers,
    #[arg(long, default_value = "loopback", help = Conditions::HELP)]
    conditions: Conditions,
    /// Number of times that each row is played; the table shows the median of the gaps
    #[arg(long, default_value_t = 1)]
    repeat: usize,
    /// Number of voters, for the rows that allow it. With --random 3 or 5; by default the seed
    /// decides
    #[arg(long)]
    members: Option<usize>,
    /// Only list the rows
    #[arg(long)]
    list: bool,
    /// File to which a JSON object is appended for each run of a row
    #[arg(long)]
    json: Option<PathBuf>,
    /// Folder for the servers' logs of every run, and for histories with a violation
    #[arg(long)]
    keep: Option<PathBuf>,
    /// Only print the results of earlier runs, with Apache's servers and ours side by side. ROWS
    /// are files written with --json
    #[arg(long)]
    compare: bool,
    /// Inject random faults instead of playing rows
    #[arg(long)]
    random: bool,
    /// Duration of the random faults in seconds
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Record this many histories with our server, one for each seed from --seed on, and check that
    /// they are linearizable
    #[arg(long, value_name = "N", conflicts_with_all = ["rows", "random", "servers", "members"])]
    histories: Option<u64>,
    /// Add a flaw to the histories, and succeed only if the checker finds it
    #[arg(long, value_enum, requires = "histories")]
    control: Option<Control>,
    /// Number of ensembles that record histories side by side
    #[arg(long, default_value_t = 4)]
    labs: usize,
    /// Seed for the choice of faults and for the clients' requests
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Servers {
    Ours,
    Apache,
    Both,
}

impl Servers {
    fn kinds(self) -> &'static [Kind] {
        match self {
            Self::Ours => &[Kind::Ours],
            Self::Apache => &[Kind::Apache],
            Self::Both => &[Kind::Ours, Kind::Apache],
        }
    }
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    if args.list {
        for row in ROWS {
            println!("{:<22} {}", row.name, row.about);
        }
        return Ok(ExitCode::SUCCESS);
    }
    if args.compare {
        let files: Vec<PathBuf> = args.rows.iter().map(PathBuf::from).collect();
        print!("{}", table::compare(&files)?);
        return Ok(ExitCode::SUCCESS);
    }
    say(format!("conditions: {}", args.conditions));
    if let Some(count) = args.histories {
        histories::run(&Histories {
            seeds: args.seed..args.seed + count,
            labs: args.labs,
            conditions: args.conditions,
            control: args.control,
            keep: args.keep,
        })?;
        return Ok(ExitCode::SUCCESS);
    }
    let kept = if args.random {
        random(&args)?
    } else {
        play(&args)?
    };
    Ok(if kept {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn random(args: &Args) -> Result<bool> {
    let mut kept = true;
    for kind in args.servers.kinds() {
        kept &= campaign::run(&Campaign {
            kind: *kind,
            voters: args.members,
            conditions: args.conditions,
            time: Duration::from_secs(args.seconds),
            seed: args.seed,
            keep: args.keep.clone(),
        })?;
    }
    Ok(kept)
}

fn chosen(args: &Args) -> Result<Vec<&'static Row>> {
    if args.rows.is_empty() {
        return Ok(ROWS.iter().collect());
    }
    let mut chosen = Vec::new();
    for name in &args.rows {
        match name.strip_suffix('*') {
            Some(prefix) => chosen.extend(ROWS.iter().filter(|row| row.name.starts_with(prefix))),
            None => chosen.push(
                rows::find(name)
                    .with_context(|| format!("there is no row {name}; --list shows all rows"))?,
            ),
        }
    }
    if chosen.is_empty() {
        bail!("no row has this prefix; --list shows all rows");
    }
    Ok(chosen)
}

/// Plays the rows and prints the table. Returns false if our server broke a promise.
fn play(args: &Args) -> Result<bool> {
    let mut kept = true;
    println!("{}", table::HEAD);
    for row in chosen(args)? {
        for kind in args.servers.kinds() {
            let mut outcomes = Vec::new();
            for time in 0..args.repeat {
                say(format!("{} with {kind:?}: {}", row.name, row.about));
                let seed = args.seed + time as u64;
                let outcome = row::play(
                    row,
                    *kind,
                    args.members,
                    args.conditions,
                    seed,
                    args.keep.as_deref(),
                )?;
                for violation in &outcome.violations {
                    say(format!("violation: {violation}"));
                }
                if let Some(path) = &args.json {
                    append(path, &outcome)?;
                }
                outcomes.push(outcome);
            }
            kept &= *kind == Kind::Apache || outcomes.iter().all(Outcome::kept);
            println!("{}", table::line(&outcomes));
        }
    }
    Ok(kept)
}

fn append(path: &PathBuf, outcome: &Outcome) -> Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    writeln!(file, "{}", serde_json::to_string(outcome)?)?;
    Ok(())
}
