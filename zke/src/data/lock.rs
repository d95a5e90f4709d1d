//! `lock`: shows the queue of a lock, a semaphore or an election, as Curator and kazoo build it. It
//! takes no lock.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Result, bail};
use futures::future::join_all;
use node_client::SessionId;
use node_core::replica::path;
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
        let (queue, holders) = queue(&path, ephemerals(view.clone(), &path).await?)?;
        if queue.is_empty() {
            output::note(format!("nobody holds {path}: it has no ephemeral nodes"));
            return Ok(());
        }
        let addresses = match view {
            View::Live(_) if cx.login.is_super => {
                let mut clients = crate::sessions::clients(cx, i64::MAX).await?;
                let owner = |it: &Entry| it.stat.ephemeral_owner.cast_unsigned();
                // A client that has just died is only in the journal.
                if !queue.iter().all(|it| clients.contains_key(&owner(it))) {
                    clients = crate::sessions::clients(cx, 0).await?;
                }
                clients
                    .into_iter()
                    .map(|(id, it)| (format!("{id:#x}"), it))
                    .collect()
            }
            View::Live(_) => addresses(&cx.servers().await?).await?,
            View::Stored(..) => HashMap::new(),
        };
        let mut rows = Vec::new();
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

/// The ephemeral nodes of a subtree, the oldest first.
async fn ephemerals(view: View, path: &str) -> Result<Vec<Entry>> {
    let (mut walk, mut all) = (
        Walk::start(view, path, Detail::Data, None).await?,
        Vec::new(),
    );
    while let Some((_, entry)) = walk.next().await? {
        all.extend((entry.stat.ephemeral_owner != 0).then_some(entry));
    }
    all.sort_by_key(|entry| (entry.stat.czxid, number(entry)));
    walk.finish().map(|()| all)
}

/// The contenders, and how many of the first ones hold the lock.
fn queue(top: &str, mut all: Vec<Entry>) -> Result<(Vec<Entry>, usize)> {
    let stranger = all.first().map(|entry| entry.path.clone());
    let is_in = |entry: &Entry, folder: &str| path::parent(&entry.path) == folder;
    let is_lease = |entry: &mut Entry| {
        let name = entry.name();
        let of_kazoo = name.len() == 32 && name.bytes().all(|it| it.is_ascii_hexdigit());
        let of_curator = name.contains("-lease-") && number(entry).is_some();
        (of_kazoo || of_curator) && (is_in(entry, top) || is_in(entry, &path::join(top, "leases")))
    };
    let mut leases = Vec::from_iter(all.extract_if(.., is_lease));
    if let Some(newest) = leases.last() {
        // Curator's first waiter has a lease already, and keeps the inner lock until that counts.
        all.retain(|entry| is_in(entry, &path::join(top, "locks")));
        let is_waiting = all.first().is_some_and(|it| {
            it.stat.czxid < newest.stat.czxid
                && it.stat.ephemeral_owner == newest.stat.ephemeral_owner
        });
        let holders = leases.len() - usize::from(is_waiting);
        leases.extend(all.into_iter().skip(is_waiting.into()));
        return Ok((leases, holders));
    }
    all.retain(|entry| entry.path == top || is_in(entry, top) && number(entry).is_some());
    if let Some(stranger) = stranger.filter(|_| all.is_empty()) {
        bail!(
            "{top} has an unknown layout, with ephemeral nodes like {stranger}. `find --ephemeral` lists them"
        );
    }
    all.sort_by_key(number);
    let is_reader = |entry: &&Entry| READERS.iter().any(|mark| entry.name().contains(mark));
    let holders = all.iter().take_while(is_reader).count().max(1);
    Ok((all, holders))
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
        output::note(
            "to see the addresses, add --super, or `cons` to the servers' 4lw.commands.whitelist",
        );
    }
    Ok(all)
}

/// Curator's and kazoo's marks for those who share a lock.
const READERS: [&str; 2] = ["__READ__", "__rlock__"];
