//! `lock`: shows the queue of a lock or an election, as Curator and kazoo build it. It takes no lock.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Result;
use futures::future::join_all;
use node_client::SessionId;
use serde_json::json;
use tokio::time::timeout;

use super::record::Record;
use crate::context::Context;
use crate::servers::Servers;
use crate::view::{Detail, Entry, View};
use crate::walk::Walk;
use crate::{output, time};

#[derive(clap::Args)]
pub(crate) struct Lock {
    /// The parent of the numbered nodes, or an ephemeral node that is the lock itself
    path: String,
}

impl Lock {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (path, view) = (cx.path(&self.path)?, cx.view().await?);
        let queue = queue(view.clone(), &path).await?;
        if queue.is_empty() {
            output::note(format!("nobody holds {path}: it has no numbered children"));
            return Ok(());
        }
        let addresses = match view {
            View::Live(_) => addresses(&cx.servers().await?).await?,
            View::Stored(..) => HashMap::new(),
        };
        let is_reader = |entry: &&Entry| READERS.iter().any(|mark| entry.name().contains(mark));
        let (holders, mut rows) = (
            queue.iter().take_while(is_reader).count().max(1),
            Vec::new(),
        );
        for (index, entry) in queue.iter().enumerate() {
            let session = SessionId(entry.stat.ephemeral_owner).to_string();
            let (state, address) = (
                if index < holders { "holds" } else { "waits" },
                addresses.get(&session),
            );
            if cx.output.is_json() {
                output::json(
                    &json!({"state": state, "session": session, "address": address, "node": Record(entry, Detail::Data)}),
                )?;
            }
            let data = output::safe_lines(entry.bytes()).chars().take(60).collect();
            let address = address.map_or("-", String::as_str).into();
            rows.push(vec![
                state.into(),
                time::local(entry.stat.ctime),
                session,
                address,
                entry.name().into(),
                data,
            ]);
        }
        if cx.output.is_json() {
            return Ok(());
        }
        output::table(
            &["STATE", "ASKED", "SESSION", "ADDRESS", "NODE", "DATA"],
            rows,
        )
    }
}

async fn queue(view: View, path: &str) -> Result<Vec<Entry>> {
    let (mut walk, mut queue) = (
        Walk::start(view, path, Detail::Data, Some(1)).await?,
        Vec::new(),
    );
    while let Some((position, entry)) = walk.next().await? {
        let contends = match position.depth {
            0 => entry.stat.ephemeral_owner != 0,
            _ => number(&entry).is_some(),
        };
        queue.extend(contends.then_some(entry));
    }
    queue.sort_by_key(number);
    walk.finish().map(|()| queue)
}

fn number(entry: &Entry) -> Option<[u8; 10]> {
    entry
        .name()
        .as_bytes()
        .last_chunk()
        .copied()
        .filter(|digits| digits.iter().all(u8::is_ascii_digit))
}

/// The client's address for each session, from lines like ` /10.0.0.7:5123[1](queued=0,sid=0x1,…)`.
async fn addresses(servers: &Servers) -> Result<HashMap<String, String>> {
    let (endpoints, mut all) = (servers.secured()?, HashMap::new());
    let answers = endpoints.iter().map(|it| {
        timeout(
            Duration::from_secs(2),
            it.four_letter_word("cons", 64 << 20),
        )
    });
    let parse = |line: &str| {
        let (before, after) = line.split_once(",sid=")?;
        let address = before.rsplit_once('[')?.0.trim_start_matches([' ', '/']);
        Some((
            after.split([',', ')']).next()?.to_owned(),
            address.to_owned(),
        ))
    };
    for (endpoint, answer) in endpoints.iter().zip(join_all(answers).await) {
        match answer.unwrap_or_else(|late| Err(late.into())) {
            Ok(text) => all.extend(text.lines().filter_map(parse)),
            Err(error) => output::warn(format!(
                "cannot ask {} for its clients: {error}",
                endpoint.address
            )),
        }
    }
    if all.is_empty() {
        output::note("to see the addresses, add `cons` to the servers' 4lw.commands.whitelist");
    }
    Ok(all)
}

/// Curator's and kazoo's marks for those who share a lock.
const READERS: [&str; 2] = ["__READ__", "__rlock__"];
