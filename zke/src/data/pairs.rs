//! Two walks merged by path, and how a node differs between them. For `diff` and `compare`.

use std::cmp::Ordering;

use anyhow::{Result, ensure};
use node_core::replica::acl::masked;
use serde_json::json;

use super::record::Record;
use crate::output::{Lines, Output};
use crate::view::{Detail, Entry, View, is_within, missing};
use crate::walk::{self, Walk};

/// The nodes of two trees, in the order of a walk.
pub(super) struct Pairs {
    walks: [Walk; 2],
    ahead: [Option<Entry>; 2],
    /// The last subtree that one side may not read. All of it would look deleted.
    hidden: Option<String>,
}

impl Pairs {
    /// Fails if neither tree has `top`.
    pub(super) async fn start([old, new]: [View; 2], top: &str) -> Result<Self> {
        let mut olds = Walk::start(old, top, Detail::Acl, None).await?;
        let mut news = Walk::start(new, top, Detail::Acl, None).await?;
        let ahead = [olds.next().await?, news.next().await?].map(|it| it.map(|(_, entry)| entry));
        ensure!(ahead.iter().any(Option::is_some), missing(top));
        Ok(Self {
            walks: [olds, news],
            ahead,
            hidden: None,
        })
    }

    /// The next path that at least one side has.
    pub(super) async fn next(&mut self) -> Result<Option<Pair>> {
        loop {
            let order = match &self.ahead {
                [Some(old), Some(new)] => walk::order(&old.path, &new.path),
                [Some(_), None] => Ordering::Less,
                [None, Some(_)] => Ordering::Greater,
                [None, None] => return Ok(None),
            };
            let mut pair = Pair([None, None]);
            for (side, has_it) in [order.is_le(), order.is_ge()].into_iter().enumerate() {
                if has_it {
                    let next = self.walks[side].next().await?.map(|(_, entry)| entry);
                    pair.0[side] = std::mem::replace(&mut self.ahead[side], next);
                }
            }
            let path = &pair.any().path;
            if matches!(pair.sides(), [Some(old), Some(new)] if old.is_hidden || new.is_hidden) {
                self.hidden = Some(path.clone());
            }
            if !self.hidden.as_ref().is_some_and(|top| is_within(path, top)) {
                return Ok(Some(pair));
            }
        }
    }

    /// Fails if ACLs have hidden nodes.
    pub(super) fn finish(self) -> Result<()> {
        let [olds, news] = self.walks;
        olds.refuse_hidden().and(news.refuse_hidden())
    }
}

/// One path in the first tree, and in the second.
pub(super) struct Pair(pub(super) [Option<Entry>; 2]);

impl Pair {
    pub(super) fn sides(&self) -> [Option<&Entry>; 2] {
        self.0.each_ref().map(Option::as_ref)
    }

    /// The node of either side, for a pair that comes from a walk.
    pub(super) fn any(&self) -> &Entry {
        let [old, new] = self.sides();
        old.or(new).expect("a walk has found it")
    }

    /// `None` if the sides agree. `differences` names the parts in which two nodes do not.
    pub(super) fn change(
        &self,
        differences: impl Fn(&Entry, &Entry) -> Vec<&'static str>,
    ) -> Option<Change<'_>> {
        let (kind, line) = match self.sides() {
            [None, None] => return None,
            [None, Some(new)] => ("created", format!("+ {}", new.path)),
            [Some(old), None] => ("deleted", format!("- {}", old.path)),
            [Some(old), Some(new)] => match &differences(old, new)[..] {
                [] => return None,
                parts => ("changed", format!("~ {} ({})", old.path, parts.join(", "))),
            },
        };
        let pair = self;
        Some(Change { pair, kind, line })
    }
}

/// A pair whose sides differ.
pub(super) struct Change<'a> {
    pair: &'a Pair,
    kind: &'static str,
    line: String,
}

impl Change<'_> {
    pub(super) fn show(&self, output: Output, lines: &mut Lines) -> Result<()> {
        if !output.is_json() {
            return lines.line(&self.line);
        }
        let record = |entry| Record(entry, Detail::Acl);
        let [old, new] = self.pair.sides().map(|side| side.map(record));
        let path = &self.pair.any().path;
        lines.json(&json!({"path": path, "change": self.kind, "old": old, "new": new}))
    }
}

/// The parts in which a node differs from a copy of it. Versions and times are none of them.
pub(super) fn differences(old: &Entry, new: &Entry, has_kinds: bool) -> Vec<&'static str> {
    let [a, b] = [old, new].map(|entry| entry.acl.as_deref().unwrap_or_default());
    let has_same_owner = old.stat.ephemeral_owner == new.stat.ephemeral_owner;
    let parts = [
        ("data", old.bytes() != new.bytes()),
        ("ACL", a != b && masked(a) != b && a != masked(b)),
        ("owner", !has_same_owner),
        (
            "kind",
            has_kinds && has_same_owner && old.owner != new.owner,
        ),
    ];
    parts
        .into_iter()
        .filter_map(|(part, differs)| differs.then_some(part))
        .collect()
}
