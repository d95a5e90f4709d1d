//! The commands for an operator's ensembles, on Kubernetes and with `local`. They read the status
//! and set fields of the manifest. The operator takes every step but those of `rebalance`, and a
//! command may be interrupted at any time.

pub mod change;
mod checklist;
pub mod manifest;
pub mod move_in;
pub mod redact;

mod cluster;
mod failover;
mod folder;
mod place;
mod pods;
mod proxy;

mod complete;
mod order;
mod promote;
mod reach;
mod rebalance;
mod report;
mod show;
mod switch;
mod throw_away;

use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::output::{Exit, Output};

use self::cluster::Cluster;
use self::order::{Choice, Order, Wait};

pub(crate) use self::change::current;
pub(crate) use self::cluster::Kube;
pub(crate) use self::complete::complete;
pub(crate) use self::place::Place;
pub(crate) use self::proxy::tidy_no_proxy;
pub(crate) use self::reach::{Reach, reach};
pub(crate) use self::throw_away::ThrowAway;

// The commands. A doc comment here would replace the program's own line in the help.
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Show an ensemble with its members and backup, or list the ensembles on Kubernetes
    Status(Named),
    /// Explain what the operator does next, and what holds it back
    Why(Named),
    /// Restart all members, one voter at a time and the leader last
    Restart(Changed),
    /// Let the leader hand over to another voter, without a restart
    MoveLeader {
        #[command(flatten)]
        changed: Changed,
        /// The next leader: its server id, or the name of its pod [default: any voter]
        #[arg(long, value_name = "MEMBER")]
        to: Option<String>,
    },
    /// Replace one member by a new one with a new volume, as for a bad disk or the wrong zone. The
    /// new one catches up first
    Replace {
        #[command(flatten)]
        changed: Changed,
        /// Its server id, or the name of its pod
        #[arg(long, value_name = "MEMBER")]
        member: String,
        /// Take the request back
        #[arg(long)]
        cancel: bool,
    },
    /// Spread the clients evenly over the members. Those that move reconnect, and keep their
    /// sessions
    Rebalance {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        rebalance: rebalance::Spread,
    },
    /// After a lost quorum: list the copies of the data, and begin anew from the best one
    Recover {
        #[command(flatten)]
        changed: Changed,
        #[command(flatten)]
        choice: Choice,
    },
    /// Inspect a StatefulSet of Apache ZooKeeper, and print the manifest that takes it over
    #[command(visible_alias = "migrate")]
    MoveIn(move_in::MoveIn),
    /// Make a standby an ensemble of its own. For a site, name its home with --home. For any other,
    /// start this while the source runs, and stop the source when it says so
    Promote {
        #[command(flatten)]
        changed: Changed,
        #[command(flatten)]
        proof: promote::Proof,
        #[command(flatten)]
        around: switch::Around,
    },
    /// Go through the production checklist, for one ensemble, all of them or a manifest
    Checklist {
        #[command(flatten)]
        named: Named,
        /// A manifest, in place of a running ensemble
        #[arg(short, long, value_name = "FILE", conflicts_with = "name")]
        file: Option<PathBuf>,
    },
    /// Stop all members, and keep their data
    Suspend(Changed),
    /// Start a suspended ensemble
    Resume(Changed),
    /// Collect status, events, logs and metrics in one archive, without secrets
    Report {
        #[command(flatten)]
        named: Named,
        /// The new archive [default: NAME-report-TIME.tar.gz]
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
}

/// The subject of a command.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Named {
    /// A name on Kubernetes, or a folder of `zookeeper-operator local`, such as demo.zke or ./state
    /// [default: that of -e]
    #[arg(value_name = "NAME|FOLDER")]
    name: Option<String>,
}

/// The arguments of a command that changes the manifest.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Changed {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    wait: Wait,
}

/// Runs a command. `default` is the ensemble of `-e`.
pub(crate) async fn run(
    kube: &Kube,
    output: Output,
    default: Option<&str>,
    command: Command,
) -> Result<()> {
    let find = async |named: Named| {
        match named.name.as_deref().or(default) {
        Some(name) => Place::find(kube, name).await,
        None => bail!(Exit::Usage.because("name an ensemble, or a folder such as demo.zke. The command `status` lists those on Kubernetes")),
    }
    };
    let order = async |changed: Changed| {
        let (place, ensemble) = find(changed.named).await?;
        Order::new(output, place, ensemble, changed.wait)
    };
    match command {
        Command::Status(Named { name: None }) if default.is_none() => {
            show::list(output, &Cluster::connect(kube).await?.list(kube).await?)
        }
        Command::Status(named) => {
            let (place, ensemble) = find(named).await?;
            show::status(output, &place, &ensemble)
        }
        Command::Why(named) => {
            let (place, ensemble) = find(named).await?;
            show::why(output, &place, &ensemble)
        }
        Command::Checklist { named, file } => {
            let all = match file {
                Some(file) => vec![checklist::read(&file)?],
                None if named.name.is_some() || default.is_some() => vec![find(named).await?.1],
                None => Cluster::connect(kube).await?.list(kube).await?,
            };
            checklist::run(output, &all)
        }
        Command::Restart(changed) => order(changed).await?.restart().await,
        Command::MoveLeader { changed, to } => order(changed).await?.move_leader(to).await,
        Command::Replace {
            changed,
            member,
            cancel,
        } => order(changed).await?.replace(&member, cancel).await,
        Command::Rebalance { named, rebalance } => {
            let (place, ensemble) = find(named).await?;
            let reach = reach::reach_at(&place, &ensemble, true).await?;
            rebalance.run(output, &ensemble, &reach).await
        }
        Command::Recover { changed, choice } => order(changed).await?.recover(choice).await,
        Command::MoveIn(command) => command.run(kube, output).await,
        Command::Promote {
            changed,
            proof,
            around,
        } => order(changed).await?.promote(kube, proof, around).await,
        Command::Suspend(changed) => order(changed).await?.suspend().await,
        Command::Resume(changed) => order(changed).await?.resume().await,
        Command::Report { named, to } => {
            let (place, ensemble) = find(named).await?;
            report::write(output, &place, &ensemble, to).await
        }
    }
}
