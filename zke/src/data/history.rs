//! `history`: unfolds transactions into changes of nodes, and joins those that one session has made
//! in a row.

use std::collections::{BTreeSet, HashMap, VecDeque};

use anyhow::{Result, ensure};
use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
use node_backup::{Point, Source};
use node_client::{SessionId, Zxid};
use node_core::proto::txn::{Txn, TxnEntry, TxnHeader};
use node_core::replica::path;
use serde::Serialize;
use serde_json::json;

use crate::context::Context;
use crate::output::{self, Exit, Lines, Progress};
use crate::time;
use crate::view::is_within;

#[derive(clap::Args)]
pub(crate) struct History {
    /// The top of the subtree, which need not exist any more
    #[arg(default_value = ".")]
    path: String,
    /// Begin after this zxid or time, like 1h; --at or --before is the end [default: all that the
    /// source has]
    #[arg(long, value_name = "POINT", value_parser = time::point)]
    since: Option<Point>,
    /// Print a line for each change, without grouping
    #[arg(long)]
    each: bool,
}

impl History {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (top, source) = (cx.path(&self.path)?, cx.source().await?);
        let mut is_whole = self.check_range(cx, &source).await?;
        let since_ms = match self.since {
            Some(Point::Time(time)) => time.as_millisecond(),
            _ => 0,
        };
        let clients = &crate::sessions::clients(cx, since_ms).await?;
        let progress = Progress::start("opening the log");
        let mut log = source.transactions(
            self.since.unwrap_or(Point::Zxid(Zxid::ZERO)),
            &progress.steps(),
        );
        let mut unfolder = Unfolder {
            top: cx.root.enter(&top),
            ..Unfolder::default()
        };
        let (mut groups, mut lines, mut first, mut changes) =
            (Groups::default(), Lines::default(), None, 0);
        let mut last = None;
        let end = loop {
            let TxnEntry { header, txn, .. } = match log.next().await {
                Some(Ok(entry)) => entry,
                end => break end.transpose(),
            };
            if cx
                .point
                .is_some_and(|point| time::is_after(point, header.zxid, header.time))
            {
                break Ok(None);
            }
            first.get_or_insert(header);
            is_whole &= !warn_of_hole(last.replace(header.zxid), header.zxid);
            for (action, path) in unfolder.unfold(header.session, txn) {
                changes += 1;
                let change = Group {
                    first: header,
                    last: header,
                    action,
                    path,
                    count: 1,
                    is_one_node: true,
                };
                if self.each {
                    change.show(cx, clients, &mut lines)?
                } else {
                    groups.add(change)
                }
            }
            while let Some(group) = groups.pop_closed(header.time) {
                group.show(cx, clients, &mut lines)?;
            }
        };
        // All before a damaged record is worth showing.
        groups
            .open
            .iter()
            .try_for_each(|group| group.show(cx, clients, &mut lines))?;
        lines.flush()?;
        end?;
        if unfolder.may_miss_nodes {
            output::warn(
                "this log does not list the nodes of closed sessions, so the end of older ephemeral nodes is not shown",
            );
        }
        output::note(summary(first, changes));
        ensure!(is_whole, "some changes are missing");
        Ok(())
    }

    /// Keeps an empty result from passing for a quiet time. Returns false if the log begins too
    /// late.
    async fn check_range(&self, cx: &Context, source: &Source) -> Result<bool> {
        let is_future =
            |point| matches!(point, Some(Point::Time(time)) if time > Timestamp::now() + SKEW);
        ensure!(
            !is_future(self.since) && !is_future(cx.point),
            Exit::NotFound.because("that time is in the future. Check the time zone")
        );
        // Damage shows when the log is read.
        let Some(Ok(oldest)) = source.histories().await?.into_iter().next() else {
            return Ok(true);
        };
        ensure!(
            oldest.since.is_some() || !matches!(source, Source::Directory(_)),
            Exit::NotFound.because(format!(
                "{} has no log. If the server has a dataLogDir, add --log-dir",
                oldest.place
            ))
        );
        let time_ms = oldest.since.map_or(0, |it| it.as_millisecond());
        if oldest.first.counter() != 0
            && self
                .since
                .is_some_and(|it| time::is_after(it, oldest.first, time_ms))
        {
            output::warn(
                "the log begins after --since, so earlier changes are missing. A backup may have them",
            );
            return Ok(false);
        }
        Ok(true)
    }
}

/// Returns true if there is one.
fn warn_of_hole(last: Option<Zxid>, next: Zxid) -> bool {
    let hole = last.filter(|last| next > *last && !next.follows(*last));
    if let Some(last) = hole {
        output::warn(format!(
            "the log lacks the changes between {last} and {next}"
        ));
    }
    hole.is_some()
}

fn summary(first: Option<TxnHeader>, changes: usize) -> String {
    match first {
        Some(first) => format!(
            "{} in the log from {} ({}) on",
            output::count(changes, "change"),
            time::local(first.time),
            first.zxid
        ),
        None => "the source has no transaction in that time".into(),
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Action {
    Created,
    Set,
    SetAcl,
    Deleted,
    /// A container or a node with a TTL was deleted by the leader.
    Expired,
    /// An ephemeral node went with its session.
    SessionEnded,
}

/// Finds the changes of a subtree.
#[derive(Default)]
struct Unfolder {
    top: String,
    /// The ephemeral nodes that were seen, for logs in which the end of a session does not list
    /// them.
    owned: HashMap<SessionId, BTreeSet<String>>,
    owners: HashMap<String, SessionId>,
    /// The open sessions whose start was seen.
    begun: BTreeSet<SessionId>,
    may_miss_nodes: bool,
}

impl Unfolder {
    fn unfold(&mut self, session: SessionId, txn: Txn) -> Vec<(Action, String)> {
        let mut changes = match txn {
            Txn::Multi(all) if all.iter().any(|txn| matches!(txn, Txn::Error { .. })) => Vec::new(),
            Txn::Multi(all) => all
                .into_iter()
                .flat_map(|txn| self.unfold(session, txn))
                .collect(),
            Txn::Create(create) => {
                if create.ephemeral && is_within(&create.path, &self.top) {
                    self.owned
                        .entry(session)
                        .or_default()
                        .insert(create.path.clone());
                    self.owners.insert(create.path.clone(), session);
                }
                vec![(Action::Created, create.path)]
            }
            Txn::Delete { path } => {
                if let Some(owned) = self
                    .owners
                    .remove(&path)
                    .and_then(|owner| self.owned.get_mut(&owner))
                {
                    owned.remove(&path);
                }
                vec![(Action::Deleted, path)]
            }
            Txn::CreateSession { .. } => {
                self.begun.insert(session);
                Vec::new()
            }
            Txn::CloseSession { paths } => {
                self.may_miss_nodes |= !self.begun.remove(&session) && paths.is_none();
                let mut all = self.owned.remove(&session).unwrap_or_default();
                for path in &all {
                    self.owners.remove(path);
                }
                all.extend(paths.into_iter().flatten());
                all.into_iter()
                    .map(|path| (Action::SessionEnded, path))
                    .collect()
            }
            Txn::DeleteContainer { path } => vec![(Action::Expired, path)],
            Txn::SetData { path, .. } | Txn::Reconfig { path, .. } => vec![(Action::Set, path)],
            Txn::SetAcl { path, .. } => vec![(Action::SetAcl, path)],
            Txn::Check { .. } | Txn::Error { .. } => Vec::new(),
        };
        changes.retain(|(_, path)| is_within(path, &self.top));
        changes
    }
}

/// Changes of one kind that one session has made without a pause. Other sessions may have written
/// in between.
struct Group {
    first: TxnHeader,
    last: TxnHeader,
    action: Action,
    /// The smallest subtree that has them all.
    path: String,
    count: usize,
    is_one_node: bool,
}

impl Group {
    fn is_open(&self, now_ms: i64) -> bool {
        now_ms.abs_diff(self.last.time) <= PAUSE_MS
            && now_ms.abs_diff(self.first.time) <= LONGEST_MS
    }

    fn show(&self, cx: &Context, clients: &HashMap<u64, String>, lines: &mut Lines) -> Result<()> {
        let Self { action, count, .. } = *self;
        let path = cx.root.leave(&self.path).expect("it is within the top");
        let (first, last, session) = (
            self.first.zxid.to_string(),
            self.last.zxid.to_string(),
            self.first.session.to_string(),
        );
        let client = clients.get(&self.first.session.0.cast_unsigned());
        if cx.output.is_json() {
            let time = time::utc(self.first.time);
            return lines.json(&json!({"time": time, "first": first, "last": last, "session": session, "client": client, "action": action, "count": count, "path": path}));
        }
        let nodes = match action {
            _ if count == 1 => path.to_owned(),
            _ if self.is_one_node => format!("{path} {count} times"),
            Action::Set | Action::SetAcl => format!("nodes in {path} {count} times"),
            Action::Created | Action::Deleted | Action::Expired | Action::SessionEnded => {
                format!("{count} nodes in {path}")
            }
        };
        let verb = match action {
            Action::Created => "created",
            Action::Set => "set",
            Action::SetAcl => "set the ACL of",
            Action::Deleted => "deleted",
            Action::Expired => "expired",
            Action::SessionEnded => "ended, and with it",
        };
        let zxids = if first == last {
            first
        } else {
            format!("{first}..{last}")
        };
        let client = client.map(|it| format!("  ({it})")).unwrap_or_default();
        lines.line(&format!(
            "{}  {zxids:24}  session {session}  {verb} {nodes}{client}",
            time::local(self.first.time)
        ))
    }
}

/// The groups that are not printed yet, in the order of their first changes.
#[derive(Default)]
struct Groups {
    open: VecDeque<Group>,
    printed: usize,
    /// The number of each session's last group, if that is open. Printed ones count, too.
    latest: HashMap<SessionId, usize>,
}

impl Groups {
    fn add(&mut self, change: Group) {
        let latest = self
            .latest
            .get(&change.first.session)
            .map(|number| &mut self.open[number - self.printed]);
        let Some(group) =
            latest.filter(|it| it.action == change.action && it.is_open(change.first.time))
        else {
            self.latest
                .insert(change.first.session, self.printed + self.open.len());
            return self.open.push_back(change);
        };
        (group.last, group.count) = (change.last, group.count + 1);
        group.is_one_node &= group.path == change.path;
        while !is_within(&change.path, &group.path) {
            group.path = path::parent(&group.path).to_owned();
        }
    }

    fn pop_closed(&mut self, now_ms: i64) -> Option<Group> {
        let is_full = self.open.len() > MOST_OPEN;
        let group = self
            .open
            .pop_front_if(|group| is_full || !group.is_open(now_ms))?;
        if self.latest.get(&group.first.session) == Some(&self.printed) {
            self.latest.remove(&group.first.session);
        }
        self.printed += 1;
        Some(group)
    }
}

/// The leader's clock may be this far ahead of ours.
const SKEW: SignedDuration = SignedDuration::from_secs(5);
/// A longer pause begins a new group.
const PAUSE_MS: u64 = 2000;
/// A session that never pauses gets a line after this time, or when so many groups wait behind it.
const LONGEST_MS: u64 = 600_000;
const MOST_OPEN: usize = 100_000;
