//! Stores that refuse things, and links that are slow or break.

use std::time::Duration;

use node_backup::{Origin, Point, ShipOptions, Source};
use node_core::proto::data::Acl;
use node_core::proto::txn::Txn;

use crate::model::{Model, create, read};
use crate::store::Store;

#[tokio::test]
async fn shipping_goes_on_and_says_so_while_nothing_can_be_replaced_or_deleted() {
    let (model, store) = (Model::new(), Store::default());
    let first = model.last();
    let shipper = || {
        let options = ShipOptions {
            keep: Some(Duration::from_hours(1)),
            ..ShipOptions::default()
        };
        store.shipper_with(&model, options)
    };
    store.faults.lock().retains = true;
    shipper().back_up(model.now()).await.unwrap();
    for round in 0..3 {
        model.pass(2);
        let (shipper, last) = (shipper(), model.work(2));
        let error = shipper
            .back_up(model.now())
            .await
            .err()
            .map(|it| it.to_string());
        assert_eq!(
            error.is_some_and(|it| it.contains("cannot delete")),
            round > 0
        );
        let state = shipper.state().borrow().clone();
        assert!(state.warning.unwrap().contains("head.json"));
        assert_eq!(
            (state.last_zxid, state.proved),
            (Some(last), Some(model.now()))
        );
        let range = store.source().histories().await.unwrap().remove(0).unwrap();
        assert_eq!((range.last, range.since), (last, state.oldest));
    }
    model.is_in(&store.source(), first).await;
    store.faults.lock().retains = false;
    let shipper = shipper();
    shipper.back_up(model.now()).await.unwrap();
    assert_eq!(shipper.state().borrow().warning, None);
    assert_eq!(store.origins().await, [Origin::First]);
}

#[tokio::test]
async fn segments_shrink_until_they_get_through() {
    let (model, store) = (Model::new(), Store::default());
    let shipper = store.shipper(&model);
    shipper.ship(model.now()).await.unwrap();
    for version in 1..=100 {
        model.write(Txn::SetData {
            path: "/app".into(),
            data: Some(vec![1; 20_000].into()),
            version,
        });
    }
    store.faults.lock().most_bytes = Some(200_000);
    let mut failures = 0;
    while let Err(error) = shipper.ship(model.now()).await {
        failures += 1;
        assert!(
            failures < 30 && error.to_string().contains("the link"),
            "{error}"
        );
    }
    assert!(failures > 0);
    let tree = read(&store.source(), Point::Latest).await.unwrap();
    assert_eq!(tree, model.tree(model.last()));
}

/// A server ends a download that stalls.
#[tokio::test]
async fn a_member_hands_over_its_snapshot_while_the_upload_stands_still() {
    let (model, store) = (Model::new(), Store::default());
    let mut data = vec![0; 1_000_000];
    fastrand::fill(&mut data);
    for number in 2..16 {
        let (path, data) = (format!("/{number}"), Some(data.clone().into()));
        model.write(create(&path, false, Acl::open(), number));
        model.write(Txn::SetData {
            path: path.as_str().into(),
            data,
            version: 1,
        });
    }
    let (shipper, stalled) = (store.shipper(&model), store.link.lock().await);
    let sent = async {
        while !model
            .0
            .lock()
            .unsent
            .as_ref()
            .is_some_and(|it| it.is_empty())
        {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        drop(stalled);
    };
    let both = async { tokio::join!(shipper.ship(model.now()), sent).0 };
    tokio::time::timeout(Duration::from_secs(50), both)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        read(&store.source(), Point::Latest).await.unwrap(),
        model.tree(model.last())
    );
}

#[tokio::test]
async fn a_download_goes_on_where_it_breaks_as_long_as_it_moves() {
    let (model, store) = (Model::new(), Store::default());
    for _ in 0..2 {
        model.work(5);
        store.shipper(&model).ship(model.now()).await.unwrap();
    }
    let source = Source::Backup(store.bucket(), None);
    store.faults.lock().breaks_after = Some(7);
    assert_eq!(
        read(&source, Point::Latest).await.unwrap(),
        model.tree(model.last())
    );
    store.faults.lock().breaks_after = Some(0);
    assert!(!read(&source, Point::Latest).await.unwrap_err().is_damage());
}

#[tokio::test]
async fn a_refusal_gets_the_advice_that_fits() {
    for (words, advice) in [
        (
            "Unable to rename file: Operation not supported",
            "hard links",
        ),
        (
            "501 Not Implemented: <Error><Code>NotImplemented</Code></Error>",
            "conditional writes",
        ),
        (
            "<Error><Code>PermanentRedirect</Code></Error>",
            "AWS_REGION",
        ),
        (
            "this normally indicates an incorrectly configured region",
            "AWS_REGION",
        ),
        ("invalid peer certificate: UnknownIssuer", "AWS_CA_BUNDLE"),
        (
            "invalid peer certificate: certificate expired",
            "valid today",
        ),
    ] {
        let (model, store) = (Model::new(), Store::default());
        store.faults.lock().refusal = Some(words);
        let said = store
            .shipper(&model)
            .ship(model.now())
            .await
            .unwrap_err()
            .to_string();
        assert!(said.contains(advice) && !said.contains("keys"), "{said}");
    }
}
