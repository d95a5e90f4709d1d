//! Fetches the journals of all members, and joins their lines by session.

use std::collections::HashMap;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Buf;
use futures::future::join_all;
use jiff::Timestamp;
use node_backup::Ensemble;
use node_client::{ErrorCode, Request, Response};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::ServerId;
use zoo::sessions::{Cause, Event, Line, end_of};

use crate::context::{self, Context};
use crate::output::{self, Exit, Progress};
use crate::servers::Servers;

/// The text of each member that has answered, with its name.
pub(crate) struct Journals {
    members: Vec<(String, String)>,
    /// False if a member has not answered.
    pub(super) is_whole: bool,
    /// The ids in the membership for which nobody has answered.
    pub(super) unheard: Vec<ServerId>,
    /// The sessions that have fetched them.
    own: Vec<u64>,
}

/// All lines about one session by time, and the member of each.
#[derive(Default)]
pub(super) struct Story<'a> {
    pub(super) lines: Vec<Line<'a>>,
    pub(super) members: Vec<&'a str>,
    pub(super) end: Option<(i64, Cause)>,
}

impl Journals {
    /// The lines from this time on, and those of the present connections.
    pub(crate) async fn fetch(cx: &mut Context, since_ms: i64) -> Result<Self> {
        let servers = cx.servers().await?;
        let _progress = Progress::start("reading the journals of sessions");
        let mut addresses = servers.servers().await?;
        addresses.sort();
        addresses.dedup();
        let texts = join_all(addresses.iter().map(|it| fetch(&servers, it, since_ms))).await;
        let (mut members, mut own, all) = (Vec::new(), Vec::new(), addresses.len());
        let mut unheard = Vec::new();
        for (address, text) in addresses.into_iter().zip(texts) {
            let name = cx.reach.as_ref().and_then(|it| it.names.get(&address));
            let name = name.cloned().unwrap_or(address);
            match text {
                Ok((session, membership, text)) => {
                    unheard = membership;
                    own.push(session);
                    members.push((name, text));
                }
                Err(error) if is_denied(&error) => bail!(
                    Exit::Denied
                        .because("only the superuser may ask. Add --super, and check the password")
                ),
                Err(error) => output::warn(format!("the clients of {name} are missing: {error:#}")),
            }
        }
        ensure!(
            !members.is_empty(),
            "no member has sent its journal. That needs a session, and so a quorum"
        );
        // A session's id begins with that of its server.
        unheard.retain(|id| own.iter().all(|it| (it >> 56) as u8 != id.0 as u8));
        Ok(Self {
            unheard,
            is_whole: members.len() == all,
            members,
            own,
        })
    }

    /// The last address of each session.
    pub(crate) fn addresses(&self) -> HashMap<u64, String> {
        let stories = self.stories().into_iter();
        let address = |(id, it): (u64, Story<'_>)| Some((id, it.client()?.0.address.to_owned()));
        stories.filter_map(address).collect()
    }

    /// Session 0 has what the servers have said about themselves.
    pub(super) fn stories(&self) -> HashMap<u64, Story<'_>> {
        let mut all = Vec::new();
        for (name, text) in &self.members {
            all.extend(
                text.lines()
                    .filter_map(Line::parse)
                    .map(|it| (it, name.as_str())),
            );
        }
        all.sort_by_key(|(line, _)| (line.session, line.time_ms));
        let starts = all.iter().filter(|(line, _)| line.event == Event::Started);
        let starts = Vec::from_iter(starts.map(|(line, name)| (*name, line.time_ms)));
        let (mut stories, now_ms) = (HashMap::new(), Timestamp::now().as_millisecond());
        for some in all.chunk_by(|a, b| a.0.session == b.0.session) {
            let (lines, members): (Vec<_>, Vec<_>) = some.iter().copied().unzip();
            let restarted_ms = |at: usize| {
                let is_later = |it: &&(&str, i64)| it.0 == members[at] && it.1 > lines[at].time_ms;
                starts.iter().find(is_later).map(|it| it.1)
            };
            let end = end_of(&lines, now_ms, restarted_ms);
            stories.insert(
                lines[0].session,
                Story {
                    lines,
                    members,
                    end,
                },
            );
        }
        stories.retain(|id, _| !self.own.contains(id));
        stories
    }
}

impl<'a> Story<'a> {
    /// The last line that names the client, and its member.
    pub(super) fn client(&self) -> Option<(Line<'a>, &'a str)> {
        let named = |at: &usize| !self.lines[*at].address.is_empty();
        let arrives =
            |at: &usize| [Event::Connected, Event::Present].contains(&self.lines[*at].event);
        let all = 0..self.lines.len();
        let at = all
            .clone()
            .rfind(arrives)
            .or_else(|| all.clone().rfind(named))?;
        Some((self.lines[at], self.members[at]))
    }

    /// A client logs in after it has connected.
    pub(super) fn user(&self) -> &'a str {
        let mut users = self.lines.iter().map(|it| it.user);
        users.rfind(|it| !it.is_empty()).unwrap_or_default()
    }

    pub(super) fn paths(&self) -> Vec<&'a str> {
        let line = self.lines.iter().find(|it| !it.rest.is_empty());
        line.into_iter().flat_map(Line::paths).collect()
    }

    pub(super) fn is_cut(&self) -> bool {
        self.lines.iter().any(Line::is_cut)
    }

    pub(super) fn is_present(&self) -> bool {
        self.end.is_none() && self.lines.iter().any(|it| it.event == Event::Present)
    }
}

/// The session that has asked, the membership, and the journal.
async fn fetch(
    servers: &Servers,
    address: &str,
    since_ms: i64,
) -> Result<(u64, Vec<ServerId>, String)> {
    let session = servers.only(address).await?;
    let pages = async {
        let (config, mut cursor, mut text) = (session.config(), 0, String::new());
        loop {
            let reply = session.request(Request::ReadSessions { cursor, since_ms });
            let Response::Token(Some(mut page)) = reply.await? else {
                bail!("it has answered another request");
            };
            cursor = page.try_get_i64().context("its answer is cut off")?;
            text += &String::from_utf8_lossy(&page);
            if cursor == 0 {
                let membership = member_ids(&config.await?.0)?;
                return Ok((session.ticket().id.0.cast_unsigned(), membership, text));
            }
        }
    };
    let fetched = pages.await;
    context::close(session).await;
    fetched
}

/// A standalone server has none.
fn member_ids(config: &[u8]) -> Result<Vec<ServerId>> {
    let text = String::from_utf8_lossy(config);
    if !text.contains("server.") {
        return Ok(Vec::new());
    }
    Ok(QuorumConfig::parse(&text)?
        .members()
        .map(|it| it.0)
        .collect())
}

fn is_denied(error: &anyhow::Error) -> bool {
    error.downcast_ref().and_then(node_client::Error::code) == Some(ErrorCode::NO_AUTH)
}
