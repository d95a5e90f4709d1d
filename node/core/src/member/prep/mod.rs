//! The leader's checks, which turn a request into a transaction that cannot fail, or into an error.
//!
//! A request is checked against the committed tree plus all changes that are proposed but not yet
//! applied (the [`Overlay`]), so proposals can be pipelined. Nothing here changes the tree.

pub(crate) mod binding;
mod click_house;
mod confinement;
pub(crate) mod create;
pub(crate) mod delete;
mod ephemerals;
mod growth;
mod ledger;
pub(crate) mod multi;
pub mod overlay;
mod quota;
pub(crate) mod reconfig;
mod restore;
mod restorer;
pub(crate) mod set;
mod tree_memory;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use self::tree_memory::{Demand, NO_ROOM, Room};
use crate::hash::Seed;
use crate::jute::{DecodeError, Reader};
use crate::limits::{self, Limit};
use crate::member::session::{Owner, SessionCheck, SessionTracker};
use crate::proto::client::{OpCode, Request};
use crate::proto::code::ErrorCode;
use crate::proto::data::{AclList, Id};
use crate::proto::txn::Txn;
use crate::replica::Replica;
use crate::replica::acl::{self, CheckedAcls, Refusal};
use crate::replica::confinement::Reach;
use crate::replica::tree::ScanPosition;
use crate::zxid::{SessionId, Time, Zxid};
use confinement::ProposedGrants;
use growth::Growth;
use overlay::{Node, Overlay};
use quota::Usage;
pub use reconfig::ReconfigView;
use restorer::Restorer;

/// The settings of the checks.
#[derive(Clone, Copy, Debug)]
pub struct PrepSettings {
    /// `skipACL`: every ACL check succeeds.
    pub skip_acl: bool,
    /// `extendedTypesEnabled`: nodes may have a time to live.
    pub extended_types: bool,
    /// `enforceQuota`: writes that exceed a hard limit are refused.
    pub enforce_quota: bool,
    /// `ephemeralLimitInKb`, in bytes.
    pub ephemeral_bytes: usize,
    /// See [`limits::multi_operations`].
    pub multi_operations: usize,
}

/// A request that only a leader can answer: a write, a `sync`, or the end of a session. It is the
/// same value from the client's socket to the answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteRequest {
    /// The client's session; 0 for the leader itself.
    pub session: SessionId,
    /// The client's number for the request.
    pub xid: i32,
    /// The operation.
    pub op: OpCode,
    /// The rest of the frame, not yet decoded.
    pub body: Bytes,
    /// The identities that the client has authenticated as.
    pub ids: Arc<[Id]>,
}

impl WriteRequest {
    /// A request that a server makes itself, without identities.
    pub(super) fn own(session: SessionId, xid: i32, request: &Request) -> Self {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        Self {
            session,
            xid,
            op: request.op(),
            body: body.freeze(),
            ids: Arc::default(),
        }
    }
}

/// Size of the identities that go with each request, in bytes. There can be many, and long ones.
#[must_use]
pub fn ids_len(ids: &[Id]) -> usize {
    ids.iter().map(Id::encoded_len).sum()
}

/// The zxid and the time of the future transaction.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    /// Its zxid.
    pub zxid: Zxid,
    /// Wall-clock time, ms since 1970.
    pub time: i64,
    /// The clock of the sessions.
    pub now: Time,
}

/// The checks, with the changes that are not yet applied.
#[derive(Debug)]
pub struct Prep {
    settings: PrepSettings,
    overlay: Overlay,
    /// The bytes that proposals add to the sessions' ephemeral nodes.
    growth: Growth<SessionId>,
    usage: Usage,
    room: Room,
    grants: ProposedGrants,
    reached: Option<Limit>,
    restorer: Restorer,
    /// True while no client may change a znode.
    pub(super) holds_writes: bool,
}

/// The context of one check.
pub(crate) struct Check<'a> {
    settings: PrepSettings,
    overlay: &'a mut Overlay,
    growth: &'a mut Growth<SessionId>,
    usage: &'a mut Usage,
    room: &'a mut Room,
    /// That of the current operation.
    demand: Demand,
    /// The last ACL in the demand. A multi often has thousands of nodes with the same.
    counted_acl: Option<AclList>,
    reach: Reach<'a>,
    replica: &'a Replica,
    stamp: Stamp,
    session: SessionId,
    /// True if only one server knows the session.
    is_local: bool,
    ids: &'a [Id],
    /// The number of bytes that may still be added to this request: identities in ACLs, and the
    /// deletes of recursive removals.
    added_bytes: usize,
    /// The ACL that was asked for last, with the list that is stored for it: a multi often has
    /// thousands with the same.
    last_acl: Option<(AclList, AclList)>,
    /// ACL checks made so far, by the permissions wanted.
    checked: CheckedAcls<i32>,
    reached: &'a mut Option<Limit>,
}

impl Prep {
    /// The checks, without pending changes.
    #[must_use]
    pub fn new(settings: PrepSettings, seed: Seed) -> Self {
        Self {
            settings,
            overlay: Overlay::new(seed),
            growth: Growth::default(),
            usage: Usage::default(),
            room: Room::default(),
            grants: ProposedGrants::default(),
            reached: None,
            restorer: Restorer::default(),
            holds_writes: false,
        }
    }

    /// Refuses growth beyond this size of the replica, in bytes. At first there is no limit.
    pub fn limit_tree(&mut self, bytes: Option<usize>) {
        self.room.limit = bytes;
    }

    /// Returns and clears the limit that a request has reached.
    pub fn take_reached(&mut self) -> Option<Limit> {
        self.reached.take()
    }

    /// Up to `most` containers and TTL nodes that may be deleted by now. Those with pending changes
    /// are left for a later call, because a change may keep them alive. There can be millions of
    /// nodes, so each call examines only some of them. It also returns where the next call should
    /// begin, or `None` if it has reached the end.
    #[must_use]
    pub fn expired(
        &self,
        replica: &Replica,
        from: ScanPosition,
        now: i64,
        never_used_ms: i64,
        most: usize,
    ) -> (Vec<String>, Option<ScanPosition>) {
        let (mut expired, mut bytes) = (Vec::new(), 0);
        let expiring = replica.tree().expiring(from, now, never_used_ms);
        for (examined, (place, path)) in expiring.enumerate() {
            if examined == limits::EXAMINED_AT_ONCE
                || expired.len() == most
                || bytes >= limits::EXPIRED_BYTES
            {
                return (expired, Some(place));
            }
            bytes += path.as_ref().map_or(0, String::len);
            expired.extend(path.filter(|path| !self.overlay.changes(path, replica.last_zxid())));
        }
        (expired, None)
    }

    /// Turns a request into the transaction to propose. A request that fails becomes a
    /// [`Txn::Error`]. If that is [`ErrorCode::SESSION_MOVED`], its connection closes without an
    /// answer. `owner` is the server that it came through; `None` for a request of the leader
    /// itself.
    pub fn prepare(
        &mut self,
        stamp: Stamp,
        request: &WriteRequest,
        owner: Option<Owner>,
        replica: &Replica,
        sessions: &mut SessionTracker,
        reconfig: &ReconfigView<'_>,
    ) -> Txn {
        self.overlay.forget_applied(replica.last_zxid());
        self.growth.forget_applied(replica.last_zxid());
        self.usage.forget_applied(replica.last_zxid());
        self.room.begin(replica, stamp.zxid);
        let txn = self.check(stamp, request, owner, replica, sessions, reconfig);
        self.grants.note(replica, stamp.zxid, &txn);
        txn
    }

    fn check(
        &mut self,
        stamp: Stamp,
        request: &WriteRequest,
        owner: Option<Owner>,
        replica: &Replica,
        sessions: &mut SessionTracker,
        reconfig: &ReconfigView<'_>,
    ) -> Txn {
        if let Some(why) = refusal(request, owner, sessions, self.holds_writes) {
            return error(why);
        }
        let Some(decoded) = self.decode(request) else {
            return error(ErrorCode::MARSHALLING_ERROR);
        };
        let mut check = Check {
            settings: self.settings,
            overlay: &mut self.overlay,
            growth: &mut self.growth,
            usage: &mut self.usage,
            room: &mut self.room,
            demand: Demand::default(),
            counted_acl: None,
            reach: Reach::new(owner.and(self.grants.get(replica)), &request.ids),
            replica,
            stamp,
            session: request.session,
            is_local: sessions.is_local(request.session),
            ids: &request.ids,
            added_bytes: replica.acl_scale * limits::ACL_ADDED_BYTES,
            last_acl: None,
            checked: CheckedAcls::new(replica.acl_scale),
            reached: &mut self.reached,
        };
        match decoded {
            Request::CreateSession { timeout_ms } => {
                begin_session(sessions, stamp.now, request.session, timeout_ms, owner)
            }
            Request::CloseSession => {
                sessions.set_closing(request.session);
                check.close_session()
            }
            Request::Check { path, version } if mutant!(Zk2623) => {
                check.set_data(path, None, version).unwrap_or_else(error)
            }
            Request::Multi(ops) => check.multi(ops),
            Request::Restore { path, step } => {
                let admitted = self.restorer.admit(replica, sessions, request, &step);
                let txn = admitted.and_then(|()| check.restore(path, step));
                txn.unwrap_or_else(error)
            }
            Request::Reconfig {
                joining,
                leaving,
                new_members,
                from_config,
            } => {
                let change = reconfig::Change {
                    joining,
                    leaving,
                    new_members,
                    from_config,
                };
                check.reconfig(&change, reconfig).unwrap_or_else(error)
            }
            other if request.op.is_extension() => check.multi(vec![other]),
            other => check.whole(|it| it.single(other)).unwrap_or_else(error),
        }
    }

    /// True if a restore has begun under this leader, and has not ended.
    #[must_use]
    pub fn is_restoring(&self, sessions: &SessionTracker) -> bool {
        self.restorer.is_running(sessions)
    }

    /// The next session that a restore wants to end. Each is reported once.
    pub(super) fn next_to_evict(&mut self) -> Option<SessionId> {
        self.restorer.next_to_evict()
    }

    /// True if a session has an ephemeral node, or may be about to get one.
    pub(super) fn has_ephemerals(&self, replica: &Replica, session: SessionId) -> bool {
        replica.tree().count_ephemerals(session, 1) > 0
            || self.overlay.ephemerals(session).next().is_some()
    }

    fn decode(&mut self, request: &WriteRequest) -> Option<Request> {
        let most = self.settings.multi_operations;
        let mut input = Reader::new(request.body.clone()).limit_operations(most);
        let decoded = Request::read(request.op, &mut input);
        if matches!(decoded, Err(DecodeError::TooMany)) {
            self.reached = Some(Limit::Multi);
        }
        decoded.ok()
    }
}

fn begin_session(
    sessions: &mut SessionTracker,
    now: Time,
    session: SessionId,
    timeout_ms: i32,
    owner: Option<Owner>,
) -> Txn {
    sessions.add(now, session, timeout_ms);
    if let Some(owner) = owner {
        sessions.revalidate(now, session, timeout_ms, owner);
    }
    Txn::CreateSession { timeout_ms }
}

/// The reason why a client may not make this request now, whatever is in it.
fn refusal(
    request: &WriteRequest,
    owner: Option<Owner>,
    sessions: &mut SessionTracker,
    holds_writes: bool,
) -> Option<ErrorCode> {
    let owner = owner?;
    match request.op {
        OpCode::CreateSession => return None,
        // Only the leader itself may do that, because it needs no permission.
        OpCode::DeleteContainer => return Some(ErrorCode::UNIMPLEMENTED),
        _ => {}
    }
    let changes_znodes = !matches!(request.op, OpCode::CloseSession | OpCode::Reconfig);
    match sessions.check(request.session, owner) {
        SessionCheck::Alive if holds_writes && changes_znodes => Some(ErrorCode::NOT_READ_ONLY),
        SessionCheck::Alive => None,
        SessionCheck::Expired => Some(ErrorCode::SESSION_EXPIRED),
        SessionCheck::Moved => Some(ErrorCode::SESSION_MOVED),
    }
}

/// The transaction of a request that failed.
pub(crate) fn error(code: ErrorCode) -> Txn {
    Txn::Error { code: code.0 }
}

impl Check<'_> {
    /// Makes the check of a whole request, which leaves no trace if it fails or finds no room.
    #[inline]
    fn whole(
        &mut self,
        check: impl FnOnce(&mut Self) -> Result<Txn, ErrorCode>,
    ) -> Result<Txn, ErrorCode> {
        let changes = self.overlay.len();
        let mut txn = check(self);
        let demand = std::mem::take(&mut self.demand);
        if txn.is_ok() && self.take_room(&[demand]).is_err() {
            txn = Err(NO_ROOM);
        }
        if txn.is_err() {
            self.roll_back(changes);
        }
        txn
    }

    /// Undoes all that this request has recorded. The overlay had this many `changes` before.
    fn roll_back(&mut self, changes: usize) {
        self.overlay.roll_back(changes);
        self.growth.roll_back(self.stamp.zxid);
        self.usage.roll_back(self.stamp.zxid);
    }

    /// Checks one operation, alone or in a `multi`.
    fn single(&mut self, request: Request) -> Result<Txn, ErrorCode> {
        if self.replica.grants().is_some() {
            self.admit(&request)?;
        }
        match request {
            Request::Create(create) => self.create(create),
            Request::Delete { path, version } => self.delete(path, version),
            Request::DeleteContainer { path } => self.delete_container(path),
            Request::SetData {
                path,
                data,
                version,
            } => self.set_data(path, data, version),
            Request::SetAcl { path, acl, version } => self.set_acl(path, acl, version),
            Request::Check { path, version } => self.check_version(path, version),
            Request::CheckNotExists { path, version } => self.check_not_exists(path, version),
            Request::CheckStat { path, version, stat } => self.check_stat(path, version, &stat),
            Request::RemoveRecursive { path, limit } => self.remove_recursive(&path, limit.cast_unsigned()),
            // Handled before, and never part of a multi.
            Request::Sync { .. }
            | Request::Multi(_)
            | Request::Reconfig { .. }
            | Request::Restore { .. }
            | Request::CreateSession { .. }
            | Request::CloseSession
            // Reads are not for the leader.
            | Request::Exists { .. }
            | Request::GetData { .. }
            | Request::GetAcl { .. }
            | Request::GetStoredStat { .. }
            | Request::GetSomeChildren { .. }
            | Request::GetChildren { .. }
            | Request::GetChildren2 { .. }
            | Request::GetAllChildrenNumber { .. }
            | Request::FilteredList { .. }
            | Request::DetailedList { .. }
            | Request::GetEphemerals { .. }
            | Request::CheckWatches { .. }
            | Request::RemoveWatches { .. }
            | Request::AddWatch { .. }
            | Request::SetWatches2 { .. }
            | Request::Auth { .. }
            | Request::Sasl { .. }
            | Request::MultiRead(_)
            | Request::SetWatches(_)
            | Request::MoveLeader { .. }
            | Request::ReadSnapshot { .. }
            | Request::ReadLog { .. }
            | Request::ShedClients { .. }
            | Request::Top { .. }
            | Request::ReadSessions { .. }
            | Request::WhoAmI
            | Request::Ping => Err(ErrorCode::UNIMPLEMENTED),
        }
    }

    /// Decodes the node's owner.
    fn owner(&self, node: &Node) -> crate::replica::tree::Owner {
        crate::replica::tree::Owner::decode(node.stat.ephemeral_owner, self.settings.extended_types)
    }

    fn node(&self, path: &str) -> Option<Node> {
        self.overlay.get(self.replica.tree(), path)
    }

    fn put(&mut self, path: &str, node: Option<Node>) {
        if self.settings.enforce_quota {
            self.count_usage(path, node.as_ref());
        }
        self.overlay.put(self.stamp.zxid, path, node);
    }

    fn permit(&mut self, node: &Node, perms: i32) -> Result<(), ErrorCode> {
        if self.settings.skip_acl {
            return Ok(());
        }
        if self.checked.is_at_limit() {
            *self.reached = Some(Limit::Acl);
            return Err(ErrorCode::THROTTLED_OP);
        }
        if self
            .checked
            .permits(perms, &node.acl, perms, || self.reach.acl_ids())
        {
            Ok(())
        } else {
            Err(ErrorCode::NO_AUTH)
        }
    }

    /// The list that is stored for one that a client asks for.
    fn fix_up(&mut self, list: AclList) -> Result<AclList, ErrorCode> {
        if list == AclList::open() {
            return Ok(list);
        }
        if let Some((asked, stored)) = &self.last_acl
            && *asked == list
        {
            return Ok(stored.clone());
        }
        let before = self.added_bytes;
        let fixed = acl::fix_up_scaled(
            self.replica.acl_scale,
            &list,
            self.ids,
            &mut self.added_bytes,
        );
        let stored = fixed.map_err(|why| {
            if why == Refusal::TooLong {
                *self.reached = Some(Limit::Acl);
            }
            ErrorCode::INVALID_ACL
        })?;
        let stored = AclList::from(stored);
        // Identities that take the place of "auth" count each time.
        if self.added_bytes == before {
            self.last_acl = Some((list, stored.clone()));
        }
        Ok(stored)
    }
}

/// The version that follows `version`, if `expected` allows it (−1 allows any). A version is never
/// −1 (docs/internals/protocol.md §2.3).
pub(crate) fn next_version(version: i32, expected: i32) -> Result<i32, ErrorCode> {
    if expected != -1 && expected != version {
        return Err(ErrorCode::BAD_VERSION);
    }
    match version.wrapping_add(1) {
        -1 => Ok(0),
        next => Ok(next),
    }
}
