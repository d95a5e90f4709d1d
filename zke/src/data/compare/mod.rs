//! `compare`: tells if a standby has the tree of its source while clients write, and what it costs.
//!
//! Two walks through a moving tree differ in many nodes. So a walk only finds suspects, which are
//! then read again. It writes nothing, and needs nothing that Apache's server lacks.

mod costs;
mod verdict;

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use futures::future::try_join;
use node_client::{Client, Endpoint};
use serde_json::json;
use tokio::net::lookup_host;
use tokio::time::sleep;

use self::costs::Costs;
use self::verdict::Verdict;
use super::pairs::{Pair, Pairs};
use crate::context::Context;
use crate::output::{self, Exit, Lines, Output, Progress};
use crate::servers::Servers;
use crate::view::{Detail, View};
use crate::walk::BATCH;

#[derive(clap::Args)]
pub(crate) struct Compare {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// The standby, or any other server that has the same history
    #[arg(long, value_name = "HOST:PORT")]
    with: String,
}

impl Compare {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let source = cx.servers().await?;
        // The two have one tree, so the source's chroot is the standby's, too.
        let mut with = self.with;
        if !with.contains('/') {
            with += &cx.root.enter("/");
        }
        let mut standby = cx.other(with, None);
        refuse_same_server(&source, &standby.servers().await?).await?;
        let compared = compare(cx, &mut standby, &cx.path(&self.path)?).await;
        standby.close().await;
        compared
    }
}

/// A session takes any server of its list, and each server equals itself.
async fn refuse_same_server(source: &Servers, standby: &Servers) -> Result<()> {
    let [standby] = &standby.endpoints[..] else {
        bail!(Exit::Usage.because("--with takes one address, that of the standby"));
    };
    // The session reports a name that is unknown.
    let resolve =
        async |it: &Endpoint| Vec::from_iter(lookup_host(&it.address).await.into_iter().flatten());
    let own = resolve(standby).await;
    for server in &source.endpoints {
        let address = &server.address;
        ensure!(
            !resolve(server).await.iter().any(|it| own.contains(it)),
            Exit::Usage.because(format!(
                "{address} is on both sides. Name the ensemble with -s, and the standby with --with"
            ))
        );
    }
    Ok(())
}

async fn compare(cx: &mut Context, standby: &mut Context, top: &str) -> Result<()> {
    let sides = Sides([cx.client().await?, standby.client().await?]);
    // Before the walk, whose reads are no part of the user's traffic.
    let costs = Costs::ask(&standby.servers().await?).await;
    let mut pairs = Pairs::start(sides.views(), top).await?;
    let (mut tally, mut suspects) = (Tally::default(), Vec::new());
    while let Some(pair) = pairs.next().await? {
        // A standby lists itself among the servers, and each server counts for its quotas alone.
        if pair.any().is_kept_by_servers() {
            continue;
        }
        tally.nodes += 1;
        if verdict::change(&pair).is_some() {
            suspects.push(pair.any().path.clone());
        }
    }
    let readable = pairs.finish();
    let progress = Progress::start("reading the nodes again that differ");
    // Each batch pauses between its rounds, so few large ones are faster.
    for batch in suspects.chunks(8 * BATCH) {
        sides.settle(cx.output, batch, &mut tally).await?;
    }
    drop(progress);

    let costs = costs
        .inspect_err(|error| output::warn(format!("{error:#}")))
        .ok();
    tally.show(cx.output, readable.is_ok(), costs.as_ref())?;
    let has_mismatch = costs.is_some_and(|it| it.digest_mismatches > 0);
    ensure!(tally.different == 0, Exit::Different.because(""));
    ensure!(!has_mismatch, Exit::Different.because(ONLY_DIGESTS));
    readable?;
    ensure!(
        tally.restless.is_empty(),
        "some nodes were never equal, and never held still. Compare them again"
    );
    Ok(())
}

/// The sessions with the source and with the standby.
struct Sides([Client; 2]);

impl Sides {
    fn views(&self) -> [View; 2] {
        self.0.clone().map(View::Live)
    }

    /// Reads suspects again and again, until each has a verdict. Prints those that differ.
    async fn settle(&self, output: Output, paths: &[String], tally: &mut Tally) -> Result<()> {
        let mut open = Vec::from_iter(paths.iter().map(|path| (path, Vec::new())));
        let mut lines = Lines::default();
        for _ in 0..ROUNDS {
            let pairs = self.read(open.iter().map(|(path, _)| *path)).await?;
            for ((path, mut readings), pair) in std::mem::take(&mut open).into_iter().zip(pairs) {
                readings.push(pair);
                match verdict::judge(&readings) {
                    Verdict::Equal => {}
                    Verdict::Different(change) => {
                        tally.different += 1;
                        change.show(output, &mut lines)?;
                    }
                    Verdict::Open => open.push((path, readings)),
                }
            }
            if open.is_empty() {
                break;
            }
            sleep(PAUSE).await;
        }
        tally.restless.extend(open.iter().map(|it| it.0.clone()));
        lines.flush()
    }

    /// Reads both sides at once, after each has caught up with its leader.
    async fn read(&self, paths: impl Iterator<Item = &String>) -> Result<Vec<Pair>> {
        let wanted = Vec::from_iter(paths.map(|path| (path.clone(), false)));
        let [source, standby] = &self.0;
        try_join(source.sync("/"), standby.sync("/")).await?;
        let views = self.views();
        let [olds, news] = views
            .each_ref()
            .map(|view| view.read(wanted.clone(), Detail::Acl));
        let (olds, news) = try_join(olds, news).await?;
        let pairs = olds.into_iter().zip(news);
        Ok(pairs.map(|(old, new)| Pair([old, new])).collect())
    }
}

#[derive(Default)]
struct Tally {
    nodes: usize,
    different: usize,
    /// The nodes that never held still, and never were equal.
    restless: Vec<String>,
}

impl Tally {
    fn show(&self, output: Output, is_whole: bool, costs: Option<&Costs>) -> Result<()> {
        if output.is_json() {
            return output::json(&json!({
                "nodes": self.nodes, "different": self.different, "restless": self.restless,
                "isWhole": is_whole, "standby": costs,
            }));
        }
        let nodes = output::count(self.nodes - self.restless.len(), "node");
        output::line(match self.different {
            0 if is_whole => format!("trees    equal in {nodes}"),
            0 => format!("trees    equal in the {nodes} that this login may read"),
            different => format!("trees    DIFFERENT in {different} of {nodes}"),
        })?;
        if let Some(first) = self.restless.first() {
            let nodes = output::count(self.restless.len(), "node");
            output::line(format!(
                "skipped  {nodes} that changed at every reading, such as {first}"
            ))?;
        }
        costs.map_or(Ok(()), Costs::show)
    }
}

const ONLY_DIGESTS: &str = "only the digests differ. If a name is not ASCII, check the source's locale: on Java 17 or older, Apache hashes names in the default charset";
/// A node that is written all the time is mostly found equal within these readings.
const ROUNDS: usize = 10;
/// The `sync` of Apache's leader can overtake a write that its learners already show. This is far
/// longer than that takes.
const PAUSE: Duration = Duration::from_millis(200);
