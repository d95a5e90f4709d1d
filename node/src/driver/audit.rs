//! The audit log: who has changed what (docs/protocol.md §10.6).
//!
//! A write is logged by its client's server when that applies the transaction, even if the client has left by then. A thread of its own
//! writes the lines, so a slow reader holds up nothing.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};

use anyhow::Context;
use node_core::limits;
use node_core::member::prep::WriteRequest;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{Acl, Id, perms};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::{Replica, path};
use node_core::zxid::SessionId;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

use crate::config;
use crate::shared::Shared;

/// The fields of a line, in order.
type Line = Vec<(&'static str, String)>;

/// The audit log; see the module.
pub(super) struct Audit {
    /// The writes of this server's clients that are not applied yet, in order.
    waiting: BTreeMap<SessionId, VecDeque<WriteRequest>>,
    is_json: bool,
    /// The user as whom the server runs.
    user: String,
    lines: mpsc::Sender<String>,
    queued_bytes: Arc<AtomicUsize>,
    shared: Arc<Shared>,
}

impl Audit {
    pub(super) fn open(settings: &config::Audit, shared: &Arc<Shared>) -> anyhow::Result<Self> {
        let mut out: Box<dyn Write + Send> = match &settings.file {
            None => Box::new(io::stdout()),
            Some(path) => {
                let file = File::options().append(true).create(true).open(path);
                Box::new(file.with_context(|| {
                    format!("cannot open {}; correct audit.file", path.display())
                })?)
            }
        };
        let (lines, received) = mpsc::channel::<String>();
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let (queued, counter) = (queued_bytes.clone(), shared.clone());
        std::thread::Builder::new()
            .name("audit".into())
            .spawn(move || {
                for line in received {
                    if out.write_all(line.as_bytes()).is_err() {
                        counter.metrics.counted.audit_lost.add(1);
                    }
                    queued.fetch_sub(line.len(), Ordering::Relaxed);
                }
            })?;
        let uid = || rustix::process::getuid().as_raw().to_string();
        Ok(Self {
            waiting: BTreeMap::new(),
            is_json: settings.is_json,
            user: std::env::var("USER").unwrap_or_else(|_| uid()),
            lines,
            queued_bytes,
            shared: shared.clone(),
        })
    }

    /// True if lines wait to be written.
    pub(super) fn is_writing(&self) -> bool {
        self.queued_bytes.load(Ordering::Relaxed) > 0
    }

    /// Logs the server's own start or stop.
    pub(super) fn server(&self, operation: &str, result: &str) {
        let fields = [
            ("user", &*self.user),
            ("operation", operation),
            ("result", result),
        ];
        self.log(fields.map(|(key, value)| (key, value.to_owned())).into());
    }

    /// Notes a write that the server is about to get.
    pub(super) fn expect(&mut self, write: &WriteRequest) {
        if !matches!(write.op, OpCode::Sync | OpCode::CloseSession) {
            let waiting = self.waiting.entry(write.session).or_default();
            // Older ones were lost with a leader, or refused without a transaction.
            if waiting.len() >= 2 * limits::CONNECTION_OUTSTANDING {
                waiting.pop_front();
            }
            waiting.push_back(write.clone());
        }
    }

    /// Forgets the writes of sessions that have ended within a snapshot.
    pub(super) fn forget_ended(&mut self, replica: &Replica) {
        self.waiting
            .retain(|session, _| replica.sessions().contains_key(session));
    }

    /// Logs a transaction that is about to be applied.
    pub(super) fn applies(&mut self, entry: &TxnEntry, replica: &Replica) {
        let (session, xid) = (entry.header.session, entry.header.cxid);
        if let Txn::CloseSession { .. } = entry.txn {
            self.waiting.remove(&session);
            for path in replica.tree().ephemerals(session) {
                let who = [
                    ("session", session.to_string()),
                    ("user", self.user.clone()),
                ];
                let what = [
                    ("operation", EPHEMERAL_DELETION.into()),
                    ("znode", path),
                    ("result", "success".into()),
                ];
                self.log(who.into_iter().chain(what).collect());
            }
            return;
        }
        let Some(waiting) = self.waiting.get_mut(&session) else {
            return;
        };
        let is_it = |write: &WriteRequest| {
            write.xid == xid && !matches!(entry.txn, Txn::CreateSession { .. })
        };
        let write = waiting
            .iter()
            .position(is_it)
            .and_then(|at| waiting.drain(..=at).next_back());
        if waiting.is_empty() {
            self.waiting.remove(&session);
        }
        for line in write.iter().flat_map(|write| lines(write, &entry.txn)) {
            self.log(line);
        }
    }

    fn log(&self, line: Line) {
        if self.queued_bytes.load(Ordering::Relaxed) > limits::AUDIT_BYTES {
            return self.shared.metrics.counted.audit_lost.add(1);
        }
        let mut time = String::new();
        // Writing to a string cannot fail.
        let _ = SystemTime.format_time(&mut Writer::new(&mut time));
        let text = match self.is_json {
            true => as_json(time, line),
            false => as_text(&time, &line),
        };
        self.queued_bytes.fetch_add(text.len(), Ordering::Relaxed);
        // The thread ends only after this sender.
        let _ = self.lines.send(text);
    }
}

const EPHEMERAL_DELETION: &str = "ephemeralZNodeDeletionOnSessionCloseOrExpire";

fn as_json(time: String, line: Line) -> String {
    let fields = line.into_iter().chain([("time", time)]);
    fields.collect::<serde_json::Value>().to_string() + "\n"
}

/// Control characters are replaced, so that a name cannot forge a field or a line.
fn as_text(time: &str, line: &Line) -> String {
    let has_failed = line.last().is_some_and(|(_, result)| result == "failure");
    let level = if has_failed { "ERROR" } else { "INFO" };
    let field = |(key, value): &(&str, String)| {
        format!("{key}={}", value.replace(char::is_control, "\u{fffd}"))
    };
    let fields: Vec<String> = line.iter().map(field).collect();
    format!(
        "{time} {level} audit.Slf4jAuditLogger: {}\n",
        fields.join("\t")
    )
}

/// The lines for a write with this outcome. A `multi` has one for each change, or a single one if it has failed.
fn lines(write: &WriteRequest, txn: &Txn) -> impl Iterator<Item = Line> {
    let is_error = |txn: &Txn| matches!(txn, Txn::Error { .. });
    let has_failed = is_error(txn) || matches!(txn, Txn::Multi(all) if all.iter().any(is_error));
    let changes = match (Request::decode(write.op, write.body.clone()), txn) {
        (Ok(Request::Multi(_)), _) if has_failed => {
            vec![vec![("operation", "multiOperation".into())]]
        }
        (Ok(Request::Multi(all)), Txn::Multi(txns)) => all
            .iter()
            .zip(txns)
            .filter_map(|(one, txn)| change(one, txn))
            .collect(),
        (Ok(request), _) => change(&request, txn).into_iter().collect(),
        (Err(_), _) => Vec::new(),
    };
    let ip = write.ids.iter().find(|id| id.scheme == "ip");
    let who = [
        ("session", write.session.to_string()),
        ("user", users(&write.ids)),
        ("ip", ip.map(|id| id.id.clone()).unwrap_or_default()),
    ];
    let result = if has_failed { "failure" } else { "success" };
    let line = move |what: Line| [&who[..], &what, &[("result", result.to_owned())]].concat();
    changes.into_iter().map(line)
}

fn change(request: &Request, txn: &Txn) -> Option<Line> {
    let (operation, path, more) = match (request, txn) {
        (Request::Create(create), Txn::Create(done)) => ("create", &*done.path, node_type(create)),
        (Request::Create(create), _) => ("create", &*create.path, node_type(create)),
        (Request::Delete { path, .. }, _) => ("delete", &**path, None),
        (Request::SetData { path, .. }, _) => ("setData", &**path, None),
        (Request::SetAcl { path, acl, .. }, _) => ("setAcl", &**path, Some(("acl", acl_text(acl)))),
        (Request::Reconfig { .. }, _) => ("reconfig", path::CONFIG, None),
        _ => return None,
    };
    let fields = [
        ("operation", operation.to_owned()),
        ("znode", path.to_owned()),
    ];
    Some(fields.into_iter().chain(more).collect())
}

fn node_type(create: &CreateRequest) -> Option<(&'static str, String)> {
    let by_flags = [
        "persistent",
        "ephemeral",
        "persistent_sequential",
        "ephemeral_sequential",
        "container",
        "persistent_with_ttl",
        "persistent_sequential_with_ttl",
    ];
    let name = by_flags.get(usize::try_from(create.flags).ok()?)?;
    Some(("znode_type", (*name).to_owned()))
}

/// The name in an identity, without the digest of a password.
fn name(id: &Id) -> &str {
    match &*id.scheme {
        "digest" => id.id.split(':').next().unwrap_or_default(),
        _ => &id.id,
    }
}

fn users(ids: &[Id]) -> String {
    let names = ids.iter().rev().map(name).filter(|name| !name.is_empty());
    names.collect::<Vec<_>>().join(",")
}

fn acl_text(acl: &[Acl]) -> String {
    let bits = [
        perms::CREATE,
        perms::DELETE,
        perms::READ,
        perms::WRITE,
        perms::ADMIN,
    ];
    let entry = |entry: &Acl| {
        let letters = "cdrwa"
            .chars()
            .zip(bits)
            .filter(|(_, bit)| entry.perms & bit != 0);
        let letters: String = letters.map(|(letter, _)| letter).collect();
        format!("{}:{}:{letters}", entry.id.scheme, name(&entry.id))
    };
    acl.iter().map(entry).collect::<Vec<_>>().join(",")
}
