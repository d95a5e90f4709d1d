//! `diff`: compares two trees that hold still. It compares data, ACLs, kinds and owners, but no
//! versions or times, which differ in every copy.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use node_backup::Point;
use node_core::replica::tree::Owner;

use super::pairs::{Pair, Pairs, differences};
use crate::context::Context;
use crate::output::{self, Exit, Lines};
use crate::view::{Entry, View};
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
        let mut pairs = Pairs::start([old, new], &self.path).await?;
        let (mut lines, mut differs) = (Lines::default(), false);
        while let Some(pair) = pairs.next().await? {
            differs |= self.show(cx, &mut lines, &pair, has_kinds)?;
        }
        lines.flush()?;
        pairs.finish()?;
        Ok(differs)
    }

    /// Returns true if the sides differ.
    fn show(&self, cx: &Context, lines: &mut Lines, pair: &Pair, has_kinds: bool) -> Result<bool> {
        let sides = pair.sides();
        if matches!(sides, [Some(old), new] if self.is_seeded && is_seeds_work(old, new)) {
            return Ok(false);
        }
        let Some(change) = pair.change(|old, new| differences(old, new, has_kinds)) else {
            return Ok(false);
        };
        change.show(cx.output, lines)?;
        if cx.output.is_json() {
            return Ok(true);
        }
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
        Some(_) => old.is_kept_by_servers(),
    }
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
