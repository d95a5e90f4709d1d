//! The ways from a backup to a tree that a test can compare.

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use e2e::check::{self, Node, SUPER_DIGEST, Tree};
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::zke::Zke;
use node_client::{Acl, Id, Stat, Zxid};
use serde_json::Value;

/// Voters that know the superuser, and keep all their log. On a machine whose disk is nearly full,
/// they would purge within seconds. With a small `snapCount`, that leaves less log than one
/// interval of the shipper, and so a true gap.
pub(super) fn voters(kind: Kind, count: usize) -> Spec {
    Spec::new(kind, count, 0)
        .setting(SUPER_DIGEST)
        .setting("autopurge.purgeInterval=0")
}

/// Starts a new server from a source.
pub(super) fn seeded(source: &Zke, kind: Kind) -> Result<Ensemble> {
    let mut new = Ensemble::prepare(&voters(kind, 1))?;
    let dir = new.server(1).data_dir();
    source.run(&["seed", "--token", "test", "--into", &dir.to_string_lossy()])?;
    new.start_all()?;
    Ok(new)
}

/// The applications' nodes on the first server.
pub(super) fn served(ensemble: &Ensemble) -> Result<Tree> {
    check::tree(ensemble.servers[0].address()).map(of_applications)
}

/// The applications' nodes as `zke export` prints them.
pub(crate) fn exported(source: &Zke) -> Result<Tree> {
    parse(&source.run(&EXPORT)?)
}

/// Reads the output of [`EXPORT`].
pub(super) fn parse(export: &str) -> Result<Tree> {
    let nodes = export
        .lines()
        .map(|line| node(line).with_context(|| format!("cannot read {line}")));
    nodes.collect::<Result<_>>().map(of_applications)
}

pub(crate) fn ensure_same(wanted: &Tree, found: &Tree) -> Result<()> {
    let all = check::differences(wanted, found);
    ensure!(
        all.is_empty(),
        "{} nodes differ; wanted | found: {}",
        all.len(),
        all[0]
    );
    Ok(())
}

pub(crate) fn of_applications(mut tree: Tree) -> Tree {
    tree.retain(|path, _| path != "/" && !path.starts_with("/zookeeper"));
    tree
}

fn node(line: &str) -> Option<(String, Node)> {
    let json: Value = serde_json::from_str(line).ok()?;
    let long = |name: &str| json["stat"][name].as_i64();
    let int = |name| long(name)?.try_into().ok();
    let hex =
        |name: &str| i64::from_str_radix(json["stat"][name].as_str()?.strip_prefix("0x")?, 16).ok();
    let stat = Stat {
        czxid: Zxid(hex("czxid")?),
        mzxid: Zxid(hex("mzxid")?),
        pzxid: Zxid(hex("pzxid")?),
        ctime: long("ctime")?,
        mtime: long("mtime")?,
        version: int("version")?,
        cversion: int("cversion")?,
        aversion: int("aversion")?,
        ephemeral_owner: hex("ephemeralOwner")?,
        data_length: int("dataLength")?,
        num_children: int("numChildren")?,
    };
    let data = match json["base64"].as_str() {
        Some(text) => Some(BASE64_STANDARD.decode(text).ok()?.into()),
        None => json["data"].as_str().map(|text| text.to_owned().into()),
    };
    let acl = json["acl"]
        .as_array()?
        .iter()
        .map(acl)
        .collect::<Option<_>>()?;
    Some((json["path"].as_str()?.to_owned(), Node { data, stat, acl }))
}

fn acl(entry: &Value) -> Option<Acl> {
    let (scheme, rest) = entry.as_str()?.split_once(':')?;
    let (id, letters) = rest.rsplit_once(':')?;
    let bits = letters
        .chars()
        .map(|letter| Some(1 << "rwcda".find(letter)?));
    Some(Acl {
        perms: bits.sum::<Option<i32>>()?,
        id: Id {
            scheme: scheme.into(),
            id: id.into(),
        },
    })
}

/// The command that prints all nodes.
pub(super) const EXPORT: [&str; 2] = ["export", "/"];
