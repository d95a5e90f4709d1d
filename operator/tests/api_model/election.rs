//! How the servers find a leader and catch up with it.

use operator::membership::{Membership, Role, ServerId};
use operator::move_leader::MoveError;
use operator::wanted::render::super_digest;

use super::ensemble::{Kind, Mode, Server};
use super::world::{Volume, World};

impl World {
    /// Begins a history if all voters that a server knows have none either. If one of them has a
    /// history, the server takes part without a vote.
    pub fn begin_anew(&mut self) {
        let has_none = |server: &Server| {
            let volume = self.volumes.get(&server.volume);
            server.mode == Mode::Looking && volume.is_some_and(|volume| volume.disk.zxid == 0)
        };
        let alone = |server: &&Server| {
            let mut voters = server.view.voters();
            server.may_begin
                && has_none(server)
                && voters.all(|id| self.server(id).is_some_and(has_none))
        };
        let found = self.ensemble.servers.values().find(alone);
        let id = found.map(|server| server.id);
        if let Some(id) = id.filter(|_| self.ensemble.acknowledged > 0) {
            self.violation(format!(
                "member {id} begins a history of its own beside the ensemble's"
            ));
        }
    }

    /// Makes leaders without a quorum step down.
    pub fn keep_leader(&mut self) {
        let Some(leader) = self.ensemble.leader.clone() else {
            return;
        };
        let quorate = self.ensemble.servers.get(&leader).is_some_and(|server| {
            let committed = self.ensemble.committed.clone().unwrap_or_default();
            let behind = committed.voters().filter(|id| {
                self.server(*id).is_some_and(|it| {
                    let there =
                        matches!(it.mode, Mode::Syncing(_) | Mode::Leading | Mode::Following);
                    there && it.barred == 0
                })
            });
            self.connected(server) && behind.count() >= committed.quorum()
        });
        if !quorate {
            self.ensemble.leader = None;
        }
    }

    /// Lets servers that look for a leader learn a newer membership from the voters that they know.
    pub fn learn(&mut self) {
        let pods: Vec<String> = self.ensemble.servers.keys().cloned().collect();
        for pod in pods {
            let server = self.ensemble.servers[&pod].clone();
            if server.mode != Mode::Looking || !self.connected(&server) {
                continue;
            }
            let known = server.view.voters().filter_map(|id| self.server(id));
            let answering = known.filter(|it| !matches!(it.mode, Mode::Starting(_)));
            let newest = answering.map(|it| &it.view).max_by_key(|view| view.version);
            let Some(view) = newest
                .filter(|view| view.version > server.view.version)
                .cloned()
            else {
                continue;
            };
            if let Some(volume) = self.volumes.get_mut(&server.volume) {
                volume.disk.working_copy = Some(view.clone());
            }
            let server = self.ensemble.servers.get_mut(&pod);
            server.expect("it was just listed").view = view;
        }
    }

    pub fn elect(&mut self) {
        for server in self.ensemble.servers.values_mut() {
            if !matches!(server.mode, Mode::Starting(_)) {
                server.mode = Mode::Looking;
            }
        }
        if self.ensemble.leaderless <= ELECTION_TICKS {
            return;
        }
        let looking: Vec<(&String, &Server, u64)> = self
            .ensemble
            .servers
            .iter()
            .filter(|(_, server)| server.mode == Mode::Looking && self.connected(server))
            .map(|(pod, server)| {
                (
                    pod,
                    server,
                    self.volumes
                        .get(&server.volume)
                        .map_or(0, |volume| volume.disk.zxid),
                )
            })
            .collect();
        // The first members have no history, but can vote.
        let whole = |server: &Server, zxid: u64| {
            let volume = self.volumes.get(&server.volume);
            let is_first = self.ensemble.epoch == 0 || volume.is_some_and(|it| it.disk.is_founder);
            zxid > 0 || is_first || server.kind == Kind::Old
        };
        let votes = |server: &Server| {
            server.barred == 0 && server.view.role(ServerId(server.id)) == Some(Role::Voter)
        };
        let mut candidates: Vec<_> = looking
            .iter()
            .filter(|(_, server, zxid)| votes(server) && whole(server, *zxid))
            .filter(|(_, server, zxid)| *zxid >= server.promoted_at)
            .collect();
        candidates.sort_by_key(|(_, server, zxid)| {
            std::cmp::Reverse((*zxid, server.view.version, server.id))
        });
        let elected = candidates.iter().find(|(_, candidate, zxid)| {
            let supports = |(_, server, own): &&(&String, &Server, u64)| {
                votes(server)
                    && whole(server, *own)
                    && candidate.view.role(ServerId(server.id)) == Some(Role::Voter)
                    && server.view.role(ServerId(candidate.id)) == Some(Role::Voter)
                    && own <= zxid
                    && server.at_least <= *zxid
            };
            // A history begins when all voters have seen each other.
            let needed = match zxid {
                0 => candidate.view.voters().count(),
                _ => candidate.view.quorum(),
            };
            looking.iter().filter(supports).count() >= needed
        });
        let Some((pod, server, _)) = elected else {
            return;
        };
        let (pod, server) = ((*pod).clone(), (*server).clone());
        self.lead(&pod, &server);
    }

    /// Lets the leader at this address hand over. That takes less than a moment.
    pub fn move_leader(
        &mut self,
        address: &str,
        password: &str,
        to: ServerId,
    ) -> Result<(), MoveError> {
        let leads = |it: &&Server| it.mode == Mode::Leading && self.is_serving(it);
        let Some(leader) = self.server_at(address).filter(leads) else {
            return Err(MoveError::Unanswered("no leader is there".into()));
        };
        if leader.super_digest != super_digest(password) {
            return Err(MoveError::Password);
        }
        let follows =
            |it: &Server| it.id == to.0 && it.mode == Mode::Following && self.connected(it);
        let mut servers = self.ensemble.servers.iter();
        let found = servers.find(|(_, it)| follows(it) && self.voters().contains(&to));
        let Some((pod, next)) = found.map(|(pod, it)| (pod.clone(), it.clone())) else {
            return Err(MoveError::Refused(format!("server {to} is down")));
        };
        for server in self.ensemble.servers.values_mut() {
            if server.mode.serves() {
                server.mode = Mode::Syncing(1);
            }
        }
        self.lead(&pod, &next);
        self.follow();
        Ok(())
    }

    fn lead(&mut self, pod: &str, server: &Server) {
        let held = self
            .volumes
            .get(&server.volume)
            .map_or(0, |volume| volume.disk.held);
        match self.ensemble.committed {
            None if server.promoted_at > 0 => self.leave_source(held),
            None => self.check_empty_start_is_approved(),
            Some(_) => {}
        }
        if held < self.ensemble.acknowledged {
            let acknowledged = self.ensemble.acknowledged;
            self.violation(format!(
                "old data replaces newer: server {} leads with {held} of {acknowledged} acknowledged writes",
                server.id
            ));
        }
        if let Some(committed) = self.ensemble.committed.clone()
            && committed != server.view
        {
            self.violation(format!(
                "member {} leads with {:?}, but {committed:?} is committed",
                server.id, server.view
            ));
        }
        let ensemble = &mut self.ensemble;
        let is_founder = |it: &&Server| ensemble.epoch == 0 && it.mode == Mode::Looking;
        for founder in ensemble.servers.values().filter(is_founder) {
            let votes = server.view.role(ServerId(founder.id)) == Some(Role::Voter);
            if let Some(Volume { disk, .. }) = self.volumes.get_mut(&founder.volume) {
                disk.is_founder = votes;
            }
        }
        ensemble.committed = Some(server.view.clone());
        ensemble.epoch += 1;
        ensemble.zxid = ensemble.epoch << 32;
        ensemble.leader = Some(pod.to_owned());
        let zxid = ensemble.zxid;
        ensemble.servers.get_mut(pod).expect("it was elected").mode = Mode::Leading;
        if let Some(volume) = self.volumes.get_mut(&server.volume) {
            volume.disk.zxid = zxid;
        }
        self.note(format!(
            "member {} leads epoch {}",
            server.id, self.ensemble.epoch
        ));
    }

    /// Lets servers that look for a leader find it, catch up, and serve.
    pub fn follow(&mut self) {
        let Some(leader) = self
            .ensemble
            .leader
            .clone()
            .and_then(|pod| self.ensemble.servers.get(&pod).cloned())
        else {
            return;
        };
        let committed = self.ensemble.committed.clone().unwrap_or_default();
        let (zxid, acknowledged) = (self.ensemble.zxid, self.ensemble.acknowledged);
        let pods: Vec<String> = self.ensemble.servers.keys().cloned().collect();
        for pod in pods {
            let server = self.ensemble.servers[&pod].clone();
            let knows = server.view.role(ServerId(leader.id)).is_some();
            let mode = match server.mode {
                _ if !self.connected(&server) => match server.mode {
                    Mode::Starting(left) => Mode::Starting(left),
                    _ => Mode::Looking,
                },
                Mode::Looking if knows => Mode::Syncing(1 + server.slow),
                Mode::Syncing(left) if left > 1 => Mode::Syncing(left - 1),
                Mode::Syncing(_) => joined_as(&committed, &server),
                mode => mode,
            };
            let synced = matches!(server.mode, Mode::Syncing(_)) && mode.serves();
            let server = self
                .ensemble
                .servers
                .get_mut(&pod)
                .expect("it was just listed");
            server.mode = mode;
            if synced {
                if committed.role(ServerId(server.id)) != Some(Role::Voter) {
                    // Only a voter may have forgotten a promise.
                    server.barred = 0;
                }
                server.view = committed.clone();
                if let Some(Volume { disk, .. }) = self.volumes.get_mut(&server.volume) {
                    (disk.zxid, disk.held) = (zxid, acknowledged);
                    disk.working_copy = Some(committed.clone());
                }
            }
        }
    }
}

/// The mode of a learner that has caught up. A learner that is not in the membership follows
/// without a vote.
fn joined_as(committed: &Membership, server: &Server) -> Mode {
    match committed.role(ServerId(server.id)) {
        Some(Role::Observer) => Mode::Observing,
        Some(Role::Voter) if server.barred > 0 => Mode::Observing,
        Some(Role::Voter) | None => Mode::Following,
    }
}

/// Moments until servers without a leader have elected another one.
const ELECTION_TICKS: u32 = 1;
