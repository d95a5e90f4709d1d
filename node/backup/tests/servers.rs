//! The whole way, with a real server in this process and a folder as the bucket.

use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use jiff::Timestamp;
use node::serve::{Call, serve_on};
use node_backup::{Bucket, Error, Origin, Point, Servers, ShipOptions, Shipper, Source};
use node_client::{Builder, Client, CreateMode, Stat, op};
use node_core::replica::acl::digest_id;
use node_core::zxid::Epoch;
use node_storage::files::RealFiles;
use tokio::sync::oneshot;

use crate::directories::open;
use crate::model::{read, replica};
use crate::seeds::{order, run};

struct Server {
    address: String,
    client: Client,
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl Server {
    async fn start(dir: &Path, settings: &str) -> Self {
        let ([port], at, digest) = (free_ports(), dir.display(), digest_id("super:test"));
        let call = Call {
            zoo_cfg: dir.join("zoo.cfg"),
            home: Some(dir.join("data")),
            id: Some(4),
        };
        // On a machine whose disk is nearly full, a purge would take the log before it is shipped.
        let text = format!(
            "dataDir={at}/data\ndataLogDir={at}/log\nclientPort={port}\nclientPortAddress=127.0.0.1\nquorumListenOnAllIPs=false\n\
             admin.enableServer=false\npreAllocSize=64\nautopurge.purgeInterval=0\nDigestAuthenticationProvider.superDigest={digest}\n{settings}"
        );
        std::fs::write(&call.zoo_cfg, text).unwrap();
        let (stop, stopped) = oneshot::channel();
        let serve = |workers| {
            serve_on(call, Arc::new(RealFiles), workers, async {
                stopped.await.unwrap_or_default()
            })
        };
        let thread = thread::spawn(|| node::threads::run(1, serve).unwrap());
        let address = format!("127.0.0.1:{port}");
        let client = superuser().connect(&address).await.unwrap();
        Self {
            address,
            client,
            stop,
            thread,
        }
    }

    async fn stop(self) {
        drop(self.stop);
        tokio::task::spawn_blocking(|| self.thread.join().unwrap())
            .await
            .unwrap();
    }

    fn shipper(&self, folder: &Path, abandon: &[u32]) -> Shipper {
        let servers = Servers {
            builder: superuser(),
            addresses: vec![self.address.clone()],
        };
        Shipper::new(
            Arc::new(servers),
            Bucket::open(folder.to_str().unwrap()).unwrap(),
            ShipOptions {
                abandon: abandon.to_vec(),
                ..ShipOptions::default()
            },
        )
    }
}

fn superuser() -> Builder {
    Client::builder()
        .digest("super", "test")
        .connect_timeout(Duration::from_secs(30))
}

fn free_ports<const N: usize>() -> [u16; N] {
    [(); N].map(|()| ports::free().unwrap())
}

/// Writes and ships. Returns the stats that `/app` has had.
async fn work(server: &Server, folder: &Path) -> Vec<Stat> {
    let (client, shipper) = (server.client.clone(), server.shipper(folder, &[]));
    client
        .create("/app", "", CreateMode::Persistent)
        .await
        .unwrap();
    client
        .create("/lock", "", CreateMode::Ephemeral)
        .await
        .unwrap();
    let mut stats = Vec::new();
    for round in 0..12 {
        if round % 5 == 0 {
            shipper.back_up(Timestamp::now()).await.unwrap();
        }
        client
            .create("/app/", "", CreateMode::PersistentSequential)
            .await
            .unwrap();
        stats.push(client.set("/app", round.to_string(), None).await.unwrap());
    }
    shipper.ship(Timestamp::now()).await.unwrap();
    stats
}

#[tokio::test]
async fn every_source_has_the_stats_that_the_client_has_seen() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, order) = (dir.path().join("backup"), order(dir.path()));
    let server = Server::start(dir.path(), "snapCount=10\n").await;
    let stats = work(&server, &folder).await;
    let (backup, copy) = (
        open(&folder, None),
        open(&folder.join("history.000001/version-2"), None),
    );
    for source in [
        &backup,
        &copy,
        &Source::Directory(order.into.clone()),
        &Source::Ensemble(server.client.clone().into()),
    ] {
        let points = stats.iter().map(|stat| (Point::Zxid(stat.mzxid), stat));
        for (point, stat) in points.chain([(Point::Latest, &stats[11])]) {
            assert_eq!(
                &replica(source, point)
                    .await
                    .unwrap()
                    .tree()
                    .get("/app")
                    .unwrap()
                    .stat(),
                stat
            );
        }
    }
    assert!(matches!(
        read(&open(&order.into.data, None), Point::Latest).await,
        Err(Error::Missing { .. })
    ));
    let nobody = Source::Ensemble(Client::connect(&server.address).await.unwrap().into());
    assert!(
        read(&nobody, Point::Latest)
            .await
            .unwrap_err()
            .to_string()
            .contains("superuser")
    );
    server.stop().await;
}

#[tokio::test]
async fn a_server_is_backed_up_restored_to_an_earlier_point_and_backed_up_again() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, mut order) = (dir.path().join("my backup"), order(dir.path()));
    let server = Server::start(dir.path(), "snapCount=10\n").await;
    let stats = work(&server, &folder).await;
    let backup = open(&folder, None);
    let [a, b, c, d] = free_ports();
    let (line, point) = (
        format!("server.4=127.0.0.1:{a}:{b}"),
        Point::Zxid(stats[3].mzxid),
    );
    (order.voter.as_mut().unwrap().line, order.set_aside) = (line.clone(), true);
    assert!(
        run(&backup, point, &order)
            .await
            .unwrap_err()
            .to_string()
            .contains("running server")
    );
    server.stop().await;
    // The given list has a second voter, which does not run. The saved membership counts.
    let settings = format!(
        "tickTime=2000\ninitLimit=10\nsyncLimit=5\nstandaloneEnabled=false\nreconfigEnabled=true\n{line}\nserver.5=127.0.0.1:{c}:{d}\n"
    );
    for number in [12, 13] {
        run(&backup, point, &order).await.unwrap();
        let server = Server::start(dir.path(), &settings).await;
        let (path, stat) = server
            .client
            .create("/app/", "", CreateMode::PersistentSequential)
            .await
            .unwrap();
        assert_eq!(path, format!("/app/{number:010}"));
        assert!(stat.czxid.epoch() >= Epoch(1000));
        assert_eq!(server.client.get("/app").await.unwrap().0, "3");
        assert_eq!(server.client.exists("/lock").await.unwrap(), None);
        let shipper = server.shipper(&folder, &[1]);
        shipper.back_up(Timestamp::now()).await.unwrap();
        assert!(
            read(&backup, Point::Latest)
                .await
                .unwrap()
                .contains_key(&path)
        );
        server.stop().await;
    }
    assert_eq!(
        backup
            .histories()
            .await
            .unwrap()
            .pop()
            .unwrap()
            .unwrap()
            .origin,
        Some((2, Origin::Fork))
    );
}

/// With `--nocapture`, this prints the times.
#[tokio::test]
async fn a_large_tree_comes_back_in_a_standalone_server() {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (server, folder, nodes) = (
        Server::start(old.path(), "").await,
        old.path().join("backup"),
        depth::pick(5000, 1_000_000),
    );
    let directory = Source::Directory(order(old.path()).into);
    for first in (0..nodes).step_by(1000) {
        let create = |n| {
            op::create(
                &format!("/node-{n}"),
                format!("{:0100}", fastrand::u128(..)),
                CreateMode::Persistent,
            )
        };
        server
            .client
            .multi((first..first + 1000).map(create))
            .await
            .unwrap();
    }
    let (shipper, began) = (server.shipper(&folder, &[]), Instant::now());
    shipper.back_up(Timestamp::now()).await.unwrap();
    println!("backup and proof of {nodes} nodes: {:?}", began.elapsed());
    let writes = async {
        for _ in 0..nodes / 5000 {
            try_join_all((0..1000).map(|_| server.client.set("/node-0", vec![1; 100], None)))
                .await
                .unwrap();
        }
    };
    let ((), meanwhile) = tokio::join!(writes, replica(&directory, Point::Latest));
    assert!(meanwhile.unwrap().tree().node_count() > nodes);
    let began = Instant::now();
    shipper.ship(Timestamp::now()).await.unwrap();
    println!("shipping {} writes: {:?}", nodes / 5, began.elapsed());
    server.stop().await;
    let (order, began) = (
        node_backup::Seed {
            voter: None,
            ..order(new.path())
        },
        Instant::now(),
    );
    run(&open(&folder, None), Point::Latest, &order)
        .await
        .unwrap();
    println!("restore: {:?}", began.elapsed());
    let server = Server::start(new.path(), "").await;
    assert_eq!(
        server.client.count_descendants("/").await.unwrap() as usize,
        nodes + 3
    );
    let stat = server
        .client
        .set("/node-0", "", Some(nodes as i32 / 5))
        .await
        .unwrap();
    assert!(stat.mzxid.epoch() >= Epoch(1000));
    server.stop().await;
}
