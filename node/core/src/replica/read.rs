//! Answers reads from the current tree (docs/internals/protocol.md §2.6–§2.8).
//!
//! [`read`] answers every read request and registers its watch in the same step. [`PlainRead`] is
//! the fast path.

mod plain;
mod reply;

use bytes::Bytes;

use crate::jute;
use crate::limits;
use crate::proto::client::multi::MultiResult;
use crate::proto::client::{EventType, Names, OpCode, Request, Response, SetWatches};
use crate::proto::code::ErrorCode;
use crate::proto::data::{Id, Stat, perms};
use crate::replica::Replica;
use crate::replica::tree::Node;
use crate::replica::watch::{Access, ConnectionId, WatchKind, WatchTable, WatcherType};
use crate::replica::{acl, click_house};
use crate::zxid::{SessionId, Zxid};
pub use plain::{PlainRead, read_plainly};
pub(super) use reply::Reply;

/// The error for a list of too many children. Every client knows this one.
pub(super) const TOO_LONG: ErrorCode = ErrorCode::MARSHALLING_ERROR;

/// The client that sent a request.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    /// Its connection, which owns its watches.
    pub connection: ConnectionId,
    /// Its session, which owns its ephemeral nodes.
    pub session: SessionId,
    /// The identities that the connection has authenticated as.
    pub ids: &'a [Id],
    /// The most bytes of data that the reply to a `multiRead` or a list of children may hold.
    pub answer_bytes: usize,
}

/// The superuser's requests that the server's shell answers.
macro_rules! superusers_request {
    () => {
        Request::MoveLeader { .. }
            | Request::ReadSnapshot { .. }
            | Request::ReadLog { .. }
            | Request::ShedClients { .. }
            | Request::Top { .. }
            | Request::ReadSessions { .. }
    };
}

/// The pattern of all requests that only the leader can answer.
macro_rules! leaders_request {
    () => {
        Request::Create(_)
            | Request::Delete { .. }
            | Request::DeleteContainer { .. }
            | Request::Restore { .. }
            | Request::SetData { .. }
            | Request::SetAcl { .. }
            | Request::Check { .. }
            | Request::CheckNotExists { .. }
            | Request::CheckStat { .. }
            | Request::RemoveRecursive { .. }
            | Request::Multi(_)
            | Request::Reconfig { .. }
            | Request::Sync { .. }
            | Request::CreateSession { .. }
            | Request::CloseSession
    };
}

/// True if the request reads or changes watches. For all others, any table will do.
#[must_use]
pub fn needs_watches(request: &Request) -> bool {
    match request {
        Request::Exists { watch, .. }
        | Request::GetData { watch, .. }
        | Request::GetChildren { watch, .. }
        | Request::GetChildren2 { watch, .. }
        | Request::FilteredList { watch, .. }
        | Request::DetailedList { watch, .. } => *watch,
        Request::CheckWatches { .. }
        | Request::RemoveWatches { .. }
        | Request::AddWatch { .. }
        | Request::SetWatches(_)
        | Request::SetWatches2 { .. } => true,
        Request::GetAcl { .. }
        | Request::GetStoredStat { .. }
        | Request::GetSomeChildren { .. }
        | Request::GetAllChildrenNumber { .. }
        | Request::GetEphemerals { .. }
        | Request::MultiRead(_)
        | Request::WhoAmI
        | Request::Ping
        | Request::Auth { .. }
        | Request::Sasl { .. }
        | superusers_request!()
        | leaders_request!() => false,
    }
}

/// Answers a read. For `setWatches`, `missed` receives the events that the client has missed; send
/// them before the reply, with the zxid −1. Returns [`ErrorCode::UNIMPLEMENTED`] if the request is
/// not a read.
pub fn read(
    replica: &Replica,
    watches: &mut WatchTable,
    caller: &Caller<'_>,
    request: &Request,
    missed: &mut Vec<(EventType, String)>,
) -> Result<Response, ErrorCode> {
    let (connection, reach) = (caller.connection, replica.reach(caller.ids));
    if request.path().is_some_and(|path| !reach.may_read(path)) {
        return Err(ErrorCode::NO_AUTH);
    }
    match request {
        Request::Exists { path, watch } => exists(replica, watches, caller, path, *watch),
        Request::GetData { path, watch } => {
            if let Some(setting) = click_house::setting(replica, path) {
                return Ok(setting);
            }
            let node = readable(replica, caller, path)?;
            if *watch {
                watches.add(connection, path, WatchKind::Data);
            }
            Ok(Response::Data(node.data_bytes(), node.stat()))
        }
        Request::GetChildren { .. }
        | Request::GetChildren2 { .. }
        | Request::FilteredList { .. }
        | Request::DetailedList { .. } => children(replica, watches, caller, request),
        Request::GetAcl { path } => get_acl(replica, caller, path),
        Request::GetStoredStat { path } => readable(replica, caller, path).map(stored_stat),
        Request::GetSomeChildren { path } => readable(replica, caller, path).map(some_children),
        Request::GetAllChildrenNumber { path } => {
            let count = readable(replica, caller, path)?.descendant_count();
            let count = count - reach.hidden_below(replica.tree(), path);
            Ok(Response::Number(i32::try_from(count).unwrap_or(i32::MAX)))
        }
        Request::GetEphemerals { prefix } => Ok(ephemerals(replica, caller, prefix.as_deref())),
        Request::MultiRead(ops) => Ok(Response::Multi(multi_read(replica, caller, ops))),
        Request::WhoAmI => Ok(who_am_i(caller.ids)),
        Request::CheckWatches { path, watcher_type } => {
            found(watches.has(connection, path, watcher(*watcher_type)?))
        }
        Request::RemoveWatches { path, watcher_type } => {
            found(watches.remove(connection, path, watcher(*watcher_type)?))
        }
        Request::AddWatch { path, mode } => add_watch(watches, connection, path, *mode),
        Request::SetWatches(set) => {
            let events = set_watches(replica, watches, caller, set, &[], &[]);
            missed.extend(events.into_iter().filter(|_| !mutant!(MissedWatches)));
            Ok(Response::Empty)
        }
        Request::SetWatches2 {
            watches: set,
            persistent,
            recursive,
        } => {
            let events = set_watches(replica, watches, caller, set, persistent, recursive);
            missed.extend(events);
            Ok(Response::Empty)
        }
        Request::Ping => Ok(Response::Empty),
        Request::Auth { .. }
        | Request::Sasl { .. }
        | superusers_request!()
        | leaders_request!() => Err(ErrorCode::UNIMPLEMENTED),
    }
}

fn readable<'a>(
    replica: &'a Replica,
    caller: &Caller<'_>,
    path: &str,
) -> Result<Node<'a>, ErrorCode> {
    let node = replica.tree().get(path).ok_or(ErrorCode::NO_NODE)?;
    let may_read = replica.reach(caller.ids).permits(node, perms::READ);
    may_read.then_some(node).ok_or(ErrorCode::NO_AUTH)
}

fn stored_stat(node: Node<'_>) -> Response {
    let ephemeral_owner = node.persisted().ephemeral_owner;
    Response::Stat(Stat {
        ephemeral_owner,
        ..node.stat()
    })
}

/// As many names as make a cheap reply, but at least one.
fn some_children(node: Node<'_>) -> Response {
    let mut names = Names::default();
    for name in node.children().take(limits::LONG_LIST) {
        names.push(name);
        if names.bytes() >= limits::ANSWER_PIECE_BYTES {
            break;
        }
    }
    Response::Names(names)
}

/// A list that is too long is refused, and sets no watch.
fn children(
    replica: &Replica,
    watches: &mut WatchTable,
    caller: &Caller<'_>,
    request: &Request,
) -> Result<Response, ErrorCode> {
    let room = caller.answer_bytes.max(limits::LIST_BYTES);
    let response = Reply::new(replica, caller, room).answer(request)?;
    if let Some(path) = request.path().filter(|_| needs_watches(request)) {
        watches.add(caller.connection, path, WatchKind::Child);
    }
    Ok(response)
}

/// Leaves out the watches that are [out of the client's reach](out_of_reach), because missed events
/// would tell it about those nodes.
fn set_watches(
    replica: &Replica,
    watches: &mut WatchTable,
    caller: &Caller<'_>,
    set: &SetWatches,
    persistent: &[String],
    recursive: &[String],
) -> Vec<(EventType, String)> {
    let (tree, reach) = (replica.tree(), replica.reach(caller.ids));
    let mut checks = Reply::new(replica, caller, 0);
    let access = |node: Node<'_>| checks.access(node);
    if reach.is_everything() {
        return watches.set_watches(
            tree,
            caller.connection,
            set,
            [persistent, recursive],
            access,
        );
    }
    let (set, persistent, recursive) =
        select(set, persistent, recursive, |path| reach.may_read(path));
    watches.set_watches(
        tree,
        caller.connection,
        &set,
        [&persistent, &recursive],
        access,
    )
}

/// The zxid for the reply to a `setWatches` that has been carried out.
///
/// A client restores its watches from the last zxid that it has seen. So while events may wait for
/// its login, the reply to `setWatches` keeps that zxid where it was. Otherwise a connection that
/// breaks before the login would lose those events.
#[must_use]
pub fn zxid_of_restored(
    replica: &Replica,
    watches: &WatchTable,
    caller: &Caller<'_>,
    set: &SetWatches,
) -> Zxid {
    let is_confined = !replica.reach(caller.ids).is_everything();
    match is_confined || watches.has_closed(caller.connection) {
        true => replica.last_zxid().min(set.relative_zxid),
        false => replica.last_zxid(),
    }
}

/// Checks some of the client's [due watches](WatchTable::has_due), and returns the events that it
/// may hear now.
pub fn check_due(
    replica: &Replica,
    watches: &mut WatchTable,
    caller: &Caller<'_>,
) -> Vec<(EventType, String)> {
    let (reach, mut checks) = (replica.reach(caller.ids), Reply::new(replica, caller, 0));
    watches.check_due(replica.tree(), caller.connection, |path, node| match node {
        _ if !reach.may_read(path) => Access::Closed,
        Some(node) => checks.access(node),
        None => Access::Open,
    })
}

/// The part of a `setWatches` with this body that [`read`] leaves out, if there is one. A client
/// may send its watches before it logs in, so read that part again when the client has a new
/// identity.
#[must_use]
pub fn out_of_reach(replica: &Replica, ids: &[Id], op: OpCode, body: Bytes) -> Option<Request> {
    let reach = replica.reach(ids);
    if reach.is_everything() {
        return None;
    }
    let is_closed = |path: &str| !reach.may_read(path);
    let (watches, persistent, recursive) = match Request::decode(op, body).ok()? {
        Request::SetWatches(watches) => select(&watches, &[], &[], is_closed),
        Request::SetWatches2 {
            watches,
            persistent,
            recursive,
        } => select(&watches, &persistent, &recursive, is_closed),
        _ => return None,
    };
    let lists = [
        &watches.data,
        &watches.exist,
        &watches.child,
        &persistent,
        &recursive,
    ];
    let has_any = lists.iter().any(|paths| !paths.is_empty());
    has_any.then_some(Request::SetWatches2 {
        watches,
        persistent,
        recursive,
    })
}

fn select(
    set: &SetWatches,
    persistent: &[String],
    recursive: &[String],
    is_wanted: impl Fn(&str) -> bool,
) -> (SetWatches, Vec<String>, Vec<String>) {
    let wanted =
        |paths: &[String]| Vec::from_iter(paths.iter().filter(|it| is_wanted(it)).cloned());
    let set = SetWatches {
        relative_zxid: set.relative_zxid,
        data: wanted(&set.data),
        exist: wanted(&set.exist),
        child: wanted(&set.child),
    };
    (set, wanted(persistent), wanted(recursive))
}

/// Matches the prefix as text, not by path segments.
fn ephemerals(replica: &Replica, caller: &Caller<'_>, prefix: Option<&str>) -> Response {
    let mut paths = replica.tree().ephemerals(caller.session);
    let prefix = prefix.unwrap_or_default();
    if !prefix.trim().is_empty() && prefix != "/" {
        paths.retain(|path| path.starts_with(prefix));
    }
    paths.retain(|path| replica.reach(caller.ids).may_read(path));
    Response::Names(paths.iter().collect())
}

/// The names of the children, if they fit into `room` bytes of a reply.
fn names(node: &Node<'_>, room: usize) -> Option<Names> {
    let mut names = Names::default();
    list(node, room, |name| names.push(name))?;
    Some(names)
}

/// Passes on the names of the children. Gives up if they do not fit into `room` bytes of a reply.
fn list(node: &Node<'_>, mut room: usize, mut take: impl FnMut(&[u8])) -> Option<()> {
    room.checked_sub(node.num_children() * limits::CHILD_BYTES)?;
    for name in node.children() {
        room = room.checked_sub(4 + name.len())?;
        take(name);
    }
    Some(())
}

fn who_am_i(ids: &[Id]) -> Response {
    let proved = ids.iter().filter(|id| id.scheme != acl::ANY_SASL);
    Response::Clients(proved.map(Into::into).collect())
}

/// Unlike other reads, `exists` can set a watch on a node that does not exist yet.
fn exists(
    replica: &Replica,
    watches: &mut WatchTable,
    caller: &Caller<'_>,
    path: &str,
    watch: bool,
) -> Result<Response, ErrorCode> {
    if path.contains('\0') {
        return Err(ErrorCode::BAD_ARGUMENTS);
    }
    let node = replica.tree().get(path);
    if node.is_some_and(|node| !replica.reach(caller.ids).permits(node, perms::READ)) {
        return Err(ErrorCode::NO_AUTH);
    }
    if watch {
        watches.add(caller.connection, path, WatchKind::Data);
    }
    node.map(|node| Response::Stat(node.stat()))
        .ok_or(ErrorCode::NO_NODE)
}

fn get_acl(replica: &Replica, caller: &Caller<'_>, path: &str) -> Result<Response, ErrorCode> {
    let node = replica.tree().get(path).ok_or(ErrorCode::NO_NODE)?;
    let reach = replica.reach(caller.ids);
    if !reach.permits(node, perms::READ | perms::ADMIN) {
        return Err(ErrorCode::NO_AUTH);
    }
    let list = if reach.permits(node, perms::ADMIN) {
        node.acl().to_vec()
    } else {
        acl::masked(node.acl())
    };
    Ok(Response::Acl(list, node.stat()))
}

/// Once the reply is full, the other reads fail, and the client may ask for them again.
fn multi_read(replica: &Replica, caller: &Caller<'_>, ops: &[Request]) -> Vec<MultiResult> {
    let mut reply = Reply::new(replica, caller, caller.answer_bytes);
    let one = |op: &Request| {
        Some(match (op.op(), reply.answer(op)) {
            (_, Err(TOO_LONG)) => return None,
            (_, Err(code)) => MultiResult::Error(code),
            (_, Ok(Response::Data(data, stat))) => MultiResult::GetData(data, stat),
            (OpCode::GetChildren, Ok(Response::Names(names))) => MultiResult::GetChildren(names),
            (op, Ok(response)) => MultiResult::Read(op, response.into()),
        })
    };
    let mut results: Vec<_> = ops.iter().map_while(one).collect();
    results.resize(ops.len(), MultiResult::Error(ErrorCode::THROTTLED_OP));
    results
}

/// True if this answer says that the client has asked for too much for one step. It may still fit
/// into a [`LongRead`](super::long_read::LongRead).
#[must_use]
pub fn is_too_long(request: &Request, answer: &Result<Response, ErrorCode>) -> bool {
    match (request.op(), answer) {
        (OpCode::GetChildren | OpCode::GetChildren2, Err(code)) => *code == TOO_LONG,
        (op, Err(code)) if op.is_extension() => *code == TOO_LONG,
        (_, Ok(Response::Multi(results))) => {
            results.last() == Some(&MultiResult::Error(ErrorCode::THROTTLED_OP))
        }
        _ => false,
    }
}

fn watcher(number: i32) -> Result<WatcherType, ErrorCode> {
    WatcherType::from_number(number).ok_or(ErrorCode::MARSHALLING_ERROR)
}

fn found(found: bool) -> Result<Response, ErrorCode> {
    if found {
        Ok(Response::Empty)
    } else {
        Err(ErrorCode::NO_WATCHER)
    }
}

fn add_watch(
    watches: &mut WatchTable,
    connection: ConnectionId,
    path: &str,
    mode: i32,
) -> Result<Response, ErrorCode> {
    let kind = match mode {
        0 => WatchKind::Persistent,
        1 => WatchKind::Recursive,
        _ => return Err(ErrorCode::MARSHALLING_ERROR),
    };
    watches.add(connection, path, kind);
    Ok(Response::Code(ErrorCode::OK))
}

/// True if the body of a `getChildren` request names a node with more than [`limits::LONG_LIST`]
/// children.
#[must_use]
pub fn is_long_list(replica: &Replica, body: &[u8]) -> bool {
    // As in decoding, null is the empty path, which names the root, and text that is not valid is
    // repaired.
    let path = body.split_first_chunk();
    let path = path.and_then(|(len, rest)| rest.get(..i32::from_be_bytes(*len).max(0) as usize));
    let node = path.and_then(|path| replica.tree().get(&jute::text(path)));
    node.is_some_and(|node| node.num_children() > limits::LONG_LIST)
}
