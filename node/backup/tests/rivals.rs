//! No copy locks the original out of its backup, or passes for it.

use std::time::Duration;

use jiff::Timestamp;
use node_backup::{Error, Origin, Point, ShipOptions, Source};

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
    let shipper = store.shipper(&production);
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

async fn refusal_at(store: &Store, time: Timestamp) -> String {
    match read(&store.source(), Point::Time(time)).await {
        Err(error @ Error::OutOfRange { .. }) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_time_in_a_strangers_history_is_refused_whoever_has_the_higher_zxids() {
    for (theirs, ours) in [(1, 40), (40, 1)] {
        let (stranger, production, store) = (Model::new(), Model::new(), Store::default());
        stranger.elect(theirs);
        let (last, time) = (stranger.work(1), stranger.now() - Duration::from_secs(1));
        store.shipper(&stranger).ship(stranger.now()).await.unwrap();
        production.pass(1);
        production.elect(ours);
        production.work(1);
        let shipper = store.shipper_with(&production, abandoning(1));
        shipper.ship(production.now()).await.unwrap();

        assert!(refusal_at(&store, time).await.contains("was abandoned"));
        let tree = read(&named(&store, 1), Point::Time(time)).await.unwrap();
        assert_eq!(tree, stranger.tree(last));
    }
}

#[tokio::test]
async fn a_time_at_which_two_ensembles_shipped_is_refused() {
    // An ensemble that was restored once is far above any new one, like an heir.
    let (production, store) = (Model::new().copy(1000), Store::default());
    let before = production.now();
    store.shipper(&production).ship(before).await.unwrap();
    let stranger = Model::new();
    stranger.pass(1);
    stranger.work(1);
    let time = stranger.now();
    store.shipper(&stranger).ship(time).await.unwrap();
    let expected = production.tree(production.last());
    production.pass(2);
    production.work(1);
    let shipper = store.shipper_with(&production, abandoning(2));
    shipper.ship(production.now()).await.unwrap();

    assert!(refusal_at(&store, time).await.contains("two ensembles"));
    let tree = read(&named(&store, 1), Point::Time(time)).await.unwrap();
    assert_eq!(tree, expected);
    let tree = read(&store.source(), Point::Time(before)).await.unwrap();
    assert_eq!(tree, expected, "the stranger had not begun");
    production.is_in(&store.source(), production.last()).await;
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
