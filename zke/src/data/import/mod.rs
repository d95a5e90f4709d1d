//! `import`: ordinary writes that make nodes like those of a file. It reads the whole file first, deletes nothing, and can be repeated.

mod file;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use node_client::{CreateMode, Request, op};
use node_core::proto::data::AclList;
use node_core::replica::acl::masked;
use node_core::replica::path;
use serde_json::json;

use super::changes::{preview, read_file, send};
use crate::context::Context;
use crate::output::{self, Exit, Progress, count};
use crate::view::{Detail, Entry, View, hidden, is_within};
use crate::walk::{self, BATCH};
use file::Node;

#[derive(clap::Args)]
pub(crate) struct Import {
    /// The file; - is stdin
    file: PathBuf,
    /// Ignore the file's ACLs: new nodes are open to everybody
    #[arg(long)]
    no_acl: bool,
    /// List all changes, and make none
    #[arg(long)]
    dry_run: bool,
}

impl Import {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let bytes = read_file(&self.file)?;
        let progress = Progress::start("comparing the file with the tree");
        let nodes = file::parse(&bytes, !self.no_acl).and_then(sorted);
        let mut nodes = nodes.with_context(|| format!("cannot import {}", self.file.display()))?;
        let (client, mut plan, all) = (cx.client().await?, Plan::default(), nodes.len());
        nodes.retain(|node| {
            node.options.is_some() && !is_within(&cx.root.enter(&node.path), path::ZOOKEEPER)
        });
        for batch in nodes.chunks(BATCH) {
            let wanted = batch
                .iter()
                .map(|node| (node.path.clone(), false))
                .collect();
            for (node, present) in batch
                .iter()
                .zip(View::Live(client.clone()).read(wanted, Detail::Acl).await?)
            {
                match present {
                    Some(present) => plan.update(node, &present)?,
                    None => plan.create(node),
                }
            }
        }
        drop(progress);
        let (created, changed, left_out) = (
            count(plan.create.len(), "node"),
            plan.change.len(),
            all - nodes.len(),
        );
        if left_out > 0 {
            output::note(format!(
                "left out, as ephemeral or in /zookeeper: {}",
                count(left_out, "node")
            ));
        }
        if !(self.dry_run && cx.output.is_json()) {
            preview('+', &plan.create, self.dry_run)?;
            preview('~', &plan.change, self.dry_run)?;
        }
        let result = json!({"create": plan.create, "change": plan.change, "done": !self.dry_run});
        let summary = format!("would create {created}, change {changed}");
        if self.dry_run {
            return cx.output.result(&result, summary);
        }
        if changed > 0 {
            cx.output.confirm(&format!("{summary}. Go on?"))?;
        }
        plan.writes.extend(plan.acls.into_iter().rev());
        send(&client, plan.writes.into_iter(), None).await?;
        cx.output
            .result(&result, format!("created {created}, changed {changed}"))
    }
}

#[derive(Default)]
struct Plan {
    create: Vec<String>,
    change: Vec<String>,
    writes: Vec<Request>,
    /// These come last, because they may forbid the others.
    acls: Vec<Request>,
}

impl Plan {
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
    }

    fn update(
        &mut self,
        Node {
            path, data, acl, ..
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
                "{path} is an ephemeral node of a running client. Take it out of the file"
            ))
        );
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
    };
    let parents: Vec<_> = above
        .filter(|path| known.insert(path))
        .map(parent)
        .collect();
    nodes.extend(parents);
    nodes.sort_by(|a, b| walk::order(&a.path, &b.path));
    Ok(nodes)
}
