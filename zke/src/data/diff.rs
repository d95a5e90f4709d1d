//! `diff`: merges two walks. It compares data, ACLs, kinds and owners, but no versions or times,
//! which differ in every copy.

use std::cmp::Ordering;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use node_backup::Point;
use node_core::replica::acl::masked;
use node_core::replica::path::{CONFIG, QUOTA};
use node_core::replica::tree::Owner;
use serde_json::json;

use super::record::Record;
use crate::context::Context;
use crate::output::{self, Exit, Lines};
use crate::view::{Detail, Entry, View, is_within, missing};
use crate::walk::{self, Walk};
use crate::{acl, time};

#[derive(Default, clap::Args)]
pub(crate) struct Diff {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// The zxid or time of the second tree [default: the latest]
    #[arg(long, value_name = "POINT", value_parser = time::point)]
    until: Option<Point>,
    /// The source of the second tree [default: the same]
    #[arg(long, value_name = "SOURCE")]
    with: Option<String>,
    /// Its dataLogDir
    #[arg(long, value_name = "DIR", requires = "with")]
    with_log_dir: Option<PathBuf>,
    /// Show the lines of data and ACLs, from the first difference to the last
    #[arg(short, long)]
    patch: bool,
    /// True if the second tree was seeded from the first.
    #[arg(skip)]
    is_seeded: bool,
}

impl Diff {
    pub(super) async fn run(mut self, cx: &mut Context) -> Result<()> {
        ensure!(
            cx.point != self.until || self.with.is_some(),
            Exit::Usage.because("both sides are the same: give --at, --before or --with")
        );
        self.path = cx.path(&self.path)?;
        ensure!(!self.differs(cx).await?, Exit::Different.because(""));
        Ok(())
    }

    /// Prints the differences between a tree and its restored copy. Returns true if there are any.
    pub(crate) async fn of_restore(cx: &Context, source: View, copy: View) -> Result<bool> {
        let whole = Self {
            path: "/".into(),
            is_seeded: true,
            ..Self::default()
        };
        whole.compare(cx, source, copy).await
    }

    async fn differs(mut self, cx: &mut Context) -> Result<bool> {
        let old = cx.view().await?;
        let Some(with) = self.with.take() else {
            // Only a snapshot tells the kinds of nodes.
            let new = cx.view_at(self.until.or(Some(Point::Latest))).await?;
            return self.compare(cx, old, new).await;
        };
        let mut other = cx.other(with, self.with_log_dir.take());
        let compared = self
            .compare(cx, old, other.view_at(self.until).await?)
            .await;
        other.close().await;
        compared
    }

    async fn compare(&self, cx: &Context, old: View, new: View) -> Result<bool> {
        let has_kinds = matches!((&old, &new), (View::Stored(..), View::Stored(..)));
        let mut olds = Walk::start(old, &self.path, Detail::Acl, None).await?;
        let mut news = Walk::start(new, &self.path, Detail::Acl, None).await?;
        let (mut next_old, mut next_new) = (olds.next().await?, news.next().await?);
        ensure!(
            next_old.is_some() || next_new.is_some(),
            missing(&self.path)
        );
        let (mut lines, mut hidden, mut differs) = (Lines::default(), None::<String>, false);
        loop {
            let order = match (&next_old, &next_new) {
                (Some((_, old)), Some((_, new))) => walk::order(&old.path, &new.path),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => break,
            };
            let old = next_old
                .as_ref()
                .filter(|_| order.is_le())
                .map(|(_, entry)| entry);
            let new = next_new
                .as_ref()
                .filter(|_| order.is_ge())
                .map(|(_, entry)| entry);
            let path = &old.or(new).expect("one side comes first").path;
            if old
                .zip(new)
                .is_some_and(|(old, new)| old.is_hidden || new.is_hidden)
            {
                hidden = Some(path.clone());
            }
            if !hidden.as_ref().is_some_and(|top| is_within(path, top)) {
                differs |= self.show(cx, &mut lines, path, [old, new], has_kinds)?;
            }
            if order.is_le() {
                next_old = olds.next().await?;
            }
            if order.is_ge() {
                next_new = news.next().await?;
            }
        }
        lines.flush()?;
        olds.refuse_hidden().and(news.refuse_hidden())?;
        Ok(differs)
    }

    /// Returns true if the sides differ.
    fn show(
        &self,
        cx: &Context,
        lines: &mut Lines,
        path: &str,
        sides: [Option<&Entry>; 2],
        has_kinds: bool,
    ) -> Result<bool> {
        let (change, line) = match sides {
            [Some(old), new] if self.is_seeded && is_seeds_work(old, new) => return Ok(false),
            [None, _] => ("created", format!("+ {path}")),
            [_, None] => ("deleted", format!("- {path}")),
            [Some(old), Some(new)] => match &differences(old, new, has_kinds)[..] {
                [] => return Ok(false),
                parts => ("changed", format!("~ {path} ({})", parts.join(", "))),
            },
        };
        if cx.output.is_json() {
            let [old, new] = sides.map(|side| side.map(|entry| Record(entry, Detail::Acl)));
            lines.json(&json!({"path": path, "change": change, "old": old, "new": new}))?;
            return Ok(true);
        }
        lines.line(&line)?;
        if self.patch {
            patch(
                lines,
                sides.map(|side| output::safe_lines(side.map(Entry::bytes).unwrap_or_default())),
            )?;
            if let [Some(old), Some(new)] = sides.map(|side| side?.acl.as_deref()) {
                patch(lines, [old, new].map(|list| acl::show_all(list).join("\n")))?;
            }
        }
        Ok(true)
    }
}

/// True if a seed changes this node: it ends all sessions, which frees their share of quotas, and
/// replaces the membership.
fn is_seeds_work(old: &Entry, new: Option<&Entry>) -> bool {
    match new {
        None => matches!(old.owner, Owner::Session(_)),
        Some(_) => {
            old.path == CONFIG || is_within(&old.path, QUOTA) && old.name() == "zookeeper_stats"
        }
    }
}

fn differences(old: &Entry, new: &Entry, has_kinds: bool) -> Vec<&'static str> {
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

fn patch(lines: &mut Lines, texts: [String; 2]) -> Result<()> {
    let [old, new] = texts
        .each_ref()
        .map(|text| Vec::from_iter(text.split_inclusive('\n')));
    let start = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let end = old[start..]
        .iter()
        .rev()
        .zip(new[start..].iter().rev())
        .take_while(|(a, b)| a == b)
        .count();
    for (sign, side) in [('-', old), ('+', new)] {
        for line in &side[start..side.len() - end] {
            lines.line(&format!("    {sign} {}", line.trim_end_matches('\n')))?;
        }
    }
    Ok(())
}
