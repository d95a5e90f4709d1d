//! `rm`: deletes a node or a subtree. It is the way out of a full memory, so it must not depend on
//! long lists of children.

use anyhow::{Context as _, Result, ensure};
use node_client::{Client, Error, ErrorCode, Request, Response, op};
use node_core::replica::path;
use serde_json::json;

use super::changes::{sample, send};
use super::write::subtree;
use crate::context::Context;
use crate::output::{self, Exit, Progress, count};
use crate::view::View;

#[derive(clap::Args)]
pub(crate) struct Rm {
    /// The node
    path: String,
    /// Delete all nodes below it, too
    #[arg(short, long)]
    recursive: bool,
    /// Fail unless the node has this version
    #[arg(long, value_name = "VERSION", conflicts_with = "recursive")]
    if_version: Option<i32>,
}

impl Rm {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (path, client) = (cx.path(&self.path)?, cx.client().await?);
        ensure!(
            path != "/" && !path::is_special(&cx.root.enter(&path)),
            Exit::Usage.because(format!("{path} cannot be deleted. Name a node of your own"))
        );
        let mut deleted = 1;
        if self.recursive {
            deleted = remove_subtree(cx, &client, &path).await?;
        } else {
            // The parent's ACL decides, so the node itself may be hidden.
            let children = View::Live(client.clone())
                .find(&path)
                .await?
                .stat
                .num_children;
            ensure!(
                children == 0,
                Exit::Conflict.because(format!("{path} has children. Add -r to delete them, too"))
            );
            cx.output.confirm(&format!("Delete {path}?"))?;
            client.delete(&path, self.if_version).await?;
        }
        cx.output.result(
            &json!({"path": path, "deleted": deleted}),
            format!("deleted {}", count(deleted, "node")),
        )
    }
}

/// Returns the number of deleted nodes.
async fn remove_subtree(cx: &Context, client: &Client, top: &str) -> Result<usize> {
    let is_too_wide = |error: &anyhow::Error| {
        error.downcast_ref().and_then(Error::code) == Some(ErrorCode::MARSHALLING_ERROR)
    };
    let (paths, ephemerals) = match subtree(client, top).await {
        Err(error) if is_too_wide(&error) => return remove_in_parts(cx, client, top).await,
        listed => listed?,
    };
    sample('-', &paths);
    if ephemerals > 0 {
        output::warn(format!(
            "this includes {} of running clients, such as locks",
            count(ephemerals, "ephemeral node")
        ));
    }
    cx.output
        .confirm(&format!("Delete {} in {top}?", count(paths.len(), "node")))?;
    let deletes = paths.iter().rev().map(|path| op::delete(path, None));
    send(client, deletes, Some(ErrorCode::NO_NODE)).await?;
    Ok(paths.len())
}

/// Deletes some children at a time, and descends into those that turn out to have their own.
async fn remove_in_parts(cx: &Context, client: &Client, top: &str) -> Result<usize> {
    let all = match client
        .request(Request::GetAllChildrenNumber { path: top.into() })
        .await?
    {
        Response::Number(below) => below.unsigned_abs() as usize + 1,
        other => unreachable!("a number is no {other:?}"),
    };
    output::warn(
        "there are too many children to list first. Ephemeral nodes among them, such as locks, are deleted, too",
    );
    cx.output
        .confirm(&format!("Delete {} in {top}?", count(all, "node")))?;
    let progress = Progress::start("deleting");
    let (mut parents, mut deleted) = (vec![top.to_owned()], 0);
    let stopped = |deleted| format!("stopped with {deleted} of {all} nodes deleted");
    while let Some(parent) = parents.pop() {
        let mut paths = some_children(client, &parent)
            .await
            .with_context(|| stopped(deleted))?;
        match paths.is_empty() {
            true => paths.push(parent),
            false => parents.push(parent),
        }
        let replies = Vec::from_iter(paths.iter().map(|it| client.request(op::delete(it, None))));
        for (path, reply) in paths.into_iter().zip(replies) {
            match reply.await {
                Ok(_) => deleted += 1,
                Err(error) if error.code() == Some(ErrorCode::NOT_EMPTY) => parents.push(path),
                Err(error) if error.code() == Some(ErrorCode::NO_NODE) => {}
                Err(error) => return Err(error).context(stopped(deleted)),
            }
        }
        progress.set(format!("deleting: {deleted} of {all}"));
    }
    Ok(deleted)
}

async fn some_children(client: &Client, parent: &str) -> Result<Vec<String>> {
    match client
        .request(Request::GetSomeChildren {
            path: parent.into(),
        })
        .await
    {
        Ok(Response::Names(names)) => Ok(names.iter().map(|it| path::join(parent, it)).collect()),
        Ok(other) => unreachable!("a list is no {other:?}"),
        Err(error) if error.code() == Some(ErrorCode::NO_NODE) => Ok(Vec::new()),
        Err(error) if error.code() == Some(ErrorCode::UNIMPLEMENTED) => {
            Err(error).context(IS_APACHE)
        }
        Err(error) => Err(error.into()),
    }
}

const IS_APACHE: &str =
    "this server cannot list children in parts: it is Apache's. Ask one that runs zookeeper-node";
