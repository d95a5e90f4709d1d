//! The server list: `server.N`, `group.N` and `weight.N` lines, in `zoo.cfg` or in a dynamic file.

use std::collections::BTreeMap;
use std::path::Path;

use node_core::zxid::{ServerId, Zxid};
use zoo::server_list::{Line, Role};

use super::properties::Entry;
use super::servers::ServerSpec;
use super::values::set_again;
use super::{Membership, Problem, Warning, encoding, rule};

/// Reads the last entry of each key of a list. Returns their problems and warnings, too. The
/// version is zero.
pub(super) fn parse(path: &Path, entries: &[Entry]) -> (Membership, Vec<Problem>, Vec<Warning>) {
    let at = |line, text: String| Problem::at(path, line, text);
    let (mut problems, mut doubts) = (Vec::new(), Vec::new());
    let mut last = BTreeMap::new();
    for Entry { line, key, .. } in entries {
        if let Some(before) = last.insert(key, *line) {
            doubts.push(at(Some(*line), set_again(key, before)));
        }
    }
    let mut list = List::default();
    for Entry { line, key, value } in entries.iter().filter(|it| last[&it.key] == it.line) {
        match list.add(key, &tidy(value)) {
            Ok(doubt) => doubts.extend(doubt.map(|text| at(Some(*line), text))),
            Err(text) => {
                let hint = rule::hint(if key.is_ascii() { value } else { key });
                problems.push(at(Some(*line), encoding::as_typed(&text) + &hint));
            }
        }
    }
    for id in list.ungrouped() {
        let text = format!("server.{id} is in no group, though there are groups");
        problems.push(at(None, text));
    }
    let warnings = doubts.into_iter().map(|problem| Warning {
        problem,
        serious: true,
    });
    (list.membership(), problems, warnings.collect())
}

/// A value as Java sees it: empty fields at the end do not count, and an empty host for clients is
/// this machine.
pub(super) fn tidy(value: &str) -> String {
    let value = value.trim_end_matches([';', ':']);
    value.replace(":;", ";").replace(";:", ";localhost:")
}

#[derive(Default)]
struct List {
    servers: BTreeMap<i64, ServerSpec>,
    groups: BTreeMap<i64, String>,
    weights: BTreeMap<i64, String>,
    group_of: BTreeMap<i64, i64>,
}

impl List {
    /// Adds a line, and returns what is doubtful about it.
    fn add(&mut self, key: &str, value: &str) -> Result<Option<String>, String> {
        match Line::of(key, value)? {
            Some(Line::Server(id, member)) => self.add_server(ServerSpec {
                id: ServerId(id),
                member,
            }),
            Some(Line::Group(id, members)) => self.add_group(id, &members, value).map(|()| None),
            Some(Line::Weight(id, _)) => {
                self.weights.insert(id, value.to_owned());
                Ok(None)
            }
            Some(Line::Version(_)) | None => Err(format!(
                "{key} cannot be here: a dynamic configuration holds only server, group and weight lines"
            )),
        }
    }

    fn add_server(&mut self, server: ServerSpec) -> Result<Option<String>, String> {
        let id = server.id;
        let shared = self.servers.values().find_map(|other| {
            let port = server
                .ports()
                .find(|port| other.ports().any(|p| p == *port))?;
            Some((other.id, port.0.to_owned(), port.1))
        });
        match (self.servers.insert(id.0, server), shared) {
            (Some(_), _) => Err(format!("server.{id} is listed twice")),
            (None, Some((other, host, port))) => Ok(Some(format!(
                "server.{id} and server.{other} have the same port {host}:{port}, so only one of them can run"
            ))),
            (None, None) => Ok(None),
        }
    }

    fn add_group(&mut self, id: i64, members: &[i64], value: &str) -> Result<(), String> {
        for member in members {
            if self.group_of.insert(*member, id).is_some() {
                return Err(format!("server {member} is in two groups"));
            }
        }
        self.groups.insert(id, value.to_owned());
        Ok(())
    }

    /// Voters without a group, if there are groups.
    fn ungrouped(&self) -> impl Iterator<Item = ServerId> {
        let grouped = |id: ServerId| self.groups.is_empty() || self.group_of.contains_key(&id.0);
        let voters = self
            .servers
            .values()
            .filter(|server| server.role == Role::Participant);
        voters
            .map(|server| server.id)
            .filter(move |id| !grouped(*id))
    }

    fn membership(self) -> Membership {
        let named =
            |kind: &'static str| move |(id, value): (i64, String)| (format!("{kind}.{id}"), value);
        let groups = self.groups.into_iter().map(named("group"));
        let weights = self.weights.into_iter().map(named("weight"));
        Membership {
            version: Zxid::ZERO,
            servers: self.servers.into_values().collect(),
            hierarchy: groups.chain(weights).collect(),
        }
    }
}
