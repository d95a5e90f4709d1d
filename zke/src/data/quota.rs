//! `quota`: reads and writes the nodes below `/zookeeper/quota` as zkCli does
//! (docs/internals/protocol.md §2.9).

use anyhow::{Result, bail, ensure};
use futures::future::try_join_all;
use node_client::CreateMode;
use node_core::proto::data::AclList;
use node_core::replica::path;
use node_core::replica::tree::StatsTrack;
use serde_json::{Value, json};

use super::subtree::size;
use super::write::create_parents;
use crate::context::Context;
use crate::output::{self, Exit};
use crate::view::{Detail, View, is_within};
use crate::walk::Walk;

#[derive(clap::Args)]
pub(crate) struct Quota {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// Warn in the servers' logs above this many nodes, with the top; `none` removes a limit
    #[arg(long, value_name = "COUNT", value_parser = nodes)]
    nodes: Option<i64>,
    /// Warn above this much data, like 500k or 1G
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    bytes: Option<i64>,
    /// Refuse more nodes, if the servers have enforceQuota=true
    #[arg(long, value_name = "COUNT", value_parser = nodes)]
    hard_nodes: Option<i64>,
    /// Refuse more data, likewise
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    hard_bytes: Option<i64>,
    /// Delete the quota
    #[arg(long, conflicts_with_all = ["nodes", "bytes", "hard_nodes", "hard_bytes"])]
    delete: bool,
}

/// Soft limits of nodes and bytes, and then the hard ones.
type Limits = [i64; 4];

impl Quota {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (path, view) = (cx.path(&self.path)?, cx.whole_view(cx.point).await?);
        let top = cx.root.enter(&path);
        let given = [self.nodes, self.bytes, self.hard_nodes, self.hard_bytes];
        let given = given.map(|limit| limit.or(self.delete.then_some(NONE)));
        if given != [None; 4] {
            cx.refuse_point()?;
            change(cx, &view, &top, given).await?;
        }
        let (all, mut rows) = (related(&view, &top).await?, Vec::new());
        if all.is_empty() {
            output::note(format!("{path} has no quota"));
        }
        let paths = Vec::from_iter(all.iter().map(|(top, _)| node(top, STATS)));
        let usages = try_join_all(paths.iter().map(|it| view.entry(it, Detail::Data))).await?;
        for ((top, limits), usage) in all.into_iter().zip(usages) {
            let usage = StatsTrack::parse(&String::from_utf8_lossy(usage.bytes()));
            // A quota above the chroot limits all that the user sees.
            let mut row = json!({"path": cx.root.leave(&top).unwrap_or("/")});
            let numbers = [usage.count, usage.bytes].into_iter().chain(limits);
            for (field, number) in FIELDS[1..].iter().zip(numbers) {
                row[field] = (number >= 0).then_some(number).into();
            }
            rows.push(row);
        }
        if cx.output.is_json() || rows.is_empty() {
            return rows.iter().try_for_each(output::json);
        }
        let cell = |value: &Value| match value {
            Value::Number(number) => number.to_string(),
            other => other.as_str().unwrap_or("-").to_owned(),
        };
        let cells = |row: &Value| FIELDS.iter().map(|field| cell(&row[field])).collect();
        output::table(&FIELDS, rows.iter().map(cells))
    }
}

async fn change(cx: &mut Context, view: &View, top: &str, given: [Option<i64>; 4]) -> Result<()> {
    let (client, all) = (cx.synced().await?, related(view, top).await?);
    let old = all.iter().find(|(path, _)| path == top).map(|it| it.1);
    let new: Limits = std::array::from_fn(|at| given[at].unwrap_or(old.map_or(NONE, |it| it[at])));
    let [limits, stats] = [LIMITS, STATS].map(|name| node(top, name));
    if new == [NONE; 4] {
        ensure!(
            old.is_some(),
            Exit::NotFound.because(format!(
                "{top} has no quota of its own. `quota /` lists all"
            ))
        );
        client.delete(&limits, None).await?;
        // Empty parents go, too: zkCli takes them for quotas.
        for path in path::ancestors(&stats).take_while(|it| *it != path::QUOTA) {
            if client
                .exists(path)
                .await?
                .is_some_and(|stat| stat.num_children == 0)
            {
                client.delete(path, None).await?;
            }
        }
        return Ok(());
    }
    let [count, bytes, hard_nodes, hard_bytes] = new;
    let mut text = format!("count={count},bytes={bytes}");
    if hard_nodes.max(hard_bytes) >= 0 {
        text += &format!("=;byteHardLimit={hard_bytes};countHardLimit={hard_nodes}");
        output::note("hard limits refuse writes only if the servers have enforceQuota=true");
    }
    if old.is_some() {
        return Ok(client.set(&limits, text, None).await.map(drop)?);
    }
    ensure!(
        top != "/" && !is_within(top, path::ZOOKEEPER),
        Exit::Usage.because(format!(
            "{top} cannot have a quota. Name a node of your own"
        ))
    );
    view.find(top).await?;
    if let Some((other, _)) = all.first() {
        bail!(Exit::Conflict.because(format!(
            "{other} has a quota, and quotas do not nest. Change or delete that one"
        )));
    }
    create_parents(&client, &limits, AclList::open()).await?;
    client.create(&limits, text, CreateMode::Persistent).await?;
    // Each server counts the subtree when this node appears.
    client
        .create(&stats, "count=0,bytes=0", CreateMode::Persistent)
        .await?;
    Ok(())
}

/// The quotas at, above and below a node.
async fn related(view: &View, top: &str) -> Result<Vec<(String, Limits)>> {
    // A tenant may read only the nodes of its own quota, so nothing above them is listed.
    let parents = std::iter::successors(Some(top), |it| (*it != "/").then(|| path::parent(it)));
    let above = parents.skip(1).filter(|it| *it != "/");
    let above = Vec::from_iter(above.map(|it| (node(it, LIMITS), false)));
    let mut entries = Vec::from_iter(view.read(above, Detail::Data).await?.into_iter().flatten());
    entries.retain(|it| !it.is_hidden);
    let own = format!("{}{}", path::QUOTA, top.trim_end_matches('/'));
    if view.read(vec![(own.clone(), false)], Detail::Stat).await?[0].is_some() {
        let mut walk = Walk::start(view.clone(), &own, Detail::Data, None).await?;
        while let Some((_, entry)) = walk.next().await? {
            entries.push(entry);
        }
        walk.finish()?;
    }
    let mut all = Vec::new();
    for entry in entries {
        let limited = path::parent(&entry.path)
            .get(path::QUOTA.len()..)
            .unwrap_or_default();
        if entry.name() == LIMITS {
            let it = StatsTrack::parse(&String::from_utf8_lossy(entry.bytes()));
            let [hard_nodes, hard_bytes] =
                [it.count_hard_limit(), it.byte_hard_limit()].map(|it| it.unwrap_or(NONE));
            all.push((
                limited.to_owned(),
                [it.count, it.bytes, hard_nodes, hard_bytes],
            ));
        }
    }
    Ok(all)
}

fn node(top: &str, name: &str) -> String {
    format!("{}{top}/{name}", path::QUOTA)
}

fn nodes(text: &str) -> Result<i64> {
    match text {
        "none" => Ok(NONE),
        number => Ok(number.parse::<u32>()?.into()),
    }
}

fn bytes(text: &str) -> Result<i64> {
    match text {
        "none" => Ok(NONE),
        number => Ok(size(number)?.try_into()?),
    }
}

const FIELDS: [&str; 7] = [
    "path",
    "usedNodes",
    "usedBytes",
    "nodes",
    "bytes",
    "hardNodes",
    "hardBytes",
];
const NONE: i64 = -1;
const LIMITS: &str = "zookeeper_limits";
const STATS: &str = "zookeeper_stats";
