//! The judge of what clients feel. The other judges accept any closed connection, because it loses
//! no data. This one takes an ensemble with observer masters through the steps of a working day:
//!
//! - A client of a member that stays up keeps its connection and its session.
//! - A member that stays ready answers a handshake and a read within [`ANSWER_MS`].
//! - An observer that comes or goes moves no other one, unless it is their master.

use std::collections::BTreeMap;

use node_core::member::{ClientPolicy, SessionKind};
use node_core::peer::effect::Input;
use node_core::proto::client::Request;
use node_core::proto::election::PeerState;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::network::Port;
use crate::reconfig::Part;
use crate::rng::Rng;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{self, THREE};
use crate::world::{Setup, World};

/// Twice the lag at which an observer ceases to be ready, and a little for the commit.
const ANSWER_MS: u64 = 4000;

/// The longest that the simulated servers grant. Its third is the time for which clients are held.
const TIMEOUT_MS: i32 = 4000;

/// The bytes that a slow follower sends in a second, on each of its connections. That is a fraction
/// of the writes.
const TRICKLE: u64 = 1500;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Any member stops as planned, and starts again.
    Restart,
    /// The same for all voters in turn.
    RollVoters,
    KillFollower,
    /// A follower stands still, so that no connection ends.
    FreezeFollower,
    /// An observer loses the connection to its master, whose requests are still on their way.
    CutOffMaster,
    SlowFollower,
    /// The same while one of its observers can reach no other server.
    StrandObserver,
    /// An observer is removed, and added again.
    ReplaceObserver,
}

const STEPS: &[Step] = &[
    Step::Restart,
    Step::RollVoters,
    Step::KillFollower,
    Step::FreezeFollower,
    Step::CutOffMaster,
    Step::SlowFollower,
    Step::StrandObserver,
    Step::ReplaceObserver,
];

/// Runs the steps of a seed.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut rng = Rng::new(seed ^ 0xd157_02b5);
    let setup = Setup {
        voters: rng.pick(&[3, 3, 5]).unwrap(),
        observers: rng.range(4, 8) as i64,
        reconfig_enabled: true,
        clients: 7,
        snapshot_every: 2000,
        ..THREE
    };
    run_seed(seed, &setup, traced, |world| {
        let mut day = Day::begin(world, &mut rng);
        for _ in 0..3 {
            day.judge(rng.pick(STEPS).unwrap());
        }
        day.end();
    })
}

/// An ensemble under judgement. Its last client tests the members that are ready, and the others
/// stay with one member each.
struct Day<'a> {
    world: &'a mut World,
    /// The members whose clients may notice the present step.
    excused: Vec<ServerId>,
    /// The member that is being tested, and since when it has been ready and has not answered.
    tested: Option<(ServerId, u64)>,
    has_asked: bool,
}

impl<'a> Day<'a> {
    fn begin(world: &'a mut World, rng: &mut Rng) -> Self {
        let ids = world.ids();
        let policy = ClientPolicy {
            sessions: rng
                .pick(&[SessionKind::Global, SessionKind::Upgradable])
                .unwrap(),
            ..ClientPolicy::default()
        };
        world.set_policy(policy, &ids);
        world.options.masters_from = Some(2);
        world.has_zones = rng.one_in(3);
        world.bandwidth.is_on = true;
        // A real server has room for the writes of many flushes, and prefers its log to a snapshot.
        world.little_bytes = 1 << 20;
        world.diff_bytes = node_core::limits::LOGGED_DIFF_BYTES;
        for client in &mut world.clients {
            // Most are with observers.
            client.only = rng.pick(&ids).max(rng.pick(&ids));
            client.asks_ms = Some(TIMEOUT_MS);
        }
        world.clients.last_mut().unwrap().rest(u64::MAX);
        scenario::settle(world);
        world.mood = Mood::Calm;
        let mut day = Self {
            world,
            excused: Vec::new(),
            tested: None,
            has_asked: false,
        };
        day.pass(1000);
        day
    }

    fn end(self) {
        self.world.clients.last_mut().unwrap().rest(0);
        scenario::recover(self.world);
    }

    fn judge(&mut self, step: Step) {
        self.until_all_are_served();
        let of_clients = |world: &World| {
            let clients = world.clients.split_last().unwrap().1.iter();
            Vec::from_iter(clients.map(|it| (it.only.unwrap(), it.connection(), it.session)))
        };
        let before = of_clients(self.world);
        self.excused.clear();
        self.take(step);
        self.until_all_are_served();
        for (before, after) in before.into_iter().zip(of_clients(self.world)) {
            assert!(
                before == after || self.excused.contains(&before.0),
                "{step:?} of {:?} has disturbed a client of server {}",
                self.excused,
                before.0
            );
        }
    }

    fn take(&mut self, step: Step) {
        let follower = self.some_follower();
        self.world.note(|| format!("step {step:?}"));
        match step {
            Step::Restart => {
                let id = self.world.rng.pick(&self.world.ids()).unwrap();
                self.restart(id);
            }
            Step::RollVoters => {
                (1..=self.world.setup.voters).for_each(|id| self.restart(ServerId(id)));
            }
            Step::KillFollower => {
                self.excused.push(follower);
                self.world.crash(follower);
                self.start_later(follower);
            }
            Step::FreezeFollower => {
                self.excused.push(follower);
                self.world.pause(follower, 2000);
                self.pass(2500);
            }
            Step::CutOffMaster => self.cut_off_master(),
            Step::SlowFollower => self.slow_down(follower, 5000),
            Step::StrandObserver => self.strand_observer(),
            Step::ReplaceObserver => self.replace_observer(),
        }
        // Observers move back to their own masters within `initLimit`, from the leader within twice
        // that.
        self.pass(4500);
    }

    fn restart(&mut self, id: ServerId) {
        self.excused.push(id);
        self.world.step(id, Input::Stopping);
        if self.world.leader() == Some(id) {
            self.world.step(id, Input::Resign);
            // As a real server does, it ends before the others can count on it.
            let has_left = |it: &World| it.peer(id).state() != PeerState::Leading;
            assert!(self.world.run_until(self.world.now + 2000, has_left));
        }
        self.world.stop(id, false);
        self.start_later(id);
        self.until_all_are_served();
    }

    fn start_later(&mut self, id: ServerId) {
        // By then its observers have another master. It sends no DIFF from the log of an earlier
        // life, and may keep three transactions in memory, where a real server keeps 500.
        let ms = self.world.rng.range(200, 1500);
        self.pass(ms);
        self.world.start(id);
    }

    /// The master's requests are held up, so some arrive after those that the observer sends again.
    fn cut_off_master(&mut self) {
        let Some((observer, master)) = self.some_with_master() else {
            return;
        };
        let (leader, until) = (self.world.leader().unwrap(), self.world.now + 400);
        self.world.net.stall(master, leader, Port::Quorum, until);
        self.pass(150);
        self.world.net.refuse(observer, master, Port::Quorum);
        self.world.cut(observer, master);
        self.pass(1000);
        self.world.net.heal();
    }

    fn slow_down(&mut self, master: ServerId, ms: u64) {
        self.excused.push(master);
        let connections = self.world.ends.keys().filter(|end| end.0 == master).count();
        let rate = TRICKLE * connections as u64;
        self.world.bandwidth.rates.insert(master, rate);
        self.pass(ms);
        self.world.widen_links();
    }

    fn strand_observer(&mut self) {
        let Some((observer, master)) = self.some_with_master() else {
            return;
        };
        self.excused.push(observer);
        for other in self.world.ids() {
            self.world.net.refuse(observer, other, Port::Quorum);
        }
        // Otherwise the test could be elsewhere for all that time.
        self.test(observer);
        self.slow_down(master, 12_000);
        self.world.net.heal();
    }

    fn replace_observer(&mut self) {
        let observer = self.some_observer();
        self.excused.push(observer);
        let before = self.masters();
        assert!(self.world.reconfigure(&[(observer, Part::Leaves)]));
        self.world.stop(observer, false);
        self.pass(3000);
        let after = self.masters();
        // The first observer of a zone can be the master of the others.
        if !self.world.has_zones {
            let stayed = after.iter().all(|(id, master)| before[id] == *master);
            assert!(stayed, "without {observer}, {before:?} became {after:?}");
        }
        self.world.start(observer);
        self.until_all_are_served();
        assert!(self.world.reconfigure(&[(observer, Part::Observes)]));
    }

    fn masters(&self) -> BTreeMap<ServerId, Option<ServerId>> {
        let up = self
            .world
            .ids()
            .into_iter()
            .filter(|id| self.world.is_up(*id));
        up.map(|id| (id, self.world.peer(id).observer_master()))
            .collect()
    }

    fn some_follower(&mut self) -> ServerId {
        let voters = (1..=self.world.setup.voters).map(ServerId);
        let followers = Vec::from_iter(voters.filter(|id| Some(*id) != self.world.leader()));
        self.world.rng.pick(&followers).unwrap()
    }

    fn some_observer(&mut self) -> ServerId {
        let ids = self.world.ids();
        let observers = &ids[self.world.setup.voters as usize..];
        self.world.rng.pick(observers).unwrap()
    }

    /// An observer that has a master, with that master.
    fn some_with_master(&mut self) -> Option<(ServerId, ServerId)> {
        let masters = self.masters().into_iter();
        let pairs = Vec::from_iter(masters.filter_map(|(id, master)| Some((id, master?))));
        self.world.rng.pick(&pairs)
    }

    fn until_all_are_served(&mut self) {
        let by = self.world.now + scenario::RECOVERY_MS;
        let is_served = |world: &World| {
            let mut clients = world.clients.split_last().unwrap().1.iter();
            world.ids().into_iter().all(|id| is_ready(world, id)) && clients.all(|it| it.is_open())
        };
        while !is_served(self.world) {
            assert!(self.world.now < by, "{}", self.world.condition());
            self.pass(50);
        }
    }

    /// Lets time pass, with writes, and with tests of the members that are ready.
    fn pass(&mut self, ms: u64) {
        let until = self.world.now + ms;
        while self.world.now < until {
            scenario::write(self.world, 2);
            self.world.run_for(20);
            self.go_on_testing();
        }
    }

    fn test(&mut self, id: ServerId) {
        let tester = self.world.clients.len() - 1;
        self.world.leave(tester, false);
        self.world.clients[tester].lose_session();
        self.world.clients[tester].only = Some(id);
        (self.tested, self.has_asked) = (Some((id, self.world.now)), false);
    }

    fn go_on_testing(&mut self) {
        let tester = self.world.clients.len() - 1;
        let Some((id, since)) = self.tested.filter(|(id, _)| is_ready(self.world, *id)) else {
            let id = self.world.rng.pick(&self.world.ids()).unwrap();
            return self.test(id);
        };
        assert!(
            self.world.now < since + ANSWER_MS,
            "server {id} is ready, and answers no new client"
        );
        let client = &self.world.clients[tester];
        if client.connection().is_none() {
            self.has_asked = false;
            self.world.connect(tester, false);
        } else if client.is_open() && !self.has_asked {
            self.has_asked = true;
            let (path, watch) = ("/a".into(), false);
            self.world.request(tester, Request::Exists { path, watch });
        } else if client.is_open() && client.waits_for() == 0 {
            // It stays with a member that is in trouble.
            match self.excused.contains(&id) {
                true => self.test(id),
                false => self.tested = None,
            }
        }
    }
}

/// What `zookeeper-node ready` would say.
fn is_ready(world: &World, id: ServerId) -> bool {
    let node = &world.nodes[&id];
    let serving = node
        .member()
        .filter(|it| it.is_serving() && !node.is_paused);
    serving.is_some_and(|it| {
        it.peer()
            .unready_from()
            .is_none_or(|at| world.clock(id).now < at)
    })
}
