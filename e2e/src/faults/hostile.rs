//! Hostile clients, and clients whose requests are merely very large. Each function returns a
//! summary of its own outcome. The effect on the other clients is in the table.

use std::io::{ErrorKind, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use node_core::jute::Reader;
use node_core::limits;
use node_core::proto::client::multi::{MultiResult, read_results};
use node_core::proto::client::{CreateRequest, OpCode, Request as Ask, SetWatches};
use node_core::proto::data::{Acl, AclList, Id, Stat, perms};
use node_core::zxid::Zxid;

use super::storm::raise_limit;
use crate::client::{Client, Request, connect_frame, flags};
use crate::secure::Protection;

pub(super) const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// The members' port for metrics.
pub(super) const METRICS_PORT: u16 = 7000;
/// Parent of the nodes that these clients create.
const ROOT: &str = "/hostile";
const BIG: &str = "/hostile/big";
/// Nearly the largest size of a request.
const BIG_BYTES: usize = 900_000;

/// An attack on the servers at these addresses. Returns a summary of the outcome.
pub type Attack = fn(&[SocketAddr]) -> Result<String>;

/// Connects to the last server and creates the parent node.
pub(super) fn client(addresses: &[SocketAddr]) -> Result<Client> {
    let address = *addresses.last().context("the ensemble has no members")?;
    let mut client = Client::connect(address, SESSION_TIMEOUT)?;
    create(&mut client, ROOT, b"")?;
    Ok(client)
}

fn create(client: &mut Client, path: &str, data: &[u8]) -> Result<i32> {
    let create = Request::create(path, data, &[Acl::open()], flags::PERSISTENT);
    Ok(client.call(&create)?.err)
}

/// The creation of an empty node, for a `multi`.
pub(super) fn ask_create(path: String, flags: i32) -> Ask {
    Ask::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data: None,
        acl: AclList::open(),
        flags,
        ttl: -1,
    })
}

/// Sends a `multi`. Returns the error of the operation that failed, if one did: the reply itself
/// has none.
pub(super) fn multi(client: &mut Client, all: Vec<Ask>) -> Result<Option<i32>> {
    let reply = client.call(&Request::of(&Ask::Multi(all)))?;
    let results = read_results(&mut Reader::new(reply.body))?;
    Ok(results.iter().find_map(|result| match result {
        MultiResult::Error(code) if code.0 != 0 => Some(code.0),
        _ => None,
    }))
}

/// Carries out operations in multis of this size. All must succeed.
pub(super) fn in_multis(
    client: &mut Client,
    each: usize,
    all: impl Iterator<Item = Ask>,
) -> Result<()> {
    let mut all = all.peekable();
    while all.peek().is_some() {
        let refused = multi(client, all.by_ref().take(each).collect())?;
        ensure!(refused.is_none(), "a multi failed: {refused:?}");
    }
    Ok(())
}

/// Waits until the server has deleted the children of [`ROOT`], and tells how long that took from
/// the first to the last.
fn await_deletion(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let mut count = || {
        anyhow::Ok(
            client
                .call(&Request::exists(ROOT))?
                .read::<Stat>()?
                .num_children,
        )
    };
    let (all, begun) = (count()?, Instant::now());
    let (mut left, mut had_all) = (all, begun);
    while left > 0 && begun.elapsed() < Duration::from_secs(120) {
        if left == all {
            had_all = Instant::now();
        }
        std::thread::sleep(Duration::from_millis(100));
        left = count()?;
    }
    let seconds = had_all.elapsed().as_secs_f64();
    Ok(format!(
        "{} of {all} nodes deleted within {seconds:.1} s",
        all - left
    ))
}

/// True if the server has not closed this connection.
pub(super) fn is_open(stream: &TcpStream) -> bool {
    let peeked = stream
        .set_nonblocking(true)
        .and_then(|()| stream.peek(&mut [0]));
    peeked.map_or_else(
        |error| error.kind() == ErrorKind::WouldBlock,
        |bytes| bytes > 0,
    )
}

/// Outcome of a request in a few words.
fn told(what: std::io::Result<crate::client::Reply>) -> String {
    match what {
        Ok(reply) if reply.err == 0 => "done".to_owned(),
        Ok(reply) => format!("refused with {}", reply.err),
        Err(error) => format!("closed ({})", error.kind()),
    }
}

fn entries(scheme: &str, count: i32) -> AclList {
    let id = Id {
        scheme: scheme.to_owned(),
        id: "10.0.0.1".to_owned(),
    };
    let entry = |perms| Acl {
        perms,
        id: id.clone(),
    };
    (1..=count).map(entry).collect()
}

/// Sends a `create` with as many ACL entries as fit into a request.
pub fn long_acl(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let create = Request::create(
        "/hostile/acl",
        b"",
        &entries("ip", 41_000),
        flags::PERSISTENT,
    );
    Ok(format!("41,000 entries: {}", told(client.call(&create))))
}

/// Authenticates with many names, and sends a `multi` of nodes that belong to all of them.
pub fn many_names(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let taken = (0..300).take_while(|n| client.authenticate(&format!("user{n}:secret")).is_ok());
    let names = taken.count();
    let mut client = self::client(addresses)?;
    for n in 0..names.min(60) {
        client.authenticate(&format!("user{n}:secret"))?;
    }
    let create = |n: usize| {
        Ask::Create(CreateRequest {
            op: OpCode::Create,
            path: format!("/hostile/{n}"),
            data: None,
            acl: entries("auth", 10),
            flags: flags::PERSISTENT,
            ttl: -1,
        })
    };
    let refused = multi(&mut client, (0..2_000).map(create).collect())?;
    let came = refused.map_or("done".to_owned(), |code| format!("refused with {code}"));
    Ok(format!(
        "{names} of 300 names accepted; a multi of 2,000 nodes for all of them: {came}"
    ))
}

/// Sends a few small requests that each read a large node a thousand times.
pub fn read_a_thousand_times(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    create(&mut client, BIG, &vec![b'x'; BIG_BYTES])?;
    let (path, watch) = (BIG.to_owned(), false);
    let read = Ask::MultiRead(vec![Ask::GetData { path, watch }; 1_000]);
    let answers = (0..5).map(|_| client.call(&Request::of(&read)));
    let bytes: usize = answers.flatten().map(|answer| answer.body.len()).sum();
    Ok(format!(
        "five multiReads were answered with {} MB",
        bytes / 1_000_000
    ))
}

/// Sends one large write on each of 600 connections at the same time.
pub fn large_writes(addresses: &[SocketAddr]) -> Result<String> {
    create(&mut client(addresses)?, BIG, b"")?;
    let clients: Vec<_> = (0..600).map(|_| client(addresses)).collect::<Result<_>>()?;
    let set = &Request::set(BIG, &vec![b'x'; BIG_BYTES], -1);
    let start = &std::sync::Barrier::new(clients.len());
    let done = std::thread::scope(|scope| {
        let write = |mut client: Client| {
            scope.spawn(move || {
                start.wait();
                client.call(set).is_ok_and(|reply| reply.err == 0)
            })
        };
        let threads: Vec<_> = clients.into_iter().map(write).collect();
        let ended = threads.into_iter().map(|thread| thread.join());
        ended.filter(|done| matches!(done, Ok(true))).count()
    });
    Ok(format!("{done} of 600 writes done"))
}

/// Has 400 different ACLs of a thousand entries checked by each request, for five seconds and on
/// all servers. Half of the 60 clients read, and half write.
pub fn costly_checks(addresses: &[SocketAddr]) -> Result<String> {
    let paths: Vec<String> = (0..400).map(|n| format!("{ROOT}/{n}")).collect();
    let mut owner = client(addresses)?;
    for path in &paths {
        let entry = |n| {
            let (scheme, id) = ("digest".to_owned(), format!("{path}:{n}"));
            let (perms, id) = (perms::ALL, Id { scheme, id });
            Acl { perms, id }
        };
        let acl = (1..limits::ACL_ENTRIES).map(entry).chain([Acl::open()]);
        let create = Request::create(path, b"", &acl.collect::<Vec<_>>(), flags::PERSISTENT);
        ensure!(owner.call(&create)?.err == 0, "cannot create {path}");
    }
    let all = |make: fn(String) -> Ask| paths.iter().cloned().map(make).collect();
    let reads = Ask::MultiRead(all(|path| Ask::GetData { path, watch: false }));
    let checks = Ask::Multi(all(|path| Ask::Check { path, version: -1 }));
    let requests = [Request::of(&reads), Request::of(&checks)];
    let mut clients = Vec::new();
    for address in addresses.iter().cycle().take(60) {
        let mut client = Client::connect(*address, SESSION_TIMEOUT)?;
        (0..20).try_for_each(|n| client.authenticate(&format!("user{n}:secret")))?;
        clients.push(client);
    }
    let (until, answered) = (Instant::now() + Duration::from_secs(5), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        for (client, request) in clients.iter_mut().zip(requests.iter().cycle()) {
            scope.spawn(|| {
                while Instant::now() < until && client.call(request).is_ok() {
                    answered.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
    });
    Ok(format!("{} requests answered", answered.into_inner()))
}

/// Sets watches with long paths, as many as the server accepts.
pub fn long_watches(addresses: &[SocketAddr]) -> Result<String> {
    set_watches(addresses, 50, |name| {
        vec![format!("/hostile/{name}{}", "x".repeat(BIG_BYTES))]
    })
}

/// Sets five million watches, as many with each request as fit into it.
pub fn many_watches(addresses: &[SocketAddr]) -> Result<String> {
    set_watches(addresses, 5, |name| {
        (0..50_000).map(|n| format!("/{name}-{n}")).collect()
    })
}

/// Sends this many `setWatches` on each of 20 connections. `paths` gets a name that differs for
/// each request.
fn set_watches(
    addresses: &[SocketAddr],
    requests: usize,
    paths: fn(&str) -> Vec<String>,
) -> Result<String> {
    let (mut kept, mut set) = (Vec::new(), 0);
    for connection in 0..20 {
        let mut client = client(addresses)?;
        for n in 0..requests {
            let watches = SetWatches {
                relative_zxid: Zxid(i64::MAX),
                data: vec![],
                exist: paths(&format!("{connection}-{n}")),
                child: vec![],
            };
            let count = watches.exist.len();
            if client
                .call(&Request::of(&Ask::SetWatches(watches)))
                .is_err()
            {
                break;
            }
            set += count;
        }
        kept.push(client.into_stream().socket);
    }
    kept.retain(is_open);
    Ok(format!(
        "{set} watches set; {} of 20 connections are left",
        kept.len()
    ))
}

/// Authenticates with a name of 900 kB, which would go to the leader with each of a thousand
/// writes.
pub fn long_name(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(&addresses[..1])?;
    if client
        .authenticate(&format!("{}:secret", "x".repeat(BIG_BYTES)))
        .is_err()
    {
        return Ok("the name was refused".to_owned());
    }
    let writes: Vec<Request> = (0..1_000).map(|_| Request::set(ROOT, b"", -1)).collect();
    Ok(format!(
        "{} writes answered",
        client.pipeline(&writes)?.len()
    ))
}

/// Creates children whose names all have the same hash in Java. No names are known to collide in
/// our servers, because each process has a random seed.
pub fn colliding_names(addresses: &[SocketAddr]) -> Result<String> {
    let name = |n: usize| {
        (0..15)
            .map(|bit| ["Aa", "BB"][n >> bit & 1])
            .collect::<String>()
    };
    let all = (0..20_000).map(|n| ask_create(format!("{ROOT}/{}", name(n)), flags::PERSISTENT));
    in_multis(&mut client(addresses)?, 1_000, all)?;
    Ok("20,000 nodes created".to_owned())
}

/// Creates 200,000 children of one node, as many as possible of them ephemeral. Lists them again
/// and again, and ends their session.
pub fn wide_tree(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let mut ephemeral = 0;
    for from in (0..200_000).step_by(1_000) {
        let some =
            |flags| (from..from + 1_000).map(move |n| ask_create(format!("{ROOT}/{n}"), flags));
        match multi(&mut client, some(flags::EPHEMERAL).collect())? {
            None => ephemeral += 1_000,
            Some(_) => in_multis(&mut client, 1_000, some(flags::PERSISTENT))?,
        }
    }
    let lists: Vec<Request> = (0..50).map(|_| Request::children(ROOT)).collect();
    let lists = client.pipeline(&lists)?;
    let listed = lists.iter().filter(|reply| reply.err == 0).count();
    let ended = told(client.call(&Request::close()));
    Ok(format!(
        "{ephemeral} are ephemeral; listed {listed} times; the end of the session: {ended}"
    ))
}

/// Creates a chain of 5,000 nodes, each below the last, and deletes it again. A recursive watch
/// covers them all.
pub fn deep_tree(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let (path, mode) = (ROOT.to_owned(), 1);
    client.call(&Request::of(&Ask::AddWatch { path, mode }))?;
    let paths = (1..=5_000).map(|depth| format!("{ROOT}{}", "/d".repeat(depth)));
    in_multis(
        &mut client,
        16,
        paths
            .clone()
            .map(|path| ask_create(path, flags::PERSISTENT)),
    )?;
    in_multis(
        &mut client,
        16,
        paths.rev().map(|path| Ask::Delete { path, version: -1 }),
    )?;
    Ok(format!(
        "created and deleted, with {} events",
        client.events.len()
    ))
}

/// Opens clients that watch every change but read nothing.
pub fn deaf_watchers(addresses: &[SocketAddr]) -> Result<String> {
    let mut deaf = Vec::new();
    for _ in 0..50 {
        let mut client = client(addresses)?;
        let (path, mode) = ("/".to_owned(), 1);
        client.call(&Request::of(&Ask::AddWatch { path, mode }))?;
        deaf.push(client);
    }
    let mut client = client(addresses)?;
    let path = format!("/hostile/{}", "x".repeat(BIG_BYTES));
    create(&mut client, &path, b"")?;
    let mut changed = 0;
    for _ in 0..60 {
        changed += usize::from(client.call(&Request::set(&path, b"", -1))?.err == 0);
    }
    let closed = deaf.iter_mut().map(|client| client.ping());
    let closed = closed.filter(Result::is_err).count();
    Ok(format!(
        "{changed} changes of a node with a name of 900 kB; {closed} of 50 watchers closed"
    ))
}

/// Opens connections to each port that send only half of a handshake.
pub fn half_words(addresses: &[SocketAddr]) -> Result<String> {
    raise_limit(5_000)?;
    let hello = match Protection::chosen() {
        Protection::Plain => connect_frame(None, SESSION_TIMEOUT).to_vec(),
        // A record with a ClientHello of 508 bytes.
        _ => [&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3][..], &[7; 506]].concat(),
    };
    let mut open = Vec::new();
    for address in addresses {
        for port in [address.port(), 2888, 3888, METRICS_PORT] {
            let address = SocketAddr::new(address.ip(), port);
            for _ in 0..400 {
                // Of Apache's servers, only the leader listens on the quorum port.
                let Ok(mut stream) = TcpStream::connect_timeout(&address, Duration::from_secs(1))
                else {
                    break;
                };
                if stream.write_all(&hello[..hello.len() / 2]).is_ok() {
                    open.push(stream);
                }
            }
        }
    }
    std::thread::sleep(Duration::from_secs(5));
    let all = open.len();
    open.retain(is_open);
    Ok(format!(
        "{} of {all} connections are open after 5 s",
        open.len()
    ))
}

/// Opens sessions with an ephemeral node each, and drops their connections at once.
pub fn vanish(addresses: &[SocketAddr]) -> Result<String> {
    const THREADS: usize = 20;
    const EACH: usize = 500;
    // The first session must last until the last one is open.
    const TIMEOUT: Duration = Duration::from_secs(40);
    raise_limit(THREADS * EACH)?;
    client(addresses)?;
    let open = |n: usize| -> Result<Client> {
        let mut client = Client::connect(addresses[n % addresses.len()], TIMEOUT)?;
        let create = ask_create(format!("{ROOT}/e{n}"), flags::EPHEMERAL);
        ensure!(
            client.call(&Request::of(&create))?.err == 0,
            "cannot create node {n}"
        );
        Ok(client)
    };
    let clients: Result<Vec<Vec<Client>>> = std::thread::scope(|scope| {
        let some = |at| scope.spawn(move || (at * EACH..(at + 1) * EACH).map(open).collect());
        let threads: Vec<_> = (0..THREADS).map(some).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("a client does not panic"))
            .collect()
    });
    let mut clients = clients?;
    // Sessions that are last heard together expire together.
    for client in clients.iter_mut().flatten() {
        client.send(&[Request::exists(ROOT)])?;
    }
    drop(clients);
    await_deletion(addresses)
}

/// Creates containers that all become due for deletion at the leader's first check.
pub fn containers(addresses: &[SocketAddr]) -> Result<String> {
    let used_once = |n: usize| {
        let path = format!("{ROOT}/c{n}");
        let child = format!("{path}/x");
        let delete = Ask::Delete {
            path: child.clone(),
            version: -1,
        };
        [
            ask_create(path, flags::CONTAINER),
            ask_create(child, flags::PERSISTENT),
            delete,
        ]
    };
    in_multis(
        &mut client(addresses)?,
        3_000,
        (0..300_000).flat_map(used_once),
    )?;
    await_deletion(addresses)
}

/// Sets a quota's usage to a long text, then creates nodes that count for this quota.
pub fn long_quota(addresses: &[SocketAddr]) -> Result<String> {
    let mut client = client(addresses)?;
    let top = "/zookeeper/quota/hostile";
    create(&mut client, top, b"")?;
    create(
        &mut client,
        &format!("{top}/zookeeper_limits"),
        b"count=-1,bytes=-1",
    )?;
    let stats = format!("{top}/zookeeper_stats");
    create(&mut client, &stats, b"count=0,bytes=0")?;
    let keys: String = (0..100_000).map(|n| format!("k{n}=1;")).collect();
    let came = told(client.call(&Request::set(
        &stats,
        &keys.as_bytes()[..BIG_BYTES.min(keys.len())],
        -1,
    )));
    for n in 0..1_000 {
        create(&mut client, &format!("/hostile/q{n}"), b"")?;
    }
    Ok(format!(
        "a usage of 900 kB: {came}; 1,000 nodes created below the quota"
    ))
}
