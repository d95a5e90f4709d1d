//! New histories.

use std::fs;
use std::path::Path;

use jiff::Timestamp;
use node_backup::{Directory, Error, Outcome, Point, Progress, Seed, Source, Voter, seed};
use node_core::proto::data::{Acl, Id};
use node_core::zxid::Epoch;

use crate::directories::{save_log, save_snapshot};
use crate::model::{Model, create, read, replica};
use crate::store::Store;

pub(crate) fn order(dir: &Path) -> Seed {
    Seed {
        into: Directory {
            data: dir.join("data"),
            log: Some(dir.join("log")),
        },
        token: "t".into(),
        voter: Some(Voter {
            line: "server.4=new:2888:3888".into(),
            zoo_cfg: Some(dir.join("data/conf/zoo.cfg")),
        }),
        highest_epoch: Epoch(0),
        set_aside: false,
        or_empty: false,
    }
}

pub(crate) async fn run(source: &Source, point: Point, order: &Seed) -> Result<Outcome, Error> {
    seed(Timestamp::now(), source, point, order, &Progress::default()).await
}

#[tokio::test]
async fn a_seed_has_every_fix() {
    let (model, store) = (Model::new(), Store::default());
    let id = Id {
        scheme: "x509".into(),
        id: "CN=solr".into(),
    };
    model.write(create("/secret", false, Acl { id, ..Acl::open() }, 2));
    let point = model.write(create("/app/lock", true, Acl::open(), 1));
    store.shipper(&model).ship(model.now()).await.unwrap();
    model.elect(4);
    model.work(3);
    model.write(create("/app/item", false, Acl::open(), 9));
    store.shipper(&model).ship(model.now()).await.unwrap();
    for (given, epoch) in [(0, 1005), (70, 1070)] {
        let dir = tempfile::tempdir().unwrap();
        let order = Seed {
            highest_epoch: Epoch(given),
            ..order(dir.path())
        };
        let Outcome::Seeded(seeded) = run(&store.source(), Point::Zxid(point), &order)
            .await
            .unwrap()
        else {
            panic!("not seeded")
        };
        assert_eq!(
            (seeded.from, seeded.sessions, seeded.ephemerals),
            (point, 1, 1)
        );
        assert!(matches!(&seeded.warnings[..], [only] if only.contains("CN=solr")));
        let new = replica(&Source::Directory(order.into), Point::Latest)
            .await
            .unwrap();
        assert_eq!(
            (new.last_zxid(), new.sessions().len()),
            (Epoch(epoch).start(), 0)
        );
        let app = new.tree().get("/app").unwrap();
        assert_eq!(
            (
                app.data(),
                app.num_children(),
                app.persisted().version,
                app.persisted().cversion
            ),
            (None, 0, 4, 9)
        );
        let config = format!("server.4=new:2888:3888:participant\nversion={epoch:x}00000000");
        assert_eq!(
            new.tree().get("/zookeeper/config").unwrap().data(),
            Some(config.as_bytes())
        );
    }
}

/// A directory in the place of a file, or the reverse, stops a seed there. The last two stand for
/// crashes around the last renames.
const STEPS: [&str; 7] = [
    "data/seed.t/ready.json.tmp/x",
    "log/seed.t",
    "data/myid.tmp/x",
    "data/seed.t/zoo.cfg.tmp/x",
    "data/conf/zoo.cfg.tmp/x",
    "new",
    "ready",
];

#[tokio::test]
async fn a_seed_from_its_own_directory_is_repeated_after_a_failure_at_each_step() {
    for step in STEPS {
        let (model, dir) = (Model::new(), tempfile::tempdir().unwrap());
        let at = |name: &str| dir.path().join(name);
        let (order, first) = (
            Seed {
                set_aside: true,
                ..order(dir.path())
            },
            model.last(),
        );
        save_snapshot(&model, &at("data"), first);
        save_log(&model, &at("log"), model.work(1));
        let old = "tickTime=9\nserver.1=a:1:2\nserver.2=b:1:2\npeerType=observer\n";
        for (name, text) in [
            (step, ""),
            ("data/conf/zoo.cfg", old),
            ("data/conf/zoo.cfg.dynamic.next", ""),
            ("data/version-2/acceptedEpoch", "8"),
        ] {
            fs::create_dir_all(at(name).parent().unwrap()).unwrap();
            fs::write(at(name), text).unwrap();
        }
        let source = Source::Directory(order.into.clone());
        assert_eq!(
            run(&source, Point::Latest, &order).await.is_err(),
            step.contains('/'),
            "{step}"
        );
        match step.strip_suffix("/x") {
            Some(folder) => fs::remove_dir_all(at(folder)).unwrap(),
            None if step.contains('/') => fs::remove_file(at(step)).unwrap(),
            None => fs::rename(at("data/seed.t/done.json"), at("data/seed.t/ready.json")).unwrap(),
        }
        if step == "new" {
            fs::rename(at("data/version-2"), at("data/seed.t/new")).unwrap();
        }
        assert!(matches!(
            run(&source, Point::Latest, &order).await.unwrap(),
            Outcome::Seeded(_)
        ));
        assert_eq!(
            run(&source, Point::Latest, &order).await.unwrap(),
            Outcome::DoneBefore
        );
        assert_eq!(
            replica(&source, Point::Latest).await.unwrap().last_zxid(),
            Epoch(1008).start()
        );
        assert_eq!(
            read(&source, Point::Latest).await.unwrap()["/app"],
            model.tree(model.last())["/app"]
        );
        let aside = Source::Directory(Directory {
            data: at("data/seed.t"),
            log: Some(at("log/seed.t")),
        });
        model.is_in(&aside, model.last()).await;
        assert_eq!(fs::read_to_string(at("data/seed.t/zoo.cfg")).unwrap(), old);
        assert!(
            fs::read_to_string(at("data/conf/zoo.cfg"))
                .unwrap()
                .ends_with(".3f000000000\nstandaloneEnabled=false\ntickTime=9\n")
        );
        assert!(!at("data/conf/zoo.cfg.dynamic.next").exists());
    }
}

#[tokio::test]
async fn only_a_bucket_that_answers_counts_as_empty_and_data_is_never_overwritten() {
    let (model, store, dir) = (Model::new(), Store::default(), tempfile::tempdir().unwrap());
    let (source, mut order) = (Source::Backup(store.bucket(), None), order(dir.path()));
    assert!(matches!(
        run(&source, Point::Latest, &order).await,
        Err(Error::NoBackup { .. })
    ));
    order.or_empty = true;
    store.faults.lock().left = Some(0);
    assert!(matches!(
        run(&source, Point::Latest, &order).await,
        Err(Error::Bucket { .. })
    ));
    assert_eq!(
        run(&store.source(), Point::Latest, &order).await.unwrap(),
        Outcome::Empty
    );
    save_log(&model, &dir.path().join("log"), model.last());
    assert_eq!(
        run(&source, Point::Latest, &order).await.unwrap(),
        Outcome::DoneBefore
    );
    order.token = "other".into();
    assert!(matches!(
        run(&source, Point::Latest, &order).await,
        Err(Error::Occupied { .. })
    ));
    order.token = "a/b".into();
    assert!(matches!(
        run(&source, Point::Latest, &order).await,
        Err(Error::Invalid { .. })
    ));
}
