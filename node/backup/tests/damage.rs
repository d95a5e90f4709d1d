//! A damaged backup gives the right tree or an error, and never an older tree.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use node_backup::{Error, Origin, Point, Progress, ShipOptions};
use node_core::proto::txn::Txn;
use node_core::zxid::Zxid;

use crate::model::{Model, read, replica};
use crate::store::Store;

/// Two histories. The second has two snapshots and several epochs.
async fn backup() -> (Model, BTreeMap<String, Bytes>, Vec<(Point, Zxid)>) {
    let (model, store, mut points) = (Model::new(), Store::default(), Vec::new());
    let shipper = store.shipper(&model);
    model.0.lock().is_back = true;
    for round in 0..7 {
        model.elect(1);
        model.work(1);
        let (time, last) = (model.now(), model.work(1));
        if round == 2 {
            model.0.lock().oldest = [last; 2];
        }
        shipper.ship(model.now()).await.unwrap();
        if round == 2 || round == 4 {
            shipper.back_up(model.now()).await.unwrap();
        }
        points.push((
            if round % 2 == 0 {
                Point::Time(time)
            } else {
                Point::Zxid(last)
            },
            last,
        ));
    }
    points.push((Point::Latest, model.last()));
    // The head is renewed once a minute.
    model.pass(1);
    shipper.ship(model.now()).await.unwrap();
    (model, store.objects().await, points)
}

/// An object removed, cut off, and with one wrong bit.
fn harmed(content: &Bytes) -> Vec<Option<Bytes>> {
    let mut all = vec![None];
    for at in (0..content.len()).step_by(depth::pick(content.len() / 2 + 1, 1)) {
        let mut flipped = content.to_vec();
        flipped[at] ^= 1;
        all.extend([Some(flipped.into()), Some(content.slice(..at))]);
    }
    let record_ends = (1..content.len()).filter(|at| content[at - 1..].starts_with(b"B\0\0\0\0"));
    all.extend(record_ends.map(|at| Some(content.slice(..at))));
    all
}

#[tokio::test]
async fn each_object_is_removed_or_damaged_in_turn() {
    let (model, objects, points) = backup().await;
    for (name, content) in &objects {
        for harm in harmed(content) {
            let mut objects = objects.clone();
            objects.remove(name);
            objects.extend(harm.map(|content| (name.clone(), content)));
            let store = Store::of(objects).await;
            let mut has_failed = false;
            for (point, zxid) in &points {
                match read(&store.source(), *point).await {
                    Ok(tree) => assert_eq!(tree, model.tree(*zxid), "{name} {point}"),
                    Err(error) if error.is_damage() => has_failed = true,
                    Err(error) => panic!("{name} {point}: {error}"),
                }
            }
            let checked = store.source().check(&Progress::default()).await.unwrap();
            let found: String = checked
                .iter()
                .flat_map(|history| &history.damage)
                .map(Error::to_string)
                .collect();
            if has_failed || name.contains("log.") || name.ends_with(".json") {
                assert!(
                    found.contains(name.rsplit('/').next().unwrap()),
                    "{name}: {found}"
                );
            }
            // No damage lets an empty ensemble pass for the right one, which heals it.
            let invaded = Store::of(store.objects().await).await;
            let stranger = invaded.shipper(&Model::empty());
            stranger.ship(model.now()).await.unwrap();
            let latest = read(&invaded.source(), Point::Latest).await;
            assert!(latest.is_err(), "{name}");
            let healed = store.shipper(&model).back_up(model.now()).await;
            assert!(healed.err().is_none_or(|error| error.is_damage()), "{name}");
            assert_eq!(
                read(&store.source(), Point::Latest).await.unwrap(),
                model.tree(model.last()),
                "{name}"
            );
        }
    }
}

#[tokio::test]
async fn a_proof_notices_a_log_that_leads_to_another_tree() {
    let (model, store) = (Model::new(), Store::default());
    let (shipper, began) = (store.shipper(&model), model.now());
    shipper.back_up(began).await.unwrap();
    let last = model.work(2);
    let other = Model::new();
    other.work(1);
    other.write(Txn::Delete {
        path: "/app".into(),
    });
    model
        .0
        .lock()
        .log
        .insert(last, other.0.lock().log[&last].clone());
    let error = shipper.back_up(model.now()).await.unwrap_err().to_string();
    assert!(error.contains("does not lead to the snapshot"), "{error}");
    let state = shipper.state().borrow().clone();
    assert_eq!(
        (state.proved, state.gaps, state.proof_error),
        (Some(began), 1, Some(error))
    );
    assert_eq!(store.origins().await, [Origin::First, Origin::Damage]);
    model.is_in(&store.source(), last).await;
}

#[tokio::test]
async fn a_running_shipper_replaces_what_vanishes_without_waiting_for_a_proof() {
    for lost in [
        "snapshot.100000002.gz",
        "log.100000003",
        "history.json",
        "head.json",
    ] {
        let (model, store) = (Model::new(), Store::default());
        let options = ShipOptions {
            interval: Duration::from_millis(2),
            ..ShipOptions::default()
        };
        let shipper = store.shipper_with(&model, options);
        let mut state = shipper.state();
        let story = async {
            state.wait_for(|it| it.proved.is_some()).await.unwrap();
            for _ in 0..3 {
                let last = Some(model.work(1));
                state.wait_for(|it| it.last_zxid == last).await.unwrap();
            }
            store.remove(lost).await;
            while read(&store.source(), Point::Latest).await.is_err()
                || store
                    .source()
                    .check(&Progress::default())
                    .await
                    .unwrap()
                    .pop()
                    .is_some_and(|it| !it.damage.is_empty())
            {
                state.changed().await.unwrap();
            }
        };
        let run = tokio::time::timeout(Duration::from_secs(50), shipper.run(story));
        run.await.expect(lost).unwrap();
        model.is_in(&store.source(), model.last()).await;
        assert_eq!(
            shipper.state().borrow().gaps,
            u64::from(lost != "head.json")
        );
    }
}

/// The sample has a name and a content on each line. Binary content is in hex. It must never
/// change.
async fn sample(text: &str) -> Store {
    let object = |line: &str| {
        let (name, content) = line.split_once('=').unwrap();
        let byte = |at| u8::from_str_radix(&content[at..][..2], 16).unwrap();
        let content = if name.ends_with(".json") {
            format!("{content}\n").into()
        } else {
            (0..content.len()).step_by(2).map(byte).collect()
        };
        (name.to_owned(), content)
    };
    Store::of(text.lines().map(object).collect()).await
}

#[tokio::test]
async fn format_1_can_be_read_and_a_newer_one_is_refused() {
    let text = include_str!("format-1.txt");
    let tree = replica(&sample(text).await.source(), Point::Latest)
        .await
        .unwrap();
    assert_eq!(tree.tree().get("/app").unwrap().data(), Some(&b"three"[..]));
    let (store, model) = (
        sample(&text.replace("\"format\":1", "\"format\":2")).await,
        Model::new(),
    );
    assert!(matches!(
        read(&store.source(), Point::Latest).await,
        Err(Error::NewerFormat { found: 2, .. })
    ));
    assert!(matches!(
        store.shipper(&model).ship(model.now()).await,
        Err(Error::NewerFormat { .. })
    ));
}
