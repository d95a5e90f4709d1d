//! Passes over accesses, with a real server for the nodes. That servers obey the grants is tested
//! elsewhere.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use base64::prelude::{BASE64_STANDARD, Engine};
use node::serve::{Call, serve_on};
use node::storage::files::RealFiles;
use node_client::{Builder, Client, CreateMode, Endpoint};
use operator::certificates::Certificate;
use operator::contact::Contact;
use operator::kubernetes::access::pass::pass;
use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::members::Members;
use operator::kubernetes::queue::Key;
use operator::observed::query::Report;
use operator::reconfigure::{Change, ReconfigError};
use operator::wanted::render::{SUPER_DIGEST, super_digest};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::{Api, ENSEMBLE, Silent, begin, now, one_pass, plain};

const ACCESS: &str = "shop/zookeeperaccesses/cart";
const SECRET: &str = "shop/secrets/cart-zookeeper";
const GRANT: &str = "/zookeeper/grants/access.shop.cart";
const CONF: &str = "serverId=1\nconfinement=granted\nmembership: \nserver.1=demo-1.demo-headless.ns.svc.cluster.local:2888:3888\nversion=0";

#[tokio::test]
async fn the_secret_is_enough_to_connect_and_the_next_pass_writes_nothing() {
    let scene = Scene::new(plain()).await;
    assert_eq!(scene.pass().await, "Granted");
    let file = |key| text(&scene.api, SECRET, key);
    assert_eq!(
        file("connect"),
        "demo-client.ns.svc.cluster.local:2181/shop/cart"
    );
    let address = scene.ctx.members.address.clone() + &file("chroot");
    let client = Client::builder().digest(&file("username"), &file("password"));
    let client = client.connect(&address).await.unwrap();
    client
        .create("/a", "", CreateMode::Persistent)
        .await
        .unwrap();
    let limits = scene
        .node("/zookeeper/quota/shop/cart/zookeeper_limits")
        .await;
    assert_eq!(
        limits.unwrap(),
        "count=-1,bytes=-1=;byteHardLimit=1024;countHardLimit=50"
    );

    scene.pass().await;
    let usage = &scene.api.object(ACCESS)["status"]["usage"];
    assert_eq!(usage["nodes"], 2, "{usage}");
    scene.api.take_requests();
    scene.pass().await;
    let requests = scene.api.take_requests();
    assert!(
        requests
            .iter()
            .all(|it| it.starts_with("get") || it.starts_with("list")),
        "{requests:?}"
    );
    assert_eq!(scene.zk.get(GRANT).await.unwrap().1.version, 0);
}

#[tokio::test]
async fn nothing_is_handed_out_before_all_members_enforce_it_but_a_silent_one_stops_no_renewal() {
    let mut scene = Scene::new(plain()).await;
    let one_is_silent = CONF.replace("version", "server.2=b:2888:3888\nversion");
    for conf in [
        CONF.replace("confinement=granted\n", ""),
        CONF.replace("demo", "other"),
        String::new(),
        one_is_silent.clone(),
    ] {
        scene.ctx.members.conf = conf;
        assert_eq!(scene.pass().await, "NotEnforced");
        assert!(!scene.api.has(SECRET));
    }
    for conf in [CONF.into(), one_is_silent] {
        scene.ctx.members.conf = conf;
        assert_eq!(scene.pass().await, "Granted");
    }
}

#[tokio::test]
async fn the_secret_and_the_nodes_of_others_are_left_alone() {
    let scene = Scene::new(plain()).await;
    scene
        .api
        .put(SECRET, json!({"metadata": {"name": "cart-zookeeper"}}));
    let foreign = scene.api.object(SECRET);
    assert_eq!(scene.pass().await, "ForeignSecret");
    assert_eq!(scene.api.object(SECRET), foreign);

    scene.api.lose(SECRET);
    scene.create(&["/shop", "/shop/cart"]).await;
    assert_eq!(scene.pass().await, "PathTaken");
    scene.delete_with_data().await;
    assert!(scene.node("/shop/cart").await.is_some() && !scene.api.has(SECRET));
}

#[tokio::test]
async fn an_application_that_has_made_its_own_subtree_in_a_new_ensemble_gets_its_grant() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    let ensemble = scene.api.object(ENSEMBLE);
    for (loses_status, generation, neighbour, reason) in [
        (false, 2, None, "Granted"),
        (false, 2, Some("/shop/legacy"), "Granted"),
        (true, 1, None, "Granted"),
        // The Secret may have been planted before the namespace was allowed.
        (true, 2, None, "PathTaken"),
    ] {
        scene.api.lose(ENSEMBLE);
        assert_eq!(scene.pass().await, "NoEnsemble");
        scene.api.restore(ENSEMBLE, ensemble.clone());
        scene.api.edit(ENSEMBLE, |it| {
            it["metadata"]["generation"] = json!(generation)
        });
        if loses_status {
            scene.api.edit(ACCESS, |it| it["status"] = json!(null));
        }
        scene.start_afresh().await;
        scene.create(neighbour.as_slice()).await;
        assert_eq!(scene.pass().await, reason);
        let is_granted = reason == "Granted";
        assert_eq!(scene.node(GRANT).await.is_some(), is_granted);
        let is_marked = scene.node("/shop").await.unwrap() == "ZooKeeperAccess";
        assert_eq!(is_marked, is_granted && neighbour.is_none());
    }
}

#[tokio::test]
async fn a_subtree_that_is_older_than_the_access_is_not_its_own() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    scene.start_afresh().await;
    scene.api.edit(ACCESS, |it| {
        it["metadata"]["creationTimestamp"] = json!("9000-01-01T00:00:00Z")
    });
    assert_eq!(scene.pass().await, "PathTaken");
}

#[tokio::test]
async fn accesses_are_kept_while_the_members_have_the_superusers_last_password() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    scene.api.edit("secrets/demo-super", |it| {
        it["data"]["password"] = json!("bmV3")
    });
    assert_eq!(scene.pass().await, "Granted");
}

#[tokio::test]
async fn nothing_is_handed_out_while_an_earlier_grant_could_let_others_in() {
    let scene = Scene::new(plain()).await;
    scene.create(&["/zookeeper/grants"]).await;
    let (other, lasting) = ("/zookeeper/grants/other", CreateMode::Persistent);
    for (node, subtree, mode, reason) in [
        (other, "/shop/cart", lasting, "ForeignGrant"),
        (other, "\u{feff} /shop/cart/a\r", lasting, "ForeignGrant"),
        (GRANT, "-", CreateMode::Ephemeral, "ForeignGrant"),
        (other, "/shop/cart2", lasting, "Granted"),
    ] {
        let grant = format!("{subtree}\nx509:CN=other");
        scene.zk.create(node, grant, mode).await.unwrap();
        assert_eq!(scene.pass().await, reason, "{subtree:?}");
        assert_eq!(scene.api.has(SECRET), reason == "Granted");
        scene.zk.delete(node, None).await.unwrap();
    }
}

#[tokio::test]
async fn a_deleted_access_is_locked_out_and_its_data_goes_only_if_it_says_so() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    scene
        .create(&[
            "/shop/cart/a",
            "/shop/cart/a/b",
            "/shop/cart/a/b/c",
            "/shop/cart2",
        ])
        .await;
    scene.pass_with(json!([])).await;
    assert!(
        scene.node(GRANT).await.unwrap().contains("digest:"),
        "only the cache has missed it"
    );

    let access = scene.api.object(ACCESS);
    scene.api.lose(ACCESS);
    scene.pass_with(json!([])).await;
    assert_eq!(scene.node(GRANT).await.unwrap(), "/shop/cart");
    scene.api.restore(ACCESS, access);
    assert_eq!(scene.pass().await, "Granted");
    assert!(scene.node("/shop/cart/a/b/c").await.is_some());

    scene.delete_with_data().await;
    assert_eq!(scene.zk.children("/shop").await.unwrap().0, ["cart2"]);
    assert_eq!(
        scene.api.object(ACCESS)["metadata"]["finalizers"],
        json!([])
    );
}

#[tokio::test]
async fn a_namespace_that_is_taken_off_the_list_is_locked_out() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    scene.change("access", json!({})).await;
    assert_eq!(scene.pass().await, "NotAllowed");
    assert_eq!(scene.node(GRANT).await.unwrap(), "/shop/cart");
    scene.api.lose(ENSEMBLE);
    assert_eq!(scene.pass().await, "NoEnsemble");
}

#[tokio::test]
async fn a_certificate_follows_the_shared_one_through_a_renewal_and_into_a_change_of_the_ca() {
    let scene = Scene::new(json!({})).await;
    let files = || ["tls.crt", "ca.crt", "password"].map(|key| text(&scene.api, SECRET, key));
    assert_eq!(scene.pass().await, "Granted");
    assert_eq!(
        scene.node(GRANT).await.unwrap(),
        "/shop/cart\nx509:CN=cart,O=shop"
    );
    let (first, whole) = (files(), scene.api.object(SECRET));
    scene.pass().await;
    assert_eq!(scene.api.object(SECRET), whole);

    scene
        .change("tls", json!({"certificatesRenewedAt": "1"}))
        .await;
    scene.pass().await;
    assert!(files()[0] != first[0] && files()[1..] == first[1..]);

    // Not all members trust the new CA yet, so even a new Secret needs the old one.
    scene.change("tls", json!({"caRenewedAt": "1"})).await;
    scene.api.lose(SECRET);
    scene.pass().await;
    let [leaf, trust, _] = files().map(|it| Certificate::all_in(it.as_bytes()));
    assert!(trust.len() == 2 && leaf[0].is_from(&trust[0]));
}

#[tokio::test]
async fn with_an_issuer_the_certificate_is_requested_beside_the_ensemble_and_copied() {
    let scene = Scene::new(json!({})).await;
    scene.pass().await;
    let mut answer = scene.api.object(SECRET);
    scene
        .change("tls", json!({"issuerRef": {"name": "corporate"}}))
        .await;
    scene.api.lose(SECRET);
    scene.api.lose("secrets/demo-tls-ca");
    assert_eq!(scene.pass().await, "NoCertificate");
    let request = &scene.api.object("certificates/demo.access.shop.cart")["spec"];
    assert!(
        request["commonName"] == "cart" && request["subject"]["organizations"][0] == "shop",
        "{request}"
    );
    answer["metadata"] = request["secretTemplate"].clone();
    scene
        .api
        .put("secrets/demo.access.shop.cart", answer.clone());
    assert_eq!(scene.pass().await, "Granted");
    assert_eq!(
        scene.api.object(SECRET)["data"]["tls.crt"],
        answer["data"]["tls.crt"]
    );
}

#[tokio::test]
async fn a_standby_leaves_the_grants_of_its_source_alone() {
    let scene = Scene::new(plain()).await;
    scene.pass().await;
    scene.api.lose(ACCESS);
    scene
        .api
        .edit(ENSEMBLE, |it| it["status"]["follow"] = json!({}));
    scene.pass_with(json!([])).await;
    assert!(scene.node(GRANT).await.unwrap().contains("digest:"));
}

/// A shared ensemble of one member, and the access `shop/cart`.
struct Scene {
    api: Api,
    silent: Context<Silent>,
    ctx: Context<Server>,
    zk: Client,
}

impl Scene {
    async fn new(tls: Value) -> Self {
        let (api, silent) = begin();
        api.edit(ENSEMBLE, |it| {
            it["spec"]["tls"] = tls;
            it["spec"]["access"] = json!({"namespaces": ["shop"], "maxQuota": {"nodes": 50}});
        });
        start(&api, &silent).await;
        api.edit("pods/demo-1", |it| {
            it["status"] = json!({"podIP": "127.0.0.1"})
        });
        let access = json!({
            "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperAccess",
            "spec": {"ensemble": {"name": "demo", "namespace": "ns"}, "quota": {"nodes": 99, "bytes": "1Ki"}},
        });
        api.put(ACCESS, access);
        let password = text(&api, "secrets/demo-super", "password");
        let server = Server::start(&format!(
            "confinement=granted\n{SUPER_DIGEST}={}",
            super_digest(&password)
        ));
        let zk = Client::builder()
            .digest("super", &password)
            .connect(&server.address)
            .await
            .unwrap();
        let ctx = Context::new(api.client(), server, silent.settings.clone());
        Self {
            api,
            silent,
            ctx,
            zk,
        }
    }

    /// Returns the reason in the status.
    async fn pass(&self) -> Value {
        self.pass_with(json!([self.api.object(ACCESS)])).await;
        let mut condition = self.api.object(ACCESS)["status"]["conditions"][0].take();
        println!("{condition}");
        condition["reason"].take()
    }

    async fn pass_with(&self, cached: Value) {
        let cached: Vec<_> = serde_json::from_value(cached).unwrap();
        let key = Key {
            namespace: "ns".into(),
            name: "demo".into(),
        };
        Box::pin(pass(&self.ctx, &key, self.api.view().seen, &cached, now())).await;
    }

    async fn change(&self, field: &str, value: Value) {
        self.api.edit(ENSEMBLE, |it| it["spec"][field] = value);
        Box::pin(one_pass(
            &self.api,
            &self.silent,
            &mut ReconcileCache::default(),
        ))
        .await
        .unwrap();
    }

    async fn delete_with_data(&self) {
        self.api
            .edit(ACCESS, |it| it["spec"]["whenDeleted"] = json!("Delete"));
        self.pass().await;
        self.api.edit(ACCESS, |it| {
            it["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z")
        });
        self.pass().await;
    }

    /// Leaves only the nodes that the application makes on its own.
    async fn start_afresh(&self) {
        for path in [GRANT, "/shop/cart", "/shop/legacy", "/shop"] {
            if self.node(path).await.is_some() {
                self.zk.delete(path, None).await.unwrap();
            }
        }
        self.create(&["/shop", "/shop/cart"]).await;
    }

    async fn create(&self, paths: &[&str]) {
        for path in paths {
            self.zk
                .create(path, "", CreateMode::Persistent)
                .await
                .unwrap();
        }
    }

    async fn node(&self, path: &str) -> Option<String> {
        self.zk.exists(path).await.unwrap()?;
        String::from_utf8(self.zk.get(path).await.unwrap().0.into()).ok()
    }
}

/// Takes steps until the only member has a pod.
pub(super) async fn start(api: &Api, ctx: &Context<Silent>) {
    let mut memory = ReconcileCache::default();
    while !api.has("pods/demo-1") {
        Box::pin(super::step(api, ctx, &mut memory)).await;
    }
}

/// The value of a key in a Secret.
pub(super) fn text(api: &Api, secret: &str, key: &str) -> String {
    let bytes = BASE64_STANDARD.decode(api.object(secret)["data"][key].as_str().unwrap());
    String::from_utf8(bytes.unwrap()).unwrap()
}

/// A server in this process, which stands for all members. The test chooses their answer to `conf`.
pub(super) struct Server {
    pub(super) address: String,
    conf: String,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    _dir: TempDir,
}

impl Server {
    pub(super) fn start(settings: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let address = SocketAddr::from(([127, 0, 0, 1], ports::free().unwrap()));
        let (zoo_cfg, folder, port) = (
            dir.path().join("zoo.cfg"),
            dir.path().display(),
            address.port(),
        );
        let text = format!(
            "dataDir={folder}/data\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\npreAllocSize=64\n{settings}"
        );
        std::fs::write(&zoo_cfg, text).unwrap();
        let call = Call {
            zoo_cfg,
            home: None,
            id: None,
        };
        let (stop, stopped) = oneshot::channel();
        let serve = |workers| {
            serve_on(call, Arc::new(RealFiles), workers, async {
                stopped.await.unwrap_or_default()
            })
        };
        let thread = thread::spawn(|| node::threads::run(1, serve).unwrap());
        Self {
            address: address.to_string(),
            conf: CONF.into(),
            running: Some((stop, thread)),
            _dir: dir,
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let (stop, thread) = self.running.take().unwrap();
        drop(stop);
        thread.join().unwrap();
    }
}

impl Members for Server {
    async fn ask(&self, _: &Contact) -> Option<Report> {
        None
    }

    async fn conf(&self, _: &Contact) -> Option<String> {
        Some(self.conf.clone())
    }

    async fn session(
        &self,
        builder: Builder,
        _: Vec<Endpoint>,
    ) -> Result<Client, node_client::Error> {
        builder.connect(&self.address).await
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Nobody)
    }
}
