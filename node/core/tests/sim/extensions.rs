//! A hard quota and ClickHouse's writes under the usual faults. The model says what each of them must answer.

use node_core::peer::effect::Input;
use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::zxid::SessionId;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::client::{Client, Mood};
use crate::runner::{run_all, run_seed};
use crate::scenario::Scenario;
use crate::world::World;
use crate::{seeds, setting};

/// The most nodes at and below `/a`.
const NODES: usize = 4;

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
