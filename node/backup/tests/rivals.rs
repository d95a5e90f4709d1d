//! No copy locks the original out of its backup, or passes for it.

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
        keep: Some(std::time::Duration::ZERO),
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
