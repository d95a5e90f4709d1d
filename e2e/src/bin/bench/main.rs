//! Compares our server with Apache ZooKeeper, another build of ours, and etcd. Without `--servers`,
//! all servers and the load run on this machine, and the systems take turns. Prints Markdown;
//! progress goes to standard error.

mod args;
mod results;
mod rounds;
mod setup;
mod speed;

mod applications;
mod backup;
mod commands;
mod crowd;
mod keys;
mod loads;
mod memory;
mod observers;
mod recovery;
mod remote;
mod trees;

mod echo;
mod etcd;
mod flushes;
mod java;
mod plot;
mod sessions;
mod snapshots;

use std::fs;

use anyhow::{Result, ensure};
use clap::Parser;
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::servers::Kind;
use e2e::tools;

use args::{Args, Part};
use results::Results;
use rounds::Rounds;

fn main() -> Result<()> {
    let args = Args::parse();
    if let Some(first) = args.first_session {
        return sessions::run(&args, first);
    }
    if args.conditions == Conditions::LOOPBACK && !args.parts.contains(&Part::Commands) {
        return run(&args);
    }
    provide(&args)?;
    // Clients and servers share the lab's own namespace, as they otherwise share the machine's.
    in_lab(0, Medium::Folder, |_| run(&args))
}

/// Fetches and builds all that the run needs, because a lab has no network.
fn provide(args: &Args) -> Result<()> {
    tools::fault_tools()?;
    Kind::Ours.provide()?;
    tools::curator_class_path()?;
    tools::apache_release(tools::APACHE_NEWEST)?;
    if args.parts.contains(&Part::Commands) {
        commands::FAR.provide()?;
    }
    if args.parts.contains(&Part::Backup) || args.parts.contains(&Part::Commands) {
        tools::zke()?;
        tools::need("time", "time")?;
        tools::packaged("weed")?;
    }
    args.conditions.provide()
}

fn run(args: &Args) -> Result<()> {
    let mut results = Results {
        conditions: conditions(args)?,
        ..Results::default()
    };
    // The legend is for the tables. A picture has only the conditions as its caption.
    println!(
        "{} nX dY: X connections, Y requests in flight on each. \
         CPU and RSS MiB: all servers together. Never: not within {} s.",
        results.conditions, args.deadline
    );
    // This comes first, because the servers inherit the limit of open files. Most parts need far
    // fewer, so a lower limit is no error.
    let _ = e2e::faults::storm::room_for(MOST_CONNECTIONS);
    for &part in args.selected_parts() {
        let mut cx = Rounds {
            args,
            part,
            results: &mut results,
        };
        match part {
            Part::Java => applications::shared_sessions(&mut cx)?,
            Part::Recipes => applications::recipes(&mut cx)?,
            Part::Field => applications::field(&mut cx)?,
            Part::Loads => loads::table(&mut cx)?,
            Part::Keys => keys::table(&mut cx)?,
            Part::Outage => keys::outage(&mut cx)?,
            Part::Crowd => crowd::table(&mut cx),
            Part::Restart => trees::longest_log(&mut cx)?,
            Part::Disk => flushes::table(&mut cx),
            Part::Remote => remote::table(&mut cx)?,
            Part::CatchUp => trees::catch_up(&mut cx)?,
            Part::Trees => trees::table(&mut cx)?,
            Part::Memory => cx.fresh("memory", memory::measure),
            Part::Failover => recovery::failover(&mut cx),
            Part::Sessions => cx.fresh("new sessions, 60 at a time", loads::new_sessions),
            Part::Observers => observers::table(&mut cx),
            Part::Backup => backup::table(&mut cx)?,
            Part::Commands => commands::table(&mut cx)?,
        }
        print!("{}", results.markdown(part));
        if let Some(file) = &args.json {
            fs::write(file, serde_json::to_string_pretty(&results)?)?;
        }
        if let Some(file) = &args.plot {
            fs::write(file, plot::svg(&results))?;
        }
    }
    ensure!(
        results.failures.is_empty(),
        "the medians lack these rounds, which failed:\n{}",
        results.failures.join("\n")
    );
    ensure!(
        !results.figures.is_empty(),
        "nothing was selected; check --parts and --only"
    );
    Ok(())
}

fn conditions(args: &Args) -> Result<String> {
    let cores = std::thread::available_parallelism()?;
    let place = match &args.servers[..] {
        [] => format!(
            "Servers and load on {cores} cores, {}, fsync on",
            args.conditions
        ),
        servers => format!("Servers at {servers:?}, load from one thread"),
    };
    Ok(format!(
        "{place}, 100 B of data; medians of {} rounds in turn; loads of {} s.",
        args.rounds, args.seconds
    ))
}

/// The connections of one server in the part `crowd`, which has the most.
const MOST_CONNECTIONS: usize = 20_000;
