//! The judge of a site on a bad link. Bursts that the link cannot carry, cuts, floods from the site
//! and restarts at home come in any order:
//!
//! - A client that accepts old data connects and reads within [`READ_MS`], at any time.
//! - The lock of a client that has died is free within twice its timeout.
//! - No session ends while its client is answered, except in read-only mode.
//! - Home elects no leader for the site's sake.

use bytes::Bytes;
use node_core::proto::client::Request;
use node_core::zxid::SessionId;

use crate::client::Mood;
use crate::client::requests::create;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{self, THREE};
use crate::sites::{self, READS_ALONE};
use crate::standby::{STANDBYS, source};
use crate::stories::come_to;
use crate::world::{Setup, World};

const READ_MS: u64 = 3000;
const TIMEOUT_MS: u64 = 4000;

/// The clients that the judge leads. The others do as their mood says.
const READER: usize = 0;
const HOLDER: usize = 2;

#[derive(Clone, Copy, Debug)]
enum Step {
    Burst,
    Cut,
    /// The site's clients write as fast as they can, over the slow link.
    Flood,
    /// A burst, during which a follower at home restarts.
    Restart,
}

/// Runs the steps of a seed.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let setup = Setup {
        clients: 6,
        snapshot_every: 2000,
        ..THREE
    };
    run_seed(seed, &setup, traced, |world| {
        let mut judge = Judge::begin(world);
        for round in 0..2 {
            let steps = [Step::Burst, Step::Cut, Step::Flood, Step::Restart];
            let step = judge.world.rng.pick(&steps).unwrap();
            judge.take(step, round);
        }
        world.clients.iter_mut().for_each(|it| it.rest(0));
        scenario::recover(world);
    })
}

struct Judge<'a> {
    world: &'a mut World,
    /// When the reader last got an answer, or began anew.
    read_at: u64,
    has_asked: bool,
    /// The session of the dead holder, and the time of its death.
    dead: Option<(SessionId, u64)>,
}

impl<'a> Judge<'a> {
    fn begin(world: &'a mut World) -> Self {
        world.set_policy(READS_ALONE, &STANDBYS);
        world.bandwidth.is_on = true;
        world.keeps_sessions = true;
        // A real server has room for the writes of many flushes, and prefers its log to a snapshot.
        world.little_bytes = 1 << 20;
        world.diff_bytes = node_core::limits::LOGGED_DIFF_BYTES;
        for client in &mut world.clients {
            client.asks_ms = Some(TIMEOUT_MS as i32);
        }
        sites::begin(world);
        (0..world.clients.len()).for_each(|client| come_to(world, client, STANDBYS[0]));
        world.clients[READER].rest(u64::MAX);
        Self {
            read_at: world.now,
            world,
            has_asked: false,
            dead: None,
        }
    }

    fn take(&mut self, step: Step, round: u32) {
        self.world.note(|| format!("step {step:?}"));
        self.take_lock(round);
        let epochs = self.world.checkers.epochs();
        let rate = self.world.rng.range(2000, 5000);
        self.world.bandwidth.inbound.insert(STANDBYS[0], rate);
        match step {
            Step::Burst | Step::Restart => {}
            Step::Cut => sites::cut_off(self.world),
            Step::Flood => self.world.mood = Mood::Calm,
        }
        let before_ms = self.world.rng.range(0, 1000);
        self.pass(before_ms, 10);
        self.kill_holder();
        self.pass(2000, 10);
        if let Step::Restart = step {
            let (leader, mut followers) = (self.world.leader(), source(self.world));
            followers.retain(|id| Some(*id) != leader);
            let id = self.world.rng.pick(&followers).unwrap();
            self.world.stop(id, false);
            self.world.start(id);
            // The loss of a server adds a timeout of its own.
            self.dead = self.dead.map(|(session, _)| (session, self.world.now));
        }
        self.pass(2 * TIMEOUT_MS, 0);
        assert_eq!(self.world.checkers.epochs(), epochs, "home has elected");
        self.world.mood = Mood::Quiet;
        self.world.bandwidth.inbound.clear();
        self.world.widen_links();
        self.world.net.heal();
    }

    fn take_lock(&mut self, round: u32) {
        self.world.clients[HOLDER].rest(0);
        let by = self.world.now + scenario::RECOVERY_MS;
        while !(self.world.is_healthy() && self.world.clients[HOLDER].may_write()) {
            assert!(self.world.now < by, "{}", self.world.condition());
            self.pass(20, 0);
        }
        let lock = create(format!("/lock{round}"), 1, Bytes::new());
        self.world.request(HOLDER, lock);
        self.pass(200, 0);
    }

    fn kill_holder(&mut self) {
        let (now, quietly) = (self.world.now, self.world.rng.one_in(2));
        self.dead = self.world.clients[HOLDER].session.map(|it| (it, now));
        self.world.leave(HOLDER, quietly);
        self.world.clients[HOLDER].lose_session();
        self.world.clients[HOLDER].rest(u64::MAX);
    }

    /// Lets time pass, with up to so many writes at home every 20 ms.
    fn pass(&mut self, ms: u64, writes: u64) {
        let until = self.world.now + ms;
        while self.world.now < until {
            scenario::write(self.world, writes);
            self.world.run_for(20);
            self.go_on_reading();
            let sessions = &self.world.checkers.model.sessions;
            self.dead = self.dead.filter(|(it, _)| sessions.contains(it));
            let is_late = |(_, at)| self.world.now > at + 2 * TIMEOUT_MS;
            assert!(!self.dead.is_some_and(is_late), "the dead keep a lock");
        }
    }

    fn go_on_reading(&mut self) {
        let (now, client) = (self.world.now, &self.world.clients[READER]);
        assert!(now < self.read_at + READ_MS, "a reader cannot read");
        if client.connection().is_none() {
            self.has_asked = false;
            self.world.connect(READER, false);
        } else if client.is_open() && !self.has_asked {
            self.has_asked = true;
            let (path, watch) = ("/kept".into(), false);
            self.world.request(READER, Request::Exists { path, watch });
        } else if client.is_open() && client.waits_for() == 0 {
            (self.read_at, self.has_asked) = (now, false);
            // Some readers come anew, with or without a session.
            if self.world.rng.one_in(30) {
                self.world.leave(READER, false);
                if self.world.rng.one_in(2) {
                    self.world.clients[READER].lose_session();
                }
            }
        }
    }
}
