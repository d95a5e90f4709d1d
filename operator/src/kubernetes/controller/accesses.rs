//! Watches the accesses, and schedules a pass for each ensemble that is shared or asked for.
//!
//! A cluster may lack the kind, and the account the rights on it. Nothing else waits for these
//! watches.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{Store, store};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, ResourceExt};
use tokio::time::{Instant, sleep};

use crate::crd::sharing::ZooKeeperAccess;
use crate::kubernetes::access::object::ensemble_of;
use crate::kubernetes::access::pass::pass;
use crate::kubernetes::api::call;
use crate::kubernetes::controller::caches::Caches;
use crate::kubernetes::ensemble::context::Context;
use crate::kubernetes::members::Members;
use crate::kubernetes::schedule::queue::{Key, Queue};
use crate::status::Now;
use crate::wanted::desired::hash_of;

type Guarded = DeserializeGuard<ZooKeeperAccess>;

/// Runs for ever. It may be dropped at any time, since each request of a pass is safe to repeat.
pub(in crate::kubernetes) async fn run<M: Members>(
    ctx: &Context<M>,
    caches: &Caches,
    namespaces: &[String],
) {
    let apis: Vec<Api<Guarded>> = match namespaces {
        [] => vec![Api::all(ctx.client.clone())],
        some => some
            .iter()
            .map(|it| Api::namespaced(ctx.client.clone(), it))
            .collect(),
    };
    let begin = |api| {
        let (reader, writer) = store();
        (reader, watch(api, writer, caches))
    };
    let (stores, watches): (Vec<_>, Vec<_>) = apis.into_iter().map(begin).unzip();
    futures::join!(join_all(watches), schedule(ctx, caches, &stores));
}

/// Fills the cache, once that is possible. After the start, it only asks again while an ensemble is
/// shared.
async fn watch(api: Api<Guarded>, writer: Writer<Guarded>, caches: &Caches) {
    while let Err(error) = call(
        "listing accesses",
        api.list(&ListParams::default().limit(1)),
    )
    .await
    {
        while caches.shared().is_empty() {
            sleep(TICK).await;
        }
        tracing::warn!(%error, "an ensemble has spec.access, but no ZooKeeperAccess can be read; install the chart's CRDs and roles");
        sleep(RETRY).await;
    }
    let stream = watcher(api, watcher::Config::default()).default_backoff();
    let mut stream = std::pin::pin!(stream.reflect(writer).applied_objects());
    while let Some(event) = stream.next().await {
        match event {
            Ok(DeserializeGuard(Ok(_))) => {}
            Ok(DeserializeGuard(Err(it))) => tracing::warn!(
                access = it.metadata.name,
                error = it.error,
                "cannot parse this access"
            ),
            Err(error) => tracing::warn!(%error, "the watch of accesses failed and is restarted"),
        }
    }
}

async fn schedule<M: Members>(ctx: &Context<M>, caches: &Caches, stores: &[Store<Guarded>]) {
    let (mut queue, mut editions) = (Queue::<()>::new(PLACES), BTreeMap::new());
    let mut running = FuturesUnordered::new();
    loop {
        let mut all = by_ensemble(caches, stores);
        editions.retain(|key, _| all.contains_key(key));
        for (key, accesses) in &all {
            let edition = edition(caches, key, accesses);
            if editions.insert(key.clone(), edition.clone()) != Some(edition) {
                queue.trigger(key.clone(), Instant::now());
            }
        }
        while let Some((key, _, ())) = queue.take(Instant::now()) {
            let Some(accesses) = all.remove(&key) else {
                queue.forget(&key);
                continue;
            };
            running.push(async move {
                let work = Box::pin(pass(
                    ctx,
                    &key,
                    caches.view(&key).seen,
                    &accesses,
                    Now::now(),
                ));
                // The panic is in the log, and must not affect other ensembles.
                let pause = AssertUnwindSafe(work).catch_unwind().await.unwrap_or(RETRY);
                (key, pause)
            });
        }
        tokio::select! {
            Some((key, pause)) = running.next() => queue.give_back(&key, (), Instant::now(), pause, TICK),
            () = sleep(TICK) => {}
        }
    }
}

/// The accesses to each ensemble. It is empty while none can be read: without the kind, each would
/// seem to be deleted.
fn by_ensemble(caches: &Caches, stores: &[Store<Guarded>]) -> BTreeMap<Key, Vec<ZooKeeperAccess>> {
    let mut all = BTreeMap::new();
    if stores
        .iter()
        .any(|it| it.wait_until_ready().now_or_never().is_some())
    {
        all.extend(caches.shared().into_iter().map(|key| (key, Vec::new())));
    }
    let objects = stores.iter().flat_map(Store::state);
    let mut accesses: Vec<ZooKeeperAccess> = objects.filter_map(|it| it.0.clone().ok()).collect();
    accesses.sort_by_cached_key(ResourceExt::uid);
    for access in accesses {
        all.entry(ensemble_of(&access)).or_default().push(access);
    }
    all
}

/// A hash of all that calls for a pass when it changes. The deletion of an object raises its
/// generation.
fn edition(caches: &Caches, key: &Key, accesses: &[ZooKeeperAccess]) -> String {
    let ensemble = caches.ensemble(key);
    let status = ensemble
        .as_ref()
        .and_then(|it| it.0.as_ref().ok()?.status.as_ref());
    let own = accesses
        .iter()
        .map(|it| (&it.metadata.uid, it.metadata.generation, it.annotations()));
    hash_of(&(
        status.map(|it| (it.observed_generation, it.epoch, &it.tls)),
        Vec::from_iter(own),
    ))
}

/// All passes are of one class, which gets four of these.
const PLACES: usize = 5;
/// The caches are compared this often, which costs no request.
const TICK: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_secs(15);
