//! Adds up the samples of all members. Many small things must not hide a large one. So the lesser
//! children of a node share a row, `/locks/*`, and so do the lesser sessions of a host.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use anyhow::Result;
use node_client::{OpCode, SessionId};
use node_core::limits::SAMPLED_PATH_BYTES;
use node_core::proto::client::{Activity, Holder, Sample};
use serde::Serialize;

/// One picture. Each list has its greatest first.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Summary {
    pub(super) per_second: f64,
    pub(super) members: Vec<Member>,
    pub(super) operations: Vec<Busy<()>>,
    pub(super) clients: Vec<Busy<Client>>,
    pub(super) paths: Vec<Busy<()>>,
    pub(super) watches: Vec<Held>,
    pub(super) ephemerals: Vec<Held>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) per_second: Option<f64>,
    pub(super) error: Option<String>,
}

/// Some requests, with the most frequent operation and path among them.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Busy<T> {
    #[serde(flatten)]
    pub(super) subject: T,
    pub(super) per_second: f64,
    pub(super) operation: String,
    pub(super) path: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Held {
    #[serde(flatten)]
    pub(super) client: Client,
    pub(super) count: i64,
}

/// One session, or several of one host, of which only the host is known.
#[derive(Default, Serialize)]
pub(super) struct Client {
    pub(super) host: String,
    pub(super) pod: Option<String>,
    pub(super) sessions: usize,
    pub(super) session: Option<String>,
    pub(super) address: Option<String>,
    pub(super) user: Option<String>,
    pub(super) member: Option<String>,
}

/// A sample with its server.
struct Hit<'a> {
    sample: &'a Sample,
    member: &'a str,
    clients: &'a [Holder],
    path: String,
    per_second: f64,
}

type Hits<'a> = Vec<&'a Hit<'a>>;

impl Summary {
    pub(super) fn new(answers: &[(&str, Result<Activity>)], rows: usize) -> Self {
        let seen = answers.iter();
        let seen = Vec::from_iter(seen.filter_map(|(name, it)| Some((*name, it.as_ref().ok()?))));
        let all = Vec::from_iter(seen.iter().flat_map(|(name, it)| hits(name, it)));
        let all = Vec::from_iter(&all);
        let member = |(name, answer): &(&str, Result<Activity>)| Member {
            name: name.to_string(),
            per_second: (answer.as_ref().ok())
                .map(|it| round(hits(name, it).map(|it| it.per_second).sum())),
            error: answer.as_ref().err().map(|it| format!("{it:#}")),
        };
        let held = |count: fn(&Holder) -> i64| {
            let mut held = Vec::new();
            for (member, activity) in &seen {
                let holders = activity.clients.iter().filter(|it| count(it) > 0);
                held.extend(holders.map(|it| Held {
                    client: client(member, it.session, &it.address, &activity.clients),
                    count: count(it),
                }));
            }
            held.sort_by_key(|it| Reverse(it.count));
            held.truncate(rows);
            held
        };
        let operations = groups(&all, |it| operation(it.sample.op)).into_iter();
        let paths = paths(&all).into_iter().take(rows).map(|(path, hits)| Busy {
            path: Some(path),
            ..busy((), &hits)
        });
        let clients = clients(&all).into_iter().take(rows);
        Self {
            per_second: round(rate(&all)),
            members: answers.iter().map(member).collect(),
            operations: operations.map(|(_, hits)| busy((), &hits)).collect(),
            clients: clients.map(|(client, hits)| busy(client, &hits)).collect(),
            paths: paths.collect(),
            watches: held(|it| it.watches),
            ephemerals: held(|it| it.ephemerals),
        }
    }

    pub(super) fn clients_mut(&mut self) -> impl Iterator<Item = &mut Client> {
        let held = self.watches.iter_mut().chain(&mut self.ephemerals);
        let busy = self.clients.iter_mut().map(|it| &mut it.subject);
        busy.chain(held.map(|it| &mut it.client))
    }
}

fn hits<'a>(member: &'a str, activity: &'a Activity) -> impl Iterator<Item = Hit<'a>> {
    activity.samples.iter().map(move |sample| {
        let is_cut = sample.path.len() == SAMPLED_PATH_BYTES;
        Hit {
            sample,
            member,
            clients: &activity.clients,
            path: String::from_utf8_lossy(&sample.path).into_owned()
                + if is_cut { "…" } else { "" },
            per_second: f64::from(sample.weight) * 1000.0 / f64::from(activity.covered_ms.max(1)),
        }
    })
}

fn busy<T>(subject: T, hits: &Hits<'_>) -> Busy<T> {
    Busy {
        subject,
        per_second: round(rate(hits)),
        operation: groups(hits, |it| operation(it.sample.op)).swap_remove(0).0,
        path: paths(hits).into_iter().next().map(|(path, _)| path),
    }
}

fn clients<'a>(all: &Hits<'a>) -> Vec<(Client, Hits<'a>)> {
    let mut rows = Vec::new();
    for (host, hits) in groups(all, |it| host(&it.sample.address)) {
        let (great, rest) = split(&hits, |it| it.sample.session);
        rows.extend(great.into_iter().map(|(session, hits)| {
            let it = hits[0];
            let client = client(it.member, session, &it.sample.address, it.clients);
            (client, hits)
        }));
        let others = Client {
            host,
            sessions: BTreeSet::from_iter(rest.iter().map(|it| it.sample.session)).len(),
            ..Client::default()
        };
        rows.push((others, rest));
    }
    ranked(rows)
}

fn paths<'a>(all: &Hits<'a>) -> Vec<(String, Hits<'a>)> {
    let with_path = all.iter().copied().filter(|it| !it.path.is_empty());
    let (mut rows, mut open) = (Vec::new(), vec![("", Vec::from_iter(with_path))]);
    while let Some((parent, hits)) = open.pop() {
        let (own, below): (Hits<'_>, _) = hits.into_iter().partition(|it| it.path == parent);
        let (great, rest) = split(&below, |it| {
            let mut slashes = it.path.match_indices('/').map(|(at, _)| at);
            &it.path[..slashes
                .find(|at| *at > parent.len())
                .unwrap_or(it.path.len())]
        });
        rows.extend([(parent.to_owned(), own), (format!("{parent}/*"), rest)]);
        open.extend(great);
    }
    ranked(rows)
}

/// The groups that stand out, and the hits of all others.
fn split<'a, K: Ord>(
    hits: &Hits<'a>,
    key: impl Fn(&'a Hit<'a>) -> K,
) -> (Vec<(K, Hits<'a>)>, Hits<'a>) {
    let (mut great, mut left) = (groups(hits, key), rate(hits));
    let first_lesser = great.iter().position(|(_, hits)| {
        let is_lesser = rate(hits) < left * STANDS_OUT;
        left -= rate(hits);
        is_lesser
    });
    let lesser = great.split_off(first_lesser.unwrap_or(great.len()));
    (great, lesser.into_iter().flat_map(|it| it.1).collect())
}

fn groups<'a, K: Ord>(hits: &Hits<'a>, key: impl Fn(&'a Hit<'a>) -> K) -> Vec<(K, Hits<'a>)> {
    let mut groups = BTreeMap::<K, Hits<'a>>::new();
    for hit in hits {
        groups.entry(key(hit)).or_default().push(hit);
    }
    ranked(groups.into_iter().collect())
}

/// Puts the busiest first, and leaves out the empty.
fn ranked<K>(mut groups: Vec<(K, Hits<'_>)>) -> Vec<(K, Hits<'_>)> {
    groups.retain(|(_, hits)| !hits.is_empty());
    groups.sort_by(|a, b| rate(&b.1).total_cmp(&rate(&a.1)));
    groups
}

fn rate(hits: &Hits<'_>) -> f64 {
    hits.iter().map(|it| it.per_second).sum()
}

/// Keeps one decimal. The sum of no numbers is −0, and adding 0 drops that sign.
fn round(rate: f64) -> f64 {
    (rate * 10.0).round() / 10.0 + 0.0
}

fn client(member: &str, session: SessionId, address: &str, known: &[Holder]) -> Client {
    let user = known.iter().find(|it| it.session == session);
    Client {
        host: host(address),
        pod: None,
        sessions: 1,
        session: Some(session.to_string()),
        address: Some(address.to_owned()),
        user: user.map(|it| it.user.clone()).filter(|it| !it.is_empty()),
        member: Some(member.to_owned()),
    }
}

fn host(address: &str) -> String {
    let parsed = address.parse::<SocketAddr>();
    parsed.map_or(address.to_owned(), |it| it.ip().to_canonical().to_string())
}

/// The name as ZooKeeper spells it, such as `getData`.
fn operation(number: i32) -> String {
    let name = OpCode::from_number(number).map_or(number.to_string(), |op| format!("{op:?}"));
    name[..1].to_lowercase() + &name[1..]
}

/// A group gets a row of its own if it has this share of itself and all smaller ones.
const STANDS_OUT: f64 = 0.1;

#[cfg(test)]
mod tests {
    use super::*;

    /// Each request is a session, its host and a path.
    fn summary(requests: impl Iterator<Item = (i64, u8, String)>) -> Summary {
        let sample = |(session, host, path): (i64, u8, String)| Sample {
            session: SessionId(session),
            address: format!("[::ffff:10.0.0.{host}]:{session}"),
            op: OpCode::GetData as i32,
            path: path.into(),
            weight: 2,
        };
        let activity = Activity {
            covered_ms: 2_000,
            samples: requests.map(sample).collect(),
            clients: Vec::new(),
        };
        Summary::new(&[("a", Ok(activity))], 3)
    }

    #[test]
    fn numbered_children_do_not_hide_their_parent_nor_it_a_hot_child() {
        let path = |n: i64| match n % 10 {
            0..5 => format!("/app/jobs/{n:x}/state"),
            5..8 => "/app/jobs/config".to_owned(),
            8 => "/".to_owned(),
            _ => ["", "é", "//é/", "/app"][n as usize / 10 % 4].to_owned(),
        };
        let paths = summary((0..1_000).map(|n| (1, 1, path(n)))).paths;
        let rows = Vec::from_iter(paths.iter().map(|it| (it.path.as_deref(), it.per_second)));
        let wanted = [
            ("/app/jobs/*", 500.0),
            ("/app/jobs/config", 300.0),
            ("/", 100.0),
        ];
        assert_eq!(rows, wanted.map(|(path, rate)| (Some(path), rate)));
    }

    #[test]
    fn short_sessions_do_not_hide_their_host() {
        let short = (1..=200).map(|n| (n, 1, "/a".to_owned()));
        let clients = summary(short.chain(vec![(300, 2, "/b".to_owned()); 50])).clients;
        let rows = clients
            .iter()
            .map(|it| (&*it.subject.host, it.subject.sessions, it.per_second));
        assert_eq!(
            Vec::from_iter(rows),
            [("10.0.0.1", 200, 200.0), ("10.0.0.2", 1, 50.0)]
        );
    }
}
