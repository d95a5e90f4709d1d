//! Answers `Top`. Each connection and session knows how much it holds, so no watch and no node is
//! visited.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use node_core::limits::LISTED_HOLDERS;
use node_core::proto::client::{Activity, Holder};

use crate::clients::outbox::Connection;
use crate::clients::seen::user_of;
use crate::shared::Shared;
use crate::threads;

/// The samples of the last `window_ms`, with their clients and those that hold the most.
pub(super) async fn answer(shared: &Shared, window_ms: i32) -> Activity {
    let mut activity = shared.sampler.look(window_ms.try_into().unwrap_or(0));
    let mut listed = BTreeSet::from_iter(activity.samples.iter().map(|it| it.session));
    let connections = Vec::from_iter(shared.connections.lock().values().cloned());
    let mut all = Vec::with_capacity(connections.len());
    for some in connections.chunks(CONNECTIONS_AT_ONCE) {
        let _first = threads::join_low_priority_queue().await;
        let began = threads::join_round().await;
        let (replica, watches) = (shared.replica.read(), shared.watches.lock());
        all.extend(some.iter().map(|it| {
            let ephemerals = replica.tree().count_ephemerals(it.session(), usize::MAX);
            (it, [watches.paths_of(it.id), ephemerals])
        }));
        threads::count_costly(began.elapsed());
    }
    for kind in 0..2 {
        if all.len() > LISTED_HOLDERS {
            all.select_nth_unstable_by_key(LISTED_HOLDERS, |(_, held)| Reverse(held[kind]));
        }
        let most = all.iter().take(LISTED_HOLDERS);
        let most = most.filter(|(_, held)| held[kind] > 0);
        listed.extend(most.map(|(it, _)| it.session()));
    }
    all.retain(|(it, _)| listed.contains(&it.session()));
    activity.clients = all.into_iter().map(holder).collect();
    activity
}

fn holder((connection, [watches, ephemerals]): (&Arc<Connection>, [usize; 2])) -> Holder {
    Holder {
        session: connection.session(),
        address: connection.peer.to_string(),
        user: user_of(connection),
        watches: watches as i64,
        ephemerals: ephemerals as i64,
    }
}

/// The connections that are looked up under one lock.
const CONNECTIONS_AT_ONCE: usize = 1_000;
