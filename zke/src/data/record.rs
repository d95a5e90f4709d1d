//! A node as JSON: the result of `export` and of `-o json`. Zxids and sessions are hex strings,
//! because many readers round large numbers.

use std::fmt::{self, Display};

use base64::prelude::{BASE64_STANDARD, Engine};
use node_client::SessionId;
use node_core::replica::tree::Owner;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use crate::acl;
use crate::view::{Detail, Entry};

/// A node with the parts that were read.
pub(super) struct Record<'a>(pub(super) &'a Entry, pub(super) Detail);

impl Serialize for Record<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let (Self(entry, detail), mut map) = (self, out.serialize_map(None)?);
        map.serialize_entry("path", &entry.path)?;
        if entry.is_hidden {
            map.serialize_entry("hidden", &true)?;
            return map.end();
        }
        if *detail >= Detail::Data {
            match entry.data.as_deref().map(str::from_utf8).transpose() {
                Ok(text) => map.serialize_entry("data", &text)?,
                Err(_) => map.serialize_entry("base64", &BASE64_STANDARD.encode(entry.bytes()))?,
            }
        }
        if let Some(acl) = &entry.acl {
            map.serialize_entry("acl", &acl::show_all(acl))?;
        }
        map.serialize_entry("kind", &Kind::of(entry))?;
        if let Owner::Ttl(ms) = entry.owner {
            map.serialize_entry("ttlMs", &ms)?;
        }
        map.serialize_entry("stat", &Stat(entry.stat))?;
        map.end()
    }
}

/// A stat with ZooKeeper's names.
pub(super) struct Stat(pub(super) node_client::Stat);

impl Stat {
    pub(super) fn fields(&self) -> [(&'static str, Value); 11] {
        let Self(stat) = self;
        [
            ("czxid", stat.czxid.to_string().into()),
            ("mzxid", stat.mzxid.to_string().into()),
            ("pzxid", stat.pzxid.to_string().into()),
            ("ctime", stat.ctime.into()),
            ("mtime", stat.mtime.into()),
            ("version", stat.version.into()),
            ("cversion", stat.cversion.into()),
            ("aversion", stat.aversion.into()),
            (
                "ephemeralOwner",
                SessionId(stat.ephemeral_owner).to_string().into(),
            ),
            ("dataLength", stat.data_length.into()),
            ("numChildren", stat.num_children.into()),
        ]
    }
}

impl Serialize for Stat {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.fields())
    }
}

/// The kind of a node.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    #[default]
    Persistent,
    Ephemeral,
    Container,
    Ttl,
}

impl Kind {
    pub(super) fn of(entry: &Entry) -> Self {
        match entry.owner {
            Owner::Nobody => Self::Persistent,
            Owner::Session(_) => Self::Ephemeral,
            Owner::Container => Self::Container,
            Owner::Ttl(_) => Self::Ttl,
        }
    }
}

impl Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
