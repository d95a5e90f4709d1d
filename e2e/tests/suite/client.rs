//! The client library against Apache's server and ours. The stories share one ensemble, which takes
//! plain connections, TLS and SASL.

use std::time::Duration;

use anyhow::{Context, Result};
use e2e::config::free_port;
use e2e::needs;
use e2e::pki;
use e2e::relay::{Relay, Way};
use e2e::report::say;
use e2e::secure::{Credentials, Protection};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec};
use futures_util::StreamExt;
use node_client::CreateMode::{
    Container, Ephemeral, EphemeralSequential, Persistent, PersistentTtl,
};
use node_client::EventType::{NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted};
use node_client::{
    Acl, Builder, Client, CreateOptions, End, Endpoint, Error, ErrorCode, EventType, Id, Initiator,
    MultiResult, Notice, Password, Request, State, Tls, WatchStream, op, perms,
};
use node_core::proto::client::Restore;

#[test]
fn the_library_works_with_our_server() -> Result<()> {
    all_stories(Kind::Ours)
}

#[test]
fn the_library_works_with_apache_s_server() -> Result<()> {
    needs::long()?;
    all_stories(Kind::Apache)
}

fn all_stories(kind: Kind) -> Result<()> {
    let _alone = crate::alone(&format!("the client library, {kind:?}"));
    let spec = Spec::new(kind, 3, 0)
        .protected(Protection::TlsAndSasl)
        .setting("reconfigEnabled=true")
        .setting(SUPERUSER)
        .setting("authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
        .java(&["-Xmx256m", "-XX:TieredStopAtLevel=1"]);
    let mut ensemble = Ensemble::start(&spec)?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let server = &ensemble.servers[0];
        story("operations", operations_stay_below_the_chroot(server)).await?;
        story("watches", watches_fire_until_they_are_dropped(server)).await?;
        story("logins", logins_are_checked(server)).await?;
        story("refusals", the_session_outlives_refusals(server)).await?;
        story("a silent server", a_silent_server_ends_the_session(server)).await?;
        story("an ended session", the_server_reports_the_end(server)).await?;
        story("a killed leader", all_outlives_the_leader(&mut ensemble)).await?;
        story("reconfig", an_observer_joins(&ensemble.servers[0])).await
    })?;
    ensemble.passed()
}

async fn operations_stay_below_the_chroot(server: &Server) -> Result<()> {
    let client = builder()
        .connect(&format!("{}/app", server.address()))
        .await?;
    assert_eq!(client.create("/", "", Persistent).await?.0, "/");
    let (numbered, _) = client.create("/", "", EphemeralSequential).await?;
    assert_eq!(numbered, "/0000000000");
    assert_eq!(client.ephemerals("/").await?, [numbered]);
    client.create("/box", "", Container).await?;
    client
        .create("/ttl", "", CreateOptions::from(PersistentTtl).ttl(MAX_WAIT))
        .await?;
    assert_eq!(client.count_descendants("/").await?, 3);

    let writes = |version| [op::create("/a", "1", Persistent), op::check("/", version)];
    let aborted = Error::Aborted {
        index: 1,
        code: ErrorCode::BAD_VERSION,
    };
    assert_eq!(client.multi(writes(Some(7))).await, Err(aborted));
    let results = client.multi(writes(Some(0))).await?;
    assert!(
        matches!(&results[0], MultiResult::Create2(path, _) if path == "/a"),
        "{results:?}"
    );
    let results = client
        .multi_read([op::get("/a"), op::children("/none")])
        .await?;
    assert!(matches!(&results[0], MultiResult::GetData(Some(data), _) if data == "1"));
    assert_eq!(results[1], MultiResult::Error(ErrorCode::NO_NODE));

    // Each needs the version that the call before it makes, though they are awaited backwards.
    let writes: Vec<_> = (0..3_000).map(|n| client.set("/a", "2", Some(n))).collect();
    for write in writes.into_iter().rev() {
        write.await?;
    }
    assert!(client.config().await?.0.starts_with(b"server."));
    client.close().await?;
    assert_eq!(client.get("/a").await, Err(End::Closed.into()));
    let outside = plain(server).await?;
    assert_eq!(outside.get("/app/a").await?.1.version, 3_000);
    assert_eq!(outside.exists("/app/0000000000").await?, None);
    Ok(())
}

async fn watches_fire_until_they_are_dropped(server: &Server) -> Result<()> {
    let client = plain(server).await?.chroot("/watched")?;
    let (mut node, mut tree) = (client.watch("/").await?, client.watch_tree("/").await?);
    client.create("/", "", Persistent).await?;
    let owner = plain(server).await?;
    owner.create("/watched/a", "", Ephemeral).await?;
    expect(&mut node, NodeCreated, "/").await;
    expect(&mut node, NodeChildrenChanged, "/").await;
    drop((node, owner));
    expect(&mut tree, NodeCreated, "/").await;
    expect(&mut tree, NodeCreated, "/a").await;
    tokio::time::timeout(LONG / 2, expect(&mut tree, NodeDeleted, "/a"))
        .await
        .context("a dropped client must close its session")?;
    let any = Request::CheckWatches {
        path: "/".into(),
        watcher_type: 3,
    };
    client.request(any.clone()).await?;
    drop(tree);
    assert_eq!(code(client.request(any).await), Some(ErrorCode::NO_WATCHER));
    Ok(())
}

async fn logins_are_checked(server: &Server) -> Result<()> {
    let client = tester().connect_to(vec![secure(server)]).await?;
    assert_eq!(schemes(&client).await?, ["ip", "sasl", "x509"]);
    let id = Id {
        scheme: "sasl".into(),
        id: pki::USER.0.into(),
    };
    let acl = vec![Acl {
        perms: perms::ALL,
        id,
    }];
    client
        .create(
            "/private",
            "",
            CreateOptions::from(Persistent).acl(acl.clone()),
        )
        .await?;
    assert_eq!(client.acl("/private").await?.0, acl);
    let stranger = plain(server).await?;
    assert_eq!(
        code(stranger.get("/private").await),
        Some(ErrorCode::NO_AUTH)
    );
    client
        .set_acl("/private", vec![Acl::open()], Some(0))
        .await?;
    stranger.get("/private").await?;

    let wrong = Initiator::Digest(pki::USER.0.into(), Password("wrong".into()));
    let denied = builder().sasl(wrong).connect_to(vec![secure(server)]).await;
    assert!(
        matches!(denied, Err(Error::Ended(End::Denied(_)))),
        "{denied:?}"
    );

    let config = Credentials::of(server.address()).tls.context("no TLS")?;
    let address = server.address().to_string();
    let named = |name: &str| {
        let tls = Tls {
            config: config.clone(),
            server_name: Some(name.into()),
        };
        builder().single_connection().tls(tls).connect(&address)
    };
    named("localhost").await?;
    let error = named("other").await.err().context("a wrong name passed")?;
    assert!(error.to_string().contains("not valid for name"), "{error}");
    assert_eq!(secure(server).four_letter_word("ruok", 4).await?, "imok");
    assert!(secure(server).four_letter_word("ruok", 3).await.is_err());
    Ok(())
}

/// Each of them costs the connection.
async fn the_session_outlives_refusals(server: &Server) -> Result<()> {
    let client = builder()
        .max_reply_bytes(1_000)
        .connect(&server.address().to_string())
        .await?;
    client.create("/large", vec![7; 1_000], Ephemeral).await?;
    let unknown = match server.kind {
        Kind::Apache => Request::Restore {
            path: "/".into(),
            step: Restore::Begin,
        },
        Kind::Ours => op::check("/", None),
    };
    assert_eq!(
        code(client.request(unknown).await),
        Some(ErrorCode::UNIMPLEMENTED)
    );
    assert_eq!(
        code(client.authenticate("none", "x").await),
        Some(ErrorCode::AUTH_FAILED)
    );
    let error = client.get("/large").await.err().context("no limit")?;
    assert!(error.to_string().contains("the limit is 1000"), "{error}");
    assert_eq!(client.ephemerals("/").await?, ["/large"]);
    Ok(())
}

async fn a_silent_server_ends_the_session(server: &Server) -> Result<()> {
    let (short, relay) = (
        builder().session_timeout(SHORT),
        Relay::to(server.ports.client)?,
    );
    let idle = short
        .clone()
        .single_connection()
        .connect(&server.address().to_string())
        .await?;
    let client = short
        .connect(&format!("127.0.0.1:{}", relay.port()))
        .await?;
    assert_eq!(client.session_timeout(), SHORT);
    client.create("/silent", "", Ephemeral).await?;
    let (_, unheard) = client.get_and_watch("/silent").await?;
    let (_, deleted) = idle.get_and_watch("/silent").await?;
    let states = client.states();
    relay.set(Way::Hangs);
    assert!(
        client
            .set("/silent", "", None)
            .await
            .is_err_and(|it| it.may_have_been_carried_out())
    );
    assert_eq!(
        client.set("/silent", "", None).await,
        Err(End::Unreachable.into())
    );
    assert_eq!(unheard.await, Err(End::Unreachable.into()));
    assert_eq!(
        states.skip(1).collect::<Vec<_>>().await,
        [State::Disconnected, State::Ended(End::Unreachable)]
    );
    // Only pings have kept this one.
    assert_eq!(deleted.await?.kind, NodeDeleted);
    let late = builder()
        .resume(client.ticket().clone())
        .connect(&server.address().to_string())
        .await;
    assert_eq!(late.err(), Some(End::Expired.into()));
    Ok(())
}

async fn the_server_reports_the_end(server: &Server) -> Result<()> {
    let relay = Relay::to(server.ports.client)?;
    let client = builder()
        .connect(&format!("127.0.0.1:{}", relay.port()))
        .await?;
    let watch = client.watch("/never").await?;
    relay.set(Way::Hangs);
    let heir = builder()
        .resume(client.ticket().clone())
        .connect(&server.address().to_string())
        .await?;
    heir.close().await?;
    relay.set(Way::Open);
    assert_eq!(
        watch.collect::<Vec<_>>().await,
        [Notice::Ended(End::Expired)]
    );
    assert_eq!(client.state(), State::Ended(End::Expired));
    Ok(())
}

/// One client moves to another server. The other knows only the leader, and misses changes until
/// that is back.
async fn all_outlives_the_leader(ensemble: &mut Ensemble) -> Result<()> {
    let leader = ensemble.wait_leader()?;
    let mut all: Vec<_> = ensemble.servers.iter().map(secure).collect();
    all.rotate_left(leader as usize - 1);
    let moving = tester().connect_to(all).await?.chroot("/kill")?;
    let waiting = plain(ensemble.server(leader)).await?.chroot("/kill")?;
    moving.authenticate("digest", "bob:secret").await?;
    moving.create("/", "", Persistent).await?;
    moving.create("/mine", "", Ephemeral).await?;
    let mut tree = moving.watch_tree("/mine").await?;
    let (_, data) = waiting.exists_and_watch("/mine").await?;
    let (_, children) = waiting.children_and_watch("/").await?;
    let (_, later) = waiting.exists_and_watch("/later").await?;
    // Together they are longer than a request may be.
    let paths: Vec<_> = (0..600).map(|n| format!("/{n:02000}")).collect();
    let many: Vec<_> = paths
        .iter()
        .map(|it| waiting.exists_and_watch(it))
        .collect();
    waiting.sync("/").await?;

    ensemble.server(leader).kill()?;
    assert_eq!(tree.next().await, Some(Notice::Reconnected));
    // A follower may take the session before it misses its leader.
    ensemble.wait_leader()?;
    while moving
        .sync("/")
        .await
        .is_err_and(|it| it.may_have_been_carried_out())
    {}
    assert_eq!(schemes(&moving).await?, ["digest", "ip", "sasl", "x509"]);
    moving.set("/mine", "new", Some(0)).await?;
    expect(&mut tree, NodeDataChanged, "/mine").await;
    for some in paths.chunks(100) {
        moving
            .multi(some.iter().map(|it| op::create(it, "", Persistent)))
            .await?;
    }
    assert_eq!(moving.children("/").await?.0.len(), paths.len() + 1);
    assert_eq!(waiting.state(), State::Disconnected);
    let queued = waiting.get("/mine");

    ensemble.start_all()?;
    assert_eq!(queued.await?.0, "new");
    assert_eq!(data.await?.kind, NodeDataChanged);
    assert_eq!(children.await?.kind, NodeChildrenChanged);
    for (path, watch) in paths.into_iter().zip(many) {
        let event = watch.await?.1.await?;
        assert_eq!(
            (event.kind, event.path, event.zxid),
            (NodeCreated, path, None)
        );
    }
    let (_, stat) = moving.create("/later", "", Persistent).await?;
    assert_eq!(later.await?.zxid, Some(stat.czxid));
    Ok(())
}

async fn an_observer_joins(server: &Server) -> Result<()> {
    let client = builder()
        .digest("super", "test")
        .connect_to(vec![secure(server)])
        .await?;
    let joining = [format!(
        "server.4=127.0.0.1:{}:{}:observer;127.0.0.1:{}",
        free_port()?,
        free_port()?,
        free_port()?
    )];
    assert_eq!(
        code(client.reconfig(&joining, &[], Some(7)).await),
        Some(ErrorCode::BAD_VERSION)
    );
    let (config, _) = client.reconfig(&joining, &[], None).await?;
    assert!(str::from_utf8(&config)?.contains(&joining[0]), "{config:?}");
    Ok(())
}

async fn story(name: &'static str, play: impl Future<Output = Result<()>>) -> Result<()> {
    say(format!("story: {name}"));
    tokio::time::timeout(2 * MAX_WAIT, play)
        .await
        .context(name)?
        .context(name)
}

fn builder() -> Builder {
    Client::builder()
        .session_timeout(LONG)
        .connect_timeout(MAX_WAIT)
}

fn tester() -> Builder {
    let (user, password) = pki::USER;
    builder().sasl(Initiator::Digest(user.into(), Password(password.into())))
}

async fn plain(server: &Server) -> Result<Client, Error> {
    builder().connect(&server.address().to_string()).await
}

fn secure(server: &Server) -> Endpoint {
    Endpoint {
        address: server.address().to_string(),
        tls: Credentials::of(server.address()).tls.map(Tls::from),
    }
}

async fn schemes(client: &Client) -> Result<Vec<String>> {
    let mut schemes: Vec<_> = client
        .who_am_i()
        .await?
        .into_iter()
        .map(|it| it.scheme)
        .collect();
    schemes.sort();
    Ok(schemes)
}

fn code<T>(result: Result<T, Error>) -> Option<ErrorCode> {
    result.err()?.code()
}

async fn expect(watch: &mut WatchStream, kind: EventType, path: &str) {
    loop {
        match watch.next().await {
            Some(Notice::Reconnected) => {}
            Some(Notice::Event(event)) => {
                return assert_eq!((event.kind, &*event.path), (kind, path));
            }
            other => panic!("{other:?} instead of {kind:?} of {path}"),
        }
    }
}

/// The shortest and the longest session timeout that the servers grant.
const SHORT: Duration = Duration::from_secs(4);
const LONG: Duration = Duration::from_secs(40);
/// Its password is `test`.
const SUPERUSER: &str =
    "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
