//! No copy locks the original out of its backup, or passes for it.

use std::time::Duration;

use futures::TryStreamExt;
use node_backup::{Error, Origin, Point, Progress, ShipOptions, Source};
use node_core::zxid::Zxid;

use crate::model::{Model, read};
use crate::store::Store;

/// A seed, and a copy of the volumes that has purged its older logs.
const COPIES: [i64; 2] = [1000, 1];

fn abandoning(history: u32) -> ShipOptions {
    ShipOptions {
        abandon: vec![history],
        ..ShipOptions::default()
    }
}

fn named(store: &Store, history: u32) -> Source {
    Source::Backup(store.bucket(), Some(history))
}

async fn choices(store: &Store) -> Vec<u32> {
    match read(&store.source(), Point::Latest).await {
        Err(Error::Undecided { open, .. }) => open,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn both_go_on_whoever_comes_first_and_a_restore_must_choose() {
    for epochs in COPIES {
        let (production, store) = (Model::new(), Store::default());
        let back_up = async |model: &Model| {
            let shipper = store.shipper(model);
            shipper.back_up(model.now()).await.unwrap();
            shipper.state().borrow().clone()
        };
        back_up(&production).await;
        let copy = production.copy(epochs);
        for _ in 0..3 {
            for model in [&copy, &production] {
                model.pass(24);
                model.work(2);
                assert!(back_up(model).await.warning.is_some());
            }
            let warning = back_up(&production).await.warning.unwrap();
            assert!(warning.contains("is another's"), "{warning}");
            assert_eq!(choices(&store).await.len(), 2);
        }
        let (own, other) = (back_up(&production).await, back_up(&copy).await);
        let (own, other) = (own.history.unwrap(), other.history.unwrap());
        let tree = production.tree(production.last());
        assert_eq!(
            read(&named(&store, own), Point::Latest).await.unwrap(),
            tree
        );

        let shipper = store.shipper_with(&production, abandoning(other));
        for _ in 0..2 {
            shipper.back_up(production.now()).await.unwrap();
        }
        assert_eq!(shipper.state().borrow().warning, None);
        assert_eq!(read(&store.source(), Point::Latest).await.unwrap(), tree);
    }
}

#[tokio::test]
async fn a_clone_that_is_ahead_of_a_quiet_original_does_not_pass_for_it() {
    let (production, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&production);
    shipper.back_up(production.now()).await.unwrap();
    let (clone, before) = (production.copy(1000), store.objects().await);
    clone.pass(1000);
    let options = ShipOptions {
        keep: Some(Duration::ZERO),
        ..ShipOptions::default()
    };
    let shipper = store.shipper_with(&clone, options);
    shipper.back_up(clone.now()).await.unwrap();
    assert_eq!(choices(&store).await, [1, 2]);
    let after = store.objects().await;
    assert!(before.iter().all(|(name, it)| after.get(name) == Some(it)));
}

#[tokio::test]
async fn an_original_that_was_abandoned_by_mistake_is_back_after_one_round() {
    let (production, store) = (Model::new(), Store::default());
    let (shipper, first) = (store.shipper(&production), production.last());
    shipper.back_up(production.now()).await.unwrap();
    let clone = production.copy(1000);
    let heir = store.shipper_with(&clone, abandoning(1));
    heir.ship(clone.now()).await.unwrap();
    clone.is_in(&store.source(), clone.last()).await;
    for _ in 0..2 {
        shipper.ship(production.now()).await.unwrap();
        heir.ship(clone.now()).await.unwrap();
    }
    assert_eq!(choices(&store).await, [2, 3]);
    let origins = [Origin::First, Origin::Fork, Origin::Fork];
    assert_eq!(store.origins().await, origins);

    production.work(1);
    let shipper = store.shipper_with(&production, abandoning(2));
    shipper.ship(production.now()).await.unwrap();
    assert_eq!(store.source().abandoned_histories().await.unwrap(), [2]);
    production.is_in(&store.source(), first).await;
}

#[tokio::test]
async fn a_chosen_history_counts_once() {
    let (production, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&production);
    shipper.back_up(production.now()).await.unwrap();
    let clone = production.copy(1000);
    store.shipper(&clone).ship(clone.now()).await.unwrap();
    production.pass(1);
    production.work(1);
    shipper.ship(production.now()).await.unwrap();
    let chosen = named(&store, 1);
    chosen.ensure_not_outdated(None).await.unwrap();

    let heir = production.copy(2000);
    heir.pass(2);
    heir.work(1);
    store.shipper(&heir).ship(heir.now()).await.unwrap();
    let again = chosen.ensure_not_outdated(None).await;
    assert!(matches!(again, Err(Error::Outdated { later: 3, .. })));
    chosen.ensure_not_outdated(Some(3)).await.unwrap();
}

async fn log_of(store: &Store) -> Vec<Zxid> {
    let all = Point::Zxid(Zxid::ZERO);
    let log = store.source().transactions(all, &Progress::default());
    log.map_ok(|it| it.header.zxid).try_collect().await.unwrap()
}

#[tokio::test]
async fn an_abandoned_strangers_history_is_read_only_by_name() {
    for (theirs, ours) in [(1, 40), (1, 1), (40, 1)] {
        let (stranger, production, store) = (Model::new(), Model::new(), Store::default());
        stranger.elect(theirs);
        let shipper = store.shipper(&stranger);
        shipper.ship(stranger.now()).await.unwrap();
        let (last, time) = (stranger.work(2), stranger.now() - Duration::from_secs(1));
        shipper.ship(stranger.now()).await.unwrap();
        production.pass(1);
        production.elect(ours);
        let first = production.work(5);
        let shipper = store.shipper_with(&production, abandoning(1));
        shipper.ship(production.now()).await.unwrap();
        let own = production.work(1);
        shipper.ship(production.now()).await.unwrap();

        for point in [Point::Time(time), Point::Zxid(last), Point::Before(last)] {
            match read(&store.source(), point).await {
                Err(Error::Abandoned { folders, .. }) => assert_eq!(folders, ["history.000001"]),
                Err(Error::OutOfRange { .. }) if theirs > ours && point != Point::Time(time) => {}
                other => panic!("{point}: {other:?}"),
            }
        }
        assert_eq!(log_of(&store).await, [first, own]);
        assert_eq!(store.source().abandoned_histories().await.unwrap(), [1]);
        let tree = read(&named(&store, 1), Point::Time(time)).await.unwrap();
        assert_eq!(tree, stranger.tree(last));
    }
}

#[tokio::test]
async fn a_stranger_that_shipped_meanwhile_hides_no_point_of_the_original() {
    // An ensemble that was restored once is far above any new one, like an heir.
    for production in [Model::new(), Model::new().copy(1000)] {
        let (stranger, store, first) = (Model::new(), Store::default(), production.last());
        let shipper = store.shipper(&production);
        shipper.ship(production.now()).await.unwrap();
        stranger.work(3);
        store.shipper(&stranger).ship(stranger.now()).await.unwrap();
        production.work(8);
        let shipper = store.shipper_with(&production, abandoning(2));
        shipper.ship(production.now()).await.unwrap();
        production.is_in(&store.source(), first).await;
        let own = Vec::from_iter(production.0.lock().log.range(first..).map(|it| *it.0));
        assert_eq!(log_of(&store).await, own);
    }
}

#[tokio::test]
async fn a_seed_that_ends_two_histories_is_the_heir_of_neither() {
    let (production, stranger, store) = (Model::new(), Model::new(), Store::default());
    for (model, writes) in [(&production, 2), (&stranger, 1)] {
        model.pass(writes as u64);
        model.work(writes);
        store.shipper(model).ship(model.now()).await.unwrap();
    }
    let heir = production.copy(1000);
    let options = ShipOptions {
        abandon: vec![1, 2],
        ..ShipOptions::default()
    };
    let shipper = store.shipper_with(&heir, options);
    shipper.ship(heir.now()).await.unwrap();
    let refusal = read(&store.source(), Point::Zxid(stranger.last())).await;
    assert!(matches!(refusal, Err(Error::Abandoned { .. })));
}

#[tokio::test]
async fn the_times_before_a_restore_need_no_choice() {
    let (production, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&production);
    shipper.ship(production.now()).await.unwrap();
    let (first, time) = (production.last(), production.now() - Duration::from_secs(1));
    production.work(2);
    shipper.ship(production.now()).await.unwrap();
    let heir = production.copy(1000);
    heir.pass(1);
    heir.work(1);
    let shipper = store.shipper_with(&heir, abandoning(1));
    shipper.ship(heir.now()).await.unwrap();
    let tree = read(&store.source(), Point::Time(time)).await.unwrap();
    assert_eq!(tree, production.tree(first));
}
