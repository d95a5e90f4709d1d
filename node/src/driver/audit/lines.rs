//! The text of the audit log.

use node_core::member::prep::WriteRequest;
use node_core::proto::click_house_txn;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{Acl, Id, perms};
use node_core::proto::txn::Txn;
use node_core::replica::acl;
use node_core::replica::path;
use node_core::zxid::SessionId;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

/// Only the first line of a `multi` has more of its user's names. A client can have many long ones.
const USER_CHARACTERS: usize = 256;

/// Something to log.
pub(super) enum Record {
    /// The server's own operation, and its result.
    Server(&'static str, &'static str),
    /// A client's write, and its transaction if that is known.
    Write(WriteRequest, Option<Txn>),
    /// A session has ended that had these ephemeral nodes.
    Ended(SessionId, Vec<String>),
}

/// The fields of a line, in order.
type Line = Vec<(&'static str, String)>;

fn line<const N: usize>(fields: [(&'static str, &str); N]) -> Line {
    fields.map(|(key, value)| (key, value.to_owned())).into()
}

impl Record {
    /// The lines for a server that runs as `user`.
    pub(super) fn text(&self, user: &str, is_json: bool) -> String {
        let lines = match self {
            Self::Server(operation, result) => {
                vec![line([
                    ("user", user),
                    ("operation", operation),
                    ("result", result),
                ])]
            }
            Self::Write(write, txn) => of_write(write, txn.as_ref()),
            Self::Ended(session, paths) => {
                let (session, operation) = (
                    session.to_string(),
                    "ephemeralZNodeDeletionOnSessionCloseOrExpire",
                );
                let who = line([
                    ("session", &session),
                    ("user", user),
                    ("operation", operation),
                ]);
                let deleted = |path: &String| {
                    [&who[..], &line([("znode", path), ("result", "success")])].concat()
                };
                paths.iter().map(deleted).collect()
            }
        };
        let mut time = String::new();
        // Writing to a string cannot fail.
        let _ = SystemTime.format_time(&mut Writer::new(&mut time));
        let text = |line| match is_json {
            true => as_json(time.clone(), line),
            false => as_text(&time, &line),
        };
        lines.into_iter().map(text).collect()
    }
}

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

/// A `multi` has a line for each change, or a single one unless it has succeeded. What was done is
/// taken from the transaction, so a client cannot pass one write off as another.
fn of_write(write: &WriteRequest, txn: Option<&Txn>) -> Vec<Line> {
    let is_error = |txn: &Txn| matches!(txn, Txn::Error { .. });
    let request = Request::decode(write.op, write.body.clone()).ok();
    let wanted = || request.iter().filter_map(wanted).collect();
    let (result, changes): (_, Vec<Line>) = match (txn, &request) {
        (None, _) => ("unknown", wanted()),
        (Some(Txn::Error { .. }), _) => ("failure", wanted()),
        (Some(Txn::Multi(all)), _) if all.iter().any(is_error) => ("failure", wanted()),
        (Some(Txn::Multi(all)), request) => {
            let part = |at| match request {
                Some(Request::Multi(parts)) => parts.get(at),
                one => one.as_ref(),
            };
            let operations = click_house_txn::by_operation(all).enumerate();
            let txns = operations.flat_map(|(at, txns)| txns.iter().map(move |txn| (at, txn)));
            let done = |(at, txn)| done(txn, part(at));
            ("success", txns.filter_map(done).collect())
        }
        (Some(txn), request) => ("success", Vec::from_iter(done(txn, request.as_ref()))),
    };
    let ip = write
        .ids
        .iter()
        .find(|id| id.scheme == "ip")
        .map_or("", |id| &id.id);
    let (session, users) = (write.session.to_string(), users(&write.ids));
    let short: String = users.chars().take(USER_CHARACTERS).collect();
    let whole = |(at, change)| {
        let user = if at == 0 { &users } else { &short };
        let who = line([("session", &session), ("user", user), ("ip", ip)]);
        let via = (write.op == OpCode::Restore).then(|| ("via", "restore".into()));
        [who, change, Vec::from_iter(via), line([("result", result)])].concat()
    };
    changes.into_iter().enumerate().map(whole).collect()
}

fn change(operation: &str, path: &str, more: Option<(&'static str, String)>) -> Option<Line> {
    let mut line = line([("operation", operation), ("znode", path)]);
    line.extend(more);
    Some(line)
}

fn wanted(request: &Request) -> Option<Line> {
    match request {
        Request::Create(create) => change("create", &create.path, node_type(create)),
        Request::Delete { path, .. } | Request::RemoveRecursive { path, .. } => {
            change("delete", path, None)
        }
        Request::SetData { path, .. } => change("setData", path, None),
        Request::SetAcl { path, acl, .. } => change("setAcl", path, Some(("acl", acl_text(acl)))),
        Request::Reconfig { .. } => change("reconfig", path::CONFIG, None),
        Request::Restore { path, .. } => change("restore", path, None),
        Request::Multi(_) => Some(line([("operation", "multiOperation")])),
        _ => None,
    }
}

fn done(txn: &Txn, request: Option<&Request>) -> Option<Line> {
    match (txn, request) {
        (Txn::Create(txn), Some(Request::Create(create))) => {
            change("create", &txn.path, node_type(create))
        }
        (Txn::Create(txn), _) => change("create", &txn.path, None),
        (Txn::Delete { path }, _) => change("delete", path, None),
        (Txn::SetData { path, .. }, _) => change("setData", path, None),
        (Txn::SetAcl { path, acl, .. }, _) => change("setAcl", path, Some(("acl", acl_text(acl)))),
        (Txn::Reconfig { path, .. }, _) => change("reconfig", path, None),
        _ => None,
    }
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
    // The operation decides whether the node is a container, whatever the flags say.
    let name = match *by_flags.get(usize::try_from(create.flags).ok()?)? {
        _ if create.op == OpCode::CreateContainer => "container",
        "container" => "persistent",
        name => name,
    };
    Some(("znode_type", name.to_owned()))
}

/// The name in an identity, without a password or its digest. Clients write `auth:user:password`
/// and `sasl:user:password`. A comma gets a backslash, so that one name cannot pass for two.
fn name(id: &Id) -> String {
    let name = match &*id.scheme {
        "ip" | "x509" => &id.id,
        "auth" | "digest" => id.id.split_once(':').map_or("", |(user, _)| user),
        "sasl" | "world" => id.id.split(':').next().unwrap_or_default(),
        _ => "",
    };
    name.replace('\\', "\\\\").replace(',', "\\,")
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
        // Whatever else stands in the place of the scheme may be a password.
        let is_known = matches!(
            &*entry.id.scheme,
            "auth" | "digest" | "ip" | "sasl" | "world" | "x509"
        );
        let scheme = if is_known { &*entry.id.scheme } else { "?" };
        // So may an id that is no address or subject. A subject has no colon before its first `=`.
        let id = &entry.id;
        let is_doubtful = matches!(scheme, "ip" | "x509")
            && (!acl::is_well_formed(id)
                || id
                    .id
                    .split_once('=')
                    .is_some_and(|(key, _)| key.contains(':')));
        let name = if is_doubtful { String::new() } else { name(id) };
        format!("{scheme}:{name}:{letters}")
    };
    acl.iter().map(entry).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_shows_no_password_and_is_one_name() {
        let id = |scheme: &str, id: &str| Id {
            scheme: scheme.into(),
            id: id.into(),
        };
        let acl = [
            id("auth", "bob:secret"),
            id("bob", "secret"),
            id("ip", "::1"),
            id("ip", "bob:secret"),
            id("sasl", "bob:secret"),
            id("digest", "secret"),
            id("x509", "bob:fyVm="),
            id("x509", "CN=bob"),
        ]
        .map(|id| Acl {
            perms: perms::READ,
            id,
        });
        assert_eq!(
            acl_text(&acl),
            "auth:bob:r,?::r,ip:::1:r,ip::r,sasl:bob:r,digest::r,x509::r,x509:CN=bob:r"
        );
        assert_eq!(users(&[id("digest", "super,eve:x")]), r"super\,eve");
        assert_eq!(users(&[id("x509", "CN=a:b=")]), "CN=a:b=");
    }
}
