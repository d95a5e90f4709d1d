//! Orders of the peer to the network and the disk, and its lines for the administrator.

use std::time::Instant;

use anyhow::anyhow;
use node_core::member;
use node_core::peer::effect::{Effect, LinkId, RoleInfo};
use node_core::peer::logged_diff::LoggedDiff;
use node_core::proto::quorum::Packet;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};

use super::persist;
use super::{Driver, no_disk};
use crate::config::dynamic;
use crate::disk::Disk;
use crate::link::CatchUp;
use crate::net::election::ElectionCommand;
use crate::net::quorum;
use crate::shared::Shared;
use crate::storage::StorageError;

impl Driver {
    pub(super) async fn effect(&mut self, effect: Effect) -> anyhow::Result<()> {
        // These files are small. Other work on the disk may take long although the disk is good.
        let saves = matches!(
            effect,
            Effect::SaveAcceptedEpoch(_)
                | Effect::SaveCurrentEpoch(_)
                | Effect::HistoryWhole
                | Effect::SaveConfig(_)
                | Effect::SaveNextConfig(_)
                | Effect::ForgetNextConfig
        );
        if saves {
            self.shared.status.lock().saves_since = Some(Instant::now());
        }
        match effect {
            Effect::Notify { to, notification } => {
                self.elect(ElectionCommand::Send(to, notification));
            }
            Effect::Dial { leader, link } => self.dial(leader, link),
            Effect::CloseLink(link) => self.links.close(link),
            Effect::Send { link, packet } => self.send(link, &packet),
            Effect::SendSnapshot {
                link,
                zxid,
                or_diff,
            } => {
                self.catch_up(link, zxid, or_diff);
            }
            Effect::InstallSnapshot { link, zxid, rest } => {
                let snapshot = self.links.take_snapshot(link)?;
                let replica = member::restored(snapshot, zxid, rest)?;
                self.shared.replace_replica(replica);
            }
            Effect::KeepData => {
                let (shared, report) = (self.shared.clone(), self.report.clone());
                let open = move || Ok(Disk::open(&shared, &report)?);
                self.disk = Some(self.wait_for(open).await?);
            }
            Effect::SaveAcceptedEpoch(epoch) => {
                self.on_disk(move |disk| disk.save_accepted(epoch)).await?
            }
            Effect::SaveCurrentEpoch(epoch) => {
                self.on_disk(move |disk| disk.save_current(epoch)).await?
            }
            Effect::HistoryWhole => self.on_disk(|disk| disk.trust()).await?,
            Effect::SaveConfig(config) => self.save_config(&config).await?,
            Effect::SaveNextConfig(config) => self.save_next_config(&config).await?,
            Effect::ForgetNextConfig => {
                let path = self.shared.config.path.clone();
                let forget = move || Ok(dynamic::remove_next(&path)?);
                self.wait_for(forget).await?;
            }
            Effect::LeaderLost(reason) => self.leader_lost(reason),
            Effect::RoleChanged(role) => self.role_changed(&role),
            Effect::NotVoting(why) => tracing::warn!("{why}"),
            Effect::Halt(line) => return Err(anyhow!("a rule of the protocol is broken: {line}")),
        }
        if saves {
            self.shared.status.lock().saves_since = None;
        }
        Ok(())
    }

    pub(super) fn send(&mut self, link: LinkId, packet: &Packet) {
        if matches!(packet, Packet::Diff(_) | Packet::Trunc { .. }) {
            self.shared.metrics.counted.diffs.add(1);
        }
        self.links.send(link, packet);
    }

    fn catch_up(&mut self, link: LinkId, zxid: Zxid, diff: Option<Box<LoggedDiff>>) {
        let (shared, disk) = (self.shared.clone(), self.disk.as_ref());
        let (snapshot, diff) = (
            shared.begin_snapshot(),
            diff.and_then(|it| disk?.read_diff(*it)),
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

    /// Runs work on the disk that must be done before anything else happens.
    pub(super) async fn on_disk(
        &mut self,
        mut act: impl FnMut(&mut Disk) -> Result<(), StorageError> + Send + 'static,
    ) -> anyhow::Result<()> {
        let mut disk = self.disk.take();
        let work = move || {
            act(disk.as_mut().ok_or_else(no_disk)?)?;
            Ok(disk.take())
        };
        self.disk = self.wait_for(work).await?;
        Ok(())
    }

    async fn wait_for<T: Send + 'static>(
        &mut self,
        act: impl FnMut() -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let lease_ms = self.server.member().peer().leader_heard_at().0;
        let heard_at = self.started + std::time::Duration::from_millis(lease_ms);
        let begun = Instant::now();
        let done = persist::until_done(&mut self.clients, heard_at, act).await;
        self.requests.note_wait(begun);
        let leadership = &self.shared.metrics.leadership;
        leadership.lock().waited(begun, Instant::now());
        self.clock = super::clock(self.started);
        done
    }

    pub(super) fn elect(&self, command: ElectionCommand) {
        if let Some(election) = &self.election {
            // The port's task ends only with the process.
            let _ = election.send(command);
        }
    }

    fn dial(&self, leader: ServerId, link: LinkId) {
        let peer = self.server.member().peer();
        let member = peer
            .last_seen_config()
            .member(leader)
            .or_else(|| peer.config().member(leader));
        let addresses = member.map_or(&[][..], |member| &member.addresses);
        let addresses = addresses.iter().map(|a| (a.host.clone(), a.quorum_port));
        tokio::spawn(quorum::dial(
            link,
            addresses.collect(),
            self.shared.clone(),
            self.report.clone(),
        ));
    }

    async fn save_config(&mut self, config: &QuorumConfig) -> anyhow::Result<()> {
        let shared = self.shared.clone();
        if let Some(quorum) = &shared.config.quorum {
            let gives_client_port = config
                .member(quorum.my_id)
                .is_some_and(|member| member.client.is_some())
                && quorum_has_client(&shared);
            let (path, text) = (shared.config.path.clone(), config.to_string());
            let version = config.version;
            let activate = move || {
                dynamic::activate(&path, &text, version, gives_client_port)?;
                Ok(())
            };
            self.wait_for(activate).await?;
        }
        let mut status = shared.status.lock();
        status.config = config.to_string();
        status.quorum_size = config.voters().count();
        drop(status);
        tracing::info!(version = %config.version, "the ensemble has a new configuration");
        self.members_changed(config);
        Ok(())
    }

    async fn save_next_config(&mut self, config: &QuorumConfig) -> anyhow::Result<()> {
        let (path, text) = (self.shared.config.path.clone(), config.to_string());
        let save = move || Ok(dynamic::save_next(&path, &text)?);
        self.wait_for(save).await?;
        self.members_changed(config);
        Ok(())
    }

    fn members_changed(&self, config: &QuorumConfig) {
        let leadership = &self.shared.metrics.leadership;
        leadership.lock().reconfigured(Instant::now());
        self.elect(ElectionCommand::Members(config.clone()));
    }

    fn role_changed(&self, role: &RoleInfo) {
        let leader = role
            .leader
            .map_or("none".to_owned(), |leader| leader.to_string());
        tracing::info!(state = ?role.state, epoch = %role.epoch, leader, why = role.why, "role");
        self.count_role(role);
    }
}

/// True if this server's line in the configuration has a client address. Otherwise the listener was bound from the keys
/// of the client port, and these stay in the static file.
fn quorum_has_client(shared: &Shared) -> bool {
    let quorum = shared.config.quorum.as_ref();
    quorum
        .and_then(|quorum| quorum.membership.server(quorum.my_id))
        .is_some_and(|server| server.client.is_some())
}
