//! Visits a subtree in sorted order, each node before its children. It reads ahead across levels,
//! so a distant server is quick, too.

use std::cmp::Ordering;
use std::collections::VecDeque;

use anyhow::{Result, ensure};
use node_core::replica::path;

use crate::exit::LOG_IN;
use crate::output::{self, Exit, Progress};
use crate::view::{Detail, Entry, View, missing};

/// One pass through a subtree.
pub(crate) struct Walk {
    view: View,
    top: String,
    detail: Detail,
    max_depth: usize,
    /// All that is known and not yet visited, in order.
    ahead: VecDeque<Slot>,
    /// The number of nodes to read next, by the sizes of the last ones.
    batch: usize,
    visited: usize,
    hidden: usize,
    progress: Progress,
}

/// The place of a node in the subtree.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    /// 0 for the top.
    pub(crate) depth: usize,
    /// True if no sibling follows.
    pub(crate) is_last: bool,
}

enum Slot {
    Read(Position, Entry),
    /// A node of the batch that is being read.
    Asked(Position),
    /// Siblings with their depth and their parent. There is at least one.
    Named(usize, String, std::vec::IntoIter<String>),
}

impl Walk {
    pub(crate) async fn start(
        view: View,
        top: &str,
        detail: Detail,
        max_depth: Option<usize>,
    ) -> Result<Self> {
        let (max_depth, progress) = (
            max_depth.unwrap_or(usize::MAX),
            Progress::start(format!("reading {top}")),
        );
        let entry = view
            .read(vec![(top.into(), max_depth > 0)], detail)
            .await?
            .pop()
            .flatten();
        let mut walk = Self {
            view,
            top: top.into(),
            detail,
            max_depth,
            ahead: VecDeque::new(),
            batch: FIRST_BATCH,
            visited: 0,
            hidden: 0,
            progress,
        };
        walk.prepend(
            Position {
                depth: 0,
                is_last: true,
            },
            entry,
        );
        Ok(walk)
    }

    /// The next node, without the names of its children. It may be hidden.
    pub(crate) async fn next(&mut self) -> Result<Option<(Position, Entry)>> {
        while let Some(Slot::Named(..)) = self.ahead.front() {
            self.read_ahead().await?;
        }
        let Some(Slot::Read(position, entry)) = self.ahead.pop_front() else {
            return Ok(None);
        };
        self.visited += 1;
        self.hidden += usize::from(entry.is_hidden);
        if entry.is_hidden && self.hidden <= NAMED_HIDDEN {
            output::warn(format!("no permission to read {}", entry.path));
        }
        Ok(Some((position, entry)))
    }

    /// Fails if the top does not exist, or if nodes were hidden.
    pub(crate) fn finish(self) -> Result<()> {
        ensure!(self.visited > 0, missing(&self.top));
        self.refuse_hidden()
    }

    pub(crate) fn refuse_hidden(self) -> Result<()> {
        let nodes = output::count(self.hidden, "node");
        ensure!(
            self.hidden == 0,
            Exit::Denied.because(format!("ACLs hide {nodes} and all below{LOG_IN}"))
        );
        Ok(())
    }

    /// Reads the first nodes of which only the names are known.
    async fn read_ahead(&mut self) -> Result<()> {
        self.progress
            .set(format!("reading {}: {} nodes", self.top, self.visited));
        let (mut passed, mut wanted) = (Vec::new(), Vec::new());
        while wanted.len() < self.batch
            && passed.len() < 4 * self.batch
            && let Some(slot) = self.ahead.pop_front()
        {
            let Slot::Named(depth, parent, mut names) = slot else {
                passed.push(slot);
                continue;
            };
            let name = names.next().expect("there is at least one");
            let is_last = names.as_slice().is_empty();
            wanted.push((path::join(&parent, &name), depth < self.max_depth));
            passed.push(Slot::Asked(Position { depth, is_last }));
            if !is_last {
                self.ahead.push_front(Slot::Named(depth, parent, names));
            }
        }
        let mut entries = self.view.read(wanted, self.detail).await?;
        let bytes: usize = entries.iter().flatten().map(|it| it.bytes().len()).sum();
        let fitting = READ_BYTES * entries.len() / bytes.max(1);
        self.batch = fitting.clamp(FIRST_BATCH, MOST_READS).min(8 * self.batch);
        for slot in passed.into_iter().rev() {
            match slot {
                Slot::Asked(position) => self.prepend(position, entries.pop().flatten()),
                Slot::Read(..) | Slot::Named(..) => self.ahead.push_front(slot),
            }
        }
        Ok(())
    }

    fn prepend(&mut self, position: Position, entry: Option<Entry>) {
        let Some(mut entry) = entry else { return };
        if !entry.children.is_empty() {
            let names = std::mem::take(&mut entry.children).into_iter();
            self.ahead
                .push_front(Slot::Named(position.depth + 1, entry.path.clone(), names));
        }
        self.ahead.push_front(Slot::Read(position, entry));
    }
}

/// The order of a walk: `/a/b` comes before `/a-b`.
pub(crate) fn order(a: &str, b: &str) -> Ordering {
    a.split('/').cmp(b.split('/'))
}

/// A walk reads about this much data in two round trips.
const READ_BYTES: usize = 8 << 20;
const FIRST_BATCH: usize = 64;
const MOST_READS: usize = 16_000;

/// The number of nodes that are compared or written at a time.
pub(crate) const BATCH: usize = 1000;

/// The number of hidden nodes that are reported by name.
const NAMED_HIDDEN: usize = 10;
