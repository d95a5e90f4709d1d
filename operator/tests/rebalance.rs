//! The rounds of rebalancing against a model of clients, and the figures of the members in the
//! status.

use std::collections::BTreeMap;

use fastrand::Rng;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator::crd::ZooKeeperEnsembleStatus;
use operator::crd::rebalance::{KeepOff, RebalanceState, RebalanceStatus};
use operator::membership::{Role, ServerId};
use operator::observed::Observed;
use operator::plan::plan;
use operator::plan::rebalance::{Host, SETTLE, follow, next_round, shares};
use operator::status::{compute, worth_writing};
use operator::wanted::desired::desired;
use zoo::usage::Usage;

use crate::demo::{at_rest, valid};

/// The way in which a client finds its next member.
#[derive(Clone, Copy, Debug)]
enum Way {
    /// A Service picks any member, perhaps the same.
    Service,
    /// It takes the next of all members, in an order of its own.
    List,
    /// The same among the voters.
    Voters,
    /// The same among the voters and the Service of the observers.
    Connect,
}

struct Client {
    way: Way,
    /// The first one is its member.
    hosts: Vec<u32>,
}

/// Three voters, of which the first leads, and observers that have just come.
struct Model {
    members: u32,
    /// The oldest connection comes first.
    clients: Vec<Client>,
    random: Rng,
}

impl Model {
    fn new(seed: u64, members: u32, groups: &[(Way, usize)]) -> Self {
        let (mut random, mut clients) = (Rng::with_seed(seed), Vec::new());
        for (way, count) in groups.iter().copied() {
            for _ in 0..count {
                let known = match way {
                    Way::Voters => 3,
                    Way::Connect => 4,
                    Way::Service | Way::List => members,
                };
                let mut hosts = Vec::from_iter(1..=known);
                random.shuffle(&mut hosts);
                let voter = hosts.iter().position(|id| *id <= 3).unwrap();
                hosts.rotate_left(voter);
                clients.push(Client { way, hosts });
            }
        }
        random.shuffle(&mut clients);
        Self {
            members,
            clients,
            random,
        }
    }

    fn hosts(&self) -> Vec<Host> {
        let host = |id| Host {
            id: ServerId(id),
            role: if id <= 3 { Role::Voter } else { Role::Observer },
            leads: id == 1,
            sessions: self.clients.iter().filter(|it| it.hosts[0] == id).count() as u64,
        };
        (1..=self.members).map(host).collect()
    }

    /// Moves the clients that `goes` picks. They are the newest connections then.
    fn release(&mut self, newest: bool, mut goes: impl FnMut(u32) -> bool) {
        if newest {
            self.clients.reverse();
        }
        let mut gone = Vec::from_iter(self.clients.extract_if(.., |it| goes(it.hosts[0])));
        if newest {
            self.clients.reverse();
        }
        for client in &mut gone {
            match client.way {
                Way::Service => self.random.shuffle(&mut client.hosts),
                Way::List | Way::Voters => client.hosts.rotate_left(1),
                Way::Connect => {
                    client.hosts.rotate_left(1);
                    if client.hosts[0] > 3 {
                        client.hosts[0] = self.random.u32(4..=self.members);
                    }
                }
            }
        }
        self.clients.extend(gone);
    }

    /// Restarts the observers first, and the leader last.
    fn restart(&mut self) {
        for id in (1..=self.members).rev() {
            while self.clients.iter().any(|it| it.hosts[0] == id) {
                self.release(false, |host| host == id);
            }
        }
    }

    /// Takes rounds to the end. The number of misplaced clients must never grow.
    fn rebalance(&mut self, keep_off: Option<KeepOff>) -> RebalanceStatus {
        let (mut record, mut before) = (RebalanceStatus::default(), i32::MAX);
        while record.state == RebalanceState::Moving {
            let mut round = next_round(&mut record, &self.hosts(), keep_off);
            let misplaced: i32 = round.values().map(|it| it.count).sum();
            assert!(misplaced <= before && record.rounds < 500, "{record:?}");
            before = misplaced;
            self.release(round.values().any(|it| it.newest), |id| {
                let left = round.get_mut(&ServerId(id)).filter(|it| it.count > 0);
                left.map(|it| it.count -= 1).is_some()
            });
        }
        record
    }

    /// Checks that each member gets within a fifth of its share of 300 clients in two minutes, and
    /// that it stays so.
    #[track_caller]
    fn evens_out(&mut self) {
        let (record, share) = (self.rebalance(None), 300 / u64::from(self.members));
        let (hosts, time) = (self.hosts(), SETTLE * (record.rounds as u32 + 1));
        let is_even = hosts
            .iter()
            .all(|it| it.sessions.abs_diff(share) <= share / 5);
        assert!(is_even && time.as_secs() <= 120, "{record:?} {hosts:?}");
        assert_eq!(record.state, RebalanceState::Balanced);
        assert_eq!(self.rebalance(None).rounds, 0);
    }
}

#[test]
fn new_observers_and_restarted_members_get_their_share_of_300_clients() {
    for (members, way) in [
        (6, Way::Service),
        (6, Way::List),
        (5, Way::Connect),
        (3, Way::Service),
        (3, Way::List),
    ] {
        for seed in 0..50 {
            let mut model = Model::new(seed, members, &[(way, 300)]);
            model.evens_out();
            model.restart();
            model.evens_out();
        }
    }
}

#[test]
fn no_observer_stays_empty_even_with_few_clients() {
    for (seed, clients) in (0..50).flat_map(|seed| [(seed, 10), (seed, 40)]) {
        let mut model = Model::new(seed, 5, &[(Way::Connect, clients)]);
        let (record, hosts) = (model.rebalance(None), model.hosts());
        let is_told = record.state == RebalanceState::GaveUp;
        assert!(
            record.rounds > 0 && (is_told || hosts.iter().all(|it| it.sessions > 0)),
            "{record:?} {hosts:?}"
        );
    }
}

#[test]
fn a_restarted_container_is_an_occasion_and_a_resize_is_not() {
    let spec = valid("rebalance: {}");
    let mut world = at_rest(&spec);
    let plan = plan(&spec, &desired(&spec), &world);
    let [first, resized, restarted] =
        [("small", 0), ("large", 0), ("large", 1)].map(|(template, restarts)| {
            let (member, mut record) = (world.members.get_mut(&ServerId(1)).unwrap(), None);
            (member.pod.uid, member.pod.restarts, member.template_hash) =
                (Some("pod".into()), restarts, Some(template.into()));
            follow(
                &spec,
                &world,
                &plan,
                &mut record,
                None,
                Timestamp::UNIX_EPOCH,
            );
            record.unwrap().occasion
        });
    assert!(first == resized && resized != restarted);
}

#[test]
fn clients_that_cannot_move_do_not_hold_up_the_others() {
    let mixed = [(Way::Service, 120), (Way::List, 120), (Way::Voters, 60)];
    (0..50).for_each(|seed| Model::new(seed, 6, &mixed).evens_out());
}

#[test]
fn clients_leave_the_leader_or_all_voters() {
    for (keep_off, spared) in [(KeepOff::Leader, 1), (KeepOff::Voters, 3)] {
        for way in [Way::Service, Way::List] {
            for seed in 0..50 {
                let mut model = Model::new(seed, 6, &[(way, 300)]);
                let record = model.rebalance(Some(keep_off));
                let left: u64 = model.hosts()[..spared].iter().map(|it| it.sessions).sum();
                // The last clients may be unlucky in two batches.
                let most = 2 * u64::from(record.state == RebalanceState::GaveUp);
                assert!(left <= most, "{keep_off:?} {way:?} {seed} {record:?}");
            }
        }
    }
}

#[test]
fn clients_that_know_only_voters_are_soon_left_alone() {
    for (clients, rounds) in [(10_000, 3), (300, 3), (18, 9)] {
        let record = Model::new(1, 6, &[(Way::Voters, clients)]).rebalance(None);
        assert_eq!(record.state, RebalanceState::GaveUp);
        assert!(record.rounds <= rounds, "{record:?}");
        assert!(record.message.contains("names only voters"), "{record:?}");
    }
}

#[test]
fn any_ensemble_with_any_clients_comes_to_an_end() {
    for seed in 0..100 {
        let mut random = Rng::with_seed(seed);
        let groups = [Way::Service, Way::List, Way::Voters]
            .map(|way| (way, random.usize(..200).pow(2) / 200));
        let keep_off = [None, Some(KeepOff::Leader), Some(KeepOff::Voters)][random.usize(..3)];
        let record = Model::new(seed, random.u32(3..12), &groups).rebalance(keep_off);
        assert_ne!(record.state, RebalanceState::Moving);
    }
}

#[test]
fn without_other_members_nobody_is_spared() {
    let hosts = Model::new(1, 3, &[(Way::List, 30)]).hosts();
    let even = BTreeMap::from([1, 2, 3].map(|id| (ServerId(id), 10)));
    assert_eq!(shares(&hosts, Some(KeepOff::Voters)), even);
    let alone = shares(&hosts[..1], Some(KeepOff::Leader));
    assert_eq!(alone[&ServerId(1)], hosts[0].sessions);
    assert!(next_round(&mut RebalanceStatus::default(), &[], None).is_empty());
}

#[test]
fn figures_that_only_waver_do_not_change_the_status() {
    let spec = valid("");
    let (desired, at) = (desired(&spec), |s| {
        Timestamp::UNIX_EPOCH + SignedDuration::from_secs(s)
    });
    let status = |previous: &ZooKeeperEnsembleStatus, reads_per_s: u64, seconds| {
        let mut world: Observed = at_rest(&spec);
        let usage = Usage {
            sessions: Some(7),
            reads_per_s,
            latency_us: reads_per_s / 3,
            memory_bytes: reads_per_s << 15,
            disk_bytes: reads_per_s << 20,
            free_bytes: None,
            tree: None,
            memory_limit_bytes: Some(1 << 30),
            has_no_memory_limit: true,
        };
        assert_eq!(Usage::parse(&usage.line()), Some(usage));
        for member in world.members.values_mut() {
            member.answer.as_mut().unwrap().usage = Some(usage);
        }
        let plan = plan(&spec, &desired, &world);
        compute(&spec, &desired, &world, &plan, previous, None, at(seconds))
    };
    let old = status(&ZooKeeperEnsembleStatus::default(), 1000, 0);
    assert_eq!(status(&old, 1090, 900).members, old.members);
    for (reads, seconds, is_worth) in [(2000, 29, false), (2000, 30, true)] {
        let new = status(&old, reads, seconds);
        assert_eq!(worth_writing(&old, &new, at(seconds)), is_worth);
    }
}

#[test]
fn a_tree_near_its_limit_is_a_condition_until_there_is_room() {
    let spec = valid("");
    let (desired, mut world) = (desired(&spec), at_rest(&spec));
    let mut status = ZooKeeperEnsembleStatus::default();
    for (mib, reason) in [
        (79, None),
        (80, Some("MemoryFillingUp")),
        (99, Some("MemoryFull")),
        (10, None),
    ] {
        let tree = Some(zoo::usage::Fill {
            bytes: mib << 20,
            limit: 100 << 20,
        });
        let usage = Usage::parse(
            &Usage {
                tree,
                ..Usage::default()
            }
            .line(),
        );
        for member in world.members.values_mut() {
            member.answer.as_mut().unwrap().usage = usage;
        }
        let plan = plan(&spec, &desired, &world);
        status = compute(
            &spec,
            &desired,
            &world,
            &plan,
            &status,
            None,
            Timestamp::UNIX_EPOCH,
        );
        assert_eq!(
            status
                .condition("MemoryPressure", "True")
                .map(|it| &*it.reason),
            reason
        );
    }
}

#[test]
fn a_pod_without_a_memory_limit_is_a_condition() {
    let spec = valid("");
    let (desired, mut world) = (desired(&spec), at_rest(&spec));
    let (mut status, now) = (ZooKeeperEnsembleStatus::default(), Timestamp::UNIX_EPOCH);
    for (has_no_memory_limit, node, is_told) in [
        (true, None, false),
        (true, Some("a"), true),
        (false, Some("a"), false),
    ] {
        let member = world.members.values_mut().next().unwrap();
        member.pod.node = node.map(str::to_owned);
        member.answer.as_mut().unwrap().usage = Some(Usage {
            has_no_memory_limit,
            ..Usage::default()
        });
        let plan = plan(&spec, &desired, &world);
        status = compute(&spec, &desired, &world, &plan, &status, None, now);
        let condition = status.condition("MemoryUnlimited", "True");
        assert_eq!(condition.is_some(), is_told);
    }
}
