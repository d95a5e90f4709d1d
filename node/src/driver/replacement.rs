//! Replaces this server's tree by its leader's snapshot. The old tree is compared with that, kept
//! on disk if the two contradict each other, and freed before the new one is built.

use std::sync::Arc;

use anyhow::{Context, anyhow};
use node_core::member;
use node_core::peer::effect::LinkId;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::TxnEntry;
use node_core::replica::Replica;
use node_core::replica::tree::{Dispute, Restored};
use node_core::zxid::Zxid;

use super::Driver;
use crate::inbox::Received;
use crate::shared::Shared;
use crate::storage::files::Dir;
use crate::storage::snapshot::disputed;
use crate::storage::{StorageError, kept};

impl Driver {
    /// Gives the disk the file that was written while the snapshot arrived, so that the tree need
    /// not be written again. A fuzzy one may hold a node twice, and none of our files does.
    pub(super) fn keep_copy(&mut self, link: LinkId, is_fuzzy: bool) {
        let copy = self.links.take_copy(link).filter(|_| !is_fuzzy);
        if let Some(disk) = &mut self.disk {
            disk.received = copy;
        }
    }

    /// Lets the files outlast the snapshot that is about to replace them.
    pub(super) async fn keep_history(
        &mut self,
        committed: Zxid,
        is_accepted: bool,
    ) -> anyhow::Result<()> {
        self.save_on_disk(move |disk| {
            let folder = kept::order(disk.dirs().snap_dir(), committed, is_accepted)?;
            let folder = folder.as_ref().map(|it| tracing::field::display(it.display()));
            match is_accepted {
                true => tracing::warn!(%committed, folder, "this server has writes whose loss was accepted, or data without this ensemble's id: it sets its files aside, and takes the leader's data"),
                false => tracing::error!(%committed, folder, "the leader lacks writes that this server knows to be committed: it sets its files aside, and takes the leader's data. See the runbook ZooKeeperWritesLost"),
            }
            Ok(())
        })
        .await
    }

    pub(super) async fn install(
        &mut self,
        link: LinkId,
        zxid: Zxid,
        rest: Vec<Proposal>,
        (compare_after, common): (Option<Vec<Proposal>>, Zxid),
    ) -> anyhow::Result<()> {
        let compare_after = compare_after.filter(|_| self.shared.tree_options.digest);
        let mut received = self.links.take_snapshot(link)?;
        if let Some(unapplied) = compare_after {
            received = self.compare(received, common, &unapplied, &rest).await?;
        }
        let snapshot = self.load(received).await?;
        self.shared
            .replace_replica(member::restored(snapshot, zxid, rest)?);
        Ok(())
    }

    /// Takes the old tree away, and hands the snapshot back.
    async fn compare(
        &mut self,
        received: Received,
        common: Zxid,
        unapplied: &[Proposal],
        rest: &[Proposal],
    ) -> anyhow::Result<Received> {
        let mut inputs = Some((self.shared.take_replica(), received));
        let mut unapplied = decoded(unapplied)?;
        let rest = decoded(rest)?;
        let dir = self.disk.as_ref().map(|it| it.dirs().snap_dir().clone());
        let shared = self.shared.clone();
        // This is repeated while the disk is too full for the old tree.
        self.wait_for(move || {
            let (old, received) = inputs.as_mut().context(ONCE)?;
            old.replay(&std::mem::take(&mut unapplied));
            if let Some(path) = disputed_node(old, common, received, &rest)? {
                keep(&shared, dir.as_ref(), old, &path)?;
            }
            Ok(inputs.take().context(ONCE)?.1)
        })
        .await
    }

    async fn load(&mut self, received: Received) -> anyhow::Result<Restored> {
        let mut spool = match received {
            Received::Loaded(snapshot, _) => return Ok(*snapshot),
            Received::Spooled(spool, _) => Some(spool),
        };
        let shared = Arc::clone(&self.shared);
        self.wait_for(move || {
            shared.free_replica();
            let spool = spool.take().context(ONCE)?;
            spool.load(shared.tree_options).map_err(unreadable)
        })
        .await
    }
}

fn disputed_node(
    old: &Replica,
    common: Zxid,
    received: &mut Received,
    rest: &[TxnEntry],
) -> anyhow::Result<Option<String>> {
    let mut dispute = Dispute::new(old.tree()).sharing(common);
    match received {
        Received::Loaded(snapshot, _) => dispute.feed_tree(&snapshot.tree),
        Received::Spooled(spool, _) => spool.compare(&mut dispute).map_err(unreadable)?,
    }
    Ok(dispute.finish(rest))
}

/// Saves the old tree, and lets the alert fire.
fn keep(shared: &Shared, dir: Option<&Dir>, old: &mut Replica, path: &str) -> anyhow::Result<()> {
    let fate = match dir {
        Some(dir) => format!("is kept in {}", disputed::keep(dir, old)?.display()),
        None => "is gone, because it keeps no data on disk".into(),
    };
    shared.metrics.counted.digest_mismatches.add(1);
    tracing::error!(
        "Digests are not matching: the leader's snapshot contradicts this server's tree at {path:?}. Either may be right. This server takes the leader's, and its own {fate}. See the runbook ZooKeeperDigestMismatch"
    );
    Ok(())
}

fn decoded(proposals: &[Proposal]) -> anyhow::Result<Vec<TxnEntry>> {
    let entries = proposals.iter().map(|it| TxnEntry::decode(it.data.clone()));
    Ok(entries.collect::<Result<_, _>>()?)
}

/// As text, because the exit code must not say that this server's own files are damaged.
fn unreadable(error: StorageError) -> anyhow::Error {
    anyhow!("cannot load the leader's snapshot; the next start asks for another: {error}")
}

const ONCE: &str = "a snapshot is installed once";
