//! The commands that read one node: `ls`, `get` and `stat`.

use std::io::{self, IsTerminal};

use anyhow::Result;
use serde_json::Value;

use super::record::{self, Kind, Record};
use crate::context::Context;
use crate::output::{self, Lines, Progress};
use crate::time;
use crate::view::{Detail, Entry, View};
use crate::walk::Walk;

#[derive(clap::Args)]
pub(crate) struct Ls {
    /// The parent
    #[arg(default_value = ".")]
    path: String,
    /// Add each child's kind, size, number of children, version and time
    #[arg(short, long)]
    long: bool,
}

impl Ls {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (path, view, mut lines) = (cx.path(&self.path)?, cx.view().await?, Lines::default());
        if !self.long && !cx.output.is_json() {
            let _progress = Progress::start(format!("listing {path}"));
            view.children(&path)
                .await?
                .iter()
                .try_for_each(|name| lines.line(name))?;
            return lines.flush();
        }
        let mut walk = Walk::start(view, &path, Detail::Stat, Some(1)).await?;
        while let Some((position, entry)) = walk.next().await? {
            match (position.depth, cx.output.is_json()) {
                (0, true) => {}
                (0, false) => lines.line(&columns([
                    "KIND", "SIZE", "CHILDREN", "VERSION", "CHANGED", "NAME",
                ]))?,
                (_, true) => lines.json(&Record(&entry, Detail::Stat))?,
                (_, false) => lines.line(&row(&entry))?,
            }
        }
        lines.flush()?;
        walk.finish()
    }
}

#[derive(clap::Args)]
pub(crate) struct Get {
    /// The node
    path: String,
    /// Fail rather than show old data: refuse files, backups, the past and read-only servers. A
    /// replaced leader of Apache's may still give old data
    #[arg(long)]
    linearizable: bool,
}

impl Get {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let path = cx.path(&self.path)?;
        // Both sync first, but only a view goes on without a quorum.
        let view = match self.linearizable {
            true => View::Live(cx.client().await?),
            false => cx.view().await?,
        };
        let entry = view.entry(&path, Detail::Data).await?;
        if cx.output.is_json() {
            return output::json(&Record(&entry, Detail::Data));
        }
        let is_terminal = io::stdout().is_terminal();
        let mut shown = if is_terminal {
            output::safe_lines(entry.bytes()).into_bytes()
        } else {
            entry.bytes().to_vec()
        };
        if shown != entry.bytes() {
            output::note("some bytes are escaped; a pipe or file gets them as they are");
        }
        // A prompt or the next result follows.
        if (is_terminal || cx.current.is_some()) && !shown.ends_with(b"\n") {
            shown.push(b'\n');
        }
        output::raw(&shown)
    }
}

#[derive(clap::Args)]
pub(crate) struct Stat {
    /// The node
    #[arg(default_value = ".")]
    path: String,
}

impl Stat {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let path = cx.path(&self.path)?;
        let entry = cx.view().await?.entry(&path, Detail::Stat).await?;
        if cx.output.is_json() {
            return output::json(&Record(&entry, Detail::Stat));
        }
        let mut rows = vec![vec!["kind".into(), Kind::of(&entry).to_string()]];
        for (name, value) in record::Stat(entry.stat).fields() {
            let text = match (value.as_i64(), value) {
                (Some(ms), _) if name.ends_with("time") => time::local(ms),
                (_, Value::String(text)) => text,
                (_, number) => number.to_string(),
            };
            rows.push(vec![name.into(), text]);
        }
        output::table(&[], rows)
    }
}

fn row(entry: &Entry) -> String {
    if entry.is_hidden {
        return columns(["hidden", "-", "-", "-", "-", entry.name()]);
    }
    let (kind, stat) = (Kind::of(entry).to_string(), entry.stat);
    let [children, version] = [stat.num_children, stat.version].map(|it| it.to_string());
    columns([
        &kind,
        &output::size(entry.size()),
        &children,
        &version,
        &time::local(stat.mtime),
        entry.name(),
    ])
}

/// The widths are fixed, so that a million rows need no memory.
fn columns([kind, size, children, version, changed, name]: [&str; 6]) -> String {
    format!("{kind:10}  {size:>10}  {children:>8}  {version:>8}  {changed:19}  {name}")
}
