//! Reads the trees of all members after a `sync`, and compares every field.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Stat};

use crate::client::{Client, Reply, Request, code};

const TIMEOUT: Duration = Duration::from_secs(20);
const BATCH: usize = 250;

/// Credentials for reading the trees. With [`SUPER_DIGEST`] in `zoo.cfg`, they allow reading
/// everything.
pub const SUPER: &str = "super:test";

/// The line of `zoo.cfg` that a test needs if not all of its nodes are open to everyone.
pub const SUPER_DIGEST: &str =
    "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// A node whose stat differs between members, because each server writes the node when it starts.
/// Until the first reconfiguration, its data comes from each server's own files.
pub(crate) const CONFIG: &str = "/zookeeper/config";

/// A node as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The node's data. Null and empty are different.
    pub data: Option<Bytes>,
    /// The node's stat.
    pub stat: Stat,
    /// The node's ACL.
    pub acl: Vec<Acl>,
}

/// Nodes by path.
pub type Tree = BTreeMap<String, Node>;

/// Reads the whole tree of the member at `address` after a `sync`.
pub fn tree(address: SocketAddr) -> Result<Tree> {
    let mut client = Client::connect(address, TIMEOUT)?;
    client.authenticate(SUPER)?;
    let tree = subtree(&mut client, "/")?;
    client.close()?;
    Ok(tree)
}

/// Reads `root` and all below it after a `sync`.
pub fn subtree(client: &mut Client, root: &str) -> Result<Tree> {
    client.call(&Request::sync("/"))?.read::<String>()?;
    let mut tree = Tree::new();
    let mut level = vec![root.to_owned()];
    while !level.is_empty() {
        let mut next = Vec::new();
        for paths in level.chunks(BATCH) {
            read_nodes(client, paths, &mut tree, &mut next)?;
        }
        level = next;
    }
    Ok(tree)
}

fn read_nodes(
    client: &mut Client,
    paths: &[String],
    tree: &mut Tree,
    next: &mut Vec<String>,
) -> Result<()> {
    let ask = |path: &String| {
        [
            Request::get(path),
            Request::children(path),
            Request::acl(path),
        ]
    };
    let requests: Vec<Request> = paths.iter().flat_map(ask).collect();
    let replies = client.pipeline(&requests)?;
    for (path, replies) in paths.iter().zip(replies.chunks(3)) {
        if replies.iter().any(|reply| reply.err == code::NO_NODE) {
            continue; // deleted with its session while we read
        }
        // An operator's ensemble has another superuser, who keeps its grants and quotas there.
        if path.starts_with("/zookeeper/") && replies[0].err == ErrorCode::NO_AUTH.0 {
            continue;
        }
        let node = read_node(path, replies, next).with_context(|| format!("cannot read {path}"))?;
        tree.insert(path.clone(), node);
    }
    Ok(())
}

fn read_node(path: &str, replies: &[Reply], next: &mut Vec<String>) -> Result<Node> {
    let [data, children, acl] = replies else {
        bail!("three requests need three replies")
    };
    let (mut data, mut stat) = data.data()?;
    let (names, children_stat) = children.children()?;
    ensure!(
        stat == children_stat,
        "getData returns {stat:?}, but getChildren2 {children_stat:?}"
    );
    let prefix = if path == "/" { "" } else { path };
    next.extend(names.iter().map(|name| format!("{prefix}/{name}")));
    ensure!(
        names.len() == stat.num_children as usize,
        "numChildren is {}, but the children are {names:?}",
        stat.num_children
    );
    if path == CONFIG {
        stat = Stat::default();
        data = data.filter(|data| !data.ends_with(b"\nversion=0"));
    }
    Ok(Node {
        data,
        stat,
        acl: acl.read()?,
    })
}

/// Reads the trees of all members and fails if they differ. Returns the common tree.
pub fn equal_trees(addresses: &[SocketAddr]) -> Result<Tree> {
    let (first, rest) = addresses
        .split_first()
        .context("the ensemble has no members")?;
    let expected = tree(*first)?;
    for address in rest {
        let other = tree(*address)?;
        let differences = differences(&expected, &other);
        ensure!(
            differences.is_empty(),
            "the trees of {first} and {address} differ in {} places: {:#?}",
            differences.len(),
            &differences[..differences.len().min(5)]
        );
    }
    Ok(expected)
}

/// A line for each path at which two trees differ.
#[must_use]
pub fn differences(left: &Tree, right: &Tree) -> Vec<String> {
    let paths = left
        .keys()
        .chain(right.keys().filter(|path| !left.contains_key(*path)));
    paths
        .filter(|path| left.get(*path) != right.get(*path))
        .map(|path| format!("{path}: {:?} | {:?}", left.get(path), right.get(path)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_missing_or_different_on_either_side_is_found() {
        let node = |version| Node {
            data: None,
            stat: Stat {
                version,
                ..Stat::default()
            },
            acl: vec![Acl::open()],
        };
        let left = Tree::from([
            ("/a".to_owned(), node(1)),
            ("/b".to_owned(), node(1)),
            ("/c".to_owned(), node(1)),
        ]);
        let right = Tree::from([
            ("/a".to_owned(), node(1)),
            ("/b".to_owned(), node(2)),
            ("/d".to_owned(), node(1)),
        ]);
        assert_eq!(differences(&left, &right).len(), 3);
        assert!(differences(&left, &left).is_empty());
    }
}
