//! The commands that walk through a subtree: `tree`, `find`, `du` and `export`.

use anyhow::{Context as _, Result, ensure};
use globset::{Glob, GlobMatcher};
use node_backup::Point;
use serde::Serialize;

use super::record::{Kind, Record};
use crate::context::Context;
use crate::output::{self, Exit, Lines};
use crate::view::{Detail, Entry};
use crate::walk::Walk;
use crate::{acl, time};

#[derive(clap::Args)]
pub(crate) struct Tree {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// Go down at most this many levels
    #[arg(short, long)]
    depth: Option<usize>,
}

impl Tree {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let mut walk = start(cx, &self.path, Detail::Stat, self.depth).await?;
        let (mut lines, mut margin) = (Lines::default(), Vec::new());
        while let Some((position, entry)) = walk.next().await? {
            if cx.output.is_json() {
                lines.json(&Record(&entry, Detail::Stat))?;
                continue;
            }
            let (branch, below, name) = match (position.depth, position.is_last) {
                (0, _) => ("", "", entry.path.as_str()),
                (_, true) => ("└── ", "    ", entry.name()),
                (_, false) => ("├── ", "│   ", entry.name()),
            };
            let remark = match (Kind::of(&entry), entry.stat.num_children) {
                _ if entry.is_hidden => " (hidden)".into(),
                (_, children @ 1..) if Some(position.depth) == self.depth => {
                    format!(" (+{children})")
                }
                (Kind::Persistent, _) => String::new(),
                (kind, _) => format!(" ({kind})"),
            };
            margin.truncate(position.depth);
            lines.line(&format!("{}{branch}{name}{remark}", margin.concat()))?;
            margin.push(below);
        }
        lines.flush()?;
        walk.finish()
    }
}

#[derive(clap::Args)]
pub(crate) struct Find {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// The name matches this pattern, like '*.json'
    #[arg(long, value_name = "GLOB", value_parser = |text: &str| Glob::new(text).map(|glob| glob.compile_matcher()))]
    name: Option<GlobMatcher>,
    /// The data contains this text
    #[arg(long, value_name = "TEXT")]
    pub(super) contains: Option<String>,
    /// The data is larger than this, like 500, 100k or 1M
    #[arg(long, value_name = "SIZE", value_parser = size)]
    larger: Option<u64>,
    /// The data was last written after this zxid or time
    #[arg(long, value_name = "POINT", value_parser = time::point)]
    newer: Option<Point>,
    /// The data was not written after this zxid or time
    #[arg(long, value_name = "POINT", value_parser = time::point)]
    older: Option<Point>,
    /// The node is ephemeral
    #[arg(long)]
    ephemeral: bool,
    /// Go down at most this many levels
    #[arg(short, long)]
    depth: Option<usize>,
}

impl Find {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let detail = if self.contains.is_some() {
            Detail::Data
        } else {
            Detail::Stat
        };
        let (mut walk, mut lines) = (
            start(cx, &self.path, detail, self.depth).await?,
            Lines::default(),
        );
        while let Some((_, entry)) = walk.next().await? {
            match (self.matches(&entry), cx.output.is_json()) {
                (false, _) => {}
                (true, true) => lines.json(&Record(&entry, Detail::Stat))?,
                (true, false) => lines.line(&entry.path)?,
            }
        }
        lines.flush()?;
        walk.finish()
    }

    fn matches(&self, entry: &Entry) -> bool {
        let is_after = |point| time::is_after(point, entry.stat.mzxid, entry.stat.mtime);
        self.name
            .as_ref()
            .is_none_or(|glob| glob.is_match(entry.name()))
            && self.larger.is_none_or(|size| entry.size() > size)
            && self.newer.is_none_or(is_after)
            && self
                .older
                .is_none_or(|point| !entry.is_hidden && !is_after(point))
            && (!self.ephemeral || Kind::of(entry) == Kind::Ephemeral)
            && self
                .contains
                .as_ref()
                .is_none_or(|text| String::from_utf8_lossy(entry.bytes()).contains(text))
    }
}

#[derive(clap::Args)]
pub(crate) struct Du {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
    /// Show subtrees down to this level; 0 for the sum alone
    #[arg(short, long, default_value_t = 1)]
    depth: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Usage {
    bytes: u64,
    nodes: u64,
    path: Box<str>,
}

impl Du {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let mut walk = start(cx, &self.path, Detail::Stat, None).await?;
        let (mut rows, mut above) = (Vec::new(), Vec::new());
        while let Some((position, entry)) = walk.next().await? {
            above.truncate(position.depth);
            if position.depth <= self.depth {
                above.push(rows.len());
                rows.push(Usage {
                    bytes: 0,
                    nodes: 0,
                    path: entry.path.as_str().into(),
                });
            }
            for index in &above {
                rows[*index].bytes += entry.size();
                rows[*index].nodes += 1;
            }
        }
        let mut lines = Lines::default();
        if let Some((sum, parts)) = rows.split_first_mut() {
            parts.sort_unstable();
            let mut all = parts.iter().chain([&*sum]);
            if cx.output.is_json() {
                all.try_for_each(|row| lines.json(row))?;
            } else {
                lines.line("      DATA     NODES  PATH")?;
                all.try_for_each(|row| {
                    lines.line(&format!(
                        "{:>10}  {:>8}  {}",
                        output::size(row.bytes),
                        row.nodes,
                        row.path
                    ))
                })?;
            }
        }
        lines.flush()?;
        walk.finish()
    }
}

#[derive(clap::Args)]
pub(crate) struct Export {
    /// The top of the subtree
    #[arg(default_value = ".")]
    path: String,
}

impl Export {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (top, view) = (cx.path(&self.path)?, cx.view().await?);
        super::grants::warn_of_lost(&view, &top, None).await?;
        let detail = super::import::kinds::most_detail(cx, &view).await?;
        let mut walk = Walk::start(view, &top, detail, None).await?;
        let (mut lines, mut masked) = (Lines::default(), 0);
        while let Some((_, entry)) = walk.next().await? {
            if let Some(list) = entry.acl.as_ref().filter(|_| !entry.is_hidden) {
                masked += usize::from(list.iter().any(acl::is_masked));
                lines.json(&Record(&entry, Detail::Acl))?;
            }
        }
        lines.flush()?;
        walk.finish()?;
        ensure!(
            masked == 0,
            Exit::Denied.because(format!(
                "the server has masked digests in {}. Log in with the right `a`, or import with --no-acl",
                output::count(masked, "ACL")
            ))
        );
        Ok(())
    }
}

async fn start(cx: &mut Context, top: &str, detail: Detail, depth: Option<usize>) -> Result<Walk> {
    let top = cx.path(top)?;
    Walk::start(cx.view().await?, &top, detail, depth).await
}

pub(super) fn size(text: &str) -> Result<u64> {
    let text = text.to_ascii_lowercase();
    let (digits, unit) = text.split_at(
        text.find(|c: char| !c.is_ascii_digit())
            .unwrap_or(text.len()),
    );
    let power = ["", "k", "m", "g"]
        .iter()
        .position(|it| *it == unit.trim().trim_end_matches(['i', 'b']));
    let bytes = digits
        .parse::<u64>()
        .ok()
        .zip(power)
        .and_then(|(number, power)| number.checked_mul(1 << (10 * power)));
    bytes.context("a size is a whole number like 500, 100k or 1M")
}
