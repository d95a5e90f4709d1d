//! Nothing takes over a backup that is alive.

use std::time::Duration;

use node_backup::{Error, Origin, ShipOptions};

use crate::model::Model;
use crate::store::Store;

/// A seed, and a copy of the volumes that has purged its older logs.
const COPIES: [i64; 2] = [1000, 1];

#[tokio::test]
async fn a_drill_waits_and_writes_nothing_while_production_is_busy_or_idle() {
    for epochs in COPIES {
        let (production, store) = (Model::new(), Store::default());
        let (first, mut now) = (production.last(), production.now());
        let mut shipper = store.shipper(&production);
        shipper.back_up(now).await.unwrap();
        let drill = store.shipper(&production.copy(epochs));
        for round in 0..200 {
            now += Duration::from_secs(5);
            match round {
                0..10 => _ = production.work(1),
                // The shipper restarts, a minute after its last head.
                100..116 => shipper = store.shipper(&production),
                150 if epochs > 1 => {
                    production.elect(3);
                    production.work(1);
                }
                _ => {}
            }
            if !(100..116).contains(&round) {
                shipper.ship(now).await.unwrap();
            }
            let (before, listings) = (store.objects().await, store.faults.lock().listings);
            let waited = drill.ship(now).await;
            assert!(
                matches!(waited, Err(Error::Alive { history: 1, .. })),
                "{epochs}, {round}: {waited:?}"
            );
            assert_eq!(store.objects().await, before);
            assert!(round == 0 || store.faults.lock().listings == listings);
        }
        assert!(drill.state().borrow().is_waiting);
        assert_eq!(store.origins().await, [Origin::First]);
        production.is_in(&store.source(), first).await;
    }
}

#[tokio::test]
async fn a_restore_goes_on_once_the_head_is_stale_and_the_loser_is_told_why() {
    for (interval, wait) in [(5, 150), (600, 690)] {
        let (old, store) = (Model::new(), Store::default());
        let options = ShipOptions {
            interval: Duration::from_secs(interval),
            ..ShipOptions::default()
        };
        let (loser, died) = (store.shipper_with(&old, options), old.now());
        loser.back_up(died).await.unwrap();
        let heir = store.shipper(&old.copy(1000));
        let early = heir.ship(died + Duration::from_secs(wait - 1)).await;
        assert!(matches!(early, Err(Error::Alive { .. })), "{early:?}");
        let later = died + Duration::from_secs(wait + 60);
        heir.ship(later).await.unwrap();
        assert_eq!(store.origins().await, [Origin::First, Origin::Fork]);
        let told = loser.ship(later).await.unwrap_err().to_string();
        assert!(
            told.contains("was restored from the backup, and has taken it over"),
            "{told}"
        );
    }
}

#[tokio::test]
async fn an_ensemble_does_not_wait_for_itself() {
    let owned_by = |name: &str| ShipOptions {
        owner: Some(name.into()),
        ..ShipOptions::default()
    };
    let (model, store) = (Model::new(), Store::default());
    let before = store.shipper_with(&model, owned_by("a"));
    before.ship(model.now()).await.unwrap();
    let recovered = model.copy(1000);
    let other = store.shipper_with(&recovered, owned_by("b"));
    assert!(matches!(
        other.ship(model.now()).await,
        Err(Error::Alive { .. })
    ));
    let same = store.shipper_with(&recovered, owned_by("a"));
    same.ship(model.now()).await.unwrap();

    // A shipper that runs on needs no name.
    let (store, again) = (Store::default(), model.copy(1000));
    let shipper = store.shipper(&model);
    shipper.ship(model.now()).await.unwrap();
    std::mem::swap(&mut *model.0.lock(), &mut *again.0.lock());
    shipper.ship(model.now()).await.unwrap();
    assert_eq!(store.origins().await, [Origin::First, Origin::Fork]);
}
