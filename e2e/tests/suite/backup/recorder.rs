//! Clients that know their nodes at every zxid. Each is the only writer of a subtree, and reads all
//! of it after each write. So the record holds what servers have answered, and no model of them.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::Result;
use e2e::check::{self, Tree};
use e2e::client::{Client, Request, flags};
use e2e::roaming::Roaming;
use e2e::servers::{MAX_WAIT, wait_for};
use fastrand::Rng;
use node_client::{Acl, CreateMode, op, perms};
use node_core::proto::client::Request as Op;

/// The record of one client.
pub(super) struct Recorder {
    pub(super) root: String,
    /// The subtree, by the zxid that made it so.
    pub(super) states: BTreeMap<i64, Tree>,
    /// The zxids among which a change of an ACL is hidden. No stat has its zxid, so a lost answer
    /// leaves that open.
    pub(super) doubts: Vec<Range<i64>>,
}

impl Recorder {
    /// Writes until `stop`, and counts the changes.
    pub(super) fn run(
        number: usize,
        members: &[SocketAddr],
        changes: &AtomicUsize,
        stop: &AtomicBool,
    ) -> Result<Self> {
        let (root, mut rng) = (format!("/w{number}"), Rng::with_seed(number as u64));
        let (mut states, mut doubts) = (BTreeMap::from([(0, Tree::new())]), Vec::new());
        let mut roaming = Roaming::new(number, MAX_WAIT);
        let mut client = connect(&mut roaming, members)?;
        while !stop.load(Ordering::Relaxed) {
            let (&since, before) = states.last_key_value().expect("there is a first state");
            let reply = client.call(&choose(&mut rng, &root, before)).ok();
            if reply.is_none() {
                roaming.keep(&client);
                client = connect(&mut roaming, members)?;
            }
            let after = loop {
                match check::subtree(&mut client, &root) {
                    Err(error) if error.is::<io::Error>() => roaming.keep(&client),
                    read => break read?,
                }
                client = connect(&mut roaming, members)?;
            };
            if after == *before {
                continue;
            }
            let newest = after
                .values()
                .map(|node| node.stat.mzxid.max(node.stat.pzxid).0)
                .max();
            let known = reply
                .map(|reply| reply.zxid)
                .or(newest.filter(|zxid| *zxid > since));
            let seen = client.session().last_zxid;
            doubts.extend(known.is_none().then_some(since + 1..seen));
            states.insert(known.unwrap_or(seen), after);
            changes.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Self {
            root,
            states,
            doubts,
        })
    }

    pub(super) fn at(&self, zxid: i64) -> &Tree {
        let last = self.states.range(..=zxid).next_back();
        last.expect("there is a first state").1
    }
}

fn connect(roaming: &mut Roaming, members: &[SocketAddr]) -> Result<Client> {
    let client = wait_for("a session", MAX_WAIT, || Ok(roaming.connect(members).ok()))?;
    client.set_max_wait(MAX_WAIT)?;
    Ok(client)
}

/// A random write, which may fail. Few names are used, so deleted nodes come back.
fn choose(rng: &mut Rng, root: &str, tree: &Tree) -> Request {
    let data: Vec<u8> = (0..rng.usize(..40)).map(|_| rng.u8(..)).collect();
    let create = |path: &str, flags| Request::create(path, &data, &[Acl::open()], flags);
    let Some(path) = rng.choice(tree.keys()) else {
        return create(root, flags::PERSISTENT);
    };
    let child = format!("{path}/{}", rng.char('a'..='c'));
    match rng.u8(..40) {
        0 => Request::close(),
        roll if path != root && (roll < 10 || tree.len() > 12) => Request::delete(path),
        1..14 => create(&child, flags::PERSISTENT),
        14..18 => create(&format!("{root}/queue-"), flags::SEQUENTIAL),
        18..22 => create(&child, flags::EPHEMERAL),
        22..27 => Request::of(&Op::Multi(vec![
            op::set(path, data.clone(), None),
            op::create(&child, data, CreateMode::Persistent),
        ])),
        27..32 => {
            let perms = perms::ALL - perms::CREATE * i32::from(rng.bool());
            let acl = vec![Acl {
                perms,
                ..Acl::open()
            }]
            .into();
            Request::of(&Op::SetAcl {
                path: path.clone(),
                acl,
                version: -1,
            })
        }
        _ => Request::set(path, &data, -1),
    }
}
