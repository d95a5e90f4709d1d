//! Runs every operation at its largest legal size, and measures how long each one blocks the
//! server's main loop, which serves everybody.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use node_core::limits;
use node_core::proto::client::{Request as Ask, SetWatches};
use node_core::proto::data::{Acl, Id, perms};
use node_core::replica::acl;
use node_core::zxid::Zxid;

use super::hostile::{METRICS_PORT, ask_create, in_multis, multi};
use crate::client::{Client, Request, flags};

const SESSION_TIMEOUT: Duration = Duration::from_secs(40);
/// Nearly the largest size of a request, and of an answer that clients accept.
const BYTES: usize = 1_000_000;
/// The default of `jute.maxbuffer`.
const FRAME_BYTES: usize = 0xfffff;
/// Limits for long turns of the main loop, in ms. The servers' histogram has the same ones.
const LONG_MS: [u64; 4] = [20, 50, 200, 1000];
/// Each operation is played below each of these nodes. Its shortest time counts: a turn also gets
/// long if the system lets another process run.
const ROOTS: [&str; 3] = ["/a", "/b", "/c"];

struct Meter<'a> {
    addresses: &'a [SocketAddr],
    client: Client,
    /// For each operation, the greatest of [`LONG_MS`] that it has exceeded every time; or 0.
    exceeded: BTreeMap<String, u64>,
}

/// Runs the operations one after the other. Returns a list of those that caused a turn of more than
/// 20 ms.
pub(super) fn operations(addresses: &[SocketAddr]) -> Result<String> {
    let mut meter = Meter {
        addresses,
        client: connect(addresses)?,
        exceeded: BTreeMap::new(),
    };
    for root in ROOTS {
        meter.client = connect(addresses)?;
        done(&mut meter.client, &create(root, 0, flags::PERSISTENT))?;
        meter.one_node(root)?;
        meter.multis(root)?;
        meter.many_nodes(root)?;
        meter.watches(root)?;
        meter.long_names(root)?;
        meter.acl_checks(root)?;
    }
    let long = meter.exceeded.iter().filter(|(_, ms)| **ms > 0);
    let long: Vec<_> = long
        .map(|(name, ms)| format!(", {name} > {ms} ms"))
        .collect();
    let all = meter.exceeded.len();
    Ok(format!(
        "{} of {all} operations within 20 ms{}",
        all - long.len(),
        long.concat()
    ))
}

impl Meter<'_> {
    fn measure(&mut self, name: &str, play: impl FnOnce(&mut Client) -> Result<()>) -> Result<()> {
        let before = turns(self.addresses)?;
        play(&mut self.client).with_context(|| name.to_owned())?;
        let mut longer = LONG_MS.into_iter().zip(before).zip(turns(self.addresses)?);
        let most = longer.rfind(|((_, before), after)| after > before);
        let ms = most.map_or(0, |((ms, _), _)| ms);
        let least = self.exceeded.entry(name.to_owned()).or_insert(ms);
        *least = ms.min(*least);
        Ok(())
    }

    fn request(&mut self, name: &str, request: &Request) -> Result<()> {
        self.measure(name, |client| done(client, request))
    }

    fn multi(&mut self, name: &str, all: Vec<Ask>) -> Result<()> {
        self.measure(name, |client| in_multis(client, all.len(), all.into_iter()))
    }

    fn one_node(&mut self, root: &str) -> Result<()> {
        let path = format!("{root}/big");
        self.request("create", &create(&path, BYTES, flags::PERSISTENT))?;
        self.request("setData", &Request::set(&path, &vec![0; BYTES], -1))?;
        self.request("getData", &Request::get(&path))?;
        let acl =
            (1..limits::ACL_ENTRIES).map(|n| entry("ip", &format!("10.0.{}.{}", n / 250, n % 250)));
        let acl = acl.chain([Acl::open()]).collect();
        self.request(
            "setACL",
            &Request::of(&Ask::SetAcl {
                path: path.clone(),
                acl,
                version: -1,
            }),
        )?;
        self.request("getACL", &Request::acl(&path))?;
        let long = format!("{root}/{}", "x".repeat(BYTES));
        self.request("a long name", &create(&long, 0, flags::PERSISTENT))?;
        self.request("exists", &Request::exists(&long))?;
        self.request("sync", &Request::sync(&long))?;
        self.request("delete", &Request::delete(&long))
    }

    /// Multis with as many ordinary operations as fit into a request, and with the smallest ones.
    fn multis(&mut self, root: &str) -> Result<()> {
        let most = FRAME_BYTES / 100;
        let full = |make: fn(String) -> Ask| -> Vec<Ask> {
            (0..most).map(|n| make(format!("{root}/{n:045}"))).collect()
        };
        let check = |path| Ask::Check { path, version: -1 };
        let get = |path| Ask::GetData { path, watch: false };
        let delete = |path| Ask::Delete { path, version: -1 };
        let creates = full(|path| ask_create(path, flags::PERSISTENT));
        self.multi("a multi of creates", creates)?;
        self.multi("a multi of changes", full(set))?;
        self.multi("a multi of checks", full(check))?;
        self.request("multiRead", &Request::of(&Ask::MultiRead(full(get))))?;
        self.multi("a multi of deletes", full(delete))?;
        let reads = Ask::MultiRead(vec![get(root.to_owned()); BYTES / 16]);
        self.request("the longest multiRead", &Request::of(&reads))?;
        self.multi(
            "the longest multi",
            vec![check(root.to_owned()); BYTES / 19],
        )
    }

    fn many_nodes(&mut self, root: &str) -> Result<()> {
        let most = limits::LIST_BYTES / limits::CHILD_BYTES;
        // The node "big" is there already.
        let nodes = (1..most).map(|n| ask_create(format!("{root}/n{n}"), flags::PERSISTENT));
        in_multis(&mut self.client, 1_000, nodes)?;
        self.request("getChildren", &Request::children(root))?;
        let (path, watch) = (root.to_owned(), true);
        let watching = Request::of(&Ask::GetChildren { path, watch });
        self.request("getChildren with a watch", &watching)?;
        let path = root.to_owned();
        self.request(
            "getAllChildrenNumber",
            &Request::of(&Ask::GetAllChildrenNumber { path }),
        )?;
        for from in (0..200_000).step_by(500) {
            let nodes =
                (from..from + 500).map(|n| ask_create(format!("{root}/e{n}"), flags::EPHEMERAL));
            if multi(&mut self.client, nodes.collect())?.is_some() {
                break;
            }
        }
        self.request(
            "getEphemerals",
            &Request::of(&Ask::GetEphemerals { prefix: None }),
        )?;
        self.request("closeSession", &Request::close())?;
        self.client = connect(self.addresses)?;
        let quota = ["", "/zookeeper_limits", "/zookeeper_stats"]
            .map(|name| ask_create(format!("/zookeeper/quota{root}{name}"), flags::PERSISTENT));
        self.multi("a new quota", quota.into())
    }

    fn watches(&mut self, root: &str) -> Result<()> {
        let exist = (0..BYTES / 10).map(|n| format!("/{n}")).collect();
        let watches = SetWatches {
            relative_zxid: Zxid::ZERO,
            data: vec![],
            exist,
            child: vec![],
        };
        self.request("setWatches", &Request::of(&Ask::SetWatches(watches)))?;
        let watchers = self.watchers(root, 0)?;
        let changes = limits::TRANSACTION_EVENTS / watchers.len();
        self.multi("the most events", vec![set(root.to_owned()); changes])
    }

    /// A hundred clients with this many identities besides their address. They watch everything
    /// below `path`.
    fn watchers(&self, path: &str, identities: usize) -> Result<Vec<Client>> {
        let watcher = |_| {
            let (mut watcher, path) = (connect(self.addresses)?, path.to_owned());
            authenticate(&mut watcher, identities)?;
            done(&mut watcher, &Request::of(&Ask::AddWatch { path, mode: 1 }))?;
            Ok(watcher)
        };
        (0..100).map(watcher).collect()
    }

    /// A list that turns out to be too long for one step only near its end.
    fn long_names(&mut self, root: &str) -> Result<()> {
        let (path, watch) = (format!("{root}-names"), false);
        done(&mut self.client, &create(&path, 0, flags::PERSISTENT))?;
        let most = limits::LIST_BYTES / limits::CHILD_BYTES;
        let names = (0..most).map(|n| format!("{path}/{n:017}"));
        let nodes = names.map(|path| ask_create(path, flags::PERSISTENT));
        in_multis(&mut self.client, 1_000, nodes)?;
        self.request(
            "a list in pieces",
            &Request::of(&Ask::GetChildren { path, watch }),
        )
    }

    /// Requests and events that reach [`limits::ACL_CHECKED_ENTRIES`]. Each node has an ACL of its
    /// own, and only its last entry matches.
    fn acl_checks(&mut self, root: &str) -> Result<()> {
        authenticate(&mut self.client, limits::IDENTITIES - 1)?;
        for (name, scheme, entries) in [
            ("long ACLs", "digest", limits::ACL_ENTRIES),
            ("short ACLs", "digest", 4),
            ("ip ACLs", "ip", limits::ACL_ENTRIES),
        ] {
            let top = format!("{root}-{scheme}-{entries}");
            let paths = self.with_acls(&top, scheme, entries)?;
            let all = |make: fn(String) -> Ask| paths.iter().cloned().map(make).collect();
            let reads = Ask::MultiRead(all(|path| Ask::GetData { path, watch: false }));
            self.request(&format!("reads with {name}"), &Request::of(&reads))?;
            let changes = Request::of(&Ask::Multi(all(set)));
            self.request(&format!("changes with {name}"), &changes)?;
            let _watchers = self.watchers(&top, limits::IDENTITIES - 1)?;
            let changes = paths.into_iter().take(50).map(set).collect();
            self.multi(&format!("events with {name}"), changes)?;
        }
        Ok(())
    }

    /// Creates more nodes below `top` than one request may check.
    fn with_acls(&mut self, top: &str, scheme: &str, entries: usize) -> Result<Vec<String>> {
        done(&mut self.client, &create(top, 0, flags::PERSISTENT))?;
        let count = limits::ACL_CHECKED_ENTRIES / (entries + limits::IDENTITIES) + 1;
        let own = entry("digest", &acl::digest_id("0:secret"));
        let create = |node: usize| {
            let other = |n| {
                entry(
                    scheme,
                    &match scheme {
                        "ip" => format!("1::{node}:{n}"),
                        _ => acl::digest_id(&format!("{node}:{n}")),
                    },
                )
            };
            let acl: Vec<_> = (1..entries).map(other).chain([own.clone()]).collect();
            let path = format!("{top}/{node}");
            let request = Request::create(&path, b"", &acl, flags::PERSISTENT);
            done(&mut self.client, &request).map(|()| path)
        };
        (0..count).map(create).collect()
    }
}

fn connect(addresses: &[SocketAddr]) -> Result<Client> {
    let address = *addresses.last().context("the ensemble has no members")?;
    Client::connect(address, SESSION_TIMEOUT)
}

fn authenticate(client: &mut Client, identities: usize) -> Result<()> {
    (0..identities).try_for_each(|n| client.authenticate(&format!("{n}:secret")))
}

fn set(path: String) -> Ask {
    let (data, version) = (None, -1);
    Ask::SetData {
        path,
        data,
        version,
    }
}

fn entry(scheme: &str, id: &str) -> Acl {
    let (scheme, id) = (scheme.to_owned(), id.to_owned());
    let (perms, id) = (perms::ALL, Id { scheme, id });
    Acl { perms, id }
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
    // The other members may still be busy with the last operation.
    std::thread::sleep(Duration::from_millis(50));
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
    crate::http::get((address, METRICS_PORT).into(), "/metrics", &[])
}
