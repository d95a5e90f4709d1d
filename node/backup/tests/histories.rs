//! Gaps, forks, strangers and retention.

use std::time::Duration;

use node_backup::{Error, Origin, Point, Progress, ShipOptions, Source};
use node_core::proto::data::Acl;

use crate::model::{Model, create, read};
use crate::store::Store;

fn keeping(hours: u64) -> ShipOptions {
    ShipOptions {
        keep: Some(Duration::from_hours(hours)),
        ..ShipOptions::default()
    }
}

#[tokio::test]
async fn there_is_a_gap_only_if_no_member_has_the_log_and_all_shippers_move_on() {
    let (model, store) = (Model::new(), Store::default());
    let (shipper, second) = (store.shipper(&model), store.shipper(&model));
    model.0.lock().is_back = true;
    shipper.ship(model.now()).await.unwrap();
    second.ship(model.now()).await.unwrap();
    let before = model.work(3);
    model.0.lock().oldest[0] = before;
    shipper.ship(model.now()).await.unwrap();
    assert_eq!(store.origins().await, [Origin::First]);
    let (lost, after) = (model.work(1), model.work(1));
    model.0.lock().oldest = [after; 2];
    shipper.ship(model.now()).await.unwrap();
    assert_eq!(shipper.state().borrow().gaps, 1);
    model.0.lock().oldest = Default::default();
    model.work(1);
    second.ship(model.now()).await.unwrap();
    assert_eq!(store.origins().await, [Origin::First, Origin::Gap]);
    model.is_in(&store.source(), after).await;
    assert_eq!(
        read(&store.source(), Point::Zxid(before)).await.unwrap(),
        model.tree(before)
    );
    assert!(matches!(
        read(&store.source(), Point::Zxid(lost)).await,
        Err(Error::OutOfRange { .. })
    ));
}

#[tokio::test]
async fn a_gap_waits_for_an_absent_member_but_not_for_ever_and_is_reported() {
    for comes_back in [true, false] {
        let (model, store) = (Model::new(), Store::default());
        let (shipper, began) = (store.shipper(&model), model.now() - Duration::from_secs(1));
        shipper.back_up(model.now()).await.unwrap();
        let last = model.work(2);
        model.0.lock().oldest = [last; 2];
        for seconds in [0, 170] {
            let waited = shipper.ship(model.now() + Duration::from_secs(seconds));
            let error = waited.await.unwrap_err().to_string();
            assert!(error.contains("an absent one may"), "{error}");
        }
        if comes_back {
            let mut state = model.0.lock();
            (state.is_back, state.oldest[0]) = (true, Default::default());
        }
        model.pass(1);
        shipper.back_up(model.now()).await.unwrap();
        let state = shipper.state().borrow().clone();
        assert_eq!(state.gaps, u64::from(!comes_back));
        assert_eq!(
            state.warning.is_some_and(|it| it.contains("gap")),
            !comes_back
        );
        assert_eq!(state.oldest, Some(began), "the older history counts");
        model.pass(1);
        shipper.ship(model.now()).await.unwrap();
        assert_eq!(shipper.state().borrow().warning, None);
    }
}

#[tokio::test]
async fn another_record_at_the_same_zxid_is_a_fork() {
    let (old, new, store) = (Model::new(), Model::new(), Store::default());
    old.work(2);
    store.shipper(&old).ship(old.now()).await.unwrap();
    new.pass(1);
    let last = new.work(3);
    store.shipper(&new).ship(new.now()).await.unwrap();
    assert_eq!(store.origins().await, [Origin::First, Origin::Fork]);
    new.is_in(&Source::Backup(store.bucket(), Some(2)), last)
        .await;
    old.work(1);
    store.shipper(&old).ship(old.now()).await.unwrap();
    old.is_in(&Source::Backup(store.bucket(), Some(1)), old.last())
        .await;
}

#[tokio::test]
async fn a_new_ensemble_neither_buries_nor_expires_a_backup() {
    let (old, new, store) = (Model::new(), Model::empty(), Store::default());
    for _ in 0..3 {
        old.work(2);
        store.shipper(&old).back_up(old.now()).await.unwrap();
    }
    let (objects, shipper) = (store.objects().await, store.shipper_with(&new, keeping(1)));
    new.pass(1000);
    new.write(create("/app", false, Acl::open(), 1));
    // It is behind, then it overtakes the backup, and then it looks like a gap.
    new.0.lock().is_back = true;
    for _ in 0..3 {
        shipper.back_up(new.now()).await.unwrap();
        assert!(store.source().open_histories().await.unwrap().contains(&1));
        new.elect(1);
        let last = new.work(2);
        new.0.lock().oldest = [last; 2];
    }
    let after = store.objects().await;
    assert!(objects.iter().all(|(name, it)| after.get(name) == Some(it)));
    let approval = ShipOptions {
        abandon: vec![1],
        ..keeping(1)
    };
    store
        .shipper_with(&new, approval)
        .back_up(new.now())
        .await
        .unwrap();
    new.is_in(&store.source(), new.last()).await;
    let abandoned = Source::Backup(store.bucket(), Some(1));
    let tree = read(&abandoned, Point::Latest).await.unwrap();
    assert_eq!(tree, old.tree(old.last()));
}

#[tokio::test]
async fn retention_keeps_every_point_of_its_window_wherever_it_is_cut_off() {
    let (model, store, mut points) = (Model::new(), Store::default(), Vec::new());
    for _ in 0..14 {
        model.pass(9);
        points.push(model.work(1));
        store.shipper(&model).back_up(model.now()).await.unwrap();
    }
    let objects = store.objects().await;
    for steps in 0.. {
        let store = Store::of(objects.clone()).await;
        store.faults.lock().left = Some(steps);
        let result = store
            .shipper_with(&model, keeping(70))
            .back_up(model.now())
            .await;
        let checked = store.source().check(&Progress::default()).await.unwrap();
        assert!(checked[0].damage.is_empty(), "{checked:?}");
        assert_eq!(
            read(&store.source(), Point::Zxid(points[5])).await.unwrap(),
            model.tree(points[5])
        );
        if result.is_ok() {
            model.is_in(&store.source(), points[5]).await;
            assert!(matches!(
                read(&store.source(), Point::Zxid(points[4])).await,
                Err(Error::OutOfRange { .. })
            ));
            let left = store.objects().await;
            let kept = |index: &usize| {
                left.keys()
                    .any(|name| name.ends_with(&format!("{:x}.gz", points[*index].0)))
            };
            assert_eq!(Vec::from_iter((0..14).filter(kept)), [5, 7, 10, 11, 12, 13]);
            assert_eq!(left.keys().filter(|name| name.contains("log.")).count(), 8);
            break;
        }
    }
}

#[tokio::test]
async fn a_wiped_backup_is_a_gap_and_promises_no_lost_point() {
    let (model, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&model);
    shipper.back_up(model.now()).await.unwrap();
    for name in store.objects().await.keys() {
        store.remove(name).await;
    }
    model.pass(1);
    for _ in 0..2 {
        shipper.ship(model.now()).await.unwrap();
    }
    let state = shipper.state().borrow().clone();
    assert_eq!(
        (state.gaps, state.proved, state.oldest),
        (1, None, Some(model.now()))
    );
    assert!(state.warning.unwrap().contains("was deleted"));
    model.is_in(&store.source(), model.last()).await;
}

#[tokio::test]
async fn a_time_gives_the_right_tree_or_an_error_whatever_the_clock_has_done() {
    for seed in 0..40 {
        let (model, store) = (Model::new(), Store::default());
        let (shipper, mut random) = (store.shipper(&model), fastrand::Rng::with_seed(seed));
        shipper.back_up(model.now()).await.unwrap();
        let (mut moments, jump_at) = (Vec::new(), random.usize(..8));
        for step in 0..10 {
            let right = model.now();
            model.pass(u64::from(step == jump_at));
            let last = model.work(1);
            model.0.lock().now = right + Duration::from_secs(10);
            moments.extend((step != jump_at).then_some((
                right + Duration::from_secs(5),
                last,
                step,
            )));
            if random.u8(..4) == 0 && step != jump_at {
                shipper.back_up(model.now()).await.unwrap();
            }
        }
        shipper.back_up(model.now()).await.unwrap();
        for (time, last, step) in moments {
            match read(&store.source(), Point::Time(time)).await {
                Ok(tree) => assert_eq!(tree, model.tree(last), "{seed}: {time}"),
                Err(error) => assert!(step > jump_at, "{seed}: {error}"),
            }
        }
    }
}
