//! Sites: standbys that know one address, behind which a load balancer picks any server
//! (docs/reference/sites.md). All checkers for standbys hold for them, and home's voters come and
//! go freely.
//!
//! A site that asks for a vote, a member's id or another membership changes nothing. Its clients
//! read while the link is down, unless they hold a lock.

use bytes::{Bytes, BytesMut};
use node_core::member::{ClientPolicy, SessionKind};
use node_core::peer::cause::DropCause;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::client::Request;
use node_core::proto::quorum::{ForwardedRequest, LearnerInfo, Packet, Route};
use node_core::replica::{acl, path};
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::checkers::Checkers;
use crate::client::Mood;
use crate::client::requests::create;
use crate::disk::Disk;
use crate::reconfig::{Part, changes};
use crate::runner::Outcome;
use crate::scenario::{THREE, recover};
use crate::standby::{self, STANDBYS, begin_with, source};
use crate::stories::{Story, come_to};
use crate::world::{Setup, World};

/// The faults of a seed hit home and the site alike, until home ends and the site is promoted.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let begin = |world: &mut World| {
        // With the other seeds, only the leader can serve a site.
        if seed % 8 != 7 {
            world.use_masters(seed);
        }
        if seed.is_multiple_of(3) {
            world.set_policy(READS_ALONE, &STANDBYS);
        }
        begin_with(world, "");
    };
    standby::run_after(begin, seed, traced)
}

/// A site asks for a voter's place, for a vote and for another membership, at the leader and at the
/// followers.
pub(crate) const IMPOSTOR: Story = Story {
    setup: Setup {
        clients: 1,
        reconfig_enabled: true,
        ..THREE
    },
    tell: |world| {
        begin(world);
        let (leader, epochs) = (world.leader().unwrap(), world.checkers.epochs());
        let config = world.peer(leader).config().clone();
        let mut links = (1000..).map(|number| LinkId::accepted(number).of_site());
        for (home, claimed) in [(1, 2), (2, 3), (3, 1), (3, 20)] {
            for packet in greetings(ServerId(claimed)) {
                let link = links.next().unwrap();
                world.step(ServerId(home), Input::LinkUp(link));
                world.step(ServerId(home), Input::Packet { link, packet });
            }
        }
        for request in forbidden() {
            assert!(world.run_until(world.now + 5000, World::is_healthy));
            come_to(world, 0, STANDBYS[0]);
            world.send_as_site(&request);
            world.run_for(300);
        }
        assert_eq!(world.peer(leader).config(), &config);
        let after = (world.leader(), world.checkers.epochs());
        assert_eq!(after, (Some(leader), epochs));
        let dropped = source(world)
            .into_iter()
            .flat_map(|id| &world.nodes[&id].dropped);
        let overstepped = dropped
            .clone()
            .filter(|it| it.1 == DropCause::SiteOversteps);
        // An observer with a free id is what a site should be.
        assert_eq!(overstepped.count(), 7 + forbidden().len());
        assert!(dropped.clone().all(|it| it.1 != DropCause::Replaced));
        recover(world);
    },
};

/// The link is down for longer than a session's timeout, and later for less.
pub(crate) const OUTAGE: Story = Story {
    setup: Setup {
        clients: 2,
        ..THREE
    },
    tell: |world| {
        world.set_policy(READS_ALONE, &STANDBYS);
        world.clients[0].asks_ms = Some(4000);
        begin(world);
        (0..2).for_each(|client| come_to(world, client, STANDBYS[0]));
        world.request(0, create("/lock".into(), 1, Bytes::new()));
        world.run_for(200);
        cut_off(world);
        let reads = |w: &World| w.nodes[&STANDBYS[0]].is_read_only() && w.clients[1].is_open();
        assert!(world.run_until(world.now + 8000, reads), "nobody reads");
        let connection = world.clients[1].connection();
        let has_lost_it = |w: &World| w.clients[1].connection() != connection;
        assert!(
            !world.run_until(world.now + 10_000, has_lost_it),
            "calls end reads"
        );
        assert!(!world.clients[0].is_open(), "a lock seems to be held");

        world.net.heal();
        // A session of read-only mode ends with that mode, and home never knows it.
        let is_back = |w: &World| w.is_healthy() && w.clients[0].may_write();
        assert!(world.run_until(world.now + 5000, is_back));
        world
            .nodes
            .values_mut()
            .for_each(|it| it.has_copied = false);
        let session = world.clients[0].session.unwrap();
        cut_off(world);
        for _ in 0..2 {
            world.propose(world.leader().unwrap());
            world.run_for(400);
        }
        world.net.heal();
        world.run_for(8000);
        assert!(world.checkers.model.sessions.contains(&session) && world.is_healthy());
        assert!(world.nodes.values().all(|it| !it.has_copied));
    },
};

/// A site loses its connection while its client's writes wait for home's disks, and comes back to
/// the same leader. It has no fence, so it must not send them again.
pub(crate) const SAME_LEADER: Story = Story {
    setup: Setup {
        clients: 2,
        ..THREE
    },
    tell: |world| {
        begin(world);
        (0..2).for_each(|client| come_to(world, client, STANDBYS[0]));
        world.mood = Mood::Calm;
        for home in source(world) {
            world.nodes.get_mut(&home).unwrap().disk_ms = 200;
        }
        for _ in 0..10 {
            let ms = world.rng.range(200, 600);
            world.run_for(ms);
            (source(world).into_iter()).for_each(|home| world.cut(STANDBYS[0], home));
        }
        recover(world);
    },
};

/// Home has lost its data, so the site fetches the tree again and again, only to refuse it.
/// A reader stays through all of that.
pub(crate) const REFUSING: Story = Story {
    setup: Setup {
        clients: 1,
        ..THREE
    },
    tell: |world| {
        world.set_policy(READS_ALONE, &STANDBYS);
        begin(world);
        come_to(world, 0, STANDBYS[0]);
        assert!(world.run_until(world.now + 2000, World::is_healthy));
        for id in source(world) {
            world.crash(id);
            world.nodes.get_mut(&id).unwrap().disk = Disk::default();
        }
        let reads = |w: &World| w.clients[0].is_open() && !w.clients[0].may_write();
        assert!(world.run_until(world.now + 8000, reads), "nobody reads");
        let connection = world.clients[0].connection();
        (world.checkers, world.acknowledged) = (Checkers::new(), Zxid::ZERO);
        source(world).into_iter().for_each(|id| world.start(id));
        // A follower lets a site wait that is ahead of it, so a call must reach the leader.
        let refuses = |w: &World| w.peer(STANDBYS[0]).refuses_source();
        assert!(world.run_until(world.now + 100_000, refuses));
        world.run_for(5000);
        assert_eq!(world.clients[0].connection(), connection, "calls end reads");
    },
};

/// Home begins anew on empty disks.
pub(crate) const EMPTIED_HOME: Story = Story {
    setup: standby::EMPTIED_SOURCE.setup,
    tell: |world| {
        world.options.masters_from = Some(8);
        begin_with(world, "");
        standby::empty_the_source(world);
    },
};

impl World {
    /// The server that a site's call reaches. The load balancer is sometimes late to learn that one
    /// does not serve.
    pub(crate) fn balance(&mut self) -> ServerId {
        let mut all = source(self);
        if !self.rng.one_in(4) {
            all.retain(|id| self.nodes[id].serving);
        }
        self.rng.pick(&all).unwrap_or(ServerId(1))
    }

    /// Sends a request of the first client over the first site's connection, as the superuser. That
    /// server itself would not.
    fn send_as_site(&mut self, request: &Request) {
        let is_its = |end: &&(ServerId, u64, LinkId)| end.0 == STANDBYS[0];
        let end = *self.ends.keys().find(is_its).unwrap();
        let mut body = BytesMut::new();
        request.encode(&mut body);
        let request = ForwardedRequest {
            session: self.clients[0].session.unwrap(),
            xid: 1_000_000,
            op: request.op() as i32,
            body: body.freeze(),
            auth: Some([acl::super_id()].into()),
            route: Route::NONE,
        };
        self.send_packet(end, Packet::Request(request));
    }
}

pub(crate) const READS_ALONE: ClientPolicy = ClientPolicy {
    sessions: SessionKind::Global,
    read_only: true,
    leader_serves: true,
};

pub(crate) fn begin(world: &mut World) {
    world.options.masters_from = Some(8);
    begin_with(world, "");
    world.mood = Mood::Quiet;
}

pub(crate) fn cut_off(world: &mut World) {
    for home in source(world) {
        STANDBYS
            .into_iter()
            .for_each(|id| world.net.block_both(home, id));
    }
}

fn greetings(id: ServerId) -> [Packet; 2] {
    let (accepted_epoch, info) = (Epoch(50), || LearnerInfo::offer(id, Zxid::ZERO));
    [
        Packet::FollowerInfo {
            accepted_epoch,
            info: info(),
        },
        Packet::ObserverInfo {
            accepted_epoch,
            info: info(),
        },
    ]
}

fn forbidden() -> [Request; 3] {
    let overwrite = Request::SetData {
        path: path::CONFIG.into(),
        data: Some("server.11=s11:1:2".into()),
        version: -1,
    };
    let in_multi = Request::Multi(vec![overwrite.clone()]);
    [
        changes(&[(ServerId(1), Part::Observes)]),
        overwrite,
        in_multi,
    ]
}
