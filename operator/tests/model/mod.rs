//! A model of an ensemble without processes. Members take time to start, to elect a leader and to
//! catch up; they die, stop answering and lose their data. The model knows the truth; the planner
//! only sees what members report.

use std::collections::BTreeMap;

use operator::crd::spec::Retention;
use operator::membership::{Address, Membership, Role, Server, ServerId};
use operator::observed::{Answer, Instance, Member, Observed, State, Unrecoverable};
use operator::plan::Step;
use operator::wanted::cluster::Cluster;
use operator::wanted::desired::{Desired, desired};

/// The true state.
#[derive(Clone, Debug, Default)]
pub(crate) struct World {
    pub initial: Option<Membership>,
    pub committed: Membership,
    pub members: BTreeMap<ServerId, Node>,
    pub leader: Option<ServerId>,
    pub zxid: u64,
    /// Number of changes of the membership that were refused because they were based on an outdated
    /// version.
    pub refused: usize,
}

/// A member.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub role: Role,
    pub founder: bool,
    pub retired: bool,
    pub replaced: bool,
    pub unrecoverable: Option<Unrecoverable>,
    pub undersized: bool,
    pub started: bool,
    pub running: bool,
    pub stopping: bool,
    /// Ticks until it serves, provided that there is a quorum.
    pub warm_up: u32,
    /// Ticks for which it does not answer.
    pub silent: u32,
    pub hash: Option<String>,
    /// The voters in its file.
    pub voters_in_file: Vec<ServerId>,
    pub config_version: u64,
}

impl World {
    /// True if a member currently takes part in a quorum.
    pub(crate) fn serves(&self, id: ServerId) -> bool {
        self.leader.is_some()
            && self
                .members
                .get(&id)
                .is_some_and(|node| node.running && node.warm_up == 0)
    }

    /// The number of voters of the committed membership that serve, and the size of a quorum.
    pub(crate) fn voters(&self) -> (usize, usize) {
        (
            self.committed
                .voters()
                .filter(|id| self.serves(*id))
                .count(),
            self.committed.quorum(),
        )
    }

    /// Lets one moment pass.
    pub(crate) fn tick(&mut self) {
        for node in self.members.values_mut() {
            if node.stopping {
                (node.running, node.stopping) = (false, false);
            }
            node.silent = node.silent.saturating_sub(1);
            if node.running {
                node.warm_up = node.warm_up.saturating_sub(1);
            }
        }
        self.elect();
        let version = self.committed.version;
        if self.leader.is_some() {
            self.zxid += 1;
            for node in self
                .members
                .values_mut()
                .filter(|node| node.running && node.warm_up == 0)
            {
                node.config_version = version;
            }
        }
    }

    fn elect(&mut self) {
        let up = |id: &ServerId| {
            self.members
                .get(id)
                .is_some_and(|node| node.running && node.warm_up == 0)
        };
        let voters: Vec<ServerId> = self.committed.voters().filter(up).collect();
        if voters.len() < self.committed.quorum() {
            self.leader = None;
        } else if self.leader.is_none_or(|leader| !voters.contains(&leader)) {
            self.leader = voters.last().copied();
            self.zxid = ((self.zxid >> 32) + 1) << 32;
        }
    }

    /// True if a member's file lists a majority of the voters.
    fn leads_to_others(&self, node: &Node) -> bool {
        let voters = self.committed.voters();
        voters.filter(|id| node.voters_in_file.contains(id)).count() >= self.committed.quorum()
    }

    /// The state as the planner observes it.
    pub(crate) fn observe(&self) -> Observed {
        let mut observed = Observed {
            initial: self.initial.clone(),
            remembered: (self.zxid > 0).then(|| self.committed.clone()),
            ..Observed::default()
        };
        for (id, node) in &self.members {
            let state = match self.committed.role(*id) {
                _ if !self.serves(*id) => State::NotServing,
                _ if self.leader == Some(*id) => State::Leader,
                Some(Role::Observer) => State::Observer,
                Some(Role::Voter) | None => State::Follower,
            };
            let answer = Answer {
                state,
                zxid: self.zxid,
                config_version: Some(node.config_version),
                ..Answer::default()
            };
            let member = Member {
                retired: node.retired,
                replaced: node.replaced,
                instance: match node {
                    Node { stopping: true, .. } => Instance::Stopping,
                    Node { running: true, .. } => Instance::Running,
                    Node { started: true, .. } => Instance::Stopped,
                    _ => Instance::New,
                },
                template_hash: node.hash.clone(),
                stale_file: node.role == Role::Observer && !self.leads_to_others(node),
                answer: Some(answer).filter(|_| node.running && node.silent == 0),
                unrecoverable: node.unrecoverable.clone(),
                undersized: node.undersized,
                ..Member::new(node.role, node.founder, address(*id))
            };
            observed.members.insert(*id, member);
        }
        observed.committed = observed.leader().map(|_| self.committed.clone());
        observed
    }

    /// Takes a step, as a backend would.
    pub(crate) fn execute(&mut self, cluster: &Cluster, step: &Step) {
        let desired = desired(cluster);
        match step {
            Step::Bootstrap { voters, observers } => {
                assert!(self.initial.is_none(), "an ensemble is set up once");
                let voters = voters.iter().map(|id| (*id, Role::Voter));
                let roles = voters.chain(observers.iter().map(|id| (*id, Role::Observer)));
                for (id, role) in roles {
                    self.create(id, role, true);
                    self.committed.servers.insert(id, server(id, role));
                }
                self.initial = Some(self.committed.clone());
            }
            Step::Start { ids } => ids.iter().for_each(|id| self.start(&desired, *id)),
            Step::Create { ids, role } => ids.iter().for_each(|id| self.create(*id, *role, false)),
            Step::Return { ids } => {
                for id in ids {
                    self.members.get_mut(id).unwrap().retired = false;
                }
            }
            Step::Join { ids, version } => self.reconfigure(*version, |servers| {
                servers.extend(ids.iter().map(|id| (*id, server(*id, Role::Observer))));
            }),
            Step::Promote { ids, version } => {
                let late = ids.iter().find(|id| !self.serves(**id));
                assert_eq!(late, None, "it was promoted before it caught up");
                let before = self.committed.clone();
                self.reconfigure(*version, |servers| {
                    servers.extend(ids.iter().map(|id| (*id, server(*id, Role::Voter))));
                });
                for id in ids {
                    if before.role(*id) == Some(Role::Observer) {
                        // A promoted member resumes as a follower.
                        self.members.get_mut(id).unwrap().warm_up = 1;
                    }
                }
            }
            Step::Rename { .. } => panic!("every member has its name"),
            Step::Remove { ids, version } => self.reconfigure(*version, |servers| {
                servers.retain(|id, _| !ids.contains(id));
            }),
            Step::Stop { ids } => ids.iter().for_each(|id| self.stop_removed(*id)),
            Step::Restart { id } => self.stop(*id),
            Step::Retire { ids, data } => ids.iter().for_each(|id| self.retire(*id, *data)),
            Step::Replace { id, .. } => {
                let voters = self.committed.voters().count();
                let others = self.committed.voters().filter(|other| other != id);
                let serving = others.filter(|other| self.serves(*other)).count();
                let votes = self.committed.role(*id) == Some(Role::Voter);
                assert!(
                    !votes || serving > (voters - 1) / 2,
                    "member {id} was given up without a quorum of the others"
                );
                let node = self.members.get_mut(id).unwrap();
                (node.retired, node.replaced) = (true, true);
            }
            Step::GrowVolume { id } => self.members.get_mut(id).unwrap().undersized = false,
            Step::Render { ids } => ids.iter().for_each(|id| {
                let voters = self.committed.voters().collect();
                self.members.get_mut(id).unwrap().voters_in_file = voters;
            }),
            _ => unreachable!("this model has no pods, TLS or recoveries: {step}"),
        }
        self.elect();
    }

    fn stop_removed(&mut self, id: ServerId) {
        let role = self.committed.role(id);
        assert_eq!(role, None, "member {id} was stopped before it left");
        self.stop(id);
    }

    fn retire(&mut self, id: ServerId, data: Retention) {
        let left = self.committed.role(id).is_none();
        assert!(left, "member {id} was retired before it left");
        assert!(
            !self.members[&id].running,
            "member {id} was retired while it ran"
        );
        match data {
            Retention::Delete => drop(self.members.remove(&id)),
            Retention::Retain => self.members.get_mut(&id).unwrap().retired = true,
        }
    }

    fn create(&mut self, id: ServerId, role: Role, founder: bool) {
        let node = Node {
            role,
            founder,
            retired: false,
            replaced: false,
            unrecoverable: None,
            undersized: false,
            started: false,
            running: false,
            stopping: false,
            warm_up: 0,
            silent: 0,
            hash: None,
            voters_in_file: Vec::new(),
            config_version: 0,
        };
        assert!(
            self.members.insert(id, node).is_none(),
            "id {id} was given away twice"
        );
    }

    fn start(&mut self, desired: &Desired, id: ServerId) {
        let voters = self.committed.voters().collect();
        let node = self.members.get_mut(&id).unwrap();
        assert!(
            !node.running && !node.retired,
            "member {id} cannot be started"
        );
        // A member with damaged data never serves again.
        let warm_up = if node.unrecoverable.is_some() {
            u32::MAX
        } else {
            3
        };
        (node.running, node.started, node.warm_up) = (true, true, warm_up);
        node.hash = Some(desired.template(node.role).hash.clone());
        node.voters_in_file = voters;
    }

    /// Kills or stops a member.
    pub(crate) fn stop(&mut self, id: ServerId) {
        let node = self.members.get_mut(&id).unwrap();
        node.stopping = node.running;
        node.warm_up = u32::MAX;
        if self.leader == Some(id) {
            self.leader = None;
        }
        self.elect();
    }

    fn reconfigure(&mut self, version: u64, change: impl FnOnce(&mut BTreeMap<ServerId, Server>)) {
        if version != self.committed.version || self.leader.is_none() {
            self.refused += 1;
            return;
        }
        let mut next = self.committed.clone();
        change(&mut next.servers);
        let follows = |id: &ServerId| {
            // Only followers are asked to ack a proposal, so an observer cannot support its own
            // promotion.
            self.serves(*id) && self.committed.role(*id) != Some(Role::Observer)
        };
        if next.voters().filter(follows).count() < next.quorum() {
            panic!("{next:?} was proposed without a quorum of it: {self:?}");
        }
        self.zxid += 1;
        next.version = self.zxid;
        self.committed = next;
    }
}

fn server(id: ServerId, role: Role) -> Server {
    Server {
        role,
        address: address(id),
    }
}

fn address(id: ServerId) -> Address {
    Address {
        host: format!("member-{id}"),
        quorum_port: 2888,
        election_port: 3888,
        client_port: 2181,
        client_host: None,
    }
}
