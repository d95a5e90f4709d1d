//! The digest that the tree will have after some transactions. It follows the rules of `apply`, and
//! changes nothing.

use std::collections::BTreeMap;

use crc32fast::Hasher;

use super::apply::created_stat;
use super::{DataTree, Owner, digest};
use crate::proto::data::StatPersisted;
use crate::proto::txn::{Txn, TxnEntry, TxnHeader};
use crate::replica::path;

impl DataTree {
    /// The digest after these transactions, which a leader has checked against this tree. `None` if
    /// digests are off, or if a session ends without a list of its nodes.
    #[must_use]
    pub fn digest_after<'a>(
        &'a self,
        entries: impl IntoIterator<Item = &'a TxnEntry>,
    ) -> Option<i64> {
        let mut forecast = Forecast {
            tree: self,
            others: self.digest()?,
            changed: BTreeMap::new(),
        };
        for entry in entries {
            forecast.add(&entry.header, &entry.txn)?;
        }
        let changed = forecast.changed.iter();
        let parts = changed.filter_map(|(path, node)| Some(node.as_ref()?.digest(path)));
        Some(parts.fold(forecast.others, i64::wrapping_add))
    }
}

struct Forecast<'a> {
    tree: &'a DataTree,
    /// The nodes that the transactions touch; `None` for one that does not exist.
    changed: BTreeMap<&'a str, Option<Hashed>>,
    /// The digest of all other nodes.
    others: i64,
}

impl<'a> Forecast<'a> {
    fn add(&mut self, header: &TxnHeader, txn: &'a Txn) -> Option<()> {
        match txn {
            Txn::Create(create) => {
                let parent = self.stat(path::parent(&create.path))?;
                (parent.cversion, parent.pzxid) = (create.parent_cversion, header.zxid);
                let owner = Owner::of_new(header.session, create.op, create.ephemeral);
                *self.node(&create.path) = Some(Hashed {
                    content: hash_content(&create.path, create.data.as_deref()),
                    stat: created_stat(header, owner),
                });
            }
            Txn::SetData {
                path,
                data,
                version,
            } => {
                let Hashed { content, stat } = self.node(path).as_mut()?;
                *content = hash_content(path, data.as_deref());
                (stat.version, stat.mzxid, stat.mtime) = (*version, header.zxid, header.time);
            }
            Txn::SetAcl { path, version, .. } => self.stat(path)?.aversion = *version,
            Txn::Delete { path } | Txn::DeleteContainer { path } => self.delete(header, path)?,
            Txn::CloseSession { paths } => {
                for path in paths.as_ref()? {
                    self.delete(header, path)?;
                }
            }
            Txn::Multi(txns) if txns.iter().any(|txn| matches!(txn, Txn::Error { .. })) => {}
            Txn::Multi(txns) => txns.iter().try_for_each(|txn| self.add(header, txn))?,
            // The configuration's node does not count.
            Txn::Reconfig { .. }
            | Txn::CreateSession { .. }
            | Txn::Check { .. }
            | Txn::Error { .. } => {}
        }
        Some(())
    }

    fn delete(&mut self, header: &TxnHeader, path: &'a str) -> Option<()> {
        self.stat(path::parent(path))?.pzxid = header.zxid;
        self.node(path).take().map(drop)
    }

    fn stat(&mut self, path: &'a str) -> Option<&mut StatPersisted> {
        self.node(path).as_mut().map(|node| &mut node.stat)
    }

    /// The node to change. The first call for a path takes it out of the `others`.
    fn node(&mut self, path: &'a str) -> &mut Option<Hashed> {
        self.changed.entry(path).or_insert_with(|| {
            let node = self.tree.get(path)?;
            let cached = self.tree.content_hashes.get(&node.id).cloned();
            let hashed = Hashed {
                content: cached.unwrap_or_else(|| hash_content(path, node.data())),
                stat: node.persisted(),
            };
            self.others = self.others.wrapping_sub(hashed.digest(path));
            Some(hashed)
        })
    }
}

/// The facts about a node that the digest needs.
struct Hashed {
    content: Hasher,
    stat: StatPersisted,
}

impl Hashed {
    fn digest(&self, path: &str) -> i64 {
        match digest::is_excluded(path) {
            true => 0,
            false => digest::with_stat(self.content.clone(), &self.stat),
        }
    }
}

fn hash_content(path: &str, data: Option<&[u8]>) -> Hasher {
    match path {
        "/" => digest::hash_content("", data),
        _ if digest::is_excluded(path) => Hasher::new(),
        _ => digest::hash_content(path, data),
    }
}
