//! Restores into a running server.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use node::serve::{Call, serve_on};
use node_backup::in_place::{Error, Plan, Preview, Progress, Scope};
use node_client::CreateMode::{Ephemeral, Persistent};
use node_client::{Client, ErrorCode, Request, Response};
use node_core::proto::client::{Restore, SnapshotPart};
use node_core::replica::acl::digest_id;
use node_core::replica::tree::{DataTree, TreeOptions};
use node_storage::simulated::SimDisk;
use tokio::sync::oneshot;

#[tokio::test]
async fn a_deleted_subtree_is_back_while_another_client_works_on() {
    let server = Server::start();
    let (root, other) = (server.client("secret").await, server.client("none").await);
    let mut paths = vec!["/solr".to_owned(), "/solr/configs".into()];
    paths.extend((0..10_000).map(|n| format!("/solr/configs/{n:04}")));
    try_join_all(
        paths
            .iter()
            .map(|path| other.create(path, path.clone(), Persistent)),
    )
    .await
    .unwrap();
    other
        .create("/solr/configs/lock", "", Ephemeral)
        .await
        .unwrap();
    let wanted = tree(&root).await;
    other.delete("/solr/configs/lock", None).await.unwrap();
    try_join_all(paths.iter().rev().map(|path| other.delete(path, None)))
        .await
        .unwrap();
    other.create("/busy", "", Ephemeral).await.unwrap();

    let (present, scope) = (
        tree(&root).await,
        Scope {
            root: "/solr/configs",
            ..Scope::ALL
        },
    );
    let plan = Plan::new(&wanted, &present, scope).unwrap();
    let preview = plan.preview();
    assert_eq!(preview.create, paths);
    assert_eq!(preview.left_out, ["/solr/configs/lock"]);
    let (mut last, mut writes) = (None, 0);
    let work = async {
        while other.set("/busy", "", Some(writes)).await.is_ok() {
            writes += 1;
        }
    };
    tokio::select! {
        done = plan.apply(&root, |progress| last = Some(progress)) => done.unwrap(),
        () = work => panic!("the other client was disturbed"),
    }
    assert!(writes > 1 && last == Some(Progress::Written(preview.steps)));
    assert_eq!(other.get(&paths[9]).await.unwrap().0, paths[9]);
    assert_eq!(
        Plan::new(&wanted, &tree(&root).await, scope)
            .unwrap()
            .preview()
            .steps,
        0
    );
}

#[tokio::test]
async fn a_whole_tree_ends_the_sessions_and_a_second_run_finishes_what_clients_have_disturbed() {
    let server = Server::start();
    let (root, other) = (server.client("secret").await, server.client("none").await);
    root.create("/a", "old", Persistent).await.unwrap();
    let wanted = tree(&root).await;
    try_join_all(["/", "/a"].map(|path| other.set(path, "new", None)))
        .await
        .unwrap();
    try_join_all(["/later", "/locks"].map(|path| other.create(path, "", Persistent)))
        .await
        .unwrap();
    other.create("/locks/one", "", Ephemeral).await.unwrap();
    let present = tree(&root).await;
    let plan = Plan::new(&wanted, &present, Scope::ALL).unwrap();
    let expected = Preview {
        change: vec!["/".into(), "/a".into()],
        delete: vec!["/later".into()],
        blocked: vec!["/locks".into()],
        steps: 3,
        ends_sessions: true,
        ..Preview::default()
    };
    assert_eq!(plan.preview(), expected);

    other.create("/later/child", "", Persistent).await.unwrap();
    let seen = other.set("/a", "newer", None).await.unwrap().version;
    let outcome = plan.apply(&root, drop).await;
    assert!(
        matches!(&outcome, Err(Error::Changed(paths)) if *paths == ["/later"]),
        "{outcome:?}"
    );
    assert!(other.get("/").await.is_err());
    let stale = root.set("/a", "", Some(seen)).await.unwrap_err();
    assert_eq!(stale.code(), Some(ErrorCode::BAD_VERSION));
    let (next, present) = (server.client("secret").await, tree(&root).await);
    Plan::new(&wanted, &present, Scope::ALL)
        .unwrap()
        .apply(&next, drop)
        .await
        .unwrap();
    assert_eq!(tree(&next).await.node_count(), wanted.node_count());
}

#[tokio::test]
async fn a_restore_that_cannot_begin_says_why() {
    let server = Server::start();
    let root = server.client("secret").await;
    let tree = tree(&root).await;
    let plan = |root| Plan::new(&tree, &tree, Scope { root, ..Scope::ALL });
    assert!(matches!(plan("/a/"), Err(Error::Path(_))));
    assert!(matches!(plan("/a"), Err(Error::Missing(_))));
    let (path, step, plan) = ("/".into(), Restore::Begin, plan("/").unwrap());
    root.request(Request::Restore { path, step }).await.unwrap();
    let apply = async |password| plan.apply(&server.client(password).await, drop).await;
    assert!(matches!(apply("none").await, Err(Error::Forbidden)));
    assert!(matches!(apply("secret").await, Err(Error::Busy)));
}

/// A standalone server, which stops when this is dropped.
struct Server {
    port: u16,
    _stop: oneshot::Sender<()>,
}

impl Server {
    fn start() -> Self {
        let port = ports::free().unwrap();
        let (stop, stopped) = oneshot::channel();
        std::thread::spawn(move || {
            let dir = tempfile::tempdir().unwrap();
            let (zoo_cfg, digest) = (dir.path().join("zoo.cfg"), digest_id("super:secret"));
            let text = format!(
                "tickTime=500\nclientPort={port}\nclientPortAddress=127.0.0.1\ndataDir={}\npreAllocSize=64\n\
                 DigestAuthenticationProvider.superDigest={digest}\n",
                dir.path().display()
            );
            std::fs::write(&zoo_cfg, text).unwrap();
            let (call, disk) = (
                Call {
                    zoo_cfg,
                    home: None,
                    id: None,
                },
                Arc::new(SimDisk::new()),
            );
            let stopped = async { stopped.await.unwrap_or_default() };
            node::threads::run(1, |workers| serve_on(call, disk, workers, stopped)).unwrap();
        });
        Self { port, _stop: stop }
    }

    async fn client(&self, password: &str) -> Client {
        let builder = Client::builder().digest("super", password);
        let builder = builder.session_timeout(Duration::from_secs(4));
        builder
            .connect(&format!("127.0.0.1:{}", self.port))
            .await
            .unwrap()
    }
}

async fn tree(client: &Client) -> DataTree {
    let mut file = Vec::new();
    loop {
        let (not_after, offset) = (SnapshotPart::NOW, file.len() as i64);
        let reply = client
            .request(Request::ReadSnapshot { not_after, offset })
            .await;
        let Ok(Response::Snapshot(part)) = reply else {
            panic!("{reply:?}");
        };
        file.extend_from_slice(&part.bytes);
        if part.is_last {
            return node_storage::read_upload(Cursor::new(file), TreeOptions::default()).unwrap();
        }
    }
}
