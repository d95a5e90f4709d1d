//! Both kinds of servers agree on the digest of every kind of write, and notice a tree that
//! differs.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::config::Role;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::writers::{Writers, stop_and_check};
use node_client::CreateMode;
use node_core::proto::client::{CreateRequest, OpCode, Request as Any};
use node_core::proto::data::{Acl, AclList};

#[test]
fn only_a_tree_that_differs_is_reported_whichever_kind_leads() -> Result<()> {
    let _alone = crate::alone("digests in proposals");
    let (ours, apache) = (Kind::Ours, Kind::Apache);
    let pairs = depth::pick(vec![(ours, ours)], vec![(ours, apache), (apache, ours)]);
    pairs
        .into_iter()
        .try_for_each(|(leading, following)| compare(leading, following))
}

fn compare(leading: Kind, following: Kind) -> Result<()> {
    let members = [leading, following, leading].map(|kind| (kind, Role::Voter));
    let spec = Spec::mixed(members.into()).setting("snapshotSizeFactor=-1\npreAllocSize=64");
    let mut ensemble = Ensemble::prepare(&spec)?;
    super::start_under_server_3(&mut ensemble)?;
    wait_for_vote(ensemble.server(2))?;
    write_every_kind(ensemble.server(2))?;
    if depth::is_long() {
        // Apache's snapshots are fuzzy while clients write.
        let writers = Writers::start(&ensemble.addresses(), super::SESSIONS)?;
        writers.wait_progress(super::MANY, MAX_WAIT)?;
        ensure!(count(ensemble.server(2), MISMATCHES)? == 0);
        ensemble.server(2).kill()?;
        super::come_back_empty(&mut ensemble, 2)?;
        wait_for_vote(ensemble.server(2))?;
        writers.wait_progress(super::MANY, MAX_WAIT)?;
        stop_and_check(writers, &ensemble.addresses())?;
    }
    for server in &ensemble.servers {
        ensure!(
            count(server, MISMATCHES)? == 0,
            "a false mismatch under {leading:?}"
        );
        if server.kind == Kind::Ours {
            let compared = count(server, "digests_compared")?;
            say(format!("under {leading:?}: {compared} digests compared"));
            ensure!(compared > depth::pick(0, 10));
        }
    }
    ensemble.server(2).terminate(MAX_WAIT)?;
    falsify_files(ensemble.server(2))?;
    ensemble.server(2).start()?;
    ensemble.wait_server(2)?;
    let wrong = &ensemble.servers[1];
    let (at_start, mut client) = (count(wrong, MISMATCHES)?, connect(wrong)?);
    wait_for("the mismatch", MAX_WAIT, || {
        client.pipeline(&vec![Request::set("/", b"", -1); 20])?;
        Ok((count(wrong, MISMATCHES)? > at_start).then_some(()))
    })?;
    wrong.wait_for_line("Digests are not matching")?;
    ensure!(count(&ensemble.servers[0], MISMATCHES)? == 0);
    ensemble.passed()
}

/// An empty server of ours observes first. Until it votes, it may drop clients, and a restart drops
/// its data.
fn wait_for_vote(server: &Server) -> Result<()> {
    wait_for("a follower", MAX_WAIT, || {
        let text = four_letter_word(server.address(), "srvr")?;
        Ok(text.contains("Mode: follower").then_some(()))
    })
}

fn write_every_kind(server: &Server) -> Result<()> {
    let create = |op, path: &str, mode: CreateMode| {
        let (path, acl, ttl) = (
            path.into(),
            AclList::open(),
            if mode.is_ttl() { 600_000 } else { -1 },
        );
        Any::Create(CreateRequest {
            op,
            path,
            data: None,
            acl,
            flags: mode as i32,
            ttl,
        })
    };
    let plain = |path| create(OpCode::Create, path, CreateMode::Persistent);
    let mut client = connect(server)?;
    for request in [
        Request::create("/marked", MARK, &[Acl::open()], flags::PERSISTENT),
        Request::set("/", &[7; 5000], -1),
        Request::of(&create(
            OpCode::CreateContainer,
            "/box",
            CreateMode::Container,
        )),
        Request::of(&create(
            OpCode::Create2,
            "/box/lock-",
            CreateMode::EphemeralSequential,
        )),
        Request::of(&create(
            OpCode::CreateTtl,
            "/ttl",
            CreateMode::PersistentTtl,
        )),
        Request::of(&Any::Multi(vec![plain("/a"), plain("/a/b")])),
        Request::of(&Any::Multi(vec![plain("/never"), plain("/a")])),
        Request::of(&Any::SetAcl {
            path: "/a".into(),
            acl: AclList::open(),
            version: -1,
        }),
        Request::of(&plain("/zookeeper/own")),
        Request::delete("/a/b"),
        Request::close(),
    ] {
        // Our leaders give a digest to each write that comes after a second of rest.
        sleep(Duration::from_millis(depth::pick(0, 1100)));
        ensure!(client.call(&request)?.err == 0);
    }
    Ok(connect(server)?.close()?)
}

/// Changes a node's data on disk in a way that Adler-32 does not show.
fn falsify_files(server: &Server) -> Result<()> {
    for file in fs::read_dir(server.data_dir().join("version-2"))? {
        let path = file?.path();
        let mut bytes = fs::read(&path)?;
        if let Some(at) = bytes.windows(MARK.len()).position(|it| it == MARK) {
            bytes[at..at + 3].copy_from_slice(b"dad");
            fs::write(path, bytes)?;
        }
    }
    Ok(())
}

fn connect(server: &Server) -> Result<Client> {
    Client::connect(server.address(), Duration::from_secs(30))
}

fn count(server: &Server, name: &str) -> Result<u64> {
    let text = four_letter_word(server.address(), "mntr")?;
    let mut lines = text.lines().filter_map(|line| line.split_once('\t'));
    let (_, value) = lines
        .find(|(key, _)| key.contains(name))
        .with_context(|| format!("mntr lacks {name}"))?;
    Ok(value.parse()?)
}

const MISMATCHES: &str = "digest_mismatches_count";
const MARK: &[u8] = b"ccc, the data to change";
