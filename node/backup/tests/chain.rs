//! The chain stays whole, whatever happens to its shippers.

use std::time::Duration;

use futures::TryStreamExt;
use node_backup::{Error, Origin, Point, Progress, ShipOptions, Source};
use node_core::proto::txn::Txn;

use crate::model::{Model, read, replica};
use crate::store::Store;

#[tokio::test]
async fn two_shippers_with_lost_answers_and_crashes_make_one_chain() {
    for seed in 0..depth::pick(10, 1000) {
        let (model, store, mut random) = (
            Model::new(),
            Store::default(),
            fastrand::Rng::with_seed(seed),
        );
        store.faults.lock().random = Some(random.fork());
        let mut shippers = [store.shipper(&model), store.shipper(&model)];
        for round in 0..15 {
            let (now, acknowledged) = (model.now(), model.last());
            let writer = async {
                for _ in 0..random.usize(..4) {
                    for _ in 0..random.usize(..8) {
                        tokio::task::yield_now().await;
                    }
                    model.work(1);
                }
            };
            let second = async {
                if round % 4 == 3 {
                    shippers[1].back_up(now).await
                } else {
                    shippers[1].ship(now).await
                }
            };
            let (a, b, ()) = tokio::join!(shippers[0].ship(now), second, writer);
            for result in [a, b] {
                match result {
                    Ok(()) => assert!(
                        replica(&store.source(), Point::Latest)
                            .await
                            .unwrap()
                            .last_zxid()
                            >= acknowledged
                    ),
                    Err(error) => assert!(
                        matches!(error, Error::Bucket { .. }),
                        "seed {seed}: {error}"
                    ),
                }
            }
            match random.usize(..6) {
                crashed @ 0..2 => shippers[crashed] = store.shipper(&model),
                2 => model.elect(1),
                _ => {}
            }
        }
        store.faults.lock().random = None;
        shippers[0].back_up(model.now()).await.unwrap();
        assert_eq!(store.origins().await, [Origin::First], "seed {seed}");
        let first = store
            .source()
            .histories()
            .await
            .unwrap()
            .remove(0)
            .unwrap()
            .first;
        model.is_in(&store.source(), first).await;
    }
}

#[tokio::test]
async fn a_first_backup_that_is_cut_off_anywhere_is_none_or_whole() {
    for steps in 0.. {
        let (model, store) = (Model::new(), Store::default());
        store.faults.lock().left = Some(steps);
        if store.shipper(&model).back_up(model.now()).await.is_ok() {
            break;
        }
        match read(&store.source(), Point::Latest).await {
            Ok(tree) => assert_eq!(tree, model.tree(model.last())),
            Err(error) => assert!(matches!(error, Error::NoBackup { .. }), "{error}"),
        }
        store.faults.lock().left = None;
        let last = model.work(2);
        store.shipper(&model).back_up(model.now()).await.unwrap();
        assert_eq!(store.origins().await, [Origin::First]);
        model.is_in(&store.source(), last).await;
    }
}

#[tokio::test]
async fn after_an_outage_it_catches_up_in_segments_of_bounded_size_without_listing() {
    let (model, store) = (Model::new(), Store::default());
    let (shipper, began, first) = (store.shipper(&model), model.now(), model.last());
    shipper.ship(began).await.unwrap();
    store.faults.lock().left = Some(0);
    model.pass(1);
    shipper.ship(model.now()).await.unwrap_err();
    let state = shipper.state().borrow().clone();
    assert_eq!(
        (
            state.complete_until,
            state.errors,
            state.last_error.is_some()
        ),
        (Some(began), 1, true)
    );
    let away = read(&Source::Backup(store.bucket(), None), Point::Latest).await;
    assert!(matches!(away, Err(Error::Bucket { .. })));
    let too_late = read(&store.source(), Point::Time(model.now())).await;
    assert!(matches!(too_late, Err(Error::OutOfRange { .. })));
    for version in 1..=30 {
        model.write(Txn::SetData {
            path: "/app".into(),
            data: Some(vec![1; 1_000_000].into()),
            version,
        });
    }
    *store.faults.lock() = Default::default();
    shipper.ship(model.now()).await.unwrap();
    let state = shipper.state().borrow().clone();
    assert_eq!(
        (state.complete_until, state.last_zxid, state.last_error),
        (Some(model.now()), Some(model.last()), None)
    );
    assert_eq!(store.faults.lock().listings, 0);
    assert!(
        store
            .objects()
            .await
            .values()
            .all(|object| object.len() < 16 << 20)
    );
    let later = store
        .source()
        .transactions(Point::Zxid(first), &Progress::default());
    let zxids: Vec<_> = later
        .map_ok(|entry| entry.header.zxid.0)
        .try_collect()
        .await
        .unwrap();
    assert_eq!(zxids, Vec::from_iter(first.0 + 1..=model.last().0));
}

#[tokio::test]
async fn an_idle_ensemble_stays_complete_and_proved_without_new_objects() {
    let (model, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&model);
    shipper.back_up(model.now()).await.unwrap();
    let before = store.objects().await.len();
    model.pass(5);
    shipper.back_up(model.now()).await.unwrap();
    assert_eq!(store.objects().await.len(), before);
    assert_eq!(shipper.state().borrow().proved, Some(model.now()));
    assert_eq!(
        read(&store.source(), Point::Time(model.now()))
            .await
            .unwrap(),
        model.tree(model.last())
    );
}

#[tokio::test]
async fn a_shipper_that_stops_ships_a_last_segment() {
    let (model, store) = (Model::new(), Store::default());
    let options = ShipOptions {
        interval: Duration::from_hours(1),
        ..ShipOptions::default()
    };
    let (shipper, first, writer) = (
        store.shipper_with(&model, options),
        model.last(),
        model.clone(),
    );
    let mut state = shipper.state();
    let stop = async move {
        state
            .wait_for(|state| state.proved.is_some() || state.errors > 0)
            .await
            .unwrap();
        writer.work(3);
    };
    tokio::spawn(async move { shipper.run(stop).await })
        .await
        .unwrap()
        .unwrap();
    model.is_in(&store.source(), first).await;
}

#[tokio::test]
async fn a_store_that_overwrites_is_refused() {
    let (model, store) = (Model::new(), Store::default());
    store.faults.lock().overwrites = true;
    assert!(matches!(
        store.shipper(&model).ship(model.now()).await,
        Err(Error::Overwrites { .. })
    ));
}
