//! Reads the nodes of a file: JSON lines, indented objects or an array.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use node_client::{CreateMode, CreateOptions};
use node_core::proto::data::AclList;
use node_core::replica::path;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::sequence;
use crate::data::record::Kind;
use crate::{acl, text};

/// A node as the file wants it. An existing node keeps the parts that are `None`.
pub(super) struct Node {
    pub(super) path: String,
    /// ZooKeeper's data may be null.
    pub(super) data: Option<Option<Bytes>>,
    pub(super) acl: Option<AclList>,
    /// `None` for an ephemeral node.
    pub(super) options: Option<CreateOptions>,
    /// The least number for its next sequential child.
    pub(super) sequence: i32,
    /// `None` for a parent that the file leaves out.
    pub(super) original: Option<Original>,
}

/// The node that the file describes.
pub(super) struct Original {
    pub(super) kind: Kind,
    /// The zxid that has created it, as text; empty if the file has none.
    pub(super) czxid: String,
}

#[derive(Deserialize)]
#[serde(
    rename_all = "camelCase",
    deny_unknown_fields,
    expecting = "an object with a path, as `export` writes it"
)]
struct Object {
    path: String,
    #[serde(default, deserialize_with = "given")]
    data: Option<Option<String>>,
    base64: Option<String>,
    acl: Option<Vec<String>>,
    kind: Option<Kind>,
    ttl_ms: Option<u64>,
    stat: Option<Counts>,
}

/// The parts of a stat that tell the node's origin and its next sequence number.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Counts {
    czxid: Value,
    cversion: i32,
    num_children: i32,
}

pub(super) fn parse(bytes: &[u8], with_acls: bool) -> Result<Vec<Node>> {
    let text = text::decode(bytes)?;
    // An export has no comments, and a copy of it would double the memory.
    let lines = text.split_inclusive('\n');
    let text = match lines.clone().all(|line| without_comment(line) == line) {
        true => text,
        false => lines.map(without_comment).collect::<String>().into(),
    };
    let objects: serde_json::Result<Vec<Object>> = if text.trim_start().starts_with('[') {
        serde_json::from_str(&text)
    } else {
        serde_json::Deserializer::from_str(&text)
            .into_iter()
            .collect()
    };
    let objects = objects.context("it is not JSON as `export` writes it")?;
    ensure!(!objects.is_empty(), "it has no nodes");
    let convert = |mut object: Object| {
        object.acl.take_if(|_| !with_acls);
        let path = object.path.clone();
        node(object).with_context(|| format!("node {path:?}"))
    };
    objects.into_iter().map(convert).collect()
}

/// Empties a comment or a fence of Markdown, so that errors keep their line. No line of JSON begins
/// like these.
fn without_comment(line: &str) -> &str {
    // Joined files have a mark in the middle, and DOS ends a file with Ctrl-Z.
    let line = line.trim_matches(['\u{feff}', '\x1a']);
    let is_comment = ["#", "//", "```"]
        .iter()
        .any(|it| line.trim_start().starts_with(it));
    if is_comment { "\n" } else { line }
}

fn node(object: Object) -> Result<Node> {
    ensure!(
        path::validate(&object.path).is_ok(),
        "a path begins with /, does not end with one, and has no control characters"
    );
    let data = match (object.data, object.base64) {
        (Some(Some(_)), Some(_)) => bail!("give either data or base64"),
        (_, Some(text)) => {
            let joined: String = text.split_whitespace().collect();
            Some(Some(
                BASE64_STANDARD
                    .decode(joined)
                    .context("its base64 is invalid")?
                    .into(),
            ))
        }
        (text, None) => text.map(|text| text.map(Bytes::from)),
    };
    // `export` writes one entry in each text, and a stat. People write lists.
    let entries = |text: &String| match object.stat {
        Some(_) => Ok(vec![acl::entry(text)?]),
        None => acl::parse(text),
    };
    let lists = object
        .acl
        .map(|all| all.iter().map(entries).collect::<Result<Vec<_>>>());
    let acl = lists
        .transpose()?
        .map(|lists| AclList::from(lists.concat()));
    ensure!(
        acl.as_ref().is_none_or(|acl| !acl.is_empty()),
        "its ACL is empty"
    );
    let (kind, stat) = (
        object.kind.unwrap_or_default(),
        object.stat.unwrap_or_default(),
    );
    let options = match (kind, object.ttl_ms) {
        (Kind::Ttl, Some(ms)) => {
            Some(CreateOptions::from(CreateMode::PersistentTtl).ttl(Duration::from_millis(ms)))
        }
        (Kind::Ttl, None) | (_, Some(_)) => {
            bail!("the kind ttl and the field ttlMs belong together")
        }
        (Kind::Persistent, None) => Some(CreateMode::Persistent.into()),
        (Kind::Container, None) => Some(CreateMode::Container.into()),
        (Kind::Ephemeral, None) => None,
    };
    Ok(Node {
        path: object.path,
        data,
        acl,
        options,
        sequence: sequence::next(stat.cversion, stat.num_children),
        original: Some(Original {
            kind,
            czxid: stat.czxid.as_str().unwrap_or_default().into(),
        }),
    })
}

/// Tells `null` from a missing field.
fn given<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Option<String>>, D::Error> {
    Option::deserialize(input).map(Some)
}
