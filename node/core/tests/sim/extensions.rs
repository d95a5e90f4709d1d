//! Features under the usual faults: quotas and ClickHouse's writes, grants, restores in place,
//! standbys and sites.

use node_core::peer::effect::Input;
use node_core::proto::client::{Request, Restore};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::zxid::SessionId;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::client::requests::create;
use crate::client::{Client, Mood};
use crate::counts::Counts;
use crate::runner::{Outcome, run_all, run_seed};
use crate::scenario::{Scenario, THREE, settle};
use crate::world::{Setup, World};
use crate::{for_each_seed, grants, restore, seeds, setting, sites, standby};

/// The most nodes at and below `/a`.
const NODES: usize = 4;

/// Returns the counts, unless somebody has chosen the seeds.
fn campaign(quick: u64, run: fn(u64, bool) -> Outcome) -> Option<Counts> {
    let traced = setting("SIM_TRACE").is_some();
    let counts = run_all(seeds(0..depth::pick(quick, 200)), None, |seed| {
        run(seed, traced)
    });
    setting("SIM_SEEDS").is_none().then_some(counts)
}

#[test]
fn grants_hold_under_faults() {
    assert!(campaign(8, grants::run).is_none_or(|it| it.denied > 0 && it.granted > 0));
}

#[test]
fn a_restore_in_place_keeps_its_promises_under_faults() {
    let counts = campaign(6, restore::run);
    assert!(counts.is_none_or(|it| it.compared_restores > 0 && it.broken_restores > 0));
}

/// The next leader might know of no eviction, so the client must not hear of one before its commit.
#[test]
fn a_client_that_moves_just_before_its_eviction_waits_for_the_commit() {
    const RESTORER: usize = 0;
    const HOLDER: usize = 1;
    let setup = Setup {
        clients: 2,
        ..THREE
    };
    for_each_seed(0..16, &setup, |world| {
        world.recorder.end();
        world.clients[RESTORER].user = Some(grants::SUPERUSER);
        for client in &mut world.clients {
            client.asks_ms = Some(4000);
        }
        settle(world);
        world.mood = Mood::Quiet;
        assert!(world.run_until(60_000, |w| w.clients.iter().all(|it| it.is_open())));
        let step = |step| Request::Restore {
            path: "/".into(),
            step,
        };
        world.request(HOLDER, create("/lock".into(), 1, "".into()));
        world.request(RESTORER, step(Restore::Begin));
        world.run_for(500);
        let session = world.clients[HOLDER].session;
        for node in world.nodes.values_mut() {
            node.disk_ms = 300;
        }
        world.leave(HOLDER, false);
        world.connect(HOLDER, false);
        world.run_for(20);
        world.request(RESTORER, step(Restore::EndSessions));
        // The client's judge checks when it is told.
        let is_told = |w: &World| w.clients[HOLDER].session != session;
        assert!(world.run_until(world.now + 3000, is_told));
    });
}

#[test]
fn standbys_follow_and_are_promoted_under_faults() {
    assert!(campaign(6, standby::run).is_none_or(|it| it.promotions > 0));
}

#[test]
fn standbys_neither_disturb_their_source_nor_count_for_it() {
    let story = standby::BYSTANDERS;
    for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
}

#[test]
fn standbys_keep_their_data_from_a_source_that_has_lost_its_own() {
    let story = standby::EMPTIED_SOURCE;
    for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
}

#[test]
fn standbys_get_no_write_from_a_leader_that_is_never_established() {
    let story = standby::FALSE_START;
    for_each_seed(0..depth::pick(8, 40), &story.setup, story.tell);
}

#[test]
fn sites_follow_and_are_promoted_under_faults() {
    assert!(campaign(12, sites::run).is_none_or(|it| it.promotions > 0));
}

#[test]
fn sites_get_no_vote_and_change_no_membership() {
    let story = sites::IMPOSTOR;
    for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
}

#[test]
fn sites_read_while_the_link_is_down_and_lose_nothing_to_a_short_outage() {
    let story = sites::OUTAGE;
    for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
}

#[test]
fn sites_send_no_write_twice_and_keep_their_readers_while_they_refuse_home() {
    for story in [sites::SAME_LEADER, sites::REFUSING] {
        for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
    }
}

#[test]
fn sites_keep_their_data_from_a_home_that_has_lost_its_own() {
    let story = sites::EMPTIED_HOME;
    for_each_seed(0..depth::pick(4, 40), &story.setup, story.tell);
}

#[test]
fn quotas_and_click_houses_writes_answer_as_the_model_does_under_faults() {
    let [refused, removed] = [0; 2].map(AtomicUsize::new);
    run_all(seeds(0..depth::pick(10, 200)), None, |seed| {
        let scenario = Scenario::of(seed, None);
        run_seed(
            seed,
            &scenario.setup,
            setting("SIM_TRACE").is_some(),
            |world| {
                world.clients.fill_with(Client::of_click_house);
                set_quota(world);
                scenario.run(world);
                for done in world
                    .checkers
                    .zxids
                    .iter()
                    .filter_map(|it| world.checkers.at(*it))
                {
                    let count = match (&done.request, &done.answer) {
                        (_, Some(Err(ErrorCode::QUOTA_EXCEEDED))) => &refused,
                        (Some(Request::RemoveRecursive { .. }), Some(Ok(_))) => &removed,
                        _ => continue,
                    };
                    count.fetch_add(1, Ordering::Relaxed);
                }
            },
        )
    });
    println!("{refused:?} writes exceeded the quota, {removed:?} recursive removals succeeded");
    assert!(refused.into_inner() > 0 && removed.into_inner() > 0);
}

/// Starts the ensemble, and commits the quota before any client writes.
fn set_quota(world: &mut World) {
    world.mood = Mood::Quiet;
    world.ids().into_iter().for_each(|id| world.start(id));
    assert!(world.run_until(10_000, World::is_healthy));
    let create = |name| {
        Txn::Create(CreateTxn {
            op: CreateOp::Create,
            path: format!("/zookeeper/quota/a{name}"),
            data: Some(format!("countHardLimit={NODES}").into()),
            acl: AclList::open(),
            ephemeral: false,
            parent_cversion: -1,
        })
    };
    let txn = Txn::Multi(
        ["", "/zookeeper_limits", "/zookeeper_stats"]
            .map(create)
            .into(),
    );
    let leader = world.leader().unwrap();
    let zxid = world.peer(leader).next_zxid().unwrap();
    let data = TxnEntry::new(SessionId(0), 1, zxid, 0, txn).encode();
    world.step(leader, Input::Propose(Proposal { zxid, data }));
    assert!(world.run_until(20_000, |w| w.checkers.at(zxid).is_some() && w.is_healthy()));
    world.checkers.model.quota = Some(("/a", NODES));
    world.mood = Mood::Wild;
}
