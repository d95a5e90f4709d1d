//! `sessions`: who has a session, who has had one, and why it has ended.

mod journals;

use std::collections::HashMap;
use std::net::IpAddr;

use anyhow::{Context as _, Result, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use node_backup::Point;
use serde::Serialize;
use zoo::sessions::{Cause, Event, Line};

use crate::context::Context;
use crate::output::{self, Exit, Lines};
use crate::time;
use crate::view::is_within;
use journals::{Journals, Story};

#[derive(clap::Args)]
pub(crate) struct Sessions {
    /// Show this session as a timeline, such as 0x1000a2b3c4d0001
    #[arg(value_parser = id, conflicts_with_all = ["since", "pod", "address", "user", "cause", "path"])]
    session: Option<u64>,
    /// Also list those that have ended since this time, like '1h ago'
    #[arg(long, value_name = "TIME", value_parser = moment)]
    since: Option<i64>,
    /// Only those of pods whose NAMESPACE/NAME contains this
    #[arg(long, value_name = "TEXT")]
    pod: Option<String>,
    /// Only those of this IP address
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// Only those of this user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only those that have ended for this cause
    #[arg(long, requires = "since", value_parser = cause())]
    cause: Option<Cause>,
    /// Only those that took a node at or below this path with them
    #[arg(long, value_name = "PATH", requires = "since")]
    path: Option<String>,
}

/// One session.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row<'a> {
    session: String,
    address: &'a str,
    pod: Option<String>,
    user: &'a str,
    member: &'a str,
    timeout_ms: u32,
    connected_ms: Option<i64>,
    ended_ms: Option<i64>,
    cause: Option<&'static str>,
    nodes: Vec<&'a str>,
    has_more_nodes: bool,
}

impl Sessions {
    pub(crate) async fn run(self, cx: &mut Context) -> Result<()> {
        cx.refuse_point()?;
        // The lines that tell how a session has ended may be of any age.
        let is_past = self.session.is_some() || self.since.is_some();
        let journals = Journals::fetch(cx, if is_past { 0 } else { i64::MAX }).await?;
        let stories = journals.stories();
        let shown = match self.session {
            Some(id) => timeline(cx, id, &stories).await,
            None => self.list(cx, &stories).await,
        };
        cx.note_sites();
        ensure!(journals.is_whole, "some members have not answered");
        let unheard = Vec::from_iter(journals.unheard.iter().map(ToString::to_string));
        ensure!(
            unheard.is_empty(),
            "the clients of server {} are missing. Give -e, or all members to -s",
            unheard.join(", ")
        );
        shown
    }

    async fn list(&self, cx: &mut Context, stories: &HashMap<u64, Story<'_>>) -> Result<()> {
        let has_pods = cx.reach.as_ref().is_some_and(|it| it.pods.is_some());
        ensure!(
            has_pods || self.pod.is_none(),
            Exit::Usage.because("--pod needs -e with an ensemble on Kubernetes. Use --address")
        );
        let top = self.path.as_ref().map(|it| cx.path(it)).transpose()?;
        let top = top.map(|it| cx.root.enter(&it));
        // Between its connection's end and its own, a session still has its locks.
        let is_recent = |it: &Story<'_>| {
            let last_ms = it
                .end
                .map(|it| it.0)
                .or(it.lines.last().map(|it| it.time_ms));
            self.since.is_some() && last_ms >= self.since
        };
        let listed = stories
            .iter()
            .filter(|(id, it)| **id != 0 && (it.is_present() || is_recent(it)));
        let rows = listed.map(|(id, story)| Row::of(*id, story));
        let mut rows = Vec::from_iter(rows.filter(|it| self.admits(it)));
        let has_node = |row: &Row<'_>| {
            top.iter()
                .all(|top| row.nodes.iter().any(|it| is_within(it, top)))
        };
        rows.retain(|it| it.has_more_nodes || has_node(it));
        name_pods(cx, &mut rows).await;
        let has_pod = |row: &Row<'_>, text: &String| row.pod.iter().any(|it| it.contains(text));
        rows.retain(|row| self.pod.iter().all(|text| has_pod(row, text)));
        rows.sort_by_key(|it| (it.ended_ms.unwrap_or(i64::MAX), it.connected_ms));
        if !rows.iter().all(has_node) {
            output::warn(
                "a session with … had more nodes than are recorded, perhaps none at that path. `history PATH` tells",
            );
        }
        if cx.output.is_json() {
            let mut lines = Lines::default();
            rows.iter().try_for_each(|it| lines.json(it))?;
            return lines.flush();
        }
        let older = rows.len().saturating_sub(ROWS);
        output::table(&HEADER, rows[older..].iter().map(Row::cells))?;
        if older > 0 {
            output::note(format!(
                "{older} earlier ones are left out; narrow the search, or use -o json"
            ));
        }
        Ok(())
    }

    fn admits(&self, row: &Row<'_>) -> bool {
        self.address
            .iter()
            .all(|it| host(row.address).parse() == Ok(it.to_canonical()))
            && self.user.iter().all(|it| it == row.user)
            && self.cause.iter().all(|it| Some(it.name()) == row.cause)
    }
}

impl<'a> Row<'a> {
    fn of(id: u64, story: &Story<'a>) -> Self {
        let (line, member) = story.client().unzip();
        Self {
            session: format!("{id:#x}"),
            address: line.map_or("", |it| it.address),
            pod: None,
            user: story.user(),
            member: member.unwrap_or_default(),
            timeout_ms: line.map_or(0, |it| it.timeout_ms),
            connected_ms: line.map(|it| it.time_ms),
            ended_ms: story.end.map(|it| it.0),
            cause: story.end.map(|it| it.1.name()),
            nodes: story.paths(),
            has_more_nodes: story.is_cut(),
        }
    }

    fn cells(&self) -> Vec<String> {
        let cells = [
            &self.session,
            self.pod.as_deref().unwrap_or_default(),
            self.address,
            self.user,
            self.member,
            &self.ended_ms.map(time::local).unwrap_or_default(),
            self.cause.unwrap_or_default(),
            &(self.nodes.join(" ") + if self.has_more_nodes { " …" } else { "" }),
        ];
        cells
            .map(|it| if it.is_empty() { "-" } else { it }.into())
            .into()
    }
}

/// The address of each session's client since a time, if the superuser asks running servers.
pub(crate) async fn clients(cx: &mut Context, since_ms: i64) -> Result<HashMap<u64, String>> {
    if !cx.login.is_super || !cx.is_live().await? {
        return Ok(HashMap::new());
    }
    let journals = Journals::fetch(cx, since_ms).await;
    let journals = journals.inspect_err(|it| output::warn(format!("no client is named: {it:#}")));
    Ok(journals.map(|it| it.addresses()).unwrap_or_default())
}

/// One session, beside what the servers did during its life.
async fn timeline(cx: &mut Context, id: u64, stories: &HashMap<u64, Story<'_>>) -> Result<()> {
    let missing = || Exit::NotFound.because(format!("no journal has the session {id:#x}"));
    let story = stories.get(&id).filter(|_| id != 0).ok_or_else(missing)?;
    let mut rows = [Row::of(id, story)];
    name_pods(cx, &mut rows).await;
    let life = story.lines[0].time_ms..=story.end.map_or(i64::MAX, |it| it.0);
    let all = [Some(story), stories.get(&0)].into_iter().flatten();
    let mut lines = Vec::from_iter(all.flat_map(|it| it.lines.iter().zip(&it.members)));
    lines.retain(|(line, _)| line.session == id || life.contains(&line.time_ms));
    lines.sort_by_key(|(line, _)| (line.event == Event::Present, line.time_ms));
    if cx.output.is_json() {
        let event = |(line, member): &(&Line<'_>, &&str)| serde_json::json!({"timeMs": line.time_ms, "member": member, "event": line.event.word(), "message": words(line)});
        let mut json = serde_json::json!(rows[0]);
        json["timeline"] = lines.iter().map(event).collect();
        return output::json(&json);
    }
    output::table(&HEADER, rows.iter().map(Row::cells))?;
    output::line("")?;
    let row = |(line, member): &(&Line<'_>, &&str)| {
        vec![
            time::local_exact(line.time_ms),
            (**member).into(),
            words(line),
        ]
    };
    output::table(&["TIME", "MEMBER", "EVENT"], lines.iter().map(row))
}

fn words(line: &Line<'_>) -> String {
    let (address, silent_s) = (line.address, f64::from(line.silent_ms) / 1000.0);
    match line.event {
        Event::Started => "the server has started".into(),
        Event::Role => line.rest.into(),
        Event::Overflow => "lines are missing here".into(),
        Event::Connected => format!(
            "{address} has connected, with a timeout of {} ms",
            line.timeout_ms
        ),
        Event::Login => format!("it has logged in as {}", line.user),
        Event::Present => format!("{address} is still connected"),
        Event::Broke => {
            format!("the connection of {address} broke, {silent_s:.1} s after its last sign")
        }
        Event::Dropped => format!(
            "the server closed the connection of {address}, {silent_s:.1} s after its last sign"
        ),
        Event::Closed => "the client has closed it".into(),
        Event::Expired if line.silent_ms == 0 => "it has expired".into(),
        Event::Expired => {
            format!("it has expired; {address} was connected, and silent for {silent_s:.1} s")
        }
    }
}

async fn name_pods(cx: &mut Context, rows: &mut [Row<'_>]) {
    let Some(pods) = cx.reach.as_mut().and_then(|it| it.pods.as_mut()) else {
        return;
    };
    let hosts = rows.iter().map(|it| host(it.address).to_owned());
    pods.look_up(hosts.filter(|it| !it.is_empty()).collect())
        .await;
    for row in rows {
        row.pod = row
            .connected_ms
            .and_then(|at| pods.name_at(host(row.address), at));
    }
}

fn host(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |it| it.0);
    host.trim_matches(['[', ']'])
}

fn id(text: &str) -> Result<u64> {
    let id = u64::from_str_radix(text.trim_start_matches("0x"), 16);
    id.context("write it in hexadecimal, as logs do")
}

fn moment(text: &str) -> Result<i64> {
    match time::point(text)? {
        Point::Time(time) => Ok(time.as_millisecond()),
        _ => anyhow::bail!("write a time, like '1h ago' or 03:00"),
    }
}

fn cause() -> impl TypedValueParser<Value = Cause> {
    let named = |name: String| Cause::ALL.into_iter().find(|it| it.name() == name);
    PossibleValuesParser::new(Cause::ALL.map(Cause::name))
        .map(move |it| named(it).expect("it is listed"))
}

const HEADER: [&str; 8] = [
    "SESSION", "POD", "ADDRESS", "USER", "MEMBER", "ENDED", "CAUSE", "NODES",
];
const ROWS: usize = 1000;
