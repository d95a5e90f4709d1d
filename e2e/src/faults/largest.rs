//! Runs every operation at its largest legal size, and measures how long each one blocks the server's main loop, which
//! serves everybody.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use node_core::proto::client::Request as Ask;
use node_core::proto::data::Acl;

use super::hostile::{METRICS_PORT, ask_create, multi};
use crate::client::{Client, Request, flags};

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
const ROOT: &str = "/largest";
/// Nearly the largest size of a request.
const BYTES: usize = 1_000_000;
/// Limits for long turns of the main loop, in ms. The servers' histogram has the same ones.
const LONG_MS: [u64; 4] = [20, 50, 200, 1000];

type Play = Box<dyn FnMut(&mut Client) -> Result<()>>;
type Step = (&'static str, Play);

/// Runs the operations one after the other. Returns a list of those that caused a turn of more than 20 ms.
pub(super) fn operations(addresses: &[SocketAddr]) -> Result<String> {
    let address = *addresses.last().context("the ensemble has no members")?;
    let mut client = Client::connect(address, SESSION_TIMEOUT)?;
    done(&mut client, &create(ROOT, 0, flags::PERSISTENT))?;
    let mut long = Vec::new();
    let mut steps = steps(address);
    for (name, step) in &mut steps {
        let before = turns(addresses)?;
        step(&mut client).with_context(|| (*name).to_owned())?;
        // Some effects of an operation follow a moment later.
        std::thread::sleep(Duration::from_millis(300));
        let after = turns(addresses)?;
        let mut longer = LONG_MS.iter().zip(before).zip(after);
        let most = longer.rfind(|((_, before), after)| after > before);
        if let Some(((ms, _), _)) = most {
            long.push(format!("{name} > {ms} ms"));
        }
    }
    Ok(match long.as_slice() {
        [] => format!(
            "{} operations, none blocked the others for more than 20 ms",
            steps.len()
        ),
        long => format!(
            "{} operations; long turns: {}",
            steps.len(),
            long.join(", ")
        ),
    })
}

fn steps(address: SocketAddr) -> Vec<Step> {
    let data = vec![b'x'; BYTES];
    let big = format!("{ROOT}/big");
    let acl = (1..1_000).map(|n| entry(&format!("10.0.{}.{}", n / 250, n % 250)));
    let acl: Vec<Acl> = acl.chain([Acl::open()]).collect();
    let long_acl = Request::create(&format!("{ROOT}/acl"), b"", &acl, flags::PERSISTENT);
    let mut steps = vec![
        (
            "a node of 1 MB",
            one(create(&big, BYTES, flags::PERSISTENT)),
        ),
        ("new data of 1 MB", one(Request::set(&big, &data, -1))),
        ("an ACL of 1,000 entries", one(long_acl)),
        (
            "the end of a session with 10,000 nodes",
            Box::new(move |_: &mut Client| end_session(address)) as Play,
        ),
    ];
    steps.extend(multis());
    steps
}

/// Multis with as many operations as fit into a request.
fn multis() -> [Step; 4] {
    const NODES: usize = 16_500;
    let many = |make: &dyn Fn(String) -> Ask, count: usize| -> Play {
        let all = (0..count).map(|n| make(format!("{ROOT}/n{}", n % NODES)));
        let all: Vec<Ask> = all.collect();
        Box::new(move |client| {
            let refused = multi(client, all.clone())?;
            ensure!(refused.is_none(), "refused with {refused:?}");
            Ok(())
        })
    };
    let (data, version) = (None, -1);
    let set = |path| Ask::SetData {
        path,
        data: data.clone(),
        version,
    };
    [
        (
            "a multi of creates",
            many(&|path| ask_create(path, flags::PERSISTENT), NODES),
        ),
        ("a multi of changes", many(&set, 29_000)),
        (
            "a multi of checks",
            many(&|path| Ask::Check { path, version }, 32_000),
        ),
        (
            "a multi of deletes",
            many(&|path| Ask::Delete { path, version }, NODES),
        ),
    ]
}

fn one(request: Request) -> Play {
    Box::new(move |client| done(client, &request))
}

fn end_session(address: SocketAddr) -> Result<()> {
    let mut client = Client::connect(address, SESSION_TIMEOUT)?;
    let nodes = (0..10_000).map(|n| create(&format!("{ROOT}/e{n}"), 0, flags::EPHEMERAL));
    let nodes: Vec<Request> = nodes.collect();
    for some in nodes.chunks(500) {
        client.pipeline(some)?;
    }
    Ok(client.close()?)
}

fn entry(address: &str) -> Acl {
    Acl {
        perms: 31,
        id: node_core::proto::data::Id {
            scheme: "ip".to_owned(),
            id: address.to_owned(),
        },
    }
}

fn create(path: &str, bytes: usize, flags: i32) -> Request {
    Request::create(path, &vec![b'x'; bytes], &[Acl::open()], flags)
}

fn done(client: &mut Client, request: &Request) -> Result<()> {
    let reply = client.call(request)?;
    ensure!(reply.err == 0, "refused with {}", reply.err);
    Ok(())
}

/// Number of turns on all members that were longer than each of [`LONG_MS`].
fn turns(addresses: &[SocketAddr]) -> Result<[u64; 4]> {
    let mut longer = [0; 4];
    for address in addresses {
        let text = metrics(address.ip())?;
        let value = |line: &str| -> Option<u64> {
            let line = text.lines().find_map(|it| it.strip_prefix(line))?;
            line.trim().parse().ok()
        };
        let all = value("zookeeper_node_turn_seconds_count")
            .context("the metrics do not contain the number of turns")?;
        for (longer, ms) in longer.iter_mut().zip(LONG_MS) {
            let bound = ms as f64 / 1000.0;
            let bucket = format!("zookeeper_node_turn_seconds_bucket{{le=\"{bound}\"}}");
            *longer += all - value(&bucket).with_context(|| format!("no {bucket}"))?;
        }
    }
    Ok(longer)
}

fn metrics(address: IpAddr) -> Result<String> {
    let mut stream = TcpStream::connect((address, METRICS_PORT))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    write!(stream, "GET /metrics HTTP/1.0\r\n\r\n")?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    Ok(text)
}
