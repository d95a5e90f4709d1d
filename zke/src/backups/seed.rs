//! `seed`: the flags and the report of [`node_backup::seed`].

use std::path::PathBuf;

use anyhow::Result;
use jiff::Timestamp;
use node_backup::{Directory, Outcome, Point, Voter};
use node_core::zxid::Epoch;
use serde_json::json;

use crate::context::Context;
use crate::output::{self, Progress, count};

#[derive(clap::Args)]
pub(crate) struct Seed {
    /// The dataDir of a server that is stopped
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// Its dataLogDir
    #[arg(long, value_name = "DIR")]
    log_into: Option<PathBuf>,
    /// Any name for this seed. Once it is done, the same name does nothing
    #[arg(long)]
    token: String,
    /// The only voter, like 'server.1=zk1:2888:3888;2181' [default: a standalone server]
    #[arg(long, value_name = "LINE")]
    voter: Option<String>,
    /// Replace the servers in this zoo.cfg with that voter
    #[arg(long, value_name = "FILE", requires = "voter")]
    zoo_cfg: Option<PathBuf>,
    /// The highest epoch that any other member has seen
    #[arg(long, value_name = "EPOCH", default_value_t = 0)]
    above_epoch: u32,
    /// Move existing data to DIR/seed.TOKEN, instead of failing
    #[arg(long)]
    set_aside: bool,
    /// Let the server start empty if the bucket has no backup
    #[arg(long)]
    or_empty: bool,
    /// Refuse a history of a backup after whose end another has begun, as after its restore
    #[arg(long)]
    once: bool,
    /// Do not count this later history
    #[arg(long, value_name = "HISTORY", requires = "once")]
    abandon: Option<u32>,
}

impl Seed {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let order = node_backup::Seed {
            into: Directory {
                data: self.into,
                log: self.log_into,
            },
            token: self.token,
            voter: self.voter.map(|line| Voter {
                line,
                zoo_cfg: self.zoo_cfg,
            }),
            highest_epoch: Epoch(self.above_epoch.into()),
            set_aside: self.set_aside,
            or_empty: self.or_empty,
        };
        let outcome = if order.is_done()? {
            Outcome::DoneBefore
        } else {
            let (source, progress) = (cx.source().await?, Progress::start("opening the source"));
            cx.refuse_chroot()?;
            if self.once {
                source.ensure_not_outdated(self.abandon).await?;
            }
            node_backup::seed(
                Timestamp::now(),
                &source,
                cx.point.unwrap_or(Point::Latest),
                &order,
                &progress.steps(),
            )
            .await?
        };
        let (result, text) = match outcome {
            Outcome::DoneBefore => (
                json!({"outcome": "doneBefore"}),
                format!(
                    "nothing was changed: the seed {} is done already",
                    order.token
                ),
            ),
            Outcome::Empty => (
                json!({"outcome": "empty"}),
                "there is no backup, so the server starts empty".into(),
            ),
            Outcome::Seeded(seeded) => {
                seeded.warnings.iter().for_each(output::warn);
                output::note(
                    "start the server no earlier than maxSessionTimeout after the old ensemble has stopped",
                );
                let mut result = json!(seeded);
                result["outcome"] = "seeded".into();
                let (nodes, sessions) = (
                    count(seeded.nodes, "node"),
                    count(seeded.sessions, "session"),
                );
                let dir = order.into.data.display();
                (
                    result,
                    format!(
                        "seeded {dir} with {nodes} as of {}; {sessions} ended; the new history starts at {}",
                        seeded.from, seeded.start
                    ),
                )
            }
        };
        cx.output.result(&result, text)
    }
}
