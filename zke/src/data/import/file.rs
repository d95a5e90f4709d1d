//! Reads the nodes of a file: JSON lines, indented objects or an array.

use std::io::BufRead;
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

pub(super) fn parse(input: impl BufRead, with_acls: bool) -> Result<Vec<Node>> {
    let mut parser = Parser {
        with_acls,
        ..Parser::default()
    };
    text::each_line(input, |line| parser.add(without_comment(line)))?;
    parser.take_objects(true)?;
    ensure!(!parser.nodes.is_empty(), "it has no nodes");
    Ok(parser.nodes)
}

/// Turns text into nodes as it comes, so that the file is never in memory beside them.
#[derive(Default)]
struct Parser {
    with_acls: bool,
    /// Of the text that was taken, only the line breaks stay, so that errors keep their line.
    text: String,
    /// The length of `text` after the last attempt.
    left: usize,
    nodes: Vec<Node>,
}

impl Parser {
    fn add(&mut self, line: &str) -> Result<()> {
        self.text.push_str(line);
        // An attempt reads what was left once more. With doubling, that takes linear time in all.
        if self.text.len() > 2 * self.left + LEAST_TEXT {
            self.take_objects(false)?;
            self.left = self.text.len();
        }
        Ok(())
    }

    /// Takes the objects that are complete.
    fn take_objects(&mut self, is_end: bool) -> Result<()> {
        let (mut objects, mut taken) = (Vec::<Object>::new(), self.text.len());
        let read = if self.nodes.is_empty() && self.text.trim_start().starts_with('[') {
            if !is_end {
                return Ok(());
            }
            serde_json::from_str(&self.text).map(|all| objects = all)
        } else {
            let mut stream = serde_json::Deserializer::from_str(&self.text).into_iter();
            let read = stream.try_for_each(|it| it.map(|object| objects.push(object)));
            taken = stream.byte_offset();
            read
        };
        if is_end || !read.as_ref().is_err_and(serde_json::Error::is_eof) {
            read.context("it is not JSON as `export` writes it")?;
        }
        let breaks = "\n".repeat(self.text[..taken].matches('\n').count());
        self.text.replace_range(..taken, &breaks);
        for mut object in objects {
            object.acl.take_if(|_| !self.with_acls);
            let path = object.path.clone();
            self.nodes
                .push(node(object).with_context(|| format!("node {path:?}"))?);
        }
        Ok(())
    }
}

const LEAST_TEXT: usize = 1 << 20;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_file_keeps_its_nodes_and_the_lines_of_its_errors() {
        let data = "é".repeat(500);
        let object = |n| format!("{{\n\"path\": \"/{n}\",\n\"data\": \"{data}\"\n}}\n");
        let objects = Vec::from_iter((0..4000).map(object));
        let read = |text: &[u8]| parse(std::io::BufReader::with_capacity(1001, text), true);
        for text in [objects.concat(), format!("[{}]", objects.join(","))] {
            let nodes = read(text.as_bytes()).unwrap();
            assert!(
                nodes
                    .iter()
                    .map(|it| it.path.clone())
                    .eq((0..4000).map(|n| format!("/{n}")))
            );
            assert!(
                nodes
                    .iter()
                    .all(|it| it.data == Some(Some(data.clone().into())))
            );
        }
        for end in [&b"{oops"[..], b"{\"path\":", b"\xff", b"\0"] {
            let error = read(&[objects.concat().as_bytes(), end].concat())
                .err()
                .unwrap();
            assert!(format!("{error:#}").contains("line 16001"), "{error:#}");
        }
    }
}
