//! Keeps a copy out of containers and TTL nodes, which the servers delete in time. An ordinary stat
//! does not tell them.

use anyhow::{Result, bail};
use node_client::{Client, Error, ErrorCode, Request, Response};
use node_core::replica::tree::Owner;

use crate::context::{self, Context};
use crate::data::record::Kind;
use crate::output::{self, Exit, count};
use crate::view::{Detail, View};
use crate::walk::BATCH;

/// All that can be read of the nodes of a view. Says so if that is not everything.
pub(in crate::data) async fn most_detail(cx: &mut Context, view: &View) -> Result<Detail> {
    if let View::Stored(..) = view {
        return Ok(Detail::Kind);
    }
    let session = cx.servers().await?.session().await?;
    let answer = session
        .request(Request::GetStoredStat { path: "/".into() })
        .await;
    context::close(session).await;
    match answer {
        Err(error) if error.code() == Some(ErrorCode::UNIMPLEMENTED) => {
            output::warn(
                "this server does not tell containers and TTL nodes, so they count as persistent. Read its data directory to keep them",
            );
            Ok(Detail::Acl)
        }
        Err(error) if error.code().is_none() => Err(error.into()),
        _ => Ok(Detail::Kind),
    }
}

/// Fails if one of these existing nodes is short-lived, unless its original is of that kind, too.
pub(super) async fn refuse_short_lived(cx: &mut Context, nodes: &[(String, Kind)]) -> Result<()> {
    if nodes.is_empty() {
        return Ok(());
    }
    // A server that does not know the request closes the connection, so it gets a session of its
    // own.
    let session = cx.servers().await?.session().await?;
    let found = short_lived(&session.chroot(&cx.root.enter("/"))?, nodes).await;
    context::close(session).await;
    match found {
        Ok(paths) if paths.is_empty() => {}
        Ok(paths) => bail!(Exit::Conflict.because(format!(
            "nothing was changed: the servers would delete the copy in {}, first {}, which is a container or has a TTL. Remove it first",
            count(paths.len(), "node"),
            paths[0]
        ))),
        Err(error) if error.code() == Some(ErrorCode::UNIMPLEMENTED) => output::warn(
            "this server does not tell containers and TTL nodes. If an existing node is one, it is deleted in time, with the copy",
        ),
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

async fn short_lived<'a>(
    client: &Client,
    nodes: &'a [(String, Kind)],
) -> Result<Vec<&'a str>, Error> {
    client.sync("/").await?;
    let mut found = Vec::new();
    for batch in nodes.chunks(BATCH) {
        let ask = |(path, _): &(String, Kind)| {
            client.request(Request::GetStoredStat { path: path.clone() })
        };
        for ((path, wanted), reply) in batch.iter().zip(Vec::from_iter(batch.iter().map(ask))) {
            let owner = match reply.await {
                Ok(Response::Stat(stat)) => Owner::decode(stat.ephemeral_owner, true),
                Ok(other) => unreachable!("a stat is no {other:?}"),
                // Nothing is written to a node that is hidden.
                Err(error) if error.code() == Some(ErrorCode::NO_AUTH) => continue,
                Err(error) => return Err(error),
            };
            match (owner, wanted) {
                (Owner::Nobody, _)
                | (Owner::Container, Kind::Container)
                | (Owner::Ttl(_), Kind::Ttl) => {}
                _ => found.push(path.as_str()),
            }
        }
    }
    Ok(found)
}
