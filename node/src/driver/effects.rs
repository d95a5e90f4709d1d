//! Orders of the peer to the network and the disk, and its lines for the administrator.

use std::time::Instant;

use anyhow::{anyhow, bail};
use node_core::member::work::Clients;
use node_core::peer::cause::DropCause;
use node_core::peer::effect::{Effect, LinkId, RoleInfo};
use node_core::peer::{HOME, Peer};

use node_core::limits;
use node_core::proto::election::Notification;
use node_core::proto::quorum::Packet;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};

use super::persist;
use super::{Driver, no_disk};
use crate::backlog::BacklogReader;
use crate::config::dynamic;
use crate::disk::Disk;
use crate::metrics::Metrics;
use crate::restart::Diverged;

use crate::net::election::ElectionCommand;
use crate::net::sites::calls;
use crate::net::{listeners, quorum};
use crate::storage::watchdog::Watchdog;
use crate::storage::{StorageError, store};

impl Driver {
    pub(super) async fn effect(&mut self, effect: Effect) -> anyhow::Result<()> {
        match effect {
            Effect::Notify { to, notification } => self.notify(to, notification),
            Effect::Probe(to) => self.elect(ElectionCommand::Probe(to)),
            Effect::Dial { leader: HOME, link } => {
                tokio::spawn(calls::dial(link, self.shared.clone(), self.report.clone()));
            }
            Effect::Dial { leader, link } => self.dial(leader, link),
            Effect::CloseLink(link) => self.links.close(link),
            Effect::Send { link, packet } => self.send(link, &packet),
            Effect::SendSnapshot {
                link,
                zxid,
                or_diff,
            } => self.catch_up(link, zxid, or_diff),
            Effect::CheckLog { link, diff } => self.check_log(link, *diff),
            Effect::SendBacklog {
                link,
                learner,
                backlog,
            } => {
                let reader = BacklogReader::start(self.disk()?.dirs(), learner, *backlog);
                self.shared.metrics.counted.diffs.add(1);
                self.links.send_backlog(link, reader);
            }
            Effect::InstallSnapshot {
                link,
                zxid,
                rest,
                compare_after,
                shared,
                is_fuzzy,
            } => {
                self.keep_copy(link, is_fuzzy);
                self.install(link, zxid, rest, (compare_after, shared))
                    .await?;
            }
            Effect::KeepData => self.keep_data().await?,
            Effect::SaveAcceptedEpoch(epoch) => {
                self.save_on_disk(move |disk| disk.save_accepted(epoch))
                    .await?
            }
            Effect::SaveCurrentEpoch(epoch) => {
                self.save_on_disk(move |disk| disk.save_current(epoch))
                    .await?
            }
            Effect::HistoryWhole => self.trust().await?,
            Effect::NoteIdentity(identity) => self.disk()?.note_identity(*identity),
            Effect::KeepHistory {
                committed,
                is_accepted,
            } => self.keep_history(committed, is_accepted).await?,
            Effect::SaveConfig(config) => self.save_config(&config).await?,
            Effect::SaveNextConfig(config) => self.save_next_config(&config).await?,
            Effect::ForgetNextConfig => self.forget_next_config().await?,
            Effect::Dropped { learner, cause } => dropped(&self.shared.metrics, learner, cause),
            Effect::Left(cause) => self.gauges.left = Some(cause),
            Effect::LeaderLost(reason) => self.leader_lost(reason),
            Effect::RoleChanged(role) => self.role_changed(&role),
            Effect::NotVoting(why) | Effect::Warn(why) => tracing::warn!("{why}"),
            Effect::NoteMismatch(differs) => self.mismatch.set(self.disk.as_ref(), differs),
            Effect::StartOver(zxid) => return self.start_over(zxid).await,
            Effect::Superseded => bail!(
                "another server has taken over this one's id while it was cut off. Start this one again only if the other is gone"
            ),
            Effect::Halt(line) => return Err(anyhow!("a rule of the protocol is broken: {line}")),
        }
        Ok(())
    }

    fn notify(&mut self, to: ServerId, vote: Notification) {
        self.elect(ElectionCommand::Send(to, vote));
    }

    async fn forget_next_config(&mut self) -> anyhow::Result<()> {
        let path = self.shared.config.path.clone();
        self.save(move || Ok(dynamic::remove_next(&path)?)).await
    }

    async fn keep_data(&mut self) -> anyhow::Result<()> {
        let (shared, report) = (self.shared.clone(), self.report.clone());
        let open = move || Ok(Disk::open(&shared, &report)?);
        self.disk = Some(self.wait_for(open).await?);
        Ok(())
    }

    async fn trust(&mut self) -> anyhow::Result<()> {
        let identity = self.server.member().peer().identity().clone();
        self.save_on_disk(move |disk| disk.trust(identity.clone()))
            .await
    }

    /// Always ends with an error, at which the process starts again.
    async fn start_over(&mut self, zxid: Zxid) -> anyhow::Result<()> {
        self.clients.close_all();
        // A leader has counted none, because the digests in the proposals were its own.
        let mismatches = self.shared.metrics.counted.digest_mismatches.get() + 1;
        let diverged = Diverged { zxid, mismatches };
        tracing::error!(
            "Digests are not matching: {diverged}. It keeps its files under names that begin with damaged., and gets the leader's data. See the runbook ZooKeeperDigestMismatch"
        );
        if self.disk.is_some() {
            let why = diverged.to_string();
            self.save_on_disk(move |disk| store::distrust(&disk.dirs(), &why))
                .await?;
        }
        Err(diverged.into())
    }

    pub(super) fn send(&mut self, link: LinkId, packet: &Packet) {
        if matches!(packet, Packet::Diff(_) | Packet::Trunc { .. }) {
            self.shared.metrics.counted.diffs.add(1);
        }
        if !self.links.send(link, packet) {
            overflowed(&self.shared.metrics, self.server.member().peer(), link);
        }
    }

    pub(super) async fn save_on_disk(
        &mut self,
        act: impl FnMut(&mut Disk) -> Result<(), StorageError> + Send + 'static,
    ) -> anyhow::Result<()> {
        let work = self.lend_disk(act);
        self.disk = self.save(work).await?;
        Ok(())
    }

    /// Takes the disk away for work on another thread. That work returns it once it has succeeded.
    pub(super) fn lend_disk<A: FnMut(&mut Disk) -> Result<(), StorageError>>(
        &mut self,
        mut act: A,
    ) -> impl FnMut() -> anyhow::Result<Option<Disk>> + use<A> {
        let mut disk = self.disk.take();
        move || {
            act(disk.as_mut().ok_or_else(no_disk)?)?;
            Ok(disk.take())
        }
    }

    /// Waits until a small file is written. If that takes long, the disk is bad. Other work may
    /// take long on a good disk.
    async fn save<T: Send + 'static>(
        &mut self,
        act: impl FnMut() -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        self.shared.status.lock().saves_since = Some(Instant::now());
        let done = self.wait_for(act).await;
        self.shared.status.lock().saves_since = None;
        done
    }

    /// Runs work on the disk that must be done before anything else happens. While its flushes end
    /// in time, the other servers hear that this one is alive.
    pub(super) async fn wait_for<T: Send + 'static>(
        &mut self,
        act: impl FnMut() -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let lease_ms = self.server.member().peer().leader_heard_at().0;
        let heard_at = self.started + std::time::Duration::from_millis(lease_ms);
        let begun = Instant::now();
        // The packets of earlier steps need not wait.
        self.links.wake();
        let watchdog = Watchdog::default();
        let time_limit = self.shared.time_limit(limits::DISK_STUCK_MS);
        // Boxed, because it is rare, and every step of the driver would have to make room for it.
        let mut work = Box::pin(persist::until_done(
            &mut self.clients,
            heard_at,
            watchdog.clone(),
            act,
        ));
        let done = loop {
            if let Ok(done) = tokio::time::timeout(limits::ALIVE_EVERY, &mut work).await {
                break done;
            }
            if watchdog
                .stuck_at(time_limit)
                .is_some_and(|at| Instant::now() < at)
            {
                let peer = self.server.member().peer();
                for link in peer.links_for_alive() {
                    if !self.links.send(link, &Packet::Alive) {
                        overflowed(&self.shared.metrics, peer, link);
                    }
                }
                self.links.wake();
            }
        };
        self.requests.note_wait(begun);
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
        let quorum = self.shared.config.quorum.as_ref();
        let master_port = quorum
            .and_then(|it| it.observer_master_port)
            // Only voters open that port.
            .filter(|_| link.is_via_master() && peer.config().is_voter(leader));
        let known = &self.shared.addresses;
        let addresses = addresses.iter().map(|a| {
            (
                known.host_of(leader, &a.host),
                master_port.unwrap_or(a.quorum_port),
            )
        });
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
            shared.addresses.note_hosts(quorum.my_id, config);
            let (shared, my_id, config) = (
                shared.clone(),
                quorum.my_id,
                shared.addresses.locate(config),
            );
            let activate = move || {
                let first_line = listeners::first_line(&shared.config);
                dynamic::activate_for(&shared.config.path, &config, my_id, first_line)?;
                Ok(())
            };
            self.save(activate).await?;
        }
        let mut status = shared.status.lock();
        status.config = config.to_string();
        status.quorum_size = config.voters().count();
        drop(status);
        tracing::info!(version = %config.version, "the ensemble has a new configuration");
        self.elect(ElectionCommand::Members(config.clone()));
        Ok(())
    }

    async fn save_next_config(&mut self, config: &QuorumConfig) -> anyhow::Result<()> {
        let (path, text) = (self.shared.config.path.clone(), config.to_string());
        let save = move || Ok(dynamic::save_next(&path, &text)?);
        self.save(save).await?;
        self.elect(ElectionCommand::Members(config.clone()));
        Ok(())
    }

    fn role_changed(&mut self, role: &RoleInfo) {
        let leader = match role.leader {
            None => "none".to_owned(),
            Some(HOME) => "home".to_owned(),
            Some(leader) => leader.to_string(),
        };
        let cause = self.gauges.left.take();
        cause.inspect(|cause| self.shared.metrics.counted.leaves.add(*cause));
        let cause = cause.map(|cause| tracing::field::display(cause.name()));
        tracing::info!(state = ?role.state, epoch = %role.epoch, leader, why = role.why, cause, "role");
        let words = format!("{:?} in epoch {}, leader {leader}", role.state, role.epoch);
        super::sessions::note_server(&self.shared, zoo::sessions::Event::Role, &words);
        self.count_role(role);
    }
}

/// Reports a link that was closed because its queue was full.
#[cold]
fn overflowed(metrics: &Metrics, peer: &Peer, link: LinkId) {
    match link.is_dialled() {
        true => tracing::warn!("too many requests wait for the leader: disconnected"),
        false => dropped(metrics, peer.learner_of(link), DropCause::QueueFull),
    }
}

fn dropped(metrics: &Metrics, learner: Option<ServerId>, cause: DropCause) {
    if metrics.counted.drops.add(learner, cause, Instant::now()) {
        let server = learner.map_or("unknown".to_owned(), |id| id.to_string());
        tracing::warn!(%server, cause = %cause.name(), "dropped a learner: {}", cause.meaning());
    }
}
