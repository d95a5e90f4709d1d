//! `import` and `cp`: ordinary writes that make nodes like those of a file or a subtree. They read
//! all first, delete nothing, and can be repeated.

mod file;
pub(super) mod kinds;
mod sequence;

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use node_client::{Client, CreateMode, Request, op};
use node_core::proto::data::AclList;
use node_core::replica::acl::masked;
use node_core::replica::confinement::subtree_of_grant;
use node_core::replica::path;
use serde_json::json;

use super::changes::{preview, send, with_file};
use super::grants;
use super::record::{Kind, Record};
use crate::acl;
use crate::context::Context;
use crate::output::{self, Exit, Progress, count};
use crate::view::{Detail, Entry, Root, View, hidden, is_within};
use crate::walk::{self, BATCH, Walk};
use file::{Node, Original};

#[derive(clap::Args)]
pub(crate) struct Import {
    /// The file; - is stdin
    file: PathBuf,
    #[command(flatten)]
    writing: Writing,
}

impl Import {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let progress = Progress::start(format!("reading {}", self.file.display()));
        let nodes = with_file(&self.file, |input| file::parse(input, !self.writing.no_acl))
            .and_then(sorted);
        drop(progress);
        let nodes = nodes.with_context(|| format!("cannot import {}", self.file.display()))?;
        let in_file = nodes.iter().filter(|it| is_within(&it.path, path::GRANTS));
        grants::warn(in_file.filter_map(|it| subtree_of_grant(it.data.as_ref()?.as_ref()?)));
        self.writing.run(cx, nodes).await
    }
}

#[derive(clap::Args)]
pub(crate) struct Cp {
    /// The top of the subtree
    path: String,
    /// The top of the copy
    copy: String,
    /// The whole subtree is copied in any case
    #[arg(short, long, short_alias = 'R', hide = true)]
    recursive: bool,
    #[command(flatten)]
    writing: Writing,
}

impl Cp {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (top, copy) = (cx.path(&self.path)?, cx.path(&self.copy)?);
        let view = cx.view().await?;
        grants::warn_of_lost(&view, &top, Some(&copy)).await?;
        let detail = kinds::most_detail(cx, &view).await?;
        let mut walk = Walk::start(view, &top, detail, None).await?;
        let (from, into, mut nodes) = (Root::new(&top), Root::new(&copy), Ok(Vec::new()));
        while let Some((_, mut entry)) = walk.next().await? {
            entry.path = into.enter(from.leave(&entry.path).expect("it is within the top"));
            let line = serde_json::to_vec(&Record(&entry, Detail::Acl))?;
            nodes = nodes.and_then(|mut all| {
                all.extend(file::parse(&line[..], !self.writing.no_acl)?);
                Ok(all)
            });
        }
        let nodes = walk.finish().and(nodes).and_then(sorted);
        // The copy goes into the present.
        cx.point = None;
        self.writing
            .run(cx, nodes.context("nothing was copied")?)
            .await
    }
}

/// The flags for writing the nodes.
#[derive(clap::Args)]
struct Writing {
    /// Ignore the ACLs: new nodes are open to everybody
    #[arg(long)]
    no_acl: bool,
    /// Do not raise sequence numbers: new sequential nodes may get numbers that were used before
    #[arg(long)]
    no_sequence: bool,
    /// List all changes, and make none
    #[arg(long)]
    dry_run: bool,
}

impl Writing {
    async fn run(&self, cx: &mut Context, mut nodes: Vec<Node>) -> Result<()> {
        let (client, all) = (cx.client().await?, nodes.len());
        nodes.retain(|node| {
            node.options.is_some() && !is_within(&cx.root.enter(&node.path), path::ZOOKEEPER)
        });
        ensure!(
            nodes.iter().any(|node| node.original.is_some()),
            "nothing was written: ephemeral nodes and those in /zookeeper cannot be copied. Choose other nodes, or another place"
        );
        if nodes.len() < all {
            output::note(format!(
                "left out, as ephemeral or in /zookeeper: {}",
                count(all - nodes.len(), "node")
            ));
        }
        let mut odd = nodes.iter().filter(|node| {
            node.acl
                .as_deref()
                .unwrap_or_default()
                .iter()
                .any(acl::has_password)
        });
        if let Some(first) = odd.next() {
            output::warn(format!(
                "no login matches a digest that has a password in place of its hash. It is copied to {}, first {}; `acl` changes it",
                count(odd.count() + 1, "node"),
                first.path
            ));
        }
        let mut plan = Plan::new(&client, &nodes).await?;
        kinds::refuse_short_lived(cx, &plan.reused).await?;
        plan.lacks.retain(|_, lack| *lack > 0 && !self.no_sequence);
        if !(self.dry_run && cx.output.is_json()) {
            preview('+', &plan.create, self.dry_run)?;
            preview('~', &plan.change, self.dry_run)?;
        }
        let (created, changed) = (count(plan.create.len(), "node"), plan.change.len());
        let raised: usize = plan.lacks.values().sum();
        if raised > 0 {
            output::note(format!(
                "sequence numbers go up by {raised} in {}, so that none is given twice",
                count(plan.lacks.len(), "node")
            ));
        }
        if raised > MANY_NUMBERS {
            output::warn(
                "each number takes two writes. `restore --from` is quicker, and --no-sequence leaves this out",
            );
        }
        let result = json!({"create": plan.create, "change": plan.change, "done": !self.dry_run});
        let summary = format!("would create {created}, change {changed}");
        if self.dry_run {
            return cx.output.result(&result, summary);
        }
        if changed > 0 || raised > MANY_NUMBERS {
            cx.output.confirm(&format!("{summary}. Go on?"))?;
        }
        send(&client, plan.writes.into_iter(), None).await?;
        let raised = sequence::raise(&client, &plan.lacks).await;
        send(&client, plan.acls.into_iter().rev(), None).await?;
        raised?;
        cx.output
            .result(&result, format!("created {created}, changed {changed}"))
    }
}

#[derive(Default)]
struct Plan {
    create: Vec<String>,
    change: Vec<String>,
    /// The existing nodes that stand in for others, with the kinds of those.
    reused: Vec<(String, Kind)>,
    writes: Vec<Request>,
    /// The distance from each node's sequence number after the writes to the wanted one.
    lacks: BTreeMap<String, usize>,
    /// These come last, because they may forbid the others.
    acls: Vec<Request>,
}

impl Plan {
    async fn new(client: &Client, nodes: &[Node]) -> Result<Self> {
        let (mut plan, _progress) = (Self::default(), Progress::start("comparing with the tree"));
        // The top of the last subtree that is missing. Nobody needs to ask for the nodes in it.
        let mut missing: Option<&str> = None;
        for batch in nodes.chunks(BATCH) {
            let known = batch
                .iter()
                .take_while(|node| missing.is_some_and(|top| is_within(&node.path, top)))
                .count();
            let wanted = batch[known..].iter().map(|it| (it.path.clone(), false));
            let read = View::Live(client.clone())
                .read(wanted.collect(), Detail::Acl)
                .await?;
            let found = iter::repeat_with(|| None).take(known).chain(read);
            for (node, present) in batch.iter().zip(found) {
                if present.is_none() && !missing.is_some_and(|top| is_within(&node.path, top)) {
                    missing = Some(&node.path);
                }
                let has = present.as_ref().map_or(0, |it| {
                    sequence::next(it.stat.cversion, it.stat.num_children)
                });
                if let Ok(lack @ 1..) = usize::try_from(node.sequence - has) {
                    plan.lacks.insert(node.path.clone(), lack);
                }
                match present {
                    Some(present) => plan.update(node, &present)?,
                    None => plan.create(node),
                }
            }
        }
        Ok(plan)
    }

    fn create(&mut self, node: &Node) {
        let options = node.options.clone().expect("ephemeral nodes are left out");
        let mut write = op::create(
            &node.path,
            "",
            options.acl(node.acl.clone().unwrap_or_else(AclList::open)),
        );
        if let (Request::Create(create), Some(data)) = (&mut write, &node.data) {
            create.data.clone_from(data);
        }
        self.writes.push(write);
        self.create.push(node.path.clone());
        if let Some(lack) = self.lacks.get_mut(path::parent(&node.path)) {
            *lack = lack.saturating_sub(1);
        }
    }

    fn update(
        &mut self,
        Node {
            path,
            data,
            acl,
            original,
            ..
        }: &Node,
        present: &Entry,
    ) -> Result<()> {
        ensure!(
            !present.is_hidden || data.is_none() && acl.is_none(),
            hidden(path)
        );
        ensure!(
            present.stat.ephemeral_owner == 0,
            Exit::Conflict.because(format!(
                "{path} is an ephemeral node of a running client. Stop that client, or leave the node out"
            ))
        );
        let is_other = |it: &&Original| it.czxid != present.stat.czxid.to_string() && path != "/";
        let other = original.as_ref().filter(is_other);
        self.reused.extend(other.map(|it| (path.clone(), it.kind)));
        let shown = present.acl.as_deref().unwrap_or_default();
        let data = data
            .clone()
            .filter(|data| data.as_deref().unwrap_or_default() != present.bytes());
        let acl = acl
            .clone()
            .filter(|acl| **acl != *shown && masked(acl) != shown);
        if data.is_some() || acl.is_some() {
            self.change.push(path.clone());
        }
        self.writes.extend(data.map(|data| Request::SetData {
            path: path.clone(),
            data,
            version: present.stat.version,
        }));
        self.acls.extend(acl.map(|acl| Request::SetAcl {
            path: path.clone(),
            acl,
            version: present.stat.aversion,
        }));
        Ok(())
    }
}

/// Adds the parents that the file leaves out, and puts each parent before its children.
fn sorted(mut nodes: Vec<Node>) -> Result<Vec<Node>> {
    let mut known = BTreeSet::new();
    if let Some(twice) = nodes.iter().find(|&node| !known.insert(node.path.as_str())) {
        bail!("it has {} twice. Keep one", twice.path);
    }
    let above = nodes
        .iter()
        .filter(|node| node.options.is_some())
        .flat_map(|node| path::ancestors(&node.path).skip(1));
    let parent = |path: &str| Node {
        path: path.into(),
        data: None,
        acl: None,
        options: Some(CreateMode::Persistent.into()),
        sequence: 0,
        original: None,
    };
    let parents: Vec<_> = above
        .filter(|path| known.insert(path))
        .map(parent)
        .collect();
    nodes.extend(parents);
    nodes.sort_by(|a, b| walk::order(&a.path, &b.path));
    Ok(nodes)
}

/// Raising sequence numbers by more than this takes long, and fills the log.
const MANY_NUMBERS: usize = 1_000_000;
