//! Whole trees: sends one to a learner, receives a leader's, and loads this server's own again.

use node_core::member::config_in;
use node_core::peer::effect::{Input, LinkId};
use node_core::peer::logged_diff::LoggedDiff;
use node_core::zxid::Zxid;

use super::Driver;
use crate::inbox::{Message, Received};
use crate::link::feed::SnapshotFeed;
use crate::link::{CatchUp, logged};

impl Driver {
    pub(super) fn catch_up(&mut self, link: LinkId, zxid: Zxid, diff: Option<Box<LoggedDiff>>) {
        let shared = self.shared.clone();
        let (snapshot, diff) = (
            SnapshotFeed::begin(shared.clone()),
            diff.and_then(|it| logged::read_diff(&shared, *it, link.is_of_site())),
        );
        let diff = Box::pin(async move {
            let packets = match diff {
                Some(diff) => diff.await,
                None => None,
            };
            let counted = &shared.metrics.counted;
            packets
                .as_ref()
                .map_or(&counted.snaps, |_| &counted.diffs)
                .add(1);
            packets
        });
        self.links.send_catch_up(
            link,
            CatchUp {
                zxid,
                snapshot,
                diff,
            },
        );
    }

    /// Tells the peer if [`catch_up`](Self::catch_up) would send this DIFF.
    pub(super) fn check_log(&self, link: LinkId, diff: LoggedDiff) {
        let Some(found) = logged::read_diff(&self.shared, diff, link.is_of_site()) else {
            return;
        };
        let report = self.report.clone();
        tokio::spawn(async move {
            if found.await.is_some() {
                report.send(Message::Peer(Input::LogSuffices(link)));
            }
        });
    }

    /// Loads the replica from disk again.
    pub(super) async fn reload(&mut self) -> anyhow::Result<()> {
        let work = self.lend_disk(|disk| disk.reload());
        self.disk = self.wait_for(work).await?;
        Ok(())
    }

    /// Tells the peer, which sees no trees, about a snapshot.
    pub(super) async fn snapshot_received(
        &mut self,
        link: LinkId,
        zxid: Zxid,
        received: Box<Received>,
    ) -> anyhow::Result<()> {
        let peer = self.server.member().peer();
        let (is_standby, is_kin) = (peer.standby_at().is_some(), peer.learns_from_kin());
        let input = match &*received {
            Received::Loaded(it, _)
                if is_standby
                    && let Some(path) =
                        self.shared.replica.read().tree().lost_in(&it.tree, is_kin) =>
            {
                Input::SnapshotLacks { link, path }
            }
            Received::Loaded(it, _) => Input::SnapshotReceived {
                link,
                zxid,
                config: config_in(&it.tree),
            },
            Received::Spooled(_, config) => Input::SnapshotReceived {
                link,
                zxid,
                config: config.clone(),
            },
        };
        self.links.keep_snapshot(link, received);
        self.input(input).await
    }
}
